/* SPDX-License-Identifier: Apache-2.0 */
/* Lets one node at a time act on a yes from stop_check.h. The check sees another node's stop only
 * after that has begun, so two nodes that ask together both get a yes. The catalogue therefore
 * holds one reservation, which ends when its node has restarted and caught up, or after a minute.
 * By then the check sees the stop, or the node has stayed.
 *
 * The minute is measured with the nodes' wall clocks. If these are further apart, a reservation
 * has no effect; it never lasts for more than two minutes. */
#pragma once

#include "broker/metadata/changes.h"

/* The caller zeroes the struct, sets `done`, and keeps it valid until `done`. */
struct esk_stop_reservation {
    void (*done)(struct esk_stop_reservation *reservation, enum esk_err err);
    bool is_reserved;         /* Output. It stays false where a cluster has no reservations. */
    struct esk_change change; /* Internal, except that change.error describes a failure. */
    const struct esk_broker_shard *shard0;
};
/* Reserves this node's stop, or renews its reservation. `done` runs later in the shard's loop, with
 * ESK_ERR_UNAVAILABLE if another node has the reservation, or with an error of changes.h. */
void esk_broker_reserve_stop(struct esk_broker_shard *shard,
                             struct esk_stop_reservation *reservation);
/* Returns the member whose reservation is in force, or 0. It runs in the shard's loop. */
uint32_t esk_broker_reserved_node(const struct esk_broker_shard *shard);
/* Returns the wall time at which that reservation expires. */
int64_t esk_broker_reserved_until_ms(const struct esk_broker_shard *shard);

/* Lets this node stop for the next two minutes, whatever the check says, as when the whole cluster
 * is to stop. This is not stored, and needs no other node. Any thread may call both functions. */
void esk_broker_override_stop_check(struct esk_broker *broker);
bool esk_broker_is_stop_check_overridden(const struct esk_broker *broker);

/* Returns whether an earlier process of this node has the reservation, and this one has caught up.
 * *entry then ends the reservation. It runs in shard 0's loop. */
bool eski_stop_reservation_next_entry(const struct esk_broker_shard *shard0,
                                      struct esk_catalogue_change *entry);
