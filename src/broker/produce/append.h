/* SPDX-License-Identifier: Apache-2.0 */
/* Appends a batch that a Kafka client built. This is an asynchronous operation as described in
 * broker.h. Appends from one connection reach a partition in call order. */
#pragma once

#include "partition/replicas.h"
#include "partition/sequences.h"

struct esk_broker_shard;

/* The spare capacity that a batch's block must have, and the largest allowed batch. */
#define ESK_APPEND_SPARE_BYTES ESK_SEQUENCE_TRAILER_BYTES
#define ESK_APPEND_BYTES_MAX (ESK_BATCH_ENTRY_BYTES_MAX - ESK_APPEND_SPARE_BYTES)

/* Whether min.insync.replicas failed an append. The error is then ESK_ERR_NO_QUORUM. */
enum esk_in_sync_failure {
    ESK_IN_SYNC_ENOUGH,
    ESK_IN_SYNC_TOO_FEW_BEFORE, /* The batch was not written (NOT_ENOUGH_REPLICAS). */
    ESK_IN_SYNC_TOO_FEW_AFTER,  /* The batch is committed (NOT_ENOUGH_REPLICAS_AFTER_APPEND). */
};

struct esk_append {
    uint64_t group_id;
    /* A validated batch; the operation takes ownership. If it has a producer id, its sequence
     * number is checked. */
    struct esk_block *batch;
    uint64_t owner;         /* The owner id of the caller's API key. */
    uint64_t client_id;     /* As in struct esk_submit. */
    uint64_t connection_id; /* As in struct esk_submit. */
    bool has_predecessor;   /* As in struct esk_submit. */
    bool lacks_delays;      /* As in struct esk_submit. */
    /* Required for a transactional batch (KIP-890). */
    struct esk_verification_guard verification_guard;
    bool needs_min_in_sync; /* Set for acks=all, where the topic's min.insync.replicas applies. */
    /* The batch may wait for up to flush_delay_ms, to share a journal write with other batches. It
     * waits before it becomes a Raft entry, so followers get fewer messages and writes too. */
    bool may_wait;
    bool expects_next; /* The producer is about to send another request. */
    /* Receives the errors of esk_partition_submit. */
    void (*done)(struct esk_append *append, enum esk_err err);
    uint64_t base_offset;                     /* Output. */
    uint64_t start_offset;                    /* Output: the log start offset. */
    enum esk_in_sync_failure in_sync_failure; /* Output. */
    /* Internal state: */
    bool awaits_replicas;
    uint64_t submitted_ns;
    struct esk_in_sync_wait wait;
    struct esk_broker_shard *home;
    struct esk_mail mail;
    struct esk_submit submit;
    enum esk_err err;
};
void esk_broker_append(struct esk_broker_shard *shard, struct esk_append *append);
