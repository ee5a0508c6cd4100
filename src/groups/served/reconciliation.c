/* SPDX-License-Identifier: Apache-2.0 */
/* The members that called move towards the target. First all of them give up, then all take, so
 * that what one lets go of in a round another gets in the same. */
#include "groups/served/round_private.h"

static bool may_hold(const struct eski_draft *draft, struct esk_slice places) {
    return places.size > 0 &&
           (draft->owned.data == NULL || esk_places_overlap(draft->owned, places));
}

static void give_up(struct eski_work *work, struct eski_draft *draft, uint32_t position) {
    struct esk_seat *seat = &draft->seat;
    struct esk_arena *arena = &work->arena;
    if (may_hold(draft, seat->revoking)) {
        return;
    }
    struct esk_slice lost = esk_places_without(seat->assigned, draft->target, arena);
    if (work->charter
            .is_streams) { /* a standby task stays warm until it can become the active one */
        struct esk_slice active = esk_membership_share(&work->target, position, arena);
        lost = esk_places_without(lost, esk_places_other_role(active, arena), arena);
    }
    seat->revoking = may_hold(draft, lost) ? lost : ESK_NO_PLACES;
    if (lost.size > 0) {
        seat->assigned = esk_places_without(seat->assigned, lost, arena);
        seat->loss_epoch = esk_epoch_of((uint64_t)seat->epoch + 1);
        seat->is_settled = false;
    }
}

/* Those that somebody holds whom the target does not give them to: few, or none. */
static struct esk_slice withheld_places(struct eski_work *work) {
    struct esk_buffer heap = {0};
    for (uint32_t m = 0; m < work->target.member_count; m++) {
        const struct esk_seat *seat = &work->by_position[m]->seat;
        ESK_PLACES_EACH(at, esk_places_union(seat->assigned, seat->revoking, &work->arena)) {
            const uint16_t *owner = esk_membership_owner(&work->target, at.place);
            if (owner != NULL && *owner != m) {
                esk_places_add(&heap, esk_place_topic(at.place), esk_place_partition(at.place));
            }
        }
    }
    return esk_places_seal(&heap, &work->arena);
}

/* The threads of a process share one folder for a task, whatever its role. */
static struct esk_slice tasks_of_siblings(struct eski_work *work, const struct eski_draft *draft,
                                          struct esk_arena *scratch) {
    struct esk_buffer heap = {0};
    ESKI_DRAFTS_EACH(other, work) {
        const struct esk_seat *seat = &other->seat;
        if (other == draft || other->is_gone ||
            !esk_slice_equal(seat->traits[ESK_TRAIT_PROCESS],
                             draft->seat.traits[ESK_TRAIT_PROCESS])) {
            continue;
        }
        ESK_PLACES_EACH(at, esk_places_union(seat->assigned, seat->revoking, scratch)) {
            esk_places_add(&heap, esk_place_topic(at.place), esk_place_partition(at.place));
            esk_places_add(&heap, esk_place_topic(at.place) ^ ESK_TOPIC_STANDBY,
                           esk_place_partition(at.place));
        }
    }
    return esk_places_seal(&heap, scratch);
}

static struct esk_slice free_places(struct eski_work *work, const struct eski_draft *draft,
                                    struct esk_slice withheld) {
    struct esk_arena *arena = &work->arena;
    struct esk_slice places = esk_places_without(
        esk_places_without(draft->target, draft->seat.assigned, arena), withheld, arena);
    if (work->charter.is_streams && places.size > 0) {
        struct esk_arena scratch = {0};
        places = esk_places_without(places, tasks_of_siblings(work, draft, &scratch), arena);
        esk_arena_fini(&scratch);
    }
    return places;
}

static void take_places(struct eski_work *work, struct eski_draft *draft, struct esk_slice places) {
    struct esk_seat *seat = &draft->seat;
    struct esk_arena *arena = &work->arena;
    if (work->charter.is_streams) {
        seat->assigned =
            esk_places_without(seat->assigned, esk_places_other_role(places, arena), arena);
    }
    seat->assigned = esk_places_union(seat->assigned, places, arena);
    seat->is_settled = esk_slice_equal(seat->assigned, draft->target);
    if (places.size > 0) {
        seat->trusted_epoch = seat->loss_epoch;
    }
}

void eski_reconcile(struct eski_work *work) {
    for (uint32_t m = 0; m < work->target.member_count; m++) {
        struct eski_draft *draft = work->by_position[m];
        if (draft->moves || draft->looks) {
            draft->target = esk_places_union(esk_membership_share(&work->target, m, &work->arena),
                                             draft->seat.standby_target, &work->arena);
        }
        if (draft->moves) {
            give_up(work, draft, m);
        }
    }
    struct esk_slice withheld = withheld_places(work);
    ESKI_DRAFTS_EACH(draft, work) {
        if (draft->is_gone || !(draft->moves || draft->looks) || draft->seat.revoking.size > 0) {
            continue;
        }
        struct esk_slice places = free_places(work, draft, withheld);
        /* Over HTTP an assignment is known by its generation, so more partitions take a new one. */
        work->is_new_generation |= places.size > 0 && draft->seat.dialect == ESK_DIALECT_HTTP &&
                                   draft->seat.epoch == eski_work_epoch(work);
        draft->could_gain = places.size > 0 && !draft->moves;
        if (draft->moves) {
            take_places(work, draft, places);
        }
    }
    ESKI_DRAFTS_EACH(draft, work) {
        if (draft->moves && draft->seat.revoking.size == 0 &&
            draft->seat.epoch != eski_work_epoch(work)) {
            if (draft->named_epoch == ESK_EPOCH_JOIN) { /* it lost all that it may have had */
                draft->seat.loss_epoch = draft->seat.trusted_epoch = eski_work_epoch(work);
            }
            draft->seat.known_epoch = draft->named_epoch;
            draft->seat.epoch = eski_work_epoch(work);
        }
    }
}
