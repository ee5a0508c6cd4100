/* SPDX-License-Identifier: Apache-2.0 */
/* Decides which replica serves a fetch item (KIP-392). A leader outside the client's rack names a
 * follower in that rack. The follower serves what it has applied, and all of that is committed.
 *
 * Only a leader may report an offset as out of range, because that makes the client reset its
 * position. A follower sends the client back to the leader instead. The leader checks the offset
 * before it names a follower, so the client is not sent back and forth. */
#include "broker/consume/fetch_private.h"

#include "broker/metadata/replica_set.h"
#include "model/offset_range.h"
#include "partition/follower_reads.h"

static bool may_use_followers(const struct eski_shard_fetch *shard_fetch) {
    return shard_fetch->fetch->rack_nodes != nullptr && shard_fetch->owner->transport != nullptr;
}

static bool is_in_rack(const struct eski_shard_fetch *shard_fetch, uint32_t node) {
    return esk_node_set_has(shard_fetch->fetch->rack_nodes, node);
}

/* The leader and the follower both apply this rule, to the leader's latest announcement. */
static bool is_readable(const struct esk_replica_set *set, uint32_t node) {
    return set->leader != 0 && node != set->leader && esk_node_set_has(&set->in_sync, node) &&
           !esk_node_set_has(&set->adding, node) && !esk_node_set_has(&set->leaving, node);
}

/* Returns whether a client without a rack may read from this replica although another node leads. A
 * node that is full sends all such clients away, but one that is stopping does not. */
static bool may_stay_at_follower(const struct esk_fetch_item *item,
                                 const struct esk_partition *partition) {
    const struct esk_broker *broker = item->shard_fetch->owner->broker;
    bool is_stopping = esk_log_shard_is_leaving(item->shard_fetch->owner->owned->log);
    return item->shard_fetch->fetch->stays_at_follower && item->leader_epoch < 0 &&
           item->shard_fetch->owner->transport != nullptr && partition != nullptr &&
           esk_partition_leader(partition) != 0 &&
           esk_partition_leader(partition) != broker->node &&
           (atomic_load(&broker->can_lead) || (is_stopping && esk_broker_has_room(broker)));
}

bool eski_fetch_is_at_follower(const struct esk_fetch_item *item,
                               const struct esk_partition *partition) {
    if (item->shard_fetch->fetch->rack_nodes == nullptr) {
        return may_stay_at_follower(item, partition);
    }
    uint32_t self = esk_broker_node(item->shard_fetch->owner);
    return may_use_followers(item->shard_fetch) && is_in_rack(item->shard_fetch, self) &&
           (partition == nullptr || esk_partition_leader(partition) != self);
}

enum esk_err eski_fetch_send_to_leader(struct esk_fetch_item *item, enum esk_err err) {
    if (item->shard_fetch->fetch->rack_nodes == nullptr) {
        return ESK_ERR_NOT_LEADER; /* The client takes this node for the leader. */
    }
    /* Older releases of librdkafka stay with a follower after an error, but follow this hint. */
    const struct esk_broker_shard *shard = item->shard_fetch->owner;
    uint32_t leader = esk_broker_leader(shard, item->group_id);
    item->preferred_node = leader != esk_broker_node(shard) ? leader : 0;
    return err;
}

enum esk_err eski_fetch_check_follower(struct esk_fetch_item *item,
                                       struct esk_partition *partition) {
    const struct esk_broker_shard *shard = item->shard_fetch->owner;
    const struct esk_replica_set set = esk_broker_replica_set(shard, item->group_id);
    /* A client that names its rack knows how to return to the leader before this node exits. */
    bool must_leave = item->shard_fetch->fetch->rack_nodes != nullptr &&
                      esk_log_shard_is_leaving(shard->owned->log);
    if (partition == nullptr || must_leave || !is_readable(&set, esk_broker_node(shard)) ||
        set.epoch > esk_partition_leader_epoch(partition) ||
        !esk_partition_admit_follower_read(partition)) {
        return eski_fetch_send_to_leader(item, ESK_ERR_NOT_LEADER);
    }
    enum esk_err err = esk_partition_check_epoch(partition, item->leader_epoch);
    const bool is_confirmed = false;
    if (err != ESK_OK || esk_offset_check(item->offset, item->start_offset, item->high_watermark,
                                          is_confirmed) == ESK_OK) {
        return err;
    }
    return eski_fetch_send_to_leader(item, item->offset < item->start_offset
                                               ? ESK_ERR_NOT_LEADER
                                               : ESK_ERR_OFFSET_NOT_AVAILABLE);
}

bool eski_fetch_send_to_follower(struct esk_fetch_item *item, struct esk_partition *partition) {
    const struct eski_shard_fetch *shard_fetch = item->shard_fetch;
    if (!may_use_followers(shard_fetch) || item->bytes > 0 ||
        is_in_rack(shard_fetch, esk_broker_node(shard_fetch->owner))) {
        return false;
    }
    const struct esk_replica_set set = esk_broker_replica_set(shard_fetch->owner, item->group_id);
    for (uint32_t i = 0; i < set.replicas.count; i++) {
        uint32_t node = set.replicas.nodes[i];
        if (is_in_rack(shard_fetch, node) && is_readable(&set, node) &&
            esk_partition_delegate_read(partition, node)) {
            item->preferred_node = node;
            return true;
        }
    }
    return false;
}
