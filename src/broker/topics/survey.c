/* SPDX-License-Identifier: Apache-2.0 */
/* Every shard goes through all rows and writes those of its own groups. */
#include "broker/topics/survey.h"

#include "broker/shards/visits_private.h"

#include <stdlib.h>

#define ROWS_PER_TURN 2048

struct survey_job {
    struct esk_survey *survey;
    struct eski_visits visits;
    size_t next[]; /* row, by shard */
};

static enum eski_visited survey_some(struct eski_visits *visits, struct esk_broker_shard *shard) {
    struct survey_job *job = ESK_CONTAINER(visits, struct survey_job, visits);
    size_t next = job->next[shard->index];
    for (size_t end = next + ROWS_PER_TURN; next < end && next < job->survey->count; next++) {
        struct esk_survey_row *row = &job->survey->rows[next];
        if (eski_owner(shard->broker, row->group_id) != shard) {
            continue;
        }
        const struct esk_partition *partition = esk_shard_find(shard->log, row->group_id);
        row->is_found = partition != NULL;
        if (partition != NULL) {
            esk_partition_figures(partition, &row->figures);
        }
    }
    job->next[shard->index] = next;
    return next < job->survey->count ? ESKI_VISIT_AGAIN : ESKI_VISIT_DONE;
}

static void end_survey(struct eski_visits *visits) {
    struct survey_job *job = ESK_CONTAINER(visits, struct survey_job, visits);
    struct esk_survey *survey = job->survey;
    free(job);
    survey->done(survey);
}

void esk_broker_survey(struct esk_broker_shard *shard, struct esk_survey *survey) {
    struct survey_job *job =
        esk_alloc_zeroed(1, sizeof(*job) + shard->broker->shard_count * sizeof(job->next[0]));
    job->survey = survey;
    job->visits = (struct eski_visits){.home = shard, .visit = survey_some, .done = end_survey};
    eski_visits_start(&job->visits);
}
