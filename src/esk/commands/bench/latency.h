/* SPDX-License-Identifier: Apache-2.0 */
/* A histogram of durations from 1 ns to 584 years, with a relative error of at most 1/128. Each
 * thread keeps its own histogram, and the histograms are merged afterwards. */
#pragma once

#include <stdint.h>

#define ESK_LATENCY_STEPS_LOG2 7 /* log2 of the buckets per power of two */
#define ESK_LATENCY_BUCKETS ((64 - ESK_LATENCY_STEPS_LOG2 + 1) << ESK_LATENCY_STEPS_LOG2)

struct esk_latency {
    uint64_t count;
    uint64_t sum_ns;
    uint64_t max_ns;
    uint64_t buckets[ESK_LATENCY_BUCKETS];
};

void esk_latency_record(struct esk_latency *latency, uint64_t duration_ns);
void esk_latency_merge(struct esk_latency *into, const struct esk_latency *from);
/* Returns the quantile `share` (0 to 1) in nanoseconds: the upper bound of its bucket, capped at
 * the maximum. Returns 0 for an empty histogram. */
uint64_t esk_latency_quantile(const struct esk_latency *latency, double share);
