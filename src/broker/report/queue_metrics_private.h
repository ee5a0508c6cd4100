/* SPDX-License-Identifier: Apache-2.0 */
/* The metrics of share groups, which a scrape collects in the groups' coordinators. */
#ifndef ESK_BROKER_REPORT_QUEUE_METRICS_PRIVATE_H
#define ESK_BROKER_REPORT_QUEUE_METRICS_PRIVATE_H

#include "broker/access/caller.h"
#include "broker/core/broker_private.h"

#define ESKI_QUEUE_FAMILIES 5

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

#endif
