/* SPDX-License-Identifier: Apache-2.0 */
/* Builds the requests that name partitions. Adjacent partitions of a topic share its entry. */
#include "broker/mirror/records/records_private.h"

#define READ_COMMITTED 1
#define CONSUMER (-1) /* As a replica id. */

static bool begins_topic(const struct eski_source_partition *partitions, size_t i) {
    return i == 0 || partitions[i].topic != partitions[i - 1].topic;
}

/* Gives the request an entry for each topic, with its name in `field`, and evaluates to the
 * zeroed items of all partitions. The name is copied, because the catalogue's own may be freed
 * before the request is sent. */
#define LIST_TOPICS(arena, request, field, sources, total)                                         \
    ({                                                                                             \
        typeof_unqual(*(request)->topics.items) *topic =                                           \
            esk_arena_alloc_array(arena, total, sizeof(*topic));                                   \
        typeof_unqual(*topic->partitions.items) *all =                                             \
            esk_arena_alloc_array(arena, total, sizeof(*all));                                     \
        (request)->topics.items = topic;                                                           \
        for (size_t p = 0; p < (total); p++) {                                                     \
            if (begins_topic(sources, p)) {                                                        \
                const struct esk_topic *own = (sources)[p].topic;                                  \
                topic += (request)->topics.count++ > 0;                                            \
                topic->field = esk_arena_copy(arena, esk_slice(own->name, own->name_size));        \
                topic->partitions.items = &all[p];                                                 \
            }                                                                                      \
            topic->partitions.count++;                                                             \
        }                                                                                          \
        all;                                                                                       \
    })

static const void *fetch_request(struct esk_arena *arena,
                                 const struct eski_source_partition *partitions, size_t count,
                                 int32_t wait_ms, int32_t bytes_max) {
    struct esk_kafka_fetch_request *request = esk_arena_alloc_array(arena, 1, sizeof(*request));
    *request = (struct esk_kafka_fetch_request){.replica_id = CONSUMER,
                                                .replica_state = {CONSUMER, -1, nullptr},
                                                .max_wait_ms = wait_ms,
                                                .min_bytes = 1,
                                                .max_bytes = bytes_max,
                                                .isolation_level = READ_COMMITTED,
                                                .session_epoch = -1,
                                                .rack_id = esk_slice_text("")};
    auto items = LIST_TOPICS(arena, request, topic, partitions, count);
    auto topics = (struct esk_kafka_fetch_request_fetch_topic *)request->topics.items;
    for (size_t i = 0; i < count; i++) {
        if (begins_topic(partitions, i)) {
            memcpy(topics++->topic_id.bytes, partitions[i].topic->source_uuid.bytes,
                   ESK_UUID_BYTES);
        }
        items[i] = (struct esk_kafka_fetch_request_fetch_partition){
            .partition = (int32_t)partitions[i].number,
            .current_leader_epoch = partitions[i].leader_epoch,
            .fetch_offset = partitions[i].position,
            .last_fetched_epoch = -1,
            .log_start_offset = -1,
            .partition_max_bytes = count > 1 ? bytes_max / 2 : bytes_max};
    }
    return request;
}

static const void *offsets_request(struct esk_arena *arena,
                                   const struct eski_source_partition *partitions, size_t count) {
    struct esk_kafka_list_offsets_request *request =
        esk_arena_alloc_array(arena, 1, sizeof(*request));
    request->replica_id = CONSUMER;
    auto items = LIST_TOPICS(arena, request, name, partitions, count);
    for (size_t i = 0; i < count; i++) {
        items[i].partition_index = (int32_t)partitions[i].number;
        items[i].current_leader_epoch = partitions[i].leader_epoch;
        items[i].timestamp = partitions[i].position;
    }
    return request;
}

static const void *epoch_request(struct esk_arena *arena,
                                 const struct eski_source_partition *partitions, size_t count) {
    struct esk_kafka_offset_for_leader_epoch_request *request =
        esk_arena_alloc_array(arena, 1, sizeof(*request));
    request->replica_id = CONSUMER;
    auto items = LIST_TOPICS(arena, request, topic, partitions, count);
    for (size_t i = 0; i < count; i++) {
        items[i].partition = (int32_t)partitions[i].number;
        items[i].current_leader_epoch = partitions[i].leader_epoch;
        items[i].leader_epoch = (int32_t)partitions[i].position;
    }
    return request;
}

const void *eski_source_request(struct esk_arena *arena, enum esk_source_api api,
                                const struct eski_source_partition *partitions, size_t count,
                                int32_t wait_ms, int32_t bytes_max) {
    if (api == ESK_SOURCE_FETCH) {
        return fetch_request(arena, partitions, count, wait_ms, bytes_max);
    }
    return api == ESK_SOURCE_LIST_OFFSETS ? offsets_request(arena, partitions, count)
                                          : epoch_request(arena, partitions, count);
}
