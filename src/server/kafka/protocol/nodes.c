/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the brokers' addresses for the listener that the client used. Cluster nodes use the
 * addresses in the catalogue; a standalone broker uses the address in the client's session. */
#include "server/kafka/protocol/nodes.h"

#include "base/address.h"
#include "base/time_units.h"
#include "broker/report/clients/listing.h"
#include "catalogue/nodes/node_listeners.h"
#include "server/connection/listener.h"

#include <stdcountof.h>
#include <stdlib.h>

/* Returns the address of the node's Kafka listener that has the name of the client's listener, or
 * an empty slice. Main listeners also match each other, which covers nodes that have not published
 * their listeners' names. */
static struct esk_slice address_for(const struct esk_listener *used,
                                    const struct esk_node_view *view) {
    struct esk_node_listener listener;
    for (const char *rest = view->listeners; esk_node_listeners_next(&rest, &listener);) {
        if (esk_slice_equal(listener.name, esk_slice_text(used->name)) &&
            esk_slice_equal(listener.protocol, esk_slice_text("kafka"))) {
            return listener.address;
        }
    }
    return esk_slice_text(used->is_main ? view->kafka : "");
}

static struct esk_kafka_node locate_node(struct esk_kafka_call *call,
                                         const struct esk_node_view *view) {
    struct esk_kafka_node node = {.id = (int32_t)view->id, .is_alive = view->is_alive};
    const struct esk_address address =
        esk_address_split(address_for(esk_connection_listener(call->session->connection), view));
    if (view->rack[0] != '\0') {
        node.rack = esk_arena_copy(&call->arena, esk_slice_text(view->rack));
    }
    if (address.port != ESK_ADDRESS_NO_PORT) {
        node.host = esk_slice_text(esk_arena_text(&call->arena, address.host));
        node.port = address.port;
    } else if (view->id == esk_broker_node(call->broker)) {
        node.host = esk_slice_text(call->session->host);
        node.port = call->session->port;
    }
    return node;
}

/* Two clients leave a crashed node only when Metadata omits it: a group of Sarama 1.61 and 1.62
 * (joinSync in consumer_group.go keeps the cached coordinator), and the share
 * consumer of Java 4.4 (ShareConsumeRequestManager.poll). Without a majority, clients need the
 * addresses of all nodes that may come back. */
static bool is_omitted(const struct esk_kafka_call *call, const struct esk_node_view *view) {
    return view->is_absent ||
           (!view->is_alive && esk_broker_status(call->broker, view->id).has_exited &&
            !esk_kafka_has_remedy(call, ESK_REMEDY_LIST_CRASHED_NODES) &&
            !esk_broker_is_isolated(call->broker));
}

static const struct esk_kafka_nodes *list_nodes(struct esk_kafka_call *call, bool lists_absent) {
    struct esk_kafka_nodes *nodes = esk_kafka_alloc(call, 1, sizeof(*nodes));
    struct esk_node_view views[ESK_NODES_MAX];
    uint32_t count = esk_broker_nodes(call->broker, views);
    for (uint32_t i = 0; i < count; i++) {
        const struct esk_kafka_node node = locate_node(call, &views[i]);
        if ((lists_absent || !is_omitted(call, &views[i])) && node.host.data != nullptr) {
            nodes->items[nodes->count++] = node;
        }
    }
    return nodes;
}

const struct esk_kafka_nodes *esk_kafka_nodes(struct esk_kafka_call *call) {
    return list_nodes(call, false);
}

const struct esk_kafka_nodes *esk_kafka_registered_nodes(struct esk_kafka_call *call) {
    return list_nodes(call, true);
}

const struct esk_kafka_node *esk_kafka_node(const struct esk_kafka_nodes *nodes, uint32_t id) {
    for (int32_t i = 0; i < nodes->count; i++) {
        if (nodes->items[i].id == (int32_t)id) {
            return &nodes->items[i];
        }
    }
    return nullptr;
}

const struct esk_node_set *esk_kafka_nodes_in_rack(struct esk_kafka_call *call,
                                                   struct esk_slice rack) {
    if (rack.size == 0) {
        return nullptr;
    }
    const struct esk_kafka_nodes *nodes = esk_kafka_nodes(call);
    struct esk_node_set *set = esk_kafka_alloc(call, 1, sizeof(*set));
    for (int32_t i = 0; i < nodes->count; i++) {
        if (esk_slice_equal(nodes->items[i].rack, rack)) {
            esk_node_set_add(set, (uint32_t)nodes->items[i].id);
        }
    }
    return set->count > 0 ? set : nullptr;
}

bool esk_kafka_name_leader(const struct esk_kafka_call *call, uint64_t group_id, enum esk_err err,
                           int32_t *leader, int32_t *epoch) {
    if ((err != ESK_ERR_NOT_LEADER && err != ESK_ERR_EPOCH_FENCED) ||
        esk_broker_is_standalone(call->broker)) {
        return false;
    }
    const struct esk_replica_set replica_set = esk_broker_replica_set(call->broker, group_id);
    if (replica_set.leader != 0) {
        *leader = (int32_t)replica_set.leader;
        *epoch = replica_set.epoch;
    }
    return replica_set.leader != 0;
}

static struct esk_referred_client client_of(const struct esk_kafka_call *call) {
    return (struct esk_referred_client){
        .listener = esk_slice_text(esk_connection_listener(call->session->connection)->name),
        .id = call->client_id,
        .host = esk_slice_text(call->session->client_host + 1)};
}

static uint64_t now_ms(const struct esk_kafka_call *call) {
    return esk_loop_now_ns(esk_broker_shard_loop(call->broker)) / ESK_NS_PER_MS;
}

void esk_kafka_note_arrival(struct esk_kafka_call *call, int16_t api_key) {
    enum { INIT_PRODUCER_ID_KEY = 22 };
    /* A client sends these to its bootstrap address: Metadata, FindCoordinator, SaslHandshake,
     * ApiVersions, SaslAuthenticate, DescribeCluster and the two APIs for telemetry. */
    static const int16_t bootstrap_keys[] = {3, 10, 17, 18, 36, 60, 71, 72};
    for (size_t i = 0; i < countof(bootstrap_keys); i++) {
        if (api_key == bootstrap_keys[i]) {
            return;
        }
    }
    const struct esk_kafka_init_producer_id_request *init =
        api_key == INIT_PRODUCER_ID_KEY ? call->request : nullptr;
    if (init != nullptr && init->transactional_id.data == nullptr) {
        return; /* Any node serves an idempotent producer's first request. */
    }
    const struct esk_referred_client client = client_of(call);
    call->session->next_arrival_ns = (now_ms(call) + ESK_ARRIVAL_INTERVAL_MS) * ESK_NS_PER_MS;
    esk_referrals_arrive(esk_broker_referrals(call->broker), &client, now_ms(call));
}

void esk_kafka_note_referral(struct esk_kafka_call *call, const struct esk_kafka_node *node,
                             enum esk_referral_kind kind) {
    bool is_v6 = memchr(node->host.data, ':', node->host.size) != nullptr;
    const struct esk_referral referral = {
        .node = (uint32_t)node->id,
        .kind = kind,
        .client = client_of(call),
        .address = esk_kafka_format(call, is_v6 ? "[%.*s]:%d" : "%.*s:%d", (int)node->host.size,
                                    (const char *)node->host.data, node->port),
    };
    esk_referrals_add(esk_broker_referrals(call->broker), &referral, now_ms(call));
}
