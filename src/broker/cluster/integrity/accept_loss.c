/* SPDX-License-Identifier: Apache-2.0 */
/* Queries each live replica for its log end, and places the partition on the best replica alone,
 * under a new replica id and with `keeps_log`. That node continues with its log (replacement.c),
 * the other nodes set their logs aside, and the balancer adds replicas again. The placement also
 * says at which offset the new records begin (partition/log/write/offset_gap.c). */
#include "broker/cluster/integrity/accept_loss.h"

#include "base/min_max.h"
#include "broker/cluster/integrity/integrity_private.h"
#include "broker/cluster/integrity/replica_inventory.h"
#include "broker/metadata/replica_set.h"
#include "partition/replicas.h"

#include <stdlib.h>

/* The remedy if no loss can be accepted, because the catalogue cannot change. */
#define WITHOUT_CATALOGUE                                                                          \
    "restart all nodes with --declare-copy restore:LABEL and a new label. If some are gone for "   \
    "good, list only the others in --join, and add --accept-data-loss"

/* --- The RPC that reports the state of one replica --- */

struct inspection {
    struct esk_rpc rpc;
    struct eski_inventoried_replica replica;
};

static void serde_inspection(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct inspection *inspection = ESK_CONTAINER(rpc, struct inspection, rpc);
    ESK_SERDE(serde, inspection->replica.is_lost);
    ESK_SERDE(serde, inspection->replica.votes);
    ESK_SERDE(serde, inspection->replica.voter_count);
    ESK_SERDE(serde, inspection->replica.end);
}

static void serve_inspection(struct esk_rpc *rpc, struct esk_partition *) {
    struct inspection *inspection = ESK_CONTAINER(rpc, struct inspection, rpc);
    const struct esk_partition *partition =
        esk_log_shard_find(rpc->server->owned->log, rpc->group_id);
    if (partition != nullptr) {
        const struct esk_configuration members =
            esk_raft_group_configuration(esk_partition_raft_group(partition));
        inspection->replica.is_lost = esk_partition_is_lost(partition);
        inspection->replica.votes =
            esk_configuration_has_voter(&members, esk_partition_replica(partition));
        inspection->replica.voter_count = esk_configuration_voter_count(&members);
        inspection->replica.end = esk_partition_stored_end(partition);
    }
    esk_rpc_respond(rpc, ESK_OK);
}

const struct esk_rpc_kind esk_replica_inspection_rpc = {
    .number = ESK_RPC_REPLICA_INSPECTION,
    .size = sizeof(struct inspection),
    .is_idempotent = true,
    .answer = serde_inspection,
    .serve = serve_inspection,
};

/* --- Accepting a loss: inspect the replicas, then keep only the best one --- */

struct job {
    struct esk_loss_acceptance *acceptance;
    struct esk_broker_shard *home;
    struct esk_placement placement;
    struct esk_rpc_round round;
    struct esk_change change;
    uint32_t silent_node;
    uint64_t gap_end_offset;
    struct eski_replica_inventory inventory;
    enum esk_err err;
    struct esk_mail mail;
};

static void answer(struct esk_mail *mail) {
    struct job *job = ESK_CONTAINER(mail, struct job, mail);
    struct esk_loss_acceptance *acceptance = job->acceptance;
    enum esk_err err = job->err;
    eski_operation_end(job->home);
    free(job);
    acceptance->done(acceptance, err);
}

static void finish(struct job *job, enum esk_err err) {
    job->err = err;
    eski_post(job->home, &job->mail, answer);
}

static enum esk_err decide_survivor(struct esk_change *change,
                                    const struct esk_catalogue *catalogue,
                                    struct esk_catalogue_change *, struct esk_error *error) {
    const struct job *job = ESK_CONTAINER(change, struct job, change);
    const struct esk_placement old = esk_catalogue_placement(catalogue, job->placement.group_id);
    if (old.count == 0 || old.serial != job->placement.serial) {
        return esk_fail(error, ESK_ERR_UNAVAILABLE,
                        "the partition's replicas have changed meanwhile; try again");
    }
    /* An empty survivor awaits a gap again, which must skip the records since the last restart. */
    bool needs_gap = old.restart_epoch > 0 && job->inventory.best.end == 0;
    const struct esk_placement next = {
        .group_id = old.group_id,
        .serial = old.serial + 1,
        .is_initial = true,
        .replication_factor = old.replication_factor,
        .restart_epoch = old.restart_epoch,
        .restart_offset =
            needs_gap ? job->acceptance->restart_offset + ESK_RESTORE_GAP : old.restart_offset,
        .gap_end_offset = job->gap_end_offset,
        .count = 1,
        .replicas = {{job->acceptance->node, old.serial + 1, .votes = true, .keeps_log = true}}};
    esk_placement_write(&next, change->placements);
    return ESK_OK;
}

static void survivor_placed(struct esk_change *change, enum esk_err err) {
    struct job *job = ESK_CONTAINER(change, struct job, change);
    job->acceptance->error = change->error;
    if (err != ESK_OK && esk_broker_leader(job->home, ESK_CATALOGUE_GROUP) == 0) {
        esk_error_set(
            &job->acceptance->error, err,
            "the catalogue has no leader: start the nodes that are down. If that does not "
            "help, " WITHOUT_CATALOGUE);
    }
    finish(job, err);
}

static bool prepare_inspection(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc) {
    const struct job *job = ESK_CONTAINER(round, struct job, round);
    rpc->group_id = job->placement.group_id;
    rpc->node = job->placement.replicas[index].node;
    return esk_broker_status(job->home, rpc->node).liveness != ESK_NODE_DEAD;
}

static void collect_inspection(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc,
                               enum esk_err err) {
    struct job *job = ESK_CONTAINER(round, struct job, round);
    const struct inspection *found = ESK_CONTAINER(rpc, struct inspection, rpc);
    uint32_t node = job->placement.replicas[index].node;
    if (err != ESK_OK) {
        job->silent_node = node;
        return;
    }
    eski_replica_inventory_add(&job->inventory, node, found->replica);
}

/* Returns 0 if the partition gets no gap here. A mirror copies the lost records again, and an empty
 * replica of a restarted partition gets its gap from broker/tier/restart.c. The survivor may lack
 * an earlier gap, after which the lost records began. */
static uint64_t choose_gap_end(const struct job *job) {
    const struct esk_placement *old = &job->placement;
    const struct esk_topic *topic = esk_catalogue_topic_of(&job->home->catalogue, old->group_id);
    const uint64_t end = job->inventory.best.end;
    if (topic == nullptr || esk_topic_is_following(topic) || (old->restart_epoch > 0 && end == 0)) {
        return 0;
    }
    return ESK_MAX(end, job->acceptance->restart_offset) + ESK_RESTORE_GAP;
}

static void all_inspected(struct esk_rpc_round *round) {
    struct job *job = ESK_CONTAINER(round, struct job, round);
    struct esk_loss_acceptance *acceptance = job->acceptance;
    struct esk_error *error = &acceptance->error;
    acceptance->node = job->inventory.best_node;
    if (job->silent_node != 0) {
        finish(job, esk_fail(error, ESK_ERR_UNAVAILABLE,
                             "%s is alive but has not reported the state of its replica; try again",
                             esk_broker_node_label(job->home, job->silent_node).text));
    } else if (acceptance->is_empty) {
        /* An interrupted restart has left a replica without the gap, and is completed. */
        bool awaits_gap = job->placement.restart_epoch > 0 && job->inventory.best.end == 0;
        finish(job, acceptance->node == 0 || awaits_gap
                        ? ESK_OK
                        : esk_fail(error, ESK_ERR_CONFLICT,
                                   "%s has a replica of the partition, so it need not start "
                                   "empty; leave out --empty",
                                   esk_broker_node_label(job->home, acceptance->node).text));
    } else if (eski_replica_inventory_has_sound_majority(&job->inventory)) {
        finish(job,
               esk_fail(error, ESK_ERR_CONFLICT,
                        "the partition has an intact majority, so there is no loss to accept"));
    } else if (acceptance->node == 0) {
        finish(job, esk_fail(error, ESK_ERR_CONFLICT,
                             "no live node has a replica of the partition: start one of its "
                             "nodes, or restart the partition empty with --empty"));
    } else {
        bool has_records = job->placement.group_id >= job->home->catalogue.first_topic_group;
        acceptance->end_offset = has_records ? job->inventory.best.end : 0;
        job->gap_end_offset = choose_gap_end(job);
        acceptance->next_offset = ESK_MAX(job->gap_end_offset, acceptance->end_offset);
        job->change = (struct esk_change){
            .decide = decide_survivor, .done = survivor_placed, .frees_room = true};
        esk_change_submit(job->home, &job->change);
    }
}

static enum esk_err find_group(const struct esk_broker_shard *shard,
                               struct esk_loss_acceptance *acceptance, uint64_t *group_id) {
    bool is_of_offsets = esk_slice_equal(acceptance->topic, esk_slice_text(ESK_OFFSETS_TOPIC));
    const struct esk_topic *topic = eski_serving_topic(shard, acceptance->topic);
    if (!eski_trusts_catalogue(shard->broker)) {
        return esk_fail(&acceptance->error, ESK_ERR_UNAVAILABLE,
                        "this node has lost its copy of the catalogue: use another node. If the "
                        "catalogue has no intact majority either, " WITHOUT_CATALOGUE);
    }
    if (topic == nullptr && !is_of_offsets) {
        return eski_unknown_topic(acceptance->topic, &acceptance->error);
    }
    if (acceptance->partition >=
        (topic != nullptr ? topic->partition_count : shard->broker->options.offset_partitions)) {
        return eski_unknown_partition(acceptance->topic, acceptance->partition, &acceptance->error);
    }
    *group_id = topic != nullptr ? esk_partition_group(&topic->groups, acceptance->partition)
                                 : ESK_FIRST_OFFSET_GROUP + acceptance->partition;
    return ESK_OK;
}

void esk_broker_accept_loss(struct esk_broker_shard *shard,
                            struct esk_loss_acceptance *acceptance) {
    struct job *job = esk_alloc(sizeof(*job));
    uint64_t group_id = 0;
    *job = (struct job){.acceptance = acceptance, .home = shard};
    acceptance->node = 0;
    eski_operation_begin(shard);
    enum esk_err err = find_group(shard, acceptance, &group_id);
    if (err != ESK_OK) {
        finish(job, err);
        return;
    }
    job->placement = esk_catalogue_placement(&shard->catalogue, group_id);
    acceptance->placement_serial = job->placement.serial;
    acceptance->restart_offset =
        ESK_MAX(job->placement.restart_offset, job->placement.gap_end_offset);
    job->round = (struct esk_rpc_round){.kind = &esk_replica_inspection_rpc,
                                        .count = job->placement.count,
                                        .prepare = prepare_inspection,
                                        .collect = collect_inspection,
                                        .done = all_inspected};
    esk_rpc_round_start(shard, &job->round);
}
