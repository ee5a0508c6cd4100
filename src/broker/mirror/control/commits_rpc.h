/* SPDX-License-Identifier: Apache-2.0 */
/* The RPCs with which a mirror writes committed offsets at a coordinator, and finds them again. */
#pragma once

#include "broker/rpc/rpc.h"

enum esk_mirrored_group_outcome : uint8_t {
    ESK_MIRRORED_GROUP_EQUAL,
    ESK_MIRRORED_GROUP_DIFFERS,    /* A client has committed another offset here. */
    ESK_MIRRORED_GROUP_OTHER_KIND, /* It is a share group on only one side. */
    ESK_MIRRORED_GROUP_NO_ROOM,
    /* The group has moved in an earlier stage, and is ahead of the source. */
    ESK_MIRRORED_GROUP_MOVED,
};

struct esk_mirrored_group {
    struct esk_slice name;
    /* All the group's commits on the call's topics, from esk_commits_encode. Here ESK_NO_COMMIT
     * means that the offset is unknown, and the local commit stays. */
    struct esk_slice commits;
    bool is_queue;
    uint32_t offset_partition;               /* Not sent. */
    enum esk_mirrored_group_outcome outcome; /* Output. */
    bool has_members; /* Output: it has commits on the source, and members here. */
};

struct esk_mirror_commits_call {
    struct esk_rpc rpc;
    uint64_t *topics; /* The ids of the topics whose commits are copied. */
    size_t topic_count;
    struct esk_mirrored_group *groups;
    size_t group_count;
    bool overwrites; /* The source's offsets also replace those that clients committed here. */
    /* The coordinator's state: */
    unsigned holds;
    enum esk_err err;
};
extern const struct esk_rpc_kind esk_mirror_commits_rpc;

/* Lists the groups that have copied commits on a mirror's unpromoted topics. It needs an arena. */
struct esk_mirror_groups_call {
    struct esk_rpc rpc;
    uint64_t mirror_id;
    struct esk_slice names; /* Output. Each follows its size as a u32. */
    struct esk_arena arena; /* For the caller's use. */
};
extern const struct esk_rpc_kind esk_mirror_groups_rpc;

/* Finds the groups in which a client's commit differs from the source's last known position, or
 * replaces those commits with that position. It needs an arena, and ESK_LEVEL_SOURCE_COMMITS. */
struct esk_mirror_rewind_call {
    struct esk_rpc rpc;
    uint64_t mirror_id;
    uint64_t *topics; /* The ids of the topics that fail over. */
    size_t topic_count;
    bool overwrites;
    /* Outputs: */
    uint64_t group_count;
    struct esk_slice first_group;
    struct esk_slice running_group; /* One of the groups that has members here, or empty. */
    struct esk_arena arena;         /* For the caller's use. */
    /* The coordinator's state: */
    unsigned holds;
    enum esk_err err;
};
extern const struct esk_rpc_kind esk_mirror_rewind_rpc;
