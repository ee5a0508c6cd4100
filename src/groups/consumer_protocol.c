/* SPDX-License-Identifier: Apache-2.0 */
/* Layouts: definitions/kafka/data/ConsumerProtocol*.json. */
#include "groups/consumer_protocol.h"

#include <stdlib.h>

#define TOPIC_COUNT_POSITION 2  /* behind the version */
#define NO_USER_DATA UINT32_MAX /* the length -1 */

struct esk_consumer_topics esk_consumer_subscription(struct esk_slice protocol_type,
                                                     struct esk_slice bytes) {
    struct esk_consumer_topics topics = {.reader = esk_reader(bytes)};
    if (esk_slice_equal(protocol_type, esk_slice_text(ESK_CONSUMER_PROTOCOL_TYPE)) &&
        esk_read_i16(&topics.reader) >= 0) {
        topics.left = esk_read_i32(&topics.reader);
    }
    return topics;
}

struct esk_consumer_topics esk_consumer_assignment(struct esk_slice protocol_type,
                                                   struct esk_slice bytes) {
    struct esk_consumer_topics topics = esk_consumer_subscription(protocol_type, bytes);
    topics.has_partitions = true;
    return topics;
}

bool esk_consumer_topics_next(struct esk_consumer_topics *topics) {
    struct esk_reader *reader = &topics->reader;
    if (topics->left <= 0) {
        return false;
    }
    topics->left--;
    topics->name = esk_read_bytes(reader, esk_read_u16(reader));
    if (topics->has_partitions) {
        topics->partition_count = esk_read_u32(reader);
        topics->partitions = esk_read_bytes(reader, (uint64_t)topics->partition_count * 4).data;
    }
    return !reader->failed;
}

static void begin(struct esk_buffer *out) {
    esk_buffer_u16(out, 0);
    esk_buffer_u32(out, 0);
}

static void count_one_more(struct esk_buffer *out, size_t position) {
    esk_store_u32(out->data + position, esk_load_u32(out->data + position) + 1);
}

static void add_topic(struct esk_buffer *out, struct esk_slice name) {
    count_one_more(out, TOPIC_COUNT_POSITION);
    esk_buffer_u16(out, (uint16_t)name.size);
    esk_buffer_append(out, name.data, name.size);
}

/* One pass over the partitions, each added to its owner's bytes. */
static void write_partitions(const struct esk_membership *membership, const struct esk_slice *names,
                             struct esk_consumer_bytes *out) {
    struct open_topic {
        const struct esk_group_topic *topic;
        size_t count_position;
    } *last = esk_alloc_zeroed(membership->member_count, sizeof(*last));
    for (uint32_t t = 0; t < membership->topic_count; t++) {
        const struct esk_group_topic *topic = &membership->topics[t];
        for (uint32_t p = 0; p < topic->partition_count && names[t].size > 0; p++) {
            uint16_t owner = topic->owners[p];
            if (owner == ESK_NOBODY) {
                continue;
            }
            struct esk_buffer *bytes = &out[owner].assignment;
            if (last[owner].topic != topic) {
                add_topic(bytes, names[t]);
                last[owner] = (struct open_topic){topic, bytes->size};
                esk_buffer_u32(bytes, 0);
            }
            count_one_more(bytes, last[owner].count_position);
            esk_buffer_u32(bytes, p);
        }
    }
    free(last);
}

void esk_consumer_bytes_write(const struct esk_membership *membership,
                              const struct esk_slice *names, struct esk_consumer_bytes *out) {
    for (uint32_t m = 0; m < membership->member_count; m++) {
        const struct esk_group_member *member = &membership->members[m];
        begin(&out[m].subscription);
        begin(&out[m].assignment);
        for (uint32_t i = 0; i < member->topic_count; i++) {
            if (names[member->topics[i]].size > 0) {
                add_topic(&out[m].subscription, names[member->topics[i]]);
            }
        }
    }
    write_partitions(membership, names, out);
    for (uint32_t m = 0; m < membership->member_count; m++) {
        esk_buffer_u32(&out[m].subscription, NO_USER_DATA);
        esk_buffer_u32(&out[m].assignment, NO_USER_DATA);
    }
}
