/* SPDX-License-Identifier: Apache-2.0 */
/* The ES01 server, which serves produce and consume requests in binary frames over long-lived
 * connections. docs/reference/protocol-es01.md specifies the protocol.
 *
 * The main thread creates the server, passes esk_es01_server to esk_server_listen, and destroys the
 * server after esk_server_stop. */
#pragma once

#include "broker/broker.h"
#include "observe/exposition.h"
#include "server/connection/connection.h"

struct esk_es01_options {
    struct esk_platform *platform;
    struct esk_broker *broker; /* Must be started. */
    uint32_t shard_count;      /* The same as the connection layer's. */
    const struct esk_log *log;
    struct esk_logins *logins; /* Checks passwords and tokens; borrowed, and may be nullptr. */
    uint64_t body_bytes_max;   /* The limit for a request's payload after decompression. */
    uint32_t connections_per_address_max;
    uint32_t idle_ms;  /* A connection without requests is closed after this time. */
    uint32_t hello_ms; /* The time allowed from connecting to the end of the ES01 handshake. */
    /* The time allowed to receive a frame, plus one second for each 16 KiB received. */
    uint32_t frame_ms;
};
void esk_es01_options_init(struct esk_es01_options *options);

struct esk_es01;
struct esk_es01 *esk_es01_create(const struct esk_es01_options *options);
void esk_es01_destroy(struct esk_es01 *es01);
struct esk_protocol_server *esk_es01_server(struct esk_es01 *es01);
/* Returns one shard's ES01 metrics, borrowed. */
const struct esk_metrics *esk_es01_metrics(const struct esk_es01 *es01, uint32_t shard);
