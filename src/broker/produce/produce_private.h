/* SPDX-License-Identifier: Apache-2.0 */
/* The internal state of a produce: a job with one part (batch) per partition. The home shard is the
 * shard that started the produce; a part's owner is the shard that owns its partition. */
#pragma once

#include "base/serde.h"
#include "broker/core/broker_private.h"
#include "broker/produce/former_private.h"
#include "broker/produce/produce.h"
#include "broker/produce/producers_private.h"
#include "model/record_batch.h"
#include "partition/idempotency.h"

struct eski_produce_job;
struct eski_sequenced_produce;

/* One partition's batch. Its address is stable, and all fields are valid, only after
 * esk_produce_seal. While records are being added, use only partition, bytes and builder. */
struct eski_produce_part {
    struct esk_mail mail;
    struct eski_produce_job *job;
    struct esk_broker_shard *owner;
    uint32_t partition;
    uint32_t record_count;
    uint64_t bytes;       /* The size of the records, as quotas count it. */
    bool has_own_times;   /* At least one record has a client-supplied timestamp. */
    int64_t timestamp_ms; /* The wall-clock time at which the batch was sealed. */
    struct esk_batch_builder builder;
    struct esk_record_iterator unchecked; /* The records that await schema validation. */
    struct esk_submit submit;
    struct eski_sequenced_part *sequenced; /* nullptr without a producer_id */
    struct esk_keyed_records keyed;        /* Empty unless the request has idempotency keys. */
    /* While results are read: the next offset, or the next index in `sequenced` or `keyed`. */
    uint64_t next;
    enum esk_err err; /* Like `submit`, used only by the owner shard until is_back is set. */
    bool is_back;     /* The home shard has received this part's result. */
};

struct eski_produce_job {
    struct esk_broker_shard *home;
    struct esk_produce *produce;
    /* Copies of the topic's properties, which stay valid if the topic is deleted. */
    struct esk_topic_groups groups;
    uint32_t partition_count;
    enum esk_partitioner partitioner;
    bool adopts_partitioner; /* As in struct esk_topic_config. */
    uint32_t record_bytes_max;
    bool is_compacted;
    enum esk_codec codec;                   /* In which the batches are stored. */
    struct esk_schema_validator *validator; /* nullptr if schema_validation is off. */
    bool checks_payloads;                   /* The validator needs a helper thread. */
    uint32_t checked_count;                 /* The records that a helper thread has validated. */
    struct esk_topic_cursor *cursor; /* A retained reference to the topic's round-robin counter. */

    bool has_keys;         /* A record has a key. */
    bool has_hashed_keys;  /* Such a record was routed by the partitioner. */
    bool is_array;         /* The records came as an array, which receives the results. */
    bool is_sent;          /* The produce was started, so its round-robin steps are not undone. */
    uint32_t record_count; /* Records added so far. */
    uint32_t routed_count; /* How many of those records were routed round-robin. */
    uint64_t bytes;        /* The size of all added records, as quotas count it. */
    size_t guess_bytes;    /* The estimated size of the next part's batch. */
    size_t other_bytes;    /* The estimated size of each batch after the next one. */
    uint32_t last; /* The index of the part (the partition's batch) that got the previous record. */
    uint32_t part_count;
    uint32_t part_capacity;
    /* Points at `first`, or at a heap array if there are several parts. */
    struct eski_produce_part *parts;
    struct eski_produce_part first;
    /* For each partition, its part's index plus one, or 0; nullptr with a single part. */
    uint32_t *slots;
    uint32_t *part_indexes; /* For each record, its part's index; nullptr with a single part. */
    uint32_t part_index_capacity;
    int64_t *sequences; /* One for each record; nullptr without a producer_id. */
    uint32_t sequence_capacity;
    /* The number of parts (one batch per partition) that are still being written. */
    uint32_t waiting;
    uint32_t reported_waiting; /* `waiting` when `advanced` last ran; initially the part count. */
    struct esk_mail
        progress_mail;       /* Posted to the home shard to run `advanced` or finish the produce. */
    bool is_progress_posted; /* The `progress_mail` mail has been posted and has not run yet. */
    uint32_t reported_count; /* Records that esk_produce_next_run has reported so far. */
    /* Set by esk_produce_seal if there is a producer_id; otherwise nullptr. */
    struct eski_sequenced_produce *sequenced;
    int64_t latest_due_ms;      /* See esk_deliver_at_keep_latest; 0 without delayed jobs. */
    uint32_t latest_due_record; /* The index of the record with that time. */
    bool has_idempotency_keys;
    struct esk_keyed_record *keyed_items; /* The memory of the parts' `keyed`. */
    enum esk_err keyed_err; /* A leader's refusal of keys, whose message is in produce->error. */
    struct eski_former_search former;
};

static inline uint32_t eski_produce_part_index(const struct eski_produce_job *job,
                                               uint32_t record) {
    return job->part_indexes != nullptr ? job->part_indexes[record] : 0;
}

/* Returns the partition of a record that has a key or an idempotency key, among `count`. */
static inline uint32_t eski_hashed_partition(const struct eski_produce_job *job,
                                             const struct esk_produce_record *record,
                                             uint32_t count) {
    return record->key.data != nullptr
               ? (uint32_t)esk_partition_for_key(job->partitioner, record->key, (int32_t)count)
               : (uint32_t)(record->idempotency->low % count);
}

/* Writes a batch whose sequences were validated, without its duplicates (filter.c). The caller
 * keeps the struct until submit->done or `abandoned` runs. */
struct eski_sequenced_write {
    struct esk_broker_shard *owner;
    struct esk_sequences *sequences;
    struct esk_submit *submit; /* The caller sets `done` and `block`. */
    bool is_encoded;           /* As in struct esk_produce. */
    /* Output of a comparison: a duplicate that differs from its original, or nullptr. */
    const struct esk_sequence *different;
    /* Runs instead of submit->done if the partition's sequence lock became void before the batch
     * was submitted. The lock has been released, and submit->block still belongs to the caller. */
    void (*abandoned)(struct eski_sequenced_write *write);
    struct esk_mail mail; /* Internal. */
};

/* The sequence state of one part of a request with a producer_id. */
struct eski_sequenced_part {
    struct esk_mail mail;
    struct eski_sequenced_produce *sequenced;
    struct eski_produce_part *part;
    bool held; /* This part holds its partition's sequence lock. */
    struct esk_sequences sequences;
    struct eski_sequenced_write write;
};

/* The additional state of a request with a producer_id. `parts` is sorted by shard and then
 * partition. */
struct eski_sequenced_produce {
    struct esk_mail mail;
    struct eski_produce_job *job;
    uint64_t producer_id; /* The numeric id for the producer's name. */
    struct eski_sequenced_part *parts;
    struct esk_broker_shard *here; /* The shard that is currently processing the request. */
    /* All parts before this index hold their sequence locks and have valid sequence numbers. */
    uint32_t at;
    uint32_t end;        /* The index after the current shard's last part. */
    uint32_t waiting;    /* The outstanding lock acquisitions, comparisons or releases. */
    enum esk_err err;    /* The error of the part that failed. */
    bool has_error_text; /* produce->error already has the message for `err`. */
};

/* Adds all records of the request's array and seals the produce. Any thread may call this. */
enum esk_err eski_produce_put_array(struct esk_produce *produce);

/* Report a part's failure or result to the home shard (produce.c). Call these in the part's owner
 * loop, and not from inside a call for another part. */
void eski_produce_part_fail(struct esk_mail *mail);
void eski_produce_part_written(struct esk_submit *submit, enum esk_err err);
/* Fails a request of which nothing was written. produce->error must have the message. */
void eski_produce_refuse(struct eski_produce_job *job, enum esk_err err);

/* --- The first keys of a topic that may adopt a partitioner (first_key.c) --- */

/* Returns whether a sealed produce must wait for its topic's partitioner. */
bool eski_first_key_must_wait(const struct eski_produce_job *job);
/* Runs `resume` later in the home shard's loop, after setting *err. The produces of a topic resume
 * in the order of these calls. */
void eski_first_key_wait(const struct eski_produce_job *job, struct esk_mail *resume,
                         enum esk_err *err);
/* Returns whether the job has routed keys with another partitioner than its topic now has. */
bool eski_first_key_is_misrouted(const struct eski_produce_job *job);

/* --- The topic setting schema_validation (schema_validation.c) --- */

/* Checks the schema ids of the record that is added next. `error` may be nullptr. */
enum esk_err eski_produce_check_id(const struct eski_produce_job *job,
                                   const struct esk_produce_record *record,
                                   struct esk_error *error);
/* Checks the payloads of a sealed produce for one turn, and returns ESK_ERR_AGAIN if some remain.
 * Call it on a helper thread. */
enum esk_err eski_produce_check_payloads(struct eski_produce_job *job);

/* --- The topic setting compression_type (compression.c) --- */

/* Replaces an uncompressed batch with a compressed one that has room for a trailer, if
 * that is smaller. Blocks while it computes. Any thread may call this. */
void eski_batch_compress(struct esk_block **batch, enum esk_codec codec, uint32_t trailer_bytes);
/* Does that for all parts of a sealed produce, once their payloads have been validated. */
void eski_produce_compress(struct eski_produce_job *job);

/* --- Sequence checks for a produce with a producer_id (sequences.c) --- */

void eski_sequenced_init(struct eski_produce_job *job); /* Called by the seal, on any thread. */
/* Resolves the producer's name, acquires the sequence locks and validates the sequences. Then
 * submits the new records or completes the request. Runs in the home shard's loop. */
void eski_sequenced_start(struct eski_produce_job *job);
/* Gets the result of the part's next record. Valid once all parts have been written. */
void eski_sequenced_next_run(struct eski_produce_part *part, struct esk_produce_run *run);
enum esk_err eski_sequences_validate(struct esk_sequences *sequences, uint32_t partition,
                                     struct esk_error *error);

/* --- A produce with idempotency keys (idempotency.c and keyed_write.c) --- */

/* Validates the keys and sets each part's `keyed`. Called by the seal, on any thread. */
enum esk_err eski_keyed_init(struct eski_produce_job *job);
void eski_keyed_next_run(struct eski_produce_part *part, struct esk_produce_run *run);

/* The caller sets all members except `mail`, and keeps the struct until `done`. */
struct eski_keyed_write {
    struct esk_broker_shard *shard;
    uint64_t group_id;
    uint32_t partition;
    /* The batch of all records, with room for the trailer of their keys. The write takes it. */
    struct esk_block *whole;
    struct esk_keyed_records keyed; /* On success, each item has its offset. */
    struct esk_submit submit;       /* The caller sets only `owner` and the condition. */
    /* Gets the message of ESK_ERR_IDEMPOTENCY_KEY_REUSED and ESK_ERR_LIMIT. */
    struct esk_error *error;
    void (*done)(struct eski_keyed_write *write, enum esk_err err);
    struct esk_mail mail;
};
/* Writes the records that are no duplicates. Runs in the loop of the partition's shard. */
void eski_keyed_write_start(struct eski_keyed_write *write);
void eski_keyed_serde_request(struct esk_serde *serde, struct esk_keyed_records *keyed);
void eski_keyed_serde_answer(struct esk_serde *serde, struct esk_keyed_records *keyed);

/* --- Writing a batch without its duplicate records (filter.c) --- */

/* Returns a new batch with the records of `block` for which `keeps` returns true, and with room for
 * a trailer. Any thread may call this. */
struct esk_block *eski_batch_filter(const struct esk_block *block,
                                    bool (*keeps)(const void *context, uint32_t index),
                                    const void *context, uint32_t trailer_bytes);
/* Returns whether a batch is too large to be filtered in an event loop, or is compressed. */
bool eski_batch_filter_needs_helper(const struct esk_block *block);

/* Submits the new records, if any, once the duplicates have been compared. Runs in the owner's loop
 * with the sequence lock held, and releases the lock. A conditional append with duplicates writes
 * nothing. It succeeds if it repeats the records at its expected offset. */
void eski_sequenced_write_start(struct eski_sequenced_write *write);

/* --- Reading the originals of duplicates (originals.c) --- */

/* The caller zeroes the struct, sets the first six members, and keeps it until `done`. */
struct eski_originals {
    struct esk_broker_shard *owner;
    const struct esk_sequences *sequences; /* Their lock is held. */
    uint32_t count;
    /* Returns the offset of an original. The offsets ascend with the index. */
    uint64_t (*offset_of)(const struct eski_originals *originals, uint32_t index);
    /* Runs on a helper thread for each original that the log still has. If it returns false, no
     * further read begins. */
    bool (*visit)(struct eski_originals *originals, uint32_t index, struct esk_record original);
    /* Gets ESK_ERR_OUTCOME_UNKNOWN if a read fails. It may run inside the starting call. */
    void (*done)(struct eski_originals *originals, enum esk_err err);
    uint32_t next;
    bool is_stopped;
    struct esk_read read;
    struct esk_mail mail;
};
/* Runs in the owner's loop, once the originals are applied. */
void eski_originals_read(struct eski_originals *originals);
/* Returns the records of a batch, and none if it cannot be decompressed into `scratch`. */
struct esk_record_iterator eski_batch_records(const uint8_t *batch, uint32_t size,
                                              struct esk_buffer *scratch);

/* --- Comparing duplicates with their originals (comparison.c) --- */

/* Sets write->different. Runs in the owner's loop, with the sequence lock held, which it keeps.
 * `done` runs later, and gets an error if the originals could not be awaited or read. */
void eski_duplicates_compare(struct eski_sequenced_write *write,
                             void (*done)(struct eski_sequenced_write *write, enum esk_err err));
/* Returns the refusal of write->different. */
enum esk_err eski_duplicates_explain(const struct eski_sequenced_write *write, uint32_t partition,
                                     struct esk_error *error);

/* --- Forwarding batches to their leaders in a cluster (forward.c) --- */

/* Sends each part to its partition's leader, in a cluster or with idempotency keys. Each result is
 * reported through eski_produce_part_written. */
void eski_produce_forward(struct eski_produce_job *job);
