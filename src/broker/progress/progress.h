/* SPDX-License-Identifier: Apache-2.0 */
/* Reports the lag of consumer groups, and resets their committed offsets (seek). The operations
 * follow the conventions of broker.h. The caller zeroes everything except the inputs, and calls the
 * matching _fini function after `done`.
 *
 * Commits are read before the logs' end offsets, so a group that keeps up never appears to be ahead
 * of the log. */
#pragma once

#include "broker/groups/commit_batch.h"
#include "broker/groups/views.h"
#include "broker/progress/partition_lag.h"

/* The lag at one commit. */
struct esk_commit_lag {
    bool is_known; /* The partition's leader has responded. Otherwise, no other field has a meaning.
                    */
    bool has_readable; /* The commit is below the last stable offset. */
    struct esk_lag lag;
    uint64_t start_offset;
    int64_t undelivered_age_ms; /* The age of the first job that a share group has not delivered. */
    uint32_t undelivered_retention_percent; /* That job's. */
    uint32_t partition_count;               /* The topic's. */
    double topic_produced_per_s;
};

struct esk_group_lag {
    /* The sums of the partitions' positive lags and of their rates, with the highest age and the
     * highest retention_percent. */
    struct esk_lag total;
    /* Partitions that the total omits because their leaders did not respond. */
    uint32_t unavailable_partitions;
    bool is_unconfirmed; /* No leader has confirmed some log end that this operation used. */
    struct esk_commit_lag *commits; /* Indexed like the view's offsets. Totals need with_signs. */
};

struct esk_progress_row {
    struct esk_slice topic;
    uint32_t partition;
    /* The assigned member; nullptr if there is none or it is unknown. */
    const struct esk_member_view *member;
    const struct esk_offset_view *commit; /* nullptr if there is no commit. */
    uint64_t start_offset;
    uint64_t high_watermark;
    struct esk_offset_gaps gaps;
    struct esk_lag lag;
};

struct esk_group_progress {
    struct esk_slice group;
    const struct esk_caller *caller;
    void (*done)(struct esk_group_progress *progress, enum esk_err err);
    /* Outputs: */
    struct esk_group_description description; /* Also holds the error's text. */
    struct esk_progress_row *rows;            /* One row for each partition of the view's topics. */
    size_t row_count;
    struct esk_group_lag lag;
};
/* Reports one group's lag by partition. The errors are those of esk_broker_group_describe. */
void esk_broker_group_progress(struct esk_broker_shard *shard, struct esk_group_progress *progress);

struct esk_group_totals {
    const struct esk_caller *caller;
    bool with_lags;
    bool with_signs; /* Adds what broker/groups/signs.h describes. Needs with_lags. */
    /* Lists only the groups that this node coordinates, and waits for no election: this node's
     * replicas answer even as followers, so the lags count as unconfirmed. */
    bool is_local;
    void (*done)(struct esk_group_totals *totals, enum esk_err err);
    /* Outputs: */
    struct esk_group_listing listing; /* The caller's groups, with their topics. */
    struct esk_group_lag *lags;       /* Indexed like the listing's groups. */
};
void esk_broker_group_totals(struct esk_broker_shard *shard, struct esk_group_totals *totals);

enum esk_seek_target {
    ESK_SEEK_START,
    ESK_SEEK_END,
    ESK_SEEK_TIME, /* The first record with a timestamp of at least `value` ms, or else the end. */
    ESK_SEEK_OFFSET, /* The offset `value`, clamped to the log's start and end. */
    ESK_SEEK_MOVES,  /* The offsets in `moves`, which an earlier dry run returned. */
};

struct esk_group_seek {
    struct esk_slice group;
    const struct esk_caller *caller;
    enum esk_seek_target target;
    int64_t value;
    struct esk_slice topic; /* Empty selects all of the group's topics that the caller may read. */
    const uint32_t *partitions; /* The partitions of `topic`; an empty list selects all. */
    size_t partition_count;
    bool is_dry_run;
    bool may_create; /* With a topic or with moves, a group that does not exist is created. */
    void (*done)(struct esk_group_seek *seek, enum esk_err err);
    /* Outputs: */
    struct esk_commit_item *moves; /* Each has topic, partition, previous and offset set. */
    size_t move_count;
    bool is_created; /* The group did not exist. */
    /* A queue will deliver every job from the new offsets on. ESK_SEEK_MOVES does not set this. */
    bool repeats_jobs;
    bool lacks_group; /* ESK_ERR_NOT_FOUND is about the group. */
    struct esk_arena arena;
    struct esk_error error;
};
/* Resets the commits atomically; they are durable when `done` reports success. Fails with
 * ESK_ERR_NOT_FOUND for an unknown group, topic or partition, and with ESK_ERR_CONFLICT if the
 * group has members or its commits changed meanwhile. */
void esk_broker_group_seek(struct esk_broker_shard *shard, struct esk_group_seek *seek);

static inline void esk_group_progress_fini(struct esk_group_progress *progress) {
    esk_arena_fini(&progress->description.arena);
}
static inline void esk_group_totals_fini(struct esk_group_totals *totals) {
    esk_group_listing_fini(&totals->listing);
}
static inline void esk_group_seek_fini(struct esk_group_seek *seek) {
    esk_arena_fini(&seek->arena);
}
