/* SPDX-License-Identifier: Apache-2.0 */
/* GET /cluster/loss shows the plan with which partitions would give up what they have lost, and
 * POST /cluster/accept-loss applies it. */
#include "broker/tier/loss_plan.h"
#include "server/http/calls/calls_private.h"

#include <stdcountof.h>

struct acceptance_call {
    struct esk_request *request;
    struct esk_loss_acceptance acceptance;
};

static enum esk_err check_choice(const struct esk_loss_acceptance *acceptance,
                                 struct esk_error *error) {
    return acceptance->partition == ESK_EVERY_PARTITION || acceptance->topic.size > 0
               ? ESK_OK
               : esk_fail(error, ESK_ERR_INVALID, "partition needs a topic");
}

enum esk_err eski_loss_plan_read(struct esk_request *request, const struct esk_json_value *,
                                 struct esk_error *error) {
    struct acceptance_call *call = esk_request_call(request, sizeof *call);
    struct esk_query_parameter given[] = {
        {.name = "topic", .is_text = true},
        {.name = "partition", .high = INT32_MAX},
        {.name = "without_uploads", .is_flag = true},
    };
    enum esk_err err = esk_query_read(request, given, countof(given), error);
    call->acceptance.topic = given[0].text;
    call->acceptance.partition =
        given[1].is_given ? (uint32_t)given[1].number : ESK_EVERY_PARTITION;
    call->acceptance.without_uploads = given[2].number != 0;
    err = err ? err : esk_request_keep(request, &call->acceptance.topic, error);
    return err ? err : check_choice(&call->acceptance, error);
}

static enum esk_err read_text(struct esk_request *request, const struct esk_json_value *body,
                              const char *name, struct esk_slice *text, struct esk_error *error) {
    struct esk_json_value value;
    if (!esk_json_find(body, name, &value)) {
        return ESK_OK;
    }
    enum esk_err err = esk_body_text(name, &value, text, error);
    return err ? err : esk_request_keep(request, text, error);
}

enum esk_err eski_accept_loss_read(struct esk_request *request, const struct esk_json_value *body,
                                   struct esk_error *error) {
    struct acceptance_call *call = esk_request_call(request, sizeof *call);
    struct esk_loss_acceptance *acceptance = &call->acceptance;
    struct esk_json_value value;
    int64_t partition = ESK_EVERY_PARTITION;
    enum esk_err err = read_text(request, body, "plan", &acceptance->plan_id, error);
    if (err == ESK_OK && acceptance->plan_id.size == 0) {
        return esk_fail(error, ESK_ERR_INVALID, "plan must be the id from GET /cluster/loss");
    }
    err = err ? err : read_text(request, body, "topic", &acceptance->topic, error);
    if (!err && esk_json_find(body, "partition", &value)) {
        err = esk_body_integer("partition", &value, 0, INT32_MAX, &partition, error);
    }
    if (!err && esk_json_find(body, "without_uploads", &value)) {
        if (value.type != ESK_JSON_BOOL) {
            return esk_fail(error, ESK_ERR_INVALID, "without_uploads must be true or false");
        }
        acceptance->without_uploads = value.boolean;
    }
    acceptance->partition = (uint32_t)partition;
    return err ? err : check_choice(acceptance, error);
}

static void on_planned(struct esk_loss_acceptance *acceptance, enum esk_err err) {
    struct esk_request *request =
        ESK_CONTAINER(acceptance, struct acceptance_call, acceptance)->request;
    ESK_CLEANUP(esk_plan_fini) struct esk_recovery_plan plan = acceptance->plan;
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer text = {0};
    if (err != ESK_OK) {
        esk_respond_error(request, err, &acceptance->error);
        return;
    }
    esk_plan_write_text(&plan, &text);
    esk_buffer_u8(&text, 0);
    struct esk_json_writer writer = esk_respond_begin(request);
    esk_json_open_object(&writer);
    esk_plan_write_json(&plan, &writer);
    esk_json_write_key(&writer, "text");
    esk_json_write_text(&writer, (const char *)text.data);
    esk_json_close_object(&writer);
    esk_respond(request, acceptance->plan_id.size > 0 ? 202 : 200);
}

void eski_accept_loss_run(struct esk_request *request) {
    struct acceptance_call *call = esk_request_call(request, sizeof *call);
    request->target = call->acceptance.topic;
    call->acceptance.done = on_planned;
    esk_broker_plan_loss(request->broker, &call->acceptance);
}

void eski_loss_plan_run(struct esk_request *request) {
    eski_accept_loss_run(request);
}
