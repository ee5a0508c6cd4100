/* SPDX-License-Identifier: Apache-2.0 */
/* Implements partition_lag.h. Records that were deleted before the group read them are no lag. */
#include "broker/progress/partition_lag.h"

#include "base/min_max.h"
#include "groups/offsets/commits.h"
#include "model/timeline.h"

#define CATCH_UP_MS_MAX 3e10 /* About a year. A longer estimate only shows rounding errors. */

int64_t esk_lag_first_offset(uint64_t committed, double offsets_per_s) {
    if (committed == ESK_NO_COMMIT) {
        return 0;
    }
    double recent = offsets_per_s * ESK_RATE_WINDOW_MS / 1000;
    uint64_t first = recent < (double)committed ? committed - (uint64_t)recent : 0;
    return (int64_t)ESK_MIN(first, (uint64_t)INT64_MAX);
}

/* Returns the part of the recently consumed offsets that held records. */
static double record_share(const struct esk_offset_query *bounds, uint64_t committed,
                           double offsets_per_s) {
    uint64_t first = (uint64_t)esk_lag_first_offset(committed, offsets_per_s);
    first = ESK_MAX(first, bounds->start_offset);
    uint64_t offsets =
        esk_offset_distance(&bounds->gaps, first, ESK_MIN(committed, bounds->high_watermark));
    if (offsets == 0) {
        return 1;
    }
    double records = esk_backlog_unread(bounds->backlog, &bounds->gaps, first).likely_records -
                     esk_backlog_unread(bounds->backlog, &bounds->gaps, committed).likely_records;
    return ESK_MIN(ESK_MAX(records, 0.0) / (double)offsets, 1.0);
}

struct esk_lag esk_partition_lag(const struct esk_offset_query *bounds, uint64_t committed,
                                 double offsets_per_s) {
    return esk_group_partition_lag(bounds, false, committed, offsets_per_s);
}

struct esk_lag esk_group_partition_lag(const struct esk_offset_query *bounds, bool is_queue,
                                       uint64_t committed, double offsets_per_s) {
    bool has_commit = committed != ESK_NO_COMMIT;
    uint64_t next = has_commit ? ESK_MAX(committed, bounds->start_offset) : bounds->start_offset;
    struct esk_lag lag = {
        .records = (int64_t)esk_offset_distance(&bounds->gaps, next, bounds->high_watermark),
        .lacks_times = bounds->backlog == nullptr,
    };
    if (bounds->backlog != nullptr) {
        const struct esk_unread unread = esk_backlog_unread(bounds->backlog, &bounds->gaps, next);
        lag.records = (int64_t)unread.records;
        lag.age_ms = unread.age_ms;
        lag.retention_percent = !has_commit                      ? 0
                                : is_queue && bounds->keeps_jobs ? unread.size_percent
                                                                 : unread.retention_percent;
        lag.produced_per_s = bounds->backlog->produced_per_s;
        if (has_commit && offsets_per_s > 0) {
            lag.consumed_per_s = offsets_per_s * record_share(bounds, committed, offsets_per_s);
        }
    }
    if (next > bounds->high_watermark) {
        lag.records = (int64_t)(bounds->high_watermark - next);
    }
    return lag;
}

int64_t esk_lag_catch_up_ms(const struct esk_lag *lag) {
    double gained_per_ms = (lag->consumed_per_s - lag->produced_per_s) / 1000;
    if (lag->records <= 0) {
        return 0;
    }
    return (double)lag->records < gained_per_ms * CATCH_UP_MS_MAX
               ? (int64_t)((double)lag->records / gained_per_ms) + 1
               : -1;
}
