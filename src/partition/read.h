/* SPDX-License-Identifier: Apache-2.0 */
/* Reading whole batches from a partition. A read is started in the event loop of the partition's
 * shard. */
#pragma once

#include "base/list.h"
#include "model/aborted.h"
#include "model/entry.h"
#include "platform/read_memory.h"

struct esk_block;
struct esk_partition;
struct esk_log_shard;
struct esk_segment;

/* Limits how much one event loop copies from files in an iteration. A log shard has a queue, and a
 * loop without a log needs its own to read for its connections. */
struct esk_read_queue {
    struct esk_loop *loop;
    struct esk_link later; /* The reads that continue in the next loop iteration. */
    struct esk_mail mail;
    bool posted;
    uint64_t bytes;      /* The bytes that the loop has copied from files since `mail` last ran. */
    uint64_t span_bytes; /* Likewise for the spans that it has verified. */
};
void esk_read_queue_init(struct esk_read_queue *queue, struct esk_loop *loop);
struct esk_read_queue *esk_log_shard_read_queue(struct esk_log_shard *shard);

/* One or more whole batches, at a position within a block. */
struct esk_read_part {
    struct esk_block *block; /* A reference that the reader must release. */
    uint32_t position;
    uint32_t size;
};

/* Where the bytes of a block are in a segment file. */
struct esk_read_origin {
    const struct esk_block *block;
    struct esk_segment *segment; /* A reference. */
    uint64_t position;           /* Of the block's first byte, among the segment's batch bytes. */
};

/* A read ends early at this many parts, and the caller must read again. */
#define ESK_READ_PARTS_MAX 16384

/* The most bytes that a record takes in a batch besides its key, value and headers: seven varints.
 * Only bytes beyond this overhead and the batch headers count towards bytes_max. */
#define ESK_READ_OVERHEAD_BYTES 36

struct esk_read {
    uint64_t offset;
    /* The limit on key and value bytes. The read stops after the first batch with which it has
     * certainly reached this limit. */
    uint64_t bytes_max;
    /* The limit on records. Like bytes_max, it is checked after each batch. */
    uint32_t records_max;
    /* If set, bytes_max counts whole batches as they are in the segment, not only keys and
     * values. */
    bool as_stored;
    bool committed_only; /* Stops at the last stable offset and omits aborted batches. */
    /* Damage in a local file ends the read, instead of starting a read from another copy. */
    bool own_copy_only;
    /* If above 0, the read may skip batches in tiered storage whose timestamps are all below this
     * time. */
    int64_t since_ms;
    uint32_t wait_ms; /* How long to wait at the log end for a record. */
    /* The queue of the loop that does large copies from the page cache, so that the data is in the
     * cache of the CPU that sends it. nullptr means the partition's shard. */
    struct esk_read_queue *reader;
    /* The memory of the blocks that are read from files. A read that is refused memory ends with
     * the batches that it has, and waits for memory if it has none. Batches that are in memory
     * already are only referenced, and a caller that keeps them must reserve their size. */
    struct esk_reservation memory;
    /* The read uses the consumers' pools, and esk_read_release leaves `memory` to the caller. */
    bool is_for_consumer;
    /* ESK_OPTIONAL if the caller has batches of earlier reads, and needs none of this read. */
    enum esk_urgency first_need;
    /* The read ends without batches instead of waiting for memory; memory.wanted_bytes shows it. */
    bool never_waits;
    bool lists_origins;
    bool is_repeated; /* The batches were read before, and do not count as consumed again. */
    /* Called once in the reader's loop. If that is the partition's loop, the call may happen inside
     * esk_partition_read. ESK_ERR_NOT_FOUND means that the partition was deleted. */
    void (*done)(struct esk_read *read, enum esk_err err);
    /* Output: the batches read. The caller may take over the array (to free() it) together with its
     * block references. */
    struct esk_read_part *parts;
    uint32_t part_count;
    uint32_t part_capacity;
    /* The offset after the last batch returned, or the effective read offset if there is no
     * batch. */
    uint64_t next_offset;
    uint64_t start_offset;
    uint64_t high_watermark;
    bool is_backlog; /* The read needed tiered storage, or a file far from its end. */
    struct esk_buffer
        origins; /* With lists_origins, a struct esk_read_origin for each file read. */
    struct esk_error error;
    /* The remaining members are internal. */
    bool away; /* The read is running in the reader's loop, on another shard. */
    enum esk_err result;
    struct esk_partition *partition;
    struct eski_segment_read *io; /* Set only while a loop copies from the page cache. */
    struct esk_link link;
    struct esk_timer timer;
    struct esk_mail mail;
    uint64_t bytes;
    uint64_t records;
    uint64_t content;
    bool waiting;
    bool filters_aborted; /* The read is committed_only, and the partition has had transactions. */
    uint64_t deadline_ns; /* When the wait for records ends. */
    /* A shared view of the aborted transactions, taken together with high_watermark. */
    struct esk_aborted aborted;
};

void esk_partition_read(struct esk_partition *partition, struct esk_read *read);
/* Ends the read's wait for records, in the partition's loop. A read that is still running will not
 * begin to wait. */
void esk_partition_read_cancel(struct esk_read *read);
/* Releases the read's parts, their array and their memory. Any thread may call it. */
void esk_read_release(struct esk_read *read);
