/* SPDX-License-Identifier: Apache-2.0 */
/* Frees a group whose log ends in entries that a majority has no room for. The leader appended them
 * before it learned that the disks were full. They block every later entry, including the trims and
 * membership changes that would free those disks.
 *
 * The leader refuses further batches by then (log/write/room.c), and asks the full voters to
 * store the blocked entries below their watermarks. A voter stores only as much as its watermark
 * has room for, so that the catalogue and the commits can always be written. If the voters that
 * still refuse are a majority, the leader makes one of them campaign. That voter's log then
 * replaces the blocked entries, which nobody has acknowledged.
 *
 * A voter that cannot store all that it lacks, as when it is far behind, blocks the group if the
 * majority needs it. The leader, even a new one that has committed nothing, then raises its log
 * start to what a trim or retention calls for, without waiting for the entry. The voter adopts that
 * log start (trimmed_records.c), and needs only the records after it. Both delete only committed
 * records that were meant to be deleted. The entry follows later (log/write/log_start.c).
 *
 * Only voters that lack at most 4 MiB of committed entries are asked to store the blocked ones. A
 * tiered partition's log start is never raised without an entry, and a trim is acknowledged only
 * when its entry has committed. */
#include "partition/replication/replication_private.h"

#include "base/time_units.h"
#include "partition/log/tier.h"
#include "partition/trim.h"

#define BLOCKED_NS ESK_NS_PER_S /* How long nothing must have been committed. */
/* After this long without a commit, a voter counts as stalled whatever the reason is. */
#define STALLED_NS (5 * ESK_NS_PER_S)

/* Returns the node of a voter that lacks room for the last entries, or 0. A voter whose snapshot
 * does not fit need not be full. */
static uint32_t find_blocking_node(const struct esk_partition *partition) {
    struct eski_members members;
    eski_members_get(partition, &members);
    for (size_t i = 0; i < members.count; i++) {
        const struct esk_raft_member *member = &members.all[i];
        if (member->id == partition->replica->id || !member->voter ||
            member->match_index >= esk_raft_group_last_index(partition->group)) {
            continue;
        }
        const struct esk_node_health health = eski_replica_health(partition->shard, member->id);
        if (health.is_alive && (health.is_full || member->is_behind)) {
            return member->node;
        }
    }
    return 0;
}

static bool is_blocked_for(const struct esk_partition *partition, uint64_t duration_ns) {
    const struct eski_replica *replica = partition->replica;
    return replica->blocked_since_ns != 0 && replica->blocked_index == partition->applied_index &&
           eski_now_ns(partition) >= replica->blocked_since_ns + duration_ns;
}

bool esk_partition_is_stalled(const struct esk_partition *partition) {
    return partition->machine == nullptr && esk_partition_is_blocked_leader(partition) &&
           is_blocked_for(partition, eski_majority_lacks_room(partition) ? BLOCKED_NS : STALLED_NS);
}

/* Returns whether the voter lacks so few committed entries that its watermark leaves room for them.
 */
static bool is_close_behind(const struct esk_partition *partition, uint64_t voter) {
    struct eski_members members;
    uint64_t index = 0, bytes = 0;
    eski_members_get(partition, &members);
    for (size_t i = 0; i < members.count; i++) {
        index = members.all[i].id == voter ? members.all[i].match_index : index;
    }
    /* A new leader may not know the voter's log yet, but sends it only entries of its backlog. */
    for (uint64_t at = partition->commit_index; at > index && bytes <= ESKI_OPEN_BYTES_MAX; at--) {
        const struct eski_backlog_entry *entry = eski_backlog_at(&partition->replica->backlog, at);
        if (entry == nullptr) {
            break;
        }
        bytes += entry->size;
    }
    return bytes <= ESKI_OPEN_BYTES_MAX;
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
    } else if (eski_is_elected(partition) && peer != nullptr && peer->votes &&
               is_blocked_for(partition, BLOCKED_NS) && eski_majority_lacks_room(partition) &&
               is_close_behind(partition, from)) {
        struct eski_replica_message request = {
            .kind = ESKI_REPLICA_OVERDRAW,
            .last_index = esk_raft_group_last_index(partition->group),
        };
        eski_replica_message_send(partition, from, &request, nullptr);
    }
}

static void raise_log_start(struct esk_partition *partition) {
    const uint64_t offset = partition->replica->wanted_log_start;
    /* The log start of a tiered partition must follow its manifest, so it needs the entry. */
    if (eski_manifest_of(partition) != nullptr) {
        return;
    }
    if (offset > partition->log_start && offset > partition->replica->raised_log_start) {
        partition->replica->raised_log_start = offset;
    }
    eski_segment_writer_raise_log_start(partition, offset);
    if (offset > partition->checkpoint.next_offset) {
        eski_segment_writer_request_checkpoint(partition);
    }
}

/* If the voters that cannot store the last entries are a majority by themselves, returns the one
 * with the longest log. Otherwise returns 0. A new leader knows none of their logs, so ties go to
 * another voter in each term. */
static uint64_t choose_full_successor(const struct esk_partition *partition) {
    const struct eski_replica *replica = partition->replica;
    const struct esk_raft_member *best = nullptr;
    struct eski_members members;
    uint32_t places = 0;
    eski_members_get(partition, &members);
    for (size_t i = 0; i < members.count; i++) {
        const struct esk_raft_member *member =
            &members.all[(i + esk_raft_group_term(partition->group)) % members.count];
        const struct eski_replica_peer *peer = eski_replica_peer_find(replica, member->id);
        const struct esk_node_health health = eski_replica_health(partition->shard, member->id);
        if (member->id == replica->id || !member->voter || !health.is_alive ||
            !(member->is_behind || (health.is_full && peer->is_full))) {
            continue;
        }
        places |= UINT32_C(1) << (peer - replica->peers);
        if (!member->is_behind && (best == nullptr || member->match_index > best->match_index)) {
            best = member;
        }
    }
    return best != nullptr && eski_peers_are_majority(replica, places) ? best->id : 0;
}

/* A leader never removes its own entries, but a successor that lacks them does. The election is an
 * ordinary one, so it cannot lose a committed entry (Raft thesis, 3.6.1 and 3.10). */
static void give_up_blocked_entries(struct esk_partition *partition) {
    const uint64_t successor = choose_full_successor(partition);
    if (successor != 0) {
        struct eski_replica_message request = {.kind = ESKI_REPLICA_RAFT,
                                               .raft.kind = ESK_RAFT_TIMEOUT_NOW,
                                               .log_start = eski_log_start_to_report(partition)};
        eski_replica_message_send(partition, successor, &request, nullptr);
        partition->replica->blocked_since_ns = eski_now_ns(partition);
    }
}

bool eski_full_majority_tick(struct esk_partition *partition) {
    struct eski_replica *replica = partition->replica;
    if (!eski_is_elected(partition) ||
        partition->commit_index >= esk_raft_group_last_index(partition->group)) {
        replica->blocked_since_ns = replica->wanted_log_start = 0;
        return false;
    }
    replica->blocking_node = find_blocking_node(partition);
    if (replica->blocking_node == 0) {
        replica->blocked_since_ns = 0;
    } else if (!is_blocked_for(partition, 0)) {
        replica->blocked_since_ns = eski_now_ns(partition);
        replica->blocked_index = partition->applied_index;
    } else if (is_blocked_for(partition, BLOCKED_NS)) {
        note_stalled_members(partition);
        raise_log_start(partition);
        if (partition->machine == nullptr && is_blocked_for(partition, STALLED_NS)) {
            give_up_blocked_entries(partition);
        }
    }
    return replica->blocked_since_ns != 0;
}
