/* SPDX-License-Identifier: Apache-2.0 */
/* The topic settings that definitions/topic_settings.toml defines. The catalogue stores only the
 * explicitly set values, as "name=value\n" lines. struct esk_topic_config combines those values
 * with the defaults. The functions are pure, and any thread may call them. */
#pragma once

#include "base/error.h"
#include "base/memory.h"
#include "base/min_max.h"
#include "model/topic_table.h"

#define ESK_UNLIMITED (-1)
#define ESK_SETTING_BIT(id) (UINT64_C(1) << (id))

enum esk_cleanup_policy {
    ESK_CLEANUP_DELETE = 1,
    ESK_CLEANUP_COMPACT = 2, /* With both bits set, the policy is "compact,delete". */
};

/* A mirrored topic follows its source until it takes one of the later phases, which is final. The
 * numbers are stored. */
enum esk_mirror_phase : uint8_t {
    ESK_MIRROR_NONE,
    ESK_MIRROR_FOLLOWING,
    ESK_MIRROR_PROMOTED,
    ESK_MIRROR_FAILED_OVER,
    ESK_MIRROR_FAILED_OVER_NO_GAP,
};

enum esk_timestamp_type {
    ESK_TIMESTAMP_CREATE = 0,
    ESK_TIMESTAMP_APPEND = 1,
};

/* The value of compression_type for compression.type=producer, which keeps the producer's codec.
 * Lower values of compression_type are enum esk_codec values. */
#define ESK_COMPRESSION_PRODUCER 5

/* --- The definition and value of one setting --- */

enum esk_setting_type {
    ESK_SETTING_TYPE_DURATION,
    ESK_SETTING_TYPE_SIZE,
    ESK_SETTING_TYPE_INTEGER,
    ESK_SETTING_TYPE_CHOICE,
    ESK_SETTING_TYPE_SET,
    ESK_SETTING_TYPE_FLAG,
    ESK_SETTING_TYPE_RATIO,
    ESK_SETTING_TYPE_REPLICAS,
};

enum esk_setting_mirrored {
    ESK_MIRRORED_NEVER,
    ESK_MIRRORED_ALWAYS,
    ESK_MIRRORED_UNLESS_DEFAULT, /* The source's built-in default is no better than Esker's. */
    ESK_MIRRORED_IF_REPORTED,    /* Some sources lack the setting, so the copy may have its own. */
};

union esk_setting_value {
    int64_t number; /* Used by all types except RATIO and REPLICAS. */
    double ratio;
    struct esk_slice list; /* Used by REPLICAS. The bytes are borrowed. */
};

/* The definition of a setting. The head of definitions/topic_settings.toml explains the fields. */
struct esk_setting {
    const char *name;
    const char *kafka_name;    /* nullptr if Kafka has no such setting. */
    const char *kafka_synonym; /* The Kafka broker setting that is its default, or nullptr. */
    const char *about;
    const char *allowed;        /* A description of the allowed values, for messages. */
    const char *const *choices; /* A nullptr-terminated array, or nullptr. */
    union esk_setting_value preset;
    int64_t min, max;
    int64_t accepted_min, accepted_max;
    enum esk_setting_type type;
    enum esk_setting_mirrored mirrored;
    uint8_t level;
    bool may_be_unlimited;
    bool is_shown;
    bool is_fixed;
    bool is_kept_only;
};
extern const struct esk_setting esk_topic_settings[ESK_SETTING_COUNT];
/* The nullptr-terminated names of the settings that have an effect in Esker. */
extern const char *const esk_topic_config_names[];

bool esk_setting_find(struct esk_slice name, enum esk_setting_id *id);
/* Parses a value. Returns false if the text is not a value in the accepted range. A list value
 * points into `text`. */
bool esk_setting_parse(enum esk_setting_id id, struct esk_slice text,
                       union esk_setting_value *value);
/* Appends the value in the form that esk_setting_parse reads. */
void esk_setting_format(enum esk_setting_id id, union esk_setting_value value,
                        struct esk_buffer *out);
/* Moves the text before the next separator from *rest to *part. Returns false if no part is left. A
 * trailing separator is followed by one empty part. */
bool esk_setting_split(struct esk_slice *rest, char separator, struct esk_slice *part);

/* --- A topic's explicitly set values and their stored form --- */

#define ESK_ADOPTION_LINE "adopts_partitioner=true"

struct esk_setting_values {
    uint64_t given; /* The ESK_SETTING_BIT of each setting that has an explicit value. */
    /* The bit of each set that was written in the order of its choices, as in "delete,compact".
     * Other sets are written in the reverse order. */
    uint64_t ascending;
    union esk_setting_value of[ESK_SETTING_COUNT];
    /* Nobody has chosen the partitioner, and it may still change (broker/metadata/adoption.h). The
     * stored form then has ESK_ADOPTION_LINE, which no client can read or set. */
    bool adopts_partitioner;
};

/* Like esk_setting_parse and esk_setting_format, but keep the order of a set's items. Parsing marks
 * the setting as given. */
bool esk_setting_values_parse(struct esk_setting_values *values, enum esk_setting_id id,
                              struct esk_slice text);
void esk_setting_values_format(const struct esk_setting_values *values, enum esk_setting_id id,
                               struct esk_buffer *out);

static inline void esk_setting_give(struct esk_setting_values *values, enum esk_setting_id id,
                                    int64_t number) {
    values->given |= ESK_SETTING_BIT(id);
    values->of[id].number = number;
}

/* Gives a topic that a Kafka client creates the hash of Java's client, until it adopts another. */
static inline void esk_setting_give_kafka_partitioner(struct esk_setting_values *values) {
    esk_setting_give(values, ESK_SETTING_PARTITIONER, ESK_PARTITIONER_MURMUR2);
    values->adopts_partitioner = true;
}

/* Parses the stored form. List values point into `stored`, and absent settings get their defaults.
 * Returns ESK_ERR_VERSION for an unknown name and ESK_ERR_CORRUPT for any other problem. */
enum esk_err esk_setting_values_read(struct esk_slice stored, struct esk_setting_values *values,
                                     struct esk_error *error);
void esk_setting_values_write(const struct esk_setting_values *values, struct esk_buffer *stored);

/* --- A topic's effective configuration: its explicit values over the defaults --- */

void esk_topic_config_init(struct esk_topic_config *config); /* Sets the defaults. */
/* Copies the explicitly given values into the fields of `config`. */
void esk_topic_config_overlay(struct esk_topic_config *config,
                              const struct esk_setting_values *values);
/* Sets *config to the stored values `own`, over the cluster's stored `defaults`, over the built-in
 * defaults. Both stored forms must be valid. */
void esk_topic_config_resolve(struct esk_topic_config *config, struct esk_slice defaults,
                              struct esk_slice own);
/* Returns whether somebody has set retention_ms, for the topic or as the cluster's default.
 * Otherwise it has the value of default_retention_ms. */
static inline bool esk_retention_is_chosen(const struct esk_topic_config *config) {
    return (config->given & ESK_SETTING_BIT(ESK_SETTING_RETENTION_MS)) != 0;
}
/* Returns ESK_ERR_INVALID with the reason if a chosen retention would leave a job that is due in
 * delay_ms no time for its retries. */
enum esk_err esk_topic_config_check_delay(const struct esk_topic_config *config, int64_t delay_ms,
                                          struct esk_error *error);
/* Returns ESK_ERR_POLICY with the reason while a mirror copies the topic. */
enum esk_err esk_topic_config_check_writable(const struct esk_topic_config *config,
                                             struct esk_slice topic, struct esk_error *error);
/* Returns ESK_ERR_INVALID with the reason if two of the settings contradict each other. */
enum esk_err esk_topic_config_check(const struct esk_topic_config *config, struct esk_error *error);
union esk_setting_value esk_topic_config_get(const struct esk_topic_config *config,
                                             enum esk_setting_id id);
void esk_topic_config_put(struct esk_topic_config *config, enum esk_setting_id id,
                          union esk_setting_value value);

/* --- Changing a topic's settings --- */

struct esk_topic_config_change {
    struct esk_setting_values values;
    /* The following members are masks of ESK_SETTING_BIT. */
    uint64_t reset; /* Settings that return to their defaults, unless `values` gives them. */
    uint64_t added; /* The set and list settings to which the items in `values` are added. */
    /* The set and list settings from which the items in `values` are removed. */
    uint64_t subtracted;
    bool may_change_fixed; /* A mirror follows its source even in the settings that are fixed. */
};

/* Applies a change to the stored form `before`, which is nullptr for a new topic. Writes the new
 * stored form to `after`, which must be empty, and the effective configuration to *config. Returns
 * ESK_ERR_INVALID with the reason if the result is not allowed. */
enum esk_err esk_topic_config_apply(const struct esk_slice *before,
                                    const struct esk_topic_config_change *change,
                                    struct esk_buffer *after, struct esk_topic_config *config,
                                    struct esk_error *error);

/* Returns the effective min.insync.replicas for a partition with `voters` voters. As in Kafka, the
 * setting is capped at their number. Returns 0 if a majority already satisfies the setting. */
static inline uint32_t esk_min_in_sync_above_majority(const struct esk_topic_config *config,
                                                      uint32_t voters) {
    int64_t required = ESK_MIN(config->min_insync_replicas, voters);
    return required > voters / 2 + 1 ? (uint32_t)required : 0;
}
