/* SPDX-License-Identifier: Apache-2.0 */
/* Admits heartbeats to a round: identifies the member, validates the call and updates the member's
 * draft. Each call is fully validated before anything changes. */
#include "groups/server_assigned/rebalance_round_private.h"

#include "model/limits.h"
#include "observe/limits.h"

/* Kafka's default for the time in which a member must revoke partitions. It applies to HTTP
 * members, which cannot set a rebalance timeout. */
#define REBALANCE_TIMEOUT_MS 300000

/* --- Finding, adding and removing member drafts --- */

struct eski_member_draft *eski_draft_with_id(const struct eski_round_context *work, uint64_t id) {
    /* The first drafts have the same order as the old membership. */
    uint32_t at = esk_membership_find(work->round->old, id);
    while (at < work->draft_count && work->drafts[at].id != id) {
        at++;
    }
    return at < work->draft_count && !work->drafts[at].is_gone ? &work->drafts[at] : nullptr;
}

struct eski_member_draft *eski_draft_add(struct eski_round_context *work, uint64_t id) {
    struct eski_member_draft *draft = &work->drafts[work->draft_count++];
    *draft = (struct eski_member_draft){.id = id,
                                        .member_state.rebalance_timeout_ms = REBALANCE_TIMEOUT_MS};
    work->member_count++;
    return draft;
}

struct eski_member_draft *eski_draft_add_stored(struct eski_round_context *work,
                                                uint32_t position) {
    const struct esk_rebalance_round *round = work->round;
    const struct esk_group_member *member = &round->old->members[position];
    struct eski_member_draft *draft = eski_draft_add(work, member->id);
    draft->stored = member->member_state;
    if (draft->stored != nullptr) {
        draft->member_state = esk_member_state_of(member);
    } else {
        draft->member_state.epoch = esk_epoch_of(round->generation);
        draft->member_state.assigned = esk_membership_target_of(round->old, position, &work->arena);
    }
    draft->assigned_before = draft->member_state.assigned;
    const struct esk_block *report =
        round->task_offsets != nullptr ? round->task_offsets[position] : nullptr;
    if (report != nullptr) {
        draft->task_offsets = esk_slice(report->data, report->size);
    }
    return draft;
}

static bool is_id_taken(const struct eski_round_context *work, uint64_t id) {
    ESKI_DRAFTS_EACH(draft, work) {
        if (draft->id == id) {
            return true;
        }
    }
    return false;
}

struct eski_member_draft *eski_draft_add_named(struct eski_round_context *work,
                                               struct esk_slice name) {
    uint64_t id = esk_member_state_preferred_id(name);
    while (is_id_taken(work, id)) {
        id += 2; /* The id stays odd, so it is never 0. */
    }
    struct eski_member_draft *draft = eski_draft_add(work, id);
    draft->member_state.name = name;
    draft->subscribes = true;
    return draft;
}

void eski_draft_remove(struct eski_round_context *work, struct eski_member_draft *draft) {
    draft->is_gone = true;
    work->member_count--;
}

enum esk_err eski_draft_identify(const struct eski_round_context *work, struct esk_slice name,
                                 struct esk_slice instance, struct eski_member_draft **draft) {
    ESKI_DRAFTS_EACH(other, work) {
        struct esk_slice own = instance.data != nullptr
                                   ? other->member_state.attributes[ESK_ATTRIBUTE_INSTANCE]
                                   : other->member_state.name;
        if (!other->is_gone && own.data != nullptr &&
            esk_slice_equal(own, instance.data != nullptr ? instance : name)) {
            *draft = other;
            other->has_called = true;
            return esk_slice_equal(other->member_state.name, name) ? ESK_OK : ESK_ERR_FENCED_MEMBER;
        }
    }
    *draft = nullptr;
    return ESK_ERR_UNKNOWN_MEMBER;
}

/* --- Changes to a member's attributes --- */

static bool changes_attribute(const struct esk_member_state *member_state,
                              const struct esk_server_assigned_call *call, size_t attribute) {
    return call->attributes[attribute].data != nullptr &&
           (member_state->attributes[attribute].data == nullptr ||
            !esk_slice_equal(call->attributes[attribute], member_state->attributes[attribute]));
}

bool eski_call_changes_attributes(const struct esk_member_state *member_state,
                                  const struct esk_server_assigned_call *call) {
    for (size_t attribute = 0; attribute < ESK_ATTRIBUTE_COUNT; attribute++) {
        if (changes_attribute(member_state, call, attribute)) {
            return true;
        }
    }
    return false;
}

static void take_attributes(struct eski_round_context *work, struct eski_member_draft *draft,
                            const struct esk_server_assigned_call *call) {
    struct esk_member_state *member_state = &draft->member_state;
    draft->subscribes |= changes_attribute(member_state, call, ESK_ATTRIBUTE_TOPICS) ||
                         changes_attribute(member_state, call, ESK_ATTRIBUTE_PATTERN) ||
                         changes_attribute(member_state, call, ESK_ATTRIBUTE_READABLE);
    if (changes_attribute(member_state, call, ESK_ATTRIBUTE_PROCESS)) {
        work->is_new_generation = true;
        /* Other members of the new process may already have this member's tasks. */
        if (call->epoch == ESK_EPOCH_JOIN) {
            member_state->assigned = ESK_PARTITION_SET_EMPTY;
        }
    }
    for (size_t attribute = 0; attribute < ESK_ATTRIBUTE_COUNT; attribute++) {
        if (call->attributes[attribute].data != nullptr || call->epoch == ESK_EPOCH_JOIN) {
            member_state->attributes[attribute] = call->attributes[attribute];
        }
    }
    if (call->rebalance_timeout_ms >= 0) {
        member_state->rebalance_timeout_ms = (uint32_t)call->rebalance_timeout_ms;
    }
}

bool esk_server_assigned_is_routine(const struct esk_member_state *member_state,
                                    const struct esk_server_assigned_call *call) {
    if (call->group_protocol != member_state->group_protocol ||
        member_state->has_left_temporarily || eski_call_changes_attributes(member_state, call)) {
        return false;
    }
    if (call->group_protocol == ESK_GROUP_PROTOCOL_CLASSIC) {
        const struct esk_member_identity *identity = &call->classic->member;
        return call->classic->action == ESK_CLASSIC_HEARTBEAT &&
               identity->generation == member_state->epoch &&
               esk_slice_equal(identity->instance_id,
                               member_state->attributes[ESK_ATTRIBUTE_INSTANCE]);
    }
    bool lets_go = member_state->revoking.size > 0 && call->owned.data != nullptr &&
                   !esk_partition_set_overlap(member_state->revoking, call->owned);
    return call->epoch == member_state->epoch && !lets_go && !call->shuts_down &&
           (call->rebalance_timeout_ms < 0 ||
            (uint32_t)call->rebalance_timeout_ms == member_state->rebalance_timeout_ms);
}

/* --- Admitting joins --- */

static enum esk_err refuse_call(struct esk_server_assigned_call *call, enum esk_err err,
                                const char *reason) {
    call->reason = reason;
    return err;
}

static enum esk_err check_group_metadata(const struct eski_round_context *work,
                                         struct esk_server_assigned_call *call) {
    const struct esk_group_metadata *group_metadata = &work->group_metadata;
    if (work->member_count == 0) {
        return ESK_OK;
    }
    if (group_metadata->is_streams != (call->group_protocol == ESK_GROUP_PROTOCOL_STREAMS)) {
        return refuse_call(
            call, ESK_ERR_GROUP_PROTOCOL,
            group_metadata->is_streams
                ? "the group is a streams group, and has members; use another group name"
                : "the group has members, and is not a streams group; use another application.id");
    }
    if (call->topology.data != nullptr &&
        (call->topology_epoch != group_metadata->topology_epoch ||
         !esk_slice_equal(call->topology, group_metadata->topology))) {
        return refuse_call(
            call, ESK_ERR_INVALID,
            "the group's members have another topology: stop them all before it is changed");
    }
    return ESK_OK;
}

/* Resets the group metadata. The first member determines the group's type and topology. */
static void init_group(struct eski_round_context *work,
                       const struct esk_server_assigned_call *call) {
    work->group_metadata = (struct esk_group_metadata){
        .is_streams = call->group_protocol == ESK_GROUP_PROTOCOL_STREAMS,
        .topology_epoch = call->topology_epoch,
        .topology = call->topology,
        .first_join_ms = work->round->now_ms,
        .endpoints_epoch = work->group_metadata.endpoints_epoch,
    };
}

/* Admits a join. A known member rejoins when it has lost its state or a response, and keeps its
 * target assignment. */
static enum esk_err add_joining_member(struct eski_round_context *work,
                                       struct esk_server_assigned_call *call,
                                       struct eski_member_draft **draft) {
    struct eski_member_draft *namesake;
    enum esk_err err =
        eski_draft_identify(work, call->name, call->attributes[ESK_ATTRIBUTE_INSTANCE], draft);
    if (eski_draft_identify(work, call->name, esk_slice(nullptr, 0), &namesake) == ESK_OK &&
        namesake != *draft) {
        return refuse_call(call, ESK_ERR_INVALID,
                           "the member has another instance id than the one that it joined with; "
                           "join with a new member id");
    }
    /* Classic static members never announce that they leave, so they can always be replaced. */
    if (err == ESK_ERR_FENCED_MEMBER && !(*draft)->member_state.has_left_temporarily &&
        (*draft)->member_state.group_protocol != ESK_GROUP_PROTOCOL_CLASSIC &&
        call->group_protocol != ESK_GROUP_PROTOCOL_CLASSIC) {
        return ESK_ERR_INSTANCE_IN_USE;
    }
    if (work->must_not_grow || (*draft == nullptr && work->refuses_new_members)) {
        work->has_refused = true;
        return ESK_ERR_GROUP_FULL;
    }
    if (*draft == nullptr && work->member_count >= ESK_GROUP_MEMBERS_MAX) {
        esk_limit_refuse(ESK_LIMIT_GROUP_MEMBERS);
        return ESK_ERR_GROUP_FULL;
    }
    if (work->member_count == 0) {
        init_group(work, call);
    }
    if (*draft == nullptr) {
        *draft = eski_draft_add_named(work, call->name);
    }
    (*draft)->member_state.name = call->name;
    (*draft)->member_state.group_protocol = call->group_protocol;
    (*draft)->member_state.has_left_temporarily = false;
    (*draft)->subscribes = true;
    (*draft)->task_offsets = call->task_offsets;
    return ESK_OK;
}

/* --- Admitting the heartbeats of existing members --- */

/* Returns `owned` with each task in the role that the member state gives it. A member that missed
 * the promotion of a standby task still reports the task as a standby. */
static struct esk_slice owned_in_member_state(struct eski_round_context *work,
                                              const struct esk_member_state *member_state,
                                              struct esk_slice owned) {
    struct esk_arena *arena = &work->arena;
    if (!work->group_metadata.is_streams || owned.size == 0) {
        return owned;
    }
    struct esk_slice own =
        esk_partition_set_union(member_state->assigned, member_state->revoking, arena);
    struct esk_slice promoted =
        esk_partition_set_intersection(owned, esk_partition_set_other_role(own, arena), arena);
    return esk_partition_set_union(esk_partition_set_difference(owned, promoted, arena),
                                   esk_partition_set_other_role(promoted, arena), arena);
}

/* Returns whether the call's epoch is acceptable. An earlier epoch is accepted if responses may
 * have been lost and the member owns only partitions that its state lists. */
static bool fits_epoch(struct eski_round_context *work, const struct esk_member_state *member_state,
                       const struct esk_server_assigned_call *call) {
    if (member_state->has_left_temporarily || call->epoch > member_state->epoch ||
        call->epoch < member_state->known_epoch) {
        return false;
    }
    if (call->epoch == member_state->epoch) {
        return true;
    }
    struct esk_slice own =
        esk_partition_set_union(member_state->assigned, member_state->revoking, &work->arena);
    return call->owned.data != nullptr && member_state->known_epoch != ESK_EPOCH_JOIN &&
           esk_partition_set_difference(owned_in_member_state(work, member_state, call->owned), own,
                                        &work->arena)
                   .size == 0;
}

static enum esk_err find_member(struct eski_round_context *work,
                                struct esk_server_assigned_call *call,
                                struct eski_member_draft **draft) {
    enum esk_err err =
        eski_draft_identify(work, call->name, call->attributes[ESK_ATTRIBUTE_INSTANCE], draft);
    if (err != ESK_OK || (*draft)->member_state.group_protocol != call->group_protocol) {
        return err != ESK_OK ? err : ESK_ERR_UNKNOWN_MEMBER;
    }
    if (call->epoch < 0) {
        return ESK_OK;
    }
    if (!fits_epoch(work, &(*draft)->member_state, call)) {
        return ESK_ERR_MEMBER_EPOCH;
    }
    return work->must_not_grow && eski_call_changes_attributes(&(*draft)->member_state, call)
               ? ESK_ERR_GROUP_FULL
               : ESK_OK;
}

enum esk_err eski_admit_heartbeat(struct eski_round_context *work,
                                  struct esk_server_assigned_call *call,
                                  struct eski_member_draft **draft) {
    struct eski_member_draft *own = nullptr;
    enum esk_err err = check_group_metadata(work, call);
    if (err == ESK_OK) {
        err = call->epoch == ESK_EPOCH_JOIN ? add_joining_member(work, call, &own)
                                            : find_member(work, call, &own);
    }
    if (err != ESK_OK) {
        return err;
    }
    work->group_metadata.is_shutting_down |= call->shuts_down;
    own->moves = call->epoch >= 0;
    if (call->epoch == ESK_EPOCH_LEAVE) {
        eski_draft_remove(work, own);
    } else if (call->epoch == ESK_EPOCH_STATIC_LEAVE) {
        own->member_state.has_left_temporarily = true;
        own->member_state.revoking = ESK_PARTITION_SET_EMPTY;
    } else {
        take_attributes(work, own, call);
        own->named_epoch = call->epoch;
        own->owned = call->owned.data != nullptr
                         ? owned_in_member_state(work, &own->member_state, call->owned)
                         : own->owned;
        *draft = own;
    }
    return ESK_OK;
}
