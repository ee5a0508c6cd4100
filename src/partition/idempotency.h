/* SPDX-License-Identifier: Apache-2.0 */
/* Deduplication by idempotency keys. A partition remembers each owner's keys for the topic's
 * idempotency_window_ms, and learns them from the entries of their records.
 *
 * The leader looks a batch's keys up at the moment at which it would assign the batch's offsets, so
 * no lock is needed. If it knows any of them, it writes nothing, marks those records as duplicates,
 * and completes the submit with ESK_OK once their originals are applied. The caller then submits
 * the other records in a new batch. If the keys do not fit into memory, the submit fails with
 * ESK_ERR_LIMIT. */
#pragma once

#include "model/idempotency.h"

/* The most keys in one batch. Looking them up blocks the loop for about 10 ms. */
#define ESK_BATCH_KEYS_MAX 100000
#define ESK_KEY_TRAILER_HEAD_BYTES 17
#define ESK_KEY_TRAILER_KEY_BYTES 20

/* These values are sent between nodes. */
enum esk_keyed_state : uint8_t {
    ESK_KEYED_WITHOUT_KEY,
    ESK_KEYED_NEW,
    ESK_KEYED_REPEATED,  /* An earlier record of the same request has the key. */
    ESK_KEYED_DUPLICATE, /* The partition has the key already. */
};

struct esk_keyed_record {
    struct esk_idempotency_hash hash;
    uint64_t offset;   /* Output for a duplicate: the offset of its original. */
    uint32_t record;   /* The record's index in the request. */
    uint32_t original; /* For ESK_KEYED_REPEATED, the earlier record's index in `items`. */
    enum esk_keyed_state state;
};

static inline bool esk_keyed_record_is_in_batch(const struct esk_keyed_record *item) {
    return item->state <= ESK_KEYED_NEW;
}

/* The records of one request for one partition. The caller keeps the struct until the submit's
 * `done`. The submit's block has the records that are in the batch, in this order. */
struct esk_keyed_records {
    struct esk_keyed_record *items;
    uint32_t count;
    uint32_t new_count; /* The items in the state ESK_KEYED_NEW at the time of the submit. */
    /* Outputs: */
    bool has_duplicates; /* Nothing was written. */
    /* The first duplicate whose key or value differs from its original's, or nullptr. */
    const struct esk_keyed_record *conflict;
};

/* Returns the spare capacity that the block of a batch with this many keys needs. */
static inline uint32_t esk_key_trailer_bytes(uint32_t key_count) {
    return ESK_KEY_TRAILER_HEAD_BYTES + key_count * ESK_KEY_TRAILER_KEY_BYTES;
}

struct esk_partition;
/* Returns whether the partition remembers the owner's key, also from an entry in flight. Runs in
 * the partition's loop. */
bool esk_partition_has_key(const struct esk_partition *partition, uint64_t owner,
                           const struct esk_idempotency_hash *hash);
