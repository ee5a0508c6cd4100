/* SPDX-License-Identifier: Apache-2.0 */
/* A change of settings is merged with the group's current settings when it reaches the front of the
 * catalogue's change queue. */
#include "broker/groups/settings.h"

#include "broker/access/authorizer.h"
#include "broker/access/stored_caller.h"
#include "broker/groups/membership_private.h"
#include "broker/groups/queue_rights.h"
#include "broker/groups/views.h"
#include "broker/metadata/change_batch.h"
#include "catalogue/settings/queue_settings.h"
#include "model/names.h"
#include "observe/limits.h"

#include <stdlib.h>

#define TOPIC_NAME ESK_GROUP_ERRORS_DEADLETTERQUEUE_TOPIC_NAME
#define COPY_RECORD ESK_GROUP_ERRORS_DEADLETTERQUEUE_COPY_RECORD_ENABLE
#define STORED_MIRROR "mirror" /* Takes the place of the stored caller. */

struct settings_job {
    struct esk_change change;
    struct esk_consumer_group_configuration *configuration;
    struct esk_buffer lines;
    struct esk_buffer caller; /* The stored form of the caller, if it enables dead letters. */
    struct esk_error refusal; /* From the checks in the caller's shard. */
    struct esk_broker_shard *shard;
    struct esk_group_description group; /* Has the topics whose records the letters would copy. */
};

const struct esk_group_settings *esk_broker_group_settings(const struct esk_broker_shard *shard) {
    return &shard->catalogue.group_settings;
}

const struct esk_owners *esk_broker_group_owners(const struct esk_broker_shard *shard) {
    return &shard->catalogue.owners;
}

uint64_t esk_broker_group_owner(const struct esk_broker_shard *shard, struct esk_slice group) {
    return esk_owners_find(&shard->catalogue.owners, group);
}

struct esk_slice esk_broker_dead_letter_topic(const struct esk_broker_shard *shard,
                                              struct esk_slice group) {
    const struct esk_group_settings *settings = &shard->catalogue.group_settings;
    return esk_group_settings_line(settings, group, ESK_GROUP_DEAD_LETTER_CALLER).data != nullptr
               ? esk_group_setting_text(settings, group, TOPIC_NAME)
               : esk_slice(nullptr, 0);
}

bool esk_dead_letters_are_mirrored(const struct esk_broker_shard *shard, struct esk_slice group) {
    return esk_slice_equal(esk_group_settings_line(&shard->catalogue.group_settings, group,
                                                   ESK_GROUP_DEAD_LETTER_CALLER),
                           esk_slice_text(STORED_MIRROR));
}

bool esk_mirrored_letters_may_use(const struct esk_broker_shard *shard, struct esk_slice topic) {
    const struct esk_topic *copy = esk_catalogue_find(&shard->catalogue, topic);
    return copy != nullptr && (copy->mirror_id != 0 || !esk_broker_auth_required(shard));
}

bool esk_dead_letters_would_leak(const struct esk_broker_shard *shard, struct esk_slice group,
                                 struct esk_slice topic) {
    const struct esk_slice caller = esk_group_settings_line(&shard->catalogue.group_settings, group,
                                                            ESK_GROUP_DEAD_LETTER_CALLER);
    const struct esk_slice letters = esk_broker_dead_letter_topic(shard, group);
    return !esk_stored_caller_may(shard, caller, ESK_ACTION_READ, topic) &&
           (esk_stored_caller_may(shard, caller, ESK_ACTION_READ, letters) ||
            esk_stored_caller_may(shard, caller, ESK_ACTION_WRITE, letters));
}

bool esk_dead_letter_topic_is_hidden(const struct esk_caller *caller, struct esk_slice group,
                                     struct esk_slice topic) {
    return esk_caller_is_denied(caller, ESK_ACL_DESCRIBE_CONFIGS, ESK_RESOURCE_GROUP, group) ||
           esk_caller_is_denied(caller, ESK_ACL_DESCRIBE, ESK_RESOURCE_TOPIC, topic);
}

enum esk_err esk_broker_dead_letter_topic_check(const struct esk_broker_shard *shard,
                                                struct esk_slice name, struct esk_error *error) {
    const char *prefix = shard->broker->options.dead_letter_prefix;
    const struct esk_topic *topic = eski_serving_topic(shard, name);
    size_t size = strcmp(prefix, "*") == 0 ? 0 : strlen(prefix);
    if (name.size < size || memcmp(name.data, prefix, size) != 0) {
        return esk_fail(
            error, ESK_ERR_INVALID,
            "the name of a dead-letter topic must begin with '%s' (--dead-letter-prefix)", prefix);
    }
    if (topic == nullptr || !topic->config.errors_deadletterqueue_group_enable) {
        return esk_fail(error, ESK_ERR_INVALID, "the dead-letter topic '%.*s' %s", (int)name.size,
                        (const char *)name.data,
                        topic == nullptr ? "does not exist"
                                         : "needs errors.deadletterqueue.group.enable=true");
    }
    return ESK_OK;
}

/* Checks a change of the dead-letter settings, and records the caller who makes it. */
static enum esk_err check_dead_letters(const struct esk_broker_shard *shard,
                                       struct settings_job *job, struct esk_error *error) {
    const struct esk_consumer_group_configuration *asked = job->configuration;
    struct esk_slice name = asked->is_named[TOPIC_NAME]
                                ? asked->values[TOPIC_NAME]
                                : esk_broker_dead_letter_topic(shard, asked->request.group);
    if (name.size == 0 || !(asked->is_named[TOPIC_NAME] || asked->is_named[COPY_RECORD])) {
        return ESK_OK;
    }
    if (esk_topic_name_check(name, nullptr) != ESK_OK ||
        (name.size >= 2 && memcmp(name.data, "__", 2) == 0)) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "%s must be a valid topic name that does not begin with '__'",
                        esk_group_setting_rows[TOPIC_NAME].name);
    }
    if (asked->caller == nullptr) {
        esk_buffer_append_text(&job->caller, STORED_MIRROR);
        return ESK_OK;
    }
    if (!esk_caller_may(asked->caller, ESK_ACTION_WRITE, name)) {
        return esk_fail(error, ESK_ERR_FORBIDDEN,
                        "the caller may not write to the dead-letter topic '%.*s'", (int)name.size,
                        (const char *)name.data);
    }
    if (esk_queue_check_redrive_owner(shard, &asked->request, error) != ESK_OK) {
        return error->code;
    }
    esk_caller_store(asked->caller, &job->caller);
    return asked->checks_dead_letter_topic && asked->is_named[TOPIC_NAME]
               ? esk_broker_dead_letter_topic_check(shard, name, error)
               : ESK_OK;
}

/* Appends the line with the caller who last set a dead-letter setting. Only a change that names the
 * topic can add the line. */
static void merge_caller(struct settings_job *job, const struct esk_group_settings *settings) {
    const struct esk_consumer_group_configuration *asked = job->configuration;
    struct esk_slice caller =
        esk_group_settings_line(settings, asked->request.group, ESK_GROUP_DEAD_LETTER_CALLER);
    if (asked->is_named[TOPIC_NAME] || (caller.size > 0 && job->caller.size > 0)) {
        caller = esk_buffer_slice(&job->caller);
    }
    if (caller.size > 0) {
        esk_buffer_format(&job->lines, ESK_GROUP_DEAD_LETTER_CALLER "=%.*s\n", (int)caller.size,
                          (const char *)caller.data);
    }
}

/* A letter without a copy is useless once retention has removed its job. The default is stored with
 * the dead-letter topic, so that a group whose letters have had no copies stays as it is. */
static bool begins_copying(const struct settings_job *job,
                           const struct esk_group_settings *settings) {
    const struct esk_slice group = job->configuration->request.group;
    const bool has_old_default =
        esk_group_settings_line(settings, group, ESK_GROUP_DEAD_LETTER_CALLER).data != nullptr &&
        esk_group_setting_text(settings, group, COPY_RECORD).data == nullptr;
    /* A mirror, which has no caller, makes the settings equal to the source's. */
    return job->configuration->caller != nullptr && job->caller.size > 0 && !has_old_default;
}

static enum esk_err merge_settings(struct settings_job *job,
                                   const struct esk_group_settings *settings,
                                   struct esk_error *error) {
    const struct esk_consumer_group_configuration *asked = job->configuration;
    job->lines.size = 0;
    for (enum esk_group_setting_id id = 0; id < ESK_GROUP_SETTING_COUNT; id++) {
        struct esk_slice text = asked->is_named[id]
                                    ? asked->values[id]
                                    : esk_group_setting_text(settings, asked->request.group, id);
        int64_t number;
        if (text.data == nullptr && id == COPY_RECORD && begins_copying(job, settings)) {
            text = esk_slice_text("true");
        }
        if (text.data == nullptr) {
            continue;
        }
        if (esk_group_setting_parse(id, text, &number, error) != ESK_OK) {
            return ESK_ERR_INVALID;
        }
        esk_buffer_format(&job->lines, "%s=%.*s\n", esk_group_setting_rows[id].name, (int)text.size,
                          (const char *)text.data);
    }
    merge_caller(job, settings);
    bool is_new =
        job->lines.size > 0 && esk_map_get(&settings->groups, asked->request.group) == nullptr;
    if (is_new && esk_change_postpone_at_limit(&job->change, settings->groups.count,
                                               ESK_CONFIGURED_GROUPS_MAX)) {
        return ESK_ERR_AGAIN;
    }
    if (is_new && settings->groups.count >= ESK_CONFIGURED_GROUPS_MAX) {
        esk_limit_refuse(ESK_LIMIT_CONFIGURED_GROUPS);
        return esk_fail(error, ESK_ERR_INVALID,
                        "at most %d groups can have settings; delete unused groups first",
                        ESK_CONFIGURED_GROUPS_MAX);
    }
    return ESK_OK;
}

static bool gives_queue_setting(const struct esk_consumer_group_configuration *asked) {
    bool is_given = false;
    for (enum esk_group_setting_id id = 0; id < ESK_GROUP_SETTING_COUNT; id++) {
        is_given |= asked->values[id].data != nullptr && esk_setting_is_of_queues(id);
    }
    return is_given;
}

/* An owner that has adopted a group counts as its creator only for a consumer group's settings. */
static bool is_creator(const struct esk_catalogue *catalogue,
                       const struct esk_consumer_group_configuration *asked) {
    const struct esk_slice group = asked->request.group;
    const bool is_of_queue =
        esk_queue_has_settings(&catalogue->group_settings, group) || gives_queue_setting(asked);
    return esk_owners_find(&catalogue->owners, group) == asked->request.owner &&
           !(is_of_queue && esk_owners_is_adopted(&catalogue->owners, group));
}

static enum esk_err decide_settings(struct esk_change *change,
                                    const struct esk_catalogue *catalogue,
                                    struct esk_catalogue_change *entry, struct esk_error *error) {
    struct settings_job *job = ESK_CONTAINER(change, struct settings_job, change);
    const struct esk_group_request *request = &job->configuration->request;
    if (esk_id_check(request->group, "group", error) != ESK_OK) {
        return error->code = ESK_ERR_GROUP_NAME;
    }
    if (!esk_change_claim(change, ESK_CLAIM_GROUP, request->group)) {
        return ESK_ERR_AGAIN;
    }
    if (!request->admin && !is_creator(catalogue, job->configuration)) {
        return esk_fail(error, ESK_ERR_FORBIDDEN,
                        "changing a group's settings needs its creator, an admin, or an ACL that "
                        "allows AlterConfigs on the group");
    }
    if (job->refusal.code != ESK_OK) {
        *error = job->refusal;
        return error->code;
    }
    enum esk_err err = merge_settings(job, &catalogue->group_settings, error);
    if (err == ESK_OK && !job->configuration->is_dry_run) {
        entry->kind = ESK_CATALOGUE_GROUP_SETTINGS;
        entry->group_settings =
            (struct esk_catalogue_group_settings){request->group, esk_buffer_slice(&job->lines)};
    }
    return err;
}

static void settings_changed(struct esk_change *change, enum esk_err err) {
    struct settings_job *job = ESK_CONTAINER(change, struct settings_job, change);
    struct esk_group_request *request = &job->configuration->request;
    request->error = change->error;
    esk_buffer_fini(&job->lines);
    esk_buffer_fini(&job->caller);
    free(job);
    request->done(request, err);
}

/* Returns whether the change lets dead letters copy records that its caller may be unable to read.
 */
static bool needs_topics(const struct settings_job *job) {
    const struct esk_consumer_group_configuration *asked = job->configuration;
    const struct esk_slice text =
        asked->is_named[COPY_RECORD] ? asked->values[COPY_RECORD]
                                     : esk_group_setting_text(&job->shard->catalogue.group_settings,
                                                              asked->request.group, COPY_RECORD);
    int64_t copies;
    return job->refusal.code == ESK_OK && job->caller.size > 0 && asked->caller != nullptr &&
           !asked->caller->admin &&
           (esk_group_setting_parse(COPY_RECORD, text, &copies, nullptr) != ESK_OK || copies != 0);
}

/* Settings outlive their group, so the owner of a consumer group must not leave any for a later
 * queue with its name. */
static bool needs_queue(const struct settings_job *job) {
    const struct esk_consumer_group_configuration *asked = job->configuration;
    return job->refusal.code == ESK_OK && !asked->request.admin && gives_queue_setting(asked);
}

static void on_topics_known(struct esk_group_request *request, enum esk_err err) {
    struct settings_job *job = ESK_CONTAINER(request, struct settings_job, group.request);
    const struct esk_group_view *view = &job->group.view;
    if (err != ESK_OK && err != ESK_ERR_NOT_FOUND) {
        esk_error_set(&job->refusal, err, "%s", request->error.text);
    } else if (needs_queue(job) && view->kind != ESK_GROUP_SHARE) {
        esk_error_set(&job->refusal, ESK_ERR_FORBIDDEN,
                      "the group is no queue, so giving it a queue's settings needs an admin, or "
                      "an ACL that allows AlterConfigs on the group");
    }
    for (uint32_t i = 0; i < view->topic_count && needs_topics(job); i++) {
        if (!esk_caller_may(job->configuration->caller, ESK_ACTION_READ,
                            esk_slice_text(view->topics[i]))) {
            esk_error_set(&job->refusal, ESK_ERR_FORBIDDEN,
                          "dead letters copy the group's records, so the caller must be allowed "
                          "to read all topics of the group");
        }
    }
    esk_arena_fini(&job->group.arena);
    esk_change_submit(job->shard, &job->change);
}

void esk_broker_group_configure(struct esk_broker_shard *shard,
                                struct esk_consumer_group_configuration *configuration) {
    struct settings_job *job = esk_alloc_zeroed(1, sizeof(*job));
    job->configuration = configuration;
    job->shard = shard;
    job->refusal.code = check_dead_letters(shard, job, &job->refusal);
    if (job->refusal.code == ESK_OK && configuration->is_named[ESK_GROUP_SHARE_ORDERED] &&
        configuration->values[ESK_GROUP_SHARE_ORDERED].data != nullptr) {
        job->refusal.code = esk_require_level(shard->broker, ESK_LEVEL_ORDERED_QUEUES,
                                              "share.ordered", ESK_ERR_INVALID, &job->refusal);
    }
    job->change =
        (struct esk_change){.decide = decide_settings, .done = settings_changed, .may_batch = true};
    if (!needs_topics(job) && !needs_queue(job)) {
        esk_change_submit(shard, &job->change);
        return;
    }
    job->group = (struct esk_group_description){
        .request = {configuration->request.group, .admin = true, .done = on_topics_known},
        .scope.topics = true};
    esk_broker_group_describe(shard, &job->group);
}
