/* SPDX-License-Identifier: Apache-2.0 */
/* Browses a topic: merges its partitions by timestamp, forwards or backwards, and filters the
 * records. This is an asynchronous operation as described in broker.h.
 *
 * Each partition's records stay in offset order, except for postponed offsets (see the partition
 * cursor); timestamps only decide which partition supplies the next record. One call does a bounded
 * amount of work and may find nothing. It returns a cursor from which the next call continues.
 * Across all calls, each matching record that remains in the log is returned exactly once. The
 * broker keeps no state between calls. */
#pragma once

#include "broker/consume/walk.h"

/* The byte limit on each of four things: one call's output, one read of a partition, the matches
 * kept from that read, and the matches kept from earlier reads. Each may be exceeded by one record
 * or batch. */
#define ESK_BROWSE_PART_BYTES (1u << 20)

struct esk_browse {
    struct esk_slice topic;
    const struct esk_caller *caller; /* The returned records are charged to this caller's quota. */
    int32_t partition;               /* -1 selects all partitions. */
    bool newest_first;
    /* An unavailable partition is skipped, and does not fail the call. The cursor keeps the
     * partition's position, so a later call reads on when the partition is back. */
    bool is_partial;
    bool shows_uncommitted; /* See esk_consume.shows_uncommitted. */
    /* The starting point, inclusive, as an offset or a timestamp; -1 if not given. Records whose
     * timestamps precede timestamp_ms in the scan direction are omitted. An offset beyond a
     * partition's end means the end. */
    int64_t offset;
    int64_t timestamp_ms;
    /* If has_until is set, only the offsets below until_offset are scanned. */
    bool has_until;
    uint64_t until_offset;
    /* `next` from an earlier call with the same query; empty to start a new scan. */
    struct esk_slice cursor;
    /* The partition of this key is scanned first, unless its data is nullptr. */
    struct esk_slice key;
    /* nullptr, or else sees each read, decompressed, in the loop and before `accepts`. */
    void (*prepare)(struct esk_browse *browse, const struct esk_consume *consume);
    /* nullptr, or else decides on each record, on a helper thread. It adds the work beyond one pass
     * over the record to *work_bytes. */
    bool (*accepts)(const struct esk_browse *browse, const struct esk_record *record,
                    uint64_t *work_bytes);
    bool is_selective;    /* `accepts` may refuse records. */
    uint32_t records_max; /* The most records to return; at least 1. */
    /* Appends the protocol's encoding of the walk's current record to `out`. Runs on a helper
     * thread, also for records that end up not being returned. */
    void (*render)(const struct esk_browse *browse, const struct esk_consume_walk *walk,
                   struct esk_buffer *out);
    /* Receives ESK_ERR_NOT_FOUND for an unknown topic or partition, ESK_ERR_INVALID for a bad
     * cursor, or any error of esk_broker_consume. */
    void (*done)(struct esk_browse *browse, enum esk_err err);

    /* Output. The caller owns the buffers, and an error leaves them unchanged. */
    struct esk_buffer records;     /* The rendered records are appended here. */
    struct esk_reservation memory; /* That of `records`. The caller releases it, also on errors. */
    /* Overwritten with the URL-safe next cursor; `cursor` may point into it. */
    struct esk_buffer next;
    struct esk_buffer unavailable; /* Overwritten with the skipped partitions, as uint32_t. */
    uint32_t record_count;
    uint64_t charged_bytes; /* What the records have cost of the caller's quota. */
    uint64_t scanned;       /* The number of offsets that this call covered. */
    uint64_t scanned_bytes;
    uint64_t position;  /* The offset at which the first scanned partition continues. */
    uint64_t remaining; /* The number of offsets left to scan; 0 if the scan is complete. */
    struct esk_error error;
    uint32_t retry_after_s; /* Set with ESK_ERR_THROTTLED. */
    void *internal;
    struct esk_follower *follower; /* Internal state of follower.c. */
};
void esk_broker_browse(struct esk_broker_shard *shard, struct esk_browse *browse);
/* Makes a running browse treat a partition as unavailable instead of waiting for memory to read it.
 * Call this in the loop that started the browse. */
void esk_broker_browse_cancel(struct esk_browse *browse);
