/* SPDX-License-Identifier: Apache-2.0 */
/* Writes metrics in the Prometheus text format, version 0.0.4. Samples have two sources. Some
 * series are registered once in their shard's registry and read at each scrape. Other values are
 * collected during the scrape, by visiting partitions or groups, and written one sample at a time.
 * All samples of a metric must be adjacent, so each metric has only one source.
 *
 * A shard fills its registry at startup. Once scrapes may run, the registry never changes and any
 * thread may read it. The registries of all shards are merged: series with equal labels are summed,
 * and a metric whose first label is "shard" has one series per shard. */
#pragma once

#include "base/memory.h"
#include "observe/metric_table.h"
#include "observe/metrics.h"

struct esk_metrics;
struct esk_metrics *esk_metrics_create(uint32_t shard);
void esk_metrics_destroy(struct esk_metrics *metrics); /* Does nothing for nullptr. */

/* These functions register a counter or gauge, or a histogram, which is borrowed until the registry
 * is destroyed. `values` are the label values in the order of definitions/metrics.toml, and are
 * copied. Omit the "shard" label, which the registry adds. */
void esk_metrics_add(struct esk_metrics *metrics, enum esk_metric metric, const char *const *values,
                     const struct esk_counter *counter);
void esk_metrics_add_histogram(struct esk_metrics *metrics, enum esk_metric metric,
                               const char *const *values, const struct esk_histogram *histogram);

/* Appends all series of the registries, in the order of definitions/metrics.toml. */
void esk_metrics_write(struct esk_buffer *out, const struct esk_metrics *const *registries,
                       size_t count);

/* Appends the HELP and TYPE lines. Call it before the first sample of an unregistered metric. */
void esk_metrics_family(struct esk_buffer *out, enum esk_metric metric);
/* Appends the escaped labels of a sample, such as {topic="orders",partition="0"}, or nothing if the
 * metric has no labels. The result can be reused for all metrics with the same labels. */
void esk_metrics_labels(struct esk_buffer *out, enum esk_metric metric,
                        const struct esk_slice *values);
/* Appends one sample. `labels` is the output of esk_metrics_labels. */
void esk_metrics_sample(struct esk_buffer *out, enum esk_metric metric, struct esk_slice labels,
                        uint64_t value);
/* Appends all lines of one histogram. */
void esk_metrics_histogram(struct esk_buffer *out, enum esk_metric metric, struct esk_slice labels,
                           const struct esk_histogram *histogram);
