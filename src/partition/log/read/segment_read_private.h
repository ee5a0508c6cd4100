/* SPDX-License-Identifier: Apache-2.0 */
/* The internal interface of the read path. read.c decides where to read, read_file.c schedules the
 * file reads, and segment_read.c reads and verifies batches. */
#pragma once

#include "model/batch_cursor.h"
#include "partition/log/log.h"

/* The smallest read from a disk, which matches a disk's read-ahead. */
#define ESKI_SEGMENT_READ_BYTES_MIN (64u << 10)
/* The largest normal file read. Reading and verifying it takes about 0.3 ms if it is cached. */
#define ESKI_SEGMENT_READ_BYTES_MAX (1u << 20)

/* One read of a segment file. It is used by one thread at a time: the partition's loop, a helper,
 * or the reader's loop. */
struct eski_segment_read {
    struct eski_job job;  /* The read in a helper. */
    struct esk_mail mail; /* Moves the read to the reader's loop and back. */
    /* A helper uses neither of these two members. `read` is nullptr once it was abandoned. */
    struct esk_read *read;
    struct esk_timer timer;
    struct esk_partition *partition;
    const struct esk_storage *storage;
    struct esk_log_shard *shard;
    uint64_t group_id;
    uint64_t base_offset; /* The segment's base offset. */
    uint64_t end_offset;  /* The segment's end offset (exclusive). */
    uint32_t revision;    /* Above 0, the segment was compacted and its offsets may have gaps. */
    struct esk_segment *file; /* A reference; nullptr if the file must be opened. */
    unsigned flags;           /* The esk_read_flags of a blocking read. */
    bool opened;
    /* The index must be loaded from its file if `sealed`, or else built from the batches. */
    bool load_index;
    bool sealed;
    bool indexed;
    struct esk_index index;
    /* If `index` has checksums of batch headers, these are the next index entry to verify and its
     * position. Only bytes before that position are used. */
    size_t unchecked_entry;
    uint64_t unchecked_position;
    uint64_t offset;
    uint64_t position; /* The byte position at which the scan begins. */
    /* The expected base offset of the next batch, or its lower bound if offsets have gaps. */
    uint64_t due_offset;
    uint64_t bytes_end; /* The position after the segment's last written batch. */
    uint64_t size;      /* The number of bytes to read. */
    /* The largest block that may be allocated, and the pool in which it is reserved. A read that
     * needs more ends with ESK_ERR_TOO_LARGE, and sets needed_bytes. */
    uint64_t block_bytes_max;
    enum esk_read_pool pool;
    uint64_t needed_bytes;
    uint64_t record_bytes; /* The average size of a record in the segment. */
    /* The next result ends with the batch that reaches one of these, unless they are 0. */
    uint64_t records_max, content_max;
    struct esk_block *block;
    /* The range [from, to) of `block` holds the whole, verified batches that were found. */
    uint64_t from;
    uint64_t to;
    uint64_t next_offset;
    uint64_t records;
    uint64_t content; /* The key and value bytes, as estimated by eski_read_content. */
    enum esk_err err;
    struct esk_error error;
};

/* Creates a read of the segment from `offset` on, which opens its own file handle. */
struct eski_segment_read *eski_segment_read_create(struct esk_partition *partition,
                                                   const struct eski_segment *segment,
                                                   uint64_t offset);
/* Sets the scan's start position from `index`. If `index` is not the read's own and has checksums
 * of batch headers, the read copies some of them and ends where the copied part ends. */
void eski_segment_read_seek(struct eski_segment_read *io, const struct esk_index *index);
/* Returns the size of the next file read, as far as it is known. */
uint64_t eski_segment_read_size(const struct eski_segment_read *io);
/* Reads until it finds at least one batch, or the end of a compacted segment (then to == from, and
 * next_offset is the next segment's base). An event loop passes ESK_READ_NOWAIT in `flags`, and
 * gets ESK_ERR_AGAIN if a helper must do the read. ESK_ERR_CORRUPT means that the batch at
 * `position`, which should begin at `due_offset`, is damaged. */
enum esk_err eski_segment_read_bytes(struct eski_segment_read *io, unsigned flags);
/* Releases the batches that were found and moves past them, so that `io` is ready to read again.
 * Leaves `size` unchanged. Returns false at the end of the segment's data. */
bool eski_segment_read_advance(struct eski_segment_read *io);
/* Opens the file and loads the index if needed, and then reads. Blocks, so it runs in a helper. */
enum esk_err eski_segment_read_blocking(struct eski_segment_read *io);
/* Returns a lower bound on the key and value bytes of `wanted` records in a batch of `size` bytes
 * and `count` records, assuming records of equal size. */
uint64_t eski_read_content(uint64_t size, uint64_t count, uint64_t wanted);
void eski_segment_read_destroy(struct eski_segment_read *io);

/* --- read_state.c: adding batches to a read, deferring it and completing it --- */

void eski_read_add(struct esk_read *read, struct esk_block *block, uint64_t position, uint64_t size,
                   uint64_t records, uint64_t content, uint64_t next_offset);
/* Adds a block of verified batches, starting with the batch that holds the read's next offset. */
void eski_read_add_block(struct esk_read *read, struct esk_block *block);
/* Returns the offset at which the log currently ends for this read. This function and the next run
 * in the partition's loop. */
uint64_t eski_read_end(const struct esk_read *read);
/* Refreshes the read's log start, log end and aborted transactions, before batches are added. */
void eski_read_update_bounds(struct esk_read *read);
/* Returns whether the read has reached one of its limits or the log end. */
bool eski_read_is_complete(const struct esk_read *read);
bool eski_read_satisfied(const struct esk_read *read);
void eski_read_finish(struct esk_read *read, enum esk_err err);
/* Releases the memory of a read that has no batches and begins to wait for something else. */
void eski_read_release_idle(struct esk_read *read);
/* Returns how many bytes the loop may copy in one iteration before this read must yield. The limit
 * is higher for a read that already has data. */
uint64_t eski_read_bytes_per_iteration(const struct esk_read *read);
/* Counts a span that the loop is about to verify. Returns false if the loop has verified enough for
 * this iteration. A mail that the caller then posts to the loop runs after the count is reset. */
bool eski_read_queue_admit_span(struct esk_read_queue *queue, uint64_t bytes);
/* Queues the read to continue in a mail to `shard`, after the other queued reads. */
void eski_read_later(struct esk_read_queue *queue, struct esk_read *read);

/* --- read_file.c: scheduling reads of segment files --- */

/* Reads from the segment that holds the next offset. Returns true if the read can continue now, and
 * false if it has finished or will continue when its bytes arrive. */
bool eski_read_from_segment(struct esk_read *read);
/* Continues a read whose `io` is set by copying from the page cache, in the loop that currently has
 * the read. Returns like eski_read_from_segment. */
bool eski_read_copy(struct esk_read *read);
/* Returns a cursor at the read's position in the segment. */
struct esk_batch_cursor eski_segment_read_cursor(const struct eski_segment_read *io);
