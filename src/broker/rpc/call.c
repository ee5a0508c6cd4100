/* SPDX-License-Identifier: Apache-2.0 */
/* The calling side of an RPC. A call goes to the presumed leader. After a refusal it pauses until
 * new leaders are announced or a short backoff has passed.
 *
 * Ordered calls for one Raft group share a queue. They are pipelined as long as they go to the node
 * that served the previous call. After a refusal, all calls in flight must return, and then the
 * oldest is retried alone. A call that a later call has overtaken nevertheless is not retried. */
#include "base/time_units.h"
#include "broker/metadata/replica_set.h"
#include "broker/rpc/rpc_private.h"

#include <stdlib.h>

/* The pause before a retry starts at 1 ms, and doubles at most this many times. */
#define PAUSE_DOUBLINGS_MAX 7
/* A retry that is due this long after the call's deadline is dropped. The node was paused, and the
 * client may have repeated its request elsewhere. */
#define OVERDUE_NS ESK_NS_PER_S
/* Idle ordered queues are freed only when there are more queues than this plus twice the number
 * that the last sweep kept. */
#define IDLE_QUEUES 1024
#define SCRATCH_BYTES_KEPT (2u << 20)

struct ordered_queue {
    struct esk_link waiting; /* The calls that are not in flight, oldest first. */
    size_t out;
    uint32_t trusted_node; /* The node to which calls may be pipelined; 0 if none. */
    /* The highest rank (position in call order) of a call that was, or may have been, served. */
    uint64_t newest_taken;
};

enum call_state { CALL_READY, CALL_PAUSED, CALL_LOCAL, CALL_REMOTE, CALL_ENDING, CALL_STATES };

/* The legal changes of state, as [from][to]. A call begins in CALL_READY, has at most one attempt
 * in flight, and ends once. */
static const bool state_may_follow[CALL_STATES][CALL_STATES] = {
    [CALL_READY] = {[CALL_READY] = true,
                    [CALL_PAUSED] = true,
                    [CALL_LOCAL] = true,
                    [CALL_REMOTE] = true,
                    [CALL_ENDING] = true},
    [CALL_PAUSED] = {[CALL_READY] = true, [CALL_ENDING] = true},
    [CALL_LOCAL] = {[CALL_PAUSED] = true, [CALL_ENDING] = true},
    [CALL_REMOTE] = {[CALL_PAUSED] = true, [CALL_ENDING] = true},
};

struct eski_rpc_call {
    struct esk_rpc *rpc;
    struct esk_broker_shard *home;
    enum call_state state;
    struct ordered_queue *ordered_queue; /* nullptr if the call is not ordered. */
    struct esk_link link;
    uint64_t rank;
    uint64_t revision;
    uint64_t deadline_ns;
    unsigned tries, replicas_tried;
    uint32_t node; /* The target of the current attempt. */
    uint64_t id;   /* The id of the current attempt. */
    bool is_expedited;
    bool is_extended; /* The current attempt has got more time for a large response. */
    struct esk_timer timer;
    struct esk_leader_watch watch;
    struct eski_rpc_dispatch dispatch;
};

static void set_state(struct eski_rpc_call *call, enum call_state state) {
    ESK_ASSERT(state_may_follow[call->state][state]);
    call->state = state;
}

static struct eski_rpc_call *call_at(struct esk_link *link) {
    return ESK_CONTAINER(link, struct eski_rpc_call, link);
}

struct esk_serde eski_rpc_message(struct eski_rpc_state *rpcs, enum eski_rpc_message type,
                                  uint64_t id) {
    struct esk_serde serde = {.out = &rpcs->scratch};
    if (rpcs->scratch.capacity > SCRATCH_BYTES_KEPT) {
        esk_buffer_fini(&rpcs->scratch);
        esk_buffer_init(&rpcs->scratch);
    }
    rpcs->scratch.size = 0;
    esk_serde_number(&serde, type);
    esk_serde_number(&serde, id);
    return serde;
}

/* --- Completing a call, or pausing it before a retry --- */

static void notify_caller(struct esk_mail *mail) {
    struct eski_rpc_call *call = ESK_CONTAINER(mail, struct eski_rpc_call, dispatch.mail);
    struct esk_rpc *rpc = call->rpc;
    enum esk_err err = call->dispatch.err;
    eski_operation_end(call->home);
    free(call);
    rpc->call = nullptr;
    rpc->done(rpc, err);
}

static void stop_waiting(struct eski_rpc_call *call) {
    esk_timer_stop(call->home->loop, &call->timer);
    esk_list_remove(&call->watch.link);
    esk_list_remove(&call->link);
}

static void end_call(struct eski_rpc_call *call, enum esk_err err) {
    struct esk_error *error = &call->rpc->error;
    stop_waiting(call);
    if (err == ESK_ERR_NOT_LEADER || err == ESK_ERR_NO_QUORUM) {
        err = call->rpc->node == 0 || call->rpc->node == call->home->broker->node
                  ? eski_no_leader(error)
                  : esk_fail(error, ESK_ERR_UNAVAILABLE,
                             "%s does not answer; esk cluster nodes shows its state",
                             esk_broker_node_label(call->home, call->rpc->node).text);
    } else if (err != ESK_OK && error->code != err) {
        err = eski_explain(err, error);
    }
    set_state(call, CALL_ENDING);
    call->dispatch.err = err;
    eski_post(call->home, &call->dispatch.mail, notify_caller);
}

static void enqueue_in_order(struct eski_rpc_call *call) {
    struct esk_link *waiting = &call->ordered_queue->waiting;
    struct esk_link *before = waiting->previous;
    while (before != waiting && call_at(before)->rank > call->rank) {
        before = before->previous;
    }
    esk_list_prepend(before, &call->link);
}

static bool is_hopeless(const struct eski_rpc_call *call) {
    return call->rpc->kind->fails_when_isolated && esk_broker_is_isolated(call->home) &&
           !esk_broker_has_majority(call->home, call->rpc->group_id);
}

/* Schedules a retry of a call that no node accepted, or fails the call if it cannot be retried. */
static void back_off_or_end(struct eski_rpc_call *call) {
    struct esk_broker_shard *home = call->home;
    uint64_t now_ns = esk_loop_now_ns(home->loop);
    if (call->ordered_queue != nullptr) {
        call->ordered_queue->trusted_node = 0;
    }
    if (!esk_broker_has_raft_group(home, call->rpc->group_id)) {
        end_call(call, ESK_ERR_NOT_FOUND);
    } else if (now_ns >= call->deadline_ns || call->is_expedited || home->stopping ||
               is_hopeless(call)) {
        end_call(call, ESK_ERR_NOT_LEADER);
    } else {
        set_state(call, CALL_PAUSED);
        esk_timer_start(home->loop, &call->timer, now_ns + (ESK_NS_PER_MS << call->tries));
        call->tries += call->tries < PAUSE_DOUBLINGS_MAX;
        esk_broker_watch_leaders(home, &call->watch);
        if (call->ordered_queue != nullptr) {
            enqueue_in_order(call);
        }
    }
}

/* --- One attempt of a call: choosing the node, sending and timing out --- */

static void advance_queue(struct ordered_queue *ordered_queue);

static void on_attempt_ended(struct eski_rpc_call *call, enum esk_err err) {
    struct ordered_queue *ordered_queue = call->ordered_queue;
    bool is_unknown = err == ESK_ERR_OUTCOME_UNKNOWN;
    bool is_refused = err == ESK_ERR_NOT_LEADER || (is_unknown && call->rpc->kind->is_idempotent);
    if (call->state == CALL_REMOTE) {
        esk_u64_map_remove(&call->home->rpcs->remote_calls, call->id);
        esk_list_remove(&call->watch.link);
    }
    if (ordered_queue != nullptr) {
        ESK_ASSERT(ordered_queue->out > 0);
        ordered_queue->out--;
        if (!is_refused && (err == ESK_OK || is_unknown) &&
            call->rank > ordered_queue->newest_taken) {
            ordered_queue->newest_taken = call->rank;
        }
        if (ordered_queue->out == 0) {
            ordered_queue->trusted_node = is_unknown ? 0 : call->node;
        }
    }
    if (is_refused) {
        back_off_or_end(call);
    } else {
        end_call(call, err);
    }
    advance_queue(ordered_queue);
}

static void on_dispatch_ended(struct eski_rpc_dispatch *dispatch) {
    struct eski_rpc_call *call = ESK_CONTAINER(dispatch, struct eski_rpc_call, dispatch);
    if (dispatch->err == ESK_OK && call->ordered_queue == nullptr) {
        notify_caller(&dispatch->mail); /* Another mail would cost a loop iteration. */
    } else {
        on_attempt_ended(call, dispatch->err);
    }
}

static bool send_message(const struct eski_rpc_call *call, const struct esk_serde *serde) {
    const struct esk_message_body body = {.head = esk_buffer_slice(serde->out)};
    return esk_transport_send(call->home->transport, call->node, ESK_DELIVERY_RPC, ESK_ANY_SHARD,
                              &body);
}

static bool send_request(struct eski_rpc_call *call, enum eski_rpc_target target) {
    struct eski_rpc_state *rpcs = call->home->rpcs;
    struct esk_rpc *rpc = call->rpc;
    call->id = ++rpcs->last_id;
    struct esk_serde serde = eski_rpc_message(rpcs, ESKI_RPC_REQUEST, call->id);
    esk_serde_number(&serde, rpc->kind->number);
    esk_serde_number(&serde, rpc->group_id);
    esk_serde_number(&serde, target);
    esk_serde_number(&serde, call->revision);
    if (rpc->kind->request != nullptr) {
        rpc->kind->request(&serde, rpc);
    }
    return send_message(call, &serde);
}

static bool is_dead(const struct esk_broker_shard *home, uint32_t node) {
    return esk_broker_status(home, node).liveness == ESK_NODE_DEAD;
}

/* Sets call->node, to 0 if no node is available now, and returns the kind of target. */
static enum eski_rpc_target choose_node(struct eski_rpc_call *call) {
    const struct esk_rpc *rpc = call->rpc;
    if (rpc->node != 0) {
        call->node = is_dead(call->home, rpc->node) ? 0 : rpc->node;
        return ESKI_RPC_TO_NODE;
    }
    call->node = esk_broker_leader(call->home, rpc->group_id);
    if (call->node != 0 || !rpc->kind->allows_follower) {
        return ESKI_RPC_TO_LEADER;
    }
    const struct esk_node_set replicas = esk_broker_replica_set(call->home, rpc->group_id).replicas;
    uint32_t living[ESK_NODES_MAX];
    uint32_t count = 0;
    for (uint32_t i = 0; i < replicas.count; i++) {
        if (!is_dead(call->home, replicas.nodes[i])) {
            living[count++] = replicas.nodes[i];
        }
    }
    const bool expects_election = count > replicas.count / 2;
    if (expects_election && !rpc->allows_blocked_leader) {
        return ESKI_RPC_TO_LEADER;
    }
    call->node = count == 0 ? 0 : living[call->replicas_tried++ % count];
    return expects_election ? ESKI_RPC_TO_BLOCKED_LEADER : ESKI_RPC_TO_REPLICA;
}

static void send_attempt(struct eski_rpc_call *call) {
    struct esk_broker_shard *home = call->home;
    enum eski_rpc_target target = choose_node(call);
    stop_waiting(call);
    call->rpc->error.code = ESK_OK;
    if (call->node == esk_broker_node(home)) {
        set_state(call, CALL_LOCAL);
        call->dispatch = (struct eski_rpc_dispatch){
            .rpc = call->rpc, .entry = home, .target = target, .ended = on_dispatch_ended};
        eski_rpc_dispatch_begin(&call->dispatch);
    } else if (call->node != 0 && send_request(call, target)) {
        uint64_t timeout_ms = (uint64_t)call->rpc->wait_ms + ESK_RPC_TIMEOUT_MS;
        /* A large request travels to the leader, and from there to the followers. */
        uint64_t transfer_ns = 2 * esk_transfer_ns(home->rpcs->scratch.size);
        call->is_extended = false;
        set_state(call, CALL_REMOTE);
        esk_u64_map_put(&home->rpcs->remote_calls, call->id, call);
        if (target == ESKI_RPC_TO_LEADER && call->rpc->kind->is_idempotent) {
            esk_broker_watch_leaders(home, &call->watch);
        }
        esk_timer_start(home->loop, &call->timer,
                        esk_loop_now_ns(home->loop) + timeout_ms * ESK_NS_PER_MS + transfer_ns);
    } else {
        /* Every possible target is dead, so the call fails at once. */
        call->is_expedited |= call->node == 0 && target != ESKI_RPC_TO_LEADER;
        back_off_or_end(call);
        return;
    }
    if (call->ordered_queue != nullptr) {
        call->ordered_queue->out++;
        if (call->ordered_queue->trusted_node != call->node) {
            call->ordered_queue->trusted_node = 0;
        }
    }
}

/* Sends the waiting calls that may go now. ordered_queue may be nullptr. */
static void advance_queue(struct ordered_queue *ordered_queue) {
    while (ordered_queue != nullptr && !esk_list_empty(&ordered_queue->waiting)) {
        struct eski_rpc_call *call = call_at(ordered_queue->waiting.next);
        bool may_follow =
            ordered_queue->trusted_node != 0 &&
            ordered_queue->trusted_node == esk_broker_leader(call->home, call->rpc->group_id);
        if (call->rank < ordered_queue->newest_taken) {
            end_call(call, ESK_ERR_NOT_LEADER);
        } else if (call->state == CALL_READY && (ordered_queue->out == 0 || may_follow)) {
            send_attempt(call);
        } else {
            return;
        }
    }
}

static void resume_call(struct eski_rpc_call *call) {
    if (call->state == CALL_PAUSED &&
        esk_loop_now_ns(call->home->loop) > call->deadline_ns + OVERDUE_NS) {
        esk_rpc_expedite(call->rpc);
        return;
    }
    set_state(call, CALL_READY);
    esk_list_remove(&call->watch.link);
    if (call->ordered_queue == nullptr) {
        send_attempt(call);
        return;
    }
    advance_queue(call->ordered_queue);
    if (call->state == CALL_READY) {
        esk_timer_start(call->home->loop, &call->timer, call->deadline_ns);
    }
}

/* Returns whether the call's node has lost the leadership because its disk hangs. A read from that
 * disk may never end. */
static bool is_stranded(const struct eski_rpc_call *call) {
    uint32_t leader = esk_broker_leader(call->home, call->rpc->group_id);
    return leader != 0 && leader != call->node &&
           esk_transport_status(call->home->transport, call->node).liveness == ESK_NODE_STALLED;
}

static void leaders_changed(struct esk_leader_watch *watch) {
    struct eski_rpc_call *call = ESK_CONTAINER(watch, struct eski_rpc_call, watch);
    if (call->state != CALL_REMOTE) {
        resume_call(call);
    } else if (is_stranded(call)) {
        on_attempt_ended(call, ESK_ERR_OUTCOME_UNKNOWN);
    } else {
        esk_broker_watch_leaders(call->home, watch);
    }
}

/* Waits once more if a large response is arriving, which is this call's or is ahead of it. */
static void extend_or_end(struct eski_rpc_call *call) {
    struct esk_broker_shard *home = call->home;
    uint64_t transfer_ns =
        esk_transfer_ns(esk_transport_arriving_bytes(home->transport, call->node));
    if (transfer_ns == 0 || call->is_extended || home->stopping) {
        on_attempt_ended(call, ESK_ERR_OUTCOME_UNKNOWN);
        return;
    }
    call->is_extended = true;
    esk_timer_start(home->loop, &call->timer, esk_loop_now_ns(home->loop) + transfer_ns);
}

static void on_timeout(struct esk_timer *timer) {
    struct eski_rpc_call *call = ESK_CONTAINER(timer, struct eski_rpc_call, timer);
    if (call->state == CALL_PAUSED) {
        resume_call(call);
    } else if (call->state == CALL_REMOTE) {
        extend_or_end(call);
    } else {
        esk_rpc_expedite(call->rpc);
    }
}

/* --- The queues that keep ordered calls in order, one for each Raft group --- */

static void drop_idle_queues(struct eski_rpc_state *rpcs) {
    struct esk_u64_map all = rpcs->ordered_queues;
    size_t position = 0;
    uint64_t group_id;
    void *value;
    esk_u64_map_init(&rpcs->ordered_queues);
    while (esk_u64_map_next(&all, &position, &group_id, &value)) {
        struct ordered_queue *ordered_queue = value;
        if (ordered_queue->out == 0 && esk_list_empty(&ordered_queue->waiting)) {
            free(ordered_queue);
        } else {
            esk_u64_map_put(&rpcs->ordered_queues, group_id, ordered_queue);
        }
    }
    esk_u64_map_fini(&all);
    rpcs->queues_kept = rpcs->ordered_queues.count;
}

static struct ordered_queue *queue_of(struct eski_rpc_state *rpcs, uint64_t group_id) {
    struct ordered_queue *ordered_queue = esk_u64_map_get(&rpcs->ordered_queues, group_id);
    if (ordered_queue == nullptr) {
        if (rpcs->ordered_queues.count > 2 * rpcs->queues_kept + IDLE_QUEUES) {
            drop_idle_queues(rpcs);
        }
        ordered_queue = esk_alloc_zeroed(1, sizeof(*ordered_queue));
        esk_list_init(&ordered_queue->waiting);
        esk_u64_map_put(&rpcs->ordered_queues, group_id, ordered_queue);
    }
    return ordered_queue;
}

/* --- Sending and expediting RPCs, and receiving their messages --- */

void esk_rpc_send(struct esk_broker_shard *home, struct esk_rpc *rpc) {
    ESK_ASSERT(home->rpcs->kinds[rpc->kind->number] == rpc->kind);
    struct eski_rpc_call *call = esk_alloc(sizeof(*call));
    *call = (struct eski_rpc_call){
        .rpc = rpc,
        .home = home,
        .rank = ++home->rpcs->last_id,
        .revision =
            rpc->kind->ignores_catalogue || rpc->ignores_catalogue ? 0 : home->catalogue.revision,
        .deadline_ns = rpc->deadline_ns != 0
                           ? rpc->deadline_ns
                           : esk_loop_now_ns(home->loop) + ESK_RPC_TIMEOUT_MS * ESK_NS_PER_MS,
        .timer.run = on_timeout,
        .watch.changed = leaders_changed,
    };
    esk_list_init(&call->link);
    esk_list_init(&call->watch.link);
    rpc->call = call;
    eski_operation_begin(home);
    if (rpc->kind->is_ordered && !rpc->is_unordered) {
        call->ordered_queue = queue_of(home->rpcs, rpc->group_id);
        enqueue_in_order(call);
    }
    resume_call(call);
}

void esk_rpc_expedite(struct esk_rpc *rpc) {
    struct eski_rpc_call *call = rpc->call;
    if (call->is_expedited || call->state == CALL_ENDING) {
        return;
    }
    call->is_expedited = true;
    if (call->state == CALL_LOCAL) {
        eski_rpc_dispatch_expedite(&call->dispatch);
    } else if (call->state == CALL_REMOTE) {
        struct esk_serde serde = eski_rpc_message(call->home->rpcs, ESKI_RPC_EXPEDITE, call->id);
        (void)send_message(call, &serde);
        esk_timer_start(call->home->loop, &call->timer,
                        esk_loop_now_ns(call->home->loop) + ESK_RPC_TIMEOUT_MS * ESK_NS_PER_MS);
    } else {
        end_call(call, ESK_ERR_NOT_LEADER);
        advance_queue(call->ordered_queue);
    }
}

static void receive_response(struct eski_rpc_call *call, struct esk_serde *serde) {
    struct esk_rpc *rpc = call->rpc;
    enum esk_err err = ESK_OK;
    struct esk_slice text = {0};
    serde->arena = rpc->arena;
    esk_serde_err(serde, &err);
    esk_serde_view(serde, &text);
    if (esk_serde_number(serde, 0) != 0 && rpc->kind->answer != nullptr) {
        rpc->kind->answer(serde, rpc);
    }
    if (serde->in.failed) {
        err = esk_fail(&rpc->error, ESK_ERR_CORRUPT,
                       "%s sent a malformed response to another node's request; check that both "
                       "run the same release",
                       esk_broker_node_label(call->home, call->node).text);
    } else if (text.size > 0) {
        esk_error_set(&rpc->error, err, "%.*s", (int)text.size, (const char *)text.data);
    }
    on_attempt_ended(call, err);
}

void esk_rpc_receive(struct esk_broker_shard *shard, const struct esk_delivery *delivery) {
    struct esk_serde serde = {.in = esk_reader(delivery->body)};
    uint64_t type = esk_serde_number(&serde, 0);
    uint64_t id = esk_serde_number(&serde, 0);
    if (type == ESKI_RPC_REQUEST) {
        eski_rpc_inbound_receive(shard, delivery, id, &serde);
    } else if (type == ESKI_RPC_EXPEDITE) {
        eski_rpc_inbound_expedite(shard, delivery->channel, id);
    } else if (type == ESKI_RPC_RESPONSE) {
        struct eski_rpc_call *call = esk_u64_map_get(&shard->rpcs->remote_calls, id);
        if (call != nullptr) { /* No call is found if the attempt has timed out. */
            receive_response(call, &serde);
        }
    }
}

/* --- Life cycle of a shard's RPC state --- */

void esk_rpc_channel_ended(struct esk_broker_shard *shard, uint32_t node) {
    size_t position = 0;
    void *value;
    while (esk_u64_map_next(&shard->rpcs->remote_calls, &position, nullptr, &value)) {
        struct eski_rpc_call *call = value;
        if (call->node == node) {
            esk_timer_start(shard->loop, &call->timer, esk_loop_now_ns(shard->loop));
        }
    }
}

void esk_rpc_shard_stop(struct esk_broker_shard *shard) {
    size_t position = 0;
    void *call;
    while (esk_u64_map_next(&shard->rpcs->remote_calls, &position, nullptr, &call)) {
        esk_rpc_expedite(((struct eski_rpc_call *)call)->rpc);
    }
    eski_rpc_inbound_expedite_all(shard);
}

void esk_rpc_shard_init(struct esk_broker_shard *shard,
                        const struct esk_rpc_kind *const kinds[ESK_RPC_NUMBER_LIMIT]) {
    for (size_t number = 0; number < ESK_RPC_NUMBER_LIMIT; number++) {
        ESK_ASSERT(kinds[number] == nullptr || kinds[number]->number == number);
    }
    shard->rpcs = esk_alloc_zeroed(1, sizeof(*shard->rpcs));
    shard->rpcs->kinds = kinds;
    esk_u64_map_init(&shard->rpcs->remote_calls);
    esk_u64_map_init(&shard->rpcs->ordered_queues);
    esk_map_init(&shard->rpcs->inbound_rpcs);
}

void esk_rpc_shard_fini(struct esk_broker_shard *shard) {
    struct eski_rpc_state *rpcs = shard->rpcs;
    drop_idle_queues(rpcs);
    esk_u64_map_fini(&rpcs->remote_calls);
    esk_u64_map_fini(&rpcs->ordered_queues);
    esk_map_fini(&rpcs->inbound_rpcs);
    esk_u64_map_fini(&rpcs->bundles);
    esk_buffer_fini(&rpcs->scratch);
    free(rpcs);
}
