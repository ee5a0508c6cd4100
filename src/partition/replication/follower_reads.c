/* SPDX-License-Identifier: Apache-2.0 */
/* Decides whether a follower may serve consumers (KIP-392), and keeps such a follower up to date.
 *
 * A follower normally learns of a commit with the next entry or with a late reminder. A follower
 * that has consumers subscribes to commits, and the leader then sends a heartbeat after each
 * commit. Fetches renew the subscription, and it expires without them, so an idle group needs no
 * timer. A lost subscription only delays records. */
#include "partition/follower_reads.h"

#include "base/time_units.h"
#include "partition/replication/replication_private.h"

#define SUBSCRIPTION_NS (60000 * ESK_NS_PER_MS)
#define RENEWAL_NS (10000 * ESK_NS_PER_MS)
/* A follower that has had entries but applied none for this long sends its consumers away. */
#define STUCK_NS (2000 * ESK_NS_PER_MS)
/* A follower that leaves a heartbeat unanswered for this long gets no more consumers. A lost
 * replica on a live node looks in sync for as long as nothing is written, but it never responds. */
#define PROBE_NS (250 * ESK_NS_PER_MS)

/* --- The follower's side --- */

static bool is_being_rebuilt(const struct esk_partition *partition) {
    return esk_raft_group_is_lost(partition->group) || eski_awaits_snapshot(partition) ||
           partition->replica->install != nullptr || !esk_list_empty(&partition->replica->offered);
}

static bool keeps_up(const struct esk_partition *partition) {
    const struct esk_log_shard *shard = partition->shard;
    uint64_t stuck_since_ns = partition->replica->stuck_since_ns;
    return !shard->failed && !shard->replicas.is_slow &&
           esk_counter_get(&shard->metrics.is_full) == 0 &&
           (stuck_since_ns == 0 || eski_now_ns(partition) < stuck_since_ns + STUCK_NS);
}

bool esk_partition_admit_follower_read(struct esk_partition *partition) {
    eski_assert_in_loop(partition->shard);
    struct eski_replica *replica = partition->replica;
    if (replica == nullptr || !eski_is_serving(partition) || is_being_rebuilt(partition)) {
        return false;
    }
    uint64_t leader = esk_raft_group_leader_replica(partition->group);
    if (leader == 0 || leader == replica->id || !eski_majority_lives(partition) ||
        !keeps_up(partition)) {
        return false;
    }
    if (eski_now_ns(partition) >= replica->resubscribe_ns) {
        replica->resubscribe_ns = eski_now_ns(partition) + RENEWAL_NS;
        eski_replica_message_send(
            partition, leader,
            &(struct eski_replica_message){.kind = ESKI_REPLICA_COMMIT_SUBSCRIPTION}, nullptr);
    }
    return true;
}

void eski_follower_reads_interrupt(struct esk_partition *partition) {
    if (partition->replica != nullptr && partition->replica->resubscribe_ns != 0) {
        partition->replica->resubscribe_ns = 0;
        eski_reads_wake(partition);
    }
}

bool esk_log_shard_is_leaving(const struct esk_log_shard *shard) {
    return shard->replicas.is_leaving;
}

void esk_log_shard_set_impaired(struct esk_log_shard *shard, bool is_impaired) {
    eski_assert_in_loop(shard);
    shard->reads.is_impaired = is_impaired;
}

/* --- The leader's side --- */

void eski_follower_subscribe(struct esk_partition *partition, struct eski_replica_peer *peer) {
    peer->subscribed_until_ns = eski_now_ns(partition) + SUBSCRIPTION_NS;
    peer->wants_heartbeat = true;
    eski_partition_mark_ready(partition);
}

bool esk_partition_delegate_read(struct esk_partition *partition, uint32_t node) {
    eski_assert_in_loop(partition->shard);
    struct eski_replica *replica = partition->replica;
    if (replica == nullptr || !eski_is_leading(partition) || !eski_majority_lives(partition)) {
        return false;
    }
    struct eski_members members;
    eski_members_get(partition, &members);
    for (size_t i = 0; i < members.count; i++) {
        const struct esk_raft_member *member = &members.all[i];
        struct eski_replica_peer *peer = eski_replica_peer_find(replica, member->id);
        const struct esk_node_health health = eski_replica_health(partition->shard, member->id);
        if (member->node != node || member->id == replica->id || !member->voter ||
            !eski_member_is_in_sync(partition, member) || peer->is_full || peer->reminders > 0 ||
            !health.can_lead || health.is_on_probation) {
            continue;
        }
        eski_follower_subscribe(partition, peer);
        if (peer->probe_deadline_ns == 0) {
            peer->probe_deadline_ns = eski_now_ns(partition) + PROBE_NS;
        }
        return eski_now_ns(partition) < peer->probe_deadline_ns;
    }
    return false;
}
