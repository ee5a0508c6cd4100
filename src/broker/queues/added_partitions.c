/* SPDX-License-Identifier: Apache-2.0 */
/* share.auto.offset.reset applies to the partitions that a topic had when the share group began to
 * read it. A partition that is added later is read from its beginning, because all of its records
 * were written while the group was already working.
 *
 * Workers fetch their partitions at different times, so the windows do not tell the two cases
 * apart. The partition count is therefore stored in an entry of its own, just before the topic's
 * first window. Where that entry is missing (an older release or a restore made the windows), the
 * count is estimated from the highest partition that has a window, which errs towards delivering.
 */
#include "broker/queues/queue_private.h"

#include "base/min_max.h"
#include "broker/core/coordinator_term.h"

#include <stdlib.h>

struct count_entry {
    struct esk_submit submit;
    struct esk_broker_shard *shard;
};

/* Ignores a failed write, after which the estimated count is used. */
static void on_count_stored(struct esk_submit *submit, enum esk_err) {
    struct count_entry *entry = ESK_CONTAINER(submit, struct count_entry, submit);
    eski_operation_end(entry->shard);
    free(entry);
}

static void store_count(const struct eski_consumer_group *group, uint64_t topic, uint32_t count) {
    struct count_entry *entry = esk_alloc(sizeof *entry);
    entry->shard = group->coordinator->shard;
    entry->submit = (struct esk_submit){
        .kind = ESK_ENTRY_OFFSETS,
        .strict = true,
        .block =
            esk_offsets_topic_started_payload(eski_consumer_group_name(group), true, topic, count),
        .done = on_count_stored,
    };
    eski_operation_begin(entry->shard);
    esk_coordinator_term_submit(entry->shard, group->partition, &entry->submit);
}

static uint32_t find_count(const struct eski_consumer_group *group, uint64_t topic) {
    const struct esk_broker_shard *shard = group->coordinator->shard;
    const struct esk_topic_groups *ids = &esk_catalogue_topic(&shard->catalogue, topic)->groups;
    const struct esk_consumer_group_state *state = eski_consumer_group_get_state(group);
    uint32_t count = ids->count;
    if (state != nullptr && esk_consumer_group_reads(state, topic)) {
        const struct esk_committed *stored = esk_commits_find(&state->started_topics, topic, 0);
        if (stored != nullptr) {
            return (uint32_t)stored->offset;
        }
        size_t last = esk_commits_position(&state->commits, topic + 1, 0) - 1;
        count = state->commits.items[last].partition + 1;
        count = ESK_MAX(count, ids->first_count);
    }
    store_count(group, topic, count);
    return count;
}

uint32_t eski_queue_initial_partitions(const struct eski_queue *queue, struct esk_u64_map *known,
                                       uint64_t topic) {
    uint32_t count = (uint32_t)(uintptr_t)esk_u64_map_get(known, topic);
    if (count == 0) {
        count = find_count(queue->group, topic);
        esk_u64_map_put(known, topic, (void *)(uintptr_t)count);
    }
    return count;
}
