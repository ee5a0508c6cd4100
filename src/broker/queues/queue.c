/* SPDX-License-Identifier: Apache-2.0 */
/* Creates and frees the in-memory part of a share group, and expires its members. */
#include "broker/queues/queue_private.h"

#include "base/time_units.h"
#include "broker/core/coordinator_term.h"
#include "queues/members.h"

#include <stdlib.h>

#define PAUSE_STEP_MS 100

void eski_queue_pause(struct esk_loop *loop, struct esk_timer *timer, uint64_t pause_ms) {
    const uint64_t due_ns = esk_loop_now_ns(loop) + pause_ms * ESK_NS_PER_MS;
    const uint64_t step_ns = pause_ms > PAUSE_STEP_MS ? PAUSE_STEP_MS * ESK_NS_PER_MS : 1;
    esk_timer_start(loop, timer, due_ns - due_ns % step_ns);
}

enum esk_err eski_queue_check(const struct eski_coordinator_op *op) {
    struct esk_group_request *request = op->request;
    const struct esk_consumer_group_state *state = eski_coordinator_op_group_state(op);
    const struct eski_consumer_group *group =
        eski_consumer_group_find(op->coordinator, request->group);
    if (eski_is_queue(state, group)) {
        return ESK_OK;
    }
    /* An open transaction's offsets would become the share group's start offsets. */
    const struct esk_staged *staged = &op->coordinator->owned->offsets[op->partition]->staged;
    if (state == nullptr && (group == nullptr || eski_consumer_group_is_idle(group)) &&
        !esk_staged_has_group(staged, request->group)) {
        return eski_unknown_group_error(request->group, &request->error);
    }
    return esk_fail(&request->error, ESK_ERR_GROUP_KIND,
                    "group '%.*s' is a consumer group; a share group needs a name of its own",
                    (int)request->group.size, (const char *)request->group.data);
}

enum esk_err eski_queue_check_room(const struct esk_broker_shard *shard, struct esk_error *error) {
    return eski_groups_have_room(shard, 0)
               ? ESK_OK
               : esk_fail(error, ESK_ERR_UNAVAILABLE,
                          "the memory for groups is full; delete unused groups or raise --memory");
}

static void on_session_timer(struct esk_timer *timer) {
    eski_queue_maintain(ESK_CONTAINER(timer, struct eski_queue, timer));
}

struct eski_queue *eski_queue_make(const struct eski_coordinator_op *op) {
    struct eski_consumer_group *group =
        eski_consumer_group_obtain(op->coordinator, op->request->group, op->partition);
    struct eski_queue *queue = eski_queue_of(group);
    if (queue == nullptr) {
        queue = esk_alloc_zeroed(1, sizeof *queue);
        queue->group = group;
        queue->timer.run = on_session_timer;
        esk_map_init(&queue->members);
        esk_list_init(&queue->waiting);
        esk_list_init(&queue->in_batch);
        esk_list_init(&queue->scan_waiters);
        group->queue_members = &queue->members;
    }
    return queue;
}

void eski_queue_remove_member(struct eski_queue *queue, struct esk_slice id) {
    struct esk_queue_member *member = esk_map_remove(&queue->members, id);
    if (member != nullptr) {
        queue->group->coordinator->classic_host.bytes -= esk_queue_member_bytes(member);
        free(member);
    }
}

/* Removes the expired members. Returns when the next session expires, or UINT64_MAX. */
static uint64_t remove_expired(struct eski_queue *queue, uint64_t now_ms) {
    struct esk_slice *expired = esk_alloc(queue->members.count * sizeof *expired);
    size_t count = 0;
    uint64_t due_ms = UINT64_MAX;
    void *value;
    for (size_t position = 0; esk_map_next(&queue->members, &position, nullptr, &value);) {
        const struct esk_queue_member *member = value;
        if (member->session_expires_ms <= now_ms) {
            expired[count++] = member->id;
        } else if (member->session_expires_ms < due_ms) {
            due_ms = member->session_expires_ms;
        }
    }
    while (count > 0) {
        eski_queue_remove_member(queue, expired[--count]);
    }
    free(expired);
    return due_ms;
}

void eski_queue_maintain(struct eski_queue *queue) {
    struct eski_consumer_group *group = queue->group;
    struct esk_broker_shard *shard = group->coordinator->shard;
    bool goes_on = !shard->stopping && esk_coordinator_term_is_active(shard, group->partition);
    uint64_t due_ms = remove_expired(queue, goes_on ? eski_now_ms(shard) : UINT64_MAX);
    if (queue->members.count > 0) {
        esk_timer_start(shard->loop, &queue->timer, due_ms * ESK_NS_PER_MS);
        return;
    }
    esk_timer_stop(shard->loop, &queue->timer);
    if (!queue->is_writing) {
        ESK_ASSERT(esk_list_empty(&queue->waiting));
        esk_map_fini(&queue->members);
        free(queue);
        group->queue_members = nullptr;
        eski_consumer_group_release_if_idle(group);
    }
}
