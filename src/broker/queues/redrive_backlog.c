/* SPDX-License-Identifier: Apache-2.0 */
/* The callbacks stand for: fetch the progress of the group's redrives, query the bounds of the
 * dead-letter topic, and add up the kept letters and those that no redrive has reached. */
#include "broker/queues/redrive_backlog.h"

#include "base/min_max.h"
#include "broker/core/broker_private.h"
#include "broker/groups/commits.h"
#include "broker/groups/views.h"
#include "broker/offsets/queries.h"
#include "broker/queues/redrive.h"
#include "queues/redrive_progress.h"

#include <stdlib.h>

struct count_job {
    struct esk_broker_shard *shard;
    struct esk_redrive_backlog *backlog;
    char *progress_group;
    struct esk_offset_fetch commits;
    struct esk_offset_queries ends;
    struct esk_redrive_progress progress;
};

static void end_job(struct count_job *job) {
    struct esk_redrive_backlog *backlog = job->backlog;
    esk_offset_fetch_fini(&job->commits);
    free(job->ends.items);
    free(job->progress_group);
    free(job);
    backlog->done(backlog);
}

static uint64_t count_letters(const struct esk_redrive_progress *progress,
                              const struct esk_offset_query *ends) {
    const uint64_t first = ESK_MAX(progress->position, ends->start_offset);
    uint64_t count = esk_offset_distance(&ends->gaps, ESK_MIN(first, ends->high_watermark),
                                         ends->high_watermark);
    for (size_t i = 0; i < progress->kept_count; i++) {
        count += progress->kept[i] >= ends->start_offset;
    }
    for (size_t i = 0; i < progress->handled_count; i++) {
        count -= count > 0 && progress->handled[i] >= first;
    }
    return count;
}

static void on_ends(struct esk_offset_queries *ends) {
    struct count_job *job = ESK_CONTAINER(ends, struct count_job, ends);
    const struct esk_offset_fetch *commits = &job->commits;
    job->backlog->is_known = true;
    for (size_t i = 0, at = 0; i < ends->count; i++) {
        const struct esk_offset_view commit =
            at < commits->count && commits->offsets[at].partition == i
                ? commits->offsets[at++]
                : (struct esk_offset_view){0};
        esk_redrive_progress_decode(commit.offset, commit.metadata, &job->progress);
        job->backlog->is_known &= ends->items[i].err == ESK_OK;
        job->backlog->count += count_letters(&job->progress, &ends->items[i]);
    }
    end_job(job);
}

static void on_commits(struct esk_offset_fetch *commits, enum esk_err err) {
    struct count_job *job = ESK_CONTAINER(commits, struct count_job, commits);
    const struct esk_topic *topic = eski_serving_topic(job->shard, commits->topic);
    if (err != ESK_OK || topic == nullptr) {
        end_job(job);
        return;
    }
    job->ends = (struct esk_offset_queries){
        .items = esk_alloc(topic->partition_count * sizeof *job->ends.items),
        .count = topic->partition_count,
        .done = on_ends};
    for (uint32_t p = 0; p < topic->partition_count; p++) {
        job->ends.items[p] = (struct esk_offset_query){commits->topic, p, .kind = ESK_OFFSET_END};
    }
    esk_broker_query_offsets(job->shard, &job->ends);
}

void esk_broker_redrive_backlog(struct esk_broker_shard *shard,
                                struct esk_redrive_backlog *backlog) {
    struct count_job *job = esk_alloc_zeroed(1, sizeof *job);
    job->shard = shard;
    job->backlog = backlog;
    job->progress_group = esk_text_format("%.*s" ESK_REDRIVE_SUFFIX, (int)backlog->group.size,
                                          (const char *)backlog->group.data);
    job->commits = (struct esk_offset_fetch){esk_slice_text(job->progress_group), backlog->topic,
                                             .admin = true, .done = on_commits};
    esk_broker_offset_fetch(shard, &job->commits);
}
