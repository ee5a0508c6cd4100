/* SPDX-License-Identifier: Apache-2.0 */
/* A peer's reading is as old as its last heartbeat response, normally 100 ms at most. After this
 * process was paused the readings are much older for a moment, so a wrong clock, or a time
 * earlier than the one confirmed before, must last for a second before it counts. */
#include "broker/cluster/health/clocks.h"

#include "base/min_max.h"
#include "base/time_units.h"
#include "broker/cluster/registration_private.h"
#include "broker/core/visits_private.h"
#include "partition/replicas.h"

#include <stdlib.h>

#define DEBOUNCE_MS 1000
/* Smaller changes of the time that a majority confirms are not sent to the shards, because they are
 * noise from the age of the clock readings. */
#define CHANGE_MS_MIN 2000

struct announcement {
    struct eski_visits visits;
    struct esk_time_bounds offsets;
};

static int64_t limit_reading(int64_t wall_ms) {
    return wall_ms < 1 ? 1 : ESK_MIN(wall_ms, ESK_CLOCK_MS_MAX);
}

int64_t esk_broker_clock_reading_ms(const struct esk_broker *broker) {
    return limit_reading(esk_wall_ms(broker->options.platform));
}

/* Stores this node's clock reading first, then the readings of the responding members. Returns the
 * count. */
static uint32_t read_clocks(const struct esk_broker_shard *shard0, int64_t wall_ms[ESK_NODES_MAX]) {
    const struct esk_broker *broker = shard0->broker;
    const struct esk_nodes *nodes = &shard0->catalogue.nodes;
    uint32_t count = 0;
    wall_ms[count++] = esk_broker_clock_reading_ms(broker);
    for (uint32_t i = 0; i < nodes->count && count < ESK_NODES_MAX; i++) {
        uint32_t node = nodes->all[i].id;
        int64_t reading_ms = esk_cluster_heartbeat_stats(broker->cluster, node).wall_ms;
        if (reading_ms != 0 && esk_broker_status(shard0, node).liveness >= ESK_NODE_STALLED) {
            wall_ms[count++] = limit_reading(reading_ms);
        }
    }
    return count;
}

/* Returns whether `holds` has been true at every call for DEBOUNCE_MS. *since_ns keeps the
 * state. */
static bool has_lasted(const struct esk_broker_shard *shard0, bool holds, uint64_t *since_ns) {
    uint64_t now_ns = esk_loop_now_ns(shard0->loop);
    *since_ns = !holds ? 0 : *since_ns != 0 ? *since_ns : now_ns;
    if (!holds || now_ns - *since_ns < DEBOUNCE_MS * ESK_NS_PER_MS) {
        return false;
    }
    *since_ns = 0;
    return true;
}

static void check_own_clock(struct esk_broker_shard *shard0, const int64_t *wall_ms,
                            uint32_t count) {
    struct esk_clock_monitor *monitor = &shard0->broker->registration->clocks;
    int64_t skew_ms = esk_clock_skew_ms(wall_ms[0], wall_ms, count);
    uint64_t distance_ms = (uint64_t)(skew_ms < 0 ? -skew_ms : skew_ms);
    bool is_off = distance_ms > ESK_CLOCK_TOLERANCE_MS;
    bool changes = is_off != atomic_load(&monitor->is_off);
    if (!has_lasted(shard0, changes, &monitor->disputed_ns) && changes) {
        return;
    }
    atomic_store(&monitor->skew_ms, distance_ms);
    atomic_store(&monitor->is_off, is_off);
    if (changes && is_off) {
        ESK_LOG(shard0->broker->options.log, ESK_LOG_WARN, "clock-off",
                "this node's clock differs from the other nodes' clocks by more than a minute; "
                "synchronize the clocks",
                esk_field_u64("node", shard0->broker->node), esk_field_i64("ahead_ms", skew_ms),
                esk_field_u64("nodes_compared", count));
    } else if (changes) {
        ESK_LOG(shard0->broker->options.log, ESK_LOG_INFO, "clock-agrees",
                "this node's clock no longer differs from those of the nodes that answer",
                esk_field_u64("node", shard0->broker->node),
                esk_field_u64("nodes_compared", count));
    }
}

static enum eski_visited notify_shard(struct eski_visits *visits, struct esk_broker_shard *shard) {
    esk_log_shard_set_cluster_time(shard->owned->log,
                                   ESK_CONTAINER(visits, struct announcement, visits)->offsets);
    return ESKI_VISIT_DONE;
}

static void free_announcement(struct eski_visits *visits) {
    free(ESK_CONTAINER(visits, struct announcement, visits));
}

static void announce_time(struct esk_broker_shard *shard0, struct esk_time_bounds now) {
    struct esk_clock_monitor *monitor = &shard0->broker->registration->clocks;
    struct esk_time_bounds *announced = &monitor->announced;
    int64_t monotonic_ms =
        (int64_t)(esk_monotonic_ns(shard0->broker->options.platform) / ESK_NS_PER_MS);
    const struct esk_time_bounds offsets = {now.earliest_ms - monotonic_ms,
                                            now.latest_ms - monotonic_ms};
    bool goes_back =
        announced->latest_ms != 0 && offsets.latest_ms <= announced->earliest_ms - CHANGE_MS_MIN;
    if (!has_lasted(shard0, goes_back, &monitor->behind_ns) && goes_back) {
        return;
    }
    if (llabs(offsets.earliest_ms - announced->earliest_ms) < CHANGE_MS_MIN &&
        llabs(offsets.latest_ms - announced->latest_ms) < CHANGE_MS_MIN) {
        return;
    }
    if (announced->latest_ms != 0 &&
        offsets.latest_ms - offsets.earliest_ms > ESK_CLOCK_TOLERANCE_MS &&
        announced->earliest_ms > offsets.earliest_ms - CHANGE_MS_MIN &&
        announced->latest_ms < offsets.latest_ms + CHANGE_MS_MIN) {
        /* The new bounds are wide and contain the announced bounds, as happens when a node goes
         * down. Keep the narrower, announced bounds. */
        return;
    }
    struct announcement *announcement = esk_alloc(sizeof(*announcement));
    *announcement = (struct announcement){
        .visits = {.home = shard0, .visit = notify_shard, .done = free_announcement},
        .offsets = *announced = offsets};
    eski_visits_start(&announcement->visits);
}

void esk_broker_compare_clocks(struct esk_broker_shard *shard0) {
    int64_t wall_ms[ESK_NODES_MAX];
    uint32_t count = read_clocks(shard0, wall_ms);
    uint32_t members = shard0->catalogue.nodes.count; /* 0 until the catalogue has arrived. */
    struct esk_time_bounds now;
    eski_publish_catalogue_clock(shard0);
    check_own_clock(shard0, wall_ms, count);
    if (members > 0 && !shard0->stopping && esk_time_bounds_find(wall_ms, count, members, &now)) {
        /* A sole node's earlier reading must not overrule a step of its clock. */
        esk_delays_set_agreed_time(shard0->broker, members > 1 ? now.earliest_ms : 0,
                                   now.latest_ms);
        announce_time(shard0, now);
    }
}

uint64_t esk_broker_clock_skew_ms(const struct esk_broker *broker) {
    return broker->registration != nullptr ? atomic_load(&broker->registration->clocks.skew_ms) : 0;
}

bool esk_broker_clock_is_off(const struct esk_broker *broker) {
    return broker->registration != nullptr && atomic_load(&broker->registration->clocks.is_off);
}
