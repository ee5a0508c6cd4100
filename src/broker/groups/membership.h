/* SPDX-License-Identifier: Apache-2.0 */
/* Join, leave, heartbeat and assignment for the HTTP and ES01 members of server-assigned groups,
 * and the deletion of groups. The conventions of broker.h apply: the caller owns the operation, its
 * inputs are borrowed until `done`, and `done` is called once in the calling loop. */
#pragma once

#include "base/bytes.h"
#include "base/error.h"

struct esk_broker_shard;

#define ESK_MEMBER_ID_BYTES 18 /* "m_" and 16 hexadecimal digits. */

/* A partition that is assigned to a member. */
struct esk_member_partition {
    const char *topic; /* Points to one of the operation's `names`. */
    uint32_t partition;
};

enum esk_member_status : uint8_t {
    ESK_MEMBER_OK,
    ESK_MEMBER_REBALANCE_REQUIRED,
    ESK_MEMBER_UNKNOWN,
    /* Like ESK_MEMBER_OK, but another member may still work on a partition that has moved. */
    ESK_MEMBER_HANDOVER,
};

struct esk_member_operation {
    struct esk_slice group;
    struct esk_slice member_id; /* nullptr data in the join of a new member. */
    /* For a join: 1 to ESK_MEMBER_TOPICS_MAX topics. Duplicates are ignored. */
    const struct esk_slice *topics;
    uint32_t topic_count;
    uint64_t known_generation; /* For a heartbeat: the generation that the member last saw. */
    /* For a heartbeat: the member takes part in handovers (http_members.c), and works on nothing
     * outside its assignment of released_generation. */
    bool hands_over;
    uint64_t released_generation;
    uint64_t owner; /* The owner id of the caller's API key; 0 is anonymous. */
    bool admin;
    /* If another node is the coordinator, fail with ESK_ERR_NOT_LEADER instead of forwarding. */
    bool no_forwarding;
    void (*done)(struct esk_member_operation *operation, enum esk_err err);
    /* Outputs: */
    enum esk_member_status status; /* Set by a heartbeat. */
    uint64_t generation;
    char member[ESK_MEMBER_ID_BYTES + 1];
    /* Set by a join or an assignment request, sorted by topic and partition. */
    struct esk_member_partition *partitions;
    size_t partition_count;
    char **names;
    uint32_t name_count;
    struct esk_error error;
};

/* Joins the group. The new membership is durable when `done` reports success. Errors include
 * ESK_ERR_INVALID, ESK_ERR_FORBIDDEN (another key's group or member), ESK_ERR_GROUP_FULL and
 * ESK_ERR_NOT_FOUND (an unknown topic). */
void esk_broker_group_join(struct esk_broker_shard *shard, struct esk_member_operation *operation);
/* These functions remove a member and return a member's assignment, respectively. Both fail with
 * ESK_ERR_NOT_FOUND if the member is unknown. */
void esk_broker_group_leave(struct esk_broker_shard *shard, struct esk_member_operation *operation);
void esk_broker_group_assignment(struct esk_broker_shard *shard,
                                 struct esk_member_operation *operation);
/* Renews the member's session. An unknown member is reported in `status`, not as an error. */
void esk_broker_group_heartbeat(struct esk_broker_shard *shard,
                                struct esk_member_operation *operation);
void esk_member_operation_fini(struct esk_member_operation *operation);

/* Deletes the group, and with a queue the group of its redrives (redrive_groups.h). Fails with
 * ESK_ERR_CONFLICT if it has members or is such a group, and with ESK_ERR_NOT_FOUND if it does not
 * exist. */
void esk_broker_group_delete(struct esk_broker_shard *shard,
                             struct esk_member_operation *operation);
