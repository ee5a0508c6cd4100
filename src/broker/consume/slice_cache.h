/* SPDX-License-Identifier: Apache-2.0 */
/* The slice cache keeps large batches that consumes read a few records at a time, decompressed and
 * indexed (model/indexed_batch.h). A batch of 10,000 records that is read in steps of 100 is thus
 * read from the log at most twice and decompressed once, instead of 100 times.
 *
 * Each shard with a journal has a cache for its partitions. Entries are found by the partition's
 * log version (partition/log_version.h), so a replaced batch is never found again. The partition
 * checks its log start and its transactions for every slice. The cache knows no callers, which are
 * authorized before they read. Unless stated otherwise, functions run in that shard's loop. */
#pragma once

#include "partition/read.h"

struct esk_broker_shard;

void esk_slice_cache_init(struct esk_broker_shard *shard);
/* Stops the cache's timer. May be called repeatedly. */
void esk_slice_cache_stop(struct esk_broker_shard *shard);
void esk_slice_cache_fini(struct esk_broker_shard *shard);

/* Sets the outputs of a read that has not begun and returns true, if one cached batch has all the
 * records that the read needs. */
bool esk_slice_cache_read(struct esk_broker_shard *shard, struct esk_partition *partition,
                          struct esk_read *read);

/* Returns whether a completed read has a batch that is far larger than the read's limits. Any
 * thread may call it. */
bool esk_read_needs_slicing(const struct esk_read *read);

struct esk_slicing {
    struct esk_read *read; /* A completed read. */
    uint64_t log_version;  /* The partition's version before the read began. */
    void (*done)(struct esk_slicing *slicing);
    /* Internal state, initially zero: */
    struct esk_link link;    /* In the waiters of an entry. */
    uint32_t part, position; /* The read's next batch. */
    uint32_t records_left;
    struct esk_buffer parts; /* The read's new parts. */
};
/* Caches such batches, and replaces them by slices in the read's parts. A batch stays whole if it
 * is malformed or memory is short. `done` may run inside this call. */
void esk_slicing_start(struct esk_broker_shard *shard, struct esk_slicing *slicing);
