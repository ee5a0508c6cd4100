/* SPDX-License-Identifier: Apache-2.0 */
/* The lock on a partition's files. Functions run in the shard's event loop or, before the start, in
 * the recovery thread.
 *
 * Each use of the files is acquired before it begins, and released when it ends. A table in
 * file_lock.c says which uses keep which others from beginning. Most users only test the lock, and
 * otherwise do something else. A repair, an installation and a removal wait for it. A use that is
 * awaited already excludes what it will exclude, so a waiter cannot starve.
 *
 * Reads need no lock, because they hold their file open, and check afterwards that its segment
 * still exists. Jobs of the shard's writer thread run in order, so they need none among themselves.
 */
#pragma once

#include "base/list.h"
#include "platform/executor.h"

struct esk_partition;

/* The uses are bits, so that they combine into sets. Each has at most one holder or waiter. */
enum eski_file_use {
    ESKI_USE_FLUSH = 1 << 0,            /* A tail flush on the writer thread or in recovery. */
    ESKI_USE_CONCURRENT_FLUSH = 1 << 1, /* A checkpoint or installation on a syncer thread. */
    ESKI_USE_DIRECT_WRITE = 1 << 2,     /* A tail flush that writes unapplied batches too. */
    ESKI_USE_CHECKPOINT = 1 << 3,       /* A checkpoint is being appended to the journal. */
    ESKI_USE_COMPACTION = 1 << 4,       /* A compaction pass is at this partition. */
    /* Retention drops segments. That takes effect at once, so this use is tested but never held. */
    ESKI_USE_RETENTION = 1 << 5,
    ESKI_USE_REPAIR = 1 << 6,       /* An attempt to repair a file. */
    ESKI_USE_INSTALLATION = 1 << 7, /* The installation of a leader's snapshot. */
    ESKI_USE_REMOVAL = 1 << 8,      /* The deletion of all files. It is never released. */
};
#define ESKI_USE_ANY_FLUSH (ESKI_USE_FLUSH | ESKI_USE_CONCURRENT_FLUSH | ESKI_USE_DIRECT_WRITE)

struct eski_file_lock {
    unsigned held, awaited;  /* Sets of uses. */
    struct esk_link waiters; /* A list of struct eski_file_waiter. */
};

/* Returns whether one of `uses` is held or awaited. */
bool eski_file_lock_has(const struct esk_partition *partition, unsigned uses);
/* Returns whether `use` may be acquired now. */
bool eski_file_lock_allows(const struct esk_partition *partition, enum eski_file_use use);
/* Asserts that `use` is allowed. The partition must be retained until the release. */
void eski_file_lock_acquire(struct esk_partition *partition, enum eski_file_use use);
/* Wakes the waiters, but runs none of their code. */
void eski_file_lock_release(struct esk_partition *partition, enum eski_file_use use);

/* A waiter's owner retains the partition. It must also be inside the gate (job.h), or else cancel
 * the wait when the shard stops. All members are internal. */
struct eski_file_waiter {
    struct esk_partition *partition;
    enum eski_file_use use;
    void (*retry)(struct eski_file_waiter *waiter);
    struct esk_link link;
    struct esk_timer timer; /* Runs `retry`. Unlike a mail, it can be cancelled. */
};

/* Begins to wait. The loop runs `retry` soon, after each release of a use, and whenever only one
 * reference to the partition remains, until eski_file_lock_take succeeds or the wait is cancelled.
 */
void eski_file_lock_wait(struct eski_file_waiter *waiter, struct esk_partition *partition,
                         enum eski_file_use use, void (*retry)(struct eski_file_waiter *waiter));
/* Ends the wait and acquires its use, or returns false if a holder still excludes that use. */
bool eski_file_lock_take(struct eski_file_waiter *waiter);
void eski_file_lock_cancel(struct eski_file_waiter *waiter);
/* Schedules the `retry` of each waiter. */
void eski_file_lock_wake(struct esk_partition *partition);
