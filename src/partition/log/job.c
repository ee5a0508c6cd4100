/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the jobs and the gate that job.h defines. */
#include "partition/log/job.h"

#include "partition/log/log.h"

void eski_gate_enter(struct esk_log_shard *shard) {
    shard->gate_count++;
}

void eski_gate_leave(struct esk_log_shard *shard) {
    ESK_ASSERT(shard->gate_count > 0);
    shard->gate_count--;
    eski_shard_step_stop(shard);
}

struct eski_job eski_shard_job(struct esk_log_shard *shard) {
    return (struct eski_job){.shard = shard};
}

struct eski_job eski_partition_job(struct esk_partition *partition) {
    return (struct eski_job){.shard = partition->shard, .partition = partition};
}

static void finish_in_loop(struct esk_mail *mail) {
    struct eski_job *job = ESK_CONTAINER(mail, struct eski_job, mail);
    struct esk_log_shard *shard = job->shard;
    struct esk_partition *partition = job->partition;
    if (job->done != nullptr) {
        job->done(job);
    }
    if (partition != nullptr) {
        eski_partition_release(partition);
    }
    eski_gate_leave(shard);
}

static void run_in_worker(struct esk_mail *mail) {
    struct eski_job *job = ESK_CONTAINER(mail, struct eski_job, mail);
    job->work(job);
    mail->run = finish_in_loop;
    esk_post(&job->shard->loop->executor, mail);
}

static void post(struct eski_job *job, struct esk_executor *to,
                 void (*run)(struct esk_mail *mail)) {
    eski_gate_enter(job->shard);
    if (job->partition != nullptr) {
        eski_partition_retain(job->partition);
    }
    job->mail.run = run;
    esk_post(to, &job->mail);
}

void eski_job_start(struct eski_job *job, struct esk_executor *worker, eski_job_step *work,
                    eski_job_step *done) {
    job->work = work;
    job->done = done;
    post(job, worker, run_in_worker);
}

void eski_job_defer(struct eski_job *job, eski_job_step *done) {
    job->done = done;
    post(job, &job->shard->loop->executor, finish_in_loop);
}
