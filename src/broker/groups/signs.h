/* SPDX-License-Identifier: Apache-2.0 */
/* The parts of a group's view from which the status finds its problems. They come from the memory
 * of the coordinator, so they begin anew when the coordinator moves. */
#pragma once

#include "base/serde.h"
#include "groups/rebalance_history.h"

struct esk_partition_signs {
    /* The unread offsets that were deleted lately, and the time since the last deletion. */
    uint64_t removed_count, removed_age_ms;
    /* The other fields describe a share group; see queues/window.h. */
    uint64_t next_offset;
    uint32_t available, held, delayed, archiving;
    uint64_t skipped_ahead; /* Delayed or cancelled jobs from next_offset on. It is not sent. */
    bool is_full;           /* No new record is delivered until an unfinished one is finished. */
    uint64_t asked_age_ms, delivered_age_ms;
    /* With delayed jobs, the age of the first unfinished job says nothing about a backlog. These
     * fields then do. */
    bool has_delays;
    bool starts_with_retry; /* The first unfinished job waits after a failed delivery. */
    uint64_t due_age_ms;    /* About how long the available jobs have waited for a worker. */
    /* The jobs that were lately given up without a dead letter: how many, the lowest offset, and
     * the time since the last. */
    uint64_t given_up_count, given_up_offset, given_up_age_ms;
    /* The jobs that keep failing, and the lowest of their offsets. */
    uint32_t failing_count;
    uint64_t failing_offset;
};

struct esk_group_signs {
    /* With scope.members, the last events, newest first. Otherwise, the last troubling one. */
    struct esk_rebalance_event *rebalances;
    size_t rebalance_count;
    int64_t now_ms; /* By the clock of those events. */
    struct esk_slice dead_letter_error;
    /* The group's activity. */
    int64_t rebalanced_ms; /* The time of the last event, or 0. */
    bool is_new;           /* The group had no commits at that time. */
    struct esk_restarts restarts;
    uint64_t *readers; /* esk_client_key of each Kafka consumer of the group. */
    size_t reader_count;
};

struct esk_broker_shard;
struct esk_consumer_group_state;
struct esk_group_view;
struct eski_consumer_group;

/* Adds the signs to a view whose offsets are filled in. `state` and `group` may be nullptr. It runs
 * in the coordinator's loop. */
void esk_group_signs_add(const struct esk_broker_shard *shard,
                         const struct esk_consumer_group_state *state,
                         const struct eski_consumer_group *group, bool lists_rebalances,
                         struct esk_arena *arena, struct esk_group_view *view);
/* Returns signs that have only the readers. It runs in the coordinator's loop. */
struct esk_group_signs esk_group_readers(struct esk_broker_shard *shard,
                                         const struct esk_consumer_group_state *state,
                                         struct esk_arena *arena);
void esk_group_signs_serde(struct esk_serde *serde, struct esk_group_view *view);
/* Encodes or decodes the signs of delayed jobs, after the activity of all views. */
void esk_group_delays_serde(struct esk_serde *serde, struct esk_group_view *view);
/* Encodes or decodes the activity of the group and its offsets. */
void esk_group_activity_serde(struct esk_serde *serde, struct esk_group_view *view);
/* The same for the jobs that were given up, after the signs of the view's delayed jobs. */
void esk_group_given_up_serde(struct esk_serde *serde, struct esk_group_view *view);
/* The same for the jobs that keep failing, after those of all views. */
void esk_group_failing_serde(struct esk_serde *serde, struct esk_group_view *view);
