/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the leaders, offsets and commits of partitions; see partitions.h. */
#include "kafka_tools/partitions.h"

#include "base/assert.h"

static int compare(const void *one, const void *other) {
    const struct esk_tool_partition *a = one, *b = other;
    return strcmp(a->topic, b->topic) ?: (a->index > b->index) - (a->index < b->index);
}

void esk_partitions_add(struct esk_partitions *list, const char *topic, int32_t index) {
    ESK_ADD(*list, {.topic = topic, .index = index, .leader = -1, .offset = -1});
}

void esk_partitions_sort(struct esk_partitions *list) {
    ESK_SORT(*list, compare);
}

struct esk_tool_partition *esk_partitions_find(struct esk_partitions list, const char *topic,
                                               int32_t index) {
    const struct esk_tool_partition wanted = {.topic = topic, .index = index};
    return list.count > 0 ? bsearch(&wanted, list.items, (size_t)list.count, sizeof wanted, compare)
                          : nullptr;
}

struct esk_partitions esk_partitions_of(const struct esk_kafka_metadata_response *metadata) {
    struct esk_partitions list = {0};
    ESK_EACH(topic, metadata->topics) {
        const char *name = esk_tool_text(topic->name);
        ESK_EACH(partition, topic->partitions) {
            ESK_ADD(list, {name, partition->partition_index, partition->leader_id, -1});
        }
    }
    esk_partitions_sort(&list);
    return list;
}

struct esk_partitions esk_partitions_of_topic(const char *topic, bool may_create) {
    for (int64_t since_ms = 0;;) {
        auto const metadata = esk_client_metadata(&(struct esk_texts){&topic, 1}, may_create);
        const struct esk_partitions list = esk_partitions_of(metadata);
        if (list.count > 0) {
            return list;
        }
        const int16_t code =
            (int16_t)(metadata->topics.count > 0 ? metadata->topics.items->error_code : 0);
        struct esk_status status =
            esk_status_of(code ?: ESK_KAFKA_ERR_LEADER_NOT_AVAILABLE, esk_slice_text(""));
        status.text = esk_tool_format("topic %s: %s", topic, status.text);
        if (!may_create || !esk_client_retries(&status, &since_ms)) {
            esk_client_check(&status);
        }
    }
}

/* Returns the partitions that the list's topics have now. */
static struct esk_partitions describe(struct esk_partitions list) {
    struct esk_texts topics = {0};
    ESK_EACH(each, list) {
        if (each == list.items || strcmp(each[-1].topic, each->topic) != 0) {
            ESK_ADD(topics, each->topic);
        }
    }
    return esk_partitions_of(esk_client_metadata(&topics, false));
}

void esk_partitions_find_leaders(struct esk_partitions list) {
    const struct esk_partitions current = describe(list);
    ESK_EACH(each, list) {
        const struct esk_tool_partition *found =
            esk_partitions_find(current, each->topic, each->index);
        each->leader = found != nullptr ? found->leader : -1;
    }
}

/* Asks one leader for its partitions of `waiting`, which then lose their topic. */
static struct esk_status list_offsets(struct esk_partitions waiting, int32_t leader, int64_t time,
                                      bool is_committed, struct esk_partitions results) {
    struct esk_kafka_list_offsets_request request = {.replica_id = -1,
                                                     .isolation_level = is_committed};
    ESK_EACH(each, waiting) {
        if (each->topic != nullptr && each->leader == leader) {
            auto topic = ESK_TOPIC_IN(request.topics, name, each->topic);
            ESK_ADD(
                topic->partitions,
                {.partition_index = each->index, .current_leader_epoch = -1, .timestamp = time});
            each->topic = nullptr;
        }
    }
    struct esk_status status;
    auto const response = ESK_CALL(leader, list_offsets, &request, &status);
    if (status.code != ESK_KAFKA_ERR_NONE) {
        return status;
    }
    ESK_EACH(topic, response->topics) {
        const char *name = esk_tool_text(topic->name);
        ESK_EACH(partition, topic->partitions) {
            struct esk_tool_partition *result =
                esk_partitions_find(results, name, partition->partition_index);
            if (result != nullptr) {
                result->offset = partition->offset;
            }
        }
    }
    return status;
}

struct esk_partitions esk_partitions_at(struct esk_partitions list, int64_t time,
                                        bool is_committed) {
    struct esk_partitions results = {0};
    ESK_EACH(each, list) {
        esk_partitions_add(&results, each->topic, each->index);
    }
    struct esk_status status;
    int64_t since_ms = 0;
    do {
        const struct esk_partitions waiting = describe(list);
        ESK_EACH(each, waiting) {
            each->topic = esk_partitions_find(list, each->topic, each->index) != nullptr
                              ? each->topic
                              : nullptr;
        }
        status.code = ESK_KAFKA_ERR_NONE;
        ESK_EACH(each, waiting) {
            if (each->topic != nullptr && status.code == ESK_KAFKA_ERR_NONE) {
                status = list_offsets(waiting, each->leader, time, is_committed, results);
            }
        }
    } while (esk_client_retries(&status, &since_ms));
    esk_client_check(&status);
    return results;
}

struct esk_partitions esk_offsets_fetch(const char *group) {
    const struct esk_kafka_offset_fetch_request request = {.group_id = esk_slice_text(group),
                                                           .topics.count = -1};
    auto const response = ESK_ASK(group, offset_fetch, &request, nullptr);
    struct esk_partitions list = {0};
    ESK_EACH(topic, response->topics) {
        const char *name = esk_tool_text(topic->name);
        ESK_EACH(partition, topic->partitions) {
            ESK_ADD(list, {name, partition->partition_index, -1, partition->committed_offset});
        }
    }
    esk_partitions_sort(&list);
    return list;
}

struct esk_status esk_offsets_commit(const char *group, int32_t generation, const char *member,
                                     struct esk_partitions list) {
    struct esk_kafka_offset_commit_request request = {.group_id = esk_slice_text(group),
                                                      .generation_id_or_member_epoch = generation,
                                                      .member_id = esk_slice_text(member)};
    ESK_EACH(each, list) {
        if (each->offset >= 0) {
            auto topic = ESK_TOPIC_IN(request.topics, name, each->topic);
            ESK_ADD(topic->partitions, {.partition_index = each->index,
                                        .committed_offset = each->offset,
                                        .committed_leader_epoch = -1,
                                        .committed_metadata = esk_slice_text("")});
        }
    }
    struct esk_status status = {0};
    if (request.topics.count > 0) {
        (void)ESK_ASK(group, offset_commit, &request, &status);
    }
    return status;
}

/* Later versions only append fields, so version 0 serves for both directions. */
struct esk_slice esk_consumer_protocol_encode(const char *name, const void *body) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer bytes = {0};
    esk_buffer_u16(&bytes, 0);
    ESK_ASSERT(esk_kafka_encode(esk_kafka_layout_of(esk_kafka_message_named(name, 0), 0), body,
                                &bytes, nullptr) == ESK_OK);
    return esk_arena_copy(esk_tool_arena, esk_buffer_slice(&bytes));
}

const void *esk_consumer_protocol_decode(const char *name, struct esk_slice bytes) {
    const void *body;
    size_t used;
    return bytes.size > 2 &&
                   esk_kafka_decode_message(esk_kafka_message_named(name, 0), 0,
                                            esk_slice(bytes.data + 2, bytes.size - 2),
                                            esk_tool_arena, &body, &used, nullptr) == ESK_OK
               ? body
               : nullptr;
}

struct esk_partitions esk_partitions_assigned(struct esk_slice assignment) {
    const struct esk_kafka_consumer_protocol_assignment *decoded =
        esk_consumer_protocol_decode("ConsumerProtocolAssignment", assignment);
    struct esk_partitions list = {0};
    if (decoded != nullptr) {
        ESK_EACH(topic, decoded->assigned_partitions) {
            const char *name = esk_tool_text(topic->topic);
            ESK_EACH(index, topic->partitions) {
                esk_partitions_add(&list, name, *index);
            }
        }
    }
    esk_partitions_sort(&list);
    return list;
}
