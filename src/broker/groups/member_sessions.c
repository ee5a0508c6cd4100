/* SPDX-License-Identifier: Apache-2.0 */
/* The sessions of members of server-assigned groups. Sessions exist only in memory, so every member
 * gets a full timeout in a new coordinator term. Each shard has one heap of deadlines and one
 * timer, which is set for the earliest deadline. A heartbeat only postpones a deadline, and does
 * not need to reset the timer.
 *
 * A member that is removed while its late heartbeat is in flight learns of that from its next
 * heartbeat. */
#include "broker/groups/server_assigned_private.h"

#include "base/hash.h"
#include "base/time_units.h"

#include <stdlib.h>

/* The most members expired in one loop iteration; each takes about 0.2 us. */
#define EXPIRE_PER_ITERATION 1000
/* The time that an ES01 member has to release partitions. It is Kafka's rebalance timeout. */
#define HANDOVER_MS 300000

static void arm(struct eski_group_coordinator *coordinator) {
    const struct esk_deadline *first = esk_deadlines_min(&coordinator->deadlines);
    struct esk_broker_shard *shard = coordinator->shard;
    if (first == nullptr || shard->stopping ||
        (coordinator->timer_due_ns != 0 && coordinator->timer_due_ns <= first->due_ns)) {
        return;
    }
    coordinator->timer_due_ns = first->due_ns;
    esk_timer_start(shard->loop, &coordinator->timer, first->due_ns);
}

static void refresh(struct eski_member_session *session, uint64_t in_ms) {
    struct eski_group_coordinator *coordinator = session->group->coordinator;
    uint64_t due_ns = esk_loop_now_ns(coordinator->shard->loop) + in_ms * ESK_NS_PER_MS;
    session->expired = false;
    esk_deadlines_push(&coordinator->deadlines, &session->deadline, due_ns);
    arm(coordinator);
}

void eski_member_session_set_timeout(struct eski_consumer_group *group, uint64_t member_id,
                                     uint64_t in_ms) {
    struct eski_member_session *session = esk_u64_map_get(&group->sessions, member_id);
    if (session != nullptr) {
        refresh(session, in_ms);
    }
}

uint64_t eski_member_session_timeout_ms(const struct eski_consumer_group *group,
                                        const struct esk_member_state *member_state) {
    switch (member_state->group_protocol) {
    case ESK_GROUP_PROTOCOL_CLASSIC:
        return member_state->session_timeout_ms;
    case ESK_GROUP_PROTOCOL_CONSUMER:
        return (uint64_t)eski_consumer_group_setting(group, ESK_GROUP_CONSUMER_SESSION_TIMEOUT_MS);
    case ESK_GROUP_PROTOCOL_STREAMS:
        return (uint64_t)eski_consumer_group_setting(group, ESK_GROUP_STREAMS_SESSION_TIMEOUT_MS);
    default:
        return group->coordinator->shard->broker->options.member_timeout_ms;
    }
}

/* Returns a value that identifies the member's pending revocation, or 0 if there is none. HTTP and
 * classic members advance only when they ask to, so for them an outdated epoch also counts as a
 * pending revocation. */
static uint64_t pending_revocation_id(const struct eski_consumer_group *group,
                                      const struct esk_member_state *member_state) {
    bool must_poll = member_state->group_protocol == ESK_GROUP_PROTOCOL_HTTP ||
                     member_state->group_protocol == ESK_GROUP_PROTOCOL_CLASSIC;
    if (member_state->revoking.size > 0) {
        return esk_hash64(member_state->revoking.data, member_state->revoking.size) | 1;
    }
    return must_poll && member_state->epoch != esk_epoch_of(group->generation)
               ? (uint64_t)member_state->epoch + 1
               : 0;
}

void eski_member_session_renew(struct eski_consumer_group *group,
                               const struct esk_group_member *member) {
    struct eski_member_session *session = esk_u64_map_get(&group->sessions, member->id);
    if (session == nullptr || session->is_dismissed) {
        return;
    }
    const struct esk_member_state member_state = esk_member_state_of(member);
    uint64_t now_ms = eski_now_ms(group->coordinator->shard);
    uint64_t in_ms = eski_member_session_timeout_ms(group, &member_state);
    uint64_t revocation_id =
        member->member_state != nullptr ? pending_revocation_id(group, &member_state) : 0;
    uint32_t revocation_ms = member_state.rebalance_timeout_ms;
    if (session->manner == ESKI_HANDS_OVER && session->released_generation < group->generation) {
        revocation_id = session->released_generation + 1;
        revocation_ms = HANDOVER_MS;
    }
    if (revocation_id != session->revocation_id) {
        session->revocation_id = revocation_id;
        session->revocation_due_ms = now_ms + revocation_ms + 1;
    }
    if (revocation_id == 0 || session->revocation_due_ms > now_ms + in_ms) {
        refresh(session, in_ms);
    } else if (session->revocation_due_ms > now_ms) {
        refresh(session, session->revocation_due_ms - now_ms);
    }
}

static void set_task_offsets(struct eski_member_session *session, struct esk_slice report) {
    struct eski_group_coordinator *coordinator = session->group->coordinator;
    coordinator->task_offset_bytes -=
        session->task_offsets != nullptr ? session->task_offsets->size : 0;
    esk_block_release(session->task_offsets);
    session->task_offsets = nullptr;
    if (report.size > 0 && coordinator->task_offset_bytes + report.size <=
                               coordinator->shard->broker->budgets.group_bytes / 4) {
        session->task_offsets = esk_block_copy(report);
        coordinator->task_offset_bytes += report.size;
    }
}

void eski_member_session_keep_task_offsets(struct eski_consumer_group *group,
                                           const struct esk_group_member *member,
                                           const struct esk_server_assigned_call *call) {
    struct eski_member_session *session = esk_u64_map_get(&group->sessions, member->id);
    if (session == nullptr || call->task_offsets.data == nullptr) {
        return;
    }
    const struct esk_block *before = session->task_offsets;
    struct esk_slice report = call->task_offsets;
    struct esk_arena arena = {0};
    if (before != nullptr && call->epoch != ESK_EPOCH_JOIN) {
        report = esk_task_offsets_update(esk_slice(before->data, before->size), report,
                                         esk_member_state_of(member).assigned, &arena);
    }
    set_task_offsets(session, report);
    esk_arena_fini(&arena);
}

void eski_member_sessions_expire(struct esk_timer *timer) {
    struct eski_group_coordinator *coordinator =
        ESK_CONTAINER(timer, struct eski_group_coordinator, timer);
    uint64_t now = esk_loop_now_ns(coordinator->shard->loop);
    coordinator->timer_due_ns = 0;
    for (unsigned i = 0; i < EXPIRE_PER_ITERATION; i++) {
        struct esk_deadline *deadline = esk_deadlines_pop(&coordinator->deadlines, now);
        if (deadline == nullptr) {
            break;
        }
        struct eski_member_session *session =
            ESK_CONTAINER(deadline, struct eski_member_session, deadline);
        session->expired = true;
        eski_consumer_group_enqueue_internal(session->group, ESKI_EXPIRE, session->member_id);
    }
    arm(coordinator);
}

void eski_member_sessions_drop(struct eski_consumer_group *group,
                               const struct esk_membership *membership) {
    uint64_t *gone = esk_alloc((group->sessions.count + 1) * sizeof(*gone));
    size_t count = 0;
    size_t position = 0;
    uint64_t id;
    void *value;
    while (esk_u64_map_next(&group->sessions, &position, &id, &value)) {
        if (membership == nullptr ||
            esk_membership_find(membership, id) == membership->member_count) {
            gone[count++] = id;
        }
    }
    for (size_t i = 0; i < count; i++) {
        struct eski_member_session *session = esk_u64_map_remove(&group->sessions, gone[i]);
        esk_deadlines_remove(&group->coordinator->deadlines, &session->deadline);
        set_task_offsets(session, esk_slice(nullptr, 0));
        free(session->name_hashes);
        free(session);
    }
    free(gone);
}

void eski_member_sessions_sync(struct eski_consumer_group *group) {
    const struct esk_consumer_group_state *state = eski_consumer_group_get_state(group);
    group->revision++;
    group->is_handed_over = false;
    group->generation = state == nullptr ? 0 : state->generation;
    for (uint32_t i = 0; state != nullptr && i < state->membership.member_count; i++) {
        uint64_t id = state->membership.members[i].id;
        if (esk_u64_map_get(&group->sessions, id) == nullptr) {
            struct eski_member_session *session = esk_alloc_zeroed(1, sizeof(*session));
            session->group = group;
            session->member_id = id;
            esk_u64_map_put(&group->sessions, id, session);
            eski_member_session_renew(group, &state->membership.members[i]);
            eski_member_remember_topics(group, id, nullptr);
        }
    }
    if (state == nullptr || group->sessions.count > state->membership.member_count) {
        eski_member_sessions_drop(group, state == nullptr ? nullptr : &state->membership);
    }
}
