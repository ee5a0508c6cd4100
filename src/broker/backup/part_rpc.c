/* SPDX-License-Identifier: Apache-2.0 */
/* Serves a node's part of a cluster backup: its journals and the files of some replicas at one
 * instant. The part is dropped after its last read, after an error, when it is closed, or after
 * ESKI_BACKUP_IDLE_MS without an RPC. */
#include "base/time_units.h"
#include "broker/backup/rpc_private.h"
#include "broker/metadata/replica_set.h"

#include <inttypes.h>
#include <stdlib.h>

static void serde_part_request(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct eski_part_rpc *call = (struct eski_part_rpc *)rpc;
    ESK_SERDE(serde, call->step);
    ESK_SERDE(serde, call->token);
    ESK_SERDE(serde, call->checksum);
    ESK_SERDE_ARRAY(serde, call->replicas, call->replica_count);
    for (size_t i = 0; i < call->replica_count; i++) {
        ESK_SERDE(serde, call->replicas[i].group_id);
        ESK_SERDE(serde, call->replicas[i].replica);
    }
    esk_serde_require(serde, (unsigned)call->step < ESKI_PART_STEPS);
}

static void serde_part_answer(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct eski_part_rpc *call = (struct eski_part_rpc *)rpc;
    ESK_SERDE(serde, call->checksum);
    ESK_SERDE(serde, call->revision);
    ESK_SERDE(serde, call->total_bytes);
    ESK_SERDE(serde, call->is_last);
    esk_serde_bytes(serde, &call->bytes);
    if (call->step != ESKI_PART_CHECK) {
        return;
    }
    ESK_SERDE_ARRAY(serde, call->damaged, call->damaged_count);
    for (size_t i = 0; i < call->damaged_count; i++) {
        ESK_SERDE(serde, call->damaged[i].group_id);
        ESK_SERDE(serde, call->damaged[i].is_loadable);
    }
}

void eski_part_close(struct esk_broker_shard *shard) {
    struct eski_backup_shard *state = shard->owned->backup;
    esk_timer_stop(shard->loop, &state->part_timer);
    state->is_part_closing = state->part_request != nullptr;
    if (state->part != nullptr && !state->is_part_closing) {
        esk_backup_destroy(state->part);
        state->part = nullptr;
    }
}

static void on_part_idle(struct esk_timer *timer) {
    eski_part_close(ESK_CONTAINER(timer, struct eski_backup_shard, part_timer)->shard);
}

static void keep_part(struct esk_broker_shard *shard) {
    shard->owned->backup->part_timer.run = on_part_idle;
    esk_timer_start(shard->loop, &shard->owned->backup->part_timer,
                    esk_loop_now_ns(shard->loop) + ESKI_BACKUP_IDLE_MS * ESK_NS_PER_MS);
}

/* Fails if a requested replica has moved off this node. A replica's files are removed only after
 * the local catalogue drops the replica, so a replica that is still listed was complete when the
 * files were frozen. Replicas of deleted topics are accepted, because a restore skips them. */
static enum esk_err check_replicas_stayed(const struct esk_broker_shard *shard0,
                                          struct eski_part_rpc *call) {
    for (size_t i = 0; i < call->replica_count; i++) {
        const struct eski_part_replica *wanted = &call->replicas[i];
        const struct esk_placement placement =
            esk_catalogue_placement(&shard0->catalogue, wanted->group_id);
        const struct esk_placed_replica *own = esk_placement_on(&placement, shard0->broker->node);
        if (wanted->replica != 0 && placement.count > 0 &&
            (own == nullptr || esk_replica_id(own->node, own->serial) != wanted->replica)) {
            return esk_fail(&call->rpc.error, ESK_ERR_UNAVAILABLE,
                            "a replica has moved away from %s",
                            esk_broker_node_label(shard0, shard0->broker->node).text);
        }
    }
    return ESK_OK;
}

static void on_part_read(void *context) {
    struct esk_broker_shard *shard0 = context;
    struct eski_backup_shard *state = shard0->owned->backup;
    struct eski_part_rpc *call = state->part_request;
    const struct esk_backup *part = state->part;
    enum esk_err err = part->err;
    state->part_request = nullptr;
    if (err != ESK_OK) {
        call->rpc.error = part->error;
    } else if (call->step == ESKI_PART_OPEN) {
        err = check_replicas_stayed(shard0, call);
        call->revision = shard0->catalogue.revision;
        call->total_bytes = part->total_bytes;
    } else {
        call->bytes = esk_arena_copy(call->rpc.arena, esk_buffer_slice(&part->bytes));
        call->checksum = part->checksum;
        call->is_last = part->is_whole;
    }
    if (err != ESK_OK || part->is_whole || state->is_part_closing || shard0->stopping) {
        eski_part_close(shard0);
    }
    esk_rpc_respond(&call->rpc, err);
}

static void create_part(struct esk_broker_shard *shard0, const struct eski_part_rpc *call) {
    uint64_t *group_ids = esk_alloc((call->replica_count + 1) * sizeof(*group_ids));
    for (size_t i = 0; i < call->replica_count; i++) {
        group_ids[i] = call->replicas[i].group_id;
    }
    const struct esk_backup_scope scope = {
        .node = shard0->broker->node, .group_ids = group_ids, .group_count = call->replica_count};
    shard0->owned->backup->part = esk_backup_create(shard0->broker->options.backups, &scope,
                                                    shard0->loop, on_part_read, shard0);
    shard0->owned->backup->part_token = call->token;
    free(group_ids);
}

static enum esk_err check_step(const struct esk_broker_shard *shard0, struct eski_part_rpc *call) {
    const struct eski_backup_shard *state = shard0->owned->backup;
    uint32_t node = shard0->broker->node;
    if (shard0->index != 0 || shard0->broker->options.backups == nullptr) {
        return ESK_ERR_INVALID;
    }
    if (shard0->stopping) {
        return esk_fail(&call->rpc.error, ESK_ERR_UNAVAILABLE, "%s is shutting down",
                        esk_broker_node_label(shard0, node).text);
    }
    if (call->step == ESKI_PART_CHECK) {
        return ESK_OK;
    }
    if (call->step == ESKI_PART_OPEN) {
        return state->part == nullptr
                   ? ESK_OK
                   : esk_fail(&call->rpc.error, ESK_ERR_CONFLICT,
                              "another backup is running; try again when it has ended");
    }
    if (state->part == nullptr || state->part_token != call->token ||
        (call->step == ESKI_PART_READ && state->part_request != nullptr)) {
        return esk_fail(&call->rpc.error, ESK_ERR_UNAVAILABLE,
                        "%s has restarted, or has aborted the backup",
                        esk_broker_node_label(shard0, node).text);
    }
    return ESK_OK;
}

static void serve_part(struct esk_rpc *rpc, struct esk_partition *) {
    struct eski_part_rpc *call = (struct eski_part_rpc *)rpc;
    struct esk_broker_shard *shard0 = rpc->server;
    enum esk_err err = check_step(shard0, call);
    if (err == ESK_OK && call->step == ESKI_PART_CHECK) {
        eski_part_check(call);
        return;
    }
    if (err == ESK_OK && call->step == ESKI_PART_CLOSE) {
        eski_part_close(shard0);
    } else if (err == ESK_OK) {
        keep_part(shard0);
    }
    if (err != ESK_OK || call->step == ESKI_PART_KEEP || call->step == ESKI_PART_CLOSE) {
        esk_rpc_respond(rpc, err);
        return;
    }
    if (call->step == ESKI_PART_OPEN) {
        create_part(shard0, call);
    }
    shard0->owned->backup->part_request = call;
    shard0->owned->backup->part->checksum = call->checksum;
    esk_backup_read(shard0->owned->backup->part);
}

/* Not idempotent: a repeated read would lose the bytes of the first. */
const struct esk_rpc_kind eski_backup_part_rpc = {
    .number = ESK_RPC_BACKUP_PART,
    .size = sizeof(struct eski_part_rpc),
    .ignores_catalogue = true,
    .request = serde_part_request,
    .answer = serde_part_answer,
    .serve = serve_part,
};
