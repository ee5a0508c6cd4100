/* SPDX-License-Identifier: Apache-2.0 */
/* Presents a client metrics subscription as the configs of Kafka's CLIENT_METRICS resource
 * (KIP-714). */
#include "server/kafka/topics/configs_private.h"

#include "broker/report/subscriptions.h"

#define INTERVAL_MS_MIN 100
#define INTERVAL_MS_MAX 3600000

struct eski_subscription_edits {
    struct esk_subscription_change asked;
    struct esk_topic_operation *operation; /* The item's operation, which receives the result. */
};

static struct eski_config list_config(const char *name, struct esk_slice value, const char *about) {
    return (struct eski_config){
        name, ESKI_CONFIG_LIST, value.size > 0 ? value : esk_slice("", 0), about,
        .source = value.size > 0 ? ESKI_SOURCE_SUBSCRIPTION : ESKI_SOURCE_DEFAULT};
}

struct eski_configs eski_subscription_configs(struct esk_kafka_call *call, struct esk_slice name) {
    const struct esk_subscriptions *all = esk_broker_subscriptions(call->broker);
    const struct esk_catalogue_metrics_subscribed values =
        esk_subscription_at(all, esk_subscriptions_find(all, name));
    struct eski_configs configs = {.count = 3};
    ESK_KAFKA_NEW(call, configs.items, configs.count);
    configs.items[0] =
        list_config("metrics", values.metrics, "Beginnings of the names of metrics; * for all.");
    configs.items[1] =
        list_config("match", values.match, "NAME=PATTERN, all of which a client must match.");
    configs.items[2] = (struct eski_config){
        "interval.ms", ESKI_CONFIG_INT,
        esk_kafka_format(
            call, "%u", values.interval_ms > 0 ? values.interval_ms : ESK_PUSH_INTERVAL_MS_DEFAULT),
        "The time between pushes.",
        .source = values.interval_ms > 0 ? ESKI_SOURCE_SUBSCRIPTION : ESKI_SOURCE_DEFAULT};
    return configs;
}

static void on_subscribed(struct esk_change *change, enum esk_err err) {
    struct esk_topic_operation *operation =
        ESK_CONTAINER(change, struct eski_subscription_edits, asked.change)->operation;
    operation->error = change->error;
    operation->done(operation, err);
}

void eski_subscription_edits_begin(struct eski_topic_series *series) {
    if (series->item->subscription_edits == nullptr) {
        ESK_KAFKA_NEW(series->call, series->item->subscription_edits, 1);
    }
    *series->item->subscription_edits = (struct eski_subscription_edits){
        .asked = {.change.done = on_subscribed,
                  .values.name = series->item->operation.name,
                  .is_dry_run = series->item->operation.is_dry_run},
        .operation = &series->item->operation,
    };
}

/* Parses interval.ms. Returns 0 if the text is not a number in the allowed range. */
static uint32_t read_interval(struct esk_slice text) {
    uint32_t interval_ms = 0;
    for (size_t i = 0; i < text.size && interval_ms <= INTERVAL_MS_MAX; i++) {
        uint32_t digit = (uint32_t)text.data[i] - '0';
        interval_ms = digit < 10 ? interval_ms * 10 + digit : UINT32_MAX;
    }
    return interval_ms >= INTERVAL_MS_MIN && interval_ms <= INTERVAL_MS_MAX ? interval_ms : 0;
}

struct eski_outcome eski_subscription_edits_add(struct eski_topic_series *series,
                                                struct esk_slice name, int8_t edit,
                                                struct esk_slice text) {
    struct esk_subscription_change *asked = &series->item->subscription_edits->asked;
    const int16_t invalid = ESK_KAFKA_ERR_INVALID_REQUEST;
    if (edit != ESKI_CONFIG_SET && edit != ESKI_CONFIG_DELETE) {
        return eski_outcome_refused(series->call, ESK_KAFKA_ERR_INVALID_CONFIG,
                                    "a subscription's configs can only be set or deleted");
    }
    text = edit == ESKI_CONFIG_SET ? eski_trimmed(text) : esk_slice("", 0);
    if (esk_slice_equal(name, esk_slice_text("metrics"))) {
        asked->names_metrics = true;
        asked->values.metrics = text;
    } else if (esk_slice_equal(name, esk_slice_text("match"))) {
        asked->names_match = true;
        asked->values.match = text;
    } else if (esk_slice_equal(name, esk_slice_text("interval.ms"))) {
        asked->names_interval = true;
        asked->values.interval_ms = read_interval(text);
        if (edit == ESKI_CONFIG_SET && asked->values.interval_ms == 0) {
            return eski_outcome_refused(series->call, invalid, "interval.ms must be from %d to %d",
                                        INTERVAL_MS_MIN, INTERVAL_MS_MAX);
        }
    } else if (edit == ESKI_CONFIG_SET) {
        return eski_outcome_refused(
            series->call, invalid,
            "a subscription's only configs are metrics, interval.ms and match");
    }
    return ESKI_ACCEPTED;
}

void eski_subscription_edits_submit(struct eski_topic_series *series, bool resets_others) {
    struct esk_subscription_change *asked = &series->item->subscription_edits->asked;
    asked->names_metrics |= resets_others;
    asked->names_interval |= resets_others;
    asked->names_match |= resets_others;
    esk_broker_subscribe(series->call->broker, asked);
}
