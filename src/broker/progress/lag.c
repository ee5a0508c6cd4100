/* SPDX-License-Identifier: Apache-2.0 */
/* Computes the lag of groups by fetching first their views and then the log bounds of their topics.
 * Partitions that are deleted in between are omitted. */
#include "base/min_max.h"
#include "broker/core/steps.h"
#include "broker/groups/visibility.h"
#include "broker/progress/log_bounds_private.h"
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

/* Returns a partition's lag. Records that were deleted before the group read them do not count. */
static int64_t partition_lag(const struct esk_offset_query *ends, uint64_t committed) {
    uint64_t next = ESK_MAX(committed, ends->start_offset);
    return (int64_t)(next > ends->high_watermark
                         ? ends->high_watermark - next
                         : esk_offset_distance(&ends->gaps, next, ends->high_watermark));
}

/* Returns an array that the caller frees. Element i is the combined lag, assuming no commits, of
 * query i's partition and the later partitions of the same topic. With these sums, the cost of a
 * group's lag depends on its number of commits and not on its topics' number of partitions. */
static struct esk_group_lag *sum_uncommitted(const struct eski_log_bounds *bounds) {
    struct esk_group_lag *sums = esk_alloc_zeroed(bounds->queries.count + 1, sizeof(*sums));
    struct esk_group_lag sum = {0};
    for (size_t i = bounds->queries.count; i-- > 0;) {
        const struct esk_offset_query *ends = &bounds->queries.items[i];
        sum.offsets += ends->err == ESK_OK ? partition_lag(ends, 0) : 0;
        sum.unavailable_partitions += ends->err != ESK_OK && ends->err != ESK_ERR_NOT_FOUND;
        sums[i] = sum;
        if (ends->partition == 0) {
            sum = (struct esk_group_lag){0};
        }
    }
    return sums;
}

static struct esk_group_lag group_lag(const struct eski_log_bounds *bounds,
                                      const struct esk_group_lag *uncommitted,
                                      const struct esk_group_view *view) {
    struct esk_group_lag sum = {.offsets = view->topic_count == 0 ? ESK_NO_LAG : 0};
    for (uint32_t t = 0; t < view->topic_count; t++) {
        const struct esk_offset_query *first =
            eski_log_bounds_find(bounds, esk_slice_text(view->topics[t]), 0);
        if (first != NULL) {
            const struct esk_group_lag *topic = &uncommitted[first - bounds->queries.items];
            sum.offsets += topic->offsets;
            sum.unavailable_partitions += topic->unavailable_partitions;
        }
    }
    for (size_t i = 0; i < view->offset_count; i++) {
        const struct esk_offset_view *commit = &view->offsets[i];
        const struct esk_offset_query *ends =
            eski_log_bounds_find(bounds, esk_slice_text(commit->topic), commit->partition);
        if (ends != NULL && ends->err == ESK_OK) {
            int64_t lag = partition_lag(ends, commit->offset);
            sum.offsets += ESK_MAX(lag, 0) - partition_lag(ends, 0);
        }
    }
    return sum;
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
                if (ends != NULL) {
                    holders[ends - bounds->queries.items] = &view->members[m];
                }
            }
        }
    }
    return holders;
}

static void make_rows(struct esk_offset_queries *queries) {
    struct lag_job *job = ESK_CONTAINER(queries, struct lag_job, bounds.queries);
    struct esk_group_progress *progress = job->progress;
    const struct esk_group_view *view = &progress->description.view;
    const struct esk_member_view **holders = find_holders(&job->bounds, view);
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
                .lag = partition_lag(ends, commit == NULL ? 0 : commit->offset),
            };
        }
    }
    struct esk_group_lag *uncommitted = sum_uncommitted(&job->bounds);
    progress->lag = group_lag(&job->bounds, uncommitted, view);
    free(uncommitted);
    free(holders);
    destroy(job);
    progress->done(progress, ESK_OK);
}

static void described(struct esk_group_request *request, enum esk_err err) {
    struct lag_job *job = ESK_CONTAINER(request, struct lag_job, description.request);
    struct esk_group_progress *progress = job->progress;
    progress->description = job->description;
    if (err != ESK_OK) {
        destroy(job);
        progress->done(progress, err);
        return;
    }
    query_topics(&job->bounds, &progress->description.view);
    eski_log_bounds_query(&job->bounds, make_rows);
}

void esk_broker_group_progress(struct esk_broker_shard *shard,
                               struct esk_group_progress *progress) {
    const struct esk_caller *caller = progress->caller;
    struct lag_job *job = esk_alloc_zeroed(1, sizeof(*job));
    job->bounds.shard = shard;
    job->progress = progress;
    const struct esk_group_access access =
        esk_broker_group_access(shard, caller, ESK_ACL_DESCRIBE, progress->group, NULL);
    job->description = (struct esk_group_description){
        .request = {progress->group, access.owner, access.admin, .done = described},
        .scope = {.members = true, .topics = true, .offsets = true, .caller = caller},
    };
    esk_broker_group_describe(shard, &job->description);
}

/* --- The total lag of each of the caller's groups --- */

static void sum_lags(struct esk_offload *offload) {
    struct lag_job *job = ESK_CONTAINER(offload, struct lag_job, offload);
    struct esk_group_totals *totals = job->totals;
    struct esk_group_listing *listing = &totals->listing;
    totals->lags = esk_arena_alloc_array(&listing->arena, listing->count, sizeof(*totals->lags));
    struct esk_group_lag *uncommitted = sum_uncommitted(&job->bounds);
    for (size_t i = 0; i < listing->count; i++) {
        totals->lags[i] = group_lag(&job->bounds, uncommitted, &listing->groups[i]);
    }
    free(uncommitted);
}

static void end_totals(struct esk_offload *offload) {
    struct lag_job *job = ESK_CONTAINER(offload, struct lag_job, offload);
    struct esk_group_totals *totals = job->totals;
    destroy(job);
    totals->done(totals, ESK_OK);
}

static void add_up(struct esk_offset_queries *queries) {
    struct lag_job *job = ESK_CONTAINER(queries, struct lag_job, bounds.queries);
    job->offload = (struct esk_offload){.work = sum_lags, .done = end_totals};
    esk_offload_run(job->bounds.shard, &job->offload, job->totals->listing.count);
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

static void query_collected_topics(struct esk_offload *offload) {
    struct lag_job *job = ESK_CONTAINER(offload, struct lag_job, offload);
    struct esk_slice name;
    void *value;
    for (size_t position = 0; esk_map_next(&job->topics, &position, &name, &value);) {
        eski_log_bounds_add(&job->bounds, name);
    }
    eski_log_bounds_query(&job->bounds, add_up);
}

static void listed(struct esk_group_listing *listing, enum esk_err err) {
    struct lag_job *job = ESK_CONTAINER(listing, struct lag_job, listing);
    struct esk_group_totals *totals = job->totals;
    esk_group_listing_filter(job->bounds.shard, listing, totals->caller, false);
    totals->listing = *listing;
    if (err != ESK_OK || !totals->with_lags) {
        destroy(job);
        totals->done(totals, err);
        return;
    }
    job->offload = (struct esk_offload){.work = collect_topics, .done = query_collected_topics};
    esk_offload_run(job->bounds.shard, &job->offload, listing->count);
}

void esk_broker_group_totals(struct esk_broker_shard *shard, struct esk_group_totals *totals) {
    struct lag_job *job = esk_alloc_zeroed(1, sizeof(*job));
    job->bounds.shard = shard;
    job->totals = totals;
    job->listing = (struct esk_group_listing){
        .scope = {.topics = true, .offsets = totals->with_lags, .caller = totals->caller},
        .done = listed,
    };
    esk_group_listing_prepare(&job->listing, totals->caller, false);
    esk_broker_group_list(shard, &job->listing);
}
