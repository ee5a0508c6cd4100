/* SPDX-License-Identifier: Apache-2.0 */
/* Implements disk_throttle.h. */
#include "platform/disk_throttle.h"

#include "base/min_max.h"
#include "base/time_units.h"

/* With its bursts, a volume of 125 MB/s stays below this rate. */
#define MB_PER_SECOND_MAX 160
/* A lower rate gets no compressed journals, so it is not worth the timers. */
#define MB_PER_SECOND_MIN 35
#define PEAK_SHARE_MIN 0.8
#define PEAK_SPAN_NS (120 * ESK_NS_PER_S)
#define LATENESS_SPAN_NS (300 * ESK_NS_PER_MS)
/* A flush has queued if it takes this much longer than the processor can explain. */
#define QUEUED_FLUSH_NS (3 * ESK_NS_PER_MS)
#define WAKE_UPS_PER_FLUSH 2
#define CONFIRMED_NS (300 * ESK_NS_PER_MS)
#define REMEMBERED_NS (600 * ESK_NS_PER_S)

static double faded(double value, uint64_t span_ns, const struct esk_disk_period *period) {
    return value * (double)span_ns / (double)(span_ns + period->duration_ns);
}

static bool have_flushes_queued(const struct esk_disk_throttle *throttle,
                                const struct esk_disk_period *period) {
    return throttle->recent_timers >= 1 && period->flush_count > 0 &&
           (double)period->flush_ns / (double)period->flush_count >
               QUEUED_FLUSH_NS +
                   WAKE_UPS_PER_FLUSH * throttle->recent_late_ns / throttle->recent_timers;
}

void esk_disk_throttle_note_period(struct esk_disk_throttle *throttle,
                                   const struct esk_disk_period *period, double smoothed_rate,
                                   uint64_t now_ns) {
    throttle->recent_timers = faded(throttle->recent_timers, LATENESS_SPAN_NS, period) +
                              (double)atomic_exchange(&throttle->timer_count, 0);
    throttle->recent_late_ns = faded(throttle->recent_late_ns, LATENESS_SPAN_NS, period) +
                               (double)atomic_exchange(&throttle->late_ns, 0);
    throttle->peak_rate = ESK_MAX(faded(throttle->peak_rate, PEAK_SPAN_NS, period), smoothed_rate);
    const double rate = (double)period->bytes * ESK_NS_PER_US / (double)period->duration_ns;
    throttle->wants_timers = rate >= MB_PER_SECOND_MIN && throttle->peak_rate <= MB_PER_SECOND_MAX;
    if (throttle->wants_timers && rate >= PEAK_SHARE_MIN * throttle->peak_rate &&
        rate <= MB_PER_SECOND_MAX && have_flushes_queued(throttle, period)) {
        throttle->queued_ns = ESK_MIN(throttle->queued_ns + period->duration_ns, CONFIRMED_NS);
    } else {
        throttle->queued_ns -= ESK_MIN(throttle->queued_ns, period->duration_ns / 2);
    }
    if (throttle->queued_ns == CONFIRMED_NS) {
        throttle->throttled_until_ns = now_ns + REMEMBERED_NS;
    }
}

void esk_disk_throttle_note_timer(struct esk_disk_throttle *throttle, uint64_t late_ns) {
    throttle->late_ns += late_ns;
    throttle->timer_count++;
}

bool esk_disk_is_throttled(const struct esk_disk_throttle *throttle, uint64_t now_ns) {
    return now_ns < throttle->throttled_until_ns && throttle->peak_rate <= MB_PER_SECOND_MAX;
}
