/* SPDX-License-Identifier: Apache-2.0 */
/* A new fetch examines every partition of its session, although most have no new records. That work
 * is little more than a chain of cache misses for each partition. Requesting the cache lines of
 * many partitions at once lets the misses overlap. */
#include "partition/prefetch.h"

#include "base/assert.h"
#include "partition/log/state.h"

void esk_log_shard_prefetch(const struct esk_log_shard *shard, const uint64_t *group_ids,
                            size_t count) {
    const struct esk_partition *found[ESK_PREFETCH_PARTITIONS_MAX];
    size_t found_count = 0;
    ESK_ASSERT(count <= ESK_PREFETCH_PARTITIONS_MAX);
    for (size_t i = 0; i < count; i++) {
        const struct esk_partition *partition = esk_log_shard_find(shard, group_ids[i]);
        if (partition != nullptr) {
            __builtin_prefetch(&partition->shard);
            __builtin_prefetch(&partition->group);
            __builtin_prefetch(&partition->next_offset);
            __builtin_prefetch(&partition->log_start);
            __builtin_prefetch(&partition->producers.transactions.participants.open);
            __builtin_prefetch(&partition->watches);
            found[found_count++] = partition;
        }
    }
    for (size_t i = 0; i < found_count; i++) {
        __builtin_prefetch(found[i]->group);
    }
}
