/* SPDX-License-Identifier: Apache-2.0 */
/* Computes the lag of groups by fetching first their views and then the log bounds of their topics.
 * Partitions that are deleted in between are omitted. */
#include "base/min_max.h"
#include "broker/core/broker_private.h"
#include "broker/core/steps.h"
#include "broker/groups/visibility.h"
#include "broker/progress/log_bounds_private.h"
#include "groups/consumer_protocol.h"
#include "model/timeline.h"

#include <stdlib.h>

/* The rate of a consumer that keeps committing one offset only approaches 0. */
#define IDLE_OFFSETS_PER_S 0.01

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

/* Makes the queries return the backlogs that these groups need, and no more. */
static void request_backlogs(const struct eski_log_bounds *bounds,
                             const struct esk_group_view *views, size_t view_count) {
    struct esk_offset_query *items = bounds->queries.items;
    /* The groups that read a topic are counted at its partition 0. */
    struct {
        size_t readers, commits;
    } *counts = esk_alloc_zeroed(bounds->queries.count + 1, sizeof(*counts));
    for (size_t i = 0; i < bounds->queries.count; i++) {
        items[i].kind = ESK_OFFSET_BACKLOG;
        items[i].value = INT64_MAX;
    }
    for (const struct esk_group_view *view = views; view_count-- > 0; view++) {
        for (uint32_t t = 0; t < view->topic_count; t++) {
            const struct esk_offset_query *first =
                eski_log_bounds_find(bounds, esk_slice_text(view->topics[t]), 0);
            if (first != NULL) {
                counts[first - items].readers++;
            }
        }
        for (size_t i = 0; i < view->offset_count; i++) {
            const struct esk_offset_view *commit = &view->offsets[i];
            struct esk_offset_query *query =
                eski_log_bounds_find(bounds, esk_slice_text(commit->topic), commit->partition);
            if (query != NULL) {
                counts[query - items].commits++;
                query->value = ESK_MIN(query->value,
                                       esk_lag_first_offset(commit->offset, commit->offsets_per_s));
            }
        }
    }
    for (size_t i = 0; i < bounds->queries.count; i++) {
        if (counts[i].commits < counts[i - items[i].partition].readers) {
            items[i].value = 0;
        }
    }
    free(counts);
}

/* The lag in a partition of a group that has no commit there. */
struct uncommitted {
    struct esk_lag own;
    uint32_t partition_count;   /* Only at partition 0. */
    struct esk_group_lag topic; /* Only at partition 0: the sums over the topic, without ages. */
};

/* With these, the cost of a group's lag depends on its number of commits, and not on its topics'
 * numbers of partitions. Both arrays are indexed like the queries. */
struct baseline {
    struct uncommitted *partitions;
    const struct uncommitted **oldest; /* Each topic's partitions by descending age. */
};

static int compare_ages(const void *a, const void *b) {
    int64_t left = (*(const struct uncommitted *const *)a)->own.age_ms;
    int64_t right = (*(const struct uncommitted *const *)b)->own.age_ms;
    return (left < right) - (left > right);
}

static struct baseline baseline_create(const struct eski_log_bounds *bounds) {
    size_t count = bounds->queries.count, topic_end = count;
    const struct baseline baseline = {esk_alloc_zeroed(count + 1, sizeof(struct uncommitted)),
                                      esk_alloc_zeroed(count + 1, sizeof(struct uncommitted *))};
    for (size_t i = count; i-- > 0;) {
        const struct esk_offset_query *ends = &bounds->queries.items[i];
        struct esk_lag *own = &baseline.partitions[i].own;
        struct esk_group_lag *topic = &baseline.partitions[i - ends->partition].topic;
        if (ends->err == ESK_OK) {
            *own = esk_partition_lag(ends, ESK_NO_COMMIT, 0);
        }
        topic->total.records += own->records;
        topic->total.produced_per_s += own->produced_per_s;
        topic->total.lacks_times |= own->lacks_times;
        topic->unavailable_partitions += ends->err != ESK_OK && ends->err != ESK_ERR_NOT_FOUND;
        baseline.oldest[i] = &baseline.partitions[i];
        if (ends->partition == 0) {
            qsort((void *)&baseline.oldest[i], topic_end - i, sizeof(struct uncommitted *),
                  compare_ages);
            baseline.partitions[i].partition_count = (uint32_t)(topic_end - i);
            topic_end = i;
        }
    }
    return baseline;
}

static void baseline_fini(struct baseline *baseline) {
    free(baseline->partitions);
    free((void *)baseline->oldest);
}

/* Returns the highest age in the topic's partitions without a commit. */
static int64_t uncommitted_age_ms(const struct eski_log_bounds *bounds,
                                  const struct baseline *baseline,
                                  const struct esk_group_view *view, size_t first) {
    const struct esk_offset_query *items = bounds->queries.items;
    for (size_t i = first; i < bounds->queries.count && items[i].partition == i - first; i++) {
        const struct esk_offset_query *ends = &items[baseline->oldest[i] - baseline->partitions];
        if (esk_group_view_offset(view, ends->topic, ends->partition) == NULL) {
            return baseline->oldest[i]->own.age_ms;
        }
    }
    return 0;
}

/* Returns for how long a commit without a rate is known to have held up a record of this age. The
 * rate of an older commit is 0 even if that commit advanced, so only the time since then counts. */
static int64_t idle_age_ms(const struct eski_log_bounds *bounds,
                           const struct esk_offset_view *commit, int64_t record_age_ms) {
    int64_t commit_age_ms = esk_wall_ms(bounds->shard->broker->options.platform) - commit->time_ms;
    return commit_age_ms > (int64_t)2 * ESK_RATE_WINDOW_MS ? ESK_MIN(commit_age_ms, record_age_ms)
                                                           : record_age_ms;
}

static struct esk_group_lag group_lag(const struct eski_log_bounds *bounds,
                                      const struct baseline *baseline,
                                      const struct esk_group_view *view) {
    struct esk_group_lag sum = {.is_unconfirmed = bounds->is_unconfirmed};
    struct esk_lag *total = &sum.total;
    for (uint32_t t = 0; t < view->topic_count; t++) {
        const struct esk_offset_query *ends =
            eski_log_bounds_find(bounds, esk_slice_text(view->topics[t]), 0);
        if (ends != NULL) {
            size_t first = (size_t)(ends - bounds->queries.items);
            const struct esk_group_lag *topic = &baseline->partitions[first].topic;
            total->records += topic->total.records;
            total->produced_per_s += topic->total.produced_per_s;
            total->lacks_times |= topic->total.lacks_times;
            total->age_ms =
                ESK_MAX(total->age_ms, uncommitted_age_ms(bounds, baseline, view, first));
            sum.unavailable_partitions += topic->unavailable_partitions;
        }
    }
    for (size_t i = 0; i < view->offset_count; i++) {
        const struct esk_offset_view *commit = &view->offsets[i];
        const struct esk_offset_query *ends =
            eski_log_bounds_find(bounds, esk_slice_text(commit->topic), commit->partition);
        if (ends != NULL && ends->err == ESK_OK) {
            struct esk_lag lag = esk_partition_lag(ends, commit->offset, commit->offsets_per_s);
            total->records += ESK_MAX(lag.records, 0) -
                              baseline->partitions[ends - bounds->queries.items].own.records;
            total->consumed_per_s += lag.consumed_per_s;
            total->age_ms = ESK_MAX(total->age_ms, lag.age_ms);
            total->retention_percent = ESK_MAX(total->retention_percent, lag.retention_percent);
            if (view->has_rates && commit->offsets_per_s < IDLE_OFFSETS_PER_S && lag.records > 0 &&
                commit->offset < ends->stable_offset) {
                int64_t age_ms = idle_age_ms(bounds, commit, lag.age_ms);
                sum.idle_commit = age_ms > sum.idle_age_ms ? commit : sum.idle_commit;
                sum.idle_age_ms = ESK_MAX(age_ms, sum.idle_age_ms);
            }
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
    struct baseline baseline = baseline_create(&job->bounds);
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
                .lag = commit != NULL
                           ? esk_partition_lag(ends, commit->offset, commit->offsets_per_s)
                           : baseline.partitions[i].own,
            };
        }
    }
    progress->lag = group_lag(&job->bounds, &baseline, view);
    baseline_fini(&baseline);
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
    request_backlogs(&job->bounds, &progress->description.view, 1);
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
        .scope = {.members = true,
                  .topics = true,
                  .offsets = true,
                  .signs = esk_broker_has_level(shard->broker, ESK_LEVEL_GROUP_SIGNS),
                  .caller = caller},
    };
    esk_broker_group_describe(shard, &job->description);
}

/* --- The total lag of each of the caller's groups --- */

static size_t pass_size(const struct lag_job *job) {
    return job->totals->listing.count + job->bounds.queries.count;
}

static struct esk_commit_lag *commit_lags(const struct eski_log_bounds *bounds,
                                          const struct baseline *baseline,
                                          const struct esk_group_view *view,
                                          struct esk_arena *arena) {
    struct esk_commit_lag *lags = esk_arena_alloc_array(arena, view->offset_count, sizeof(*lags));
    for (size_t i = 0; i < view->offset_count; i++) {
        const struct esk_offset_view *commit = &view->offsets[i];
        const struct esk_offset_query *ends =
            eski_log_bounds_find(bounds, esk_slice_text(commit->topic), commit->partition);
        if (ends == NULL || ends->err != ESK_OK) {
            continue;
        }
        const struct uncommitted *first =
            &baseline->partitions[ends - bounds->queries.items - ends->partition];
        bool is_queue = view->kind == ESK_GROUP_SHARE && commit->signs != NULL;
        lags[i] = (struct esk_commit_lag){
            .lag = esk_partition_lag(ends, commit->offset, commit->offsets_per_s),
            .start_offset = ends->start_offset,
            .undelivered_age_ms =
                is_queue ? esk_partition_lag(ends, commit->signs->next_offset, 0).age_ms : 0,
            .partition_count = first->partition_count,
            .topic_produced_per_s = first->topic.total.produced_per_s,
        };
    }
    return lags;
}

static void sum_lags(struct esk_offload *offload) {
    struct lag_job *job = ESK_CONTAINER(offload, struct lag_job, offload);
    struct esk_group_totals *totals = job->totals;
    struct esk_group_listing *listing = &totals->listing;
    totals->lags = esk_arena_alloc_array(&listing->arena, listing->count, sizeof(*totals->lags));
    struct baseline baseline = baseline_create(&job->bounds);
    for (size_t i = 0; i < listing->count; i++) {
        totals->lags[i] = group_lag(&job->bounds, &baseline, &listing->groups[i]);
        if (totals->with_signs) {
            totals->lags[i].commits =
                commit_lags(&job->bounds, &baseline, &listing->groups[i], &listing->arena);
        }
    }
    baseline_fini(&baseline);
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
    esk_offload_run(job->bounds.shard, &job->offload, pass_size(job));
}

static void request_all_backlogs(struct esk_offload *offload) {
    struct lag_job *job = ESK_CONTAINER(offload, struct lag_job, offload);
    request_backlogs(&job->bounds, job->totals->listing.groups, job->totals->listing.count);
}

static void query_backlogs(struct esk_offload *offload) {
    eski_log_bounds_query(&ESK_CONTAINER(offload, struct lag_job, offload)->bounds, add_up);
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
    job->offload = (struct esk_offload){.work = request_all_backlogs, .done = query_backlogs};
    esk_offload_run(job->bounds.shard, &job->offload, pass_size(job));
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
        .scope = {.topics = true,
                  .offsets = totals->with_lags,
                  .signs = totals->with_signs &&
                           esk_broker_has_level(shard->broker, ESK_LEVEL_GROUP_SIGNS),
                  .caller = totals->caller},
        .done = listed,
    };
    esk_group_listing_prepare(&job->listing, totals->caller, false);
    esk_broker_group_list(shard, &job->listing);
}
