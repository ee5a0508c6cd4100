/* SPDX-License-Identifier: Apache-2.0 */
/* Reads one partition, for the HTTP and ES01 protocols; Kafka's Fetch uses fetch.h. This is an
 * asynchronous operation as described in broker.h. */
#pragma once

#include "base/bytes.h"
#include "base/error.h"
#include "base/memory.h"
#include "model/uuid.h"
#include "partition/read.h"

struct esk_broker_shard;
struct esk_caller;

struct esk_consume {
    struct esk_slice topic;
    uint32_t partition;
    /* Input and output. If the consume waits at an offset beyond the log end, the offset becomes
     * the log end, so that records that arrive meanwhile are not skipped. */
    uint64_t offset;
    uint32_t records_max; /* The caller must clamp this to the broker's limits. */
    uint64_t bytes_max;
    uint32_t wait_ms; /* Long poll: the longest time to wait for a first record. */
    /* Includes the records of open and aborted transactions. If false, high_watermark reports the
     * last stable offset. */
    bool shows_uncommitted;
    /* The caller whose quota is checked; nullptr for no check. The protocol server charges the
     * records that it sends (quotas.h). */
    const struct esk_caller *caller;
    /* Set this if the parts will be held during a wait, for example for the client. They are then
     * uncompressed, and may be a copy without checksums and producer ids that is fit only for a
     * walk. Otherwise they are as stored, and their memory is transient (read_memory.h). */
    bool is_response;
    uint32_t response_copies; /* Memory is reserved for this many copies of the records too. */
    bool reserves_all;        /* See struct esk_reservation. */
    /* A caller that holds read memory must not wait for more. It sets never_waits, and then gets
     * ESK_ERR_AGAIN with memory.wanted_bytes instead. credit_bytes is that of its own reservation.
     */
    bool never_waits;
    uint64_t credit_bytes;
    /* Set by a caller that has locked records, and must unlock them to wait for other clients. It
     * gets ESK_ERR_AGAIN instead of a wait for a pool of responses. The consume takes over what
     * this reservation holds, which is the result of the caller's own wait. May be nullptr. */
    struct esk_reservation *awaited;
    void (*done)(struct esk_consume *consume, enum esk_err err);
    /* Output on ESK_OK: verified batches in offset order, possibly compressed. A batch that is far
     * larger than the limits may be reduced to a slice (slice_cache.h). The first batch contains
     * the first record at or after the effective offset. The batches suffice for records_max and
     * bytes_max unless the log ends first or memory is short. Released by esk_consume_fini. */
    struct esk_read_part *parts;
    uint32_t part_count;
    struct esk_reservation memory; /* Of the parts. Released by esk_consume_fini. */
    bool is_backlog;               /* Selects the pools of `memory`. */
    uint64_t stored_bytes;         /* The size of the batches as they were read. */
    uint64_t inflated_bytes;       /* How much was decompressed for a response. */
    uint64_t start_offset; /* The log start offset; a read from a lower offset starts here. */
    uint64_t high_watermark;
    uint64_t undelayed_offset;  /* See esk_partition_undelayed_offset. */
    uint64_t topic_id;          /* Differs once the topic has been deleted and created again. */
    struct esk_uuid topic_uuid; /* Differs on another broker or a new disk too. */
    struct esk_error error;
    uint32_t retry_after_s; /* Output, set with ESK_ERR_THROTTLED. */
    void *internal;
};
void esk_broker_consume(struct esk_broker_shard *shard, struct esk_consume *consume);
/* Ends a consume early, for example after a disconnect: `done` runs soon with whatever was read.
 * A consume without wait_ms goes on, but fails with ESK_ERR_UNAVAILABLE instead of waiting for
 * memory. Call this in the loop that started the consume. */
void esk_broker_consume_cancel(struct esk_broker_shard *shard, struct esk_consume *consume);
void esk_consume_fini(struct esk_consume *consume);
/* Like esk_consume_fini, for a caller that has built its own output from the records. The consume's
 * memory passes to `output`, which then covers total_bytes. Returns false if memory is short, so
 * that the output should grow no further. */
bool esk_consume_end_into(struct esk_consume *consume, struct esk_reservation *output,
                          uint64_t total_bytes);

extern const struct esk_rpc_kind esk_consume_rpc;
