/* SPDX-License-Identifier: Apache-2.0 */
/* Simulates consensus alone: one Raft group whose replicas crash, campaign, transfer leadership,
 * join and leave, under any order of writes and messages. Each seed has its own mix of these
 * events. The faults then stop, and the group must reach the wanted membership and commit on all
 * replicas. Finally three voters become one, or the reverse, and the group must keep committing
 * although a replica dies during the change. */
#include "group_replica.h"

#include "base/memory.h"

#define STEPS 12000
#define FAULT_FREE_ROUNDS 300

enum event {
    DELIVER,
    WRITE,
    SEND,
    APPLY,
    HEARTBEAT,
    SUBMIT,
    APPROACH,
    SNAPSHOT,
    ELECT,
    CONFIRM,
    CHECKPOINT,
    UNREACHABLE,
    TRANSFER,
    DOUBT,
    CRASH,
    WANT,
    CUT,
    EVENT_COUNT
};

/* The minimum and maximum weight of each event. */
static const unsigned weight_bounds[EVENT_COUNT][2] = {
    [DELIVER] = {600, 900}, [WRITE] = {200, 900}, [SEND] = {200, 400},    [APPLY] = {50, 300},
    [HEARTBEAT] = {20, 40}, [SUBMIT] = {5, 60},   [APPROACH] = {30, 200}, [SNAPSHOT] = {20, 40},
    [ELECT] = {10, 60},     [CONFIRM] = {0, 10},  [CHECKPOINT] = {0, 10}, [UNREACHABLE] = {0, 5},
    [TRANSFER] = {0, 20},   [DOUBT] = {1, 10},    [CRASH] = {0, 30},      [WANT] = {0, 8},
    [CUT] = {0, 5},
};

struct scenario {
    struct sim_raft_group all;
    struct sim_random *random;
    struct esk_configuration wanted;
    uint64_t made; /* The number of replicas created so far. */
    uint64_t voters_max;
    uint64_t mute, deaf; /* Bit masks by id: replicas that cannot send, and that cannot receive. */
    uint64_t slow;       /* A bit mask of the replicas with slow disks. */
    uint64_t stray_one_in;
};

static uint64_t make_replica(struct scenario *scenario, struct esk_configuration initial_members) {
    struct sim_raft_replica *replica = &scenario->all.replicas[++scenario->made];
    replica->id = scenario->made;
    replica->stored =
        (struct esk_raft_group_state){.replica = replica->id, .configuration = initial_members};
    sim_raft_start(&scenario->all, replica);
    return replica->id;
}

static struct sim_raft_replica *any_replica(struct scenario *scenario) {
    for (;;) {
        struct sim_raft_replica *replica =
            &scenario->all.replicas[sim_between(scenario->random, 1, scenario->made)];
        if (replica->id != 0) {
            return replica;
        }
    }
}

static void want_others(struct scenario *scenario) {
    struct esk_configuration next = scenario->wanted;
    for (uint64_t left = sim_between(scenario->random, 1, 3); left > 0; left--) {
        if (sim_one_in(scenario->random, 3)) {
            esk_configuration_remove(&next, any_replica(scenario)->id);
            continue;
        }
        bool is_new = scenario->made < SIM_RAFT_REPLICAS && next.count <= scenario->voters_max &&
                      sim_one_in(scenario->random, 2);
        uint64_t id = is_new ? make_replica(scenario, (struct esk_configuration){0})
                             : any_replica(scenario)->id;
        esk_configuration_put(&next, id, !sim_one_in(scenario->random, 3));
    }
    uint32_t voters = esk_configuration_voter_count(&next);
    if (voters > 0 && voters <= scenario->voters_max) {
        scenario->wanted = next;
    }
}

static uint64_t any_wanted(struct scenario *scenario) {
    return scenario->wanted.replicas[sim_below(scenario->random, scenario->wanted.count)];
}

/* Returns whether no replica has stored a newer term than the leader's. The wanted membership
 * changes faster here than in a real catalogue, so only the newest leader's view may delete a
 * replica. */
static bool is_newest(const struct scenario *scenario, const struct sim_raft_replica *leader) {
    for (uint64_t id = 1; id <= scenario->made; id++) {
        if (scenario->all.replicas[id].stored.term > esk_raft_group_term(leader->group)) {
            return false;
        }
    }
    return true;
}

static void approach_wanted(struct scenario *scenario, struct sim_raft_replica *replica) {
    sim_raft_reconfigure(&scenario->all, replica, &scenario->wanted);
    if (!esk_configuration_has_voter(&scenario->wanted, replica->id) &&
        sim_one_in(scenario->random, 4)) {
        esk_raft_group_transfer_leadership(replica->group, any_wanted(scenario));
    }
    struct sim_raft_replica *other = any_replica(scenario);
    if (esk_raft_group_has_membership(replica->group, &scenario->wanted) &&
        is_newest(scenario, replica) && esk_configuration_find(&scenario->wanted, other->id) < 0) {
        if (other->group != nullptr) {
            sim_raft_crash(&scenario->all, other);
        }
        other->id = 0;
    }
}

static void deliver_message(struct scenario *scenario) {
    struct sim_raft_group *all = &scenario->all;
    size_t place = sim_one_in(scenario->random, scenario->stray_one_in)
                       ? sim_below(scenario->random, all->envelope_count)
                       : 0;
    const struct sim_raft_message *envelope = all->envelopes[place];
    memmove(&all->envelopes[place], &all->envelopes[place + 1],
            (--all->envelope_count - place) * sizeof(void *));
    if (sim_one_in(scenario->random, scenario->stray_one_in)) {
        all->envelopes[all->envelope_count++] = envelope;
    }
    const struct esk_raft_message *message = &envelope->message;
    bool is_cut = (scenario->mute >> message->from & 1) || (scenario->deaf >> message->to & 1);
    if (!is_cut && !sim_one_in(scenario->random, scenario->stray_one_in)) {
        sim_trace(&all->run->world, "letter", "to, kind", message->to, message->kind);
        sim_raft_receive(all, envelope);
    }
}

static void drop_leaders(struct scenario *scenario, uint64_t but) {
    for (uint64_t id = 1; id <= scenario->made; id++) {
        if (scenario->all.replicas[id].group != nullptr && id != but) {
            esk_raft_group_forget_leader(scenario->all.replicas[id].group);
        }
    }
}

static void elect_if_leaderless(struct scenario *scenario, struct sim_raft_replica *replica) {
    const struct esk_raft_group *leader =
        scenario->all.replicas[esk_raft_group_leader_replica(replica->group)].group;
    if (leader == nullptr || esk_raft_group_role(leader) != ESK_ROLE_LEADER) {
        esk_raft_group_forget_leader(replica->group);
        esk_raft_group_campaign(replica->group);
        sim_raft_update(&scenario->all, replica);
    }
}

static uint64_t one_or_none(struct scenario *scenario) {
    return sim_one_in(scenario->random, 2) ? UINT64_C(1) << any_replica(scenario)->id : 0;
}

static void disturb(struct scenario *scenario, struct sim_raft_replica *replica, enum event event) {
    if (event == UNREACHABLE) {
        esk_raft_group_report_unreachable(replica->group, any_wanted(scenario));
        esk_raft_group_shrink(replica->group);
    } else if (event == TRANSFER) {
        esk_raft_group_transfer_leadership(replica->group, any_replica(scenario)->id);
    } else if (event == DOUBT) {
        drop_leaders(scenario, sim_one_in(scenario->random, 4)
                                   ? 0
                                   : esk_raft_group_leader_replica(replica->group));
        elect_if_leaderless(scenario, replica);
    } else if (event == CRASH) {
        sim_raft_crash(&scenario->all, replica);
    } else if (event == WANT) {
        want_others(scenario);
    } else {
        scenario->mute = one_or_none(scenario);
        scenario->deaf = sim_one_in(scenario->random, 2) ? scenario->mute : one_or_none(scenario);
        scenario->slow = one_or_none(scenario);
    }
}

static void run_event(struct scenario *scenario, struct sim_raft_replica *replica,
                      enum event event) {
    static void (*const plain[EVENT_COUNT])(struct sim_raft_group *, struct sim_raft_replica *) = {
        [WRITE] = sim_raft_write,          [SEND] = sim_raft_send,
        [APPLY] = sim_raft_apply,          [SNAPSHOT] = sim_raft_send_snapshots,
        [CONFIRM] = sim_raft_read_barrier, [CHECKPOINT] = sim_raft_checkpoint,
    };
    if (plain[event] != nullptr) {
        plain[event](&scenario->all, replica);
    } else if (event == HEARTBEAT) {
        esk_raft_group_heartbeat(replica->group);
        esk_raft_group_transfer_leadership(replica->group, replica->id);
    } else if (event == SUBMIT) {
        sim_raft_submit(replica);
    } else if (event == APPROACH) {
        approach_wanted(scenario, replica);
    } else if (event == ELECT) {
        elect_if_leaderless(scenario, replica);
    } else {
        disturb(scenario, replica, event);
    }
}

static void run_with_faults(struct scenario *scenario) {
    uint64_t sums[EVENT_COUNT], sum = 0;
    for (size_t i = 0; i < EVENT_COUNT; i++) {
        sums[i] = sum += sim_between(scenario->random, weight_bounds[i][0], weight_bounds[i][1]);
    }
    for (unsigned step = 0; step < STEPS && !scenario->all.run->failed; step++) {
        enum event event = DELIVER;
        for (uint64_t drawn = sim_below(scenario->random, sum); drawn >= sums[event];) {
            event++;
        }
        struct sim_raft_replica *replica = any_replica(scenario);
        bool lags = event == WRITE && (scenario->slow >> replica->id & 1) && step % 32 != 0;
        if (replica->group == nullptr) {
            sim_raft_start(&scenario->all, replica);
        } else if (event == DELIVER && scenario->all.envelope_count > 0) {
            deliver_message(scenario);
        } else if (event != DELIVER && !lags) {
            sim_trace(&scenario->all.run->world, "deed", "of, which", replica->id, event);
            run_event(scenario, replica, event);
        }
    }
}

/* Returns whether the replica leads the wanted membership, and all followers have applied entries
 * beyond `index`. */
static bool has_converged(const struct scenario *scenario, const struct sim_raft_replica *replica,
                          uint64_t index) {
    struct esk_raft_member others[ESK_REPLICAS_MAX];
    size_t count = esk_raft_group_replicas(replica->group, others, ESK_REPLICAS_MAX);
    bool settled = esk_raft_group_has_membership(replica->group, &scenario->wanted);
    for (size_t i = 0; i < count; i++) {
        settled &=
            others[i].is_current && scenario->all.replicas[others[i].id].applied_index > index;
    }
    return settled;
}

static bool run_fault_free_round(struct scenario *scenario, struct sim_raft_replica *replica,
                                 uint64_t index) {
    struct sim_raft_group *all = &scenario->all;
    if (replica->group == nullptr) {
        sim_raft_start(all, replica);
    }
    if (sim_one_in(scenario->random, 8)) {
        elect_if_leaderless(scenario, replica);
    }
    run_event(scenario, replica, HEARTBEAT);
    if (replica->log.last_index <= index) {
        sim_raft_submit(replica);
    }
    approach_wanted(scenario, replica);
    while (!esk_list_empty(&replica->writes)) {
        sim_raft_write(all, replica);
    }
    sim_raft_apply(all, replica);
    sim_raft_send(all, replica);
    sim_raft_send_snapshots(all, replica);
    while (all->envelope_count > 0) {
        deliver_message(scenario);
    }
    return has_converged(scenario, replica, index);
}

/* Changes the wanted voters from three to only the leader, or from one to three. Returns one of the
 * two replicas whose vote changes, or 0 if the group has another shape. */
static uint64_t want_one_or_three(struct scenario *scenario,
                                  const struct sim_raft_replica *leader) {
    struct esk_configuration *wanted = &scenario->wanted;
    uint32_t voters = esk_configuration_voter_count(wanted);
    uint64_t others[ESK_REPLICAS_MAX];
    size_t count = 0;
    for (uint32_t i = 0; i < wanted->count; i++) {
        uint64_t id = wanted->replicas[i];
        if (id != leader->id && (voters == 1 || esk_configuration_has_voter(wanted, id))) {
            others[count++] = id;
        }
    }
    if (count < 2 || (voters != 1 && voters != 3)) {
        return 0;
    }
    esk_configuration_put(wanted, others[0], voters == 1);
    esk_configuration_put(wanted, others[1], voters == 1);
    return others[sim_below(scenario->random, 2)];
}

/* Checks that the leader commits although a replica whose vote changes dies during the change. */
static void lose_one_during_change(struct scenario *scenario, struct sim_raft_replica *leader) {
    uint64_t victim = want_one_or_three(scenario, leader);
    uint64_t death_turn = sim_below(scenario->random, 8 * scenario->made), index = 0;
    for (uint64_t turn = 0; victim != 0 && !scenario->all.run->failed; turn++) {
        struct sim_raft_replica *replica = &scenario->all.replicas[1 + turn % scenario->made];
        if (turn == death_turn) {
            sim_raft_crash(&scenario->all, &scenario->all.replicas[victim]);
            scenario->all.replicas[victim].id = 0;
            index = leader->log.last_index;
        }
        if (replica->id != 0) {
            (void)run_fault_free_round(scenario, replica, index);
        }
        if (turn >= death_turn && leader->applied_index > index) {
            return;
        }
        if (turn > FAULT_FREE_ROUNDS * scenario->made) {
            sim_run_fail(scenario->all.run, "one death during a change of voters stops the group");
        }
    }
}

void sim_raft_scenario(struct sim_run *run) {
    struct scenario *scenario = esk_alloc_zeroed(1, sizeof(*scenario));
    scenario->all.run = run;
    scenario->random = &run->random;
    scenario->stray_one_in = 4 + sim_scaled(scenario->random, 100);
    scenario->voters_max = sim_between(scenario->random, 1, 5);
    for (uint64_t id = sim_between(scenario->random, 1, scenario->voters_max); id > 0; id--) {
        esk_configuration_put(&scenario->wanted, id, true);
    }
    while (scenario->made < scenario->wanted.count) {
        make_replica(scenario, scenario->wanted);
    }
    run_with_faults(scenario);
    scenario->mute = scenario->deaf = scenario->stray_one_in = 0;
    uint64_t index = scenario->all.history.last_index;
    for (uint64_t turn = 0; turn < FAULT_FREE_ROUNDS * scenario->made && !run->failed; turn++) {
        struct sim_raft_replica *replica = &scenario->all.replicas[1 + turn % scenario->made];
        if (replica->id != 0 && run_fault_free_round(scenario, replica, index)) {
            lose_one_during_change(scenario, replica);
            return;
        }
    }
    sim_run_fail(run, "the group does not settle when the faults are over");
}
