/* SPDX-License-Identifier: Apache-2.0 */
/* Convenience wrappers: commit one offset that never expires, and fetch only a group's commits. */
#include "broker/groups/commits.h"

#include "broker/core/broker_private.h"
#include "broker/groups/commit_batch.h"

#include <stdlib.h>

struct single_commit {
    struct esk_commit_batch batch;
    struct esk_commit_item item;
    struct esk_offset_commit *commit;
};

static void committed(struct esk_group_request *request, enum esk_err err) {
    struct single_commit *job = ESK_CONTAINER(request, struct single_commit, batch.request);
    struct esk_offset_commit *commit = job->commit;
    commit->error = request->error;
    free(job);
    commit->done(commit, err);
}

void esk_broker_offset_commit(struct esk_broker_shard *shard, struct esk_offset_commit *commit) {
    struct single_commit *job = esk_alloc(sizeof(*job));
    job->commit = commit;
    job->item = (struct esk_commit_item){
        .topic = commit->topic,
        .partition = commit->partition,
        .leader_epoch = -1,
        .offset = commit->offset,
        .topic_id = commit->topic_id,
    };
    job->batch = (struct esk_commit_batch){
        .request = {commit->group, commit->owner, commit->admin, .done = committed},
        .rule = ESK_COMMIT_PLAIN,
        .member.id = commit->member_id,
        .retention_ms = ESK_COMMIT_KEPT,
        .items = &job->item,
        .count = 1,
    };
    esk_broker_commit_batch(shard, &job->batch);
}

struct fetch_job {
    struct esk_group_description description;
    struct esk_offset_fetch *fetch;
};

static void described(struct esk_group_request *request, enum esk_err err) {
    struct fetch_job *job = ESK_CONTAINER(request, struct fetch_job, description.request);
    struct esk_offset_fetch *fetch = job->fetch;
    fetch->offsets = job->description.view.offsets;
    fetch->count = job->description.view.offset_count;
    fetch->arena = job->description.arena;
    fetch->error = request->error;
    free(job);
    fetch->done(fetch, err == ESK_ERR_NOT_FOUND ? ESK_OK : err);
}

void esk_broker_offset_fetch(struct esk_broker_shard *shard, struct esk_offset_fetch *fetch) {
    struct fetch_job *job = esk_alloc(sizeof(*job));
    job->fetch = fetch;
    job->description = (struct esk_group_description){
        .request = {fetch->group, fetch->owner, fetch->admin, .done = described},
        .scope = {.offsets = true,
                  .is_consumer = esk_broker_has_level(shard->broker, ESK_LEVEL_RESET_MARKS),
                  .partition = fetch->has_partition ? (int32_t)fetch->partition : -1,
                  .topic = fetch->topic,
                  .caller = fetch->caller},
    };
    esk_broker_group_describe(shard, &job->description);
}

void esk_offset_fetch_fini(struct esk_offset_fetch *fetch) {
    esk_arena_fini(&fetch->arena);
    fetch->offsets = nullptr;
    fetch->count = 0;
}
