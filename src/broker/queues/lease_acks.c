/* SPDX-License-Identifier: Apache-2.0 */
/* One call carries all acknowledgements to the coordinator, so that they share a log entry. If the
 * coordinator may be too old for that, or they are too much work for one call batch, each is a call
 * of its own. */
#include "broker/queues/lease_acks.h"

#include "broker/queues/queue_private.h"

bool esk_lease_acks_fit_one_call(const struct esk_broker_shard *shard,
                                 const struct esk_lease_acks *acks) {
    size_t item_count = 0;
    for (size_t i = 0; i < acks->count; i++) {
        item_count += acks->calls[i]->item_count;
    }
    return item_count <= ESK_QUEUE_PENDING_MAX &&
           esk_broker_has_level(shard->broker, ESK_LEVEL_LEASE_ACKS);
}

void esk_lease_acks_fail(struct esk_lease_acks *acks, enum esk_err err,
                         const struct esk_error *error) {
    for (size_t i = 0; i < acks->count; i++) {
        acks->calls[i]->rpc.error = *error;
        acks->calls[i]->rpc.error.code = err;
    }
}

static void on_carried(struct esk_rpc *rpc, enum esk_err err) {
    struct esk_lease_acks *acks = ESK_CONTAINER(rpc, struct esk_lease_acks, carrier.rpc);
    if (err != ESK_OK) {
        esk_lease_acks_fail(acks, err, &rpc->error);
    }
    acks->done(acks);
}

/* --- A call for each acknowledgement --- */

static bool prepare_ack(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc) {
    const struct esk_lease_acks *acks = ESK_CONTAINER(round, struct esk_lease_acks, round);
    const struct esk_rpc header = *rpc;
    struct esk_queue_call *call = ESK_CONTAINER(rpc, struct esk_queue_call, rpc);
    *call = *acks->calls[index];
    call->rpc = header;
    call->rpc.group_id = eski_coordinator_raft_group(round->home, call->request.group);
    return true;
}

static void collect_ack(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc,
                        enum esk_err err) {
    struct esk_queue_call *call = ESK_CONTAINER(round, struct esk_lease_acks, round)->calls[index];
    *call = *ESK_CONTAINER(rpc, struct esk_queue_call, rpc);
    call->rpc.error.code = err;
}

static void on_round_done(struct esk_rpc_round *round) {
    struct esk_lease_acks *acks = ESK_CONTAINER(round, struct esk_lease_acks, round);
    acks->done(acks);
}

/* Calls may overtake each other, which matters only within a lease. */
static bool repeats_lease(const struct esk_lease_acks *acks) {
    struct esk_u64_map holders;
    esk_u64_map_init(&holders);
    for (size_t i = 0; i < acks->count; i++) {
        esk_u64_map_put(&holders, acks->calls[i]->holder, acks->calls[i]);
    }
    const bool repeats = holders.count < acks->count;
    esk_u64_map_fini(&holders);
    return repeats;
}

void esk_broker_acknowledge_leases(struct esk_broker_shard *shard, struct esk_lease_acks *acks) {
    ESK_ASSERT(acks->count > 0);
    if (esk_lease_acks_fit_one_call(shard, acks)) {
        acks->carrier = (struct esk_queue_call){.rpc.done = on_carried,
                                                .request = acks->calls[0]->request,
                                                .action = ESK_QUEUE_ACK_ALL, /* Of nothing. */
                                                .holder = acks->calls[0]->holder,
                                                .lease_acks = acks->calls,
                                                .lease_ack_count = acks->count};
        esk_broker_queue_call(shard, &acks->carrier);
        return;
    }
    acks->round = (struct esk_rpc_round){.kind = &esk_queue_rpc,
                                         .count = acks->count,
                                         .width = repeats_lease(acks) ? 1 : 0,
                                         .prepare = prepare_ack,
                                         .collect = collect_ack,
                                         .done = on_round_done};
    esk_rpc_round_start(shard, &acks->round);
}
