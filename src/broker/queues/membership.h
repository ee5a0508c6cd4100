/* SPDX-License-Identifier: Apache-2.0 */
/* Heartbeats and member lists of share groups (KIP-932). The operations follow the conventions of
 * broker.h, and fail with ESK_ERR_NOT_LEADER on any node but the coordinator's. They do not create
 * the group: that is done through call.h, which also describes ESK_ERR_GROUP_KIND and
 * ESK_ERR_NOT_FOUND. */
#pragma once

#include "base/memory.h"
#include "broker/groups/request.h"
#include "model/uuid.h"
#include "queues/members.h"

#define ESK_QUEUE_JOINS 0 /* The member epochs that denote a join and a leave. */
#define ESK_QUEUE_LEAVES (-1)
#define ESK_QUEUE_MEMBER_TOPICS_MAX 1000

struct esk_queue_heartbeat {
    struct esk_group_request request;
    /* On input, a negative topic_count or a nullptr rack means "unchanged". On output, this is the
     * member's current state, with a new epoch if its partitions have changed. */
    struct esk_queue_member member;
    struct esk_arena *arena;
    uint32_t interval_ms; /* Output: the heartbeat interval. */
    struct esk_queue_topic {
        struct esk_uuid uuid;
        uint32_t partition_count; /* 0 if the topic does not exist. */
    } *topics;                    /* Output, indexed like the member's topics. */
};
/* Processes a join, heartbeat or leave. Errors include ESK_ERR_UNKNOWN_MEMBER, ESK_ERR_MEMBER_EPOCH
 * and ESK_ERR_GROUP_FULL. */
void esk_broker_queue_heartbeat(struct esk_broker_shard *shard,
                                struct esk_queue_heartbeat *heartbeat);

struct esk_queue_member_list {
    struct esk_group_request request;
    struct esk_arena *arena;
    /* Outputs: */
    int32_t epoch;
    struct esk_queue_member *members;
    size_t count;
};
void esk_broker_queue_members(struct esk_broker_shard *shard,
                              struct esk_queue_member_list *member_list);
