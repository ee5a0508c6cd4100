/* SPDX-License-Identifier: Apache-2.0 */
/* Lists the client connections of all nodes, the busiest first. The broker does not own the
 * connections, so the connection layer registers a source on each shard. A listing is an operation
 * as described in broker.h. */
#pragma once

#include "broker/rpc/rpc.h"

#define ESK_CONNECTION_ROWS_MAX 10000 /* The most rows of one listing. */

/* Nodes send the next two lists in this order, so a new value needs a new field in the RPC. */
enum esk_connection_text {
    ESK_CONNECTION_USER, /* Empty before the client has authenticated. */
    ESK_CONNECTION_CLIENT_ID,
    ESK_CONNECTION_SOFTWARE,
    ESK_CONNECTION_ADDRESS, /* The client's IP address, without the port. */
    ESK_CONNECTION_PROTOCOL,
    ESK_CONNECTION_LISTENER,
    ESK_CONNECTION_TEXT_COUNT,
};
enum esk_traffic {
    ESK_TRAFFIC_REQUESTS,
    ESK_TRAFFIC_BYTES_RECEIVED,
    ESK_TRAFFIC_BYTES_SENT,
    ESK_TRAFFIC_COUNT,
};

struct esk_connection_row {
    uint32_t node;
    const char *texts[ESK_CONNECTION_TEXT_COUNT]; /* Empty if unknown; not always valid UTF-8. */
    uint16_t port;                                /* The client's port. */
    bool is_tls;
    uint64_t open_ms; /* The time since the connection was accepted. */
    uint64_t idle_ms; /* The time since the last traffic. */
    uint64_t totals[ESK_TRAFFIC_COUNT];
    uint64_t per_1000_s[ESK_TRAFFIC_COUNT]; /* The recent rates, in thousandths per second. */
};

struct esk_connection_source {
    /* Appends a struct esk_connection_row for each of the shard's connections, in the shard's loop.
     * The texts must stay valid until `scratch` is freed or the loop iteration ends. */
    void (*list)(struct esk_connection_source *source, struct esk_arena *scratch,
                 struct esk_buffer *rows);
    struct esk_clients_table *clients; /* The shard's accounts of clients (clients/table.h). */
};
/* Sets the shard's source, which is borrowed; nullptr removes it. Call it in the shard's loop. */
void esk_broker_set_connection_source(struct esk_broker_shard *shard,
                                      struct esk_connection_source *source);

struct esk_connection_query {
    struct esk_slice texts[ESK_CONNECTION_TEXT_COUNT]; /* Each must match, unless it is nullptr. */
    uint32_t limit;                                    /* 1 to ESK_CONNECTION_ROWS_MAX. */
};

struct esk_connection_listing {
    struct esk_connection_query query;
    void (*done)(struct esk_connection_listing *listing);
    /* Output; the caller zeroes it first, and frees the arena after `done`. */
    struct esk_arena arena;
    struct esk_connection_row *rows;
    size_t count;
    uint64_t total; /* The number of matching connections, including those beyond the limit. */
    /* The nodes whose connections are missing, because they did not respond. */
    struct esk_node_set missed;
};
void esk_broker_list_connections(struct esk_broker_shard *shard,
                                 struct esk_connection_listing *listing);

extern const struct esk_rpc_kind esk_connections_rpc;
