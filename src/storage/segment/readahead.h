/* SPDX-License-Identifier: Apache-2.0 */
/* The readahead for segment files. It replaces the kernel's, which would bypass the disk scheduler.
 *
 * When a large or sequential read misses the page cache, worker threads load the following bytes in
 * chunks of 2 MiB, and stay ahead of the reader. A consumer's chunks are read with O_DIRECT into
 * buffers, because new pages in the page cache cost several times the CPU. A chunk goes to the page
 * cache instead if its bytes may be needed again: when a second consumer has read the same range,
 * and for compaction and uploads.
 *
 * A consumer's large read that misses is direct too, through a buffer that it holds only meanwhile.
 * So a consumer of more partitions than there are buffers needs no page cache, and goes without
 * readahead in some of them. Small reads need the readahead, and get it in the page cache then.
 *
 * Staying ahead takes three buffers for each segment, although a consumer of many partitions reads
 * only some of them at a time. So a full fetch announces the reads that will come next. While the
 * broker has no producers, each of these has one buffer, only until it is done.
 *
 * The kernel's readahead fills the page cache with less CPU. So background work uses it while the
 * scheduler has no writes to protect.
 *
 * A chunk belongs to one segment handle, and holds only bytes below the end that a reader named.
 * Those never change, except by a repair. A load that fails is dropped, and the reader's own read
 * then finds the error. No function here blocks, except the destruction. */
#pragma once

#include "storage/segment/segment.h"

/* A further flag of esk_segment_read, for consumers. Only such a read uses the buffers. If it finds
 * damage, its caller calls esk_readahead_forget and reads again without the flag. */
#define ESK_READ_ONCE 256u

struct esk_readahead_stats {
    uint64_t direct_bytes, page_cache_bytes; /* The totals of the loaded chunks. */
    uint64_t memory_bytes;
};

/* Serves the handles of this storage, and not those of its copies. */
struct esk_readahead *esk_readahead_create(const struct esk_storage *storage,
                                           uint64_t memory_bytes);
/* Accepts nullptr. Destroy it after the last reader, and before the pool. */
void esk_readahead_destroy(struct esk_readahead *readahead);
/* Frees the memory of readers that have stopped. Call it every few seconds. */
void esk_readahead_trim(struct esk_readahead *readahead);
struct esk_readahead_stats esk_readahead_stats(struct esk_readahead *readahead);

/* Returns the least that a consumer's first read should ask for: 64 KiB with the usual chunks. */
uint64_t esk_readahead_read_bytes_min(const struct esk_storage *storage);
/* Returns how many bytes a read of `needed` bytes should ask for, up to `ample`. Once the segment
 * has needed the disk, only bytes that an ample read has just covered are read alone, so that small
 * reads cause no further disk operations and keep the readahead going. */
uint64_t esk_readahead_small_read_bytes(struct esk_segment *segment, uint64_t position,
                                        uint64_t needed, uint64_t ample);
/* Returns whether a consumer should read this position from a buffer, or must wait for its load. */
bool esk_readahead_holds(struct esk_segment *segment, uint64_t position);
/* Returns whether a consumer of this Raft group would now get direct reads, from a disk that is
 * not saturated. */
bool esk_readahead_is_direct(const struct esk_storage *storage, uint64_t group_id);
/* Announces that a consumer will next read exactly these bytes. If it has so far read from buffers,
 * they are loaded, and nothing beyond them. */
void esk_readahead_expect(struct esk_segment *segment, uint64_t start, uint64_t end);
/* Drops the segment's chunks. */
void esk_readahead_forget(struct esk_segment *segment);
