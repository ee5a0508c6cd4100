/* SPDX-License-Identifier: Apache-2.0 */
/* The single entry point for reading and changing a share group's windows, which are its delivery
 * state in each partition (queues/window.h), from any shard of any node. A call's changes are
 * durable before it is answered. The operation follows the conventions of broker.h. */
#pragma once

#include "broker/groups/request.h"
#include "broker/rpc/rpc.h"
#include "queues/job.h"

#define ESK_QUEUE_NO_OFFSET UINT64_MAX
#define ESK_LEASE_ACKS_MAX 1000 /* The most acknowledgements in one take. */
/* A flag in the lock_ms of a renewal that must not shorten a lock. A lock_ms of 0 implies it. */
#define ESK_QUEUE_LOCK_AT_LEAST (UINT32_C(1) << 31)

/* These values are sent between nodes. Only the first three actions and ESK_QUEUE_ACK_AND_ACQUIRE
 * create a missing group. */
enum esk_queue_action : uint8_t {
    ESK_QUEUE_CREATE,
    ESK_QUEUE_ACQUIRE,
    /* Resets the group's windows, so that delivery restarts at `offset`, inclusive. Fails with
     * ESK_ERR_CONFLICT while the group has members. */
    ESK_QUEUE_MOVE,
    /* Deletes windows, likewise only if the group has no members. An item without a window gets
     * ESK_ERR_NOT_FOUND. */
    ESK_QUEUE_FORGET,
    ESK_QUEUE_DESCRIBE,
    /* The next three actions apply the ack types in `ranges` and then `rest`. They differ in what
     * happens if the calling worker (the holder) does not have a record's lock. */
    ESK_QUEUE_ACK_ALL,     /* The whole call fails with ESK_ERR_NOT_HELD and changes nothing. */
    ESK_QUEUE_ACK_EACH,    /* Only that item fails. Offsets below the window's start are ignored. */
    ESK_QUEUE_CORRECT,     /* Nothing fails; records that are not held are skipped. */
    ESK_QUEUE_ACK_DELAYED, /* Like ESK_QUEUE_ACK_ALL, with the delays of the call and its items. */
    ESK_QUEUE_COUNT,       /* Like ESK_QUEUE_DESCRIBE, with the counts and the dead-letter state. */
    /* Like ESK_QUEUE_ACK_DELAYED, with their reasons too. */
    ESK_QUEUE_ACK_EXPLAINED,
    /* ESK_QUEUE_ACK_EACH for `acks`, and then ESK_QUEUE_ACQUIRE, in one log entry. */
    ESK_QUEUE_ACK_AND_ACQUIRE,
    /* Only the coordinator's own dead-letter writer and scheduler use the last actions. */
    ESK_QUEUE_LIST_ARCHIVING, /* Fills the only item from the next partition with such records. */
    ESK_QUEUE_ARCHIVE,        /* Finishes the archiving records in the item's ranges. */
    ESK_QUEUE_SCAN,           /* Applies `scans`. */
    /* These have an RPC of their own (job.c), and concern job_offset in the only item. */
    ESK_QUEUE_FIND_JOB,
    ESK_QUEUE_CANCEL_JOB, /* Changes nothing if the job is running or finished. */
};

/* The settings for which a Kafka consumer relies on the default (rules.c). */
enum { ESK_QUEUE_DEFAULT_START = 1, ESK_QUEUE_DEFAULT_ISOLATION = 2 };

/* How long released or postponed records wait for their next delivery. */
struct esk_queue_delay {
    bool is_given; /* If false, the group's back-off applies, or a second if postponed. */
    uint32_t ms;
};

struct esk_queue_item {
    uint64_t topic; /* The topic's id, which is the Raft group id of its first partition. */
    uint32_t partition;
    /* For an acquire: the offsets [log_start, log_end) are readable. */
    uint64_t log_start, log_end;
    uint64_t high_watermark; /* Needed only with kafka_defaults. */
    /* For ESK_QUEUE_MOVE, the first offset to deliver. For an acquire, the first offset of a new
     * window, or ESK_QUEUE_NO_OFFSET if that is not known. */
    uint64_t offset;
    struct esk_queue_range *ranges; /* Input of an acknowledgement, and output of an acquire. */
    uint32_t range_count;
    struct esk_queue_delay delay;
    struct esk_slice reason;   /* Why the released or rejected records failed; may be empty. */
    struct esk_slice *reasons; /* Output of ESK_QUEUE_LIST_ARCHIVING: one for each range. */
    /* An item that already has an error is skipped. Errors on return include ESK_ERR_NOT_FOUND and
     * ESK_ERR_NOT_HELD. */
    enum esk_err err;
    /* Outputs of an acquire or a describe: */
    /* The first unfinished offset; ESK_QUEUE_NO_OFFSET if the partition has no window. */
    uint64_t start_offset;
    uint64_t next_offset;
    /* The unfinished records below next_offset. An acquire omits delayed jobs, and gives only an
     * upper bound, which is 0 if the window has been empty throughout its call batch. */
    uint64_t pending;
    uint64_t cancelled; /* The cancelled jobs from next_offset on. An acquire omits them too. */
    /* Outputs of ESK_QUEUE_COUNT. `delayed` includes jobs from next_offset on. */
    struct esk_queue_counts counts;
    uint64_t dead, removed;
};

struct esk_queue_scan;

struct esk_queue_call {
    /* The caller sets `arena` and `done`, and reads the error's text from here. */
    struct esk_rpc rpc;
    struct esk_group_request request; /* The caller leaves request.done unset. */
    enum esk_queue_action action;
    uint64_t holder;
    uint32_t lock_ms; /* The duration of acquired or renewed locks; 0 uses the group's setting. */
    uint32_t records_max; /* The most records to acquire. */
    uint32_t first_item;  /* An acquire starts at this item, modulo item_count, and wraps around. */
    /* The ack type for the holder's other records in the items' partitions, or in all partitions if
     * there are no items. */
    enum esk_ack_type rest;
    struct esk_queue_delay rest_delay;
    struct esk_slice rest_reason;
    struct esk_queue_item *items;
    size_t item_count;
    struct esk_queue_item *acks; /* For ESK_QUEUE_ACK_AND_ACQUIRE. */
    size_t ack_count;
    /* Calls that are served first, in the same log entry (lease_acks.h). */
    struct esk_queue_call **lease_acks;
    size_t lease_ack_count;
    /* For an acquire: a set of ESK_QUEUE_DEFAULT_*. */
    uint8_t kafka_defaults;
    bool has_old_defaults; /* Output, if kafka_defaults is set: Kafka's own defaults were used. */
    const struct esk_queue_scan *scans; /* For ESK_QUEUE_SCAN. */
    size_t scan_count;
    uint64_t job_offset;
    struct esk_job_status job; /* Output: that job's status before the call. */
    uint64_t acknowledged;     /* Output: the number of records acknowledged. */
    /* Outputs of ESK_QUEUE_COUNT, which are empty if there is no such topic or no error: */
    struct esk_slice dead_letter_topic, dead_letter_error;
};
/* Sends the call to the group's coordinator. In addition to the errors in request.h and rpc.h, it
 * fails with ESK_ERR_GROUP_KIND if the group is not a share group, and with ESK_ERR_NOT_FOUND if it
 * does not exist. */
void esk_broker_queue_call(struct esk_broker_shard *shard, struct esk_queue_call *call);
extern const struct esk_rpc_kind esk_queue_rpc;
extern const struct esk_rpc_kind esk_lease_acks_rpc;
extern const struct esk_rpc_kind esk_delay_refusal_rpc;
extern const struct esk_rpc_kind esk_job_rpc;

struct esk_caller;
struct esk_partition_signs;
struct esk_consumer_group_state;
struct esk_queue_totals {
    uint64_t held, delayed, archiving, dead, removed;
    uint64_t accepted, released; /* As far as this node has been the coordinator. */
};
/* Adds up a share group's counts in the topics that the caller sees, or in all if `caller` is
 * nullptr. Call it in the coordinator's loop, during its term. */
struct esk_queue_totals esk_queue_totals_of(const struct esk_broker_shard *shard,
                                            const struct esk_caller *caller,
                                            const struct esk_consumer_group_state *state);

/* Describes a share group's window under the same conditions. Returns false if there is none. */
bool esk_queue_signs_of(const struct esk_broker_shard *shard,
                        const struct esk_consumer_group_state *state, uint64_t topic,
                        uint32_t partition, struct esk_partition_signs *signs);

/* Call the first before the loops run. Call the second in each shard's loop, possibly several
 * times, while the broker stops. */
void esk_queues_register(struct esk_broker *broker);
void esk_queues_stop(struct esk_broker_shard *shard);
