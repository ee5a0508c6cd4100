/* SPDX-License-Identifier: Apache-2.0 */
/* Membership changes (Raft thesis, 4) and the progress of each member. No membership step is taken
 * during a leadership transfer, so this file also drives leadership_transfer.c. */
#include "partition/replication/replication_private.h"

#include "base/mutation.h"

#include <stdlib.h>

/* How many bytes of entries a replica may lack and still count as in-sync. */
#define IN_SYNC_BYTES (16u << 20)

/* Returns about how many bytes of applied entries the member lacks, or UINT64_MAX if the backlog
 * does not have them all. */
static uint64_t lag_bytes(const struct esk_partition *partition,
                          const struct esk_raft_member *member) {
    if (member->match_index >= partition->applied_index) {
        return 0;
    }
    const struct eski_backlog *backlog = &partition->replica->backlog;
    const struct eski_backlog_entry *first = eski_backlog_at(backlog, member->match_index + 1);
    const struct eski_backlog_entry *last = eski_backlog_at(backlog, partition->applied_index);
    return first != nullptr && last != nullptr ? last->position - first->position : UINT64_MAX;
}

bool eski_member_is_in_sync(const struct esk_partition *partition,
                            const struct esk_raft_member *member) {
    const struct eski_replica *replica = partition->replica;
    if (replica == nullptr || member->id == replica->id) {
        return true;
    }
    if (!eski_replica_health(partition->shard, member->id).is_alive || member->is_behind) {
        return false;
    }
    return lag_bytes(partition, member) <= IN_SYNC_BYTES;
}

size_t esk_partition_progress(const struct esk_partition *partition,
                              struct esk_replica_progress progress[ESK_REPLICAS_MAX]) {
    struct eski_members members;
    eski_members_get(partition, &members);
    for (size_t i = 0; i < members.count; i++) {
        const struct esk_raft_member *member = &members.all[i];
        struct eski_snapshot_progress copy = {0};
        const struct eski_replica_peer *peer = nullptr;
        if (partition->replica != nullptr) {
            peer = eski_replica_peer_find(partition->replica, member->id);
            copy = eski_snapshot_sender_progress(partition->replica, member->id);
            uint64_t lag = lag_bytes(partition, member);
            if (!member->is_behind && lag != UINT64_MAX) {
                copy = (struct eski_snapshot_progress){.bytes = lag};
            }
        }
        progress[i] = (struct esk_replica_progress){
            .replica = member->id,
            .node = member->node,
            .votes = member->voter,
            .votes_in_old = peer != nullptr ? peer->votes_in_old : member->voter,
            .votes_in_new = peer != nullptr ? peer->votes_in_new : member->voter,
            .is_in_sync = eski_member_is_in_sync(partition, member),
            .needs_snapshot = member->is_behind,
            .match_index = member->match_index,
            .copied_bytes = copy.copied_bytes,
            .copy_bytes = copy.bytes,
        };
    }
    return members.count;
}

/* --- Driving a membership change towards its target --- */

/* Schedules heartbeats to the live peers that have not responded; `anew` forgets earlier responses.
 * A node counts as alive for a while after it stops responding, and no membership step may rely on
 * such a node. */
static void probe_peers(struct esk_partition *partition, bool anew) {
    struct eski_replica *replica = partition->replica;
    for (uint32_t i = 0; replica != nullptr && i < replica->peer_count; i++) {
        struct eski_replica_peer *peer = &replica->peers[i];
        peer->has_answered &= !anew;
        if (!peer->has_answered && peer->replica != replica->id &&
            eski_replica_health(partition->shard, peer->replica).is_alive) {
            peer->wants_heartbeat = true;
            eski_partition_mark_ready(partition);
        }
    }
}

void esk_partition_change_membership(struct esk_partition *partition,
                                     const struct esk_configuration *wanted) {
    eski_assert_in_loop(partition->shard);
    struct eski_leader_state *leadership = &partition->leadership;
    if (wanted != nullptr && leadership->wanted != nullptr &&
        memcmp(wanted, leadership->wanted, sizeof(*wanted)) == 0) {
        /* Keeps membership_changed from firing again if its handler repeats the same request. */
        return;
    }
    free(leadership->wanted);
    leadership->wanted = nullptr;
    leadership->notified_membership = false;
    if (wanted != nullptr) {
        ESK_ASSERT(esk_configuration_voter_count(wanted) > 0);
        leadership->wanted = esk_alloc(sizeof(*wanted));
        *leadership->wanted = *wanted;
        probe_peers(partition, true);
        eski_partition_mark_ready(partition);
    }
}

bool esk_partition_has_membership(const struct esk_partition *partition) {
    const struct eski_leader_state *leadership = &partition->leadership;
    return eski_is_leading(partition) && leadership->wanted != nullptr &&
           esk_raft_group_has_membership(partition->group, leadership->wanted);
}

static bool is_changing_membership(const struct esk_partition *partition) {
    const struct eski_leader_state *leadership = &partition->leadership;
    return eski_is_leading(partition) && leadership->wanted != nullptr &&
           !leadership->notified_membership && !esk_partition_has_membership(partition);
}

static void step_membership(struct esk_partition *partition) {
    struct esk_configuration next;
    uint32_t live = 0;
    for (uint32_t i = 0; i < partition->replica->peer_count; i++) {
        const struct eski_replica_peer *peer = &partition->replica->peers[i];
        bool is_there = eski_replica_health(partition->shard, peer->replica).is_alive &&
                        (peer->has_answered || ESK_MUTATED(SILENT_VOTER_COUNTS));
        live |= (uint32_t)is_there << i;
    }
    if (!esk_raft_group_step_membership(partition->group, partition->leadership.wanted, live,
                                        &next)) {
        return;
    }
    struct esk_block *block = esk_block_create(ESK_CONFIGURATION_BYTES_MAX);
    struct esk_writer writer = esk_writer(block->data, block->capacity);
    esk_configuration_write(&writer, &next);
    block->size = (uint32_t)esk_writer_size(&writer);
    struct eski_pending_entry *pending =
        eski_pending_create(partition, ESK_ENTRY_CONFIGURATION, block);
    pending->entry.entry.index = next.index;
    pending->entry.entry.term = esk_raft_group_term(partition->group);
    pending->entry.entry.payload = esk_slice(block->data, block->size);
    eski_pending_store(pending);
}

void eski_members_process_ready(struct esk_partition *partition) {
    bool moves = is_changing_membership(partition);
    if (partition->replica == nullptr && moves) {
        eski_replica_create(partition);
    }
    if (partition->replica == nullptr) {
        return;
    }
    if (partition->replica->transferee != 0) {
        eski_leadership_transfer_advance(partition);
    } else if (!(eski_leadership_transfer_is_needed(partition) &&
                 esk_partition_transfer_leadership(partition, 0)) &&
               moves) {
        step_membership(partition);
    }
}

bool eski_members_tick(struct esk_partition *partition) {
    /* Restart the transfer, because the TimeoutNow message may have been lost. */
    if (partition->replica->transferee != 0) {
        esk_raft_group_transfer_leadership(partition->group, partition->replica->id);
        eski_leadership_transfer_advance(partition);
        eski_partition_mark_ready(partition);
        return true;
    }
    if (is_changing_membership(partition)) {
        probe_peers(partition, false);
        eski_members_process_ready(partition);
        return true;
    }
    return false;
}
