/* SPDX-License-Identifier: Apache-2.0 */
/* Implements leftovers_private.h. A job gets a list of the partition's segments, and removes the
 * files below the checkpoint that have an unlisted base offset or an earlier revision. Compaction
 * and repair create only later revisions meanwhile, and a snapshot installation replaces such files
 * only on the same thread as the job. */
#include "partition/cleaning/leftovers_private.h"

#include "base/counted_by.h"
#include "partition/cleaning/pass_private.h"
#include "storage/space/leftovers.h"

#include <stdlib.h>

struct retry {
    struct eski_job job;
    uint64_t group_id;
    uint64_t end_offset; /* The files from this base offset on stay. */
    struct esk_error error;
    size_t segment_count;
    struct esk_segment_file segments[] ESK_COUNTED_BY(segment_count);
};

static struct esk_leftovers *leftovers_of(const struct esk_log_shard *shard) {
    return esk_pool_leftovers(shard->options.storage->pool);
}

static void retry_returned(struct eski_job *job) {
    struct retry *retry = ESK_CONTAINER(job, struct retry, job);
    struct esk_log_shard *shard = job->shard;
    if (retry->error.code == ESK_ERR_IO) { /* A sync has failed. */
        eski_shard_fail(shard, &retry->error);
    } else if (retry->error.code != ESK_OK) {
        ESK_LOG(shard->options.log, ESK_LOG_WARN, "files-not-removed",
                "obsolete files still cannot be removed; check the disk and their permissions",
                esk_field_text("detail", retry->error.text));
    }
    free(retry);
}

static void start_retry(struct retry *retry, struct esk_log_shard *shard, eski_job_step *work) {
    retry->job = eski_shard_job(shard);
    eski_job_start(&retry->job, shard->writer, work, retry_returned);
}

static void remove_from_pool(struct eski_job *job) {
    struct retry *retry = ESK_CONTAINER(job, struct retry, job);
    (void)esk_leftovers_remove(leftovers_of(job->shard), &retry->error);
}

void eski_leftovers_retry_pool(struct esk_log_shard *shard) {
    if (!eski_cleaning_is_stopping(shard) && esk_leftovers_exist(leftovers_of(shard))) {
        start_retry(esk_alloc_zeroed(1, sizeof(struct retry)), shard, remove_from_pool);
    }
}

static int compare_base_offsets(const void *a, const void *b) {
    const struct esk_segment_file *left = a, *right = b;
    return (left->base_offset > right->base_offset) - (left->base_offset < right->base_offset);
}

static enum esk_err remove_if_obsolete(const struct retry *retry,
                                       const struct esk_segment_file *file,
                                       struct esk_error *error) {
    const struct esk_storage *storage = retry->job.shard->options.storage;
    const struct esk_segment_file *current =
        bsearch(file, retry->segments, retry->segment_count, sizeof(*file), compare_base_offsets);
    if (current == nullptr) {
        return esk_segment_remove(storage, retry->group_id, file->base_offset, file->revision,
                                  error);
    }
    return file->revision < current->revision
               ? esk_segment_remove_revision(storage, retry->group_id, file->base_offset,
                                             file->revision, error)
               : ESK_OK;
}

static void remove_segments(struct eski_job *job) {
    struct retry *retry = ESK_CONTAINER(job, struct retry, job);
    struct esk_log_shard *shard = job->shard;
    struct esk_segment_file *files = nullptr;
    size_t count = 0;
    if (esk_segment_list(shard->options.storage, retry->group_id, &files, &count, nullptr) !=
        ESK_OK) {
        esk_leftovers_add_group(leftovers_of(shard), retry->group_id);
    }
    for (size_t i = 0;
         i < count && retry->error.code != ESK_ERR_IO && !atomic_load(&shard->files_stay); i++) {
        struct esk_error error;
        if (files[i].base_offset < retry->end_offset &&
            remove_if_obsolete(retry, &files[i], &error) != ESK_OK) {
            retry->error = error;
        }
    }
    free(files);
}

void eski_leftovers_retry_partition(struct esk_partition *partition) {
    if (!eski_is_serving(partition) ||
        !esk_leftovers_take_group(leftovers_of(partition->shard), partition->group_id)) {
        return;
    }
    size_t count = partition->segment_count;
    struct retry *retry = esk_alloc_zeroed(1, sizeof(*retry) + count * sizeof(*retry->segments));
    retry->group_id = partition->group_id;
    retry->end_offset = partition->checkpoint.segment_offset;
    retry->segment_count = count;
    for (size_t i = 0; i < count; i++) {
        retry->segments[i].base_offset = partition->segments[i]->base_offset;
        retry->segments[i].revision = partition->segments[i]->revision;
    }
    start_retry(retry, partition->shard, remove_segments);
}
