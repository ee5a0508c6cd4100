/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps the latest metrics that each Kafka client pushed to this node (KIP-714), for /metrics. They
 * are held in memory, with a limit for each client and a total limit. Any thread may call these
 * functions. There is one lock, which is not held while a push is parsed. */
#pragma once

#include "base/error.h"
#include "base/memory.h"
#include "model/uuid.h"

#define ESK_TELEMETRY_CLIENT_SERIES_MAX 1000

struct esk_telemetry;
/* Creates the store. bytes_max limits the memory of all clients and their series. */
struct esk_telemetry *esk_telemetry_create(size_t bytes_max);
void esk_telemetry_destroy(struct esk_telemetry *telemetry); /* Accepts nullptr. */

struct esk_telemetry_push {
    struct esk_uuid instance;
    struct esk_slice client_id;
    uint64_t owner;  /* The owner id of the client's API key. */
    uint64_t now_ms; /* From the monotonic clock. */
    uint32_t interval_ms;
    bool is_last;
    bool is_unsubscribed;     /* No subscription matches the client, so its series are dropped. */
    struct esk_slice metrics; /* OTLP MetricsData; see otlp.h. */
};
/* Replaces the client instance's series; series beyond the limits are counted and dropped. May take
 * a few milliseconds. Errors: ESK_ERR_CORRUPT (malformed metrics), ESK_ERR_THROTTLED (less than a
 * quarter of the interval since the previous push), ESK_ERR_INVALID (the instance has already made
 * its final push, or belongs to another API key). */
enum esk_err esk_telemetry_put(struct esk_telemetry *telemetry,
                               const struct esk_telemetry_push *push);

/* Appends, in Prometheus text format, the series of each client that pushed within the last three
 * intervals or the last minute. */
void esk_telemetry_write(struct esk_telemetry *telemetry, uint64_t now_ms, struct esk_buffer *out);
