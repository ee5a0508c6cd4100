/* SPDX-License-Identifier: Apache-2.0 */
/* The order of replicas; see inventory.h. */
#include "broker/cluster/copies/inventory.h"

bool eski_volume_replica_is_better(const struct eski_volume_replica *one,
                                   const struct eski_volume_replica *other) {
    if (one->awaits_snapshot != other->awaits_snapshot) {
        return other->awaits_snapshot;
    }
    if (one->last_term != other->last_term) {
        return one->last_term > other->last_term;
    }
    if (one->last_index != other->last_index) {
        return one->last_index > other->last_index;
    }
    return other->is_lost && !one->is_lost;
}

/* A majority has stored each committed entry, so an intact replica has it unless a majority is
 * salvaged. */
bool eski_salvaged_replica_is_needed(const struct eski_volume_replica *salvaged,
                                     uint32_t salvaged_count,
                                     const struct eski_volume_replica *intact) {
    return intact->awaits_snapshot ||
           (salvaged_count > salvaged->voter_count / 2 &&
            salvaged->last_index > intact->last_index && salvaged->last_term >= intact->last_term);
}
