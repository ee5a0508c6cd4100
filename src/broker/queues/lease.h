/* SPDX-License-Identifier: Apache-2.0 */
/* What the workers of HTTP and ES01 have in common. A lease is such a worker's temporary lock on
 * the jobs of one take, and is identified by the take's holder id. Call the functions in a loop. */
#pragma once

#include "broker/queues/take.h"

#define ESK_LEASE_MS_MIN 100
#define ESK_LEASE_MS_MAX 3600000

/* Gives a take a new lease, the group's settings, and an item for each partition of a topic. The
 * take must have its group, and room in `items`. `topic` is borrowed as long as the take. */
void esk_lease_prepare(const struct esk_broker_shard *shard, struct esk_queue_take *take,
                       struct esk_slice topic, uint64_t topic_id, uint32_t partition_count);
/* Returns ESK_ERR_INVALID if the group allows no renewals. */
enum esk_err esk_lease_check_renewal(const struct esk_broker_shard *shard, struct esk_slice group,
                                     struct esk_error *error);
