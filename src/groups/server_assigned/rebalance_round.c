/* SPDX-License-Identifier: Apache-2.0 */
/* Runs the stages of a rebalance round and encodes its entry. Whether the group would become too
 * large is known only at the end. In that case the round is repeated without new members, under the
 * higher limit for existing ones. If that fails too, it is repeated with all growth rejected, so
 * that leaves and session expirations always succeed. */
#include "groups/server_assigned/rebalance_round_private.h"

#include "base/assert.h"
#include "groups/offsets/offsets.h"
#include "observe/limits.h"

static void draft_members(struct eski_round_context *work) {
    const struct esk_rebalance_round *round = work->round;
    const struct esk_membership *old = round->old;
    struct esk_reader classic_metadata = esk_reader(round->classic_metadata);
    size_t most = old->member_count +
                  esk_classic_metadata_read_head(&classic_metadata).member_count +
                  round->edit_count + round->call_count;
    work->drafts = esk_arena_alloc_uninitialized(&work->arena, most * sizeof(*work->drafts));
    work->edits = esk_arena_alloc_uninitialized(&work->arena,
                                                (round->edit_count + most) * sizeof(*work->edits));
    work->group_metadata = esk_group_metadata_of(old);
    for (uint32_t m = 0; m < old->member_count; m++) {
        eski_draft_add_stored(work, m);
    }
    if (!work->refuses_new_members) {
        eski_convert_classic_members(work);
    }
}

/* --- Admitting the round's calls and edits --- */

/* Admits the call of an HTTP member. By fetching its assignment, the member implicitly releases all
 * partitions that are not in that assignment. */
static enum esk_err admit_http(struct eski_round_context *work, uint64_t member_id, bool fetches,
                               struct eski_member_draft **draft) {
    *draft = eski_draft_with_id(work, member_id);
    if (*draft == nullptr || (*draft)->member_state.group_protocol != ESK_GROUP_PROTOCOL_HTTP) {
        return ESK_ERR_UNKNOWN_MEMBER;
    }
    (*draft)->has_called = (*draft)->only_polls = true;
    (*draft)->moves |= fetches;
    (*draft)->owned = ESK_PARTITION_SET_EMPTY;
    return ESK_OK;
}

static void admit_call(struct eski_round_context *work, struct esk_server_assigned_call *call) {
    struct eski_member_draft *draft = nullptr;
    call->reason = nullptr;
    if (call->group_protocol == ESK_GROUP_PROTOCOL_HTTP) {
        call->err = admit_http(work, call->member_id, call->fetches, &draft);
        return;
    }
    call->err = call->group_protocol == ESK_GROUP_PROTOCOL_CLASSIC
                    ? eski_admit_classic(work, call, &draft)
                    : eski_admit_heartbeat(work, call, &draft);
    call->member_id = call->err == ESK_OK && draft != nullptr ? draft->id : 0;
}

/* Removes expired members. This precedes the calls, so that a restarted static member does not take
 * over a member state that is about to be removed. */
static void admit_time_outs(struct eski_round_context *work) {
    for (size_t i = 0; i < work->round->edit_count; i++) {
        const struct esk_group_edit *edit = &work->round->edits[i];
        struct eski_member_draft *draft = eski_draft_with_id(work, edit->member_id);
        if (edit->forced && edit->err == ESK_OK && draft != nullptr) {
            eski_draft_remove(work, draft);
        }
    }
}

static struct esk_group_edit admit_edit(struct eski_round_context *work,
                                        struct esk_group_edit edit) {
    const struct eski_member_draft *draft = eski_draft_with_id(work, edit.member_id);
    if (!edit.forced &&
        (draft == nullptr || draft->member_state.group_protocol != ESK_GROUP_PROTOCOL_HTTP)) {
        edit.member_id = 0; /* An HTTP request cannot act for a Kafka member. */
    }
    if (edit.join && (work->must_not_grow || (work->refuses_new_members && edit.member_id == 0))) {
        work->has_refused = true;
        edit.err = ESK_ERR_GROUP_FULL;
    } else if (edit.join && work->member_count == 0) {
        work->group_metadata = (struct esk_group_metadata){0};
    } else if (edit.join && work->group_metadata.is_streams) {
        edit.err = ESK_ERR_GROUP_PROTOCOL;
    }
    return edit;
}

static void answer_call(struct eski_round_context *work, struct esk_server_assigned_call *call) {
    if (call->err != ESK_OK || call->member_id == 0) {
        return;
    }
    const struct eski_member_draft *draft = eski_draft_with_id(work, call->member_id);
    if (draft == nullptr) {
        call->err = ESK_ERR_UNKNOWN_MEMBER;
    } else if (call->group_protocol == ESK_GROUP_PROTOCOL_CLASSIC) {
        call->err = eski_answer_classic(work, call->classic, draft);
    } else if (!esk_slice_equal(call->name, draft->member_state.name)) {
        call->err = ESK_ERR_FENCED_MEMBER;
    } else {
        call->assignment_changed =
            !esk_slice_equal(draft->member_state.assigned, draft->assigned_before);
    }
}

/* --- Building the round's log entry --- */

static bool needs_member_states(const struct eski_round_context *work) {
    for (uint32_t m = 0; m < work->target.member_count; m++) {
        if (work->by_position[m]->member_state.group_protocol != ESK_GROUP_PROTOCOL_HTTP) {
            return true;
        }
    }
    return work->target.member_count == 0 && work->round->old->group_metadata != nullptr;
}

static bool has_endpoint(const struct eski_member_draft *draft) {
    return draft->member_state.attributes[ESK_ATTRIBUTE_ENDPOINT].size > 0;
}

/* Encodes the member states and the group metadata into the target. Returns whether any changed. */
static bool pack_member_states(struct eski_round_context *work) {
    struct esk_membership *target = &work->target;
    struct esk_group_metadata *group_metadata = &work->group_metadata;
    bool has_changed = false;
    bool moves_endpoints = false;
    ESKI_DRAFTS_EACH(draft, work) {
        has_changed |= draft->is_gone;
        moves_endpoints |= draft->is_gone && has_endpoint(draft);
    }
    for (uint32_t m = 0; m < target->member_count; m++) {
        const struct eski_member_draft *draft = work->by_position[m];
        struct esk_block **packed = &target->members[m].member_state;
        /* The standby tasks of a streams member also change without its call. */
        bool is_same =
            draft->stored != nullptr && !draft->has_called && !group_metadata->is_streams;
        esk_block_release(*packed);
        *packed = is_same ? esk_block_retain(draft->stored)
                          : esk_member_state_pack(&draft->member_state, draft->stored);
        has_changed |= *packed != draft->stored;
        moves_endpoints |= *packed != draft->stored && has_endpoint(draft);
    }
    group_metadata->endpoints_epoch =
        esk_epoch_of((uint64_t)group_metadata->endpoints_epoch + moves_endpoints);
    esk_block_release(target->group_metadata);
    target->group_metadata =
        esk_group_metadata_pack(group_metadata, work->round->old->group_metadata);
    return has_changed || target->group_metadata != work->round->old->group_metadata;
}

/* Builds the round's payload, if anything changed. Returns false if the member states would be too
 * large. */
static bool write_entry(struct eski_round_context *work) {
    struct esk_rebalance_round *round = work->round;
    uint64_t generation = round->generation + work->is_new_generation;
    struct esk_slice classic_metadata = eski_classic_metadata_of_drafts(work);
    if (work->target.member_count == 0 && round->old->member_count == 0) {
        return true; /* Write nothing: classic members may be joining this empty group. */
    }
    if (!needs_member_states(work)) {
        round->payload = work->is_new_generation
                             ? esk_offsets_assign_payload(round->group, generation, &work->target)
                             : nullptr;
        return true;
    }
    bool has_changed = pack_member_states(work);
    size_t bytes = esk_member_states_bytes(&work->target);
    size_t bytes_max = work->refuses_new_members ? round->grown_bytes_max : round->bytes_max;
    if (!work->must_not_grow && bytes > bytes_max && bytes > esk_member_states_bytes(round->old)) {
        return false;
    }
    if (classic_metadata.size > 0) {
        round->payload = esk_offsets_classic_metadata_payload(
            round->group, (uint32_t)eski_round_epoch(work), round->now_ms, classic_metadata);
    } else if (has_changed || work->is_new_generation) {
        round->payload =
            esk_offsets_server_assigned_payload(round->group, generation, round->now_ms,
                                                &work->target, round->old, work->is_new_generation);
    }
    return true;
}

static bool run_stages(struct eski_round_context *work) {
    struct esk_rebalance_round *round = work->round;
    draft_members(work);
    admit_time_outs(work);
    for (size_t i = 0; i < round->call_count; i++) {
        admit_call(work, round->calls[i]);
    }
    for (size_t i = 0; i < round->edit_count; i++) {
        work->edits[i] = admit_edit(work, round->edits[i]);
    }
    if (!eski_make_target(work)) {
        return false;
    }
    for (size_t i = 0; i < round->edit_count; i++) {
        struct esk_group_edit *edit = &work->edits[i];
        struct eski_member_draft *draft;
        if (edit->join && edit->err == ESK_OK) {
            edit->err = admit_http(work, edit->member_id, true, &draft);
        }
    }
    eski_reconcile(work);
    if (!write_entry(work)) {
        return false;
    }
    for (size_t i = 0; i < round->call_count; i++) {
        answer_call(work, round->calls[i]);
    }
    for (size_t i = 0; i < round->edit_count; i++) {
        round->edits[i] = work->edits[i];
    }
    return true;
}

enum growth { ANY_GROWTH, EXISTING_MEMBERS_GROW, NO_GROWTH };

static bool try_round(struct esk_rebalance_round *round, enum growth growth) {
    struct eski_round_context work = {.round = round,
                                      .refuses_new_members = growth != ANY_GROWTH,
                                      .must_not_grow = growth == NO_GROWTH};
    bool fits = run_stages(&work);
    if (fits && (work.has_refused || work.must_not_grow)) {
        size_t bytes_max = work.must_not_grow ? round->grown_bytes_max : round->bytes_max;
        esk_limit_refuse(bytes_max < ESK_MEMBER_STATES_BYTES_MAX ? ESK_LIMIT_ASSIGNMENT_MEMORY
                                                                 : ESK_LIMIT_GROUP_MEMBERS);
    }
    if (round->payload != nullptr) {
        round->made = work.target;
    } else {
        esk_membership_fini(&work.target);
    }
    esk_arena_fini(&work.arena);
    return fits;
}

void esk_rebalance_round_run(struct esk_rebalance_round *round) {
    round->payload = nullptr;
    round->made = (struct esk_membership){0};
    round->hit_size_limit = false;
    if (round->old->group_metadata == nullptr && round->call_count == 0 &&
        round->classic_metadata.size == 0) {
        if (esk_membership_edit(round->old, round->edits, round->edit_count, &round->made)) {
            round->payload =
                esk_offsets_assign_payload(round->group, round->generation + 1, &round->made);
        }
    } else if (!try_round(round, ANY_GROWTH) && !try_round(round, EXISTING_MEMBERS_GROW)) {
        round->hit_size_limit = try_round(round, NO_GROWTH);
        ESK_ASSERT(round->hit_size_limit);
    }
}
