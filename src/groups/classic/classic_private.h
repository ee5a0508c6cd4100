/* SPDX-License-Identifier: Apache-2.0 */
/* Internals of a classic group. classic.c handles calls using phases.c, which uses members.c. */
#pragma once

#include "base/min_max.h"
#include "groups/classic/classic.h"

/* --- members.c --- */

/* Encodes a member. The caller owns the returned block. */
struct esk_block *eski_classic_pack(const struct esk_classic_member_metadata *about);
/* Returns how many bytes a member with this encoding counts against the memory limits. */
size_t eski_classic_cost(const struct esk_block *bytes);
/* Checks whether memory use may grow from `before` to `after` bytes. Returns ESK_ERR_GROUP_FULL at
 * the group's limit, and ESK_ERR_UNAVAILABLE at the limit that all groups of the coordinator
 * share. Existing members may exceed that limit (esk_limit_holder_max). */
enum esk_err eski_classic_check_room(const struct esk_classic *group, size_t before, size_t after,
                                     bool is_new_member);
/* Replaces the member's metadata with `bytes`, and takes ownership of the block. If `member` is
 * nullptr, creates a pending member. Returns the member. */
struct esk_classic_member *eski_classic_put(struct esk_classic *group,
                                            struct esk_classic_member *member,
                                            struct esk_block *bytes);
/* Moves a pending member to the end of the list of joined members. */
void eski_classic_add_member(struct esk_classic *group, struct esk_classic_member *member);
void eski_classic_remove(struct esk_classic *group, struct esk_classic_member *member);
/* Restarts the member's session timeout. */
void eski_classic_renew_session(struct esk_classic *group, struct esk_classic_member *member);
/* Answers the member's waiting call, if any. With ESK_OK, the answer is filled in from the group's
 * current state. */
void eski_classic_complete_call(struct esk_classic *group, struct esk_classic_member *member,
                                enum esk_err err);
bool eski_classic_all_support(const struct esk_classic *group, struct esk_slice protocol);
/* Returns the protocol that most members prefer among the protocols that all members support. The
 * leader's order of preference breaks a tie. */
struct esk_slice eski_classic_select_protocol(const struct esk_classic *group);

static inline void eski_classic_wake_at(struct esk_classic *group, uint64_t time_ms) {
    group->due_ms = ESK_MIN(time_ms, group->due_ms);
}

static inline void eski_classic_set_text(struct esk_buffer *buffer, struct esk_slice text) {
    buffer->size = 0;
    esk_buffer_append(buffer, text.data, text.size);
}

/* --- phases.c --- */

/* Reports a joined member's event to the host. A departure is reported before the member is
 * removed. `call` is nullptr unless the member itself has caused the event. */
void eski_classic_report(struct esk_classic *group, const struct esk_classic_member *member,
                         enum esk_rebalance_cause cause, const struct esk_classic_call *call,
                         struct esk_slice reason);
/* Extends the initial rebalance delay, if it is running, because a new member has joined. */
void eski_classic_extend_initial_delay(struct esk_classic *group);
/* Removes a member, and starts a rebalance unless the member was pending (it had an id but had not
 * joined). */
void eski_classic_evict(struct esk_classic *group, struct esk_classic_member *member);
/* Ends the JOINING phase if no further member is awaited. */
void eski_classic_advance(struct esk_classic *group);
