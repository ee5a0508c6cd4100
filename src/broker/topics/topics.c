/* SPDX-License-Identifier: Apache-2.0 */
/* Topics: what each change of them checks and makes. A crash between an entry and what follows it
 * leaves a topic whose partitions are made at the next start, or a tombstone that the next start
 * works off. */
#include "broker/topics/topics_private.h"

#include "base/assert.h"
#include "base/mutation.h"
#include "broker/groups/coordinator_private.h"
#include "model/limits.h"
#include "model/names.h"

#include <stdlib.h>

struct topic_job;
/* Makes the entry or refuses. topic: the one of the operation's name; NULL only for a creation. */
typedef enum esk_err decide_function(struct topic_job *job, const struct esk_topic *topic,
                                     struct esk_catalogue_change *entry, struct esk_error *error);

/* Shard 0 decides on a copy of the operation, which goes back with the answer. */
struct topic_job {
    struct esk_change change;
    struct esk_topic_operation *asked;
    struct esk_topic_operation operation;
    decide_function *decide;
    uint64_t next_group;
    struct esk_buffer settings; /* that the entry borrows */
};

/* --- what comes with the entries --- */

static void configure_partitions(struct esk_broker_shard *shard,
                                 const struct esk_catalogue_change *entry) {
    const struct esk_topic *topic =
        esk_catalogue_topic(&shard->catalogue, entry->topic_settings.first_group);
    for (uint32_t i = 0; i < topic->partition_count; i++) {
        struct esk_partition *partition =
            esk_shard_find(shard->log, esk_partition_group(&topic->groups, i));
        if (partition != NULL) {
            esk_partition_configure(partition, &topic->config);
        }
    }
}

static void serve_added(struct esk_broker_shard *shard, const struct esk_catalogue_change *entry) {
    ESK_REACHED(PARTITIONS_ADDED);
    eski_topic_serve_partitions(shard, entry);
    eski_membership_topic_grew(shard);
}

static const struct esk_change_work creation_work = {
    .before_copies = eski_topic_make_partitions,
    .in_copy = eski_topic_serve_partitions,
};
/* The topic serves meanwhile: no other change may meet it with half of its partitions. */
static const struct esk_change_work growth_work = {
    .before_copies = eski_topic_make_partitions,
    .in_copy = serve_added,
    .holds_line = true,
};
static const struct esk_change_work configuration_work = {.in_copy = configure_partitions};
static const struct esk_change_work deletion_work = {.behind_copies = eski_topic_drop_partitions};

/* --- the entries --- */

static enum esk_err check_partition_count(uint32_t count, struct esk_error *error) {
    return count >= 1 && count <= ESK_TOPIC_PARTITIONS_MAX
               ? ESK_OK
               : esk_fail(error, ESK_ERR_INVALID, "partitions must be from 1 to %d",
                          ESK_TOPIC_PARTITIONS_MAX);
}

static enum esk_err decide_creation(struct topic_job *job, const struct esk_topic *topic,
                                    struct esk_catalogue_change *entry, struct esk_error *error) {
    static const struct esk_topic_config_change defaults;
    struct esk_topic_operation *operation = &job->operation;
    enum esk_err err = esk_topic_name_check(operation->name, error);
    if (err == ESK_OK) {
        err = check_partition_count(operation->partition_count, error);
    }
    if (err == ESK_OK) {
        err = esk_topic_config_apply(NULL, operation->config ? operation->config : &defaults,
                                     &job->settings, &operation->resolved, error);
    }
    if (err == ESK_OK && topic != NULL) {
        err = esk_fail(error, ESK_ERR_CONFLICT, "topic '%s' exists", topic->name);
    }
    entry->kind = ESK_CATALOGUE_TOPIC_DEFINED;
    entry->topic_defined = (struct esk_catalogue_topic_defined){
        .first_group = job->next_group,
        .partition_count = operation->partition_count,
        .uuid_high = esk_uuid_high(operation->uuid),
        .uuid_low = esk_uuid_low(operation->uuid),
        .name = operation->name,
        .settings = esk_buffer_slice(&job->settings),
    };
    return err;
}

static enum esk_err decide_configuration(struct topic_job *job, const struct esk_topic *topic,
                                         struct esk_catalogue_change *entry,
                                         struct esk_error *error) {
    const struct esk_slice before = esk_topic_stored_settings(topic);
    enum esk_err err = esk_topic_config_apply(&before, job->operation.config, &job->settings,
                                              &job->operation.resolved, error);
    *entry = (struct esk_catalogue_change){
        .kind = ESK_CATALOGUE_TOPIC_SETTINGS,
        .topic_settings = {topic->first_group, esk_buffer_slice(&job->settings)}};
    return err;
}

static enum esk_err decide_growth(struct topic_job *job, const struct esk_topic *topic,
                                  struct esk_catalogue_change *entry, struct esk_error *error) {
    uint32_t count = job->operation.partition_count;
    ESK_ASSERT(topic->partition_count == topic->groups.count);
    if (count < topic->partition_count) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "topic '%s' has %u partitions, and none can be taken away", topic->name,
                        topic->partition_count);
    }
    if (count > topic->partition_count) {
        uint64_t added = topic->groups.added != 0 ? topic->groups.added : job->next_group;
        *entry =
            (struct esk_catalogue_change){.kind = ESK_CATALOGUE_PARTITIONS_ADDED,
                                          .partitions_added = {topic->first_group, added, count}};
    }
    return check_partition_count(count, error);
}

static enum esk_err decide_deletion(struct topic_job *job, const struct esk_topic *topic,
                                    struct esk_catalogue_change *entry, struct esk_error *error) {
    (void)job;
    (void)error;
    *entry = (struct esk_catalogue_change){.kind = ESK_CATALOGUE_TOPIC_DELETED,
                                           .topic_deleted = {topic->first_group}};
    return ESK_OK;
}

/* --- the doors' calls --- */

static bool is_meant(const struct esk_topic *topic, const struct esk_uuid *uuid) {
    return topic != NULL && topic->serving &&
           (esk_uuid_is_none(uuid->bytes) || memcmp(uuid, &topic->uuid, sizeof(*uuid)) == 0);
}

static enum esk_err decide_job(struct esk_change *change, const struct esk_catalogue *catalogue,
                               struct esk_catalogue_change *entry, struct esk_error *error) {
    struct topic_job *job = ESK_CONTAINER(change, struct topic_job, change);
    struct esk_topic_operation *operation = &job->operation;
    const struct esk_topic *topic = esk_catalogue_find(catalogue, operation->name);
    if (job->decide != decide_creation) {
        if (!is_meant(topic, &operation->uuid)) {
            return eski_unknown_topic(operation->name, error);
        }
        operation->uuid = topic->uuid;
        operation->partition_count_before = topic->partition_count;
    }
    job->next_group = catalogue->next_group;
    enum esk_err err = job->decide(job, topic, entry, error);
    if (operation->is_dry_run) {
        entry->kind = 0;
    }
    return err;
}

static void answer_job(struct esk_change *change, enum esk_err err) {
    struct topic_job *job = ESK_CONTAINER(change, struct topic_job, change);
    struct esk_topic_operation *operation = job->asked;
    *operation = job->operation;
    operation->error = change->error;
    esk_buffer_fini(&job->settings);
    free(job);
    operation->done(operation, err);
}

static void submit_job(struct esk_broker_shard *shard, struct esk_topic_operation *operation,
                       decide_function *decide, const struct esk_change_work *work) {
    struct topic_job *job = esk_alloc(sizeof(*job));
    *job = (struct topic_job){
        .change = {.decide = decide_job,
                   .work = work,
                   .done = answer_job,
                   .frees_room = work == &deletion_work},
        .asked = operation,
        .operation = *operation,
        .decide = decide,
    };
    esk_buffer_init(&job->settings);
    esk_change_submit(shard, &job->change);
}

void esk_broker_topic_create(struct esk_broker_shard *shard,
                             struct esk_topic_operation *operation) {
    operation->uuid = eski_uuid_draw(shard);
    submit_job(shard, operation, decide_creation, &creation_work);
}

void esk_broker_topic_configure(struct esk_broker_shard *shard,
                                struct esk_topic_operation *operation) {
    ESK_ASSERT(operation->config != NULL);
    submit_job(shard, operation, decide_configuration, &configuration_work);
}

void esk_broker_topic_grow(struct esk_broker_shard *shard, struct esk_topic_operation *operation) {
    submit_job(shard, operation, decide_growth, &growth_work);
}

void esk_broker_topic_delete(struct esk_broker_shard *shard,
                             struct esk_topic_operation *operation) {
    submit_job(shard, operation, decide_deletion, &deletion_work);
}
