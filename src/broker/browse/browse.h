/* SPDX-License-Identifier: Apache-2.0 */
/* Looking through a topic: its partitions merged by time, in either direction, with a filter. An
 * operation as in broker.h.
 *
 * Each partition keeps the order of its offsets; the timestamps only decide whose turn it is. One
 * call does a bounded amount of work and may find nothing; its cursor says where the next goes on.
 * Over all calls each record that matches and stays in the log is given exactly once. The broker
 * keeps nothing between calls. */
#ifndef ESK_BROKER_BROWSE_BROWSE_H
#define ESK_BROKER_BROWSE_BROWSE_H

#include "broker/consume/walk.h"

/* The bound of the answer, of one read, of what is kept of it, and of what is kept of the reads
 * before; each may be passed by one record or batch. */
#define ESK_BROWSE_PART_BYTES (1u << 20)
#define ESK_BROWSE_BYTES (UINT64_C(4) * ESK_BROWSE_PART_BYTES)

struct esk_browse {
    struct esk_slice topic;
    const struct esk_caller *caller; /* whose quota pays for what is given */
    int32_t partition;               /* -1: all */
    bool newest_first;
    bool shows_uncommitted; /* as of a consume */
    /* Where to begin, that one included; -1: not given. Records on the other side of the time are
     * left out. An offset beyond a partition's end is its end. */
    int64_t offset;
    int64_t timestamp_ms;
    struct esk_slice cursor;   /* `next` of a call with the same question; size 0: none */
    struct esk_slice key;      /* only records with it, its partition first; data NULL: any */
    struct esk_slice contains; /* only those with it in key, value or a header; size 0: any */
    uint32_t records_max;      /* at least 1 */
    /* In the loop, before a read of that size is rendered. false: there is no memory for it; the
     * call ends well with what it has, which may be no progress. NULL: the door has paid ahead. */
    bool (*reserve)(struct esk_browse *browse, uint64_t read_bytes);
    /* Appends what the door makes of the walk's present record. On a helper; also for records that
     * are not given in the end. */
    void (*render)(const struct esk_browse *browse, const struct esk_consume_walk *walk,
                   struct esk_buffer *out);
    /* ESK_ERR_NOT_FOUND: topic or partition. ESK_ERR_INVALID: the cursor. Those of a consume. */
    void (*done)(struct esk_browse *browse, enum esk_err err);

    /* out; the buffers are the caller's, and an error leaves them as they were */
    struct esk_buffer records; /* appended to, as rendered */
    struct esk_buffer next;    /* replaced by text that is safe in an address; `cursor` may be it */
    uint32_t record_count;
    uint64_t scanned;   /* offsets that this call has left behind */
    uint64_t remaining; /* offsets still ahead; 0: the scan is complete */
    struct esk_error error;
    uint32_t retry_after_s; /* with ESK_ERR_THROTTLED */
};
void esk_broker_browse(struct esk_broker_shard *shard, struct esk_browse *browse);

#endif
