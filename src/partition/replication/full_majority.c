/* SPDX-License-Identifier: Apache-2.0 */
/* Frees a group whose log ends in entries that a majority has no room for. The leader appended them
 * before it learned that the disks were full. They block every later entry, including the trims and
 * membership changes that would free those disks.
 *
 * No leader may remove entries from its own log. The leader therefore resigns and abstains from the
 * election. The full voters elect one of themselves, and the first entry of the new term replaces
 * the blocked entries. That is an ordinary election, so no committed entry can be lost, and the
 * other voters may run any release. The new leader then transfers the leadership to a node with
 * room, which refuses batches (log/write/admission.c).
 *
 * The full voters are too few to win if they block the entries together with a voter that is dead
 * or stalled, for example because its snapshot does not fit. They also fail if one of them cannot
 * even store a vote, which shows when the leader is elected again. The leader then refuses batches
 * too, and asks the full voters to store the blocked entries in their journals. */
#include "partition/replication/replication_private.h"

#include "base/time_units.h"
#include "partition/log/name.h"

#define BLOCKED_NS ESK_NS_PER_S /* How long nothing must have been committed. */
/* After this long without a commit, a voter counts as stalled whatever the reason is. */
#define STALLED_NS (5 * ESK_NS_PER_S)
/* With five voters, the successor may hold some of the entries too, and resign in turn. */
#define ABSTENTION_NS (10 * ESK_NS_PER_S)

static bool is_full_and_behind(const struct esk_partition *partition, uint64_t replica) {
    const struct esk_node_health health = eski_replica_health(partition->shard, replica);
    struct eski_members members;
    if (replica == partition->replica->id || !health.is_alive || !health.is_full) {
        return false;
    }
    eski_members_get(partition, &members);
    for (size_t i = 0; i < members.count; i++) {
        if (members.all[i].id == replica) {
            return members.all[i].match_index < esk_raft_group_last_index(partition->group);
        }
    }
    return false;
}

static bool waits_for_full_voter(const struct esk_partition *partition) {
    const struct eski_replica *replica = partition->replica;
    if (!eski_is_elected(partition) ||
        partition->commit_index >= esk_raft_group_last_index(partition->group)) {
        return false;
    }
    for (uint32_t i = 0; i < replica->peer_count; i++) {
        if (replica->peers[i].votes && is_full_and_behind(partition, replica->peers[i].replica)) {
            return true;
        }
    }
    return false;
}

static bool is_blocked_for(const struct esk_partition *partition, uint64_t duration_ns) {
    const struct eski_replica *replica = partition->replica;
    return replica->blocked_since_ns != 0 && replica->blocked_index == partition->applied_index &&
           eski_now_ns(partition) >= replica->blocked_since_ns + duration_ns;
}

/* Below ESK_LEVEL_FULL_VOTERS, another resignation is the only remedy after one that has failed. */
static bool may_elect_successor(const struct esk_partition *partition) {
    return eski_majority_passes(partition, is_full_and_behind) &&
           (partition->replica->abstains_until_ns == 0 ||
            !esk_log_shard_has_level(partition->shard, ESK_LEVEL_FULL_VOTERS));
}

static void note_stalled_members(struct esk_partition *partition) {
    struct eski_members members;
    eski_members_get(partition, &members);
    for (size_t i = 0; i < members.count; i++) {
        const struct esk_raft_member *member = &members.all[i];
        if (member->id != partition->replica->id &&
            member->match_index <= partition->commit_index &&
            is_blocked_for(partition, member->is_behind ? BLOCKED_NS : STALLED_NS)) {
            eski_replica_peer_find(partition->replica, member->id)->stalled_index =
                partition->commit_index + 1;
        }
    }
}

void eski_full_majority_receive(struct esk_partition *partition,
                                const struct eski_replica_message *message) {
    uint64_t from = message->raft.from;
    const struct eski_replica_peer *peer = eski_replica_peer_find(partition->replica, from);
    if (message->kind == ESKI_REPLICA_OVERDRAW) {
        if (from == esk_raft_group_leader_replica(partition->group)) {
            partition->replica->overdraw_index = message->last_index;
        }
    } else if (eski_is_elected(partition) && peer != NULL && peer->votes &&
               is_blocked_for(partition, BLOCKED_NS) && eski_majority_lacks_room(partition) &&
               !may_elect_successor(partition) &&
               esk_log_shard_has_level(partition->shard, ESK_LEVEL_FULL_VOTERS)) {
        struct eski_replica_message request = {
            .kind = ESKI_REPLICA_OVERDRAW,
            .last_index = esk_raft_group_last_index(partition->group),
        };
        eski_replica_message_send(partition, from, &request, NULL);
    }
}

bool eski_full_majority_tick(struct esk_partition *partition) {
    struct eski_replica *replica = partition->replica;
    uint64_t now_ns = eski_now_ns(partition);
    if (!waits_for_full_voter(partition)) {
        replica->blocked_since_ns = 0;
        return false;
    }
    if (!is_blocked_for(partition, 0)) {
        if (replica->blocked_index != partition->applied_index) {
            replica->abstains_until_ns = 0;
        }
        replica->blocked_since_ns = now_ns;
        replica->blocked_index = partition->applied_index;
    } else if (!may_elect_successor(partition)) {
        note_stalled_members(partition);
    } else if (is_blocked_for(partition, BLOCKED_NS)) {
        const struct eski_partition_name name =
            eski_partition_name(partition->shard, partition->group_id);
        ESK_LOG(partition->shard->options.log, ESK_LOG_INFO, "leader-resigns",
                "a majority has no room for the last entries, so this leader resigns and lets its "
                "successor drop them; they were never acknowledged",
                esk_field_text("topic", name.topic), esk_field_u64("partition", name.partition));
        replica->blocked_since_ns = 0;
        replica->abstains_until_ns = now_ns + ABSTENTION_NS;
        eski_election_drop_leader(partition);
    }
    return true;
}

bool eski_full_majority_abstains(const struct esk_partition *partition) {
    return eski_now_ns(partition) < partition->replica->abstains_until_ns &&
           partition->applied_index == partition->replica->blocked_index;
}
