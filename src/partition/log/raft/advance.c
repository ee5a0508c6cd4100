/* SPDX-License-Identifier: Apache-2.0 */
/* Carries out Raft's updates in order: store the state, truncate, append, apply.
 *
 * Only entries that are committed and stored on this replica are applied. A restart applies entries
 * up to the stored commit index, which may be lower. So an entry that deletes files, or that other
 * components act on, is applied only when the stored commit index has reached it. After a journal
 * failure, no more entries are applied or acknowledged. */
#include "partition/log/raft/raft.h"

#include "base/mutation.h"

#include <stdlib.h>

/* --- Storing Raft state in the journal --- */

/* A Raft state that is being appended to the journal. */
struct state_write {
    struct esk_journal_append append;
    struct esk_raft_group_state state;
    struct esk_partition *partition;
    bool is_awaited; /* Raft waits for this write. */
};

void eski_partition_state(const struct esk_partition *partition,
                          struct esk_raft_group_state *state) {
    *state = (struct esk_raft_group_state){
        .group_id = partition->group_id,
        .install_index = partition->recovered.install_index,
        .checkpoint = partition->checkpoint,
        .clock = eski_clock_mark(partition, &partition->checkpoint),
    };
    esk_raft_group_fill_state(partition->group, state);
}

static void state_persisted(struct esk_journal_append *append) {
    (void)append; /* A state takes effect only when it is durable. */
}

static void state_durable(struct esk_journal_append *append) {
    struct state_write *write = ESK_CONTAINER(append, struct state_write, append);
    struct esk_partition *partition = write->partition;
    partition->shard->admission.in_journal--;
    partition->replica->votes_out -= write->is_awaited;
    partition->replica->stored_commit = write->state.commit_index;
    if (write->is_awaited && !eski_is_removed(partition) && !partition->shard->stopping) {
        esk_raft_group_state_stored(partition->group);
        eski_partition_advance(partition, nullptr);
    }
    eski_state_write_free(write);
    eski_partition_mark_ready(partition);
    eski_partition_release(partition);
}

static void store_state(struct esk_partition *partition, bool is_awaited) {
    ESK_ASSERT(partition->replica != nullptr);
    struct state_write *write = eski_state_write_alloc(partition->shard, sizeof *write);
    write->partition = partition;
    write->is_awaited = is_awaited;
    write->append = (struct esk_journal_append){
        .group_id = partition->group_id,
        .state = &write->state,
        .part = ESK_STATE_CONSENSUS,
        .strict = true,
        .persisted = state_persisted,
        .durable = state_durable,
    };
    eski_partition_state(partition, &write->state);
    partition->replica->votes_out += is_awaited;
    partition->replica->storing_commit = write->state.commit_index;
    eski_partition_append(partition, &write->append);
}

void eski_commit_store(struct esk_partition *partition, uint64_t index) {
    if (partition->replica != nullptr && partition->replica->storing_commit < index) {
        store_state(partition, false);
    }
}

/* --- Carrying out an update from Raft --- */

static void append_arrived(const struct esk_raft_update *update, struct esk_link *arrived) {
    ESK_ASSERT(arrived != nullptr);
    for (uint32_t i = 0; i < update->append_count; i++) {
        ESK_ASSERT(!esk_list_empty(arrived));
        struct eski_pending_entry *pending =
            ESK_CONTAINER(arrived->next, struct eski_pending_entry, link);
        ESK_ASSERT(pending->entry.entry.index == update->append_index + i);
        esk_list_remove(&pending->link);
        eski_pending_store(pending);
    }
}

static void append_term_entry(struct esk_partition *partition, uint64_t index) {
    struct eski_pending_entry *pending = eski_pending_create(partition, ESK_ENTRY_TERM, nullptr);
    pending->append.strict = true;
    pending->entry.entry.index = index;
    pending->entry.entry.term = esk_raft_group_term(partition->group);
    eski_pending_store(pending);
}

static bool is_deposed(const struct esk_partition *partition) {
    return partition->replica != nullptr && eski_is_leading(partition) &&
           (esk_raft_group_role(partition->group) != ESK_ROLE_LEADER ||
            esk_raft_group_term(partition->group) != partition->leadership.term);
}

static void take_update(struct esk_partition *partition, struct esk_link *arrived) {
    struct esk_raft_update update;
    esk_raft_group_update(partition->group, &update);
    if (update.apply_index > partition->commit_index) {
        partition->commit_index = update.apply_index;
    }
    if (is_deposed(partition)) {
        eski_leadership_end(partition, ESK_ERR_NOT_LEADER);
    }
    if (update.store_state) {
        store_state(partition, true);
    }
    if (update.append_term_entry) {
        append_term_entry(partition, update.append_index);
    } else if (update.append_count > 0) {
        eski_pending_cut(partition, update.append_index);
        append_arrived(&update, arrived);
    }
}

/* --- Applying committed entries --- */

static bool needs_stored_commit(const struct esk_partition *partition, enum esk_entry_kind kind) {
    if (kind == ESK_ENTRY_TERM || kind == ESK_ENTRY_CONFIGURATION ||
        ESK_MUTATED(ACTS_BEFORE_COMMIT_STORED)) {
        return false;
    }
    return partition->machine != nullptr
               ? partition->applies_durably
               : !esk_entry_has_batch(kind) && kind != ESK_ENTRY_SEGMENT_ROLL;
}

/* Returns the next entry to apply, or nullptr if none can be applied now. After a loss of
 * leadership nothing is applied until the users of the leader's state have been notified. */
static struct eski_pending_entry *next_to_apply(struct esk_partition *partition) {
    struct eski_pending_entry *pending = eski_pending_at(partition, partition->unapplied);
    const struct eski_replica *replica = partition->replica;
    if (pending == nullptr || pending->entry.entry.index > partition->commit_index ||
        partition->shard->failed) {
        return nullptr;
    }
    if (replica == nullptr) {
        return pending;
    }
    if (replica->install != nullptr ||
        (partition->leadership.notified_leads && !eski_is_leading(partition))) {
        return nullptr;
    }
    const struct esk_entry *entry = &pending->entry.entry;
    if (entry->index > replica->stored_commit && needs_stored_commit(partition, entry->kind)) {
        eski_commit_store(partition, entry->index);
        return nullptr;
    }
    return pending;
}

static enum esk_err apply_entry(struct esk_partition *partition,
                                struct eski_pending_entry *pending) {
    const struct esk_entry *entry = &pending->entry.entry;
    struct esk_error error;
    if (eski_is_removed(partition)) {
        eski_tail_bytes_release(partition->shard, pending->batch_bytes);
        esk_block_release(pending->entry.block);
        pending->entry.block = nullptr;
        return ESK_ERR_NOT_FOUND;
    }
    pending->entry.journal_position = pending->append.position;
    eski_segment_writer_track(partition, pending->append.position);
    if (partition->replica != nullptr) {
        partition->replica->stuck_since_ns = 0;
        eski_backlog_keep(partition->replica);
    }
    if (eski_apply(partition, &pending->entry, &error) != ESK_OK) {
        /* A leader's own entries were validated before their submit. */
        ESK_ASSERT(!eski_is_leading(partition));
        esk_wrap(&error, "apply an entry of the leader of group %016llx",
                 (unsigned long long)partition->group_id);
        eski_shard_fail(partition->shard, &error);
    } else if (entry->kind == ESK_ENTRY_CONFIGURATION) {
        esk_raft_group_apply_configuration(partition->group, &partition->recovered.configuration);
        eski_replica_peers_update(partition);
        take_update(partition, nullptr);
    } else {
        esk_raft_group_applied(partition->group, entry->index);
    }
    return ESK_OK;
}

static void apply_committed(struct esk_partition *partition) {
    struct eski_pending_entry *pending;
    while ((pending = next_to_apply(partition)) != nullptr) {
        struct esk_link *next = pending->link.next;
        bool has_records = pending->batch_bytes > 0;
        partition->unapplied = next == &partition->pending ? nullptr : next;
        pending->applied = true;
        const enum esk_err err = apply_entry(partition, pending);
        if (pending->early.mark != 0) {
            eski_early_batch_on_applied(pending);
        }
        eski_pending_answer(pending, err);
        if (pending->durable) {
            esk_list_remove(&pending->link);
            free(pending);
        }
        if ((has_records || partition->machine != nullptr) && !eski_is_removed(partition)) {
            eski_reads_wake(partition);
        }
    }
}

void eski_partition_report_started(struct esk_partition *partition) {
    struct esk_log_shard *shard = partition->shard;
    ESK_ASSERT(eski_is_serving(partition));
    if (partition->creation != nullptr) {
        struct esk_partition_creation *creation = partition->creation;
        partition->creation = nullptr;
        if (--creation->waiting == 0) {
            creation->done(creation);
        }
    } else if (shard->starting > 0 && --shard->starting == 0) {
        shard->done(shard->done_context);
    }
}

void eski_partition_advance(struct esk_partition *partition, struct esk_link *arrived) {
    ESK_ASSERT(partition->references > 0); /* A submit's callback may remove the partition. */
    take_update(partition, arrived);
    apply_committed(partition);
    /* With several replicas, entries are durable before they are applied. */
    if (partition->replica != nullptr) {
        eski_tail_drop_direct_writes(partition);
    }
    if (!eski_is_leading(partition)) {
        eski_leadership_begin(partition);
    } else if (partition->settings.write_caching) {
        eski_early_responses_send(partition); /* They may have waited for a durable entry. */
    }
}

/* --- Creating and starting a partition's Raft group --- */

void eski_partition_create_raft_group(struct esk_partition *partition,
                                      struct esk_raft_group_state *state) {
    struct esk_raft_group_start start = {
        .state = &partition->recovered,
        .applied_index = partition->applied_index,
        .applied_term = partition->applied_term,
    };
    struct esk_entry *entries = eski_pending_entries(partition, &start.entry_count);
    start.entries = entries;
    partition->group = esk_raft_group_create(&start);
    partition->commit_index = partition->applied_index;
    free(entries);
    if (esk_raft_group_is_alone(partition->group)) {
        struct esk_raft_update update;
        esk_raft_group_campaign(partition->group);
        esk_raft_group_update(partition->group, &update);
        ESK_ASSERT(update.store_state);
    } else {
        eski_replica_create(partition);
        partition->replica->is_first_candidate =
            partition->recovered.voted_for == partition->replica->id;
    }
    eski_partition_state(partition, state);
}

void eski_partition_begin(struct esk_partition *partition) {
    if (partition->replica == nullptr) {
        esk_raft_group_state_stored(partition->group);
        take_update(partition, nullptr);
    } else if (partition->state == ESKI_PARTITION_STARTING) {
        /* Below this level, a leader removed tombstones without waiting for this replica. Stored
         * replicas begin before the node connects, so they see the level that it had stored. */
        partition->replica->needs_replacement =
            !esk_log_shard_has_level(partition->shard, ESK_LEVEL_AWAITED_TOMBSTONES);
        eski_partition_mark_ready(partition);
        eski_partition_set_state(partition, ESKI_PARTITION_FOLLOWING);
        eski_partition_report_started(partition);
    }
}
