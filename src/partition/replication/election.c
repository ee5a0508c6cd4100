/* SPDX-License-Identifier: Apache-2.0 */
/* Decides when a replica starts an election. Liveness heartbeats run between nodes, not per Raft
 * group, so a follower keeps its leader for as long as the leader's node is alive. There are two
 * exceptions: the leader itself asks for votes, or a third replica does and the leader then fails
 * to answer a query. Timing only affects which replica campaigns when; safety does not depend on
 * any clock. election_pacing.c may delay a campaign that is due.
 *
 * No voter campaigns unless a majority of the voters is on live nodes, and a replica that knows a
 * leader votes for no other candidate. A restarted node asks once for each group who leads. */
#include "partition/replication/replication_private.h"

#include "base/assert.h"
#include "base/mutation.h"
#include "base/time_units.h"

/* The delay between the campaigns of consecutive voters: a voter waits this long for each live
 * voter that is ranked before it. */
#define RANK_DELAY_NS (200 * ESK_NS_PER_MS)
#define RETRY_NS (50 * ESK_NS_PER_MS) /* The initial delay before repeating a failed pre-vote. */
/* The extra time before the next campaign after the term was raised, so that the running election
 * can make its votes durable. */
#define ELECTION_NS (400 * ESK_NS_PER_MS)
/* How long a new group's other voters wait for its designated first leader. */
#define BOOTSTRAP_NS (3000 * ESK_NS_PER_MS)
#define DOUBLINGS 5 /* How many times RETRY_NS may double. */
#define SUSPICION_NS (1500 * ESK_NS_PER_MS)

/* Returns this replica's rank: the number of live voters before it in the configuration, counting
 * cyclically from after replica `last`. If `last` is unknown, the start depends on group and
 * term. */
static uint64_t voters_ahead(const struct esk_partition *partition, uint64_t last) {
    const struct eski_replica *replica = partition->replica;
    const struct eski_replica_peer *known = eski_replica_peer_find(replica, last);
    uint64_t first = known != nullptr ? (uint64_t)(known - replica->peers) + 1
                                      : partition->group_id + esk_raft_group_term(partition->group);
    uint64_t count = 0;
    for (uint32_t i = 0; i < replica->peer_count; i++) {
        const struct eski_replica_peer *peer = &replica->peers[(first + i) % replica->peer_count];
        if (peer->replica == replica->id) {
            break;
        }
        count += peer->votes && eski_replica_health(partition->shard, peer->replica).is_alive;
    }
    return count;
}

static void plan_campaign(struct esk_partition *partition, uint64_t wait_ns, uint64_t last,
                          enum eski_campaign_cause cause) {
    uint64_t ahead = voters_ahead(partition, last);
    ahead += partition->shard->replicas.is_slow ? partition->replica->peer_count : 0;
    partition->replica->election_term = esk_raft_group_term(partition->group);
    partition->replica->campaign_ns = eski_now_ns(partition) + wait_ns + ahead * RANK_DELAY_NS;
    eski_pacing_plan(partition, cause, ahead);
}

static void request_heartbeat(struct esk_partition *partition, uint64_t to) {
    eski_replica_message_send(
        partition, to, &(struct eski_replica_message){.kind = ESKI_REPLICA_LEADER_QUERY}, nullptr);
}

static void query_leader(struct esk_partition *partition) {
    const struct eski_replica *replica = partition->replica;
    for (uint32_t i = 0; i < replica->peer_count; i++) {
        if (replica->peers[i].votes && replica->peers[i].replica != replica->id) {
            request_heartbeat(partition, replica->peers[i].replica);
        }
    }
}

void eski_replication_bootstrap(struct esk_partition *partition, bool campaigns_first) {
    partition->replica->is_first_candidate = campaigns_first;
    if (!campaigns_first) {
        partition->replica->awaits_first_leader = true;
        plan_campaign(partition, BOOTSTRAP_NS, 0, ESKI_CAUSE_TIMEOUT);
        query_leader(partition);
    }
    eski_partition_mark_ready(partition);
}

void eski_election_drop_leader(struct esk_partition *partition) {
    ESK_REACHED(LEADER_DROPPED);
    plan_campaign(partition, 0, esk_raft_group_leader_replica(partition->group),
                  ESKI_CAUSE_FIRST_RANK);
    partition->replica->leader_suspected_ns = 0;
    esk_raft_group_forget_leader(partition->group);
    eski_partition_mark_ready(partition);
}

void eski_election_receive(struct esk_partition *partition,
                           const struct eski_replica_message *message) {
    struct eski_replica *replica = partition->replica;
    const struct esk_raft_message *raft = &message->raft;
    uint64_t leader = esk_raft_group_leader_replica(partition->group);
    uint64_t term = esk_raft_group_term(partition->group);
    bool stands = raft->kind == ESK_RAFT_PRE_VOTE; /* A pre-vote carries the next term. */
    replica->pace.saw_campaign |= stands || raft->kind == ESK_RAFT_VOTE;
    if (raft->kind == ESK_RAFT_HEARTBEAT && raft->term >= term) {
        replica->leader_suspected_ns = 0;
        replica->had_heartbeat = true;
    } else if (leader == 0 || leader == replica->id) {
        return;
    } else if (raft->from == leader && raft->term >= term + stands &&
               (stands || message->kind == ESKI_REPLICA_LEADER_QUERY)) {
        eski_election_drop_leader(partition);
        replica->campaign_ns += RANK_DELAY_NS;
    } else if (stands && replica->leader_suspected_ns == 0) {
        replica->leader_suspected_ns = eski_now_ns(partition);
    }
}

static void start_campaign(struct esk_partition *partition) {
    struct eski_replica *replica = partition->replica;
    const struct eski_replica_peer *self = eski_replica_peer_find(replica, replica->id);
    uint8_t jitter;
    /* A replica campaigns only if it knows no leader and its last vote is durable. */
    ESK_ASSERT(esk_raft_group_leader_replica(partition->group) == 0);
    ESK_ASSERT(replica->votes_out == 0);
    esk_random_bytes(partition->shard->platform, &jitter, 1);
    replica->campaign_ns = eski_now_ns(partition) +
                           (RETRY_NS << replica->campaigns) * (256u + jitter) / 256 +
                           eski_pacing_retry_ns(partition);
    replica->pace.cause = ESKI_CAUSE_FIRST_RANK; /* Repeating a pre-vote disrupts nothing. */
    replica->campaigns += replica->campaigns < DOUBLINGS;
    replica->is_first_candidate = false;
    if (self == nullptr || !self->votes || partition->shard->replicas.is_leaving ||
        esk_raft_group_is_lost(partition->group)) {
        query_leader(partition);
        eski_pacing_yield(partition);
    } else {
        replica->pace.saw_campaign = true;
        esk_raft_group_campaign(partition->group);
        eski_partition_advance(partition, nullptr);
    }
}

static bool has_dead_peer(const struct eski_replica *replica) {
    for (uint32_t i = 0; i < replica->peer_count; i++) {
        uint64_t id = replica->peers[i].replica;
        if (id != replica->id && !eski_replica_health(replica->partition->shard, id).is_alive) {
            return true;
        }
    }
    return false;
}

void eski_election_process_ready(struct esk_partition *partition) {
    struct eski_replica *replica = partition->replica;
    /* The term has not fallen since the last campaign was planned. */
    ESK_ASSERT(replica->election_term <= esk_raft_group_term(partition->group));
    replica->awaits_first_leader &= esk_raft_group_term(partition->group) == 0;
    /* The dead peer may be the designated first leader. */
    if (replica->awaits_first_leader && has_dead_peer(replica)) {
        replica->awaits_first_leader = false;
        plan_campaign(partition, RANK_DELAY_NS, 0, ESKI_CAUSE_NO_ANSWER);
    }
    if (esk_raft_group_leader_replica(partition->group) != 0 || !eski_majority_lives(partition)) {
        replica->election_term = esk_raft_group_term(partition->group);
        replica->campaign_ns = 0;
        replica->campaigns = 0;
        eski_pacing_end(partition);
        replica->is_first_candidate &= esk_raft_group_leader_replica(partition->group) == 0;
    } else if (replica->election_term != esk_raft_group_term(partition->group) ||
               replica->votes_out > 0) {
        plan_campaign(partition,
                      ELECTION_NS + (RETRY_NS << replica->campaigns) +
                          eski_pacing_retry_ns(partition),
                      0, ESKI_CAUSE_TIMEOUT);
    } else if (replica->campaign_ns == 0 && replica->is_first_candidate) {
        replica->campaign_ns = eski_now_ns(partition);
        eski_pacing_plan(partition, ESKI_CAUSE_FIRST_RANK, 0);
        eski_partition_mark_ready(partition);
    } else if (replica->campaign_ns == 0) {
        plan_campaign(partition, RANK_DELAY_NS, 0, ESKI_CAUSE_NO_ANSWER);
        query_leader(partition);
    } else if (eski_now_ns(partition) >= replica->campaign_ns && eski_pacing_admit(partition)) {
        start_campaign(partition);
    }
}

bool eski_election_tick(struct esk_partition *partition) {
    struct eski_replica *replica = partition->replica;
    uint64_t leader = esk_raft_group_leader_replica(partition->group);
    if (leader == 0 || leader == replica->id) {
        replica->leader_suspected_ns = 0;
    } else if (replica->leader_suspected_ns != 0 &&
               eski_now_ns(partition) >= replica->leader_suspected_ns + SUSPICION_NS) {
        eski_election_drop_leader(partition);
    } else if (replica->leader_suspected_ns != 0 ||
               (!replica->had_heartbeat && partition->unapplied != nullptr)) {
        request_heartbeat(partition, leader);
    }
    if (replica->campaign_ns != 0 && eski_now_ns(partition) >= replica->campaign_ns &&
        !eski_pacing_holds_back(partition)) {
        eski_partition_mark_ready(partition);
    }
    return replica->leader_suspected_ns != 0 ||
           (replica->campaign_ns != 0 && replica->pace.slot != ESKI_SLOT_QUEUED);
}
