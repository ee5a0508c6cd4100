/* SPDX-License-Identifier: Apache-2.0 */
/* Examines the Raft groups in steps, one per loop iteration; see stop_check.h. In doubt, a replica
 * does not count. */
#include "broker/cluster/health/stop_check.h"

#include "broker/cluster/health/conditions.h"
#include "broker/cluster/health/stop_reservation.h"
#include "broker/core/broker_private.h"
#include "broker/core/steps.h"
#include "catalogue/placement/plan.h"

/* The nodes other than the one that is to stop. */
struct others {
    /* These serve, have disk space, are not stopping or about to stop, and have lost no replica. A
     * leader reports a lost replica of an idle group as in sync. */
    struct esk_node_set sound;
    struct esk_node_set delayed; /* These wait for their --lead-delay. */
    struct esk_node_set gone;    /* These are dead and are being removed or replaced. */
};

static struct others classify_others(const struct esk_stop_check *check) {
    const struct esk_broker *broker = check->shard->broker;
    const struct esk_nodes *nodes = &check->shard->catalogue.nodes;
    uint32_t reserved = esk_broker_reserved_node(check->shard);
    struct others others = {0};
    for (const struct esk_node *node = nodes->all; node < nodes->all + nodes->count; node++) {
        const struct esk_node_status status = esk_broker_status(check->shard, node->id);
        uint32_t conditions =
            node->id == broker->node ? esk_broker_conditions(broker) : status.conditions;
        if (node->id == check->node) {
            continue;
        }
        if (conditions & ESK_CONDITION_LEAD_DELAY) {
            esk_node_set_add(&others.delayed, node->id);
        }
        if (status.can_lead && node->id != reserved &&
            (conditions & ESK_CONDITION_REPLICAS_LOST) == 0) {
            esk_node_set_add(&others.sound, node->id);
        } else if (status.liveness == ESK_NODE_DEAD && node->state == ESK_NODE_REMOVING) {
            esk_node_set_add(&others.gone, node->id);
        }
    }
    return others;
}

/* Returns what a group loses if only `remaining` of its voters are in sync. */
static enum esk_stop_loss loss_with(const struct esk_broker_shard *shard, uint64_t group_id,
                                    uint32_t remaining, uint32_t voter_count) {
    if (2 * remaining <= voter_count) {
        return ESK_STOP_LOSES_MAJORITY;
    }
    const struct esk_topic *topic = esk_catalogue_topic_of(&shard->catalogue, group_id);
    return topic != nullptr &&
                   remaining < esk_min_in_sync_above_majority(&topic->config, voter_count)
               ? ESK_STOP_LOSES_MIN_IN_SYNC
               : ESK_STOP_LOSES_NOTHING;
}

/* Returns what the group would lose after all nodes have returned and all moves have ended. */
static enum esk_stop_loss loss_after_waiting(const struct esk_stop_check *check, uint64_t group_id,
                                             const struct esk_replica_set *set) {
    uint32_t planned = esk_plan_voter_count(&check->shard->catalogue, group_id);
    return esk_node_set_has(&set->leaving, check->node)
               ? ESK_STOP_LOSES_NOTHING
               : loss_with(check->shard, group_id, planned - 1, planned);
}

static void check_group(struct esk_stop_check *check, const struct others *others,
                        uint64_t group_id) {
    const struct esk_node_set voters = esk_broker_voters(check->shard, group_id);
    const struct esk_replica_set set = esk_broker_replica_set(check->shard, group_id);
    enum esk_stop_loss loss = ESK_STOP_LOSES_NOTHING;
    uint32_t remaining = 0, gone = 0, delayed = 0;
    for (const uint32_t *node = voters.nodes; node < voters.nodes + voters.count; node++) {
        delayed += esk_node_set_has(&others->delayed, *node);
        gone += esk_node_set_has(&others->gone, *node);
        remaining += set.leader != 0 && esk_node_set_has(&others->sound, *node) &&
                     esk_node_set_has(&set.in_sync, *node) && !esk_node_set_has(&set.adding, *node);
    }
    /* A leaving replica may still vote in the old half of a joint configuration. */
    if (esk_node_set_has(&voters, check->node) || esk_node_set_has(&set.leaving, check->node)) {
        loss = loss_with(check->shard, group_id, remaining, voters.count);
        loss = loss == ESK_STOP_LOSES_NOTHING && delayed > 0 ? ESK_STOP_LOSES_LEAD_DELAY : loss;
    }
    if (loss == ESK_STOP_LOSES_NOTHING) {
        return;
    }
    bool waiting_helps =
        2 * gone < voters.count && loss_after_waiting(check, group_id, &set) < loss;
    struct esk_stop_risks *risks = waiting_helps ? &check->blocking : &check->unavoidable;
    if (risks->groups.count < ESK_OVERVIEW_ROWS_MAX) {
        risks->losses[risks->groups.count] = loss;
    }
    esk_group_sample_add(&risks->groups, group_id);
}

static void check_some(struct esk_mail *mail) {
    struct esk_stop_check *check = ESK_CONTAINER(mail, struct esk_stop_check, mail);
    const struct esk_catalogue *catalogue = &check->shard->catalogue;
    const struct others others = classify_others(check);
    for (size_t i = 0; i < ESK_STEP_ENTRIES && check->next_group != ESK_NO_GROUP; i++) {
        check_group(check, &others, check->next_group);
        check->next_group = esk_catalogue_next_group(catalogue, check->next_group);
    }
    if (check->next_group != ESK_NO_GROUP) {
        eski_post(check->shard, mail, check_some);
    } else {
        eski_operation_end(check->shard);
        check->done(check);
    }
}

bool esk_broker_check_stop(struct esk_broker_shard *shard, struct esk_stop_check *check) {
    check->node = check->node != 0 ? check->node : shard->broker->node;
    if (check->node != shard->broker->node &&
        esk_nodes_find(&shard->catalogue.nodes, check->node) == nullptr) {
        return false;
    }
    check->shard = shard;
    eski_operation_begin(shard);
    eski_post(shard, &check->mail, check_some);
    return true;
}
