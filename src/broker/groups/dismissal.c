/* SPDX-License-Identifier: Apache-2.0 */
/* Dismisses the members of a server-assigned group: their sessions expire at once.
 *
 * Kafka's protocol refuses the commits of a removed member. HTTP and ES01 accept them, so the
 * coordinator remembers the dismissed ids for the rest of its term. A commit over HTTP need not
 * name its member. Such commits are refused until each dismissed member has learnt of its removal,
 * or would have expired. */
#include "broker/groups/dismissal_private.h"

#include "broker/groups/server_assigned_private.h"
#include "model/limits.h"

#include <stdlib.h>

struct eski_dismissals {
    struct esk_u64_map ids;     /* The dismissed HTTP and ES01 members. */
    struct esk_u64_map unaware; /* Those that have not called since their removal. */
    uint64_t expired_ms;        /* When the sessions of all these would have expired. */
};

void eski_dismissals_destroy(struct eski_dismissals *dismissals) {
    if (dismissals != nullptr) {
        esk_u64_map_fini(&dismissals->ids);
        esk_u64_map_fini(&dismissals->unaware);
        free(dismissals);
    }
}

static void remember(struct eski_consumer_group *group, uint64_t member_id) {
    const struct esk_broker_shard *shard = group->coordinator->shard;
    const uint64_t now_ms = eski_now_ms(shard);
    struct eski_dismissals *dismissals = group->dismissals;
    if (dismissals == nullptr) {
        dismissals = group->dismissals = esk_alloc_zeroed(1, sizeof(*dismissals));
    }
    if (dismissals->expired_ms <= now_ms) {
        esk_u64_map_fini(&dismissals->unaware);
        esk_u64_map_init(&dismissals->unaware);
        if (dismissals->ids.count > ESK_GROUP_MEMBERS_MAX) {
            esk_u64_map_fini(&dismissals->ids);
            esk_u64_map_init(&dismissals->ids);
        }
    }
    esk_u64_map_put(&dismissals->ids, member_id, group);
    esk_u64_map_put(&dismissals->unaware, member_id, group);
    dismissals->expired_ms = now_ms + shard->broker->options.member_timeout_ms;
}

void eski_members_dismiss(struct eski_consumer_group *group) {
    const struct esk_consumer_group_state *state = eski_consumer_group_get_state(group);
    for (uint32_t m = 0; state != nullptr && m < state->membership.member_count; m++) {
        const struct esk_group_member *member = &state->membership.members[m];
        struct eski_member_session *session = esk_u64_map_get(&group->sessions, member->id);
        if (session == nullptr || session->is_dismissed) {
            continue;
        }
        session->is_dismissed = true;
        eski_member_session_set_timeout(group, member->id, 0);
        if (esk_member_state_of(member).group_protocol == ESK_GROUP_PROTOCOL_HTTP) {
            remember(group, member->id);
        }
    }
}

bool eski_dismissal_is_pending(const struct eski_consumer_group *group) {
    size_t position = 0;
    for (void *session; esk_u64_map_next(&group->sessions, &position, nullptr, &session);) {
        if (((const struct eski_member_session *)session)->is_dismissed) {
            return true;
        }
    }
    const struct esk_classic *classic = group->classic;
    return classic != nullptr && (classic->is_dirty || classic->is_storing ||
                                  (classic->member_count == 0 && classic->is_stale));
}

void eski_dismissal_note_call(struct eski_consumer_group *group, uint64_t member_id) {
    if (group != nullptr && group->dismissals != nullptr &&
        esk_u64_map_get(&group->sessions, member_id) == nullptr) {
        esk_u64_map_remove(&group->dismissals->unaware, member_id);
    }
}

enum esk_err eski_dismissal_check_commit(const struct eski_consumer_group *group,
                                         struct esk_slice member_id, struct esk_error *error) {
    const struct eski_dismissals *dismissals = group != nullptr ? group->dismissals : nullptr;
    if (dismissals == nullptr) {
        return ESK_OK;
    }
    bool is_stale =
        member_id.size > 0
            ? esk_u64_map_get(&dismissals->ids, eski_member_id_parse(member_id)) != nullptr
            : dismissals->unaware.count > 0 &&
                  eski_now_ms(group->coordinator->shard) < dismissals->expired_ms;
    return is_stale ? esk_fail(error, ESK_ERR_NOT_HELD,
                               ESKI_DISMISSAL_REASON
                               ", which this commit could undo; join again, read from the "
                               "committed offsets, and commit with the new member_id")
                    : ESK_OK;
}
