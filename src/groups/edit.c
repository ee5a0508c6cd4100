/* SPDX-License-Identifier: Apache-2.0 */
/* An edit first builds a draft of each member, which refers to the member's subscription in either
 * the old membership or an edit. Then the drafts' topics are merged into the new topic table, the
 * partitions' owners are carried over, and the assignor runs. */
#include "groups/edit.h"

#include "groups/assign.h"
#include "model/limits.h"
#include "observe/limits.h"

#include <stdlib.h>

struct draft {
    uint64_t id;
    uint64_t owner;
    uint32_t old_position; /* The index in the old membership, or UINT32_MAX for a new member. */
    bool gone;
    /* The join that sets the subscription; nullptr keeps the old subscription. */
    const struct esk_group_edit *edit;
};

struct drafts {
    const struct esk_membership *old;
    struct draft *items; /* The old members in their order, followed by the new members. */
    uint32_t count;
    uint32_t staying;
};

static uint32_t topic_count_of(const struct drafts *drafts, const struct draft *draft) {
    return draft->edit != nullptr ? draft->edit->topic_count
                                  : drafts->old->members[draft->old_position].topic_count;
}

/* Returns the draft's i-th topic in order of id. */
static const struct esk_group_topic *topic_of(const struct drafts *drafts,
                                              const struct draft *draft, uint32_t i) {
    return draft->edit != nullptr
               ? &draft->edit->topics[i]
               : &drafts->old->topics[drafts->old->members[draft->old_position].topics[i]];
}

static struct draft *find_draft(const struct drafts *drafts, uint64_t id) {
    uint32_t at = esk_membership_find(drafts->old, id);
    if (at == drafts->old->member_count) {
        while (at < drafts->count && drafts->items[at].id != id) {
            at++;
        }
    }
    return at < drafts->count && !drafts->items[at].gone ? &drafts->items[at] : nullptr;
}

static void join(struct drafts *drafts, struct esk_group_edit *edit) {
    struct draft *draft = edit->member_id == 0 ? nullptr : find_draft(drafts, edit->member_id);
    if (draft != nullptr && !esk_group_member_fits(draft->owner, edit->owner)) {
        edit->err = ESK_ERR_FORBIDDEN;
        return;
    }
    if (draft == nullptr) {
        if (drafts->staying >= ESK_GROUP_MEMBERS_MAX) {
            esk_limit_refuse(ESK_LIMIT_GROUP_MEMBERS);
            edit->err = ESK_ERR_GROUP_FULL;
            return;
        }
        uint64_t id = edit->fresh_id;
        while (id == 0 || find_draft(drafts, id) != nullptr ||
               esk_membership_find(drafts->old, id) < drafts->old->member_count) {
            id++;
        }
        draft = &drafts->items[drafts->count++];
        *draft = (struct draft){.id = id, .owner = edit->owner, .old_position = UINT32_MAX};
        drafts->staying++;
    }
    edit->member_id = draft->id;
    draft->edit = edit;
}

static void leave(struct drafts *drafts, struct esk_group_edit *edit) {
    struct draft *draft = find_draft(drafts, edit->member_id);
    if (draft == nullptr) {
        edit->err = ESK_ERR_NOT_FOUND;
    } else if (!edit->forced && !esk_group_member_fits(draft->owner, edit->owner)) {
        edit->err = ESK_ERR_FORBIDDEN;
    } else {
        draft->gone = true;
        drafts->staying--;
    }
}

static int compare_drafts(const void *a, const void *b) {
    const struct draft *left = a;
    const struct draft *right = b;
    return left->id < right->id ? -1 : left->id > right->id;
}

/* Merges the new members with the old ones, which are in order, and drops those that are gone. */
static void sort_drafts(struct drafts *drafts) {
    struct draft *items = drafts->items;
    const uint32_t old_count = drafts->old->member_count, count = drafts->count;
    qsort(items + old_count, count - old_count, sizeof(*items), compare_drafts);
    drafts->items = esk_alloc_uninitialized(count * sizeof(*items));
    drafts->count = 0;
    for (uint32_t old = 0, added = old_count; old < old_count || added < count;) {
        bool is_old = added == count || (old < old_count && items[old].id < items[added].id);
        const struct draft *draft = &items[is_old ? old++ : added++];
        if (!draft->gone) {
            drafts->items[drafts->count++] = *draft;
        }
    }
    free(items);
}

/* Applies the edits, and leaves the drafts of the remaining members sorted by id. */
static void draft_members(struct drafts *drafts, const struct esk_membership *old,
                          struct esk_group_edit *edits, size_t count) {
    *drafts = (struct drafts){.old = old, .count = old->member_count, .staying = old->member_count};
    drafts->items = esk_alloc((old->member_count + count + 1) * sizeof(struct draft));
    for (uint32_t i = 0; i < old->member_count; i++) {
        drafts->items[i] = (struct draft){
            .id = old->members[i].id, .owner = old->members[i].owner, .old_position = i};
    }
    for (size_t i = 0; i < count; i++) {
        if (edits[i].err == ESK_OK && edits[i].join) {
            join(drafts, &edits[i]);
        } else if (edits[i].err == ESK_OK) {
            leave(drafts, &edits[i]);
        }
    }
    sort_drafts(drafts);
}

static int compare_topics(const void *a, const void *b) {
    const struct esk_group_topic *left = a;
    const struct esk_group_topic *right = b;
    return left->id < right->id ? -1 : left->id > right->id;
}

/* Appends the topics that are new to the group to the table, once for each join that names them.
 * Marks the old topics that still have a subscriber in `used`. */
static void add_new_topics(const struct drafts *drafts, bool *used, struct esk_membership *made) {
    for (uint32_t m = 0; m < drafts->count; m++) {
        const struct draft *draft = &drafts->items[m];
        uint32_t count = topic_count_of(drafts, draft);
        for (uint32_t i = 0; i < count; i++) {
            const struct esk_group_topic *topic = topic_of(drafts, draft, i);
            uint32_t old = draft->edit == nullptr
                               ? drafts->old->members[draft->old_position].topics[i]
                               : esk_membership_topic(drafts->old, topic->id);
            if (old < drafts->old->topic_count) {
                used[old] = true;
            } else {
                made->topics[made->topic_count++] =
                    (struct esk_group_topic){topic->id, topic->partition_count, nullptr};
            }
        }
    }
}

/* Builds the table of all subscribed topics, without owners. Returns their total number of
 * partitions, or UINT64_MAX if there are too many topics. */
static uint64_t list_topics(const struct drafts *drafts, struct esk_membership *made) {
    const struct esk_membership *old = drafts->old;
    size_t most = old->topic_count;
    for (uint32_t m = 0; m < drafts->count; m++) {
        most += drafts->items[m].edit != nullptr ? drafts->items[m].edit->topic_count : 0;
    }
    bool *used = esk_alloc_zeroed(old->topic_count + 1, sizeof(*used));
    made->topics = esk_alloc((most + 1) * sizeof(made->topics[0]));
    add_new_topics(drafts, used, made);
    for (uint32_t i = 0; i < old->topic_count; i++) {
        if (used[i]) {
            made->topics[made->topic_count++] = (struct esk_group_topic){
                old->topics[i].id, old->topics[i].partition_count, nullptr};
        }
    }
    free(used);
    uint32_t listed = made->topic_count;
    uint64_t partitions = 0;
    qsort(made->topics, listed, sizeof(made->topics[0]), compare_topics);
    made->topic_count = 0;
    for (uint32_t i = 0; i < listed; i++) {
        if (made->topic_count == 0 ||
            made->topics[made->topic_count - 1].id != made->topics[i].id) {
            made->topics[made->topic_count++] = made->topics[i];
            partitions += made->topics[i].partition_count;
        }
    }
    return made->topic_count < UINT16_MAX ? partitions : UINT64_MAX;
}

static void list_members(const struct drafts *drafts, struct esk_membership *made) {
    const struct esk_membership *old = drafts->old;
    uint16_t *positions = esk_alloc((old->topic_count + 1) * sizeof(*positions));
    for (uint32_t i = 0; i < old->topic_count; i++) {
        positions[i] = (uint16_t)esk_membership_topic(made, old->topics[i].id);
    }
    made->members = esk_alloc_zeroed(drafts->count + 1, sizeof(made->members[0]));
    made->member_count = drafts->count;
    size_t total = 0;
    for (uint32_t m = 0; m < drafts->count; m++) {
        total += topic_count_of(drafts, &drafts->items[m]);
    }
    uint16_t *topics = made->subscriptions = esk_alloc_zeroed(total, sizeof(*topics));
    for (uint32_t m = 0; m < drafts->count; m++) {
        const struct draft *draft = &drafts->items[m];
        struct esk_group_member *member = &made->members[m];
        member->id = draft->id;
        member->owner = draft->owner;
        member->topic_count = topic_count_of(drafts, draft);
        member->topics = topics;
        topics += member->topic_count;
        for (uint32_t i = 0; i < member->topic_count; i++) {
            member->topics[i] =
                draft->edit == nullptr
                    ? positions[old->members[draft->old_position].topics[i]]
                    : (uint16_t)esk_membership_topic(made, draft->edit->topics[i].id);
        }
    }
    free(positions);
}

/* Gives each partition its previous owner, if that member is still in the group. */
static void copy_owners(const struct drafts *drafts, struct esk_membership *made) {
    const struct esk_membership *old = drafts->old;
    uint16_t *positions = esk_alloc((old->member_count + 1) * sizeof(*positions));
    for (uint32_t m = 0; m < old->member_count; m++) {
        positions[m] = ESK_NO_OWNER;
    }
    for (uint32_t m = 0; m < drafts->count; m++) {
        if (drafts->items[m].old_position != UINT32_MAX) {
            positions[drafts->items[m].old_position] = (uint16_t)m;
        }
    }
    for (uint32_t t = 0; t < made->topic_count; t++) {
        struct esk_group_topic *topic = &made->topics[t];
        uint32_t before = esk_membership_topic(old, topic->id);
        bool known = before < old->topic_count &&
                     old->topics[before].partition_count == topic->partition_count;
        topic->owners = esk_alloc(topic->partition_count * sizeof(topic->owners[0]));
        for (uint32_t p = 0; p < topic->partition_count; p++) {
            uint16_t owner = known ? old->topics[before].owners[p] : ESK_NO_OWNER;
            topic->owners[p] = owner == ESK_NO_OWNER ? ESK_NO_OWNER : positions[owner];
        }
    }
    free(positions);
}

static bool same_members(const struct esk_membership *a, const struct esk_membership *b) {
    bool same = a->member_count == b->member_count;
    for (uint32_t m = 0; m < a->member_count && same; m++) {
        const struct esk_group_member *left = &a->members[m];
        const struct esk_group_member *right = &b->members[m];
        same = left->id == right->id && left->owner == right->owner &&
               left->topic_count == right->topic_count &&
               memcmp(left->topics, right->topics, left->topic_count * sizeof(uint16_t)) == 0;
    }
    return same;
}

static bool same_assignment(const struct esk_membership *a, const struct esk_membership *b) {
    bool same = a->topic_count == b->topic_count;
    for (uint32_t t = 0; t < a->topic_count && same; t++) {
        const struct esk_group_topic *left = &a->topics[t];
        const struct esk_group_topic *right = &b->topics[t];
        same = left->id == right->id && left->partition_count == right->partition_count &&
               memcmp(left->owners, right->owners, left->partition_count * sizeof(uint16_t)) == 0;
    }
    return same;
}

static void assign_evenly(void *, struct esk_membership *made) {
    esk_membership_assign(made);
}

bool esk_membership_edit(const struct esk_membership *old, struct esk_group_edit *edits,
                         size_t count, struct esk_membership *made) {
    return esk_membership_edit_with(old, edits, count, assign_evenly, nullptr, made);
}

bool esk_membership_edit_with(const struct esk_membership *old, struct esk_group_edit *edits,
                              size_t count,
                              void (*assign)(void *context, struct esk_membership *made),
                              void *context, struct esk_membership *made) {
    struct drafts drafts;
    *made = (struct esk_membership){0};
    draft_members(&drafts, old, edits, count);
    bool joins = false;
    if (list_topics(&drafts, made) > ESK_GROUP_PARTITIONS_MAX) {
        for (size_t i = 0; i < count; i++) {
            if (edits[i].join && edits[i].err == ESK_OK) {
                esk_limit_refuse(ESK_LIMIT_GROUP_MEMBERS);
                edits[i].err = ESK_ERR_GROUP_FULL;
                joins = true;
            }
        }
    }
    if (joins) { /* Some joins were rejected, so repeat the edit without them. */
        free(drafts.items);
        esk_membership_fini(made);
        return esk_membership_edit_with(old, edits, count, assign, context, made);
    }
    list_members(&drafts, made);
    copy_owners(&drafts, made);
    free(drafts.items);
    assign(context, made);
    if (same_members(old, made) && same_assignment(old, made)) {
        esk_membership_fini(made);
        return false;
    }
    return true;
}

struct esk_membership esk_membership_copy(const struct esk_membership *membership) {
    struct esk_membership copy = *membership;
    if (copy.group_metadata != nullptr) {
        esk_block_retain(copy.group_metadata);
    }
    copy.members = esk_alloc((copy.member_count + 1) * sizeof(copy.members[0]));
    copy.topics = esk_alloc((copy.topic_count + 1) * sizeof(copy.topics[0]));
    size_t total = 0;
    for (uint32_t i = 0; i < copy.member_count; i++) {
        total += membership->members[i].topic_count;
    }
    uint16_t *topics = copy.subscriptions = esk_alloc_zeroed(total, sizeof(*topics));
    for (uint32_t i = 0; i < copy.member_count; i++) {
        copy.members[i] = membership->members[i];
        if (copy.group_metadata != nullptr) {
            esk_block_retain(copy.members[i].member_state);
        }
        copy.members[i].topics =
            memcpy(topics, copy.members[i].topics, copy.members[i].topic_count * sizeof(*topics));
        topics += copy.members[i].topic_count;
    }
    for (uint32_t i = 0; i < copy.topic_count; i++) {
        copy.topics[i] = membership->topics[i];
        size_t size = copy.topics[i].partition_count * sizeof(copy.topics[i].owners[0]);
        copy.topics[i].owners = esk_alloc(size);
        memcpy(copy.topics[i].owners, membership->topics[i].owners, size);
    }
    return copy;
}
