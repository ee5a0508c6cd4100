/* SPDX-License-Identifier: Apache-2.0 */
/* Share group heartbeats are answered from memory. The members count against the memory budget for
 * classic members. */
#include "broker/queues/membership.h"

#include "base/hash.h"
#include "base/min_max.h"
#include "broker/queues/queue_private.h"
#include "model/limits.h"
#include "observe/limits.h"

static struct esk_queue_member copy_to_arena(const struct esk_queue_member *member,
                                             struct esk_arena *arena) {
    return *esk_queue_member_copy(member, esk_arena_alloc(arena, esk_queue_member_bytes(member)));
}

/* Fills in heartbeat->topics for the member's subscription, and returns a hash of that array. */
static uint64_t find_topics(const struct esk_broker_shard *shard,
                            const struct esk_queue_member *member,
                            struct esk_queue_heartbeat *heartbeat) {
    size_t bytes = (size_t)member->topic_count * sizeof *heartbeat->topics;
    heartbeat->topics = esk_arena_alloc(heartbeat->arena, bytes);
    for (int32_t i = 0; i < member->topic_count; i++) {
        const struct esk_topic *topic = eski_serving_topic(shard, member->topics[i]);
        heartbeat->topics[i] = topic == nullptr
                                   ? (struct esk_queue_topic){0}
                                   : (struct esk_queue_topic){topic->uuid, topic->partition_count};
    }
    return esk_hash64(heartbeat->topics, bytes);
}

static enum esk_err store_member(struct eski_queue *queue, const struct esk_queue_member *member,
                                 const struct esk_queue_member *known, struct esk_error *error) {
    struct esk_classic_host *budget = &queue->group->coordinator->classic_host;
    size_t bytes = esk_queue_member_bytes(member);
    if (known == nullptr && queue->members.count == ESK_GROUP_MEMBERS_MAX) {
        esk_limit_refuse(ESK_LIMIT_GROUP_MEMBERS);
        return esk_fail(error, ESK_ERR_GROUP_FULL,
                        "a group has at most %d members; run fewer consumers in it",
                        ESK_GROUP_MEMBERS_MAX);
    }
    const struct esk_limit_usage usage = {budget->bytes, budget->bytes_max};
    size_t own = known == nullptr ? 0 : esk_queue_member_bytes(known);
    if (known == nullptr ? usage.used + bytes > usage.max
                         : bytes > own && bytes > esk_limit_holder_max(usage, own)) {
        esk_limit_refuse(ESK_LIMIT_MEMBER_MEMORY);
        return esk_fail(error, ESK_ERR_UNAVAILABLE,
                        "the memory for group members is full; raise --memory");
    }
    struct esk_queue_member *copy = esk_queue_member_copy(member, esk_alloc(bytes));
    eski_queue_remove_member(queue, copy->id);
    esk_map_put(&queue->members, copy->id, copy);
    budget->bytes += bytes;
    return ESK_OK;
}

/* Adds an unknown member that may have joined at the previous coordinator, whose session would
 * still last. UNKNOWN_MEMBER_ID would make it drop its share sessions, and the records on their
 * way (franz-go 1.22, shareConsumer.manage in pkg/kgo/consumer_share.go). */
static enum esk_err adopt_member(struct eski_queue *queue, struct esk_queue_heartbeat *heartbeat) {
    const struct eski_group_coordinator *coordinator = queue->group->coordinator;
    struct esk_queue_member member = heartbeat->member;
    uint64_t now_ms = eski_now_ms(coordinator->shard);
    uint64_t timeout_ms = (uint64_t)eski_queue_setting(queue, ESK_GROUP_SHARE_SESSION_TIMEOUT_MS);
    if (member.epoch == ESK_QUEUE_JOINS || coordinator->queues_inherited_ms == 0 ||
        now_ms >= coordinator->queues_inherited_ms + timeout_ms ||
        esk_map_get(&queue->members, member.id) != nullptr) {
        return ESK_OK;
    }
    member.topic_count = 0;
    member.lacks_subscription = true;
    member.session_expires_ms = now_ms + timeout_ms;
    queue->epoch = ESK_MAX(queue->epoch, member.epoch);
    return store_member(queue, &member, nullptr, &heartbeat->request.error);
}

/* Applies a heartbeat. An earlier epoch is accepted, because the response with the member's new
 * epoch may have been lost. */
static enum esk_err renew_member(struct eski_queue *queue, struct esk_queue_heartbeat *heartbeat) {
    const struct esk_broker_shard *shard = queue->group->coordinator->shard;
    struct esk_error *error = &heartbeat->request.error;
    struct esk_queue_member member = heartbeat->member;
    const struct esk_queue_member *known = esk_map_get(&queue->members, member.id);
    if (known == nullptr && member.epoch != ESK_QUEUE_JOINS) {
        return esk_fail(error, ESK_ERR_UNKNOWN_MEMBER,
                        "the group has no such member; join again with member epoch 0");
    }
    if (member.epoch == ESK_QUEUE_LEAVES) {
        eski_queue_remove_member(queue, member.id);
        return ESK_OK;
    }
    if (known != nullptr && member.epoch > known->epoch) {
        return esk_fail(error, ESK_ERR_MEMBER_EPOCH,
                        "the member epoch is wrong; the current one is %d", known->epoch);
    }
    if (known != nullptr && known->lacks_subscription && member.topic_count < 0) {
        /* After this error, clients keep their partitions and send all fields again. The session is
         * not renewed, so a client that never does has to join again. */
        return esk_fail(error, ESK_ERR_UNAVAILABLE,
                        "the group has a new coordinator; send the subscribed topics again");
    }
    if (known != nullptr) {
        member.epoch = known->epoch;
        member.rack = member.rack.data != nullptr ? member.rack : known->rack;
        member.topics = member.topic_count >= 0 ? member.topics : known->topics;
        member.topic_count = member.topic_count >= 0 ? member.topic_count : known->topic_count;
    }
    member.assignment_hash = find_topics(shard, &member, heartbeat);
    if (known == nullptr || known->assignment_hash != member.assignment_hash) {
        member.epoch = queue->epoch = queue->epoch % INT32_MAX + 1;
    }
    int64_t timeout_ms = eski_queue_setting(queue, ESK_GROUP_SHARE_SESSION_TIMEOUT_MS);
    int64_t interval_ms = eski_queue_setting(queue, ESK_GROUP_SHARE_HEARTBEAT_INTERVAL_MS);
    member.session_expires_ms = eski_now_ms(shard) + (uint64_t)timeout_ms;
    heartbeat->interval_ms = (uint32_t)ESK_MIN(interval_ms, timeout_ms / 3);
    heartbeat->member = copy_to_arena(&member, heartbeat->arena);
    return store_member(queue, &member, known, error);
}

static void run_heartbeat(struct eski_coordinator_op *op) {
    enum esk_err err = eski_queue_check(op);
    if (err == ESK_OK) {
        struct eski_queue *queue = eski_queue_make(op);
        struct esk_queue_heartbeat *heartbeat =
            ESK_CONTAINER(op->request, struct esk_queue_heartbeat, request);
        err = adopt_member(queue, heartbeat);
        err = err != ESK_OK ? err : renew_member(queue, heartbeat);
        eski_queue_maintain(queue);
    }
    eski_coordinator_op_complete(op, err);
}

static void run_member_list(struct eski_coordinator_op *op) {
    struct esk_queue_member_list *member_list =
        ESK_CONTAINER(op->request, struct esk_queue_member_list, request);
    const struct eski_queue *queue =
        eski_queue_of(eski_consumer_group_find(op->coordinator, member_list->request.group));
    if (queue != nullptr) {
        void *member;
        member_list->epoch = queue->epoch;
        member_list->members = esk_arena_alloc_array(member_list->arena, queue->members.count,
                                                     sizeof *member_list->members);
        for (size_t position = 0; esk_map_next(&queue->members, &position, nullptr, &member);) {
            member_list->members[member_list->count++] = copy_to_arena(member, member_list->arena);
        }
    }
    eski_coordinator_op_complete(op, eski_queue_check(op));
}

static void send_op(struct esk_broker_shard *shard, struct esk_group_request *request,
                    void (*run)(struct eski_coordinator_op *op)) {
    struct eski_coordinator_op *op = esk_alloc_zeroed(1, sizeof *op);
    op->request = request;
    op->run = run;
    eski_coordinator_op_send(shard, op);
}

void esk_broker_queue_heartbeat(struct esk_broker_shard *shard,
                                struct esk_queue_heartbeat *heartbeat) {
    ESK_ASSERT(heartbeat->member.epoch != ESK_QUEUE_JOINS || heartbeat->member.topic_count >= 0);
    send_op(shard, &heartbeat->request, run_heartbeat);
}

void esk_broker_queue_members(struct esk_broker_shard *shard,
                              struct esk_queue_member_list *member_list) {
    ESK_ASSERT(member_list->count == 0);
    send_op(shard, &member_list->request, run_member_list);
}
