/* SPDX-License-Identifier: Apache-2.0 */
/* Checks all groups, and warns of those that lose records, stand still or lag in one partition. A
 * group gets only the worst of the warnings that have the same cause. */
#include "broker/report/group_warnings_private.h"

#include "base/min_max.h"
#include "broker/core/broker_private.h"
#include "broker/core/steps.h"
#include "broker/queues/redrive.h"
#include "model/limits.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define RETENTION_PERCENT_MAX 80
#define HOT_LAG_MIN 100 /* A few records say nothing about a partition's traffic. */

struct job {
    struct eski_checks *checks;
    struct esk_group_totals groups;
    struct esk_mail next_step;
    size_t next;
};

void eski_group_warn(const struct eski_group_check *check, enum esk_reason reason, uint64_t weight,
                     const struct esk_offset_view *commit, uint64_t number,
                     struct esk_problem_values values) {
    char figure[24];
    char *place = commit == NULL
                      ? NULL
                      : esk_text_format("partition %u of %s", commit->partition, commit->topic);
    snprintf(figure, sizeof(figure), "%" PRIu64, number);
    values.subject = check->view->name;
    values.detail = place != NULL ? place : values.detail;
    values.figure = figure;
    values.is_plural = number != 1;
    esk_problems_add_case(&check->checks->query->problems, reason, weight, &values);
    free(place);
}

/* Nobody consumes a mirror's copy yet. */
static bool is_consumed(const struct eski_group_check *check,
                        const struct esk_offset_view *commit) {
    const struct esk_topic *topic =
        eski_serving_topic(check->checks->home, esk_slice_text(commit->topic));
    return topic != NULL && !esk_topic_is_following(topic);
}

/* A share group's offset waits for delayed jobs. */
static bool is_stuck(const struct eski_group_check *check) {
    const struct esk_group_lag *lag = check->lag;
    return lag->idle_commit != NULL && check->view->kind != ESK_GROUP_SHARE &&
           (uint64_t)lag->idle_age_ms >= check->checks->query->stuck_after_ms &&
           is_consumed(check, lag->idle_commit);
}

/* Returns the unread offsets that were deleted lately. A new coordinator has no count, but a group
 * that stands before the log start is proof too, unless only a transaction's marker lies between.
 */
static uint64_t removed_in(const struct eski_group_check *check, size_t index) {
    const struct esk_offset_view *commit = &check->view->offsets[index];
    const struct esk_partition_signs *signs = commit->signs;
    bool is_queue = check->view->kind == ESK_GROUP_SHARE && signs != NULL;
    uint64_t next = is_queue ? signs->next_offset : commit->offset;
    uint64_t start = check->lag->commits[index].start_offset;
    uint64_t passed = start > next ? esk_offset_distance_estimate(next, start) : 0;
    bool is_proof = passed > 1 && (is_queue || is_stuck(check));
    bool is_recent =
        signs != NULL && signs->removed_age_ms / 3 < check->checks->query->stuck_after_ms;
    uint64_t counted = is_recent ? signs->removed_count : 0;
    return is_proof ? ESK_MAX(counted, passed) : counted;
}

static bool check_losses(const struct eski_group_check *check) {
    const struct esk_offset_view *worst = NULL;
    uint64_t total = 0, most = 0;
    for (size_t i = 0; i < check->view->offset_count; i++) {
        uint64_t count = removed_in(check, i);
        if (count > 0 && is_consumed(check, &check->view->offsets[i])) {
            worst = count > most ? &check->view->offsets[i] : worst;
            most = ESK_MAX(count, most);
            total += count;
        }
    }
    if (worst != NULL) {
        eski_group_warn(check,
                        check->view->kind == ESK_GROUP_SHARE ? ESK_REASON_QUEUE_OVERTAKEN
                                                             : ESK_REASON_GROUP_OVERTAKEN,
                        total, NULL, total, (struct esk_problem_values){.detail = worst->topic});
    }
    return worst != NULL;
}

static bool check_retention(const struct eski_group_check *check) {
    const struct esk_offset_view *worst = NULL;
    uint32_t highest = RETENTION_PERCENT_MAX - 1;
    for (size_t i = 0; i < check->view->offset_count; i++) {
        const struct esk_lag *lag = &check->lag->commits[i].lag;
        if (lag->retention_percent > highest && lag->records > 0 &&
            is_consumed(check, &check->view->offsets[i])) {
            worst = &check->view->offsets[i];
            highest = lag->retention_percent;
        }
    }
    if (worst != NULL) {
        eski_group_warn(check, ESK_REASON_GROUP_NEAR_RETENTION, highest, worst, highest,
                        (struct esk_problem_values){0});
    }
    return worst != NULL;
}

/* An abandoned group must not hide one that has members, or one that has stopped more recently. */
static void warn_of_stuck(const struct eski_group_check *check) {
    uint64_t age_ms = (uint64_t)check->lag->idle_age_ms;
    eski_group_warn(check, ESK_REASON_GROUP_STUCK,
                    (check->view->member_count > 0 ? UINT64_MAX : INT64_MAX) - age_ms,
                    check->lag->idle_commit, 0,
                    (struct esk_problem_values){.time = esk_time_in_words(age_ms).text});
}

/* A partition is hot if it gets half of its topic's records, and far more than an even share. It
 * must also hold most of the lag, because producers send records without a key in bursts. */
static void check_hot_partition(const struct eski_group_check *check) {
    for (size_t i = 0; i < check->view->offset_count; i++) {
        const struct esk_commit_lag *own = &check->lag->commits[i];
        if (own->partition_count < 2 || own->topic_produced_per_s <= 0 ||
            own->lag.records < HOT_LAG_MIN || own->lag.records <= check->lag->total.records / 2 ||
            (uint64_t)own->lag.age_ms < check->checks->query->stuck_after_ms) {
            continue;
        }
        double share = own->lag.produced_per_s / own->topic_produced_per_s;
        if (share >= ESK_MAX(0.5, ESK_MIN(0.8, 2.0 / own->partition_count)) &&
            is_consumed(check, &check->view->offsets[i])) {
            uint64_t age_ms = (uint64_t)own->lag.age_ms;
            eski_group_warn(check, ESK_REASON_PARTITION_HOT, age_ms, &check->view->offsets[i],
                            (uint64_t)(100 * share + 0.5),
                            (struct esk_problem_values){.time = esk_time_in_words(age_ms).text});
        }
    }
}

/* Such a group only marks where the next redrive begins. It has no consumers, and a seek would make
 * that redrive skip jobs. */
static bool is_redrive_progress(const struct esk_group_view *view) {
    size_t size = strlen(view->name), suffix = strlen(ESK_REDRIVE_SUFFIX);
    return view->generation == 0 && view->kind == ESK_GROUP_NO_MEMBERS && size > suffix &&
           strcmp(view->name + size - suffix, ESK_REDRIVE_SUFFIX) == 0;
}

static void check_group(const struct eski_group_check *check) {
    const struct esk_group_view *view = check->view;
    bool is_explained = check_losses(check) || check_retention(check);
    is_explained |= eski_check_rebalances(check);
    if (view->kind == ESK_GROUP_SHARE) {
        eski_check_queue(check);
    } else if (!is_stuck(check)) {
        check_hot_partition(check);
    } else if (!is_explained) {
        warn_of_stuck(check);
    }
    if (view->member_count > ESK_GROUP_MEMBERS_MAX / 2) {
        char *subject = esk_text_format("the group %s", view->name);
        eski_warn_of_limit(&check->checks->query->problems, ESK_LIMIT_GROUP_MEMBERS,
                           view->member_count, ESK_GROUP_MEMBERS_MAX, subject);
        free(subject);
    }
}

static void end_job(struct job *job, const struct esk_error *error) {
    esk_group_totals_fini(&job->groups);
    eski_check_end(job->checks, error);
    free(job);
}

static void run_step(struct esk_mail *mail) {
    struct job *job = ESK_CONTAINER(mail, struct job, next_step);
    const struct esk_group_listing *listing = &job->groups.listing;
    struct esk_broker_shard *home = job->checks->home;
    for (size_t work = 0; job->next < listing->count && work < ESK_STEP_ENTRIES; job->next++) {
        const struct eski_group_check check = {job->checks, &listing->groups[job->next],
                                               &job->groups.lags[job->next]};
        work += 1 + check.view->offset_count;
        if (!is_redrive_progress(check.view)) {
            check_group(&check);
        }
    }
    if (job->next < listing->count) {
        eski_post(home, mail, run_step);
        return;
    }
    eski_operation_end(home);
    end_job(job, NULL);
}

static void on_groups(struct esk_group_totals *totals, enum esk_err err) {
    struct job *job = ESK_CONTAINER(totals, struct job, groups);
    const struct esk_error error = totals->listing.error;
    if (err != ESK_OK) {
        end_job(job, &error);
        return;
    }
    eski_operation_begin(job->checks->home);
    run_step(&job->next_step);
}

void eski_check_groups(struct eski_checks *checks) {
    struct job *job = esk_alloc_zeroed(1, sizeof(*job));
    job->checks = checks;
    job->groups = (struct esk_group_totals){
        .caller = checks->query->caller, .with_lags = true, .with_signs = true, .done = on_groups};
    esk_broker_group_totals(checks->home, &job->groups);
}
