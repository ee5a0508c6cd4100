/* SPDX-License-Identifier: Apache-2.0 */
/* Takes and ends the reservation of a stop; see stop_reservation.h. */
#include "broker/cluster/health/stop_reservation.h"

#include "base/time_units.h"
#include "broker/cluster/health/readiness.h"
#include "broker/cluster/registration_private.h"

#define RESERVATION_MS 60000
#define OVERRIDE_MS 120000

uint32_t esk_broker_reserved_node(const struct esk_broker_shard *shard) {
    const struct esk_nodes *nodes = &shard->catalogue.nodes;
    const struct esk_catalogue_stop_reserved *reserved = &nodes->stop_reservation;
    if (esk_nodes_find(nodes, reserved->node) == nullptr) {
        return 0;
    }
    int64_t now_ms = esk_wall_ms(shard->broker->options.platform);
    bool is_recent =
        reserved->time_ms > now_ms - RESERVATION_MS && reserved->time_ms < now_ms + RESERVATION_MS;
    return is_recent ? reserved->node : 0;
}

int64_t esk_broker_reserved_until_ms(const struct esk_broker_shard *shard) {
    return shard->catalogue.nodes.stop_reservation.time_ms + RESERVATION_MS;
}

static enum esk_err decide(struct esk_change *change, const struct esk_catalogue *catalogue,
                           struct esk_catalogue_change *entry, struct esk_error *error) {
    struct esk_stop_reservation *reservation =
        ESK_CONTAINER(change, struct esk_stop_reservation, change);
    const struct esk_broker *broker = reservation->shard0->broker;
    uint32_t holder = esk_broker_reserved_node(reservation->shard0);
    if (holder != 0 && holder != broker->node) {
        return esk_fail(error, ESK_ERR_UNAVAILABLE,
                        "%s has reserved its stop; ask again when that node is back",
                        esk_broker_node_label(reservation->shard0, holder).text);
    }
    reservation->is_reserved = catalogue->nodes.count > 1;
    if (reservation->is_reserved) {
        *entry = (struct esk_catalogue_change){
            .kind = ESK_CATALOGUE_STOP_RESERVED,
            .stop_reserved = {broker->node, broker->start, esk_wall_ms(broker->options.platform)}};
    }
    return ESK_OK;
}

static void decided(struct esk_change *change, enum esk_err err) {
    struct esk_stop_reservation *reservation =
        ESK_CONTAINER(change, struct esk_stop_reservation, change);
    reservation->done(reservation, err);
}

void esk_broker_reserve_stop(struct esk_broker_shard *shard,
                             struct esk_stop_reservation *reservation) {
    reservation->shard0 = &shard->broker->shards[0];
    /* A refusal by an old catalogue only makes the caller ask again. */
    reservation->change = (struct esk_change){.decide = decide,
                                              .done = decided,
                                              .frees_room = true,
                                              .is_decided_locally = true,
                                              .reach = ESK_REACH_THIS_NODE};
    esk_change_submit(shard, &reservation->change);
}

bool eski_stop_reservation_next_entry(const struct esk_broker_shard *shard0,
                                      struct esk_catalogue_change *entry) {
    const struct esk_catalogue_stop_reserved *reserved = &shard0->catalogue.nodes.stop_reservation;
    struct esk_group_sample awaited;
    if (reserved->node != shard0->broker->node || reserved->start == shard0->broker->start ||
        !esk_broker_has_caught_up(shard0->broker, &awaited)) {
        return false;
    }
    *entry = (struct esk_catalogue_change){.kind = ESK_CATALOGUE_STOP_RESERVED};
    return true;
}

void esk_broker_override_stop_check(struct esk_broker *broker) {
    if (broker->registration != nullptr) {
        atomic_store(&broker->registration->restart.may_stop_until_ns,
                     esk_monotonic_ns(broker->options.platform) + OVERRIDE_MS * ESK_NS_PER_MS);
    }
}

bool esk_broker_is_stop_check_overridden(const struct esk_broker *broker) {
    return broker->registration != nullptr &&
           esk_monotonic_ns(broker->options.platform) <
               atomic_load(&broker->registration->restart.may_stop_until_ns);
}
