/* SPDX-License-Identifier: Apache-2.0 */
/* The effects of catalogue revisions, which run in each shard of each node. */
#include "base/mutation.h"
#include "broker/cluster/placement/replica_reconciler_private.h"
#include "broker/cluster/registration_private.h"
#include "broker/groups/coordinator_private.h"
#include "broker/lifecycle/start_private.h"
#include "broker/metadata/leaders_private.h"
#include "broker/mirror/control/leader.h"
#include "broker/mirror/records/records.h"
#include "broker/produce/producers_private.h"
#include "broker/tier/tier.h"
#include "broker/topics/topics_private.h"
#include "broker/watches/log_watch.h"

static void begin_effect(struct eski_effect *effect) {
    struct esk_broker_shard *shard = effect->shard;
    bool is_about_groups =
        effect->is_snapshot_install || effect->groups.count > 0 || effect->placements.size > 0;
    bool is_about_nodes = effect->entry.kind == ESK_CATALOGUE_NODE_DESCRIBED ||
                          effect->entry.kind == ESK_CATALOGUE_NODE_REMOVED ||
                          effect->entry.kind == ESK_CATALOGUE_LEVEL_RAISED;
    if (shard->owned != nullptr &&
        (is_about_groups || esk_change_sets_topic_defaults(&effect->entry) ||
         effect->entry.kind == ESK_CATALOGUE_MIRROR_SWITCHED)) {
        eski_replica_reconciler_apply(effect);
    }
    esk_broker_tier_warn_if_off(shard);
    if (shard->index != 0) {
        return;
    }
    esk_mirror_control_notify(shard);
    if (effect->is_snapshot_install || effect->entry.kind == ESK_CATALOGUE_BROKER_SETTINGS) {
        eski_topics_warn_of_sizes(shard);
    } else if (effect->entry.kind == ESK_CATALOGUE_TOPIC_DEFINED ||
               effect->entry.kind == ESK_CATALOGUE_TOPIC_SETTINGS) {
        (void)eski_topic_warn_of_size(shard,
                                      esk_catalogue_topic(&shard->catalogue, effect->groups.first));
    }
    /* New partitions are placed evenly, so they need no pass of the balancer over all others. */
    bool adds_partitions = effect->entry.kind == ESK_CATALOGUE_TOPIC_DEFINED ||
                           effect->entry.kind == ESK_CATALOGUE_PARTITIONS_ADDED;
    if ((is_about_groups || is_about_nodes) && !adds_partitions &&
        !esk_broker_is_standalone(shard)) {
        eski_registration_notify(shard);
    }
    if (effect->is_snapshot_install) {
        eski_topic_cleanup_start_all(shard);
    } else if (effect->entry.kind == ESK_CATALOGUE_TOPIC_DELETED) {
        eski_topic_cleanup_start(shard, effect->groups.first);
    }
}

/* Makes new partitions visible to clients, after all shards have created their replicas. */
static void serve_partitions(const struct eski_effect *effect) {
    struct esk_topic *topic = esk_catalogue_topic(&effect->shard->catalogue, effect->groups.first);
    if (topic != nullptr && topic->partition_count <= effect->groups.count) {
        esk_topic_serve(&effect->shard->catalogue, topic, effect->groups.count);
    }
}

static void finish_in_owner(const struct eski_effect *effect) {
    struct esk_broker_shard *shard = effect->shard;
    if (effect->is_snapshot_install || effect->entry.kind == ESK_CATALOGUE_PARTITIONS_ADDED) {
        eski_group_coordinator_on_topic_grown(shard);
    }
    if (effect->is_snapshot_install) {
        esk_mirror_records_start(shard);
    }
    esk_mirror_records_notify(shard);
}

static void finish_effect(const struct eski_effect *effect) {
    struct esk_broker_shard *shard = effect->shard;
    switch (effect->entry.kind) {
    case ESK_CATALOGUE_TOPIC_DEFINED:
        serve_partitions(effect);
        break;
    case ESK_CATALOGUE_PARTITIONS_ADDED:
        ESK_REACHED(PARTITIONS_ADDED);
        serve_partitions(effect);
        break;
    case ESK_CATALOGUE_TOPIC_DELETED:
        for (uint32_t p = 0; p < effect->groups.count; p++) {
            eski_leader_info_forget(shard, esk_partition_group(&effect->groups, p));
        }
        break;
    case ESK_CATALOGUE_PRODUCERS_FORGOTTEN:
        if (shard->index == 0 && !effect->is_awaited) {
            eski_producers_forgotten_elsewhere(shard, effect->entry.producers_forgotten.ids);
        }
        break;
    default:
        break;
    }
    /* No client can be waiting for a topic that is new. */
    if (effect->is_snapshot_install || effect->entry.kind != ESK_CATALOGUE_TOPIC_DEFINED) {
        esk_log_watches_on_catalogue_change(shard);
    }
    if (shard->owned != nullptr) {
        finish_in_owner(effect);
    }
}

const struct eski_effects eski_catalogue_effects = {begin_effect, finish_effect};
