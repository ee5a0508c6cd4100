/* SPDX-License-Identifier: Apache-2.0 */
/* Each tap is a bounded queue with a token bucket that holds one second of its rate. */
#include "server/trace/trace.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "base/time_units.h"

#include <pthread.h>
#include <stdlib.h>

#define TAP_BYTES_MAX (1u << 20)

struct tap {
    struct esk_trace_filter filter;
    struct esk_link events;
    size_t bytes;
    uint64_t paid_until_ns;
    uint64_t skipped;
};

struct esk_trace {
    atomic_uint open_count;
    pthread_mutex_t lock;
    uint64_t last_tap;
    struct tap taps[ESK_TRACE_TAPS_MAX];
};

struct esk_trace *esk_trace_create(void) {
    struct esk_trace *trace = esk_alloc_zeroed(1, sizeof *trace);
    pthread_mutex_init(&trace->lock, nullptr);
    return trace;
}

void esk_trace_destroy(struct esk_trace *trace) {
    if (trace != nullptr) {
        ESK_ASSERT(!esk_trace_is_watched(trace));
        pthread_mutex_destroy(&trace->lock);
        free(trace);
    }
}

bool esk_trace_is_watched(const struct esk_trace *trace) {
    return trace != nullptr && atomic_load_explicit(&trace->open_count, memory_order_relaxed) > 0;
}

/* Takes the lock and returns the tap. The lock is held even if the result is nullptr. */
static struct tap *lock_tap(struct esk_trace *trace, uint64_t id) {
    pthread_mutex_lock(&trace->lock);
    for (struct tap *tap = trace->taps; tap < trace->taps + ESK_TRACE_TAPS_MAX; tap++) {
        if (tap->filter.tap == id) {
            return tap;
        }
    }
    return nullptr;
}

bool esk_trace_open(struct esk_trace *trace, struct esk_trace_filter *filter) {
    ESK_ASSERT(filter->rate > 0);
    struct tap *tap = lock_tap(trace, 0);
    if (tap != nullptr) {
        filter->tap = ++trace->last_tap;
        *tap = (struct tap){.filter = *filter};
        esk_list_init(&tap->events);
        atomic_fetch_add(&trace->open_count, 1);
    }
    pthread_mutex_unlock(&trace->lock);
    return tap != nullptr;
}

static size_t event_bytes(const struct esk_trace_event *event) {
    return sizeof *event + (event->frame != nullptr ? event->frame->size : 0);
}

void esk_trace_event_destroy(struct esk_trace_event *event) {
    esk_block_release(event->frame);
    free(event);
}

void esk_trace_close(struct esk_trace *trace, uint64_t id) {
    struct tap *tap = lock_tap(trace, id);
    ESK_ASSERT(tap != nullptr);
    for (struct esk_link *link = tap->events.next, *next; link != &tap->events; link = next) {
        next = link->next;
        esk_trace_event_destroy(ESK_CONTAINER(link, struct esk_trace_event, link));
    }
    tap->filter.tap = 0;
    atomic_fetch_sub(&trace->open_count, 1);
    pthread_mutex_unlock(&trace->lock);
}

struct esk_trace_event *esk_trace_next(struct esk_trace *trace, uint64_t id) {
    struct tap *tap = lock_tap(trace, id);
    struct esk_trace_event *event = nullptr;
    ESK_ASSERT(tap != nullptr);
    if (!esk_list_empty(&tap->events)) {
        event = ESK_CONTAINER(tap->events.next, struct esk_trace_event, link);
        esk_list_remove(&event->link);
        tap->bytes -= event_bytes(event);
    }
    pthread_mutex_unlock(&trace->lock);
    return event;
}

uint64_t esk_trace_take_skipped(struct esk_trace *trace, uint64_t id) {
    struct tap *tap = lock_tap(trace, id);
    ESK_ASSERT(tap != nullptr);
    uint64_t skipped = tap->skipped;
    tap->skipped = 0;
    pthread_mutex_unlock(&trace->lock);
    return skipped;
}

void esk_trace_filters(struct esk_trace *trace,
                       struct esk_trace_filter filters[ESK_TRACE_TAPS_MAX]) {
    pthread_mutex_lock(&trace->lock);
    for (unsigned i = 0; i < ESK_TRACE_TAPS_MAX; i++) {
        filters[i] = trace->taps[i].filter;
    }
    pthread_mutex_unlock(&trace->lock);
}

bool esk_trace_admit(struct esk_trace *trace, uint64_t id, uint64_t now_ns) {
    struct tap *tap = lock_tap(trace, id);
    bool is_admitted = false;
    if (tap != nullptr) {
        uint64_t until_ns = ESK_MAX(tap->paid_until_ns, now_ns) + ESK_NS_PER_S / tap->filter.rate;
        /* Half of the capacity is kept for the responses to admitted requests. */
        is_admitted = until_ns <= now_ns + ESK_NS_PER_S && tap->bytes < TAP_BYTES_MAX / 2;
        tap->paid_until_ns = is_admitted ? until_ns : tap->paid_until_ns;
        tap->skipped += !is_admitted;
    }
    pthread_mutex_unlock(&trace->lock);
    return is_admitted;
}

void esk_trace_put(struct esk_trace *trace, uint64_t id, const struct esk_trace_event *event) {
    ESK_ASSERT(id != 0);
    struct tap *tap = lock_tap(trace, id);
    if (tap != nullptr && tap->bytes + event_bytes(event) > TAP_BYTES_MAX) {
        tap->skipped++;
    } else if (tap != nullptr) {
        struct esk_trace_event *copy = esk_alloc(sizeof *copy);
        *copy = *event;
        copy->frame = event->frame != nullptr ? esk_block_retain(event->frame) : nullptr;
        esk_list_append(&tap->events, &copy->link);
        tap->bytes += event_bytes(copy);
    }
    pthread_mutex_unlock(&trace->lock);
}
