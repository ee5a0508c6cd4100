/* SPDX-License-Identifier: Apache-2.0 */
/* A quantity for each of the last minutes. A zeroed struct is empty. Times are monotonic. */
#pragma once

#include "base/min_max.h"
#include "base/time_units.h"
#include "broker/report/clients/table.h"

#define ESKI_MINUTE_MS UINT64_C(60000)
#define ESKI_MINUTE_NS (ESKI_MINUTE_MS * ESK_NS_PER_MS)
#define ESKI_SERIES_SLOTS (ESK_CLIENTS_WINDOW_MS / ESKI_MINUTE_MS + 1) /* One is being filled. */

struct eski_series {
    uint64_t minute; /* The newest minute that has a slot. */
    uint64_t slots[ESKI_SERIES_SLOTS];
};

/* `time_ns` must not lie a whole window before the time of an earlier call. */
static inline void eski_series_add(struct eski_series *series, uint64_t amount, uint64_t time_ns) {
    uint64_t minute = time_ns / ESKI_MINUTE_NS;
    for (uint64_t i = 0; series->minute + i < minute && i < ESKI_SERIES_SLOTS; i++) {
        series->slots[(minute - i) % ESKI_SERIES_SLOTS] = 0;
    }
    series->minute = ESK_MAX(series->minute, minute);
    series->slots[minute % ESKI_SERIES_SLOTS] += amount;
}

static inline uint64_t eski_series_at(const struct eski_series *series, uint64_t minutes_ago,
                                      uint64_t now_ns) {
    uint64_t minute = now_ns / ESKI_MINUTE_NS;
    return minutes_ago <= minute && minute - minutes_ago <= series->minute
               ? series->slots[(minute - minutes_ago) % ESKI_SERIES_SLOTS]
               : 0;
}

/* Returns the sum of the whole window. */
static inline uint64_t eski_series_total(const struct eski_series *series, uint64_t now_ns) {
    uint64_t total = 0;
    for (uint64_t ago = 0; ago < ESKI_SERIES_SLOTS; ago++) {
        total += eski_series_at(series, ago, now_ns);
    }
    return total;
}

/* Estimates the sum of the last 60 seconds, for a quantity that began `age_ms` ago. The previous
 * minute's amount is taken to be spread evenly over the part of that minute since the beginning. */
static inline uint64_t eski_series_recent(const struct eski_series *series, uint64_t age_ms,
                                          uint64_t now_ns) {
    uint64_t elapsed_ms = now_ns % ESKI_MINUTE_NS / ESK_NS_PER_MS;
    uint64_t previous = eski_series_at(series, 1, now_ns);
    if (age_ms > ESKI_MINUTE_MS) {
        previous =
            previous * (ESKI_MINUTE_MS - elapsed_ms) / ESK_MIN(age_ms - elapsed_ms, ESKI_MINUTE_MS);
    }
    return eski_series_at(series, 0, now_ns) + previous;
}
