/* SPDX-License-Identifier: Apache-2.0 */
/* Implements disk_load.h. */
#include "platform/disk_load.h"

#include "base/min_max.h"
#include "base/sorted.h"
#include "base/time_units.h"

#define SLOW_FLUSH_NS 500000 /* Local SSDs are faster, and network volumes slower. */
/* A direct write takes five flushes' time, in which 125 MB/s write one unit twice for every 0.8 ms
 * that a flush takes. */
#define FLUSH_NS_PER_UNIT 800000
#define BREAK_EVEN_UNITS_MAX 3
#define LOW_MB_PER_SECOND_MAX 90 /* A busy processor can lower the rate this far. */
#define LOW_MB_PER_SECOND_MIN                                                                      \
    20 /* Below this rate, slow flushes have other causes than bandwidth. */
#define LOW_NS (60 * ESK_NS_PER_S)
/* The disk is at its limit when flushes have taken this many times the fastest for AT_LIMIT_NS. */
#define QUEUED_FLUSH_FACTOR 3
#define AT_LIMIT_NS (800 * ESK_NS_PER_MS)
/* The accepted rate follows quickly, because the journal meanwhile builds up unwritten tails. */
#define ACCEPTED_SPAN_S 0.1
#define SHORT_NS ESK_NS_PER_S
/* This outlasts the moment between a round of responses and the next requests. */
#define HEAVY_NS (20 * ESK_NS_PER_MS)
/* The shards report eighths of a unit, so that small batches seldom write the shared counter. */
#define STEPS_PER_UNIT 8
#define INTERVAL_NS (5 * ESK_NS_PER_S)
#define INTERVAL_FLUSHES_MIN 16
/* Up to this fraction of a unit (64 KiB), the bytes at the device add little to a flush's time. */
#define LIGHT_DIVISOR 4

static void end_interval(struct esk_disk_load *load) {
    uint32_t sorted[ESK_DISK_LOAD_INTERVALS] = {0};
    for (size_t i = 0; i < ESK_DISK_LOAD_INTERVALS; i++) {
        if (load->interval_count == 0 || load->interval_count % ESK_DISK_LOAD_INTERVALS == i) {
            load->past_fastest_ns[i] = load->interval_fastest_ns;
        }
        esk_sorted_insert(sorted, i, load->past_fastest_ns[i]);
    }
    const uint64_t median_ns = sorted[ESK_DISK_LOAD_INTERVALS / 2];
    if (median_ns < load->fastest_flush_ns || median_ns >= load->fastest_flush_ns * 3 / 2) {
        load->fastest_flush_ns = median_ns;
    }
    load->interval_count++;
    load->interval_flush_count = 0;
    load->interval_fastest_ns = 0;
}

void esk_disk_load_note_flush(struct esk_disk_load *load, uint64_t duration_ns,
                              uint64_t queued_bytes, uint64_t now_ns) {
    duration_ns = ESK_MAX(duration_ns, 1);
    if (load->interval_fastest_ns == 0) {
        load->interval_begun_ns = now_ns;
        load->interval_fastest_ns = UINT32_MAX;
    }
    if (duration_ns < load->interval_fastest_ns) {
        load->interval_fastest_ns = (uint32_t)duration_ns;
        if (load->interval_count == 0) {
            load->fastest_flush_ns = duration_ns;
        }
    }
    load->interval_flush_count +=
        queued_bytes <= load->unit_bytes / LIGHT_DIVISOR || duration_ns < load->fastest_flush_ns;
    if (load->interval_flush_count >= INTERVAL_FLUSHES_MIN &&
        load->flush_count >= ESK_DISK_LOAD_FLUSHES_MIN &&
        now_ns >= load->interval_begun_ns + INTERVAL_NS) {
        end_interval(load);
    }
    if (load->flush_count < ESK_DISK_LOAD_FLUSHES_MIN) {
        load->flush_count++;
    }
}

static bool is_slow(const struct esk_disk_load *load) {
    return load->fastest_flush_ns >= SLOW_FLUSH_NS &&
           load->flush_count >= ESK_DISK_LOAD_FLUSHES_MIN;
}

static void smooth(double *rate, uint64_t bytes, uint64_t duration_ns, double span_s) {
    *rate = (*rate * span_s + (double)bytes / 1e6) / (span_s + (double)duration_ns / 1e9);
}

static double rate_of(const struct esk_disk_period *period, uint64_t bytes) {
    return (double)bytes * ESK_NS_PER_US / (double)period->duration_ns;
}

static bool has_slow_flushes(const struct esk_disk_load *load,
                             const struct esk_disk_period *period) {
    return period->flush_ns > QUEUED_FLUSH_FACTOR * period->flush_count * load->fastest_flush_ns;
}

static void update_rates(struct esk_disk_load *load, const struct esk_disk_period *period,
                         uint64_t now_ns) {
    const uint64_t accepted_bytes = atomic_exchange(&load->accepted_bytes, 0);
    smooth(&load->accepted_rate, accepted_bytes, period->duration_ns, ACCEPTED_SPAN_S);
    smooth(&load->rate, period->bytes, period->duration_ns, 1);
    load->rate_max = ESK_MAX(load->rate_max, load->rate);
    const uint64_t low = load->low_mb_per_second;
    const double highest = ESK_MAX(load->rate_max, (double)ESK_DISK_USUAL_MB_PER_SECOND);
    const double limit = low > 0 ? (double)low : highest;
    if (2 * load->accepted_rate > limit) {
        load->above_half_until_ns = now_ns + SHORT_NS / 2;
    }
    esk_disk_throttle_note_period(&load->throttle, period, load->rate, now_ns);
    const struct esk_disk_demand demand = {
        .duration_ns = period->duration_ns,
        .backlog_bytes = load->backlog_bytes,
        .accepted_rate = rate_of(period, accepted_bytes),
        .journal_rate = rate_of(period, period->flush_bytes),
        .is_limited = is_slow(load) || esk_disk_is_throttled(&load->throttle, now_ns),
        .limit_rate = highest,
    };
    esk_disk_compression_note_period(&load->compression, &demand, now_ns);
}

void esk_disk_load_note_period(struct esk_disk_load *load, const struct esk_disk_period *period,
                               uint64_t now_ns) {
    bool is_queued = has_slow_flushes(load, period) &&
                     period->bytes * ESK_NS_PER_US >= LOW_MB_PER_SECOND_MIN * period->duration_ns;
    load->queued_ns = is_queued ? load->queued_ns + period->duration_ns : 0;
    load->queued_bytes = is_queued ? load->queued_bytes + period->bytes : 0;
    load->is_at_limit = load->queued_ns >= AT_LIMIT_NS;
    if (load->queued_ns >= AT_LIMIT_NS) {
        uint64_t rate = load->queued_bytes * ESK_NS_PER_US / load->queued_ns;
        load->low_mb_per_second = rate < LOW_MB_PER_SECOND_MAX ? rate : 0;
        load->low_until_ns = now_ns + LOW_NS;
    } else if (now_ns >= load->low_until_ns) {
        load->low_mb_per_second = 0;
    }
    update_rates(load, period, now_ns);
}

uint64_t esk_disk_load_break_even_bytes(const struct esk_disk_load *load) {
    if (load->compression.is_on) { /* The second write is cheap, and the disk is near its limit. */
        return BREAK_EVEN_UNITS_MAX * load->unit_bytes;
    }
    uint64_t bytes = load->unit_bytes * load->fastest_flush_ns / FLUSH_NS_PER_UNIT;
    const uint64_t low = load->low_mb_per_second;
    bytes = low > 0 ? bytes * low / ESK_DISK_USUAL_MB_PER_SECOND : bytes;
    return ESK_MIN(bytes, BREAK_EVEN_UNITS_MAX * load->unit_bytes);
}

void esk_disk_load_note_backlog(struct esk_disk_load *load, uint64_t before_bytes, uint64_t bytes,
                                uint64_t now_ns) {
    const uint64_t step_bytes = ESK_MAX(load->unit_bytes / STEPS_PER_UNIT, 1);
    const uint64_t change = (bytes / step_bytes - before_bytes / step_bytes) * step_bytes;
    if (change == 0) {
        return;
    }
    if (bytes > before_bytes) {
        load->accepted_bytes += change;
    }
    const uint64_t total = atomic_fetch_add(&load->backlog_bytes, change) + change;
    if (total > load->unit_bytes && load->heavy_until_ns < now_ns + HEAVY_NS / 2) {
        load->heavy_until_ns = now_ns + HEAVY_NS;
    }
    const uint64_t size = esk_disk_load_break_even_bytes(load);
    const uint64_t most = now_ns < load->short_until_ns || load->is_at_limit ? size : size * 9 / 4;
    if (is_slow(load) && total > most) {
        load->short_until_ns = now_ns + SHORT_NS;
    }
}

bool esk_disk_load_needs_single_writes(const struct esk_disk_load *load, uint64_t now_ns) {
    return now_ns < load->above_half_until_ns && now_ns < load->short_until_ns;
}

bool esk_disk_load_favours_latency(const struct esk_disk_load *load, uint64_t now_ns) {
    return is_slow(load) && now_ns >= load->short_until_ns && !load->compression.is_on;
}

unsigned esk_disk_load_compressed_zeros_percent(const struct esk_disk_load *load) {
    return is_slow(load) ? load->compression.affordable_percent : 0;
}

bool esk_disk_load_is_fast_and_light(const struct esk_disk_load *load, uint64_t now_ns) {
    return !is_slow(load) && now_ns >= load->heavy_until_ns && !load->compression.is_on;
}
