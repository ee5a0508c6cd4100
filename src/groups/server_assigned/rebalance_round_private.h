/* SPDX-License-Identifier: Apache-2.0 */
/* The stages of a rebalance round, which work on drafts (mutable copies) of all member states:
 * 1. Calls are admitted (admission.c, classic_members.c).
 * 2. The target assignment is computed (target.c, assignors.c).
 * 3. The calling members are reconciled towards the target (reconciliation.c).
 * 4. The differences are encoded as an entry (rebalance_round.c).
 * A short round (short_round.c) has drafts only of its callers, and skips the second stage. */
#pragma once

#include "groups/server_assigned/rebalance_round.h"

struct eski_member_draft {
    uint64_t id;
    struct esk_member_state member_state;
    /* The member's encoded state from before this round (borrowed), or nullptr for a new member. */
    struct esk_block *stored;
    struct esk_slice assigned_before;
    struct esk_slice task_offsets;
    bool is_gone;
    bool has_called; /* A call or an edit of this round may have changed the member's state. */
    bool subscribes; /* The member's subscription must be resolved to topics again. */
    /* The member's calls in this round set the following fields. */
    bool moves; /* The response delivers an assignment, so this round reconciles the member. */
    int32_t named_epoch;
    /* The response only indicates whether the member should fetch a new assignment. */
    bool only_polls;
    /* The partitions that the member reports owning; nullptr data if unknown. */
    struct esk_slice owned;
    /* The member's partitions in the target assignment. Computed only if `moves` or `only_polls` is
     * set. */
    struct esk_slice target;
    bool could_gain; /* A polling member would gain partitions if it fetched its assignment. */
};

struct eski_round_context {
    struct esk_rebalance_round *round;
    /* The first attempt made the group too large, so this attempt rejects all growth. */
    bool must_not_grow;
    bool refuses_new_members;
    bool has_refused; /* A member was refused because of these two flags. */
    struct esk_arena arena;
    struct esk_group_metadata group_metadata;
    /* Has capacity for every member that may join in this round. */
    struct eski_member_draft *drafts;
    uint32_t draft_count;
    uint32_t member_count;
    /* Copies of the round's edits, followed by the edits derived from the drafts. */
    struct esk_group_edit *edits;
    struct esk_membership target;
    /* The drafts, indexed like the target's members. In a short round, only callers have one. */
    struct eski_member_draft **by_position;
    struct esk_slice withheld; /* See reconciliation.c; nullptr data until it is needed. */
    bool is_new_generation;
};

#define ESKI_DRAFTS_EACH(draft, work)                                                              \
    for (struct eski_member_draft * (draft) = (work)->drafts;                                      \
         (draft) < (work)->drafts + (work)->draft_count; (draft)++)

static inline int32_t eski_round_epoch(const struct eski_round_context *work) {
    return esk_epoch_of(work->round->generation + work->is_new_generation);
}

/* --- admission.c --- */

/* Returns the draft with this id, or nullptr if there is none or the member was removed. */
struct eski_member_draft *eski_draft_with_id(const struct eski_round_context *work, uint64_t id);
struct eski_member_draft *eski_draft_add(struct eski_round_context *work, uint64_t id);
/* Adds a draft for the named member, with an unused numeric id. */
struct eski_member_draft *eski_draft_add_named(struct eski_round_context *work,
                                               struct esk_slice name);
/* Adds a draft with the stored state of this member of the old membership. */
struct eski_member_draft *eski_draft_add_stored(struct eski_round_context *work, uint32_t position);
void eski_draft_remove(struct eski_round_context *work, struct eski_member_draft *draft);
/* Finds a member by its instance id if one is given, and otherwise by name. With
 * ESK_ERR_FENCED_MEMBER, *draft is the member that currently has the instance id. */
enum esk_err eski_draft_identify(const struct eski_round_context *work, struct esk_slice name,
                                 struct esk_slice instance, struct eski_member_draft **draft);
bool eski_call_changes_attributes(const struct esk_member_state *member_state,
                                  const struct esk_server_assigned_call *call);
/* Admits a join, heartbeat or leave in the form of a ConsumerGroupHeartbeat. On success, sets
 * *draft unless the member left. */
enum esk_err eski_admit_heartbeat(struct eski_round_context *work,
                                  struct esk_server_assigned_call *call,
                                  struct eski_member_draft **draft);

/* --- classic_members.c --- */

void eski_convert_classic_members(struct eski_round_context *work);
enum esk_err eski_admit_classic(struct eski_round_context *work,
                                struct esk_server_assigned_call *call,
                                struct eski_member_draft **draft);
enum esk_err eski_answer_classic(struct eski_round_context *work, struct esk_classic_call *call,
                                 const struct eski_member_draft *draft);
/* Returns the group's classic metadata if it is to revert to a classic group, or else an empty
 * slice. */
struct esk_slice eski_classic_metadata_of_drafts(struct eski_round_context *work);

/* --- target.c: computes the target assignment; returns false if it would be too large --- */
bool eski_make_target(struct eski_round_context *work);

/* --- assignors.c: both require by_position to be set --- */
void eski_assign_owners(struct eski_round_context *work, struct esk_membership *target,
                        bool have_members_changed);
void eski_assign_standbys(struct eski_round_context *work);

/* --- active_tasks.c: requires by_position, and may leave a few tasks unowned --- */
void eski_spread_active_tasks(struct eski_round_context *work, struct esk_membership *target);

/* --- reconciliation.c --- */
void eski_reconcile(struct eski_round_context *work);
