/* SPDX-License-Identifier: Apache-2.0 */
/* Takes records from a share group, which means acquiring and reading them. All protocols use this
 * operation, which follows the conventions of broker.h. The calling protocol server is responsible
 * for authorization and quotas. */
#pragma once

#include "broker/consume/walk.h"
#include "broker/queues/lease_acks.h"

struct esk_queue_take_item {
    struct esk_slice topic;
    uint64_t topic_id;
    uint32_t partition;
    enum esk_err err; /* Input and output. An item that already has an error is skipped. */
    /* Output: the delivered offsets, as struct esk_queue_range. Freed by esk_queue_take_fini. */
    struct esk_buffer ranges;
    /* Output: the byte range of this item's records within the take's `records`. */
    size_t position, size;
};

struct esk_queue_take {
    struct esk_group_request request;
    uint64_t holder;
    uint32_t lock_ms;
    uint32_t records_max; /* With 0, the take only starts the group in partitions new to it. */
    /* The limit for `records`. The last record, or a sole batch, may exceed it. */
    uint64_t bytes_max;
    uint32_t wait_ms;
    /* While a partition's window is full, the take waits only until this time; 0 for no limit. The
     * acknowledgements that would make room may be queued behind the take. */
    uint64_t full_deadline_ns;
    /* Where to start in a partition that is new to the group, as in share.auto.offset.reset: an
     * ESK_GROUP_START_* value, or a duration in milliseconds. */
    int64_t start;
    bool shows_uncommitted;
    uint8_t kafka_defaults; /* As in struct esk_queue_call. */
    /* Appends the walk's current record to `records`. If nullptr, record batches are appended. */
    void (*render)(struct esk_queue_take *take, const struct esk_consume_walk *walk,
                   uint8_t deliveries);
    struct esk_queue_take_item *items;
    size_t count;
    /* The holder's acknowledgements, if any, which are applied first as by ESK_QUEUE_ACK_EACH. Each
     * gets its result in `err`, even if the take fails or is expedited. */
    struct esk_queue_item *acks;
    size_t ack_count;
    /* Takes the place of `acks` for a worker with leases, and may be nullptr. The take sets its
     * `done` and `context`. */
    struct esk_lease_acks *lease_acks;
    /* Output, freed by esk_queue_take_fini. After an error, neither the records nor the holder may
     * be passed to the client. */
    struct esk_buffer records;
    struct esk_reservation memory; /* Output: that of `records`. It must be zero initially. */
    void *internal;
};
/* Sets start, shows_uncommitted, kafka_defaults and a lock_ms of 0 from the group's settings. The
 * take must have its group and its holder. */
void esk_queue_take_apply_settings(const struct esk_broker_shard *shard,
                                   struct esk_queue_take *take);
/* Starts a take, which completes when it has records, an item fails, its topic gets more
 * partitions, or wait_ms has passed. The errors are those of esk_broker_queue_call. */
void esk_broker_queue_take(struct esk_broker_shard *shard, struct esk_queue_take *take);
/* Makes the take stop waiting for records. Call it only before `done`. */
void esk_queue_take_expedite(struct esk_queue_take *take);
/* Releases the locks of a take whose records will not reach the worker (failed_take.c). A take that
 * fails does so itself. Does nothing for a share session, whose holder id also has the locks of
 * earlier takes. The take is borrowed for the call. */
void esk_queue_take_release(struct esk_broker_shard *shard, const struct esk_queue_take *take);

static inline void esk_queue_take_fini(struct esk_queue_take *take) {
    for (size_t i = 0; i < take->count; i++) {
        esk_buffer_fini(&take->items[i].ranges);
    }
    esk_buffer_fini(&take->records);
    esk_reservation_release(&take->memory);
}
