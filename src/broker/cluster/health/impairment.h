/* SPDX-License-Identifier: Apache-2.0 */
/* Decides whether this node is impaired, by comparing its disk and its links with those of its
 * peers. Nothing is gained by moving work between nodes that are equally slow.
 *
 * - A node is stalled if entries wait for a disk operation that does not end. Its peers then treat
 *   it as dead for Raft, and elect other leaders.
 * - A node is slow if its disk or its links keep working, but far more slowly than those of its
 *   peers. It remains a follower, and transfers its leaderships itself.
 *
 * The function here is pure. stall_detector.c supplies the measurements. */
#pragma once

#include "broker/cluster/health/conditions.h"
#include "platform/disk_timer.h"

#define ESKI_SLOWER_FACTOR 4 /* How many times another delay counts as far slower. */

struct eski_node_delays {
    uint32_t elapsed_ms; /* The time since the previous measurement. */
    struct esk_disk_times disk;
    uint32_t wait_ms; /* The age of the oldest disk operation for which an entry waits. */
    uint32_t link_ms; /* As in struct esk_heartbeat_stats. */
    /* The longest delay of a peer's messages to this node that the peer's other links do not have.
     */
    uint32_t inbound_ms;
    uint32_t peer_count;                 /* The responding peers that report their delays. */
    uint32_t peer_disk_ms, peer_link_ms; /* The medians of what these peers report. */
    bool has_large_write; /* A batch above ESK_LARGE_ENTRY_BYTES has arrived lately. */
};

/* Initially zeroed. */
struct eski_impairment {
    bool is_stalled;
    uint32_t disk_ms; /* As in struct esk_heartbeat_stats. */
    uint64_t flushes;
    uint64_t idle_ms;      /* The time since `flushes` last changed. */
    uint64_t few_peers_ms; /* For how long fewer than two peers have responded. */
    /* For how long, and for how many flushes, the disk or the links have seemed slow. */
    uint64_t slow_disk_ms, slow_flushes, slow_link_ms;
};

/* Takes a measurement, and returns the bits of ESK_CONDITIONS_IMPAIRED that now hold. */
uint32_t eski_impairment_update(struct eski_impairment *impairment,
                                const struct eski_node_delays *delays);
