/* SPDX-License-Identifier: Apache-2.0 */
/* Entries and messages are shared, and live as long as the run. */
#include "group_replica.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/min_max.h"

#include <inttypes.h>
#include <stdlib.h>

struct write {
    struct esk_link link;
    enum { ENTRY, STATE, CHECKPOINT, INSTALL } kind;
    const struct sim_raft_entry *entry;
    struct esk_raft_group_state state;
    uint64_t applied_index;
};

static void expect(struct sim_raft_group *all, const struct sim_raft_replica *replica, bool holds,
                   const char *otherwise) {
    if (!holds) {
        sim_run_fail(all->run, "replica %" PRIu64 " %s", replica->id, otherwise);
    }
}

static uint64_t applied_term(const struct sim_raft_group *all, uint64_t index) {
    return index == 0 ? 0 : all->history.entries[index]->entry.term;
}

static void log_put(struct sim_raft_log *log, const struct sim_raft_entry *entry) {
    uint64_t index = entry->entry.index;
    ESK_ASSERT(index > log->base_index && index <= log->last_index + 1 && index < SIM_RAFT_ENTRIES);
    log->entries[index] = entry;
    log->last_index = index;
}

/* --- the disk --- */

static void begin_write(struct sim_raft_replica *replica, unsigned kind,
                        const struct sim_raft_entry *entry) {
    struct write *write = esk_alloc(sizeof(*write));
    *write = (struct write){.kind = kind, .entry = entry, .applied_index = replica->applied_index};
    esk_raft_group_fill_state(replica->group, &write->state);
    esk_list_append(&replica->writes, &write->link);
}

static void append_entry(struct sim_raft_replica *replica, const struct sim_raft_entry *entry) {
    log_put(&replica->log, entry);
    begin_write(replica, ENTRY, entry);
}

static struct sim_raft_entry *append_new(struct sim_raft_replica *replica, uint64_t index,
                                         uint8_t kind) {
    struct sim_raft_entry *entry = esk_alloc_zeroed(1, sizeof(*entry));
    entry->entry = (struct esk_entry){
        .index = index, .term = esk_raft_group_term(replica->group), .kind = kind};
    append_entry(replica, entry);
    return entry;
}

static unsigned end_write(struct sim_raft_replica *replica, bool is_kept) {
    struct write *write = ESK_CONTAINER(esk_list_first(&replica->writes), struct write, link);
    unsigned kind = write->kind;
    if (is_kept && kind == ENTRY) {
        log_put(&replica->stored_log, write->entry);
    } else if (is_kept && kind == CHECKPOINT) {
        replica->stored_log.base_index = write->applied_index;
    } else if (is_kept) {
        replica->stored = write->state;
    }
    if (is_kept && kind == INSTALL) {
        replica->stored_log.base_index = replica->stored_log.last_index = write->applied_index;
    }
    esk_list_remove(&write->link);
    free(write);
    return kind;
}

void sim_raft_write(struct sim_raft_group *all, struct sim_raft_replica *replica) {
    if (esk_list_empty(&replica->writes)) {
        return;
    }
    unsigned kind = end_write(replica, true);
    if (kind == ENTRY) {
        esk_raft_group_entry_stored(replica->group);
    } else if (kind != CHECKPOINT) {
        esk_raft_group_state_stored(replica->group);
    }
    sim_raft_update(all, replica);
}

void sim_raft_crash(struct sim_raft_group *all, struct sim_raft_replica *replica) {
    for (bool is_kept = true; !esk_list_empty(&replica->writes); end_write(replica, is_kept)) {
        is_kept = is_kept && sim_one_in(&all->run->random, 2);
    }
    esk_raft_group_destroy(replica->group);
    replica->group = nullptr;
}

void sim_raft_start(struct sim_raft_group *all, struct sim_raft_replica *replica) {
    static struct esk_entry entries[SIM_RAFT_ENTRIES];
    struct sim_raft_log *log = &replica->log;
    *log = replica->stored_log;
    uint64_t applied = replica->stored.configuration.index;
    applied = ESK_MAX(applied, log->base_index);
    replica->applied_index = replica->apply_index = log->base_index = applied;
    for (uint64_t index = applied + 1; index <= log->last_index; index++) {
        entries[index - applied - 1] = log->entries[index]->entry;
    }
    esk_list_init(&replica->writes);
    replica->group = esk_raft_group_create(&(struct esk_raft_group_start){
        &replica->stored, applied, applied_term(all, applied), entries, log->last_index - applied});
    sim_raft_update(all, replica);
}

/* --- the log --- */

static void take_update(struct sim_raft_group *all, struct sim_raft_replica *replica,
                        const struct sim_raft_message *envelope) {
    struct esk_raft_update update;
    esk_raft_group_update(replica->group, &update);
    expect(all, replica, !esk_raft_group_is_lost(replica->group), "is lost");
    expect(all, replica, update.apply_index >= replica->apply_index, "takes a commit back");
    replica->apply_index = update.apply_index;
    if (update.store_state) {
        begin_write(replica, STATE, nullptr);
    }
    if (update.append_term_entry) {
        append_new(replica, update.append_index, ESK_ENTRY_TERM);
        return;
    }
    for (uint64_t i = 0; i < update.append_count; i++) {
        ESK_ASSERT(envelope != nullptr);
        append_entry(replica,
                     envelope->entries[update.append_index + i - envelope->message.index - 1]);
    }
    uint64_t round = esk_raft_group_confirmed_round(replica->group);
    expect(all, replica, replica->applied_index >= replica->round_floors[round], "reads the past");
}

void sim_raft_update(struct sim_raft_group *all, struct sim_raft_replica *replica) {
    take_update(all, replica, nullptr);
}

void sim_raft_submit(struct sim_raft_replica *replica) {
    if (esk_raft_group_can_submit(replica->group)) {
        append_new(replica, esk_raft_group_submit(replica->group), ESK_ENTRY_BATCH);
    }
}

void sim_raft_reconfigure(struct sim_raft_group *all, struct sim_raft_replica *replica,
                          const struct esk_configuration *wanted) {
    struct esk_configuration next = esk_raft_group_configuration(replica->group);
    uint32_t live = 0;
    for (uint32_t i = 0; i < next.count; i++) {
        live |= (all->replicas[next.replicas[i]].group != nullptr ? 1u : 0u) << i;
    }
    if (esk_raft_group_step_membership(replica->group, wanted, live, &next)) {
        append_new(replica, next.index, ESK_ENTRY_CONFIGURATION)->configuration = next;
    }
}

static unsigned count_changed_votes(struct esk_configuration one, struct esk_configuration other) {
    unsigned changes = 0;
    for (uint64_t id = 1; id <= SIM_RAFT_REPLICAS; id++) {
        changes += esk_configuration_has_voter(&one, id) != esk_configuration_has_voter(&other, id);
    }
    return changes;
}

static void apply_configuration(struct sim_raft_group *all, struct sim_raft_replica *replica,
                                const struct esk_configuration *next) {
    struct esk_configuration before = esk_raft_group_configuration(replica->group);
    bool enters = esk_configuration_is_joint(next), leaves = esk_configuration_is_joint(&before);
    unsigned changes =
        count_changed_votes(esk_configuration_new(&before), esk_configuration_old(next));
    expect(all, replica, changes <= (enters || leaves ? 0 : 1), "changes two voters at once");
    esk_raft_group_apply_configuration(replica->group, next);
    sim_raft_update(all, replica);
}

void sim_raft_apply(struct sim_raft_group *all, struct sim_raft_replica *replica) {
    while (replica->applied_index < replica->apply_index && !all->run->failed) {
        uint64_t index = ++replica->applied_index;
        const struct sim_raft_entry *entry = replica->log.entries[index];
        if (index > all->history.last_index) {
            log_put(&all->history, entry);
        }
        expect(all, replica, entry == all->history.entries[index], "applies another entry");
        if (entry->entry.kind == ESK_ENTRY_CONFIGURATION) {
            apply_configuration(all, replica, &entry->configuration);
        } else {
            esk_raft_group_applied(replica->group, index);
        }
    }
}

void sim_raft_checkpoint(struct sim_raft_group *all, struct sim_raft_replica *replica) {
    begin_write(replica, CHECKPOINT, nullptr);
    replica->log.base_index =
        sim_between(&all->run->random, replica->log.base_index, replica->applied_index);
    esk_raft_group_compact_log(replica->group, replica->log.base_index);
}

void sim_raft_read_barrier(struct sim_raft_group *all, struct sim_raft_replica *replica) {
    uint64_t round = esk_raft_group_read_index(replica->group);
    ESK_ASSERT(round < SIM_RAFT_ROUNDS);
    replica->round_floors[round] = round > 0 ? all->history.last_index : 0;
}

/* --- messages --- */

static void post_message(struct sim_raft_group *all, const struct sim_raft_message *envelope) {
    size_t place = all->envelope_count < SIM_RAFT_MESSAGES
                       ? all->envelope_count++
                       : sim_below(&all->run->random, SIM_RAFT_MESSAGES);
    all->envelopes[place] = envelope;
}

static void check_promises(struct sim_raft_group *all, const struct sim_raft_replica *replica,
                           const struct esk_raft_message *message) {
    ESK_ASSERT(message->term < SIM_RAFT_TERMS);
    uint64_t *leader = &all->leaders[message->term];
    uint64_t *vote = &all->votes[message->term][replica->id];
    if (message->kind == ESK_RAFT_APPEND || message->kind == ESK_RAFT_HEARTBEAT) {
        expect(all, replica, *leader == 0 || *leader == replica->id, "is a term's second leader");
        *leader = replica->id;
    }
    if (message->kind == ESK_RAFT_VOTE ||
        (message->kind == ESK_RAFT_VOTE_RESPONSE && !message->rejects)) {
        uint64_t chosen = message->kind == ESK_RAFT_VOTE ? replica->id : message->to;
        expect(all, replica, *vote == 0 || *vote == chosen, "votes twice");
        *vote = chosen;
    }
}

void sim_raft_send(struct sim_raft_group *all, struct sim_raft_replica *replica) {
    struct esk_raft_message message;
    while (esk_raft_group_next_message(replica->group, &message)) {
        check_promises(all, replica, &message);
        struct sim_raft_message *envelope =
            esk_alloc(sizeof(*envelope) + message.count * sizeof(void *));
        uint8_t bytes[ESK_RAFT_MESSAGE_BYTES_MAX];
        struct esk_writer writer = esk_writer(bytes, sizeof(bytes));
        esk_raft_message_write(&writer, &message);
        struct esk_reader reader = esk_reader(esk_slice(bytes, esk_writer_size(&writer)));
        esk_raft_message_read(&reader, &envelope->message);
        expect(all, replica, !reader.failed, "sends what cannot be read");
        for (uint64_t i = 0; i < message.count; i++) {
            uint64_t index = message.index + 1 + i;
            envelope->entries[i] = replica->log.entries[index];
            expect(all, replica,
                   index > replica->log.base_index && index <= replica->log.last_index &&
                       envelope->entries[i]->entry.term <= message.term,
                   "sends an entry that is gone");
        }
        post_message(all, envelope);
    }
}

void sim_raft_send_snapshots(struct sim_raft_group *all, struct sim_raft_replica *replica) {
    struct esk_raft_member others[ESK_REPLICAS_MAX];
    size_t count = esk_raft_group_replicas(replica->group, others, ESK_REPLICAS_MAX);
    uint64_t index = replica->applied_index;
    for (size_t i = 0; i < count; i++) {
        struct esk_raft_snapshot_metadata snapshot;
        if (others[i].is_behind &&
            esk_raft_snapshot_metadata(replica->group, index, applied_term(all, index),
                                       &snapshot)) {
            struct sim_raft_message *envelope = esk_alloc(sizeof(*envelope));
            envelope->message = (struct esk_raft_message){.from = replica->id, .to = others[i].id};
            envelope->snapshot = snapshot;
            post_message(all, envelope);
        }
    }
}

void sim_raft_receive(struct sim_raft_group *all, const struct sim_raft_message *envelope) {
    static struct esk_entry entries[ESK_RAFT_ENTRIES_MAX];
    struct sim_raft_replica *replica = &all->replicas[envelope->message.to];
    if (replica->group == nullptr) {
        return;
    }
    for (size_t i = 0; i < envelope->message.count; i++) {
        entries[i] = envelope->entries[i]->entry;
    }
    if (envelope->message.kind != 0) {
        esk_raft_group_receive(replica->group, &envelope->message, entries);
    } else if (esk_raft_group_install_snapshot(replica->group, &envelope->snapshot)) {
        replica->applied_index = envelope->snapshot.index;
        replica->log.base_index = replica->log.last_index = envelope->snapshot.index;
        begin_write(replica, INSTALL, nullptr);
    }
    take_update(all, replica, envelope);
}
