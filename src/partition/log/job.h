/* SPDX-License-Identifier: Apache-2.0 */
/* Jobs, and the gate at which a shard's stop waits for them. Functions run in the shard's loop.
 *
 * The gate counts the shard's unfinished operations. An operation enters the gate when it begins,
 * and leaves when it ends. A stop closes the journal only when the gate is empty, so the shard
 * outlives whatever is inside. The gate refuses nobody: each operation must itself end soon once
 * the shard stops or has failed.
 *
 * A job runs one function on a worker, and then another in the shard's loop. From its start until
 * the second function has returned, the job is inside the gate and retains its partition. Only an
 * operation that also waits for something else, such as a timer or another node, enters the gate by
 * itself. */
#pragma once

#include "platform/executor.h"

struct esk_log_shard;
struct esk_partition;
struct eski_job;

typedef void eski_job_step(struct eski_job *job);

/* A job is embedded in the struct that has its arguments and results. */
struct eski_job {
    struct esk_log_shard *shard;
    struct esk_partition *partition; /* nullptr if the job needs no partition to stay in memory. */
    /* The other members are internal. */
    struct esk_mail mail;
    eski_job_step *work, *done;
};

/* Each returns an idle job, which can be started any number of times, one after another. */
struct eski_job eski_shard_job(struct esk_log_shard *shard);
struct eski_job eski_partition_job(struct esk_partition *partition);

/* Runs `work` on `worker`, and then `done`, unless it is nullptr, in the shard's loop. `done` runs
 * even if the partition was removed or the shard has failed. It may free the job or start it again.
 */
void eski_job_start(struct eski_job *job, struct esk_executor *worker, eski_job_step *work,
                    eski_job_step *done);
/* Runs only `done`, after the mails that have already arrived in the shard's loop. */
void eski_job_defer(struct eski_job *job, eski_job_step *done);

void eski_gate_enter(struct esk_log_shard *shard);
/* Lets a stop continue, which may begin to close the journal before this function returns. */
void eski_gate_leave(struct esk_log_shard *shard);
