/* SPDX-License-Identifier: Apache-2.0 */
/* Converts the OpenTelemetry MetricsData protobuf that Kafka clients push (KIP-714) to Prometheus
 * samples. It supports gauges and sums, which are all that the Java client and librdkafka send. The
 * functions have no shared state, and any thread may call them. */
#pragma once

#include "base/error.h"
#include "base/memory.h"

#define ESK_OTLP_PREFIX "kafka_client_"

struct esk_otlp_sample {
    struct esk_slice name; /* A valid Prometheus name that begins with ESK_OTLP_PREFIX. */
    /* The labels, sorted, each in the form `,topic="orders"`. Labels that the broker adds itself
     * are omitted. */
    struct esk_slice labels;
    bool is_counter;
    double value;
};

struct esk_otlp_visitor {
    void *context;
    /* The sample is valid only during the call. */
    void (*sample)(void *context, const struct esk_otlp_sample *sample);
    /* Output: the number of metrics or samples dropped for an unsupported type, an unusable name or
     * too many labels. */
    uint64_t dropped;
};

/* Calls the visitor for each sample. Returns ESK_ERR_CORRUPT for a malformed message; samples
 * before the error have been visited. */
enum esk_err esk_otlp_read(struct esk_slice bytes, struct esk_otlp_visitor *visitor);

/* Appends a quoted label value, cut at 255 bytes or at the first invalid UTF-8. Control characters
 * become spaces. */
void esk_otlp_quote(struct esk_buffer *out, struct esk_slice value);
