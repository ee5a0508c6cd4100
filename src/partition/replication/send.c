/* SPDX-License-Identifier: Apache-2.0 */
/* Sends replica messages, without copying their payloads. Nothing is queued here: a message that
 * cannot be sent now counts as lost, and after a lost append Raft probes the follower. */
#include "partition/replication/replication_private.h"

#include "base/min_max.h"
#include "base/time_units.h"

/* The most entry bytes sent to one replica per event loop iteration; the last entry may exceed the
 * limit. */
#define APPEND_BYTES_MAX (6u << 20)
#define RESEND_NS (1000 * ESK_NS_PER_MS)

struct eski_message_scratch *eski_message_scratch_obtain(struct esk_log_shard *shard) {
    if (shard->replicas.scratch == nullptr) {
        shard->replicas.scratch = esk_alloc_zeroed(1, sizeof(struct eski_message_scratch));
    }
    return shard->replicas.scratch;
}

static bool post_message(struct esk_partition *partition,
                         const struct eski_replica_message *message,
                         const struct esk_frame_part *parts, size_t part_count) {
    struct esk_log_shard *shard = partition->shard;
    struct eski_message_scratch *scratch = eski_message_scratch_obtain(shard);
    if (!eski_replica_health(shard, message->raft.to).is_alive) {
        return false;
    }
    scratch->head.size = 0;
    eski_replica_message_write(&scratch->head, message, scratch->leaving);
    return shard->options.peers->send(shard->options.peers_context,
                                      esk_replica_node(message->raft.to), partition->group_id,
                                      esk_buffer_slice(&scratch->head), parts, part_count);
}

void eski_replica_message_send(struct esk_partition *partition, uint64_t to,
                               struct eski_replica_message *message,
                               const struct esk_frame_part *part) {
    message->raft.from = partition->replica->id;
    message->raft.to = to;
    message->raft.term = esk_raft_group_term(partition->group);
    (void)post_message(partition, message, part, part != nullptr);
}

/* What was sent to one replica in this event loop iteration. */
struct outflow {
    uint64_t bytes;
    bool is_broken; /* An append was dropped or shortened, so later appends would leave a gap. */
};

/* Reminders queue up behind a large entry, and the response to each may make Raft send that entry
 * again. After the first such request, the follower therefore gets time to acknowledge it. */
static bool may_send_large(const struct esk_partition *partition, struct eski_replica_peer *peer,
                           uint64_t index) {
    if (peer->large_index != index) {
        return true;
    }
    if (peer->resend_ns == 0) {
        peer->resend_ns = eski_now_ns(partition) + RESEND_NS;
    }
    return eski_now_ns(partition) >= peer->resend_ns;
}

static void send_append(struct esk_partition *partition, struct eski_replica_message *message,
                        struct eski_replica_peer *peer, struct outflow *outflow) {
    struct eski_message_scratch *scratch = eski_message_scratch_obtain(partition->shard);
    struct esk_raft_message *raft = &message->raft;
    uint64_t bytes_max = peer->is_full ? 1 : APPEND_BYTES_MAX;
    size_t part_count = 0;
    uint32_t count = 0;
    uint64_t large_index = 0;
    for (; count < raft->count && outflow->bytes < bytes_max; count++) {
        const struct eski_backlog_entry *entry =
            eski_backlog_at(&partition->replica->backlog, raft->index + 1 + count);
        if (entry == nullptr) {
            break;
        }
        if (entry->size > ESK_LARGE_ENTRY_BYTES) {
            if (!may_send_large(partition, peer, raft->index + 1 + count)) {
                break;
            }
            large_index = raft->index + 1 + count;
        }
        scratch->leaving[count] = (struct esk_entry){
            .term = entry->term, .kind = entry->kind, .payload.size = entry->size};
        if (entry->size > 0) {
            scratch->parts[part_count++] = (struct esk_frame_part){entry->block, 0, entry->size};
        }
        outflow->bytes += entry->size;
    }
    outflow->is_broken = count < raft->count;
    raft->count = count;
    if (count == 0 && outflow->is_broken) {
        return;
    }
    if (!post_message(partition, message, scratch->parts, part_count)) {
        outflow->is_broken = true;
    } else if (large_index != 0) {
        peer->large_index = large_index;
        peer->resend_ns = 0;
    }
}

static struct eski_replica_message raft_envelope(struct esk_partition *partition) {
    return (struct eski_replica_message){
        .kind = ESKI_REPLICA_RAFT,
        .shared_index = partition->replica->shared_index,
        .log_start = eski_log_start_to_report(partition),
        .time_ms = eski_is_elected(partition) ? (uint64_t)esk_partition_time_ms(partition) : 0,
    };
}

bool eski_append_send(struct esk_partition *partition, struct eski_replica_peer *peer,
                      const struct esk_raft_message *append) {
    struct eski_replica_message message = raft_envelope(partition);
    struct outflow outflow = {0};
    message.raft = *append;
    send_append(partition, &message, peer, &outflow);
    return !outflow.is_broken;
}

void eski_peer_cover(const struct eski_replica *replica, struct eski_replica_peer *peer,
                     uint64_t bytes) {
    peer->covered_bytes += ESK_MIN(bytes, replica->backlog.added_bytes - peer->covered_bytes);
}

/* A new leader that this voter's full disk keeps from committing can trim only what it knows to be
 * committed. raft-rs takes a commit index from any response, but puts one only in rejections. */
static void add_commit_to_vote(const struct esk_partition *partition,
                               struct esk_raft_message *raft) {
    if (raft->kind == ESK_RAFT_PRE_VOTE_RESPONSE && !raft->rejects &&
        partition->machine == nullptr && partition->applied_term <= raft->term) {
        raft->commit_index = partition->applied_index;
        raft->commit_term = partition->applied_term;
    }
}

void eski_raft_messages_send(struct esk_partition *partition) {
    struct eski_replica *replica = partition->replica;
    struct outflow outflows[ESK_REPLICAS_MAX] = {0};
    struct eski_replica_message message = raft_envelope(partition);
    const struct esk_raft_message *raft = &message.raft;
    while (esk_raft_group_next_message(partition->group, &message.raft)) {
        struct eski_replica_peer *peer = eski_replica_peer_find(replica, raft->to);
        if (raft->kind == ESK_RAFT_APPEND) {
            if (peer != nullptr && !outflows[peer - replica->peers].is_broken &&
                !eski_entry_sender_take(partition, peer, raft)) {
                send_append(partition, &message, peer, &outflows[peer - replica->peers]);
            }
        } else if (raft->kind != ESK_RAFT_HEARTBEAT || (peer != nullptr && peer->wants_heartbeat)) {
            add_commit_to_vote(partition, &message.raft);
            (void)post_message(partition, &message, nullptr, 0);
        }
    }
    eski_entry_senders_process_ready(replica);
    bool is_elected = eski_is_elected(partition);
    for (uint32_t i = 0; i < replica->peer_count; i++) {
        eski_peer_cover(replica, &replica->peers[i], is_elected ? outflows[i].bytes : UINT64_MAX);
        replica->peers[i].wants_heartbeat = false;
        if (outflows[i].is_broken) {
            esk_raft_group_report_unreachable(partition->group, replica->peers[i].replica);
        }
    }
}
