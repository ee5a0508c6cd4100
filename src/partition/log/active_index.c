/* SPDX-License-Identifier: Apache-2.0 */
/* Implements active_index.h. The terms are defined in segment_state.h.
 *
 * Recovery truncates the checkpoint's segment at the checkpoint or after the last direct write, so
 * only these two events extend the file. Later segments need no file, because the replay of the
 * journal indexes them. The writer thread writes the file, which orders that with a removal of the
 * partition and with a snapshot installation. No produce waits for it. */
#include "partition/log/active_index.h"

#include "partition/log/log.h"
#include "storage/index/active_index.h"
#include "storage/space/account.h"

#include <stdlib.h>

struct save {
    struct eski_job job;
    uint64_t base_offset, file_position;
    struct esk_buffer bytes;
    bool is_written;
};

static bool may_change_file(const struct esk_partition *partition) {
    const struct esk_log_shard *shard = partition->shard;
    return partition->machine == nullptr && shard->started && !shard->closing && !shard->failed &&
           !eski_is_removed(partition) && !(partition->file_lock.held & ESKI_USE_INSTALLATION);
}

/* Returns the checkpoint's segment if its index may be saved now, or else nullptr. A worker reads
 * the index of a segment that it seals. */
static struct eski_segment *savable_segment(const struct esk_partition *partition) {
    if (!may_change_file(partition)) {
        return nullptr;
    }
    struct eski_segment *segment = eski_segment_at(partition, partition->checkpoint.segment_offset);
    bool is_being_sealed = segment->sealed && eski_file_lock_has(partition, ESKI_USE_ANY_FLUSH);
    return segment->index_ready && !segment->stored && !is_being_sealed ? segment : nullptr;
}

static void write_block(struct eski_job *job) {
    struct save *save = ESK_CONTAINER(job, struct save, job);
    save->is_written = esk_active_index_write(job->shard->options.storage, job->partition->group_id,
                                              save->file_position, esk_buffer_slice(&save->bytes));
}

static void on_written(struct eski_job *job) {
    struct save *save = ESK_CONTAINER(job, struct save, job);
    struct eski_segment *segment = savable_segment(job->partition);
    if (!save->is_written && segment != nullptr && segment->base_offset == save->base_offset) {
        segment->index.saved.file_bytes = 0; /* The next block begins a new file. */
    }
    esk_buffer_fini(&save->bytes);
    free(save);
}

static void save_if_lacking(struct esk_partition *partition, uint64_t step_count) {
    struct esk_log_shard *shard = partition->shard;
    const struct esk_storage *storage = shard->options.storage;
    struct eski_segment *segment = savable_segment(partition);
    if (segment == nullptr || segment->indexed != segment->written) {
        return;
    }
    struct esk_index *index = &segment->index;
    uint64_t lacking_bytes = segment->indexed - index->saved.end_position;
    /* An index that was built around damage would still lack batches after the repair. */
    if (lacking_bytes < step_count * esk_active_index_step_bytes(storage) || index->has_damage ||
        index->ends_in_damage || esk_account_is_short(storage->account)) {
        return;
    }
    struct save *save = esk_alloc(sizeof(*save));
    *save = (struct save){.job = eski_partition_job(partition),
                          .base_offset = segment->base_offset,
                          .file_position = index->saved.file_bytes};
    esk_active_index_encode(&save->bytes, partition->group_id, segment->base_offset,
                            segment->indexed, index);
    eski_job_start(&save->job, shard->writer, write_block, on_written);
}

void eski_active_index_update(struct esk_partition *partition) {
    save_if_lacking(partition, 1);
}

void eski_active_index_follow_direct_writes(struct esk_partition *partition) {
    save_if_lacking(partition, ESK_ACTIVE_INDEX_STEPS_PER_BLOCK);
}

static void remove_file(struct eski_job *job) {
    esk_active_index_remove(job->shard->options.storage, job->partition->group_id);
}

static void on_removed(struct eski_job *job) {
    free(job);
}

void eski_active_index_discard(struct esk_partition *partition) {
    if (!may_change_file(partition)) {
        return;
    }
    struct eski_segment *segment = savable_segment(partition);
    if (segment != nullptr) {
        segment->index.has_damage = true; /* This keeps it from being saved again. */
    }
    struct eski_job *job = esk_alloc(sizeof(*job));
    *job = eski_partition_job(partition);
    eski_job_start(job, partition->shard->writer, remove_file, on_removed);
}
