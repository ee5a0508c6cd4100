/* SPDX-License-Identifier: Apache-2.0 */
/* Maps a topic's partitions to Raft group ids. The partitions that the topic was created with have
 * one contiguous block of ids. When partitions are first added, a second block is reserved that is
 * large enough for all future partitions. The mapping is therefore plain data, and an old copy
 * stays correct for the partitions that it covers. */
#pragma once

#include "base/assert.h"

#include <stdint.h>

struct esk_topic_groups {
    uint64_t first; /* The Raft group id of partition 0, which is also the topic's id. */
    /* The Raft group id of partition first_count, the first partition that was added after the
     * topic's creation; 0 if no partitions were added. */
    uint64_t added;
    uint32_t first_count;
    /* The number of partitions in both blocks of ids, including any that are not serving yet. */
    uint32_t count;
};

static inline uint64_t esk_partition_group(const struct esk_topic_groups *groups,
                                           uint32_t partition) {
    ESK_ASSERT(partition < groups->count);
    return partition < groups->first_count ? groups->first + partition
                                           : groups->added + (partition - groups->first_count);
}

/* Finds the partition of a Raft group. Returns false if the group does not belong to the topic. */
static inline bool esk_group_partition(const struct esk_topic_groups *groups, uint64_t group_id,
                                       uint32_t *partition) {
    if (group_id - groups->first < groups->first_count) {
        *partition = (uint32_t)(group_id - groups->first);
        return true;
    }
    *partition = (uint32_t)(group_id - groups->added) + groups->first_count;
    return group_id - groups->added < groups->count - groups->first_count;
}
