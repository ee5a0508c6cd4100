/* SPDX-License-Identifier: Apache-2.0 */
/* The commands with which health checks ask about the cluster: kafka-broker-api-versions,
 * kafka-cluster, kafka-metadata-quorum and Confluent's cub. */
#include "kafka_tools/client.h"

static const struct esk_kafka_metadata_response *describe_cluster(void) {
    return esk_client_metadata(&(struct esk_texts){0}, false);
}

static void expect_operand(const char *wanted) {
    const char *given = esk_flag_operand(wanted);
    if (strcmp(given, wanted) != 0) {
        esk_tool_fail("Esker's version has only %s, and no %s", wanted, given);
    }
}

static void print_versions(const struct esk_kafka_api_versions_response *response) {
    ESK_EACH(api, response->api_keys) {
        const struct esk_kafka_message *known =
            esk_kafka_message_find(ESK_KAFKA_REQUEST, api->api_key, api->max_version);
        printf("%s\n\t%s(%d): %d", api > response->api_keys.items ? "," : "",
               known != nullptr ? known->api_name : "UNKNOWN", api->api_key, api->min_version);
        if (api->max_version != api->min_version) {
            printf(" to %d", api->max_version);
        }
        if (known != nullptr) {
            printf(" [usable: %d]", api->max_version);
        }
    }
}

static void run_api_versions(void) {
    esk_client_configure("kafka-broker-api-versions", "command-config", "");
    esk_tool_client.timeout_ms = 0; /* Like Kafka's, this command does not wait for a broker. */
    auto const metadata = describe_cluster();
    ESK_EACH(broker, metadata->brokers) {
        const struct esk_kafka_api_versions_request request = {0};
        struct esk_status status;
        auto const response = ESK_CALL(broker->node_id, api_versions, &request, &status);
        printf("%s:%d (id: %d rack: %s isFenced: false) -> ", esk_tool_text(broker->host),
               broker->port, broker->node_id,
               broker->rack.data != nullptr ? esk_tool_text(broker->rack) : "null");
        if (status.code != ESK_KAFKA_ERR_NONE) {
            printf("ERROR: %s\n", status.text);
            continue;
        }
        printf("(");
        print_versions(response);
        printf("\n)\n");
    }
}

const struct esk_tool esk_tool_api_versions = {
    .name = "kafka-broker-api-versions", .flags = ESK_TOOL_CLIENT_FLAGS, .run = run_api_versions};

static void run_cluster(void) {
    expect_operand("cluster-id");
    esk_client_configure("kafka-cluster", "command-config config c", "");
    printf("Cluster ID: %s\n", esk_tool_text(describe_cluster()->cluster_id));
}

const struct esk_tool esk_tool_cluster = {.name = "kafka-cluster",
                                          .flags = ESK_TOOL_CLIENT_FLAGS "b= config= c= ",
                                          .operands = "cluster-id",
                                          .run = run_cluster};

static const char *
list_replicas(const struct esk_kafka_describe_quorum_response_replica_state *replicas,
              int32_t count) {
    const char *list = "";
    for (int32_t i = 0; i < count; i++) {
        list = esk_tool_format("%s%s{\"id\": %d}", list, i > 0 ? ", " : "", replicas[i].replica_id);
    }
    return list;
}

static void print_quorum(const struct esk_kafka_describe_quorum_response_partition_data *quorum) {
    if (quorum->current_voters.count <= 0) {
        esk_tool_fail("the quorum has no voters");
    }
    auto leader = quorum->current_voters.items;
    auto last = leader;
    ESK_EACH(voter, quorum->current_voters) {
        leader = voter->replica_id == quorum->leader_id ? voter : leader;
        last = voter->log_end_offset < last->log_end_offset ? voter : last;
    }
    const int64_t lag = leader->log_end_offset - last->log_end_offset;
    const int64_t lag_ms = lag == 0 ? 0
                           : last->last_caught_up_timestamp < 0
                               ? -1
                               : leader->last_caught_up_timestamp - last->last_caught_up_timestamp;
    printf("LeaderId:               %d\nLeaderEpoch:            %d\n", quorum->leader_id,
           quorum->leader_epoch);
    printf("HighWatermark:          %" PRId64 "\n", quorum->high_watermark);
    printf("MaxFollowerLag:         %" PRId64 "\nMaxFollowerLagTimeMs:   %" PRId64 "\n", lag,
           lag_ms);
    printf("CurrentVoters:          [%s]\nCurrentObservers:       [%s]\n",
           list_replicas(quorum->current_voters.items, quorum->current_voters.count),
           list_replicas(quorum->observers.items, quorum->observers.count));
}

static void run_quorum(void) {
    expect_operand("describe");
    (void)esk_flag_required("status");
    esk_client_configure("kafka-metadata-quorum", "command-config", "");
    struct esk_kafka_describe_quorum_request request = {0};
    ESK_ADD(request.topics, {.topic_name = esk_slice_text("__cluster_metadata")});
    ESK_ADD(ESK_LAST(request.topics)->partitions, {.partition_index = 0});
    auto const response = ESK_ASK(nullptr, describe_quorum, &request, nullptr);
    printf("ClusterId:              %s\n", esk_tool_text(describe_cluster()->cluster_id));
    ESK_EACH(topic, response->topics) {
        ESK_EACH(quorum, topic->partitions) {
            print_quorum(quorum);
        }
    }
}

const struct esk_tool esk_tool_quorum = {.name = "kafka-metadata-quorum",
                                         .flags = ESK_TOOL_CLIENT_FLAGS "status ",
                                         .operands = "describe",
                                         .run = run_quorum};

static void run_cub(void) {
    expect_operand("kafka-ready");
    const int64_t wanted = esk_tool_number(esk_flag_operand("the number of brokers"),
                                           "the number of brokers", 0, INT32_MAX);
    const int64_t timeout_s =
        esk_tool_number(esk_flag_operand("the timeout"), "the timeout", 0, INT32_MAX / 1000);
    esk_client_configure("cub", "config c", "");
    esk_tool_client.timeout_ms = timeout_s * 1000;
    esk_tool_client.request_timeout_ms = (int32_t)ESK_MAX(timeout_s, (int64_t)1) * 1000;
    int64_t since_ms = esk_tool_now_ms();
    for (int32_t count; (count = describe_cluster()->brokers.count) < wanted;) {
        const struct esk_status status = {
            ESK_KAFKA_ERR_NOT_ENOUGH_REPLICAS,
            esk_tool_format("expected %" PRId64 " brokers, but found only %d", wanted, count)};
        (void)esk_client_retries(&status, &since_ms);
    }
}

const struct esk_tool esk_tool_cub = {
    .name = "cub",
    .flags = " bootstrap_broker_list= b= config= c= security_protocol= s= ",
    .operands = "kafka-ready BROKERS SECONDS",
    .run = run_cub};
