/* SPDX-License-Identifier: Apache-2.0 */
/* Serves a partition's backlog, and finds the last record that a consumer can get when the timeline
 * is unsure of it. The result stays in the timeline, so the log is read once and not for every
 * report of lag. A shard runs one such search at a time. The terms are defined in job_private.h and
 * model/timeline.h.
 *
 * A log can only be read forwards. The search reads the last offsets first, and then ever longer
 * ranges further back, until a range has a record. */
#include "partition/backlog.h"
#include "partition/search/job_private.h"

#include "base/min_max.h"
#include "partition/transactions.h"

#include <stdlib.h>

#define RANGE_OFFSETS_MIN 4
#define RANGE_GROWTH 4
#define READ_BYTES (256u << 10)
#define RETRY_MS 300000

struct last_record_job {
    struct eski_search_job job;
    struct esk_search search; /* search.offset is the offset after the last record found. */
    uint64_t log_end;         /* The log end when the search began. */
    uint64_t range_start, range_end;
};

static void inspect_batches(struct eski_search_job *job);

static void read_earlier_range(struct eski_search_job *job) {
    struct last_record_job *last = (struct last_record_job *)job;
    uint64_t start = job->partition->log_start;
    if (last->search.is_found || last->range_start <= start) {
        eski_search_finish(job);
        return;
    }
    uint64_t length = RANGE_GROWTH * (last->range_end - last->range_start) + RANGE_OFFSETS_MIN;
    last->range_end = last->range_start;
    last->range_start -= ESK_MIN(length, last->range_end - start);
    eski_search_read(job, last->range_start, READ_BYTES, inspect_batches);
}

static void inspect_batches(struct eski_search_job *job) {
    struct last_record_job *last = (struct last_record_job *)job;
    struct eski_read_walk walk = {0};
    while (eski_read_walk_next(&walk, &job->read)) {
        if (walk.header.record_count > 0 && !(walk.header.attributes & ESK_BATCH_CONTROL)) {
            last->search.is_found = true;
            last->search.offset = walk.end_offset;
        }
    }
    uint64_t next = ESK_MAX(walk.end_offset, job->read.next_offset);
    if (next > job->read.offset && next < last->range_end) {
        eski_search_read(job, next, READ_BYTES, inspect_batches);
    } else {
        read_earlier_range(job);
    }
}

static void search_next(struct esk_log_shard *shard);

static void on_searched(struct esk_search *search, enum esk_err err) {
    const struct last_record_job *last = ESK_CONTAINER(search, struct last_record_job, search);
    struct esk_partition *partition = last->job.partition;
    struct eski_timeline_state *times = &partition->times;
    struct esk_log_shard *shard = partition->shard;
    if (err != ESK_OK) {
        times->search_due_ms = esk_partition_time_ms(partition) + RETRY_MS;
    } else if (partition->next_offset == last->log_end) {
        esk_timeline_cut(&times->timeline, search->offset);
        times->timeline.is_end_unsure = false;
        times->is_unsaved = true;
    }
    esk_list_remove(&times->search);
    shard->is_searching_last_record = false;
    search_next(shard);
    eski_gate_leave(shard);
}

/* The records of an open transaction count as unread, so only its end decides. */
static bool needs_search(const struct esk_partition *partition) {
    return partition->times.timeline.is_end_unsure && eski_is_serving(partition) &&
           !partition->shard->no_waits &&
           esk_partition_stable_offset(partition) == partition->next_offset &&
           esk_partition_time_ms(partition) >= partition->times.search_due_ms;
}

static void search_next(struct esk_log_shard *shard) {
    struct esk_link *link;
    while (!shard->is_searching_last_record &&
           (link = esk_list_first(&shard->last_record_searches)) != nullptr) {
        struct esk_partition *partition = ESK_CONTAINER(link, struct esk_partition, times.search);
        if (!needs_search(partition)) {
            esk_list_remove(link);
            continue;
        }
        struct last_record_job *last = esk_alloc_zeroed(1, sizeof(*last));
        last->search.done = on_searched;
        last->log_end = last->range_start = last->range_end = partition->next_offset;
        shard->is_searching_last_record = true;
        eski_gate_enter(shard);
        eski_search_begin(&last->job, partition, &last->search, read_earlier_range);
        last->job.committed_only = true;
    }
}

struct esk_backlog *esk_partition_backlog(struct esk_partition *partition, uint64_t offset) {
    const struct esk_topic_config *settings = &partition->settings;
    eski_assert_in_loop(partition->shard);
    eski_timeline_update(partition);
    struct esk_backlog *backlog =
        esk_backlog_create(&partition->times.timeline, offset, esk_partition_time_ms(partition));
    if (settings->cleanup_policy & ESK_CLEANUP_DELETE) {
        backlog->retention_ms = settings->retention_ms;
        backlog->retention_bytes = settings->retention_bytes;
    }
    if (backlog->count > 0 && needs_search(partition) && esk_list_empty(&partition->times.search)) {
        esk_list_append(&partition->shard->last_record_searches, &partition->times.search);
        search_next(partition->shard);
    }
    return backlog;
}
