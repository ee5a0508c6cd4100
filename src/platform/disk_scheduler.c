/* SPDX-License-Identifier: Apache-2.0 */
/* Implements disk_scheduler.h. Event loops take the mutex too, so no I/O happens under it. */
#include "platform/disk_scheduler.h"

#include "base/list.h"
#include "base/memory.h"
#include "base/min_max.h"
#include "base/time_units.h"
#include "platform/disk_window.h"

#include <pthread.h>
#include <stdlib.h>
#include <time.h>

#define PERIOD_NS (100 * ESK_NS_PER_MS)
#define BOUNDED_NS (10 * ESK_NS_PER_S)
#define PRODUCER_NS ESK_NS_PER_S /* A producer counts for this long after its batch. */
#define HUNG_NS (250 * ESK_NS_PER_MS)
/* The disk is saturated after this many periods in a row in which a thread waited on average. */
#define SATURATED_PERIODS 8
/* That finding lasts, because the readers' remedy, the page cache, removes the waits. */
#define SATURATED_NS (5 * ESK_NS_PER_S)

struct waiter {
    struct esk_deadline turn; /* Ordered by virtual time. Not queued once the permit is granted. */
    struct esk_disk_permit permit;
    pthread_cond_t granted;
};

struct esk_disk_scheduler {
    struct esk_platform *platform;
    atomic_uint_fast64_t window_bytes, journal_bytes, saturated_until_ns, service_until_ns,
        bulk_until_ns;
    pthread_mutex_t mutex; /* Protects the members that follow. */
    struct esk_disk_window window;
    struct esk_disk_period period;
    uint64_t period_began_ns, bounded_until_ns, progress_ns;
    uint64_t used_bytes, generation; /* Only the permits of this generation count as used. */
    struct esk_deadlines waiters;
    uint64_t virtual_time; /* The turn of the waiter that was served last. */
    uint64_t bulk_bytes, waited_ns, waited_before_ns;
    unsigned waiting_periods;
};

struct esk_disk_scheduler *esk_disk_scheduler_create(struct esk_platform *platform) {
    struct esk_disk_scheduler *scheduler = esk_alloc_zeroed(1, sizeof(*scheduler));
    scheduler->platform = platform;
    scheduler->window_bytes = scheduler->window.bytes = ESK_DISK_WINDOW_BYTES_IDLE;
    scheduler->journal_bytes = ESK_DISK_WINDOW_BYTES_IDLE / ESK_JOURNAL_WINDOW_DIVISOR;
    pthread_mutex_init(&scheduler->mutex, NULL);
    esk_deadlines_init(&scheduler->waiters);
    return scheduler;
}

void esk_disk_scheduler_destroy(struct esk_disk_scheduler *scheduler) {
    if (scheduler != NULL) {
        esk_deadlines_fini(&scheduler->waiters);
        pthread_mutex_destroy(&scheduler->mutex);
        free(scheduler);
    }
}

/* --- With the mutex held --- */

static void end_period(struct esk_disk_scheduler *scheduler, uint64_t now_ns) {
    scheduler->period.duration_ns = now_ns - scheduler->period_began_ns;
    scheduler->period.has_only_bulk_producers = now_ns < atomic_load(&scheduler->bulk_until_ns) &&
                                                now_ns >= atomic_load(&scheduler->service_until_ns);
    esk_disk_window_adapt(&scheduler->window, &scheduler->period);
    atomic_store_explicit(&scheduler->window_bytes, scheduler->window.bytes, memory_order_relaxed);
    atomic_store_explicit(&scheduler->journal_bytes, scheduler->window.journal_bytes,
                          memory_order_relaxed);
    bool has_waited =
        scheduler->waited_ns - scheduler->waited_before_ns >= scheduler->period.duration_ns;
    scheduler->waiting_periods = has_waited ? scheduler->waiting_periods + 1 : 0;
    if (scheduler->waiting_periods >= SATURATED_PERIODS) {
        atomic_store(&scheduler->saturated_until_ns, now_ns + SATURATED_NS);
    }
    scheduler->waited_before_ns = scheduler->waited_ns;
    scheduler->period = (struct esk_disk_period){0};
    scheduler->period_began_ns = now_ns;
}

/* Takes the mutex, and returns the time. */
static uint64_t lock(struct esk_disk_scheduler *scheduler) {
    pthread_mutex_lock(&scheduler->mutex);
    uint64_t now_ns = esk_monotonic_ns(scheduler->platform);
    if (now_ns >= scheduler->period_began_ns + PERIOD_NS) {
        end_period(scheduler, now_ns);
    }
    return now_ns;
}

/* Grants the waiters' permits in their order, for as long as the window has any room. */
static void grant(struct esk_disk_scheduler *scheduler, uint64_t now_ns) {
    struct esk_deadline *turn;
    while ((turn = esk_deadlines_min(&scheduler->waiters)) != NULL) {
        struct waiter *waiter = ESK_CONTAINER(turn, struct waiter, turn);
        if (now_ns < scheduler->bounded_until_ns && scheduler->used_bytes > 0 &&
            scheduler->used_bytes + waiter->permit.bytes > scheduler->window.bytes) {
            return;
        }
        scheduler->virtual_time = turn->due_ns;
        esk_deadlines_remove(&scheduler->waiters, turn);
        scheduler->used_bytes += waiter->permit.bytes;
        scheduler->progress_ns = now_ns;
        waiter->permit.generation = scheduler->generation;
        pthread_cond_signal(&waiter->granted);
    }
}

static void await_grant(struct esk_disk_scheduler *scheduler, struct waiter *waiter,
                        uint64_t since_ns) {
    while (esk_deadline_queued(&waiter->turn)) {
        struct timespec due;
        clock_gettime(CLOCK_MONOTONIC, &due);
        uint64_t ns = (uint64_t)due.tv_nsec + HUNG_NS;
        due =
            (struct timespec){due.tv_sec + (time_t)(ns / ESK_NS_PER_S), (long)(ns % ESK_NS_PER_S)};
        (void)pthread_cond_clockwait(&waiter->granted, &scheduler->mutex, CLOCK_MONOTONIC, &due);
        uint64_t now_ns = esk_monotonic_ns(scheduler->platform);
        scheduler->waited_ns += now_ns - since_ns;
        since_ns = now_ns;
        if (esk_deadline_queued(&waiter->turn) && now_ns >= scheduler->progress_ns + HUNG_NS) {
            scheduler->generation++;
            scheduler->used_bytes = 0;
            grant(scheduler, now_ns);
        }
    }
}

/* --- Permits --- */

static struct esk_disk_permit acquire(struct esk_disk_scheduler *scheduler, enum esk_disk_work work,
                                      size_t wanted_bytes, bool prefers_whole) {
    struct waiter waiter = {.permit.bytes = wanted_bytes};
    if (scheduler == NULL) {
        return waiter.permit;
    }
    pthread_cond_init(&waiter.granted, NULL);
    uint64_t now_ns = lock(scheduler);
    if (now_ns < scheduler->bounded_until_ns) {
        /* With two transfers in the window, the disk works while the next one is prepared. */
        uint64_t units = ESK_MAX(scheduler->window.bytes / 2 / ESK_DISK_PERMIT_BYTES_MIN, 1);
        if (!prefers_whole || wanted_bytes > scheduler->window.bytes) {
            waiter.permit.bytes = ESK_MIN(wanted_bytes, units * ESK_DISK_PERMIT_BYTES_MIN);
        }
        waiter.permit.is_bounded = true;
    }
    esk_deadlines_push(&scheduler->waiters, &waiter.turn,
                       scheduler->virtual_time + waiter.permit.bytes / (size_t)work + 1);
    grant(scheduler, now_ns);
    await_grant(scheduler, &waiter, now_ns);
    pthread_mutex_unlock(&scheduler->mutex);
    pthread_cond_destroy(&waiter.granted);
    return waiter.permit;
}

struct esk_disk_permit esk_disk_acquire(struct esk_disk_scheduler *scheduler,
                                        enum esk_disk_work work, size_t wanted_bytes) {
    return acquire(scheduler, work, wanted_bytes, false);
}

struct esk_disk_permit esk_disk_acquire_whole(struct esk_disk_scheduler *scheduler,
                                              enum esk_disk_work work, size_t wanted_bytes) {
    return acquire(scheduler, work, wanted_bytes, true);
}

void esk_disk_release(struct esk_disk_scheduler *scheduler, struct esk_disk_permit permit) {
    if (scheduler == NULL) {
        return;
    }
    uint64_t now_ns = lock(scheduler);
    scheduler->used_bytes -= permit.generation == scheduler->generation ? permit.bytes : 0;
    scheduler->period.bytes += permit.bytes;
    scheduler->bulk_bytes += permit.bytes;
    grant(scheduler, now_ns);
    pthread_mutex_unlock(&scheduler->mutex);
}

enum esk_err esk_disk_write(struct esk_disk_scheduler *scheduler, enum esk_disk_work work,
                            struct esk_file *file, struct esk_slice bytes, uint64_t position,
                            struct esk_error *error) {
    enum esk_err err = ESK_OK;
    for (size_t at = 0; err == ESK_OK && at < bytes.size;) {
        const struct esk_disk_permit permit = esk_disk_acquire(scheduler, work, bytes.size - at);
        const struct esk_slice part = esk_slice(bytes.data + at, permit.bytes);
        err = esk_file_write(file, &part, 1, position + at, error);
        esk_disk_release(scheduler, permit);
        at += permit.bytes;
    }
    return err;
}

enum esk_err esk_disk_read(struct esk_disk_scheduler *scheduler, struct esk_file *file,
                           void *buffer, size_t size, uint64_t position, unsigned flags,
                           size_t *got, struct esk_error *error) {
    for (*got = 0; *got < size;) {
        const struct esk_disk_permit permit =
            esk_disk_acquire(scheduler, ESK_DISK_READ, size - *got);
        size_t part = 0;
        enum esk_err err = esk_file_read(file, (uint8_t *)buffer + *got, permit.bytes,
                                         position + *got, flags, &part, error);
        esk_disk_release(scheduler, permit);
        *got += part;
        if (err != ESK_OK || part < permit.bytes) {
            return err;
        }
    }
    return ESK_OK;
}

/* --- Measurements --- */

void esk_disk_report_flush(struct esk_disk_scheduler *scheduler, uint64_t bytes,
                           uint64_t duration_ns) {
    if (scheduler != NULL) {
        uint64_t now_ns = lock(scheduler);
        scheduler->bounded_until_ns = now_ns + BOUNDED_NS;
        scheduler->period.bytes += bytes;
        scheduler->period.flush_count++;
        scheduler->period.flush_ns += duration_ns;
        pthread_mutex_unlock(&scheduler->mutex);
    }
}

void esk_disk_report_batch(struct esk_disk_scheduler *scheduler, bool is_bulk, uint64_t now_ns) {
    if (scheduler == NULL) {
        return;
    }
    atomic_uint_fast64_t *until_ns =
        is_bulk ? &scheduler->bulk_until_ns : &scheduler->service_until_ns;
    if (is_bulk && atomic_load_explicit(until_ns, memory_order_relaxed) <= now_ns) {
        /* A bulk producer's first batches looked like those of a service. A real one writes again.
         */
        atomic_store(&scheduler->service_until_ns, now_ns + PERIOD_NS);
    }
    /* All journals share the value, so it is rarely written. */
    if (atomic_load_explicit(until_ns, memory_order_relaxed) + PERIOD_NS < now_ns + PRODUCER_NS) {
        atomic_store_explicit(until_ns, now_ns + PRODUCER_NS, memory_order_relaxed);
    }
}

uint64_t esk_disk_window_bytes(const struct esk_disk_scheduler *scheduler) {
    return atomic_load_explicit(&scheduler->window_bytes, memory_order_relaxed);
}

uint64_t esk_disk_journal_window_bytes(const struct esk_disk_scheduler *scheduler) {
    return atomic_load_explicit(&scheduler->journal_bytes, memory_order_relaxed);
}

bool esk_disk_has_producers(const struct esk_disk_scheduler *scheduler) {
    uint64_t until_ns =
        ESK_MAX(atomic_load(&scheduler->service_until_ns), atomic_load(&scheduler->bulk_until_ns));
    return esk_monotonic_ns(scheduler->platform) + PRODUCER_NS < until_ns + BOUNDED_NS;
}

bool esk_disk_is_saturated(const struct esk_disk_scheduler *scheduler) {
    return scheduler != NULL &&
           esk_monotonic_ns(scheduler->platform) < atomic_load(&scheduler->saturated_until_ns);
}

struct esk_disk_scheduler_stats esk_disk_scheduler_stats(struct esk_disk_scheduler *scheduler) {
    struct esk_disk_scheduler_stats stats = {0};
    if (scheduler != NULL) {
        (void)lock(scheduler);
        stats = (struct esk_disk_scheduler_stats){scheduler->window.bytes, scheduler->bulk_bytes,
                                                  scheduler->waited_ns, scheduler->waiters.count};
        pthread_mutex_unlock(&scheduler->mutex);
    }
    return stats;
}
