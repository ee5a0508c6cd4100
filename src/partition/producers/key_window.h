/* SPDX-License-Identifier: Apache-2.0 */
/* The idempotency keys that a partition remembers (partition/idempotency.h). A partition without
 * keys has no window. Functions run in the shard's event loop or, before the start, in the recovery
 * thread.
 *
 * Keys are numbered in the order of their offsets, and leave in that order. The numbers
 * [first, applied_end) are applied, and [applied_end, end) are in flight on the leader. */
#pragma once

#include "partition/idempotency.h"
#include "partition/producers/windows.h"

#define ESKI_KEYS_KIND 85 /* The kind of a snapshot's parts with keys. */
#define ESKI_KEY_CHUNK 32 /* The keys in one allocation. */
#define ESKI_KEYS_PREFETCHED 32
/* The usual size of a key in a snapshot. */
#define ESKI_KEY_SNAPSHOT_BYTES 20

/* One owner's use of a shard's memory. It exists while the owner has keys there. */
struct eski_key_owner {
    uint64_t id;
    uint64_t key_count;
};

struct eski_key {
    struct esk_idempotency_hash hash;
    uint64_t offset;
    struct eski_key_owner *owner;
    /* When the leader wrote the record, by its partition clock, rounded up. It wraps around. */
    uint32_t time_s;
    uint32_t distance; /* Back to the previous key in the same bucket; 0 if there is none. */
};

/* The numbers of the keys that a snapshot in progress still lacks, and the index that it covers. */
struct eski_key_cursor {
    uint64_t next, end, index;
};

struct eski_key_window {
    struct eski_producers *producers;
    struct esk_link link; /* In the shard's key_windows. */
    uint64_t first, applied_end, end;
    uint64_t index; /* The Raft index of the last applied entry with keys. */
    struct eski_key_cursor cursor;
    struct eski_key **chunks; /* A ring, whose size is a power of two. */
    uint32_t chunk_capacity;
    uint32_t *buckets; /* The low bits of the number of each bucket's newest key. */
    unsigned bucket_bits;
};

static inline struct eski_key *eski_key_at(const struct eski_key_window *window, uint64_t number) {
    return &window->chunks[number / ESKI_KEY_CHUNK & (window->chunk_capacity - 1)]
                          [number % ESKI_KEY_CHUNK];
}

static inline uint32_t eski_key_time_s(int64_t time_ms) {
    return (uint32_t)(((uint64_t)time_ms + 999) / 1000);
}

/* --- key_window.c: the keys in memory --- */

/* Returns the owner's newest key with this hash, or nullptr. Applied keys from expired_s or before
 * count as forgotten. */
const struct eski_key *eski_keys_find(const struct eski_producers *producers, uint64_t owner,
                                      const struct esk_idempotency_hash *hash, uint32_t expired_s);
/* Lets the processor load what the searches for these records will read, so that their cache misses
 * overlap. Give it up to ESKI_KEYS_PREFETCHED records. */
void eski_keys_prefetch(const struct eski_producers *producers, uint64_t owner,
                        const struct esk_keyed_record *items, uint32_t count);
/* Adds a key as in flight. Its offset must be above those of the other keys. */
void eski_keys_add(struct eski_producers *producers, uint64_t owner,
                   const struct esk_idempotency_hash *hash, uint64_t offset, uint32_t time_s);
/* Forgets the keys in flight. */
void eski_keys_discard(struct eski_producers *producers);
/* Forgets up to `most` applied keys from expired_s or before, and returns their number. */
size_t eski_keys_expire(struct eski_producers *producers, uint32_t expired_s, size_t most);
/* Does the keys' part of eski_producers_forget_lost. No key may be in flight. */
bool eski_keys_forget_lost(struct eski_producers *producers, uint64_t first, uint64_t end);
void eski_keys_clear(struct eski_producers *producers);
/* Returns whether the owner may add `count` keys to the partition. */
bool eski_keys_have_room(const struct eski_producers *producers, uint64_t owner, uint32_t count);

static inline uint64_t eski_keys_count(const struct eski_producers *producers) {
    return producers->keys != nullptr ? producers->keys->end - producers->keys->first : 0;
}

/* --- key_window_format.c: trailers and snapshots --- */

/* Writes the trailer of an ESK_ENTRY_KEYED_BATCH after the block's `size` bytes, and adds its keys
 * as in flight. Returns the trailer's size. */
size_t eski_keys_submit(struct eski_producers *producers, const struct esk_submit *submit,
                        uint64_t base_offset, int64_t time_ms);
/* Applies the keys in the trailer of a committed ESK_ENTRY_KEYED_BATCH. Returns ESK_ERR_CORRUPT or
 * ESK_ERR_VERSION, and then changes nothing. */
enum esk_err eski_keys_apply(struct eski_producers *producers, const struct eski_sequenced *batch,
                             struct esk_error *error);
/* Begin and continue a snapshot of the applied keys, like eski_producers_encode. */
void eski_keys_begin_snapshot(struct eski_producers *producers);
bool eski_keys_encode(struct eski_producers *producers, struct esk_buffer *buffer, size_t size);
enum esk_err eski_keys_decode(struct eski_producers *producers, struct esk_slice part,
                              struct esk_error *error);
