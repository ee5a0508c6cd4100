/* SPDX-License-Identifier: Apache-2.0 */
/* Summarises the live replicas of a Raft group, to decide whether an operator may accept a loss and
 * which replica continues. A sound replica is one that is not marked as lost. The functions are
 * pure. */
#pragma once

#include <stdint.h>

struct eski_inventoried_replica {
    bool is_lost;
    bool votes;           /* The replica is a voter in its own configuration. */
    uint32_t voter_count; /* The number of voters in that configuration. */
    uint64_t end;
    uint64_t applied_end;
    uint64_t last_term; /* Of the log's last entry; 0 if it is unknown. */
    uint64_t lacking;   /* How many offsets below `end` its files lack or are known to have lost. */
};

/* The summary of the replicas that were added so far. It starts zeroed. */
struct eski_replica_inventory {
    uint32_t sound_voters, voter_count;
    /* The node with the newest log, or 0. A sound replica wins a tie, and else the most complete.
     */
    uint32_t best_node;
    struct eski_inventoried_replica best;
};

void eski_replica_inventory_add(struct eski_replica_inventory *inventory, uint32_t node,
                                struct eski_inventoried_replica replica);
bool eski_replica_inventory_has_sound_majority(const struct eski_replica_inventory *inventory);
