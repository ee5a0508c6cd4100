/* SPDX-License-Identifier: Apache-2.0 */
/* The condition of a partition, from one shard's local state. The cluster's health, the topic
 * routes and the console all take it from here. Reports use three words:
 *
 * - unwritable: the condition is worse than under-replicated, so the partition refuses writes.
 * - unconfirmed: a replica serves reads without a majority; see esk_broker_is_unconfirmed.
 * - unreadable: no replica has responded to the request. */
#pragma once

#include <stdint.h>

struct esk_broker_shard;

/* Ordered by severity. Each fault is a reason in definitions/health.toml. */
enum esk_partition_condition {
    ESK_PARTITION_HEALTHY,
    ESK_PARTITION_UNDER_REPLICATED,
    ESK_PARTITION_BELOW_MIN_INSYNC,
    ESK_PARTITION_NO_LEADER,
    ESK_PARTITION_MAJORITY_STALLED,
    ESK_PARTITION_NO_ROOM,
    ESK_PARTITION_NO_MAJORITY,
    ESK_PARTITION_CONDITIONS,
};

struct esk_partition_faults {
    bool has[ESK_PARTITION_CONDITIONS];
    enum esk_partition_condition worst;
    /* A replica is out of sync. That is no fault while a new group elects its first leader. */
    bool lacks_replica;
};

static inline bool esk_condition_is_unwritable(enum esk_partition_condition condition) {
    return condition > ESK_PARTITION_UNDER_REPLICATED;
}

/* Examines any Raft group, in the shard's loop. has_room describes this node's disk. */
struct esk_partition_faults esk_broker_partition_faults(const struct esk_broker_shard *shard,
                                                        uint64_t group_id, bool has_room);
/* Returns the worst fault. A group that has been deleted has none. */
enum esk_partition_condition esk_broker_partition_condition(const struct esk_broker_shard *shard,
                                                            uint64_t group_id);
