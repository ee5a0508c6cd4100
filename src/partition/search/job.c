/* SPDX-License-Identifier: Apache-2.0 */
/* Runs the steps of a search: in the shard's loop, as reads, and in helpers. The terms are defined
 * in job_private.h. */
#include "partition/search/job_private.h"

#include <stdlib.h>

void eski_search_finish(struct eski_search_job *job) {
    esk_read_release(&job->read);
    esk_index_fini(&job->active_index);
    job->search->done(job->search, job->err);
    eski_partition_release(job->partition);
    free(job);
}

static void run_step(struct eski_job *base) {
    struct eski_search_job *job = ESK_CONTAINER(base, struct eski_search_job, base);
    if (eski_is_removed(job->partition)) {
        job->err = ESK_ERR_NOT_FOUND;
    } else if (!eski_is_serving(job->partition) || job->partition->shard->no_waits) {
        job->err = ESK_ERR_UNAVAILABLE;
    }
    if (job->err == ESK_OK) {
        job->next(job);
    } else {
        eski_search_finish(job);
    }
}

void eski_search_begin(struct eski_search_job *job, struct esk_partition *partition,
                       struct esk_search *search, eski_search_step *first) {
    *job = (struct eski_search_job){.base = eski_partition_job(partition),
                                    .partition = partition,
                                    .search = search,
                                    .next = first};
    eski_partition_retain(partition);
    eski_job_defer(&job->base, run_step);
}

static void batches_read(struct esk_read *read, enum esk_err err) {
    struct eski_search_job *job = ESK_CONTAINER(read, struct eski_search_job, read);
    job->err = err;
    job->search->error = read->error;
    job->partition->records_out -= read->records; /* Reads for a search do not count as consumed. */
    job->partition->bytes_out -= read->bytes;
    eski_job_defer(&job->base, run_step);
}

void eski_search_read(struct eski_search_job *job, uint64_t offset, uint64_t bytes,
                      eski_search_step *next) {
    esk_read_release(&job->read);
    job->read = (struct esk_read){
        .offset = offset,
        .bytes_max = bytes,
        .records_max = (uint32_t)(bytes / ESK_READ_OVERHEAD_BYTES),
        .since_ms = job->since_ms,
        .committed_only = job->committed_only,
        .done = batches_read,
    };
    job->next = next;
    esk_partition_read(job->partition, &job->read);
}

static void run_work(struct eski_job *base) {
    struct eski_search_job *job = ESK_CONTAINER(base, struct eski_search_job, base);
    job->work(job);
}

void eski_search_in_helper(struct eski_search_job *job, eski_search_step *work,
                           eski_search_step *next) {
    job->work = work;
    job->next = next;
    eski_job_start(&job->base, job->base.shard->options.helpers, run_work, run_step);
}

bool eski_read_walk_next(struct eski_read_walk *walk, const struct esk_read *read) {
    if (walk->part == read->part_count) {
        return false;
    }
    const struct esk_read_part *part = &read->parts[walk->part];
    const uint8_t *at = part->block->data + part->position + walk->position;
    ESK_ASSERT(esk_batch_parse_stored(at, part->size - walk->position, &walk->header) == nullptr);
    walk->batch = esk_slice(at, walk->header.size_bytes);
    walk->end_offset = esk_batch_end_offset(&walk->header);
    walk->position += walk->header.size_bytes;
    if (walk->position == part->size) {
        walk->part++;
        walk->position = 0;
    }
    return true;
}
