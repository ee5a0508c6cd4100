/* SPDX-License-Identifier: Apache-2.0 */
/* Determines this node's conditions; see conditions.h. */
#include "broker/cluster/health/conditions.h"

#include "broker/cluster/health/clocks.h"
#include "broker/cluster/registration_private.h"
#include "broker/core/broker_private.h"
#include "broker/metadata/split_keys.h"
#include "transport/cluster.h"

uint32_t esk_broker_conditions(const struct esk_broker *broker) {
    uint32_t conditions = broker->registration != nullptr
                              ? atomic_load(&broker->registration->stall_detector.conditions)
                              : 0;
    if (esk_broker_clock_is_off(broker)) {
        conditions |= ESK_CONDITION_CLOCK_OFF;
    }
    bool may_copy =
        broker->registration != nullptr && !atomic_load(&broker->registration->knows_its_copies);
    for (struct eski_owned *owned = nullptr; (owned = eski_next_owned(broker, owned)) != nullptr;) {
        const struct esk_log_shard_metrics *metrics = esk_log_shard_metrics(owned->log);
        if (esk_counter_get(&metrics->lost_replicas) > 0) {
            conditions |= ESK_CONDITION_REPLICAS_LOST;
        }
        if (esk_counter_get(&metrics->contradicted_replicas) > 0) {
            conditions |= ESK_CONDITION_REPLICAS_CONTRADICTED;
        }
        if (esk_counter_get(&metrics->stuck_leaders) > 0) {
            conditions |= ESK_CONDITION_COMMITS_STUCK;
        }
        if (esk_monotonic_ns(broker->options.platform) <
            esk_counter_get(&metrics->checkpoints_late_until_ns)) {
            conditions |= ESK_CONDITION_CHECKPOINTS_LATE;
        }
        may_copy |= esk_counter_get(&metrics->unthrottled_copies) > 0 ||
                    esk_monotonic_ns(broker->options.platform) <
                        esk_counter_get(&metrics->catching_up_until_ns);
        if (esk_counter_get(&metrics->damaged_files) > 0) {
            conditions |= ESK_CONDITION_DAMAGED_FILES;
        }
    }
    if (may_copy) {
        conditions |= ESK_CONDITION_CATCHING_UP;
    }
    if (atomic_load(&broker->has_failed_mirror)) {
        conditions |= ESK_CONDITION_MIRROR_FAILED;
    }
    if (atomic_load(&broker->disk_fills_up)) {
        conditions |= ESK_CONDITION_DISK_FILLING;
    }
    if (eski_is_in_lead_delay(broker)) {
        conditions |= ESK_CONDITION_LEAD_DELAY;
    }
    if (broker->cluster != nullptr && esk_cluster_uses_relay(broker->cluster)) {
        conditions |= ESK_CONDITION_RELAYED;
    }
    return conditions | atomic_load(&broker->raised_conditions);
}

uint32_t esk_broker_shard_conditions(const struct esk_broker_shard *shard) {
    uint32_t conditions = esk_broker_conditions(shard->broker);
    return esk_split_keys_topic(shard) != nullptr ? conditions | ESK_CONDITION_KEYS_SPLIT
                                                  : conditions;
}

uint32_t esk_broker_sent_conditions(const struct esk_broker_shard *shard) {
    return esk_broker_shard_conditions(shard) & ~(uint32_t)ESK_CONDITION_RELOAD_FAILED;
}

void esk_broker_set_condition(struct esk_broker *broker, enum esk_node_condition condition,
                              bool holds) {
    if (holds) {
        atomic_fetch_or(&broker->raised_conditions, (unsigned)condition);
    } else {
        atomic_fetch_and(&broker->raised_conditions, ~(unsigned)condition);
    }
}

void esk_broker_set_certificate_end(struct esk_broker *broker, int64_t until_ms,
                                    int64_t authority_until_ms) {
    atomic_store(&broker->certificate_until_ms, until_ms);
    atomic_store(&broker->authority_until_ms, authority_until_ms);
    esk_broker_set_condition(broker, ESK_CONDITION_CERTIFICATE_EXPIRED,
                             until_ms != 0 && until_ms <= esk_wall_ms(broker->options.platform));
}
