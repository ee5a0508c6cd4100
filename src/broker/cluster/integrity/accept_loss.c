/* SPDX-License-Identifier: Apache-2.0 */
/* Queries each live replica for its log end, and its damage. Without an intact majority, the
 * partition is placed on the best replica alone, under a new replica id and with `keeps_log`. That
 * node takes the uploads that it lacks and continues with its log (replacement.c), the other nodes
 * set their logs aside, and the balancer adds replicas again. The placement also says at which
 * offset the new records begin (partition/log/write/offset_gap.c). */
#include "broker/cluster/integrity/accept_loss.h"

#include "base/min_max.h"
#include "broker/cluster/integrity/integrity_private.h"
#include "broker/cluster/integrity/loss_rpc_private.h"
#include "broker/metadata/replica_set.h"
#include "catalogue/placement/plan.h"

#include <stdlib.h>

/* The remedy if no loss can be accepted, because the catalogue cannot change. */
#define WITHOUT_CATALOGUE "stop all nodes, and run esker recover on their data directories"
#define WITHOUT_LEADER                                                                             \
    "the catalogue has no leader: start the nodes that are down, and try again. If that does not " \
    "help, " WITHOUT_CATALOGUE

struct job {
    struct esk_partition_loss *loss;
    struct esk_broker_shard *home;
    struct esk_arena arena;
    struct esk_rpc_round round;
    struct eski_replica_inventory inventory;
    uint32_t silent_node;
    struct esk_offset_set intact;    /* The offsets that some replica has without known damage. */
    uint64_t ends[ESK_REPLICAS_MAX]; /* Of the replicas' logs. */
    size_t next_replica;             /* The next one that may take batches from lost/. */
    struct esk_change change;
    struct eski_loss_rpc call;
    enum esk_err err;
    struct esk_mail mail;
};

void esk_partition_loss_fini(struct esk_partition_loss *loss) {
    esk_offset_set_fini(&loss->damaged);
    esk_offset_set_fini(&loss->unfillable);
    esk_buffer_fini(&loss->transactions);
    esk_buffer_fini(&loss->uploads);
    for (size_t i = 0; i < loss->placement.count; i++) {
        esk_offset_set_fini(&loss->set_aside[i].regained);
        esk_offset_set_fini(&loss->intact[i]);
        free(loss->set_aside[i].folders);
    }
}

void esk_partition_loss_spare(struct esk_partition_loss *loss, uint64_t first, uint64_t end) {
    esk_offset_set_remove(&loss->damaged, first, end);
    for (size_t i = 0; i < loss->placement.count; i++) {
        esk_offset_set_remove(&loss->set_aside[i].regained, first, end);
    }
}

bool esk_partition_loss_has_damage(const struct esk_partition_loss *loss) {
    size_t count = loss->damaged.count;
    for (size_t i = 0; i < loss->placement.count; i++) {
        count += loss->set_aside[i].regained.count;
    }
    return count > 0;
}

enum esk_err esk_broker_may_accept_loss(const struct esk_broker_shard *shard,
                                        struct esk_error *error) {
    if (eski_trusts_catalogue(shard->broker) && esk_broker_is_isolated(shard)) {
        return esk_fail(error, ESK_ERR_UNAVAILABLE,
                        "the catalogue has no majority, so no loss can be accepted; start the "
                        "missing nodes. If their disks are lost, " WITHOUT_CATALOGUE);
    }
    if (eski_trusts_catalogue(shard->broker) &&
        esk_broker_leader(shard, ESK_CATALOGUE_GROUP) == 0) {
        return esk_fail(error, ESK_ERR_UNAVAILABLE, WITHOUT_LEADER);
    }
    return eski_trusts_catalogue(shard->broker)
               ? ESK_OK
               : esk_fail(error, ESK_ERR_UNAVAILABLE,
                          "this node has lost its copy of the catalogue: use another node. If the "
                          "catalogue has no intact majority either, " WITHOUT_CATALOGUE);
}

static struct job *begin(struct esk_broker_shard *shard, struct esk_partition_loss *loss) {
    struct job *job = esk_alloc(sizeof(*job));
    *job = (struct job){.loss = loss, .home = shard};
    eski_operation_begin(shard);
    return job;
}

static void answer(struct esk_mail *mail) {
    struct job *job = ESK_CONTAINER(mail, struct job, mail);
    struct esk_partition_loss *loss = job->loss;
    enum esk_err err = job->err;
    esk_offset_set_fini(&job->intact);
    esk_arena_fini(&job->arena);
    eski_operation_end(job->home);
    free(job);
    loss->done(loss, err);
}

static void finish(struct job *job, enum esk_err err) {
    job->err = err;
    eski_post(job->home, &job->mail, answer);
}

/* --- Inspecting the replicas --- */

/* Each RPC has an arena of its own, because this node's replica fills it in another thread. */
static bool prepare_inspection(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc) {
    struct job *job = ESK_CONTAINER(round, struct job, round);
    rpc->group_id = job->loss->group_id;
    rpc->node = job->loss->placement.replicas[index].node;
    rpc->arena = &ESK_CONTAINER(rpc, struct eski_loss_rpc, rpc)->arena;
    if (esk_broker_status(job->home, rpc->node).liveness == ESK_NODE_DEAD) {
        job->loss->dead_node = rpc->node;
        return false;
    }
    rpc->wait_ms = esk_broker_leader(job->home, rpc->group_id) != 0 ? ESK_RPC_STORAGE_WAIT_MS : 0;
    return true;
}

/* Returns the number of damaged offsets. */
static uint64_t add_damage(struct job *job, const struct eski_loss_rpc *found,
                           struct esk_offset_set *intact) {
    ESK_CLEANUP(esk_offset_set_fini) struct esk_offset_set damaged = {0};
    uint64_t offset = found->extent.start_offset;
    (void)esk_offset_set_decode(found->damaged, &damaged); /* The rest would count as intact. */
    for (size_t i = 0; i < damaged.count; offset = damaged.at[i++].end) {
        esk_offset_set_add(intact, offset, damaged.at[i].first);
    }
    esk_offset_set_add(intact, offset, found->replica.end);
    esk_offset_set_add_all(&job->intact, intact);
    esk_offset_set_remove(intact, 0, found->extent.local_offset);
    esk_offset_set_add_all(&job->loss->damaged, &damaged);
    return esk_offset_set_count_in(&damaged, 0, UINT64_MAX);
}

static void collect_inspection(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc,
                               enum esk_err err) {
    struct job *job = ESK_CONTAINER(round, struct job, round);
    struct esk_partition_loss *loss = job->loss;
    struct eski_loss_rpc *found = ESK_CONTAINER(rpc, struct eski_loss_rpc, rpc);
    const uint32_t node = loss->placement.replicas[index].node;
    if (err != ESK_OK) {
        job->silent_node = node;
    } else {
        struct esk_set_aside_copy *copy = &loss->set_aside[index];
        found->replica.lacking =
            found->extent.local_offset + add_damage(job, found, &loss->intact[index]);
        job->ends[index] = found->replica.end;
        eski_replica_inventory_add(&job->inventory, node, found->replica);
        (void)esk_offset_set_decode(found->set_aside, &copy->regained); /* As in add_damage. */
        if (found->folders.size > 0) {
            copy->folders = esk_text_format("%.*s", (int)found->folders.size, found->folders.data);
        }
    }
    if (err == ESK_OK && job->inventory.best_node == node) {
        loss->term = found->term;
        loss->extent = found->extent;
        loss->is_node_damaged = found->damaged.size > 0;
        esk_offset_set_fini(&loss->unfillable);
        (void)esk_offset_set_decode(found->unfillable, &loss->unfillable); /* As in add_damage. */
        loss->transactions.size = 0;
        esk_buffer_append(&loss->transactions, found->transactions,
                          found->transaction_count * sizeof(*found->transactions));
    }
    esk_arena_fini(&found->arena);
}

/* Returns whether a live node may have the damaged records in lost/, which it can use only once a
 * rebuild has given it the damaged segments. After an accepted loss, the nodes that have set their
 * replicas aside are not even in the placement, until the balancer adds them again. */
static bool awaits_rebuild(const struct job *job, const struct esk_node *node) {
    const struct esk_partition_loss *loss = job->loss;
    const struct esk_placement *placement = &loss->placement;
    const struct esk_placed_replica *placed = esk_placement_on(placement, node->id);
    if (node->state != ESK_NODE_ACTIVE ||
        esk_broker_status(job->home, node->id).liveness == ESK_NODE_DEAD) {
        return false;
    }
    if (placed == nullptr) {
        return placement->gap_end_offset > 0 &&
               placement->count < esk_plan_voter_count(&job->home->catalogue, loss->group_id);
    }
    const size_t index = (size_t)(placed - placement->replicas);
    return (job->ends[index] == 0 || loss->set_aside[index].folders != nullptr) &&
           esk_offset_set_count_in(&loss->damaged, job->ends[index], UINT64_MAX) > 0;
}

static enum esk_err check_rebuilds(const struct job *job) {
    const struct esk_nodes *nodes = &job->home->catalogue.nodes;
    for (size_t i = 0; i < nodes->count && job->loss->damaged.count > 0; i++) {
        if (awaits_rebuild(job, &nodes->all[i])) {
            return esk_fail(&job->loss->error, ESK_ERR_CONFLICT,
                            "%s may have its damaged records in lost/. Scrub that node once it has "
                            "a replica again, or stop it",
                            esk_broker_node_label(job->home, nodes->all[i].id).text);
        }
    }
    return ESK_OK;
}

static void all_inspected(struct esk_rpc_round *round) {
    struct job *job = ESK_CONTAINER(round, struct job, round);
    struct esk_partition_loss *loss = job->loss;
    if (job->silent_node != 0) {
        finish(job, esk_fail(&loss->error, ESK_ERR_UNAVAILABLE,
                             "%s is alive but has not reported the state of its replica; try again",
                             esk_broker_node_label(job->home, job->silent_node).text));
        return;
    }
    for (size_t i = 0; i < job->intact.count; i++) {
        esk_partition_loss_spare(loss, job->intact.at[i].first, job->intact.at[i].end);
    }
    for (size_t i = 0; i < loss->placement.count; i++) {
        const struct esk_offset_set *regained = &loss->set_aside[i].regained;
        for (size_t j = 0; j < regained->count; j++) {
            esk_offset_set_remove(&loss->damaged, regained->at[j].first, regained->at[j].end);
        }
    }
    loss->node = job->inventory.best_node;
    loss->is_node_lost = job->inventory.best.is_lost;
    loss->end_offset = job->inventory.best.end;
    loss->last_term = job->inventory.best.last_term;
    loss->awaits_gap =
        loss->node != 0 && loss->placement.restart_epoch > 0 && loss->end_offset == 0;
    if (!eski_replica_inventory_has_sound_majority(&job->inventory)) {
        loss->remedy = loss->node != 0 ? ESK_LOSS_SURVIVOR : ESK_LOSS_RESTART;
    } else if (loss->awaits_gap) {
        loss->remedy = ESK_LOSS_RESTART;
    } else if (esk_partition_loss_has_damage(loss)) {
        loss->remedy = ESK_LOSS_HOLES;
    }
    finish(job, loss->remedy == ESK_LOSS_HOLES ? check_rebuilds(job) : ESK_OK);
}

void esk_broker_inspect_loss(struct esk_broker_shard *shard, struct esk_partition_loss *loss) {
    struct job *job = begin(shard, loss);
    loss->placement = esk_catalogue_placement(&shard->catalogue, loss->group_id);
    job->round = (struct esk_rpc_round){.kind = esk_broker_has_level(shard->broker, ESK_LEVEL_HOLES)
                                                    ? &esk_replica_loss_rpc
                                                    : &esk_replica_inspection_rpc,
                                        .count = loss->placement.count,
                                        .prepare = prepare_inspection,
                                        .collect = collect_inspection,
                                        .done = all_inspected};
    esk_rpc_round_start(shard, &job->round);
}

/* --- Continuing from the survivor --- */

/* Returns 0 if the partition gets no gap here. A mirror copies the lost records again, and an empty
 * replica of a restarted partition gets its gap from broker/tier/restart.c. The survivor may lack
 * an earlier gap, after which the lost records began. An offset partition skips producer ids. */
static uint64_t choose_gap_end(const struct job *job, const struct esk_catalogue *catalogue) {
    const struct esk_partition_loss *loss = job->loss;
    const struct esk_topic *topic = esk_catalogue_topic_of(catalogue, loss->group_id);
    if (loss->group_id < catalogue->first_topic_group) {
        return esk_broker_has_level(job->home->broker, ESK_LEVEL_HOLES)
                   ? catalogue->producers.next_block
                   : 0;
    }
    if (topic == nullptr || esk_topic_is_following(topic) || loss->awaits_gap) {
        return 0;
    }
    return ESK_MAX(loss->end_offset, esk_placement_gap_end(&loss->placement)) + ESK_RESTORE_GAP;
}

static enum esk_err decide_survivor(struct esk_change *change,
                                    const struct esk_catalogue *catalogue,
                                    struct esk_catalogue_change *, struct esk_error *error) {
    const struct job *job = ESK_CONTAINER(change, struct job, change);
    const struct esk_partition_loss *loss = job->loss;
    const struct esk_placement old = esk_catalogue_placement(catalogue, loss->group_id);
    if (old.count == 0 || old.serial != loss->placement.serial) {
        return esk_fail(error, ESK_ERR_UNAVAILABLE,
                        "its replicas have changed meanwhile; read the plan again");
    }
    const struct esk_placement next = {
        .group_id = old.group_id,
        .serial = old.serial + 1,
        .is_initial = true,
        .replication_factor = old.replication_factor,
        .restart_epoch = old.restart_epoch,
        /* An empty survivor awaits a gap again, which must skip the records since the restart. */
        .restart_offset =
            loss->awaits_gap ? esk_placement_gap_end(&old) + ESK_RESTORE_GAP : old.restart_offset,
        .gap_end_offset = choose_gap_end(job, catalogue),
        .count = 1,
        .replicas = {{loss->node, old.serial + 1, .votes = true, .keeps_log = true}}};
    esk_placement_write(&next, change->placements);
    return ESK_OK;
}

static void survivor_placed(struct esk_change *change, enum esk_err err) {
    struct job *job = ESK_CONTAINER(change, struct job, change);
    job->loss->error = change->error;
    if (err != ESK_OK && esk_broker_leader(job->home, ESK_CATALOGUE_GROUP) == 0) {
        esk_error_set(&job->loss->error, err, WITHOUT_LEADER);
    }
    finish(job, err);
}

static void place_survivor(struct job *job) {
    job->change =
        (struct esk_change){.decide = decide_survivor, .done = survivor_placed, .frees_room = true};
    esk_change_submit(job->home, &job->change);
}

static void uploads_offered(struct esk_rpc *rpc, enum esk_err err) {
    struct job *job = ESK_CONTAINER(rpc, struct job, call.rpc);
    if (err != ESK_OK) {
        job->loss->error = rpc->error;
        esk_wrap(&job->loss->error, "give the stored manifest to %s",
                 esk_broker_node_label(job->home, rpc->node).text);
        finish(job, err);
    } else if (job->call.applies) {
        place_survivor(job);
    } else {
        job->loss->extent = job->call.extent;
        finish(job, ESK_OK);
    }
}

static void offer_uploads(struct job *job, bool applies) {
    job->call = (struct eski_loss_rpc){.rpc = {.kind = &esk_replica_loss_rpc,
                                               .group_id = job->loss->group_id,
                                               .node = job->loss->node,
                                               .arena = &job->arena,
                                               .done = uploads_offered},
                                       .uploads = esk_buffer_slice(&job->loss->uploads),
                                       .applies = applies};
    esk_rpc_send(job->home, &job->call.rpc);
}

void esk_broker_weigh_uploads(struct esk_broker_shard *shard, struct esk_partition_loss *loss) {
    const bool applies = false;
    offer_uploads(begin(shard, loss), applies);
}

/* --- Taking damaged records from lost/, and giving up the others --- */

static void holes_added(struct esk_rpc *rpc, enum esk_err err) {
    struct job *job = ESK_CONTAINER(rpc, struct job, call.rpc);
    const struct esk_offset_set *damaged = &job->loss->damaged;
    job->loss->error = rpc->error;
    if (err == ESK_OK) {
        ESK_LOG(job->home->broker->options.log, ESK_LOG_WARN, "loss-accepted",
                "a partition gives up its damaged records", esk_field_u64("group", rpc->group_id),
                esk_field_u64("offset", damaged->at[0].first),
                esk_field_u64("count", esk_offset_set_count_in(damaged, 0, UINT64_MAX)));
    }
    finish(job, err);
}

static void add_holes(struct job *job) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer holes = {0};
    esk_offset_set_encode(&job->loss->damaged, &holes);
    job->call =
        (struct eski_loss_rpc){.rpc = {.kind = &esk_replica_loss_rpc,
                                       .group_id = job->loss->group_id,
                                       .arena = &job->arena,
                                       .done = holes_added},
                               .holes = esk_arena_copy(&job->arena, esk_buffer_slice(&holes))};
    esk_rpc_send(job->home, &job->call.rpc);
}

static void fill_next(struct job *job);

static void filled(struct esk_rpc *rpc, enum esk_err err) {
    struct job *job = ESK_CONTAINER(rpc, struct job, call.rpc);
    if (err == ESK_OK) {
        fill_next(job);
        return;
    }
    finish(job, esk_fail(&job->loss->error, ESK_ERR_UNAVAILABLE,
                         "%s has not yet copied the records from lost/; read the plan again",
                         esk_broker_node_label(job->home, rpc->node).text));
}

/* The repaired replicas then repair the others. */
static void fill_next(struct job *job) {
    const struct esk_partition_loss *loss = job->loss;
    while (job->next_replica < loss->placement.count) {
        const size_t index = job->next_replica++;
        if (loss->set_aside[index].regained.count > 0) {
            job->call = (struct eski_loss_rpc){.rpc = {.kind = &esk_replica_loss_rpc,
                                                       .group_id = loss->group_id,
                                                       .node = loss->placement.replicas[index].node,
                                                       .wait_ms = ESK_RPC_STORAGE_WAIT_MS,
                                                       .arena = &job->arena,
                                                       .done = filled},
                                               .applies = true};
            esk_rpc_send(job->home, &job->call.rpc);
            return;
        }
    }
    if (loss->damaged.count > 0) {
        add_holes(job);
    } else {
        finish(job, ESK_OK);
    }
}

void esk_broker_accept_loss(struct esk_broker_shard *shard, struct esk_partition_loss *loss) {
    struct job *job = begin(shard, loss);
    const bool applies = true;
    if (loss->remedy == ESK_LOSS_HOLES) {
        fill_next(job);
    } else if (loss->uploads.size > 0) {
        offer_uploads(job, applies);
    } else {
        place_survivor(job);
    }
}
