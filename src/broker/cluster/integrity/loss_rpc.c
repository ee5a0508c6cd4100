/* SPDX-License-Identifier: Apache-2.0 */
/* Reports the state of one replica for a plan, and changes it for an accepted plan. */
#include "broker/cluster/integrity/loss_rpc_private.h"

#include "broker/cluster/integrity/integrity_private.h"
#include "partition/replicas.h"
#include "partition/span.h"
#include "tier/manifest.h"

#include <stdlib.h>

static struct eski_loss_rpc *call_of(struct esk_rpc *rpc) {
    return ESK_CONTAINER(rpc, struct eski_loss_rpc, rpc);
}

static void serde_replica(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct eski_inventoried_replica *replica = &call_of(rpc)->replica;
    ESK_SERDE(serde, replica->is_lost);
    ESK_SERDE(serde, replica->votes);
    ESK_SERDE(serde, replica->voter_count);
    ESK_SERDE(serde, replica->end);
}

static void serde_request(struct esk_serde *serde, struct esk_rpc *rpc) {
    esk_serde_bytes(serde, &call_of(rpc)->holes);
    esk_serde_bytes(serde, &call_of(rpc)->uploads);
    ESK_SERDE(serde, call_of(rpc)->applies);
}

static void serde_loss(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct eski_loss_rpc *call = call_of(rpc);
    serde_replica(serde, rpc);
    ESK_SERDE(serde, call->replica.applied_end);
    ESK_SERDE(serde, call->replica.last_term);
    ESK_SERDE(serde, call->term);
    ESK_SERDE(serde, call->extent.start_offset);
    ESK_SERDE(serde, call->extent.local_offset);
    ESK_SERDE(serde, call->extent.missing.first);
    ESK_SERDE(serde, call->extent.missing.end);
    ESK_SERDE(serde, call->extent.uploaded_end);
    esk_serde_bytes(serde, &call->damaged);
    esk_serde_bytes(serde, &call->set_aside);
    esk_serde_bytes(serde, &call->unfillable);
    esk_serde_bytes(serde, &call->folders);
    ESK_SERDE_ARRAY(serde, call->transactions, call->transaction_count);
    for (size_t i = 0; i < call->transaction_count; i++) {
        ESK_SERDE(serde, call->transactions[i].producer_id);
        ESK_SERDE(serde, call->transactions[i].first_offset);
    }
}

/* Frees `set`. */
static struct esk_slice encode(struct esk_arena *arena, struct esk_offset_set *set) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer encoded = {0};
    esk_offset_set_encode(set, &encoded);
    esk_offset_set_fini(set);
    return esk_arena_copy(arena, esk_buffer_slice(&encoded));
}

/* The caller asks again after ESK_ERR_NOT_LEADER, until the replica has taken the other copies. */
static void on_searched(struct esk_damage_search *search, enum esk_err err) {
    struct eski_loss_rpc *call = ESK_CONTAINER(search, struct eski_loss_rpc, search);
    const bool is_filling = err == ESK_OK && search->fills && search->set_aside.count > 0;
    call->damaged = encode(call->rpc.arena, &search->lost);
    call->set_aside = encode(call->rpc.arena, &search->set_aside);
    call->unfillable = encode(call->rpc.arena, &search->unfillable);
    if (search->folders != nullptr) {
        call->folders = esk_arena_copy(call->rpc.arena, esk_slice_text(search->folders));
        free(search->folders);
    }
    call->rpc.error = search->error;
    esk_rpc_respond(&call->rpc, is_filling ? ESK_ERR_NOT_LEADER : err);
}

static enum esk_err weigh_uploads(struct eski_loss_rpc *call, struct esk_partition *partition) {
    struct esk_uploaded_manifest stored = {};
    if (call->uploads.size == 0) {
        call->extent = esk_partition_extent(partition, nullptr);
        return ESK_OK;
    }
    enum esk_err err = esk_uploaded_manifest_decode(call->uploads, &stored, &call->rpc.error);
    if (err == ESK_OK) {
        call->extent = esk_partition_extent(partition, &stored);
    }
    if (err == ESK_OK && call->applies && !esk_partition_regain_uploads(partition, &stored)) {
        err = ESK_ERR_NOT_LEADER;
    }
    esk_manifest_destroy(stored.manifest);
    return err;
}

static void inspect_records(struct eski_loss_rpc *call, struct esk_partition *partition) {
    const enum esk_err err = weigh_uploads(call, partition);
    if (err != ESK_OK || call->uploads.size > 0) {
        esk_rpc_respond(&call->rpc, err);
        return;
    }
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer open = {0};
    esk_partition_list_undecided(partition, &open);
    call->term = esk_raft_group_term(esk_partition_raft_group(partition));
    call->transaction_count = open.size / sizeof(*call->transactions);
    if (open.size > 0) {
        call->transactions =
            memcpy(esk_arena_alloc(call->rpc.arena, open.size), open.data, open.size);
    }
    call->search = (struct esk_damage_search){.done = on_searched, .fills = call->applies};
    esk_partition_search_damage(partition, &call->search);
}

static void serve_inspection(struct esk_rpc *rpc, struct esk_partition *) {
    struct eski_loss_rpc *call = call_of(rpc);
    struct esk_partition *partition = esk_log_shard_find(rpc->server->owned->log, rpc->group_id);
    if (partition != nullptr) {
        const struct esk_configuration members =
            esk_raft_group_configuration(esk_partition_raft_group(partition));
        call->replica = (struct eski_inventoried_replica){
            .is_lost = esk_partition_is_lost(partition),
            .votes = esk_configuration_has_voter(&members, esk_partition_replica(partition)),
            .voter_count = esk_configuration_voter_count(&members),
            .end = esk_partition_stored_end(partition),
            .applied_end = esk_partition_applied_end(partition),
            .last_term = esk_partition_stored_term(partition),
        };
    }
    if (partition != nullptr && rpc->kind == &esk_replica_loss_rpc &&
        rpc->group_id >= rpc->server->catalogue.first_topic_group) {
        inspect_records(call, partition);
    } else {
        esk_rpc_respond(rpc, ESK_OK);
    }
}

static void on_added(struct esk_submit *submit, enum esk_err err) {
    esk_rpc_respond(&ESK_CONTAINER(submit, struct eski_loss_rpc, submit)->rpc, err);
}

static void serve_loss(struct esk_rpc *rpc, struct esk_partition *partition) {
    struct eski_loss_rpc *call = call_of(rpc);
    ESK_CLEANUP(esk_offset_set_fini) struct esk_offset_set holes = {0};
    if (partition == nullptr) {
        serve_inspection(rpc, partition);
    } else if (!esk_offset_set_decode(call->holes, &holes) || holes.count == 0 ||
               rpc->group_id < rpc->server->catalogue.first_topic_group ||
               holes.at[holes.count - 1].end > esk_partition_end_offset(partition)) {
        esk_rpc_respond(rpc, esk_fail(&rpc->error, ESK_ERR_CONFLICT,
                                      "the leader's log lacks the damaged offsets; try again"));
    } else {
        call->submit.done = on_added;
        esk_partition_add_holes(partition, &holes, &call->submit);
    }
}

const struct esk_rpc_kind esk_replica_inspection_rpc = {
    .number = ESK_RPC_REPLICA_INSPECTION,
    .size = sizeof(struct eski_loss_rpc),
    .is_idempotent = true,
    .answer = serde_replica,
    .serve = serve_inspection,
};

const struct esk_rpc_kind esk_replica_loss_rpc = {
    .number = ESK_RPC_REPLICA_LOSS,
    .size = sizeof(struct eski_loss_rpc),
    .is_idempotent = true,
    .request = serde_request,
    .answer = serde_loss,
    .serve = serve_loss,
};
