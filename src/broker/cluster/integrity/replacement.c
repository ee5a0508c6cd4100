/* SPDX-License-Identifier: Apache-2.0 */
/* Replaces a lost replica of any group other than the catalogue.
 *
 * The replica waits until its group has a leader that a majority follows (majority_check.h), which
 * proves that the intact replicas have every committed entry. The catalogue then assigns a new
 * replica id. The old files are set aside, and the leader fills the new replica like any added
 * replica. If the group has no intact majority, the replica waits until an operator accepts the
 * loss (accept_loss.c). */
#include "broker/cluster/integrity/integrity_private.h"
#include "broker/cluster/placement/replica_reconciler_private.h"
#include "broker/cluster/registration_private.h"
#include "broker/metadata/leaders_private.h"
#include "partition/replicas.h"

/* Returns the replica from which the group continued after an accepted loss, if that replica is
 * newer than the local one. Otherwise returns nullptr. */
static const struct esk_placed_replica *find_survivor(const struct esk_placement *placement,
                                                      const struct esk_partition *partition) {
    for (uint32_t i = 0; i < placement->count; i++) {
        const struct esk_placed_replica *replica = &placement->replicas[i];
        if (replica->keeps_log &&
            esk_replica_id(0, replica->serial) > esk_partition_replica(partition)) {
            return replica;
        }
    }
    return nullptr;
}

/* Returns whether the local replica is the one that continues. A restart (broker/tier/restart.h)
 * may choose its node too, but places an empty replica above its term, and leaves the gap itself.
 */
static bool is_survivor(const struct esk_broker_shard *shard, const struct esk_placement *placement,
                        const struct esk_partition *partition) {
    const struct esk_placed_replica *survivor = find_survivor(placement, partition);
    const struct esk_topic *topic = esk_catalogue_topic_of(&shard->catalogue, placement->group_id);
    return survivor != nullptr && survivor->node == shard->broker->node &&
           (placement->gap_end_offset > 0 || topic == nullptr || esk_topic_is_following(topic) ||
            placement->restart_epoch <= esk_raft_group_term(esk_partition_raft_group(partition)));
}

/* Estimates whether the disk can hold both the old files and the new replica, assuming that every
 * lost replica on the node is as large as this one. */
static bool has_room_for_both(const struct esk_broker_shard *shard,
                              const struct esk_partition *partition) {
    struct esk_partition_stats stats;
    esk_partition_stats(partition, &stats);
    uint64_t lost = esk_counter_get(&esk_log_shard_metrics(shard->owned->log)->lost_replicas) + 1;
    uint64_t free_bytes = atomic_load(&shard->broker->registration->free_bytes);
    return free_bytes / lost / shard->broker->journal_count > stats.size_bytes;
}

enum eski_eviction eski_replacement_decide(struct esk_broker_shard *shard,
                                           struct esk_partition *partition) {
    uint64_t group_id = esk_partition_group_id(partition);
    const struct esk_placement placement = esk_catalogue_placement(&shard->catalogue, group_id);
    const struct esk_placed_replica *survivor = find_survivor(&placement, partition);
    if (is_survivor(shard, &placement, partition)) {
        return ESKI_EVICT_LATER;
    }
    /* An empty replica, as on a node that has replaced a destroyed one, has nothing to set aside.
     */
    if (survivor != nullptr && esk_partition_stored_end(partition) > 0) {
        esk_partition_mark_contradicted(partition, "an operator has accepted data loss");
    }
    if (!esk_partition_is_lost(partition)) {
        return ESKI_EVICT_DELETE;
    }
    if (!eski_trusts_catalogue(shard->broker) || !esk_partition_flush(partition)) {
        return ESKI_EVICT_LATER;
    }
    if (survivor != nullptr || esk_partition_is_contradicted(partition)) {
        return ESKI_EVICT_SET_ASIDE;
    }
    return placement.count > 0 && has_room_for_both(shard, partition) ? ESKI_EVICT_SET_ASIDE
                                                                      : ESKI_EVICT_DELETE;
}

static void resume_alone(struct esk_broker_shard *shard, struct esk_partition *partition,
                         const struct esk_placed_replica *survivor) {
    uint64_t group_id = esk_partition_group_id(partition);
    const struct eski_leader_info *last = eski_leader_info_of(shard, group_id);
    esk_partition_mark_lost(partition);
    if (esk_partition_resume_alone(partition, esk_replica_id(survivor->node, survivor->serial),
                                   last != nullptr ? (uint64_t)last->epoch : 0)) {
        ESK_LOG(shard->broker->options.log, ESK_LOG_WARN, "loss-accepted",
                "a partition continues with the records that this node has",
                esk_field_u64("group", group_id),
                esk_field_u64("end", esk_partition_stored_end(partition)));
        eski_replica_reconcile(shard, group_id); /* Applies the topic's settings. */
    }
}

enum eski_replacement_step eski_replacement_advance(struct esk_broker_shard *shard,
                                                    struct esk_partition *partition,
                                                    const struct esk_placement *placement) {
    uint32_t node = shard->broker->node;
    const struct esk_placed_replica *own = esk_placement_on(placement, node);
    const bool survives = is_survivor(shard, placement, partition);
    if (placement->group_id == ESK_CATALOGUE_GROUP ||
        (!survives && !esk_partition_is_lost(partition))) {
        return ESKI_REPLACEMENT_NONE;
    }
    if (!eski_trusts_catalogue(shard->broker) || shard->stopping) {
        return ESKI_REPLACEMENT_WAITS;
    }
    if (survives) {
        esk_partition_require_gap(partition, placement->gap_end_offset);
        resume_alone(shard, partition, own);
    } else if (own == nullptr ||
               esk_replica_id(node, own->serial) != esk_partition_replica(partition)) {
        if (esk_partition_flush(partition)) {
            eski_replica_reconcile(shard, placement->group_id);
        }
    } else {
        uint32_t leader = esk_broker_leader(shard, placement->group_id);
        return leader != 0 && leader != node ? ESKI_REPLACEMENT_REPORT : ESKI_REPLACEMENT_WAITS;
    }
    return ESKI_REPLACEMENT_WAITS;
}
