/* SPDX-License-Identifier: Apache-2.0 */
/* Serves Kafka's protocol on the connection layer: framing, headers, response order and deadlines.
 * The APIs are implemented by the table that is passed to the server.
 * docs/reference/kafka-compatibility.md specifies the behaviour.
 *
 * The main thread calls esk_kafka_create, passes esk_kafka_server to esk_server_listen, and later
 * calls esk_server_stop and esk_kafka_destroy. */
#pragma once

#include "observe/exposition.h"
#include "server/connection/connection.h"
#include "server/kafka/protocol/call.h"

#define ESK_KAFKA_REQUEST_BYTES_MAX (100u << 20) /* Kafka's socket.request.max.bytes */

enum esk_kafka_grant {
    ESK_KAFKA_ANYONE, /* Allowed before authentication, when any other API closes the connection. */
    /* Any API key may call it; the handler authorizes each topic, group or resource. */
    ESK_KAFKA_KEY,
    /* The API needs its operation on the cluster (definitions/needs.toml), or else an admin key.
     * Other callers get a top-level CLUSTER_AUTHORIZATION_FAILED. */
    ESK_KAFKA_ADMIN,
};

enum esk_kafka_audit {
    /* The API is administrative. If its handler writes no audit line, the server writes one. */
    ESK_AUDITED,
    /* The API changes nothing, or clients call it for their ordinary work. */
    ESK_UNAUDITED,
};

struct esk_kafka_api {
    const char *name; /* The API's name in definitions/kafka. */
    int16_t version_min;
    int16_t version_max;
    enum esk_kafka_grant grant;
    enum esk_kafka_audit audit;
    void (*handler)(struct esk_kafka_call *call);
};

struct esk_kafka_options {
    struct esk_platform *platform;
    struct esk_broker *broker; /* Must already be started. */
    uint32_t shard_count;      /* Must equal the esk_server's shard count. */
    const struct esk_log *log;
    struct esk_logins *logins; /* Checks passwords and tokens; borrowed, and may be nullptr. */
    const struct esk_kafka_api *apis; /* Ends with an entry whose name is nullptr; borrowed. */
    /* Partitions of a topic that Metadata creates; 0 disables automatic creation. */
    uint32_t auto_create_partitions;
    uint32_t default_partitions; /* For CreateTopics; 0 selects auto_create_partitions, or 1. */
    /* The broker has Kafka's configuration, so its clients' new topics keep Kafka's seven days. */
    bool has_kafka_retention;
    uint32_t connections_per_address_max;
    uint32_t idle_ms;                /* A connection closes after this long without a request. */
    uint32_t session_ms;             /* Time until a client must re-authenticate; 0 means never. */
    struct esk_trace *trace;         /* The live protocol trace; borrowed, and may be nullptr. */
    struct esk_telemetry *telemetry; /* The store of client metrics; borrowed. */
    /* Interval at which every client must push all its metrics (KIP-714); 0 means never. */
    uint32_t client_metrics_ms;
    bool applies_remedies; /* --client-remedies */
};

struct esk_kafka;
struct esk_kafka *esk_kafka_create(const struct esk_kafka_options *options);
void esk_kafka_destroy(struct esk_kafka *kafka);
struct esk_protocol_server *esk_kafka_server(struct esk_kafka *kafka);
/* Returns one shard's Kafka protocol metrics, which the server continues to own. */
const struct esk_metrics *esk_kafka_metrics(const struct esk_kafka *kafka, uint32_t shard);

/* Handles ApiVersions (KIP-35) by reporting the API table. */
void esk_kafka_api_versions(struct esk_kafka_call *call);
