/* SPDX-License-Identifier: Apache-2.0 */
/* The bytes that members of protocol type "consumer" exchange. A subscription and an assignment
 * both begin with a version and a list of topics, alike in every version; only that list is read,
 * and version 0 is written. Clients made the bytes: where they make no sense, the list ends. Pure.
 */
#ifndef ESK_GROUPS_CONSUMER_PROTOCOL_H
#define ESK_GROUPS_CONSUMER_PROTOCOL_H

#include "groups/membership.h"

#define ESK_CONSUMER_PROTOCOL_TYPE "consumer"

struct esk_consumer_topics {
    struct esk_reader reader;
    int32_t left;
    bool has_partitions;
    /* The topic at hand, borrowed from the bytes. */
    struct esk_slice name;
    uint32_t partition_count; /* 0 in a subscription */
    const uint8_t *partitions;
};

/* Before the first topic. Of another protocol type the list is empty. */
struct esk_consumer_topics esk_consumer_subscription(struct esk_slice protocol_type,
                                                     struct esk_slice bytes);
struct esk_consumer_topics esk_consumer_assignment(struct esk_slice protocol_type,
                                                   struct esk_slice bytes);
/* false: the end. */
bool esk_consumer_topics_next(struct esk_consumer_topics *topics);

static inline uint32_t esk_consumer_partition(const struct esk_consumer_topics *topics,
                                              uint32_t position) {
    return esk_load_u32(topics->partitions + (size_t)position * 4);
}

struct esk_consumer_bytes {
    struct esk_buffer subscription;
    struct esk_buffer assignment;
};
/* Appends to out[m] what member m of a served group would have as a classic one. names: of the
 * membership's topics; one with an empty name is left out. */
void esk_consumer_bytes_write(const struct esk_membership *membership,
                              const struct esk_slice *names, struct esk_consumer_bytes *out);

#endif
