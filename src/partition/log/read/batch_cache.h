/* SPDX-License-Identifier: Apache-2.0 */
/* The batch cache keeps recently flushed batches in memory for consumers that are close to the log
 * end, so that large writes can bypass the page cache. Functions run in the shard's event loop.
 *
 * Invariants:
 * - A partition's cached batches are consecutive and equal to the last ones in its segment files.
 * - The cache uses only memory that the tails leave unused, so it never delays a producer. */
#pragma once

#include "base/deadlines.h"
#include "platform/executor.h"
#include "storage/tail.h"

struct esk_partition;
struct esk_log_shard;

/* A partition's part of the cache. */
struct eski_cached_batches {
    struct esk_tail batches;
    struct esk_deadline expiry; /* When the first batch expires; queued while there are batches. */
    uint64_t read_until_ns;     /* Until this time, the partition counts as being read. */
    uint64_t lag_until_ns;      /* Until this time, a reader counts as being behind the cache. */
};

/* A shard's state of the cache. */
struct eski_batch_cache {
    struct esk_deadlines expiries;
    struct esk_timer timer;
    uint64_t bytes;
};

void eski_batch_cache_init(struct eski_batch_cache *cache);
/* Records that a client reads the partition or waits for its records. */
void eski_batch_cache_note_read(struct esk_partition *partition);
/* Records that a client reads one of the partition's segment files. */
void eski_batch_cache_note_miss(struct esk_partition *partition);
/* Returns whether the partition was read recently. */
bool eski_partition_is_read(const struct esk_partition *partition);
/* Returns whether a recent read needed a segment file and gets no direct reads. Such a reader will
 * probably need the file for the next batches too, so they should be written through the page
 * cache. */
bool eski_partition_has_lagging_reader(const struct esk_partition *partition);
/* Returns the batches in memory that begin with or include `offset`: the tail, the cached batches,
 * or nullptr if only a file has that offset. */
const struct esk_tail *eski_batches_in_memory(const struct esk_partition *partition,
                                              uint64_t offset);
/* Drops the batches below partition->flush.offset from the tail. Caches them if `may_cache` is
 * set and the partition is being read. */
void eski_tail_drop_flushed(struct esk_partition *partition, bool may_cache);
/* Evicts the oldest batches until the cache fits in the memory that the tails leave. */
void eski_batch_cache_trim(struct esk_log_shard *shard);
/* Evicts all batches of the partition, as needed when its segment files are replaced. */
void eski_batch_cache_clear(struct esk_partition *partition);
