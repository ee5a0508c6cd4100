/* SPDX-License-Identifier: Apache-2.0 */
/* Serves one replica's steps in establishing the cut (the consistent point) of a cluster backup.
 * The RPC is marked idempotent, so any step may arrive twice. */
#include "broker/backup/rpc_private.h"

#include "base/min_max.h"
#include "base/time_units.h"
#include "broker/metadata/replica_set.h"
#include "broker/transactions/hold.h"

#include <inttypes.h>
#include <stdlib.h>

#define PIECE_BYTES (1u << 20)

struct kept_snapshot {
    uint64_t token;
    struct esk_buffer bytes;
};

static void serde_cut_request(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct eski_cut_rpc *call = (struct eski_cut_rpc *)rpc;
    ESK_SERDE(serde, call->step);
    ESK_SERDE(serde, call->token);
    ESK_SERDE(serde, call->position);
    esk_serde_require(serde, (unsigned)call->step < ESKI_CUT_STEPS);
}

static void serde_cut_answer(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct eski_cut_rpc *call = (struct eski_cut_rpc *)rpc;
    ESK_SERDE(serde, call->replica);
    ESK_SERDE(serde, call->is_current);
    ESK_SERDE(serde, call->revision);
    ESK_SERDE(serde, call->size);
    esk_serde_bytes(serde, &call->bytes);
}

/* --- Snapshots of offset partitions --- */

static void destroy_snapshot(struct kept_snapshot *snapshot) {
    if (snapshot != nullptr) {
        esk_buffer_fini(&snapshot->bytes);
        free(snapshot);
    }
}

void eski_snapshots_drop(struct esk_broker_shard *shard) {
    struct esk_u64_map *snapshots = &shard->owned->backup->snapshots;
    size_t position = 0;
    for (void *snapshot; esk_u64_map_next(snapshots, &position, nullptr, &snapshot);) {
        destroy_snapshot(snapshot);
    }
    esk_u64_map_fini(snapshots);
    esk_u64_map_init(snapshots);
    esk_timer_stop(shard->loop, &shard->owned->backup->snapshots_timer);
}

static void on_snapshots_idle(struct esk_timer *timer) {
    eski_snapshots_drop(ESK_CONTAINER(timer, struct eski_backup_shard, snapshots_timer)->shard);
}

static void keep_snapshots(struct esk_broker_shard *shard) {
    shard->owned->backup->snapshots_timer.run = on_snapshots_idle;
    esk_timer_start(shard->loop, &shard->owned->backup->snapshots_timer,
                    esk_loop_now_ns(shard->loop) + ESKI_BACKUP_IDLE_MS * ESK_NS_PER_MS);
}

/* Appends an entry in the payload format of a snapshot file. */
static void append_payload(void *bytes, struct esk_slice payload) {
    esk_buffer_u32(bytes, (uint32_t)payload.size);
    esk_buffer_append(bytes, payload.data, payload.size);
}

static enum esk_err take_snapshot(struct eski_cut_rpc *call, uint32_t offset_partition) {
    struct esk_broker_shard *shard = call->rpc.server;
    struct esk_state_machine *machine = &shard->owned->offsets[offset_partition]->machine;
    struct kept_snapshot *snapshot = esk_alloc_zeroed(1, sizeof(*snapshot));
    snapshot->token = call->token;
    machine->ops->snapshot(machine, append_payload, &snapshot->bytes);
    call->size = snapshot->bytes.size;
    destroy_snapshot(
        esk_u64_map_put(&shard->owned->backup->snapshots, call->rpc.group_id, snapshot));
    keep_snapshots(shard);
    return ESK_OK;
}

static enum esk_err fetch_piece(struct eski_cut_rpc *call) {
    struct esk_broker_shard *shard = call->rpc.server;
    const struct kept_snapshot *snapshot =
        esk_u64_map_get(&shard->owned->backup->snapshots, call->rpc.group_id);
    if (snapshot == nullptr || snapshot->token != call->token ||
        call->position >= snapshot->bytes.size) {
        return esk_fail(&call->rpc.error, ESK_ERR_UNAVAILABLE, "%s no longer has the snapshot",
                        esk_broker_node_label(shard, shard->broker->node).text);
    }
    size_t left = snapshot->bytes.size - call->position;
    call->bytes = esk_arena_copy(call->rpc.arena, esk_slice(snapshot->bytes.data + call->position,
                                                            ESK_MIN(left, PIECE_BYTES)));
    keep_snapshots(shard);
    if (left <= PIECE_BYTES) {
        destroy_snapshot(esk_u64_map_remove(&shard->owned->backup->snapshots, call->rpc.group_id));
    }
    return ESK_OK;
}

/* --- Serving the steps of a cluster backup's per-partition RPC --- */

static void on_barrier(struct esk_read_barrier *barrier, enum esk_err err) {
    struct eski_cut_rpc *call = ESK_CONTAINER(barrier, struct eski_cut_rpc, barrier);
    call->is_current = err == ESK_OK;
    bool tries_again = err != ESK_OK && call->step == ESKI_CUT_LOCATE;
    esk_rpc_respond(&call->rpc, tries_again ? ESK_ERR_NOT_LEADER : ESK_OK);
}

/* Runs the requested step. Returns ESK_ERR_AGAIN if the response must wait for a read barrier. */
static enum esk_err do_step(struct eski_cut_rpc *call) {
    struct esk_broker_shard *shard = call->rpc.server;
    uint64_t number = call->rpc.group_id - ESK_FIRST_OFFSET_GROUP;
    if (call->step == ESKI_CUT_LOCATE) {
        return esk_broker_has_majority(shard, call->rpc.group_id) ? ESK_ERR_AGAIN : ESK_OK;
    }
    if (number >= shard->broker->options.offset_partitions) {
        return ESK_ERR_INVALID;
    }
    switch (call->step) {
    case ESKI_CUT_HOLD:
        return esk_decisions_hold(shard, (uint32_t)number, call->token);
    case ESKI_CUT_SNAPSHOT:
        return take_snapshot(call, (uint32_t)number);
    case ESKI_CUT_RELEASE:
        return esk_decisions_release(shard, (uint32_t)number, call->token) ? ESK_ERR_AGAIN : ESK_OK;
    default:
        return fetch_piece(call);
    }
}

static void serve_cut(struct esk_rpc *rpc, struct esk_partition *partition) {
    struct eski_cut_rpc *call = (struct eski_cut_rpc *)rpc;
    partition = partition != nullptr ? partition
                                     : esk_log_shard_find(rpc->server->owned->log, rpc->group_id);
    call->is_current = false;
    if (partition == nullptr || rpc->server->stopping) {
        esk_rpc_respond(
            rpc,
            esk_fail(&rpc->error, ESK_ERR_UNAVAILABLE, "%s is stopping, or has removed the replica",
                     esk_broker_node_label(rpc->server, rpc->server->broker->node).text));
        return;
    }
    call->replica = esk_partition_replica(partition);
    call->revision = rpc->server->catalogue.revision;
    enum esk_err err = do_step(call);
    if (err == ESK_ERR_AGAIN) {
        call->barrier = (struct esk_read_barrier){.done = on_barrier};
        esk_partition_read_barrier(partition, &call->barrier);
    } else {
        esk_rpc_respond(rpc, err);
    }
}

const struct esk_rpc_kind eski_backup_cut_rpc = {
    .number = ESK_RPC_BACKUP_CUT,
    .size = sizeof(struct eski_cut_rpc),
    .is_idempotent = true,
    .allows_follower = true,
    .request = serde_cut_request,
    .answer = serde_cut_answer,
    .serve = serve_cut,
};
