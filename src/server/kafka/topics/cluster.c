/* SPDX-License-Identifier: Apache-2.0 */
/* DescribeCluster, and DescribeQuorum: Kafka's log of metadata is the catalogue's group here. */
#include "server/kafka/topics/topics_private.h"

#include "base/list.h"
#include "catalogue/catalogue.h"

enum { ENDPOINT_OF_BROKERS = 1, ENDPOINT_OF_CONTROLLERS = 2 };

int32_t eski_controller(struct esk_kafka_call *call) {
    const struct esk_kafka_node *leader =
        esk_kafka_node(esk_kafka_nodes(call), esk_broker_leader(call->broker, ESK_CATALOGUE_GROUP));
    return leader != NULL ? leader->id : (int32_t)esk_broker_node(call->broker);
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
    ESK_KAFKA_TELL_NODES(call, response.brokers, broker_id);
    if (request->endpoint_type != ENDPOINT_OF_BROKERS) {
        const struct eski_outcome outcome =
            eski_outcome_refused(call,
                                 request->endpoint_type == ENDPOINT_OF_CONTROLLERS
                                     ? ESK_KAFKA_ERR_MISMATCHED_ENDPOINT_TYPE
                                     : ESK_KAFKA_ERR_UNSUPPORTED_ENDPOINT_TYPE,
                                 "this is a broker's endpoint, and there is no other");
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

/* --- the quorum --- */

#define METADATA_TOPIC "__cluster_metadata"

typedef struct esk_kafka_describe_quorum_response_topic_data quorum_topic;
typedef struct esk_kafka_describe_quorum_response_partition_data quorum_partition;

struct quorum_call {
    struct esk_kafka_call *call;
    struct esk_survey survey;
    struct esk_survey_row row;
};

static void answer_quorum(struct esk_survey *survey) {
    struct esk_kafka_call *call = ESK_CONTAINER(survey, struct quorum_call, survey)->call;
    const struct esk_partition_figures *figures = &survey->rows->figures;
    int64_t now_ms = esk_wall_ms(call->options->platform);
    const struct esk_kafka_describe_quorum_response_replica_state self = {
        .replica_id = (int32_t)esk_broker_node(call->broker),
        .log_end_offset = (int64_t)figures->last_index,
        .last_fetch_timestamp = now_ms,
        .last_caught_up_timestamp = now_ms,
    };
    const quorum_partition partition = {
        .error_message = esk_slice_text(""),
        .leader_id = eski_controller(call),
        .leader_epoch = (int32_t)figures->term,
        .high_watermark = (int64_t)figures->commit_index,
        .current_voters = {&self, 1},
    };
    const quorum_topic topic = {.topic_name = esk_slice_text(METADATA_TOPIC),
                                .partitions = {&partition, 1}};
    const struct esk_kafka_describe_quorum_response_listener listener = {
        .name = esk_slice_text("CONTROLLER"),
        .host = esk_slice_text(call->session->host),
        .port = (uint16_t)call->session->port,
    };
    const struct esk_kafka_describe_quorum_response_node node = {.node_id = self.replica_id,
                                                                 .listeners = {&listener, 1}};
    const struct esk_kafka_describe_quorum_response response = {
        .error_message = esk_slice_text(""),
        .topics = {&topic, 1},
        .nodes = {&node, call->version >= 2}};
    esk_kafka_answer(call, &response);
}

static void refuse_quorum(struct esk_kafka_call *call) {
    const struct esk_kafka_describe_quorum_request *request = call->request;
    const struct eski_outcome outcome = eski_outcome_refused(
        call, ESK_KAFKA_ERR_UNKNOWN_TOPIC_OR_PARTITION, "only " METADATA_TOPIC "-0 is described");
    struct esk_kafka_describe_quorum_response response = {.error_message = esk_slice_text("")};
    quorum_topic *topics = ESKI_ITEMS(call, response.topics, request->topics.count);
    for (int32_t t = 0; t < request->topics.count; t++) {
        const struct esk_kafka_describe_quorum_request_topic_data *asked =
            &request->topics.items[t];
        quorum_partition *partitions =
            ESKI_ITEMS(call, topics[t].partitions, asked->partitions.count);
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
    struct quorum_call *quorum = esk_kafka_alloc(call, 1, sizeof(*quorum));
    *quorum = (struct quorum_call){
        call, {&quorum->row, 1, answer_quorum}, {.group_id = ESK_CATALOGUE_GROUP}};
    esk_broker_survey(call->broker, &quorum->survey);
}
