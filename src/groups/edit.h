/* SPDX-License-Identifier: Apache-2.0 */
/* Computes the next generation of a group's membership from joins and leaves, including the new
 * assignment. The functions are pure and are meant to run on a helper thread. */
#pragma once

#include "groups/membership.h"

struct esk_group_edit {
    bool join;   /* true for a join, false for a leave */
    bool forced; /* A leave that the coordinator decided; the member's API key is not checked. */
    /* Input: the member's id; in a join, 0 or an unknown id creates a new member. Output: the id
     * that the member has. */
    uint64_t member_id;
    uint64_t fresh_id; /* For a join: a random id to use if a member is created. */
    /* The owner id of the caller's API key, which all rotations of a key share; 0 is anonymous. */
    uint64_t owner;
    /* For a join: the subscribed topics (id and partition_count), sorted by id without
     * duplicates. */
    const struct esk_group_topic *topics;
    uint32_t topic_count;
    /* Input and output. An edit that already has an error is skipped.
     * - ESK_ERR_FORBIDDEN: the member belongs to another API key.
     * - ESK_ERR_GROUP_FULL: the group would have too many members or partitions.
     * - ESK_ERR_NOT_FOUND: the member that is to leave is unknown. */
    enum esk_err err;
};

/* Returns whether the caller `owner` may act for a member created by `member_owner`. Owner 0 is
 * anonymous: any key may use an anonymous member, and with authentication off all members are
 * usable. */
static inline bool esk_group_member_fits(uint64_t member_owner, uint64_t owner) {
    return member_owner == owner || member_owner == 0 || owner == 0;
}

/* Applies the edits to *old in order and stores the result in *made. Returns false, and leaves
 * *made empty, if nothing changed. */
bool esk_membership_edit(const struct esk_membership *old, struct esk_group_edit *edits,
                         size_t count, struct esk_membership *made);
/* Works like esk_membership_edit, but calls `assign` once instead of esk_membership_assign. */
bool esk_membership_edit_with(const struct esk_membership *old, struct esk_group_edit *edits,
                              size_t count,
                              void (*assign)(void *context, struct esk_membership *made),
                              void *context, struct esk_membership *made);

/* Returns a copy, which the caller frees with esk_membership_fini. */
struct esk_membership esk_membership_copy(const struct esk_membership *membership);
