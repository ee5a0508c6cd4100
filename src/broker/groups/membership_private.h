/* SPDX-License-Identifier: Apache-2.0 */
/* The ownership of groups by API keys, and the jobs in a group's queue of changes. */
#pragma once

#include "broker/core/broker_private.h"
#include "broker/groups/membership.h"
#include "broker/metadata/changes.h"
#include "groups/server_assigned/rebalance_round.h"

/* --- Ownership of groups by API keys --- */

enum eski_ownership {
    ESKI_OWNED,   /* The caller may use the group. */
    ESKI_UNOWNED, /* The group has no owner; a join or a commit makes the caller its owner. */
    ESKI_FOREIGN,
};
/* Returns the caller's relation to the group, according to this shard's copy of the catalogue. */
enum eski_ownership eski_consumer_group_ownership(const struct esk_broker_shard *shard,
                                                  struct esk_slice group, uint64_t owner,
                                                  bool admin);
enum esk_err eski_foreign_group_error(struct esk_slice group, struct esk_error *error);
enum esk_err eski_unknown_group_error(struct esk_slice group, struct esk_error *error);
/* Both fill in the error for an operation that the kind of group does not allow. The first returns
 * `err`, for a share group. The second returns ESK_ERR_CONFLICT, for a group with classic
 * members. */
enum esk_err eski_queue_conflict(enum esk_err err, struct esk_error *error);
enum esk_err eski_classic_conflict(struct esk_error *error);
/* Returns ESK_ERR_GROUP_NAME for "." and "..", which are valid only for existing groups. */
enum esk_err eski_check_new_name(struct esk_slice group, struct esk_error *error);

/* A catalogue change that makes the caller the owner of an unowned group. It is embedded in the op
 * that needs the change. */
struct eski_owner_assignment {
    struct esk_change change;
    struct esk_slice group; /* Borrowed until `done`. */
    uint64_t owner;
    bool admin;
    /* If set, the change fails with ESK_ERR_LIMIT when too many groups have an owner. */
    bool is_new_group;
    bool is_adopted;     /* See esk_owners_is_adopted. */
    uint64_t owners_max; /* Internal. */
    /* An error's text is in change.error. */
    void (*done)(struct eski_owner_assignment *owner_assignment, enum esk_err err);
};
uint64_t eski_consumer_group_owners_max(const struct esk_broker *broker);
void eski_owner_assignment_start(struct esk_broker_shard *home,
                                 struct eski_owner_assignment *owner_assignment);

/* --- Member jobs: the changes that wait in a group's queue --- */

enum eski_member_action : uint8_t {
    ESKI_JOIN,
    ESKI_LEAVE,
    ESKI_HEARTBEAT,
    ESKI_ASSIGNMENT,
    ESKI_GROUP_DELETE,
    /* Removes a member whose session expired. This and the later actions are internal. */
    ESKI_EXPIRE,
    ESKI_REBALANCE, /* Recomputes the assignment after topics were deleted or have grown. */
    ESKI_CALL,      /* The call of a Kafka member, which arrived in a coordinator op. */
};

struct eski_assigned_partition {
    uint64_t topic;
    uint32_t partition;
};

/* One member operation, or one change that the coordinator initiated. A job stays in the
 * coordinator's shard. During a rebalance, a helper thread reads it. */
struct eski_member_job {
    struct esk_link link; /* Links the job into the group's queue or into a rebalance. */
    enum eski_member_action action;
    struct eski_coordinator_op *op;         /* nullptr if the coordinator initiated the change. */
    struct esk_member_operation *operation; /* nullptr for an internal action. */
    struct esk_slice group;                 /* Borrowed from the op or the group. */
    uint64_t member_id;
    uint64_t owner;
    bool admin;
    struct esk_group_topic *topics; /* For a join: the topics, sorted by id. */
    uint32_t topic_count;
    /* The job's call in a rebalance round, or nullptr if the job is a membership edit. */
    struct esk_server_assigned_call *call;
    struct esk_server_assigned_call http_call;
    /* Outputs: */
    struct esk_error error;
    bool needs_owner; /* The group is unowned, so the op assigns the owner and runs again. */
    enum esk_member_status status;
    uint64_t generation;
    struct eski_assigned_partition *held;
    size_t held_count;
};

/* Ends the job and completes its op. Call it in the coordinator's loop. */
void eski_member_answer(struct eski_member_job *job, enum esk_err err);

/* Works like esk_broker_group_delete, but treats the groups of redrives like any other. */
void eski_group_delete_one(struct esk_broker_shard *shard, struct esk_member_operation *operation);
