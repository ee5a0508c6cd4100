/* SPDX-License-Identifier: Apache-2.0 */
/* Implements cleaned_history.h. Time is divided into intervals of a tenth of the retention, and
 * each keeps its last step. The retention overlaps eleven intervals, and one expired step is kept.
 */
#include "storage/compaction/cleaned_history.h"

#include "base/assert.h"

#include <string.h>

#define INTERVALS (ESK_CLEANED_STEPS_MAX - 2)

static size_t count_expired(const struct esk_cleaned_history *history, int64_t now_ms,
                            int64_t retention_ms) {
    size_t count = history->count;
    while (count > 0 && history->steps[count - 1].time_ms > now_ms - retention_ms) {
        count--;
    }
    return count;
}

uint64_t esk_cleaned_history_end(const struct esk_cleaned_history *history) {
    return history->count > 0 ? history->steps[history->count - 1].offset : 0;
}

void esk_cleaned_history_add(struct esk_cleaned_history *history, struct esk_cleaned_step step,
                             int64_t retention_ms) {
    ESK_ASSERT(step.offset > esk_cleaned_history_end(history));
    struct esk_cleaned_step *steps = history->steps;
    size_t expired = count_expired(history, step.time_ms, retention_ms);
    if (expired > 1) {
        history->count -= expired - 1;
        memmove(steps, steps + expired - 1, history->count * sizeof(*steps));
    }
    int64_t interval_ms = retention_ms / INTERVALS + 1;
    /* The history is full only after the retention has been raised. */
    if (history->count == ESK_CLEANED_STEPS_MAX ||
        (history->count > 0 &&
         steps[history->count - 1].time_ms / interval_ms == step.time_ms / interval_ms)) {
        history->count--;
    }
    steps[history->count++] = step;
}

uint64_t esk_cleaned_history_expired(const struct esk_cleaned_history *history, int64_t now_ms,
                                     int64_t retention_ms) {
    size_t expired = count_expired(history, now_ms, retention_ms);
    return expired > 0 ? history->steps[expired - 1].offset : 0;
}
