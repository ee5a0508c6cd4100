/* SPDX-License-Identifier: Apache-2.0 */
/* A replica's list of peers, and its backlog of recent entries. The leader never reads the journal
 * for a follower: it sends entries from the backlog, or else a snapshot
 * (replication/snapshot_sender.c). Followers keep a backlog too, because any of them may lead next.
 * Entries share their blocks with the memory tail. */
#include "partition/log/raft/raft.h"

#include "base/min_max.h"
#include "base/mutation.h"

#include <stdlib.h>

/* The applied entries in a shard's backlogs may use a quarter of tail_bytes_max, in addition to the
 * memory tails. */
#define KEPT_SHARE 4

/* --- The replica's list of peers --- */

struct eski_replica_peer *eski_replica_peer_find(const struct eski_replica *replica, uint64_t id) {
    for (uint32_t i = 0; i < replica->peer_count; i++) {
        if (replica->peers[i].replica == id) {
            return &replica->peers[i];
        }
    }
    return nullptr;
}

void eski_replica_peers_update(struct esk_partition *partition) {
    struct eski_replica *replica = partition->replica;
    const struct esk_configuration members = esk_raft_group_configuration(partition->group);
    const struct esk_configuration old = esk_configuration_old(&members);
    const struct esk_configuration next = esk_configuration_new(&members);
    struct eski_replica_peer *peers = esk_alloc_zeroed(members.count, sizeof(*peers));
    for (uint32_t i = 0; i < members.count; i++) {
        const struct eski_replica_peer *known =
            eski_replica_peer_find(replica, members.replicas[i]);
        peers[i] =
            known != nullptr ? *known : (struct eski_replica_peer){.replica = members.replicas[i]};
        peers[i].votes = esk_configuration_has_voter(&members, members.replicas[i]);
        peers[i].votes_in_old = esk_configuration_has_voter(&old, members.replicas[i]);
        peers[i].votes_in_new = esk_configuration_has_voter(&next, members.replicas[i]);
    }
    eski_proposals_close_grants(replica, UINT64_MAX);
    free(replica->peers);
    replica->peers = peers;
    replica->peer_count = members.count;
    eski_proposals_recount(replica);
}

void eski_replica_create(struct esk_partition *partition) {
    ESK_ASSERT(partition->replica == nullptr);
    struct eski_replica *replica = esk_alloc_zeroed(1, sizeof(*replica));
    partition->replica = replica;
    replica->partition = partition;
    replica->id = esk_raft_group_replica(partition->group);
    replica->election_term = esk_raft_group_term(partition->group);
    esk_list_init(&replica->backlog.keeping);
    esk_list_init(&replica->awake);
    esk_list_init(&replica->queue);
    esk_list_init(&replica->wait_link);
    esk_list_init(&replica->read_barriers);
    esk_list_init(&replica->in_sync_waits);
    esk_list_init(&replica->snapshot_senders);
    esk_list_init(&replica->offered);
    eski_replica_peers_update(partition);
    eski_backlog_restart(replica, partition->applied_index);
    eski_backlog_note_term_end(&replica->backlog, partition->applied_index,
                               partition->applied_term);
    for (struct eski_pending_entry *pending = eski_pending_at(partition, partition->unapplied);
         pending != nullptr; pending = eski_pending_at(partition, pending->link.next)) {
        eski_backlog_add(replica, &pending->entry);
    }
}

void eski_replica_destroy(struct esk_partition *partition) {
    struct eski_replica *replica = partition->replica;
    eski_backlog_restart(replica, 0);
    esk_list_remove(&replica->awake);
    esk_list_remove(&replica->offered);
    esk_list_remove(&replica->wait_link);
    free(replica->peers);
    free(replica);
    partition->replica = nullptr;
}

/* --- The backlog of entries kept for sending --- */

static uint64_t memory_bytes(const struct eski_backlog_entry *entry) {
    return 2 * sizeof(*entry) + (entry->block == nullptr ? 0 : entry->block->capacity);
}

const struct eski_backlog_entry *eski_backlog_at(const struct eski_backlog *backlog,
                                                 uint64_t index) {
    return index <= backlog->before_index || index - backlog->before_index > backlog->count
               ? nullptr
               : &backlog->entries[backlog->head + (index - backlog->before_index - 1)];
}

static void make_place(struct eski_backlog *backlog) {
    if (backlog->head > backlog->capacity / 2) {
        memmove(backlog->entries, backlog->entries + backlog->head,
                backlog->count * sizeof(*backlog->entries));
        backlog->head = 0;
    } else {
        backlog->capacity = backlog->capacity == 0 ? 4 : 2 * backlog->capacity;
        backlog->entries =
            esk_realloc(backlog->entries, backlog->capacity * sizeof(*backlog->entries));
    }
}

void eski_backlog_add(struct eski_replica *replica, const struct eski_entry *entry) {
    struct eski_backlog *backlog = &replica->backlog;
    ESK_ASSERT(entry->entry.index == backlog->before_index + backlog->count + 1);
    const struct eski_backlog_entry *last = eski_backlog_at(backlog, entry->entry.index - 1);
    const struct eski_backlog_entry added = {
        .block = entry->block == nullptr ? nullptr : esk_block_retain(entry->block),
        .term = entry->entry.term,
        .position = last == nullptr ? 0 : last->position + last->size,
        .size = (uint32_t)entry->entry.payload.size,
        .kind = entry->entry.kind,
        .is_proposed =
            esk_entry_has_batch(entry->entry.kind) && eski_is_leading(replica->partition),
    };
    if (added.is_proposed) {
        eski_proposals_add(replica, added.size);
    }
    if (backlog->head + backlog->count == backlog->capacity) {
        make_place(backlog);
    }
    backlog->entries[backlog->head + backlog->count++] = added;
    backlog->open_bytes += added.size;
    backlog->added_bytes += added.size;
    replica->partition->shard->replicas.open_bytes += added.size;
}

static void close_entry(struct eski_replica *replica, const struct eski_backlog_entry *entry) {
    replica->backlog.open_bytes -= entry->size;
    replica->partition->shard->replicas.open_bytes -= entry->size;
    if (entry->is_proposed) {
        eski_proposals_remove(replica, entry->size);
    }
}

void eski_backlog_cut(struct eski_replica *replica, uint64_t index) {
    struct eski_backlog *backlog = &replica->backlog;
    ESK_ASSERT(index > backlog->applied_index);
    while (backlog->before_index + backlog->count >= index) {
        const struct eski_backlog_entry *entry =
            &backlog->entries[backlog->head + --backlog->count];
        close_entry(replica, entry);
        esk_block_release(entry->block);
    }
}

void eski_backlog_note_term_end(struct eski_backlog *backlog, uint64_t index, uint64_t term) {
    struct eski_term_end *ends = backlog->term_ends;
    if (ends[0].term != term) {
        memmove(ends + 1, ends, (ESKI_TERM_ENDS - 1) * sizeof(*ends));
    }
    ends[0] = (struct eski_term_end){index, term};
}

void eski_backlog_keep(struct eski_replica *replica) {
    struct eski_backlog *backlog = &replica->backlog;
    const struct eski_backlog_entry *entry = eski_backlog_at(backlog, ++backlog->applied_index);
    ESK_ASSERT(entry != nullptr);
    if (entry->kind != ESK_ENTRY_TERM) { /* Elections alone must not displace terms with records. */
        eski_backlog_note_term_end(backlog, backlog->applied_index, entry->term);
    }
    close_entry(replica, entry);
    replica->partition->shard->replicas.kept_bytes += memory_bytes(entry);
    if (esk_list_empty(&backlog->keeping)) {
        eski_backlog_favour(replica);
    }
}

void eski_backlog_favour(struct eski_replica *replica) {
    struct eski_backlog *backlog = &replica->backlog;
    esk_list_remove(&backlog->keeping);
    if (backlog->before_index < backlog->applied_index) {
        esk_list_append(&replica->partition->shard->replicas.keeping, &backlog->keeping);
    }
}

static void drop_kept(struct eski_replica *replica, uint64_t index) {
    struct eski_backlog *backlog = &replica->backlog;
    for (; backlog->before_index < index; backlog->before_index++, backlog->count--) {
        const struct eski_backlog_entry *entry = &backlog->entries[backlog->head++];
        replica->partition->shard->replicas.kept_bytes -= memory_bytes(entry);
        esk_block_release(entry->block);
    }
    if (backlog->before_index == backlog->applied_index) {
        esk_list_remove(&backlog->keeping);
    }
    if (backlog->count == 0) {
        free(backlog->entries);
        backlog->entries = nullptr;
        backlog->head = backlog->capacity = 0;
    }
}

static void forget_kept(struct eski_replica *replica, uint64_t index) {
    drop_kept(replica, index);
    esk_raft_group_compact_log(replica->partition->group, index);
}

void eski_backlog_trim(struct eski_replica *replica) {
    struct esk_log_shard *shard = replica->partition->shard;
    uint64_t applied = replica->backlog.applied_index;
    uint64_t index = ESK_MIN(replica->shared_index, applied);
    if (index > replica->backlog.before_index) {
        forget_kept(replica, index);
        eski_backlog_favour(replica);
    }
    while (shard->replicas.kept_bytes > shard->options.tail_bytes_max / KEPT_SHARE) {
        struct eski_replica *oldest =
            ESK_CONTAINER(shard->replicas.keeping.next, struct eski_replica, backlog.keeping);
        ESK_REACHED(BACKLOG_OVERFLOWS);
        forget_kept(oldest, oldest->backlog.before_index + 1);
    }
}

void eski_backlog_restart(struct eski_replica *replica, uint64_t index) {
    struct eski_backlog *backlog = &replica->backlog;
    eski_backlog_cut(replica, backlog->applied_index + 1);
    drop_kept(replica, backlog->applied_index);
    backlog->before_index = backlog->applied_index = index;
}
