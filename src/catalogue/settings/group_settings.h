/* SPDX-License-Identifier: Apache-2.0 */
/* Consumer group settings, which Kafka calls group configs: the part of the catalogue that
 * group_settings entries build. Settings are keyed by group name, so they may be set before a group
 * exists, and outlive it. Each copy is used by one thread only. */
#pragma once

#include "base/map.h"
#include "base/memory.h"
#include "model/entries.h"

#define ESK_CONFIGURED_GROUPS_MAX 10000
#define ESK_GROUP_SETTING_BYTES_MAX 255 /* The limit for one value. */
#define ESK_GROUP_START_LATEST (-1)
#define ESK_GROUP_START_EARLIEST (-2)

enum esk_group_setting_id {
    ESK_GROUP_CONSUMER_SESSION_TIMEOUT_MS,
    ESK_GROUP_CONSUMER_HEARTBEAT_INTERVAL_MS,
    ESK_GROUP_CONSUMER_ASSIGNMENT_INTERVAL_MS,
    ESK_GROUP_CONSUMER_ASSIGNOR_OFFLOAD_ENABLE,
    ESK_GROUP_SHARE_SESSION_TIMEOUT_MS,
    ESK_GROUP_SHARE_HEARTBEAT_INTERVAL_MS,
    ESK_GROUP_SHARE_RECORD_LOCK_DURATION_MS,
    ESK_GROUP_SHARE_DELIVERY_COUNT_LIMIT,
    ESK_GROUP_SHARE_PARTITION_MAX_RECORD_LOCKS,
    ESK_GROUP_SHARE_AUTO_OFFSET_RESET,
    ESK_GROUP_SHARE_ISOLATION_LEVEL,
    ESK_GROUP_SHARE_RENEW_ACKNOWLEDGE_ENABLE,
    ESK_GROUP_SHARE_ASSIGNMENT_INTERVAL_MS,
    ESK_GROUP_SHARE_ASSIGNOR_OFFLOAD_ENABLE,
    ESK_GROUP_STREAMS_SESSION_TIMEOUT_MS,
    ESK_GROUP_STREAMS_HEARTBEAT_INTERVAL_MS,
    ESK_GROUP_STREAMS_NUM_STANDBY_REPLICAS,
    ESK_GROUP_STREAMS_INITIAL_REBALANCE_DELAY_MS,
    ESK_GROUP_STREAMS_ASSIGNMENT_INTERVAL_MS,
    ESK_GROUP_STREAMS_RACK_AWARE_ASSIGNMENT_TAGS,
    ESK_GROUP_STREAMS_ASSIGNOR_OFFLOAD_ENABLE,
    ESK_GROUP_STREAMS_TASK_OFFSET_INTERVAL_MS,
    ESK_GROUP_STREAMS_NUM_WARMUP_REPLICAS,
    ESK_GROUP_STREAMS_ACCEPTABLE_RECOVERY_LAG,
    ESK_GROUP_STREAMS_ASSIGNOR_NAME,
    ESK_GROUP_ERRORS_DEADLETTERQUEUE_TOPIC_NAME,
    ESK_GROUP_ERRORS_DEADLETTERQUEUE_COPY_RECORD_ENABLE,
    /* Kafka does not have the settings from here on. */
    ESK_GROUP_SHARE_RETRY_BACKOFF_MS,
    ESK_GROUP_SHARE_RETRY_BACKOFF_FACTOR,
    ESK_GROUP_SHARE_RETRY_BACKOFF_MAX_MS,
    ESK_GROUP_SHARE_ORDERED,
    ESK_GROUP_SETTING_COUNT,
};
#define ESK_GROUP_KAFKA_SETTING_COUNT ESK_GROUP_SHARE_RETRY_BACKOFF_MS
/* The name of a stored line that is no setting: the caller who enabled the dead-letter topic. */
#define ESK_GROUP_DEAD_LETTER_CALLER "errors.deadletterqueue.caller"

/* The types of values. The comments give the number that a parsed value becomes. */
enum esk_group_setting_type {
    ESK_GROUP_SETTING_INT,
    ESK_GROUP_SETTING_LONG,
    ESK_GROUP_SETTING_FLAG,      /* 1 for true. */
    ESK_GROUP_SETTING_ISOLATION, /* 1 for read_committed. */
    /* ESK_GROUP_START_*, or the milliseconds of a value such as by_duration:PT1H. */
    ESK_GROUP_SETTING_START,
    ESK_GROUP_SETTING_TEXT,
    ESK_GROUP_SETTING_LIST,
    ESK_GROUP_SETTING_DECIMAL, /* In thousandths. */
};

struct esk_group_setting_row {
    const char *name;
    enum esk_group_setting_type type;
    const char *preset;
    int64_t min, max; /* The range of a numeric setting. */
    const char *about;
};
extern const struct esk_group_setting_row esk_group_setting_rows[ESK_GROUP_SETTING_COUNT];

/* Returns the setting with this name, or ESK_GROUP_SETTING_COUNT if there is none. */
enum esk_group_setting_id esk_group_setting_find(struct esk_slice name);
/* Parses a value. Returns ESK_ERR_INVALID with a text that states the allowed values. */
enum esk_err esk_group_setting_parse(enum esk_group_setting_id id, struct esk_slice text,
                                     int64_t *number, struct esk_error *error);

/* A zeroed struct is empty. */
struct esk_group_settings {
    struct esk_map groups; /* Maps a group name to a block of name=value lines. */
};
void esk_group_settings_fini(struct esk_group_settings *settings);

/* Returns the group's value as a number, or the default if the setting is not set. */
int64_t esk_group_setting(const struct esk_group_settings *settings, struct esk_slice group,
                          enum esk_group_setting_id id);
/* Returns the value as text, with nullptr data if it is not set. The text is borrowed until the
 * next entry is applied. */
struct esk_slice esk_group_setting_text(const struct esk_group_settings *settings,
                                        struct esk_slice group, enum esk_group_setting_id id);
/* Returns the value of the stored line with this name, in the same way. */
struct esk_slice esk_group_settings_line(const struct esk_group_settings *settings,
                                         struct esk_slice group, const char *name);
/* Returns the sorted names of the groups.count groups that have settings. The caller frees the
 * array. */
struct esk_slice *esk_group_settings_names(const struct esk_group_settings *settings);

/* Applies an entry. Returns ESK_ERR_CORRUPT for an invalid group name. Invalid lines are stored,
 * but count as not set. */
enum esk_err esk_group_settings_apply(struct esk_group_settings *settings,
                                      const struct esk_catalogue_group_settings *entry,
                                      struct esk_error *error);
void esk_group_settings_snapshot(const struct esk_group_settings *settings,
                                 void (*emit)(void *context, struct esk_slice payload),
                                 void *context);
