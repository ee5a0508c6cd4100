/* SPDX-License-Identifier: Apache-2.0 */
/* Lists and removes idempotent producers. These are asynchronous operations as described in
 * broker.h. */
#pragma once

#include "base/bytes.h"
#include "base/error.h"
#include "base/memory.h"

struct esk_broker_shard;

struct esk_producer_partition {
    const char *topic;
    uint32_t partition;
    uint64_t last_sequence;
};
struct esk_producer_entry {
    /* The NUL-terminated name; nullptr for a Kafka producer, which has no name. */
    const char *producer_id;
    uint64_t numeric_id;
    /* The id of the first API key in the owner's chain of replacements; 0 if unowned. */
    uint64_t owner;
    int64_t last_used_ms;                            /* Milliseconds since the Unix epoch. */
    const struct esk_producer_partition *partitions; /* Sorted by topic, then partition. */
    size_t partition_count;
};
/* All producers: the named producers sorted by name, then the others by numeric id. */
struct esk_producer_list {
    void (*done)(struct esk_producer_list *list, enum esk_err err);
    struct esk_producer_entry *producers; /* Output; freed by esk_producer_list_fini. */
    size_t count;
    /* For the caller's use, initially 0: how many partitions of the current producer it has
     * output. */
    size_t partition;
    struct esk_error error;
    struct esk_arena arena; /* Internal: holds the data received from other nodes. */
    void *internal;
};
/* Lists the producers known to all nodes that respond. */
void esk_broker_producer_list(struct esk_broker_shard *shard, struct esk_producer_list *list);
void esk_producer_list_fini(struct esk_producer_list *list); /* Only valid after `done`. */

/* A request to remove a named producer and its sequences in all partitions. The name's next use
 * starts a new producer. Fails with ESK_ERR_NOT_FOUND for an unknown name. */
struct esk_producer_removal {
    struct esk_slice producer_id;
    void (*done)(struct esk_producer_removal *removal, enum esk_err err);
    struct esk_error error;
    void *internal;
};
void esk_broker_producer_remove(struct esk_broker_shard *shard,
                                struct esk_producer_removal *removal);

extern const struct esk_rpc_kind esk_producers_rpc;
