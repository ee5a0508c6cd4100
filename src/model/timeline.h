/* SPDX-License-Identifier: Apache-2.0 */
/* A partition's timeline says which offsets hold records, and when the broker wrote them. It is a
 * short list of spans. Transaction markers and aborted records lie between the spans.
 *
 * A span covers about a second. When the list is full, the two neighbours are merged that cover the
 * least time for their age, so that the error of an age stays a small part of that age. Within a
 * span, records count as evenly spread over the time. A merged span may include markers and aborted
 * records, whose offsets it does not know.
 *
 * Example: a transaction writes offsets 0 to 2 at 9:00, its marker gets offset 3, and offset 4 is
 * written at 10:00. The spans are [0, 3) and [4, 5). A group that has committed 3 has one unread
 * record, which was written at 10:00.
 *
 * The functions are pure, and all times come from the partition's clock. */
#pragma once

#include "base/memory.h"
#include "model/offset_gaps.h"

#define ESK_TIMELINE_SPANS_MAX 48
#define ESK_RATE_WINDOW_MS 30000 /* The time over which rates are averaged. */

struct esk_timeline_span {
    uint64_t first_offset, end_offset;
    uint64_t records, bytes;
    int64_t first_ms, last_ms;
    int64_t producer_id; /* The producer whose open transaction has all the records, or -1. */
};

/* All zero is the timeline of an empty log. */
struct esk_timeline {
    struct esk_timeline_span *spans; /* In ascending order of offsets and times. Owned. */
    uint32_t count, capacity;
    uint64_t end_offset; /* The log below this offset is described. */
    /* The last span may end with offsets that hold no record for a consumer. */
    bool is_end_unsure;
};

void esk_timeline_fini(struct esk_timeline *timeline);
/* Adds records that begin at or above end_offset. Spans below start_offset may be dropped. */
void esk_timeline_add(struct esk_timeline *timeline, struct esk_timeline_span span,
                      uint64_t start_offset, int64_t now_ms);
/* Ends the producer's transaction, and drops its records unless it commits. */
void esk_timeline_end_transaction(struct esk_timeline *timeline, int64_t producer_id, bool commits);
/* Drops the records at and above `offset`. */
void esk_timeline_cut(struct esk_timeline *timeline, uint64_t offset);
/* Returns the offset after the last record below `offset`, or 0 if there is none. */
uint64_t esk_timeline_records_end(const struct esk_timeline *timeline, uint64_t offset);
/* Returns the records per second that were written in the last ESK_RATE_WINDOW_MS. */
double esk_timeline_rate(const struct esk_timeline *timeline, int64_t now_ms);

/* Encodes the timeline for its file (docs/internals/format-segment.md). */
void esk_timeline_encode(const struct esk_timeline *timeline, uint64_t group_id,
                         struct esk_buffer *out);
/* Returns an empty timeline if the bytes are damaged, of another version or of another group. */
struct esk_timeline esk_timeline_decode(struct esk_slice bytes, uint64_t group_id);

/* --- The backlog: the newest part of a timeline, from which any node can compute lags --- */

struct esk_backlog {
    int64_t now_ms;
    int64_t retention_ms, retention_bytes; /* Negative if the partition has no such limit. */
    double produced_per_s;
    uint32_t count;
    struct esk_timeline_span spans[] ESK_COUNTED_BY(count);
};

/* Returns a backlog with the spans that end above `offset`. The caller frees it with free(). */
struct esk_backlog *esk_backlog_create(const struct esk_timeline *timeline, uint64_t offset,
                                       int64_t now_ms);
/* Encodes or decodes a backlog, which may be nullptr. Decoding frees the previous backlog. */
void esk_backlog_serde(struct esk_serde *serde, struct esk_backlog **backlog);
void esk_rate_serde(struct esk_serde *serde, double *per_s); /* Keeps three decimals. */

struct esk_unread {
    uint64_t records;      /* Never fewer than a consumer can get, nor more than the offsets. */
    double likely_records; /* An estimate for rates, which takes records as evenly spread. */
    int64_t age_ms;        /* The age of the oldest record; 0 if there is none. */
    /* That age or the records' size in percent of its retention limit, whichever is more. */
    uint32_t retention_percent;
    uint32_t size_percent; /* Only that size. */
};
/* Describes the records at and above `offset`. */
struct esk_unread esk_backlog_unread(const struct esk_backlog *backlog,
                                     const struct esk_offset_gaps *gaps, uint64_t offset);
