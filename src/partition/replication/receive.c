/* SPDX-License-Identifier: Apache-2.0 */
/* Handles incoming replica messages. A committed entry cannot be refused later, so a follower
 * reserves space for entries before it passes them to Raft, and shortens the append to the entries
 * that fit. */
#include "partition/replication/replication_private.h"

#include "base/mutation.h"
#include "base/time_units.h"

#define HOLD_NS (2000 * ESK_NS_PER_MS)
#define HOLD_POLL_NS (5 * ESK_NS_PER_MS)
#define MORE_EXPECTED_NS (300 * ESK_NS_PER_MS)

void eski_catch_up_expect_more(struct esk_log_shard *shard) {
    esk_counter_set(&shard->metrics.catching_up_until_ns,
                    esk_loop_now_ns(shard->loop) + MORE_EXPECTED_NS);
}

static bool has_entry(const struct esk_partition *partition, const struct esk_entry *entry) {
    const struct eski_backlog_entry *own =
        eski_backlog_at(&partition->replica->backlog, entry->index);
    return entry->index <= partition->applied_index || (own != nullptr && own->term == entry->term);
}

/* Copies the append's new entries into `arrived` and reserves space for each. If an entry cannot be
 * admitted, shortens raft->count to end before that entry and returns the error. */
static enum esk_err admit_entries(struct esk_partition *partition, struct esk_raft_message *raft,
                                  const struct esk_entry *entries, struct esk_link *arrived) {
    if (raft->index > esk_raft_group_last_index(partition->group) ||
        raft->term < esk_raft_group_term(partition->group)) {
        raft->count = 0; /* Raft will reject this append. */
    }
    uint32_t i = 0;
    while (i < raft->count && has_entry(partition, &entries[i])) {
        i++;
    }
    /* The direct write in progress may contain entries that this append would truncate. */
    if (i < raft->count && entries[i].index <= esk_raft_group_last_index(partition->group) &&
        eski_file_lock_has(partition, ESKI_USE_DIRECT_WRITE)) {
        raft->count = 0;
        return ESK_ERR_AGAIN;
    }
    for (; i < raft->count; i++) {
        struct eski_pending_entry *pending = eski_pending_copy(partition, &entries[i]);
        enum esk_err err = pending == nullptr ? ESK_ERR_CORRUPT : eski_admit_arrived(pending);
        if (err != ESK_OK) {
            if (pending != nullptr) {
                pending->batch_bytes = 0; /* No space was reserved, so none must be released. */
                eski_pending_destroy(pending);
            }
            raft->count = i;
            return err;
        }
        if (pending->batch_bytes > 0 ||
            (partition->machine != nullptr && entries[i].kind != ESK_ENTRY_TERM)) {
            eski_downtime_prepare_write(partition);
        }
        esk_list_append(arrived, &pending->link);
    }
    return ESK_OK;
}

/* Returns true if the follower's disk is full or a snapshot installation failed recently. The
 * follower then adopts the leader's log start directly, because the retention entries that would
 * free space come after entries that do not fit. */
static bool is_short_of_disk(const struct esk_partition *partition) {
    return (esk_counter_get(&partition->shard->metrics.is_full) != 0 ||
            eski_now_ns(partition) < partition->replica->install_after_ns) &&
           !ESK_MUTATED(FULL_FOLLOWER_KEEPS_ALL);
}

static void adopt_log_start(struct esk_partition *partition,
                            const struct eski_replica_message *message) {
    if (message->raft.from == esk_raft_group_leader_replica(partition->group) &&
        is_short_of_disk(partition)) {
        eski_trimmed_records_drop(partition, message->log_start);
    }
}

/* Returns whether the message shows that the sender's offsets name the same records as this
 * replica's. A vote does not: it may come from a replica with entries that the group has lost and
 * replaced (lost.c). */
static bool shows_matching_log(const struct esk_partition *partition,
                               const struct esk_raft_message *raft) {
    if (raft->term != esk_raft_group_term(partition->group) ||
        eski_replica_peer_find(partition->replica, raft->from) == nullptr) {
        return false;
    }
    return raft->from == esk_raft_group_leader_replica(partition->group) ||
           (raft->kind == ESK_RAFT_APPEND_RESPONSE && !raft->rejects);
}

static void receive_raft_message(struct esk_partition *partition,
                                 struct eski_replica_message *message,
                                 const struct esk_entry *entries) {
    struct esk_raft_message *raft = &message->raft;
    struct esk_link arrived;
    struct esk_link *link;
    esk_list_init(&arrived);
    if (raft->kind == ESK_RAFT_TIMEOUT_NOW && partition->shard->replicas.is_leaving) {
        return;
    }
    if (message->log_start < eski_log_start_to_report(partition) ||
        shows_matching_log(partition, raft)) {
        eski_log_start_compare(partition, message->log_start);
    }
    if (message->time_ms != 0 && raft->term >= esk_raft_group_term(partition->group)) {
        eski_segment_writer_follow_clock(partition, (int64_t)message->time_ms);
    }
    /* A follower that has discarded its segments requests a snapshot instead of appending. An
     * append that begins beyond the log still goes to Raft, whose rejection reports the log's
     * end. */
    if (raft->count > 0 && raft->index <= esk_raft_group_last_index(partition->group) &&
        eski_awaits_snapshot(partition) && !ESK_MUTATED(DISCARDED_LOG_APPENDS)) {
        eski_replica_message_send(
            partition, raft->from,
            &(struct eski_replica_message){.kind = ESKI_REPLICA_SNAPSHOT_REQUEST}, nullptr);
        return;
    }
    eski_term_end_fit(partition, raft);
    enum esk_err err = admit_entries(partition, raft, entries, &arrived);
    if (err != ESK_OK && raft->count == 0) {
        ESK_REACHED(FOLLOWER_FULL);
        adopt_log_start(partition, message);
        bool skips =
            err == ESK_ERR_NO_SPACE && eski_trimmed_records_follow(partition, message->log_start);
        struct eski_replica_message refusal = {.kind = skips ? ESKI_REPLICA_SNAPSHOT_REQUEST
                                                             : ESKI_REPLICA_DISK_FULL};
        eski_replica_message_send(partition, raft->from, &refusal, nullptr);
        return;
    }
    if (raft->count > 0 && raft->index + raft->count < raft->commit_index) {
        eski_catch_up_expect_more(partition->shard);
    }
    esk_raft_group_receive(partition->group, raft, entries);
    eski_partition_advance(partition, &arrived);
    if (raft->from == esk_raft_group_leader_replica(partition->group)) {
        partition->replica->shared_index = message->shared_index;
        if (partition->settings.write_caching && raft->kind == ESK_RAFT_APPEND && raft->count > 0 &&
            (has_entry(partition, &entries[raft->count - 1]) ||
             ESK_MUTATED(RECEIPT_FOR_REJECTED))) {
            eski_receipt_send(partition, raft);
        }
    }
    adopt_log_start(partition, message);
    while ((link = esk_list_first(&arrived)) != nullptr) {
        esk_list_remove(link);
        eski_pending_destroy(ESK_CONTAINER(link, struct eski_pending_entry, link));
    }
}

static void poll_held_append(struct esk_timer *timer) {
    struct esk_log_shard *shard = ESK_CONTAINER(timer, struct esk_log_shard, replicas.held.timer);
    struct eski_held_append *held = &shard->replicas.held;
    uint64_t now_ns = esk_loop_now_ns(shard->loop);
    if (now_ns < held->deadline_ns && !eski_admission_prepare(shard, held->message->size)) {
        esk_timer_start(shard->loop, timer, now_ns + HOLD_POLL_NS);
        return;
    }
    uint32_t node = held->node;
    held->node = 0;
    esk_log_shard_receive(shard, node, held->group_id,
                          esk_slice(held->message->data, held->message->size));
    esk_block_release(held->message);
    held->message = nullptr;
}

/* A large batch rarely finds room at once, because the ballast must grow first. A refusal would
 * make the leader send it again, so each shard holds one such append for a while. Returns true if
 * the append is held, or is dropped because it follows the held one. */
static bool hold_append(struct esk_partition *partition, uint32_t node, struct esk_slice bytes) {
    struct esk_log_shard *shard = partition->shard;
    struct eski_held_append *held = &shard->replicas.held;
    if (held->message != nullptr) {
        return held->group_id == partition->group_id && held->node == node;
    }
    if (bytes.size <= ESK_LARGE_ENTRY_BYTES || partition->machine != nullptr ||
        eski_admission_prepare(shard, bytes.size)) {
        return false;
    }
    held->message = esk_block_copy(bytes);
    held->group_id = partition->group_id;
    held->node = node;
    held->deadline_ns = eski_now_ns(partition) + HOLD_NS;
    held->timer.run = poll_held_append;
    esk_timer_start(shard->loop, &held->timer, eski_now_ns(partition) + HOLD_POLL_NS);
    return true;
}

void esk_log_shard_receive(struct esk_log_shard *shard, uint32_t node, uint64_t group_id,
                           struct esk_slice bytes) {
    eski_assert_in_loop(shard);
    if (!shard->started || shard->stopping || shard->failed) {
        return;
    }
    struct esk_partition *partition = esk_log_shard_find(shard, group_id);
    struct esk_entry *entries = eski_message_scratch_obtain(shard)->arrived;
    struct eski_replica_message message;
    if (partition == nullptr || partition->replica == nullptr ||
        !eski_replica_message_read(bytes, &message, entries) ||
        message.raft.to != partition->replica->id || esk_replica_node(message.raft.from) != node ||
        !eski_replica_health(shard, message.raft.from).is_alive) {
        return;
    }
    if (esk_raft_group_is_lost(partition->group) ||
        eski_contradiction_receive(partition, &message, entries) ||
        (message.kind == ESKI_REPLICA_RAFT && message.raft.kind == ESK_RAFT_APPEND &&
         hold_append(partition, node, bytes))) {
        return;
    }
    eski_partition_retain(partition);
    if (message.kind == ESKI_REPLICA_RECEIPT) {
        eski_receipt_receive(partition, &message);
        eski_partition_release(partition);
        return;
    }
    eski_partition_mark_ready(partition);
    eski_election_receive(partition, &message);
    if (eski_is_elected(partition)) {
        eski_leader_receive(partition, &message);
    }
    if (message.kind == ESKI_REPLICA_RAFT) {
        receive_raft_message(partition, &message, entries);
    } else if (message.kind == ESKI_REPLICA_SNAPSHOT_PULL ||
               message.kind == ESKI_REPLICA_SNAPSHOT_PULL_FROM ||
               message.kind == ESKI_REPLICA_SNAPSHOT_WINDOW) {
        eski_snapshot_sender_on_pull(partition, &message);
    } else if (message.kind == ESKI_REPLICA_READ_REQUEST ||
               message.kind == ESKI_REPLICA_READ_RESPONSE) {
        shard->repairer->receive(partition, &message);
    } else if (message.kind == ESKI_REPLICA_SNAPSHOT_DAMAGED) {
        eski_snapshot_sender_on_damage(partition, message.raft.from);
    } else if (message.kind == ESKI_REPLICA_COMPACTED) {
        eski_cleaned_receive(partition, &message);
    } else if (message.kind == ESKI_REPLICA_DISK_FULL || message.kind == ESKI_REPLICA_OVERDRAW) {
        eski_full_majority_receive(partition, &message);
    } else if (message.kind != ESKI_REPLICA_SNAPSHOT_REQUEST &&
               message.kind != ESKI_REPLICA_COMMIT_SUBSCRIPTION) {
        eski_install_snapshot_receive(partition, &message);
    }
    eski_partition_release(partition);
}
