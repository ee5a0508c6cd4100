/* SPDX-License-Identifier: Apache-2.0 */
/* kafka-configs: describes and alters the settings of topics and the SCRAM credentials of users. */
#include "kafka_tools/commands/configs.h"

#include "security/scram.h"

#include <gnutls/crypto.h>

#define RESOURCE_TOPIC 2
#define SALT_BYTES 16
enum { OPERATION_SET, OPERATION_DELETE };

static const char *const mechanisms[] = {"UNKNOWN", "SCRAM-SHA-256", "SCRAM-SHA-512"};

static char *trim(const char *text) {
    text += strspn(text, " ");
    size_t size = strlen(text);
    while (size > 0 && text[size - 1] == ' ') {
        size--;
    }
    return esk_tool_text(esk_slice(text, size));
}

struct esk_config_pair esk_config_pair(const char *text) {
    const char *name = trim(esk_tool_split(&text, "="));
    if (text == nullptr) {
        esk_tool_fail("write each setting as NAME=VALUE, and a list in brackets");
    }
    char *value = trim(text);
    if (*value == '[' && value[strlen(value) - 1] == ']') {
        value[strlen(value) - 1] = '\0';
        value++;
    }
    return (struct esk_config_pair){name, value};
}

/* Splits the lists at each comma outside brackets. */
static struct esk_texts split_lists(struct esk_texts lists) {
    struct esk_texts items = {0};
    ESK_EACH(list, lists) {
        bool is_inside = false;
        for (const char *start = *list, *at = start;; at++) {
            is_inside = *at == '[' || (is_inside && *at != ']');
            if (*at == '\0' || (*at == ',' && !is_inside)) {
                ESK_ADD(items, trim(esk_tool_text(esk_slice(start, (size_t)(at - start)))));
                start = at + 1;
            }
            if (*at == '\0') {
                break;
            }
        }
    }
    return items;
}

static int compare_names(const void *one, const void *other) { /* The name is the first member. */
    return esk_slice_compare(*(const struct esk_slice *)one, *(const struct esk_slice *)other);
}

struct esk_topic_configs esk_topic_configs(const char *topic, struct esk_status *status) {
    struct esk_kafka_describe_configs_request request = {.include_synonyms = true};
    ESK_ADD(request.resources, {.resource_type = RESOURCE_TOPIC,
                                .resource_name = esk_slice_text(topic),
                                .configuration_keys.count = -1});
    auto const response = ESK_ASK(nullptr, describe_configs, &request, status);
    struct esk_topic_configs configs = {0};
    ESK_EACH(result, response->results) {
        configs = (struct esk_topic_configs){result->configs.items, result->configs.count};
    }
    ESK_SORT(configs, compare_names);
    return configs;
}

static void describe_topic(const char *topic, bool has_all) {
    static const char *const sources[] = {"UNKNOWN",
                                          "DYNAMIC_TOPIC_CONFIG",
                                          "DYNAMIC_BROKER_CONFIG",
                                          "DYNAMIC_DEFAULT_BROKER_CONFIG",
                                          "STATIC_BROKER_CONFIG",
                                          "DEFAULT_CONFIG"};
    struct esk_status status;
    const struct esk_topic_configs configs = esk_topic_configs(topic, &status);
    if (status.code == ESK_KAFKA_ERR_UNKNOWN_TOPIC_OR_PARTITION) {
        printf("The topic '%s' doesn't exist and doesn't have dynamic config.\n", topic);
        return;
    }
    esk_client_check(&status);
    printf("%s configs for topic %s are:\n", has_all ? "All" : "Dynamic", topic);
    ESK_EACH(config, configs) {
        if (!has_all && config->config_source != ESK_SOURCE_TOPIC) {
            continue;
        }
        printf("  %s=%s sensitive=%s synonyms={", esk_tool_text(config->name),
               config->value.data != nullptr ? esk_tool_text(config->value) : "null",
               config->is_sensitive ? "true" : "false");
        ESK_EACH(synonym, config->synonyms) {
            printf("%s%s:%s=%s", synonym > config->synonyms.items ? ", " : "",
                   sources[(uint8_t)synonym->source <= ESK_SOURCE_DEFAULT ? synonym->source : 0],
                   esk_tool_text(synonym->name), esk_tool_text(synonym->value));
        }
        printf("}\n");
    }
}

static void describe_topics(const char *topic) {
    const bool has_all = esk_flag_given("all");
    if (topic != nullptr) {
        describe_topic(topic, has_all);
        return;
    }
    auto const metadata = esk_client_metadata(nullptr, false);
    ESK_EACH(each, metadata->topics) {
        describe_topic(esk_tool_text(each->name), has_all);
    }
}

static void alter_topic(const char *topic, struct esk_texts added, struct esk_texts deleted) {
    struct esk_kafka_incremental_alter_configs_request request = {0};
    ESK_ADD(request.resources,
            {.resource_type = RESOURCE_TOPIC, .resource_name = esk_slice_text(topic)});
    auto resource = ESK_LAST(request.resources);
    ESK_EACH(text, added) {
        const struct esk_config_pair pair = esk_config_pair(*text);
        ESK_ADD(resource->configs, {.name = esk_slice_text(pair.name),
                                    .config_operation = OPERATION_SET,
                                    .value = esk_slice_text(pair.value)});
    }
    ESK_EACH(name, deleted) {
        ESK_ADD(resource->configs,
                {.name = esk_slice_text(*name), .config_operation = OPERATION_DELETE});
    }
    (void)ESK_ASK(nullptr, incremental_alter_configs, &request, nullptr);
}

static void describe_users(const char *user) {
    struct esk_kafka_describe_user_scram_credentials_request request = {
        .users.count = user != nullptr ? 0 : -1};
    if (user != nullptr) {
        ESK_ADD(request.users, {.name = esk_slice_text(user)});
    }
    struct esk_status status;
    auto const response = ESK_ASK(nullptr, describe_user_scram_credentials, &request, &status);
    if (status.code == ESK_KAFKA_ERR_RESOURCE_NOT_FOUND) {
        return;
    }
    esk_client_check(&status);
    ESK_EACH(result, response->results) {
        printf("SCRAM credential configs for user-principal '%s' are ",
               esk_tool_text(result->user));
        ESK_EACH(info, result->credential_infos) {
            printf("%s%s=iterations=%d", info > result->credential_infos.items ? ", " : "",
                   mechanisms[(uint8_t)info->mechanism <= ESK_SCRAM_HASHES ? info->mechanism : 0],
                   info->iterations);
        }
        printf("\n");
    }
}

static int8_t mechanism_named(const char *name) {
    for (int8_t i = 1; i <= ESK_SCRAM_HASHES; i++) {
        if (strcmp(name, mechanisms[i]) == 0) {
            return i;
        }
    }
    esk_tool_fail("a user's setting must be SCRAM-SHA-256 or SCRAM-SHA-512, and not %s; for a "
                  "quota, use esk quota set",
                  name);
}

/* The value is [iterations=N,]password=TEXT. */
static void add_credential(struct esk_kafka_alter_user_scram_credentials_request *request,
                           const char *user, struct esk_config_pair pair) {
    const int8_t mechanism = mechanism_named(pair.name);
    const char *password = pair.value, *iterations = esk_tool_split(&password, "password=");
    const char *rest = iterations, *before = esk_tool_split(&rest, "iterations=");
    const char *number = esk_tool_split(&rest, ",");
    if (password == nullptr || *password == '\0' || *before != '\0' ||
        strchr(password, ',') != nullptr || (rest != nullptr && *trim(rest) != '\0')) {
        esk_tool_fail("write %s=[password=TEXT] or %s=[iterations=N,password=TEXT]", pair.name,
                      pair.name);
    }
    const int32_t count =
        number == nullptr ? ESK_SCRAM_ITERATIONS_MIN
                          : (int32_t)esk_tool_number(number, "iterations", ESK_SCRAM_ITERATIONS_MIN,
                                                     ESK_SCRAM_ITERATIONS_MAX);
    const size_t size = esk_scram_digest_bytes((enum esk_scram_hash)(mechanism - 1));
    uint8_t *salted = esk_arena_alloc(esk_tool_arena, size);
    const gnutls_datum_t secret = {(uint8_t *)esk_tool_format("%s", password),
                                   (unsigned)strlen(password)},
                         salt = {esk_arena_alloc(esk_tool_arena, SALT_BYTES), SALT_BYTES};
    esk_tool_random(salt.data, salt.size);
    if (gnutls_pbkdf2(mechanism == 1 ? GNUTLS_MAC_SHA256 : GNUTLS_MAC_SHA512, &secret, &salt,
                      (unsigned)count, salted, size) < 0) {
        esk_tool_fail("the password cannot be hashed");
    }
    ESK_ADD(request->upsertions, {.name = esk_slice_text(user),
                                  .mechanism = mechanism,
                                  .iterations = count,
                                  .salt = esk_slice(salt.data, salt.size),
                                  .salted_password = esk_slice(salted, size)});
}

/* A request may name a user only once, so each credential has its own. */
static void alter_user(const char *user, struct esk_texts added, struct esk_texts deleted) {
    struct esk_kafka_alter_user_scram_credentials_request all = {0};
    ESK_EACH(text, added) {
        add_credential(&all, user, esk_config_pair(*text));
    }
    ESK_EACH(name, deleted) {
        ESK_ADD(all.deletions, {.name = esk_slice_text(user), .mechanism = mechanism_named(*name)});
    }
    ESK_EACH(upsertion, all.upsertions) {
        const struct esk_kafka_alter_user_scram_credentials_request one = {
            .upsertions = {upsertion, 1}};
        (void)ESK_ASK(nullptr, alter_user_scram_credentials, &one, nullptr);
    }
    ESK_EACH(deletion, all.deletions) {
        const struct esk_kafka_alter_user_scram_credentials_request one = {
            .deletions = {deletion, 1}};
        (void)ESK_ASK(nullptr, alter_user_scram_credentials, &one, nullptr);
    }
}

static void run(void) {
    const bool is_change = strcmp(esk_flag_choice("describe alter", "action"), "alter") == 0;
    const char *kind = esk_flag_choice("entity-type topic user", "entity"),
               *name = esk_flag_value(kind);
    if (strcmp(kind, "entity-type") == 0) {
        if (strcmp(name, "topics") != 0 && strcmp(name, "users") != 0) {
            esk_tool_fail("--entity-type must be topics or users, and not %s; use esk cluster "
                          "defaults, esk quota or esk queue config",
                          name);
        }
        kind = strcmp(name, "topics") == 0 ? "topic" : "user";
        name = is_change ? esk_flag_required("entity-name") : esk_flag_value("entity-name");
    }
    const bool is_topic = strcmp(kind, "topic") == 0;
    esk_client_configure("kafka-configs", "command-config", "");
    if (!is_change) {
        (is_topic ? describe_topics : describe_users)(name);
        return;
    }
    const struct esk_texts added = split_lists(esk_flag_values("add-config")),
                           deleted = split_lists(esk_flag_values("delete-config"));
    if (added.count + deleted.count == 0) {
        esk_tool_fail("--alter needs --add-config or --delete-config");
    }
    (is_topic ? alter_topic : alter_user)(name, added, deleted);
    printf("Completed updating config for %s %s.\n", kind, name);
}

const struct esk_tool esk_tool_configs = {
    .name = "kafka-configs",
    .flags = ESK_TOOL_CLIENT_FLAGS
    "describe alter entity-type= entity-name= topic= user= all add-config= delete-config= ",
    .run = run};
