/* SPDX-License-Identifier: Apache-2.0 */
/* Lists all groups with their lags, and adds the warnings of their review to a health query. */
#include "broker/report/groups/review.h"
#include "broker/report/health_private.h"

#include <stdlib.h>

struct job {
    struct eski_checks *checks;
    struct esk_group_totals groups;
    struct esk_group_review review;
};

static void end_job(struct job *job, const struct esk_error *error) {
    esk_group_totals_fini(&job->groups);
    eski_check_end(job->checks, error);
    free(job);
}

static void on_reviewed(struct esk_group_review *review) {
    end_job(ESK_CONTAINER(review, struct job, review), nullptr);
}

static void on_groups(struct esk_group_totals *totals, enum esk_err err) {
    struct job *job = ESK_CONTAINER(totals, struct job, groups);
    struct esk_health_query *query = job->checks->query;
    if (err != ESK_OK) {
        end_job(job, &totals->listing.error);
        return;
    }
    job->review = (struct esk_group_review){.views = totals->listing.groups,
                                            .lags = totals->lags,
                                            .count = totals->listing.count,
                                            .stuck_after_ms = query->stuck_after_ms,
                                            .is_for_admin = true,
                                            .problems = &query->problems,
                                            .done = on_reviewed};
    esk_broker_review_groups(job->checks->home, &job->review);
}

void eski_check_groups(struct eski_checks *checks) {
    struct job *job = esk_alloc_zeroed(1, sizeof(*job));
    job->checks = checks;
    job->groups = (struct esk_group_totals){
        .caller = checks->query->caller, .with_lags = true, .with_signs = true, .done = on_groups};
    esk_broker_group_totals(checks->home, &job->groups);
}
