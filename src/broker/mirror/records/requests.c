/* SPDX-License-Identifier: Apache-2.0 */
/* Builds the requests that name partitions. Adjacent partitions of a topic share its entry. */
#include "broker/mirror/records/records_private.h"

#define READ_COMMITTED 1
#define CONSUMER (-1) /* As a replica id. */

static void *allocate(struct esk_arena *arena, size_t count, size_t size) {
    return esk_arena_alloc_array(arena, count, size);
}

static bool begins_topic(const struct eski_source_partition *partitions, size_t i) {
    return i == 0 || partitions[i].topic != partitions[i - 1].topic;
}

/* The catalogue's own name may be freed before the request is sent. */
static struct esk_slice copy_name(struct esk_arena *arena, const struct esk_topic *topic) {
    return esk_arena_copy(arena, esk_slice(topic->name, topic->name_size));
}

static const void *fetch_request(struct esk_arena *arena,
                                 const struct eski_source_partition *partitions, size_t count,
                                 int32_t wait_ms, int32_t bytes_max) {
    struct esk_kafka_fetch_request *request = allocate(arena, 1, sizeof(*request));
    struct esk_kafka_fetch_request_fetch_topic *topics = allocate(arena, count, sizeof(*topics));
    struct esk_kafka_fetch_request_fetch_partition *items = allocate(arena, count, sizeof(*items));
    *request = (struct esk_kafka_fetch_request){.replica_id = CONSUMER,
                                                .replica_state = {CONSUMER, -1, nullptr},
                                                .max_wait_ms = wait_ms,
                                                .min_bytes = 1,
                                                .max_bytes = bytes_max,
                                                .isolation_level = READ_COMMITTED,
                                                .session_epoch = -1,
                                                .topics.items = topics,
                                                .rack_id = esk_slice_text("")};
    for (size_t i = 0; i < count; i++) {
        request->topics.count += begins_topic(partitions, i);
        struct esk_kafka_fetch_request_fetch_topic *topic = &topics[request->topics.count - 1];
        if (topic->partitions.count++ == 0) {
            topic->topic = copy_name(arena, partitions[i].topic);
            memcpy(topic->topic_id.bytes, partitions[i].topic->source_uuid.bytes, ESK_UUID_BYTES);
            topic->partitions.items = &items[i];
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
    struct esk_kafka_list_offsets_request *request = allocate(arena, 1, sizeof(*request));
    struct esk_kafka_list_offsets_request_list_offsets_topic *topics =
        allocate(arena, count, sizeof(*topics));
    struct esk_kafka_list_offsets_request_list_offsets_partition *items =
        allocate(arena, count, sizeof(*items));
    request->replica_id = CONSUMER;
    request->topics.items = topics;
    for (size_t i = 0; i < count; i++) {
        request->topics.count += begins_topic(partitions, i);
        int32_t last = request->topics.count - 1;
        if (topics[last].partitions.count++ == 0) {
            topics[last].name = copy_name(arena, partitions[i].topic);
            topics[last].partitions.items = &items[i];
        }
        items[i].partition_index = (int32_t)partitions[i].number;
        items[i].current_leader_epoch = partitions[i].leader_epoch;
        items[i].timestamp = partitions[i].position;
    }
    return request;
}

static const void *epoch_request(struct esk_arena *arena,
                                 const struct eski_source_partition *partitions, size_t count) {
    struct esk_kafka_offset_for_leader_epoch_request *request =
        allocate(arena, 1, sizeof(*request));
    struct esk_kafka_offset_for_leader_epoch_request_offset_for_leader_topic *topics =
        allocate(arena, count, sizeof(*topics));
    struct esk_kafka_offset_for_leader_epoch_request_offset_for_leader_partition *items =
        allocate(arena, count, sizeof(*items));
    request->replica_id = CONSUMER;
    request->topics.items = topics;
    for (size_t i = 0; i < count; i++) {
        request->topics.count += begins_topic(partitions, i);
        int32_t last = request->topics.count - 1;
        if (topics[last].partitions.count++ == 0) {
            topics[last].topic = copy_name(arena, partitions[i].topic);
            topics[last].partitions.items = &items[i];
        }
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
