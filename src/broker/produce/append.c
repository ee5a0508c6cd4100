/* SPDX-License-Identifier: Apache-2.0 */
/* Sends a batch to the shard that owns its partition, and returns the result to the calling
 * shard.
 *
 * The callbacks stand for this sequential code:
 *
 *   go to the partition's shard, through its pacer       // esk_broker_append
 *   await the batch's commit, or write caching           // append_run, on_written
 *   if a majority is too few: await further replicas     // on_replicated
 *   return to the calling shard                          // return_result, append_back
 */
#include "broker/produce/append.h"

#include "base/assert.h"
#include "base/mutation.h"
#include "broker/core/broker_private.h"
#include "model/record_batch.h"
#include "partition/span.h"
#include "platform/disk_load.h"
#include "platform/disk_scheduler.h"

static void append_back(struct esk_mail *mail) {
    struct esk_append *append = ESK_CONTAINER(mail, struct esk_append, mail);
    esk_block_release(append->batch);
    eski_operation_end(append->home);
    append->done(append, append->err);
}

static void return_result(struct esk_append *append, enum esk_err err) {
    append->err = err;
    if (eski_owner(append->home->broker, append->group_id) == append->home) {
        append_back(&append->mail);
    } else {
        eski_post(append->home, &append->mail, append_back);
    }
}

static void on_replicated(struct esk_read_barrier *call, enum esk_err err) {
    struct esk_append *append = ESK_CONTAINER(call, struct esk_append, wait.call);
    if (err == ESK_ERR_NO_QUORUM) {
        append->in_sync_failure = ESK_IN_SYNC_TOO_FEW_AFTER;
    }
    return_result(append, err);
}

static void on_written(struct esk_submit *submit, enum esk_err err) {
    struct esk_append *append = ESK_CONTAINER(submit, struct esk_append, submit);
    struct esk_broker_shard *owner = eski_owner(append->home->broker, append->group_id);
    append->base_offset = submit->base_offset;
    if (err == ESK_OK && !submit->is_early) {
        esk_pacer_report(&owner->owned->pacer, esk_loop_now_ns(owner->loop) - append->submitted_ns);
    }
    if (err != ESK_OK || !append->awaits_replicas) {
        return_result(append, err);
        return;
    }
    struct esk_partition *partition = esk_log_shard_find(owner->owned->log, append->group_id);
    if (partition == nullptr) {
        return_result(append, ESK_ERR_OUTCOME_UNKNOWN);
        return;
    }
    append->wait.call.done = on_replicated;
    esk_partition_await_in_sync(partition, &append->wait);
}

static void append_run(struct esk_mail *mail) {
    struct esk_append *append = ESK_CONTAINER(mail, struct esk_append, mail);
    struct esk_broker_shard *owner = eski_owner(append->home->broker, append->group_id);
    struct esk_partition *partition = esk_log_shard_find(owner->owned->log, append->group_id);
    if (partition == nullptr) {
        append->err = eski_missing_partition(append->home);
        eski_post(append->home, mail, append_back);
        return;
    }
    const uint8_t *head = append->batch->data;
    append->start_offset = esk_partition_start_offset(partition);
    append->awaits_replicas = append->needs_min_in_sync && esk_partition_min_in_sync(partition) > 0;
    if (append->awaits_replicas && esk_partition_lacks_in_sync(partition)) {
        append->in_sync_failure = ESK_IN_SYNC_TOO_FEW_BEFORE;
        append->err = ESK_ERR_NO_QUORUM;
        eski_post(append->home, mail, append_back);
        return;
    }
    append->submit = (struct esk_submit){
        .kind = ESK_ENTRY_BATCH,
        .may_be_early = !append->awaits_replicas || ESK_MUTATED(EARLY_DESPITE_MIN_IN_SYNC),
        .block = append->batch,
        .record_count = esk_load_u32(head + ESK_BATCH_AT_RECORD_COUNT),
        .is_idempotent = (int64_t)esk_load_u64(head + ESK_BATCH_AT_PRODUCER_ID) >= 0,
        .has_predecessor = append->has_predecessor,
        .keeps_empty_values = true,
        .lacks_delays = append->lacks_delays,
        .owner = append->owner,
        .client_id = append->client_id,
        .connection_id = append->connection_id,
        .verification_guard = append->verification_guard,
        .done = on_written,
    };
    append->batch = nullptr;
    append->submitted_ns = esk_loop_now_ns(owner->loop);
    esk_partition_submit(partition, &append->submit);
}

/* On a slow disk, a request that just misses a write loses more time than the others would by
 * waiting for it. */
static enum esk_pacer_wait choose_wait(const struct esk_broker_shard *shard,
                                       const struct esk_append *append) {
    const bool is_idempotent =
        (int64_t)esk_load_u64(append->batch->data + ESK_BATCH_AT_PRODUCER_ID) >= 0;
    if (append->expects_next &&
        (shard->broker->options.flush_every_records == 1 || is_idempotent) &&
        esk_disk_load_favours_latency(esk_disk_load_of(shard->broker->storage.scheduler),
                                      esk_loop_now_ns(shard->loop))) {
        return ESK_WAIT_FOR_NEXT;
    }
    return append->may_wait ? ESK_WAIT_FOR_INTERVAL : ESK_WAIT_NOT;
}

void esk_broker_append(struct esk_broker_shard *shard, struct esk_append *append) {
    ESK_ASSERT(append->batch->size <= ESK_APPEND_BYTES_MAX);
    ESK_ASSERT(append->batch->capacity - append->batch->size >= ESK_APPEND_SPARE_BYTES);
    struct esk_broker_shard *owner = eski_owner(shard->broker, append->group_id);
    append->home = shard;
    append->in_sync_failure = ESK_IN_SYNC_ENOUGH;
    eski_operation_begin(shard);
    append->mail.run = append_run;
    esk_pacer_run(&owner->owned->pacer, &append->mail, append->batch->size,
                  choose_wait(shard, append));
}
