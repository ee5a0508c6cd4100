/* SPDX-License-Identifier: Apache-2.0 */
/* Applies the settings that stand for one option or topic default, and those that create topics. */
#include "esker/kafka/settings_private.h"

#include "esker/topic_defaults.h"

#include <errno.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <stdckdint.h>
#include <stdcountof.h>
#include <stdlib.h>

/* Reads a whole number, and converts a time to milliseconds. Every negative number becomes -1. */
static bool read_number(struct esk_kafka_config *config, struct eski_kafka_setting *setting,
                        int64_t *number) {
    int64_t seconds = fnmatch("*.hours", setting->name, 0) == 0     ? 3600
                      : fnmatch("*.minutes", setting->name, 0) == 0 ? 60
                                                                    : 0;
    char *end;
    errno = 0;
    *number = strtoll(setting->value, &end, 10);
    if (errno != 0 || *end != '\0' || (seconds != 0 && ckd_mul(number, *number, seconds * 1000))) {
        eski_kafka_mark(config, setting, ESKI_REFUSED,
                        "Write a whole number, without quotes, a unit or a comment.");
        return false;
    }
    *number = ESK_MAX(*number, -1);
    return true;
}

static void give_number(struct esk_kafka_config *config, struct eski_kafka_setting *setting,
                        enum esk_option option, int64_t number) {
    const struct esk_option_description *about = &esk_option_table[option];
    const uint64_t wanted = (uint64_t)number; /* -1 means no limit. */
    const char *bound = wanted < about->min   ? about->min_text
                        : wanted > about->max ? about->max_text
                                              : nullptr;
    eski_kafka_give(config, setting, option,
                    bound
                        ?: eski_kafka_text(config, "%" PRIu64 "%s", wanted,
                                           about->type == ESK_OPTION_TYPE_DURATION ? "ms" : ""));
    if (bound != nullptr) {
        eski_kafka_mark(config, setting, ESKI_IGNORED,
                        "It is outside the range of --%s, so %s applies.", about->name, bound);
    }
}

static void apply_option(struct esk_kafka_config *config, struct eski_kafka_setting *setting) {
    const enum esk_option option = (enum esk_option)setting->row->option;
    int64_t number;
    if (esk_option_table[option].min_text == nullptr) {
        eski_kafka_give(config, setting, option, setting->value);
    } else if (read_number(config, setting, &number)) {
        give_number(config, setting, option, number);
    }
}

/* Returns the setting as an item of --topic-default. */
static const char *topic_default_of(struct esk_kafka_config *config,
                                    struct eski_kafka_setting *setting) {
    const char *name = setting->row->topic_default, *rest = setting->value;
    int64_t number;
    if ((strcmp(name, setting->name) != 0 || strcmp(name, "log.retention.ms") == 0) &&
        read_number(config, setting, &number)) {
        return eski_kafka_text(config, "%s=%" PRId64, name, number);
    }
    const char *item =
        eski_kafka_text(config, "%s=%s", name, eski_kafka_item(config, &rest, ",") ?: "");
    const char *second =
        eski_kafka_item(config, &rest, ","); /* A policy may be "compact, delete". */
    return second != nullptr ? eski_kafka_text(config, "%s,%s%s", item, second, rest) : item;
}

static void apply_topic_defaults(struct esk_kafka_config *config) {
    const char *list = eski_kafka_users_option(config, ESK_OPTION_TOPIC_DEFAULT);
    struct esk_setting_values own = {0}, parsed;
    struct esk_error error;
    uint64_t done = 0;
    if (list != nullptr) {
        (void)esk_topic_defaults_parse(list, &own, nullptr);
    }
    for (const struct eski_kafka_row *row = eski_kafka_rows; row->pattern != nullptr; row++) {
        struct eski_kafka_setting *setting =
            row->topic_default != nullptr ? eski_kafka_find(config, row->pattern) : nullptr;
        if (setting == nullptr) {
            continue;
        }
        const char *item = topic_default_of(config, setting);
        if (esk_topic_defaults_parse(item, &parsed, &error) != ESK_OK) {
            eski_kafka_mark(config, setting, ESKI_REFUSED, "%s.", error.text);
        } else if (parsed.given & own.given) {
            eski_kafka_mark(config, setting, ESKI_IGNORED, "--topic-default overrides it.");
        } else if (!(parsed.given & done)) {
            (void)eski_kafka_take(config, row->pattern);
            done |= parsed.given;
            list = eski_kafka_text(config, "%s %s", list ?: "", item);
            int64_t bytes = parsed.of[ESK_SETTING_MAX_MESSAGE_BYTES].number;
            struct esk_option_value *limit = &config->options->values[ESK_OPTION_MAX_RECORD_BYTES];
            if ((uint64_t)bytes > limit->number) {
                /* As in Kafka, a topic's own setting may still exceed the broker's. */
                bool was_default = limit->is_default;
                give_number(config, setting, ESK_OPTION_MAX_RECORD_BYTES, bytes);
                limit->is_default = was_default;
            }
        }
    }
    eski_kafka_replace(config, nullptr, ESK_OPTION_TOPIC_DEFAULT, list);
}

static void apply_partitions(struct esk_kafka_config *config) {
    struct eski_kafka_setting *partitions = eski_kafka_take(config, "num.partitions");
    bool creates = eski_kafka_flag(config, "auto.create.topics.enable", true);
    if (!creates) {
        eski_kafka_give(config, eski_kafka_find(config, "auto.create.topics.enable"),
                        ESK_OPTION_AUTO_CREATE_TOPICS, "0");
    }
    if (partitions != nullptr) {
        eski_kafka_give(config, partitions, ESK_OPTION_DEFAULT_PARTITIONS, partitions->value);
    }
    if (partitions != nullptr && creates) {
        eski_kafka_give(config, partitions, ESK_OPTION_AUTO_CREATE_TOPICS, partitions->value);
    }
}

/* wurstmeister's image has items of the form NAME:PARTITIONS:REPLICAS[:POLICY]. */
static void apply_initial_topics(struct esk_kafka_config *config) {
    struct eski_kafka_setting *topics = eski_kafka_take(config, "create.topics");
    const char *separators =
        eski_kafka_value(eski_kafka_take(config, "create.topics.separator"), ",");
    const char *rest = eski_kafka_value(topics, nullptr),
               *list = eski_kafka_users_option(config, ESK_OPTION_TOPIC);
    size_t users_bytes = list != nullptr ? strlen(list) : 0;
    separators = strstr(separators, "\\n") != nullptr ? "\n" : separators;
    for (char *policy; (policy = eski_kafka_item(config, &rest, separators)) != nullptr;) {
        const char *name = strsep(&policy, ":"), *partitions = strsep(&policy, ":");
        (void)strsep(&policy, ":");
        list = eski_kafka_text(config, "%s%s%s:%s", list ?: "", list != nullptr ? "," : "", name,
                               partitions ?: "1");
        if (policy != nullptr && *policy != '\0') {
            const char *first = strsep(&policy, ",");
            list = eski_kafka_text(config, "%s:%s%s%s", list, first, policy != nullptr ? "+" : "",
                                   policy ?: "");
        }
    }
    /* `list` may be the option's own text, which the replacement frees. */
    const size_t kafka_bytes = list != nullptr ? strlen(list) - users_bytes : 0;
    eski_kafka_replace(config, topics, ESK_OPTION_TOPIC, list);
    config->options->values[ESK_OPTION_TOPIC].kafka_bytes = kafka_bytes;
}

static void apply_log_level(struct esk_kafka_config *config) {
    static const char *const nearest[][2] = {{"off", "error"},
                                             {"fatal", "error"},
                                             {"warning", "warn"},
                                             {"trace", "debug"},
                                             {"all", "debug"}};
    struct eski_kafka_setting *setting = eski_kafka_take(config, "log4j.root.loglevel");
    if (setting != nullptr) {
        const char *level = eski_kafka_name(config, setting->value);
        for (size_t i = 0; i < countof(nearest); i++) {
            level = strcmp(level, nearest[i][0]) == 0 ? nearest[i][1] : level;
        }
        eski_kafka_give(config, setting, ESK_OPTION_LOG_LEVEL, level);
    }
}

void eski_kafka_apply_values(struct esk_kafka_config *config) {
    for (const struct eski_kafka_row *row = eski_kafka_rows; row->pattern != nullptr; row++) {
        struct eski_kafka_setting *setting =
            row->option != ESK_OPTION_COUNT ? eski_kafka_take(config, row->pattern) : nullptr;
        if (setting != nullptr) {
            apply_option(config, setting);
        }
    }
    apply_topic_defaults(config);
    apply_partitions(config);
    apply_initial_topics(config);
    apply_log_level(config);
}
