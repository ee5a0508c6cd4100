/* SPDX-License-Identifier: Apache-2.0 */
/* Logs a warning while the data directory's disk fills up, before any write is refused, and tells
 * the health when the disk will be full within hours. Runs in the loop of shard 0. */
#pragma once

#include "broker/core/broker_private.h"
#include "broker/report/disk_trend.h"
#include "broker/report/node_stats.h"

struct eski_disk_watch {
    struct esk_broker_shard *shard;
    struct esk_timer timer;
    struct esk_node_stats node_stats;
    /* The number of free-space thresholds logged since the disk last had enough room. */
    unsigned warned_count;
    struct esk_disk_trend trend;
};

void eski_disk_watch_start(struct eski_disk_watch *watch, struct esk_broker_shard *shard);
void eski_disk_watch_stop(struct eski_disk_watch *watch);
