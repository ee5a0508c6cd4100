/* SPDX-License-Identifier: Apache-2.0 */
/* A probe is the RPC by which a log watch waits in one shard of one node. It names all partitions
 * of the watch, of which the serving shard *covers* those that it leads. The *mark* is a hash of
 * all that the shard covers, and the probe returns when that differs from the mark which it has
 * brought. The serving shard therefore keeps no state between two probes, and misses no change. */
#pragma once

#include "broker/core/broker_private.h"
#include "broker/rpc/rpc_private.h"
#include "broker/watches/log_watch.h"

/* The queues of one slot share a count of changes, which at worst causes a needless signal. */
#define ESKI_QUEUE_SLOTS 256

struct eski_log_watches {
    struct esk_broker_shard *shard;
    struct esk_map by_key;
    struct esk_watch_clients clients;
    struct esk_timer catalogue_timer;
    uint64_t catalogue_signal_ns; /* When that timer last fired. */
    struct eski_queue_slot {
        uint64_t change_count;
        struct esk_link probes; /* Those that this shard serves. */
    } slots[ESKI_QUEUE_SLOTS];
};

struct eski_coverage {
    uint64_t mark; /* 0 if nothing is covered. */
    uint64_t partition_count;
    uint64_t offset_sum; /* Of the partitions' last stable offsets. */
    bool has_queue;
};

struct eski_probe {
    struct esk_rpc rpc; /* Its wait_ms is sent too. */
    uint64_t *group_ids;
    size_t count;
    struct esk_slice queue;
    uint64_t known_mark;
    /* Output: */
    struct eski_coverage coverage;
    uint32_t owner_count; /* How many shards of the node own partitions. */
    /* Internal state of the serving shard: */
    struct eski_partition_probe *partitions;
    size_t watch_count;
    struct esk_link queue_link;
    struct esk_timer timer;
    uint64_t deadline_ns;
};

/* Returns the offset partition that holds a queue. */
static inline uint32_t eski_queue_partition(const struct esk_broker_shard *shard,
                                            struct esk_slice queue) {
    return esk_offsets_partition(queue, shard->broker->options.offset_partitions);
}
