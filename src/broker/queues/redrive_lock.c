/* SPDX-License-Identifier: Apache-2.0 */
/* Lets one redrive of a group run at a time. The lock is in the memory of the group's coordinator,
 * and its holder renews it before each produce. A renewal fails if the coordinator has changed, or
 * if another redrive has taken the lock after it expired. */
#include "broker/queues/queue_private.h"
#include "broker/queues/redrive_private.h"

#include <stdlib.h>

/* Longer than a produce waits for its leader and for the response. */
#define LOCK_MS (2 * ESK_RPC_TIMEOUT_MS + ESK_RPC_STORAGE_WAIT_MS + 5000)

struct lock {
    uint64_t holder, until_ns;
    int32_t leader_epoch;
};

static enum esk_err change_lock(struct eski_lock_call *call, int32_t leader_epoch) {
    struct esk_map *locks = &call->rpc.server->owned->coordinator->redrive_locks;
    struct lock *lock = esk_map_get(locks, call->group);
    uint64_t now_ns = esk_loop_now_ns(call->rpc.server->loop);
    bool is_valid = lock != nullptr && lock->leader_epoch == leader_epoch;
    bool is_own = lock != nullptr && lock->holder == call->holder;
    if (call->action == ESKI_LOCK_RELEASE) {
        free(is_own ? esk_map_remove(locks, call->group) : nullptr);
        return ESK_OK;
    }
    if (call->action == ESKI_LOCK_RENEW && !(is_valid && is_own)) {
        return esk_fail(&call->rpc.error, ESK_ERR_CONFLICT,
                        "the redrive has lost its lock on the group; run it again");
    }
    if (is_valid && !is_own && now_ns < lock->until_ns) {
        return esk_fail(&call->rpc.error, ESK_ERR_CONFLICT,
                        "another redrive of the group is running; try again when it has ended");
    }
    if (lock == nullptr) {
        lock = esk_alloc(sizeof *lock);
        esk_map_put(locks, call->group, lock);
    }
    *lock = (struct lock){call->holder, now_ns + (uint64_t)LOCK_MS * ESK_NS_PER_MS, leader_epoch};
    return ESK_OK;
}

static void serve_lock(struct esk_rpc *rpc, struct esk_partition *partition) {
    int32_t leader_epoch = partition != nullptr ? esk_partition_leader_epoch(partition) : -1;
    esk_rpc_respond(
        rpc, rpc->server->stopping
                 ? eski_explain(ESK_ERR_UNAVAILABLE, &rpc->error)
                 : change_lock(ESK_CONTAINER(rpc, struct eski_lock_call, rpc), leader_epoch));
}

static void serde_lock(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct eski_lock_call *call = ESK_CONTAINER(rpc, struct eski_lock_call, rpc);
    esk_serde_bytes(serde, &call->group);
    ESK_SERDE(serde, call->holder);
    ESK_SERDE(serde, call->action);
    esk_serde_require(serde, call->group.size > 0 && call->action <= ESKI_LOCK_RELEASE);
}

const struct esk_rpc_kind esk_redrive_lock_rpc = {
    .number = ESK_RPC_REDRIVE_LOCK,
    .size = sizeof(struct eski_lock_call),
    .is_idempotent = true,
    .request = serde_lock,
    .serve = serve_lock,
};

void eski_redrive_lock(struct esk_broker_shard *shard, struct eski_lock_call *call,
                       enum eski_lock_action action,
                       void (*done)(struct esk_rpc *rpc, enum esk_err err)) {
    call->action = action;
    call->rpc = (struct esk_rpc){
        .kind = &esk_redrive_lock_rpc,
        .group_id = eski_coordinator_raft_group(shard, call->group),
        .done = done,
    };
    esk_rpc_send(shard, &call->rpc);
}

void eski_redrive_locks_stop(struct esk_broker_shard *shard) {
    struct esk_map *locks = &shard->owned->coordinator->redrive_locks;
    void *lock;
    for (size_t position = 0; esk_map_next(locks, &position, nullptr, &lock);) {
        free(lock);
    }
    esk_map_fini(locks);
}
