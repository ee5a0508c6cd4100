/* SPDX-License-Identifier: Apache-2.0 */
/* Begins and ends the operations on mirrors. An operation that changes something first passes a
 * read barrier, so that it finds the current mirror and its current topics. */
#include "broker/mirror/control/job_private.h"

#include <stdlib.h>

const struct esk_mirrors *esk_broker_mirrors(const struct esk_broker_shard *shard) {
    return &shard->catalogue.mirrors;
}

static enum esk_err return_settings(struct eski_mirror_job *job) {
    struct esk_mirror_operation *operation = job->operation;
    const struct esk_mirror *mirror =
        esk_mirrors_find(&job->shard->catalogue.mirrors, operation->settings.name);
    if (mirror == nullptr) {
        return eski_mirror_deleted(&operation->error);
    }
    const struct esk_slice payload =
        esk_arena_copy(&operation->arena, esk_slice(mirror->payload->data, mirror->payload->size));
    struct esk_catalogue_change entry;
    ESK_ASSERT(esk_catalogue_decode(payload, &entry, nullptr) == ESK_OK);
    operation->settings = entry.mirror_defined;
    return ESK_OK;
}

void eski_mirror_job_end(struct eski_mirror_job *job, enum esk_err err,
                         const struct esk_error *error) {
    struct esk_mirror_operation *operation = job->operation;
    if (err != ESK_OK) {
        operation->error = *error;
    } else if (operation->verb != ESK_MIRROR_DELETE && operation->verb != ESK_MIRROR_LIST) {
        err = return_settings(job);
    }
    eski_operation_end(job->shard);
    esk_buffer_fini(&job->fail_over.topic_ids);
    esk_buffer_fini(&job->topics);
    esk_buffer_fini(&job->groups);
    esk_buffer_fini(&job->acls);
    esk_source_credentials_fini(&job->file);
    free(job);
    operation->done(operation, err);
}

bool eski_mirror_job_list(struct eski_mirror_job *job) {
    struct esk_error error;
    enum esk_err err =
        eski_mirror_table_list(&job->table, job->mirror_id, job->operation->topics, &error);
    if (err != ESK_OK) {
        eski_mirror_job_end(job, err, &error);
    }
    return err == ESK_OK;
}

static void run_verb(struct esk_timer *timer) {
    static void (*const verbs[])(struct eski_mirror_job *job) = {
        [ESK_MIRROR_CREATE] = eski_mirror_define,
        [ESK_MIRROR_CONFIGURE] = eski_mirror_define,
        [ESK_MIRROR_DELETE] = eski_mirror_delete,
        [ESK_MIRROR_DESCRIBE] = eski_mirror_describe,
        [ESK_MIRROR_VERIFY] = eski_mirror_verify,
        [ESK_MIRROR_PROMOTE] = eski_mirror_promote,
        [ESK_MIRROR_FAIL_OVER] = eski_mirror_fail_over,
        [ESK_MIRROR_LIST] = eski_mirror_list,
    };
    struct eski_mirror_job *job = ESK_CONTAINER(timer, struct eski_mirror_job, timer);
    if (job->operation->verb != ESK_MIRROR_CREATE && job->operation->verb != ESK_MIRROR_LIST) {
        const struct esk_slice name = job->operation->settings.name;
        const struct esk_mirror *mirror = esk_mirrors_find(&job->shard->catalogue.mirrors, name);
        if (mirror == nullptr) {
            struct esk_error error;
            esk_error_set(&error, ESK_ERR_NOT_FOUND,
                          "mirror '%.*s' does not exist; esk mirror list shows the mirrors",
                          ESKI_NAME(name));
            eski_mirror_job_end(job, error.code, &error);
            return;
        }
        job->mirror_id = mirror->settings.id;
    }
    verbs[job->operation->verb](job);
}

static void barrier_passed(struct esk_catalogue_barrier *barrier, enum esk_err err) {
    struct eski_mirror_job *job = ESK_CONTAINER(barrier, struct eski_mirror_job, barrier);
    struct esk_error error = {0};
    if (err != ESK_OK) {
        eski_mirror_job_end(job, eski_explain(err, &error), &error);
    } else {
        run_verb(&job->timer);
    }
}

void esk_broker_mirror(struct esk_broker_shard *shard, struct esk_mirror_operation *operation) {
    struct eski_mirror_job *job = esk_alloc(sizeof(*job));
    *job = (struct eski_mirror_job){.shard = shard,
                                    .operation = operation,
                                    .started_ns = esk_loop_now_ns(shard->loop),
                                    .table = {.shard = shard, .arena = &operation->arena},
                                    .timer.run = run_verb,
                                    .barrier.done = barrier_passed};
    eski_operation_begin(shard);
    if (operation->verb != ESK_MIRROR_DESCRIBE && operation->verb != ESK_MIRROR_LIST &&
        esk_catalogue_barrier_is_needed(shard)) {
        esk_catalogue_barrier_begin(shard, &job->barrier);
    } else {
        esk_timer_start(shard->loop, &job->timer, job->started_ns);
    }
}
