/* SPDX-License-Identifier: Apache-2.0 */
/* The parts of the client: the brokers' addresses (source.c), a connection and its queue of calls
 * (connection.c), the encoding of one call (frames.c), and the calls that prepare a new connection
 * (handshake.c and sasl.c). */
#pragma once

#include "broker/core/broker_private.h"
#include "broker/source/credentials.h"
#include "broker/source/source.h"
#include "platform/network.h"
#include "security/scram_client.h"

struct eski_source_broker {
    int32_t node; /* ESK_SOURCE_ANY for a bootstrap server. */
    char address[ESK_ADDRESS_BYTES_MAX];
};

/* An access token for OAUTHBEARER. A zeroed struct has none. */
struct eski_source_token {
    char *text;
    uint64_t lifetime_ms;
    uint64_t renewal_ns; /* New connections use it until then. */
    uint64_t file_hash;  /* Of the credentials with which it was fetched. */
};

struct esk_source {
    struct esk_broker_shard *shard;
    char *credentials;
    /* An array of struct eski_source_broker: the bootstrap servers, and then the brokers of the
     * last Metadata response. */
    struct esk_buffer brokers;
    size_t bootstrap_count;
    size_t turn; /* Selects the broker for ESK_SOURCE_ANY. */
    struct esk_link connections;
    uint64_t connection_serial;
    struct eski_source_token token; /* The last one, which spares the provider a request. */
};

struct eski_source_connection {
    struct esk_link link;
    struct esk_source *source;
    int32_t node;
    uint8_t queue;
    struct esk_timer timer;
    struct esk_link queued;   /* The unfinished calls; only the first can have been sent. */
    struct esk_link finished; /* The calls whose `done` is still to run. */
    uint64_t resume_ns;       /* The end of a throttle time, or of the pause after a failure. */
    uint64_t pause_ns;        /* The last pause after a failure; 0 after a response. */
    size_t skipped;           /* For ESK_SOURCE_ANY: the unreachable brokers since search_ns. */
    uint64_t search_ns;

    /* A closed connection has neither of these, and a usable connection has only the stream. */
    struct eski_source_handshake *handshake;
    struct esk_stream *stream;
    char address[ESK_ADDRESS_BYTES_MAX];
    uint64_t serial;
    uint64_t expiry_ns; /* After this time, the next call gets a new stream. */
    bool is_used;       /* The stream has carried a call beyond the handshake. */
    struct esk_kafka_api_versions_response_api_version versions[ESK_SOURCE_APIS];
    char cluster_id[ESK_SOURCE_CLUSTER_ID_BYTES];

    struct esk_source_call *sent; /* The call whose response is awaited, or nullptr. */
    uint32_t correlation_id;
    uint64_t deadline_ns;
    uint8_t head[8]; /* The response's size and correlation id. */
    size_t head_size;
};

/* --- source.c --- */

/* Returns the node's current address, or nullptr if the node is unknown. */
const char *eski_source_address(const struct esk_source *source, int32_t node);
size_t eski_source_broker_count(const struct esk_source *source);
void eski_source_learn(struct esk_source *source,
                       const struct esk_kafka_metadata_response *metadata);

/* --- connection.c --- */

struct eski_source_connection *eski_source_connection_create(struct esk_source *source,
                                                             int32_t node);
void eski_source_connection_destroy(struct eski_source_connection *connection);
/* Lets the connection continue soon, from the loop. */
void eski_source_connection_wake(struct eski_source_connection *connection);

/* --- frames.c --- */

/* Stores the broker's versions. With nullptr, stores the versions that the handshake presumes. */
void eski_source_set_versions(struct eski_source_connection *connection,
                              const struct esk_kafka_api_versions_response *response);
/* Writes the call's request to the stream, and makes it the call `sent`. */
enum esk_err eski_source_write(struct eski_source_connection *connection,
                               struct esk_source_call *call, struct esk_error *error);
/* Continues to read the response of the call `sent`. Returns ESK_ERR_AGAIN until it is decoded. */
enum esk_err eski_source_read(struct eski_source_connection *connection, struct esk_error *error);
void eski_source_free_response(struct esk_source_call *call);

/* --- handshake.c --- */

void eski_source_handshake_begin(struct eski_source_connection *connection);
/* Takes the next step while no call is in flight, and ends the handshake after the last step.
 * Returns ESK_ERR_AGAIN while a worker is busy, which then wakes the connection. */
enum esk_err eski_source_handshake_step(struct eski_source_connection *connection,
                                        struct esk_error *error);
/* Returns the likely cause of a lost connection at the handshake's current step, or "". */
const char *eski_source_handshake_hint(const struct eski_source_handshake *handshake);
void eski_source_handshake_end(struct eski_source_connection *connection);

/* --- token.c --- */

/* Asks the provider for a token, and sets its text and lifetime. It blocks for up to 5 s. */
enum esk_err eski_source_token_fetch(const struct esk_source_credentials *credentials,
                                     struct eski_source_token *token, struct esk_error *error);
void eski_source_token_fini(struct eski_source_token *token); /* Wipes it, and leaves it zeroed. */

/* --- sasl.c --- */

struct eski_source_sasl {
    const struct esk_source_credentials *credentials;
    struct esk_buffer message; /* The next message for the broker. */
    struct esk_scram_client scram;
};

/* Builds the only message of OAUTHBEARER. */
void eski_source_sasl_present(struct eski_source_sasl *sasl, const char *token);
/* Builds the first message of SCRAM, or the only message of PLAIN. */
void eski_source_sasl_begin(struct eski_source_sasl *sasl, struct esk_platform *platform);
/* Checks that the broker's last message proves that it knows the password too. */
enum esk_err eski_source_sasl_verify(const struct eski_source_sasl *sasl, struct esk_slice message,
                                     struct esk_error *error);
void eski_source_sasl_fini(struct eski_source_sasl *sasl);
