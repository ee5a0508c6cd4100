/* SPDX-License-Identifier: Apache-2.0 */
/* A shard's event loop: one thread with an epoll set (poll.h), a mailbox and timers. While that
 * thread sleeps, another loop's thread may run the mails and timers in its place. So a loop's
 * callbacks never overlap, but two of them may see different thread-local storage.
 *
 * An iteration runs the due timers, then the I/O callbacks, then the mails. A mail that the loop
 * posts to itself runs after all mails that arrived earlier and after the iteration's I/O
 * callbacks. All work that came in meanwhile can therefore share one journal commit, for example.
 * An iteration runs a bounded number of timers and mails, and leaves the rest to the next
 * iteration. An I/O callback must bound its own work: once esk_loop_should_yield returns true, the
 * callback posts a mail to its loop and continues when that mail runs.
 *
 * The life cycle is create, start (or run on the caller's thread), stop, join, destroy. Before the
 * loop is destroyed, other code must have stopped its polls. */
#pragma once

#include "base/error.h"
#include "observe/metrics.h"
#include "platform/executor.h"

/* After this many nanoseconds of an iteration, callbacks should defer work to the next iteration.
 * The value is a quarter of the 2 ms that an iteration may take. */
#define ESK_LOOP_ITERATION_NS 500000

/* Creates a loop. The first 15 bytes of `name` become the name of its thread. Aborts if the system
 * refuses the resources. */
struct esk_loop *esk_loop_create(const char *name);
/* Creates and starts a loop. Returns ESK_ERR_LIMIT if descriptors or threads have run out. */
enum esk_err esk_loop_launch(const char *name, struct esk_loop **loop, struct esk_error *error);
/* Destroys a loop that is not running. Pending mails are dropped; their senders own the memory.
 * Join the threads that post to the loop first: a sender may still use the loop after its mail has
 * run. */
void esk_loop_destroy(struct esk_loop *loop);

/* Runs the loop on a new thread, with signals blocked, until esk_loop_stop. */
void esk_loop_start(struct esk_loop *loop);
void esk_loop_join(struct esk_loop *loop); /* Waits until the loop's thread exits. */
/* Runs the loop on the calling thread until esk_loop_stop. */
void esk_loop_run(struct esk_loop *loop);
/* Stops the loop at the end of the iteration that receives the request, after all mails that the
 * calling thread posted earlier. Any thread may call this, but only once per loop. */
void esk_loop_stop(struct esk_loop *loop);

/* Returns whether this iteration has taken ESK_LOOP_ITERATION_NS of elapsed time. Only the loop may
 * call it. */
bool esk_loop_should_yield(struct esk_loop *loop);

/* Returns the CPU time of the thread that esk_loop_start began. Any thread may call it. */
uint64_t esk_loop_cpu_ns(struct esk_loop *loop);
/* Returns the gauge of the longest iteration so far, in nanoseconds of the thread's CPU time, for
 * observe/exposition.h. On a busy machine, it may be too high by a fraction of a millisecond. */
const struct esk_counter *esk_loop_iteration_max_ns(const struct esk_loop *loop);
/* Returns the gauge of the longest iteration since the last esk_loop_iteration_reset. Any thread
 * may reset the gauge after reading it. */
const struct esk_counter *esk_loop_iteration_recent_max_ns(const struct esk_loop *loop);
void esk_loop_iteration_reset(struct esk_loop *loop);
