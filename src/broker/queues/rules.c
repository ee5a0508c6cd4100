/* SPDX-License-Identifier: Apache-2.0 */
/* Derives a share group's rules from its settings, and from the defaults for those that nobody has
 * chosen. No default gives up a job without a dead letter.
 *
 * Kafka's consumers in a group from release 0.10 or earlier keep Kafka's defaults for where to
 * start and what to read. Only the coordinator knows such a group, so a take just says which
 * defaults it relies on. */
#include "broker/queues/queue_private.h"

#include "broker/core/delays.h"
#include "broker/groups/settings.h"
#include "broker/queues/take.h"

#define LAST_LOCK_MS_MIN 30000
/* Without a limit, Kafka's five deliveries follow each other at once, and then pauses begin. */
#define IMMEDIATE_RETRIES 4
#define PAUSE_MS_FIRST 1000
#define PAUSE_MS_MAX 300000

static uint32_t setting_of(const struct esk_broker_shard *shard, struct esk_slice group,
                           enum esk_group_setting_id id) {
    return (uint32_t)esk_group_setting(&shard->catalogue.group_settings, group, id);
}

static bool is_chosen(const struct esk_broker_shard *shard, struct esk_slice group,
                      enum esk_group_setting_id id) {
    return esk_group_setting_text(&shard->catalogue.group_settings, group, id).data != nullptr;
}

struct esk_queue_limits eski_queue_rules(const struct esk_broker_shard *shard,
                                         struct esk_slice group) {
    const struct esk_partition *log =
        esk_log_shard_find(shard->owned->log, eski_coordinator_raft_group(shard, group));
    struct esk_queue_limits rules = {
        .now_ms = (uint64_t)esk_partition_time_ms(log),
        .epoch = (uint32_t)esk_partition_leader_epoch(log),
        .last_lock_ms_min = LAST_LOCK_MS_MIN,
        .pending_max = setting_of(shard, group, ESK_GROUP_SHARE_PARTITION_MAX_RECORD_LOCKS),
        .deliveries_max = (uint8_t)setting_of(shard, group, ESK_GROUP_SHARE_DELIVERY_COUNT_LIMIT),
        .delayed_max = ESK_QUEUE_DELAYED_MAX,
        .backoff = {.initial_ms = setting_of(shard, group, ESK_GROUP_SHARE_RETRY_BACKOFF_MS),
                    .factor_thousandths =
                        setting_of(shard, group, ESK_GROUP_SHARE_RETRY_BACKOFF_FACTOR),
                    .max_ms = setting_of(shard, group, ESK_GROUP_SHARE_RETRY_BACKOFF_MAX_MS)},
        .has_dead_letters = esk_broker_dead_letter_topic(shard, group).size > 0,
        .is_ordered = setting_of(shard, group, ESK_GROUP_SHARE_ORDERED) != 0,
        .wall_ms = esk_delays_now_ms(shard),
        .ended_gateways = eski_queue_gateways_ended(shard),
    };
    if (rules.is_ordered) {
        rules.pending_max = 1;
        rules.delayed_max = 0;
    }
    if (rules.has_dead_letters || is_chosen(shard, group, ESK_GROUP_SHARE_DELIVERY_COUNT_LIMIT)) {
        return rules;
    }
    rules.deliveries_max = ESK_QUEUE_UNLIMITED;
    if (rules.backoff.initial_ms == 0) {
        rules.backoff.immediate_count = IMMEDIATE_RETRIES;
        rules.backoff.initial_ms = PAUSE_MS_FIRST;
        if (!is_chosen(shard, group, ESK_GROUP_SHARE_RETRY_BACKOFF_MAX_MS)) {
            rules.backoff.max_ms = PAUSE_MS_MAX;
        }
    }
    return rules;
}

bool eski_queue_may_show_uncommitted(const struct esk_broker_shard *shard,
                                     const struct esk_consumer_group_state *state) {
    const struct esk_slice group = esk_consumer_group_name(state);
    return is_chosen(shard, group, ESK_GROUP_SHARE_ISOLATION_LEVEL)
               ? setting_of(shard, group, ESK_GROUP_SHARE_ISOLATION_LEVEL) == 0
               : !state->has_safe_defaults;
}

void eski_queue_take_use_old_defaults(struct esk_queue_take *take) {
    if (take->kafka_defaults & ESK_QUEUE_DEFAULT_START) {
        take->start = ESK_GROUP_START_LATEST;
    }
    take->shows_uncommitted |= (take->kafka_defaults & ESK_QUEUE_DEFAULT_ISOLATION) != 0;
    take->kafka_defaults = 0;
}

void esk_queue_take_apply_settings(const struct esk_broker_shard *shard,
                                   struct esk_queue_take *take) {
    const struct esk_slice group = take->request.group;
    take->start = esk_group_setting(&shard->catalogue.group_settings, group,
                                    ESK_GROUP_SHARE_AUTO_OFFSET_RESET);
    take->shows_uncommitted = setting_of(shard, group, ESK_GROUP_SHARE_ISOLATION_LEVEL) == 0;
    if (take->lock_ms == 0) {
        take->lock_ms = setting_of(shard, group, ESK_GROUP_SHARE_RECORD_LOCK_DURATION_MS);
    }
    if ((take->holder & ESK_HOLDER_IS_SESSION) == 0) {
        return;
    }
    if (!is_chosen(shard, group, ESK_GROUP_SHARE_AUTO_OFFSET_RESET)) {
        take->kafka_defaults |= ESK_QUEUE_DEFAULT_START;
    }
    if (!is_chosen(shard, group, ESK_GROUP_SHARE_ISOLATION_LEVEL)) {
        take->kafka_defaults |= ESK_QUEUE_DEFAULT_ISOLATION;
    }
}
