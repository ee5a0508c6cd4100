/* SPDX-License-Identifier: Apache-2.0 */
/* Has the leaders compare their partitions with the source, several at a time. An operation stops
 * after a bounded amount of work, and returns the cursor at which the next one continues. */
#include "broker/mirror/control/job_private.h"

#include "base/hash.h"
#include "base/time_units.h"

#include <stdlib.h>

#define DURATION_MS 2000
#define CALLS_MAX 256
#define CALLS_IN_FLIGHT 16
#define FAULTS_MAX 100

/* The cursor's first offset belongs to the row job->next. */
struct verification {
    struct eski_mirror_job *job;
    struct esk_mirror_cursor *cursor;
    unsigned call_count, busy_count;
    struct esk_error error;
};

struct comparison {
    struct esk_mirror_verify_call call;
    struct verification *verification;
    size_t row;
};

static void compare_next_or_finish(struct verification *verification);

static void on_compared(struct esk_rpc *rpc, enum esk_err err) {
    struct comparison *comparison = ESK_CONTAINER(rpc, struct comparison, call.rpc);
    const struct esk_mirror_verify_call *call = &comparison->call;
    struct verification *verification = comparison->verification;
    struct eski_mirror_job *job = verification->job;
    struct esk_mirror_partition *row = &job->table.rows[comparison->row];
    if (err != ESK_OK) {
        esk_error_set(&verification->error, err, "%s/%u cannot be compared: %s", row->topic,
                      row->partition, rpc->error.text);
    } else {
        for (uint32_t i = 0; i < call->fault_count; i++) {
            const struct esk_mirror_position fault = {row->topic, row->partition,
                                                      call->fault_offsets[i]};
            esk_buffer_append(&job->operation->faults, &fault, sizeof fault);
        }
        job->operation->records += call->records;
        verification->cursor->offsets[comparison->row - job->next] =
            call->is_done ? ESK_MIRROR_CURSOR_DONE : call->next_offset;
    }
    row->is_being_compared = false;
    verification->busy_count--;
    free(comparison);
    compare_next_or_finish(verification);
}

static bool may_call(const struct verification *verification) {
    const struct eski_mirror_job *job = verification->job;
    return verification->call_count == 0 ||
           (verification->call_count < CALLS_MAX && verification->busy_count < CALLS_IN_FLIGHT &&
            verification->error.code == ESK_OK && !job->shard->stopping &&
            job->operation->faults.size < FAULTS_MAX * sizeof(struct esk_mirror_position) &&
            esk_loop_now_ns(job->shard->loop) - job->started_ns < DURATION_MS * ESK_NS_PER_MS);
}

static uint32_t checksum_of(const struct esk_mirror_partition *rows, size_t count) {
    uint32_t checksum = 0;
    for (size_t i = 0; i < count; i++) {
        uint8_t id[8];
        esk_store_u64(id, rows[i].group_id);
        checksum = esk_crc32c(checksum, id, sizeof id);
    }
    return checksum;
}

static int compare_faults(const void *a, const void *b) {
    const struct esk_mirror_position *left = a, *right = b;
    if (left->topic != right->topic) {
        return strcmp(left->topic, right->topic);
    }
    return left->partition != right->partition
               ? (left->partition < right->partition ? -1 : 1)
               : (left->offset > right->offset) - (left->offset < right->offset);
}

static void finish(struct verification *verification) {
    struct eski_mirror_job *job = verification->job;
    struct esk_mirror_cursor *cursor = verification->cursor;
    const struct esk_buffer *faults = &job->operation->faults;
    cursor->topic = nullptr;
    if (job->next < job->table.count) {
        const struct esk_mirror_partition *row = &job->table.rows[job->next];
        cursor->topic = row->topic;
        cursor->partition = row->partition;
        cursor->checksum = checksum_of(row, cursor->count);
    }
    if (faults->size > 0) {
        qsort(faults->data, faults->size / sizeof(struct esk_mirror_position),
              sizeof(struct esk_mirror_position), compare_faults);
    }
    eski_mirror_job_end(job, verification->error.code, &verification->error);
    free(verification);
}

static void compare_next_or_finish(struct verification *verification) {
    struct eski_mirror_job *job = verification->job;
    struct esk_mirror_cursor *cursor = verification->cursor;
    for (; cursor->count > 0 && cursor->offsets[0] == ESK_MIRROR_CURSOR_DONE; job->next++) {
        memmove(cursor->offsets, cursor->offsets + 1, --cursor->count * sizeof(*cursor->offsets));
    }
    for (size_t i = 0; i < ESK_MIRROR_CURSOR_PARTITIONS && job->next + i < job->table.count &&
                       may_call(verification);
         i++) {
        struct esk_mirror_partition *row = &job->table.rows[job->next + i];
        if (i == cursor->count) {
            cursor->offsets[cursor->count++] = 0;
        }
        if (row->is_being_compared || cursor->offsets[i] == ESK_MIRROR_CURSOR_DONE) {
            continue;
        }
        struct comparison *comparison = esk_alloc(sizeof(*comparison));
        *comparison = (struct comparison){.call.rpc = {.kind = &esk_mirror_verify_rpc,
                                                       .group_id = row->group_id,
                                                       .wait_ms = ESK_RPC_STORAGE_WAIT_MS,
                                                       .done = on_compared},
                                          .call.from_offset = cursor->offsets[i],
                                          .verification = verification,
                                          .row = job->next + i};
        row->is_being_compared = true;
        verification->call_count++;
        verification->busy_count++;
        esk_rpc_send(job->shard, &comparison->call.rpc);
    }
    if (verification->busy_count == 0) {
        finish(verification);
    }
}

void eski_mirror_verify(struct eski_mirror_job *job) {
    struct esk_mirror_cursor *cursor = &job->operation->cursor;
    if (!eski_mirror_job_list(job)) {
        return;
    }
    if (cursor->topic != nullptr) {
        const struct esk_mirror_partition *row = eski_mirror_table_find(
            &job->table, esk_slice_text(cursor->topic), (int32_t)cursor->partition);
        if (row == nullptr) {
            struct esk_error error;
            esk_error_set(&error, ESK_ERR_INVALID,
                          "cursor names none of the chosen partitions; begin again without it");
            eski_mirror_job_end(job, error.code, &error);
            return;
        }
        job->next = (size_t)(row - job->table.rows);
        if (job->next + cursor->count > job->table.count ||
            checksum_of(row, cursor->count) != cursor->checksum) {
            cursor->count = 0; /* Topics have changed, so these partitions begin again. */
        }
    }
    struct verification *verification = esk_alloc(sizeof(*verification));
    *verification = (struct verification){.job = job, .cursor = cursor};
    compare_next_or_finish(verification);
}
