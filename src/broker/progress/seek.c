/* SPDX-License-Identifier: Apache-2.0 */
/* Resets a group's offsets. The seek reads the group's commits, queries the partitions for the
 * target offsets, and submits one commit batch that succeeds only if the commits are unchanged. A
 * dry run does everything except write the entry, so it fails wherever the real seek would. */
#include "base/min_max.h"
#include "broker/access/authorizer.h"
#include "broker/core/broker_private.h"
#include "broker/progress/log_bounds_private.h"

#include <stdlib.h>

struct seek_job {
    struct esk_group_access access;
    struct esk_group_seek *seek;
    struct esk_group_description description;
    struct eski_log_bounds bounds;
    struct esk_commit_batch batch;
};

static void finish_seek(struct seek_job *job, enum esk_err err) {
    struct esk_group_seek *seek = job->seek;
    seek->arena = job->description.arena;
    eski_log_bounds_fini(&job->bounds);
    free(job);
    seek->done(seek, err);
}

static void move(struct seek_job *job);

static void moved(struct esk_group_request *request, enum esk_err err) {
    struct seek_job *job = ESK_CONTAINER(request, struct seek_job, batch.request);
    struct esk_group_seek *seek = job->seek;
    bool creates = err == ESK_ERR_NOT_FOUND && seek->may_create && !seek->is_created;
    for (size_t i = 0; i < seek->move_count; i++) {
        creates =
            creates && seek->moves[i].previous == ESK_NO_COMMIT && seek->moves[i].err == ESK_OK;
    }
    if (creates && seek->move_count > 0) {
        seek->is_created = true;
        move(job);
        return;
    }
    seek->error = request->error;
    seek->lacks_group = err == ESK_ERR_NOT_FOUND;
    finish_seek(job, err);
}

static void move(struct seek_job *job) {
    const struct esk_group_seek *seek = job->seek;
    for (size_t i = 0; i < seek->move_count; i++) {
        seek->moves[i].leader_epoch = -1;
    }
    /* An admin prepares a new group for the application that will own it. */
    uint64_t owner = seek->is_created && job->access.admin ? 0 : job->access.owner;
    job->batch = (struct esk_commit_batch){
        .request = {seek->group, owner, job->access.admin, .done = moved},
        .rule = seek->is_created ? ESK_COMMIT_PLAIN : ESK_COMMIT_SEEK,
        .retention_ms = ESK_COMMIT_KEPT,
        .is_dry_run = seek->is_dry_run,
        .items = seek->moves,
        .count = seek->move_count,
    };
    esk_broker_commit_batch(job->bounds.shard, &job->batch);
}

static uint64_t target_in(const struct esk_group_seek *seek, const struct esk_offset_query *found) {
    uint64_t wanted = seek->target == ESK_SEEK_START    ? 0
                      : seek->target == ESK_SEEK_OFFSET ? (uint64_t)seek->value
                                                        : found->offset;
    wanted = ESK_MAX(wanted, found->start_offset);
    return ESK_MIN(wanted, found->high_watermark);
}

static void on_bounds(struct esk_offset_queries *queries) {
    struct seek_job *job = ESK_CONTAINER(queries, struct seek_job, bounds.queries);
    struct esk_group_seek *seek = job->seek;
    seek->moves =
        esk_arena_alloc_array(&job->description.arena, queries->count, sizeof(*seek->moves));
    for (size_t i = 0; i < queries->count; i++) {
        const struct esk_offset_query *found = &queries->items[i];
        if (found->err != ESK_OK) {
            finish_seek(job, esk_offset_query_explain(job->bounds.shard, found, &seek->error));
            return;
        }
        const struct esk_offset_view *commit =
            esk_group_view_offset(&job->description.view, found->topic, found->partition);
        seek->moves[seek->move_count++] = (struct esk_commit_item){
            .topic = found->topic,
            .partition = found->partition,
            .previous = commit == nullptr ? ESK_NO_COMMIT : commit->offset,
            .offset = target_in(seek, found),
        };
        seek->repeats_jobs |= job->description.view.kind == ESK_GROUP_SHARE &&
                              target_in(seek, found) < found->high_watermark;
    }
    move(job);
}

/* Adds the queries for the seek's topic, restricted to the requested partitions. */
static enum esk_err query_named(struct seek_job *job) {
    struct esk_group_seek *seek = job->seek;
    struct esk_offset_queries *queries = &job->bounds.queries;
    eski_log_bounds_add(&job->bounds, seek->topic);
    if (queries->count == 0) {
        return eski_unknown_topic(seek->topic, &seek->error);
    }
    bool *is_named = memset(esk_arena_alloc(&job->description.arena, queries->count),
                            seek->partition_count == 0, queries->count);
    for (size_t i = 0; i < seek->partition_count; i++) {
        if (seek->partitions[i] >= queries->count) {
            return eski_unknown_partition(seek->topic, seek->partitions[i], &seek->error);
        }
        is_named[seek->partitions[i]] = true;
    }
    size_t kept = 0;
    for (size_t p = 0; p < queries->count; p++) {
        if (is_named[p]) {
            queries->items[kept++] = queries->items[p];
        }
    }
    queries->count = kept;
    return ESK_OK;
}

static void described(struct esk_group_request *request, enum esk_err err) {
    struct seek_job *job = ESK_CONTAINER(request, struct seek_job, description.request);
    struct esk_group_seek *seek = job->seek;
    const struct esk_group_view *view = &job->description.view;
    seek->error = request->error;
    err = err == ESK_ERR_NOT_FOUND && seek->may_create && seek->topic.size > 0 ? ESK_OK : err;
    seek->lacks_group = err == ESK_ERR_NOT_FOUND;
    for (uint32_t t = 0; t < view->topic_count; t++) {
        const struct esk_slice topic = esk_slice_text(view->topics[t]);
        if (esk_caller_may(seek->caller, ESK_ACTION_READ, topic)) {
            eski_log_bounds_add(&job->bounds, topic);
        }
    }
    if (err == ESK_OK && seek->topic.size > 0) {
        err = query_named(job);
    }
    if (err != ESK_OK) {
        finish_seek(job, err);
        return;
    }
    for (size_t i = 0; seek->target != ESK_SEEK_START && i < job->bounds.queries.count; i++) {
        struct esk_offset_query *query = &job->bounds.queries.items[i];
        query->kind = seek->target == ESK_SEEK_TIME ? ESK_OFFSET_TIME : ESK_OFFSET_END;
        query->value = seek->target == ESK_SEEK_END ? INT64_MAX : seek->value;
    }
    eski_log_bounds_query(&job->bounds, on_bounds);
}

void esk_broker_group_seek(struct esk_broker_shard *shard, struct esk_group_seek *seek) {
    struct seek_job *job = esk_alloc_zeroed(1, sizeof(*job));
    job->seek = seek;
    job->access = esk_broker_group_access(shard, seek->caller, ESK_ACL_READ, seek->group, nullptr);
    job->bounds.shard = shard;
    if (seek->target == ESK_SEEK_MOVES) {
        move(job);
        return;
    }
    job->description = (struct esk_group_description){
        .request = {seek->group, job->access.owner, job->access.admin, .done = described},
        .scope = {.topics = true, .offsets = true, .topic = seek->topic, .caller = seek->caller},
    };
    esk_broker_group_describe(shard, &job->description);
}
