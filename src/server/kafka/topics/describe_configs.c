/* SPDX-License-Identifier: Apache-2.0 */
/* DescribeConfigs (KIP-133) and ListConfigResources (KIP-1142). Loggers are the only resource type
 * without configs. */
#include "server/kafka/topics/configs_private.h"

#include "base/min_max.h"
#include "broker/access/authorizer.h"
#include "broker/groups/settings.h"
#include "broker/registry/schemas.h"
#include "broker/report/subscriptions.h"
#include "broker/topics/mirrored.h"
#include "model/names.h"
#include "server/kafka/protocol/steps.h"
#include "server/kafka/protocol/topic_lookup.h"

#include <stdcountof.h>
#include <stdlib.h>

/* The most resources in a request that describes group configs. The limit is needed because every
 * group name has configs, even if no such group exists. */
#define DESCRIBED_GROUPS_MAX 2000
#define SOURCES_MAX 3 /* The resource's own value, the cluster's default and the built-in one. */

typedef struct esk_kafka_describe_configs_request_describe_configs_resource asked_resource;
typedef struct esk_kafka_describe_configs_response_describe_configs_result response_resource;
typedef struct esk_kafka_describe_configs_response_describe_configs_resource_result response_config;
typedef struct esk_kafka_describe_configs_response_describe_configs_synonym response_synonym;

static struct eski_subject described_subject(const struct esk_kafka_call *call, int32_t index) {
    const struct esk_kafka_describe_configs_request *request = call->request;
    const asked_resource *resource = &request->resources.items[index];
    return (struct eski_subject){resource->resource_type, resource->resource_name};
}

static struct eski_outcome find_configs(struct esk_kafka_call *call, struct eski_subject resource,
                                        struct eski_configs *configs) {
    struct esk_topic_view view;
    struct esk_setting_values values;
    struct esk_error error;
    struct eski_outcome outcome = eski_require_resource(call, resource);
    if (outcome.code == 0 && resource.kind == ESKI_CONFIG_OF_BROKER) {
        *configs = eski_broker_configs(call, resource.name.size == 0);
    }
    if (outcome.code == 0 && resource.kind == ESKI_CONFIG_OF_GROUP) {
        const struct esk_kafka_describe_configs_request *request = call->request;
        if (request->resources.count > DESCRIBED_GROUPS_MAX) {
            return eski_outcome_refused(call, ESK_KAFKA_ERR_INVALID_REQUEST,
                                        "a request may name at most %d groups",
                                        DESCRIBED_GROUPS_MAX);
        }
        *configs = eski_group_configs(call, resource.name, request->include_synonyms);
    }
    if (outcome.code == 0 && resource.kind == ESKI_CONFIG_OF_CLIENT_METRICS) {
        *configs = eski_subscription_configs(call, resource.name);
    }
    if (outcome.code != 0 || resource.kind != ESKI_CONFIG_OF_TOPIC) {
        return outcome;
    }
    if (esk_topic_name_check(resource.name, &error) != ESK_OK) {
        return eski_outcome_of(call, error.code, &error, ESK_KAFKA_ERR_INVALID_TOPIC_EXCEPTION);
    }
    if (esk_kafka_find_offsets_view(call, resource.name, &view)) {
        values = (struct esk_setting_values){0};
        esk_setting_give(&values, ESK_SETTING_CLEANUP_POLICY, view.config.cleanup_policy);
        *configs = eski_topic_configs(call, &values);
        return ESKI_ACCEPTED;
    }
    if (!esk_broker_topic_find(call->broker, resource.name, &view)) {
        return eski_require_partition(call, resource.name, 0);
    }
    ESK_ASSERT(esk_setting_values_read(view.settings, &values, nullptr) == ESK_OK);
    *configs = eski_topic_configs(call, &values);
    return ESKI_ACCEPTED;
}

static bool is_config_asked(const asked_resource *resource, const char *name) {
    const struct esk_slice key = esk_slice_text(name);
    for (int32_t i = 0; i < resource->configuration_keys.count; i++) {
        if (esk_slice_equal(resource->configuration_keys.items[i], key)) {
            return true;
        }
    }
    return resource->configuration_keys.count <= 0;
}

/* Returns a copy of a value, because the catalogue may change before the response is encoded. */
static struct esk_slice keep(struct esk_kafka_call *call, struct esk_slice value) {
    return value.size > 0 ? esk_arena_copy(&call->arena, value) : value;
}

static response_config fill_config(struct esk_kafka_call *call, const struct eski_config *config) {
    const struct esk_kafka_describe_configs_request *request = call->request;
    response_config reported = {
        .name = esk_slice_text(config->name),
        .value = keep(call, config->value),
        .read_only = config->source == ESKI_SOURCE_OPTION,
        .config_source = (int8_t)config->source,
        .is_default = config->source == ESKI_SOURCE_DEFAULT,
        .config_type = (int8_t)config->type,
    };
    if (request->include_documentation) {
        reported.documentation = esk_slice_text(config->about);
    }
    if (!request->include_synonyms) {
        return reported;
    }
    /* Synonyms (KIP-226) list the value's possible sources, with the effective source first. */
    response_synonym *synonyms = esk_kafka_alloc(call, SOURCES_MAX, sizeof(*synonyms));
    int32_t count = 0;
    if (!reported.is_default && config->source != ESKI_SOURCE_CLUSTER) {
        synonyms[count++] = (response_synonym){
            .name = reported.name, .value = reported.value, .source = reported.config_source};
    }
    if (config->synonym != nullptr && config->cluster_value.data != nullptr) {
        synonyms[count++] = (response_synonym){.name = esk_slice_text(config->synonym),
                                               .value = keep(call, config->cluster_value),
                                               .source = ESKI_SOURCE_CLUSTER};
    }
    if (config->synonym != nullptr && config->preset.data != nullptr) {
        synonyms[count++] = (response_synonym){.name = esk_slice_text(config->synonym),
                                               .value = config->preset,
                                               .source = ESKI_SOURCE_DEFAULT};
    }
    reported.synonyms.items = synonyms;
    reported.synonyms.count = count;
    return reported;
}

/* Esker's own settings that a mirror needs. They are reported only if the request names them. */
static const struct {
    const char *name;
    enum esk_setting_id id;
} own_configs[] = {{ESK_PARTITIONER_CONFIG, ESK_SETTING_PARTITIONER},
                   {ESK_SEAL_EXPIRED_CONFIG, ESK_SETTING_SEAL_EXPIRED},
                   {ESK_SETTINGS_CONFIG, ESK_SETTING_COUNT}};
#define OWN_CONFIG_COUNT countof(own_configs)

static bool find_own_config(struct esk_kafka_call *call, const asked_resource *resource,
                            size_t index, struct eski_config *config) {
    enum esk_setting_id id = own_configs[index].id;
    struct esk_topic_view view;
    if (resource->resource_type != ESKI_CONFIG_OF_TOPIC ||
        resource->configuration_keys.count <= 0 ||
        !is_config_asked(resource, own_configs[index].name) ||
        !esk_broker_topic_find(call->broker, resource->resource_name, &view)) {
        return false;
    }
    *config = (struct eski_config){
        .name = own_configs[index].name, .source = ESKI_SOURCE_OPTION, .type = ESKI_CONFIG_STRING};
    if (id == ESK_SETTING_COUNT) {
        struct esk_buffer lines = {0};
        esk_mirrored_settings_report(&view.config, &lines);
        config->value = lines.size > 0 ? keep(call, esk_buffer_slice(&lines)) : esk_slice_text("");
        config->about = "The further settings that a mirror copies.";
        esk_buffer_fini(&lines);
    } else {
        int64_t choice = esk_topic_config_get(&view.config, id).number;
        config->value = esk_slice_text(esk_topic_settings[id].choices[choice]);
        config->about = esk_topic_settings[id].about;
    }
    return true;
}

/* Finds the config that tells a mirror what a schema id means, if the caller may read the schema.
 */
static bool find_schema_config(struct esk_kafka_call *call, struct esk_slice key,
                               struct eski_config *config) {
    const size_t at = strlen(ESK_SCHEMA_CONFIG_PREFIX);
    if (key.size <= at || key.size > at + 10 ||
        memcmp(key.data, ESK_SCHEMA_CONFIG_PREFIX, at) != 0) {
        return false;
    }
    const char *name = esk_arena_text(&call->arena, key);
    char *end;
    const unsigned long long id = strtoull(name + at, &end, 10);
    struct esk_schema_view view;
    bool found = end == name + key.size && id <= UINT32_MAX &&
                 esk_broker_schema_find(call->broker, (uint32_t)id, &view);
    while (found && !esk_caller_may_read_subject(call->caller, view.subject)) {
        found = esk_broker_schema_next(&view);
    }
    if (found) {
        char *report = esk_kafka_alloc(call, ESK_SCHEMA_REPORT_BYTES, 1);
        esk_mirrored_schema_report(view.schema, report);
        *config = (struct eski_config){.name = name,
                                       .value = esk_slice_text(report),
                                       .about = "Identifies the schema with this id for a mirror.",
                                       .source = ESKI_SOURCE_OPTION,
                                       .type = ESKI_CONFIG_STRING};
    }
    return found;
}

static response_resource describe_resource(struct esk_kafka_call *call, int32_t index) {
    const struct esk_kafka_describe_configs_request *request = call->request;
    const struct eski_subject resource = described_subject(call, index);
    struct eski_configs configs = {0};
    const struct eski_outcome outcome = find_configs(call, resource, &configs);
    const asked_resource *asked = &request->resources.items[index];
    const int32_t key_count = outcome.code == 0 && resource.kind == ESKI_CONFIG_OF_TOPIC &&
                                      asked->configuration_keys.count > 0
                                  ? ESK_MIN(asked->configuration_keys.count, ESK_SCHEMA_CONFIGS_MAX)
                                  : 0;
    response_config *reported = esk_kafka_alloc(
        call, (size_t)(configs.count + key_count) + OWN_CONFIG_COUNT, sizeof(*reported));
    int32_t count = 0;
    for (int32_t i = 0; i < configs.count; i++) {
        if (is_config_asked(&request->resources.items[index], configs.items[i].name)) {
            reported[count++] = fill_config(call, &configs.items[i]);
        }
    }
    for (size_t i = 0; i < OWN_CONFIG_COUNT && outcome.code == 0; i++) {
        struct eski_config own;
        if (find_own_config(call, &request->resources.items[index], i, &own)) {
            reported[count++] = fill_config(call, &own);
        }
    }
    for (int32_t i = 0; i < key_count; i++) {
        struct eski_config own;
        if (find_schema_config(call, asked->configuration_keys.items[i], &own)) {
            reported[count++] = fill_config(call, &own);
        }
    }
    return (response_resource){
        .error_code = outcome.code,
        .error_message = outcome.code != 0 ? outcome.message : esk_slice_text(""),
        .resource_type = resource.kind,
        .resource_name = resource.name,
        .configs = {reported, count},
    };
}

struct description {
    struct esk_kafka_call *call;
    const enum eski_mention *mentions;
    response_resource *results;
    struct esk_kafka_describe_configs_response response;
};

/* Describes each resource once, however often it is named, so that the catalogue's size bounds the
 * response. */
static void add_resource(void *context, int32_t index) {
    struct description *own = context;
    if (own->mentions[index] != ESKI_MENTION_REPEATED) {
        own->results[own->response.results.count++] = describe_resource(own->call, index);
    }
}

static void answer_resources(void *context) {
    struct description *own = context;
    esk_kafka_answer_entries(own->call, own->response.results.count, &own->response);
}

void esk_kafka_describe_configs(struct esk_kafka_call *call) {
    const struct esk_kafka_describe_configs_request *request = call->request;
    struct description *own = esk_kafka_alloc(call, 1, sizeof *own);
    own->call = call;
    own->mentions = eski_mentions(call, request->resources.count, described_subject);
    own->response.results.items = ESK_KAFKA_NEW(call, own->results, request->resources.count);
    esk_kafka_each(call, request->resources.count, own, add_resource, answer_resources);
}

void esk_kafka_list_config_resources(struct esk_kafka_call *call) {
    typedef struct esk_kafka_list_config_resources_response_config_resource listed_resource;
    const struct esk_kafka_list_config_resources_request *request = call->request;
    struct esk_kafka_list_config_resources_response response = {0};
    /* Each resource type is a distinct bit. Version 0 lists only client metrics resources. */
    int types = call->version == 0                   ? ESKI_CONFIG_OF_CLIENT_METRICS
                : request->resource_types.count == 0 ? ~0
                                                     : 0;
    for (int32_t i = 0; i < request->resource_types.count; i++) {
        if (!eski_is_config_resource(request->resource_types.items[i])) {
            response.error_code = eski_outcome_refused(call, ESK_KAFKA_ERR_UNSUPPORTED_VERSION,
                                                       "ResourceType: the resource type is unknown")
                                      .code;
            esk_kafka_answer(call, &response);
            return;
        }
        types |= request->resource_types.items[i];
    }
    const struct eski_topic_listing *topics =
        types & ESKI_CONFIG_OF_TOPIC ? eski_listing_of_all(call) : eski_listing_create(call, 0);
    const struct esk_kafka_nodes *nodes = esk_kafka_nodes(call);
    int32_t broker_count = types & ESKI_CONFIG_OF_BROKER ? nodes->count : 0;
    const struct esk_group_settings *settings = esk_broker_group_settings(call->broker);
    int32_t group_count = types & ESKI_CONFIG_OF_GROUP ? (int32_t)settings->groups.count : 0;
    const struct esk_subscriptions *subscriptions = esk_broker_subscriptions(call->broker);
    size_t subscription_count = types & ESKI_CONFIG_OF_CLIENT_METRICS ? subscriptions->count : 0;
    listed_resource *listed =
        ESK_KAFKA_ITEMS(call, response.config_resources,
                        topics->count + (int32_t)subscription_count + group_count + broker_count);
    struct esk_slice *groups = esk_group_settings_names(settings);
    for (int32_t g = 0; g < group_count; g++) {
        if (esk_caller_is_denied(call->caller, ESK_ACL_DESCRIBE, ESK_RESOURCE_GROUP, groups[g])) {
            response.config_resources.count--;
            continue;
        }
        *listed++ =
            (listed_resource){.resource_name = groups[g], .resource_type = ESKI_CONFIG_OF_GROUP};
    }
    free(groups);
    for (size_t i = 0; i < subscription_count; i++) {
        *listed++ = (listed_resource){.resource_name = esk_subscription_at(subscriptions, i).name,
                                      .resource_type = ESKI_CONFIG_OF_CLIENT_METRICS};
    }
    for (int32_t i = 0; i < broker_count; i++) {
        *listed++ =
            (listed_resource){.resource_name = esk_kafka_format(call, "%d", nodes->items[i].id),
                              .resource_type = ESKI_CONFIG_OF_BROKER};
    }
    for (int32_t t = 0; t < topics->count; t++) {
        listed[t] = (listed_resource){.resource_name = topics->topics[t].name,
                                      .resource_type = ESKI_CONFIG_OF_TOPIC};
    }
    esk_kafka_answer(call, &response);
}
