/* SPDX-License-Identifier: Apache-2.0 */
/* A share group in its coordinator. Calls are processed in batches: a call batch reads the applied
 * state, serves the waiting calls, writes one entry and then answers the calls. No decoded window
 * outlives its batch, so a failed write or a leader change leaves nothing to undo. */
#pragma once

#include "broker/groups/coordinator_op_private.h"
#include "broker/queues/call.h"

struct eski_queue_op {
    struct eski_coordinator_op op;
    struct esk_link link;
    enum esk_err outcome; /* The call's result, provided that the batch's write succeeds. */
};

/* Exists while the share group has members or a call batch in progress. */
struct eski_queue {
    /* Maps member ids to struct esk_queue_member. group->queue_members points here. */
    struct esk_map members;
    struct eski_consumer_group *group;
    int32_t epoch;
    struct esk_timer timer; /* Fires when the next member's session expires. */
    struct esk_link waiting;
    struct esk_link in_batch; /* The calls of the call batch whose log entry is being written. */
    struct esk_link scan_waiters; /* See struct eski_consumer_group. */
    struct esk_submit submit;
    bool is_writing;
    bool is_late; /* The call batch's log entry is waiting for disk space. */
};

static inline struct eski_queue *eski_queue_of(const struct eski_consumer_group *group) {
    return group == nullptr || group->queue_members == nullptr
               ? nullptr
               : ESK_CONTAINER(group->queue_members, struct eski_queue, members);
}

static inline int64_t eski_queue_setting(const struct eski_queue *queue,
                                         enum esk_group_setting_id id) {
    return esk_group_setting(&queue->group->coordinator->shard->catalogue.group_settings,
                             eski_consumer_group_name(queue->group), id);
}

/* Starts the timer of a queue's background work (queue.c). A long pause is shortened to end
 * together with those of other queues, so that many idle queues wake the shards only a few times a
 * second. */
void eski_queue_pause(struct esk_loop *loop, struct esk_timer *timer, uint64_t pause_ms);

/* Checks that the op's group is a share group (queue.c). Returns ESK_ERR_GROUP_KIND for another
 * kind of group, and ESK_ERR_NOT_FOUND if the name is unused. */
enum esk_err eski_queue_check(const struct eski_coordinator_op *op);
/* Returns ESK_ERR_UNAVAILABLE if this shard's memory budget for groups is exhausted. */
enum esk_err eski_queue_check_room(const struct esk_broker_shard *shard, struct esk_error *error);
struct eski_queue *eski_queue_make(const struct eski_coordinator_op *op);
/* Removes expired members, or all members if the coordinator term has ended. Frees the queue if it
 * is then idle. */
void eski_queue_maintain(struct eski_queue *queue);
void eski_queue_remove_member(struct eski_queue *queue, struct esk_slice id);

/* Returns how many partitions the topic, which must exist, had when the group began to read it
 * (added_partitions.c). Call this before creating a window, so that the count is stored first.
 * `known` caches the results until the new windows have been written. */
uint32_t eski_queue_initial_partitions(const struct eski_queue *queue, struct esk_u64_map *known,
                                       uint64_t topic);

/* Puts the calling process's number into the holder id of a call that is being served (gateways.c).
 */
void eski_queue_gateway_mark(struct esk_queue_call *call);
/* Returns the bit set of the gateways whose process has ended. */
uint64_t eski_queue_gateways_ended(const struct esk_broker_shard *shard);

/* Implements `run` for the op of a call, which is a struct eski_queue_op (call.c). */
void eski_queue_enqueue(struct eski_coordinator_op *op);

/* Serves a call in this shard's coordinator, and never forwards it to a later one (call.c). The
 * caller sets request.done. */
void eski_queue_call_here(struct esk_broker_shard *shard, struct esk_queue_call *call);
/* Implements `serve` for an RPC whose struct begins with a struct esk_queue_call. */
void eski_queue_call_serve(struct esk_rpc *rpc, struct esk_partition *partition);

/* Finds or cancels the call's job in its window, which is nullptr if the group has not started in
 * the partition (job.c). `state` may be nullptr. */
enum esk_err eski_queue_serve_job(const struct esk_broker_shard *shard,
                                  const struct esk_consumer_group_state *state,
                                  const struct esk_queue_limits *rules,
                                  struct esk_queue_window *window, struct esk_queue_call *call);

struct esk_queue_take;
/* Gives a take the defaults of a group without has_safe_defaults (rules.c). */
void eski_queue_take_use_old_defaults(struct esk_queue_take *take);
/* Returns whether any of the group's workers may get records of aborted transactions. */
bool eski_queue_may_show_uncommitted(const struct esk_broker_shard *shard,
                                     const struct esk_consumer_group_state *state);
/* Returns the rules for a group that this shard coordinates, at the present time. */
struct esk_queue_limits eski_queue_rules(const struct esk_broker_shard *shard,
                                         struct esk_slice group);
/* Opens and normalizes the stored window of a partition, with its schedule (counts.c). Returns
 * false if there is none. `state` may be nullptr. */
bool eski_queue_window_load(const struct esk_consumer_group_state *state, uint64_t topic,
                            uint32_t partition, const struct esk_queue_limits *rules,
                            struct esk_queue_window *window);
/* Returns a partition's row of queue_totals (offsets.h), with what the window has added to it. */
struct esk_committed eski_queue_totals_row(const struct esk_consumer_group_state *state,
                                           uint64_t topic, uint32_t partition,
                                           const struct esk_queue_window *window);

/* Implements esk_broker.add_queue_signs (counts.c). */
void eski_queue_add_signs(const struct esk_broker_shard *shard,
                          const struct esk_consumer_group_state *state, struct esk_arena *arena,
                          struct esk_group_view *view);

/* Serves calls from `waiting` and moves them to `in_batch` (call_batch.c). Returns the entry's
 * payload, or nullptr if there is nothing to write. */
struct esk_block *eski_queue_run_batch(struct eski_queue *queue);
