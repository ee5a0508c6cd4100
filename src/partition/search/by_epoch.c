/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the end of a leader epoch (KIP-101). Epochs never decrease along a log, and each batch
 * header has its epoch. So a binary search over the log needs no separate epoch file, and is
 * correct after any crash.
 *
 * After a restart, clients mostly query the previous epoch, which is answered from memory.
 * Lag exporters ask for the first batch's epoch at every refresh, so the partition remembers it.
 *
 * A client rewinds if its epoch ends below its offset, so an epoch that this log did not assign
 * must not end early. Terms begin at 1, but kafka-go and Sarama commit epoch 0, which therefore
 * ends at the log end. The consumers of a mirrored partition may hold the epochs of its source, so
 * no epoch ends within the copied records. Those never differ between leaders. */
#include "partition/search/job_private.h"

#include "base/min_max.h"
#include "partition/log/tier.h"
#include "partition/log_version.h"
#include "partition/producers/mirrored_state.h"

struct epoch_job {
    struct eski_search_job job;
    /* No batch below `low` has a later epoch. From `high` on, the first batch with a later epoch is
     * at search->offset. */
    uint64_t low, high;
    uint64_t least;                  /* The lowest result, apart from the log start. */
    uint64_t log_version, log_start; /* As they were when the search began. */
};

static void probe_middle(struct eski_search_job *job);

/* A search that a change of the log has overtaken stores the old version or start, and so its
 * result is never used. */
static void remember_first_batch(const struct epoch_job *range) {
    struct esk_partition *partition = range->job.partition;
    partition->first_batch.log_version = range->log_version;
    partition->first_batch.log_start = range->log_start;
    partition->first_batch.offset = range->job.search->offset;
    partition->first_batch.leader_epoch = range->job.search->leader_epoch;
}

static bool knows_first_batch(const struct epoch_job *range) {
    const struct esk_partition *partition = range->job.partition;
    return range->log_version != 0 && partition->first_batch.log_version == range->log_version &&
           partition->first_batch.log_start == range->log_start;
}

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
    if (is_later && search->value < 0) {
        remember_first_batch(range);
    }
    if (is_later || job->read.part_count == 0) {
        range->high = ESK_MIN(probed, search->offset);
    }
    probe_middle(job);
}

static void probe_middle(struct eski_search_job *job) {
    struct epoch_job *range = (struct epoch_job *)job;
    uint64_t start = job->partition->log_start;
    start = ESK_MAX(start, range->least);
    range->low = ESK_MAX(range->low, start);
    if (range->low >= range->high) {
        job->search->offset = ESK_MAX(job->search->offset, start);
        eski_search_finish(job);
        return;
    }
    uint64_t half = job->search->value < 0 ? 0 : (range->high - range->low) / 2;
    eski_search_read(job, range->low + half, 0, narrow_range);
}

/* Narrows the range with the manifest, which has each object's first and last epoch. So only an
 * object within which the epoch ends is downloaded. Nothing is downloaded for the log start, which
 * clients must be able to get even while the object store hangs. */
static void narrow_by_list(struct eski_search_job *job) {
    struct epoch_job *range = (struct epoch_job *)job;
    const struct esk_partition *partition = job->partition;
    struct esk_search *search = job->search;
    const struct esk_manifest_item *item;
    int32_t first, last;
    range->low = partition->log_start;
    while (range->low < range->high && eski_is_remote(partition, range->low) &&
           (item = esk_manifest_item_at(eski_manifest_of(partition), range->low)) != nullptr) {
        eski_remote_epochs(partition, item, &first, &last);
        if (first > search->value) {
            range->high = range->low; /* A gap in the offsets may precede the object. */
            search->offset = item->name.base_offset;
            search->leader_epoch = first == last || search->offset >= range->low ? first : -1;
        } else if (last > search->value) {
            range->high = item->end_offset;
            break;
        } else {
            range->low = item->end_offset;
        }
    }
    probe_middle(job);
}

static void begin_narrowing(struct eski_search_job *job) {
    struct epoch_job *range = (struct epoch_job *)job;
    range->log_version = esk_partition_log_version(job->partition);
    range->log_start = job->partition->log_start;
    if (job->search->value < 0 && knows_first_batch(range)) {
        job->search->offset = ESK_MAX(job->partition->first_batch.offset, range->log_start);
        job->search->leader_epoch = job->partition->first_batch.leader_epoch;
        eski_search_finish(job);
    } else {
        narrow_by_list(job);
    }
}

void eski_search_by_epoch(struct esk_partition *partition, struct esk_search *search) {
    struct epoch_job *range = esk_alloc_zeroed(1, sizeof(*range));
    int32_t current = esk_partition_leader_epoch(partition);
    search->is_found = search->value <= current;
    const struct eski_mirrored *copy = partition->producers.copy;
    if (search->value != 0 && search->value < current) {
        search->offset = partition->epoch_start;
        range->high = search->value < current - 1 ? partition->epoch_start : 0;
    }
    if (search->value > 0 && copy != nullptr) {
        range->least = ESK_MIN(copy->state.end_offset, partition->next_offset);
    }
    eski_search_begin(&range->job, partition, search, begin_narrowing);
}

static void record_first_epoch(struct eski_search_job *job) {
    struct eski_read_walk walk = {0};
    if (eski_read_walk_next(&walk, &job->read)) {
        job->search->leader_epoch = walk.header.leader_epoch;
    }
    eski_search_finish(job);
}

static void read_local_start(struct eski_search_job *job) {
    job->search->is_found = true;
    job->search->offset = esk_partition_tier_stats(job->partition).local_offset;
    eski_search_read(job, job->search->offset, 0, record_first_epoch);
}

void eski_search_local_start(struct esk_partition *partition, struct esk_search *search) {
    eski_search_begin(esk_alloc(sizeof(struct eski_search_job)), partition, search,
                      read_local_start);
}
