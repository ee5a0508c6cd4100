/* SPDX-License-Identifier: Apache-2.0 */
/* The warnings that only the affected node can find. */
#pragma once

#include "broker/report/problems.h"

struct eski_node_checks {
    uint64_t stuck_after_ms;
    bool
        checks_catalogue; /* All nodes have the same usage of its limits, so only one reports it. */
    bool has_slow_disk;   /* The cluster's verdict says so already. */
    struct esk_problems *problems; /* Borrowed until `done`. */
    void (*done)(struct eski_node_checks *checks);
};
/* Adds this node's warnings. This is an operation as described in broker.h, and cannot fail. It
 * must begin in shard 0. */
void eski_node_checks_run(struct esk_broker_shard *shard0, struct eski_node_checks *checks);
