/* SPDX-License-Identifier: Apache-2.0 */
/* The routes that read and change the cluster-wide defaults of topic settings. These are the same
 * defaults that Kafka's clients know as dynamic broker configs. */
#include "broker/topics/defaults.h"
#include "broker/core/size_limits.h"
#include "server/http/calls/calls_private.h"
#include "server/http/calls/topics/retention_guard_private.h"

struct defaults_call {
    struct esk_request *request;
    struct esk_topic_config_change change;
    struct esk_broker_settings_change operation;
    struct eski_retention_guard guard;
};

static bool has_default(enum esk_setting_id id) {
    return esk_topic_settings[id].kafka_synonym != nullptr && !esk_topic_settings[id].is_kept_only;
}

void eski_defaults_get_run(struct esk_request *request) {
    struct esk_topic_config config;
    esk_topic_config_resolve(&config, esk_topic_defaults(esk_broker_settings(request->broker)),
                             esk_slice(nullptr, 0));
    if (!esk_retention_is_chosen(&config)) {
        config.retention_ms = ESK_UNLIMITED; /* Each topic then has its own built-in retention. */
    }
    struct esk_error warning;
    if (esk_topic_size_is_unreachable(request->broker, &config, &warning)) {
        esk_request_warn(request, "%s", warning.text);
    }
    struct esk_json_writer writer = esk_respond_begin(request);
    uint64_t wanted = 0;
    esk_json_open_object(&writer);
    esk_json_write_key(&writer, "changed");
    esk_json_open_array(&writer);
    for (enum esk_setting_id id = 0; id < ESK_SETTING_COUNT; id++) {
        wanted |= has_default(id) ? ESK_SETTING_BIT(id) : 0;
        if (config.given & wanted & ESK_SETTING_BIT(id)) {
            esk_json_write_text(&writer, esk_topic_settings[id].name);
        }
    }
    esk_json_close_array(&writer);
    esk_json_write_key(&writer, "config");
    eski_write_settings(&writer, &config, wanted);
    esk_json_close_object(&writer);
    esk_respond(request, 200);
}

static enum esk_err read_resets(const struct esk_json_value *names, uint64_t *reset,
                                struct esk_error *error) {
    struct esk_json_iterator each = esk_json_each(names);
    bool is_valid = names->type == ESK_JSON_ARRAY;
    for (struct esk_json_value name; is_valid && esk_json_next_element(&each, &name);) {
        enum esk_setting_id id = 0;
        is_valid = name.type == ESK_JSON_STRING && esk_setting_find(name.string, &id);
        *reset |= is_valid ? ESK_SETTING_BIT(id) : 0;
    }
    return is_valid ? ESK_OK
                    : esk_fail(error, ESK_ERR_INVALID,
                               "reset must list names of settings, as in [\"retention_ms\"]");
}

static enum esk_err check_change(const struct esk_topic_config_change *change,
                                 struct esk_error *error) {
    for (enum esk_setting_id id = 0; id < ESK_SETTING_COUNT; id++) {
        const char *name = esk_topic_settings[id].name;
        if (change->values.given & change->reset & ESK_SETTING_BIT(id)) {
            return esk_fail(error, ESK_ERR_INVALID, "%s cannot be both set and reset", name);
        }
        if (((change->values.given | change->reset) & ESK_SETTING_BIT(id)) && !has_default(id)) {
            return esk_fail(error, ESK_ERR_INVALID,
                            "%s has no cluster-wide default; set it for each topic", name);
        }
    }
    return ESK_OK;
}

enum esk_err eski_defaults_put_read(struct esk_request *request, const struct esk_json_value *body,
                                    struct esk_error *error) {
    struct defaults_call *call = esk_request_call(request, sizeof *call);
    struct esk_json_value value;
    enum esk_err err = ESK_OK;
    if (esk_body_find(body, "config", &value)) {
        err = value.type == ESK_JSON_OBJECT
                  ? eski_settings_read("config.", &value, &call->change, error)
                  : esk_fail(error, ESK_ERR_INVALID, "config must be an object, not %s",
                             esk_json_type_name(value.type));
    }
    if (err == ESK_OK && esk_body_find(body, "reset", &value)) {
        err = read_resets(&value, &call->change.reset, error);
    }
    return err ? err : check_change(&call->change, error);
}

static void defaults_changed(struct esk_broker_settings_change *operation, enum esk_err err) {
    struct esk_request *request =
        ESK_CONTAINER(operation, struct defaults_call, operation)->request;
    if (err) {
        esk_respond_error(request, err, &operation->change.error);
    } else if (esk_authorize_cluster(&request->caller, ESK_ACL_DESCRIBE_CONFIGS, nullptr) !=
               ESK_OK) {
        struct esk_json_writer writer = esk_respond_begin(request);
        esk_json_write_raw(&writer, esk_slice_text("{\"changed\":[],\"config\":{}}"));
        esk_respond(request, 200);
    } else {
        eski_defaults_get_run(request);
    }
}

static void change_defaults(struct esk_request *request) {
    struct defaults_call *call = esk_request_call(request, sizeof *call);
    call->operation = (struct esk_broker_settings_change){
        .throttles = {ESK_WHOLE_CLUSTER,
                      {ESK_RATE_UNCHANGED, ESK_RATE_UNCHANGED, ESK_RATE_UNCHANGED}},
        .topic_defaults = &call->change,
        .done = defaults_changed};
    esk_broker_settings_change(request->broker, &call->operation);
}

void eski_defaults_put_run(struct esk_request *request) {
    struct defaults_call *call = esk_request_call(request, sizeof *call);
    eski_retention_guard_run(&call->guard, request, esk_slice(nullptr, 0), &call->change,
                             change_defaults);
}
