/* SPDX-License-Identifier: Apache-2.0 */
/* DescribeCluster (KIP-700) and DescribeQuorum (KIP-595). The catalogue's Raft group is reported as
 * Kafka's metadata log. */
#include "server/kafka/topics/topics_private.h"

#include "broker/cluster/health/quorum.h"
#include "catalogue/catalogue.h"

enum { ENDPOINT_OF_BROKERS = 1, ENDPOINT_OF_CONTROLLERS = 2 };

int32_t eski_controller(struct esk_kafka_call *call) {
    const struct esk_kafka_node *leader =
        esk_kafka_node(esk_kafka_nodes(call), esk_broker_leader(call->broker, ESK_CATALOGUE_GROUP));
    return leader != nullptr ? leader->id : (int32_t)esk_broker_node(call->broker);
}

/* A dead node is reported as fenced (KIP-1073). A client that asks for fenced brokers also gets the
 * nodes that Metadata no longer lists. */
static void fill_brokers(struct esk_kafka_call *call,
                         struct esk_kafka_describe_cluster_response *response) {
    const struct esk_kafka_describe_cluster_request *request = call->request;
    const struct esk_kafka_nodes *nodes =
        request->include_fenced_brokers ? esk_kafka_registered_nodes(call) : esk_kafka_nodes(call);
    struct esk_kafka_describe_cluster_response_describe_cluster_broker *brokers =
        ESK_KAFKA_ITEMS(call, response->brokers, nodes->count);
    for (int32_t i = 0; i < nodes->count; i++) {
        const struct esk_kafka_node *node = &nodes->items[i];
        brokers[i].broker_id = node->id;
        brokers[i].host = node->host;
        brokers[i].port = node->port;
        brokers[i].rack = node->rack;
        brokers[i].is_fenced = !node->is_alive;
    }
}

void esk_kafka_describe_cluster(struct esk_kafka_call *call) {
    const struct esk_kafka_describe_cluster_request *request = call->request;
    struct esk_kafka_describe_cluster_response response = {
        .endpoint_type = ENDPOINT_OF_BROKERS,
        .cluster_id = esk_slice_text(esk_broker_cluster_id(call->broker)),
        .controller_id = eski_controller(call),
        .cluster_authorized_operations =
            eski_cluster_operations(call, request->include_cluster_authorized_operations),
    };
    fill_brokers(call, &response);
    if (request->endpoint_type != ENDPOINT_OF_BROKERS) {
        const struct eski_outcome outcome =
            eski_outcome_refused(call,
                                 request->endpoint_type == ENDPOINT_OF_CONTROLLERS
                                     ? ESK_KAFKA_ERR_MISMATCHED_ENDPOINT_TYPE
                                     : ESK_KAFKA_ERR_UNSUPPORTED_ENDPOINT_TYPE,
                                 "this is a broker endpoint; Esker has no controller endpoints");
        response = (struct esk_kafka_describe_cluster_response){
            .error_code = outcome.code,
            .error_message = outcome.message,
            .endpoint_type = ENDPOINT_OF_BROKERS,
            .cluster_id = esk_slice_text(""),
            .controller_id = -1,
            .cluster_authorized_operations = INT32_MIN,
        };
    }
    esk_kafka_answer(call, &response);
}

/* --- DescribeQuorum --- */

#define METADATA_TOPIC "__cluster_metadata"

typedef struct esk_kafka_describe_quorum_response_topic_data quorum_topic;
typedef struct esk_kafka_describe_quorum_response_partition_data quorum_partition;

typedef struct esk_kafka_describe_quorum_response_replica_state replica_state;

struct quorum_call {
    struct esk_quorum quorum;
    struct esk_kafka_call *call;
};

/* Sets *reported to the voters if `votes` is true, otherwise to the observers. Returns their
 * count. */
static int32_t fill_replicas(const struct quorum_call *own, bool votes,
                             const replica_state **reported) {
    replica_state *states = esk_kafka_alloc(own->call, own->quorum.count, sizeof(*states));
    int64_t now_ms = esk_wall_ms(own->call->options->platform);
    int32_t count = 0;
    for (size_t i = 0; i < own->quorum.count; i++) {
        const struct esk_replica_progress *replica = &own->quorum.replicas[i];
        if (replica->votes == votes) {
            states[count++] = (replica_state){
                .replica_id = (int32_t)replica->node,
                .log_end_offset = (int64_t)replica->match_index,
                .last_fetch_timestamp = replica->is_in_sync ? now_ms : -1,
                .last_caught_up_timestamp = replica->is_in_sync ? now_ms : -1,
            };
        }
    }
    *reported = states;
    return count;
}

static void fill_listeners(struct esk_kafka_call *call,
                           struct esk_kafka_describe_quorum_response *response) {
    const struct esk_kafka_nodes *nodes = esk_kafka_nodes(call);
    struct esk_kafka_describe_quorum_response_node *reported =
        ESK_KAFKA_ITEMS(call, response->nodes, nodes->count);
    for (int32_t i = 0; i < nodes->count; i++) {
        struct esk_kafka_describe_quorum_response_listener *listener =
            ESK_KAFKA_ITEMS(call, reported[i].listeners, 1);
        reported[i].node_id = nodes->items[i].id;
        listener->name = esk_slice_text("CONTROLLER");
        listener->host = nodes->items[i].host;
        listener->port = (uint16_t)nodes->items[i].port;
    }
}

static void answer_quorum(struct esk_rpc *rpc, enum esk_err err) {
    const struct quorum_call *own = ESK_CONTAINER(rpc, struct quorum_call, quorum.rpc);
    quorum_partition partition = {.error_message = esk_slice_text(""), .leader_id = -1};
    if (err == ESK_OK) {
        partition.leader_id = (int32_t)own->quorum.leader;
        partition.leader_epoch = own->quorum.epoch;
        partition.high_watermark = (int64_t)own->quorum.commit_index;
        partition.current_voters.count = fill_replicas(own, true, &partition.current_voters.items);
        partition.observers.count = fill_replicas(own, false, &partition.observers.items);
    } else {
        partition.error_code = esk_kafka_fail(own->call, err, rpc->error.text);
        partition.error_message = esk_slice_text(rpc->error.text);
    }
    const quorum_topic topic = {.topic_name = esk_slice_text(METADATA_TOPIC),
                                .partitions = {&partition, 1}};
    struct esk_kafka_describe_quorum_response response = {.error_message = esk_slice_text(""),
                                                          .topics = {&topic, 1}};
    if (own->call->version >= 2) {
        fill_listeners(own->call, &response);
    }
    esk_kafka_answer(own->call, &response);
}

static void refuse_quorum(struct esk_kafka_call *call) {
    const struct esk_kafka_describe_quorum_request *request = call->request;
    const struct eski_outcome outcome = eski_outcome_refused(
        call, ESK_KAFKA_ERR_UNKNOWN_TOPIC_OR_PARTITION, "only " METADATA_TOPIC "-0 is described");
    struct esk_kafka_describe_quorum_response response = {.error_message = esk_slice_text("")};
    quorum_topic *topics = ESK_KAFKA_ITEMS(call, response.topics, request->topics.count);
    for (int32_t t = 0; t < request->topics.count; t++) {
        const struct esk_kafka_describe_quorum_request_topic_data *asked =
            &request->topics.items[t];
        quorum_partition *partitions =
            ESK_KAFKA_ITEMS(call, topics[t].partitions, asked->partitions.count);
        topics[t].topic_name = asked->topic_name;
        for (int32_t p = 0; p < asked->partitions.count; p++) {
            partitions[p] =
                (quorum_partition){.partition_index = asked->partitions.items[p].partition_index,
                                   .error_code = outcome.code,
                                   .error_message = outcome.message};
        }
    }
    esk_kafka_answer(call, &response);
}

void esk_kafka_describe_quorum(struct esk_kafka_call *call) {
    const struct esk_kafka_describe_quorum_request *request = call->request;
    const struct esk_kafka_describe_quorum_request_topic_data *topic = request->topics.items;
    if (request->topics.count != 1 ||
        !esk_slice_equal(topic->topic_name, esk_slice_text(METADATA_TOPIC)) ||
        topic->partitions.count != 1 || topic->partitions.items[0].partition_index != 0) {
        refuse_quorum(call);
        return;
    }
    struct quorum_call *own = esk_kafka_alloc(call, 1, sizeof(*own));
    own->call = call;
    own->quorum.rpc = (struct esk_rpc){
        .kind = &esk_quorum_rpc, .group_id = ESK_CATALOGUE_GROUP, .done = answer_quorum};
    esk_rpc_send(call->broker, &own->quorum.rpc);
}
