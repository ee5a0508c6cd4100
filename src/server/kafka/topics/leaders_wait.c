/* SPDX-License-Identifier: Apache-2.0 */
/* Delays a listing of topics while its partitions are about to get new leaders. A response without
 * a leader fails kafka-go's writes, and one with the old leader uses up one of Sarama's three
 * retries.
 *
 * A client's request often arrives before this node knows of a crash, because the kernel closes a
 * process's sockets one by one. For a client that will not ask again soon, the leaders' nodes must
 * therefore answer an empty RPC first. */
#include "server/kafka/topics/topics_private.h"

#include "base/list.h"
#include "base/time_units.h"
#include "broker/cluster/planned_restart.h"
#include "broker/rpc/rpc.h"

#include <stdlib.h>

#define WAIT_NS (1000 * ESK_NS_PER_MS)
#define CHECK_NS (250 * ESK_NS_PER_MS) /* The part of the wait that a slow node can cause. */
#define POLL_NS (2 * ESK_NS_PER_MS)

struct leaders_wait {
    struct eski_topic_listing *listing;
    struct esk_timer timer;
    uint64_t began_ns;
    size_t row;
    struct node_check *check; /* nullptr unless the wait is for this check. */
};

/* Frees itself, because it can outlive the call. */
struct node_check {
    struct esk_rpc_round round;
    struct esk_node_set nodes;
    struct leaders_wait *wait; /* nullptr once the wait has gone on without the check. */
};

static void poll_leaders(struct esk_timer *timer) {
    struct leaders_wait *wait = ESK_CONTAINER(timer, struct leaders_wait, timer);
    struct esk_stats_query *query = &wait->listing->query;
    struct esk_broker_shard *shard = wait->listing->call->broker;
    struct esk_loop *loop = esk_broker_shard_loop(shard);
    if (wait->check != nullptr) {
        wait->check->wait = nullptr;
        wait->check = nullptr;
    }
    while (wait->row < query->count &&
           !esk_broker_expects_leader(shard, query->rows[wait->row].group_id)) {
        wait->row++;
    }
    if (wait->row < query->count && esk_loop_now_ns(loop) < wait->began_ns + WAIT_NS) {
        esk_timer_start(loop, timer, esk_loop_now_ns(loop) + POLL_NS);
    } else {
        esk_broker_collect_stats(shard, query);
    }
}

static bool prepare_check(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc) {
    rpc->node = ESK_CONTAINER(round, struct node_check, round)->nodes.nodes[index];
    rpc->ignores_catalogue = true;
    rpc->deadline_ns = esk_loop_now_ns(esk_broker_shard_loop(round->home)) + CHECK_NS;
    return true;
}

/* An RPC to a node fails early only once the node counts as dead, which poll_leaders sees. */
static void ignore_result(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc,
                          enum esk_err err) {
    (void)round, (void)index, (void)rpc, (void)err;
}

static void on_checked(struct esk_rpc_round *round) {
    struct node_check *check = ESK_CONTAINER(round, struct node_check, round);
    if (check->wait != nullptr) {
        esk_timer_stop(esk_broker_shard_loop(round->home), &check->wait->timer);
        poll_leaders(&check->wait->timer);
    }
    free(check);
}

static void check_nodes(struct leaders_wait *wait) {
    const struct esk_stats_query *query = &wait->listing->query;
    struct esk_broker_shard *shard = wait->listing->call->broker;
    struct node_check *check = esk_alloc_zeroed(1, sizeof *check);
    for (size_t i = 0; i < query->count; i++) {
        uint32_t leader = esk_broker_leader(shard, query->rows[i].group_id);
        if (leader != 0 && leader != esk_broker_node(shard) &&
            !esk_node_set_has(&check->nodes, leader)) {
            esk_node_set_add(&check->nodes, leader);
        }
    }
    check->round = (struct esk_rpc_round){.kind = &esk_empty_rpc,
                                          .count = check->nodes.count,
                                          .prepare = prepare_check,
                                          .collect = ignore_result,
                                          .done = on_checked};
    check->wait = wait;
    wait->check = check;
    esk_timer_start(esk_broker_shard_loop(shard), &wait->timer, wait->began_ns + CHECK_NS);
    esk_rpc_round_start(shard, &check->round);
}

void eski_listing_await_leaders(struct eski_topic_listing *listing) {
    struct esk_kafka_call *call = listing->call;
    struct leaders_wait *wait = esk_kafka_alloc(call, 1, sizeof *wait);
    *wait = (struct leaders_wait){.listing = listing,
                                  .timer.run = poll_leaders,
                                  .began_ns = esk_loop_now_ns(esk_broker_shard_loop(call->broker))};
    if (esk_kafka_has_remedy(call, ESK_REMEDY_PING_LEADERS_BEFORE_METADATA) &&
        !esk_broker_is_standalone(call->broker)) {
        check_nodes(wait);
    } else {
        poll_leaders(&wait->timer);
    }
}
