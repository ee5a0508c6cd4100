/* SPDX-License-Identifier: Apache-2.0 */
/* ApiVersions (KIP-35): reports the supported APIs, versions and features. */
#include "server/kafka/protocol/server_private.h"

#include "broker/metadata/replica_set.h"
#include "broker/topics/topics.h"
#include "server/connection/description.h"

#include <ctype.h>
#include <stdcountof.h>
#include <stdio.h>

/* Feature levels (KIP-584), which clients use to choose protocols. The levels are fixed. */
static const struct {
    const char *name;
    int16_t level;
} features[] = {
    {"metadata.version", 33}, /* 4.4-IV2, the level of the Kafka release that Esker follows. */
    {"share.version", 1},
    {"transaction.version", 2},
};
#define FEATURE_COUNT ((int32_t)(countof(features)))

static void list_features(struct esk_kafka_call *call,
                          struct esk_kafka_api_versions_response *response) {
    struct esk_kafka_api_versions_response_supported_feature_key *supported;
    struct esk_kafka_api_versions_response_finalized_feature_key *finalized;
    response->supported_features.items = ESK_KAFKA_NEW(call, supported, FEATURE_COUNT);
    response->finalized_features.items = ESK_KAFKA_NEW(call, finalized, FEATURE_COUNT);
    response->supported_features.count = response->finalized_features.count = FEATURE_COUNT;
    response->finalized_features_epoch = 1;
    for (int32_t i = 0; i < FEATURE_COUNT; i++) {
        supported[i].name = finalized[i].name = esk_slice_text(features[i].name);
        supported[i].min_version = supported[i].max_version = features[i].level;
        finalized[i].min_version_level = finalized[i].max_version_level = features[i].level;
    }
}

/* Returns whether a software name or version is valid under KIP-511: letters and digits, with '-'
 * and '.' allowed except at the ends. */
static bool is_software_name(struct esk_slice name) {
    for (size_t i = 0; i < name.size; i++) {
        bool is_inner = i > 0 && i + 1 < name.size;
        if (!isalnum(name.data[i]) && !(is_inner && (name.data[i] == '-' || name.data[i] == '.'))) {
            return false;
        }
    }
    return name.size > 0;
}

/* Checks the cluster id and node id that the client expects to reach. Returns INVALID_REQUEST if
 * only one is given, and REBOOTSTRAP_REQUIRED if they do not match this node. */
static int16_t check_addressee(const struct esk_kafka_call *call) {
    const struct esk_kafka_api_versions_request *request = call->request;
    bool is_named = request->cluster_id.data != nullptr;
    if (is_named != (request->node_id != -1)) {
        return ESK_KAFKA_ERR_INVALID_REQUEST;
    }
    bool is_this =
        request->node_id == (int32_t)esk_broker_node(call->broker) &&
        esk_slice_equal(request->cluster_id, esk_slice_text(esk_broker_cluster_id(call->broker)));
    return is_named && !is_this ? ESK_KAFKA_ERR_REBOOTSTRAP_REQUIRED : ESK_KAFKA_ERR_NONE;
}

static int16_t check_request(const struct esk_kafka_call *call) {
    const struct esk_kafka_api_versions_request *request = call->request;
    if (request == nullptr) { /* The request has an unsupported version and was not decoded. */
        return ESK_KAFKA_ERR_UNSUPPORTED_VERSION;
    }
    if (call->version >= 3 && (!is_software_name(request->client_software_name) ||
                               !is_software_name(request->client_software_version))) {
        return ESK_KAFKA_ERR_INVALID_REQUEST;
    }
    return call->version >= 5 ? check_addressee(call) : ESK_KAFKA_ERR_NONE;
}

static void record_software(struct esk_kafka_call *call) {
    const struct esk_kafka_api_versions_request *request = call->request;
    struct esk_kafka_session *session = call->session;
    (void)snprintf(session->software_name, sizeof session->software_name, "%.*s",
                   (int)request->client_software_name.size,
                   (const char *)request->client_software_name.data);
    (void)snprintf(session->software_version, sizeof session->software_version, "%.*s",
                   (int)request->client_software_version.size,
                   (const char *)request->client_software_version.data);
    if (call->options->applies_remedies) {
        session->remedies = esk_client_remedies_select(esk_client_remedies, session->software_name,
                                                       session->software_version);
    }
    if (session->software_name[0] != '\0') {
        esk_connection_set_software(
            session->connection,
            esk_kafka_format(call, "%s/%s", session->software_name, session->software_version));
    }
}

/* KafkaJS 2 begins with ApiVersions v2 and Metadata v6. Of the other known clients, only Java's
 * release 2.0 has this pair as its highest versions. */
void eski_kafka_infer_software(const struct eski_kafka_request *request) {
    enum { METADATA_KEY = 3 };
    struct eski_kafka_client *client = request->client;
    if (request->key == ESKI_KAFKA_API_VERSIONS_KEY) {
        client->may_be_kafkajs = request->call.version == 2;
    } else if (request->key == METADATA_KEY && client->may_be_kafkajs) {
        client->may_be_kafkajs = false;
        if (request->call.version == 6) {
            esk_connection_set_software(client->session.connection,
                                        esk_slice_text(ESK_SOFTWARE_KAFKAJS));
        }
    }
}

void esk_kafka_api_versions(struct esk_kafka_call *call) {
    const struct esk_kafka *kafka = eski_kafka_request_of(call)->client->shard->kafka;
    struct esk_kafka_api_versions_response_api_version keys[ESKI_KAFKA_KEYS];
    struct esk_kafka_api_versions_response response = {
        .error_code = check_request(call),
        .api_keys.items = keys,
        .finalized_features_epoch = -1,
    };
    if (response.error_code == ESK_KAFKA_ERR_NONE && call->version >= 3) {
        record_software(call);
    }
    bool reports = response.error_code == ESK_KAFKA_ERR_NONE || call->request == nullptr;
    for (int16_t key = 0; key < ESKI_KAFKA_KEYS && reports; key++) {
        const struct esk_kafka_api *api = kafka->by_key[key];
        if (api != nullptr) {
            keys[response.api_keys.count++] = (struct esk_kafka_api_versions_response_api_version){
                key, api->version_min, api->version_max, nullptr};
        }
    }
    if (response.error_code == ESK_KAFKA_ERR_NONE && call->version >= 3) {
        list_features(call, &response);
    }
    esk_kafka_answer(call, &response);
}
