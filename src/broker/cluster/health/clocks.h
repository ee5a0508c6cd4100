/* SPDX-License-Identifier: Apache-2.0 */
/* Compares the wall clocks of a cluster's nodes, which arrive with the heartbeat responses. */
#pragma once

#include "model/cluster_time.h"

#include <stdatomic.h>

struct esk_broker;
struct esk_broker_shard;

/* The state of the comparison. It starts zeroed and, except for the atomics, belongs to shard 0's
 * loop. */
struct esk_clock_monitor {
    /* The monotonic time since which the clock comparison has contradicted is_off; 0 if they
     * agree. */
    uint64_t disputed_ns;
    atomic_uint_fast64_t skew_ms; /* See esk_broker_clock_skew_ms. */
    atomic_bool is_off;
    /* The monotonic time since which the wall-clock time that a majority confirms has been earlier
     * than `announced`; 0 if it is not. */
    uint64_t behind_ns;
    /* The time bounds last sent to the shards, as offsets from the monotonic clock; 0 if none were
     * sent. */
    struct esk_time_bounds announced;
};

/* Compares the clocks again, sends all shards the time that a majority confirms, and logs when this
 * node's clock becomes wrong or right. Called often, in shard 0's loop. */
void esk_broker_compare_clocks(struct esk_broker_shard *shard0);

/* Returns this node's wall clock, clamped to 1..ESK_CLOCK_MS_MAX. Any thread may call it. */
int64_t esk_broker_clock_reading_ms(const struct esk_broker *broker);

/* Returns the largest difference between this node's clock and the closest clocks that make up more
 * than half of the responding nodes; 0 for a standalone broker. Any thread may call it. */
uint64_t esk_broker_clock_skew_ms(const struct esk_broker *broker);
/* Returns whether the skew has exceeded ESK_CLOCK_TOLERANCE_MS for a second. Any thread may call
 * it. */
bool esk_broker_clock_is_off(const struct esk_broker *broker);
