/* SPDX-License-Identifier: Apache-2.0 */
/* Counts a connection's traffic and estimates its recent rates, without a timer. Time is divided
 * into periods from the connection's start. A rate is the average over the previous period and the
 * part of the current period that has passed. */
#pragma once

#include "broker/report/connections.h"

#define ESKI_METER_PERIOD_MS 5000

struct eski_meter {
    uint64_t opened_ns;
    uint64_t active_ns; /* The time of the last traffic. */
    uint64_t period_ns; /* The start of the current period. */
    uint64_t totals[ESK_TRAFFIC_COUNT];
    /* The totals at the start of the current period and of the previous one. */
    uint64_t before_current[ESK_TRAFFIC_COUNT], before_previous[ESK_TRAFFIC_COUNT];
};

/* now_ns is a monotonic time that never decreases from call to call. */
void eski_meter_init(struct eski_meter *meter, uint64_t now_ns);
void eski_meter_add(struct eski_meter *meter, enum esk_traffic traffic, uint64_t amount,
                    uint64_t now_ns);
/* Fills the row's times, totals and rates. */
void eski_meter_read(struct eski_meter *meter, uint64_t now_ns, struct esk_connection_row *row);
