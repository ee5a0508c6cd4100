/* SPDX-License-Identifier: Apache-2.0 */
/* The cache's internals. cache.c stores and evicts entries, cache_lookup.c selects them, and
 * cache_entry.c loads them. */
#pragma once

#include "base/map.h"
#include "tier/cache.h"

enum eski_cache_entry_kind { ESKI_CACHE_PAGE, ESKI_CACHE_INDEX, ESKI_CACHE_RANGE };
enum eski_cache_entry_state {
    ESKI_CACHE_QUEUED,
    ESKI_CACHE_LOADING,
    ESKI_CACHE_READY,
    ESKI_CACHE_FAILED
};

struct eski_cache_entry {
    enum eski_cache_entry_kind kind;
    struct esk_remote_location location;
    struct esk_manifest_item item;
    /* The entry serves offsets from base_offset up to, but excluding, end_offset. */
    uint64_t base_offset, end_offset;
    uint64_t position; /* For a byte range of an object: the byte position at which it starts. */
    uint64_t bytes;
    /* A byte range's intended size, before it was shortened to end with the object. */
    uint64_t planned_bytes;
    /* The batches were written by an earlier cluster and restored, so they are served with leader
     * epoch 0. */
    bool is_restored;
    /* A block may span two ranges (see cache_lookup.c), and the second range serves it. This is the
     * number of bytes of this range's first block that are in the previous range. The block is
     * verified once the two parts are joined. */
    uint32_t lacking_bytes;
    uint32_t overhang_bytes; /* The bytes that this range loads of the next range's first block. */
    /* The worker owns the members from here to `error` during the load. */
    /* The overhang_bytes that were loaded; nullptr if there are none or the load was incomplete. */
    struct esk_block *overhang;
    struct esk_manifest_items objects; /* For a manifest page: the objects that it lists. */
    struct esk_buffer index;           /* An object's whole index, or a range's part of it. */
    struct esk_block **blocks;         /* A range's blocks, one for each index entry. */
    struct esk_error *error;           /* nullptr unless the load failed. */
    /* The loop owns the remaining members. */
    struct esk_tier_cache *cache;
    enum eski_cache_entry_state state;
    /* The first block's lacking_bytes, once the previous range has supplied them. */
    struct esk_block *front;
    bool is_ahead; /* The entry was prefetched. */
    /* Depends on the state: when a queued entry without waiters is dropped, when a loaded entry may
     * be evicted, or when a failed entry may be reloaded. */
    uint64_t until_ns;
    struct eski_cache_entry *sibling; /* The next entry for the same manifest item. */
    struct esk_link link;             /* The link in its pool's `queue` or `held`. */
    struct esk_tier_cache_waiters waiters;
    struct esk_mail mail;
};

/* A memory budget. Byte ranges of objects use one pool, and manifest pages and object indexes
 * another, so that neither kind starves the other. */
struct eski_cache_pool {
    struct esk_link queue;
    struct esk_link held; /* Loaded entries, least recently used first. */
    uint64_t bytes, bytes_max;
    size_t count; /* The entries that are loading or held; `bytes` is their size. */
};

struct esk_tier_cache {
    struct esk_tier_cache_options options;
    struct esk_u64_map by_id;
    struct eski_cache_pool lists, ranges;
    size_t loading, queued;
    struct esk_timer timer; /* The timer and the mail both start queued loads. */
    struct esk_mail mail;
    bool is_posted;
};

/* --- cache.c --- */

/* Returns the entry of this kind that covers `offset` and marks it as used, or returns nullptr. */
struct eski_cache_entry *eski_cache_get(struct esk_tier_cache *cache,
                                        const struct esk_manifest_item *item,
                                        enum eski_cache_entry_kind kind, uint64_t offset);
/* Takes ownership of a new entry and queues its load. Destroys it and returns nullptr if the queue
 * is full, or if it is a prefetch and its pool's queue is not empty. */
struct eski_cache_entry *eski_cache_add(struct esk_tier_cache *cache,
                                        struct eski_cache_entry *entry);
/* Returns the number of ranges that are not fully read, plus the entries that are queued or
 * loading. */
size_t eski_cache_count_unread(const struct esk_tier_cache *cache);
/* Makes an entry evictable at once. Otherwise a loaded entry cannot be evicted for
 * esk_tier_tick_ns, normally one second. */
void eski_cache_unpin(struct eski_cache_entry *entry);

/* --- cache_entry.c --- */

/* Runs on a worker, and blocks on the object store. */
void eski_cache_entry_load(struct eski_cache_entry *entry);
/* Completes a range's first block with the bytes from the previous range, and verifies it. On
 * failure returns false, and the range no longer covers that block. */
bool eski_range_join(struct eski_cache_entry *range);
void eski_cache_entry_destroy(struct eski_cache_entry *entry);
