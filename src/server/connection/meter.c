/* SPDX-License-Identifier: Apache-2.0 */
/* A connection's totals and recent rates; see meter_private.h. */
#include "server/connection/meter_private.h"

#include "base/min_max.h"
#include "base/time_units.h"

#define PERIOD_NS (ESKI_METER_PERIOD_MS * ESK_NS_PER_MS)

void eski_meter_init(struct eski_meter *meter, uint64_t now_ns) {
    *meter = (struct eski_meter){.opened_ns = now_ns, .active_ns = now_ns, .period_ns = now_ns};
}

static void advance(struct eski_meter *meter, uint64_t now_ns) {
    if (now_ns < meter->period_ns + PERIOD_NS) {
        return;
    }
    uint64_t periods = (now_ns - meter->period_ns) / PERIOD_NS;
    meter->period_ns += periods * PERIOD_NS;
    for (unsigned t = 0; t < ESK_TRAFFIC_COUNT; t++) {
        meter->before_previous[t] = periods == 1 ? meter->before_current[t] : meter->totals[t];
        meter->before_current[t] = meter->totals[t];
    }
}

void eski_meter_add(struct eski_meter *meter, enum esk_traffic traffic, uint64_t amount,
                    uint64_t now_ns) {
    advance(meter, now_ns);
    meter->totals[traffic] += amount;
    meter->active_ns = now_ns;
}

void eski_meter_read(struct eski_meter *meter, uint64_t now_ns, struct esk_connection_row *row) {
    advance(meter, now_ns);
    row->open_ms = (now_ns - meter->opened_ns) / ESK_NS_PER_MS;
    row->idle_ms = (now_ns - meter->active_ns) / ESK_NS_PER_MS;
    uint64_t span_ms = (now_ns - meter->period_ns) / ESK_NS_PER_MS +
                       (meter->period_ns > meter->opened_ns ? ESKI_METER_PERIOD_MS : 0);
    /* A new connection's first request must not look like thousands per second. */
    span_ms = ESK_MAX(span_ms, 1000);
    for (unsigned t = 0; t < ESK_TRAFFIC_COUNT; t++) {
        row->totals[t] = meter->totals[t];
        row->per_1000_s[t] = (meter->totals[t] - meter->before_previous[t]) * 1000000 / span_ms;
    }
}
