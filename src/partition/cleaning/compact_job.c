/* SPDX-License-Identifier: Apache-2.0 */
/* The I/O of compaction. It runs on a thread of its own, so that tail flushes and checkpoints never
 * wait for it. The terms are defined in compact_private.h. */
#include "partition/cleaning/compact_private.h"

#include "base/min_max.h"
#include "storage/repair/holes.h"

#include <stdlib.h>

void eski_compact_remove_later(struct eski_compaction *compaction, struct eski_compact_file file) {
    if (compaction->file_count == compaction->file_capacity) {
        compaction->file_capacity = compaction->file_capacity * 2 + 8;
        compaction->files =
            esk_realloc(compaction->files, compaction->file_capacity * sizeof(file));
    }
    compaction->files[compaction->file_count++] = file;
}

/* Deletes the replaced files. Files left after an error are deleted by leftovers.c. */
static void remove_files(struct eski_compaction *compaction) {
    const struct esk_storage *storage = compaction->pass.shard->options.storage;
    uint64_t group_id = compaction->partition->group_id;
    for (size_t i = 0; i < compaction->file_count && compaction->remove_err != ESK_ERR_IO; i++) {
        const struct eski_compact_file *file = &compaction->files[i];
        struct esk_error error;
        enum esk_err err =
            file->with_index
                ? esk_segment_remove(storage, group_id, file->base_offset, file->revision, &error)
                : esk_segment_remove_revision(storage, group_id, file->base_offset, file->revision,
                                              &error);
        if (err != ESK_OK) {
            compaction->remove_err = err;
            compaction->remove_error = error;
        }
    }
    compaction->file_count = 0;
}

/* Borrows as much of what the map needs beyond the shard's own memory as no other shard has. */
static uint64_t borrow_memory(const struct esk_log_shard_options *options, uint64_t needed_bytes) {
    if (options->spare_key_map_bytes == nullptr || needed_bytes <= options->key_map_bytes) {
        return 0;
    }
    uint64_t wanted = needed_bytes - options->key_map_bytes;
    uint_fast64_t spare = atomic_load(options->spare_key_map_bytes);
    uint64_t taken;
    do {
        taken = ESK_MIN(wanted, spare);
    } while (!atomic_compare_exchange_weak(options->spare_key_map_bytes, &spare, spare - taken));
    return taken;
}

static enum esk_err make_map(struct eski_compaction *compaction) {
    const struct esk_log_shard_options *options = &compaction->pass.shard->options;
    const struct esk_compaction_input *last = &compaction->inputs[compaction->input_count - 1];
    uint64_t keys_max = last->end_offset - compaction->from;
    compaction->borrowed_bytes = borrow_memory(options, esk_key_map_bytes(keys_max));
    esk_key_map_init(&compaction->map, options->key_map_bytes + compaction->borrowed_bytes,
                     keys_max, compaction->seed);
    esk_compaction_filter_init(&compaction->filter);
    compaction->mapped = true;
    compaction->filter.map = &compaction->map;
    compaction->filter.now_ms = compaction->now_ms;
    compaction->filter.tombstone_retention_ms = compaction->tombstone_retention_ms;
    compaction->filter.empty_stays_from = compaction->empty_stays_from;
    compaction->filter.aborted = compaction->aborted;
    compaction->filter.start_offset = compaction->start_offset;
    compaction->filter.log_end = compaction->log_end;
    /* There are no new keys. The round only removes tombstones or merges small segments. */
    if (compaction->from == last->end_offset) {
        compaction->map_end = compaction->from;
        return ESK_OK;
    }
    return esk_compaction_map(
        compaction->pass.shard->options.storage, compaction->partition->group_id,
        compaction->inputs, compaction->input_count, compaction->from, &compaction->aborted,
        &compaction->progress, &compaction->map, &compaction->map_end, &compaction->error);
}

static enum esk_err finish_compaction(struct eski_compaction *compaction) {
    if (compaction->mapped) {
        esk_key_map_fini(&compaction->map);
        esk_compaction_filter_fini(&compaction->filter);
        esk_aborted_fini(&compaction->aborted);
        compaction->mapped = false;
    }
    if (compaction->borrowed_bytes > 0) {
        atomic_fetch_add(compaction->pass.shard->options.spare_key_map_bytes,
                         compaction->borrowed_bytes);
        compaction->borrowed_bytes = 0;
    }
    return compaction->store_cleaned
               ? esk_cleaned_store(compaction->pass.shard->options.storage,
                                   compaction->partition->group_id, compaction->cleaned_offset,
                                   compaction->stored_history, &compaction->error)
               : ESK_OK;
}

static enum esk_err run_step(struct eski_compaction *compaction) {
    switch (compaction->step) {
    case ESKI_COMPACT_LOAD:
        return esk_cleaned_load(compaction->pass.shard->options.storage,
                                compaction->partition->group_id, &compaction->cleaned_offset,
                                compaction->partition->cleaned.history, &compaction->error);
    case ESKI_COMPACT_MAP:
        return make_map(compaction);
    case ESKI_COMPACT_REWRITE:
        compaction->filter.map_end = compaction->map_end;
        compaction->filter.tombstones_stay_from =
            compaction->has_skipped ? 0 : compaction->tombstones_stay_from;
        compaction->filter.written_ms = compaction->written_ms;
        return esk_compaction_rewrite(
            compaction->pass.shard->options.storage, compaction->partition->group_id,
            compaction->inputs + compaction->at, compaction->group_count, &compaction->filter,
            &compaction->progress, &compaction->result, &compaction->error);
    case ESKI_COMPACT_HOLE:
        return esk_segment_rewrite_with_holes(
            compaction->pass.shard->options.storage, compaction->partition->group_id,
            &(struct esk_hole_rewrite){&compaction->hole_input, compaction->written_ms,
                                       &compaction->holes, &(struct esk_buffer){},
                                       compaction->marks_holes},
            &compaction->result, &compaction->error);
    case ESKI_COMPACT_FINISH:
        return finish_compaction(compaction);
    }
    return ESK_OK;
}

static void step_done(struct eski_job *job) {
    eski_compact_done(ESK_CONTAINER(job, struct eski_compaction, job));
}

static void work(struct eski_job *job) {
    struct eski_compaction *compaction = ESK_CONTAINER(job, struct eski_compaction, job);
    remove_files(compaction);
    compaction->err = run_step(compaction);
}

struct esk_executor *eski_compactor_of(struct esk_log_shard *shard) {
    if (shard->cleaning->compactor == nullptr) {
        shard->cleaning->compactor = esk_worker_create(shard->platform, "cleaner", 1);
    }
    return shard->cleaning->compactor;
}

void eski_compact_work(struct eski_compaction *compaction, enum eski_compact_step step) {
    compaction->step = step;
    compaction->job = eski_partition_job(compaction->partition);
    eski_job_start(&compaction->job, eski_compactor_of(compaction->pass.shard), work, step_done);
}
