/* SPDX-License-Identifier: Apache-2.0 */
/* Phase transitions of a classic group, which are caused by the last join, by timeouts and by
 * completed writes.
 *
 * Only one write of the metadata is in flight at a time, and changes that occur meanwhile share the
 * next write. A group is stored only when it has an assignment or is empty. A crash during a
 * rebalance therefore restores the previous generation, and the members recover as they do after
 * any rebalance that they missed. */
#include "groups/classic/classic_private.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "base/mutation.h"
#include "groups/classic/dismissal.h"

/* The delay before retrying a failed log write of an empty group's metadata. */
#define RETRY_MS 1000

static void end_phase_at(struct esk_classic *group, uint64_t time_ms) {
    group->phase_ends_ms = time_ms;
    eski_classic_wake_at(group, time_ms);
}

/* Returns the current time plus the longest rebalance timeout of any member. */
static uint64_t rebalance_deadline_ms(const struct esk_classic *group) {
    uint32_t longest_ms = 1;
    ESK_CLASSIC_EACH(member, group) {
        uint32_t timeout_ms = member->about.rebalance_timeout_ms;
        longest_ms = ESK_MAX(timeout_ms, longest_ms);
    }
    return group->now_ms + longest_ms;
}

static void release_all(struct esk_classic *group, enum esk_err err) {
    ESK_CLASSIC_EACH(member, group) {
        eski_classic_complete_call(group, member, err);
    }
}

static void release_last_leave(struct esk_classic *group, enum esk_err err) {
    struct esk_classic_call *call = group->last_leave;
    group->last_leave = nullptr;
    if (call != nullptr) {
        group->host->answer(call, err);
    }
}

void eski_classic_report(struct esk_classic *group, const struct esk_classic_member *member,
                         enum esk_rebalance_cause cause, const struct esk_classic_call *call,
                         struct esk_slice reason) {
    bool stays = cause == ESK_REBALANCE_JOINED || cause == ESK_REBALANCE_REQUESTED;
    struct esk_rebalance_event event = {
        .cause = cause,
        .generation = (uint64_t)group->generation,
        .member_id = member->about.id,
        .client_id = member->about.client_id,
        .host = member->about.host,
        .reason = reason,
        .connection = call != nullptr ? call->connection : 0,
        .timeout_ms = cause == ESK_REBALANCE_SESSION_EXPIRED ? member->about.session_timeout_ms
                                                             : member->about.rebalance_timeout_ms,
        .member_count = group->member_count - !stays,
    };
    if (group->host->on_event != nullptr && !member->is_pending) {
        group->host->on_event(group, &event);
    }
}

/* --- The JOINING phase of a rebalance --- */

void esk_classic_rebalance(struct esk_classic *group) {
    if (group->phase == ESK_GROUP_JOINING) {
        return;
    }
    ESK_CLASSIC_EACH(member, group) {
        member->has_reported =
            member->waiting != nullptr && member->waiting->action == ESK_CLASSIC_JOIN;
        if (!member->has_reported) {
            eski_classic_complete_call(group, member, ESK_ERR_REBALANCING);
        }
    }
    release_last_leave(group, ESK_OK);
    end_phase_at(group, rebalance_deadline_ms(group));
    bool is_initial_delay = group->phase == ESK_GROUP_EMPTY && group->host->initial_delay_ms > 0;
    group->initial_delay_ends_ms = is_initial_delay ? group->phase_ends_ms : 0;
    group->phase = ESK_GROUP_JOINING;
    group->is_assigned = false;
    group->is_dirty = false;
}

void eski_classic_extend_initial_delay(struct esk_classic *group) {
    uint64_t until_ms = group->now_ms + group->host->initial_delay_ms;
    if (group->initial_delay_ends_ms != 0) {
        end_phase_at(group, ESK_MIN(until_ms, group->initial_delay_ends_ms));
    }
}

void eski_classic_evict(struct esk_classic *group, struct esk_classic_member *member) {
    bool was_member = !member->is_pending;
    eski_classic_complete_call(group, member, ESK_ERR_UNKNOWN_MEMBER);
    eski_classic_remove(group, member);
    if (was_member) {
        esk_classic_rebalance(group);
    }
}

/* Removes the members that have not joined or synced in this phase, and returns their number. */
static uint32_t remove_unreported(struct esk_classic *group, bool spares_static) {
    uint32_t before = group->member_count;
    struct esk_classic_member *next = esk_classic_next(group, nullptr);
    while (next != nullptr) {
        struct esk_classic_member *member = next;
        next = esk_classic_next(group, member);
        bool is_spared = member->waiting != nullptr ||
                         (spares_static && member->about.instance_id.data != nullptr);
        if (!member->has_reported && !is_spared) {
            eski_classic_report(group, member, ESK_REBALANCE_TOO_SLOW, nullptr,
                                esk_slice(nullptr, 0));
            eski_classic_remove(group, member);
        }
    }
    return before - group->member_count;
}

static struct esk_classic_member *first_with(const struct esk_classic *group, bool has_reported) {
    ESK_CLASSIC_EACH(member, group) {
        if (member->has_reported == has_reported) {
            return member;
        }
    }
    return nullptr;
}

/* Starts the next generation. It consists of the members that rejoined, and of static members whose
 * sessions have not expired. */
static void end_joining(struct esk_classic *group) {
    group->initial_delay_ends_ms = 0;
    remove_unreported(group, true);
    end_phase_at(group, rebalance_deadline_ms(group));
    struct esk_classic_member *leader = first_with(group, true);
    if (leader == nullptr && group->member_count > 0) {
        return; /* Only absent static members remain, so no member can act as leader. */
    }
    group->generation = group->generation == INT32_MAX ? 1 : group->generation + 1;
    if (leader == nullptr) {
        group->phase = ESK_GROUP_EMPTY;
        group->phase_ends_ms = ESK_CLASSIC_NEVER;
        group->protocol.size = 0;
        group->is_dirty = group->is_stale = true;
        return;
    }
    esk_list_remove(&leader->link);
    esk_list_prepend(&group->members, &leader->link);
    eski_classic_set_text(&group->protocol, eski_classic_select_protocol(group));
    group->phase = ESK_GROUP_SYNCING;
    ESK_CLASSIC_EACH(member, group) {
        member->has_reported = false;
        eski_classic_renew_session(group, member);
    }
    release_all(group, ESK_OK);
}

void eski_classic_advance(struct esk_classic *group) {
    if (group->phase != ESK_GROUP_JOINING) {
        return;
    }
    bool expects_more = group->initial_delay_ends_ms != 0 || !esk_list_empty(&group->expected);
    if (group->member_count == 0 || (!expects_more && first_with(group, false) == nullptr)) {
        end_joining(group);
    }
}

void esk_classic_dismiss_members(struct esk_classic *group, struct esk_slice reason,
                                 uint64_t now_ms) {
    group->now_ms = now_ms;
    for (struct esk_classic_member *member; (member = esk_classic_next(group, nullptr));) {
        eski_classic_report(group, member, ESK_REBALANCE_LEFT, nullptr, reason);
        eski_classic_evict(group, member);
    }
    eski_classic_advance(group);
}

/* --- Session and rebalance timeouts --- */

static void evict_expired(struct esk_classic *group, struct esk_link *list) {
    struct esk_link *next;
    for (struct esk_link *link = list->next; link != list; link = next) {
        struct esk_classic_member *member = ESK_CONTAINER(link, struct esk_classic_member, link);
        next = link->next;
        if (member->waiting != nullptr) {
            continue;
        }
        if (member->session_expires_ms <= group->now_ms) {
            ESK_REACHED(CLASSIC_EXPIRED);
            eski_classic_report(group, member, ESK_REBALANCE_SESSION_EXPIRED, nullptr,
                                esk_slice(nullptr, 0));
            eski_classic_evict(group, member);
        } else {
            eski_classic_wake_at(group, member->session_expires_ms);
        }
    }
}

static void phase_timed_out(struct esk_classic *group) {
    group->phase_ends_ms = ESK_CLASSIC_NEVER;
    if (group->phase == ESK_GROUP_EMPTY) {
        group->is_dirty = true;
    } else if (group->phase == ESK_GROUP_JOINING) {
        end_joining(group);
    } else if (remove_unreported(group, false) > 0) {
        esk_classic_rebalance(group);
    }
}

void esk_classic_tick(struct esk_classic *group, uint64_t now_ms) {
    group->now_ms = now_ms;
    group->due_ms = ESK_CLASSIC_NEVER;
    evict_expired(group, &group->expected);
    evict_expired(group, &group->members);
    if (group->phase_ends_ms <= now_ms) {
        phase_timed_out(group);
    }
    eski_classic_advance(group);
    eski_classic_wake_at(group, group->phase_ends_ms);
}

void esk_classic_end_waits(struct esk_classic *group, const struct esk_classic_call *call,
                           uint64_t now_ms) {
    group->now_ms = now_ms;
    ESK_CLASSIC_EACH(member, group) {
        if (call == nullptr || member->waiting == call) {
            eski_classic_complete_call(group, member, ESK_ERR_UNAVAILABLE);
        }
    }
    if (call == nullptr || group->last_leave == call) {
        release_last_leave(group, ESK_ERR_UNAVAILABLE);
    }
}

/* --- Writing the classic metadata to the log --- */

void esk_classic_store_begin(struct esk_classic *group, struct esk_buffer *classic_metadata) {
    ESK_ASSERT(esk_classic_wants_store(group));
    group->is_dirty = false;
    group->is_storing = true;
    esk_classic_write_metadata(group, classic_metadata);
}

void esk_classic_write_metadata(const struct esk_classic *group,
                                struct esk_buffer *classic_metadata) {
    const struct esk_classic_metadata_head head = {esk_buffer_slice(&group->protocol_type),
                                                   esk_buffer_slice(&group->protocol),
                                                   group->member_count};
    esk_classic_metadata_write_head(classic_metadata, &head);
    ESK_CLASSIC_EACH(member, group) {
        esk_buffer_append(classic_metadata, member->bytes->data, member->bytes->size);
    }
}

void esk_classic_store_end(struct esk_classic *group, enum esk_err err, uint64_t now_ms) {
    ESK_ASSERT(group->is_storing);
    group->now_ms = now_ms;
    group->is_storing = false;
    if (group->is_dirty || (group->phase != ESK_GROUP_EMPTY && !group->is_assigned)) {
        ESK_REACHED(CLASSIC_OVERTAKEN);
    } else if (group->phase == ESK_GROUP_EMPTY) {
        group->is_stale = err != ESK_OK;
        end_phase_at(group, err == ESK_OK ? ESK_CLASSIC_NEVER : now_ms + RETRY_MS);
        release_last_leave(group, ESK_OK); /* The member has left even if the write failed. */
    } else if (err == ESK_OK) {
        group->phase = ESK_GROUP_STABLE;
        release_all(group, ESK_OK);
    } else {
        release_all(group, err);
        esk_classic_rebalance(group);
    }
}

/* --- Creating and freeing a group --- */

void esk_classic_init(struct esk_classic *group, struct esk_classic_host *host, int32_t generation,
                      struct esk_slice classic_metadata, uint64_t now_ms) {
    *group = (struct esk_classic){
        .host = host,
        .generation = generation,
        .now_ms = now_ms,
        .due_ms = ESK_CLASSIC_NEVER,
        .phase_ends_ms = ESK_CLASSIC_NEVER,
    };
    esk_list_init(&group->members);
    esk_list_init(&group->expected);
    esk_map_init(&group->by_id);
    esk_map_init(&group->by_instance);
    struct esk_reader reader = esk_reader(classic_metadata);
    struct esk_classic_metadata_head head = esk_classic_metadata_read_head(&reader);
    eski_classic_set_text(&group->protocol_type, head.protocol_type);
    eski_classic_set_text(&group->protocol, head.protocol);
    for (uint32_t i = 0; i < head.member_count; i++) {
        struct esk_classic_member_metadata about;
        esk_classic_metadata_read_member(&reader, &about);
        struct esk_classic_member *member =
            eski_classic_put(group, nullptr, eski_classic_pack(&about));
        eski_classic_add_member(group, member);
        eski_classic_renew_session(group, member);
        member->is_inherited = true;
        group->phase = ESK_GROUP_STABLE;
        group->is_assigned = true;
    }
}

static void remove_all(struct esk_classic *group, struct esk_link *list) {
    while (!esk_list_empty(list)) {
        eski_classic_remove(group, ESK_CONTAINER(list->next, struct esk_classic_member, link));
    }
}

void esk_classic_fini(struct esk_classic *group) {
    ESK_ASSERT(group->last_leave == nullptr);
    remove_all(group, &group->members);
    remove_all(group, &group->expected);
    esk_map_fini(&group->by_id);
    esk_map_fini(&group->by_instance);
    esk_buffer_fini(&group->protocol_type);
    esk_buffer_fini(&group->protocol);
}
