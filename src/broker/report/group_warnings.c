/* SPDX-License-Identifier: Apache-2.0 */
/* Warns of groups that have stopped advancing. */
#include "broker/core/broker_private.h"
#include "broker/progress/progress.h"
#include "broker/report/health_private.h"

#include <stdlib.h>

struct job {
    struct eski_checks *checks;
    struct esk_group_totals groups;
};

/* A share group's offset waits for delayed jobs, and nobody consumes a mirror's copy yet. */
static bool is_stuck(const struct job *job, const struct esk_group_view *view,
                     const struct esk_group_lag *lag) {
    if (lag->idle_commit == NULL || view->kind == ESK_GROUP_SHARE ||
        (uint64_t)lag->idle_age_ms < job->checks->query->stuck_after_ms) {
        return false;
    }
    const struct esk_topic *topic =
        eski_serving_topic(job->checks->home, esk_slice_text(lag->idle_commit->topic));
    return topic != NULL && !esk_topic_is_following(topic);
}

/* An abandoned group must not hide one that has members, or one that has stopped more recently. */
static void warn_of_stuck(const struct job *job, const struct esk_group_view *view,
                          const struct esk_group_lag *lag) {
    const struct esk_time_in_words time = esk_time_in_words((uint64_t)lag->idle_age_ms);
    char *place =
        esk_text_format("partition %u of %s", lag->idle_commit->partition, lag->idle_commit->topic);
    uint64_t weight =
        (view->member_count > 0 ? UINT64_MAX : INT64_MAX) - (uint64_t)lag->idle_age_ms;
    esk_problems_add_case(
        &job->checks->query->problems, ESK_REASON_GROUP_STUCK, weight,
        &(struct esk_problem_values){.subject = view->name, .time = time.text, .detail = place});
    free(place);
}

static void on_groups(struct esk_group_totals *totals, enum esk_err err) {
    struct job *job = ESK_CONTAINER(totals, struct job, groups);
    const struct esk_error error = totals->listing.error;
    for (size_t i = 0; err == ESK_OK && i < totals->listing.count; i++) {
        if (is_stuck(job, &totals->listing.groups[i], &totals->lags[i])) {
            warn_of_stuck(job, &totals->listing.groups[i], &totals->lags[i]);
        }
    }
    esk_group_totals_fini(totals);
    eski_check_end(job->checks, err != ESK_OK ? &error : NULL);
    free(job);
}

void eski_check_groups(struct eski_checks *checks) {
    struct job *job = esk_alloc_zeroed(1, sizeof(*job));
    job->checks = checks;
    job->groups = (struct esk_group_totals){
        .caller = checks->query->caller, .with_lags = true, .done = on_groups};
    esk_broker_group_totals(checks->home, &job->groups);
}
