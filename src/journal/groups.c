/* SPDX-License-Identifier: Apache-2.0 */
/* Tracks each Raft group's newest state and the journal files that the group still needs. A group
 * needs a file while its checkpoint is below its last entry in that file. A checkpoint never passes
 * an uncommitted entry, so such an entry always pins its file. The recovery owns this data first,
 * and then the journal's loop. */
#include "journal/files_private.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/mutation.h"

#include <stdlib.h>

void eski_journal_groups_init(struct eski_journal_groups *groups) {
    esk_u64_map_init(&groups->map);
    groups->free_holds = nullptr;
}

static void hold_free(struct eski_journal_groups *groups, struct eski_file_hold *hold) {
    hold->next = groups->free_holds;
    groups->free_holds = hold;
    ESK_POISON(&hold->file, sizeof *hold - offsetof(struct eski_file_hold, file));
}

void eski_journal_groups_fini(struct eski_journal_groups *groups) {
    size_t position = 0;
    void *value;
    while (esk_u64_map_next(&groups->map, &position, nullptr, &value)) {
        struct eski_journal_group *group = value;
        while (group->first) {
            struct eski_file_hold *hold = group->first;
            group->first = hold->next;
            hold_free(groups, hold);
        }
        free(group);
    }
    while (groups->free_holds) {
        struct eski_file_hold *hold = groups->free_holds;
        groups->free_holds = hold->next;
        free(hold);
    }
    esk_u64_map_fini(&groups->map);
}

struct eski_journal_group *eski_journal_group_find(const struct eski_journal_groups *groups,
                                                   uint64_t id) {
    return esk_u64_map_get(&groups->map, id);
}

struct eski_journal_group *eski_journal_group_obtain(struct eski_journal_groups *groups,
                                                     uint64_t id) {
    struct eski_journal_group *group = eski_journal_group_find(groups, id);
    if (!group) {
        group = esk_alloc_zeroed(1, sizeof(*group));
        group->state.group_id = id;
        esk_list_init(&group->link);
        esk_u64_map_put(&groups->map, id, group);
    }
    return group;
}

static void release_upto(struct eski_journal_groups *groups, struct eski_journal_group *group,
                         uint64_t index) {
    while (group->first && group->first->index_max <= index) {
        struct eski_file_hold *hold = group->first;
        group->first = hold->next;
        ESK_ASSERT(hold->file->held > 0);
        hold->file->held--;
        hold_free(groups, hold);
    }
    if (!group->first) {
        group->last = nullptr;
    }
}

void eski_journal_group_release(struct eski_journal_groups *groups,
                                struct eski_journal_group *group) {
    release_upto(groups, group, UINT64_MAX);
}

void eski_journal_group_remove(struct eski_journal_groups *groups,
                               struct eski_journal_group *group) {
    release_upto(groups, group, UINT64_MAX);
    esk_list_remove(&group->link);
    esk_u64_map_remove(&groups->map, group->state.group_id);
    free(group);
}

void eski_journal_group_commit(struct eski_journal_group *group, uint64_t commit_index) {
    if (commit_index > group->state.commit_index) {
        group->state.commit_index = commit_index;
    }
}

static void store_whole(struct eski_journal_group *group, const struct esk_raft_group_state *state,
                        struct eski_file *file) {
    group->state = *state;
    group->has_state = true;
    group->state_file = file;
    esk_list_remove(&group->link);
    if (file) {
        esk_list_append(&file->states, &group->link);
    }
}

void eski_journal_group_store(struct eski_journal_groups *groups,
                              const struct esk_raft_group_state *state, enum esk_state_part part,
                              struct eski_file *file) {
    struct eski_journal_group *group = eski_is_whole(part)
                                           ? eski_journal_group_obtain(groups, state->group_id)
                                           : eski_journal_group_find(groups, state->group_id);
    if (!group) {
        return; /* The group was forgotten or, during recovery, its whole state comes later. */
    }
    if (eski_is_whole(part)) {
        store_whole(group, state, file);
    } else if (part == ESK_STATE_CONSENSUS) {
        group->state.term = state->term;
        group->state.voted_for = state->voted_for;
        group->state.configuration = state->configuration;
        eski_journal_group_commit(group, state->commit_index);
    } else {
        group->state.checkpoint = state->checkpoint;
        group->state.clock = state->clock;
    }
    bool all = part == ESK_STATE_INSTALL_SNAPSHOT || ESK_MUTATED(RECYCLE_BEFORE_SYNC);
    release_upto(groups, group, all ? UINT64_MAX : group->state.checkpoint.applied_index);
}

bool eski_journal_group_enter(struct eski_journal_groups *groups, struct eski_journal_group *group,
                              uint64_t index, struct eski_file *file) {
    if (index <= group->state.checkpoint.applied_index) {
        return false;
    }
    bool cuts = group->last && group->last->index_max >= index;
    if (cuts) {
        for (struct eski_file_hold *hold = group->first; hold; hold = hold->next) {
            if (hold->index_max >= index) {
                hold->index_max = index - 1;
            }
        }
        release_upto(groups, group, group->state.checkpoint.applied_index);
    }
    if (group->last && group->last->file == file) {
        group->last->index_max = index;
        return cuts;
    }
    struct eski_file_hold *hold = groups->free_holds;
    if (hold) {
        ESK_UNPOISON(hold, sizeof *hold);
        groups->free_holds = hold->next;
    } else {
        hold = esk_alloc(sizeof(*hold));
    }
    *hold = (struct eski_file_hold){nullptr, file, index};
    if (group->last) {
        group->last->next = hold;
    } else {
        group->first = hold;
    }
    group->last = hold;
    file->held++;
    return cuts;
}
