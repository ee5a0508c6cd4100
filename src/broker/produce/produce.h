/* SPDX-License-Identifier: Apache-2.0 */
/* The produce operation of the HTTP and ES01 protocols, which builds batches from individual
 * records; Kafka's batches use append.h. As with all operations (broker.h), the struct and
 * everything that it points to must stay valid until `done` has run. `done` runs once, in the loop
 * that started the operation, and never inside the starting call.
 *
 * Requests from one loop to one topic reach their partitions in call order, except for those that
 * are prepared asynchronously, such as large requests and the first use of a producer id. A
 * protocol server that runs several requests of a connection concurrently checks
 * esk_broker_produce_waits after the call. If that returns true, the server must hold back the
 * connection's later produces to the same topic until this request's `done`.
 *
 * Records are passed either as an array, whose entries receive their partitions and offsets, or one
 * by one, directly into the batches that will be written:
 *
 *   esk_produce_open, esk_produce_put ..., esk_produce_seal, esk_broker_produce, done,
 *   esk_produce_next_run ..., esk_produce_end (any time before esk_broker_produce, or after done)
 *
 * A produce may move to another thread between these calls, unless a function requires the loop. */
#pragma once

#include "base/bytes.h"
#include "base/error.h"

struct esk_broker_shard;
struct esk_caller;
struct esk_idempotency_hash;

#define ESK_PARTITION_ANY (-1)
#define ESK_SEQUENCE_NONE (-1)
#define ESK_PRODUCE_TIMESTAMP_MS_MAX INT64_C(253402300799999) /* The end of the year 9999. */

struct esk_produce_header {
    struct esk_slice name;
    struct esk_slice value; /* nullptr data means a null value. */
};
/* How an empty value is stored. */
enum esk_empty_value : uint8_t {
    ESK_EMPTY_BY_POLICY, /* As null if the record has a key and the topic is compacted. */
    ESK_EMPTY_AS_EMPTY,
    ESK_EMPTY_AS_VALUE, /* As empty, and compaction never takes it for a tombstone. */
    ESK_EMPTY_AS_NULL,  /* With ESK_RECORD_CAME_EMPTY. */
};
struct esk_produce_record {
    struct esk_slice key;   /* nullptr data means no key. */
    struct esk_slice value; /* nullptr data means Kafka's null value. */
    const struct esk_produce_header *headers;
    /* nullptr without an idempotency key. Only the records of an array may have one. */
    const struct esk_idempotency_hash *idempotency;
    uint32_t header_count;
    int32_t partition;    /* ESK_PARTITION_ANY routes by key, or round-robin if there is no key. */
    int64_t sequence;     /* At least 0 with a producer_id; otherwise ESK_SEQUENCE_NONE. */
    int64_t timestamp_ms; /* 0 to ESK_PRODUCE_TIMESTAMP_MS_MAX */
    bool has_timestamp;   /* If false, the record gets the time at which the broker received it. */
    enum esk_empty_value empty_value;
    /* Outputs: */
    bool duplicate;
    uint32_t written_partition;
    uint64_t written_offset; /* For a duplicate, the offset of the original record. */
};
/* Makes a produce a conditional append: all records go to one partition, and are written only if
 * that partition ends at expected_offset. Otherwise the result is ESK_ERR_OFFSET_MISMATCH. */
struct esk_produce_condition {
    bool is_set;
    uint32_t partition;
    uint64_t expected_offset;
    uint64_t end_offset; /* Output, set with ESK_ERR_OFFSET_MISMATCH. */
};
struct esk_produce {
    struct esk_slice topic;
    /* The idempotent producer's name, 1 to 200 bytes, validated by the operation; nullptr data if
     * none. */
    struct esk_slice producer_id;
    /* The owner id of the caller's API key, for producer_id and idempotency keys; 0 is the
     * anonymous owner. */
    uint64_t owner;
    const struct esk_caller *caller; /* The caller whose quota is charged; nullptr for no quota. */
    struct esk_produce_record
        *records;          /* nullptr if the records were added with esk_produce_put. */
    uint32_t record_count; /* Set by esk_produce_seal if the records were added one by one. */
    struct esk_produce_condition condition; /* Must be set before the first record is added. */
    bool is_unordered; /* The client has no other produce in flight, so no ordering is needed. */
    /* The records are durable before `done`, whatever the flush setting. Not with a producer_id. */
    bool is_strict;
    /* The records are copies of stored ones, so esk_topic_record_bytes_max limits their size. */
    bool has_topic_limit;
    /* The records are dead letters or redriven jobs, which must stay whole, so only the largest
     * possible batch limits their size. It needs has_topic_limit. */
    bool has_no_size_limit;
    /* Empty, or the only queue that gets the records. It needs ESK_LEVEL_ADDRESSED_BATCHES, and
     * excludes a producer_id and idempotency keys. */
    struct esk_slice queue;
    /* The broker has encoded the records with schemas. A duplicate then counts as equal to an
     * original with another schema. */
    bool is_encoded;
    bool ignores_codec; /* The batches stay uncompressed, whatever the topic's compression_type. */
    void *context;      /* For the caller. */
    void (*done)(struct esk_produce *produce, enum esk_err err);
    /* An optional progress callback. Runs in the same loop as `done`, and before it, when at least
     * a quarter of the outstanding partitions have finished but others have not. In each call,
     * esk_produce_next_run starts again from the first record. Never called with a producer_id. */
    void (*advanced)(struct esk_produce *produce);
    /* Optional. Runs in the same loop between the turns of a long schema validation. If it returns
     * true, the produce fails with nothing written. */
    bool (*is_abandoned)(struct esk_produce *produce);
    struct esk_error error;  /* Output; names the record and field at fault, if any. */
    uint32_t retry_after_s;  /* Output, set with ESK_ERR_THROTTLED. */
    bool is_written_in_part; /* Output: despite the error, some partitions took their records. */
    /* Output: nothing was written, because the topic has adopted another partitioner since
     * esk_produce_open, or because some records are retries that belong in former partitions. The
     * caller must open the produce again at once, and add the same records. Never set for an array.
     */
    bool is_misrouted;
    bool splits_keys; /* Output: the topic has the warning keys_split, here or on a leader. */
    void *internal;
    struct eski_produce_job *job; /* Internal. */
    int32_t *former_partitions;   /* Internal: passes from a misrouted job to the next one. */
};

/* --- Building a produce record by record, and reading its results --- */

/* The bytes of memory that each record needs outside its batch, until esk_produce_end. */
#define ESK_PRODUCE_RECORD_BYTES 12

/* Opens a produce, in the loop that will start it. produce->topic must be set, and is not needed
 * afterwards. `first_bytes` estimates the size of the first partition's batch, and `other_bytes`
 * that of each further batch. Returns ESK_ERR_NOT_FOUND for an unknown topic. */
enum esk_err esk_produce_open(struct esk_broker_shard *shard, struct esk_produce *produce,
                              size_t first_bytes, size_t other_bytes);
/* Validates a record, chooses its partition and copies it into that partition's batch. The record's
 * output fields are not set. Set producer_id before the first record. An error, whose message names
 * the record by index, fails the whole produce. Any thread may call this. */
enum esk_err esk_produce_put(struct esk_produce *produce, const struct esk_produce_record *record);
/* Returns whether the topic of an open produce has schema_validation. If so, the second function
 * returns true only if a record is certain to pass it. */
bool esk_produce_is_validated(const struct esk_produce *produce);
bool esk_produce_passes_validation(const struct esk_produce *produce, struct esk_slice key,
                                   struct esk_slice value);
/* Finishes the batches after the last record. Any thread may call this. */
enum esk_err esk_produce_seal(struct esk_produce *produce);
/* Returns whether a sealed produce without a producer_id can still end with is_misrouted. */
bool esk_produce_may_be_misrouted(const struct esk_produce *produce);
/* Frees the produce's state, if it has any. Call this in the loop. */
void esk_produce_end(struct esk_produce *produce);

/* Consecutive records of a request that went to consecutive offsets of one partition. */
struct esk_produce_run {
    uint32_t partition;
    uint32_t count;
    uint64_t offset; /* The offset of the first record; for duplicates, the original's offset. */
    bool duplicate;
    /* The error of records that were not written; seen after a failed `done` or in `advanced`. */
    enum esk_err err;
    bool is_out; /* Only in `advanced`: the result for these records is not known yet. */
};
/* Gets the result of the next run of records, in the order in which they were added. Call this in
 * `advanced` or after `done`, but not for a failed request with a producer_id. Returns false after
 * the last run, or if nothing was written. */
bool esk_produce_next_run(struct esk_produce *produce, struct esk_produce_run *run);
/* Returns whether a run that failed with `err` may be stored nevertheless. */
static inline bool esk_produce_may_be_written(enum esk_err err) {
    return err == ESK_ERR_OUTCOME_UNKNOWN || err == ESK_ERR_AGAIN;
}
/* Returns the error to report for two runs together. An unknown outcome always wins. Any other
 * error overrides a sequence gap, because a gap implies that no earlier attempt wrote the
 * records. */
static inline enum esk_err esk_produce_worse_error(enum esk_err first, enum esk_err second) {
    bool yields = first == ESK_OK || (first == ESK_ERR_SEQUENCE_GAP && second != ESK_OK);
    return yields || esk_produce_may_be_written(second) ? second : first;
}
/* Fills in the client's error for a failed run and returns its code. `in_part` means that other
 * records of the request were written. */
enum esk_err esk_produce_explain(enum esk_err err, bool in_part, struct esk_error *error);

/* --- Starting a produce --- */

/* Starts the produce, with one batch per partition. All records are validated first, and one
 * invalid record fails the request with nothing written.
 *
 * With a producer_id, each record's sequence number is checked in order. The next expected number
 * is written, and any of the previous 128 is a duplicate. Other numbers give ESK_ERR_SEQUENCE_GAP
 * or ESK_ERR_SEQUENCE_TOO_LOW, with messages that start with "sequence gap" or "sequence too low".
 * A duplicate whose key or value differs from its original's is too low as well.
 * ESK_ERR_FORBIDDEN means that the id belongs to another owner, or that the owner already has
 * 10,000 ids. In a cluster, each partition checks its sequences independently, so some partitions
 * may be written although others fail.
 *
 * A record whose idempotency key the partition remembers is a duplicate, or fails that partition's
 * batch with ESK_ERR_IDEMPOTENCY_KEY_REUSED if its key or value differs.
 *
 * After partitions were added, a retry goes to the partition that has its first attempt.
 *
 * A conditional append with a duplicate sequence writes nothing. If it repeats an earlier append,
 * it succeeds wherever the partition ends. Otherwise it fails with ESK_ERR_OFFSET_MISMATCH or, if
 * its condition holds, with ESK_ERR_INVALID. */
void esk_broker_produce(struct esk_broker_shard *shard, struct esk_produce *produce);

/* Returns whether a later produce could still overtake this one. Call this directly after
 * esk_broker_produce. */
static inline bool esk_broker_produce_waits(const struct esk_produce *produce) {
    return produce->internal != nullptr;
}

extern const struct esk_rpc_kind esk_produce_rpc;
extern const struct esk_rpc_kind esk_conditional_append_rpc;
extern const struct esk_rpc_kind esk_strict_produce_rpc;
extern const struct esk_rpc_kind esk_keyed_produce_rpc;
extern const struct esk_rpc_kind esk_first_attempts_rpc;
