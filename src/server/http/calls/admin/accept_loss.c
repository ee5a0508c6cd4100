/* SPDX-License-Identifier: Apache-2.0 */
/* POST /cluster/accept-loss, with which an operator lets a partition that has no majority of intact
 * replicas continue from its longest remaining log, or start empty. */
#include "broker/cluster/integrity/accept_loss.h"
#include "broker/tier/restart.h"
#include "server/http/calls/calls_private.h"

struct acceptance_call {
    struct esk_request *request;
    struct esk_loss_acceptance acceptance;
};

enum esk_err eski_accept_loss_read(struct esk_request *request, const struct esk_json_value *body,
                                   struct esk_error *error) {
    static const char *const names[] = {"topic", "partition", "empty", nullptr};
    struct acceptance_call *call = esk_request_call(request, sizeof *call);
    struct esk_json_value values[3];
    int64_t partition = 0;
    enum esk_err err = ESK_OK;
    for (size_t i = 0; !err && i < 2; i++) {
        err =
            esk_json_find(body, names[i], &values[i]) ? ESK_OK : esk_body_missing(names[i], error);
    }
    err = err ? err : esk_body_text("topic", &values[0], &call->acceptance.topic, error);
    err = err ? err : esk_request_keep(request, &call->acceptance.topic, error);
    err = err ? err : esk_body_integer("partition", &values[1], 0, INT32_MAX, &partition, error);
    if (!err && esk_json_find(body, "empty", &values[2])) {
        call->acceptance.is_empty = values[2].type == ESK_JSON_BOOL && values[2].boolean;
        if (values[2].type != ESK_JSON_BOOL) {
            err = esk_fail(error, ESK_ERR_INVALID, "empty must be true or false");
        }
    }
    call->acceptance.partition = (uint32_t)partition;
    return err;
}

static void loss_accepted(struct esk_loss_acceptance *acceptance, enum esk_err err) {
    struct esk_request *request =
        ESK_CONTAINER(acceptance, struct acceptance_call, acceptance)->request;
    if (err != ESK_OK) {
        esk_respond_error(request, err, &acceptance->error);
        return;
    }
    struct esk_json_writer writer = esk_respond_begin(request);
    esk_json_open_object(&writer);
    esk_json_write_key(&writer, "node");
    esk_json_write_uint64(&writer, acceptance->node);
    esk_json_write_key(&writer, "end_offset");
    esk_json_write_uint64(&writer, acceptance->end_offset);
    if (acceptance->is_empty) {
        esk_json_write_key(&writer, "kept_offsets");
        esk_json_write_uint64(&writer, acceptance->kept_offsets);
    } else {
        esk_json_add_uint64(&writer, "next_offset", acceptance->next_offset);
    }
    esk_json_close_object(&writer);
    esk_respond(request, 202);
}

void eski_accept_loss_run(struct esk_request *request) {
    struct acceptance_call *call = esk_request_call(request, sizeof *call);
    request->target = call->acceptance.topic;
    call->acceptance.done = loss_accepted;
    if (call->acceptance.is_empty) {
        esk_broker_restart_empty(request->broker, &call->acceptance);
    } else {
        esk_broker_accept_loss(request->broker, &call->acceptance);
    }
}
