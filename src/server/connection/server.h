/* SPDX-License-Identifier: Apache-2.0 */
/* The connection layer under all protocol servers. It listens, accepts connections and distributes
 * them over the shards' event loops. A protocol server handles the bytes (connection.h).
 *
 * Life cycle: create, listen once for each listener, stop. Call these functions from the
 * main thread while the loops run. Each may block. */
#pragma once

#include "broker/broker.h"
#include "server/connection/listener.h"

struct esk_server;
struct esk_certificates;

struct esk_server_options {
    struct esk_platform *platform;
    struct esk_loop **loops; /* One running src/runtime loop for each shard. */
    uint32_t shard_count;
    /* Buffered input is charged to its memory budget; nullptr for no budget. */
    struct esk_broker *broker;
    struct esk_compute_pool *compute; /* Runs handshakes. May be nullptr if no listener uses TLS. */
    struct esk_executor
        *readers; /* Read evicted output again. May be nullptr if none is evicted. */
    /* Output is spilled to the storage while others wait for this memory. Both may be nullptr. */
    struct esk_read_memory *read_memory;
    const struct esk_storage *storage;
    /* About the most bytes that a socket queues beyond those in flight; 0 for the system's limit.
     */
    uint32_t unsent_bytes_max;
    uint64_t large_unsent_bytes; /* What the sockets of a few fast readers may queue together. */
    const struct esk_log *log;
    /* Clients can turn to other nodes, so after a pause of this process the requests of those that
     * have disconnected meanwhile are dropped. */
    bool is_in_cluster;
    uint32_t handshake_ms;    /* The time allowed from accept to the end of the TLS handshake. */
    uint32_t connections_max; /* 0 means as many as the descriptor limit allows. */
    /* A client that reads none of its pending output for this long is dropped, unless its protocol
     * server's may_pause grants it more time. */
    uint32_t stall_ms;
    /* After the last response, the connection closes when the client has sent nothing for this
     * long. */
    uint32_t linger_ms;
    uint32_t stop_ms; /* The time that requests in flight get to complete when the server stops. */
};
void esk_server_options_init(struct esk_server_options *options);

/* Creates the server, and raises the process's descriptor limit as far as permitted. */
struct esk_server *esk_server_create(const struct esk_server_options *options);

#define ESK_SERVER_ADDRESS_BYTES 80
#define ESK_SERVER_ADDRESSES_MAX 16
struct esk_server_addresses {
    uint32_t count;
    char texts[ESK_SERVER_ADDRESSES_MAX][ESK_SERVER_ADDRESS_BYTES]; /* "ADDR:PORT", "[ADDR]:PORT" */
};
/* Returns whether a text of esk_server_addresses is a loopback address. */
bool esk_server_address_is_loopback(const char *address);
/* Listens at listener->bind. For a name, it binds every resolved address that this machine has.
 * Port 0 picks one free port for all addresses. `addresses` receives the bound addresses. The
 * listener is copied, and what it points to is borrowed until esk_server_stop returns.
 * `certificates` enables TLS and is borrowed during the call; nullptr means plain connections.
 * Errors: ESK_ERR_INVALID (no such address), ESK_ERR_CONFLICT (in use), ESK_ERR_PERMISSION,
 * ESK_ERR_IO. */
enum esk_err esk_server_listen(struct esk_server *server, const struct esk_listener *listener,
                               struct esk_certificates *certificates,
                               struct esk_server_addresses *addresses, struct esk_error *error);
/* Makes the open listener with this name, which is at 127.0.0.1, accept connections at the same
 * port of ::1 too. Does nothing if the machine lacks ::1, or if a listener of this server is there
 * already. Returns ESK_ERR_CONFLICT if another socket has the port. */
enum esk_err esk_server_add_ipv6_alias(struct esk_server *server, const char *name,
                                       struct esk_error *error);
/* Begins to accept connections, which have waited until now. Call it once, after the last
 * esk_server_listen, so that a client that is served finds all listeners. Error: ESK_ERR_IO. */
enum esk_err esk_server_accept(struct esk_server *server, struct esk_error *error);

/* Makes every listener that uses the `old` certificates use `renewed` for new connections. Open
 * connections keep the old ones. Both are borrowed during the call. */
void esk_server_replace_certificates(struct esk_server *server, const struct esk_certificates *old,
                                     struct esk_certificates *renewed);

/* Stops accepting, gives requests in flight stop_ms to complete, closes all connections and frees
 * the server. It waits without a time limit for requests that are still in the broker, so the
 * broker must still be running. */
void esk_server_stop(struct esk_server *server);
