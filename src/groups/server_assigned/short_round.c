/* SPDX-License-Identifier: Apache-2.0 */
/* Most rounds of a rebalance only move a few consumers one step towards an unchanged target. Such a
 * short round gives the result of a full one, but copies nothing, and decodes and encodes only its
 * callers. Every assignor leaves its own result unchanged, so the target needs no recomputation. */
#include "groups/server_assigned/rebalance_round_private.h"

#include "groups/offsets/offsets.h"

/* A short round runs in an event loop. It passes over all partitions once for each call, and once
 * for those that members still hold. With these limits, it takes less than a millisecond. */
#define CALLS_MAX 16
#define PARTITIONS_MAX 10000

static bool keeps_target(const struct esk_rebalance_round *round) {
    size_t partitions = 0;
    for (uint32_t t = 0; t < round->old->topic_count && partitions <= PARTITIONS_MAX; t++) {
        partitions += round->old->topics[t].partition_count;
    }
    return partitions <= PARTITIONS_MAX && round->call_count <= CALLS_MAX &&
           round->edit_count == 0 && !round->have_topics_changed &&
           round->classic_metadata.size == 0 && round->old->group_metadata != nullptr &&
           !esk_group_metadata_of(round->old).is_streams;
}

/* Drafts the caller, unless the call could change more than the caller's progress. */
static bool draft_caller(struct eski_round_context *work,
                         const struct esk_server_assigned_call *call) {
    if (call->group_protocol != ESK_GROUP_PROTOCOL_CONSUMER || call->epoch <= ESK_EPOCH_JOIN ||
        call->shuts_down) {
        return false;
    }
    const uint32_t at = esk_member_state_find(&work->target, call->name);
    if (at == work->target.member_count) {
        return false;
    }
    if (work->by_position[at] == nullptr) {
        work->by_position[at] = eski_draft_add_stored(work, at);
    }
    return !eski_call_changes_attributes(&work->by_position[at]->member_state, call);
}

/* Builds the payload from the changed states. Returns false if the group would become too large. */
static bool write_entry(struct eski_round_context *work) {
    struct esk_rebalance_round *round = work->round;
    struct esk_group_member members[CALLS_MAX];
    struct esk_membership changed = {.members = members,
                                     .group_metadata = round->old->group_metadata};
    size_t added_bytes = 0, removed_bytes = 0;
    for (uint32_t m = 0; m < work->target.member_count; m++) {
        const struct eski_member_draft *draft = work->by_position[m];
        if (draft == nullptr) {
            continue;
        }
        struct esk_block *packed = esk_member_state_pack(&draft->member_state, draft->stored);
        if (packed == draft->stored) {
            esk_block_release(packed);
            continue;
        }
        members[changed.member_count++] =
            (struct esk_group_member){.id = draft->id, .member_state = packed};
        added_bytes += packed->size;
        removed_bytes += draft->stored->size;
    }
    const bool fits =
        added_bytes <= removed_bytes ||
        esk_member_states_bytes(round->old) + added_bytes - removed_bytes <= round->bytes_max;
    if (fits && changed.member_count > 0) {
        round->payload = esk_offsets_server_assigned_payload(
            round->group, round->generation, round->now_ms, &changed, round->old, false);
    }
    for (uint32_t m = 0; m < changed.member_count; m++) {
        esk_block_release(members[m].member_state);
    }
    return fits;
}

static bool run_stages(struct eski_round_context *work) {
    struct esk_rebalance_round *round = work->round;
    struct eski_member_draft *callers[CALLS_MAX] = {0};
    work->drafts = esk_arena_alloc_array(&work->arena, round->call_count, sizeof(*work->drafts));
    work->by_position =
        esk_arena_alloc_array(&work->arena, work->target.member_count, sizeof(*work->by_position));
    for (size_t i = 0; i < round->call_count; i++) {
        if (!draft_caller(work, round->calls[i])) {
            return false;
        }
    }
    for (size_t i = 0; i < round->call_count; i++) {
        struct esk_server_assigned_call *call = round->calls[i];
        call->reason = nullptr;
        call->err = eski_admit_heartbeat(work, call, &callers[i]);
        call->member_id = callers[i] != nullptr ? callers[i]->id : 0;
    }
    eski_reconcile(work);
    for (size_t i = 0; i < round->call_count; i++) {
        round->calls[i]->assignment_changed =
            callers[i] != nullptr &&
            !esk_slice_equal(callers[i]->member_state.assigned, callers[i]->assigned_before);
    }
    return write_entry(work);
}

bool esk_rebalance_round_try_short(struct esk_rebalance_round *round) {
    if (!keeps_target(round)) {
        return false;
    }
    struct eski_round_context work = {
        .round = round, .group_metadata = esk_group_metadata_of(round->old), .target = *round->old};
    round->payload = nullptr;
    round->made = (struct esk_membership){0};
    round->hit_size_limit = false;
    const bool is_done = run_stages(&work);
    esk_arena_fini(&work.arena);
    return is_done;
}
