/* SPDX-License-Identifier: Apache-2.0 */
/* The majority check: an RPC that runs a read barrier on the leader; see majority_check.h. */
#include "broker/cluster/health/majority_check.h"

#include "broker/cluster/placement/leader_reconciler_private.h"
#include "partition/salvage.h"

#include <stdlib.h>

struct check {
    struct esk_rpc rpc;
    /* Used on the leader; the fields below are used by the caller. */
    struct esk_read_barrier read_barrier;
    struct eski_majority_checks *checks;
    uint32_t serial; /* The serial of the checked placement. */
    bool has_succeeded;
};

/* --- On the Raft group's leader: serving a majority check --- */

static void answer_check(struct esk_read_barrier *read_barrier, enum esk_err err) {
    struct esk_rpc *rpc = &ESK_CONTAINER(read_barrier, struct check, read_barrier)->rpc;
    struct esk_partition *partition = esk_log_shard_find(rpc->server->owned->log, rpc->group_id);
    if (err == ESK_ERR_NO_QUORUM && partition != nullptr && !rpc->server->stopping) {
        esk_partition_step_down(partition);
    }
    esk_rpc_respond(rpc, err == ESK_OK ? ESK_OK : ESK_ERR_NOT_LEADER);
}

static void serve_check(struct esk_rpc *rpc, struct esk_partition *partition) {
    struct check *check = ESK_CONTAINER(rpc, struct check, rpc);
    check->read_barrier.done = answer_check;
    esk_partition_read_barrier(partition, &check->read_barrier);
}

const struct esk_rpc_kind eski_majority_check_rpc = {
    .number = ESK_RPC_MAJORITY_CHECK,
    .size = sizeof(struct check),
    .is_idempotent = true,
    .allows_follower = true, /* Lets the RPC reach a leader that already refuses writes. */
    .serve = serve_check,
};

/* --- On the requesting node: starting checks and keeping their results --- */

static void check_ended(struct esk_rpc *rpc, enum esk_err err) {
    struct check *check = ESK_CONTAINER(rpc, struct check, rpc);
    struct eski_majority_checks *checks = check->checks;
    if (esk_u64_map_get(&checks->by_group, rpc->group_id) != check) {
        free(check);
    } else if (err != ESK_OK) {
        free(esk_u64_map_remove(&checks->by_group, rpc->group_id));
    } else {
        check->has_succeeded = true;
        eski_leader_reconciler_mark(checks->shard, rpc->group_id);
    }
}

bool eski_majority_check_poll(struct eski_majority_checks *checks,
                              const struct esk_placement *placement) {
    struct check *check = esk_u64_map_get(&checks->by_group, placement->group_id);
    if (check != nullptr && check->serial == placement->serial) {
        return check->has_succeeded;
    }
    eski_majority_check_forget(checks, placement->group_id);
    check = esk_alloc(sizeof(*check));
    *check = (struct check){.rpc = {.kind = &eski_majority_check_rpc,
                                    .group_id = placement->group_id,
                                    .done = check_ended},
                            .checks = checks,
                            .serial = placement->serial};
    esk_u64_map_put(&checks->by_group, placement->group_id, check);
    esk_rpc_send(checks->shard, &check->rpc);
    return false;
}

void eski_majority_check_forget(struct eski_majority_checks *checks, uint64_t group_id) {
    struct check *check = esk_u64_map_remove(&checks->by_group, group_id);
    /* check_ended frees a check that is still in flight. */
    if (check != nullptr && check->has_succeeded) {
        free(check);
    }
}

void eski_majority_checks_fini(struct eski_majority_checks *checks) {
    size_t position = 0;
    for (void *check; esk_u64_map_next(&checks->by_group, &position, nullptr, &check);) {
        free(check);
    }
    esk_u64_map_fini(&checks->by_group);
}
