/* SPDX-License-Identifier: Apache-2.0 */
/* Lists of partitions, with their leaders and offsets. All results are in the current arena. */
#pragma once

#include "kafka_tools/client.h"

#define ESK_TIME_LATEST (-1)
#define ESK_TIME_EARLIEST (-2)

struct esk_tool_partition {
    const char *topic;
    int32_t index, leader;
    int64_t offset; /* -1 if it is unknown. */
};
struct esk_partitions {
    struct esk_tool_partition *items;
    int32_t count;
};

/* Returns the entry of a request's array for the topic, and adds it unless it is the last one. */
#define ESK_TOPIC_IN(array, field, text)                                                           \
    ((array).count > 0 && esk_slice_equal(ESK_LAST(array)->field, esk_slice_text(text))            \
         ? (void)0                                                                                 \
         : (void)ESK_ADD(array, {.field = esk_slice_text(text)}),                                  \
     ESK_LAST(array))

void esk_partitions_add(struct esk_partitions *list, const char *topic, int32_t index);
void esk_partitions_sort(struct esk_partitions *list); /* By topic, and then by index. */
/* Searches a sorted list, and returns nullptr if the partition is missing. */
struct esk_tool_partition *esk_partitions_find(struct esk_partitions list, const char *topic,
                                               int32_t index);
/* Returns the sorted partitions of the metadata's topics, with their leaders. */
struct esk_partitions esk_partitions_of(const struct esk_kafka_metadata_response *metadata);
/* Returns a topic's partitions. If it may be created, this waits for it. */
struct esk_partitions esk_partitions_of_topic(const char *topic, bool may_create);
/* Asks for the current leaders of a sorted list. A missing leader is -1. */
void esk_partitions_find_leaders(struct esk_partitions list);
/* Returns a copy of a sorted list, with the offset of each partition at a time in milliseconds, or
 * at one of Kafka's negative times. The offset is -1 if there is no such record or partition. */
struct esk_partitions esk_partitions_at(struct esk_partitions list, int64_t time,
                                        bool is_committed);

struct esk_partitions esk_offsets_fetch(const char *group); /* The result is sorted. */
/* Commits the known offsets. A client that is no member gives the generation -1 and "". */
struct esk_status esk_offsets_commit(const char *group, int32_t generation, const char *member,
                                     struct esk_partitions list);

/* The consumer protocol's subscriptions and assignments, by the name of their definition. Decoding
 * returns nullptr for other bytes. */
struct esk_slice esk_consumer_protocol_encode(const char *name, const void *body);
const void *esk_consumer_protocol_decode(const char *name, struct esk_slice bytes);
struct esk_partitions esk_partitions_assigned(struct esk_slice assignment); /* Sorted. */
