/* SPDX-License-Identifier: Apache-2.0 */
/* A blocking Kafka client for the commands. It logs in, finds nodes and coordinators, and retries.
 * Responses are in the current arena. Each API has one version, which Esker and Kafka 4 accept. */
#pragma once

#include "kafka_tools/program.h"
#include "wire/kafka/codec.h"
#include "wire/kafka/codes.h"
#include "wire/kafka/messages.h"

#include <signal.h>

/* The low byte is the version, and the rest is the API's key. */
enum esk_tool_api {
    ESK_API_produce = 0 << 8 | 9,
    ESK_API_fetch = 1 << 8 | 12,
    ESK_API_list_offsets = 2 << 8 | 9,
    ESK_API_metadata = 3 << 8 | 12,
    ESK_API_offset_commit = 8 << 8 | 8,
    ESK_API_offset_fetch = 9 << 8 | 7,
    ESK_API_find_coordinator = 10 << 8 | 3,
    ESK_API_join_group = 11 << 8 | 7,
    ESK_API_heartbeat = 12 << 8 | 4,
    ESK_API_leave_group = 13 << 8 | 4,
    ESK_API_sync_group = 14 << 8 | 4,
    ESK_API_describe_groups = 15 << 8 | 5,
    ESK_API_list_groups = 16 << 8 | 5,
    ESK_API_sasl_handshake = 17 << 8 | 1,
    ESK_API_api_versions = 18 << 8 | 2,
    ESK_API_create_topics = 19 << 8 | 7,
    ESK_API_delete_topics = 20 << 8 | 5,
    ESK_API_init_producer_id = 22 << 8 | 4,
    ESK_API_describe_configs = 32 << 8 | 4,
    ESK_API_sasl_authenticate = 36 << 8 | 2,
    ESK_API_create_partitions = 37 << 8 | 3,
    ESK_API_delete_groups = 42 << 8 | 2,
    ESK_API_incremental_alter_configs = 44 << 8 | 1,
    ESK_API_offset_delete = 47 << 8 | 0,
    ESK_API_describe_user_scram_credentials = 50 << 8 | 0,
    ESK_API_alter_user_scram_credentials = 51 << 8 | 0,
    ESK_API_describe_quorum = 55 << 8 | 1,
    ESK_API_consumer_group_describe = 69 << 8 | 0,
};

#define ESK_ANY_NODE (-2) /* Any known address. Kafka's -1 stands for a missing node. */

struct esk_tool_client {
    const char *id;
    int64_t timeout_ms;                /* How long an operation is retried. */
    int32_t request_timeout_ms;        /* How long one response is awaited. */
    volatile sig_atomic_t stop_signal; /* If it is set, nothing is retried any more. */
};
extern struct esk_tool_client esk_tool_client;

/* The first error in a response, at any depth. A failed connection is NETWORK_EXCEPTION. */
struct esk_status {
    int16_t code;
    const char *text;
};

/* Reads --bootstrap-server and the client's properties. `file_flags` name the properties' file. */
void esk_client_configure(const char *id, const char *file_flags, const char *property_flags);

/* Sends a request once. Returns nullptr if the connection has failed. */
const void *esk_client_call(int32_t node, enum esk_tool_api api, const void *request,
                            struct esk_status *status);
/* Sends a request to a group's coordinator, or to any node if `group` is nullptr, until it gets a
 * lasting response. Without `status`, an error in the response ends the program. */
const void *esk_client_ask(const char *group, enum esk_tool_api api, const void *request,
                           struct esk_status *status);
#define ESK_CALL(node, api, request, status)                                                       \
    ((const struct esk_kafka_##api##_response *)esk_client_call(                                   \
        node, ESK_API_##api, (const struct esk_kafka_##api##_request *){request}, status))
#define ESK_ASK(group, api, request, status)                                                       \
    ((const struct esk_kafka_##api##_response *)esk_client_ask(                                    \
        group, ESK_API_##api, (const struct esk_kafka_##api##_request *){request}, status))

/* Returns false for no error and for a lasting one. Otherwise it pauses and returns true, or ends
 * the program when the timeout has passed. *since_ms starts as 0. */
bool esk_client_retries(const struct esk_status *status, int64_t *since_ms);
void esk_client_check(const struct esk_status *status); /* Ends the program at an error. */
struct esk_status esk_status_of(int16_t code, struct esk_slice message);

/* Describes these topics, or all if `topics` is nullptr. Errors remain in the response. */
const struct esk_kafka_metadata_response *esk_client_metadata(const struct esk_texts *topics,
                                                              bool may_create);
const struct esk_kafka_find_coordinator_response *esk_client_coordinator(const char *group);
