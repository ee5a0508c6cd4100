/* SPDX-License-Identifier: Apache-2.0 */
/* Predicts from the last half hour whether a disk will be full within four hours. Retention frees
 * space in steps, so the prediction compares only the highest free space of the older half with
 * that of the newer half. A disk that returns to the same level is not filling up. The functions
 * are pure. */
#pragma once

#include <stdint.h>

#define ESK_DISK_TREND_MINUTES 30

/* It starts as all zeros. */
struct esk_disk_trend {
    uint64_t minute; /* The minute of the last sample. */
    uint32_t count;
    uint64_t free_bytes[ESK_DISK_TREND_MINUTES]; /* The highest of each minute, the oldest first. */
    uint64_t lost_bytes; /* The fall of the free space on which the prediction is based. */
    bool fills_up;
};

/* Adds a sample, and returns whether the disk fills up. `minute` never decreases. The result is
 * false during the first ten minutes. Once true, it stays so until six hours are left. */
bool esk_disk_trend_add(struct esk_disk_trend *trend, uint64_t minute, uint64_t free_bytes);
