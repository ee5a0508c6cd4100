/* SPDX-License-Identifier: Apache-2.0 */
/* A run consists of a seed, a world, the scenario that drives it, and the result. Each run is a
 * separate process, so it need not clean up and cannot affect the next run. */
#pragma once

#include "base/mutation.h"
#include "journal/journal_options.h"
#include "observe/log.h"
#include "world.h"

#define SIM_TEXT_BYTES 1024

struct sim_run {
    struct sim_world world;
    struct sim_random random; /* The workload's random stream. */
    struct esk_log log;       /* The broker's log, which is printed when tracing. */
    bool compresses;          /* The journals compress their frames. */
    bool failed;
    char text[SIM_TEXT_BYTES]; /* The reason for the failure. */
};

static inline enum esk_journal_compression sim_run_compression(const struct sim_run *run) {
    return run->compresses ? ESK_JOURNAL_COMPRESSION_ON : ESK_JOURNAL_COMPRESSION_AUTO;
}

typedef void (*sim_scenario)(struct sim_run *run);

/* The result that a child process sends to its parent. */
struct sim_result {
    bool complete;
    bool failed;
    char text[SIM_TEXT_BYTES];
    uint64_t hash;
    uint64_t points;
    unsigned counts[SIM_COUNT_COUNT];
    unsigned reached[ESK_REACHED_COUNT];
};

/* Fails the run, keeping only the first reason. The scenario should return as soon as it can. */
[[gnu::format(printf, 2, 3)]]
void sim_run_fail(struct sim_run *run, const char *format, ...);

/* Runs one seed in this process. */
void sim_run_seed(sim_scenario scenario, uint64_t seed, bool trace, struct sim_result *result);

/* Runs `count` seeds from `first`, each in a child process, `jobs` at a time. `each` receives the
 * results in seed order, and returns false to stop. */
void sim_run_seeds(sim_scenario scenario, uint64_t first, uint64_t count, unsigned jobs,
                   bool (*each)(void *context, uint64_t seed, const struct sim_result *result),
                   void *context);

/* Chooses a few random faults, possibly none, for the next process. */
void sim_run_plan_faults(struct sim_run *run, struct sim_world *world);
/* Creates the disk scheduler for the world's next process, usually with tiny windows and chunks. */
struct esk_disk_scheduler *sim_run_create_scheduler(struct sim_run *run, struct sim_world *world);
struct esk_log sim_log_of(struct sim_world *world); /* Returns a log that writes to the trace. */

/* The scenarios. */
void sim_transactions_scenario(struct sim_run *run);
void sim_journal_scenario(struct sim_run *run);
void sim_tier_scenario(struct sim_run *run);
void sim_raft_scenario(struct sim_run *run);
void sim_clock_scenario(struct sim_run *run);
void sim_witness_scenario(struct sim_run *run);
void sim_impaired_scenario(struct sim_run *run);
void sim_full_scenario(struct sim_run *run);
void sim_burst_scenario(struct sim_run *run);
void sim_caching_scenario(struct sim_run *run);
void sim_cluster_scenario(struct sim_run *run);
void sim_broker_scenario(struct sim_run *run);
