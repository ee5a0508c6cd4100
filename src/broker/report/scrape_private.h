/* SPDX-License-Identifier: Apache-2.0 */
#pragma once

#include "broker/cluster/health/overview.h"
#include "broker/core/broker_private.h"
#include "broker/report/scrape.h"
#include "observe/limits.h"
#include "observe/metrics.h"

/* Creates the shard's metrics registry, before the loops run. */
void eski_metrics_start(struct esk_broker_shard *shard);
void eski_cluster_metrics_write(const struct esk_broker_shard *shard,
                                const struct esk_cluster_overview *overview,
                                struct esk_buffer *out);

/* The families of API keys (key_metrics.c), and one key's samples of such a family. */
#define ESKI_KEY_FAMILIES 4
enum esk_metric eski_key_metric(size_t family);
void eski_key_metric_write(const struct esk_key *key, size_t family, struct esk_buffer *out);

/* Appends the series of warnings and silences (warning_metrics.c), and calls the scrape's `done`.
 */
void eski_warning_metrics_append(struct esk_broker_shard *home, struct esk_metrics_scrape *scrape);

/* Measures the shard's usage of limits (limits.c). `usage` is indexed by enum esk_limit and starts
 * zeroed. Called in one shard's loop after another; for each limit it keeps the fullest usage so
 * far. */
void eski_limits_measure(const struct esk_broker_shard *shard, struct esk_limit_usage *usage);
/* Measures only the limits that are the same on all nodes. */
void eski_limits_measure_catalogue(const struct esk_broker_shard *shard,
                                   struct esk_limit_usage *usage);
void eski_limits_measure_group(const struct esk_broker_shard *shard,
                               const struct esk_consumer_group_state *state,
                               struct esk_limit_usage *usage);
