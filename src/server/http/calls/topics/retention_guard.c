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
                              bool is_forced, void (*proceed)(struct esk_request *request)) {
    if (is_forced) {
        proceed(request);
        return;
    }
    *guard = (struct eski_retention_guard){
        {topic, change, request->caller.admin, .done = on_checked}, request, proceed};
    esk_broker_check_retention(request->broker, &guard->check);
}
