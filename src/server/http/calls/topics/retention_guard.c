/* SPDX-License-Identifier: Apache-2.0 */
/* Implements retention_guard_private.h. */
#include "server/http/calls/topics/retention_guard_private.h"

#include "server/http/calls/calls_private.h"

static void on_checked(struct esk_retention_check *check, enum esk_err err) {
    struct eski_retention_guard *guard = ESK_CONTAINER(check, struct eski_retention_guard, check);
    if (err != ESK_OK) {
        esk_respond_error(guard->request, err, &check->error);
    } else {
        guard->proceed(guard->request);
    }
}

void eski_retention_guard_run(struct eski_retention_guard *guard, struct esk_request *request,
                              struct esk_slice topic, const struct esk_topic_config_change *change,
                              void (*proceed)(struct esk_request *request)) {
    struct esk_query_parameter force = {
        .name = "force", .is_text = true, .text = esk_slice_text("false")};
    struct esk_error error;
    if (esk_query_read(request, &force, 1, &error) != ESK_OK) {
        esk_respond_error(request, error.code, &error);
    } else if (esk_slice_equal(force.text, esk_slice_text("true"))) {
        proceed(request);
    } else if (!esk_slice_equal(force.text, esk_slice_text("false"))) {
        esk_respond_error_text(request, ESK_ERR_INVALID, "force must be true or false");
    } else {
        *guard = (struct eski_retention_guard){
            {topic, change, request->caller.admin, .done = on_checked}, request, proceed};
        esk_broker_check_retention(request->broker, &guard->check);
    }
}
