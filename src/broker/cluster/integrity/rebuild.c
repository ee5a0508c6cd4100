/* SPDX-License-Identifier: Apache-2.0 */
/* Replaces a lost replica of the catalogue while the node runs:
 *
 *   1. The loss is stored in esker.node. A restart before step 5 begins again.
 *   2. The catalogue's leader places a replica with a new id on this node.
 *   3. An empty replica with that id replaces the lost one, and gets the leader's snapshot.
 *   4. Each shard compares its replicas with the new catalogue. Missing ones begin as lost.
 *   5. The mark is taken out of esker.node. The other lost replicas are replaced from here on. */
#include "base/mutation.h"
#include "broker/cluster/integrity/integrity_private.h"
#include "broker/cluster/placement/replica_reconciler_private.h"
#include "partition/replicas.h"

/* --- On the catalogue's leader: placing a new catalogue replica on the node --- */

static void serde_request(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct eski_renewal *renewal = ESK_CONTAINER(rpc, struct eski_renewal, rpc);
    ESK_SERDE(serde, renewal->node);
    ESK_SERDE(serde, renewal->serial);
}

static void serde_answer(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct eski_renewal *renewal = ESK_CONTAINER(rpc, struct eski_renewal, rpc);
    ESK_SERDE(serde, renewal->serial);
    ESK_SERDE(serde, renewal->is_renewed);
}

/* Replaces only the replica that the request names, so that a late request does not replace its
 * successor. The node never adopts an existing replica id, because it may have voted with that
 * id. */
static enum esk_err decide_renewal(struct esk_change *change, const struct esk_catalogue *catalogue,
                                   struct esk_catalogue_change *, struct esk_error *error) {
    struct eski_renewal *renewal = ESK_CONTAINER(change, struct eski_renewal, change);
    const struct esk_placement old = esk_catalogue_placement(catalogue, ESK_CATALOGUE_GROUP);
    const struct esk_placed_replica *placed = esk_placement_on(&old, renewal->node);
    if (placed == nullptr) {
        return esk_fail(error, ESK_ERR_NOT_FOUND, "node %u has no replica of the catalogue",
                        renewal->node);
    }
    renewal->is_renewed = placed->serial == renewal->serial;
    renewal->next_serial = placed->serial;
    if (renewal->is_renewed) {
        struct esk_placement next = esk_placement_replace_replica(&old, renewal->node);
        esk_placement_explain(&next, &catalogue->nodes, ESK_MOVE_LOST_REPLICA);
        esk_placement_write(&next, change->placements);
        renewal->next_serial = next.serial;
    }
    return ESK_OK;
}

static void renewal_decided(struct esk_change *change, enum esk_err err) {
    struct eski_renewal *renewal = ESK_CONTAINER(change, struct eski_renewal, change);
    renewal->serial = renewal->next_serial;
    esk_rpc_respond(&renewal->rpc, err);
}

static void serve_renewal(struct esk_rpc *rpc, struct esk_partition *) {
    struct eski_renewal *renewal = ESK_CONTAINER(rpc, struct eski_renewal, rpc);
    if (rpc->server->index != 0 || rpc->server->stopping) {
        esk_rpc_respond(rpc, ESK_ERR_NOT_LEADER);
        return;
    }
    renewal->change = (struct esk_change){.decide = decide_renewal,
                                          .done = renewal_decided,
                                          .frees_room = true,
                                          .reach = ESK_REACH_THIS_NODE};
    esk_change_submit(rpc->server, &renewal->change);
}

const struct esk_rpc_kind eski_renewal_rpc = {
    .number = ESK_RPC_CATALOGUE_RENEWAL,
    .size = sizeof(struct eski_renewal),
    .ignores_catalogue = true,
    .request = serde_request,
    .answer = serde_answer,
    .serve = serve_renewal,
};

/* --- Rebuild steps 1 to 3: record the loss, and replace the catalogue's replica --- */

bool eski_rebuild_begin(struct esk_broker_shard *shard0) {
    struct eski_integrity *integrity = shard0->broker->integrity;
    if (!integrity->has_file) {
        return false;
    }
    atomic_store(&integrity->trust, ESKI_CATALOGUE_UNTRUSTED);
    integrity->has_new_replica = false;
    integrity->state.flags |= ESKI_CATALOGUE_LOST;
    eski_node_state_changed(integrity);
    return true;
}

static void replica_created(struct esk_partition_creation *creation) {
    struct eski_integrity *integrity = ESK_CONTAINER(creation, struct eski_integrity, creation);
    integrity->is_busy = false;
    eski_operation_end(&integrity->broker->shards[0]);
}

static void renewal_answered(struct esk_rpc *rpc, enum esk_err err) {
    struct eski_integrity *integrity = ESK_CONTAINER(rpc, struct eski_integrity, renewal.rpc);
    struct esk_broker_shard *shard0 = &integrity->broker->shards[0];
    if (err != ESK_OK || !integrity->renewal.is_renewed || shard0->stopping) {
        integrity->is_busy = false;
        return;
    }
    ESK_REACHED(CATALOGUE_REPLACED);
    integrity->has_new_replica = true;
    integrity->spec = (struct esk_partition_spec){
        .group_id = ESK_CATALOGUE_GROUP,
        .machine = &shard0->catalogue.machine,
        .applies_durably = true,
        .replica = esk_replica_id(shard0->broker->node, integrity->renewal.serial)};
    integrity->creation = (struct esk_partition_creation){
        .specs = &integrity->spec, .count = 1, .done = replica_created};
    eski_operation_begin(shard0);
    esk_log_shard_replace_partition(shard0->owned->log, &integrity->creation);
}

static void request_renewal(struct eski_integrity *integrity) {
    struct esk_broker_shard *shard0 = &integrity->broker->shards[0];
    uint32_t leader = esk_broker_leader(shard0, ESK_CATALOGUE_GROUP);
    if (leader == 0 || leader == shard0->broker->node || integrity->is_muted ||
        integrity->stored.flags != integrity->state.flags) {
        return;
    }
    integrity->is_busy = true;
    integrity->renewal.node = shard0->broker->node;
    integrity->renewal.rpc = (struct esk_rpc){.kind = &eski_renewal_rpc,
                                              .group_id = ESK_CATALOGUE_GROUP,
                                              .deadline_ns = esk_loop_now_ns(shard0->loop),
                                              .done = renewal_answered};
    esk_rpc_send(shard0, &integrity->renewal.rpc);
}

/* Returns whether the local catalogue includes the entry that placed the new replica. The snapshot
 * alone may be older than that entry. */
static bool has_caught_up(const struct eski_integrity *integrity,
                          const struct esk_partition *partition) {
    const struct esk_broker_shard *shard0 = &integrity->broker->shards[0];
    const struct esk_placement placement =
        esk_catalogue_placement(&shard0->catalogue, ESK_CATALOGUE_GROUP);
    const struct esk_placed_replica *own = esk_placement_on(&placement, shard0->broker->node);
    struct esk_partition_stats stats;
    esk_partition_stats(partition, &stats);
    return stats.applied_index > 0 && shard0->revision == shard0->catalogue.revision &&
           own != nullptr && esk_replica_id(own->node, own->serial) == integrity->spec.replica;
}

/* --- Rebuild steps 4 and 5: review the other replicas, and clear the loss mark --- */

/* Gives lost replicas the ids that the catalogue names, and returns true if all already match. A
 * lost replica may have been loaded under an outdated id, or under none. */
static bool rename_lost_replicas(struct esk_broker_shard *shard) {
    bool is_done = true;
    size_t position = 0;
    for (struct esk_partition *partition;
         (partition = esk_log_shard_next_partition(shard->owned->log, &position)) != nullptr;) {
        struct esk_partition_spec spec;
        if (!esk_partition_is_lost(partition) ||
            !eski_local_replica_spec(shard, &shard->catalogue, esk_partition_group_id(partition),
                                     &spec) ||
            spec.replica == esk_partition_replica(partition)) {
            continue;
        }
        is_done = false;
        if (esk_partition_is_idle(partition)) {
            esk_partition_rename(partition, spec.replica);
        }
    }
    return is_done;
}

static enum eski_visited check_shard(struct eski_visits *visits, struct esk_broker_shard *shard) {
    struct eski_integrity *integrity = ESK_CONTAINER(visits, struct eski_integrity, review);
    if (shard->stopping || !rename_lost_replicas(shard) || !eski_replica_removals_done(shard) ||
        !esk_log_shard_has_stored_losses(shard->owned->log)) {
        atomic_store(&integrity->review_is_open, true);
    }
    return ESKI_VISIT_DONE;
}

static enum eski_visited review_shard(struct eski_visits *visits, struct esk_broker_shard *shard) {
    if (!shard->stopping) {
        eski_replica_reconcile_all(shard);
    }
    return check_shard(visits, shard);
}

static void round_ended(struct eski_visits *visits) {
    struct eski_integrity *integrity = ESK_CONTAINER(visits, struct eski_integrity, review);
    integrity->is_busy = false;
    if (!atomic_load(&integrity->review_is_open) && integrity->has_new_replica) {
        integrity->state.flags = 0;
        eski_node_state_changed(integrity);
    }
}

static void begin_round(struct eski_integrity *integrity, bool is_first) {
    integrity->is_busy = true;
    atomic_store(&integrity->review_is_open, false);
    integrity->review = (struct eski_visits){.home = &integrity->broker->shards[0],
                                             .visit = is_first ? review_shard : check_shard,
                                             .done = round_ended};
    eski_visits_start(&integrity->review);
}

void eski_rebuild_tick(struct eski_integrity *integrity) {
    struct esk_broker_shard *shard0 = &integrity->broker->shards[0];
    enum eski_catalogue_trust trust = eski_catalogue_trust(shard0->broker);
    if (trust == ESKI_CATALOGUE_TRUSTED || integrity->is_busy || shard0->stopping) {
        return;
    }
    struct esk_partition *partition = esk_log_shard_find(shard0->owned->log, ESK_CATALOGUE_GROUP);
    if (!integrity->has_new_replica) {
        request_renewal(integrity);
    } else if (trust == ESKI_CATALOGUE_UNTRUSTED) {
        if (has_caught_up(integrity, partition)) {
            atomic_store(&integrity->trust, ESKI_CATALOGUE_REVIEWED);
            begin_round(integrity, true);
        }
    } else if (integrity->state.flags != 0) {
        begin_round(integrity, false);
    } else if (integrity->stored.flags == 0) {
        atomic_store(&integrity->trust, ESKI_CATALOGUE_TRUSTED);
        ESK_LOG(shard0->broker->options.log, ESK_LOG_INFO, "catalogue-rebuilt",
                "this node has a current copy of the catalogue again");
    }
}
