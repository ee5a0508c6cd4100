/* SPDX-License-Identifier: Apache-2.0 */
/* Removes a running group's members, so that they join again and start at its committed offsets.
 * Everything runs in the coordinator's loop. */
#pragma once

#include "broker/groups/coordinator_private.h"

#define ESKI_DISMISSAL_REASON "an admin reset the group's offsets"

/* Removes the members of a classic group that has some and is not being converted (classic.c). */
void eski_classic_dismiss(struct eski_consumer_group *group);
/* Starts the removal of a server-assigned group's members, who cannot commit from now on. */
void eski_members_dismiss(struct eski_consumer_group *group);
/* Notes that the topic is being reset. Call it after each eski_members_dismiss, and also for a
 * group that has no members, because an earlier reset may have removed them. `group` may be
 * nullptr. */
void eski_dismissal_note_reset(struct eski_consumer_group *group, uint64_t topic);
/* Returns whether a removal of either kind may not be durable yet. */
bool eski_dismissal_is_pending(const struct eski_consumer_group *group);

/* Notes that an HTTP or ES01 client learns of its removal, leaves or joins again. */
void eski_dismissal_note_call(struct eski_consumer_group *group, const struct eski_member_job *job);
/* Notes that a consumer has read the commit of a partition, or all commits if `partition` is -1.
 * `group` may be nullptr. */
void eski_dismissal_note_read(const struct eski_consumer_group *group, struct esk_slice topic,
                              int32_t partition);
/* Returns ESK_ERR_NOT_HELD if a commit over HTTP or ES01 may be for records that a dismissed member
 * has read before the topic's reset. `group` may be nullptr, and `member_id` empty. */
enum esk_err eski_dismissal_check_commit(const struct eski_consumer_group *group, uint64_t topic,
                                         uint32_t partition, struct esk_slice member_id,
                                         struct esk_error *error);
void eski_dismissals_destroy(struct eski_dismissals *dismissals);

#define ESKI_MARK_BYTES 40
/* Returns the metadata for the commits of a reset, in `text`. It is empty unless the group has lost
 * HTTP or ES01 members to a reset. `group` may be nullptr. Times are the offset partition's. */
struct esk_slice eski_dismissal_make_mark(const struct eski_consumer_group *group, int64_t now_ms,
                                          char text[ESKI_MARK_BYTES]);
/* Returns the metadata for the commit with which a member replaces `old`, which may be nullptr. */
struct esk_slice eski_dismissal_keep_mark(const struct esk_committed *old, int64_t now_ms);
/* Works like eski_dismissal_check_commit for a reset that an earlier coordinator has made. */
enum esk_err eski_dismissal_check_mark(struct esk_broker_shard *shard,
                                       const struct esk_consumer_group_state *state,
                                       const struct esk_committed *old, struct esk_slice member_id,
                                       struct esk_error *error);
