/* SPDX-License-Identifier: Apache-2.0 */
/* Recognizes the groups of redrives, and deletes them with their queues. A queue and its redrives'
 * group may have different coordinators, so the client's shard takes the steps:
 *
 *   if the name is that of a redrives' group, and it has only commits: refuse  // on_named_group
 *   delete the group                                                           // delete_named
 *   if it has dead-letter settings, and QUEUE.redrive has only commits:        // on_named_deleted
 *       delete that group too                                                  // on_progress_group
 *
 * The last steps also run if the queue is already gone, so a failed deletion can be repeated. */
#include "broker/groups/redrive_groups.h"

#include "broker/groups/membership_private.h"
#include "broker/groups/settings.h"
#include "broker/groups/views.h"

#include <stdlib.h>

struct deletion {
    struct esk_broker_shard *shard;
    struct esk_member_operation *asked, operation;
    enum esk_err err; /* That of the named group. */
    char *progress_name;
    struct esk_group_description description;
};

/* The setting for copies stays when dead letters are turned off, and both outlive the queue. */
bool esk_queue_has_letter_settings(const struct esk_broker_shard *shard, struct esk_slice queue) {
    const struct esk_group_settings *settings = &shard->catalogue.group_settings;
    return queue.size > 0 &&
           (esk_group_setting_text(settings, queue, ESK_GROUP_ERRORS_DEADLETTERQUEUE_TOPIC_NAME)
                    .data != nullptr ||
            esk_group_setting_text(settings, queue,
                                   ESK_GROUP_ERRORS_DEADLETTERQUEUE_COPY_RECORD_ENABLE)
                    .data != nullptr);
}

bool esk_is_redrive_group(const struct esk_broker_shard *shard,
                          const struct esk_consumer_group_state *state) {
    return state != nullptr && state->generation == 0 && !state->is_queue &&
           esk_queue_has_letter_settings(shard,
                                         esk_redrive_group_queue(esk_consumer_group_name(state)));
}

enum esk_err esk_redrive_group_refuse(struct esk_slice name, struct esk_error *error) {
    const struct esk_slice queue = esk_redrive_group_queue(name);
    return esk_fail(error, ESK_ERR_CONFLICT,
                    "the group records which dead jobs were sent back, and is deleted with its "
                    "queue '%.*s'; to send them again, seek this group",
                    (int)queue.size, (const char *)queue.data);
}

static void finish(struct deletion *deletion, enum esk_err err) {
    struct esk_member_operation *asked = deletion->asked;
    esk_arena_fini(&deletion->description.arena);
    free(deletion->progress_name);
    free(deletion);
    asked->done(asked, err);
}

static bool has_only_commits(const struct deletion *deletion) {
    const struct esk_group_view *view = &deletion->description.view;
    return view->kind == ESK_GROUP_NO_MEMBERS && view->generation == 0;
}

static void end_progress(struct deletion *deletion, enum esk_err err,
                         const struct esk_error *error) {
    if (err == ESK_OK || err == ESK_ERR_NOT_FOUND || err == ESK_ERR_GROUP_NAME) {
        finish(deletion, deletion->err);
        return;
    }
    finish(deletion, esk_fail(&deletion->asked->error, err,
                              "the queue is deleted, but not the progress of its redrives; repeat "
                              "the deletion: %s",
                              error->text));
}

static void on_progress_deleted(struct esk_member_operation *operation, enum esk_err err) {
    end_progress(ESK_CONTAINER(operation, struct deletion, operation), err, &operation->error);
}

static void on_progress_group(struct esk_group_request *request, enum esk_err err) {
    struct deletion *deletion = ESK_CONTAINER(request, struct deletion, description.request);
    const struct esk_member_operation *asked = deletion->asked;
    const uint64_t owner = esk_broker_group_owner(deletion->shard, request->group);
    /* Anybody can choose a queue's name, which must not give a right to another key's group. */
    const bool is_foreign = !asked->admin && owner != 0 && owner != asked->owner;
    if (err != ESK_OK || !has_only_commits(deletion) || is_foreign) {
        end_progress(deletion, err, &request->error);
        return;
    }
    deletion->operation = (struct esk_member_operation){
        .group = request->group, .admin = true, .done = on_progress_deleted};
    eski_group_delete_one(deletion->shard, &deletion->operation);
}

static void on_named_deleted(struct esk_member_operation *operation, enum esk_err err) {
    struct deletion *deletion = ESK_CONTAINER(operation, struct deletion, operation);
    const struct esk_slice name = operation->group;
    deletion->asked->error = operation->error;
    deletion->err = err;
    if ((err != ESK_OK && err != ESK_ERR_NOT_FOUND) ||
        !esk_queue_has_letter_settings(deletion->shard, name)) {
        finish(deletion, err);
        return;
    }
    deletion->progress_name =
        esk_text_format("%.*s" ESK_REDRIVE_SUFFIX, (int)name.size, (const char *)name.data);
    deletion->description.request = (struct esk_group_request){
        esk_slice_text(deletion->progress_name), .admin = true, .done = on_progress_group};
    esk_broker_group_describe(deletion->shard, &deletion->description);
}

static void delete_named(struct deletion *deletion) {
    deletion->operation = *deletion->asked;
    deletion->operation.done = on_named_deleted;
    eski_group_delete_one(deletion->shard, &deletion->operation);
}

static void on_named_group(struct esk_group_request *request, enum esk_err err) {
    struct deletion *deletion = ESK_CONTAINER(request, struct deletion, description.request);
    if (err == ESK_OK && has_only_commits(deletion)) {
        finish(deletion, esk_redrive_group_refuse(request->group, &deletion->asked->error));
    } else if (err == ESK_OK || err == ESK_ERR_NOT_FOUND) {
        delete_named(deletion);
    } else {
        deletion->asked->error = request->error;
        finish(deletion, err);
    }
}

void esk_broker_group_delete(struct esk_broker_shard *shard,
                             struct esk_member_operation *operation) {
    struct deletion *deletion = esk_alloc(sizeof *deletion);
    *deletion = (struct deletion){.shard = shard, .asked = operation};
    if (!esk_queue_has_letter_settings(shard, esk_redrive_group_queue(operation->group))) {
        delete_named(deletion);
        return;
    }
    deletion->description.request =
        (struct esk_group_request){operation->group, operation->owner, operation->admin,
                                   on_named_group, .no_forwarding = operation->no_forwarding};
    esk_broker_group_describe(shard, &deletion->description);
}
