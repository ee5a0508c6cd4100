/* SPDX-License-Identifier: Apache-2.0 */
/* Topics: what each change of them checks and makes. A crash between an entry and what follows it
 * leaves a topic whose partitions are made at the next start, or a tombstone that the next start
 * works off. */
#include "broker/topics/topics_private.h"

#include "base/assert.h"
#include "model/limits.h"
#include "model/names.h"

#include <stdlib.h>

struct topic_job {
    struct esk_change change;
    struct esk_mail mail; /* of a refusal at home */
    struct esk_broker_shard *home;
    struct esk_topic_operation *operation;
    struct esk_topic_config resolved;
    struct esk_buffer settings; /* its stored form */
};

static void answer_operation(struct topic_job *job, enum esk_err err) {
    struct esk_topic_operation *operation = job->operation;
    operation->resolved = job->resolved;
    operation->error = job->change.error;
    eski_operation_end(job->home);
    esk_buffer_fini(&job->settings);
    free(job);
    operation->done(operation, err);
}

static void change_done(struct esk_change *change, enum esk_err err) {
    answer_operation(ESK_CONTAINER(change, struct topic_job, change), err);
}

static void refused(struct esk_mail *mail) {
    struct topic_job *job = ESK_CONTAINER(mail, struct topic_job, mail);
    answer_operation(job, job->change.error.code);
}

/* --- the entries, and what comes with them --- */

static void serve_topic(struct esk_broker_shard *shard, const struct esk_catalogue_change *entry) {
    esk_catalogue_topic(&shard->catalogue, entry->topic_defined.first_group)->serving = true;
}

static void configure_partitions(struct esk_broker_shard *shard,
                                 const struct esk_catalogue_change *entry) {
    const struct esk_topic *topic =
        esk_catalogue_topic(&shard->catalogue, entry->topic_settings.first_group);
    for (uint32_t i = 0; i < topic->partition_count; i++) {
        struct esk_partition *partition = esk_shard_find(shard->log, topic->first_group + i);
        if (partition != NULL) {
            esk_partition_configure(partition, &topic->config);
        }
    }
}

static const struct esk_change_work creation_work = {
    .before_copies = eski_topic_make_partitions,
    .in_copy = serve_topic,
};
static const struct esk_change_work configuration_work = {.in_copy = configure_partitions};
static const struct esk_change_work deletion_work = {.behind_copies = eski_topic_drop_partitions};

static enum esk_err decide_creation(struct esk_change *change,
                                    const struct esk_catalogue *catalogue,
                                    struct esk_catalogue_change *entry, struct esk_error *error) {
    const struct topic_job *job = ESK_CONTAINER(change, struct topic_job, change);
    const struct esk_topic *topic = esk_catalogue_find(catalogue, job->operation->name);
    if (topic != NULL) {
        return esk_fail(error, ESK_ERR_CONFLICT, "topic '%s' exists", topic->name);
    }
    entry->kind = ESK_CATALOGUE_TOPIC_DEFINED;
    entry->topic_defined = (struct esk_catalogue_topic_defined){
        .first_group = catalogue->next_group,
        .partition_count = job->operation->partition_count,
        .name = job->operation->name,
        .settings = esk_buffer_slice(&job->settings),
    };
    return ESK_OK;
}

static enum esk_err decide_configuration(struct esk_change *change,
                                         const struct esk_catalogue *catalogue,
                                         struct esk_catalogue_change *entry,
                                         struct esk_error *error) {
    struct topic_job *job = ESK_CONTAINER(change, struct topic_job, change);
    const struct esk_topic *topic = esk_catalogue_find(catalogue, job->operation->name);
    if (topic == NULL || !topic->serving) {
        return eski_unknown_topic(job->operation->name, error);
    }
    const struct esk_slice before = esk_topic_stored_settings(topic);
    enum esk_err err = esk_topic_config_apply(&before, job->operation->config, &job->settings,
                                              &job->resolved, error);
    *entry = (struct esk_catalogue_change){
        .kind = ESK_CATALOGUE_TOPIC_SETTINGS,
        .topic_settings = {topic->first_group, esk_buffer_slice(&job->settings)}};
    return err;
}

static enum esk_err decide_deletion(struct esk_change *change,
                                    const struct esk_catalogue *catalogue,
                                    struct esk_catalogue_change *entry, struct esk_error *error) {
    const struct topic_job *job = ESK_CONTAINER(change, struct topic_job, change);
    const struct esk_topic *topic = esk_catalogue_find(catalogue, job->operation->name);
    if (topic == NULL || !topic->serving) {
        return eski_unknown_topic(job->operation->name, error);
    }
    *entry = (struct esk_catalogue_change){.kind = ESK_CATALOGUE_TOPIC_DELETED,
                                           .topic_deleted = {topic->first_group}};
    return ESK_OK;
}

/* --- the doors' calls --- */

static struct topic_job *make_job(struct esk_broker_shard *shard,
                                  struct esk_topic_operation *operation) {
    struct topic_job *job = esk_alloc_zeroed(1, sizeof(*job));
    esk_buffer_init(&job->settings);
    job->home = shard;
    job->operation = operation;
    job->change.done = change_done;
    eski_operation_begin(shard);
    return job;
}

/* Checks what needs no catalogue. */
static enum esk_err check_creation(struct topic_job *job, struct esk_error *error) {
    const struct esk_topic_operation *operation = job->operation;
    enum esk_err err = esk_topic_name_check(operation->name, error);
    if (err != ESK_OK) {
        return err;
    }
    if (operation->partition_count < 1 || operation->partition_count > ESK_TOPIC_PARTITIONS_MAX) {
        return esk_fail(error, ESK_ERR_INVALID, "partitions must be from 1 to %d",
                        ESK_TOPIC_PARTITIONS_MAX);
    }
    esk_topic_config_init(&job->resolved);
    return operation->config == NULL
               ? ESK_OK
               : esk_topic_config_apply(NULL, operation->config, &job->settings, &job->resolved,
                                        error);
}

void esk_broker_topic_create(struct esk_broker_shard *shard,
                             struct esk_topic_operation *operation) {
    struct topic_job *job = make_job(shard, operation);
    if (check_creation(job, &job->change.error) != ESK_OK) {
        eski_post(shard, &job->mail, refused);
        return;
    }
    job->change.decide = decide_creation;
    job->change.work = &creation_work;
    esk_change_submit(shard, &job->change);
}

void esk_broker_topic_configure(struct esk_broker_shard *shard,
                                struct esk_topic_operation *operation) {
    ESK_ASSERT(operation->config != NULL);
    struct topic_job *job = make_job(shard, operation);
    job->change.decide = decide_configuration;
    job->change.work = &configuration_work;
    esk_change_submit(shard, &job->change);
}

void esk_broker_topic_delete(struct esk_broker_shard *shard,
                             struct esk_topic_operation *operation) {
    struct topic_job *job = make_job(shard, operation);
    job->change.decide = decide_deletion;
    job->change.work = &deletion_work;
    job->change.frees_room = true;
    esk_change_submit(shard, &job->change);
}
