/* SPDX-License-Identifier: Apache-2.0 */
/* The serving side of an RPC. Inbound RPCs have their own memory budget, which refuses instead of
 * waiting. Two nodes that are full of each other's requests therefore cannot deadlock. */
#include "broker/core/coordinator_term.h"
#include "broker/metadata/replica_set.h"
#include "broker/rpc/rpc_private.h"
#include "observe/limits.h"
#include "partition/replicas.h"
#include "partition/salvage.h"

#include <stdlib.h>

/* A shard's budget for inbound RPCs is its share of request memory, but at least this. */
#define INBOUND_BYTES_MIN (16u << 20)

/* --- Dispatching an RPC to the shard that serves it --- */

static void finish_dispatch(struct eski_rpc_dispatch *dispatch) {
    if (--dispatch->mails_out == 0) {
        dispatch->ended(dispatch);
    }
}

static void post_dispatch(struct eski_rpc_dispatch *dispatch, struct esk_broker_shard *from,
                          struct esk_broker_shard *to, void (*run)(struct esk_mail *mail)) {
    if (dispatch->rpc->is_bundled) {
        eski_post_bundled(from, to, &dispatch->mail, run);
    } else {
        eski_post(to, &dispatch->mail, run);
    }
}

static void on_dispatch_returned(struct esk_mail *mail) {
    finish_dispatch(ESK_CONTAINER(mail, struct eski_rpc_dispatch, mail));
}

void esk_rpc_respond(struct esk_rpc *rpc, enum esk_err err) {
    struct eski_rpc_dispatch *dispatch = rpc->dispatch;
    ESK_ASSERT(dispatch->is_serving);
    dispatch->is_serving = false;
    dispatch->err = err;
    post_dispatch(dispatch, rpc->server, dispatch->entry, on_dispatch_returned);
}

void esk_rpc_respond_at_home(struct esk_rpc *rpc, enum esk_err err) {
    ESK_ASSERT(esk_executor_is_current(&rpc->dispatch->entry->loop->executor));
    rpc->dispatch->err = err;
    finish_dispatch(rpc->dispatch);
}

static bool may_serve(const struct eski_rpc_dispatch *dispatch,
                      const struct esk_partition *partition) {
    const struct esk_broker_shard *server = dispatch->rpc->server;
    uint64_t offset_partition = dispatch->rpc->group_id - ESK_FIRST_OFFSET_GROUP;
    if (server->revision < dispatch->revision) {
        return false;
    }
    /* Only the tier's RPC can give such a partition its gap. */
    if (partition != nullptr && esk_partition_awaits_gap(partition) &&
        dispatch->rpc->kind->number != ESK_RPC_TIER) {
        return false;
    }
    if (dispatch->target == ESKI_RPC_TO_BLOCKED_LEADER) {
        return partition != nullptr && dispatch->rpc->kind->allows_follower &&
               esk_partition_is_blocked_leader(partition);
    }
    if (dispatch->target != ESKI_RPC_TO_LEADER || server->owned == nullptr) {
        return dispatch->target == ESKI_RPC_TO_NODE ||
               (partition != nullptr && !esk_partition_is_lost(partition));
    }
    /* A leader that has lost its majority may serve too, and so may the only replica before its
     * term has begun. */
    if (dispatch->rpc->kind->allows_follower) {
        return partition != nullptr && (esk_broker_is_standalone(server) ||
                                        esk_partition_leader(partition) == esk_broker_node(server));
    }
    return offset_partition < server->broker->options.offset_partitions
               ? esk_coordinator_term_is_active(server, (uint32_t)offset_partition)
               : partition != nullptr && esk_partition_leads(partition);
}

static void dispatch_run(struct esk_mail *mail) {
    struct eski_rpc_dispatch *dispatch = ESK_CONTAINER(mail, struct eski_rpc_dispatch, mail);
    struct esk_rpc *rpc = dispatch->rpc;
    struct esk_partition *partition =
        dispatch->target == ESKI_RPC_TO_NODE || rpc->server->owned == nullptr
            ? nullptr
            : esk_log_shard_find(rpc->server->owned->log, rpc->group_id);
    dispatch->is_serving = true;
    dispatch->was_served = may_serve(dispatch, partition);
    if (dispatch->was_served) {
        rpc->kind->serve(rpc, partition);
    } else {
        bool is_gone = partition == nullptr && esk_broker_is_standalone(rpc->server);
        esk_rpc_respond(rpc, is_gone ? ESK_ERR_NOT_FOUND : ESK_ERR_NOT_LEADER);
    }
}

void eski_rpc_dispatch_begin(struct eski_rpc_dispatch *dispatch) {
    struct esk_broker *broker = dispatch->entry->broker;
    struct esk_rpc *rpc = dispatch->rpc;
    dispatch->mails_out = 1;
    rpc->dispatch = dispatch;
    rpc->server = rpc->kind->names_shard ? &broker->shards[rpc->group_id % broker->shard_count]
                                         : eski_owner(broker, rpc->group_id);
    post_dispatch(dispatch, dispatch->entry, rpc->server, dispatch_run);
}

static void finish_local(struct eski_rpc_dispatch *dispatch) {
    eski_operation_end(dispatch->entry);
    dispatch->rpc->done(dispatch->rpc, dispatch->err);
}

void eski_rpc_send_local(struct esk_broker_shard *home, struct esk_rpc *rpc,
                         struct eski_rpc_dispatch *dispatch) {
    *dispatch = (struct eski_rpc_dispatch){
        .rpc = rpc, .entry = home, .target = ESKI_RPC_TO_NODE, .ended = finish_local};
    eski_operation_begin(home);
    eski_rpc_dispatch_begin(dispatch);
}

static void expedite_back(struct esk_mail *mail) {
    finish_dispatch(ESK_CONTAINER(mail, struct eski_rpc_dispatch, expedite_mail));
}

static void expedite_run(struct esk_mail *mail) {
    struct eski_rpc_dispatch *dispatch =
        ESK_CONTAINER(mail, struct eski_rpc_dispatch, expedite_mail);
    if (dispatch->is_serving) {
        dispatch->rpc->kind->expedite(dispatch->rpc);
    }
    eski_post(dispatch->entry, mail, expedite_back);
}

void eski_rpc_dispatch_expedite(struct eski_rpc_dispatch *dispatch) {
    if (!dispatch->is_expedited && dispatch->rpc->kind->expedite != nullptr) {
        dispatch->is_expedited = true;
        dispatch->mails_out++;
        eski_post(dispatch->rpc->server, &dispatch->expedite_mail, expedite_run);
    }
}

/* --- Receiving and answering RPCs from other nodes --- */

struct inbound_key {
    uint64_t channel, id;
};

struct inbound {
    struct eski_rpc_dispatch dispatch;
    struct inbound_key key;
    uint64_t bytes;
    struct esk_arena arena;
    max_align_t rpc[];
};

static struct esk_slice key_bytes(const struct inbound_key *key) {
    return esk_slice(key, sizeof(*key));
}

/* Sends a response. `served` is nullptr if the response has none of the kind's fields. */
static void reply(struct esk_broker_shard *shard, struct inbound_key key, enum esk_err err,
                  const char *text, struct esk_rpc *served) {
    struct esk_serde serde = eski_rpc_message(shard->rpcs, ESKI_RPC_RESPONSE, key.id);
    esk_serde_err(&serde, &err);
    esk_serde_text(&serde, &text);
    esk_serde_number(&serde, served != nullptr);
    if (served != nullptr && served->kind->answer != nullptr) {
        served->kind->answer(&serde, served);
    }
    const struct esk_message_body body = {.head = esk_buffer_slice(serde.out)};
    (void)esk_transport_reply(shard->transport, key.channel, ESK_DELIVERY_RPC, &body);
}

static void finish_inbound(struct eski_rpc_dispatch *dispatch) {
    struct inbound *inbound = ESK_CONTAINER(dispatch, struct inbound, dispatch);
    struct esk_broker_shard *shard = dispatch->entry;
    struct esk_rpc *rpc = dispatch->rpc;
    reply(shard, inbound->key, dispatch->err,
          rpc->error.code == dispatch->err ? rpc->error.text : "",
          dispatch->was_served && dispatch->err != ESK_ERR_NOT_LEADER ? rpc : nullptr);
    if (rpc->kind->expedite != nullptr) {
        esk_map_remove(&shard->rpcs->inbound_rpcs, key_bytes(&inbound->key));
    }
    if (rpc->kind->clean != nullptr) {
        rpc->kind->clean(rpc);
    }
    shard->rpcs->inbound_bytes -= inbound->bytes;
    esk_arena_fini(&inbound->arena);
    free(inbound);
    eski_operation_end(shard);
}

static void admit_inbound(struct esk_broker_shard *shard, const struct esk_delivery *delivery,
                          struct inbound_key key, const struct esk_rpc_kind *kind,
                          struct esk_serde *request) {
    struct inbound *inbound = esk_alloc_zeroed(1, sizeof(*inbound) + kind->size);
    struct esk_rpc *rpc = (void *)inbound->rpc;
    inbound->key = key;
    inbound->bytes = sizeof(*inbound) + kind->size + esk_reader_left(&request->in);
    inbound->dispatch =
        (struct eski_rpc_dispatch){.rpc = rpc, .entry = shard, .ended = finish_inbound};
    shard->rpcs->inbound_bytes += inbound->bytes;
    eski_operation_begin(shard);
    rpc->kind = kind;
    rpc->caller_node = delivery->node;
    rpc->caller_start = delivery->start;
    rpc->arena = request->arena = &inbound->arena;
    ESK_SERDE(request, rpc->group_id);
    ESK_SERDE(request, inbound->dispatch.target);
    ESK_SERDE(request, inbound->dispatch.revision);
    if (kind->request != nullptr) {
        kind->request(request, rpc);
    }
    if (!esk_serde_require(request, inbound->dispatch.target <= ESKI_RPC_TO_BLOCKED_LEADER)) {
        inbound->dispatch.err = esk_fail(
            &rpc->error, ESK_ERR_CORRUPT,
            "another node sent a malformed RPC of kind %u; check that both run the same release",
            kind->number);
        finish_inbound(&inbound->dispatch);
        return;
    }
    if (kind->expedite != nullptr) {
        esk_map_put(&shard->rpcs->inbound_rpcs, key_bytes(&key), inbound);
    }
    eski_rpc_dispatch_begin(&inbound->dispatch);
}

void eski_rpc_inbound_receive(struct esk_broker_shard *shard, const struct esk_delivery *delivery,
                              uint64_t id, struct esk_serde *request) {
    const struct eski_rpc_state *rpcs = shard->rpcs;
    const struct inbound_key key = {delivery->channel, id};
    uint64_t number = esk_serde_number(request, 0);
    if (number >= ESK_RPC_NUMBER_LIMIT || rpcs->kinds[number] == nullptr) {
        reply(shard, key, ESK_ERR_VERSION,
              "the other broker does not know this request; it may run an older release", nullptr);
    } else if (shard->stopping) {
        reply(shard, key, ESK_ERR_NOT_LEADER, "", nullptr);
    } else if (rpcs->inbound_bytes > shard->broker->budgets.request_bytes &&
               rpcs->inbound_bytes > INBOUND_BYTES_MIN) {
        esk_limit_refuse(ESK_LIMIT_REQUEST_MEMORY);
        reply(shard, key, ESK_ERR_UNAVAILABLE,
              "the leader is short of memory for requests; try again, or raise --memory", nullptr);
    } else {
        admit_inbound(shard, delivery, key, rpcs->kinds[number], request);
    }
}

void eski_rpc_inbound_expedite(struct esk_broker_shard *shard, uint64_t channel, uint64_t id) {
    const struct inbound_key key = {channel, id};
    struct inbound *inbound = esk_map_get(&shard->rpcs->inbound_rpcs, key_bytes(&key));
    if (inbound != nullptr) {
        eski_rpc_dispatch_expedite(&inbound->dispatch);
    }
}

void eski_rpc_inbound_expedite_all(struct esk_broker_shard *shard) {
    size_t position = 0;
    void *inbound;
    while (esk_map_next(&shard->rpcs->inbound_rpcs, &position, nullptr, &inbound)) {
        eski_rpc_dispatch_expedite(&((struct inbound *)inbound)->dispatch);
    }
}
