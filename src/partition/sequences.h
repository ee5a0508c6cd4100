/* SPDX-License-Identifier: Apache-2.0 */
/* Deduplication by sequence numbers for idempotent producers. All functions run in the shard's
 * event loop.
 *
 * For each numeric producer id, a partition keeps a window: the offsets of the last
 * ESK_SEQUENCE_WINDOW sequences, and of all sequences of the last produce, so that a retry of any
 * size is recognized. A produce takes the producer lock (one for each producer and partition) and
 * is validated against applied and in-flight entries. It then submits its new records, or waits for
 * the originals of its duplicates, or unlocks without writing.
 *
 * A request for several partitions takes all locks of a shard at once, and visits the shards in
 * ascending order before it submits anything. So requests cannot deadlock or overtake each
 * other. */
#pragma once

#include "model/limits.h"
#include "observe/limits.h"
#include "partition/shard.h"

/* The maximum size of the trailer after a sequenced entry's batch
 * (docs/internals/format-journal.md). The batch's block needs this much spare capacity. */
#define ESK_SEQUENCE_TRAILER_BYTES 26

/* One record of a produce. */
struct esk_sequence {
    int64_t sequence; /* The record's sequence number, 0 or more. */
    uint32_t record;  /* The caller's index of the record. */
    /* The remaining members are outputs of esk_sequences_validate. */
    bool duplicate;
    bool here; /* The record, or its original, is in this produce's own batch. */
    /* Relative to the batch's base offset if `here` is set; otherwise the original's offset. */
    uint64_t offset;
};

enum esk_sequence_verdict {
    ESK_SEQUENCE_FITS,
    /* The item at index `failed` has a higher sequence than `expected`, the next sequence. */
    ESK_SEQUENCE_GAP,
    /* The item at index `failed` is older than the producer's window; `expected` is the next
     * sequence. */
    ESK_SEQUENCE_TOO_LOW,
    ESK_SEQUENCE_FULL, /* Retry later: there is no memory for the window, or leadership moved. */
};

/* The records of one produce for one partition. The caller owns the struct and keeps it until the
 * submit's `done`. */
struct esk_sequences {
    uint64_t producer_id;
    struct esk_sequence *items;
    uint32_t count;
    /* Called in the shard's loop after esk_sequences_lock returned false. With ESK_OK the lock is
     * held. With ESK_ERR_NOT_FOUND (the partition was deleted), ESK_ERR_NOT_LEADER or
     * ESK_ERR_NO_QUORUM it is not. */
    void (*taken)(struct esk_sequences *sequences, enum esk_err err);
    /* Outputs of esk_sequences_validate. */
    /* The number of items that are not duplicates. Their sequences are first, first + 1, and so
     * on. */
    uint32_t new_count;
    uint64_t first;
    uint64_t low; /* The lowest sequence of all items. */
    uint32_t failed;
    uint64_t expected;
    /* The remaining members are internal. */
    /* How often the replica had stopped leading when the lock was requested. */
    uint32_t resignations;
    uint64_t awaited; /* The sequence after the last duplicate whose original is in flight. */
    struct esk_partition *partition;
    struct eski_producer *producer;
    struct esk_link link;
    struct esk_mail mail;
    enum esk_err err;
};

/* Takes the producer lock. Returns false if the result is delivered later, through `taken`. */
bool esk_sequences_lock(struct esk_partition *partition, struct esk_sequences *sequences);
/* Returns whether the partition was deleted while the lock was held. The caller may then only
 * unlock. */
bool esk_sequences_are_void(const struct esk_sequences *sequences);
/* Validates the sequences without changing the producer's window. The lock must be held. */
enum esk_sequence_verdict esk_sequences_validate(struct esk_sequences *sequences);
/* Instead of a validation, removes the items whose sequences are not in the producer's window. The
 * others become duplicates, and get their offsets. The lock must be held. */
void esk_sequences_keep_known(struct esk_sequences *sequences);
/* Releases the lock without writing. After a successful validation, esk_partition_submit of an
 * ESK_ENTRY_PRODUCER whose batch has the new_count new records releases it instead. */
void esk_sequences_unlock(struct esk_sequences *sequences);
/* Calls submit->done once the originals of all duplicates are applied. The lock must be held, and
 * may be released meanwhile. The errors are those of a submit. */
void esk_sequences_await(struct esk_sequences *sequences, struct esk_submit *submit);

/* --- Listing and forgetting a shard's named (HTTP and ES01) producers --- */

struct esk_producer_view {
    uint64_t group_id;
    uint64_t last_sequence;
};
/* Fills `views` with at most `most` of the producer's partitions in this shard, skipping the first
 * `from`. Returns the number of views. */
size_t esk_log_shard_producer_views(const struct esk_log_shard *shard, uint64_t producer_id,
                                    size_t from, struct esk_producer_view *views, size_t most);
/* Drops the producer's windows in up to *budget partitions, and reduces *budget accordingly.
 * Returns false if more remain. A window with entries in flight is dropped when they complete. */
bool esk_log_shard_forget_producer(struct esk_log_shard *shard, uint64_t producer_id,
                                   size_t *budget);
/* Drops the producers for which `keeps` returns false. The work is not bounded, so this function is
 * for use before the shard starts. */
void esk_log_shard_forget_unknown_producers(struct esk_log_shard *shard,
                                            bool (*keeps)(void *context, uint64_t producer_id),
                                            void *context);

/* --- Kafka's producers, which have an id but no name; see esk_submit.is_idempotent --- */

struct esk_producer_state_view {
    uint64_t producer_id;
    uint64_t group_id;
    uint64_t owner;
    int64_t used_ms;            /* The time of the last use, by the partition's clock. */
    int64_t timestamp_ms;       /* The largest timestamp in the producer's last batch. */
    int64_t transaction_offset; /* The first offset of the open transaction; -1 if none. */
    uint64_t ended_serial; /* The serial of the producer's last ended transaction; 0 if unknown. */
    int32_t last_sequence;
    int16_t epoch;
};
/* Appends to `views` an esk_producer_state_view for up to `most` producers, the most recently used
 * first. */
void esk_partition_producer_states(const struct esk_partition *partition, size_t most,
                                   struct esk_buffer *views);
void esk_log_shard_producer_states(const struct esk_log_shard *shard, size_t most,
                                   struct esk_buffer *views);
/* Returns the memory of the Kafka producer states that the shard must keep, and its limit. */
struct esk_limit_usage esk_log_shard_producer_state_usage(struct esk_log_shard *shard);
/* Returns the usage of the limit producer_memory. */
struct esk_limit_usage esk_log_shard_producer_usage(const struct esk_log_shard *shard);
