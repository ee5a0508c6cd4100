/* SPDX-License-Identifier: Apache-2.0 */
/* A partition's producers. A window maps a named producer's most recent sequences in one partition
 * to their offsets. Functions run in the shard's event loop or, before the start, in the recovery
 * thread. */
#pragma once

#include "base/bytes.h"
#include "base/map.h"
#include "base/min_max.h"
#include "model/offset_set.h"
#include "observe/metrics.h"
#include "partition/producers/transactions.h"
#include "partition/sequences.h"

struct eski_key_window;
struct eski_producers;

/* The lists of a shard's Kafka producer states (state_memory.c). */
enum eski_state_list {
    ESKI_STATES_RECENT,
    ESKI_STATES_IN_TRANSACTION, /* Not recent, but the producer has an open transaction. */
    ESKI_STATES_IDLE,           /* Only these may be evicted. */
    ESKI_STATE_LISTS,
};

/* All windows of a shard, indexed by producer id. */
struct eski_producer_index {
    struct esk_u64_map rings;
    uint64_t bytes;
    uint64_t bytes_max; /* 0 for no limit. */
    /* Aborted transactions are not part of `bytes`. They last as long as their records, so refusing
     * producers would free nothing. */
    uint64_t aborted_bytes;
    struct esk_counter *counter; /* Publishes the sum of `bytes` and aborted_bytes. */
    /* Kafka producers' states (producer_state.h), the least recently used first. */
    struct esk_link states[ESKI_STATE_LISTS];
    size_t state_count;
    size_t used_state_count;    /* The states that are not idle. */
    struct esk_u64_map clients; /* Counts those states for each user or client id. */
    /* The idempotency keys of the shard's partitions (key_window.h). */
    struct esk_link key_windows;
    struct esk_u64_map key_owners;
    uint64_t key_bytes;              /* Their part of `bytes`. */
    struct esk_counter *key_counter; /* Publishes key_bytes; may be nullptr. */
    uint64_t key_salt;
    /* Returns the partition's clock. If nullptr, no state becomes idle. */
    int64_t (*time_ms)(const struct eski_producers *producers);
};

/* The producer state of one partition, with the other state that is stored in the same snapshot. */
struct eski_producers {
    struct eski_producer_index *index;
    uint64_t group_id;
    struct esk_u64_map by_id;
    struct esk_link list;
    struct esk_u64_map states_by_id;
    struct esk_link states; /* The least recently used state comes first. */
    struct esk_link *state_cursor;
    struct eski_mirrored *copy;   /* nullptr unless the partition is or was mirrored (copy.h). */
    struct eski_key_window *keys; /* nullptr while the partition has no idempotency keys. */
    struct eski_transactions transactions;
    uint64_t aborted_bytes; /* The memory of the aborted transactions, as counted in `index`. */
    /* The first offset from a writer that distinguishes null from empty values; UINT64_MAX if none.
     * At and above this offset, an empty value is not a tombstone. */
    uint64_t empty_stays_from;
    struct esk_manifest *manifest; /* The manifest of tiered storage, or nullptr. */
    struct esk_offset_set holes;   /* See partition/holes.h. */
    /* The next window to encode for the snapshot in progress; nullptr if none. */
    struct esk_link *cursor;
    uint64_t applied_index; /* The Raft index of the last applied entry that changed this state. */
    uint32_t resignations;  /* How often this replica has stopped leading. */
    bool changed;           /* The state has changed since the last snapshot. */
};

/* Consecutive sequences at consecutive offsets. A run extends to the start of the next run. */
struct eski_sequence_run {
    uint64_t sequence;
    uint64_t offset;
};

/* The window of one named producer in one partition. Sequences below applied_next are applied.
 * Those in [applied_next, next) are in flight, in submit order, and will be applied unless the
 * leader resigns or the partition is deleted. */
struct eski_producer {
    struct eski_producers *owner;
    uint64_t id;
    struct esk_link link;    /* The link in the partition's list. */
    struct esk_link sibling; /* The link in the shard's list of windows with this producer id. */
    struct esk_sequences *holder; /* The produce that holds the producer lock, or nullptr. */
    struct esk_link queue;        /* The produces that wait for the lock. */
    bool known;                   /* At least one sequence was accepted. */
    bool applied;                 /* At least one sequence was applied. */
    bool forgotten;               /* The window is freed as soon as nothing uses it. */
    uint64_t next;                /* The next expected sequence; at most 2^63. */
    uint64_t low;                 /* The lowest sequence of the last produce. */
    /* The values of `next` and `low` when only applied entries are counted. */
    uint64_t applied_next;
    uint64_t applied_low;
    uint64_t applied_index;         /* The index of the producer's last applied entry. */
    struct eski_sequence_run *runs; /* In ascending order, starting at runs[head]. */
    uint32_t head, count, capacity;
};

static inline void eski_producer_bytes_count(struct eski_producer_index *index, uint64_t more,
                                             uint64_t less) {
    index->bytes = index->bytes + more - less;
    esk_counter_set(index->counter, index->bytes + index->aborted_bytes);
}

/* Records that the entry at `index` changed state that the next snapshot must contain. */
static inline void eski_producers_mark_changed(struct eski_producers *producers, uint64_t index) {
    producers->applied_index = ESK_MAX(index, producers->applied_index);
    producers->changed = true;
}

/* Returns whether the leader has resigned since the produce requested the lock, which makes any
 * validation invalid. The lock must be held. */
static inline bool eski_sequences_are_stale(const struct esk_sequences *sequences) {
    return sequences->resignations != sequences->producer->owner->resignations;
}

/* --- windows.c: the windows in memory --- */

void eski_producer_index_init(struct eski_producer_index *index, uint64_t bytes_max,
                              struct esk_counter *counter);
void eski_producer_index_fini(struct eski_producer_index *index);
bool eski_producer_index_has_room(const struct eski_producer_index *index);

void eski_producers_init(struct eski_producers *producers, struct eski_producer_index *index,
                         uint64_t group_id);
void eski_producers_fini(struct eski_producers *producers);
/* Updates the shard's aborted_bytes after the aborted transactions have changed. */
void eski_producers_count_aborted(struct eski_producers *producers);
/* Drops the aborted transactions that end below `offset`. Their records must already be unreachable
 * for new reads. */
void eski_producers_trim_aborted(struct eski_producers *producers, uint64_t offset);
/* Discards all in-flight state. Visits every producer of the partition. */
void eski_producers_discard(struct eski_producers *producers);
/* Frees up to `most` producers. Returns false if more remain. */
bool eski_producers_reap(struct eski_producers *producers, size_t most);
struct eski_producer *eski_producer_find(const struct eski_producers *producers, uint64_t id);
struct eski_producer *eski_producer_obtain(struct eski_producers *producers, uint64_t id);
/* Frees the window if it is empty or forgotten, and has no lock holder, waiter or in-flight
 * entry. */
void eski_producer_release(struct eski_producer *producer);
/* Records that `count` sequences from `first` on are at consecutive offsets from `offset` on. */
void eski_producer_accept(struct eski_producer *producer, uint64_t first, uint64_t count,
                          uint64_t offset);
/* Returns the first sequence in the window of a producer whose last produce covered [low, end). */
uint64_t eski_window_begin(uint64_t low, uint64_t end);
/* Sets *offset to the offset of a sequence. Returns false if the sequence is not in the window. */
bool eski_producer_offset(const struct eski_producer *producer, uint64_t sequence,
                          uint64_t *offset);

/* A sequenced batch whose entry is committed. */
struct eski_sequenced {
    struct esk_slice payload; /* The entry's payload: the batch and its trailer. */
    size_t batch_bytes;
    uint64_t index; /* The entry's Raft index. */
    uint64_t base_offset;
    uint32_t record_count;
    /* On input, set only if the entry was submitted on this replica. On output, always set. */
    struct eski_producer *producer;
};
/* Applies the batch to its producer's window. Resets the window if the leader had done so. The
 * caller releases the producer. */
enum esk_err eski_producer_apply(struct eski_producers *producers, struct eski_sequenced *batch,
                                 struct esk_error *error);
/* Returns whether the state includes no entry after applied_index. */
bool eski_producers_covered(const struct eski_producers *producers, uint64_t applied_index);

/* These implement esk_log_shard_producer_views and the related functions of partition/sequences.h.
 */
size_t eski_producer_views(const struct eski_producer_index *index, uint64_t producer_id,
                           size_t from, struct esk_producer_view *views, size_t most);
bool eski_producer_forget(struct eski_producer_index *index, uint64_t producer_id, size_t *budget);
void eski_producers_forget_unknown(struct eski_producer_index *index,
                                   bool (*keeps)(void *context, uint64_t producer_id),
                                   void *context);

/* --- lost_records.c --- */

/* Forgets the sequences, batches, idempotency keys and open transactions of the offsets
 * [first, end). These must be the log's beginning, or reach to UINT64_MAX. Returns whether the
 * state has changed. */
bool eski_producers_forget_lost(struct eski_producers *producers, uint64_t first, uint64_t end);

/* --- format.c: encoding trailers and snapshots --- */

struct eski_sequence_trailer {
    uint64_t producer_id;
    uint64_t first; /* The first sequence; first + count - 1 is at most 2^63 - 1. */
    /* The lowest sequence of the produce, including duplicates that are not in the batch. */
    uint64_t low;
};
/* Writes the trailer after the block's `size` bytes. Returns the trailer's size. */
size_t eski_sequence_trailer_write(struct esk_block *block,
                                   const struct eski_sequence_trailer *trailer,
                                   uint32_t record_count);
/* Parses the trailer of an ESK_ENTRY_PRODUCER payload whose batch has batch_bytes bytes and
 * record_count records. */
enum esk_err eski_sequence_trailer_read(struct esk_slice payload, size_t batch_bytes,
                                        uint32_t record_count,
                                        struct eski_sequence_trailer *trailer,
                                        struct esk_error *error);
void eski_window_encode(struct esk_buffer *buffer, const struct eski_producer *producer);
/* Begins a snapshot in `buffer`, which eski_producers_encode continues. */
void eski_producers_begin_snapshot(struct eski_producers *producers, struct esk_buffer *buffer);
/* Continues the snapshot from producers->cursor until `buffer` holds about `size` bytes. Returns
 * false if more remains. */
bool eski_producers_encode(struct eski_producers *producers, struct esk_buffer *buffer,
                           size_t size);
/* Loads a snapshot's payload into a partition without producers. */
enum esk_err eski_producers_decode(struct eski_producers *producers, struct esk_slice payload,
                                   struct esk_error *error);
