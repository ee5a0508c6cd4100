/* SPDX-License-Identifier: Apache-2.0 */
/* Measures this node's disk and links in shard 0's loop, and publishes the verdict of impairment.h.
 *
 * The age of a journal write is not a reliable measure: the write counts as unfinished until its
 * shard's loop has processed the completion, which takes seconds on a node that is short of CPU.
 * Reporting that node as stalled would move its leaderships and give every node more work. So a
 * shard with an old write is pinged by mail, and only time in which it responds promptly counts
 * against the disk. */
#pragma once

#include "broker/cluster/health/impairment.h"
#include "broker/core/shards.h"
#include "transport/cluster.h"

/* The measurement for one shard. */
struct eski_disk_wait {
    /* The mail with which shard 0 tests whether the shard's loop responds promptly. */
    struct esk_mail mail;
    bool is_pinging;
    struct esk_broker_shard *shard0;
    uint64_t write_ns;   /* When the measured write began. */
    uint64_t pinged_ns;  /* When the last ping was sent. */
    uint64_t counted_ns; /* The part of the write's age that counts against the disk. */
};

struct eski_stall_detector {
    struct eski_disk_wait *waits; /* One for each shard, initially zeroed. */
    uint64_t ticked_ms;
    struct eski_node_delays delays; /* The last measurement. */
    struct eski_impairment impairment;
    atomic_uint conditions; /* Bits of ESK_CONDITIONS_IMPAIRED. Any thread may read them. */
};

/* Takes a measurement. Must be called at least every 50 ms. */
void eski_stall_detector_tick(struct esk_broker_shard *shard0,
                              struct eski_stall_detector *detector);
/* Fills in the delays that this node reports to its peers. */
void eski_stall_detector_report(const struct eski_stall_detector *detector,
                                struct esk_heartbeat_stats *stats);

/* Accounts for a ping that returned at now_ns. This function and the next need no event loop. */
void eski_disk_wait_count(struct eski_disk_wait *wait, uint64_t now_ns);
/* Returns how long a journal write that began at write_ns counts as having waited for the disk.
 * write_ns is 0 if no write is unfinished. */
uint64_t eski_disk_wait_ns(const struct eski_disk_wait *wait, uint64_t write_ns, uint64_t now_ns);
