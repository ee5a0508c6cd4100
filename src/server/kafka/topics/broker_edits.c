/* SPDX-License-Identifier: Apache-2.0 */
/* Changes the dynamic configs of Kafka's BROKER resource (KIP-226). The resource without a name is
 * the whole cluster, and takes topic defaults and replication throttles. A single node takes only
 * throttles, because all replicas of a partition must have the same configuration. */
#include "server/kafka/topics/configs_private.h"

#include "base/list.h"

#include <stdckdint.h>

const struct eski_throttle_config eski_throttle_configs[ESK_THROTTLE_COUNT] = {
    [ESK_THROTTLE_LEADER] = {"leader.replication.throttled.rate",
                             "The bytes per second at which a node sends copies of the replicas in "
                             "leader.replication.throttled.replicas."},
    [ESK_THROTTLE_FOLLOWER] = {"follower.replication.throttled.rate",
                               "The bytes per second at which a node receives copies of the "
                               "replicas in follower.replication.throttled.replicas."},
    [ESK_THROTTLE_LOG_DIRS] = {"replica.alter.log.dirs.io.max.bytes.per.second",
                               "This has no effect in Esker, where a node has one log directory."},
};

struct eski_broker_edits {
    struct esk_broker_settings_change asked;
    struct esk_topic_operation *operation; /* The item's operation, which receives the result. */
};

static void settings_changed(struct esk_broker_settings_change *asked, enum esk_err err) {
    struct esk_topic_operation *operation =
        ESK_CONTAINER(asked, struct eski_broker_edits, asked)->operation;
    operation->error = asked->change.error;
    operation->done(operation, err);
}

void eski_broker_edits_begin(struct eski_topic_series *series, bool is_of_cluster) {
    if (series->item->broker_edits == nullptr) {
        ESK_KAFKA_NEW(series->call, series->item->broker_edits, 1);
    }
    uint32_t node = is_of_cluster ? ESK_WHOLE_CLUSTER : esk_broker_node(series->call->broker);
    *series->item->broker_edits = (struct eski_broker_edits){
        .asked = {.throttles = {node, {ESK_RATE_UNCHANGED, ESK_RATE_UNCHANGED, ESK_RATE_UNCHANGED}},
                  .topic_defaults = &series->item->change,
                  .is_dry_run = series->item->operation.is_dry_run,
                  .done = settings_changed},
        .operation = &series->item->operation,
    };
    if (is_of_cluster) {
        series->item->operation.name = esk_slice_text("<default>"); /* For the audit trail. */
    }
}

/* Parses a rate. Returns false unless the text is a number from 0 to 2^63-1. */
static bool read_rate(struct esk_slice text, int64_t *rate) {
    *rate = 0;
    for (size_t i = 0; i < text.size; i++) {
        int digit = text.data[i] - '0';
        if (digit < 0 || digit > 9 || ckd_mul(rate, *rate, 10) || ckd_add(rate, *rate, digit)) {
            return false;
        }
    }
    return text.size > 0;
}

static struct eski_outcome edit_throttle(struct eski_topic_series *series,
                                         enum esk_throttle throttle, int8_t edit,
                                         struct esk_slice text) {
    int64_t *rate = &series->item->broker_edits->asked.throttles.rates[throttle];
    const char *name = eski_throttle_configs[throttle].name;
    if (*rate != ESK_RATE_UNCHANGED) {
        return eski_outcome_refused(series->call, ESK_KAFKA_ERR_INVALID_REQUEST,
                                    "%s is named more than once", name);
    }
    *rate = ESK_RATE_UNSET;
    if (edit == ESKI_CONFIG_DELETE ||
        (edit == ESKI_CONFIG_SET && read_rate(eski_trimmed(text), rate))) {
        return ESKI_ACCEPTED;
    }
    return eski_outcome_refused(series->call, ESK_KAFKA_ERR_INVALID_REQUEST,
                                "%s must be set to a whole number of bytes per second, not '%.*s'",
                                name, eski_shown_size(text), (const char *)text.data);
}

static struct eski_outcome edit_default(struct eski_topic_series *series, enum esk_setting_id id,
                                        int8_t edit, struct esk_slice text) {
    struct esk_topic_config_change *change = &series->item->change;
    const char *name = esk_topic_settings[id].kafka_synonym;
    const int16_t invalid = ESK_KAFKA_ERR_INVALID_REQUEST;
    if (series->item->broker_edits->asked.throttles.node != ESK_WHOLE_CLUSTER &&
        edit != ESKI_CONFIG_DELETE) {
        return eski_outcome_refused(series->call, invalid,
                                    "%s can be set only for the whole cluster, as with "
                                    "kafka-configs --entity-type brokers --entity-default",
                                    name);
    }
    if ((change->values.given | change->reset) & ESK_SETTING_BIT(id)) {
        return eski_outcome_refused(series->call, invalid, "%s is named more than once", name);
    }
    return eski_setting_edit(series->call, id, name, edit, text, invalid, change);
}

struct eski_outcome eski_broker_edits_add(struct eski_topic_series *series, struct esk_slice name,
                                          int8_t edit, struct esk_slice text) {
    for (enum esk_throttle throttle = 0; throttle < ESK_THROTTLE_COUNT; throttle++) {
        if (esk_slice_equal(name, esk_slice_text(eski_throttle_configs[throttle].name))) {
            return edit_throttle(series, throttle, edit, text);
        }
    }
    for (enum esk_setting_id id = 0; id < ESK_SETTING_COUNT; id++) {
        const char *synonym = esk_topic_settings[id].kafka_synonym;
        if (synonym != nullptr && esk_slice_equal(name, esk_slice_text(synonym))) {
            return edit_default(series, id, edit, text);
        }
    }
    return edit == ESKI_CONFIG_DELETE
               ? ESKI_ACCEPTED
               : eski_outcome_refused(series->call, ESK_KAFKA_ERR_INVALID_REQUEST,
                                      "'%.*s' cannot be changed; only topic defaults such as "
                                      "log.retention.ms and the replication throttles can",
                                      eski_shown_size(name), (const char *)name.data);
}

void eski_broker_edits_submit(struct eski_topic_series *series, bool resets_others) {
    struct esk_broker_settings_change *asked = &series->item->broker_edits->asked;
    for (size_t i = 0; i < ESK_THROTTLE_COUNT && resets_others; i++) {
        if (asked->throttles.rates[i] == ESK_RATE_UNCHANGED) {
            asked->throttles.rates[i] = ESK_RATE_UNSET;
        }
    }
    esk_broker_settings_change(series->call->broker, asked);
}
