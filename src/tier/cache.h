/* SPDX-License-Identifier: Apache-2.0 */
/* A shard's read cache for tiered storage. An entry is a manifest page, an object's index or a byte
 * range of an object. All calls run on the shard's loop.
 *
 * A lookup never blocks. It starts loading the missing entry and returns that entry's waiter lists.
 * The load continues even if the reader times out, so a retry makes progress. For a sequential
 * reader, the next range is prefetched at twice the size. A range is pinned until it is read, or
 * for one second. If pinned ranges fill the cache, further loads are queued. */
#pragma once

#include "base/list.h"
#include "tier/manifest.h"
#include "tier/transfer.h"

struct esk_offset_set;
struct esk_tier_cache;

/* The reads and watches that wait for one cache entry. The cache's user adds and removes them. */
struct esk_tier_cache_waiters {
    struct esk_link reads;
    struct esk_link watches;
};

struct esk_tier_cache_options {
    struct esk_tier *tier;
    struct esk_loop *loop;
    struct esk_executor *readers;
    uint64_t bytes_max;
    /* Called when an entry's load has succeeded or failed. It must empty both lists, and must not
     * call esk_tier_cache_find. */
    void (*wake)(struct esk_tier_cache_waiters *waiters);
    unsigned *operations; /* Counts the loads in progress. */
};

struct esk_tier_cache *esk_tier_cache_create(const struct esk_tier_cache_options *options);
/* Stops the cache's timer for good. The object store must already be closing. */
void esk_tier_cache_stop(struct esk_tier_cache *cache);
void esk_tier_cache_destroy(struct esk_tier_cache *cache); /* No load may be in progress. */

struct esk_tier_cache_lookup {
    struct esk_remote_location location;
    const struct esk_manifest *manifest;
    /* The offset to find. The lookup advances it past offsets that have no record, and past blocks
     * that since_ms excludes. */
    uint64_t offset;
    /* The lookup stops at this offset (exclusive); records at or after it are on local disk. */
    uint64_t end_offset;
    int64_t since_ms; /* If positive, blocks whose timestamps are all earlier are skipped. */
    /* Optional. An object whose records from log_start on all lie in these holes is skipped, as it
     * will be once the manifest has dropped it. */
    const struct esk_offset_set *holes;
    uint64_t log_start;
    /* The remaining members are results of the lookup. */
    /* Verified batches, borrowed from the cache. nullptr if `offset` reached end_offset. */
    struct esk_block *block;
    /* With ESK_ERR_AGAIN: the waiter lists of the entry that is loading. */
    struct esk_tier_cache_waiters *waiters;
};

/* Finds the block of batches that contains lookup->offset. Returns ESK_ERR_AGAIN while a cache
 * entry is loading. Returns ESK_ERR_COLD_STORAGE for a while after a failed load, or if too many
 * loads are queued. */
enum esk_err esk_tier_cache_find(struct esk_tier_cache *cache, struct esk_tier_cache_lookup *lookup,
                                 struct esk_error *error);
