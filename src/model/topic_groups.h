/* SPDX-License-Identifier: Apache-2.0 */
/* Which group each partition of a topic is. Those that the topic was created with are one block of
 * ids. When partitions are first added, a second block is set aside for all that it can ever get:
 * so this is plain data, and a copy stays true for the partitions that it knows. */
#ifndef ESK_MODEL_TOPIC_GROUPS_H
#define ESK_MODEL_TOPIC_GROUPS_H

#include "base/assert.h"

#include <stdbool.h>
#include <stdint.h>

struct esk_topic_groups {
    uint64_t first; /* of partition 0; the topic's id */
    uint64_t added; /* of partition first_count; 0: none was added */
    uint32_t first_count;
    uint32_t count; /* in both blocks, also those that do not serve yet */
};

static inline uint64_t esk_partition_group(const struct esk_topic_groups *groups,
                                           uint32_t partition) {
    ESK_ASSERT(partition < groups->count);
    return partition < groups->first_count ? groups->first + partition
                                           : groups->added + (partition - groups->first_count);
}

/* The reverse; false: the group is none of the topic's. */
static inline bool esk_group_partition(const struct esk_topic_groups *groups, uint64_t group_id,
                                       uint32_t *partition) {
    if (group_id - groups->first < groups->first_count) {
        *partition = (uint32_t)(group_id - groups->first);
        return true;
    }
    *partition = (uint32_t)(group_id - groups->added) + groups->first_count;
    return group_id - groups->added < groups->count - groups->first_count;
}

#endif
