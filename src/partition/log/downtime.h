/* SPDX-License-Identifier: Apache-2.0 */
/* A partition's clock in a cluster, where downtime counts only as far as a majority of the nodes
 * confirms it. Downtime is "open" while more of it may still be added to the clock. A mark is a
 * stored clock reading (clock.c). Functions run in the shard's loop or in the recovery thread. */
#pragma once

#include "model/cluster_time.h"
#include "model/raft_group_state.h"

/* The tolerated difference between replicas' clocks, which exceeds a message's delay. */
#define ESKI_CLOCK_SLACK_MS 10000
/* Stored as the monotonic time of a clock mark while more downtime may still be confirmed, so that
 * the next start is treated as a reboot. */
#define ESKI_MARK_REBOOTED_MS (INT64_MAX / 2)

struct esk_partition;
struct esk_log_shard;

/* Returns the monotonic time as a mark stores it. Times from different boots are years apart. */
int64_t eski_clock_monotonic_mark(const struct esk_partition *partition);

struct eski_downtime {
    /* A majority may still confirm more downtime, which then advances the partition's clock. */
    bool is_open;
    /* While downtime is open, the partition's clock minus the wall clock in the last stored clock
     * reading. */
    int64_t offset_ms;
    int64_t resumed_ms; /* The partition's clock when this process resumed it. */
    /* From this time on, a write first stores a new clock reading (a mark) in the journal. */
    uint64_t mark_due_ns;
};

/* Sets *now to the last time bounds that a majority confirmed, advanced by the monotonic clock.
 * Returns false if there was no confirmation since this process started. */
bool eski_cluster_time(const struct esk_log_shard *shard, struct esk_time_bounds *now);

/* Sets the partition's clock forward or back. Records that this process wrote, received or replayed
 * keep their age. */
void eski_clock_jump(struct esk_partition *partition, int64_t by_ms);
/* In a recovery, sets the clock back to time_ms, the time of the recovered data, if the partition
 * deletes by a retention that nobody chose. The time since then thus makes no record expire. */
void eski_clock_rewind(struct esk_partition *partition, int64_t time_ms);
/* Advances the partition's clock by the downtime that a majority has confirmed so far. Does nothing
 * once the downtime is closed. */
void eski_downtime_confirm(struct esk_partition *partition);
/* Stops adding downtime to a follower's clock once its leader's clock includes all of it. */
void eski_downtime_follow(struct esk_partition *partition, int64_t leader_ms);
/* Stops adding downtime to the partition's clock, and discards the unconfirmed rest. Called before
 * the partition accepts a snapshot. */
void eski_downtime_give_up(struct esk_partition *partition);

/* Stops adding downtime to the partition's clock, and stores a clock mark if one is due. Called
 * before the partition accepts an entry that may contain a time. Does nothing on a standalone
 * broker. */
void eski_downtime_prepare_write(struct esk_partition *partition);

/* Appends the last checkpoint to the journal again, with a new clock reading (a mark). */
void eski_downtime_store_mark(struct esk_partition *partition);
/* Sets wall_ms and is_unconfirmed of a new clock mark. */
void eski_downtime_set_wall_time(const struct esk_partition *partition,
                                 struct esk_raft_group_clock *mark);
/* Returns whether the stored clock reading `mark` is old or no longer agrees with the clocks. */
bool eski_downtime_mark_is_stale(const struct esk_partition *partition,
                                 const struct esk_raft_group_clock *mark);
