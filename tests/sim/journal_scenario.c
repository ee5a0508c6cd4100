/* SPDX-License-Identifier: Apache-2.0 */
/* Simulates the journal alone. Groups append entries, store states, truncate their logs and are
 * forgotten, over several processes that end in kills, power losses, failures and clean stops. Each
 * recovery is compared with journal_model.h. */
#include "journal_damage.h"
#include "journal_model.h"

#include "base/memory.h"
#include "base/min_max.h"
#include "base/time_units.h"
#include "journal/deferral.h"
#include "platform/descriptors.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define FOLDER "data/journal-0"

struct journal_sim;
struct journal_sim_append {
    struct esk_journal_append append;
    struct journal_sim *journal_sim;
    struct journal_model_op *op;
    size_t index; /* The index of `op` in the model. */
    uint8_t *payload;
};

struct journal_sim_group {
    bool live, forgotten;
    uint64_t next_index, term;
    uint64_t applied; /* The applied index of the last appended state. */
    uint64_t durable_index;
    size_t cut_op; /* Entries appended before this operation may have been truncated. */
};

struct journal_sim {
    struct sim_run *run;
    struct journal_model model;
    struct journal_sim_group groups[JOURNAL_MODEL_GROUPS];
    uint64_t payloads;
    struct journal_damage damage;
    /* The state of the current process. */
    struct esk_journal_options options;
    struct esk_journal_metrics metrics;
    struct esk_loop *loop;
    struct esk_journal *journal;
    struct esk_mail start;
    struct esk_timer timer;
    unsigned counts[SIM_FAULT_COUNT]; /* The world's fault counts when the process began. */
    uint64_t actions;
    uint64_t delay_ns; /* The usual upper bound of the pause between two bursts of actions. */
    struct journal_sim_append **order; /* All appends that expect callbacks, in order. */
    size_t order_count, order_capacity, persisted, durable;
    bool unreported; /* A write-back failed in an earlier process, and no sync reported it. */
    bool started, closing, stopped, broken;
    /* Recovery succeeded and was checked, so a damaged tail is truncated and forgotten. */
    bool recovered;
    enum esk_err start_err;
    struct esk_error error;
};

/* Counts the fatal faults injected into this process. With `space`, also counts a lack of disk
 * space, which can prevent a start. */
static unsigned faults_fired(const struct journal_sim *journal_sim, bool space) {
    static const enum sim_fault kinds[] = {
        SIM_FAULT_READ,       SIM_FAULT_WRITE,  SIM_FAULT_SYNC,      SIM_FAULT_SYNC_NO_SPACE,
        SIM_FAULT_WRITE_BACK, SIM_FAULT_FOLDER, SIM_FAULT_DISK_FULL, SIM_FAULT_WRITE_NO_SPACE};
    unsigned count = 0;
    for (size_t i = 0; i < (space ? 8 : 6); i++) {
        count += journal_sim->run->world.counts[(int)SIM_COUNT_FAULTS + kinds[i]] -
                 journal_sim->counts[kinds[i]];
    }
    return count;
}

/* Returns whether the disk was full during this process. */
static bool full(const struct journal_sim *journal_sim) {
    return faults_fired(journal_sim, true) > faults_fired(journal_sim, false);
}

/* --- callbacks --- */

static void on_persisted(struct esk_journal_append *append) {
    struct journal_sim_append *own = ESK_CONTAINER(append, struct journal_sim_append, append);
    struct journal_sim *journal_sim = own->journal_sim;
    if (journal_sim->broken || journal_sim->persisted >= journal_sim->order_count ||
        journal_sim->order[journal_sim->persisted] != own) {
        sim_run_fail(journal_sim->run, "append %zu persisted %s", own->index,
                     journal_sim->broken ? "after the journal failed" : "out of order");
        return;
    }
    if (journal_sim->persisted > 0 &&
        append->position <= journal_sim->order[journal_sim->persisted - 1]->append.position) {
        sim_run_fail(journal_sim->run, "position %" PRIu64 " does not grow", append->position);
    }
    journal_sim->persisted++;
    journal_sim->model.persisted = own->index + 1;
}

static void on_durable(struct esk_journal_append *append) {
    struct journal_sim_append *own = ESK_CONTAINER(append, struct journal_sim_append, append);
    struct journal_sim *journal_sim = own->journal_sim;
    if (journal_sim->broken || journal_sim->durable >= journal_sim->persisted ||
        journal_sim->order[journal_sim->durable] != own) {
        sim_run_fail(journal_sim->run, "append %zu durable %s", own->index,
                     journal_sim->broken ? "after the journal failed" : "out of order");
        return;
    }
    journal_sim->durable++;
    journal_sim->model.durable = own->index + 1;
    struct journal_sim_group *group = &journal_sim->groups[own->op->group_id - 1];
    if (own->op->kind == JOURNAL_MODEL_ENTRY && own->index >= group->cut_op) {
        group->durable_index = own->op->entry.index;
    }
}

static void on_failed(void *context, const struct esk_error *error) {
    struct journal_sim *journal_sim = context;
    sim_trace(&journal_sim->run->world, "journal failed", error->text, 0, 0);
    if (journal_sim->broken) {
        sim_run_fail(journal_sim->run, "the journal fails twice");
    }
    if (faults_fired(journal_sim, false) == 0) {
        sim_run_fail(journal_sim->run, "the journal fails by itself: %s", error->text);
    }
    journal_sim->broken = journal_sim->stopped = true;
}

static void on_room(void *context) {
    struct journal_sim *journal_sim = context;
    enum esk_err err;
    if (!esk_journal_has_room(journal_sim->journal, &err)) {
        sim_run_fail(journal_sim->run, "room was announced, but there is none");
    }
}

static void on_closed(void *context) {
    struct journal_sim *journal_sim = context;
    if (journal_sim->durable == journal_sim->order_count) {
        journal_sim->model.persisted = journal_sim->model.durable = journal_sim->model.count;
    } else if (!full(journal_sim)) {
        sim_run_fail(journal_sim->run, "closed with %zu of %zu appends durable",
                     journal_sim->durable, journal_sim->order_count);
    }
    journal_sim->run->world.counts[SIM_COUNT_CLEAN_STOP]++;
    journal_sim->stopped = true;
}

/* --- actions --- */

static struct journal_sim_append *append_create(struct journal_sim *journal_sim,
                                                uint64_t group_id) {
    struct journal_sim_append *own = esk_alloc_zeroed(1, sizeof(*own));
    own->journal_sim = journal_sim;
    own->op = journal_model_add(&journal_sim->model);
    own->op->group_id = group_id;
    own->index = journal_sim->model.count - 1;
    own->append.group_id = group_id;
    own->append.strict = sim_one_in(&journal_sim->run->random, 4);
    own->append.persisted = on_persisted;
    own->append.durable = on_durable;
    if (journal_sim->order_count == journal_sim->order_capacity) {
        journal_sim->order_capacity = journal_sim->order_capacity * 2 + 64;
        journal_sim->order = esk_realloc(
            journal_sim->order, journal_sim->order_capacity * sizeof(struct journal_sim_append *));
    }
    journal_sim->order[journal_sim->order_count++] = own;
    return own;
}

static void append_entry(struct journal_sim *journal_sim, uint64_t group_id, uint64_t index) {
    struct journal_sim_group *group = &journal_sim->groups[group_id - 1];
    struct sim_random *random = &journal_sim->run->random;
    struct journal_sim_append *own = append_create(journal_sim, group_id);
    struct journal_model_entry *entry = &own->op->entry;
    own->op->kind = JOURNAL_MODEL_ENTRY;
    if (index < group->next_index) {
        group->cut_op = own->index;
        group->durable_index = ESK_MIN(index - 1, group->durable_index);
    }
    uint64_t size = sim_scaled(random, sim_one_in(random, 30) ? 20000 : 600) - 1;
    *entry = (struct journal_model_entry){
        index, group->term, ++journal_sim->payloads, (uint32_t)size,
        (uint8_t)sim_between(random, ESK_ENTRY_TERM, ESK_ENTRY_OFFSETS)};
    group->next_index = index + 1;
    own->payload = esk_alloc(entry->size);
    journal_model_payload(entry->payload, own->payload, entry->size);
    own->append.entry = (struct esk_entry){entry->index, entry->term, entry->kind,
                                           esk_slice(own->payload, entry->size)};
    own->append.records = (uint32_t)sim_scaled(random, 10);
    sim_trace(&journal_sim->run->world, "append", "", group_id, index);
    esk_journal_append(journal_sim->journal, &own->append);
    if (sim_one_in(random, 3)) {
        esk_journal_defer(journal_sim->journal, &own->append);
    } else if (sim_one_in(random, 10)) {
        esk_journal_expedite(journal_sim->journal);
    }
}

static struct esk_raft_group_state make_state(struct journal_sim *journal_sim, uint64_t group_id,
                                              uint64_t applied) {
    struct journal_sim_group *group = &journal_sim->groups[group_id - 1];
    struct sim_random *random = &journal_sim->run->random;
    struct esk_raft_group_state state = {.group_id = group_id, .term = group->term, .voted_for = 1};
    state.configuration = esk_configuration_of_one(1);
    group->applied = applied;
    state.checkpoint = (struct esk_checkpoint){
        .applied_index = applied,
        .applied_term = group->term,
        .next_offset = sim_scaled(random, 1000000),
        .log_start_offset = sim_scaled(random, 1000),
        .segment_offset = sim_scaled(random, 1000000),
        .segment_bytes = sim_scaled(random, 4096),
        .segment_limit_bytes = sim_scaled(random, 4096),
        .segment_timestamp_ms = (int64_t)sim_scaled(random, 1000) - 2,
        .snapshot_index = sim_below(random, 3),
    };
    return state;
}

static void append_state(struct journal_sim *journal_sim, uint64_t group_id, uint64_t applied) {
    struct journal_sim_append *own = append_create(journal_sim, group_id);
    own->op->kind = JOURNAL_MODEL_STATE;
    own->op->state = make_state(journal_sim, group_id, applied);
    own->append.state = &own->op->state;
    sim_trace(&journal_sim->run->world, "state", "", group_id, applied);
    esk_journal_append(journal_sim->journal, &own->append);
}

static void step(struct journal_sim *journal_sim) {
    struct sim_random *random = &journal_sim->run->random;
    uint64_t group_id = sim_between(random, 1, JOURNAL_MODEL_GROUPS);
    struct journal_sim_group *group = &journal_sim->groups[group_id - 1];
    uint64_t what = sim_below(random, 100);
    enum esk_err why;
    if (group->forgotten) {
        return;
    }
    if (!group->live) {
        *group = (struct journal_sim_group){.live = true, .next_index = 1, .term = 1};
        append_state(journal_sim, group_id, 0);
    } else if (what < 15 || (!esk_journal_has_room(journal_sim->journal, &why) && what < 70)) {
        if (group->durable_index >= group->applied) {
            append_state(journal_sim, group_id,
                         sim_one_in(random, 3)
                             ? sim_between(random, group->applied, group->durable_index)
                             : group->durable_index);
        }
    } else if (!esk_journal_has_room(journal_sim->journal, &why)) {
        return;
    } else if (what < 18 && group->next_index > group->applied + 1) {
        group->term++;
        append_state(journal_sim, group_id, group->applied);
        append_entry(journal_sim, group_id,
                     sim_between(random, group->applied + 1, group->next_index - 1));
    } else if (what == 18 && sim_one_in(random, 4)) {
        group->live = false;
        group->forgotten = true;
        struct journal_model_op *op = journal_model_add(&journal_sim->model);
        op->kind = JOURNAL_MODEL_FORGET;
        op->group_id = group_id;
        esk_journal_forget(journal_sim->journal, group_id);
    } else {
        append_entry(journal_sim, group_id, group->next_index);
    }
}

static void tick(struct esk_timer *timer) {
    struct journal_sim *journal_sim = ESK_CONTAINER(timer, struct journal_sim, timer);
    struct sim_random *random = &journal_sim->run->random;
    if (journal_sim->stopped) {
        return;
    }
    if (journal_sim->actions == 0) {
        journal_sim->closing = true;
        esk_journal_close(journal_sim->journal, on_closed, journal_sim);
        return;
    }
    uint64_t burst = sim_between(random, 1, 5);
    for (uint64_t i = 0; i < burst && journal_sim->actions; i++, journal_sim->actions--) {
        step(journal_sim);
    }
    uint64_t delay =
        sim_scaled(random, sim_one_in(random, 50) ? 10 * ESK_NS_PER_S : journal_sim->delay_ns);
    esk_timer_start(journal_sim->loop, timer, esk_loop_now_ns(journal_sim->loop) + delay);
}

static void start(struct esk_mail *mail) {
    struct journal_sim *journal_sim = ESK_CONTAINER(mail, struct journal_sim, start);
    journal_sim->timer = (struct esk_timer){.run = tick};
    tick(&journal_sim->timer);
}

/* --- one process --- */

struct replay {
    struct journal_sim *journal_sim;
    struct journal_model_state disk;
    uint64_t last_op; /* Checks the order across groups: payload numbers grow with each append. */
};

static enum esk_err on_entry(void *context, uint64_t group_id, const struct esk_entry *entry,
                             struct esk_error *error) {
    struct replay *replay = context;
    struct sim_run *run = replay->journal_sim->run;
    struct journal_model_group *group = &replay->disk.groups[group_id - 1];
    if (group_id == 0 || group_id > JOURNAL_MODEL_GROUPS || !group->known) {
        return esk_fail(error, ESK_ERR_CORRUPT, "entry of group %" PRIu64, group_id);
    }
    uint64_t last = group->count ? group->entries[group->count - 1].index
                                 : group->state.checkpoint.applied_index;
    if (entry->index != last + 1) {
        sim_run_fail(run, "group %" PRIu64 ": entry %" PRIu64 " follows %" PRIu64, group_id,
                     entry->index, last);
    }
    struct journal_model_op op = {.kind = JOURNAL_MODEL_ENTRY, .group_id = group_id};
    op.entry = (struct journal_model_entry){entry->index, entry->term, 0,
                                            (uint32_t)entry->payload.size, entry->kind};
    /* Finds the model's entry with this index and term. */
    const struct journal_model *model = &replay->journal_sim->model;
    const struct journal_model_group *base = &model->base.groups[group_id - 1];
    for (size_t i = 0; i < base->count; i++) {
        if (base->entries[i].index == entry->index && base->entries[i].term == entry->term) {
            op.entry.payload = base->entries[i].payload;
        }
    }
    for (size_t i = 0; i < model->count; i++) {
        const struct journal_model_op *own = model->ops[i];
        if (own->kind == JOURNAL_MODEL_ENTRY && own->group_id == group_id &&
            own->entry.index == entry->index && own->entry.term == entry->term) {
            op.entry.payload = own->entry.payload;
        }
    }
    uint8_t *bytes = esk_alloc(op.entry.size);
    journal_model_payload(op.entry.payload, bytes, op.entry.size);
    bool same = op.entry.size == 0 || memcmp(bytes, entry->payload.data, op.entry.size) == 0;
    free(bytes);
    if (!op.entry.payload || !same) {
        sim_run_fail(run, "group %" PRIu64 ": entry %" PRIu64 " of term %" PRIu64 " was %s",
                     group_id, entry->index, entry->term,
                     op.entry.payload ? "changed" : "never appended");
    }
    if (op.entry.payload <= replay->last_op) {
        sim_run_fail(run, "group %" PRIu64 ": entry %" PRIu64 " is replayed out of order", group_id,
                     entry->index);
    }
    replay->last_op = op.entry.payload;
    journal_model_state_apply(&replay->disk, &op);
    return ESK_OK;
}

static enum esk_err recover(struct journal_sim *journal_sim,
                            struct esk_journal_recovery **recovery) {
    enum esk_err err = esk_journal_recover(&journal_sim->options, recovery, &journal_sim->error);
    if (err) {
        return err;
    }
    struct replay replay = {.journal_sim = journal_sim};
    for (size_t i = 0; i < esk_journal_recovery_count(*recovery); i++) {
        const struct esk_raft_group_state *state = esk_journal_recovery_state(*recovery, i);
        if (state->group_id == 0 || state->group_id > JOURNAL_MODEL_GROUPS) {
            sim_run_fail(journal_sim->run, "recovery knows a group %" PRIu64, state->group_id);
            return ESK_ERR_INTERNAL;
        }
        replay.disk.groups[state->group_id - 1].known = true;
        replay.disk.groups[state->group_id - 1].state = *state;
    }
    err =
        esk_journal_recovery_replay(*recovery, UINT64_MAX, on_entry, &replay, &journal_sim->error);
    if (err == ESK_OK && !journal_sim->run->failed) {
        journal_model_accept(journal_sim->run, &journal_sim->model, &replay.disk);
    }
    journal_model_state_free(&replay.disk);
    return err;
}

/* Sets each group's position after a recovery, and raises its term. */
static void resume(struct journal_sim *journal_sim, struct journal_model_op *open) {
    open->kind = JOURNAL_MODEL_OPEN;
    for (uint64_t id = 1; id <= JOURNAL_MODEL_GROUPS; id++) {
        const struct journal_model_group *base = &journal_sim->model.base.groups[id - 1];
        struct journal_sim_group *group = &journal_sim->groups[id - 1];
        if (!base->known) {
            group->live = false;
            continue;
        }
        /* A group omitted from the open is forgotten. */
        if (sim_one_in(&journal_sim->run->random, 100)) {
            group->live = false;
            group->forgotten = true;
            continue;
        }
        group->live = true;
        group->term = base->state.term + 1;
        group->applied = base->state.checkpoint.applied_index;
        group->next_index =
            base->count ? base->entries[base->count - 1].index + 1 : group->applied + 1;
        group->durable_index = group->next_index - 1;
        group->cut_op = 0;
        open->states[open->state_count] = base->state;
        open->states[open->state_count++].term = group->term;
    }
}

static bool nothing_to_close(void *) {
    return false;
}

static void process(void *argument) {
    struct journal_sim *journal_sim = argument;
    struct esk_journal_recovery *recovery = nullptr;
    struct esk_platform *platform = journal_sim->options.platform;
    enum esk_err err = esk_folder_make(platform, "data", &journal_sim->error);
    err = err ? err : esk_folder_sync(platform, "", &journal_sim->error);
    err = err ? err : recover(journal_sim, &recovery);
    if (!err && !journal_sim->run->failed) {
        struct journal_model_op *open = journal_model_add(&journal_sim->model);
        journal_sim->recovered = true;
        resume(journal_sim, open);
        err = esk_journal_open(&journal_sim->options, &recovery, open->states, open->state_count,
                               &journal_sim->journal, &journal_sim->error);
    }
    journal_sim->start_err = err;
    if (err || journal_sim->run->failed) {
        if (recovery) {
            esk_journal_recovery_destroy(recovery);
        }
        journal_sim->stopped = true;
        return;
    }
    journal_sim->model.persisted = journal_sim->model.durable = journal_sim->model.count;
    journal_sim->started = true;
    journal_sim->start = (struct esk_mail){.run = start};
    esk_post(&journal_sim->loop->executor, &journal_sim->start);
}

static bool ended(void *context) {
    struct journal_sim *journal_sim = context;
    return journal_sim->stopped || journal_sim->run->failed;
}

static void check_refusal(struct journal_sim *journal_sim) {
    struct sim_run *run = journal_sim->run;
    struct journal_damage *damage = &journal_sim->damage;
    if (journal_sim->started || run->failed) {
        if (damage->refused && journal_sim->started) {
            sim_run_fail(run, "%s is damaged at %" PRIu64 ", and the journal starts", damage->file,
                         damage->position);
        }
        return;
    }
    if (faults_fired(journal_sim, true) > 0 || journal_sim->unreported) {
        return; /* A sync during the start may have failed, even by an earlier process's fault. */
    }
    if (!damage->done || !(damage->refused || damage->may_refuse)) {
        sim_run_fail(run, "the journal does not start: %s", journal_sim->error.text);
        return;
    }
    char position[32];
    snprintf(position, sizeof(position), "at %" PRIu64, damage->position);
    if (journal_sim->start_err != ESK_ERR_CORRUPT ||
        (damage->names_position &&
         !(strstr(journal_sim->error.text, damage->file) &&
           strstr(journal_sim->error.text, position)) &&
         !strstr(journal_sim->error.text, "at 4096"))) {
        sim_run_fail(run, "%s is damaged at %" PRIu64 ", but the journal says: %s", damage->file,
                     damage->position, journal_sim->error.text);
    }
}

static void run_journal(struct journal_sim *journal_sim, bool fault_free) {
    struct sim_run *run = journal_sim->run;
    struct sim_random *random = &run->random;
    journal_sim->started = journal_sim->closing = journal_sim->stopped = journal_sim->broken =
        journal_sim->recovered = false;
    journal_sim->order_count = journal_sim->persisted = journal_sim->durable = 0;
    journal_sim->journal = nullptr;
    journal_sim->actions = sim_between(random, 1, 300);
    journal_sim->delay_ns = 20 * ESK_NS_PER_US << sim_between(random, 0, 7);
    memcpy(journal_sim->counts, run->world.counts + SIM_COUNT_FAULTS, sizeof(journal_sim->counts));
    journal_sim->unreported = sim_disk_has_unreported_error(&run->world.disk);
    journal_sim->loop = sim_loop_create(&run->world, "loop");
    journal_sim->options = (struct esk_journal_options){
        .platform = esk_descriptors_guard_create(&run->world.platform, nothing_to_close, nullptr),
        .scheduler = sim_run_create_scheduler(run, &run->world),
        .loop = journal_sim->loop,
        .folder = FOLDER,
        .file_bytes = 32768 << sim_below(random, 2),
        .held_bytes_max = sim_between(random, 200000, 400000),
        .replay_bytes_max = 30000,
        .frame_bytes_max = (uint32_t)sim_between(random, 4096, 16384),
        .writes_max = sim_one_in(random, 5) ? 1 : 2,
        .compression = sim_run_compression(run),
        .creates_evidence = run->compresses,
        .flush_every_records = sim_one_in(random, 3) ? (uint32_t)sim_below(random, 20) : 1,
        .flush_interval_ms = (uint32_t)sim_scaled(random, 1000),
        .erase_interval_ms = (uint32_t)sim_scaled(random, 100),
        .log = &run->log,
        .metrics = &journal_sim->metrics,
        .failed = on_failed,
        .room = on_room,
        .context = journal_sim,
    };
    if (!fault_free) {
        sim_run_plan_faults(run, &run->world);
        if (run->world.direct_refused && sim_one_in(random, 2)) {
            /* Fails one of two concurrent syncs. */
            run->world.faults[SIM_FAULT_SYNC] = sim_scaled(random, 100);
        }
        uint64_t point = sim_between(random, 1, 50 + journal_sim->actions * 5);
        run->world.crash_at = sim_one_in(random, 4) ? 0 : run->world.points + point;
    }
    sim_thread_start(&run->world, "main", process, journal_sim);
    enum sim_outcome outcome = sim_world_run(&run->world, ended, journal_sim);
    if (outcome == SIM_IDLE || outcome == SIM_STUCK) {
        sim_run_fail(run, "%s: %zu of %zu appends durable%s",
                     outcome == SIM_IDLE ? "nothing moves any more" : "no end",
                     journal_sim->durable, journal_sim->order_count,
                     journal_sim->closing ? ", closing" : "");
    }
    if (outcome != SIM_CRASHED) {
        check_refusal(journal_sim);
    }
    if (journal_sim->damage.done) {
        bool refused = !journal_sim->recovered;
        if (refused && (journal_sim->damage.refused || journal_sim->damage.may_refuse)) {
            journal_damage_repair(&journal_sim->damage);
            journal_sim->model.all_may_be_lost = false;
        }
        journal_sim->damage = (struct journal_damage){0};
    }
    bool power_loss = sim_one_in(random, 2);
    journal_sim->model.persisted_may_be_lost |= power_loss || faults_fired(journal_sim, false) > 0;
    sim_trace(&run->world, "life ends", journal_sim->error.text, journal_sim->model.durable,
              journal_sim->model.count);
    sim_world_end(&run->world, power_loss);
}

void sim_journal_scenario(struct sim_run *run) {
    struct journal_sim *journal_sim = esk_alloc_zeroed(1, sizeof(*journal_sim));
    journal_sim->run = run;
    run->world.direct_refused = sim_one_in(&run->random, 2);
    run->world.copies_on_write = sim_one_in(&run->random, 6);
    uint64_t runs = sim_between(&run->random, 2, 8);
    for (uint64_t i = 0; i < runs && !run->failed; i++) {
        if (journal_sim->model.durable > 0 && !journal_sim->model.all_may_be_lost &&
            sim_one_in(&run->random, 6)) {
            /* The runs that compress also have an evidence file, with which damage to
             * the last frames does not pass for a torn tail. */
            bool below = !sim_one_in(&run->random, 4) || run->compresses;
            journal_damage_inject(run, FOLDER, below, &journal_sim->damage);
            journal_sim->model.all_may_be_lost |= journal_sim->damage.done && !below;
        }
        run_journal(journal_sim, false);
    }
    for (uint64_t i = 0; i < 2 && !run->failed; i++) {
        run_journal(journal_sim, true);
    }
}
