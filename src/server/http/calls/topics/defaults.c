/* SPDX-License-Identifier: Apache-2.0 */
/* The routes that read and change the cluster-wide defaults of topic settings. These are the same
 * defaults that Kafka's clients know as dynamic broker configs. */
#include "broker/topics/defaults.h"
#include "broker/core/size_limits.h"
#include "server/http/calls/api_topics.h"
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

static void write_changed(struct esk_json_writer *writer, const void *config, size_t id) {
    if (has_default((enum esk_setting_id)id) &&
        (((const struct esk_topic_config *)config)->given & ESK_SETTING_BIT(id))) {
        esk_json_write_text(writer, esk_topic_settings[id].name);
    }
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
    uint64_t wanted = 0;
    for (enum esk_setting_id id = 0; id < ESK_SETTING_COUNT; id++) {
        wanted |= has_default(id) ? ESK_SETTING_BIT(id) : 0;
    }
    ESK_RESPOND(request, 200, topic_defaults,
                {.changed = {write_changed, &config, ESK_SETTING_COUNT},
                 .config = eski_settings_json(request, &config, wanted)});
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

enum esk_err eski_defaults_put_prepare(struct esk_request *request, struct esk_error *error) {
    struct defaults_call *call = esk_request_call(request, sizeof *call);
    const struct esk_input_defaults_put *input = esk_input_defaults_put(request);
    for (size_t i = 0; i < input->reset.count; i++) {
        enum esk_setting_id id;
        if (!esk_setting_find(input->reset.items[i], &id)) {
            return esk_fail(error, ESK_ERR_INVALID,
                            "reset must list names of settings, as in [\"retention_ms\"]");
        }
        call->change.reset |= ESK_SETTING_BIT(id);
    }
    enum esk_err err = eski_settings_read("config.", &input->config, &call->change, error);
    return err ? err : check_change(&call->change, error);
}

static void defaults_changed(struct esk_broker_settings_change *operation, enum esk_err err) {
    struct esk_request *request =
        ESK_CONTAINER(operation, struct defaults_call, operation)->request;
    if (err) {
        esk_respond_error(request, err, &operation->change.error);
    } else if (esk_authorize_cluster(&request->caller, ESK_ACL_DESCRIBE_CONFIGS, nullptr) !=
               ESK_OK) {
        ESK_RESPOND(request, 200, topic_defaults,
                    {.changed = {.write = write_changed}, .config = esk_text("{}")});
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
                             esk_input_defaults_put(request)->force, change_defaults);
}
