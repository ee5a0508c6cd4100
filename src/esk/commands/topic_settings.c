/* SPDX-License-Identifier: Apache-2.0 */
/* Converts units and keywords to JSON values, and back. The broker checks the ranges. */
#include "esk/commands/topic_settings.h"

#include "esk/cli/arguments.h"
#include "esk/output/listing.h"
#include "esk/output/table.h"
#include "wire/json/copy.h"

#include <string.h>

static enum esk_err write_quantity(struct esk_json_writer *writer,
                                   const struct esk_setting *setting, const char *text,
                                   struct esk_error *error) {
    bool is_size = setting->type == ESK_SETTING_TYPE_SIZE;
    uint64_t number;
    if (setting->may_be_unlimited && (strcmp(text, "unlimited") == 0 || strcmp(text, "null") == 0 ||
                                      strcmp(text, "automatic") == 0 || strcmp(text, "-1") == 0)) {
        esk_json_write_null(writer);
    } else if (setting->min == -2 && strcmp(text, "-2") == 0) {
        esk_json_write_int64(writer, setting->min);
    } else if (esk_number_read(text, is_size ? ESK_TOOL_SIZE : ESK_TOOL_DURATION, &number) ||
               esk_number_read(text, ESK_TOOL_INTEGER, &number)) {
        esk_json_write_uint64(writer, number);
    } else {
        return esk_fail(error, ESK_ERR_INVALID, "%s '%s': expected a %s%s", setting->name, text,
                        is_size ? "size, such as 64MiB" : "time, such as 7d",
                        setting->may_be_unlimited ? ", or unlimited" : "");
    }
    return ESK_OK;
}

static enum esk_err write_value(struct esk_json_writer *writer, enum esk_setting_id id,
                                const char *text, struct esk_error *error) {
    const struct esk_setting *setting = &esk_topic_settings[id];
    union esk_setting_value value;
    if (setting->type == ESK_SETTING_TYPE_DURATION || setting->type == ESK_SETTING_TYPE_SIZE) {
        return write_quantity(writer, setting, text, error);
    }
    if (setting->type == ESK_SETTING_TYPE_CHOICE || setting->type == ESK_SETTING_TYPE_SET) {
        esk_json_write_text(writer, text);
        return ESK_OK;
    }
    if (!esk_setting_parse(id, esk_slice_text(text), &value)) {
        return esk_fail(error, ESK_ERR_INVALID, "%s '%s': expected %s", setting->name, text,
                        setting->allowed);
    }
    struct esk_buffer json;
    esk_buffer_init(&json);
    esk_setting_format(id, value, &json);
    esk_json_write_raw(writer, esk_buffer_slice(&json));
    esk_buffer_fini(&json);
    return ESK_OK;
}

static enum esk_err refuse_name(const char *text, struct esk_error *error) {
    struct esk_buffer names;
    esk_buffer_init(&names);
    for (size_t i = 0; esk_topic_config_names[i] != nullptr; i++) {
        esk_buffer_format(&names, "%s%s", i ? ", " : "", esk_topic_config_names[i]);
    }
    esk_error_set(error, ESK_ERR_INVALID,
                  "'%s' is not a setting; expected NAME=VALUE with one of %.*s", text,
                  (int)names.size, (const char *)names.data);
    esk_buffer_fini(&names);
    return ESK_ERR_INVALID;
}

static bool is_named(struct esk_slice name, const char *known) {
    return known != nullptr && esk_slice_equal(name, esk_slice_text(known));
}

bool esk_topic_settings_find(struct esk_slice name, enum esk_setting_id *id) {
    for (*id = 0; *id < ESK_SETTING_COUNT; (*id)++) {
        const struct esk_setting *setting = &esk_topic_settings[*id];
        if (is_named(name, setting->kafka_name) || is_named(name, setting->kafka_synonym)) {
            return true;
        }
    }
    return esk_setting_find(name, id);
}

enum esk_err esk_topic_settings_write(struct esk_json_writer *writer, const char *const *settings,
                                      uint32_t count, struct esk_error *error) {
    esk_json_open_object(writer);
    for (uint32_t i = 0; i < count; i++) {
        size_t size = strcspn(settings[i], "=");
        enum esk_setting_id id;
        if (settings[i][size] == 0 || !esk_topic_settings_find(esk_slice(settings[i], size), &id)) {
            return refuse_name(settings[i], error);
        }
        if (id == ESK_SETTING_LEADER_REPLICATION_THROTTLED_REPLICAS ||
            id == ESK_SETTING_FOLLOWER_REPLICATION_THROTTLED_REPLICAS) {
            return esk_fail(error, ESK_ERR_INVALID,
                            "'%s': esk cannot set replication throttles; use kafka-configs.sh",
                            settings[i]);
        }
        if (esk_topic_settings[id].is_kept_only) {
            return esk_fail(error, ESK_ERR_INVALID,
                            "'%s': this setting of Kafka has no effect in Esker; leave it out",
                            settings[i]);
        }
        esk_json_write_key(writer, esk_topic_settings[id].name);
        enum esk_err err = write_value(writer, id, settings[i] + size + 1, error);
        if (err != ESK_OK) {
            return err;
        }
    }
    esk_json_close_object(writer);
    return ESK_OK;
}

/* Replaces the JSON text of a value by a spelling that all equal values share. */
static void normalize(enum esk_setting_id id, struct esk_buffer *json) {
    struct esk_slice text = esk_buffer_slice(json);
    union esk_setting_value value;
    if (text.size >= 2 && text.data[0] == '"') {
        text = esk_slice(text.data + 1, text.size - 2);
    }
    if (is_named(text, "null") || is_named(text, "-1")) {
        json->size = 0;
        esk_buffer_append_text(json, "unlimited");
    } else if (esk_setting_parse(id, text, &value)) {
        json->size = 0;
        esk_setting_format(id, value, json);
    }
}

void esk_topic_settings_compare(struct esk_buffer *out, const char *setting,
                                const struct esk_json_value *config) {
    const size_t size = strcspn(setting, "=");
    struct esk_buffer wanted = {0}, actual = {0};
    struct esk_json_value value;
    struct esk_error error;
    enum esk_setting_id id;
    (void)esk_topic_settings_find(esk_slice(setting, size), &id);
    const char *name = esk_topic_settings[id].name;
    struct esk_json_writer writer = esk_json_writer(&actual);
    if (esk_json_find(config, name, &value)) {
        esk_json_copy(&writer, &value, ESK_JSON_AS_READ);
    } else if (esk_json_count(config) > 1) { /* The broker omits most built-in defaults. */
        struct esk_topic_config defaults;
        esk_topic_config_init(&defaults);
        esk_setting_format(id, esk_topic_config_get(&defaults, id), &actual);
    } else {
        esk_buffer_append_text(&actual, "hidden from you");
    }
    writer = esk_json_writer(&wanted);
    (void)write_value(&writer, id, setting + size + 1, &error);
    normalize(id, &wanted);
    normalize(id, &actual);
    if (!esk_slice_equal(esk_buffer_slice(&wanted), esk_buffer_slice(&actual))) {
        esk_buffer_format(out, "; %s is %.*s, not %.*s", name, (int)actual.size,
                          (const char *)actual.data, (int)wanted.size, (const char *)wanted.data);
    }
    esk_buffer_fini(&wanted);
    esk_buffer_fini(&actual);
}

static const char *source_of(struct esk_slice name, const struct esk_json_value *changed) {
    struct esk_json_iterator each = esk_json_each(changed);
    for (struct esk_json_value listed; esk_json_next_element(&each, &listed);) {
        if (listed.type == ESK_JSON_STRING && esk_slice_equal(listed.string, name)) {
            return "changed";
        }
    }
    return "built-in";
}

void esk_topic_settings_print(struct esk_buffer *out, const struct esk_json_value *config,
                              const struct esk_json_value *changed) {
    struct esk_table table;
    esk_table_init(
        &table, (const char *const[]){"SETTING", "VALUE", changed ? "SOURCE" : nullptr, nullptr});
    struct esk_json_iterator each = esk_json_each(config);
    struct esk_slice key;
    struct esk_json_value value;
    struct esk_buffer text = {0};
    while (esk_json_next_field(&each, &key, &value)) {
        text.size = 0;
        if (value.type == ESK_JSON_BOOL) { /* Print true or false, as the setting is written. */
            esk_buffer_append_text(&text, value.boolean ? "true" : "false");
        } else {
            esk_listing_field(&text, key, &value);
        }
        esk_table_text(&table, key);
        esk_table_text(&table, value.type == ESK_JSON_NULL ? esk_slice_text("unlimited")
                                                           : esk_buffer_slice(&text));
        if (changed != nullptr) {
            esk_table_text(&table, esk_slice_text(source_of(key, changed)));
        }
    }
    esk_table_print(&table, out);
    esk_buffer_fini(&text);
    esk_table_fini(&table);
}
