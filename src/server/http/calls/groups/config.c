/* SPDX-License-Identifier: Apache-2.0 */
/* GET and PUT /groups/:group/config: a group's explicit settings, under Kafka's names. */
#include "server/http/calls/api_groups.h"
#include "server/http/calls/calls_private.h"

#include "broker/groups/settings.h"

#include <inttypes.h>
#include <stdio.h>

#define NAME_BYTES_SHOWN 100

struct config_call {
    struct esk_request *request;
    struct esk_consumer_group_configuration configuration;
};

void eski_group_config_run(struct esk_request *request) {
    const struct esk_group_settings *settings = esk_broker_group_settings(request->broker);
    uint64_t owner = esk_broker_group_owner(request->broker, request->parameters[0]);
    if (owner != 0 && !request->group_access.admin && owner != request->group_access.owner) {
        esk_respond_error_text(request, ESK_ERR_FORBIDDEN,
                               "the group belongs to another key or user");
        return;
    }
    struct esk_json_writer writer = esk_respond_begin(request);
    esk_json_open_object(&writer);
    for (enum esk_group_setting_id id = 0; id < ESK_GROUP_SETTING_COUNT; id++) {
        struct esk_slice text = esk_group_setting_text(settings, request->parameters[0], id);
        if (text.data != nullptr) {
            esk_json_write_key(&writer, esk_group_setting_rows[id].name);
            esk_json_write_string(&writer, text);
        }
    }
    esk_json_close_object(&writer);
    esk_respond(request, 200);
}

static enum esk_err read_setting(struct config_call *call, struct esk_slice name,
                                 const struct esk_json_value *value, struct esk_error *error) {
    enum esk_group_setting_id id = esk_group_setting_find(name);
    char digits[24];
    struct esk_slice text;
    if (id == ESK_GROUP_SETTING_COUNT) {
        return esk_fail(
            error, ESK_ERR_INVALID,
            "a group has no setting '%.*s'; their names are like share.delivery.count.limit",
            name.size < NAME_BYTES_SHOWN ? (int)name.size : NAME_BYTES_SHOWN,
            (const char *)name.data);
    }
    call->configuration.is_named[id] = true;
    if (value->type == ESK_JSON_NULL) {
        return ESK_OK;
    }
    if (value->type == ESK_JSON_INT64) {
        text = esk_slice(digits, (size_t)snprintf(digits, sizeof digits, "%" PRId64, value->int64));
    } else if (value->type == ESK_JSON_REAL &&
               esk_group_setting_rows[id].type == ESK_GROUP_SETTING_DECIMAL) {
        text = esk_slice(digits, (size_t)snprintf(digits, sizeof digits, "%.9g", value->real));
    } else if (value->type == ESK_JSON_BOOL) {
        text = esk_slice_text(value->boolean ? "true" : "false");
    } else if (value->type == ESK_JSON_STRING) {
        text = value->string;
    } else {
        return esk_fail(error, ESK_ERR_INVALID,
                        "%s must be a string, an integer, a boolean or null",
                        esk_group_setting_rows[id].name);
    }
    const char *kept = esk_arena_text(&call->request->arena, text);
    call->configuration.values[id] = esk_slice(kept, text.size);
    return kept != nullptr ? ESK_OK : esk_request_out_of_memory(error);
}

enum esk_err eski_group_configure_prepare(struct esk_request *request, struct esk_error *error) {
    struct config_call *call = esk_request_call(request, sizeof *call);
    struct esk_json_iterator fields = esk_json_each(&esk_input_group_configure(request)->body);
    struct esk_json_value value;
    struct esk_slice name;
    enum esk_err err = ESK_OK;
    while (err == ESK_OK && esk_json_next_field(&fields, &name, &value)) {
        err = esk_request_names_member(request, name) ? ESK_OK
                                                      : read_setting(call, name, &value, error);
    }
    return err;
}

static void on_configured(struct esk_group_request *asked, enum esk_err err) {
    struct esk_request *request =
        ESK_CONTAINER(asked, struct config_call, configuration.request)->request;
    if (err != ESK_OK) {
        esk_respond_error(request, err, &asked->error);
    } else if (esk_caller_is_denied(&request->caller, ESK_ACL_DESCRIBE_CONFIGS, ESK_RESOURCE_GROUP,
                                    asked->group)) {
        esk_respond_empty(request);
    } else {
        eski_group_config_run(request);
    }
}

void eski_group_configure_run(struct esk_request *request) {
    struct config_call *call = esk_request_call(request, sizeof *call);
    call->configuration.request =
        (struct esk_group_request){request->parameters[0], request->group_access.owner,
                                   request->group_access.admin, .done = on_configured};
    call->configuration.caller = &request->caller;
    call->configuration.checks_dead_letter_topic = true;
    esk_broker_group_configure(request->broker, &call->configuration);
}
