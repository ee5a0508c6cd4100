/* SPDX-License-Identifier: Apache-2.0 */
/* A Kafka client that reads from the source cluster of a mirror. It belongs to one shard's loop,
 * never blocks, and runs no callback inside a call.
 *
 * The client opens one connection for each broker that it is asked to call, and one for
 * ESK_SOURCE_ANY. A new connection reads the credentials file, negotiates versions, logs in and
 * asks for the cluster's id. It then sends its calls one at a time and in order, and pauses for the
 * throttle time of each response. A connection that fails ends all its calls, and the next call
 * reconnects after a pause of up to a second, so a caller may retry at once. */
#pragma once

#include "base/list.h"
#include "base/memory.h"
#include "broker/source/budget.h"
#include "wire/kafka/codes.h"
#include "wire/kafka/messages.h"

/* The only APIs that can be sent. None of them changes the source. Each comment gives the versions,
 * of which the client uses the highest that the broker has. */
enum esk_source_api {
    ESK_SOURCE_METADATA, /* 7 to 12; topic ids from 10. allow_auto_topic_creation must be false. */
    ESK_SOURCE_FETCH,    /* 11 to 13; 13 has topic ids instead of names. replica_id must be -1. */
    ESK_SOURCE_LIST_OFFSETS,            /* 4 to 7 */
    ESK_SOURCE_OFFSET_FOR_LEADER_EPOCH, /* 2 to 4 */
    ESK_SOURCE_DESCRIBE_CONFIGS,        /* 1 to 4 */
    ESK_SOURCE_LIST_GROUPS,             /* 2 to 5; a broker lists the groups that it coordinates. */
    ESK_SOURCE_OFFSET_FETCH,            /* 5 to 8; 8 has `groups` instead of one group. */
    ESK_SOURCE_DESCRIBE_ACLS,           /* 1 to 3 */
    ESK_SOURCE_DESCRIBE_GROUPS,         /* 2 to 5 */
    ESK_SOURCE_CONSUMER_GROUP_DESCRIBE, /* 0; only for a broker that lists such groups. */
    ESK_SOURCE_DESCRIBE_SHARE_GROUP_OFFSETS, /* 0 to 1; likewise. 1 has the lag. */
    ESK_SOURCE_LIST_CONFIG_RESOURCES,        /* 1; only if esk_source_serves says so. */
    /* Only the client itself sends these three. */
    ESK_SOURCE_API_VERSIONS,
    ESK_SOURCE_SASL_HANDSHAKE,
    ESK_SOURCE_SASL_AUTHENTICATE,
    ESK_SOURCE_APIS,
};

/* As a node id: any broker. The client tries the bootstrap servers, and then the known brokers. */
#define ESK_SOURCE_ANY (-1)
#define ESK_SOURCE_TIMEOUT_MS 15000
#define ESK_SOURCE_CLUSTER_ID_BYTES 128

/* One request and its response. The caller zeroes it before its first use, and sets the first seven
 * members. The call and its request stay valid until `done` runs or the call is released. */
struct esk_source_call {
    enum esk_source_api api;
    int32_t node; /* A broker that a Metadata response of this client named, or ESK_SOURCE_ANY. */
    const void *request; /* The API's struct of wire/kafka/messages.h, filled for all versions. */
    int16_t version_max; /* Lowers the API's highest version, unless it is 0. */
    uint8_t queue; /* Calls for one broker share a connection only if their queues are equal. */
    /* How long the broker may stay silent after the request; 0 selects ESK_SOURCE_TIMEOUT_MS. Waits
     * for a throttle or for memory do not count. */
    uint32_t timeout_ms;
    void (*done)(struct esk_source_call *call); /* May use or destroy the client. */

    /* error.code is ESK_OK if there is a response, whose own error codes the caller checks. The
     * text of an error names the broker's address, and holds no secret. The codes are:
     * - ESK_ERR_UNAVAILABLE or ESK_ERR_TIMEOUT: the broker is unknown or unreachable.
     * - ESK_ERR_INVALID or ESK_ERR_UNAUTHENTICATED: the credentials are unusable or refused.
     * - ESK_ERR_UNSUPPORTED: the broker has none of the API's versions.
     * - ESK_ERR_CORRUPT or ESK_ERR_TOO_LARGE: the response is malformed or too large. */
    struct esk_error error;
    const void *response;    /* Untrusted. It counts against --memory until the call is released. */
    struct esk_block *block; /* The bytes to which the response's slices point; may be retained. */
    int16_t version;
    uint64_t connection; /* Identifies the connection. It is not 0, and changes on reconnection. */
    char cluster_id[ESK_SOURCE_CLUSTER_ID_BYTES]; /* Of the broker that responded; printable. */

    struct {
        struct esk_broker_shard *shard;
        struct eski_source_connection *owner; /* nullptr unless `done` is still to run. */
        struct esk_link link;
        struct esk_arena arena;
        uint64_t counted_bytes;
        bool has_records;
    } internal;
};

/* Creates a client, and copies both texts. `credentials` is a file name or, for plain TCP, nullptr
 * or empty. */
struct esk_source *esk_source_create(struct esk_broker_shard *shard, const char *bootstrap_servers,
                                     const char *credentials);
/* Closes the connections at once; accepts nullptr. Unfinished calls never get `done`, and the
 * responses of finished calls stay valid. Every client must be destroyed when its shard stops. */
void esk_source_destroy(struct esk_source *source);

/* Returns whether the broker that last responded for ESK_SOURCE_ANY has a version of the API. */
bool esk_source_serves(const struct esk_source *source, enum esk_source_api api);
/* Releases the call's previous response, and queues the call. A large Fetch response waits for
 * memory, so a caller must never keep one until another has arrived. */
void esk_source_send(struct esk_source *source, struct esk_source_call *call);
/* Frees the response, or cancels an unfinished call. Does nothing for a zeroed or released call. */
void esk_source_release(struct esk_source_call *call);

/* These functions check a mirror's settings without I/O, and return ESK_ERR_INVALID. */
enum esk_err esk_source_check_servers(const char *bootstrap_servers, struct esk_error *error);
enum esk_err esk_source_check_credentials(const struct esk_broker_shard *shard, const char *name,
                                          struct esk_error *error);

/* Returns the name of a Kafka error, such as "TOPIC_AUTHORIZATION_FAILED". */
const char *esk_source_error_name(int16_t code);
/* Explains an error code of the source in a sentence, with its remedy. */
struct esk_source_refusal {
    char text[200];
};
struct esk_source_refusal esk_source_refusal(int16_t code);
/* Copies untrusted text for a message. Cuts it to fit, and replaces all but printable ASCII. */
void esk_source_copy_text(struct esk_slice text, char *copy, size_t copy_bytes);
