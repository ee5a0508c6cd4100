/* SPDX-License-Identifier: Apache-2.0 */
/* Kafka's dynamic broker configs: the cluster's defaults for topic settings, and the replication
 * throttles of the cluster and of single nodes. This is the part of the catalogue that
 * broker_settings entries build. Each copy is used by one thread only. */
#pragma once

#include "base/memory.h"
#include "model/entries.h"
#include "model/limits.h"

#define ESK_WHOLE_CLUSTER 0 /* Stands for a node id in the settings that apply to all nodes. */
#define ESK_RATE_UNSET (-1)

enum esk_throttle {
    ESK_THROTTLE_LEADER,
    ESK_THROTTLE_FOLLOWER,
    ESK_THROTTLE_LOG_DIRS, /* Only stored, because a node has one log directory. */
    ESK_THROTTLE_COUNT,
};

struct esk_node_throttles {
    uint32_t node;
    int64_t rates[ESK_THROTTLE_COUNT]; /* Bytes per second, or ESK_RATE_UNSET. */
};

/* A zeroed struct is empty. */
struct esk_broker_settings {
    struct esk_block *topic_defaults; /* In the stored form of topic settings; may be nullptr. */
    uint64_t from_option; /* The ESK_SETTING_BIT of each default that --topic-default has set. */
    struct esk_node_throttles throttles[ESK_NODES_MAX + 1]; /* Only those that set a rate. */
    uint32_t throttle_count;
};
void esk_broker_settings_fini(struct esk_broker_settings *settings);

/* Returns the stored topic defaults, borrowed until the next entry is applied. */
struct esk_slice esk_topic_defaults(const struct esk_broker_settings *settings);
/* Returns the rates that were set for exactly this node, or for ESK_WHOLE_CLUSTER. */
struct esk_node_throttles esk_node_throttles(const struct esk_broker_settings *settings,
                                             uint32_t node);
/* Returns the node's own rate, or else the cluster's rate, or else ESK_RATE_UNSET. */
int64_t esk_throttle_rate(const struct esk_broker_settings *settings, uint32_t node,
                          enum esk_throttle throttle);
/* Returns the entry that stores these settings. The entry borrows `topic_defaults`. */
struct esk_catalogue_change esk_broker_settings_entry(const struct esk_node_throttles *throttles,
                                                      struct esk_slice topic_defaults);

/* Returns the entry that stores the defaults and their origin. It borrows `topic_defaults`, and
 * `room`, which must be empty. */
struct esk_catalogue_change esk_option_defaults_entry(struct esk_slice topic_defaults,
                                                      uint64_t from_option,
                                                      struct esk_buffer *room);
/* Returns the ESK_SETTING_BIT of each setting in which two valid stored forms differ. */
uint64_t esk_topic_defaults_difference(struct esk_slice one, struct esk_slice other);

static inline bool esk_change_sets_topic_defaults(const struct esk_catalogue_change *change) {
    return change->kind == ESK_CATALOGUE_OPTION_DEFAULTS ||
           (change->kind == ESK_CATALOGUE_BROKER_SETTINGS &&
            change->broker_settings.node == ESK_WHOLE_CLUSTER);
}

/* Applies an entry. Returns ESK_ERR_VERSION for an unknown topic setting, and ESK_ERR_CORRUPT for
 * any other problem. The caller then derives the topics' configurations again. */
enum esk_err esk_broker_settings_apply(struct esk_broker_settings *settings,
                                       const struct esk_catalogue_broker_settings *entry,
                                       struct esk_error *error);
enum esk_err esk_option_defaults_apply(struct esk_broker_settings *settings,
                                       const struct esk_catalogue_option_defaults *entry,
                                       struct esk_error *error);
/* Removes the throttles of a node that leaves the cluster. */
void esk_broker_settings_remove_node(struct esk_broker_settings *settings, uint32_t node);
void esk_broker_settings_snapshot(const struct esk_broker_settings *settings,
                                  void (*emit)(void *context, struct esk_slice payload),
                                  void *context);
