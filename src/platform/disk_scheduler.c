/* SPDX-License-Identifier: Apache-2.0 */
/* Implements disk_scheduler.h with a mutex, a clock and waits around the decisions of disk_queue.c.
 * Event loops take the mutex too, so no I/O happens under it. */
#include "platform/disk_scheduler.h"

#include "base/align.h"
#include "base/list.h"
#include "base/memory.h"
#include "base/min_max.h"
#include "platform/condition.h"
#include "platform/disk_load.h"
#include "platform/disk_queue_private.h"
#include "platform/huge_page.h"

#include <stdlib.h>

#define PRODUCER_NS ESK_NS_PER_S /* A producer counts for this long after its batch. */

struct waiter {
    struct eski_disk_request request;
    pthread_cond_t granted;
};

struct esk_disk_scheduler {
    struct esk_platform *platform;
    struct esk_disk_sizes sizes;
    /* Copies of the queue's values, for readers that take no lock. */
    atomic_uint_fast64_t window_bytes, journal_bytes, saturated_until_ns;
    atomic_uint_fast64_t service_until_ns, bulk_until_ns;
    struct esk_disk_load load;
    pthread_mutex_t mutex; /* Protects the queue. */
    struct eski_disk_queue queue;
};

static void publish(struct esk_disk_scheduler *scheduler) {
    const struct eski_disk_queue *queue = &scheduler->queue;
    atomic_store_explicit(&scheduler->window_bytes, queue->window.bytes, memory_order_relaxed);
    atomic_store_explicit(&scheduler->journal_bytes, queue->window.journal_bytes,
                          memory_order_relaxed);
    atomic_store(&scheduler->saturated_until_ns, queue->saturated_until_ns);
}

struct esk_disk_scheduler *esk_disk_scheduler_create(struct esk_platform *platform,
                                                     const struct esk_disk_sizes *sizes) {
    static const struct esk_disk_sizes usual = {.unit_bytes = ESK_DISK_UNIT_BYTES,
                                                .chunk_bytes = ESK_HUGE_PAGE_BYTES};
    struct esk_disk_scheduler *scheduler = esk_alloc_zeroed(1, sizeof(*scheduler));
    scheduler->platform = platform;
    scheduler->sizes = sizes != nullptr ? *sizes : usual;
    scheduler->load.unit_bytes = scheduler->sizes.unit_bytes;
    pthread_mutex_init(&scheduler->mutex, nullptr);
    eski_disk_queue_init(&scheduler->queue, scheduler->sizes.unit_bytes);
    publish(scheduler);
    return scheduler;
}

void esk_disk_scheduler_destroy(struct esk_disk_scheduler *scheduler) {
    if (scheduler != nullptr) {
        eski_disk_queue_fini(&scheduler->queue);
        pthread_mutex_destroy(&scheduler->mutex);
        free(scheduler);
    }
}

struct esk_disk_sizes esk_disk_sizes(const struct esk_disk_scheduler *scheduler) {
    return scheduler->sizes;
}

/* Takes the mutex, and gives the queue the time. Returns whether the period is over. */
static bool lock_within_period(struct esk_disk_scheduler *scheduler) {
    uint64_t now_ns = esk_monotonic_ns(scheduler->platform);
    pthread_mutex_lock(&scheduler->mutex);
    return eski_disk_queue_set_time(&scheduler->queue, now_ns);
}

/* Takes the mutex, and ends the period if it is over. */
static void lock(struct esk_disk_scheduler *scheduler) {
    if (lock_within_period(scheduler)) {
        uint64_t now_ns = scheduler->queue.now_ns;
        struct esk_disk_period period = scheduler->queue.period;
        period.duration_ns = now_ns - scheduler->queue.period_began_ns;
        esk_disk_load_note_period(&scheduler->load, &period, now_ns);
        if (scheduler->sizes.needs_compression) {
            scheduler->load.compression.is_on = true;
        }
        scheduler->queue.period.has_compressed_journals = scheduler->load.compression.is_on;
        eski_disk_queue_end_period(&scheduler->queue,
                                   now_ns < atomic_load(&scheduler->bulk_until_ns) &&
                                       now_ns >= atomic_load(&scheduler->service_until_ns));
        publish(scheduler);
    }
}

/* --- Permits --- */

static void wake_granted(struct esk_disk_scheduler *scheduler) {
    struct eski_disk_request *request;
    while ((request = eski_disk_queue_grant(&scheduler->queue)) != nullptr) {
        esk_condition_wake(&ESK_CONTAINER(request, struct waiter, request)->granted);
    }
}

static struct esk_disk_permit acquire(struct esk_disk_scheduler *scheduler, enum esk_disk_work work,
                                      size_t wanted_bytes, bool prefers_whole) {
    if (scheduler == nullptr) {
        return (struct esk_disk_permit){.bytes = wanted_bytes};
    }
    struct waiter waiter;
    pthread_cond_init(&waiter.granted, nullptr);
    lock(scheduler);
    eski_disk_queue_push(&scheduler->queue, &waiter.request, work, wanted_bytes, prefers_whole);
    /* In parts below the backlog's size, a direct write would pay the disk's latency several times,
     * and the copying of tails would fall behind the journal. */
    if (work != ESK_DISK_READ &&
        esk_disk_load_favours_latency(&scheduler->load, scheduler->queue.now_ns)) {
        uint64_t most = scheduler->load.backlog_bytes * 3 / 2;
        most = ESK_ALIGN_UP(most, (uint64_t)ESK_FILE_ALIGNMENT);
        waiter.request.permit.bytes =
            ESK_MAX(waiter.request.permit.bytes, ESK_MIN(wanted_bytes, most));
    }
    wake_granted(scheduler);
    while (esk_deadline_queued(&waiter.request.turn)) {
        esk_condition_wait(&waiter.granted, &scheduler->mutex, ESKI_DISK_HUNG_NS);
        pthread_mutex_unlock(&scheduler->mutex);
        (void)lock_within_period(scheduler); /* The wait counts in the period that it ends. */
        eski_disk_queue_note_wait(&scheduler->queue, &waiter.request);
        wake_granted(scheduler);
    }
    pthread_mutex_unlock(&scheduler->mutex);
    pthread_cond_destroy(&waiter.granted);
    return waiter.request.permit;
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
    if (scheduler == nullptr) {
        return;
    }
    lock(scheduler);
    eski_disk_queue_release(&scheduler->queue, permit);
    wake_granted(scheduler);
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
    lock(scheduler);
    esk_disk_load_note_flush(&scheduler->load, ESK_MAX(duration_ns, scheduler->sizes.flush_ns_min),
                             bytes + scheduler->queue.used_bytes, scheduler->queue.now_ns);
    eski_disk_queue_note_flush(&scheduler->queue, bytes, duration_ns);
    pthread_mutex_unlock(&scheduler->mutex);
}

void esk_disk_report_batch(struct esk_disk_scheduler *scheduler, bool is_bulk, uint64_t now_ns) {
    atomic_uint_fast64_t *until_ns =
        is_bulk ? &scheduler->bulk_until_ns : &scheduler->service_until_ns;
    if (is_bulk && atomic_load_explicit(until_ns, memory_order_relaxed) <= now_ns) {
        /* A bulk producer's first batches looked like those of a service. A real one writes again.
         */
        atomic_store(&scheduler->service_until_ns, now_ns + ESKI_DISK_PERIOD_NS);
    }
    /* All journals share the value, so it is rarely written. */
    if (atomic_load_explicit(until_ns, memory_order_relaxed) + ESKI_DISK_PERIOD_NS <
        now_ns + PRODUCER_NS) {
        atomic_store_explicit(until_ns, now_ns + PRODUCER_NS, memory_order_relaxed);
    }
}

struct esk_disk_load *esk_disk_load_of(struct esk_disk_scheduler *scheduler) {
    return &scheduler->load;
}

uint64_t esk_disk_window_bytes(const struct esk_disk_scheduler *scheduler) {
    return atomic_load_explicit(&scheduler->window_bytes, memory_order_relaxed);
}

uint64_t esk_disk_journal_window_bytes(const struct esk_disk_scheduler *scheduler) {
    return atomic_load_explicit(&scheduler->journal_bytes, memory_order_relaxed);
}

bool esk_disk_has_producers(const struct esk_disk_scheduler *scheduler, uint64_t now_ns) {
    uint64_t until_ns =
        ESK_MAX(atomic_load(&scheduler->service_until_ns), atomic_load(&scheduler->bulk_until_ns));
    return now_ns + PRODUCER_NS < until_ns + ESKI_DISK_BOUNDED_NS;
}

bool esk_disk_is_saturated(const struct esk_disk_scheduler *scheduler, uint64_t now_ns) {
    return now_ns < atomic_load(&scheduler->saturated_until_ns);
}

struct esk_disk_scheduler_stats esk_disk_scheduler_stats(struct esk_disk_scheduler *scheduler) {
    const struct eski_disk_queue *queue = &scheduler->queue;
    lock(scheduler);
    const struct esk_disk_scheduler_stats stats = {queue->window.bytes, queue->bulk_bytes,
                                                   queue->waited_ns, queue->requests.count};
    pthread_mutex_unlock(&scheduler->mutex);
    return stats;
}
