/* SPDX-License-Identifier: Apache-2.0 */
/* Reconciles the members that called in this round towards the target assignment. All revocations
 * are processed before any assignment, so that a partition can pass from one member to another
 * within a single round. */
#include "groups/server_assigned/rebalance_round_private.h"

static bool may_hold(const struct eski_member_draft *draft, struct esk_slice partition_set) {
    return partition_set.size > 0 &&
           (draft->owned.data == nullptr || esk_partition_set_overlap(draft->owned, partition_set));
}

static void give_up(struct eski_round_context *work, struct eski_member_draft *draft,
                    uint32_t position) {
    struct esk_member_state *member_state = &draft->member_state;
    struct esk_arena *arena = &work->arena;
    if (may_hold(draft, member_state->revoking)) {
        return;
    }
    struct esk_slice lost =
        esk_partition_set_difference(member_state->assigned, draft->target, arena);
    /* A standby task stays assigned, and warm, until it can be promoted to the active task. */
    if (work->group_metadata.is_streams) {
        struct esk_slice active = esk_membership_target_of(&work->target, position, arena);
        lost =
            esk_partition_set_difference(lost, esk_partition_set_other_role(active, arena), arena);
    }
    member_state->revoking = may_hold(draft, lost) ? lost : ESK_PARTITION_SET_EMPTY;
    if (lost.size > 0) {
        member_state->assigned = esk_partition_set_difference(member_state->assigned, lost, arena);
        member_state->loss_epoch = esk_epoch_of((uint64_t)member_state->epoch + 1);
        member_state->holds_target = false;
    }
}

static void add_if_withheld(const struct esk_membership *target, uint32_t holder,
                            struct esk_slice held, struct esk_buffer *heap) {
    ESK_PARTITION_SET_EACH(at, held) {
        const uint16_t *owner = esk_membership_owner(target, at.topic_partition);
        if (owner != nullptr && *owner != holder) {
            esk_partition_set_add(heap, esk_topic_partition_topic(at.topic_partition),
                                  esk_topic_partition_index(at.topic_partition));
        }
    }
}

/* Returns the partitions that are still held by a member other than their target owner. The set is
 * usually small or empty, and is computed only if a caller lacks partitions. */
static struct esk_slice withheld_partitions(struct eski_round_context *work) {
    if (work->withheld.data != nullptr) {
        return work->withheld;
    }
    struct esk_buffer heap = {0};
    struct esk_member_state stored;
    for (uint32_t m = 0; m < work->target.member_count; m++) {
        const struct esk_member_state *member_state = &stored;
        if (work->by_position[m] != nullptr) {
            member_state = &work->by_position[m]->member_state;
        } else {
            esk_member_state_holdings(&work->target.members[m], &stored);
        }
        if (member_state->assigned.size > 0) {
            add_if_withheld(&work->target, m, member_state->assigned, &heap);
        }
        if (member_state->revoking.size > 0) {
            add_if_withheld(&work->target, m, member_state->revoking, &heap);
        }
    }
    return work->withheld = esk_partition_set_seal(&heap, &work->arena);
}

/* Returns the tasks, in both roles, that other members of the same process hold. The threads of a
 * process share one state directory per task, regardless of the task's role. */
static struct esk_slice tasks_of_siblings(struct eski_round_context *work,
                                          const struct eski_member_draft *draft,
                                          struct esk_arena *scratch) {
    struct esk_buffer heap = {0};
    ESKI_DRAFTS_EACH(other, work) {
        const struct esk_member_state *member_state = &other->member_state;
        if (other == draft || other->is_gone ||
            !esk_slice_equal(member_state->attributes[ESK_ATTRIBUTE_PROCESS],
                             draft->member_state.attributes[ESK_ATTRIBUTE_PROCESS])) {
            continue;
        }
        ESK_PARTITION_SET_EACH(
            at, esk_partition_set_union(member_state->assigned, member_state->revoking, scratch)) {
            esk_partition_set_add(&heap, esk_topic_partition_topic(at.topic_partition),
                                  esk_topic_partition_index(at.topic_partition));
            esk_partition_set_add(&heap,
                                  esk_topic_partition_topic(at.topic_partition) ^ ESK_TOPIC_STANDBY,
                                  esk_topic_partition_index(at.topic_partition));
        }
    }
    return esk_partition_set_seal(&heap, scratch);
}

static struct esk_slice free_partitions(struct eski_round_context *work,
                                        const struct eski_member_draft *draft) {
    struct esk_arena *arena = &work->arena;
    struct esk_slice partition_set =
        esk_partition_set_difference(draft->target, draft->member_state.assigned, arena);
    if (partition_set.size > 0) {
        partition_set =
            esk_partition_set_difference(partition_set, withheld_partitions(work), arena);
    }
    if (work->group_metadata.is_streams && partition_set.size > 0) {
        struct esk_arena scratch = {0};
        partition_set = esk_partition_set_difference(
            partition_set, tasks_of_siblings(work, draft, &scratch), arena);
        esk_arena_fini(&scratch);
    }
    return partition_set;
}

static void take_partitions(struct eski_round_context *work, struct eski_member_draft *draft,
                            struct esk_slice partition_set) {
    struct esk_member_state *member_state = &draft->member_state;
    struct esk_arena *arena = &work->arena;
    if (work->group_metadata.is_streams) {
        member_state->assigned = esk_partition_set_difference(
            member_state->assigned, esk_partition_set_other_role(partition_set, arena), arena);
    }
    member_state->assigned = esk_partition_set_union(member_state->assigned, partition_set, arena);
    member_state->holds_target = esk_slice_equal(member_state->assigned, draft->target);
    if (partition_set.size > 0) {
        member_state->trusted_epoch = member_state->loss_epoch;
    }
}

void eski_reconcile(struct eski_round_context *work) {
    for (uint32_t m = 0; m < work->target.member_count; m++) {
        struct eski_member_draft *draft = work->by_position[m];
        if (draft == nullptr || !(draft->moves || draft->only_polls)) {
            continue;
        }
        draft->target =
            esk_partition_set_union(esk_membership_target_of(&work->target, m, &work->arena),
                                    draft->member_state.standby_target, &work->arena);
        if (draft->moves) {
            give_up(work, draft, m);
        }
    }
    ESKI_DRAFTS_EACH(draft, work) {
        if (draft->is_gone || !(draft->moves || draft->only_polls) ||
            draft->member_state.revoking.size > 0) {
            continue;
        }
        struct esk_slice partition_set = free_partitions(work, draft);
        /* HTTP clients identify an assignment by its generation, so gaining partitions requires a
         * new generation. */
        work->is_new_generation |= partition_set.size > 0 &&
                                   draft->member_state.group_protocol == ESK_GROUP_PROTOCOL_HTTP &&
                                   draft->member_state.epoch == eski_round_epoch(work);
        draft->could_gain = partition_set.size > 0 && !draft->moves;
        if (draft->moves) {
            take_partitions(work, draft, partition_set);
        }
    }
    ESKI_DRAFTS_EACH(draft, work) {
        if (draft->moves && draft->member_state.revoking.size == 0 &&
            draft->member_state.epoch != eski_round_epoch(work)) {
            /* A joining member has lost all partitions that it had. */
            if (draft->named_epoch == ESK_EPOCH_JOIN) {
                draft->member_state.loss_epoch = draft->member_state.trusted_epoch =
                    eski_round_epoch(work);
            }
            draft->member_state.known_epoch = draft->named_epoch;
            draft->member_state.epoch = eski_round_epoch(work);
        }
    }
}
