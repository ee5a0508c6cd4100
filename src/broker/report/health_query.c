/* SPDX-License-Identifier: Apache-2.0 */
/* Builds the cluster overview in steps, one per event loop iteration, and derives the health status
 * from it. See esk_broker_collect_health. */
#include "broker/core/broker_private.h"
#include "broker/report/health.h"

#include <stdlib.h>

struct job {
    struct esk_mail mail;
    struct esk_broker_shard *home;
    struct esk_health_query *query;
    uint64_t next_group;
    struct esk_cluster_overview overview;
};

static void run_step(struct esk_mail *mail) {
    struct job *job = ESK_CONTAINER(mail, struct job, mail);
    struct esk_health_query *query = job->query;
    if (esk_broker_overview_step(job->home, query->has_room, &job->next_group, &job->overview)) {
        eski_post(job->home, mail, run_step);
        return;
    }
    esk_health_of(&job->overview, &query->health);
    eski_operation_end(job->home);
    free(job);
    query->done(query);
}

void esk_broker_collect_health(struct esk_broker_shard *shard, struct esk_health_query *query) {
    struct job *job = esk_alloc_zeroed(1, sizeof *job);
    job->home = shard;
    job->query = query;
    eski_operation_begin(shard);
    eski_post(shard, &job->mail, run_step);
}
