/* SPDX-License-Identifier: Apache-2.0 */
/* Runs a function in the loop of every shard that has a journal, repeatedly until that shard's part
 * is done, and then runs `done` in the home shard. */
#pragma once

#include "broker/core/broker_private.h"

enum eski_visited {
    ESKI_VISIT_DONE,
    ESKI_VISIT_AGAIN, /* Work is left: visit again in a later iteration of the same loop. */
    ESKI_VISIT_WAITS, /* Visit again after eski_visit_resume has been called. */
};

/* Owned by the caller, and must stay valid until `done`. */
struct eski_visits {
    struct esk_broker_shard *home;
    /* Runs in the visited shard's loop. Shards are visited concurrently unless one_by_one is
     * set. */
    enum eski_visited (*visit)(struct eski_visits *visits, struct esk_broker_shard *shard);
    /* Runs in the home shard's loop, never inside the starting call. May free the struct. */
    void (*done)(struct eski_visits *visits);
    /* If set, only the shards for which it is true are visited, of which there must be one. It runs
     * in the home shard's loop, and excludes one_by_one. */
    bool (*concerns)(const struct eski_visits *visits, const struct esk_broker_shard *shard);
    /* Visits the shards one after another from shard 0, so `visit` may write shared data. */
    bool one_by_one;
    bool reaches_all; /* Also visits the shards without a journal. */
    bool is_bundled;  /* Shares its changes of thread with other work; see rpc/bundle.c. */
    /* Internal state: */
    struct eski_visit *mails; /* Indexed by shard. */
    uint32_t waiting;
};

/* Starts the visits, in the home shard's loop. They count as an operation, so a stop waits for
 * them. */
void eski_visits_start(struct eski_visits *visits);
/* Schedules the next visit of the shard. Call it in that shard's loop, once for each
 * ESKI_VISIT_WAITS; the call may come before `visit` has returned that value. */
void eski_visit_resume(struct eski_visits *visits, struct esk_broker_shard *shard);
/* Lets a visit see the records that were acknowledged before it (partition/write_caching.h), in one
 * partition or, with nullptr, in all that the shard leads. After ESK_ERR_AGAIN, the visit returns
 * ESKI_VISIT_WAITS, and repeats this call in its next run. Other errors are those of the wait. */
enum esk_err eski_visit_await_early_batches(struct eski_visits *visits,
                                            struct esk_broker_shard *shard,
                                            struct esk_partition *partition);
