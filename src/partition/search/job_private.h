/* SPDX-License-Identifier: Apache-2.0 */
/* A running search is a series of steps in the shard's loop. Each step starts a read, starts work
 * in a helper, or completes the search. Segments may be deleted or rewritten between steps, so each
 * step finds its position by offset. */
#pragma once

#include "partition/log/log.h"
#include "partition/search.h"

struct eski_search_job;
typedef void eski_search_step(struct eski_search_job *job);

/* The common state of a search, and the first member of each kind's own struct. */
struct eski_search_job {
    struct eski_job base;
    struct esk_partition *partition; /* The job holds a reference. */
    struct esk_search *search;
    struct esk_read read;
    int64_t since_ms;    /* Passed to the job's reads as esk_read.since_ms. */
    bool committed_only; /* Likewise. */
    eski_search_step *work, *next;
    struct esk_index active_index; /* What a helper has loaded, until its segment takes it. */
    enum esk_err err; /* An error, described in search->error, ends the job before its next step. */
};

/* --- job.c: running the steps of a search --- */

void eski_search_begin(struct eski_search_job *job, struct esk_partition *partition,
                       struct esk_search *search, eski_search_step *first);
/* Reads at least one batch from `offset` on, if there is one, and then runs `next`. */
void eski_search_read(struct eski_search_job *job, uint64_t offset, uint64_t bytes,
                      eski_search_step *next);
void eski_search_in_helper(struct eski_search_job *job, eski_search_step *work,
                           eski_search_step *next);
/* Calls the search's `done` and frees the job. */
void eski_search_finish(struct eski_search_job *job);

/* An iterator over the batches of a read. It must be zeroed before the first use. */
struct eski_read_walk {
    uint32_t part, position;
    struct esk_slice batch;
    struct esk_batch_header header;
    uint64_t end_offset; /* The offset after the current batch. */
};
bool eski_read_walk_next(struct eski_read_walk *walk, const struct esk_read *read);

/* --- by_time.c, by_epoch.c: starting each kind of search --- */

void eski_search_by_time(struct esk_partition *partition, struct esk_search *search);
void eski_search_local_start(struct esk_partition *partition, struct esk_search *search);
void eski_search_by_epoch(struct esk_partition *partition, struct esk_search *search);
