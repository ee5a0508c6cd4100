/* SPDX-License-Identifier: Apache-2.0 */
/* Reads and filters one partition for a browse. A log can only be read forwards, so a backward
 * cursor reads the span of offsets just below its position, and uses the result only if the read
 * reached that position. If not, the span is halved. The span doubles while reads return little, so
 * a gap of a million offsets takes twenty reads. A recovery's gap is crossed in one read. */
#include "broker/browse/partition_cursor_private.h"

#include "base/assert.h"
#include "base/min_max.h"

#include <stdlib.h>

#define RECORD_WORK_BYTES 16 /* The fixed cost of examining a record, added to its size. */

void eski_partition_cursor_advance(struct eski_partition_cursor *cursor, uint64_t position) {
    cursor->beyond = position > cursor->high ? position : 0;
    position = position < cursor->low ? cursor->low : ESK_MIN(position, cursor->high);
    *(cursor->is_backward ? &cursor->high : &cursor->low) = position;
}

void eski_partition_cursor_seek(struct eski_partition_cursor *cursor, uint64_t position) {
    if (!cursor->is_backward && position <= cursor->log_end) {
        cursor->high = ESK_MAX(cursor->high, position);
    }
    eski_partition_cursor_advance(cursor, position);
}

void eski_partition_cursor_begin_late(struct eski_partition_cursor *cursor) {
    if (cursor->late_high == 0 || cursor->low < cursor->high || cursor->match_count > 0 ||
        cursor->is_unavailable) {
        return;
    }
    cursor->low = ESK_MAX(cursor->late_low, cursor->low);
    cursor->high = ESK_MAX(cursor->late_high, cursor->low);
    cursor->late_high = 0;
    cursor->is_late = true;
    cursor->span = cursor->late_span;
    cursor->reached_ms = ESKI_TIME_UNKNOWN;
}

/* --- A cursor's cached matching records --- */

static struct eski_match *match_of(struct esk_link *link) {
    return ESK_CONTAINER(link, struct eski_match, link);
}

struct eski_match *eski_partition_cursor_first(const struct eski_partition_cursor *cursor) {
    if (cursor->match_count == 0) {
        return nullptr;
    }
    return match_of(cursor->is_backward ? cursor->matches.previous : cursor->matches.next);
}

void eski_partition_cursor_drop(struct eski_partition_cursor *cursor, struct eski_match *match) {
    cursor->match_count--;
    cursor->match_bytes -= match->size;
    esk_list_remove(&match->link);
    free(match);
}

static void drop_all(struct eski_partition_cursor *cursor) {
    struct esk_link *link = cursor->matches.next;
    while (link != &cursor->matches) {
        struct eski_match *match = match_of(link);
        link = link->next;
        eski_partition_cursor_drop(cursor, match);
    }
}

void eski_partition_cursor_clear(struct eski_partition_cursor *cursor) {
    const struct eski_match *first = eski_partition_cursor_first(cursor);
    if (first == nullptr) {
        return;
    }
    if (cursor->is_backward) {
        cursor->high = first->offset + 1;
    } else {
        cursor->low = first->offset;
    }
    cursor->reached_ms = first->timestamp_ms;
    drop_all(cursor);
}

static int64_t time_of(const struct eski_partition_cursor *cursor) {
    const struct eski_match *first = eski_partition_cursor_first(cursor);
    return first ? first->timestamp_ms : cursor->reached_ms;
}

bool eski_partition_cursor_precedes(const struct eski_partition_cursor *one,
                                    const struct eski_partition_cursor *other) {
    int64_t one_ms = time_of(one);
    int64_t other_ms = time_of(other);
    if (one->is_late != other->is_late) {
        return other->is_late;
    }
    if (one->is_preferred != other->is_preferred) {
        return one->is_preferred;
    }
    if (one_ms == other_ms) {
        return (one->partition > other->partition) == one->is_backward;
    }
    if (one_ms == ESKI_TIME_UNKNOWN || other_ms == ESKI_TIME_UNKNOWN) {
        return one_ms == ESKI_TIME_UNKNOWN;
    }
    return (one_ms > other_ms) == one->is_backward;
}

/* --- Testing whether a record matches the browse's filter --- */

bool eski_browse_wants(const struct esk_browse *browse, const struct esk_record *record,
                       int64_t time_ms, uint64_t *work_bytes) {
    if (browse->timestamp_ms >= 0 &&
        (browse->newest_first ? time_ms > browse->timestamp_ms : time_ms < browse->timestamp_ms)) {
        return false;
    }
    return browse->accepts == nullptr || browse->accepts(browse, record, work_bytes);
}

/* --- Planning a read of the partition, and filtering its records --- */

void eski_partition_cursor_plan_read(const struct eski_partition_cursor *cursor,
                                     struct esk_consume *consume) {
    uint64_t span = ESK_MIN(cursor->span, eski_partition_cursor_unread(cursor));
    ESK_ASSERT(span > 0);
    ESK_ASSERT(cursor->match_count == 0);
    consume->partition = cursor->partition;
    consume->offset = cursor->is_backward ? cursor->high - span : cursor->low;
    consume->records_max = (uint32_t)ESK_MIN(span, ESK_BROWSE_PART_BYTES / RECORD_WORK_BYTES);
    consume->bytes_max = ESK_BROWSE_PART_BYTES;
}

/* Filtering a read ends after this much work, which only decoding its records can reach. */
#define READ_WORK_BYTES_MAX (UINT64_C(32) * ESK_BROWSE_PART_BYTES)

/* The state of filtering one read. */
struct filter {
    const struct esk_browse *browse;
    uint32_t wanted;
    struct esk_consume_walk walk;
    struct esk_buffer scratch;
    uint64_t from, to;      /* The cursor has cached all matches in [from, to). */
    int64_t from_ms, to_ms; /* The timestamps at `from` and `to`, if the read had a record. */
    uint64_t work_bytes;    /* 0 if the read had no record. */
};

static bool is_full(const struct eski_partition_cursor *cursor, const struct filter *filter) {
    return cursor->match_count >= filter->wanted || cursor->match_bytes >= ESK_BROWSE_PART_BYTES;
}

static void keep_record(struct eski_partition_cursor *cursor, struct filter *filter,
                        int64_t time_ms) {
    struct esk_link *link = cursor->matches.next;
    /* A backward scan needs the highest offsets first, so evict the lowest. */
    while (is_full(cursor, filter)) {
        struct eski_match *oldest = match_of(link);
        link = link->next;
        filter->from = oldest->offset + 1;
        filter->from_ms = oldest->timestamp_ms;
        eski_partition_cursor_drop(cursor, oldest);
    }
    filter->scratch.size = 0;
    filter->browse->render(filter->browse, &filter->walk, &filter->scratch);
    struct eski_match *match = esk_alloc(sizeof *match + filter->scratch.size);
    *match = (struct eski_match){.offset = filter->walk.record_offset,
                                 .timestamp_ms = time_ms,
                                 .record_bytes = esk_record_size(&filter->walk.record),
                                 .size = filter->scratch.size};
    if (match->size > 0) {
        memcpy(match->rendered, filter->scratch.data, match->size);
    }
    esk_list_append(&cursor->matches, &match->link);
    cursor->match_count++;
    cursor->match_bytes += match->size;
}

static enum esk_err walk_through(struct eski_partition_cursor *cursor, struct filter *filter,
                                 struct esk_error *error) {
    struct esk_consume_walk *walk = &filter->walk;
    for (;;) {
        bool found;
        enum esk_err err = esk_consume_walk_next(walk, &found, error);
        if (err || !found) {
            filter->to = walk->consume->part_count > 0 ? walk->next_offset : cursor->high;
            return err;
        }
        if (walk->record_offset >= cursor->high || filter->work_bytes >= READ_WORK_BYTES_MAX ||
            (!cursor->is_backward && is_full(cursor, filter))) {
            filter->to = walk->record_offset;
            return ESK_OK;
        }
        filter->to_ms = esk_record_timestamp_ms(&walk->batch, &walk->record);
        if (filter->work_bytes == 0) {
            filter->from_ms = filter->to_ms;
        }
        filter->work_bytes += esk_record_size(&walk->record) + RECORD_WORK_BYTES;
        if (eski_browse_wants(filter->browse, &walk->record, filter->to_ms, &filter->work_bytes)) {
            keep_record(cursor, filter, filter->to_ms);
        }
    }
}

/* Makes a backward cursor's next read begin where the recovery's gap around its position begins.
 * Doubling would not get there: each read in a gap returns the records behind the gap, so a call
 * uses up its work, and the next call begins with a small span again. */
static void extend_span_over_gap(struct eski_partition_cursor *cursor) {
    for (uint32_t i = 0; i < cursor->gaps.count; i++) {
        const struct esk_offset_gap *gap = &cursor->gaps.at[i];
        if (gap->first < cursor->high && cursor->high <= gap->end) {
            cursor->span = cursor->high - gap->first;
        }
    }
}

enum esk_err eski_partition_cursor_filter(struct eski_partition_cursor *cursor,
                                          const struct esk_browse *browse,
                                          const struct esk_consume *consume, uint32_t wanted,
                                          uint64_t *work_bytes, struct esk_error *error) {
    ESK_ASSERT(wanted > 0);
    uint64_t span = ESK_MIN(cursor->span, eski_partition_cursor_unread(cursor));
    /* consume->offset cannot be used here, because an empty read advances it. */
    struct filter filter = {.browse = browse,
                            .wanted = wanted,
                            .from = cursor->is_backward ? cursor->high - span : cursor->low};
    esk_consume_walk_begin(&filter.walk, consume);
    enum esk_err err = walk_through(cursor, &filter, error);
    *work_bytes += filter.work_bytes;
    esk_consume_walk_end(&filter.walk);
    esk_buffer_fini(&filter.scratch);
    if (err) {
        return err;
    }
    if (cursor->is_backward && filter.to < cursor->high && span > 1) {
        drop_all(cursor);
        cursor->span = ESK_MIN(span / 2, cursor->high - filter.to);
        return ESK_OK;
    }
    eski_partition_cursor_advance(cursor, cursor->is_backward ? filter.from : filter.to);
    if (filter.work_bytes > 0) {
        cursor->reached_ms = cursor->is_backward ? filter.from_ms : filter.to_ms;
    }
    if (filter.work_bytes < ESK_BROWSE_PART_BYTES / 2 && !is_full(cursor, &filter)) {
        cursor->span = 2 * span;
    }
    if (cursor->is_backward && filter.work_bytes == 0) {
        extend_span_over_gap(cursor);
    }
    return ESK_OK;
}
