/* SPDX-License-Identifier: Apache-2.0 */
/* The state of Kafka's idempotent producers (KIP-98), which have an id but no name. Such a producer
 * numbers its records with 31-bit sequences within an epoch. It retries only whole batches, and
 * only its last five.
 *
 * Snapshots store the applied batches. While batches are in flight, a state has a second copy,
 * against which new batches are validated. Each entry records whether it continues the state or
 * resets it, so a replay builds the same state whether or not the shard had evicted it.
 *
 * Functions run in the shard's event loop or, before the start, in the recovery thread. */
#pragma once

#include "model/record_batch.h"
#include "observe/limits.h"
#include "partition/producers/windows.h"

/* The most batches that a Kafka client may have in flight. */
#define ESKI_PRODUCER_STATE_BATCHES 5
/* A state is never evicted within ten minutes of its last batch. That is twice librdkafka's default
 * delivery timeout, and five times that of the Java client. */
#define ESKI_PRODUCER_STATE_KEPT_MS 600000
#define ESKI_PRODUCER_STATE_KIND 2 /* The kind of a producer state's part in a snapshot. */

struct eski_last_batches {
    int16_t epoch;
    uint8_t count;
    struct eski_last_batch {
        int32_t first_sequence, last_sequence;
        uint64_t base_offset;
    } batches[ESKI_PRODUCER_STATE_BATCHES]; /* The newest batch comes first. */
};

struct eski_batches_in_flight {
    struct eski_last_batches submitted;
    uint32_t count; /* The number of unapplied entries. */
    uint64_t owner; /* The owner of the API key that sent the last one. */
};

struct eski_producer_state {
    struct eski_producers *producers;
    uint64_t id;
    struct esk_link in_partition, in_shard;
    struct eski_state_client *client; /* nullptr while the state is idle. */
    struct eski_last_batches applied;
    struct eski_batches_in_flight *in_flight; /* nullptr if all entries are applied. */
    /* These members describe the producer's last applied entry. */
    uint64_t index;
    uint64_t owner;
    int64_t used_ms;
    int64_t timestamp_ms;
};

/* The data that follows the batch in an ESK_ENTRY_IDEMPOTENT_BATCH. */
struct eski_producer_state_trailer {
    bool begins_anew;
    int64_t used_ms;
    uint64_t owner;
    uint64_t serial; /* The serial number of the batch's transaction; 0 if none. */
    bool commits;    /* For a marker, true means commit and false means abort. */
};

/* --- producer_state.c: validating and applying batches, and expiry --- */

enum eski_batch_verdict {
    ESKI_BATCH_CONTINUES,
    ESKI_BATCH_BEGINS_ANEW,
    ESKI_BATCH_DUPLICATE,
    ESKI_BATCH_OUT_OF_ORDER,
    ESKI_BATCH_OLD_EPOCH,
    ESKI_BATCH_OTHER_OWNER,
    ESKI_BATCH_OUTSIDE_TRANSACTION,
    ESKI_BATCH_MARKED_ALREADY,
    ESKI_BATCH_SEQUENCE_REUSED, /* An earlier transaction has used the batch's sequence. */
    ESKI_BATCH_NO_MEMORY,
    ESKI_BATCH_OVERTAKES, /* The producer's first batch was refused, and must be written first. */
    ESKI_BATCH_AWAITS_MARKER, /* The producer's earlier transaction must be ended first. */
};
/* Validates the epoch, sequence, owner and transaction of a batch that would be written at
 * *base_offset. An accepted batch counts as in flight from now on. For a duplicate, sets
 * *base_offset to the original's offset. Transactional batches and markers must have a verification
 * guard. */
enum eski_batch_verdict eski_producer_state_admit(struct eski_producers *producers,
                                                  const struct esk_batch_header *header,
                                                  const struct esk_submit *submit,
                                                  uint64_t *base_offset);
/* Returns the result for a batch that is neither written nor a duplicate. */
enum esk_err eski_batch_verdict_err(enum eski_batch_verdict verdict);
void eski_producer_state_apply(struct eski_producers *producers,
                               const struct esk_batch_header *header,
                               const struct eski_producer_state_trailer *trailer, uint64_t index);

/* Returns the index for an ESK_ENTRY_EXPIRE_PRODUCERS entry, or 0 if no producer has been idle
 * since since_ms. That entry expires the producers whose last entry is at or below the index. */
uint64_t eski_producer_state_idle_index(const struct eski_producers *producers, int64_t since_ms);
/* Applies an ESK_ENTRY_EXPIRE_PRODUCERS entry. */
void eski_producer_state_expire(struct eski_producers *producers, uint64_t idle_index);

/* Discards the in-flight batches of all states. */
void eski_producer_state_discard(struct eski_producers *producers);
/* Frees up to `most` states. Returns false if more remain. */
bool eski_producer_state_reap(struct eski_producers *producers, size_t most);
void eski_producer_state_view(const struct eski_producer_state *window, struct esk_buffer *views);

/* --- state_memory.c: keeping the states within the shard's memory limit --- */

/* Finds or creates the producer's state, and marks it as the most recently used. */
struct eski_producer_state *eski_producer_state_use(struct eski_producers *producers, uint64_t id);
/* Marks the state as the shard's most recently used. It counts for client_id, unless that is 0. */
void eski_producer_state_touch(struct eski_producer_state *state, uint64_t client_id);
void eski_producer_state_destroy(struct eski_producer_state *state);
/* Returns whether the client may have one more state. */
bool eski_producer_state_has_room(struct eski_producer_index *index, uint64_t client_id);
/* Evicts idle states until the shard is within its memory limit or none is left. */
void eski_producer_state_trim(struct eski_producer_index *index);
/* Files a state that was read from a snapshot. May evict idle states, including this one. */
void eski_producer_state_loaded(struct eski_producer_state *state);
/* Sorts the shard's states by last use and evicts the excess, because recovery loads them partition
 * by partition. Blocks. */
void eski_producer_state_sort_and_trim(struct eski_producer_index *index);
/* Returns the memory of the states that may not be evicted, and its limit. */
struct esk_limit_usage eski_producer_state_usage(struct eski_producer_index *index);

/* --- producer_state_format.c: encoding trailers and snapshots --- */

/* Writes the trailer after the block's `size` bytes. Returns the trailer's size. */
size_t eski_producer_state_trailer_write(struct esk_block *block,
                                         const struct eski_producer_state_trailer *trailer);
/* Parses the batch header and the trailer of an entry's payload. The payload begins with
 * batch_bytes of the batch: either all of it or only its header. */
enum esk_err eski_producer_state_entry_read(struct esk_slice payload, size_t batch_bytes,
                                            struct esk_batch_header *header,
                                            struct eski_producer_state_trailer *trailer,
                                            struct esk_error *error);
/* Continues a snapshot with the producer states, like eski_producers_encode. */
bool eski_producer_state_encode(struct eski_producers *producers, struct esk_buffer *buffer,
                                size_t size);
enum esk_err eski_producer_state_decode(struct eski_producers *producers, struct esk_slice bytes,
                                        struct esk_error *error);
