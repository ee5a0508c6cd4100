/* SPDX-License-Identifier: Apache-2.0 */
/* Translates the source's description of a topic's configs into the settings of its copy. */
#include "broker/mirror/control/round_private.h"

#include "base/min_max.h"
#include "broker/core/size_limits.h"
#include "broker/source/budget.h"
#include "broker/topics/mirrored.h"
#include "model/option_defaults.h"

#include <stdcountof.h>

/* Kafka's sources of a config's value. */
#define DYNAMIC_TOPIC_CONFIG 1
#define DEFAULT_CONFIG 5

static enum esk_setting_id find_setting(struct esk_slice kafka_name) {
    enum esk_setting_id id = 0;
    while (id < ESK_SETTING_COUNT &&
           (esk_topic_settings[id].kafka_name == nullptr ||
            !esk_slice_equal(kafka_name, esk_slice_text(esk_topic_settings[id].kafka_name)))) {
        id++;
    }
    return id;
}

static bool is_copied(enum esk_setting_mirrored mirrored, int8_t source) {
    return mirrored == ESK_MIRRORED_IF_REPORTED
               ? source == DYNAMIC_TOPIC_CONFIG
               : mirrored == ESK_MIRRORED_ALWAYS || source != DEFAULT_CONFIG;
}

/* Before Kafka 4, one config limits timestamps in each direction that has no limit of its own. */
static void apply_difference(struct esk_setting_values *values, enum esk_setting_id id,
                             struct esk_slice difference) {
    union esk_setting_value value;
    if ((!(values->given & ESK_SETTING_BIT(id)) || values->of[id].number == INT64_MAX) &&
        difference.size > 0 && esk_setting_parse(id, difference, &value)) {
        esk_setting_give(values, id, value.number);
    }
}

static void warn_of_size(struct eski_round *round, struct esk_slice name, int64_t bytes) {
    uint64_t copied_max = esk_source_response_bytes_max(round->step.shard);
    struct esk_error warning;
    if (esk_message_size_is_unreachable(round->step.shard, bytes, &warning)) {
        round->step.warn(&round->step, ESK_WARN_RECORD_SIZE, "topic '%.*s': %s", ESKI_NAME(name),
                         warning.text);
    }
    if (ESK_MIN((uint64_t)bytes, ESK_LARGEST_MAX_RECORD_BYTES) > copied_max) {
        round->step.warn(
            &round->step, ESK_WARN_RECORD_SIZE,
            "topic '%.*s': max.message.bytes is %lld, but the copy stops at a batch above %llu "
            "bytes; raise --memory to four times the batch's size for each journal",
            ESKI_NAME(name), (long long)bytes, (unsigned long long)copied_max);
    }
}

/* A retention that nobody chose stays so, unless the cluster's default would then replace it. */
static void keep_retention_unchosen(const struct eski_round *round,
                                    struct esk_setting_values *values) {
    const struct esk_broker_shard *shard = round->step.shard;
    struct esk_topic_config defaults;
    esk_topic_config_resolve(&defaults, esk_topic_defaults(&shard->catalogue.broker_settings),
                             esk_slice_text(""));
    if (!esk_retention_is_chosen(&defaults)) {
        esk_setting_give(values, ESK_SETTING_DEFAULT_RETENTION_MS,
                         values->of[ESK_SETTING_RETENTION_MS].number);
        values->given &= ~ESK_SETTING_BIT(ESK_SETTING_RETENTION_MS);
    }
}

/* Skips the settings that a later release reports, or that need a higher feature level. */
static void read_own_lines(const struct eski_round *round, struct esk_slice lines,
                           struct esk_topic_config_change *change) {
    enum esk_setting_id id;
    for (id = 0; id < ESK_SETTING_COUNT; id++) {
        change->reset |=
            esk_topic_settings[id].mirrored == ESK_MIRRORED_IF_REPORTED ? ESK_SETTING_BIT(id) : 0;
    }
    for (struct esk_slice line, name; lines.size > 0 && esk_setting_split(&lines, '\n', &line);) {
        struct esk_setting_values values = change->values;
        if (esk_setting_split(&line, '=', &name) && esk_setting_find(name, &id) &&
            (change->reset & ESK_SETTING_BIT(id)) &&
            esk_broker_has_level(round->step.shard->broker, esk_topic_settings[id].level) &&
            esk_setting_values_parse(&values, id, line)) {
            change->values = values;
        }
    }
}

/* Validation without the source's schemas would refuse every record, so the copy keeps its own. */
static void omit_validation(struct eski_round *round, struct esk_slice name,
                            struct esk_topic_config_change *change) {
    static const enum esk_setting_id ids[] = {
        ESK_SETTING_SCHEMA_VALIDATION, ESK_SETTING_KEY_SCHEMA_VALIDATION,
        ESK_SETTING_SUBJECT_NAME_STRATEGY, ESK_SETTING_KEY_SUBJECT_NAME_STRATEGY};
    const struct esk_topic *copy = esk_catalogue_find(&round->step.shard->catalogue, name);
    for (size_t i = 0; i < countof(ids); i++) {
        const uint64_t bit = ESK_SETTING_BIT(ids[i]);
        const int64_t local =
            copy != nullptr ? esk_topic_config_get(&copy->config, ids[i]).number : 0;
        if (i < 2 && (change->values.given & bit) && change->values.of[ids[i]].number > local) {
            eski_round_object(round, ESK_WARN_SCHEMA,
                              "the %s of topic '%.*s' is not copied without the schemas; give the "
                              "mirror a schema_registry",
                              esk_topic_settings[ids[i]].name, ESKI_NAME(name));
        }
        change->values.given &= ~bit;
        change->reset &= ~bit;
    }
}

void eski_round_translate_settings(
    struct eski_round *round,
    const struct esk_kafka_describe_configs_response_describe_configs_result *described,
    struct esk_slice own_lines, struct esk_topic_config_change *change) {
    struct esk_buffer omitted = {0};
    struct esk_slice difference = {0};
    bool has_default_retention = false;
    *change = (struct esk_topic_config_change){.reset = esk_always_mirrored_settings()};
    if (own_lines.data != nullptr) {
        read_own_lines(round, own_lines, change);
    }
    if (round->mirror.settings.schema_registry.size == 0) {
        omit_validation(round, described->resource_name, change);
    }
    for (int32_t i = 0; i < described->configs.count; i++) {
        auto const config = &described->configs.items[i];
        enum esk_setting_id id = find_setting(config->name);
        enum esk_setting_mirrored mirrored =
            id < ESK_SETTING_COUNT ? esk_topic_settings[id].mirrored : ESK_MIRRORED_NEVER;
        bool is_omitted = false;
        if (config->value.data == nullptr) {
            continue;
        }
        if (esk_slice_equal(config->name, esk_slice_text("message.timestamp.difference.max.ms"))) {
            difference = config->value;
        } else if (mirrored == ESK_MIRRORED_NEVER) {
            is_omitted = config->config_source == DYNAMIC_TOPIC_CONFIG;
        } else if (is_copied(mirrored, config->config_source)) {
            has_default_retention |=
                id == ESK_SETTING_RETENTION_MS && config->config_source == DEFAULT_CONFIG;
            struct esk_setting_values values = change->values;
            is_omitted = !esk_setting_values_parse(&values, id, config->value);
            change->values = is_omitted ? change->values : values;
        }
        if (is_omitted && omitted.size < ESK_ERROR_TEXT_BYTES) {
            esk_buffer_format(&omitted, " %.*s=%.*s", ESKI_NAME(config->name),
                              ESKI_NAME(config->value));
        }
    }
    apply_difference(&change->values, ESK_SETTING_TIMESTAMP_BEFORE_MAX_MS, difference);
    apply_difference(&change->values, ESK_SETTING_TIMESTAMP_AFTER_MAX_MS, difference);
    /* Without the source's retention or policy, the default would delete records too early. */
    uint64_t needed =
        ESK_SETTING_BIT(ESK_SETTING_RETENTION_MS) | ESK_SETTING_BIT(ESK_SETTING_CLEANUP_POLICY);
    if ((change->values.given & needed) != needed) {
        esk_setting_give(&change->values, ESK_SETTING_CLEANUP_POLICY, ESK_CLEANUP_DELETE);
        esk_setting_give(&change->values, ESK_SETTING_RETENTION_MS, ESK_UNLIMITED);
        esk_setting_give(&change->values, ESK_SETTING_RETENTION_BYTES, ESK_UNLIMITED);
    } else if (has_default_retention) {
        keep_retention_unchosen(round, &change->values);
    }
    change->reset |= change->values.given;
    if (change->values.given & ESK_SETTING_BIT(ESK_SETTING_MAX_MESSAGE_BYTES)) {
        warn_of_size(round, described->resource_name,
                     change->values.of[ESK_SETTING_MAX_MESSAGE_BYTES].number);
    }
    if (omitted.size > 0) {
        round->step.warn(
            &round->step, ESK_WARN_SETTINGS, "topic '%.*s' has settings that are not copied:%.*s",
            ESKI_NAME(described->resource_name), (int)omitted.size, (const char *)omitted.data);
    }
    esk_buffer_fini(&omitted);
}
