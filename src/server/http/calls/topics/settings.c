/* SPDX-License-Identifier: Apache-2.0 */
/* Converts topic settings to and from JSON. */
#include "server/http/calls/calls_private.h"

static bool is_worded(const struct esk_setting *setting) {
    return setting->type == ESK_SETTING_TYPE_CHOICE || setting->type == ESK_SETTING_TYPE_SET;
}

void eski_write_settings(struct esk_json_writer *writer, const struct esk_topic_config *config,
                         uint64_t wanted) {
    struct esk_buffer text;
    esk_buffer_init(&text);
    esk_json_open_object(writer);
    for (; wanted != 0; wanted &= wanted - 1) {
        const enum esk_setting_id id = (enum esk_setting_id)__builtin_ctzll(wanted);
        const struct esk_setting *setting = &esk_topic_settings[id];
        union esk_setting_value value = esk_topic_config_get(config, id);
        text.size = 0;
        esk_setting_format(id, value, &text);
        esk_json_write_key(writer, setting->name);
        if (setting->may_be_unlimited && value.number == ESK_UNLIMITED) {
            esk_json_write_null(writer);
        } else if (is_worded(setting)) {
            esk_json_write_string(writer, esk_buffer_slice(&text));
        } else {
            esk_json_write_raw(writer, esk_buffer_slice(&text));
        }
    }
    esk_json_close_object(writer);
    esk_buffer_fini(&text);
}

struct esk_slice eski_settings_json(struct esk_request *request,
                                    const struct esk_topic_config *config, uint64_t wanted) {
    struct esk_json_writer writer = esk_respond_begin(request); /* Its buffer is still unused. */
    eski_write_settings(&writer, config, wanted);
    return esk_arena_copy(&request->arena, esk_buffer_slice(writer.buffer));
}

static enum esk_err read_setting(enum esk_setting_id id, const struct esk_json_value *json,
                                 union esk_setting_value *value, struct esk_error *error) {
    const struct esk_setting *setting = &esk_topic_settings[id];
    bool is_allowed = true;
    if (is_worded(setting)) {
        struct esk_slice text;
        enum esk_err err = esk_body_text(setting->name, json, &text, error);
        if (err) {
            return err;
        }
        is_allowed = text.size > 0 && esk_setting_parse(id, text, value);
    } else if (setting->type == ESK_SETTING_TYPE_FLAG) {
        is_allowed = json->type == ESK_JSON_BOOL;
        value->number = is_allowed && json->boolean;
    } else if (setting->type == ESK_SETTING_TYPE_RATIO) {
        value->ratio = json->type == ESK_JSON_REAL    ? json->real
                       : json->type == ESK_JSON_INT64 ? (double)json->int64
                                                      : -1;
        is_allowed = value->ratio >= 0 && value->ratio <= 1;
    } else if (setting->may_be_unlimited && json->type == ESK_JSON_NULL) {
        value->number = ESK_UNLIMITED;
    } else {
        return esk_body_integer(setting->name, json, setting->min, setting->max, &value->number,
                                error);
    }
    return is_allowed
               ? ESK_OK
               : esk_fail(error, ESK_ERR_INVALID, "%s must be %s", setting->name, setting->allowed);
}

enum esk_err eski_settings_read(const char *where, const struct esk_json_value *object,
                                struct esk_topic_config_change *change, struct esk_error *error) {
    struct esk_json_iterator iterator = esk_json_each(object);
    struct esk_slice key;
    struct esk_json_value value;
    enum esk_setting_id id;
    enum esk_err err = ESK_OK;
    while (err == ESK_OK && esk_json_next_field(&iterator, &key, &value)) {
        /* An unknown name is refused even with null, which means unlimited here. */
        if (!esk_name_is_among(key, esk_topic_config_names) || !esk_setting_find(key, &id)) {
            return esk_name_refuse("field", where, key, esk_topic_config_names, error);
        }
        change->values.given |= ESK_SETTING_BIT(id);
        err = read_setting(id, &value, &change->values.of[id], error);
    }
    return err;
}
