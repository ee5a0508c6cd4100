/* SPDX-License-Identifier: Apache-2.0 */
/* The broker's key metrics over the last hour, for users without Prometheus. The history is kept in
 * memory and is empty after each start. Reading it is an operation as described in broker.h, and
 * cannot fail. */
#pragma once

#include "platform/executor.h"

struct esk_broker_shard;

#define ESK_HISTORY_INTERVAL_MS 10000
#define ESK_HISTORY_POINTS 360

struct esk_history_point {
    int64_t time_ms;
    uint64_t disk_free_bytes;
    uint64_t records_bytes;
    uint64_t memory_used_bytes;
    uint64_t resident_bytes;
    /* The fields below cover the time since the previous point. */
    uint64_t span_ms;
    uint64_t records_in, bytes_in, records_out, bytes_out;
    uint64_t records_produced, bytes_produced; /* These leave out what followers copy. */
    uint64_t flushes;
    uint64_t flush_mean_us;
    /* The 99th percentile, as the upper bound of its histogram bucket: at most twice the true
     * value. */
    uint64_t flush_p99_us;
};

struct esk_history {
    void (*done)(struct esk_history *history);
    struct esk_history_point points[ESK_HISTORY_POINTS]; /* Output, oldest first. */
    size_t count;
    /* Internal state: */
    struct esk_broker_shard *home;
    struct esk_mail mail;
};
void esk_broker_history(struct esk_broker_shard *shard, struct esk_history *history);
