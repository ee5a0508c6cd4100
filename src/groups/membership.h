/* SPDX-License-Identifier: Apache-2.0 */
/* One generation of a consumer group: its members, their subscriptions and their partitions. Topics
 * are identified by id, so a topic that is deleted and recreated is a different topic. Each topic
 * has an array of owners, so a partition cannot have two owners.
 *
 * A membership is a plain value that one thread at a time owns. Its encoding is the field
 * `membership` of the entry group_assigned (docs/internals/format-groups.md). */
#pragma once

#include "base/error.h"
#include "base/memory.h"

/* Marks an unowned partition: no member subscribes to its topic. */
#define ESK_NO_OWNER UINT16_MAX

struct esk_group_member {
    uint64_t id;    /* Random and never 0. Shown as "m_" and 16 hexadecimal digits. */
    uint64_t owner; /* The owner id of the API key that created the member; 0 is anonymous. */
    /* The subscription, as ascending indexes into the membership's topics. It points into the
     * membership's `subscriptions`. */
    uint16_t *topics;
    uint32_t topic_count; /* 0 if all subscribed topics have been deleted. */
    /* A counted reference to the member's encoded state (member_state.h). Set only if the
     * membership has group metadata. */
    struct esk_block *member_state;
};

struct esk_group_topic {
    uint64_t id;
    uint32_t partition_count;
    uint16_t *owners; /* For each partition, an index into `members` or ESK_NO_OWNER. Owned. */
};

struct esk_membership {
    struct esk_group_member *members; /* Sorted by id. */
    uint32_t member_count;
    uint16_t *subscriptions;        /* One allocation for the `topics` of all members. */
    struct esk_group_topic *topics; /* Sorted by id. */
    uint32_t topic_count;
    /* The encoded group metadata (member_state.h), or nullptr if all members use HTTP. The group
     * metadata and the member states are not part of the membership's encoding, and an edit does
     * not carry them over. */
    struct esk_block *group_metadata;
};

/* Frees the membership and zeroes it. A zeroed membership is valid and has no members. */
void esk_membership_fini(struct esk_membership *membership);

/* Returns the member's index, or member_count if there is no such member. */
uint32_t esk_membership_find(const struct esk_membership *membership, uint64_t member_id);
/* Finds ascending ids in one pass. Advances *at, which starts at 0, to the first member whose id is
 * not below `id`. Returns that member if it has the id, and otherwise nullptr. */
static inline struct esk_group_member *esk_membership_seek(const struct esk_membership *membership,
                                                           uint32_t *at, uint64_t id) {
    while (*at < membership->member_count && membership->members[*at].id < id) {
        ++*at;
    }
    return *at < membership->member_count && membership->members[*at].id == id
               ? &membership->members[*at]
               : nullptr;
}
/* Returns the topic's index, or topic_count if there is no such topic. */
uint32_t esk_membership_topic(const struct esk_membership *membership, uint64_t topic);

/* Removes the topic and its partitions, also from all subscriptions. Returns false if the
 * membership did not have the topic. */
bool esk_membership_drop_topic(struct esk_membership *membership, uint64_t topic);

/* Appends the membership's encoding to `out`. */
void esk_membership_encode(const struct esk_membership *membership, struct esk_buffer *out);
/* Decodes a membership, and sets *membership only on success. Returns ESK_ERR_CORRUPT if items are
 * out of order, a limit is exceeded, an owner does not subscribe to its topic, or the length is
 * wrong. The memory allocated is bounded by the size of the input. */
enum esk_err esk_membership_decode(struct esk_slice bytes, struct esk_membership *membership,
                                   struct esk_error *error);
