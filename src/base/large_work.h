/* SPDX-License-Identifier: Apache-2.0 */
/* Makes large computations take turns across the whole process. A batch of a few kilobytes can
 * inflate to 64 MiB, and nobody knows that before a worker decompresses it. The worker then waits
 * for a turn, which stands for the memory of one such batch and its copies.
 *
 * A thread holds at most one turn, and only computes while it holds it, so every wait ends. The
 * turn ends with the worker's job. Threads that are no workers never wait, and neither does any
 * thread before esk_large_work_configure. */
#pragma once

#include <stddef.h>

struct esk_large_work_options {
    unsigned turns;     /* How many threads may do large work at once. */
    size_t small_bytes; /* Work on at most this many bytes needs no turn. */
    /* The largest batch, stored or inflated, that the machine can hold twice. */
    size_t batch_bytes_max;
};
/* Call this before any worker runs. */
void esk_large_work_configure(const struct esk_large_work_options *options);
size_t esk_large_work_batch_bytes_max(void);

/* Marks the calling thread as a worker, which calls esk_large_work_end after each job. */
void esk_large_work_enlist(void);
/* Returns how many bytes the calling thread may allocate for a batch without a further turn. */
size_t esk_large_work_allowance(void);
/* Blocks until the calling thread may work on `bytes`. Turns are given in order of arrival. */
void esk_large_work_begin(size_t bytes);
/* Ends the calling thread's turn, if it has one. The thread must have freed the memory. */
void esk_large_work_end(void);
