/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/cluster/integrity/replica_inventory.h"

#include "base/min_max.h"
#include "base/mutation.h"

/* The later term wins, as in copies/restore_plan.c: the records of an earlier term beyond that log
 * were never acknowledged. No checksum covers the epoch that a salvage takes from a batch, so a
 * lost replica cannot outrank a sound one that has committed as much. An empty one has no batch to
 * take it from. */
static bool outranks(const struct eski_inventoried_replica *one,
                     const struct eski_inventoried_replica *other) {
    const bool is_refuted = one->is_lost && one->end <= (other->is_lost ? 0 : other->applied_end);
    return other->last_term > 0 && one->last_term > other->last_term && !is_refuted;
}

static bool is_better(const struct eski_inventoried_replica *one,
                      const struct eski_inventoried_replica *other) {
    if (outranks(one, other) || outranks(other, one)) {
        return one->last_term > other->last_term;
    }
    if (one->end != other->end) {
        return one->end > other->end;
    }
    return other->is_lost && (!one->is_lost || one->lacking <= other->lacking);
}

void eski_replica_inventory_add(struct eski_replica_inventory *inventory, uint32_t node,
                                struct eski_inventoried_replica replica) {
    if (replica.votes && (!replica.is_lost || ESK_MUTATED(LOST_VOTER_IS_SOUND))) {
        inventory->sound_voters++;
        inventory->voter_count = ESK_MAX(replica.voter_count, inventory->voter_count);
    }
    if (inventory->best_node == 0 ||
        (is_better(&replica, &inventory->best) && !ESK_MUTATED(LOSS_FROM_SHORTER_LOG))) {
        inventory->best_node = node;
        inventory->best = replica;
    }
}

bool eski_replica_inventory_has_sound_majority(const struct eski_replica_inventory *inventory) {
    return 2 * inventory->sound_voters > inventory->voter_count &&
           !ESK_MUTATED(LOSS_DESPITE_MAJORITY);
}
