/* SPDX-License-Identifier: Apache-2.0 */
/* GetTelemetrySubscriptions and PushTelemetry (KIP-714). A client's subscription is recomputed for
 * each request, and the subscription id is its hash. So GetTelemetrySubscriptions stores no state,
 * any node can accept a push, and a changed subscription causes UNKNOWN_SUBSCRIPTION_ID. */
#include "server/kafka/telemetry/handlers.h"

#include "base/hash.h"
#include "base/time_units.h"
#include "broker/report/subscriptions.h"
#include "model/codec.h"
#include "server/kafka/protocol/server.h"
#include "server/telemetry/telemetry.h"

#define PUSH_BYTES_MAX (1 << 20) /* Kafka's telemetry.max.bytes */
#define INFLATED_BYTES_MAX (4u << 20)

typedef struct esk_kafka_get_telemetry_subscriptions_response subscription;

struct pushing {
    struct esk_telemetry_push push;
    enum esk_err err;
};

/* Merges one subscription into `wanted`. The shortest interval wins, and "*" replaces all other
 * prefixes. */
static void add_subscription(subscription *wanted, struct esk_buffer *prefixes,
                             struct esk_slice metrics, uint32_t interval_ms) {
    static const struct esk_slice everything = {(const uint8_t *)"*", 1};
    interval_ms = interval_ms > 0 ? interval_ms : ESK_PUSH_INTERVAL_MS_DEFAULT;
    if (wanted->push_interval_ms == 0 || (int32_t)interval_ms < wanted->push_interval_ms) {
        wanted->push_interval_ms = (int32_t)interval_ms;
    }
    for (struct esk_slice prefix; esk_subscription_next(&metrics, &prefix);) {
        esk_buffer_append(prefixes, &prefix, sizeof prefix);
        if (esk_slice_equal(prefix, everything)) {
            wanted->requested_metrics.items = &everything;
            wanted->requested_metrics.count = 1;
        }
    }
}

static void add_subscriptions(struct esk_kafka_call *call, subscription *wanted) {
    const struct esk_subscriptions *all = esk_broker_subscriptions(call->broker);
    struct esk_buffer prefixes = {0};
    char instance[ESK_UUID_TEXT_BYTES];
    esk_uuid_text(wanted->client_instance_id.bytes, instance);
    const struct esk_slice attributes[ESK_CLIENT_ATTRIBUTES] = {
        [ESK_CLIENT_INSTANCE_ID] = esk_slice_text(instance),
        [ESK_CLIENT_ID] = call->client_id,
        [ESK_CLIENT_SOFTWARE_NAME] = esk_slice_text(call->session->software_name),
        [ESK_CLIENT_SOFTWARE_VERSION] = esk_slice_text(call->session->software_version),
        [ESK_CLIENT_SOURCE_ADDRESS] = esk_slice_text(call->session->client_host + 1),
    };
    if (call->options->client_metrics_ms > 0) {
        add_subscription(wanted, &prefixes, esk_slice_text("*"), call->options->client_metrics_ms);
    }
    for (size_t at = 0; at < all->count; at++) {
        const struct esk_catalogue_metrics_subscribed one = esk_subscription_at(all, at);
        if (esk_subscription_matches(one.match, attributes)) {
            add_subscription(wanted, &prefixes, one.metrics, one.interval_ms);
        }
    }
    if (wanted->requested_metrics.count == 0 && prefixes.size > 0) {
        wanted->requested_metrics.items =
            memcpy(esk_kafka_alloc(call, 1, prefixes.size), prefixes.data, prefixes.size);
        wanted->requested_metrics.count = (int32_t)(prefixes.size / sizeof(struct esk_slice));
    }
    if (wanted->push_interval_ms == 0) {
        wanted->push_interval_ms = ESK_PUSH_INTERVAL_MS_DEFAULT;
    }
    esk_buffer_fini(&prefixes);
}

/* Computes a client's subscription. The metric prefixes point into the catalogue. */
static subscription subscription_of(struct esk_kafka_call *call, struct esk_kafka_uuid instance) {
    static const int8_t codecs[] = {ESK_CODEC_ZSTD, ESK_CODEC_LZ4, ESK_CODEC_GZIP,
                                    ESK_CODEC_SNAPPY};
    subscription wanted = {
        .client_instance_id = instance,
        .accepted_compression_types = {codecs, sizeof codecs},
        .telemetry_max_bytes = PUSH_BYTES_MAX,
    };
    add_subscriptions(call, &wanted);
    uint32_t hash = esk_crc32c((uint32_t)wanted.push_interval_ms, instance.bytes, sizeof instance);
    for (int32_t i = 0; i < wanted.requested_metrics.count; i++) {
        const struct esk_slice prefix = wanted.requested_metrics.items[i];
        hash = esk_crc32c(hash + 1, prefix.data, prefix.size);
    }
    wanted.subscription_id = (int32_t)hash;
    return wanted;
}

void esk_kafka_get_telemetry_subscriptions(struct esk_kafka_call *call) {
    const struct esk_kafka_get_telemetry_subscriptions_request *request = call->request;
    struct esk_kafka_uuid instance = request->client_instance_id;
    if (esk_uuid_is_none(instance.bytes)) {
        struct esk_uuid made;
        esk_random_bytes(call->options->platform, &made, sizeof made);
        made = esk_uuid_from_random(made);
        memcpy(instance.bytes, made.bytes, sizeof made);
    }
    subscription response = subscription_of(call, instance);
    /* Other clients always get an id, because Java's client rejects a response without one. */
    if (response.requested_metrics.count == 0 &&
        esk_kafka_has_remedy(call, ESK_REMEDY_WITHHOLD_INSTANCE_ID)) {
        response.client_instance_id = request->client_instance_id;
    }
    esk_kafka_answer(call, &response);
}

static void answer_push(struct esk_kafka_call *call, int16_t code) {
    if (code != ESK_KAFKA_ERR_NONE) {
        (void)esk_kafka_fail(call, ESK_ERR_INVALID, nullptr);
    }
    esk_kafka_answer(call, &(struct esk_kafka_push_telemetry_response){.error_code = code});
}

/* Decompresses and stores the pushed metrics, on a helper thread. */
static void store_push(struct esk_kafka_call *call) {
    const struct esk_kafka_push_telemetry_request *request = call->request;
    struct pushing *pushing = call->state;
    struct esk_buffer inflated = {0};
    if (request->compression_type != ESK_CODEC_NONE && request->metrics.size > 0) {
        pushing->err = esk_inflate((enum esk_codec)request->compression_type, request->metrics,
                                   INFLATED_BYTES_MAX, &inflated, nullptr);
        pushing->push.metrics = esk_buffer_slice(&inflated);
    }
    if (pushing->err == ESK_OK) {
        pushing->err = esk_telemetry_put(call->options->telemetry, &pushing->push);
    }
    esk_buffer_fini(&inflated);
}

static void on_stored(struct esk_kafka_call *call) {
    enum esk_err err = ((const struct pushing *)call->state)->err;
    answer_push(call, (int16_t)(err == ESK_ERR_CORRUPT     ? ESK_KAFKA_ERR_INVALID_RECORD
                                : err == ESK_ERR_TOO_LARGE ? ESK_KAFKA_ERR_TELEMETRY_TOO_LARGE
                                                           : esk_err_kafka_code(err)));
}

void esk_kafka_push_telemetry(struct esk_kafka_call *call) {
    const struct esk_kafka_push_telemetry_request *request = call->request;
    const subscription wanted = subscription_of(call, request->client_instance_id);
    if (esk_uuid_is_none(request->client_instance_id.bytes)) {
        answer_push(call, ESK_KAFKA_ERR_INVALID_REQUEST);
    } else if (request->subscription_id != wanted.subscription_id) {
        answer_push(call, ESK_KAFKA_ERR_UNKNOWN_SUBSCRIPTION_ID);
    } else if (request->compression_type < 0 || request->compression_type > ESK_CODEC_ZSTD) {
        answer_push(call, ESK_KAFKA_ERR_UNSUPPORTED_COMPRESSION_TYPE);
    } else if (request->metrics.size > PUSH_BYTES_MAX) {
        answer_push(call, ESK_KAFKA_ERR_TELEMETRY_TOO_LARGE);
    } else {
        struct pushing *pushing = call->state = esk_kafka_alloc(call, 1, sizeof *pushing);
        pushing->push = (struct esk_telemetry_push){
            .client_id = call->client_id,
            .owner = call->caller->owner,
            .now_ms = esk_monotonic_ns(call->options->platform) / ESK_NS_PER_MS,
            .interval_ms = (uint32_t)wanted.push_interval_ms,
            .is_unsubscribed = wanted.requested_metrics.count == 0,
            .is_last = request->terminating,
            .metrics = request->metrics,
        };
        memcpy(pushing->push.instance.bytes, request->client_instance_id.bytes, ESK_UUID_BYTES);
        esk_kafka_defer(call, ESK_WORK_ADMIN, store_push, on_stored);
    }
}
