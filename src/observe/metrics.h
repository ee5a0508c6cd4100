/* SPDX-License-Identifier: Apache-2.0 */
/* Counters, gauges and histograms. They are relaxed atomics that one owning thread writes and that
 * a scrape may read from any thread. definitions/metrics.toml lists the metrics with their help
 * texts and labels, and observe/metric_table.h is generated from it. observe/exposition.h formats
 * the metrics as text. */
#pragma once

#include "base/memory.h"

#include <stdatomic.h>

struct esk_counter {
    atomic_uint_fast64_t value;
};

/* Adds to the counter. Only the owning thread may call this, because it uses a plain load and store
 * instead of a locked instruction. */
static inline void esk_counter_add(struct esk_counter *counter, uint64_t more) {
    uint64_t now = atomic_load_explicit(&counter->value, memory_order_relaxed);
    atomic_store_explicit(&counter->value, now + more, memory_order_relaxed);
}

static inline void esk_counter_set(struct esk_counter *counter, uint64_t value) {
    atomic_store_explicit(&counter->value, value, memory_order_relaxed);
}

static inline uint64_t esk_counter_get(const struct esk_counter *counter) {
    return atomic_load_explicit(&counter->value, memory_order_relaxed);
}

/* The bounds are powers of two: bucket i has the inclusive upper bound 2^i. */
#define ESK_HISTOGRAM_BUCKETS 36

/* A histogram of nanoseconds or plain counts. The exposition converts to the metric's unit. */
struct esk_histogram {
    /* The last bucket counts the values above all bounds. */
    struct esk_counter buckets[ESK_HISTOGRAM_BUCKETS + 1];
    struct esk_counter sum;
};
/* Records a value. Only the histogram's owning thread may call this. */
void esk_histogram_record(struct esk_histogram *histogram, uint64_t value);
/* These functions add or subtract another histogram, which may belong to any thread. Only the owner
 * of `histogram` may call them. Subtract only values that were added before. */
void esk_histogram_add(struct esk_histogram *histogram, const struct esk_histogram *more);
void esk_histogram_subtract(struct esk_histogram *histogram, const struct esk_histogram *less);
/* Returns the number of recorded values. Any thread may call this function and the next. */
uint64_t esk_histogram_count(const struct esk_histogram *histogram);
/* Returns the upper bound of the bucket that contains the quantile (0 to 1), which is at most twice
 * the true value. Returns UINT64_MAX if the quantile is above all bounds, and 0 if the histogram is
 * empty. */
uint64_t esk_histogram_quantile(const struct esk_histogram *histogram, double quantile);
