/* SPDX-License-Identifier: Apache-2.0 */
/* Fails over, unless the source still answers: a promotion would then lose nothing, and clients
 * could write to both clusters. The sequential code is:
 *
 *   if not forced and some chosen topic follows:
 *       for each bootstrap server, within PROBE_MS in all:
 *           if it answers Metadata with the source's cluster id: refuse
 *   settle the groups that have committed on both sides (job_offsets.c)
 *   switch the topics */
#include "broker/mirror/control/job_private.h"

#include "base/time_units.h"
#include "broker/source/source.h"

#include <stdlib.h>

#define PROBE_MS 3000

struct probe {
    struct eski_mirror_job *job;
    struct esk_source *source;
    struct esk_source_call call;
    struct esk_slice cluster_id;
    size_t attempts_left;
    struct esk_timer timer;
};

static void failed_over(struct esk_change *change, enum esk_err err) {
    struct eski_mirror_job *job = ESK_CONTAINER(change, struct eski_mirror_job, fail_over.change);
    if (err != ESK_OK) {
        eski_mirror_job_end(job, err, &change->error);
    } else {
        eski_mirror_job_report(job);
    }
}

static void switch_topics(struct eski_mirror_job *job) {
    const struct esk_mirror_operation *operation = job->operation;
    job->fail_over = (struct eski_mirror_switch){
        .change.done = failed_over,
        .mirror_id = job->mirror_id,
        .phase = operation->has_no_gap ? ESK_MIRROR_FAILED_OVER_NO_GAP : ESK_MIRROR_FAILED_OVER,
        .is_whole = operation->topics.size == 0,
        .table = &job->table};
    eski_mirror_switch_submit(&job->fail_over);
}

static void end_probe(struct probe *probe, bool has_answered) {
    struct eski_mirror_job *job = probe->job;
    esk_timer_stop(job->shard->loop, &probe->timer);
    esk_source_release(&probe->call);
    esk_source_destroy(probe->source);
    free(probe);
    if (has_answered) {
        struct esk_error error;
        esk_error_set(&error, ESK_ERR_CONFLICT,
                      "the source still answers; promote the topics, which loses nothing, or fail "
                      "over with force=true (--force in esk)");
        eski_mirror_job_end(job, error.code, &error);
    } else if (eski_mirror_job_list(job)) { /* A round may have added topics meanwhile. */
        eski_mirror_choose_offsets(job, switch_topics);
    }
}

static void on_probe_late(struct esk_timer *timer) {
    end_probe(ESK_CONTAINER(timer, struct probe, timer), false);
}

static void on_probed(struct esk_source_call *call) {
    struct probe *probe = ESK_CONTAINER(call, struct probe, call);
    if (call->error.code == ESK_OK) {
        end_probe(probe, esk_slice_equal(esk_slice_text(call->cluster_id), probe->cluster_id));
    } else if (--probe->attempts_left > 0) {
        esk_source_send(probe->source, call);
    } else {
        end_probe(probe, false);
    }
}

static void start_probe(struct eski_mirror_job *job,
                        const struct esk_catalogue_mirror_defined *settings) {
    static const struct esk_kafka_metadata_request no_topics = {};
    struct esk_arena *arena = &job->operation->arena;
    const char *servers = esk_arena_text(arena, settings->bootstrap_servers);
    struct probe *probe = esk_alloc(sizeof(*probe));
    *probe = (struct probe){.job = job,
                            .source = esk_source_create(
                                job->shard, servers, esk_arena_text(arena, settings->credentials)),
                            .call = {.api = ESK_SOURCE_METADATA,
                                     .node = ESK_SOURCE_ANY,
                                     .request = &no_topics,
                                     .done = on_probed},
                            .cluster_id = esk_arena_copy(arena, settings->source_cluster_id),
                            .attempts_left = 1,
                            .timer.run = on_probe_late};
    for (const char *at = servers; *at != '\0'; at++) {
        probe->attempts_left += *at == ',';
    }
    esk_timer_start(job->shard->loop, &probe->timer,
                    esk_loop_now_ns(job->shard->loop) + PROBE_MS * ESK_NS_PER_MS);
    esk_source_send(probe->source, &probe->call);
}

void eski_mirror_fail_over(struct eski_mirror_job *job) {
    if (!eski_mirror_job_list(job)) {
        return;
    }
    bool follows = false;
    for (size_t i = 0; i < job->table.count; i++) {
        follows |= job->table.rows[i].phase == ESK_MIRROR_FOLLOWING;
    }
    if (follows && !job->operation->is_forced) {
        start_probe(job,
                    &esk_mirrors_find_id(&job->shard->catalogue.mirrors, job->mirror_id)->settings);
    } else {
        eski_mirror_choose_offsets(job, switch_topics);
    }
}
