/* SPDX-License-Identifier: Apache-2.0 */
/* Reports the state of one job of a share group, or cancels the job. The operation follows the
 * conventions of broker.h. The calling protocol server is responsible for authorization. */
#pragma once

#include "broker/groups/request.h"
#include "queues/job.h"

struct esk_job_request {
    struct esk_group_request request;
    struct esk_slice topic;
    uint32_t partition;
    uint64_t offset; /* At most INT64_MAX. */
    bool cancels;
    /* Output. A delayed job has its next_attempt_ms. With `cancels`, this has only the earlier
     * state, also after ESK_ERR_CONFLICT. */
    struct esk_job_status status;
};
/* A cancellation is durable when `done` reports success. In addition to the errors of
 * esk_broker_queue_call, the operation fails with:
 * - ESK_ERR_NOT_FOUND if the group does not read the partition, or the log ends before the job.
 * - ESK_ERR_CONFLICT if a job to cancel is running or finished.
 * - ESK_ERR_LIMIT if the group has no memory to note the cancellation.
 * - ESK_ERR_INVALID below the feature level. */
void esk_broker_job(struct esk_broker_shard *shard, struct esk_job_request *request);
