/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/cluster/integrity/replica_inventory.h"

#include "base/min_max.h"
#include "base/mutation.h"

void eski_replica_inventory_add(struct eski_replica_inventory *inventory, uint32_t node,
                                struct eski_inventoried_replica replica) {
    if (replica.votes && (!replica.is_lost || ESK_MUTATED(LOST_VOTER_IS_SOUND))) {
        inventory->sound_voters++;
        inventory->voter_count = ESK_MAX(replica.voter_count, inventory->voter_count);
    }
    bool is_better = replica.end > inventory->best.end ||
                     (replica.end == inventory->best.end && inventory->best.is_lost &&
                      (!replica.is_lost || replica.lacking <= inventory->best.lacking));
    if (inventory->best_node == 0 || (is_better && !ESK_MUTATED(LOSS_FROM_SHORTER_LOG))) {
        inventory->best_node = node;
        inventory->best = replica;
    }
}

bool eski_replica_inventory_has_sound_majority(const struct eski_replica_inventory *inventory) {
    return 2 * inventory->sound_voters > inventory->voter_count &&
           !ESK_MUTATED(LOSS_DESPITE_MAJORITY);
}
