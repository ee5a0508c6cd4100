/* SPDX-License-Identifier: Apache-2.0 */
/* Reads and writes the subscriptions and assignments that members of protocol type "consumer"
 * exchange (Kafka's ConsumerProtocol). In every version, both begin with a version number and a
 * list of topics; this code writes version 0. The bytes come from clients, so malformed bytes
 * simply end the list. All functions are pure. */
#pragma once

#include "groups/partition_set.h"

#define ESK_CONSUMER_PROTOCOL_TYPE "consumer"
/* The protocol type in the view of a streams group, whose members are shown in the same format. */
#define ESK_STREAMS_PROTOCOL_TYPE "streams"

struct esk_consumer_topics {
    struct esk_reader reader;
    int32_t left;
    bool has_partitions;
    /* The current topic, borrowed from the bytes. */
    struct esk_slice name;
    uint32_t partition_count; /* 0 in a subscription */
    const uint8_t *partitions;
};

/* Both return an iterator that is positioned before the first topic. The list is empty unless the
 * protocol type is "consumer" or "streams". */
struct esk_consumer_topics esk_consumer_subscription(struct esk_slice protocol_type,
                                                     struct esk_slice bytes);
struct esk_consumer_topics esk_consumer_assignment(struct esk_slice protocol_type,
                                                   struct esk_slice bytes);
/* Advances to the next topic. Returns false at the end of the list. */
bool esk_consumer_topics_next(struct esk_consumer_topics *topics);

static inline uint32_t esk_consumer_partition(const struct esk_consumer_topics *topics,
                                              uint32_t position) {
    return esk_load_u32(topics->partitions + (size_t)position * 4);
}

/* Returns an iterator over the owned partitions that a subscription reports. Version 0 has none. */
struct esk_consumer_topics esk_consumer_owned(struct esk_slice subscription);
bool esk_consumer_subscription_is_valid(struct esk_slice bytes);
/* Returns whether the assignment is empty, or is well-formed and has no assignor user data. */
bool esk_consumer_assignment_is_plain(struct esk_slice bytes);

/* Starts a subscription or an assignment in an empty buffer. esk_consumer_bytes_end frees the
 * buffer. */
void esk_consumer_bytes_begin(struct esk_buffer *out);
void esk_consumer_subscription_add(struct esk_buffer *out, struct esk_slice name);
/* Appends a topic to an assignment, with the partitions of the topic that the cursor is at. */
void esk_consumer_assignment_add(struct esk_buffer *out, struct esk_slice name,
                                 struct esk_partition_set_cursor at);
struct esk_slice esk_consumer_bytes_end(struct esk_buffer *out, struct esk_arena *arena);
