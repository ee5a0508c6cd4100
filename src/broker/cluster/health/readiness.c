/* SPDX-License-Identifier: Apache-2.0 */
/* Shard 0 first waits for a catalogue barrier, because an old catalogue lists the wrong replicas.
 * It then checks all Raft groups in passes, until one pass finds no group to wait for.
 *
 * A replica has caught up when its leader reports that it is in sync and has stored the *target*,
 * which is the commit index in the first report. A fixed target can be reached while producers keep
 * writing. A group without a leader gives no report, so the node waits for it. */
#include "broker/cluster/health/readiness.h"

#include "base/time_units.h"
#include "broker/cluster/health/conditions.h"
#include "broker/cluster/health/quorum.h"
#include "broker/cluster/integrity/integrity_private.h"
#include "broker/cluster/registration_private.h"
#include "broker/core/steps.h"
#include "broker/metadata/catalogue_barrier.h"
#include "catalogue/placement/plan.h"

#include <stdlib.h>

/* The pause between two passes grows by this much for each group, so that a long wait takes only a
 * small share of the loop's time. */
#define PAUSE_NS_PER_GROUP 50000

struct target {
    uint64_t index;
    bool is_reached;
};

struct eski_readiness {
    struct esk_broker_shard *shard0;
    /* The result of the last pass, for other loops. A reader may see parts of two passes. */
    atomic_bool is_ready;
    atomic_uint awaited_count;
    atomic_uint_fast64_t awaited_ids[ESK_OVERVIEW_ROWS_MAX];

    bool is_busy; /* The barrier or a pass is in progress. */
    uint64_t next_pass_ns;
    struct esk_catalogue_barrier barrier;
    /* Groups from this id on were created after the barrier, and have no target. It is 0 until the
     * barrier has succeeded. */
    uint64_t first_new_group;
    struct esk_u64_map targets;

    /* The current pass, which runs one round of RPCs for each step. */
    bool began_intact;
    uint64_t next_group, group_count;
    struct esk_group_sample awaited;
    struct esk_rpc_round round;
    uint64_t asked[ESK_STEP_ENTRIES];
};

/* --- What the catalogue says about one group --- */

/* Returns whether `own` has taken the name or the address of the earlier member `other`. */
static bool replaces(const struct esk_node *own, const struct esk_node *other) {
    return other != nullptr && other->id < own->id &&
           ((own->name != nullptr && esk_node_has_name(other, own->name)) ||
            strcmp(other->address, own->address) == 0);
}

/* Returns whether the group lacks a replica that this node builds or may have to build. The
 * balancer starts a few moves at a time, so the placement may not name this node yet. */
static bool awaits_move(const struct esk_broker_shard *shard0,
                        const struct esk_placement *placement) {
    const struct esk_catalogue *catalogue = &shard0->catalogue;
    const struct esk_node *own = esk_nodes_find(&catalogue->nodes, shard0->broker->node);
    if (own == nullptr || own->state == ESK_NODE_JOINING) {
        return true;
    }
    for (uint32_t i = 0; i < placement->count; i++) {
        const struct esk_placed_replica *replica = &placement->replicas[i];
        if ((replica->node == own->id && replica->is_adding) ||
            replaces(own, esk_nodes_find(&catalogue->nodes, replica->node))) {
            return true;
        }
    }
    const struct esk_node_set voters = esk_broker_voters(shard0, placement->group_id);
    const struct esk_placed_replica *replica = esk_placement_on(placement, own->id);
    return !esk_node_set_has(&voters, own->id) &&
           ((replica != nullptr && replica->votes) ||
            voters.count < esk_plan_voter_count(catalogue, placement->group_id));
}

static void check_group(struct eski_readiness *readiness, uint64_t group_id) {
    const struct esk_broker_shard *shard0 = readiness->shard0;
    const struct esk_placement placement = esk_catalogue_placement(&shard0->catalogue, group_id);
    const struct target *target = esk_u64_map_get(&readiness->targets, group_id);
    uint32_t node = shard0->broker->node;
    if (awaits_move(shard0, &placement)) {
        esk_group_sample_add(&readiness->awaited, group_id);
        return;
    }
    if (esk_placement_on(&placement, node) == nullptr || group_id >= readiness->first_new_group ||
        (target != nullptr && target->is_reached)) {
        return;
    }
    const struct esk_replica_set set = esk_broker_replica_set(shard0, group_id);
    if (set.leader == 0 || !esk_node_set_has(&set.in_sync, node)) {
        esk_group_sample_add(&readiness->awaited, group_id);
    } else if (set.leader != node) {
        readiness->asked[readiness->round.count++] = group_id;
    }
}

/* --- What the group's leader says --- */

static bool ask_leader(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc) {
    rpc->group_id = ESK_CONTAINER(round, struct eski_readiness, round)->asked[index];
    rpc->deadline_ns = esk_loop_now_ns(round->home->loop); /* The next pass retries. */
    return true;
}

static bool reaches_target(struct eski_readiness *readiness, const struct esk_quorum *quorum) {
    struct target *target = esk_u64_map_get(&readiness->targets, quorum->rpc.group_id);
    if (target == nullptr) {
        target = esk_alloc(sizeof(*target));
        *target = (struct target){.index = quorum->commit_index};
        esk_u64_map_put(&readiness->targets, quorum->rpc.group_id, target);
    }
    for (size_t i = 0; i < quorum->count; i++) {
        const struct esk_replica_progress *replica = &quorum->replicas[i];
        target->is_reached |= replica->node == readiness->shard0->broker->node &&
                              replica->is_in_sync && replica->match_index >= target->index;
    }
    return target->is_reached;
}

static void leader_answered(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc,
                            enum esk_err err) {
    struct eski_readiness *readiness = ESK_CONTAINER(round, struct eski_readiness, round);
    if (err != ESK_OK || !reaches_target(readiness, ESK_CONTAINER(rpc, struct esk_quorum, rpc))) {
        esk_group_sample_add(&readiness->awaited, readiness->asked[index]);
    }
}

/* --- Passes over all groups --- */

/* Returns whether the node still has all that it has acknowledged. A leader cannot know that. */
static bool is_intact(const struct esk_broker *broker) {
    return !broker->integrity->is_muted && eski_trusts_catalogue(broker) &&
           (esk_broker_conditions(broker) & ESK_CONDITION_REPLICAS_LOST) == 0;
}

static void end_pass(struct eski_readiness *readiness) {
    const struct esk_broker *broker = readiness->shard0->broker;
    const struct esk_group_sample *awaited = &readiness->awaited;
    for (uint32_t i = 0; i < awaited->count && i < ESK_OVERVIEW_ROWS_MAX; i++) {
        atomic_store(&readiness->awaited_ids[i], awaited->ids[i]);
    }
    atomic_store(&readiness->awaited_count, awaited->count);
    readiness->is_busy = false;
    readiness->next_pass_ns =
        esk_loop_now_ns(readiness->shard0->loop) + readiness->group_count * PAUSE_NS_PER_GROUP;
    if (awaited->count == 0 && readiness->began_intact && is_intact(broker)) {
        atomic_store(&readiness->is_ready, true);
        ESK_LOG(broker->options.log, ESK_LOG_INFO, "caught-up",
                "all replicas of this node have caught up", esk_field_u64("node", broker->node));
    }
}

static void continue_pass(struct esk_rpc_round *round) {
    struct eski_readiness *readiness = ESK_CONTAINER(round, struct eski_readiness, round);
    const struct esk_catalogue *catalogue = &readiness->shard0->catalogue;
    if (readiness->shard0->stopping) {
        return;
    }
    if (readiness->next_group == ESK_NO_GROUP) {
        end_pass(readiness);
        return;
    }
    *round = (struct esk_rpc_round){.kind = &esk_quorum_rpc,
                                    .prepare = ask_leader,
                                    .collect = leader_answered,
                                    .done = continue_pass};
    for (size_t i = 0; i < ESK_STEP_ENTRIES && readiness->next_group != ESK_NO_GROUP; i++) {
        if (esk_catalogue_has_raft_group(catalogue, readiness->next_group)) {
            check_group(readiness, readiness->next_group);
        }
        readiness->next_group = esk_catalogue_next_group(catalogue, readiness->next_group);
        readiness->group_count++;
    }
    esk_rpc_round_start(readiness->shard0, round);
}

static void barrier_ended(struct esk_catalogue_barrier *barrier, enum esk_err err) {
    struct eski_readiness *readiness = ESK_CONTAINER(barrier, struct eski_readiness, barrier);
    readiness->is_busy = false;
    readiness->first_new_group = err == ESK_OK ? readiness->shard0->catalogue.next_group : 0;
}

static void free_targets(struct eski_readiness *readiness) {
    size_t position = 0;
    for (void *target; esk_u64_map_next(&readiness->targets, &position, nullptr, &target);) {
        free(target);
    }
    esk_u64_map_fini(&readiness->targets);
}

void eski_readiness_tick(struct eski_readiness *readiness) {
    struct esk_broker_shard *shard0 = readiness->shard0;
    if (readiness->is_busy || shard0->stopping ||
        esk_loop_now_ns(shard0->loop) < readiness->next_pass_ns) {
        return;
    }
    readiness->is_busy = true;
    if (atomic_load(&readiness->is_ready)) {
        free_targets(readiness); /* is_busy stays set, so this was the last tick. */
    } else if (readiness->first_new_group == 0) {
        esk_catalogue_barrier_begin(shard0, &readiness->barrier);
    } else {
        readiness->began_intact = is_intact(shard0->broker);
        readiness->next_group = readiness->group_count = readiness->awaited.count = 0;
        continue_pass(&readiness->round);
    }
}

struct eski_readiness *eski_readiness_create(struct esk_broker_shard *shard0) {
    struct eski_readiness *readiness = esk_alloc_zeroed(1, sizeof(*readiness));
    readiness->shard0 = shard0;
    readiness->barrier.done = barrier_ended;
    esk_u64_map_init(&readiness->targets);
    atomic_store(&readiness->awaited_ids[0], ESK_CATALOGUE_GROUP);
    atomic_store(&readiness->awaited_count, 1);
    return readiness;
}

void eski_readiness_destroy(struct eski_readiness *readiness) {
    if (readiness != nullptr) {
        free_targets(readiness);
        free(readiness);
    }
}

/* --- The result --- */

bool esk_broker_has_caught_up(const struct esk_broker *broker, struct esk_group_sample *awaited) {
    awaited->count = 0;
    if (broker->cluster == nullptr || atomic_load(&broker->registration->readiness->is_ready)) {
        return true;
    }
    struct eski_readiness *readiness = broker->registration->readiness;
    awaited->count = atomic_load(&readiness->awaited_count);
    for (uint32_t i = 0; i < ESK_OVERVIEW_ROWS_MAX; i++) {
        awaited->ids[i] = atomic_load(&readiness->awaited_ids[i]);
    }
    return false;
}

void esk_broker_override_readiness(struct esk_broker *broker) {
    struct esk_group_sample awaited;
    if (!esk_broker_has_caught_up(broker, &awaited)) {
        atomic_store(&broker->registration->readiness->is_ready, true);
        ESK_LOG(broker->options.log, ESK_LOG_WARN, "readiness-overridden",
                "an operator has declared this node ready before its replicas have caught up",
                esk_field_u64("partitions", awaited.count));
    }
}
