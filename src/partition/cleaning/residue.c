/* SPDX-License-Identifier: Apache-2.0 */
/* Implements residue_private.h. The callbacks stand for:
 *
 *   have the journal remove the files with payloads of partitions that have removed records
 *   until these files and the pool's old contents are gone, or WAIT_NS has passed:
 *       request checkpoints, empty the pool on a helper, and pause */
#include "partition/cleaning/residue_private.h"

#include "base/time_units.h"
#include "journal/erasure.h"
#include "storage/space/erasure.h"
#include "storage/space/reused_files.h"

#include <stdlib.h>

#define WAIT_NS (10 * ESK_NS_PER_S)
#define POLL_NS (10 * ESK_NS_PER_MS)

void eski_reused_files_trim(struct esk_log_shard *shard) {
    struct esk_buffer ids = {0};
    esk_reused_files_list_groups(esk_pool_reused_files(shard->options.storage->pool), &ids);
    const uint64_t *group_ids = (const void *)ids.data;
    for (size_t i = 0; i < ids.size / sizeof(*group_ids); i++) {
        struct esk_partition *partition = esk_log_shard_find(shard, group_ids[i]);
        if (partition != nullptr && eski_is_serving(partition)) {
            eski_segment_writer_request_checkpoint(partition);
        }
    }
    esk_buffer_fini(&ids);
}

static void empty_pool(struct eski_job *job) {
    struct eski_residue *residue = ESK_CONTAINER(job, struct eski_residue, job);
    ESK_CLEANUP_FREE char *path = nullptr;
    residue->is_pool_clear =
        residue->is_pool_clear ||
        esk_storage_erase(job->shard->options.storage, nullptr, 0, &residue->pool_number_end,
                          &path) != ESK_REMAINING_POOLED;
}

static void check_progress(struct eski_job *job) {
    struct eski_residue *residue = ESK_CONTAINER(job, struct eski_residue, job);
    struct esk_log_shard *shard = job->shard;
    const uint64_t now_ns = esk_loop_now_ns(shard->loop);
    const enum esk_err err = esk_journal_erasure_result(shard->journal, residue->last_journal_file);
    if (eski_cleaning_is_stopping(shard) || (err == ESK_OK && residue->is_pool_clear)) {
        residue->done(residue);
    } else if (now_ns >= residue->deadline_ns || (err != ESK_OK && err != ESK_ERR_AGAIN) ||
               shard->segment_writer.stuck) {
        ESK_LOG(shard->options.log, ESK_LOG_WARN, "backup-holds-removed",
                "the disk is too full or too slow to clear removed records out of the journal and "
                "of reused files, so the backup may contain their bytes");
        residue->done(residue);
    } else {
        if (!residue->is_pool_clear) {
            eski_reused_files_trim(shard);
        }
        eski_segment_writer_kick(shard); /* The journal needs checkpoints. */
        esk_timer_start(shard->loop, &residue->timer, now_ns + POLL_NS);
    }
}

static void poll_files(struct esk_timer *timer) {
    struct eski_job *job = &ESK_CONTAINER(timer, struct eski_residue, timer)->job;
    eski_job_start(job, job->shard->options.helpers, empty_pool, check_progress);
}

/* A follower may not have compacted yet what the backup takes from its leader. */
static bool may_have_removed_records(const struct esk_partition *partition) {
    return partition->machine == nullptr &&
           (partition->log_start > 0 || partition->cleaned.offset > 0 ||
            partition->producers.holes.count > 0 ||
            (partition->settings.cleanup_policy & ESK_CLEANUP_COMPACT) != 0);
}

void eski_residue_clear(struct eski_residue *residue, struct esk_log_shard *shard) {
    if (eski_cleaning_is_stopping(shard)) {
        residue->done(residue);
        return;
    }
    ESK_CLEANUP_FREE uint64_t *group_ids =
        esk_alloc((shard->partitions.count + 1) * sizeof(*group_ids));
    size_t count = 0;
    void *partition;
    for (size_t at = 0; esk_u64_map_next(&shard->partitions, &at, &group_ids[count], &partition);) {
        count += may_have_removed_records(partition);
    }
    residue->last_journal_file = esk_journal_erase(shard->journal, group_ids, count);
    residue->deadline_ns = esk_loop_now_ns(shard->loop) + WAIT_NS;
    residue->job = eski_shard_job(shard);
    residue->timer.run = poll_files;
    poll_files(&residue->timer);
}
