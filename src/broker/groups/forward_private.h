/* SPDX-License-Identifier: Apache-2.0 */
/* The coordinator ops that can be forwarded to another node. A field that is added to an operation
 * or a view must also be added to its serde function. */
#pragma once

#include "broker/groups/commit_batch.h"
#include "broker/groups/coordinator_op_private.h"
#include "broker/groups/views.h"
#include "broker/rpc/rpc.h"

extern const struct esk_rpc_kind eski_commit_rpc, eski_member_rpc, eski_group_rpc, eski_groups_rpc;

struct eski_commit_op {
    struct eski_coordinator_op op;
    struct esk_commit_batch *batch;
    struct eski_consumer_group *group; /* Set while the commit's log entry is in flight. */
    size_t growing_bytes;              /* Its part of the coordinator's growing_bytes. */
    struct esk_submit submit;
};

/* The coordinator's part of a commit (commit_batch.c) and of a description (views.c). */
void eski_commit_batch_run(struct eski_coordinator_op *op);
void eski_description_run(struct eski_coordinator_op *op);

struct eski_member_op {
    struct eski_coordinator_op op;
    struct esk_group_request request;
    struct esk_member_operation *operation;
    enum eski_member_action action;
    struct esk_broker_shard *home; /* Set only on the sending node. */
    struct eski_member_job job;
};

/* Prepares a zeroed op and resets the operation's outputs. Implemented in membership.c. */
void eski_member_op_init(struct eski_member_op *member, struct esk_member_operation *operation,
                         enum eski_member_action action);

/* --- Encoding the common fields of a group request (forward.c) --- */
void eski_serde_group_request(struct esk_serde *serde, struct esk_group_request *request);

/* The state for listing the groups of one offset partition in bounded steps (broker/core/steps.h).
 * Implemented in views.c. */
struct eski_consumer_group_scan {
    struct esk_broker_shard *shard;
    uint32_t partition;
    struct esk_group_listing *listing;
    struct esk_arena *arena; /* Holds the views' data. */
    struct esk_buffer views; /* Receives the views. A group may appear twice. */
    /* Internal state, which is zero before the first step. */
    bool is_at_stored;
    uint64_t cursor;                        /* Among the coordinator's new_groups. */
    char last_stored[ESK_ID_BYTES_MAX + 1]; /* The next step continues after this group. */
    size_t step_count;
};
/* Runs one step, and returns true if more steps are needed. Call it in the shard's loop, during the
 * partition's coordinator term. */
bool eski_consumer_group_scan_step(struct eski_consumer_group_scan *scan);
/* Takes ownership of the views, merges them and completes the listing. Call it in the loop of
 * `home`. */
void eski_listing_end(struct esk_broker_shard *home, struct esk_group_listing *listing,
                      struct esk_buffer views, enum esk_err err);
