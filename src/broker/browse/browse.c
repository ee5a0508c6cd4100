/* SPDX-License-Identifier: Apache-2.0 */
/* Merges a topic's partitions for a browse. The partition cursors form a heap. The top cursor
 * supplies its next match, or its partition is read if it has no match. Only one read is in flight
 * at a time, and the job is used by one thread at a time: the loop that started it, or the helper
 * thread that filters the read. A call ends only after a read that made progress, or with records
 * when memory is short. */
#include "broker/access/quotas.h"
#include "broker/browse/partition_cursor_private.h"
#include "broker/core/broker_private.h"
#include "broker/metadata/replica_set.h"
#include "broker/offsets/queries.h"
#include "broker/report/topic_stats.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "model/limits.h"

#include <stdlib.h>

#define WORK_BYTES_MAX (32u << 20) /* The most bytes that one browse call examines. */
/* The fixed cost of each read in bytes, counted towards WORK_BYTES_MAX. */
#define READ_WORK_BYTES (16u << 10)

struct job {
    struct esk_broker_shard *home;
    struct esk_browse *browse;
    struct esk_topic_stats topic_stats;
    struct esk_offset_queries ends;  /* One query for each cursor that is beyond its log's end. */
    struct esk_offset_queries times; /* One query for each partition cursor. */
    struct esk_consume consume;
    struct esk_mail mail;
    uint64_t query_hash;
    struct eski_partition_cursor *cursors;
    uint32_t cursor_count;
    struct eski_partition_cursor **heap; /* The cursors that have matches or unread offsets. */
    uint32_t heap_count;
    uint64_t unread_at_first;
    size_t size_at_first; /* The size of browse->records before this call. */
    uint64_t held_bytes;  /* The total size of all cached matches. */
    uint64_t work_bytes;
    bool is_cancelled;
    bool is_short;      /* Of read memory. The call then ends with its first records. */
    bool made_progress; /* The last read reduced the number of unread offsets. */
    enum esk_err err;   /* The result of filtering the last read. */
};

static void list_unavailable(const struct job *job) {
    struct esk_buffer *list = &job->browse->unavailable;
    list->size = 0;
    for (uint32_t i = 0; i < job->cursor_count; i++) {
        if (job->cursors[i].is_unavailable) {
            esk_buffer_append(list, &job->cursors[i].partition, sizeof(uint32_t));
        }
    }
}

/* Returns the unread offsets as the response counts them: without those that a recovery skipped,
 * but never 0 while the scan goes on. */
static uint64_t count_unread(const struct eski_partition_cursor *cursor) {
    const uint64_t late_low = ESK_MAX(cursor->late_low, cursor->low);
    const uint64_t count =
        esk_offset_distance(&cursor->gaps, cursor->low, cursor->high) +
        esk_offset_distance(&cursor->gaps, late_low, ESK_MAX(cursor->late_high, late_low));
    return eski_partition_cursor_unread(cursor) > 0 ? ESK_MAX(count, (uint64_t)1) : 0;
}

static void finish_browse(struct job *job, enum esk_err err) {
    struct esk_browse *browse = job->browse;
    browse->remaining = 0;
    for (uint32_t i = 0; i < job->cursor_count; i++) {
        eski_partition_cursor_clear(&job->cursors[i]);
        browse->remaining += count_unread(&job->cursors[i]);
    }
    if (err == ESK_OK) {
        browse->scanned = job->unread_at_first - ESK_MIN(browse->remaining, job->unread_at_first);
        browse->position = eski_partition_cursor_position(&job->cursors[0]);
        list_unavailable(job);
        browse->next.size = 0;
        eski_browse_cursor_write(job->query_hash, job->cursors, job->cursor_count, &browse->next);
        esk_quota_charge_consume(browse->caller, browse->charged_bytes,
                                 esk_loop_now_ns(job->home->loop));
    } else {
        browse->records.size = job->size_at_first;
    }
    esk_reservation_correct(&browse->memory, esk_response_pool(job->consume.is_backlog),
                            browse->record_count > 0 ? browse->records.size : 0);
    esk_reservation_trim(&browse->memory);
    eski_operation_end(job->home);
    free(job->ends.items);
    free(job->times.items);
    free(job->heap);
    free(job->cursors);
    free(job);
    browse->internal = nullptr;
    browse->done(browse, err);
}

/* --- The heap of partition cursors --- */

static void sift_down(struct job *job, uint32_t at) {
    struct eski_partition_cursor **heap = job->heap;
    for (uint32_t child; (child = 2 * at + 1) < job->heap_count; at = child) {
        child += child + 1 < job->heap_count &&
                 eski_partition_cursor_precedes(heap[child + 1], heap[child]);
        if (!eski_partition_cursor_precedes(heap[child], heap[at])) {
            return;
        }
        struct eski_partition_cursor *cursor = heap[at];
        heap[at] = heap[child];
        heap[child] = cursor;
    }
}

/* Restores the heap after the top cursor has changed. Only the top cursor may cache matches beyond
 * ESK_BROWSE_PART_BYTES, so a cursor that leaves the top drops its matches if that limit is
 * exceeded. */
static void reorder(struct job *job) {
    struct eski_partition_cursor *cursor = job->heap[0];
    eski_partition_cursor_begin_late(cursor);
    if (cursor->match_count == 0 && eski_partition_cursor_unread(cursor) == 0) {
        job->heap[0] = job->heap[--job->heap_count];
    }
    sift_down(job, 0);
    if (job->heap[0] != cursor && job->held_bytes > ESK_BROWSE_PART_BYTES) {
        job->held_bytes -= cursor->match_bytes;
        eski_partition_cursor_clear(cursor);
    }
}

/* --- Merging the partitions' matching records by timestamp --- */

static void emit_match(struct job *job, struct eski_partition_cursor *cursor,
                       struct eski_match *match) {
    esk_buffer_append(&job->browse->records, match->rendered, match->size);
    job->browse->record_count++;
    job->browse->charged_bytes += ESK_MIN(match->record_bytes, match->size);
    job->held_bytes -= match->size;
    eski_partition_cursor_drop(cursor, match);
}

static bool wants_more(const struct job *job) {
    const struct esk_browse *browse = job->browse;
    return job->heap_count > 0 && browse->record_count < browse->records_max &&
           browse->records.size < ESK_BROWSE_PART_BYTES;
}

/* Outputs the cached matches that come next, after the top cursor has changed. */
static void emit_matches(struct job *job) {
    reorder(job);
    for (struct eski_match *match;
         wants_more(job) && (match = eski_partition_cursor_first(job->heap[0]));) {
        emit_match(job, job->heap[0], match);
        reorder(job);
    }
}

static void read_or_finish(struct esk_mail *mail) {
    struct job *job = ESK_CONTAINER(mail, struct job, mail);
    bool is_work_spent = job->made_progress && job->work_bytes >= WORK_BYTES_MAX;
    if (job->err || !wants_more(job) || is_work_spent ||
        (job->is_short && job->browse->record_count > 0)) {
        finish_browse(job, job->err);
        return;
    }
    if (job->is_short) { /* Drop the cached matches, so that the next read may wait for memory. */
        for (uint32_t i = 0; i < job->cursor_count; i++) {
            eski_partition_cursor_clear(&job->cursors[i]);
        }
        job->held_bytes = 0;
        job->is_short = job->browse->memory.is_shrunk = false;
        esk_reservation_release(&job->browse->memory);
    }
    eski_partition_cursor_plan_read(job->heap[0], &job->consume);
    job->consume.never_waits = esk_reservation_is_held(&job->browse->memory);
    esk_broker_consume(job->home, &job->consume);
    if (job->is_cancelled) {
        esk_broker_consume_cancel(job->home, &job->consume);
    }
}

/* Filters a finished read and outputs the matches that come next in the merge. Runs on a helper
 * thread. */
static void filter_and_emit(struct esk_mail *mail) {
    struct job *job = ESK_CONTAINER(mail, struct job, mail);
    struct esk_browse *browse = job->browse;
    struct eski_partition_cursor *cursor = job->heap[0];
    uint64_t unread = eski_partition_cursor_unread(cursor);
    job->err = eski_partition_cursor_filter(cursor, browse, &job->consume,
                                            browse->records_max - browse->record_count,
                                            &job->work_bytes, &browse->error);
    job->is_short =
        !esk_consume_end_into(&job->consume, &browse->memory,
                              browse->records.size + job->held_bytes + cursor->match_bytes);
    job->made_progress = eski_partition_cursor_unread(cursor) < unread;
    job->held_bytes += cursor->match_bytes;
    emit_matches(job);
    eski_post(job->home, mail, read_or_finish);
}

static void consumed(struct esk_consume *consume, enum esk_err err) {
    struct job *job = ESK_CONTAINER(consume, struct job, consume);
    if (err == ESK_OK && consume->part_count == 0 && consume->high_watermark < job->heap[0]->high) {
        err = eski_no_leader(&consume->error); /* A stale replica has served this read. */
    }
    if (err == ESK_ERR_UNAVAILABLE && job->browse->is_partial) {
        job->unread_at_first -= count_unread(job->heap[0]);
        job->heap[0]->is_unavailable = true;
        emit_matches(job);
        eski_post(job->home, &job->mail, read_or_finish);
        return;
    }
    if (err == ESK_ERR_AGAIN) {
        job->is_short = true;
        read_or_finish(&job->mail);
        return;
    }
    if (err) {
        job->browse->error = consume->error;
        finish_browse(job, err);
        return;
    }
    if (job->browse->prepare != nullptr) {
        job->browse->prepare(job->browse, consume);
    }
    job->work_bytes += READ_WORK_BYTES + consume->stored_bytes + consume->inflated_bytes;
    job->browse->scanned_bytes += consume->stored_bytes;
    job->mail.run = filter_and_emit;
    esk_compute_pool_post(job->home->broker->compute,
                          job->browse->prepare != nullptr ? ESK_WORK_SCHEMAS : ESK_WORK_RECORDS,
                          esk_caller_client_id(job->browse->caller), &job->mail);
}

static void merge(struct job *job) {
    job->heap = esk_alloc(job->cursor_count * sizeof(struct eski_partition_cursor *));
    for (uint32_t i = 0; i < job->cursor_count; i++) {
        struct eski_partition_cursor *cursor = &job->cursors[i];
        uint64_t until = job->browse->has_until ? job->browse->until_offset : UINT64_MAX;
        if (until < cursor->high) {
            cursor->high = ESK_MAX(until, cursor->low);
        }
        cursor->late_high = ESK_MIN(cursor->late_high, until);
        eski_partition_cursor_begin_late(cursor);
        uint64_t unread = eski_partition_cursor_unread(cursor);
        if (unread > 0) {
            job->unread_at_first += count_unread(cursor);
            job->heap[job->heap_count++] = &job->cursors[i];
        }
    }
    for (uint32_t i = job->heap_count / 2; i-- > 0;) {
        sift_down(job, i);
    }
    read_or_finish(&job->mail);
}

/* --- Finding the offset at which each partition's scan starts --- */

/* Returns how many offsets a partition's first read covers: enough average records to fill half a
 * read and, without a filter, no more than the partition's share of records_max. */
static uint64_t first_span(const struct job *job, const struct esk_partition_stats *stats,
                           bool is_selective) {
    const struct esk_browse *browse = job->browse;
    uint64_t offsets =
        esk_offset_distance(&stats->gaps, stats->start_offset, stats->high_watermark);
    uint64_t fitting = ESK_BROWSE_PART_BYTES / 2 / (stats->size_bytes / (offsets + 1) + 1);
    uint64_t share = browse->records_max / job->cursor_count;
    uint64_t span = is_selective || fitting < share ? fitting : share;
    return span > 0 ? span : 1;
}

static enum esk_err make_cursors(struct job *job, const struct esk_topic_stats_entry *topic) {
    struct esk_browse *browse = job->browse;
    int32_t count = (int32_t)topic->totals.partitions;
    if (browse->partition >= count) {
        return eski_unknown_partition(browse->topic, (uint64_t)browse->partition, &browse->error);
    }
    for (int32_t p = 0; p < count && !browse->is_partial; p++) {
        if (topic->partitions[p].is_unreached &&
            (browse->partition < 0 || browse->partition == p)) {
            enum esk_err err = eski_no_leader(&browse->error);
            esk_wrap(&browse->error, "partition %d", p);
            return err;
        }
    }
    int32_t preferred = browse->key.data
                            ? esk_partition_for_key(topic->config.partitioner, browse->key, count)
                            : -1;
    uint32_t first = browse->partition < 0 ? 0 : (uint32_t)browse->partition;
    job->cursor_count = browse->partition < 0 ? (uint32_t)count : 1;
    job->cursors = esk_alloc(job->cursor_count * sizeof *job->cursors);
    for (uint32_t i = 0; i < job->cursor_count; i++) {
        const struct esk_partition_stats *stats = &topic->partitions[first + i].stats;
        job->cursors[i] = (struct eski_partition_cursor){
            .partition = first + i,
            .is_backward = browse->newest_first,
            .is_preferred = (int32_t)(first + i) == preferred,
            .gaps = stats->gaps,
            .low = stats->start_offset,
            .high = browse->shows_uncommitted ? stats->high_watermark : stats->stable_offset,
            .log_end = stats->high_watermark,
            .span = first_span(job, stats, browse->is_selective),
            .late_span = first_span(job, stats, true),
            .reached_ms = ESKI_TIME_UNKNOWN};
        esk_list_init(&job->cursors[i].matches);
        if (topic->partitions[first + i].is_unreached) {
            job->cursors[i].is_unavailable = true;
            job->cursors[i].high = INT64_MAX; /* The end is unknown, so any position is kept. */
        }
    }
    uint64_t place = topic->id * (ESK_TOPIC_PARTITIONS_MAX + 1) + (uint64_t)browse->partition + 1;
    job->query_hash = place << 1 | browse->newest_first;
    return ESK_OK;
}

static enum esk_err seek_cursors(struct job *job) {
    struct esk_browse *browse = job->browse;
    if (browse->cursor.size > 0) {
        return eski_browse_cursor_read(browse->cursor, job->query_hash, job->cursors,
                                       job->cursor_count)
                   ? ESK_OK
                   : esk_fail(&browse->error, ESK_ERR_INVALID,
                              "the cursor belongs to another topic, partition or order; start "
                              "again without it");
    }
    for (uint32_t i = 0; browse->offset >= 0 && i < job->cursor_count; i++) {
        eski_partition_cursor_seek(&job->cursors[i],
                                   (uint64_t)browse->offset + browse->newest_first);
    }
    return ESK_OK;
}

static void times_found(struct esk_offset_queries *times) {
    struct job *job = ESK_CONTAINER(times, struct job, times);
    for (uint32_t i = 0; i < job->cursor_count; i++) {
        if (times->items[i].err == ESK_ERR_NOT_LEADER && job->browse->is_partial) {
            job->cursors[i].is_unavailable = true; /* A later call filters its records by time. */
            continue;
        }
        if (times->items[i].err) {
            finish_browse(
                job, esk_offset_query_explain(job->home, &times->items[i], &job->browse->error));
            return;
        }
        struct eski_partition_cursor *cursor = &job->cursors[i];
        if (cursor->is_backward && times->items[i].offset < cursor->high) {
            cursor->late_low = times->items[i].offset;
            cursor->late_high = cursor->high;
        }
        eski_partition_cursor_advance(cursor, times->items[i].offset);
    }
    merge(job);
}

/* Looks up each partition's offset for the start timestamp. A backward scan starts just before the
 * first record with a later timestamp, and postpones the rest. */
static void find_times(struct job *job) {
    const struct esk_browse *browse = job->browse;
    job->times.items = esk_alloc(job->cursor_count * sizeof *job->times.items);
    job->times.count = job->cursor_count;
    job->times.done = times_found;
    for (uint32_t i = 0; i < job->cursor_count; i++) {
        job->times.items[i] =
            (struct esk_offset_query){.topic = browse->topic,
                                      .partition = job->cursors[i].partition,
                                      .kind = ESK_OFFSET_TIME,
                                      .value = browse->timestamp_ms + browse->newest_first};
        job->times.items[i].err = job->cursors[i].is_unavailable ? ESK_ERR_NOT_LEADER : ESK_OK;
    }
    esk_broker_query_offsets(job->home, &job->times);
}

static void begin_scan(struct job *job) {
    if (job->browse->timestamp_ms >= 0 && job->browse->cursor.size == 0) {
        find_times(job);
    } else {
        merge(job);
    }
}

static void ends_confirmed(struct esk_offset_queries *ends) {
    struct job *job = ESK_CONTAINER(ends, struct job, ends);
    for (const struct esk_offset_query *end = ends->items; end < ends->items + ends->count; end++) {
        struct eski_partition_cursor *cursor =
            &job->cursors[end->partition - job->cursors[0].partition];
        uint64_t high = job->browse->shows_uncommitted ? end->high_watermark : end->stable_offset;
        if (end->err == ESK_ERR_NOT_LEADER && job->browse->is_partial) {
            cursor->is_unavailable = true;
            high = INT64_MAX;
        } else if (end->err) {
            finish_browse(job, esk_offset_query_explain(job->home, end, &job->browse->error));
            return;
        }
        cursor->high = ESK_MAX(high, cursor->low);
        cursor->log_end = end->high_watermark;
        eski_partition_cursor_seek(cursor, (uint64_t)end->value);
    }
    begin_scan(job);
}

/* The statistics may come from a stale replica, so a position beyond a log's end is moved back only
 * to a confirmed end (model/offset_range.h). INT64_MAX asks for the end, wherever it is. */
static void confirm_ends(struct job *job) {
    struct esk_buffer items = {0};
    for (uint32_t i = 0; i < job->cursor_count && !esk_broker_is_standalone(job->home); i++) {
        const struct eski_partition_cursor *cursor = &job->cursors[i];
        if (cursor->beyond > 0 && cursor->beyond < INT64_MAX) {
            const struct esk_offset_query query = {.topic = job->browse->topic,
                                                   .partition = cursor->partition,
                                                   .kind = ESK_OFFSET_END,
                                                   .value = (int64_t)cursor->beyond};
            esk_buffer_append(&items, &query, sizeof query);
            job->ends.count++;
        }
    }
    job->ends.items = (void *)items.data;
    job->ends.done = ends_confirmed;
    if (job->ends.count > 0) {
        esk_broker_query_offsets(job->home, &job->ends);
    } else {
        begin_scan(job);
    }
}

static void counted(struct esk_topic_stats *topic_stats) {
    struct job *job = ESK_CONTAINER(topic_stats, struct job, topic_stats);
    struct esk_browse *browse = job->browse;
    enum esk_err err = topic_stats->topic_count == 1
                           ? make_cursors(job, topic_stats->topics)
                           : eski_unknown_topic(browse->topic, &browse->error);
    esk_topic_stats_fini(topic_stats);
    if (err == ESK_OK) {
        err = seek_cursors(job);
    }
    if (err == ESK_OK) {
        err = esk_quota_check_consume(browse->caller, esk_loop_now_ns(job->home->loop),
                                      &browse->retry_after_s, &browse->error);
    }
    if (err) {
        finish_browse(job, err);
    } else {
        confirm_ends(job);
    }
}

void esk_broker_browse(struct esk_broker_shard *shard, struct esk_browse *browse) {
    ESK_ASSERT(browse->topic.size > 0);
    ESK_ASSERT(browse->records_max > 0);
    struct job *job = esk_alloc_zeroed(1, sizeof *job);
    job->home = shard;
    job->browse = browse;
    browse->internal = job;
    job->topic_stats =
        (struct esk_topic_stats){.topic = browse->topic, .spans_cluster = true, .done = counted};
    job->consume = (struct esk_consume){.topic = browse->topic,
                                        .shows_uncommitted = browse->shows_uncommitted,
                                        .is_response = true,
                                        .response_copies = 1,
                                        .done = consumed};
    browse->memory = (struct esk_reservation){0};
    job->size_at_first = browse->records.size;
    browse->record_count = 0;
    browse->scanned_bytes = browse->charged_bytes = 0;
    browse->retry_after_s = 0;
    eski_operation_begin(shard);
    esk_broker_collect_topic_stats(shard, &job->topic_stats);
}

void esk_broker_browse_cancel(struct esk_browse *browse) {
    struct job *job = browse->internal;
    if (job != nullptr) {
        job->is_cancelled = true;
        esk_broker_consume_cancel(job->home, &job->consume);
    }
}
