/* SPDX-License-Identifier: Apache-2.0 */
/* The broker's metrics. */
#pragma once

#include "base/memory.h"

struct esk_broker_shard;
struct esk_caller;

/* A request for the broker's own series (partitions, groups, journal, memory, topics) in the
 * Prometheus text format, collected from all shards. The protocol servers add their own series. */
struct esk_metrics_scrape {
    struct esk_buffer text; /* Initialized by the caller; the series are appended. */
    /* Filters the series. An admin, or nullptr, gets all of them. Other callers get the topics that
     * they may read, the groups that they own, and their own API key. */
    const struct esk_caller *caller;
    bool omits_partitions;   /* Leaves out the series that have the label `partition`. */
    uint64_t stuck_after_ms; /* For the warnings; 0 selects ESK_STUCK_AFTER_MS_USUAL. */
    void (*done)(struct esk_metrics_scrape *scrape);
    void *internal;
};
void esk_broker_metrics(struct esk_broker_shard *shard, struct esk_metrics_scrape *scrape);
