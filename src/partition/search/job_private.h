/* SPDX-License-Identifier: Apache-2.0 */
/* A search that runs: steps in the loop, each of which ends in a read, in work for a helper, or in
 * the answer. Between two steps segments may go or be written anew, so a step finds its place by
 * offset. */
#ifndef ESK_PARTITION_SEARCH_JOB_PRIVATE_H
#define ESK_PARTITION_SEARCH_JOB_PRIVATE_H

#include "partition/log/log.h"
#include "partition/search.h"

struct eski_search_job;
typedef void eski_search_step(struct eski_search_job *job);

/* The first member of what a kind of search allocates. */
struct eski_search_job {
    struct esk_mail mail;
    struct esk_partition *partition; /* a reference */
    struct esk_search *search;
    struct esk_read read;
    int64_t since_ms; /* for its reads */
    eski_search_step *work, *next;
    enum esk_err err; /* with search->error: ends it before the next step */
};

/* --- job.c --- */

void eski_search_begin(struct eski_search_job *job, struct esk_partition *partition,
                       struct esk_search *search, eski_search_step *first);
/* Reads at least one batch from offset on, if there is one. */
void eski_search_read(struct eski_search_job *job, uint64_t offset, uint64_t bytes,
                      eski_search_step *next);
void eski_search_in_helper(struct eski_search_job *job, eski_search_step *work,
                           eski_search_step *next);
void eski_search_finish(struct eski_search_job *job); /* frees it */

/* Where a walk over the batches of the last read stands; zero at first. */
struct eski_read_walk {
    uint32_t part, position;
    struct esk_slice batch;
    struct esk_batch_header header;
    uint64_t end_offset; /* of that batch */
};
bool eski_read_walk_next(struct eski_read_walk *walk, const struct esk_read *read);

/* --- by_time.c, by_epoch.c --- */

void eski_search_by_time(struct esk_partition *partition, struct esk_search *search);
void eski_search_local_start(struct esk_partition *partition, struct esk_search *search);
void eski_search_by_epoch(struct esk_partition *partition, struct esk_search *search);

#endif
