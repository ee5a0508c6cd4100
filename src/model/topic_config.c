/* SPDX-License-Identifier: Apache-2.0 */
/* Reads and writes the stored form of a topic's settings, computes the effective configuration, and
 * applies changes. */
#include "model/topic_config.h"

#include "base/assert.h"
#include "base/map.h"
#include "base/min_max.h"

/* The time that a delayed job needs for its retries. Those of esk queue create take 83 minutes. */
#define RETRY_MS INT64_C(7200000)
#define TIERED_SEGMENT_MS INT64_C(86400000) /* The default of seal_ms in tier/tier.h. */

bool esk_setting_values_parse(struct esk_setting_values *values, enum esk_setting_id id,
                              struct esk_slice text) {
    const struct esk_setting *setting = &esk_topic_settings[id];
    struct esk_slice first;
    if (!esk_setting_parse(id, text, &values->of[id])) {
        return false;
    }
    values->given |= ESK_SETTING_BIT(id);
    values->ascending &= ~ESK_SETTING_BIT(id);
    if (setting->type == ESK_SETTING_TYPE_SET && esk_setting_split(&text, ',', &first) &&
        esk_slice_equal(first, esk_slice_text(setting->choices[0]))) {
        values->ascending |= ESK_SETTING_BIT(id);
    }
    return true;
}

void esk_setting_values_format(const struct esk_setting_values *values, enum esk_setting_id id,
                               struct esk_buffer *out) {
    if (!(values->ascending & ESK_SETTING_BIT(id))) {
        esk_setting_format(id, values->of[id], out);
        return;
    }
    for (uint64_t bits = (uint64_t)values->of[id].number; bits != 0; bits &= bits - 1) {
        esk_buffer_format(out, "%s%s", esk_topic_settings[id].choices[__builtin_ctzll(bits)],
                          bits & (bits - 1) ? "," : "");
    }
}

enum esk_err esk_setting_values_read(struct esk_slice stored, struct esk_setting_values *values,
                                     struct esk_error *error) {
    struct esk_slice line, name;
    enum esk_setting_id id;
    values->given = values->ascending = 0;
    values->adopts_partitioner = false;
    for (id = 0; id < ESK_SETTING_COUNT; id++) {
        values->of[id] = esk_topic_settings[id].preset;
    }
    while (stored.size > 0 && esk_setting_split(&stored, '\n', &line)) {
        if (stored.data != nullptr && esk_slice_equal(line, esk_slice_text(ESK_ADOPTION_LINE))) {
            values->adopts_partitioner = true;
            continue;
        }
        if (stored.data == nullptr || !esk_setting_split(&line, '=', &name) ||
            line.data == nullptr) {
            return esk_fail(error, ESK_ERR_CORRUPT,
                            "a topic's stored settings are not in the form name=value");
        }
        if (esk_slice_equal(name, esk_slice_text("remote_storage_enable"))) {
            /* Older versions stored `tiered` under this name, without effect. */
            name = esk_slice_text("tiered");
        }
        if (!esk_setting_find(name, &id)) {
            return esk_fail(
                error, ESK_ERR_VERSION,
                "a topic has the unknown setting %.*s; a newer release may have written it",
                (int)name.size, (const char *)name.data);
        }
        if (!esk_setting_values_parse(values, id, line)) {
            return esk_fail(error, ESK_ERR_CORRUPT, "%s must be %s", esk_topic_settings[id].name,
                            esk_topic_settings[id].allowed);
        }
    }
    return ESK_OK;
}

static void write_line(const struct esk_setting_values *values, enum esk_setting_id id,
                       struct esk_buffer *stored) {
    esk_buffer_format(stored, "%s=", esk_topic_settings[id].name);
    esk_setting_values_format(values, id, stored);
    esk_buffer_u8(stored, '\n');
}

void esk_setting_values_write(const struct esk_setting_values *values, struct esk_buffer *stored) {
    for (enum esk_setting_id id = 0; id < ESK_SETTING_COUNT; id++) {
        if (values->given & ESK_SETTING_BIT(id)) {
            write_line(values, id, stored);
        }
    }
    if (values->adopts_partitioner) {
        esk_buffer_format(stored, ESK_ADOPTION_LINE "\n");
    }
}

void esk_topic_config_init(struct esk_topic_config *config) {
    *config = (struct esk_topic_config){0};
    for (enum esk_setting_id id = 0; id < ESK_SETTING_COUNT; id++) {
        esk_topic_config_put(config, id, esk_topic_settings[id].preset);
    }
}

void esk_topic_config_overlay(struct esk_topic_config *config,
                              const struct esk_setting_values *values) {
    config->adopts_partitioner = values->adopts_partitioner;
    for (enum esk_setting_id id = 0; id < ESK_SETTING_COUNT; id++) {
        const struct esk_setting *setting = &esk_topic_settings[id];
        if (!(values->given & ESK_SETTING_BIT(id)) || setting->is_kept_only) {
            continue;
        }
        union esk_setting_value value = values->of[id];
        if (setting->type != ESK_SETTING_TYPE_RATIO) {
            value.number = ESK_MAX(value.number, setting->min);
            value.number = ESK_MIN(value.number, setting->max);
        }
        esk_topic_config_put(config, id, value);
        config->given |= ESK_SETTING_BIT(id);
    }
    if (!esk_retention_is_chosen(config)) {
        config->retention_ms = config->default_retention_ms;
    }
    if (!(config->given & ESK_SETTING_BIT(ESK_SETTING_SEGMENT_MS))) {
        config->segment_ms = config->tiered
                                 ? TIERED_SEGMENT_MS
                                 : esk_topic_settings[ESK_SETTING_SEGMENT_MS].preset.number;
    }
}

void esk_topic_config_resolve(struct esk_topic_config *config, struct esk_slice defaults,
                              struct esk_slice own) {
    struct esk_setting_values values;
    esk_topic_config_init(config);
    ESK_ASSERT(esk_setting_values_read(defaults, &values, nullptr) == ESK_OK);
    esk_topic_config_overlay(config, &values);
    ESK_ASSERT(esk_setting_values_read(own, &values, nullptr) == ESK_OK);
    if (values.given & ESK_SETTING_BIT(ESK_SETTING_RETENTION_MS)) {
        /* The default of seal_expired applies only together with that of retention_ms. */
        config->seal_expired = false;
        config->given &= ~ESK_SETTING_BIT(ESK_SETTING_SEAL_EXPIRED);
    }
    esk_topic_config_overlay(config, &values);
}

/* --- Changing a topic's settings --- */

/* Appends to `out` the list's items that are not in `seen`, and adds them to `seen`. `out` may be
 * nullptr. */
static void append_unseen(struct esk_slice list, struct esk_map *seen, struct esk_buffer *out) {
    struct esk_slice item;
    while (list.size > 0 && esk_setting_split(&list, ',', &item)) {
        if (out != nullptr && esk_map_get(seen, item) == nullptr) {
            esk_buffer_format(out, "%s%.*s", out->size ? "," : "", (int)item.size,
                              (const char *)item.data);
        }
        esk_map_put(seen, item, seen);
    }
}

/* Writes a set or list setting after adding `items` to its old value or removing them from it. As
 * in Kafka, added items follow the old ones. */
static void write_combined(enum esk_setting_id id, const struct esk_setting_values *old,
                           const struct esk_setting_values *items, bool adds,
                           struct esk_buffer *stored) {
    struct esk_map seen;
    struct esk_buffer first = {0}, second = {0}, list = {0};
    esk_map_init(&seen);
    esk_setting_values_format(adds ? old : items, id, &first);
    esk_setting_values_format(adds ? items : old, id, &second);
    append_unseen(esk_buffer_slice(&first), &seen, adds ? &list : nullptr);
    append_unseen(esk_buffer_slice(&second), &seen, &list);
    esk_buffer_format(stored, "%s=", esk_topic_settings[id].name);
    esk_buffer_append(stored, list.data, list.size);
    esk_buffer_u8(stored, '\n');
    esk_buffer_fini(&first);
    esk_buffer_fini(&second);
    esk_buffer_fini(&list);
    esk_map_fini(&seen);
}

enum esk_err esk_topic_config_check_writable(const struct esk_topic_config *config,
                                             struct esk_slice topic, struct esk_error *error) {
    return config->mirror_phase != ESK_MIRROR_FOLLOWING
               ? ESK_OK
               : esk_fail(error, ESK_ERR_POLICY,
                          "the topic '%.*s' is read-only while a mirror copies it; promote it with "
                          "esk mirror promote",
                          (int)topic.size, (const char *)topic.data);
}

enum esk_err esk_topic_config_check_delay(const struct esk_topic_config *config, int64_t delay_ms,
                                          struct esk_error *error) {
    int64_t delay_ms_max = config->retention_ms - ESK_MIN(config->retention_ms / 2, RETRY_MS);
    if (!esk_retention_is_chosen(config) || config->retention_ms < 0 ||
        !(config->cleanup_policy & ESK_CLEANUP_DELETE) || delay_ms <= delay_ms_max) {
        return ESK_OK;
    }
    return esk_fail(error, ESK_ERR_INVALID,
                    "the job is due in %lld ms, but the topic deletes records after %lld ms, which "
                    "leaves no time for retries; raise its retention_ms, or shorten the "
                    "delay to %lld ms",
                    (long long)delay_ms, (long long)config->retention_ms, (long long)delay_ms_max);
}

enum esk_err esk_topic_config_check(const struct esk_topic_config *config,
                                    struct esk_error *error) {
    if (config->min_compaction_lag_ms > config->max_compaction_lag_ms) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "the minimum compaction lag is above the maximum; lower "
                        "min_compaction_lag_ms, or raise max_compaction_lag_ms");
    }
    if (config->tiered && (config->cleanup_policy & ESK_CLEANUP_COMPACT)) {
        return esk_fail(
            error, ESK_ERR_INVALID,
            "a compacted topic cannot be tiered; set cleanup_policy to delete, or tiered to false");
    }
    return ESK_OK;
}

/* Checks the rules that go beyond a single setting's range. `old` is nullptr for a new topic. */
static enum esk_err check_together(const struct esk_setting_values *old,
                                   const struct esk_setting_values *values,
                                   struct esk_error *error) {
    for (enum esk_setting_id id = 0; old != nullptr && id < ESK_SETTING_COUNT; id++) {
        if (esk_topic_settings[id].is_fixed && values->of[id].number != old->of[id].number) {
            return esk_fail(error, ESK_ERR_INVALID, "%s is fixed when the topic is created",
                            esk_topic_settings[id].name);
        }
    }
    if (values->of[ESK_SETTING_REPLICAS].number % 2 == 0) {
        return esk_fail(error, ESK_ERR_INVALID, "replicas must be 1, 3, 5 or null");
    }
    return ESK_OK;
}

enum esk_err esk_topic_config_apply(const struct esk_slice *before,
                                    const struct esk_topic_config_change *change,
                                    struct esk_buffer *after, struct esk_topic_config *config,
                                    struct esk_error *error) {
    struct esk_setting_values old, values;
    struct esk_error reason;
    ESK_ASSERT(after->size == 0);
    ESK_ASSERT(((change->added | change->subtracted) & ~change->values.given) == 0);
    ESK_ASSERT(esk_setting_values_read(before ? *before : esk_slice(nullptr, 0), &old, nullptr) ==
               ESK_OK);
    for (enum esk_setting_id id = 0; id < ESK_SETTING_COUNT; id++) {
        uint64_t bit = ESK_SETTING_BIT(id);
        if (id == ESK_SETTING_REPLICAS && (change->values.given & bit) &&
            change->values.of[id].number < 0) {
            continue; /* A negative value means automatic, which is stored as an unset value. */
        }
        if ((change->added | change->subtracted) & bit) {
            write_combined(id, &old, &change->values, change->added & bit, after);
        } else if (change->values.given & bit) {
            write_line(&change->values, id, after);
        } else if (old.given & ~change->reset & bit) {
            write_line(&old, id, after);
        }
    }
    if (old.adopts_partitioner &&
        !(change->values.given & ESK_SETTING_BIT(ESK_SETTING_PARTITIONER))) {
        esk_buffer_format(after, ESK_ADOPTION_LINE "\n");
    }
    /* Parse the result, so that nothing is stored that the next start would refuse. */
    if (esk_setting_values_read(esk_buffer_slice(after), &values, &reason) != ESK_OK) {
        return esk_fail(error, ESK_ERR_INVALID, "%s", reason.text);
    }
    esk_topic_config_init(config);
    esk_topic_config_overlay(config, &values);
    enum esk_err err =
        check_together(before && !change->may_change_fixed ? &old : nullptr, &values, error);
    return err == ESK_OK ? esk_topic_config_check(config, error) : err;
}
