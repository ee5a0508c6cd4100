/* SPDX-License-Identifier: Apache-2.0 */
/* The group coordinator. A group is coordinated by the shard that leads the group's offset
 * partition. The durable state is in groups/offsets/offsets.h. In memory, the coordinator adds
 * member sessions, a queue of changes per group, and the state machines of classic groups.
 * Everything runs in the coordinator's event loop.
 *
 * The coordinator's life cycle, per offset partition (broker/core/coordinator_term.h). Requests
 * that arrive in any state but ACTIVE fail with ESK_ERR_NOT_LEADER.
 *
 *              leads and has applied all earlier entries:
 *              loads the groups and restarts their sessions
 *   INACTIVE -----------------------------------------------> ACTIVE
 *      ^                                                        | loses leadership: drops the
 *      |   all work in flight is done, the groups are freed     v sessions, fails waiting calls
 *      +----------------------------------------------------- ENDING
 *
 * A classic group (groups/classic/classic.h). A group that is loaded with members starts in STABLE.
 *
 *           a member             all have joined,             the leader's
 *           joins                or timeout                   assignment is durable
 *   EMPTY ----------> JOINING -------------------> SYNCING -----------------------> STABLE
 *     ^                |   ^                          |                               |
 *     +----------------+   +--------------------------+-------------------------------+
 *      no member is left    a member joins, leaves, expires, changes its protocols or fails to
 *                           sync in time; the leader rejoins a stable group; a write fails
 *
 * A server-assigned group (groups/server_assigned/rebalance_round.h). Its state is derived from the
 * stored members, so one round may pass through several arrows. A group with only HTTP members is
 * always STABLE, and any state leads to EMPTY when the last member goes.
 *
 *           a member                  every member holds its target at the group epoch
 *           joins                  ------------------------------------------------------>
 *   EMPTY ----------> RECONCILING                                                         STABLE
 *     |                 |     ^    <------------------------------------------------------  |
 *     |                 v     |     a new target, or a static member leaves temporarily     |
 *     +--------------> NOT_READY <----------------------------------------------------------+
 *                      streams only: topics are missing or mismatched, or the initial delay runs
 *
 * A classic group of consumers becomes server-assigned when a KIP-848 or HTTP member joins. It
 * reverts to a classic group, in JOINING, once only reconciled classic members remain. */
#pragma once

#include "base/counted_by.h"
#include "base/time_units.h"
#include "broker/core/coordinator_term.h"
#include "broker/groups/coordinator_parts_private.h"
#include "broker/groups/membership_private.h"
#include "groups/rebalance_history.h"
#include "observe/limits.h"
#include "queues/window.h"

#define ESKI_GROUP_MEMORY_FULL                                                                     \
    "the memory for groups and commits is full; delete unused groups or raise --memory"

/* The session of a member of a server-assigned group. */
struct eski_member_session {
    struct esk_deadline deadline;
    struct eski_consumer_group *group;
    uint64_t member_id;
    bool expired;      /* The member's removal is queued; a heartbeat still cancels it. */
    bool is_dismissed; /* A reset removes the member, and no heartbeat cancels that. */
    /* Identifies the pending revocation of partitions from the member; 0 if there is none. */
    uint64_t revocation_id;
    /* The deadline for the member to give up its revoked partitions. Heartbeats do not extend the
     * session beyond it. */
    uint64_t revocation_due_ms;
    /* From the last heartbeat of an HTTP or ES01 member; see struct esk_member_operation. */
    enum { ESKI_UNHEARD, ESKI_TAKES_AT_ONCE, ESKI_HANDS_OVER } manner;
    uint64_t released_generation;
    /* The hashes of the names of an HTTP or ES01 member's topics, including those that were deleted
     * since its join or since the term began. Owned. */
    uint32_t *name_hashes;
    uint32_t name_count;
    uint64_t topics_fingerprint; /* That of the last topic directory without a recreated topic. */
    /* The group's revision when a rebalance round last found no update for this member. */
    uint64_t idle_revision;
    struct esk_block *task_offsets; /* A streams member's last report, or nullptr. */
};

#define ESKI_FORMER_TOPICS_MAX 4

/* The in-memory part of a group that has or had members, or that has work in progress. */
struct eski_consumer_group {
    struct eski_group_coordinator *coordinator;
    uint32_t partition;
    struct esk_u64_map sessions;        /* Keyed by member id. */
    struct eski_dismissals *dismissals; /* See dismissal.c; nullptr if there were none. */
    struct esk_link queue;              /* The waiting changes (struct eski_member_job). */
    /* Starts the queue after other mails that have already arrived, so that their changes are
     * batched. */
    struct esk_mail mail;
    bool busy;                   /* A change is in progress. */
    struct esk_classic *classic; /* nullptr without joined or pending classic members. */
    /* The number of offset commit entries that are submitted but not finished. */
    unsigned commits_out;
    /* A share group's members (queues/members.h); nullptr unless broker/queues is using the group.
     */
    struct esk_map *queue_members;
    /* Not nullptr while the share group stores only its scheduler's findings. A seek or a deletion
     * then waits in this list, because it would take that write for a worker's. */
    struct esk_link *scan_waiters;
    bool deleting;
    /* A rebalance round is converting the classic group to a server-assigned group. */
    bool is_converting;
    /* A rebalance round's result that is submitted but not applied yet, or nullptr. */
    const struct esk_membership *submitted;
    uint64_t revision; /* Incremented whenever the coordinator observes a change of state. */
    /* Identifies the topic directory (the topics and their partition counts) that the target
     * assignment is based on. */
    uint64_t topics_fingerprint;
    /* Coordinator ops that wait for the group's deletion or conversion to end, newest first. */
    struct esk_mail *waiting;
    uint64_t generation; /* The stored generation when it was last observed. */
    bool is_handed_over; /* All members have released what that generation took from them. */
    uint64_t rebalances; /* The number of rebalances since this struct was created. */
    struct esk_rebalance_history history;
    /* Without commits, only these show what the last members subscribed to, and which client they
     * were (esk_client_key). */
    uint64_t former_topics[ESKI_FORMER_TOPICS_MAX], former_reader;
    size_t former_topic_count;
    size_t name_size;
    uint8_t name[] ESK_COUNTED_BY(name_size);
};

struct eski_group_coordinator {
    struct esk_broker_shard *shard;
    struct esk_map groups;
    struct esk_map new_groups;   /* The classic groups whose first generation is not stored yet. */
    struct esk_map blocking_ops; /* By group name; see coordinator_op_private.h. */
    /* The most group memory that the commits in flight may add, and the commits that wait to see
     * whether they still fit afterwards. */
    size_t growing_bytes;
    struct esk_link suspended_commits;
    struct esk_deadlines deadlines;
    struct esk_timer timer;
    uint64_t timer_due_ns; /* 0 if the timer is not running. */
    struct esk_classic_host classic_host;
    struct esk_rebalance_budget histories;
    struct esk_timer expiry_timer;
    uint32_t expiry_turns;
    size_t task_offset_bytes;              /* Of all sessions. */
    struct esk_topic_directory *directory; /* nullptr until it is first needed. */
    /* The dead-letter writers of share groups, by group name. broker/queues frees the map. */
    struct esk_map dead_letter_writers;
    struct esk_map schedulers;    /* Likewise; see broker/queues/scheduler.c. */
    struct esk_map redrive_locks; /* By group name; see broker/queues/redrive_lock.c. */
    /* See broker/queues/gateways.c. Number 0 is never used. */
    struct eski_gateway {
        uint32_t node; /* 0 if the number is unused. */
        uint64_t start;
    } gateways[ESK_QUEUE_GATEWAYS];
    uint32_t newest_gateway;
    /* When this shard last began to coordinate existing share groups; 0 if it never has. */
    uint64_t queues_inherited_ms;
};

/* Call init before the loops run, start in the loop once the shard serves, stop in the loop
 * (possibly several times) while the broker stops, and fini after the loops have ended. */
void eski_group_coordinator_init(struct esk_broker_shard *shard);
void eski_group_coordinator_start(struct esk_broker_shard *shard);
void eski_group_coordinator_stop(struct esk_broker_shard *shard);
void eski_group_coordinator_fini(struct esk_broker_shard *shard);
/* Rebalances the affected groups after a topic's deletion was applied to this offset partition. */
void eski_group_coordinator_on_topic_deleted(struct esk_broker_shard *shard, uint32_t partition);
/* Rebalances the groups whose topics have gained partitions in this shard's catalogue. */
void eski_group_coordinator_on_topic_grown(struct esk_broker_shard *shard);
/* Holds an op's mail, and returns true, if the group is being deleted or converted. The mail is
 * posted again afterwards. */
bool eski_group_coordinator_defer_op(struct esk_broker_shard *shard, struct esk_slice group,
                                     struct esk_mail *mail);

static inline struct esk_slice eski_consumer_group_name(const struct eski_consumer_group *group) {
    return esk_slice(group->name, group->name_size);
}
/* Returns the group's replicated state, or nullptr if it has none. */
static inline const struct esk_consumer_group_state *
eski_consumer_group_get_state(const struct eski_consumer_group *group) {
    return esk_offsets_group(group->coordinator->shard->owned->offsets[group->partition],
                             eski_consumer_group_name(group));
}

/* Returns the first of the partitions that the group begins at their log start, or the topic's
 * partition count if there are none (added_partitions.c). `state` may be nullptr. */
uint32_t eski_first_added_partition(const struct esk_consumer_group_state *state,
                                    const struct esk_topic *topic);
/* Must be called before a commit on the topic is submitted. */
void eski_store_partition_count(const struct eski_consumer_group *group, uint64_t topic_id);

/* Adds the event to the group's history (signs.c). */
void eski_consumer_group_add_event(struct eski_consumer_group *group,
                                   struct esk_rebalance_event *event);

/* Returns false if the coordinator has moved to another node, in which case this shard only
 * finishes the group's work in flight. */
static inline bool eski_consumer_group_is_coordinated(const struct eski_consumer_group *group) {
    return esk_coordinator_term_is_active(group->coordinator->shard, group->partition);
}

/* Returns whether the group has classic members. `group` may be nullptr. */
static inline bool eski_has_classic_members(const struct eski_consumer_group *group) {
    return group != nullptr && group->classic != nullptr && esk_classic_is_occupied(group->classic);
}
static inline bool eski_consumer_group_is_idle(const struct eski_consumer_group *group) {
    return !group->busy && group->commits_out == 0 && group->classic == nullptr &&
           group->queue_members == nullptr;
}
/* Returns whether the group is a share group. Either argument may be nullptr. */
static inline bool eski_is_queue(const struct esk_consumer_group_state *state,
                                 const struct eski_consumer_group *group) {
    return (state != nullptr && state->is_queue) ||
           (group != nullptr && group->queue_members != nullptr);
}
static inline struct esk_partition *eski_offsets_log(const struct esk_broker_shard *shard,
                                                     uint32_t partition) {
    return esk_log_shard_find(shard->owned->log, ESK_FIRST_OFFSET_GROUP + partition);
}
static inline uint64_t eski_now_ms(const struct esk_broker_shard *shard) {
    return esk_loop_now_ns(shard->loop) / ESK_NS_PER_MS;
}

/* Returns the group's in-memory part, or nullptr if it has none. */
struct eski_consumer_group *eski_consumer_group_find(const struct esk_broker_shard *shard,
                                                     struct esk_slice name);
struct eski_consumer_group *eski_consumer_group_obtain(struct esk_broker_shard *shard,
                                                       struct esk_slice name, uint32_t partition);
void eski_consumer_group_release_if_idle(struct eski_consumer_group *group);
/* Queues the deletion of an idle group that has stored state and no members. */
void eski_consumer_group_delete_idle(struct eski_consumer_group *group);

/* Posts the mails that eski_group_coordinator_defer_op has held, in their original order. */
void eski_consumer_group_resume_ops(struct eski_consumer_group *group);
/* Queues a change that the coordinator itself initiates, such as a member's expiry. */
void eski_consumer_group_enqueue_internal(struct eski_consumer_group *group,
                                          enum eski_member_action action, uint64_t member_id);
/* Queues a rebalance if one of the group's topics has more partitions than are assigned. */
void eski_consumer_group_check_topic_growth(struct eski_consumer_group *group);
void eski_consumer_group_enqueue(struct eski_consumer_group *group, struct eski_member_job *job);
/* Starts the next queued change after the current change has finished. If the queue is empty, the
 * group may be freed. */
void eski_consumer_group_run_next(struct eski_consumer_group *group);
