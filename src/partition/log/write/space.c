/* SPDX-License-Identifier: Apache-2.0 */
/* A shard's requests to update the account of disk space, or to shrink the ballast. They run one at
 * a time on its writer thread. */
#include "partition/log/log.h"

#include "base/time_units.h"
#include "storage/space/ballast.h"

/* While batches arrive, the disk is measured this often, to notice other programs' files. */
#define MEASURE_NS (100 * ESK_NS_PER_MS)

/* Claims are generous, and the ballast shrinks with the tails. A shard therefore flushes its tails
 * before it calls the disk full. */
static bool may_gain_by_flushing(const struct esk_log_shard *shard) {
    return esk_counter_get(&shard->metrics.is_full) == 0 && !shard->segment_writer.stuck &&
           shard->admission.tail_bytes > shard->replicas.open_bytes;
}

static void job_done(struct eski_job *base) {
    struct esk_log_shard *shard = base->shard;
    struct eski_space_job *job = &shard->admission.job;
    job->is_running = false;
    bool is_short = job->err == ESK_ERR_NO_SPACE || job->err == ESK_ERR_LIMIT;
    /* ESK_ERR_AGAIN means that the ballast is at its maximum. */
    if (job->err == ESK_ERR_AGAIN || (is_short && may_gain_by_flushing(shard))) {
        eski_segment_writer_kick(shard);
    } else if (job->err == ESK_OK || is_short) {
        shard->admission.no_room_count += is_short;
        shard->supervisor->room(shard);
    } else {
        eski_shard_fail(shard, &job->error);
    }
}

static void run_job(struct eski_job *base) {
    struct esk_log_shard *shard = base->shard;
    const struct esk_storage *storage = shard->options.storage;
    struct eski_space_job *job = &shard->admission.job;
    job->err = job->shrinks ? esk_ballast_shrink(storage->ballast, &job->error)
                            : esk_account_update(storage, job->wanted.batch_bytes,
                                                 job->wanted.files, &job->error);
}

static void start_job(struct esk_log_shard *shard, bool shrinks, struct eski_wanted_space wanted) {
    struct eski_space_job *job = &shard->admission.job;
    if (!job->is_running && !shard->closing) {
        *job = (struct eski_space_job){.base = eski_shard_job(shard),
                                       .is_running = true,
                                       .shrinks = shrinks,
                                       .wanted = wanted,
                                       .next_ns = esk_loop_now_ns(shard->loop) + MEASURE_NS};
        eski_job_start(&job->base, shard->writer, run_job, job_done);
    }
}

void eski_space_request(struct esk_log_shard *shard) {
    start_job(shard, false, shard->admission.refused);
}

void eski_space_update_if_due(struct esk_log_shard *shard) {
    const struct esk_storage *storage = shard->options.storage;
    if (esk_loop_now_ns(shard->loop) >= shard->admission.job.next_ns ||
        esk_account_is_stale(storage->account) || esk_ballast_wanted(storage->ballast) > 0) {
        start_job(shard, false, (struct eski_wanted_space){0});
    }
}

void eski_ballast_shrink_if_idle(struct esk_log_shard *shard) {
    if (shard->admission.job.next_ns != 0 &&
        !esk_ballast_expects_batch(shard->options.storage->ballast, esk_loop_now_ns(shard->loop)) &&
        shard->admission.admitted == shard->admission.admitted_before) {
        start_job(shard, true, (struct eski_wanted_space){0});
    }
    shard->admission.admitted_before = shard->admission.admitted;
}
