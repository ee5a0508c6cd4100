/* SPDX-License-Identifier: Apache-2.0 */
/* A Kafka consumer begins a partition without a commit at its end, by default. So that it misses
 * nothing in an added partition, OffsetFetch reports the log start as that partition's commit. This
 * applies to a group that had committed on all partitions when the topic grew.
 *
 * A group has a known count of partitions for each topic, which is at first the count that the
 * topic was created with. Once the group has commits on all of these, all others count as added. A
 * commit before that time first stores the topic's present count as the known one, if it is higher.
 * So nothing is written when a topic grows, and the coordinator may be down at that time.
 *
 * Releases before 0.11 stored no such count. A group of theirs that began after a growth cannot be
 * told from one that has not noticed the growth yet, so it gets old records, and misses none. */
#include "broker/groups/coordinator_private.h"

#include <stdlib.h>

struct count_entry {
    struct esk_submit submit;
    struct esk_broker_shard *shard;
};

static uint32_t known_count(const struct esk_consumer_group_state *state,
                            const struct esk_topic *topic) {
    const struct esk_committed *row =
        state != nullptr ? esk_commits_find(&state->started_topics, topic->topic_id, 0) : nullptr;
    return row != nullptr ? (uint32_t)row->offset : topic->groups.first_count;
}

static bool has_all_commits(const struct esk_consumer_group_state *state, uint64_t topic,
                            uint32_t count) {
    return state != nullptr && esk_commits_position(&state->commits, topic, count) -
                                       esk_commits_position(&state->commits, topic, 0) ==
                                   count;
}

uint32_t eski_first_added_partition(const struct esk_consumer_group_state *state,
                                    const struct esk_topic *topic) {
    uint32_t count = known_count(state, topic);
    return count < topic->groups.count && has_all_commits(state, topic->topic_id, count) &&
                   !state->is_queue
               ? count
               : topic->groups.count;
}

/* If the entry fails, so does the commit that follows it. */
static void on_count_stored(struct esk_submit *submit, enum esk_err) {
    struct count_entry *entry = ESK_CONTAINER(submit, struct count_entry, submit);
    eski_operation_end(entry->shard);
    free(entry);
}

void eski_store_partition_count(const struct eski_consumer_group *group, uint64_t topic_id) {
    struct esk_broker_shard *shard = group->coordinator->shard;
    const struct esk_topic *topic = esk_catalogue_topic(&shard->catalogue, topic_id);
    if (topic == nullptr || topic->groups.count == topic->groups.first_count) {
        return;
    }
    const struct esk_consumer_group_state *state = eski_consumer_group_get_state(group);
    uint32_t count = known_count(state, topic);
    if (count >= topic->groups.count || has_all_commits(state, topic_id, count) ||
        eski_is_queue(state, group)) {
        return;
    }
    struct count_entry *entry = esk_alloc(sizeof(*entry));
    entry->shard = shard;
    entry->submit = (struct esk_submit){
        .kind = ESK_ENTRY_OFFSETS,
        .strict = true,
        .block = esk_offsets_topic_started_payload(eski_consumer_group_name(group), false, topic_id,
                                                   topic->groups.count),
        .done = on_count_stored,
    };
    eski_operation_begin(shard);
    esk_partition_submit(eski_offsets_log(shard, group->partition), &entry->submit);
}
