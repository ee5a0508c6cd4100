/* SPDX-License-Identifier: Apache-2.0 */
/* Serializes the retries of registrations. A registration must be compared again if another
 * registration changed the registry first. If all of a subject's registrations retried at once,
 * only one would succeed per round, and N registrations would need N * N / 2 comparisons. So each
 * shard keeps a queue per subject and retries only its first operation. */
#include "broker/registry/schemas_private.h"

bool eski_schema_queue_retry(struct esk_schema_operation *operation) {
    if (operation->work->is_queued) {
        return true;
    }
    struct esk_schema_operation *last =
        esk_map_put(&operation->shard->schema_retries, operation->subject, operation);
    operation->work->is_queued = true;
    if (last != nullptr) {
        last->work->next_retry = operation;
    }
    return last == nullptr;
}

void eski_schema_dequeue_retry(struct esk_schema_operation *operation) {
    struct esk_map *queues = &operation->shard->schema_retries;
    struct esk_schema_operation *next = operation->work->next_retry;
    if (next != nullptr) {
        eski_post(next->shard, &next->mail, next->mail.run);
    } else if (operation->work->is_queued) {
        esk_map_remove(queues, operation->subject);
        if (queues->count == 0) {
            esk_map_fini(queues);
            esk_map_init(queues);
        }
    }
}
