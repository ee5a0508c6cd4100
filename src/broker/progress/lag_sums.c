/* SPDX-License-Identifier: Apache-2.0 */
/* Implements lag_sums_private.h. */
#include "broker/progress/lag_sums_private.h"

#include "base/min_max.h"

#include <stdlib.h>

void eski_lag_request_backlogs(const struct eski_log_bounds *bounds,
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
            if (first != nullptr) {
                counts[first - items].readers++;
            }
        }
        for (size_t i = 0; i < view->offset_count; i++) {
            const struct esk_offset_view *commit = &view->offsets[i];
            struct esk_offset_query *query =
                eski_log_bounds_find(bounds, esk_slice_text(commit->topic), commit->partition);
            if (query != nullptr) {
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
struct eski_uncommitted {
    struct esk_lag own;
    uint32_t partition_count;   /* Only at partition 0. */
    struct esk_group_lag topic; /* Only at partition 0: the sums over the topic, without ages. */
};

static int compare_ages(const void *a, const void *b) {
    int64_t left = (*(const struct eski_uncommitted *const *)a)->own.age_ms;
    int64_t right = (*(const struct eski_uncommitted *const *)b)->own.age_ms;
    return (left < right) - (left > right);
}

struct eski_lag_baseline eski_lag_baseline_create(const struct eski_log_bounds *bounds) {
    size_t count = bounds->queries.count, topic_end = count;
    const struct eski_lag_baseline baseline = {
        esk_alloc_zeroed(count + 1, sizeof(struct eski_uncommitted)),
        esk_alloc_zeroed(count + 1, sizeof(struct eski_uncommitted *))};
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
            qsort((void *)&baseline.oldest[i], topic_end - i, sizeof(struct eski_uncommitted *),
                  compare_ages);
            baseline.partitions[i].partition_count = (uint32_t)(topic_end - i);
            topic_end = i;
        }
    }
    return baseline;
}

void eski_lag_baseline_fini(struct eski_lag_baseline *baseline) {
    free(baseline->partitions);
    free((void *)baseline->oldest);
}

/* Returns the highest age in the topic's partitions without a commit. */
static int64_t uncommitted_age_ms(const struct eski_log_bounds *bounds,
                                  const struct eski_lag_baseline *baseline,
                                  const struct esk_group_view *view, size_t first) {
    const struct esk_offset_query *items = bounds->queries.items;
    for (size_t i = first; i < bounds->queries.count && items[i].partition == i - first; i++) {
        const struct esk_offset_query *ends = &items[baseline->oldest[i] - baseline->partitions];
        if (esk_group_view_offset(view, ends->topic, ends->partition) == nullptr) {
            return baseline->oldest[i]->own.age_ms;
        }
    }
    return 0;
}

struct esk_group_lag eski_lag_of_group(const struct eski_log_bounds *bounds,
                                       const struct eski_lag_baseline *baseline,
                                       const struct esk_group_view *view) {
    struct esk_group_lag sum = {.is_unconfirmed = bounds->is_unconfirmed};
    struct esk_lag *total = &sum.total;
    for (uint32_t t = 0; t < view->topic_count; t++) {
        const struct esk_offset_query *ends =
            eski_log_bounds_find(bounds, esk_slice_text(view->topics[t]), 0);
        if (ends != nullptr) {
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
        if (ends != nullptr && ends->err == ESK_OK) {
            struct esk_lag lag = esk_group_partition_lag(ends, view->kind == ESK_GROUP_SHARE,
                                                         commit->offset, commit->offsets_per_s);
            total->records += ESK_MAX(lag.records, 0) -
                              baseline->partitions[ends - bounds->queries.items].own.records;
            total->consumed_per_s += lag.consumed_per_s;
            total->age_ms = ESK_MAX(total->age_ms, lag.age_ms);
            total->retention_percent = ESK_MAX(total->retention_percent, lag.retention_percent);
        }
    }
    return sum;
}

struct esk_commit_lag *eski_lag_of_commits(const struct eski_log_bounds *bounds,
                                           const struct eski_lag_baseline *baseline,
                                           const struct esk_group_view *view,
                                           struct esk_arena *arena) {
    struct esk_commit_lag *lags = esk_arena_alloc_array(arena, view->offset_count, sizeof(*lags));
    for (size_t i = 0; i < view->offset_count; i++) {
        const struct esk_offset_view *commit = &view->offsets[i];
        const struct esk_offset_query *ends =
            eski_log_bounds_find(bounds, esk_slice_text(commit->topic), commit->partition);
        if (ends == nullptr || ends->err != ESK_OK) {
            continue;
        }
        const struct eski_uncommitted *first =
            &baseline->partitions[ends - bounds->queries.items - ends->partition];
        bool is_queue = view->kind == ESK_GROUP_SHARE && commit->signs != nullptr;
        const struct esk_lag undelivered =
            is_queue ? esk_group_partition_lag(ends, true, commit->signs->next_offset, 0)
                     : (struct esk_lag){0};
        lags[i] = (struct esk_commit_lag){
            .is_known = true,
            .has_readable = commit->offset < ends->stable_offset,
            .lag = esk_group_partition_lag(ends, view->kind == ESK_GROUP_SHARE, commit->offset,
                                           commit->offsets_per_s),
            .start_offset = ends->start_offset,
            .undelivered_age_ms = undelivered.age_ms,
            .undelivered_retention_percent = undelivered.retention_percent,
            .partition_count = first->partition_count,
            .topic_produced_per_s = first->topic.total.produced_per_s,
        };
    }
    return lags;
}
