/* SPDX-License-Identifier: Apache-2.0 */
/* Fetches first the views of groups and then the log bounds of their topics, from which lag_sums.c
 * computes the lag. Partitions that are deleted in between are omitted. Each of the two operations
 * is a chain of callbacks, which stand here in the order in which they run. */
#include "broker/core/broker_private.h"
#include "broker/core/steps.h"
#include "broker/groups/visibility.h"
#include "broker/progress/lag_sums_private.h"
#include "groups/consumer_protocol.h"

#include <stdlib.h>

struct lag_job {
    struct eski_log_bounds bounds;
    struct esk_offload offload; /* For the totals: runs the passes over all groups' views. */
    struct esk_map topics;      /* The set of all groups' topic names. */
    union {
        struct esk_group_description description;
        struct esk_group_listing listing;
    };
    union {
        struct esk_group_progress *progress;
        struct esk_group_totals *totals;
    };
};

static void destroy(struct lag_job *job) {
    eski_log_bounds_fini(&job->bounds);
    esk_map_fini(&job->topics);
    free(job);
}

static void query_topics(struct eski_log_bounds *bounds, const struct esk_group_view *view) {
    for (uint32_t t = 0; t < view->topic_count; t++) {
        eski_log_bounds_add(bounds, esk_slice_text(view->topics[t]));
    }
}

/* --- One group's lag in each partition --- */

/* Returns each partition's assigned member, indexed like the queries. The caller frees the
 * array. */
static const struct esk_member_view **find_holders(const struct eski_log_bounds *bounds,
                                                   const struct esk_group_view *view) {
    const struct esk_member_view **holders =
        esk_alloc_zeroed(bounds->queries.count, sizeof(*holders));
    for (uint32_t m = 0; m < view->member_count; m++) {
        struct esk_consumer_topics held =
            esk_consumer_assignment(view->protocol_type, view->members[m].assignment);
        while (esk_consumer_topics_next(&held)) {
            for (uint32_t i = 0; i < held.partition_count; i++) {
                const struct esk_offset_query *ends =
                    eski_log_bounds_find(bounds, held.name, esk_consumer_partition(&held, i));
                if (ends != nullptr) {
                    holders[ends - bounds->queries.items] = &view->members[m];
                }
            }
        }
    }
    return holders;
}

static void on_described(struct esk_group_request *request, enum esk_err err);
static void on_group_bounds(struct esk_offset_queries *queries);

/* Step 1 asks the coordinator for the group's view. */
void esk_broker_group_progress(struct esk_broker_shard *shard,
                               struct esk_group_progress *progress) {
    const struct esk_caller *caller = progress->caller;
    struct lag_job *job = esk_alloc_zeroed(1, sizeof(*job));
    job->bounds.shard = shard;
    job->progress = progress;
    const struct esk_group_access access =
        esk_broker_group_access(shard, caller, ESK_ACL_DESCRIBE, progress->group, nullptr);
    job->description = (struct esk_group_description){
        .request = {progress->group, access.owner, access.admin, .done = on_described},
        .scope =
            {.members = true, .topics = true, .offsets = true, .signs = true, .caller = caller},
    };
    esk_broker_group_describe(shard, &job->description);
}

/* Step 2 asks the partitions' leaders for the log bounds. */
static void on_described(struct esk_group_request *request, enum esk_err err) {
    struct lag_job *job = ESK_CONTAINER(request, struct lag_job, description.request);
    struct esk_group_progress *progress = job->progress;
    progress->description = job->description;
    if (err != ESK_OK) {
        destroy(job);
        progress->done(progress, err);
        return;
    }
    query_topics(&job->bounds, &progress->description.view);
    eski_lag_request_backlogs(&job->bounds, &progress->description.view, 1);
    eski_log_bounds_query(&job->bounds, on_group_bounds);
}

/* Step 3 computes the lags. */
static void on_group_bounds(struct esk_offset_queries *queries) {
    struct lag_job *job = ESK_CONTAINER(queries, struct lag_job, bounds.queries);
    struct esk_group_progress *progress = job->progress;
    const struct esk_group_view *view = &progress->description.view;
    const struct esk_member_view **holders = find_holders(&job->bounds, view);
    struct eski_lag_baseline baseline = eski_lag_baseline_create(&job->bounds);
    progress->rows = esk_arena_alloc_array(&progress->description.arena, queries->count,
                                           sizeof(*progress->rows));
    for (size_t i = 0; i < queries->count; i++) {
        const struct esk_offset_query *ends = &queries->items[i];
        const struct esk_offset_view *commit =
            esk_group_view_offset(view, ends->topic, ends->partition);
        if (ends->err == ESK_OK) {
            progress->rows[progress->row_count++] = (struct esk_progress_row){
                .topic = ends->topic,
                .partition = ends->partition,
                .member = holders[i],
                .commit = commit,
                .start_offset = ends->start_offset,
                .high_watermark = ends->high_watermark,
                .gaps = ends->gaps,
                .lag = commit != nullptr
                           ? esk_group_partition_lag(ends, view->kind == ESK_GROUP_SHARE,
                                                     commit->offset, commit->offsets_per_s)
                           : esk_partition_lag(ends, ESK_NO_COMMIT, 0),
            };
        }
    }
    progress->lag = eski_lag_of_group(&job->bounds, &baseline, view);
    progress->lag.commits =
        eski_lag_of_commits(&job->bounds, &baseline, view, &progress->description.arena);
    eski_lag_baseline_fini(&baseline);
    free(holders);
    destroy(job);
    progress->done(progress, ESK_OK);
}

/* --- The total lag of each of the caller's groups --- */

static size_t pass_size(const struct lag_job *job) {
    return job->totals->listing.count + job->bounds.queries.count;
}

static void on_listed(struct esk_group_listing *listing, enum esk_err err);
static void collect_topics(struct esk_offload *offload);
static void on_topics_collected(struct esk_offload *offload);
static void request_all_backlogs(struct esk_offload *offload);
static void on_queries_built(struct esk_offload *offload);
static void on_all_bounds(struct esk_offset_queries *queries);
static void sum_lags(struct esk_offload *offload);
static void on_summed(struct esk_offload *offload);

/* Step 1 asks all coordinators for their groups. In the later steps, each pass over these groups is
 * the `work` of an offload, which may run on a helper thread, and its `done` is the next step. */
void esk_broker_group_totals(struct esk_broker_shard *shard, struct esk_group_totals *totals) {
    struct lag_job *job = esk_alloc_zeroed(1, sizeof(*job));
    job->bounds.shard = shard;
    job->totals = totals;
    job->bounds.prefers_local = job->bounds.is_unconfirmed = totals->is_local;
    job->listing = (struct esk_group_listing){
        .scope = {.topics = true,
                  .offsets = totals->with_lags,
                  .signs = totals->with_signs,
                  .caller = totals->caller},
        .no_forwarding = totals->is_local,
        .done = on_listed,
    };
    const bool sees_all = false;
    esk_group_listing_prepare(&job->listing, totals->caller, sees_all);
    esk_broker_group_list(shard, &job->listing);
}

/* Step 2 collects the names of their topics. */
static void on_listed(struct esk_group_listing *listing, enum esk_err err) {
    struct lag_job *job = ESK_CONTAINER(listing, struct lag_job, listing);
    struct esk_group_totals *totals = job->totals;
    esk_group_listing_filter(job->bounds.shard, listing, totals->caller, false);
    totals->listing = *listing;
    if (err != ESK_OK || !totals->with_lags) {
        destroy(job);
        totals->done(totals, err);
        return;
    }
    job->offload = (struct esk_offload){.work = collect_topics, .done = on_topics_collected};
    esk_offload_run(job->bounds.shard, &job->offload, listing->count);
}

static void collect_topics(struct esk_offload *offload) {
    struct lag_job *job = ESK_CONTAINER(offload, struct lag_job, offload);
    const struct esk_group_listing *listing = &job->totals->listing;
    for (size_t i = 0; i < listing->count; i++) {
        for (uint32_t t = 0; t < listing->groups[i].topic_count; t++) {
            const char *name = listing->groups[i].topics[t];
            esk_map_put(&job->topics, esk_slice_text(name), job);
        }
    }
}

/* Step 3 builds a query for each partition of these topics. */
static void on_topics_collected(struct esk_offload *offload) {
    struct lag_job *job = ESK_CONTAINER(offload, struct lag_job, offload);
    struct esk_slice name;
    void *value;
    for (size_t position = 0; esk_map_next(&job->topics, &position, &name, &value);) {
        eski_log_bounds_add(&job->bounds, name);
    }
    job->offload = (struct esk_offload){.work = request_all_backlogs, .done = on_queries_built};
    esk_offload_run(job->bounds.shard, &job->offload, pass_size(job));
}

static void request_all_backlogs(struct esk_offload *offload) {
    struct lag_job *job = ESK_CONTAINER(offload, struct lag_job, offload);
    eski_lag_request_backlogs(&job->bounds, job->totals->listing.groups,
                              job->totals->listing.count);
}

/* Step 4 sends the queries to the partitions' leaders. */
static void on_queries_built(struct esk_offload *offload) {
    eski_log_bounds_query(&ESK_CONTAINER(offload, struct lag_job, offload)->bounds, on_all_bounds);
}

/* Step 5 computes the lags. */
static void on_all_bounds(struct esk_offset_queries *queries) {
    struct lag_job *job = ESK_CONTAINER(queries, struct lag_job, bounds.queries);
    job->offload = (struct esk_offload){.work = sum_lags, .done = on_summed};
    esk_offload_run(job->bounds.shard, &job->offload, pass_size(job));
}

static void sum_lags(struct esk_offload *offload) {
    struct lag_job *job = ESK_CONTAINER(offload, struct lag_job, offload);
    struct esk_group_totals *totals = job->totals;
    struct esk_group_listing *listing = &totals->listing;
    totals->lags = esk_arena_alloc_array(&listing->arena, listing->count, sizeof(*totals->lags));
    struct eski_lag_baseline baseline = eski_lag_baseline_create(&job->bounds);
    for (size_t i = 0; i < listing->count; i++) {
        totals->lags[i] = eski_lag_of_group(&job->bounds, &baseline, &listing->groups[i]);
        if (totals->with_signs) {
            totals->lags[i].commits =
                eski_lag_of_commits(&job->bounds, &baseline, &listing->groups[i], &listing->arena);
        }
    }
    eski_lag_baseline_fini(&baseline);
}

static void on_summed(struct esk_offload *offload) {
    struct lag_job *job = ESK_CONTAINER(offload, struct lag_job, offload);
    struct esk_group_totals *totals = job->totals;
    destroy(job);
    totals->done(totals, ESK_OK);
}
