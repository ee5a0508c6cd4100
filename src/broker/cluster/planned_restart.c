/* SPDX-License-Identifier: Apache-2.0 */
/* The delays and the announcement of a planned restart; see planned_restart.h. */
#include "broker/cluster/planned_restart.h"

#include "base/min_max.h"
#include "base/time_units.h"
#include "broker/cluster/registration_private.h"
#include "broker/metadata/leaders_private.h"
#include "broker/metadata/stalled_leader.h"

#define POLL_MS 20
/* How long a leader's announcement is expected. It covers a failed transfer and an election. */
#define ANNOUNCEMENT_MS 5000

static bool is_within(const struct esk_broker *broker, uint64_t since_ns, uint64_t span_ms) {
    return esk_monotonic_ns(broker->options.platform) < since_ns + span_ms * ESK_NS_PER_MS;
}

void esk_broker_note_metadata_request(const struct esk_broker_shard *shard) {
    if (shard->broker->registration != nullptr) {
        atomic_store(&shard->broker->registration->restart.metadata_ns,
                     esk_loop_now_ns(shard->loop));
    }
}

void esk_broker_count_kafka_clients(const struct esk_broker_shard *shard, int change) {
    if (shard->broker->registration != nullptr) {
        atomic_fetch_add(&shard->broker->registration->restart.kafka_clients, change);
    }
}

bool esk_broker_is_leaving(const struct esk_broker *broker) {
    return broker->registration != nullptr && atomic_load(&broker->registration->is_leaving);
}

void eski_planned_restart_tick(const struct esk_broker_shard *shard0) {
    struct eski_registration *registration = shard0->broker->registration;
    struct eski_planned_restart *restart = &registration->restart;
    const struct esk_nodes *nodes = &shard0->catalogue.nodes;
    if (atomic_load(&restart->serving_since_ns) == 0 && atomic_load(&registration->has_listeners)) {
        atomic_store(&restart->serving_since_ns, esk_loop_now_ns(shard0->loop));
    }
    bool has_successors = false;
    for (const struct esk_node *node = nodes->all; node < nodes->all + nodes->count; node++) {
        has_successors |=
            node->id != shard0->broker->node && esk_broker_status(shard0, node->id).can_lead;
    }
    atomic_store(&restart->has_successors, has_successors);
}

static bool has_started_within(const struct esk_broker *broker, uint64_t span_ms) {
    uint64_t since_ns = atomic_load(&broker->registration->restart.serving_since_ns);
    return since_ns == 0 || is_within(broker, since_ns, span_ms);
}

/* Returns when a leader that no longer leads was last heard of. */
static uint64_t last_contact_ns(const struct esk_broker_shard *shard,
                                const struct eski_leader_info *last) {
    return ESK_MAX(last->heard_ns, esk_broker_status(shard, last->node).silent_since_ns);
}

static bool is_announcement_due(const struct esk_broker_shard *shard, uint64_t group_id) {
    const struct eski_leader_info *last = eski_leader_info_of(shard, group_id);
    if (last != nullptr) {
        return esk_loop_now_ns(shard->loop) <
               last_contact_ns(shard, last) + ANNOUNCEMENT_MS * ESK_NS_PER_MS;
    }
    return group_id >= atomic_load(&shard->broker->registration->first_new_group) ||
           has_started_within(shard->broker, ANNOUNCEMENT_MS);
}

bool esk_broker_expects_leader(const struct esk_broker_shard *shard, uint64_t group_id) {
    uint32_t leader = esk_broker_leader(shard, group_id);
    if (leader == 0) {
        leader = esk_broker_stalled_leader(shard, group_id);
    }
    if (leader != 0) {
        return esk_broker_status(shard, leader).is_in_doubt;
    }
    return is_announcement_due(shard, group_id) && esk_broker_has_majority(shard, group_id);
}

uint32_t esk_broker_outgoing_leader(const struct esk_broker_shard *shard, uint64_t group_id) {
    const struct eski_leader_info *last = eski_leader_info_of(shard, group_id);
    return last != nullptr && last->has_ended && esk_broker_expects_leader(shard, group_id) &&
                   esk_broker_status(shard, last->node).liveness != ESK_NODE_DEAD
               ? last->node
               : 0;
}

bool eski_is_in_lead_delay(const struct esk_broker *broker) {
    return broker->registration != nullptr && broker->options.lead_delay_ms > 0 &&
           has_started_within(broker, broker->options.lead_delay_ms);
}

static bool delays_stop(const struct esk_broker *broker, uint64_t since_ns) {
    return since_ns != 0 && is_within(broker, since_ns, broker->options.stop_delay_ms) &&
           atomic_load(&broker->registration->restart.has_successors) &&
           !atomic_load(&broker->failed);
}

void eski_await_stop_delay(const struct esk_broker *broker) {
    uint64_t since_ns = atomic_load(&broker->registration->restart.metadata_ns);
    if (atomic_load(&broker->registration->restart.kafka_clients) > 0) {
        since_ns = esk_monotonic_ns(broker->options.platform);
    }
    if (delays_stop(broker, since_ns)) {
        ESK_LOG(
            broker->options.log, ESK_LOG_INFO, "stop-delayed",
            "this node keeps answering so that Kafka clients learn the new leaders (--stop-delay)",
            esk_field_u64("delay_ms_max", broker->options.stop_delay_ms));
    }
    while (delays_stop(broker, since_ns)) {
        esk_pause(broker->options.platform, POLL_MS * ESK_NS_PER_MS);
    }
}

void eski_announce_stop(const struct esk_broker_shard *shard0) {
    const struct esk_nodes *nodes = &shard0->catalogue.nodes;
    for (const struct esk_node *node = nodes->all; node < nodes->all + nodes->count; node++) {
        if (node->id != shard0->broker->node) {
            (void)esk_transport_send(shard0->transport, node->id, ESK_DELIVERY_STOP,
                                     ESK_CATALOGUE_GROUP,
                                     &(struct esk_message_body){.head = esk_slice("", 0)});
        }
    }
}
