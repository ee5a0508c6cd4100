/* SPDX-License-Identifier: Apache-2.0 */
/* The parts of the coordinator that handle members of server-assigned groups. All functions run in
 * the coordinator's loop. */
#pragma once

#include "broker/groups/commit_batch.h"
#include "broker/groups/coordinator_op_private.h"

static inline int64_t eski_consumer_group_setting(const struct eski_consumer_group *group,
                                                  enum esk_group_setting_id id) {
    return esk_group_setting(&group->coordinator->shard->catalogue.group_settings,
                             eski_consumer_group_name(group), id);
}

/* Returns the member, or nullptr if there is none. `state` may be nullptr. */
static inline const struct esk_group_member *
eski_member_with_id(const struct esk_consumer_group_state *state, uint64_t member_id) {
    uint32_t at = state == nullptr ? 0 : esk_membership_find(&state->membership, member_id);
    return state == nullptr || at == state->membership.member_count
               ? nullptr
               : &state->membership.members[at];
}

/* --- Member sessions and their timeouts (member_sessions.c) --- */

void eski_member_sessions_expire(struct esk_timer *timer);
/* Creates and drops sessions so that they match the group's stored members. */
void eski_member_sessions_sync(struct eski_consumer_group *group);
/* Drops the sessions of members that are not in `membership`, or all sessions if it is nullptr. */
void eski_member_sessions_drop(struct eski_consumer_group *group,
                               const struct esk_membership *membership);
void eski_member_session_set_timeout(struct eski_consumer_group *group, uint64_t member_id,
                                     uint64_t in_ms);
/* Restarts the member's session timeout, but not beyond the deadline of a pending revocation. */
void eski_member_session_renew(struct eski_consumer_group *group,
                               const struct esk_group_member *member);

/* --- HTTP and ES01 members (http_members.c) --- */

/* Parses a member id. Returns 0, which matches no member, if the text is malformed. */
uint64_t eski_member_id_parse(struct esk_slice text);
/* Returns whether the member with this id has the partition. `state` may be nullptr. */
bool eski_member_has_partition(const struct esk_consumer_group_state *state,
                               struct esk_slice member_id, uint64_t topic, uint32_t partition);
/* Answers the job of an HTTP or ES01 member at once, or adds it to the group's queue. */
void eski_member_job_start(struct eski_member_job *job);
/* Renews the session of the job's member, provided that the member belongs to the caller. */
void eski_member_session_renew_for_job(struct eski_consumer_group *group,
                                       const struct eski_member_job *job);
/* Makes the session of an HTTP or ES01 member remember the names of its topics: those of its
 * `join`, or the stored ones if that is nullptr. The stored ones can still include a deleted topic.
 */
void eski_member_remember_topics(struct eski_consumer_group *group, uint64_t member_id,
                                 const struct eski_member_job *join);
/* Fills in the response to a join, a heartbeat or an assignment request. `group` may be nullptr. */
enum esk_err eski_member_report(struct eski_consumer_group *group, struct eski_member_job *job);

/* --- Kafka members, and the topic directory (server_assigned.c) --- */

/* Returns the topic directory, borrowed until the catalogue changes. */
struct esk_topic_directory *
eski_topic_directory_current(struct eski_group_coordinator *coordinator);
/* Returns whether a rebalance round could have an update for this member even if its heartbeat
 * reports nothing new. The member must have a member state. */
bool eski_member_needs_round(struct eski_consumer_group *group,
                             const struct esk_group_member *member);
/* The first function submits the call of a Kafka member, and the second completes it. */
void eski_server_assigned_submit(struct eski_coordinator_op *op,
                                 struct esk_server_assigned_call *call);
void eski_server_assigned_answer(struct eski_coordinator_op *op,
                                 struct esk_server_assigned_call *call, enum esk_err err);
enum esk_group_phase eski_server_assigned_phase(const struct esk_consumer_group_state *state);

/* --- Checking a member's identity and epoch (fencing.c) --- */

const struct esk_group_member *eski_member_named(const struct esk_consumer_group_state *state,
                                                 struct esk_slice name);
/* Checks the member's identity and epoch. Returns ESK_ERR_UNKNOWN_MEMBER, or for a wrong epoch
 * ESK_ERR_STALE_EPOCH (ESK_ERR_GENERATION for a classic member). */
enum esk_err eski_server_assigned_check_epoch(const struct esk_consumer_group_state *state,
                                              const struct esk_member_identity *identity);
enum esk_err eski_server_assigned_check_commit(struct eski_consumer_group *group,
                                               const struct esk_commit_batch *batch);

/* Keeps the task offsets of a member's call in its session, unless the shard's reports would exceed
 * a quarter of its memory for groups (member_sessions.c). */
void eski_member_session_keep_task_offsets(struct eski_consumer_group *group,
                                           const struct esk_group_member *member,
                                           const struct esk_server_assigned_call *call);

uint64_t eski_member_session_timeout_ms(const struct eski_consumer_group *group,
                                        const struct esk_member_state *member_state);
/* Adds the causes of a round's new generation to the group's history. Call it before the sessions
 * of the departed members are dropped. */
void eski_round_events_add(struct eski_consumer_group *group,
                           const struct esk_rebalance_round *round);
