/* SPDX-License-Identifier: Apache-2.0 */
/* The server-side assignors. "uniform" is implemented in groups/assign.h. "range" gives a member
 * the same partition numbers of all topics with equal partition counts. Streams tasks are assigned
 * by active_tasks.c, and given standby copies. Every assignor leaves
 * its own previous result unchanged if the input is the same. */
#include "groups/server_assigned/rebalance_round_private.h"

#include "groups/assign.h"

#include <stdlib.h>

/* --- The range assignor --- */

struct ranked_member {
    struct esk_slice instance;
    uint32_t position;
};

/* Orders static members first, by instance id, so that each gets the same partitions after all
 * members have restarted. */
static int compare_ranks(const void *a, const void *b) {
    const struct ranked_member *left = a;
    const struct ranked_member *right = b;
    if ((left->instance.size == 0) != (right->instance.size == 0)) {
        return left->instance.size == 0 ? 1 : -1;
    }
    int order = esk_slice_compare(left->instance, right->instance);
    return order != 0 ? order : (int)left->position - (int)right->position;
}

static void assign_ranges(const struct eski_round_context *work, struct esk_membership *target) {
    struct topic_range {
        uint32_t readers; /* The subscribers that have not received their range yet. */
        uint32_t next_partition;
    } *topic_ranges = esk_alloc_zeroed(target->topic_count, sizeof(*topic_ranges));
    struct ranked_member *ranks = esk_alloc(target->member_count * sizeof(*ranks));
    for (uint32_t m = 0; m < target->member_count; m++) {
        ranks[m] = (struct ranked_member){
            work->by_position[m]->member_state.attributes[ESK_ATTRIBUTE_INSTANCE], m};
        for (uint32_t i = 0; i < target->members[m].topic_count; i++) {
            topic_ranges[target->members[m].topics[i]].readers++;
        }
    }
    qsort(ranks, target->member_count, sizeof(*ranks), compare_ranks);
    for (uint32_t rank = 0; rank < target->member_count; rank++) {
        const struct esk_group_member *member = &target->members[ranks[rank].position];
        for (uint32_t i = 0; i < member->topic_count; i++) {
            struct esk_group_topic *topic = &target->topics[member->topics[i]];
            struct topic_range *topic_range = &topic_ranges[member->topics[i]];
            uint32_t left = topic->partition_count - topic_range->next_partition;
            for (uint32_t count = (left + topic_range->readers - 1) / topic_range->readers;
                 count > 0; count--) {
                topic->owners[topic_range->next_partition++] = (uint16_t)ranks[rank].position;
            }
            topic_range->readers--;
        }
    }
    free(topic_ranges);
    free(ranks);
}

static bool most_prefer_ranges(const struct eski_round_context *work, uint32_t member_count) {
    int lead = 0;
    for (uint32_t m = 0; m < member_count; m++) {
        struct esk_slice command =
            work->by_position[m]->member_state.attributes[ESK_ATTRIBUTE_ASSIGNOR];
        if (command.size > 0) {
            lead += esk_slice_equal(command, esk_slice_text(ESK_ASSIGNOR_RANGE)) ? 1 : -1;
        }
    }
    return lead > 0;
}

/* --- The uniform assignor --- */

/* Gives each unowned partition or task to the member that currently holds it. */
static void prefer_holders(const struct eski_round_context *work, struct esk_membership *target) {
    for (uint32_t m = 0; m < target->member_count; m++) {
        ESK_PARTITION_SET_EACH(at, work->by_position[m]->member_state.assigned) {
            uint16_t *owner = esk_membership_owner(target, at.topic_partition);
            if (owner != nullptr && *owner == ESK_NO_OWNER) {
                *owner = (uint16_t)m;
            }
        }
    }
}

static bool has_unowned(const struct esk_membership *target) {
    for (uint32_t t = 0; t < target->topic_count; t++) {
        for (uint32_t p = 0; p < target->topics[t].partition_count; p++) {
            if (target->topics[t].owners[p] == ESK_NO_OWNER) {
                return true;
            }
        }
    }
    return false;
}

void eski_assign_owners(struct eski_round_context *work, struct esk_membership *target,
                        bool have_members_changed) {
    work->group_metadata.assigns_ranges = most_prefer_ranges(work, target->member_count);
    if (work->group_metadata.assigns_ranges) {
        assign_ranges(work, target);
        return;
    }
    prefer_holders(work, target);
    if (work->group_metadata.is_streams && (have_members_changed || has_unowned(target))) {
        eski_spread_active_tasks(work, target);
    }
    esk_membership_assign(target);
}

/* --- standby tasks --- */

struct candidate {
    /* The tasks for which the member has local state. */
    struct esk_partition_set_cursor active, standby;
    struct esk_slice task_offsets;
    /* The first member of the same process, which represents the process. */
    struct candidate *process;
    uint64_t last_task; /* The task that the process received last; set only in `process`. */
    struct esk_buffer heap;
    uint32_t count;
};

/* Assigns one standby copy of the task to a member whose process does not have the task. Prefers a
 * member that has the task's state and fewer than `part` standbys, and otherwise picks the member
 * with the fewest standbys. */
static void assign_standby(struct candidate *candidates, uint32_t count, uint64_t task,
                           uint32_t part) {
    uint64_t standby = task | esk_topic_partition_pack(ESK_TOPIC_STANDBY, 0);
    struct candidate *best = nullptr;
    int64_t best_offset = ESK_TASK_OFFSET_NONE;
    for (struct candidate *one = candidates; one < candidates + count; one++) {
        if (one->process->last_task == task) {
            continue;
        }
        if (one->count < part && (esk_partition_set_seek(&one->standby, standby) ||
                                  esk_partition_set_seek(&one->active, task))) {
            best = one;
            break;
        }
        int64_t offset = one->count < part ? esk_task_offsets_find(one->task_offsets, task)
                                           : ESK_TASK_OFFSET_NONE;
        if (best == nullptr || offset > best_offset ||
            (offset == best_offset && one->count < best->count)) {
            best = one;
            best_offset = offset;
        }
    }
    if (best != nullptr) {
        best->process->last_task = task;
        best->count++;
        esk_partition_set_add(&best->heap, esk_topic_partition_topic(standby),
                              esk_topic_partition_index(standby));
    }
}

static struct esk_slice stateful_tasks(struct eski_round_context *work, uint32_t *count) {
    struct esk_buffer heap = {0};
    struct esk_topology_row row;
    uint32_t last = UINT32_MAX;
    for (struct esk_slice rows = work->group_metadata.layout; esk_topology_next(&rows, &row);) {
        uint32_t at = esk_membership_topic(&work->target, esk_subtopology_id(row.subtopology));
        if (row.role == ESK_ROLE_CHANGELOG && at < work->target.topic_count && at != last) {
            last = at;
            for (uint32_t p = 0; p < work->target.topics[at].partition_count; p++, (*count)++) {
                esk_partition_set_add(&heap, work->target.topics[at].id, p);
            }
        }
    }
    return esk_partition_set_seal(&heap, &work->arena);
}

void eski_assign_standbys(struct eski_round_context *work) {
    uint32_t count = work->target.member_count;
    uint32_t copies = work->group_metadata.standby_count;
    uint32_t task_count = 0;
    struct esk_map processes = {0};
    if (count == 0) {
        return;
    }
    struct candidate *candidates = esk_alloc_zeroed(count, sizeof(*candidates));
    for (uint32_t m = 0; m < count; m++) {
        const struct esk_member_state *member_state = &work->by_position[m]->member_state;
        struct candidate *first =
            esk_map_get(&processes, member_state->attributes[ESK_ATTRIBUTE_PROCESS]);
        candidates[m].process = first != nullptr ? first : &candidates[m];
        candidates[m].task_offsets = work->by_position[m]->task_offsets;
        candidates[m].active = esk_partition_set_first(member_state->assigned);
        candidates[m].standby = esk_partition_set_first(member_state->standby_target);
        esk_map_put(&processes, member_state->attributes[ESK_ATTRIBUTE_PROCESS],
                    candidates[m].process);
    }
    ESK_PARTITION_SET_EACH(at, stateful_tasks(work, &task_count)) {
        candidates[*esk_membership_owner(&work->target, at.topic_partition)].process->last_task =
            at.topic_partition;
        for (uint32_t copy = 0; copy < copies; copy++) {
            assign_standby(candidates, count, at.topic_partition,
                           (task_count * copies + count - 1) / count);
        }
    }
    for (uint32_t m = 0; m < count; m++) {
        work->by_position[m]->member_state.standby_target =
            esk_partition_set_seal(&candidates[m].heap, &work->arena);
    }
    esk_map_fini(&processes);
    free(candidates);
}
