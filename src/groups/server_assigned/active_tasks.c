/* SPDX-License-Identifier: Apache-2.0 */
/* Spreads the active tasks of a streams group, so that little state has to be restored.
 *
 * Subtopologies differ in cost, so each member gets an equal share of every subtopology, and an
 * equal share of the remainders. A member has a *claim* to each task that it owns or has state for.
 * Claims are granted while the shares allow, the owners' first, so a process loses only its
 * surplus. The members of one process are threads that share their state, so any of them can take
 * up a claim.
 *
 * Example: A restarts first and gets tasks 0 to 3. B then joins with the state of 0 and 2. A is
 * behind B on those two, so its claims to 1 and 3 come first, and fill its share. */
#include "groups/server_assigned/rebalance_round_private.h"

#include "base/min_max.h"

#include <stdcountof.h>
#include <stdlib.h>

enum claim_kind { OWNER, OWNERS_PROCESS, LOCAL_STATE };

struct claim {
    enum claim_kind kind;
    int64_t lead; /* How far the claimant's state is ahead of that of the task's best rival. */
    uint32_t topic, partition, member;
};

struct member {
    uint32_t process; /* The first member of the same process. */
    uint32_t sibling; /* The next member of the same process, in a ring. */
    uint32_t extras;  /* The tasks that it was granted from the remainders. */
    uint32_t process_members, process_tasks; /* Before this round; set only in `process`. */
};

/* The newest state of a task in its owner's process, and in another process that needs tasks. */
struct task {
    int64_t own_offset, rival_offset;
};

struct subtopology {
    struct task *tasks;
    uint32_t *granted; /* By member. */
    uint32_t extras_left;
};

struct plan {
    struct esk_membership *target;
    struct member *members;
    struct subtopology *subtopologies;
    uint32_t task_count;
    uint32_t extras_each, extras_left; /* `extras_left` more members may have one further extra. */
    struct esk_buffer claims;
};

static void list_members(struct plan *plan, struct eski_round_context *work) {
    struct esk_map processes = {0};
    plan->members =
        esk_arena_alloc_array(&work->arena, plan->target->member_count, sizeof(*plan->members));
    for (uint32_t m = 0; m < plan->target->member_count; m++) {
        struct esk_slice id = work->by_position[m]->member_state.attributes[ESK_ATTRIBUTE_PROCESS];
        struct member *member = &plan->members[m], *previous = esk_map_put(&processes, id, member);
        *member = (struct member){.process = m, .sibling = m};
        if (previous != nullptr) {
            member->process = member->sibling = previous->process;
            previous->sibling = m;
        }
        plan->members[member->process].process_members++;
    }
    esk_map_fini(&processes);
}

static void list_subtopologies(struct plan *plan, struct esk_arena *arena) {
    uint32_t member_count = plan->target->member_count, extras = 0;
    plan->subtopologies =
        esk_arena_alloc_array(arena, plan->target->topic_count, sizeof(*plan->subtopologies));
    for (uint32_t t = 0; t < plan->target->topic_count; t++) {
        const struct esk_group_topic *topic = &plan->target->topics[t];
        struct subtopology *part = &plan->subtopologies[t];
        part->tasks = esk_arena_alloc_array(arena, topic->partition_count, sizeof(*part->tasks));
        part->granted = esk_arena_alloc_array(arena, member_count, sizeof(*part->granted));
        memset(part->granted, 0, member_count * sizeof(*part->granted));
        part->extras_left = topic->partition_count % member_count;
        extras += part->extras_left;
        plan->task_count += topic->partition_count;
        for (uint32_t p = 0; p < topic->partition_count; p++) {
            part->tasks[p] = (struct task){ESK_TASK_OFFSET_NONE, ESK_TASK_OFFSET_NONE};
            if (topic->owners[p] != ESK_NO_OWNER) {
                plan->members[plan->members[topic->owners[p]].process].process_tasks++;
            }
        }
    }
    plan->extras_each = extras / member_count;
    plan->extras_left = extras % member_count;
}

/* --- Collecting the claims --- */

/* Adds a claim whose lead is still the offset itself. Ignores a task that the group lacks. */
static void claim_state(struct plan *plan, uint32_t member, struct esk_task_offset state) {
    const uint16_t *owner = esk_membership_owner(plan->target, state.task);
    if (owner == nullptr) {
        return;
    }
    const struct claim claim = {
        LOCAL_STATE, state.offset,
        esk_membership_topic(plan->target, esk_topic_partition_topic(state.task)),
        esk_topic_partition_index(state.task), member};
    struct task *task = &plan->subtopologies[claim.topic].tasks[claim.partition];
    const struct member *process = &plan->members[plan->members[member].process];
    if (*owner != ESK_NO_OWNER && plan->members[*owner].process == process->process) {
        task->own_offset = ESK_MAX(state.offset, task->own_offset);
        return;
    }
    if ((uint64_t)process->process_tasks * plan->target->member_count <
        (uint64_t)process->process_members * plan->task_count) {
        task->rival_offset = ESK_MAX(state.offset, task->rival_offset);
    }
    esk_buffer_append(&plan->claims, &claim, sizeof(claim));
}

static void claim_states(struct plan *plan, const struct eski_round_context *work) {
    const uint64_t standby = esk_topic_partition_pack(ESK_TOPIC_STANDBY, 0);
    for (uint32_t m = 0; m < plan->target->member_count; m++) {
        struct esk_slice report = work->by_position[m]->task_offsets;
        for (struct esk_task_offset row; esk_task_offsets_next(&report, &row);) {
            claim_state(plan, m, row);
        }
        ESK_PARTITION_SET_EACH(at, work->by_position[m]->member_state.assigned) {
            if (at.topic_partition & standby) {
                claim_state(
                    plan, m,
                    (struct esk_task_offset){at.topic_partition ^ standby, ESK_TASK_OFFSET_LATEST});
            }
        }
    }
    struct claim *claims = (void *)plan->claims.data;
    for (size_t i = 0; i < plan->claims.size / sizeof(*claims); i++) {
        claims[i].lead -=
            plan->subtopologies[claims[i].topic].tasks[claims[i].partition].rival_offset;
    }
}

/* Replaces the owners of a subtopology's tasks with claims. */
static void claim_owned(struct plan *plan, uint32_t t) {
    struct esk_group_topic *topic = &plan->target->topics[t];
    for (uint32_t p = 0; p < topic->partition_count; p++) {
        const struct task *task = &plan->subtopologies[t].tasks[p];
        int64_t lead = task->own_offset - task->rival_offset;
        const struct claim claims[] = {
            {OWNER, lead, t, p, topic->owners[p]},
            {OWNERS_PROCESS, lead, t, p, topic->owners[p]},
        };
        if (topic->owners[p] != ESK_NO_OWNER) {
            esk_buffer_append(&plan->claims, claims, sizeof(claims));
            topic->owners[p] = ESK_NO_OWNER;
        }
    }
}

/* --- Granting the claims --- */

static int compare_claims(const void *a, const void *b) {
    const struct claim *left = a;
    const struct claim *right = b;
    const int64_t keys[][2] = {{left->kind == LOCAL_STATE, right->kind == LOCAL_STATE},
                               {right->lead, left->lead},
                               {left->kind, right->kind},
                               {left->topic, right->topic},
                               {left->partition, right->partition},
                               {left->member, right->member}};
    for (size_t i = 0; i < countof(keys); i++) {
        if (keys[i][0] != keys[i][1]) {
            return keys[i][0] < keys[i][1] ? -1 : 1;
        }
    }
    return 0;
}

/* Gives an unowned task to the member if its shares allow. Returns whether the task is owned. */
static bool offer_task(struct plan *plan, uint32_t t, uint32_t partition, uint32_t m) {
    struct esk_group_topic *topic = &plan->target->topics[t];
    struct subtopology *part = &plan->subtopologies[t];
    struct member *member = &plan->members[m];
    uint32_t share = topic->partition_count / plan->target->member_count;
    if (topic->owners[partition] != ESK_NO_OWNER) {
        return true;
    }
    if (part->granted[m] >= share) {
        if (part->granted[m] > share || part->extras_left == 0 ||
            member->extras >= plan->extras_each + (plan->extras_left > 0)) {
            return false;
        }
        part->extras_left--;
        plan->extras_left -= member->extras++ == plan->extras_each;
    }
    part->granted[m]++;
    topic->owners[partition] = (uint16_t)m;
    return true;
}

static void grant_claims(struct plan *plan) {
    struct claim *claims = (void *)plan->claims.data;
    size_t count = plan->claims.size / sizeof(*claims);
    if (count > 0) {
        qsort(claims, count, sizeof(*claims), compare_claims);
    }
    for (size_t i = 0; i < count; i++) {
        const struct claim *claim = &claims[i];
        bool is_for_process = claim->kind != OWNER;
        uint32_t m = claim->member;
        while (!offer_task(plan, claim->topic, claim->partition, m) && is_for_process &&
               plan->members[m].sibling != claim->member) {
            m = plan->members[m].sibling;
        }
    }
}

/* Offers the remaining tasks to the members in turn. */
static void deal_unclaimed(struct plan *plan) {
    uint32_t count = plan->target->member_count, next = 0;
    for (uint32_t t = 0; t < plan->target->topic_count; t++) {
        const struct esk_group_topic *topic = &plan->target->topics[t];
        for (uint32_t p = 0; p < topic->partition_count; p++) {
            for (uint32_t i = 0; i < count && topic->owners[p] == ESK_NO_OWNER; i++) {
                (void)offer_task(plan, t, p, next);
                next = (next + 1) % count;
            }
        }
    }
}

void eski_spread_active_tasks(struct eski_round_context *work, struct esk_membership *target) {
    struct plan plan = {.target = target};
    if (target->member_count == 0) {
        return;
    }
    list_members(&plan, work);
    list_subtopologies(&plan, &work->arena);
    claim_states(&plan, work);
    for (uint32_t t = 0; t < target->topic_count; t++) {
        claim_owned(&plan, t);
    }
    grant_claims(&plan);
    deal_unclaimed(&plan);
    esk_buffer_fini(&plan.claims);
}
