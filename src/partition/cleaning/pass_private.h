/* SPDX-License-Identifier: Apache-2.0 */
/* The framework that retention and compaction share for a pass over a shard's partitions. A request
 * that arrives during a pass is served by the next pass. A pass is inside the gate (log/job.h). */
#pragma once

#include "partition/cleaning/cleaning.h"

/* The common state of a pass, and the first member of each kind's own struct. */
struct eski_pass {
    struct eski_passes *passes;
    struct esk_log_shard *shard;
    /* Drives the iteration. While a visit is suspended, the pass's kind may use it. */
    struct eski_job job;
    bool has_left_gate;
    struct esk_timer timer; /* For use by the pass's kind; stopped when the pass ends. */
    bool everything; /* A request wants all possible work done, not only the work that pays off. */
    uint64_t *group_ids; /* The Raft group ids of the shard's partitions when the pass began. */
    size_t count, next;
};

/* The callbacks of one kind of pass. `asked` is the link of an esk_retention_pass or an
 * esk_compaction_pass. */
struct eski_pass_kind {
    size_t size; /* The size of the kind's own struct. */
    bool (*wants_everything)(const struct esk_link *asked);
    void (*begin)(struct eski_pass *pass);
    /* Processes one partition. Returns false to suspend the pass until eski_pass_walk_on. */
    bool (*visit)(struct eski_pass *pass, struct esk_partition *partition);
    /* Called when all partitions were visited or the shard is stopping. The kind must then call
     * eski_pass_finish, at once or later. */
    void (*walked)(struct eski_pass *pass);
    void (*answer)(const struct eski_pass *pass, struct esk_link *asked);
};

/* Queues a request, and starts a pass unless one is running. */
void eski_pass_request(struct eski_passes *passes, struct esk_log_shard *shard,
                       struct esk_link *asked);
void eski_pass_walk_on(struct eski_pass *pass);
/* Lets a stop continue without a pass that may never finish. May be called repeatedly. */
void eski_pass_leave_gate(struct eski_pass *pass);
/* Completes the pass's requests, frees the pass, and starts the next one if a request is
 * waiting. */
void eski_pass_finish(struct eski_pass *pass);
/* Returns whether cleaning must not start new work. */
static inline bool eski_cleaning_is_stopping(const struct esk_log_shard *shard) {
    return shard->failed || shard->stopping || shard->no_waits;
}

/* --- retention.c and compact.c, for eski_cleaner --- */

extern const struct eski_pass_kind eski_retention_kind;
extern const struct eski_pass_kind eski_compaction_kind;
void eski_log_start_applied(struct esk_partition *partition);
/* Starts what this replica's files need to follow its holes (compact_holes.c). */
void eski_holes_check(struct esk_partition *partition);
void eski_retention_stop(struct esk_log_shard *shard);
/* Makes the running pass end soon, without waiting for it. */
void eski_compaction_stop(struct esk_log_shard *shard);
void eski_compaction_on_checkpoint(struct esk_partition *partition);
