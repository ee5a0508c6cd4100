/* SPDX-License-Identifier: Apache-2.0 */
/* See partition_condition.h. */
#include "broker/cluster/health/partition_condition.h"

#include "broker/cluster/health/conditions.h"
#include "broker/cluster/registration_private.h"
#include "broker/metadata/leaders_private.h"
#include "broker/metadata/replica_set.h"

/* The numbers of a group's voters on nodes that are not dead. */
struct live_voters {
    uint32_t all, with_room, with_working_disk, in_sync;
};

static struct live_voters count_voters(const struct esk_broker_shard *shard,
                                       const struct esk_node_set *voters,
                                       const struct esk_node_set *in_sync, bool has_room) {
    const struct eski_registration *registration = shard->broker->registration;
    bool is_stalled =
        registration != nullptr &&
        (atomic_load(&registration->stall_detector.conditions) & ESK_CONDITION_DISK_STALLED) != 0;
    struct live_voters live = {0};
    for (uint32_t i = 0; i < voters->count; i++) {
        const struct esk_node_status status = esk_broker_status(shard, voters->nodes[i]);
        bool is_self = voters->nodes[i] == shard->broker->node;
        if (status.liveness != ESK_NODE_DEAD) {
            live.all++;
            live.with_room += is_self ? has_room : !status.is_full;
            live.with_working_disk += is_self ? !is_stalled : status.liveness != ESK_NODE_STALLED;
            live.in_sync += esk_node_set_has(in_sync, voters->nodes[i]);
        }
    }
    return live;
}

static bool awaits_first_leader(const struct esk_broker_shard *shard, uint64_t group_id) {
    const struct eski_registration *registration = shard->broker->registration;
    return registration != nullptr && group_id >= atomic_load(&registration->first_new_group) &&
           eski_leader_info_of(shard, group_id) == nullptr;
}

static uint32_t in_sync_min(const struct esk_broker_shard *shard, uint64_t group_id,
                            uint32_t voter_count) {
    const struct esk_topic *topic = esk_catalogue_topic_of(&shard->catalogue, group_id);
    return topic != nullptr ? esk_min_in_sync_above_majority(&topic->config, voter_count) : 0;
}

/* A replica that a move adds is an extra copy until it votes. A replica that is being rebuilt is
 * added too, but its node is already a voter, so the group lacks one of its copies meanwhile. */
static bool lacks_replica(const struct esk_replica_set *set, const struct esk_node_set *voters) {
    for (uint32_t i = 0; i < set->replicas.count; i++) {
        uint32_t node = set->replicas.nodes[i];
        if (!esk_node_set_has(&set->in_sync, node) &&
            (!esk_node_set_has(&set->adding, node) || esk_node_set_has(voters, node))) {
            return true;
        }
    }
    return false;
}

struct esk_partition_faults esk_broker_partition_faults(const struct esk_broker_shard *shard,
                                                        uint64_t group_id, bool has_room) {
    const struct esk_replica_set set = esk_broker_replica_set(shard, group_id);
    const struct esk_node_set voters = esk_broker_voters(shard, group_id);
    const struct live_voters live = count_voters(shard, &voters, &set.in_sync, has_room);
    uint32_t majority = voters.count / 2 + 1;
    bool is_new = awaits_first_leader(shard, group_id);
    struct esk_partition_faults faults = {.lacks_replica = lacks_replica(&set, &voters)};
    faults.has[ESK_PARTITION_UNDER_REPLICATED] = faults.lacks_replica && !is_new;
    faults.has[ESK_PARTITION_NO_MAJORITY] = live.all < majority;
    if (live.all >= majority) {
        faults.has[ESK_PARTITION_NO_ROOM] = live.with_room < majority;
        faults.has[ESK_PARTITION_MAJORITY_STALLED] = live.with_working_disk < majority;
        faults.has[ESK_PARTITION_NO_LEADER] =
            live.with_room >= majority && set.leader == 0 && !is_new;
        faults.has[ESK_PARTITION_BELOW_MIN_INSYNC] =
            faults.lacks_replica && set.leader != 0 &&
            live.in_sync < in_sync_min(shard, group_id, voters.count);
    }
    for (enum esk_partition_condition each = 0; each < ESK_PARTITION_CONDITIONS; each++) {
        faults.worst = faults.has[each] ? each : faults.worst;
    }
    return faults;
}

enum esk_partition_condition esk_broker_partition_condition(const struct esk_broker_shard *shard,
                                                            uint64_t group_id) {
    return esk_broker_has_raft_group(shard, group_id)
               ? esk_broker_partition_faults(shard, group_id, esk_broker_has_room(shard->broker))
                     .worst
               : ESK_PARTITION_HEALTHY;
}
