/* SPDX-License-Identifier: Apache-2.0 */
/* The parts that the group coordinator (coordinator_private.h) delegates to: memory budgets,
 * rebalances, deletion, classic groups, authorization and expiry. */
#pragma once

#include "broker/groups/membership_private.h"
#include "observe/limits.h"

struct esk_consumer_group_state;
struct eski_consumer_group;
struct eski_group_coordinator;

/* --- Memory budgets (memory.c); each failed check counts as a refusal at that limit --- */
struct esk_limit_usage eski_consumer_group_memory(const struct esk_broker_shard *shard);
/* Adds up the share groups' schedules, which takes a pass over all groups. */
struct esk_limit_usage eski_delayed_job_memory(const struct esk_broker_shard *shard);
struct esk_limit_usage eski_assignment_memory(const struct esk_broker_shard *shard);
struct esk_limit_usage eski_member_state_memory(const struct esk_broker_shard *shard);
/* Returns whether the memory for this shard's groups has room for a new group with `bytes`. */
bool eski_groups_have_room(const struct esk_broker_shard *shard, size_t bytes);
/* Returns whether a group may grow by `bytes`. `state` is nullptr for a new group. */
bool eski_group_has_room(const struct esk_broker_shard *shard,
                         const struct esk_consumer_group_state *state, size_t bytes);
/* The same, but a lack of room is not counted as a refusal. */
bool eski_group_growth_fits(const struct esk_broker_shard *shard,
                            const struct esk_consumer_group_state *state, size_t bytes);
/* Returns whether open transactions may stage `bytes` more of new values for existing commits. */
bool eski_staged_commits_have_room(const struct esk_broker_shard *shard, size_t bytes);
/* Returns whether the shard's memory budget allows a server-assigned group another member. */
bool eski_assignments_have_room(const struct esk_broker_shard *shard);

/* Starts a rebalance with the queued changes up to the first deletion (rebalance.c). Calls
 * eski_consumer_group_run_next when it is done. */
void eski_rebalance_start(struct eski_consumer_group *group);
/* Starts the deletion at the head of the queue (deletion.c). Calls eski_consumer_group_run_next
 * when it is done. */
void eski_consumer_group_delete_start(struct eski_consumer_group *group);
/* Returns whether an open transaction has staged offsets that deleting the group would drop. */
bool eski_can_purge_staged(const struct esk_broker_shard *shard, struct esk_slice group);

/* These functions connect a classic group's state machine to the coordinator (classic.c):
 * - add_event and answer are the callbacks of struct esk_classic_host.
 * - restore creates the machine from the stored members.
 * - stop cancels the machine's timer and fails its waiting calls.
 * - destroy frees the machine, on any thread.
 * - retire stops and destroys the machine if there is one, which must have no members. */
void eski_classic_add_event(struct esk_classic *machine, struct esk_rebalance_event *event);
void eski_classic_answer(struct esk_classic_call *call, enum esk_err err);
void eski_classic_restore(struct eski_consumer_group *group);
void eski_classic_stop(struct eski_consumer_group *group);
void eski_classic_destroy(struct eski_consumer_group *group);
void eski_classic_retire(struct eski_consumer_group *group);
/* Resumes a stopped machine. With `reassigns`, also makes the members rejoin, as is needed after a
 * group has reverted to the classic protocol. */
void eski_classic_resume(struct eski_consumer_group *group, bool reassigns);

/* Fails the waiting calls at the end of a coordinator term, and destroys the machine unless a write
 * of its metadata is still in flight. */
void eski_classic_abandon(struct eski_consumer_group *group);

/* Returns the value for the owner row of an ownerless group that `owner` uses (ownerless.c). */
uint64_t eski_consumer_group_next_owner(const struct esk_broker_shard *coordinator,
                                        struct esk_slice group, uint64_t owner);
/* Checks that the caller may use the group (ownerless.c). Returns ESK_ERR_FORBIDDEN if the group
 * belongs to another key, or if it has no owner and the caller may not read every topic that the
 * group has commits for or subscribes to. */
enum esk_err eski_consumer_group_authorize(const struct esk_broker_shard *coordinator,
                                           struct esk_slice group, uint64_t owner, bool admin,
                                           struct esk_error *error);
/* Returns whether the group has state, staged offsets or a row among the owners (ownerless.c). */
bool eski_consumer_group_has_state(const struct esk_broker_shard *coordinator,
                                   struct esk_slice group);
/* Checks that a caller who may use the group may also seek it, or delete it or its offsets
 * (ownerless.c). Returns ESK_OK or ESK_ERR_FORBIDDEN. */
enum esk_err eski_consumer_group_authorize_control(const struct esk_broker_shard *coordinator,
                                                   struct esk_slice group, uint64_t owner,
                                                   bool admin, struct esk_error *error);

/* Schedules the next scan for expired commits (expiry.c). */
void eski_expiry_arm(struct eski_group_coordinator *coordinator);

/* Adds the topics that the group's members subscribe to, keyed by id, to `topics` (views.c).
 * `state` and `group` may be nullptr. */
void eski_consumer_group_subscribed_topics(const struct esk_broker_shard *shard,
                                           const struct esk_consumer_group_state *state,
                                           const struct eski_consumer_group *group,
                                           struct esk_u64_map *topics);
/* Returns whether the metadata of every member can be read as a subscription (views.c). */
bool eski_classic_subscriptions_are_valid(const struct esk_classic *classic);
