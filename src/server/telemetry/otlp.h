/* SPDX-License-Identifier: Apache-2.0 */
/* OpenTelemetry's MetricsData in protobuf, as Kafka's clients push it, read into Prometheus' terms.
 * Gauges and sums are taken, which is all that Java and librdkafka send. Pure; any thread. */
#ifndef ESK_SERVER_TELEMETRY_OTLP_H
#define ESK_SERVER_TELEMETRY_OTLP_H

#include "base/error.h"
#include "base/memory.h"

#define ESK_OTLP_PREFIX "kafka_client_"

struct esk_otlp_sample {
    struct esk_slice name;   /* a valid one, beginning with ESK_OTLP_PREFIX */
    struct esk_slice labels; /* `,topic="orders"` for each, sorted; none is one of the broker's */
    bool is_counter;
    double value;
};

struct esk_otlp_visitor {
    void *context;
    void (*sample)(void *context, const struct esk_otlp_sample *sample); /* borrows */
    uint64_t dropped; /* out: of another kind, or with too long or too many names */
};

/* ESK_ERR_CORRUPT: no such message; samples before the damage were visited. */
enum esk_err esk_otlp_read(struct esk_slice bytes, struct esk_otlp_visitor *visitor);

/* Appends a label's value in quotes, as far as it is UTF-8; control characters become spaces. */
void esk_otlp_quote(struct esk_buffer *out, struct esk_slice value);

#endif
