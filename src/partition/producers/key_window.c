/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps a partition's idempotency keys in a queue with a chained hash table. A chain leads from the
 * newest key to older ones and ends where it leaves the queue, so forgetting the oldest key does
 * not touch the table.
 *
 * The keys share the shard's memory for producers. Only the leader refuses keys, so a follower's
 * shard may exceed the limit by what the other nodes have admitted. */
#include "partition/producers/key_window.h"

#include <stdlib.h>

/* The memory counted for a key with two buckets, for an owner with its slot in the map, and for a
 * window with its partly used chunks. */
#define KEY_BYTES (sizeof(struct eski_key) + 2 * sizeof(uint32_t))
#define OWNER_BYTES 80
#define WINDOW_BYTES 2048
/* An owner gets no further keys once it would hold this many times the free room. The owner that
 * holds the most is therefore refused first, and one owner alone leaves a tenth to the others. */
#define HELD_PER_FREE 9
/* A partition's keys must fit into one snapshot file. */
#define WINDOW_KEYS_MAX (16u << 20)
#define BUCKET_BITS_MIN 4
#define CHUNKS_MIN 4

static uint32_t *bucket_of(const struct eski_key_window *window, uint64_t owner,
                           const struct esk_idempotency_hash *hash) {
    uint64_t salt = window->producers->index->key_salt + owner * UINT64_C(0x9e3779b97f4a7c15);
    return &window->buckets[esk_idempotency_bucket(hash, salt, window->bucket_bits)];
}

/* Returns how far a bucket's newest key lies before the number `end`, or 0 if it has left the
 * queue. After 2^32 keys, a stale bucket can name another bucket's key, which only costs time. */
static uint32_t distance_to(const struct eski_key_window *window, uint32_t bucket, uint64_t end) {
    uint32_t distance = (uint32_t)end - bucket;
    return distance <= end - window->first ? distance : 0;
}

static void link_key(struct eski_key_window *window, uint64_t number) {
    struct eski_key *key = eski_key_at(window, number);
    uint32_t *bucket = bucket_of(window, key->owner->id, &key->hash);
    key->distance = distance_to(window, *bucket, number);
    *bucket = (uint32_t)number;
}

static void rebuild_buckets(struct eski_key_window *window) {
    unsigned bits = BUCKET_BITS_MIN;
    while ((window->end - window->first) >> bits > 0) {
        bits++;
    }
    free(window->buckets);
    window->buckets = esk_alloc(sizeof(*window->buckets) << bits);
    window->bucket_bits = bits;
    for (size_t i = 0; i < (size_t)1 << bits; i++) {
        window->buckets[i] = (uint32_t)(window->first - 1);
    }
    for (uint64_t number = window->first; number < window->end; number++) {
        if (number + ESKI_KEYS_PREFETCHED < window->end) {
            const struct eski_key *later = eski_key_at(window, number + ESKI_KEYS_PREFETCHED);
            __builtin_prefetch(bucket_of(window, later->owner->id, &later->hash));
        }
        link_key(window, number);
    }
}

static void count_bytes(struct eski_producer_index *index, uint64_t more, uint64_t less) {
    index->key_bytes = index->key_bytes + more - less;
    if (index->key_counter != nullptr) {
        esk_counter_set(index->key_counter, index->key_bytes);
    }
    eski_producer_bytes_count(index, more, less);
}

/* --- Finding and adding keys --- */

static bool has_expired(const struct eski_key_window *window, uint64_t number, uint32_t expired_s) {
    return number < window->applied_end &&
           expired_s - eski_key_at(window, number)->time_s <= INT32_MAX;
}

const struct eski_key *eski_keys_find(const struct eski_producers *producers, uint64_t owner,
                                      const struct esk_idempotency_hash *hash, uint32_t expired_s) {
    const struct eski_key_window *window = producers->keys;
    if (window == nullptr) {
        return nullptr;
    }
    uint64_t number = window->end;
    uint32_t distance = distance_to(window, *bucket_of(window, owner, hash), number);
    while (distance > 0 && distance <= number - window->first) {
        number -= distance;
        const struct eski_key *key = eski_key_at(window, number);
        if (esk_idempotency_keys_equal(&key->hash, hash) && key->owner->id == owner) {
            return has_expired(window, number, expired_s) ? nullptr : key;
        }
        distance = key->distance;
    }
    return nullptr;
}

/* Follows all chains together, one key at a time. */
void eski_keys_prefetch(const struct eski_producers *producers, uint64_t owner,
                        const struct esk_keyed_record *items, uint32_t count) {
    const struct eski_key_window *window = producers->keys;
    const uint32_t *buckets[ESKI_KEYS_PREFETCHED];
    uint64_t numbers[ESKI_KEYS_PREFETCHED];
    if (window == nullptr) {
        return;
    }
    for (uint32_t i = 0; i < count; i++) {
        buckets[i] = bucket_of(window, owner, &items[i].hash);
        __builtin_prefetch(buckets[i]);
        numbers[i] = window->end;
    }
    for (uint32_t left = count; left > 0; count = left) {
        left = 0;
        for (uint32_t i = 0; i < count; i++) {
            const uint64_t number = numbers[i];
            uint32_t distance = number == window->end ? distance_to(window, *buckets[i], number)
                                                      : eski_key_at(window, number)->distance;
            if (distance > 0 && distance <= number - window->first) {
                numbers[left++] = number - distance;
                __builtin_prefetch(&eski_key_at(window, number - distance)->hash);
                __builtin_prefetch(&eski_key_at(window, number - distance)->distance);
            }
        }
    }
}

static struct eski_key_window *obtain_window(struct eski_producers *producers) {
    if (producers->keys == nullptr) {
        struct eski_key_window *window = producers->keys = esk_alloc_zeroed(1, sizeof(*window));
        window->producers = producers;
        window->chunk_capacity = CHUNKS_MIN;
        window->chunks = esk_alloc_zeroed(CHUNKS_MIN, sizeof(struct eski_key *));
        rebuild_buckets(window);
        esk_list_append(&producers->index->key_windows, &window->link);
        count_bytes(producers->index, WINDOW_BYTES, 0);
    }
    return producers->keys;
}

static struct eski_key_owner *obtain_owner(const struct eski_key_window *window, uint64_t id) {
    struct eski_producer_index *index = window->producers->index;
    struct eski_key_owner *owner =
        window->first < window->end ? eski_key_at(window, window->end - 1)->owner : nullptr;
    if (owner == nullptr || owner->id != id) {
        owner = esk_u64_map_get(&index->key_owners, id);
    }
    if (owner == nullptr) {
        owner = esk_alloc_zeroed(1, sizeof(*owner));
        owner->id = id;
        esk_u64_map_put(&index->key_owners, id, owner);
        count_bytes(index, OWNER_BYTES, 0);
    }
    return owner;
}

static struct eski_key **chunk_of(const struct eski_key_window *window, uint64_t number) {
    return &window->chunks[number / ESKI_KEY_CHUNK & (window->chunk_capacity - 1)];
}

/* Allocates the chunk that begins with the number `end`. */
static void add_chunk(struct eski_key_window *window) {
    const uint64_t first = window->first / ESKI_KEY_CHUNK, last = window->end / ESKI_KEY_CHUNK;
    if (last - first == window->chunk_capacity) {
        uint32_t capacity = 2 * window->chunk_capacity;
        struct eski_key **chunks = esk_alloc_zeroed(capacity, sizeof(struct eski_key *));
        for (uint64_t i = first; i < last; i++) {
            chunks[i & (capacity - 1)] = *chunk_of(window, i * ESKI_KEY_CHUNK);
        }
        free((void *)window->chunks);
        window->chunks = chunks;
        window->chunk_capacity = capacity;
    }
    *chunk_of(window, window->end) = esk_alloc(ESKI_KEY_CHUNK * sizeof(struct eski_key));
}

void eski_keys_add(struct eski_producers *producers, uint64_t owner,
                   const struct esk_idempotency_hash *hash, uint64_t offset, uint32_t time_s) {
    struct eski_key_window *window = obtain_window(producers);
    const struct eski_key key = {*hash, offset, obtain_owner(window, owner), .time_s = time_s};
    if (window->end % ESKI_KEY_CHUNK == 0) {
        add_chunk(window);
    }
    *eski_key_at(window, window->end) = key;
    link_key(window, window->end++);
    key.owner->key_count++;
    count_bytes(producers->index, KEY_BYTES, 0);
    if ((window->end - window->first) >> window->bucket_bits > 0) {
        rebuild_buckets(window);
    }
}

bool eski_keys_have_room(const struct eski_producers *producers, uint64_t owner, uint32_t count) {
    const struct eski_producer_index *index = producers->index;
    const struct eski_key_owner *known = esk_u64_map_get(&index->key_owners, owner);
    uint64_t held = ((known != nullptr ? known->key_count : 0) + count) * KEY_BYTES;
    uint64_t used = index->bytes + count * KEY_BYTES;
    return eski_keys_count(producers) + count <= WINDOW_KEYS_MAX &&
           (index->bytes_max == 0 ||
            (used < index->bytes_max && held / HELD_PER_FREE < index->bytes_max - used));
}

/* --- Forgetting keys --- */

static void release_key(const struct eski_key_window *window, uint64_t number) {
    struct eski_producer_index *index = window->producers->index;
    struct eski_key_owner *owner = eski_key_at(window, number)->owner;
    count_bytes(index, 0, KEY_BYTES);
    if (--owner->key_count == 0) {
        esk_u64_map_remove(&index->key_owners, owner->id);
        count_bytes(index, 0, OWNER_BYTES);
        free(owner);
    }
}

static void drop_first(struct eski_key_window *window) {
    release_key(window, window->first++);
    if (window->first % ESKI_KEY_CHUNK == 0) {
        free(*chunk_of(window, window->first - 1));
    }
}

static void drop_last(struct eski_key_window *window) {
    const uint64_t number = --window->end;
    const struct eski_key *key = eski_key_at(window, number);
    *bucket_of(window, key->owner->id, &key->hash) =
        (uint32_t)(key->distance > 0 ? number - key->distance : window->first - 1);
    release_key(window, number);
    if (number % ESKI_KEY_CHUNK == 0) {
        free(*chunk_of(window, number));
    }
}

/* Frees an empty window, and the buckets that a small one does not need. */
static void shrink(struct eski_key_window *window) {
    if (window->first < window->end) {
        if (window->bucket_bits > BUCKET_BITS_MIN &&
            (window->end - window->first) >> (window->bucket_bits - 2) == 0) {
            rebuild_buckets(window);
        }
        return;
    }
    if (window->end % ESKI_KEY_CHUNK != 0) {
        free(*chunk_of(window, window->end));
    }
    count_bytes(window->producers->index, 0, WINDOW_BYTES);
    window->producers->keys = nullptr;
    esk_list_remove(&window->link);
    free((void *)window->chunks);
    free(window->buckets);
    free(window);
}

void eski_keys_discard(struct eski_producers *producers) {
    struct eski_key_window *window = producers->keys;
    if (window != nullptr) {
        while (window->end > window->applied_end) {
            drop_last(window);
        }
        shrink(window);
    }
}

size_t eski_keys_expire(struct eski_producers *producers, uint32_t expired_s, size_t most) {
    struct eski_key_window *window = producers->keys;
    size_t count = 0;
    for (; window != nullptr && count < most && has_expired(window, window->first, expired_s);
         count++) {
        drop_first(window);
    }
    if (count > 0) {
        shrink(window);
    }
    return count;
}

struct later_key {
    struct eski_key key;
    uint64_t owner; /* The key's own pointer ends with the owner's last key. */
};

/* The queue changes only at its ends, so the keys after the lost ones leave it and return. */
static void drop_from(struct eski_producers *producers, uint64_t first, uint64_t end) {
    struct eski_key_window *window = producers->keys;
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer later = {};
    while (window->first < window->end && eski_key_at(window, window->end - 1)->offset >= first) {
        const struct eski_key *key = eski_key_at(window, window->end - 1);
        if (key->offset >= end) {
            esk_buffer_append(&later, &(struct later_key){*key, key->owner->id},
                              sizeof(struct later_key));
        }
        drop_last(window);
    }
    const struct later_key *keys = (const void *)later.data;
    for (size_t i = later.size / sizeof(*keys); i-- > 0;) {
        eski_keys_add(producers, keys[i].owner, &keys[i].key.hash, keys[i].key.offset,
                      keys[i].key.time_s);
    }
}

bool eski_keys_forget_lost(struct eski_producers *producers, uint64_t first, uint64_t end) {
    struct eski_key_window *window = producers->keys;
    const uint64_t count = eski_keys_count(producers);
    if (window == nullptr) {
        return false;
    }
    if (first > 0) {
        drop_from(producers, first, end);
    }
    while (first == 0 && window->first < window->end &&
           eski_key_at(window, window->first)->offset < end) {
        drop_first(window);
    }
    window->applied_end = window->end;
    shrink(window);
    return eski_keys_count(producers) < count;
}

void eski_keys_clear(struct eski_producers *producers) {
    struct eski_key_window *window = producers->keys;
    if (window != nullptr) {
        while (window->first < window->end) {
            drop_first(window);
        }
        shrink(window);
    }
}
