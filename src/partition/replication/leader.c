/* SPDX-License-Identifier: Apache-2.0 */
/* The leader's duties towards its followers. Followers run no timers for replication, so the leader
 * stays awake until every follower on a live node has acknowledged its last index, commit index and
 * configuration. A lagging follower that does not respond gets a reminder heartbeat, and the
 * response to that heartbeat makes Raft resend the lost entries.
 *
 * The leader of the catalogue or of an offset partition resigns after NO_MAJORITY_NS even if no
 * submit is waiting, so that group members look for the new coordinator. The catalogue's followers
 * are told of each commit at once. */
#include "partition/replication/replication_private.h"

#include "base/min_max.h"
#include "base/mutation.h"
#include "base/time_units.h"
#include "tier/manifest.h"

/* How long a lagging follower may be silent before the leader sends it a first reminder
 * heartbeat. */
#define SILENCE_NS (200 * ESK_NS_PER_MS)
#define REMINDER_NS (25 * ESK_NS_PER_MS) /* The base delay between later reminder heartbeats. */
#define REMINDER_DOUBLINGS 5             /* Lets the delay between reminders double up to 0.8 s. */
/* How long work may wait for a commit while no majority is alive. The leader then ends its
 * leadership with ESK_ERR_NO_QUORUM. */
#define NO_MAJORITY_NS (2000 * ESK_NS_PER_MS)
/* How long work may wait for a commit while a majority is alive. The leader then ends its
 * leadership with ESK_ERR_NO_QUORUM. */
#define NO_PROGRESS_NS (10000 * ESK_NS_PER_MS)

static void plan_reminder(const struct esk_partition *partition, struct eski_replica_peer *peer) {
    peer->remind_ns = eski_now_ns(partition) + (REMINDER_NS << peer->reminders);
}

static bool is_release(const struct eski_backlog_entry *entry) {
    struct esk_manifest_entry change;
    struct esk_error error;
    return entry->kind == ESK_ENTRY_MANIFEST &&
           esk_manifest_entry_decode(esk_slice(entry->block->data, entry->block->size), &change,
                                     &error) == ESK_OK &&
           change.verb == ESK_MANIFEST_RELEASED;
}

/* Without a release, a snapshot would not fit on the full follower. It must then still get entries,
 * which it can store below its watermark once the majority needs it (full_majority.c). */
static bool would_snapshot_free_space(const struct esk_partition *partition,
                                      const struct eski_replica_peer *peer) {
    const struct eski_backlog *backlog = &partition->replica->backlog;
    if (!eski_replica_health(partition->shard, peer->replica).is_full ||
        !eski_follower_may_lack_release(partition, peer->commit_index)) {
        return false;
    }
    for (uint64_t index = ESK_MAX(peer->commit_index, backlog->before_index) + 1;
         index <= backlog->applied_index; index++) {
        if (is_release(eski_backlog_at(backlog, index))) {
            return true;
        }
    }
    return false;
}

void eski_leader_receive(struct esk_partition *partition,
                         const struct eski_replica_message *message) {
    const struct esk_raft_message *raft = &message->raft;
    struct eski_replica_peer *peer = eski_replica_peer_find(partition->replica, raft->from);
    if (peer == nullptr) {
        return;
    }
    if (message->kind == ESKI_REPLICA_RAFT) {
        peer->has_answered = true;
        peer->probe_deadline_ns = 0;
    } else if (message->kind == ESKI_REPLICA_COMMIT_SUBSCRIPTION) {
        eski_follower_subscribe(partition, peer);
    }
    if (raft->kind == ESK_RAFT_APPEND_RESPONSE) {
        eski_entry_sender_on_response(partition, raft);
    }
    if (message->kind == ESKI_REPLICA_SNAPSHOT_REQUEST ||
        (message->kind == ESKI_REPLICA_DISK_FULL && would_snapshot_free_space(partition, peer))) {
        /* Dropping the applied entries from memory makes the leader offer that follower a
         * snapshot. */
        partition->replica->shared_index = partition->applied_index;
        eski_backlog_trim(partition->replica);
    }
    if (message->kind == ESKI_REPLICA_LEADER_QUERY || raft->kind == ESK_RAFT_PRE_VOTE) {
        peer->wants_heartbeat = true;
    } else if (message->kind == ESKI_REPLICA_DISK_FULL ||
               message->kind == ESKI_REPLICA_SNAPSHOT_REQUEST) {
        peer->is_full = true;
        plan_reminder(partition, peer);
        esk_raft_group_report_unreachable(partition->group, peer->replica);
    } else if (message->kind == ESKI_REPLICA_SNAPSHOT_DAMAGED &&
               raft->term == esk_raft_group_term(partition->group)) {
        eski_term_ends_send(partition, peer);
        (void)esk_partition_transfer_leadership(partition, 0);
    } else if (raft->kind == ESK_RAFT_APPEND_RESPONSE && !raft->rejects) {
        peer->is_full = peer->is_offered = false;
        peer->reminders = 0;
        peer->remind_ns = 0;
    }
}

void eski_leader_on_node_up(struct esk_partition *partition, uint32_t node) {
    struct eski_members members;
    eski_members_get(partition, &members);
    for (size_t i = 0; i < members.count; i++) {
        if (members.all[i].node == node && !members.all[i].is_current) {
            eski_replica_peer_find(partition->replica, members.all[i].id)->wants_heartbeat = true;
        }
    }
}

/* --- Tracking the followers' progress and reminding those that lag --- */

static void offer_snapshot(struct esk_partition *partition, struct eski_replica_peer *peer) {
    struct eski_replica_message offer = {
        .kind = ESKI_REPLICA_SNAPSHOT_OFFER,
        .shared_index = eski_forgotten_index(partition),
    };
    peer->is_offered = true;
    eski_replica_message_send(partition, peer->replica, &offer, nullptr);
}

/* Returns the index up to which (inclusive) `member` needs no entries from the backlog. */
static uint64_t needless_index(const struct eski_replica *replica,
                               const struct esk_raft_member *member) {
    if (!member->is_behind) {
        return member->match_index;
    }
    uint64_t index = eski_snapshot_sender_progress(replica, member->id).index;
    return index == 0 || ESK_MUTATED(INSTALL_OUTRUN) ? UINT64_MAX : index;
}

/* Returns true if a follower must learn of this commit index advance immediately, by heartbeat,
 * instead of with the next append. */
static bool is_commit_urgent(const struct esk_partition *partition,
                             const struct eski_replica_peer *peer, uint64_t index) {
    return index > peer->commit_index &&
           (partition->applies_durably ||
            peer->commit_index < partition->recovered.configuration.index ||
            eski_now_ns(partition) < peer->subscribed_until_ns);
}

void eski_leader_process_ready(struct esk_partition *partition) {
    struct eski_replica *replica = partition->replica;
    struct eski_members members;
    bool has_round = eski_read_barriers_advance(partition);
    bool needs_heartbeat = false;
    uint64_t shared_index = partition->applied_index;
    eski_members_get(partition, &members);
    for (size_t i = 0; i < members.count; i++) {
        const struct esk_raft_member *member = &members.all[i];
        struct eski_replica_peer *peer = eski_replica_peer_find(replica, member->id);
        if (member->id == replica->id) {
            continue;
        }
        if (member->match_index >= peer->stalled_index) {
            peer->stalled_index = 0;
        }
        /* What a follower misses while it takes no entries must later pass the link's window. */
        if (member->is_behind || peer->is_full ||
            !eski_replica_health(partition->shard, member->id).is_alive) {
            eski_peer_cover(replica, peer, UINT64_MAX);
        }
        uint64_t index = needless_index(replica, member);
        shared_index = ESK_MIN(index, shared_index);
        if (member->is_behind && !peer->is_offered) {
            offer_snapshot(partition, peer);
        }
        index = ESK_MIN(member->match_index, partition->commit_index);
        peer->wants_heartbeat |= is_commit_urgent(partition, peer, index);
        peer->commit_index = index;
        needs_heartbeat |= peer->wants_heartbeat;
        peer->wants_heartbeat |= has_round && peer->votes;
    }
    replica->shared_index = shared_index;
    if (needs_heartbeat) {
        esk_raft_group_heartbeat(partition->group);
    }
}

/* Schedules a reminder heartbeat for `member` if one is due. Returns true if the leader is still
 * waiting for a response from that member. */
static bool remind_member(struct esk_partition *partition, const struct esk_raft_member *member) {
    struct eski_replica *replica = partition->replica;
    struct eski_replica_peer *peer = eski_replica_peer_find(replica, member->id);
    bool is_current =
        member->is_current || (ESK_MUTATED(RESTS_TOO_EARLY) && partition->unapplied == nullptr);
    if (!eski_replica_health(partition->shard, member->id).is_alive ||
        (is_current && esk_list_empty(&replica->read_barriers))) {
        peer->remind_ns = 0;
        peer->reminders = 0;
        return false;
    }
    if (peer->remind_ns == 0) {
        peer->remind_ns = eski_now_ns(partition) + SILENCE_NS;
    } else if (eski_now_ns(partition) >= peer->remind_ns) {
        peer->reminders += peer->reminders < REMINDER_DOUBLINGS;
        peer->wants_heartbeat = true;
        peer->is_offered = false;
        plan_reminder(partition, peer);
        eski_partition_mark_ready(partition);
    }
    return true;
}

bool eski_leader_tick(struct esk_partition *partition) {
    struct eski_replica *replica = partition->replica;
    struct eski_members members;
    bool is_owed = false;
    eski_members_get(partition, &members);
    for (size_t i = 0; i < members.count; i++) {
        is_owed |= members.all[i].id != replica->id && remind_member(partition, &members.all[i]);
    }
    uint64_t transfer_ns = esk_transfer_ns(replica->backlog.open_bytes);
    uint64_t deadline_ns =
        eski_majority_lives(partition) ? NO_PROGRESS_NS + transfer_ns : NO_MAJORITY_NS;
    if (eski_is_leading(partition) && replica->stuck_since_ns != 0 &&
        eski_now_ns(partition) >= replica->stuck_since_ns + deadline_ns &&
        !ESK_MUTATED(WAITS_FOR_QUORUM)) {
        ESK_REACHED(NO_QUORUM);
        eski_leadership_end(partition, ESK_ERR_NO_QUORUM);
    }
    if (!esk_list_empty(&replica->queue)) {
        /* The group may wait behind another, which needs the grants of other nodes. */
        eski_partition_mark_ready(partition);
    }
    return is_owed;
}
