/* SPDX-License-Identifier: Apache-2.0 */
/* The last part of a scrape: the series from which the alerts learn what the status would say. A
 * node reviews the groups that it coordinates, and leaves their series out if it cannot list them.
 * The clients are checked only if there are silences, because that asks all nodes. */
#include "broker/access/authorizer.h"
#include "broker/report/groups/diagnosis.h"
#include "broker/report/groups/review.h"
#include "broker/report/health_private.h"
#include "broker/report/scrape_private.h"
#include "observe/exposition.h"

#include <stdcountof.h>
#include <stdlib.h>

struct job {
    struct esk_broker_shard *home;
    struct esk_metrics_scrape *scrape;
    struct esk_group_totals groups;
    struct esk_group_review review;
    struct esk_health_query query;
    struct esk_buffer silenced; /* The samples of group_silenced. */
};

static void write_flag(struct esk_buffer *out, enum esk_metric metric,
                       const struct esk_slice *values) {
    struct esk_buffer labels = {0};
    esk_metrics_labels(&labels, metric, values);
    esk_metrics_sample(out, metric, esk_buffer_slice(&labels), 1);
    esk_buffer_fini(&labels);
}

/* --- Clients --- */

static void on_clients(struct esk_health_query *query) {
    static const enum esk_reason reasons[] = {ESK_REASON_CLIENT_REFUSED,
                                              ESK_REASON_CLIENT_THROTTLED};
    struct job *job = ESK_CONTAINER(query, struct job, query);
    struct esk_metrics_scrape *scrape = job->scrape;
    for (size_t i = 0; i < countof(reasons); i++) {
        const struct esk_problem_cases *cases = &query->problems.by_reason[reasons[i]];
        const struct esk_slice name = esk_slice_text(esk_reason_table[reasons[i]].name);
        if (cases->silenced_count > 0 && cases->count == 0) {
            write_flag(&scrape->text, ESK_METRIC_CLIENTS_SILENCED, &name);
        }
    }
    esk_health_query_fini(query);
    eski_operation_end(job->home);
    free(job);
    scrape->done(scrape);
}

static void check_clients(struct job *job) {
    const struct esk_caller *caller = job->groups.caller;
    bool sees_clients = caller->admin || esk_caller_sees_broker_metrics(caller);
    if (sees_clients) {
        esk_metrics_family(&job->scrape->text, ESK_METRIC_CLIENTS_SILENCED);
    }
    if (!sees_clients || job->home->catalogue.silences.count == 0) {
        on_clients(&job->query);
        return;
    }
    struct eski_checks *checks = esk_alloc(sizeof(*checks));
    *checks = (struct eski_checks){.home = job->home, .query = &job->query, .running_count = 1};
    job->query.done = on_clients;
    eski_check_clients(checks);
}

/* --- Groups --- */

static void write_warning(struct job *job, const struct esk_group_view *view,
                          enum esk_finding_kind kind, const struct esk_finding *finding) {
    if (finding->is_found) {
        const struct esk_slice values[] = {
            esk_slice_text(view->name),
            esk_slice_text(finding->topic != nullptr ? finding->topic : ""),
            esk_slice_text(esk_reason_table[esk_finding_reason(view, kind)].name)};
        write_flag(&job->scrape->text, ESK_METRIC_GROUP_WARNING, values);
    }
}

static void on_judged(struct esk_group_review *review, const struct esk_group_view *view,
                      const struct esk_group_diagnosis *diagnosis) {
    struct job *job = ESK_CONTAINER(review, struct job, review);
    for (enum esk_finding_kind kind = 0; kind < ESK_FINDING_FIRST_REMARK; kind++) {
        write_warning(job, view, kind, &diagnosis->findings[kind]);
    }
    /* The status reports these as effects of other warnings, but they have their own alerts. */
    write_warning(job, view, ESK_FINDING_OVERTAKEN, &diagnosis->included_loss);
    write_warning(job, view, ESK_FINDING_NEAR_RETENTION, &diagnosis->included_near_retention);
    if (diagnosis->findings[ESK_FINDING_REBALANCES].topic != nullptr) {
        write_warning(job, view, ESK_FINDING_STUCK, &diagnosis->findings[ESK_FINDING_REBALANCES]);
    }
    for (uint32_t t = 0; t < view->topic_count; t++) {
        const struct esk_problem_objects about = {.group = view->name, .topic = view->topics[t]};
        if (esk_silences_match(&job->home->catalogue.silences, "", &about)) {
            const struct esk_slice values[] = {esk_slice_text(about.group),
                                               esk_slice_text(about.topic)};
            write_flag(&job->silenced, ESK_METRIC_GROUP_SILENCED, values);
        }
    }
}

static void on_reviewed(struct esk_group_review *review) {
    struct job *job = ESK_CONTAINER(review, struct job, review);
    esk_metrics_family(&job->scrape->text, ESK_METRIC_GROUP_SILENCED);
    esk_buffer_append(&job->scrape->text, job->silenced.data, job->silenced.size);
    esk_buffer_fini(&job->silenced);
    esk_group_totals_fini(&job->groups);
    check_clients(job);
}

static void on_groups(struct esk_group_totals *totals, enum esk_err err) {
    struct job *job = ESK_CONTAINER(totals, struct job, groups);
    job->review = (struct esk_group_review){.views = totals->listing.groups,
                                            .lags = totals->lags,
                                            .count = err == ESK_OK ? totals->listing.count : 0,
                                            .stuck_after_ms = job->query.stuck_after_ms,
                                            .problems = &job->query.problems,
                                            .judged = on_judged,
                                            .done = on_reviewed};
    esk_metrics_family(&job->scrape->text, ESK_METRIC_GROUP_WARNING);
    esk_broker_review_groups(job->home, &job->review);
}

void eski_warning_metrics_append(struct esk_broker_shard *home, struct esk_metrics_scrape *scrape) {
    static const struct esk_caller admin = {.admin = true};
    struct job *job = esk_alloc_zeroed(1, sizeof(*job));
    job->home = home;
    job->scrape = scrape;
    job->query.stuck_after_ms =
        scrape->stuck_after_ms > 0 ? scrape->stuck_after_ms : ESK_STUCK_AFTER_MS_USUAL;
    job->groups =
        (struct esk_group_totals){.caller = scrape->caller != nullptr ? scrape->caller : &admin,
                                  .with_lags = true,
                                  .with_signs = true,
                                  .is_local = true,
                                  .done = on_groups};
    eski_operation_begin(home);
    esk_broker_group_totals(home, &job->groups);
}
