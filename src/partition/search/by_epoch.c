/* SPDX-License-Identifier: Apache-2.0 */
/* Where a leader epoch ends. Epochs never descend along a log and each batch's head has its own, so
 * the log itself is the list: a bisection over it needs nothing stored, and is right after any
 * crash.
 *
 * Clients ask after a restart, mostly for the epoch before it: that is answered from memory. */
#include "partition/search/job_private.h"

struct epoch_job {
    struct eski_search_job job;
    /* No batch below `low` is of a later epoch; from `high` on search->offset is the first. */
    uint64_t low, high;
};

static void probe_middle(struct eski_search_job *job);

static void narrow_range(struct eski_search_job *job) {
    struct epoch_job *range = (struct epoch_job *)job;
    struct esk_search *search = job->search;
    struct eski_read_walk walk = {0};
    uint64_t probed = job->read.offset;
    bool is_later = false;
    while (!is_later && eski_read_walk_next(&walk, &job->read)) {
        is_later = walk.header.leader_epoch > search->value;
        if (!is_later) {
            range->low = probed = walk.end_offset;
        }
    }
    if (is_later) {
        search->offset = (uint64_t)walk.header.base_offset;
        search->leader_epoch = walk.header.leader_epoch;
    }
    if (is_later || job->read.part_count == 0) {
        range->high = probed < search->offset ? probed : search->offset;
    }
    probe_middle(job);
}

static void probe_middle(struct eski_search_job *job) {
    struct epoch_job *range = (struct epoch_job *)job;
    uint64_t start = job->partition->log_start;
    range->low = range->low > start ? range->low : start;
    if (range->low >= range->high) {
        job->search->offset = job->search->offset > start ? job->search->offset : start;
        eski_search_finish(job);
        return;
    }
    uint64_t half = job->search->value < 0 ? 0 : (range->high - range->low) / 2;
    eski_search_read(job, range->low + half, 0, narrow_range);
}

void eski_search_by_epoch(struct esk_partition *partition, struct esk_search *search) {
    struct epoch_job *range = esk_alloc_zeroed(1, sizeof(*range));
    int32_t current = esk_partition_leader_epoch(partition);
    search->is_found = search->value <= current;
    if (search->value < current) {
        search->offset = partition->epoch_start;
    }
    if (search->value < current - 1) {
        range->high = partition->epoch_start;
    }
    eski_search_begin(&range->job, partition, search, probe_middle);
}
