/* SPDX-License-Identifier: Apache-2.0 */
/* A partition cursor is one partition's state in a browse: the range of unread offsets, and the
 * matches from its last read that have not been returned yet. The matches are only a cache;
 * clearing them makes their offsets unread again. The client's cursor therefore needs only a
 * position and a timestamp for each partition.
 *
 * A backward scan from a timestamp begins below the first record with a later timestamp, which the
 * index finds. Only a scan can find the earlier timestamps from that record on, so the cursor
 * postpones those offsets until all partitions have been read down to their start. */
#pragma once

#include "base/counted_by.h"
#include "base/list.h"
#include "broker/browse/browse.h"
#include "model/offset_gaps.h"

/* A cursor's timestamp while it is unknown. Such a partition is read before any record is
 * returned. */
#define ESKI_TIME_UNKNOWN INT64_MIN

struct eski_match {
    struct esk_link link;
    uint64_t offset;
    int64_t timestamp_ms;
    uint64_t record_bytes;
    size_t size;
    uint8_t rendered[] ESK_COUNTED_BY(size);
};

struct eski_partition_cursor {
    uint32_t partition;
    bool is_backward;
    bool is_preferred;   /* The searched key maps to this partition. */
    bool is_unavailable; /* This call cannot read the partition, and only keeps its position. */
    uint64_t low, high;  /* The unread offsets are [low, high). */
    uint64_t log_end;    /* The high watermark, which exceeds `high` while a transaction is open. */
    uint64_t beyond;    /* The position that the client asked for, if it exceeded `high`; else 0. */
    uint64_t span;      /* The number of offsets that the next read covers; at least 1. */
    int64_t reached_ms; /* The timestamp at the boundary between read and unread offsets. */
    struct esk_link matches; /* In ascending offset order. */
    uint32_t match_count;
    uint64_t match_bytes;
    /* The postponed offsets are [late_low, late_high). When they become the unread offsets, is_late
     * is set, and late_high becomes 0. */
    uint64_t late_low, late_high;
    bool is_late;
    uint64_t late_span; /* The first span among these offsets, of which few match. */
    struct esk_offset_gaps gaps;
};

/* --- Operations on a partition cursor (partition_cursor.c) --- */

static inline uint64_t eski_partition_cursor_unread(const struct eski_partition_cursor *cursor) {
    return cursor->is_unavailable ? 0 : cursor->high - cursor->low;
}
static inline uint64_t eski_partition_cursor_position(const struct eski_partition_cursor *cursor) {
    return cursor->is_backward ? cursor->high : cursor->low;
}
/* Shrinks the unread range to the offsets at or above `position` in a forward scan, or to those
 * below `position` in a backward scan. Never extends the range, but sets `beyond`. */
void eski_partition_cursor_advance(struct eski_partition_cursor *cursor, uint64_t position);
/* Advances to a position that the client asked for. A forward scan keeps a position between the
 * last stable offset and the high watermark, so that it continues there when the transactions end.
 */
void eski_partition_cursor_seek(struct eski_partition_cursor *cursor, uint64_t position);

/* Makes the postponed offsets the unread ones, if the cursor has nothing else left. */
void eski_partition_cursor_begin_late(struct eski_partition_cursor *cursor);

/* Returns the cursor's next cached match, or nullptr if no matches are cached. */
struct eski_match *eski_partition_cursor_first(const struct eski_partition_cursor *cursor);
void eski_partition_cursor_drop(struct eski_partition_cursor *cursor, struct eski_match *match);
void eski_partition_cursor_clear(struct eski_partition_cursor *cursor);
/* Returns whether `one` comes before `other` in the merge. */
bool eski_partition_cursor_precedes(const struct eski_partition_cursor *one,
                                    const struct eski_partition_cursor *other);

/* Applies the browse's start time and its `accepts` to a record whose timestamp is time_ms. */
bool eski_browse_wants(const struct esk_browse *browse, const struct esk_record *record,
                       int64_t time_ms, uint64_t *work_bytes);

/* Fills in `consume` for the next read. The cursor must have unread offsets and no matches. */
void eski_partition_cursor_plan_read(const struct eski_partition_cursor *cursor,
                                     struct esk_consume *consume);
/* Caches up to `wanted` matches from the finished read, and adds the bytes examined to *work_bytes.
 * Afterwards the cursor has fewer unread offsets or a smaller span. Runs on a helper thread. */
enum esk_err eski_partition_cursor_filter(struct eski_partition_cursor *cursor,
                                          const struct esk_browse *browse,
                                          const struct esk_consume *consume, uint32_t wanted,
                                          uint64_t *work_bytes, struct esk_error *error);

/* Encodes the client's cursor as text (cursor.c). `query_hash` identifies the topic, partition and
 * direction, so that a cursor from another query is rejected. */

void eski_browse_cursor_write(uint64_t query_hash, const struct eski_partition_cursor *cursors,
                              uint32_t count, struct esk_buffer *text);
/* Decodes the client's cursor and advances the partition cursors. Partitions added since it was
 * written are left unchanged. Returns false if the text is not a valid cursor for this query. */
bool eski_browse_cursor_read(struct esk_slice text, uint64_t query_hash,
                             struct eski_partition_cursor *cursors, uint32_t count);
/* Appends the positions of a cursor that a browse has written, as big-endian 64-bit numbers, and
 * returns its query hash. */
uint64_t eski_browse_cursor_positions(struct esk_slice text, struct esk_buffer *positions);
/* Returns whether two forward cursors that browses have written are for the same partitions, and
 * `text` is nowhere behind `goal`. */
bool eski_browse_cursor_has_reached(struct esk_slice text, struct esk_slice goal);
