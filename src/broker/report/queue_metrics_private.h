/* SPDX-License-Identifier: Apache-2.0 */
/* The metrics of share groups, which a scrape collects in the groups' coordinators. */
#pragma once

#include "broker/access/caller.h"
#include "broker/core/broker_private.h"
#include "broker/progress/partition_lag.h"

#define ESKI_QUEUE_FAMILIES 7

/* The samples of each family, as text. A zeroed struct is empty. */
struct eski_queue_metrics {
    struct esk_buffer samples[ESKI_QUEUE_FAMILIES];
};
/* Adds a group's samples if it is a share group. Returns the number of windows that it read. */
size_t eski_queue_metrics_add(struct eski_queue_metrics *metrics,
                              const struct esk_broker_shard *shard, const struct esk_caller *caller,
                              const struct esk_consumer_group_state *state);
/* Appends the families to `out`, and frees the samples. */
void eski_queue_metrics_finish(struct eski_queue_metrics *metrics, struct esk_buffer *out);

/* What the size and the age of a partition's backlog need from struct esk_partition_signs. It is
 * zeroed for a consumer group. */
struct eski_queue_backlog {
    bool has_delays;
    uint64_t next_offset, due_age_ms;
    uint64_t available, skipped_ahead;
};
struct eski_queue_backlog eski_queue_backlog_of(const struct esk_broker_shard *shard,
                                                const struct esk_consumer_group_state *state,
                                                uint64_t topic, uint32_t partition);
/* Returns the number of jobs that a worker can take now. */
uint64_t eski_backlog_waiting(const struct eski_queue_backlog *backlog,
                              const struct esk_offset_query *bounds, const struct esk_lag *lag);
/* Returns the age of `lag`, without jobs that are not due and finished jobs behind them. */
uint64_t eski_backlog_age_ns(const struct eski_queue_backlog *backlog,
                             const struct esk_offset_query *bounds, const struct esk_lag *lag);
