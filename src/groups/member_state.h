/* SPDX-License-Identifier: Apache-2.0 */
/* The state that a server-assigned group stores besides its membership once a Kafka client has
 * joined. The membership is then the target assignment. Each member state identifies a member and
 * lists the partitions that it holds while it converges on the target. The group metadata applies
 * to all members.
 *
 * Both are immutable blocks, so copies of a membership share them, and decoded values borrow from
 * them. docs/internals/format-groups.md describes the bytes. The functions are pure. */
#pragma once

#include "groups/membership.h"
#include "groups/partition_set.h"

/* The protocol that a member uses. The values of all enums in this file are stored on disk. */
enum esk_group_protocol : uint8_t {
    ESK_GROUP_PROTOCOL_HTTP,
    ESK_GROUP_PROTOCOL_CLASSIC,
    ESK_GROUP_PROTOCOL_CONSUMER,
    ESK_GROUP_PROTOCOL_STREAMS,
};

/* What a member reports about itself. An attribute that was not reported has nullptr data. */
enum esk_member_attribute {
    ESK_ATTRIBUTE_INSTANCE,
    ESK_ATTRIBUTE_RACK,
    ESK_ATTRIBUTE_CLIENT,
    ESK_ATTRIBUTE_HOST,
    ESK_ATTRIBUTE_TOPICS, /* A list of subscribed topic names. */
    ESK_ATTRIBUTE_PATTERN,
    /* The topics that the member may be assigned, as a list of rules (security/topic_rules.h).
     * nullptr means all topics. */
    ESK_ATTRIBUTE_READABLE,
    ESK_ATTRIBUTE_ASSIGNOR,
    /* A classic member's encoded metadata, without its assignment. */
    ESK_ATTRIBUTE_CLASSIC_METADATA,
    ESK_ATTRIBUTE_PROCESS,
    ESK_ATTRIBUTE_ENDPOINT, /* A u16 port followed by the host, or empty. */
    ESK_ATTRIBUTE_TAGS,     /* A list of alternating keys and values. */
    ESK_ATTRIBUTE_COUNT,
};

struct esk_member_state {
    struct esk_slice name; /* The member id in Kafka's protocol; empty for an HTTP member. */
    enum esk_group_protocol group_protocol;
    /* The member epoch: the last generation for which the member completed its revocations. */
    int32_t epoch;
    /* The epoch that the member last reported. Later responses may have been lost. */
    int32_t known_epoch;
    /* The member epoch in which the member last lost a partition, plus 1. A join sets it to the
     * member's new epoch. */
    int32_t loss_epoch;
    /* The oldest member epoch (inclusive) that an offset commit may carry. Since this epoch, the
     * member has not regained any partition that it had lost. */
    int32_t trusted_epoch;
    bool holds_target;           /* The member holds the whole target assignment of its epoch. */
    bool has_left_temporarily;   /* A static member that has left and intends to rejoin. */
    uint32_t session_timeout_ms; /* Set only for a classic member. */
    uint32_t rebalance_timeout_ms;
    struct esk_slice assigned; /* The partition set that is currently assigned to the member. */
    /* The partition set that the member must revoke and may still hold. */
    struct esk_slice revoking;
    /* The standby tasks in the member's target assignment, as a partition set. They are kept here
     * because the membership records only one owner for each task. */
    struct esk_slice standby_target;
    struct esk_slice attributes[ESK_ATTRIBUTE_COUNT];
};

/* The reason why a streams group has no tasks. The values are Kafka's status codes (KIP-1071). */
enum esk_streams_status : uint8_t {
    ESK_STREAMS_STATUS_NONE = 0,
    ESK_STREAMS_STATUS_SOURCE_TOPICS = 1,
    ESK_STREAMS_STATUS_PARTITION_COUNTS = 2,
    ESK_STREAMS_STATUS_INTERNAL_TOPICS = 3,
    ESK_STREAMS_STATUS_DELAY = 5,
};

struct esk_group_metadata {
    bool is_streams;
    bool assigns_ranges;
    /* The remaining fields apply only to streams groups. */
    int32_t topology_epoch;
    /* The topology as the members sent it (server_assigned/topology.h). */
    struct esk_slice topology;
    /* The topology with the partition counts that were derived from the existing topics. */
    struct esk_slice layout;
    enum esk_streams_status streams_status;
    struct esk_slice streams_status_text;
    /* When a member last joined the group while it was empty. The delay before the group's first
     * assignment counts from this time. */
    int64_t first_join_ms;
    uint32_t standby_count;
    int32_t endpoints_epoch; /* Incremented whenever a member that has an endpoint changes. */
    bool is_shutting_down;
};

/* Both encode the struct and return a reference that the caller owns. If `old` (which may be
 * nullptr) has the same bytes, they return a new reference to `old`. */
struct esk_block *esk_member_state_pack(const struct esk_member_state *member_state,
                                        struct esk_block *old);
struct esk_block *esk_group_metadata_pack(const struct esk_group_metadata *group_metadata,
                                          struct esk_block *old);
/* Both decode the encoded block that the membership holds, and return a zeroed struct if there is
 * no block. */
struct esk_member_state esk_member_state_of(const struct esk_group_member *member);
struct esk_group_metadata esk_group_metadata_of(const struct esk_membership *membership);
/* Decodes only the fields that lead up to `assigned` and `revoking`, for a pass over all members.
 * The member must have a state. */
void esk_member_state_holdings(const struct esk_group_member *member,
                               struct esk_member_state *member_state);

/* Returns the numeric id that a member with this name gets, unless that id is already taken. */
uint64_t esk_member_state_preferred_id(struct esk_slice name);
/* Returns the index of the member with this name, or member_count if there is none. */
uint32_t esk_member_state_find(const struct esk_membership *membership, struct esk_slice name);
/* Returns the partitions that the target assignment gives to the member at this index, as a
 * partition set. */
struct esk_slice esk_membership_target_of(const struct esk_membership *membership,
                                          uint32_t position, struct esk_arena *arena);
/* Returns the target partition sets of all members, indexed like the members. */
struct esk_slice *esk_membership_targets(const struct esk_membership *membership,
                                         struct esk_arena *arena);
/* Returns a pointer to the partition's entry in `owners`, which holds the index of the owning
 * member. Returns nullptr if the membership lacks the partition. */
uint16_t *esk_membership_owner(const struct esk_membership *membership, uint64_t topic_partition);
/* Returns the bytes of memory that are charged for the member states and the group metadata. */
size_t esk_member_states_bytes(const struct esk_membership *membership);

static inline int32_t esk_epoch_of(uint64_t generation) {
    return (int32_t)(generation & INT32_MAX);
}

/* Appends the id and the encoded state of each member whose state is not shared with `before`. */
void esk_member_states_encode(const struct esk_membership *membership,
                              const struct esk_membership *before, struct esk_buffer *out);
/* Attaches the encoded member states and group metadata to `membership`, and moves whatever they
 * omit out of `before`. `membership` is either newly decoded or `before` itself. Returns
 * ESK_ERR_CORRUPT, and changes nothing, for malformed bytes, a state without a member, or a member
 * without a state. */
enum esk_err esk_member_states_decode(struct esk_slice member_states,
                                      struct esk_slice group_metadata,
                                      struct esk_membership *before,
                                      struct esk_membership *membership, struct esk_error *error);

/* Appends a string to a list, in which each string is preceded by its length as a uvarint. */
void esk_texts_add(struct esk_buffer *list, struct esk_slice text);
/* Removes the first string from the list and stores it in *text. Returns false at the end. */
bool esk_texts_next(struct esk_slice *list, struct esk_slice *text);
