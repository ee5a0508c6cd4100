/* SPDX-License-Identifier: Apache-2.0 */
/* Handles replicas that are found to be lost while the shard runs (see partition/salvage.h), and
 * detects a replica with committed entries that the leader lacks. Raft rules such a contradiction
 * out, so it occurs only after another replica has voted without noticing that it lost its log. */
#include "partition/replication/replication_private.h"
#include "partition/salvage.h"

#include "base/mutation.h"
#include "partition/log/name.h"

bool esk_partition_is_lost(const struct esk_partition *partition) {
    return partition->group != nullptr ? esk_raft_group_is_lost(partition->group)
                                       : partition->recovered.voted_for == ESK_VOTE_LOST;
}

void esk_partition_mark_lost(struct esk_partition *partition) {
    eski_assert_in_loop(partition->shard);
    if (esk_raft_group_is_marked_lost(partition->group)) {
        return;
    }
    eski_partition_retain(partition);
    esk_raft_group_mark_lost(partition->group,
                             !partition->applies_durably && !ESK_MUTATED(LOSS_DROPS_UNCOMMITTED));
    if (partition->replica == nullptr) {
        eski_replica_create(partition);
    }
    eski_partition_advance(partition, nullptr);
    /* The only member of a group starts serving when it becomes leader. A lost replica never will,
     * so it starts serving here. */
    if (partition->state == ESKI_PARTITION_STARTING) {
        eski_partition_set_state(partition, ESKI_PARTITION_FOLLOWING);
        eski_partition_report_started(partition);
    }
    eski_partition_mark_ready(partition);
    eski_partition_release(partition);
}

void esk_partition_mark_contradicted(struct esk_partition *partition, const char *detail) {
    if (esk_partition_is_lost(partition)) {
        return;
    }
    const struct eski_partition_name name =
        eski_partition_name(partition->shard, partition->group_id);
    ESK_LOG(partition->shard->options.log, ESK_LOG_ERROR, "replica-contradicted",
            "the group went on without entries that this replica may have committed, so "
            "acknowledged records may be lost; the replica's records are set aside in lost/",
            esk_field_text("topic", name.topic), esk_field_u64("partition", name.partition),
            esk_field_u64("group", partition->group_id),
            esk_field_u64("end", esk_partition_stored_end(partition)),
            esk_field_text("detail", detail));
    esk_counter_add(&partition->shard->metrics.contradicted_replicas, 1);
    partition->is_contradicted = true;
    esk_partition_mark_lost(partition);
}

bool esk_partition_is_contradicted(const struct esk_partition *partition) {
    return partition->is_contradicted;
}

void esk_partition_step_down(struct esk_partition *partition) {
    eski_assert_in_loop(partition->shard);
    if (partition->replica != nullptr && eski_is_elected(partition)) {
        eski_election_drop_leader(partition);
    }
}

bool esk_partition_is_idle(const struct esk_partition *partition) {
    return partition->references == 0 && partition->unapplied == nullptr;
}

bool esk_log_shard_has_stored_losses(const struct esk_log_shard *shard) {
    size_t position = 0;
    for (struct esk_partition *partition;
         (partition = esk_log_shard_next_partition(shard, &position)) != nullptr;) {
        if (esk_partition_is_lost(partition) && !esk_partition_is_idle(partition)) {
            return false;
        }
    }
    return true;
}

bool esk_partition_flush(struct esk_partition *partition) {
    if (partition->machine != nullptr || esk_counter_get(&partition->shard->metrics.is_full) != 0 ||
        (partition->unapplied == nullptr &&
         partition->applied_index == partition->checkpoint.applied_index)) {
        return true;
    }
    eski_segment_writer_request_checkpoint(partition);
    return false;
}

uint64_t esk_partition_stored_end(const struct esk_partition *partition) {
    if (partition->machine != nullptr) {
        return esk_raft_group_last_index(partition->group);
    }
    uint64_t end = partition->next_offset;
    for (const struct eski_pending_entry *pending =
             eski_pending_at(partition, partition->unapplied);
         pending != nullptr; pending = eski_pending_at(partition, pending->link.next)) {
        end += pending->batch_bytes > 0 ? pending->entry.record_count : 0;
    }
    return end;
}

uint64_t esk_partition_applied_end(const struct esk_partition *partition) {
    return partition->machine != nullptr ? partition->applied_index : partition->next_offset;
}

/* A partition with records gets the epoch of its last batch from a salvage. */
uint64_t esk_partition_stored_term(const struct esk_partition *partition) {
    const bool may_be_salvaged =
        esk_partition_is_lost(partition) &&
        partition->recovered.configuration.index == partition->durable_index;
    return partition->machine != nullptr && may_be_salvaged ? 0 : partition->durable_term;
}

void esk_log_shard_set_muted(struct esk_log_shard *shard, bool is_muted) {
    size_t position = 0;
    shard->replicas.is_muted = is_muted;
    for (struct esk_partition *partition;
         shard->started &&
         (partition = esk_log_shard_next_partition(shard, &position)) != nullptr;) {
        if (partition->replica != nullptr) {
            eski_partition_mark_ready(partition);
        }
    }
}

/* --- Detecting committed entries that the leader lacks --- */

/* Returns true if an entry with this index and term cannot be in the same log as the last applied
 * entry. Terms never decrease along a log, so the applied term bounds all other terms. */
static bool contradicts_applied(const struct esk_partition *partition, uint64_t index,
                                uint64_t term) {
    return term != 0 && ((index <= partition->applied_index && term > partition->applied_term) ||
                         (index >= partition->applied_index && term < partition->applied_term));
}

static bool append_contradicts(const struct esk_partition *partition,
                               const struct esk_raft_message *raft,
                               const struct esk_entry *entries) {
    bool contradicts = contradicts_applied(partition, raft->index, raft->log_term);
    for (uint32_t i = 0; i < raft->count && entries[i].index <= partition->applied_index; i++) {
        contradicts |= contradicts_applied(partition, entries[i].index, entries[i].term);
    }
    return contradicts;
}

static bool is_beyond_log(const struct esk_partition *partition,
                          const struct esk_raft_message *raft) {
    bool is_answer =
        raft->kind == ESK_RAFT_HEARTBEAT_RESPONSE || raft->kind == ESK_RAFT_APPEND_RESPONSE;
    return is_answer && raft->commit_index > esk_raft_group_last_index(partition->group);
}

bool eski_contradiction_receive(struct esk_partition *partition,
                                const struct eski_replica_message *message,
                                const struct esk_entry *entries) {
    const struct esk_raft_message *raft = &message->raft;
    uint64_t term = esk_raft_group_term(partition->group);
    if (raft->term < term) {
        return false;
    }
    if (message->kind == ESKI_REPLICA_CONTRADICTED) {
        esk_partition_mark_contradicted(partition, "the leader's log ends before its commit index");
        return true;
    }
    if (message->kind != ESKI_REPLICA_RAFT) {
        return false;
    }
    if (raft->kind == ESK_RAFT_APPEND && append_contradicts(partition, raft, entries) &&
        !ESK_MUTATED(OTHER_ENTRIES_UNNOTICED)) {
        esk_partition_mark_contradicted(partition,
                                        "the leader has different entries at those indexes");
        return true;
    }
    if (raft->term == term && eski_is_elected(partition) && is_beyond_log(partition, raft) &&
        !ESK_MUTATED(SHORTER_LOG_UNNOTICED)) {
        eski_replica_message_send(partition, raft->from,
                                  &(struct eski_replica_message){.kind = ESKI_REPLICA_CONTRADICTED},
                                  nullptr);
        return true;
    }
    return false;
}
