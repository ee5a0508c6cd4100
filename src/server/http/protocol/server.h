/* SPDX-License-Identifier: Apache-2.0 */
/* An HTTP/1.1 server on the connection layer, for a given route table. Call these functions from
 * the main thread. */
#pragma once

#include "broker/broker.h"
#include "server/connection/connection.h"

struct esk_oidc_options;
struct esk_route;

struct esk_http_options {
    struct esk_platform *platform;
    struct esk_broker *broker; /* Must be started. */
    uint32_t shard_count;      /* The same as the connection layer's. */
    const struct esk_log *log;
    struct esk_logins *logins; /* Checks passwords and tokens; borrowed, and may be nullptr. */
    const struct esk_oidc_options *oidc; /* For the console; borrowed, and may be nullptr. */
    uint64_t body_bytes_max;
    uint32_t head_ms; /* The time allowed from a request's first byte to the end of its head. */
    /* The time allowed to receive a request body, plus one second for each 16 KiB received. */
    uint32_t body_ms;
    uint32_t idle_ms; /* The idle time allowed between requests. */
    /* When the TLS certificate expires, as Unix time, for the metrics; may be nullptr. */
    const struct esk_counter *certificate_expiry_ns;
    /* The other protocol servers' metrics, which /metrics includes. */
    const struct esk_metrics *const *other_metrics;
    uint32_t other_metrics_count;
    /* This and `telemetry` belong to the Kafka listener; nullptr if that is off. */
    struct esk_trace *trace;
    struct esk_telemetry *telemetry;
    /* The origins whose pages may call this server, such as https://ui.example. Each has at most
     * ESK_HTTP_ORIGIN_BYTES_MAX bytes. Borrowed. */
    const char *const *cors_origins;
    size_t cors_origin_count;
    const char *allowed_hosts;   /* The value of --allowed-hosts, or nullptr; borrowed. */
    bool limits_registry_fields; /* --registry-fields is confluent-7. */
    struct esk_rescue *rescue;   /* Borrowed; nullptr without a cluster key. */
    const char *hosts_path;      /* The path of the hosts file; borrowed. */
#ifdef ESK_TEST_HOOKS
    /* Only in builds with test hooks: the operation that is made to fail with an internal error,
     * "all" for every operation, or nullptr. */
    const char *failing_operation;
#endif
};
void esk_http_options_init(struct esk_http_options *options);

struct esk_http;
/* Creates the server. `routes` has ESK_ROUTE_COUNT entries and is borrowed. */
struct esk_http *esk_http_create_with_routes(const struct esk_http_options *options,
                                             const struct esk_route *routes);
void esk_http_destroy(struct esk_http *http);
struct esk_protocol_server *esk_http_server_of(struct esk_http *http);

/* Appends the metrics of all protocol servers. Any thread may call it while they serve. */
void esk_http_write_metrics(struct esk_http *http, struct esk_buffer *text);
