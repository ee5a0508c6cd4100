/* SPDX-License-Identifier: Apache-2.0 */
/* The state of write caching. partition/write_caching.h defines early batches. */
#pragma once

#include "base/list.h"
#include "platform/executor.h"

/* Responses wait for the commit while a shard has an early batch of this age. */
#define ESKI_EARLY_AGE_MS_MAX 100

struct eski_pending_entry;

/* The early batches of a partition. */
struct eski_early_batches {
    /* The index of the last batch that was acknowledged early. It outlasts the leadership, because
     * a former leader may still serve reads. */
    uint64_t last_index;
    struct eski_pending_entry *last; /* That batch while it is early and this replica leads. */
    struct esk_link waits;           /* Each is a struct esk_read_barrier, in index order. */
};

/* The early batches of the partitions that a shard leads. */
struct eski_early_responses {
    struct esk_link batches; /* Pending entries, in the order of their responses. */
    size_t wait_count;
    struct esk_timer timer; /* Runs while there are waits, and fails the overdue ones. */
};
