/* SPDX-License-Identifier: Apache-2.0 */
/* Tells a server-assigned group's history why a round began a new generation. The members before
 * and after the round show who joined and left, and the round's inputs show the reasons. */
#include "broker/groups/server_assigned_private.h"

#include "broker/groups/dismissal_private.h"

#include <inttypes.h>
#include <stdio.h>

struct round_events {
    struct eski_consumer_group *group;
    const struct esk_rebalance_round *round;
    size_t count;
};

/* `member` is nullptr for a cause without one. */
static void add_event(struct round_events *events, enum esk_rebalance_cause cause,
                      const struct esk_group_member *member) {
    const struct esk_rebalance_round *round = events->round;
    struct esk_rebalance_event event = {.cause = cause,
                                        .time_ms = round->now_ms,
                                        .generation = round->generation,
                                        .member_count = round->made.member_count};
    char id[ESK_MEMBER_ID_BYTES + 1];
    if (member != nullptr) {
        const struct esk_member_state state = esk_member_state_of(member);
        snprintf(id, sizeof(id), "m_%016" PRIx64, member->id);
        event.member_id = state.name.size > 0 ? state.name : esk_slice_text(id);
        event.client_id = state.attributes[ESK_ATTRIBUTE_CLIENT];
        event.host = state.attributes[ESK_ATTRIBUTE_HOST];
        const struct eski_member_session *session =
            esk_u64_map_get(&events->group->sessions, member->id);
        if (session != nullptr && session->is_dismissed) {
            event.reason = esk_slice_text(ESKI_DISMISSAL_REASON);
        }
        event.timeout_ms = cause == ESK_REBALANCE_SESSION_EXPIRED
                               ? eski_member_session_timeout_ms(events->group, &state)
                               : state.rebalance_timeout_ms;
    }
    eski_consumer_group_add_event(events->group, &event);
    events->count++;
}

static enum esk_rebalance_cause departure_of(const struct eski_consumer_group *group,
                                             uint64_t member_id) {
    const struct eski_member_session *session = esk_u64_map_get(&group->sessions, member_id);
    if (session == nullptr || !session->expired || session->is_dismissed) {
        return ESK_REBALANCE_LEFT;
    }
    return session->revocation_id != 0 &&
                   session->revocation_due_ms <= eski_now_ms(group->coordinator->shard)
               ? ESK_REBALANCE_TOO_SLOW
               : ESK_REBALANCE_SESSION_EXPIRED;
}

static const struct esk_group_member *member_with(const struct esk_membership *membership,
                                                  uint64_t id) {
    uint32_t index = esk_membership_find(membership, id);
    return index < membership->member_count ? &membership->members[index] : nullptr;
}

/* Returns a member that sent a subscription in this round, or nullptr. */
static const struct esk_group_member *subscriber_of(const struct esk_rebalance_round *round) {
    for (size_t i = 0; i < round->call_count; i++) {
        const struct esk_server_assigned_call *call = round->calls[i];
        if (call->err == ESK_OK && (esk_server_assigned_call_joins(call) ||
                                    call->attributes[ESK_ATTRIBUTE_TOPICS].data != nullptr ||
                                    call->attributes[ESK_ATTRIBUTE_PATTERN].data != nullptr)) {
            return member_with(&round->made, call->member_id);
        }
    }
    for (size_t i = 0; i < round->edit_count; i++) {
        if (round->edits[i].join && round->edits[i].err == ESK_OK) {
            return member_with(&round->made, round->edits[i].member_id);
        }
    }
    return nullptr;
}

void eski_round_events_add(struct eski_consumer_group *group,
                           const struct esk_rebalance_round *round) {
    struct round_events events = {.group = group, .round = round};
    for (uint32_t m = 0, at = 0; m < round->old->member_count; m++) {
        const struct esk_group_member *member = &round->old->members[m];
        if (esk_membership_seek(&round->made, &at, member->id) == nullptr) {
            add_event(&events, departure_of(group, member->id), member);
        }
    }
    for (uint32_t m = 0, at = 0; m < round->made.member_count; m++) {
        const struct esk_group_member *member = &round->made.members[m];
        bool is_converted =
            round->classic_metadata.size > 0 &&
            esk_member_state_of(member).group_protocol == ESK_GROUP_PROTOCOL_CLASSIC;
        if (!is_converted && esk_membership_seek(round->old, &at, member->id) == nullptr) {
            add_event(&events, ESK_REBALANCE_JOINED, member);
        }
    }
    if (events.count == 0) {
        const struct esk_group_member *member = subscriber_of(round);
        add_event(&events,
                  member != nullptr ? ESK_REBALANCE_REQUESTED : ESK_REBALANCE_TOPICS_CHANGED,
                  member);
    }
}
