/* SPDX-License-Identifier: Apache-2.0 */
/* The names of the topics that were deleted while a share group read them. The group awaits a new
 * topic with such a name, so that its jobs are kept and counted before any worker asks for them.
 *
 * An offset partition does not know which id a name has. A name therefore stays in the list when
 * the group starts in the new topic, and has no effect from then on. No function blocks or fails.
 */
#pragma once

#include "groups/member_state.h"
#include "groups/offsets/offsets.h"

/* Beyond this size of one group's list, the oldest names are removed. */
#define ESK_AWAITED_TOPICS_BYTES_MAX 65536

/* Returns the names for esk_texts_next, borrowed until the next entry is applied. */
static inline struct esk_slice esk_awaited_topics(const struct esk_consumer_group_state *group) {
    return esk_buffer_slice(&group->awaited_topics);
}
/* Returns whether the group has never started in the topic. The result is false for a topic whose
 * offsets somebody has deleted. */
bool esk_topic_is_new_to(const struct esk_consumer_group_state *group, uint64_t topic);

/* Makes the name the newest in the list if `is_awaited`, and removes it otherwise. */
void esk_awaited_topics_set(struct esk_consumer_group_state *group, struct esk_slice name,
                            bool is_awaited);
/* Emits one payload for each name. */
void esk_awaited_topics_snapshot(const struct esk_consumer_group_state *group,
                                 void (*emit)(void *context, struct esk_slice payload),
                                 void *context);
