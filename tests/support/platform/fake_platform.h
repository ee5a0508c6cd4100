/* SPDX-License-Identifier: Apache-2.0 */
/* The platform for unit tests: the fake disk, one loop, workers and a virtual clock. Everything
 * runs on the test's thread. A mail runs only when the test steps its executor, and time passes
 * only when the test advances it. A test may have several platforms, one for each node. */
#pragma once

#include "support/platform/fake_disk.h"

#define FAKE_WORKERS_MAX 64

struct executor {
    struct esk_loop loop; /* A worker uses only loop.executor. */
    struct fake_platform *fake;
    unsigned threads; /* The number of threads that the worker was created with. */
    struct esk_mail *first;
    struct esk_mail **end;
};

struct fake_platform {
    struct fake_disk disk; /* Must be first, because disk.platform is the platform to pass on. */
    struct esk_platform_ops ops; /* A test may replace single operations. */
    struct executor loop;
    struct executor workers[FAKE_WORKERS_MAX]; /* In creation order. */
    unsigned worker_count;
    struct esk_deadlines timers;
    uint64_t now_ns;
    int64_t wall_ahead_ms; /* How far the wall clock is ahead of the correct time. */
};

void fake_platform_init(struct fake_platform *fake);
void fake_platform_fini(struct fake_platform *fake);

/* Simulates the death of the process by dropping all mails, workers and timers. The timers' memory
 * must still be valid. */
void fake_kill(struct fake_platform *fake);

struct executor *fake_add_worker(struct fake_platform *fake);

int64_t fake_wall_ms(const struct fake_platform *fake);

/* Drops the executor's mails without running them. */
void executor_clear(struct executor *executor);

/* Runs the executor's oldest mail. Returns false if it has none. */
bool run_one(struct executor *executor);

/* Runs the loop, but no worker, until it has no mail. */
void fake_run_loop(struct fake_platform *fake);

/* Runs the loop and the workers in turn until no mail is left, without advancing the clock. */
void fake_run_all(struct fake_platform *fake);

/* Advances the clock. All mails run first, and again after each timer that becomes due. */
void fake_advance(struct fake_platform *fake, uint64_t ns);
