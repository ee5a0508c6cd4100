/* SPDX-License-Identifier: Apache-2.0 */
/* Runs a scrub on demand: every node verifies all of its files and repairs the damaged ones. */
#pragma once

#include "partition/shard.h"

struct esk_broker_shard;

/* Owned by the caller, and must stay valid until `done`. */
struct esk_scrub {
    /* Called once, in the caller's loop. */
    void (*done)(struct esk_scrub *scrub);
    struct esk_scrub_totals totals; /* Output: the sums over the nodes that finished. */
    uint32_t nodes_checked;         /* Output. */
    uint32_t nodes_missed;          /* Output: nodes that were down or stopped before finishing. */
};
void esk_broker_run_scrub(struct esk_broker_shard *shard, struct esk_scrub *scrub);

extern const struct esk_rpc_kind esk_scrub_rpc;
