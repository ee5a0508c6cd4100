/* SPDX-License-Identifier: Apache-2.0 */
/* Creates the topic of an import. Records may be older than their topic's validation, so a new
 * topic gets that only after the last record.
 *
 * A repeated import must tell such an unfinished topic from one that its owner left without
 * validation. The topic is therefore created with a *mark*: a timestamp_before_max_ms of over
 * 100,000 years, which refuses no record, and whose digits come from the export's id. */
#include "esk/commands/export_private.h"

#include "wire/json/copy.h"
#include "wire/json/members.h"

#include <stdlib.h>

#define MARK_SETTING "timestamp_before_max_ms"
#define RETENTION "retention_ms"
#define DEFAULT_RETENTION "default_retention_ms"
#define MARK_MIN (UINT64_C(1) << 52) /* Every JSON parser keeps integers below twice this. */

static bool is_text(struct esk_slice text, const char *word) {
    return esk_slice_equal(text, esk_slice_text(word));
}

static bool is_validation(struct esk_slice name, const struct esk_json_value *value) {
    return (is_text(name, "schema_validation") || is_text(name, "key_schema_validation")) &&
           value->type == ESK_JSON_STRING && !is_text(value->string, "off");
}

bool eski_topic_validates(const struct esk_json_value *description) {
    struct esk_json_value config, value;
    struct esk_slice name;
    if (!esk_json_find(description, "config", &config)) {
        return false;
    }
    for (struct esk_json_iterator each = esk_json_each(&config);
         esk_json_next_field(&each, &name, &value);) {
        if (is_validation(name, &value)) {
            return true;
        }
    }
    return false;
}

void eski_import_topic_init(struct eski_import_topic *topic, struct esk_retry *retry,
                            const char *name, struct esk_slice export_id, uint64_t partition_count,
                            const struct esk_json_value *config, bool is_retention_chosen) {
    *topic = (struct eski_import_topic){
        .retry = retry,
        .name = name,
        .retention_name = is_retention_chosen ? RETENTION : DEFAULT_RETENTION,
        .partition_count = partition_count,
        .mark = MARK_MIN + esk_hash128(export_id.data, export_id.size, 0).low % MARK_MIN};
    struct esk_json_writer exported = esk_json_writer(&topic->exported);
    struct esk_json_writer early = esk_json_writer(&topic->early),
                           late = esk_json_writer(&topic->late);
    struct esk_json_iterator each = esk_json_each(config);
    struct esk_slice key;
    esk_json_open_object(&exported);
    esk_json_open_object(&early);
    esk_json_open_object(&late);
    for (struct esk_json_value value; esk_json_next_field(&each, &key, &value);) {
        if (is_text(key, RETENTION)) {
            struct esk_json_writer writer = esk_json_writer(&topic->retention);
            esk_json_copy(&writer, &value, ESK_JSON_AS_READ);
        }
        if (is_text(key, RETENTION) || is_text(key, DEFAULT_RETENTION)) {
            continue;
        }
        esk_json_write_key_bytes(&exported, key);
        esk_json_copy(&exported, &value, ESK_JSON_AS_READ);
        bool validates = is_validation(key, &value), is_mark = is_text(key, MARK_SETTING);
        struct esk_json_writer *writer = validates || is_mark ? &late : &early;
        topic->has_validation |= validates;
        topic->has_mark_setting |= is_mark;
        esk_json_write_key_bytes(writer, key);
        esk_json_copy(writer, &value, ESK_JSON_AS_READ);
    }
    esk_json_write_key(&early, MARK_SETTING);
    esk_json_write_uint64(&early, topic->mark);
    esk_json_close_object(&exported);
    esk_json_close_object(&early);
    esk_json_close_object(&late);
}

void eski_import_topic_fini(struct eski_import_topic *topic) {
    esk_buffer_fini(&topic->exported);
    esk_buffer_fini(&topic->early);
    esk_buffer_fini(&topic->late);
    esk_buffer_fini(&topic->retention);
}

/* Without `root`, a refusal is no error, and status_of has it. */
static int call(const struct eski_import_topic *topic, const char *method, const char *route,
                struct esk_slice body, struct esk_json_value *root) {
    char *path = esk_path("/topics/", topic->name, route);
    int code = root != nullptr ? esk_retry_call(topic->retry, method, path, body, root)
                               : esk_retry_exchange(topic->retry, method, path, body);
    free(path);
    return code;
}

static int status_of(const struct eski_import_topic *topic) {
    return topic->retry->session->client.answer.status;
}

/* Appends the JSON object `settings`, with the exported retention under this name. */
static void write_settings(const struct eski_import_topic *topic, struct esk_slice settings,
                           const char *name, struct esk_buffer *out) {
    esk_buffer_append(out, settings.data, settings.size - 1);
    if (topic->retention.size > 0) {
        esk_buffer_format(out, "%s\"%s\":%.*s", settings.size > 2 ? "," : "", name,
                          (int)topic->retention.size, (const char *)topic->retention.data);
    }
    esk_buffer_u8(out, '}');
}

static int post_topic(const struct eski_import_topic *topic, const struct esk_buffer *settings) {
    struct esk_buffer body = {0}, config = {0};
    struct esk_json_writer writer = esk_json_writer(&body);
    write_settings(topic, esk_buffer_slice(settings), topic->retention_name, &config);
    esk_json_open_object(&writer);
    esk_json_add_text(&writer, "name", topic->name);
    esk_json_add_uint64(&writer, "partitions", topic->partition_count);
    esk_json_write_key(&writer, "config");
    esk_json_write_raw(&writer, esk_buffer_slice(&config));
    esk_json_close_object(&writer);
    int code = esk_retry_exchange(topic->retry, "POST", "/topics", esk_buffer_slice(&body));
    esk_buffer_fini(&body);
    esk_buffer_fini(&config);
    return code;
}

/* The cluster's default takes the place of a retention that nobody chose. */
static int overrule_default(const struct eski_import_topic *topic) {
    struct esk_json_value root, chosen;
    int code = call(topic, "GET", "", esk_slice(nullptr, 0), &root);
    if (code == ESK_EXIT_DONE && esk_json_find(&root, "retention_chosen", &chosen) &&
        chosen.type == ESK_JSON_BOOL && chosen.boolean) {
        struct esk_buffer change = {0};
        write_settings(topic, esk_slice_text("{}"), RETENTION, &change);
        code = call(topic, "PUT", "/config", esk_buffer_slice(&change), &root);
        esk_buffer_fini(&change);
    }
    return code;
}

/* A key that may create the topic but not change it must give all settings at once. An empty change
 * of the missing topic tells which key this is. */
static int create(const struct eski_import_topic *topic) {
    struct esk_session *session = topic->retry->session;
    int code = topic->has_validation ? call(topic, "PUT", "/config", esk_slice_text("{}"), nullptr)
                                     : ESK_EXIT_DONE;
    const struct esk_buffer *settings =
        topic->has_validation && status_of(topic) != 403 ? &topic->early : &topic->exported;
    const bool is_unchosen = strcmp(topic->retention_name, RETENTION) != 0;
    struct esk_json_value root;
    code = code == ESK_EXIT_DONE ? post_topic(topic, settings) : code;
    code = code == ESK_EXIT_DONE ? esk_session_read(session, &session->client.answer, &root) : code;
    if (code == ESK_EXIT_DONE && is_unchosen) {
        return overrule_default(topic);
    }
    return code == ESK_EXIT_DONE
               ? code
               : esk_print_error(code, "%s does not exist, and could not be created", topic->name);
}

int eski_import_topic_open(struct eski_import_topic *topic, struct esk_json_value *description) {
    struct esk_json_value config;
    int code = call(topic, "GET", "", esk_slice(nullptr, 0), nullptr);
    code = code == ESK_EXIT_DONE && status_of(topic) == 404 ? create(topic) : code;
    code =
        code == ESK_EXIT_DONE ? call(topic, "GET", "", esk_slice(nullptr, 0), description) : code;
    topic->is_unfinished = code == ESK_EXIT_DONE && esk_json_find(description, "config", &config) &&
                           esk_json_field_number(&config, MARK_SETTING) == topic->mark;
    return code;
}

int eski_import_topic_finish(struct eski_import_topic *topic) {
    struct esk_json_value root;
    if (!topic->is_unfinished) {
        return ESK_EXIT_DONE;
    }
    int code = call(topic, "PUT", "/config", esk_buffer_slice(&topic->late), &root);
    topic->is_unfinished = code != ESK_EXIT_DONE;
    return code == ESK_EXIT_DONE && !topic->has_mark_setting
               ? call(topic, "DELETE", "/config/" MARK_SETTING, esk_slice(nullptr, 0), &root)
               : code;
}
