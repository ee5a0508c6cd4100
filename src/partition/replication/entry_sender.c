/* SPDX-License-Identifier: Apache-2.0 */
/* Sends a follower the committed entries that it has missed, within the window of its link.
 *
 * Raft would send them all at once, in every partition, and again after each heartbeat. A sender
 * takes over those appends and all later ones, and passes each entry on once. To Raft it is a slow
 * network. If anything goes wrong, the sender ends, its remaining entries count as lost, and Raft
 * probes the follower.
 *
 * Two kinds of traffic do not wait for the window. A follower gets as many bytes as clients add to
 * the log, which it would get without a lag too, so the window never makes a lag grow. It gets all
 * entries at once if clients wait for it. */
#include "partition/replication/flow_private.h"
#include "partition/replication/replication_private.h"

#include "base/min_max.h"

#include <stdlib.h>

#define PIECES_PER_WINDOW 8
#define PIECE_BYTES_MAX (2u << 20)

struct eski_entry_sender {
    struct eski_entry_sender *next;
    struct esk_partition *partition;
    struct eski_flow flow;
    /* An empty append that follows the entries that were sent so far. */
    struct esk_raft_message cursor;
    uint64_t last_index; /* The last entry that Raft takes for sent. */
    bool has_failed;     /* The sender ends when the partition is processed next. */
};

static struct eski_entry_sender *find_sender(const struct eski_replica *replica, uint64_t to) {
    struct eski_entry_sender *sender = replica->entry_senders;
    while (sender != nullptr && sender->cursor.to != to) {
        sender = sender->next;
    }
    return sender;
}

static void end_sender(struct eski_entry_sender *sender) {
    struct eski_entry_sender **place = &sender->partition->replica->entry_senders;
    while (*place != sender) {
        place = &(*place)->next;
    }
    *place = sender->next;
    eski_flow_close(&sender->flow);
    free(sender);
}

void eski_entry_senders_end(struct eski_replica *replica) {
    while (replica->entry_senders != nullptr) {
        end_sender(replica->entry_senders);
    }
}

void eski_entry_senders_destroy(struct eski_replica *replica) {
    for (struct eski_entry_sender *sender; (sender = replica->entry_senders) != nullptr;
         free(sender)) {
        replica->entry_senders = sender->next;
    }
}

/* --- Deciding which entries wait for the window --- */

/* Returns true if the catalogue's users, a leadership transfer or a write wait for `peer`. */
static bool is_awaited(const struct esk_partition *partition,
                       const struct eski_replica_peer *peer) {
    const struct eski_replica *replica = partition->replica;
    if (partition->applies_durably || replica->transferee == peer->replica) {
        return true;
    }
    if (!peer->votes ||
        (partition->unapplied == nullptr && esk_list_empty(&replica->in_sync_waits))) {
        return false;
    }
    struct eski_members members;
    uint32_t voters = 0, others = 0;
    eski_members_get(partition, &members);
    for (size_t i = 0; i < members.count; i++) {
        const struct esk_raft_member *member = &members.all[i];
        voters += member->voter;
        others += member->voter && member->id != peer->replica &&
                  eski_member_is_in_sync(partition, member) &&
                  !eski_replica_peer_find(replica, member->id)->is_full &&
                  find_sender(replica, member->id) == nullptr;
    }
    return 2 * others <= voters || others < esk_partition_min_in_sync(partition);
}

/* Returns how many bytes of the entries after `index` need no room in the window. */
static uint64_t exempt_bytes(const struct esk_partition *partition,
                             const struct eski_replica_peer *peer, uint64_t index) {
    if (index >= partition->commit_index || is_awaited(partition, peer)) {
        return UINT64_MAX;
    }
    return partition->replica->backlog.added_bytes - peer->covered_bytes;
}

/* Returns how many entries after `index` and up to last_index fit in an append of bytes_max, and
 * sets *bytes to their size. */
static uint32_t count_fitting(const struct eski_backlog *backlog, uint64_t index,
                              uint64_t last_index, uint64_t bytes_max, uint64_t *bytes) {
    uint32_t count = 0;
    for (*bytes = 0; index + count < last_index && count < ESK_RAFT_ENTRIES_MAX; count++) {
        const struct eski_backlog_entry *entry = eski_backlog_at(backlog, index + count + 1);
        if (entry == nullptr || *bytes + entry->size > bytes_max) {
            break;
        }
        *bytes += entry->size;
    }
    return count;
}

/* --- Sending the entries --- */

static void send_entries(struct eski_entry_sender *sender, struct eski_replica_peer *peer,
                         uint32_t count) {
    struct esk_partition *partition = sender->partition;
    struct esk_raft_message append = sender->cursor;
    append.count = count;
    append.commit_index = esk_raft_group_commit_index(partition->group);
    if (!eski_append_send(partition, peer, &append)) {
        sender->has_failed = true;
    } else if (count > 0) {
        sender->cursor.index += count;
        sender->cursor.log_term =
            eski_backlog_at(&partition->replica->backlog, sender->cursor.index)->term;
    }
}

/* Sends the next append. Returns false if it must wait. */
static bool send_piece(struct eski_entry_sender *sender, struct eski_replica_peer *peer) {
    const struct eski_backlog *backlog = &sender->partition->replica->backlog;
    uint64_t index = sender->cursor.index, bytes;
    uint64_t first_bytes = eski_backlog_at(backlog, index + 1)->size;
    uint64_t bytes_max = exempt_bytes(sender->partition, peer, index);
    bool is_exempt = first_bytes <= bytes_max;
    if (!is_exempt) {
        bytes_max = ESK_MAX(eski_flow_window(&sender->flow).bytes / PIECES_PER_WINDOW,
                            ESKI_WINDOW_BYTES_MIN);
    }
    bytes_max = ESK_MAX(ESK_MIN(bytes_max, PIECE_BYTES_MAX), first_bytes);
    uint32_t count = count_fitting(backlog, index, sender->last_index, bytes_max, &bytes);
    if (is_exempt) {
        eski_peer_cover(sender->partition->replica, peer, bytes);
    } else if (!eski_flow_begin_piece(&sender->flow, bytes, index + count)) {
        return false;
    }
    send_entries(sender, peer, count);
    return true;
}

/* The log may have been truncated since an earlier term, so nothing may be sent in its name. */
static bool is_current(const struct eski_entry_sender *sender) {
    const struct esk_partition *partition = sender->partition;
    return eski_is_elected(partition) &&
           esk_raft_group_term(partition->group) == sender->cursor.term &&
           eski_replica_peer_find(partition->replica, sender->cursor.to) != nullptr;
}

static void send_pieces(struct eski_entry_sender *sender) {
    const struct eski_replica *replica = sender->partition->replica;
    struct eski_replica_peer *peer = eski_replica_peer_find(replica, sender->cursor.to);
    sender->has_failed |= !is_current(sender) || peer->is_full ||
                          sender->cursor.index < replica->backlog.before_index ||
                          !eski_replica_health(sender->partition->shard, peer->replica).is_alive;
    while (!sender->has_failed && sender->cursor.index < sender->last_index &&
           send_piece(sender, peer)) {
    }
}

static void resume_sender(struct eski_flow *flow) {
    struct eski_entry_sender *sender = ESK_CONTAINER(flow, struct eski_entry_sender, flow);
    send_pieces(sender);
    if (sender->has_failed) {
        eski_partition_mark_ready(sender->partition);
    }
}

static void abort_sender(struct eski_entry_sender *sender) {
    if (is_current(sender)) {
        esk_raft_group_report_unreachable(sender->partition->group, sender->cursor.to);
    }
    end_sender(sender);
}

void eski_entry_senders_process_ready(struct eski_replica *replica) {
    for (struct eski_entry_sender *sender = replica->entry_senders, *next; sender != nullptr;
         sender = next) {
        struct eski_replica_peer *peer = eski_replica_peer_find(replica, sender->cursor.to);
        next = sender->next;
        send_pieces(sender);
        /* The response to an empty append shows whether the pieces were lost or are only late. */
        if (!sender->has_failed && peer->wants_heartbeat && sender->flow.piece_count > 0) {
            send_entries(sender, peer, 0);
        }
        if (sender->has_failed) {
            abort_sender(sender);
        } else if (sender->cursor.index == sender->last_index && sender->flow.piece_count == 0) {
            end_sender(sender);
        }
    }
}

/* --- Handling Raft's appends and the follower's responses --- */

static bool needs_sender(const struct esk_partition *partition,
                         const struct eski_replica_peer *peer,
                         const struct esk_raft_message *append) {
    uint64_t bytes_max = exempt_bytes(partition, peer, append->index), bytes;
    return bytes_max != UINT64_MAX && !peer->is_full &&
           count_fitting(&partition->replica->backlog, append->index, append->index + append->count,
                         bytes_max, &bytes) < append->count;
}

bool eski_entry_sender_take(struct esk_partition *partition, const struct eski_replica_peer *peer,
                            const struct esk_raft_message *append) {
    struct eski_entry_sender *sender = find_sender(partition->replica, peer->replica);
    if (sender != nullptr &&
        (sender->cursor.term != append->term || append->index > sender->last_index)) {
        end_sender(sender);
        sender = nullptr;
    }
    if (sender == nullptr) {
        if (!needs_sender(partition, peer, append)) {
            return false;
        }
        sender = esk_alloc_zeroed(1, sizeof(*sender));
        sender->partition = partition;
        sender->cursor = *append;
        sender->cursor.count = 0;
        sender->next = partition->replica->entry_senders;
        partition->replica->entry_senders = sender;
        eski_flow_open(&sender->flow, partition->shard, esk_replica_node(peer->replica),
                       ESKI_FLOW_OUTBOUND, resume_sender);
    }
    sender->last_index = ESK_MAX(append->index + append->count, sender->last_index);
    return true;
}

void eski_entry_sender_on_response(struct esk_partition *partition,
                                   const struct esk_raft_message *response) {
    struct eski_entry_sender *sender = find_sender(partition->replica, response->from);
    if (sender == nullptr || response->term != sender->cursor.term) {
        return;
    }
    if (!response->rejects) {
        eski_flow_acknowledge(&sender->flow, response->index, eski_node_is_busy(partition->shard));
        if (response->index > sender->cursor.index) {
            abort_sender(sender); /* Raft continues after the entries that the follower has. */
        }
    } else if (response->index <= sender->cursor.index) {
        end_sender(sender); /* The rejection itself makes Raft go back. */
    }
}
