/* SPDX-License-Identifier: Apache-2.0 */
/* Executes a tail flush in a worker, and records its results in the shard's loop. The terms are
 * defined in tail_flush_private.h.
 *
 * Failures: after ESK_ERR_NO_SPACE, nothing is recorded and the flush may be retried. The same
 * holds for ESK_ERR_AGAIN, which means that a stop has run out of time. A node of a cluster
 * replaces a missing segment file with zeros, which are then repaired. Any other error terminates
 * the broker. */
#include "partition/log/flush/tail_flush_private.h"

#include "base/align.h"
#include "base/mutation.h"
#include "storage/repair/patch.h"
#include "storage/segment/range.h"

/* The bytes of producer state encoded in one loop iteration, which take about 0.2 ms. */
#define ENCODE_BYTES (256u << 10)

/* --- Executing a flush in the worker --- */

static enum esk_err execute_run(struct eski_tail_flush *flush, struct eski_segment_run *run) {
    enum esk_err err = atomic_load(&flush->partition->shard->flushes_end) ? ESK_ERR_AGAIN : ESK_OK;
    if (err == ESK_OK && run->file == nullptr) {
        if (run->create) {
            err = esk_segment_create(flush->storage, flush->group_id, run->base_offset, &run->file,
                                     &flush->error);
        } else {
            err = esk_segment_open(flush->storage, flush->group_id, run->base_offset, &run->file,
                                   &flush->error);
        }
        run->opened = err == ESK_OK;
        flush->sync_names |= run->create;
    }
    if (err == ESK_OK && run->ahead_count > 0) {
        return esk_segment_write_range(
            run->file, run->ahead_position - run->bytes, flush->slices + run->first_slice,
            run->slice_count + run->ahead_count, flush->stage, &flush->error);
    }
    if (err == ESK_OK && run->slice_count > 0) {
        const struct esk_slice *slices = flush->slices + run->first_slice;
        if (flush->stage != nullptr) {
            err = esk_segment_append_uncached(run->file, run->position, slices, run->slice_count,
                                              flush->stage, &flush->error);
        } else {
            err = esk_segment_append(run->file, run->position, slices, run->slice_count,
                                     &flush->error);
        }
    }
    bool sync = run->seal || flush->sync;
    if (err == ESK_OK && sync && !ESK_MUTATED(CHECKPOINT_TAKES_UNDURABLE)) {
        err = esk_segment_sync(run->file, &flush->error);
    }
    if (err == ESK_OK && run->build_index) {
        err = esk_index_resume(run->file, run->end_offset, run->position + run->bytes, &run->index,
                               &flush->error);
    } else if (err == ESK_OK && run->tries_index) {
        run->build_index = esk_index_try_resume(run->file, run->end_offset, run->position,
                                                run->position + run->bytes, &run->index);
    }
    if (err == ESK_OK && run->seal) {
        const struct esk_index *index = run->build_index ? &run->index : &run->segment->index;
        err = esk_segment_seal(flush->storage, flush->group_id, run->file, &run->summary, index,
                               &flush->error);
        flush->sync_names = true;
    }
    return err;
}

static bool may_be_repaired(const struct eski_tail_flush *flush) {
    const struct esk_log_shard *shard = flush->partition->shard;
    return shard->options.peers != nullptr && shard->started;
}

/* Writes one segment's part of the flush. A missing or damaged file is padded with zeros, as
 * recovery would do (partition/recovery/salvage.c). */
static enum esk_err execute_run_or_pad(struct eski_tail_flush *flush,
                                       struct eski_segment_run *run) {
    enum esk_err err = execute_run(flush, run);
    if ((err != ESK_ERR_NOT_FOUND && err != ESK_ERR_CORRUPT) || !may_be_repaired(flush)) {
        return err;
    }
    uint64_t bytes = run->ahead_count > 0 ? run->ahead_position : run->position + run->bytes;
    err =
        esk_segment_pad(flush->storage, flush->group_id, run->base_offset, 0, bytes, &flush->error);
    run->needs_repair = err == ESK_OK;
    return err == ESK_OK ? execute_run(flush, run) : err;
}

static enum esk_err execute_snapshot(struct eski_tail_flush *flush) {
    if (!flush->store_snapshot) {
        return ESK_OK;
    }
    /* If an older snapshot cannot be removed, the next checkpoint tries again. */
    (void)esk_snapshot_prune(flush->storage, flush->group_id, flush->kept_snapshots, nullptr);
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer whole = {0};
    if (flush->shared_blocks.size > 0) {
        eski_tail_flush_fill_in(flush, &whole);
    }
    return esk_snapshot_store(flush->storage, flush->group_id, flush->snapshot_index, flush->term,
                              esk_buffer_slice(whole.size > 0 ? &whole : &flush->snapshot),
                              &flush->error);
}

static bool makes_names_durable(const struct eski_tail_flush *flush) {
    return flush->sync || (flush->reference_index > 0 && !ESK_MUTATED(RANGE_NAME_UNSYNCED));
}

/* Syncs the partition's folder, and recreates it if it is missing and repair is possible. Open
 * files can still be written after their folder was deleted, so this sync may be the first call to
 * fail. A sync that failed for any other reason is not repeated. */
static enum esk_err sync_names(struct eski_tail_flush *flush) {
    enum esk_err err = esk_segment_sync_names(flush->storage, flush->group_id, &flush->error);
    if (err != ESK_ERR_IO || !may_be_repaired(flush)) {
        return err;
    }
    enum esk_err restored =
        esk_group_folder_restore(flush->storage, flush->group_id, &flush->error);
    for (size_t i = 0; restored == ESK_OK && i < flush->run_count; i++) {
        flush->runs[i].needs_repair = true;
    }
    return restored == ESK_ERR_CONFLICT ? err : restored;
}

enum esk_err eski_tail_flush_execute(struct eski_tail_flush *flush) {
    enum esk_err err = execute_snapshot(flush);
    for (size_t i = 0; err == ESK_OK && i < flush->run_count; i++) {
        err = execute_run_or_pad(flush, &flush->runs[i]);
    }
    if (err == ESK_OK && makes_names_durable(flush) && flush->sync_names) {
        err = sync_names(flush);
    }
    flush->err = err;
    return err;
}

static void execute_in_worker(struct eski_job *job) {
    /* The flush keeps its error for eski_tail_flush_finish. */
    (void)eski_tail_flush_execute(ESK_CONTAINER(job, struct eski_tail_flush, job));
}

/* Encodes the producer state, one step in each loop iteration, and then passes the flush to its
 * worker. */
static void encode_in_loop(struct eski_job *job) {
    struct eski_tail_flush *flush = ESK_CONTAINER(job, struct eski_tail_flush, job);
    if (eski_tail_flush_encode(flush, ENCODE_BYTES)) {
        eski_job_start(job, flush->worker, execute_in_worker, flush->done);
    } else {
        eski_job_defer(job, encode_in_loop);
    }
}

void eski_tail_flush_start(struct eski_tail_flush *flush, struct esk_executor *worker,
                           eski_job_step *done) {
    flush->job = eski_partition_job(flush->partition);
    flush->worker = worker;
    flush->done = done;
    encode_in_loop(&flush->job);
}

/* --- Recording a flush's results in the partition --- */

/* Returns the total size of the disk blocks that the run's batches touch. */
static uint64_t block_bytes(const struct eski_segment_run *run) {
    uint64_t from = run->ahead_count > 0 ? run->ahead_position - run->bytes : run->position;
    uint64_t bytes = run->bytes + run->ahead_bytes;
    return bytes == 0
               ? 0
               : ESK_ALIGN_UP(from % ESK_FILE_ALIGNMENT + bytes, (uint64_t)ESK_FILE_ALIGNMENT);
}

static void finish_run(struct eski_tail_flush *flush, struct eski_segment_run *run) {
    struct eski_segment *segment = run->segment;
    if (flush->err == ESK_OK) {
        segment->written += run->bytes;
        segment->written_timestamp_ms = run->timestamp_ms;
        segment->stored |= run->seal;
        esk_counter_add(&flush->partition->shard->metrics.segment_bytes, block_bytes(run));
        if (run->ahead_count > 0) {
            segment->direct_end = run->ahead_position + run->ahead_bytes;
        }
        if (run->seal || flush->sync) {
            segment->synced = segment->written;
        }
        segment->index_needs_scan |= run->tries_index && !run->build_index;
        if (run->build_index) {
            eski_segment_take_index(flush->partition->shard, segment, &run->index);
        }
        eski_segment_touch_index(flush->partition->shard, segment);
    }
    if (run->opened) {
        segment->on_disk = true;
        eski_segment_keep_file(flush->partition->shard, segment, esk_segment_retain(run->file));
    }
    if (run->needs_repair && !eski_is_removed(flush->partition)) {
        flush->partition->shard->repairer->suspect(flush->partition, run->base_offset);
    }
}

static void finish_tail(struct eski_tail_flush *flush) {
    struct esk_partition *partition = flush->partition;
    if (flush->slice_count > 0) {
        partition->flush.offset = flush->end_offset;
        eski_tail_drop_flushed(partition, flush->is_large);
    }
}

enum esk_err eski_tail_flush_finish(struct eski_tail_flush *flush, bool *checkpoint,
                                    struct esk_raft_group_state *state, struct esk_error *error) {
    struct esk_partition *partition = flush->partition;
    *checkpoint = false;
    eski_file_lock_release(partition, flush->use);
    for (size_t i = 0; i < flush->run_count; i++) {
        finish_run(flush, &flush->runs[i]);
    }
    if (flush->err != ESK_OK) {
        partition->machine_changed |= flush->store_snapshot && partition->machine != nullptr;
        partition->producers.changed |= flush->store_snapshot && partition->machine == nullptr;
        partition->flush.names_dirty |= flush->sync_names;
        *error = flush->error;
        return flush->err;
    }
    finish_tail(flush);
    eski_tail_drop_direct_writes(partition);
    if (flush->store_snapshot) {
        partition->claims.snapshot_bytes = flush->snapshot.size;
    }
    eski_claims_update(partition);
    eski_partition_check(partition);
    partition->flush.names_dirty = flush->sync_names && !makes_names_durable(flush);
    if (flush->sync && !eski_is_removed(partition)) {
        *checkpoint = true;
        *state = (struct esk_raft_group_state){
            .group_id = partition->group_id,
            .checkpoint = flush->checkpoint,
            .clock = eski_clock_mark(partition, &flush->checkpoint),
        };
    }
    return ESK_OK;
}
