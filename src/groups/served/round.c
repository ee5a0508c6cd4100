/* SPDX-License-Identifier: Apache-2.0 */
/* Runs the stages of a round and writes its entry. Whether the group would become too large shows
 * only at the end; then the round is made again without what makes it grow, so that leaves and
 * time-outs always go through. */
#include "groups/served/round_private.h"

#include "base/assert.h"
#include "groups/offsets.h"

static void draft_members(struct eski_work *work) {
    const struct esk_round *round = work->round;
    const struct esk_membership *old = round->old;
    struct esk_reader roster = esk_reader(round->roster);
    size_t most = old->member_count + esk_roster_read_head(&roster).member_count +
                  round->edit_count + round->call_count;
    work->drafts = esk_arena_alloc_array(&work->arena, most, sizeof(*work->drafts));
    work->edits =
        esk_arena_alloc_array(&work->arena, round->edit_count + most, sizeof(*work->edits));
    work->charter = esk_charter_of(old);
    for (uint32_t m = 0; m < old->member_count; m++) {
        struct eski_draft *draft = eski_draft_add(work, old->members[m].id);
        draft->stored = old->members[m].seat;
        if (draft->stored != NULL) {
            draft->seat = esk_seat_of(&old->members[m]);
        } else {
            draft->seat.epoch = esk_epoch_of(round->generation);
            draft->seat.assigned = esk_membership_share(old, m, &work->arena);
        }
        draft->assigned_before = draft->seat.assigned;
    }
    if (!work->is_frugal) {
        eski_adopt_roster(work);
    }
}

/* --- calls and edits --- */

/* By asking for its assignment a member over HTTP lets go of all else. */
static enum esk_err admit_http(struct eski_work *work, uint64_t member_id, bool fetches,
                               struct eski_draft **draft) {
    *draft = eski_draft_with_id(work, member_id);
    if (*draft == NULL || (*draft)->seat.dialect != ESK_DIALECT_HTTP) {
        return ESK_ERR_UNKNOWN_MEMBER;
    }
    (*draft)->looks = true;
    (*draft)->moves |= fetches;
    (*draft)->owned = ESK_NO_PLACES;
    return ESK_OK;
}

static void admit_call(struct eski_work *work, struct esk_served_call *call) {
    struct eski_draft *draft = NULL;
    call->reason = NULL;
    if (call->dialect == ESK_DIALECT_HTTP) {
        call->err = admit_http(work, call->member_id, call->fetches, &draft);
        return;
    }
    call->err = call->dialect == ESK_DIALECT_CLASSIC ? eski_admit_classic(work, call, &draft)
                                                     : eski_admit_heartbeat(work, call, &draft);
    call->member_id = call->err == ESK_OK && draft != NULL ? draft->id : 0;
}

/* Time-outs come before the calls, so that a successor does not take a seat that is going. */
static void admit_time_outs(struct eski_work *work) {
    for (size_t i = 0; i < work->round->edit_count; i++) {
        const struct esk_group_edit *edit = &work->round->edits[i];
        struct eski_draft *draft = eski_draft_with_id(work, edit->member_id);
        if (edit->forced && edit->err == ESK_OK && draft != NULL) {
            eski_draft_remove(work, draft);
        }
    }
}

static struct esk_group_edit admit_edit(struct eski_work *work, struct esk_group_edit edit) {
    const struct eski_draft *draft = eski_draft_with_id(work, edit.member_id);
    if (!edit.forced && (draft == NULL || draft->seat.dialect != ESK_DIALECT_HTTP)) {
        edit.member_id = 0; /* HTTP does not speak for Kafka's members */
    }
    if (edit.join && work->is_frugal) {
        edit.err = ESK_ERR_GROUP_FULL;
    } else if (edit.join && work->member_count == 0) {
        work->charter = (struct esk_charter){0};
    } else if (edit.join && work->charter.is_streams) {
        edit.err = ESK_ERR_GROUP_PROTOCOL;
    }
    return edit;
}

static void answer_call(struct eski_work *work, struct esk_served_call *call) {
    if (call->err != ESK_OK || call->member_id == 0) {
        return;
    }
    const struct eski_draft *draft = eski_draft_with_id(work, call->member_id);
    if (draft == NULL) {
        call->err = ESK_ERR_UNKNOWN_MEMBER;
    } else if (call->dialect == ESK_DIALECT_CLASSIC) {
        call->err = eski_answer_classic(work, call->classic, draft);
    } else if (!esk_slice_equal(call->name, draft->seat.name)) {
        call->err = ESK_ERR_FENCED_MEMBER;
    } else {
        call->has_news = !esk_slice_equal(draft->seat.assigned, draft->assigned_before);
    }
}

/* --- the entry --- */

static bool needs_seats(const struct eski_work *work) {
    for (uint32_t m = 0; m < work->target.member_count; m++) {
        if (work->by_position[m]->seat.dialect != ESK_DIALECT_HTTP) {
            return true;
        }
    }
    return work->target.member_count == 0 && work->round->old->charter != NULL;
}

/* Puts seats and charter into the target; whether any is new. */
static bool pack_seats(struct eski_work *work) {
    struct esk_membership *target = &work->target;
    struct esk_charter *charter = &work->charter;
    bool has_changed = false;
    bool moves_endpoints = false;
    ESKI_DRAFTS_EACH(draft, work) {
        bool is_new = draft->is_gone;
        if (!draft->is_gone) {
            struct esk_group_member *member =
                &target->members[esk_membership_find(target, draft->id)];
            esk_block_release(member->seat);
            member->seat = esk_seat_pack(&draft->seat, draft->stored);
            is_new = member->seat != draft->stored;
        }
        has_changed |= is_new;
        moves_endpoints |= is_new && draft->seat.traits[ESK_TRAIT_ENDPOINT].size > 0;
    }
    charter->endpoints_epoch = esk_epoch_of((uint64_t)charter->endpoints_epoch + moves_endpoints);
    esk_block_release(target->charter);
    target->charter = esk_charter_pack(charter, work->round->old->charter);
    return has_changed || target->charter != work->round->old->charter;
}

/* false: the seats would be too large. */
static bool write_entry(struct eski_work *work) {
    struct esk_round *round = work->round;
    uint64_t generation = round->generation + work->is_new_generation;
    struct esk_slice roster = eski_roster_of_drafts(work);
    if (work->target.member_count == 0 && round->old->member_count == 0) {
        return true; /* classic members may be gathering in it */
    }
    if (!needs_seats(work)) {
        round->payload = work->is_new_generation
                             ? esk_offsets_assign_payload(round->group, generation, &work->target)
                             : NULL;
        return true;
    }
    bool has_changed = pack_seats(work);
    size_t bytes = esk_seats_bytes(&work->target);
    if (!work->is_frugal && bytes > round->bytes_max && bytes > esk_seats_bytes(round->old)) {
        return false;
    }
    if (roster.size > 0) {
        round->payload = esk_offsets_roster_payload(round->group, (uint32_t)eski_work_epoch(work),
                                                    round->now_ms, roster);
    } else if (has_changed || work->is_new_generation) {
        round->payload =
            esk_offsets_served_payload(round->group, generation, round->now_ms, &work->target,
                                       round->old, work->is_new_generation);
    }
    return true;
}

static bool run_stages(struct eski_work *work) {
    struct esk_round *round = work->round;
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
        struct eski_draft *draft;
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

static bool try_round(struct esk_round *round, bool is_frugal) {
    struct eski_work work = {.round = round, .is_frugal = is_frugal};
    bool fits = run_stages(&work);
    if (round->payload != NULL) {
        round->made = work.target;
    } else {
        esk_membership_fini(&work.target);
    }
    esk_arena_fini(&work.arena);
    return fits;
}

void esk_round_run(struct esk_round *round) {
    round->payload = NULL;
    round->made = (struct esk_membership){0};
    round->was_frugal = false;
    if (round->old->charter == NULL && round->call_count == 0 && round->roster.size == 0) {
        if (esk_membership_edit(round->old, round->edits, round->edit_count, &round->made)) {
            round->payload =
                esk_offsets_assign_payload(round->group, round->generation + 1, &round->made);
        }
    } else if (!try_round(round, false)) {
        round->was_frugal = try_round(round, true);
        ESK_ASSERT(round->was_frugal);
    }
}
