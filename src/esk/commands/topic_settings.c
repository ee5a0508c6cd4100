/* SPDX-License-Identifier: Apache-2.0 */
/* Converts units and keywords to JSON values, and back. The broker checks the ranges. */
#include "esk/commands/topic_settings.h"

#include "esk/cli/arguments.h"
#include "esk/output/listing.h"
#include "esk/output/table.h"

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

static enum esk_err write_setting(struct esk_json_writer *writer, enum esk_setting_id id,
                                  const char *text, struct esk_error *error) {
    const struct esk_setting *setting = &esk_topic_settings[id];
    union esk_setting_value value;
    esk_json_write_key(writer, setting->name);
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
        enum esk_err err = write_setting(writer, id, settings[i] + size + 1, error);
        if (err != ESK_OK) {
            return err;
        }
    }
    esk_json_close_object(writer);
    return ESK_OK;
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
