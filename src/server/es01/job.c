/* SPDX-License-Identifier: Apache-2.0 */
/* The queries job and cancel. Both reply with the state that the job had, so a cancellation of a
 * running or finished job is refused without an error frame. */
#include "server/es01/query_private.h"

static void on_done(struct esk_group_request *done, enum esk_err err) {
    struct eski_es01_query *query = ESK_CONTAINER(done, struct eski_es01_query, job.request);
    const struct esk_job_status *status = &query->job.status;
    if (err == ESK_OK || (err == ESK_ERR_CONFLICT && status->state >= ESK_JOB_RUNNING)) {
        err = ESK_OK;
        eski_es01_reply(query,
                        &(struct esk_es01_query){.job_state = status->state,
                                                 .attempts = status->attempts,
                                                 .next_attempt_ms = status->next_attempt_ms});
    }
    eski_es01_query_end(query, err, &done->error);
}

void eski_es01_job(struct eski_es01_query *query) {
    const struct esk_es01_query *parsed = &query->parsed;
    query->job =
        (struct esk_job_request){eski_es01_query_group(query), parsed->topics[0], parsed->partition,
                                 parsed->offset, .cancels = parsed->opcode == ESK_ES01_CANCEL};
    query->job.request.done = on_done;
    esk_broker_job(query->request->shard->broker, &query->job);
}
