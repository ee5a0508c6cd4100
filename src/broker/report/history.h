/* SPDX-License-Identifier: Apache-2.0 */
/* The broker's last hour, for who has no Prometheus. It is kept in memory, and begins anew with
 * each start. An operation as in broker.h; it cannot fail. */
#ifndef ESK_BROKER_REPORT_HISTORY_H
#define ESK_BROKER_REPORT_HISTORY_H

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
    /* Since the point before: */
    uint64_t span_ms;
    uint64_t records_in, bytes_in, records_out, bytes_out;
    uint64_t flushes;
    uint64_t flush_mean_us;
    uint64_t flush_p99_us; /* its bucket's upper bound: at most twice the true one */
};

struct esk_history {
    void (*done)(struct esk_history *history);
    struct esk_history_point points[ESK_HISTORY_POINTS]; /* out: the oldest first */
    size_t count;
    /* internal */
    struct esk_broker_shard *home;
    struct esk_mail mail;
};
void esk_broker_history(struct esk_broker_shard *shard, struct esk_history *history);

#endif
