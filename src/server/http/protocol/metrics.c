/* SPDX-License-Identifier: Apache-2.0 */
/* The HTTP server's metrics. */
#include "server/http/protocol/server_private.h"

#include "base/time_units.h"
#include "observe/exposition.h"
#include "runtime/loop.h"
#include "server/telemetry/telemetry.h"

void eski_metrics_register(struct eski_http_shard *shard) {
    shard->metrics = esk_metrics_create(shard->number);
    for (enum esk_operation operation = 0; operation < ESK_OPERATION_COUNT; operation++) {
        const char *labels[] = {"http", esk_operation_names[operation]};
        esk_metrics_add(shard->metrics, ESK_METRIC_REQUESTS_TOTAL, labels,
                        &shard->requests[operation]);
        esk_metrics_add(shard->metrics, ESK_METRIC_REQUEST_ERRORS_TOTAL, labels,
                        &shard->errors[operation]);
        esk_metrics_add_histogram(shard->metrics, ESK_METRIC_REQUEST_DURATION_SECONDS, labels,
                                  &shard->durations[operation]);
    }
    esk_refusals_register(&shard->refusals, shard->metrics, "http");
    const char *protocol[] = {"http"};
    esk_metrics_add(shard->metrics, ESK_METRIC_CONNECTIONS, protocol, &shard->connections);
    const char *done[] = {"http", "done"};
    const char *failed[] = {"http", "failed"};
    esk_metrics_add(shard->metrics, ESK_METRIC_TLS_HANDSHAKES_TOTAL, done, &shard->handshakes_done);
    esk_metrics_add(shard->metrics, ESK_METRIC_TLS_HANDSHAKES_TOTAL, failed,
                    &shard->handshakes_failed);
    if (shard->number == 0 && shard->http->options.certificate_expiry_ns) {
        esk_metrics_add(shard->metrics, ESK_METRIC_TLS_CERTIFICATE_EXPIRY_TIMESTAMP_SECONDS,
                        nullptr, shard->http->options.certificate_expiry_ns);
    }
    const struct esk_loop *loop = esk_broker_shard_loop(shard->broker);
    esk_metrics_add(shard->metrics, ESK_METRIC_LOOP_TURN_MAX_SECONDS, nullptr,
                    esk_loop_iteration_max_ns(loop));
    esk_metrics_add(shard->metrics, ESK_METRIC_LOOP_TURN_RECENT_MAX_SECONDS, nullptr,
                    esk_loop_iteration_recent_max_ns(loop));
}

/* Reads all shards' metric registries while those shards keep updating them. */
void esk_http_write_metrics(struct esk_http *http, struct esk_buffer *text) {
    uint32_t count = http->options.shard_count;
    uint32_t other_count = http->options.other_metrics_count;
    const struct esk_metrics *registries[count + other_count];
    for (uint32_t i = 0; i < count; i++) {
        registries[i] = http->shards[i].metrics;
    }
    for (uint32_t i = 0; i < other_count; i++) {
        registries[count + i] = http->options.other_metrics[i];
    }
    unsigned connections = atomic_load_explicit(&http->protocol.connections, memory_order_relaxed);
    esk_counter_set(&http->shards[0].connections, connections);
    esk_metrics_write(text, registries, count + other_count);
}

void esk_request_write_metrics(struct esk_request *request, struct esk_buffer *text) {
    struct esk_http *http = request->shard->http;
    esk_http_write_metrics(http, text);
    if (http->options.telemetry != nullptr) {
        esk_telemetry_write(http->options.telemetry,
                            esk_monotonic_ns(http->options.platform) / ESK_NS_PER_MS, text);
    }
    for (uint32_t i = 0; i < http->options.shard_count; i++) {
        esk_loop_iteration_reset(esk_broker_shard_loop(http->shards[i].broker));
    }
}
