/* SPDX-License-Identifier: Apache-2.0 */
/* The part of a produce that finds retries after partitions were added. former_partitions.c has the
 * requesting side, and first_attempts.c the leader's. */
#pragma once

#include "broker/produce/produce.h"
#include "broker/rpc/rpc.h"
#include "catalogue/catalogue.h"
#include "model/idempotency.h"

struct eski_produce_job;

/* A record whose first attempt may be in a partition that it had before partitions were added. */
struct eski_moved_record {
    uint32_t record, partition;
    int64_t sequence; /* ESK_SEQUENCE_NONE with an idempotency key. */
    /* The idempotency key or, with a sequence, the hash of the key and the value. */
    struct esk_idempotency_hash hash;
};

/* The search for first attempts in former partitions (former_partitions.c). */
struct eski_former_search {
    struct esk_topic_growth *growths; /* A copy of the topic's recent ones, or nullptr. */
    uint32_t growth_count;
    int64_t keys_since_ms; /* Earlier growths no longer matter for idempotency keys. */
    int64_t sequences_since_ms;
    struct esk_buffer moved; /* An array of struct eski_moved_record, until the search has run. */
    /* For each record, the partition of its first attempt or ESK_PARTITION_ANY; or nullptr. */
    int32_t *found;
};

/* The most records that one request looks up. */
#define ESKI_MOVED_RECORDS_MAX 500000

void eski_former_init(struct eski_produce_job *job, const struct esk_topic *topic);
void eski_former_fini(struct eski_former_search *former);
/* Notes the former partitions of the record that is added next, or replaces *partition with the one
 * in which its first attempt was found. Any thread may call this and the next function. */
enum esk_err eski_former_route(struct eski_produce_job *job,
                               const struct esk_produce_record *record, uint32_t *partition);
void eski_former_seal(struct eski_former_search *former);
/* Looks the moved records up, sets *err, and runs `resume` later in the home shard's loop. If any
 * was found, produce->former_partitions is set, and the records must be routed again. */
void eski_former_search(struct eski_produce_job *job, struct esk_mail *resume, enum esk_err *err);

/* The RPC that asks one partition's leader for first attempts. */
struct eski_first_attempts {
    struct esk_rpc rpc;
    uint64_t owner;       /* Of idempotency keys. */
    uint64_t producer_id; /* Of sequences. */
    struct eski_moved_record *records;
    uint32_t count;
    bool *is_found; /* The response, for each record. The caller provides the array. */
};
/* Hashes a record's key and value. Null equals empty, as which a compacted topic stores it. */
struct esk_idempotency_hash eski_contents_hash(struct esk_slice key, struct esk_slice value);
