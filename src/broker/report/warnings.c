/* SPDX-License-Identifier: Apache-2.0 */
/* Looks for the problems that the overview of the cluster does not show: slow flushes, hanging
 * transactions and stuck groups. The checks run concurrently, and each reports its worst case. */
#include "base/min_max.h"
#include "broker/access/authorizer.h"
#include "broker/core/broker_private.h"
#include "broker/progress/progress.h"
#include "broker/report/health_private.h"
#include "broker/report/history.h"
#include "broker/transactions/orphans.h"
#include "broker/transactions/transactions.h"

#include <stdlib.h>

#define SLOW_FLUSH_US 200000
#define SLOW_FLUSHES_MIN 5 /* One pause of the disk does not make it slow. */

struct job {
    struct esk_broker_shard *home;
    struct esk_health_query *query;
    unsigned checks; /* The checks that have not ended. */
    struct esk_history history;
    struct esk_group_totals groups;
    struct esk_transaction_listing transactions, oldest;
    struct esk_orphan_listing orphans;
    struct esk_arena transaction_arena, orphan_arena;
    uint64_t hanging_count;
};

/* `error` is NULL unless the check has failed. */
static void end_check(struct job *job, const struct esk_error *error) {
    struct esk_health_query *query = job->query;
    if (error != NULL) {
        esk_problems_add(&query->problems, ESK_REASON_CLIENTS_UNCHECKED,
                         &(struct esk_problem_values){.detail = error->text});
    }
    if (--job->checks == 0) {
        esk_arena_fini(&job->transaction_arena);
        esk_arena_fini(&job->orphan_arena);
        free(job);
        query->done(query);
    }
}

/* The reason disk_slow compares nodes, so it misses a single broker and equally slow disks. */
static void on_history(struct esk_history *history) {
    struct job *job = ESK_CONTAINER(history, struct job, history);
    const struct esk_health_reason *reasons = job->query->health.reasons;
    const struct esk_history_point *last =
        history->count > 0 ? &history->points[history->count - 1] : NULL;
    uint32_t node = esk_broker_node(job->home);
    if (last != NULL && last->flushes >= SLOW_FLUSHES_MIN && last->flush_mean_us > SLOW_FLUSH_US &&
        !esk_node_set_has(&reasons[ESK_REASON_DISK_SLOW].nodes, node) &&
        !esk_node_set_has(&reasons[ESK_REASON_DISK_STALLED].nodes, node)) {
        const struct esk_node_label label = esk_broker_node_label(job->home, node);
        const struct esk_time_in_words time = esk_time_in_words(last->flush_mean_us / 1000);
        const struct esk_problem_values values = {
            .subject = esk_broker_is_standalone(job->home) ? "the broker" : label.text,
            .time = time.text};
        esk_problems_add(&job->query->problems, ESK_REASON_FLUSHES_SLOW, &values);
    }
    end_check(job, NULL);
}

/* A share group's offset waits for delayed jobs, and nobody consumes a mirror's copy yet. */
static bool is_stuck(const struct job *job, const struct esk_group_view *view,
                     const struct esk_group_lag *lag) {
    if (lag->idle_commit == NULL || view->kind == ESK_GROUP_SHARE ||
        (uint64_t)lag->idle_age_ms < job->query->stuck_after_ms) {
        return false;
    }
    const struct esk_topic *topic =
        eski_serving_topic(job->home, esk_slice_text(lag->idle_commit->topic));
    return topic != NULL && !esk_topic_is_following(topic);
}

/* An abandoned group must not hide one that has members, or one that has stopped more recently. */
static bool is_more_urgent(const struct esk_group_totals *totals, size_t one, size_t other) {
    bool has_members = totals->listing.groups[one].member_count > 0;
    return has_members != (totals->listing.groups[other].member_count > 0)
               ? has_members
               : totals->lags[one].idle_age_ms < totals->lags[other].idle_age_ms;
}

static void on_groups(struct esk_group_totals *totals, enum esk_err err) {
    struct job *job = ESK_CONTAINER(totals, struct job, groups);
    const struct esk_error error = totals->listing.error;
    size_t count = 0, worst = 0;
    for (size_t i = 0; err == ESK_OK && i < totals->listing.count; i++) {
        if (is_stuck(job, &totals->listing.groups[i], &totals->lags[i]) &&
            (count++ == 0 || is_more_urgent(totals, i, worst))) {
            worst = i;
        }
    }
    if (count > 0) {
        const struct esk_group_lag *lag = &totals->lags[worst];
        const struct esk_time_in_words time = esk_time_in_words((uint64_t)lag->idle_age_ms);
        char *place = esk_text_format("partition %u of %s", lag->idle_commit->partition,
                                      lag->idle_commit->topic);
        const struct esk_problem_values values = {.subject = totals->listing.groups[worst].name,
                                                  .time = time.text,
                                                  .detail = place,
                                                  .count = count};
        esk_problems_add(&job->query->problems, ESK_REASON_GROUP_STUCK, &values);
        free(place);
    }
    esk_group_totals_fini(totals);
    end_check(job, err != ESK_OK ? &error : NULL);
}

/* A transaction that is committing or aborting waits for a partition, which has its own problem. */
static bool hangs(const struct job *job, const struct esk_transaction_view *view) {
    return view->state.phase == ESK_TRANSACTION_ONGOING &&
           view->age_ms >= job->query->stuck_after_ms;
}

static void on_oldest(struct esk_transaction_listing *listing, enum esk_err err) {
    struct job *job = ESK_CONTAINER(listing, struct job, oldest);
    if (err == ESK_OK && listing->count > 0 && hangs(job, listing->views)) {
        const struct esk_transaction_topics found =
            esk_broker_transaction_topics(job->home, &listing->views->state, listing->arena);
        const struct esk_time_in_words time = esk_time_in_words(listing->views->age_ms);
        struct esk_buffer topics = {0};
        size_t count = ESK_MIN(found.count, (size_t)ESKI_NAMED_TOPICS_MAX + 1);
        for (size_t i = 0; i < count; i++) {
            esk_enumeration_append(&topics, i, count,
                                   i < ESKI_NAMED_TOPICS_MAX
                                       ? esk_arena_text(listing->arena, found.topics[i].name)
                                       : "more topics");
        }
        const struct esk_problem_values values = {.subject =
                                                      esk_arena_text(listing->arena, listing->id),
                                                  .time = time.text,
                                                  .detail = esk_problem_text(&topics),
                                                  .count = job->hanging_count};
        esk_problems_add(&job->query->problems, ESK_REASON_TRANSACTION_HANGING, &values);
        esk_buffer_fini(&topics);
    }
    end_check(job, err != ESK_OK ? &listing->rpc.error : NULL);
}

static void on_transactions(struct esk_transaction_listing *listing, enum esk_err err) {
    struct job *job = ESK_CONTAINER(listing, struct job, transactions);
    const struct esk_transaction_view *oldest = NULL;
    for (size_t i = 0; err == ESK_OK && i < listing->count; i++) {
        const struct esk_transaction_view *view = &listing->views[i];
        if (hangs(job, view)) {
            job->hanging_count++;
            oldest = oldest == NULL || view->age_ms > oldest->age_ms ? view : oldest;
        }
    }
    if (oldest == NULL) {
        end_check(job, err != ESK_OK ? &listing->rpc.error : NULL);
        return;
    }
    /* Only the listing of a single id has the transaction's partitions. */
    job->oldest = (struct esk_transaction_listing){
        .id = oldest->id, .arena = listing->arena, .done = on_oldest};
    esk_broker_transaction_list(job->home, &job->oldest);
}

static void on_orphans(struct esk_orphan_listing *listing) {
    struct job *job = ESK_CONTAINER(listing, struct job, orphans);
    for (size_t i = 0; i < listing->count; i++) {
        const struct esk_orphan *orphan = &listing->orphans[i];
        if (orphan->age_ms >= job->query->stuck_after_ms) {
            uint32_t partition;
            const struct esk_time_in_words time = esk_time_in_words(orphan->age_ms);
            const struct esk_problem_values values = {
                .time = time.text,
                .detail = esk_broker_orphan_topic(job->home, orphan->group_id, &partition)};
            esk_problems_add(&job->query->problems, ESK_REASON_TRANSACTION_ORPHANED, &values);
            break;
        }
    }
    end_check(job, NULL);
}

void eski_warnings_collect(struct esk_broker_shard *home, struct esk_health_query *query,
                           bool asks_coordinators) {
    struct job *job = esk_alloc_zeroed(1, sizeof(*job));
    job->home = home;
    job->query = query;
    job->checks = 1;
    if (asks_coordinators) {
        job->checks += 3;
        job->groups = (struct esk_group_totals){
            .caller = query->caller, .with_lags = true, .done = on_groups};
        job->transactions = (struct esk_transaction_listing){
            .only_open = true, .arena = &job->transaction_arena, .done = on_transactions};
        job->orphans = (struct esk_orphan_listing){.arena = &job->orphan_arena, .done = on_orphans};
        esk_broker_group_totals(home, &job->groups);
        esk_broker_transaction_list(home, &job->transactions);
        esk_broker_list_orphans(home, &job->orphans);
    }
    job->history.done = on_history;
    esk_broker_history(home, &job->history);
}
