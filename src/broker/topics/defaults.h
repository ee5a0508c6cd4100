/* SPDX-License-Identifier: Apache-2.0 */
/* Reads and changes the dynamic broker configs: the cluster's defaults for topic settings, and the
 * replication throttles. The change is an operation as described in broker.h. */
#pragma once

#include "broker/metadata/changes.h"

#define ESK_RATE_UNCHANGED (-2)

/* Returns this shard's copy of the settings, borrowed for this loop iteration. */
const struct esk_broker_settings *esk_broker_settings(const struct esk_broker_shard *shard);

struct esk_broker_settings_change {
    /* The node or ESK_WHOLE_CLUSTER, and the new rates. A rate may be ESK_RATE_UNCHANGED. */
    struct esk_node_throttles throttles;
    const struct esk_topic_config_change *topic_defaults; /* Used only for the whole cluster. */
    bool is_dry_run;
    /* The defaults come from --topic-default, and yield to those that were set at run time. Only
     * the member with the lowest id stores them, so that nodes do not undo each other's values. */
    bool is_from_option;
    uint64_t overruled; /* Output with is_from_option: the settings that keep another value. */
    /* Output with is_from_option: the retention settings that the option has stored earlier and no
     * longer gives. They are reset, unless a built-in retention would then delete more. */
    uint64_t ended;
    void (*done)(struct esk_broker_settings_change *operation, enum esk_err err);
    struct esk_change change; /* Internal, except that change.error describes a failure. */
    struct esk_broker *broker;
    struct esk_buffer stored, stored_origin;
};
/* Changes the settings. `done` receives ESK_ERR_INVALID if the new defaults would give a topic an
 * invalid configuration. */
void esk_broker_settings_change(struct esk_broker_shard *shard,
                                struct esk_broker_settings_change *operation);
/* Returns the settings that a change with is_from_option would store or reset now, and sets its
 * outputs. */
uint64_t esk_option_defaults_due(const struct esk_broker_shard *shard,
                                 struct esk_broker_settings_change *operation);

/* Notes the settings that this node's --topic-default gives. Call it in shard 0 at the start. */
void esk_option_defaults_note(const struct esk_broker_shard *shard0, uint64_t given);
/* Visits each default that --topic-default has stored and no longer gives, as NAME and VALUE for
 * esk cluster defaults. Only the member whose option counts finds any. It runs in shard 0. */
void esk_leftover_defaults_each(const struct esk_broker_shard *shard0,
                                void (*visit)(void *context, const char *name, const char *value),
                                void *context);
