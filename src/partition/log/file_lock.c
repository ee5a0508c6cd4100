/* SPDX-License-Identifier: Apache-2.0 */
/* Implements file_lock.h, which defines the uses of a partition's files. */
#include "partition/log/file_lock.h"

#include "partition/log/log.h"

/* The flushes that are not ordered with the jobs of the writer thread. */
#define UNORDERED_FLUSHES (ESKI_USE_CONCURRENT_FLUSH | ESKI_USE_DIRECT_WRITE)

/* The table of compatible uses: returns the uses during which `use` must not begin. */
static unsigned excluded_by(enum eski_file_use use) {
    switch (use) {
    case ESKI_USE_FLUSH:
        return ESKI_USE_ANY_FLUSH | ESKI_USE_CHECKPOINT | ESKI_USE_REMOVAL;
    case ESKI_USE_CONCURRENT_FLUSH:
        return ESKI_USE_ANY_FLUSH | ESKI_USE_CHECKPOINT | ESKI_USE_REPAIR | ESKI_USE_REMOVAL;
    case ESKI_USE_DIRECT_WRITE: /* If it begins during a checkpoint, it stores none itself. */
        return ESKI_USE_ANY_FLUSH | ESKI_USE_REPAIR | ESKI_USE_INSTALLATION | ESKI_USE_REMOVAL;
    case ESKI_USE_CHECKPOINT: /* Checkpoints must reach the journal in order. */
        return ESKI_USE_ANY_FLUSH | ESKI_USE_CHECKPOINT;
    case ESKI_USE_COMPACTION:
        return ESKI_USE_COMPACTION | ESKI_USE_REPAIR | ESKI_USE_INSTALLATION | ESKI_USE_REMOVAL;
    case ESKI_USE_RETENTION: /* Compaction protects only the segments that it is rewriting. */
        return ESKI_USE_REPAIR;
    case ESKI_USE_REPAIR: /* During an installation or a removal, it fails before it writes. */
        return UNORDERED_FLUSHES | ESKI_USE_COMPACTION | ESKI_USE_REPAIR;
    case ESKI_USE_INSTALLATION:
        return ESKI_USE_ANY_FLUSH | ESKI_USE_CHECKPOINT | ESKI_USE_COMPACTION | ESKI_USE_REPAIR |
               ESKI_USE_INSTALLATION;
    case ESKI_USE_REMOVAL: /* Other threads than the writer would recreate the files. */
        return UNORDERED_FLUSHES | ESKI_USE_COMPACTION | ESKI_USE_REMOVAL;
    }
    return ~0u;
}

bool eski_file_lock_has(const struct esk_partition *partition, unsigned uses) {
    return ((partition->file_lock.held | partition->file_lock.awaited) & uses) != 0;
}

bool eski_file_lock_allows(const struct esk_partition *partition, enum eski_file_use use) {
    return !eski_file_lock_has(partition, excluded_by(use));
}

void eski_file_lock_acquire(struct esk_partition *partition, enum eski_file_use use) {
    ESK_ASSERT(eski_file_lock_allows(partition, use));
    partition->file_lock.held |= use;
}

void eski_file_lock_release(struct esk_partition *partition, enum eski_file_use use) {
    ESK_ASSERT(partition->file_lock.held & use);
    partition->file_lock.held &= ~(unsigned)use;
    eski_file_lock_wake(partition);
}

/* --- Waiting for the files --- */

static void run_retry(struct esk_timer *timer) {
    struct eski_file_waiter *waiter = ESK_CONTAINER(timer, struct eski_file_waiter, timer);
    waiter->retry(waiter);
}

static void schedule_retry(struct eski_file_waiter *waiter) {
    struct esk_loop *loop = waiter->partition->shard->loop;
    esk_timer_start(loop, &waiter->timer, esk_loop_now_ns(loop));
}

void eski_file_lock_wake(struct esk_partition *partition) {
    const struct esk_link *waiters = &partition->file_lock.waiters;
    for (struct esk_link *link = waiters->next; link != waiters; link = link->next) {
        schedule_retry(ESK_CONTAINER(link, struct eski_file_waiter, link));
    }
}

void eski_file_lock_wait(struct eski_file_waiter *waiter, struct esk_partition *partition,
                         enum eski_file_use use, void (*retry)(struct eski_file_waiter *waiter)) {
    ESK_ASSERT(!eski_file_lock_has(partition, use));
    *waiter = (struct eski_file_waiter){
        .partition = partition, .use = use, .retry = retry, .timer.run = run_retry};
    partition->file_lock.awaited |= use;
    esk_list_append(&partition->file_lock.waiters, &waiter->link);
    schedule_retry(waiter);
}

void eski_file_lock_cancel(struct eski_file_waiter *waiter) {
    struct esk_partition *partition = waiter->partition;
    ESK_ASSERT(!esk_list_empty(&waiter->link));
    partition->file_lock.awaited &= ~(unsigned)waiter->use;
    esk_list_remove(&waiter->link);
    esk_timer_stop(partition->shard->loop, &waiter->timer);
}

/* Waiters ignore each other, because two that exclude each other would otherwise wait forever. */
bool eski_file_lock_take(struct eski_file_waiter *waiter) {
    struct eski_file_lock *lock = &waiter->partition->file_lock;
    if (lock->held & excluded_by(waiter->use)) {
        return false;
    }
    eski_file_lock_cancel(waiter);
    lock->held |= waiter->use;
    return true;
}
