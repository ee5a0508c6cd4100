/* SPDX-License-Identifier: Apache-2.0 */
/* Injects lasting network faults, during which clients must be served: a node that cannot open or
 * cannot accept connections, two nodes that reach each other only through the others, and a node
 * that is cut off from its peers but not from its clients. */
#include "cluster.h"

#include "base/time_units.h"
#include "broker/core/broker_private.h"
#include "transport/transport.h"

#define FAILOVER_NS (15 * ESK_NS_PER_S)
#define NOTICE_NS (3 * ESK_NS_PER_S) /* The time that nodes need to detect a fault. */

static size_t host_of(const struct cluster_node *node) {
    return (size_t)(node - node->cluster->nodes);
}

static void wake_clients(struct cluster *cluster, bool wakes_leader_seekers) {
    for (size_t i = 0; i < cluster->actor_count; i++) {
        struct cluster_actor *actor = cluster->actors[i];
        actor->is_paused = actor->log == &cluster->logs[CLUSTER_SINGLE_LOG] ||
                           (actor->seeks_leader && !wakes_leader_seekers);
    }
}

static void block_one_way(struct cluster *cluster, struct cluster_node *node) {
    bool is_outgoing = !sim_one_in(cluster->random, 3);
    cluster_trace(cluster, is_outgoing ? "BLOCK OUTGOING" : "BLOCK INCOMING", node, 0);
    node->is_avoided = true;
    for (size_t other = 0; other < SIM_HOSTS; other++) {
        cluster->network.is_blocked[host_of(node)][other] |= is_outgoing;
        cluster->network.is_blocked[other][host_of(node)] |= !is_outgoing;
    }
    wake_clients(cluster, true);
    cluster_pass_time(cluster, sim_below(cluster->random, NOTICE_NS));
    cluster_await_service(cluster, FAILOVER_NS,
                          "beside a node that connects in one direction only");
}

/* Breaks the link between two nodes. Every request must still work at both nodes, wherever its
 * leader is. */
static void break_link(struct cluster *cluster, struct cluster_node *one,
                       struct cluster_node *other) {
    uint64_t kind = sim_below(cluster->random, 3);
    cluster_trace(cluster, "BREAK LINK", one, other->id);
    cluster->network.is_blocked[host_of(one)][host_of(other)] = kind == 0;
    cluster->network.is_cut[host_of(one)][host_of(other)] = kind > 0;
    cluster->network.is_cut[host_of(other)][host_of(one)] = kind > 1;
    wake_clients(cluster, true);
    cluster_pass_time(cluster, NOTICE_NS);
    cluster_await_service(cluster, FAILOVER_NS, "beside a broken link");
    wake_clients(cluster, false);
    for (int end = 0; end < 2; end++) {
        CLUSTER_EACH_NODE(cluster, node) {
            node->is_avoided = node != (end == 0 ? one : other);
        }
        cluster_await_service(cluster, FAILOVER_NS, "at one end of a broken link");
    }
}

/* --- changes of the catalogue at a node that is cut off --- */

struct changer {
    struct cluster_actor actor;
    struct esk_topic_operation topic;
    enum esk_err err;
};

static void take_outcome(struct esk_topic_operation *operation, enum esk_err err) {
    struct changer *changer = ESK_CONTAINER(operation, struct changer, topic);
    changer->err = err;
    cluster_actor_done(&changer->actor, err == ESK_ERR_CONFLICT ? ESK_OK : err);
}

static struct esk_topic_operation *prepare_operation(struct cluster_actor *actor) {
    struct changer *changer = (struct changer *)actor;
    changer->topic = (struct esk_topic_operation){
        .name = esk_slice_text("unseen"), .partition_count = 1, .done = take_outcome};
    return &changer->topic;
}

static void create_unseen(struct cluster_actor *actor) {
    esk_broker_topic_create(actor->shard, prepare_operation(actor));
}

static void delete_unseen(struct cluster_actor *actor) {
    esk_broker_topic_delete(actor->shard, prepare_operation(actor));
}

static void change_at_isolated_node(struct cluster *cluster, struct cluster_node *node) {
    struct changer *changer =
        cluster_actor_create(cluster, sizeof(*changer), "changer", create_unseen, 0);
    cluster_trace(cluster, "ISOLATE", node, 0);
    node->is_avoided = true;
    for (size_t other = 0; other < SIM_HOSTS; other++) {
        cluster->network.is_cut[host_of(node)][other] =
            cluster->network.is_cut[other][host_of(node)] = true;
    }
    uint64_t end_ns = cluster_now_ns(cluster) + FAILOVER_NS;
    while (cluster_actor_call(&changer->actor, cluster_any_node(cluster), 0) != ESK_OK &&
           !cluster->run->failed) {
        cluster_pass_time(cluster, 200 * ESK_NS_PER_MS);
        if (cluster_now_ns(cluster) > end_ns) {
            sim_run_fail(cluster->run, "no topic is created beside a node that is cut off");
        }
    }
    changer->actor.step = delete_unseen;
    (void)cluster_actor_call(&changer->actor, node, 0); /* The outcome is in changer->err. */
    if (!cluster->run->failed && (changer->err == ESK_OK || changer->err == ESK_ERR_NOT_FOUND)) {
        sim_run_fail(cluster->run, "a node that is cut off answers a deletion with %s",
                     esk_err_name(changer->err));
    }
}

/* --- calls --- */

void cluster_break_network(struct cluster *cluster) {
    struct cluster_node *node = cluster_any_node(cluster);
    uint64_t drawn = sim_below(cluster->random, 5);
    if (node == nullptr) {
        return;
    }
    node->is_avoided = true;
    struct cluster_node *other = cluster_any_node(cluster);
    node->is_avoided = false;
    if (drawn < 2 && other != nullptr) {
        break_link(cluster, node, other);
    } else if (drawn < 4) {
        block_one_way(cluster, node);
    } else {
        change_at_isolated_node(cluster, node);
    }
}

static bool uses_relay(struct cluster_node *node) {
    bool is_relayed = false;
    CLUSTER_EACH_NODE(node->cluster, other) {
        is_relayed |=
            node->serves && other->serves &&
            esk_transport_relay(esk_broker_shard(node->broker, 0)->transport, other->id) != 0;
    }
    return is_relayed;
}

void cluster_await_direct_routes(struct cluster *cluster) {
    uint64_t end_ns = cluster_now_ns(cluster) + FAILOVER_NS;
    CLUSTER_EACH_NODE(cluster, node) {
        while (uses_relay(node) && !cluster->run->failed) {
            cluster_pass_time(cluster, 100 * ESK_NS_PER_MS);
            if (cluster_now_ns(cluster) > end_ns) {
                sim_run_fail(cluster->run, "%s keeps a relay in a sound network",
                             node->host->address);
            }
        }
    }
}
