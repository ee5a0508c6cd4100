/* SPDX-License-Identifier: Apache-2.0 */
/* Implements disk_window.h. */
#include "platform/disk_window.h"

#include "base/min_max.h"
#include "base/time_units.h"

#include <string.h>

#define TOLERATED_NS (5 * ESK_NS_PER_MS)
#define BULK_GOAL_NS (40 * ESK_NS_PER_MS)
#define PEAK_FADING 0.98
#define COMPRESSED_UNITS 6
#define COMPRESSED_JOURNAL_UNITS 16

static uint64_t bytes_in(double rate, uint64_t ns) {
    return (uint64_t)(rate * (double)ns);
}

static void update_peak(struct esk_disk_window *window, double rate) {
    double sustained = ESK_MIN(window->rates[0], window->rates[1]);
    sustained = ESK_MIN(sustained, rate);
    window->peak_rate = ESK_MAX(window->peak_rate * PEAK_FADING, sustained);
    window->rates[1] = window->rates[0];
    window->rates[0] = rate;
}

/* The base rises only if bulk work cannot have caused the latency. Otherwise a queue would raise
 * the goal, which would allow a longer queue. It follows the lowest of several samples, because a
 * base that a short stall had raised could not fall for as long as bulk work fills the queue. */
static void update_base(struct esk_disk_window *window, double rate, uint64_t latency_ns) {
    if (latency_ns < window->base_ns || window->bytes == window->unit_bytes ||
        bytes_in(rate, latency_ns) < window->unit_bytes) {
        uint64_t *samples_ns = window->base_samples_ns;
        memmove(samples_ns + 1, samples_ns, (ESK_DISK_BASE_SAMPLES - 1) * sizeof(*samples_ns));
        samples_ns[0] = ESK_MIN(latency_ns, 2 * window->base_ns + TOLERATED_NS);
        for (size_t i = 0; i < ESK_DISK_BASE_SAMPLES && samples_ns[i] > 0; i++) {
            latency_ns = ESK_MIN(latency_ns, samples_ns[i]);
        }
        window->base_ns = (3 * window->base_ns + latency_ns) / 4;
    }
}

struct esk_disk_window esk_disk_window_idle(uint64_t unit_bytes) {
    uint64_t bytes = ESK_DISK_WINDOW_UNITS_IDLE * unit_bytes;
    return (struct esk_disk_window){.unit_bytes = unit_bytes,
                                    .bytes = bytes,
                                    .journal_bytes = bytes / ESK_JOURNAL_WINDOW_DIVISOR};
}

void esk_disk_window_adapt(struct esk_disk_window *window, const struct esk_disk_period *period) {
    uint64_t latency_ns = period->flush_count > 0 ? period->flush_ns / period->flush_count : 0;
    double rate = (double)period->bytes / (double)period->duration_ns;
    update_peak(window, rate);
    if (period->has_compressed_journals) {
        window->bytes = COMPRESSED_UNITS * window->unit_bytes;
        window->journal_bytes = COMPRESSED_JOURNAL_UNITS * window->unit_bytes;
        return;
    }
    if (period->flush_count > 0) {
        update_base(window, rate, latency_ns);
    }
    uint64_t goal_ns = ESK_MAX(window->base_ns * 5 / 2,
                               period->has_only_bulk_producers ? BULK_GOAL_NS : TOLERATED_NS);
    uint64_t bytes = latency_ns > goal_ns       ? window->bytes / 4 * 3
                     : latency_ns > goal_ns / 2 ? window->bytes / 8 * 9
                                                : window->bytes * 2;
    uint64_t justified =
        ESK_MAX(bytes_in(rate, 2 * goal_ns), ESK_DISK_WINDOW_UNITS_IDLE * window->unit_bytes);
    bytes = ESK_MIN(bytes, justified);
    bytes = ESK_MAX(bytes, bytes_in(window->peak_rate, goal_ns));
    bytes = ESK_MIN(bytes, ESK_DISK_WINDOW_UNITS_MAX * window->unit_bytes);
    window->bytes = ESK_MAX(bytes, window->unit_bytes);
    /* The higher goal does not widen the journals' queues, because their bytes are written twice.
     */
    bytes = period->has_only_bulk_producers ? bytes * TOLERATED_NS / BULK_GOAL_NS : bytes;
    window->journal_bytes = ESK_MAX(bytes / ESK_JOURNAL_WINDOW_DIVISOR, window->unit_bytes / 2);
}
