/* SPDX-License-Identifier: Apache-2.0 */
/* Has the leaders compare their partitions with the source, one after another. An operation stops
 * after a bounded amount of work, and returns the position at which the next one continues. */
#include "broker/mirror/control/job_private.h"

#include "base/time_units.h"

#include <stdlib.h>

#define DURATION_MS 2000
#define CALLS_MAX 64
#define FAULTS_MAX 100

struct comparison {
    struct esk_mirror_verify_call call;
    struct eski_mirror_job *job;
    unsigned call_count;
};

static void compare_next(struct eski_mirror_job *job, uint64_t offset, unsigned call_count);

static void compared(struct esk_rpc *rpc, enum esk_err err) {
    struct comparison *comparison = ESK_CONTAINER(rpc, struct comparison, call.rpc);
    const struct esk_mirror_verify_call *call = &comparison->call;
    struct eski_mirror_job *job = comparison->job;
    const struct esk_mirror_partition *row = &job->table.rows[job->next];
    if (err != ESK_OK) {
        esk_wrap(&rpc->error, "%s/%u cannot be compared", row->topic, row->partition);
        eski_mirror_job_end(job, err, &rpc->error);
    } else {
        for (uint32_t i = 0; i < call->fault_count; i++) {
            const struct esk_mirror_position fault = {row->topic, row->partition,
                                                      call->fault_offsets[i]};
            esk_buffer_append(&job->operation->faults, &fault, sizeof fault);
        }
        job->operation->records += call->records;
        job->next += call->is_done;
        compare_next(job, call->is_done ? 0 : call->next_offset, comparison->call_count);
    }
    free(comparison);
}

static bool has_done_enough(const struct eski_mirror_job *job, unsigned call_count) {
    return call_count == CALLS_MAX || job->shard->stopping ||
           job->operation->faults.size >= FAULTS_MAX * sizeof(struct esk_mirror_position) ||
           esk_loop_now_ns(job->shard->loop) - job->started_ns > DURATION_MS * ESK_NS_PER_MS;
}

static void compare_next(struct eski_mirror_job *job, uint64_t offset, unsigned call_count) {
    const struct esk_mirror_partition *row = &job->table.rows[job->next];
    if (job->next == job->table.count) {
        job->operation->cursor.topic = NULL;
        eski_mirror_job_end(job, ESK_OK, NULL);
    } else if (call_count > 0 && has_done_enough(job, call_count)) {
        job->operation->cursor = (struct esk_mirror_position){row->topic, row->partition, offset};
        eski_mirror_job_end(job, ESK_OK, NULL);
    } else {
        struct comparison *comparison = esk_alloc(sizeof(*comparison));
        *comparison = (struct comparison){.call.rpc = {.kind = &esk_mirror_verify_rpc,
                                                       .group_id = row->group_id,
                                                       .wait_ms = ESK_RPC_STORAGE_WAIT_MS,
                                                       .done = compared},
                                          .call.from_offset = offset,
                                          .job = job,
                                          .call_count = call_count + 1};
        esk_rpc_send(job->shard, &comparison->call.rpc);
    }
}

void eski_mirror_verify(struct eski_mirror_job *job) {
    const struct esk_mirror_position cursor = job->operation->cursor;
    if (!eski_mirror_job_list(job)) {
        return;
    }
    if (cursor.topic != NULL) {
        const struct esk_mirror_partition *row = eski_mirror_table_find(
            &job->table, esk_slice_text(cursor.topic), (int32_t)cursor.partition);
        if (row == NULL) {
            struct esk_error error;
            esk_fail(&error, ESK_ERR_INVALID,
                     "cursor names none of the chosen partitions; begin again without it");
            eski_mirror_job_end(job, error.code, &error);
            return;
        }
        job->next = (size_t)(row - job->table.rows);
    }
    compare_next(job, cursor.offset, 0);
}
