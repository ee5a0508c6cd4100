/* SPDX-License-Identifier: Apache-2.0 */
/* Presents Esker's settings as Kafka configs. The enums use Kafka's wire values. Results are
 * allocated in the call's arena. */
#pragma once

#include "broker/topics/defaults.h"
#include "server/kafka/topics/topics_private.h"

enum eski_config_resource {
    ESKI_CONFIG_OF_TOPIC = 2,
    ESKI_CONFIG_OF_BROKER = 4,
    ESKI_CONFIG_OF_LOGGER = 8,
    ESKI_CONFIG_OF_CLIENT_METRICS = 16,
    ESKI_CONFIG_OF_GROUP = 32,
};
enum eski_config_edit {
    ESKI_CONFIG_SET,
    ESKI_CONFIG_DELETE,
    ESKI_CONFIG_APPEND,
    ESKI_CONFIG_SUBTRACT
};
enum eski_config_source {
    ESKI_SOURCE_TOPIC = 1,
    ESKI_SOURCE_NODE = 2,
    ESKI_SOURCE_CLUSTER = 3,
    ESKI_SOURCE_OPTION = 4,
    ESKI_SOURCE_DEFAULT = 5,
    ESKI_SOURCE_SUBSCRIPTION = 7,
    ESKI_SOURCE_GROUP = 8,
};
enum eski_config_type {
    ESKI_CONFIG_BOOLEAN = 1,
    ESKI_CONFIG_STRING = 2,
    ESKI_CONFIG_INT = 3,
    ESKI_CONFIG_SHORT = 4,
    ESKI_CONFIG_LONG = 5,
    ESKI_CONFIG_DOUBLE = 6,
    ESKI_CONFIG_LIST = 7,
};

struct eski_config {
    const char *name;
    enum eski_config_type type;
    struct esk_slice value;
    const char *about;
    enum eski_config_source source;
    const char *synonym;            /* The broker config that supplies the default, or nullptr. */
    struct esk_slice preset;        /* The built-in default. */
    struct esk_slice cluster_value; /* The default that was set for the cluster, or null. */
};
struct eski_configs {
    struct eski_config *items;
    int32_t count;
};
struct eski_configs eski_topic_configs(struct esk_kafka_call *call,
                                       const struct esk_setting_values *values);
/* Returns this node's configs, or with `is_of_cluster` those that were set for all nodes. */
struct eski_configs eski_broker_configs(struct esk_kafka_call *call, bool is_of_cluster);

bool eski_config_find(struct esk_slice name, enum esk_setting_id *id);
bool eski_is_config_resource(int8_t type);
/* Returns an error if the resource is not valid on this broker or the caller lacks the operation
 * that the API needs on it. */
struct eski_outcome eski_require_resource(struct esk_kafka_call *call,
                                          struct eski_subject resource);
/* Parses one topic config edit and adds it to `change`. A bad edit gives INVALID_CONFIG. */
struct eski_outcome eski_config_edit(struct esk_kafka_call *call, struct esk_slice name,
                                     int8_t edit, struct esk_slice text,
                                     struct esk_topic_config_change *change);
/* Does the same for a known setting, which the client calls `name`. A bad edit gives `invalid`. */
struct eski_outcome eski_setting_edit(struct esk_kafka_call *call, enum esk_setting_id id,
                                      const char *name, int8_t edit, struct esk_slice text,
                                      int16_t invalid, struct esk_topic_config_change *change);
/* Returns how many bytes of a client-supplied string an error message may quote. */
int eski_shown_size(struct esk_slice text);
struct esk_slice eski_trimmed(struct esk_slice text);

/* --- group_configs.c --- */

struct eski_configs eski_group_configs(struct esk_kafka_call *call, struct esk_slice group,
                                       bool has_synonyms);
/* Returns GROUP_AUTHORIZATION_FAILED if the group belongs to another API key, or INVALID_REQUEST if
 * the name is empty. */
struct eski_outcome eski_require_group(struct esk_kafka_call *call, struct esk_slice group);
/* Begin, collect and submit config edits for the group that series->item names. The result is
 * delivered to that operation's `done` callback. */
struct eski_outcome eski_group_edits_begin(struct eski_topic_series *series);
struct eski_outcome eski_group_edits_add(struct eski_topic_series *series, struct esk_slice name,
                                         int8_t edit, struct esk_slice text);
void eski_group_edits_submit(struct eski_topic_series *series, bool resets_others);

/* The same functions for client metrics subscriptions (subscription_configs.c). */
struct eski_configs eski_subscription_configs(struct esk_kafka_call *call, struct esk_slice name);
void eski_subscription_edits_begin(struct eski_topic_series *series);
struct eski_outcome eski_subscription_edits_add(struct eski_topic_series *series,
                                                struct esk_slice name, int8_t edit,
                                                struct esk_slice text);
void eski_subscription_edits_submit(struct eski_topic_series *series, bool resets_others);

/* The same functions for the dynamic configs of a node or the cluster (broker_edits.c). */
struct eski_throttle_config {
    const char *name, *about;
};
extern const struct eski_throttle_config eski_throttle_configs[ESK_THROTTLE_COUNT];
void eski_broker_edits_begin(struct eski_topic_series *series, bool is_of_cluster);
struct eski_outcome eski_broker_edits_add(struct eski_topic_series *series, struct esk_slice name,
                                          int8_t edit, struct esk_slice text);
void eski_broker_edits_submit(struct eski_topic_series *series, bool resets_others);
