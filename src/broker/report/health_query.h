/* SPDX-License-Identifier: Apache-2.0 */
/* Collects the cluster's health and puts its problems into words. */
#pragma once

#include "broker/report/problems.h"

struct esk_caller;

/* The caller zeroes everything but the inputs, and calls esk_health_query_fini after `done`. */
struct esk_health_query {
    bool has_room; /* The value of esk_node_stats.accepts_produces. */
    /* The problems name only the topics that this caller may see, and none if it is nullptr. */
    const struct esk_caller *caller;
    bool hides_addresses;
    /* If not 0, the query also runs the checks of warnings.c, for which a group or transaction is
     * stuck after this time. That needs an admin as the caller, and is the only use of RPCs. */
    uint64_t stuck_after_ms;
    void (*done)(struct esk_health_query *query);
    /* Outputs: */
    struct esk_health health;
    struct esk_buffer
        texts[ESK_REASON_COUNT]; /* Empty for warnings, and unless a reason applies. */
    struct esk_problems problems;
    struct esk_buffer silences; /* With stuck_after_ms, their names, each with a zero byte. */
};
/* This is an operation as described in broker.h, and cannot fail. */
void esk_broker_collect_health(struct esk_broker_shard *shard, struct esk_health_query *query);

static inline void esk_health_query_fini(struct esk_health_query *query) {
    for (size_t i = 0; i < ESK_REASON_COUNT; i++) {
        esk_buffer_fini(&query->texts[i]);
    }
    esk_buffer_fini(&query->silences);
    esk_problems_fini(&query->problems);
}
