/* SPDX-License-Identifier: Apache-2.0 */
#include "partition/log/write/congestion.h"

#include "base/time_units.h"

/* A window that takes this long for each byte has queued. That is 20 ms for the usual 128 KiB,
 * which a cloud volume writes in 1 to 3 ms. */
#define SLOW_NS_PER_BYTE 150
/* A finding holds for this long, because gathering removes the queue that showed the need. */
#define MEMORY_NS ESK_NS_PER_S

static bool exceeds_window(const struct eski_congestion *congestion) {
    return congestion->appended_bytes - congestion->durable_bytes > congestion->window_bytes;
}

void eski_congestion_append(struct eski_congestion *congestion, uint64_t bytes, uint64_t now_ns) {
    congestion->appended_bytes += bytes;
    if (congestion->sample_bytes == 0 && exceeds_window(congestion)) {
        congestion->sample_bytes = congestion->appended_bytes;
        congestion->sample_ns = now_ns;
    }
}

void eski_congestion_complete(struct eski_congestion *congestion, uint64_t bytes, uint64_t now_ns) {
    congestion->durable_bytes += bytes;
    if (congestion->sample_bytes > 0 && congestion->durable_bytes >= congestion->sample_bytes) {
        congestion->sample_bytes = 0;
        if (now_ns >= congestion->sample_ns + congestion->window_bytes * SLOW_NS_PER_BYTE) {
            congestion->until_ns = now_ns + MEMORY_NS;
        }
    }
}

bool eski_congestion_is_full(const struct eski_congestion *congestion, uint64_t now_ns) {
    return now_ns < congestion->until_ns && exceeds_window(congestion);
}

void eski_inflow_add(struct eski_inflow *inflow, uint64_t bytes, uint64_t range_bytes,
                     uint64_t now_ns) {
    if (now_ns > inflow->since_ns + ESKI_GATHER_NS) {
        inflow->since_ns = now_ns;
        inflow->bytes = 0;
    }
    inflow->bytes += bytes;
    if (inflow->bytes >= range_bytes) {
        inflow->high_until_ns = now_ns + MEMORY_NS;
    }
}
