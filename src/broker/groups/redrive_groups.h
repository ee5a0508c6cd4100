/* SPDX-License-Identifier: Apache-2.0 */
/* The commits of the group QUEUE.redrive record which dead letters a queue's redrives have handled.
 * If they were lost, finished jobs would run again. Listings and metrics therefore leave such a
 * group out, its commits never expire, and it is deleted only with its queue. It is still a
 * consumer group, so that mirrors copy it and a seek can move it. Call these functions in the
 * shard's loop. */
#pragma once

#include "base/bytes.h"
#include "base/error.h"

struct esk_broker_shard;
struct esk_consumer_group_state;

#define ESK_REDRIVE_SUFFIX ".redrive"

/* Returns the name without the suffix, or an empty slice if it does not have the suffix. */
static inline struct esk_slice esk_redrive_group_queue(struct esk_slice name) {
    const size_t size = sizeof ESK_REDRIVE_SUFFIX - 1;
    return name.size > size && memcmp(name.data + name.size - size, ESK_REDRIVE_SUFFIX, size) == 0
               ? esk_slice(name.data, name.size - size)
               : esk_slice(nullptr, 0);
}

/* Returns false for an empty name. */
bool esk_queue_has_letter_settings(const struct esk_broker_shard *shard, struct esk_slice queue);
/* Returns whether the group has only commits, and is named after a queue with dead-letter settings.
 * `state` may be nullptr. */
bool esk_is_redrive_group(const struct esk_broker_shard *shard,
                          const struct esk_consumer_group_state *state);
/* Returns ESK_ERR_CONFLICT with the reason why such a group keeps its commits. */
enum esk_err esk_redrive_group_refuse(struct esk_slice name, struct esk_error *error);
