/* SPDX-License-Identifier: Apache-2.0 */
/* Leadership transfer (Raft thesis, 3.10). Before a transfer, the leader stops admitting submits
 * and applies the entries in flight, so that every submit has a known outcome. Only a leader whose
 * own journal is stalled by a full disk skips that wait, and a slow leader limits it. */
#include "partition/replication/replication_private.h"

#include "base/mutation.h"
#include "base/time_units.h"

/* A leadership transfer that takes longer than this is cancelled, and submits are admitted
 * again. */
#define TRANSFER_TIMEOUT_NS (2000 * ESK_NS_PER_MS)

/* How long a slow leader waits for its entries in flight, before TRANSFER_TIMEOUT_NS begins. Those
 * that remain have an unknown outcome. */
#define SLOW_DRAIN_NS (3000 * ESK_NS_PER_MS)

static bool is_on_probation(const struct esk_partition *partition, uint64_t replica) {
    return eski_replica_health(partition->shard, replica).is_on_probation;
}

static bool is_better(const struct esk_partition *partition, const struct esk_raft_member *one,
                      const struct esk_raft_member *other) {
    bool is_sound = !is_on_probation(partition, one->id);
    bool is_other_sound = !is_on_probation(partition, other->id);
    return is_sound != is_other_sound ? is_sound : one->match_index > other->match_index;
}

static bool can_be_transferee(const struct esk_partition *partition,
                              const struct eski_replica_peer *peer) {
    struct esk_node_health health = eski_replica_health(partition->shard, peer->replica);
    return peer->votes && health.is_alive && health.can_lead;
}

/* Returns the best eligible in-sync voter, on `node` unless that is 0. Ties
 * are broken by group id, to spread leaderships. Returns 0 if there is no such voter. */
static uint64_t choose_transferee(const struct esk_partition *partition, uint32_t node) {
    const struct esk_configuration *wanted = partition->leadership.wanted;
    const struct esk_raft_member *best = nullptr;
    struct eski_members members;
    eski_members_get(partition, &members);
    for (size_t i = 0; i < members.count; i++) {
        const struct esk_raft_member *member =
            &members.all[(i + partition->group_id / members.count) % members.count];
        bool stays = wanted == nullptr || esk_configuration_has_voter(wanted, member->id);
        if ((node == 0 ? stays || partition->shard->replicas.is_leaving : member->node == node) &&
            can_be_transferee(partition, eski_replica_peer_find(partition->replica, member->id)) &&
            eski_member_is_in_sync(partition, member) &&
            (best == nullptr || is_better(partition, member, best))) {
            best = member;
        }
    }
    return best == nullptr ? 0 : best->id;
}

/* Returns true if this leader's journal is stalled, so that it cannot apply its pending entries,
 * possibly not even its term's first entry. */
static bool is_stalled(const struct esk_partition *partition) {
    return eski_is_elected(partition) && partition->unapplied != nullptr &&
           eski_journal_is_stalled(partition->shard) && !ESK_MUTATED(WEDGED_LEADER_STAYS);
}

bool esk_partition_transfer_leadership(struct esk_partition *partition, uint32_t node) {
    eski_assert_in_loop(partition->shard);
    struct eski_replica *replica = partition->replica;
    if (replica == nullptr || !(eski_is_leading(partition) || is_stalled(partition))) {
        return false;
    }
    if (replica->transferee == 0 &&
        (replica->transferee = choose_transferee(partition, node)) != 0) {
        replica->transfer_deadline_ns = eski_now_ns(partition) + TRANSFER_TIMEOUT_NS +
                                        (partition->shard->replicas.is_slow ? SLOW_DRAIN_NS : 0);
        eski_partition_mark_ready(partition);
    }
    return replica->transferee != 0 && (node == 0 || esk_replica_node(replica->transferee) == node);
}

bool eski_leadership_transfer_is_pending(const struct esk_partition *partition) {
    const struct eski_replica *replica = partition->replica;
    bool has_transferees = false;
    for (uint32_t i = 0; i < replica->peer_count; i++) {
        has_transferees |= can_be_transferee(partition, &replica->peers[i]);
    }
    return replica->transferee != 0 ||
           (has_transferees && eski_is_elected(partition) && eski_majority_lives(partition));
}

static bool has_sound_successor(const struct esk_partition *partition) {
    uint64_t successor = choose_transferee(partition, 0);
    return successor != 0 && !is_on_probation(partition, successor);
}

static bool has_drained_too_long(const struct esk_partition *partition) {
    return partition->shard->replicas.is_slow && eski_is_elected(partition) &&
           eski_now_ns(partition) + TRANSFER_TIMEOUT_NS >= partition->replica->transfer_deadline_ns;
}

void eski_leadership_transfer_advance(struct esk_partition *partition) {
    struct eski_replica *replica = partition->replica;
    uint64_t leader = esk_raft_group_leader_replica(partition->group);
    /* A configuration that was in flight when the transferee was chosen may since have demoted or
     * removed the transferee. Submits would then wait for the whole timeout. */
    const struct eski_replica_peer *peer = eski_replica_peer_find(replica, replica->transferee);
    if ((leader != 0 && leader != replica->id) ||
        eski_now_ns(partition) >= replica->transfer_deadline_ns || peer == nullptr ||
        !can_be_transferee(partition, peer)) {
        replica->transferee = 0;
        esk_raft_group_transfer_leadership(partition->group, replica->id);
        eski_partition_mark_ready(partition);
        /* Over a slow link, the acknowledgements that a transfer waits for may never arrive in
         * time. An election needs none, and this replica campaigns last. */
        if (has_drained_too_long(partition) && has_sound_successor(partition) &&
            eski_majority_lives(partition)) {
            eski_election_drop_leader(partition);
        }
    } else if (is_stalled(partition) || has_drained_too_long(partition)) {
        esk_raft_group_transfer_leadership(partition->group, replica->transferee);
    } else if (partition->unapplied == nullptr && esk_raft_group_can_submit(partition->group)) {
        ESK_REACHED(HAND_OVER);
        esk_raft_group_transfer_leadership(partition->group, replica->transferee);
    }
}

/* Returns true if this leader is being removed and all wanted voters already vote. The leader stays
 * until then, because a leader change would abort the new members' snapshot installations. */
static bool is_replaced(const struct esk_partition *partition) {
    const struct esk_configuration *wanted = partition->leadership.wanted;
    if (wanted == nullptr || esk_configuration_has_voter(wanted, partition->replica->id)) {
        return false;
    }
    for (uint32_t i = 0; i < wanted->count; i++) {
        const struct eski_replica_peer *peer =
            eski_replica_peer_find(partition->replica, wanted->replicas[i]);
        if (esk_configuration_has_voter(wanted, wanted->replicas[i]) &&
            (peer == nullptr || !peer->votes)) {
            return false;
        }
    }
    return true;
}

bool eski_leadership_transfer_is_needed(const struct esk_partition *partition) {
    const struct esk_log_shard *shard = partition->shard;
    if (!eski_is_leading(partition)) {
        return is_stalled(partition);
    }
    return shard->replicas.is_leaving || is_replaced(partition) || is_stalled(partition) ||
           (shard->replicas.is_slow && has_sound_successor(partition) &&
            !ESK_MUTATED(SLOW_LEADER_STAYS)) ||
           (esk_counter_get(&shard->metrics.is_full) != 0 && !ESK_MUTATED(FULL_LEADER_STAYS));
}
