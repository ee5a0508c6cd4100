/* SPDX-License-Identifier: Apache-2.0 */
/* Describes one group, or lists the groups of an API key. Every kind of group is presented in the
 * same form, called a view. */
#pragma once

#include "broker/groups/request.h"
#include "broker/groups/signs.h"
#include "groups/classic/classic.h"
#include "groups/offsets/staged.h"

struct esk_caller;

enum esk_group_kind : uint8_t {
    ESK_GROUP_NO_MEMBERS,
    ESK_GROUP_CLASSIC,         /* The group leader computes the assignment. */
    ESK_GROUP_SERVER_ASSIGNED, /* The broker computes the assignment. */
    ESK_GROUP_SHARE, /* A share group, even if it has no members. Partitions are not divided. */
};

/* The group type that Kafka's tools show. An empty group keeps the type of its last members. */
enum esk_group_type : uint8_t {
    ESK_GROUP_TYPE_CLASSIC,
    ESK_GROUP_TYPE_CONSUMER,
    ESK_GROUP_TYPE_STREAMS,
    ESK_GROUP_TYPE_SHARE,
};

struct esk_offset_view {
    const char *topic;
    uint32_t partition;
    int32_t leader_epoch; /* -1 if unknown. */
    uint64_t offset;
    /* The negative offset that a Kafka client committed, in which case `offset` is
     * ESK_NO_COMMIT. */
    int64_t negative_offset;
    int64_t time_ms; /* When the offset was committed; 0 if unknown. */
    struct esk_slice metadata;
    double offsets_per_s;     /* The rate at which the commit has recently advanced. */
    uint64_t removed_records; /* The offsets that were deleted before the group had read them. */
    struct esk_partition_signs *signs; /* nullptr if there are none. */
    /* The next three fields are part of the group's activity; see signs.h. */
    uint64_t unchanged_ms; /* See esk_committed_unchanged_ms. */
    uint64_t interval_ms;  /* See esk_committed_interval_ms. */
    /* The group has members and none subscribes to the topic, or the commit is dormant (expiry.h).
     */
    bool is_unsubscribed;
    bool is_added; /* See added_partitions in struct esk_view_scope. */
};

/* One member of a group. A field that the member lacks has nullptr data. */
struct esk_member_view {
    struct esk_slice id;
    struct esk_slice instance_id;
    struct esk_slice client_id;
    struct esk_slice host;
    /* The subscription and the assignment, which a classic group shows only while it is stable.
     * Server-assigned members use the same format (groups/consumer_protocol.h). */
    struct esk_slice metadata;
    struct esk_slice assignment;
};

struct esk_group_view {
    const char *name;
    enum esk_group_kind kind;
    enum esk_group_type type;
    enum esk_group_phase phase;
    uint64_t generation;
    struct esk_slice protocol_type; /* Empty if the group never had members. */
    struct esk_slice protocol; /* Empty without members, and while a classic group is not stable. */
    uint32_t member_count;
    /* False if another node has sent neither the offsets' rates nor removed_records. */
    bool has_rates;
    /* The members below are filled in only as far as the esk_view_scope requests them. */
    struct esk_member_view *members;
    const char **topics; /* The topics with a subscriber or a commit, sorted by name. */
    uint32_t topic_count;
    struct esk_offset_view *offsets; /* Sorted by topic, then by partition. */
    size_t offset_count;
    struct esk_group_signs signs;
};

/* Returns the view's commit for the partition, or nullptr if there is none. */
const struct esk_offset_view *esk_group_view_offset(const struct esk_group_view *view,
                                                    struct esk_slice topic, uint32_t partition);

struct esk_view_scope {
    bool members, topics, offsets;
    bool signs;
    /* Report an offset with a pending transactional commit as ESK_UNSTABLE_COMMIT. */
    bool marks_unstable;
    /* Include commits of negative offsets. Supported only for a single group. */
    bool negative_offsets;
    bool offsets_view; /* Include __consumer_offsets among the topics. Needs no_forwarding. */
    /* Include the partitions without a commit that the group begins at their log start
     * (added_partitions.c). They have is_added, and the offset 0. Needs no_forwarding. */
    bool added_partitions;
    /* A consumer asks where to go on, which matters after a reset (dismissal.c). If `partition` is
     * not -1, it asks only about that partition of `topic`. */
    bool is_consumer;
    int32_t partition;
    struct esk_slice topic; /* Restricts topics and offsets to this topic; empty selects all. */
    /* Restricts topics and offsets to those that this caller may see; nullptr selects all. */
    const struct esk_caller *caller;
};

struct esk_group_description {
    struct esk_group_request request;
    struct esk_view_scope scope;
    /* If member.epoch is above 0, a server-assigned group validates this identity. */
    struct esk_member_identity member;
    /* nullptr, or a flag for each offset partition, which the descriptions of one client request
     * share. It is set once the partition has passed a read barrier. That barrier began after the
     * request had arrived, so its further groups there need none. Needs no_forwarding. */
    bool *passed_barriers;
    struct esk_group_view view; /* Output; zeroed after an error. */
    /* Holds the view's data. The caller owns the arena, which must have no limit. */
    struct esk_arena arena;
};
/* Describes the group. Fails with ESK_ERR_NOT_FOUND if the group is unknown. */
void esk_broker_group_describe(struct esk_broker_shard *shard,
                               struct esk_group_description *description);

struct esk_group_listing {
    uint64_t owner;            /* Lists the groups of this owner. */
    bool admin;                /* Lists the groups of all owners. */
    bool no_forwarding;        /* Lists only the groups that this node coordinates. */
    bool shows_redrive_groups; /* See redrive_groups.h. Needs no_forwarding. */
    struct esk_view_scope scope;
    void (*done)(struct esk_group_listing *listing, enum esk_err err);
    struct esk_group_view *groups; /* Output, sorted by name. */
    size_t count;
    struct esk_arena arena;
    struct esk_error error;
};
void esk_broker_group_list(struct esk_broker_shard *shard, struct esk_group_listing *listing);
void esk_group_listing_fini(struct esk_group_listing *listing);
