/* SPDX-License-Identifier: Apache-2.0 */
/* The reconciliation after a restore or a data loss ends every open transaction, because records
 * that were acknowledged to its producer may be lost. A transaction commits if its coordinator had
 * decided so, or if any partition holds its commit marker or has uploaded it as committed. Every
 * other transaction is aborted.
 *
 * Decisions are stored at the coordinators before markers are written, as in normal operation. */
#include "broker/lifecycle/reconcile_private.h"

#include "broker/transactions/marker_search.h"
#include "partition/transactions.h"
#include "transactions/transitions.h"

#include <stdlib.h>

struct open_transaction {
    struct eski_transaction_key key;
    int16_t epoch;   /* The producer epoch for the markers. */
    bool is_decided; /* The coordinator has decided the outcome. */
    bool commits;
    /* The latest time at which a partition opened the transaction; 0 if unknown. */
    int64_t opened_ms;
    /* The group ids of the partitions in which the transaction is open. */
    struct esk_buffer groups;
};

struct resolution {
    struct eski_reconciliation *work;
    struct esk_map open; /* Maps a key to its struct open_transaction. */
    /* For each producer id, the highest transaction serial number found in any partition. */
    struct esk_u64_map highest_serials;
    /* For each producer id, the serial number of the transaction that its coordinator has open. */
    struct esk_u64_map current_serials;
};

static struct open_transaction *find_open(const struct resolution *resolution, uint64_t producer_id,
                                          uint64_t serial) {
    const struct eski_transaction_key key = {producer_id, serial};
    return esk_map_get(&resolution->open, esk_slice(&key, sizeof(key)));
}

static struct open_transaction *obtain_open(struct resolution *resolution, uint64_t producer_id,
                                            uint64_t serial) {
    struct open_transaction *open = find_open(resolution, producer_id, serial);
    if (open == nullptr) {
        open = esk_alloc_zeroed(1, sizeof(*open));
        open->key = (struct eski_transaction_key){producer_id, serial};
        esk_map_put(&resolution->open, esk_slice(&open->key, sizeof(open->key)), open);
    }
    return open;
}

static uint64_t highest_serial(const struct resolution *resolution, uint64_t producer_id) {
    return (uintptr_t)esk_u64_map_get(&resolution->highest_serials, producer_id);
}

static void record_serial(struct resolution *resolution, uint64_t producer_id, uint64_t serial) {
    if (serial > highest_serial(resolution, producer_id)) {
        esk_u64_map_put(&resolution->highest_serials, producer_id, (void *)(uintptr_t)serial);
    }
}

static void record_open(struct resolution *resolution, uint64_t group_id,
                        const struct esk_participant *row) {
    struct open_transaction *open = obtain_open(resolution, row->producer_id, row->serial);
    esk_buffer_append(&open->groups, &group_id, sizeof(group_id));
    if (row->epoch > open->epoch) {
        open->epoch = row->epoch;
    }
    if (row->changed_ms > open->opened_ms) {
        open->opened_ms = row->changed_ms;
    }
    record_serial(resolution, row->producer_id, row->serial);
}

/* Records a transaction whose serial number is unknown. In a whole log it is the producer's current
 * transaction. Otherwise no marker in another partition can be shown to be its own, so it is
 * aborted unless it is the producer's first. */
static void record_rebuilt(struct resolution *resolution, const struct eski_reconciled_log *log,
                           struct esk_participant row) {
    uint64_t current = (uintptr_t)esk_u64_map_get(&resolution->current_serials, row.producer_id);
    bool is_current = log->rebuilt == ESK_TRANSACTIONS_FROM_WHOLE_LOG && current > 0;
    row.serial = is_current ? current : row.serial;
    record_open(resolution, esk_partition_group_id(log->partition), &row);
    find_open(resolution, row.producer_id, row.serial)->is_decided |= !is_current;
}

static void find_open_in_partitions(struct resolution *resolution) {
    const struct eski_reconciliation *work = resolution->work;
    for (size_t i = 0; i < work->log_count; i++) {
        const struct esk_partition *partition = work->logs[i].partition;
        ESK_PARTICIPANTS_EACH(row, &esk_partition_participants(partition)->open) {
            if (work->logs[i].rebuilt != ESK_TRANSACTIONS_AS_STORED &&
                row->serial == ESK_REBUILT_SERIAL) {
                record_rebuilt(resolution, &work->logs[i], *row);
            } else {
                record_open(resolution, esk_partition_group_id(partition), row);
            }
        }
    }
    for (uint32_t i = 0; i < work->broker->options.offset_partitions; i++) {
        const struct esk_link *stages = &eski_reconciled_offsets(work, i)->staged.stages;
        for (struct esk_link *link = stages->next; link != stages; link = link->next) {
            const struct esk_staged_commits *stage =
                ESK_CONTAINER(link, struct esk_staged_commits, link);
            record_open(resolution, ESK_FIRST_OFFSET_GROUP + (uint64_t)i,
                        &(struct esk_participant){.producer_id = stage->producer_id,
                                                  .serial = stage->serial});
        }
    }
}

typedef void id_visitor(struct resolution *resolution, uint32_t offset_partition,
                        struct esk_slice id, const struct esk_transaction *state);

struct id_visit {
    struct resolution *resolution;
    uint32_t offset_partition;
    id_visitor *visit;
};

static void visit_idle_id(void *context, struct esk_slice id, const struct esk_transaction *state) {
    const struct id_visit *visiting = context;
    visiting->visit(visiting->resolution, visiting->offset_partition, id, state);
}

static void visit_transactional_ids(struct resolution *resolution, id_visitor *visit) {
    for (uint32_t i = 0; i < resolution->work->broker->options.offset_partitions; i++) {
        const struct esk_transaction_table *ids =
            &eski_reconciled_offsets(resolution->work, i)->transactions;
        struct esk_buffer cursor = {0};
        size_t position = 0;
        struct esk_slice id;
        for (void *state; esk_map_next(&ids->open, &position, &id, &state);) {
            visit(resolution, i, id, state);
        }
        (void)esk_transaction_table_scan_idle(ids, &cursor, SIZE_MAX, visit_idle_id,
                                              &(struct id_visit){resolution, i, visit});
        esk_buffer_fini(&cursor);
    }
}

static void record_current(struct resolution *resolution, uint32_t offset_partition,
                           struct esk_slice id, const struct esk_transaction *state) {
    (void)offset_partition, (void)id;
    if (state->phase == ESK_TRANSACTION_ONGOING || esk_transaction_is_ending(state->phase)) {
        int64_t producer_id =
            state->phase == ESK_TRANSACTION_ONGOING ? state->producer.id : state->marked.id;
        esk_u64_map_put(&resolution->current_serials, (uint64_t)producer_id,
                        (void *)(uintptr_t)state->serial);
    }
}

static void record_decision(struct resolution *resolution, uint32_t offset_partition,
                            struct esk_slice id, const struct esk_transaction *state) {
    struct open_transaction *open =
        find_open(resolution, (uint64_t)state->marked.id, state->serial);
    (void)offset_partition, (void)id;
    if (state->phase == ESK_TRANSACTION_ONGOING) {
        obtain_open(resolution, (uint64_t)state->producer.id, state->serial);
    } else if (state->phase != ESK_TRANSACTION_EMPTY && open != nullptr) {
        open->is_decided = true;
        open->epoch = state->marked.epoch;
        open->commits =
            state->phase == ESK_TRANSACTION_COMMITTING || state->phase == ESK_TRANSACTION_COMMITTED;
    }
}

/* Records the serial of a transaction that has ended in one partition. Returns that transaction if
 * it is still open elsewhere and undecided, and otherwise nullptr. */
static struct open_transaction *record_ended(struct resolution *resolution,
                                             const struct esk_participant *row) {
    struct open_transaction *open = find_open(resolution, row->producer_id, row->serial);
    record_serial(resolution, row->producer_id, row->serial);
    return open != nullptr && !open->is_decided ? open : nullptr;
}

/* Searches the logs for markers of earlier transactions, since a partition's state records only the
 * last transaction of each producer. */
static void search_earlier_markers(struct eski_reconciliation *work,
                                   struct open_transaction *open) {
    const struct esk_marker wanted = {.producer_id = open->key.producer_id,
                                      .serial = open->key.serial};
    for (size_t i = 0; i < work->log_count; i++) {
        const struct esk_partition *partition = work->logs[i].partition;
        const struct esk_participants *participants = esk_partition_participants(partition);
        const struct esk_participant *row =
            esk_u64_map_get(&participants->by_id, wanted.producer_id);
        if (row != nullptr ? row->serial > wanted.serial
                           : open->opened_ms > 0 &&
                                 esk_marker_may_be_forgotten(participants, open->opened_ms)) {
            eski_step_search_marker(
                work, esk_partition_group_id(partition), &wanted,
                row != nullptr ? row->first_offset : work->logs[i].log.end_offset, &open->commits);
        }
    }
}

static enum esk_err find_commit_markers(struct resolution *resolution, struct esk_error *error) {
    struct eski_reconciliation *work = resolution->work;
    struct open_transaction *open;
    const struct eski_transaction_key *committed = (const void *)work->committed.data;
    for (size_t i = 0; i < work->committed.size / sizeof(*committed); i++) {
        const struct esk_participant row = {.producer_id = committed[i].producer_id,
                                            .serial = committed[i].serial};
        if ((open = record_ended(resolution, &row)) != nullptr) {
            open->commits = true;
        }
    }
    for (size_t i = 0; i < work->log_count; i++) {
        const struct esk_partition *partition = work->logs[i].partition;
        ESK_PARTICIPANTS_EACH(row, &esk_partition_participants(partition)->ended) {
            if ((open = record_ended(resolution, row)) != nullptr) {
                eski_step_read_marker(work, esk_partition_group_id(partition), row->first_offset,
                                      &open->commits);
            }
        }
    }
    for (uint32_t i = 0; i < work->broker->options.offset_partitions; i++) {
        ESK_PARTICIPANTS_EACH(row, &eski_reconciled_offsets(work, i)->staged.ended.ended) {
            if ((open = record_ended(resolution, row)) != nullptr) {
                open->commits |= row->has_committed;
            }
        }
    }
    enum esk_err err = eski_steps_run(work, error);
    size_t position = 0;
    for (void *value;
         err == ESK_OK && esk_map_next(&resolution->open, &position, nullptr, &value);) {
        open = value;
        if (!open->is_decided && !open->commits) {
            search_earlier_markers(work, open);
            err = eski_steps_run(work, error);
        }
    }
    return err;
}

/* Stores the outcome at the coordinator. An abort raises the epoch, so that a producer that is
 * still running cannot commit the rest of its transaction. A transactional id whose state is older
 * than a partition's is deleted, because the partition would refuse its next transactions as
 * repeats. Its producer gets a new producer id. */
static void store_decision(struct resolution *resolution, uint32_t offset_partition,
                           struct esk_slice id, const struct esk_transaction *state) {
    uint64_t producer_id = (uint64_t)state->producer.id;
    bool is_outdated = highest_serial(resolution, producer_id) > state->serial;
    struct esk_transaction_transition transition = {0};
    if (!is_outdated && state->phase != ESK_TRANSACTION_ONGOING) {
        return;
    }
    if (!is_outdated) {
        struct open_transaction *open = find_open(resolution, producer_id, state->serial);
        const struct esk_transaction_command command = {
            .action = open->commits ? ESK_TRANSACTION_COMMIT : ESK_TRANSACTION_CANCEL,
            .admin = true,
            .producer = state->producer,
            .raises_epoch = true};
        transition = esk_transaction_decide(state, &command, -1, state->changed_ms);
        open->epoch = transition.next.marked.epoch;
    }
    /* is_kept is false if the producer's epochs are exhausted, and the id is then deleted. */
    bool is_kept = transition.step == ESK_TRANSITION_STORE;
    eski_step_change_offsets(
        resolution->work, offset_partition,
        esk_transaction_table_payload(id, is_kept ? &transition.next : nullptr));
    free(transition.next.groups);
}

static void write_markers(struct eski_reconciliation *work, const struct open_transaction *open) {
    const struct esk_marker marker = {open->key.producer_id, open->key.serial, open->epoch,
                                      open->commits};
    const uint64_t *groups = (const void *)open->groups.data;
    for (size_t i = 0; i < open->groups.size / sizeof(*groups); i++) {
        eski_step_write_marker(work, groups[i], &marker);
    }
    ESK_LOG(work->broker->options.log, ESK_LOG_WARN, "transaction-recovered",
            "a transaction was open at the time of the recovery, and is ended",
            esk_field_u64("producer_id", marker.producer_id),
            esk_field_text("outcome", marker.commits ? "committed" : "aborted"));
}

enum esk_err eski_reconcile_transactions(struct eski_reconciliation *work,
                                         struct esk_error *error) {
    struct resolution resolution = {.work = work};
    esk_map_init(&resolution.open);
    esk_u64_map_init(&resolution.highest_serials);
    esk_u64_map_init(&resolution.current_serials);
    visit_transactional_ids(&resolution, record_current);
    find_open_in_partitions(&resolution);
    visit_transactional_ids(&resolution, record_decision);
    enum esk_err err = find_commit_markers(&resolution, error);
    if (err == ESK_OK) {
        visit_transactional_ids(&resolution, store_decision);
        err = eski_steps_run(work, error);
    }
    size_t position = 0;
    for (void *value; esk_map_next(&resolution.open, &position, nullptr, &value);) {
        struct open_transaction *open = value;
        if (err == ESK_OK) {
            write_markers(work, open);
        }
        esk_buffer_fini(&open->groups);
        free(open);
    }
    esk_map_fini(&resolution.open);
    esk_u64_map_fini(&resolution.highest_serials);
    esk_u64_map_fini(&resolution.current_serials);
    return err ? err : eski_steps_run(work, error);
}
