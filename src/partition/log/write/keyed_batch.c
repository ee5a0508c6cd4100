/* SPDX-License-Identifier: Apache-2.0 */
/* Checks the idempotency keys of a submit on the leader (partition/idempotency.h), and decides when
 * a replica forgets keys. Each replica does that by itself: only the leader's check can refuse a
 * record, so a replica that keeps a key longer does no harm. */
#include "partition/log/raft/raft.h"

#include "observe/limits.h"
#include "partition/producers/key_window.h"

/* The most keys that one step forgets, beyond those that it adds. They take about 1 ms. */
#define EXPIRED_PER_STEP 50000

/* Returns the latest time of a key that may be forgotten. A key has the time of the leader that
 * wrote it, and each replica's clock may differ from that leader's in either direction. */
static uint32_t expired_s(const struct esk_partition *partition) {
    int64_t kept_ms = partition->settings.idempotency_window_ms +
                      (partition->shard->options.peers != nullptr ? 2 * ESKI_CLOCK_SLACK_MS : 0);
    return (uint32_t)((esk_partition_time_ms(partition) - kept_ms) / 1000);
}

size_t eski_partition_expire_keys(struct esk_partition *partition, size_t most) {
    return partition->producers.keys != nullptr
               ? eski_keys_expire(&partition->producers, expired_s(partition), most)
               : 0;
}

void eski_shard_expire_keys(const struct esk_log_shard *shard, size_t needed) {
    const struct esk_link *windows = &shard->producers.key_windows;
    size_t left = needed + EXPIRED_PER_STEP;
    for (struct esk_link *link = windows->next; link != windows && left > 0;) {
        struct eski_producers *producers =
            ESK_CONTAINER(link, struct eski_key_window, link)->producers;
        link = link->next;
        left -= eski_partition_expire_keys(
            ESK_CONTAINER(producers, struct esk_partition, producers), left);
    }
}

bool esk_partition_has_key(const struct esk_partition *partition, uint64_t owner,
                           const struct esk_idempotency_hash *hash) {
    return eski_keys_find(&partition->producers, owner, hash, expired_s(partition)) != nullptr;
}

/* Marks the duplicates, and sets submit->base_offset to the highest offset of their originals. */
static void find_duplicates(struct esk_submit *submit) {
    const struct eski_producers *producers = &submit->partition->producers;
    struct esk_keyed_records *keyed = submit->keyed;
    const uint32_t expired = expired_s(submit->partition);
    keyed->has_duplicates = false;
    keyed->conflict = nullptr;
    submit->base_offset = 0;
    for (uint32_t i = 0; i < keyed->count; i++) {
        struct esk_keyed_record *item = &keyed->items[i];
        if (i % ESKI_KEYS_PREFETCHED == 0) {
            eski_keys_prefetch(producers, submit->owner, item,
                               ESK_MIN(keyed->count - i, ESKI_KEYS_PREFETCHED));
        }
        const struct eski_key *original =
            item->state == ESK_KEYED_NEW
                ? eski_keys_find(producers, submit->owner, &item->hash, expired)
                : nullptr;
        if (original != nullptr) {
            item->state = ESK_KEYED_DUPLICATE;
            item->offset = original->offset;
            submit->base_offset = ESK_MAX(submit->base_offset, original->offset);
            keyed->has_duplicates = true;
            if (keyed->conflict == nullptr && original->hash.contents != item->hash.contents) {
                keyed->conflict = item;
            }
        }
    }
}

bool eski_keyed_batch_check(struct esk_submit *submit) {
    const struct eski_producers *producers = &submit->partition->producers;
    const uint32_t count = submit->keyed->new_count;
    find_duplicates(submit);
    if (submit->keyed->has_duplicates) {
        return false;
    }
    if (eski_keys_have_room(producers, submit->owner, count)) {
        return true;
    }
    eski_shard_expire_keys(submit->partition->shard, 2 * (size_t)count);
    return eski_keys_have_room(producers, submit->owner, count);
}

void eski_keyed_batch_end(struct esk_submit *submit) {
    if (!submit->keyed->has_duplicates) {
        esk_limit_refuse(ESK_LIMIT_PRODUCER_MEMORY);
        /* A deposed leader would not know the originals that its successor has written. */
        esk_partition_refuse(submit->partition, submit, ESK_ERR_LIMIT);
        return;
    }
    esk_block_release(submit->block);
    submit->block = nullptr;
    eski_await_original(submit);
}

enum esk_err eski_keyed_batch_apply(struct esk_partition *partition, const struct eski_entry *entry,
                                    struct esk_error *error) {
    const struct eski_sequenced batch = {.payload = entry->entry.payload,
                                         .batch_bytes = entry->block->size,
                                         .index = entry->entry.index,
                                         .base_offset = entry->base_offset,
                                         .record_count = entry->record_count};
    enum esk_err err = eski_keys_apply(&partition->producers, &batch, error);
    (void)eski_partition_expire_keys(partition, (size_t)entry->record_count + EXPIRED_PER_STEP);
    return err;
}
