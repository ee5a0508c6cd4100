/* SPDX-License-Identifier: Apache-2.0 */
/* Converts partition sets and encoded string lists to arrays for responses. */
#include "server/kafka/server_assigned/server_assigned_private.h"

static struct eski_partition_lists allocate_lists(struct esk_kafka_call *call,
                                                  struct esk_slice partition_set) {
    size_t count = 0;
    for (struct esk_partition_set_cursor at = esk_partition_set_first(partition_set);
         at.topic_partition != ESK_PARTITION_SET_END; esk_partition_set_skip_topic(&at)) {
        count++;
    }
    return (struct eski_partition_lists){
        esk_kafka_alloc(call, count, sizeof(struct eski_partition_list)), 0};
}

static struct eski_partition_list *add_list(struct esk_kafka_call *call,
                                            struct eski_partition_lists *runs,
                                            struct esk_slice name,
                                            struct esk_partition_set_cursor at) {
    struct eski_partition_list *run = &runs->items[runs->count++];
    run->name = name;
    run->count = (int32_t)esk_partition_set_topic_count(at);
    ESK_KAFKA_NEW(call, run->partitions, run->count);
    for (int32_t i = 0; i < run->count; i++, esk_partition_set_advance(&at)) {
        run->partitions[i] = (int32_t)esk_topic_partition_index(at.topic_partition);
    }
    return run;
}

struct eski_partition_lists eski_topic_partition_lists(struct esk_kafka_call *call,
                                                       const struct esk_topic_directory *directory,
                                                       struct esk_slice partition_set) {
    struct eski_partition_lists runs = allocate_lists(call, partition_set);
    for (struct esk_partition_set_cursor at = esk_partition_set_first(partition_set);
         at.topic_partition != ESK_PARTITION_SET_END; esk_partition_set_skip_topic(&at)) {
        const struct esk_listed_topic *topic =
            esk_u64_map_get(&directory->by_id, esk_topic_partition_topic(at.topic_partition));
        if (topic != nullptr && esk_caller_may_describe(call->caller, topic->name)) {
            memcpy(add_list(call, &runs, topic->name, at)->uuid.bytes, topic->uuid.bytes,
                   ESK_UUID_BYTES);
        }
    }
    return runs;
}

struct eski_partition_lists eski_task_partition_lists(struct esk_kafka_call *call,
                                                      struct esk_slice layout,
                                                      struct esk_slice partition_set,
                                                      uint64_t role) {
    struct eski_partition_lists runs = allocate_lists(call, partition_set);
    struct esk_partition_set_cursor at = esk_partition_set_first(partition_set);
    struct esk_topology_row row;
    while (at.topic_partition != ESK_PARTITION_SET_END && esk_topology_next(&layout, &row)) {
        uint64_t id = esk_subtopology_id(row.subtopology) | role;
        esk_partition_set_seek(&at, esk_topic_partition_pack(id, 0));
        if (esk_topic_partition_topic(at.topic_partition) == id) {
            add_list(call, &runs, row.subtopology, at);
            esk_partition_set_skip_topic(&at);
        }
    }
    return runs;
}

struct esk_slice *eski_texts_of(struct esk_kafka_call *call, struct esk_slice list,
                                int32_t *count) {
    struct esk_slice text;
    struct esk_slice *texts;
    *count = 0;
    for (struct esk_slice rest = list; esk_texts_next(&rest, &text);) {
        (*count)++;
    }
    ESK_KAFKA_NEW(call, texts, *count);
    for (int32_t i = 0; i < *count; i++) {
        esk_texts_next(&list, &texts[i]);
    }
    return texts;
}
