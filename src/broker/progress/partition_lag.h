/* SPDX-License-Identifier: Apache-2.0 */
/* Computes how far a group is behind in one partition. Any thread may call the functions. */
#pragma once

#include "broker/offsets/queries.h"

struct esk_lag {
    /* The records left to consume, without transaction markers and aborted records. Negative if the
     * committed offset is beyond the log end. */
    int64_t records;
    /* The members below are unknown, and `records` counts offsets. The query had no backlog. */
    bool lacks_times;
    uint32_t retention_percent; /* As in struct esk_unread; 0 without a commit. */
    int64_t age_ms;             /* The age of the oldest unread record. */
    double produced_per_s, consumed_per_s;
};

/* Returns the lowest offset whose backlog esk_partition_lag needs for the same arguments. */
int64_t esk_lag_first_offset(uint64_t committed, double offsets_per_s);
/* `bounds` is an answered ESK_OFFSET_BACKLOG. Without a commit, `committed` is ESK_NO_COMMIT, and
 * the lag counts from the log start. offsets_per_s is the rate at which the commit advances. */
struct esk_lag esk_partition_lag(const struct esk_offset_query *bounds, uint64_t committed,
                                 double offsets_per_s);
/* The same for a group that may be a queue, whose jobs only a chosen retention deletes. */
struct esk_lag esk_group_partition_lag(const struct esk_offset_query *bounds, bool is_queue,
                                       uint64_t committed, double offsets_per_s);
/* Returns the time until the lag is 0 at the current rates, or -1 if it is not shrinking. */
int64_t esk_lag_catch_up_ms(const struct esk_lag *lag);
