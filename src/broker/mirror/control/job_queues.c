/* SPDX-License-Identifier: Apache-2.0 */
/* Names the queues whose workers would be refused after a promotion or a fail-over. A mirror copies
 * no owners, so a queue's workers need an ACL here (broker/groups/queue_rights.h). Only this
 * cluster is asked, because the source of a fail-over is gone. */
#include "broker/mirror/control/job_queues_private.h"

#include "broker/groups/queue_rights.h"
#include "broker/groups/views.h"
#include "security/acl_table.h"

#include <stdio.h>
#include <stdlib.h>

struct search {
    struct eski_mirror_job *job;
    struct esk_group_listing listing;
    void (*done)(struct eski_mirror_table *table);
};

/* An ALLOW on all groups counts only if it is for all users. Others are usually for tools. */
static bool has_workers(const struct esk_broker_shard *shard, struct esk_slice group) {
    static const uint8_t unknown[ESK_CLIENT_ADDRESS_BYTES];
    const struct esk_acl_client anybody = {
        .name = esk_slice_text("*"), .is_name_ambiguous = true, .address = unknown};
    struct esk_acl_table *acls = shard->catalogue.acls.table;
    const uint64_t owner = esk_owners_find(&shard->catalogue.owners, group);
    return (owner != 0 && owner != ESK_OWNER_ACLS) || esk_queue_is_open(shard, group) ||
           esk_acl_table_is_reserved(acls, ESK_RESOURCE_GROUP, group, nullptr) ||
           (esk_acl_table_count(acls) > 0 &&
            esk_acl_table_match(acls, &anybody, ESK_ACL_READ, ESK_RESOURCE_GROUP, group, nullptr) ==
                ESK_ACL_ALLOW);
}

static void check_queue(struct eski_mirror_job *job, struct esk_slice group) {
    char text[ESK_ERROR_TEXT_BYTES];
    if (!has_workers(job->shard, group)) {
        (void)snprintf(text, sizeof text,
                       "no ACL names the queue '%.*s', so its workers are refused here; allow "
                       "them with esk acl add --allow-principal User:NAME --operation Read "
                       "--group GROUP, or with " ESK_WORKER_COMMAND,
                       ESKI_NAME(group));
        esk_mirror_warnings_add(&job->operation->warnings, ESK_WARN_ACL, text);
    }
}

static bool reads_chosen_topic(const struct eski_mirror_job *job,
                               const struct esk_group_view *group) {
    for (uint32_t t = 0; t < group->topic_count; t++) {
        if (eski_mirror_table_find(&job->table, esk_slice_text(group->topics[t]), 0) != nullptr) {
            return true;
        }
    }
    return false;
}

/* A queue that has only settings has no topic yet, so it may belong to any of the chosen ones. */
static void check_queues(struct eski_mirror_job *job, const struct esk_group_listing *listing) {
    const struct esk_group_settings *settings = &job->shard->catalogue.group_settings;
    struct esk_map used = {0};
    for (size_t i = 0; i < listing->count; i++) {
        const struct esk_group_view *group = &listing->groups[i];
        esk_map_put(&used, esk_slice_text(group->name), job);
        if (group->kind == ESK_GROUP_SHARE && reads_chosen_topic(job, group)) {
            check_queue(job, esk_slice_text(group->name));
        }
    }
    struct esk_slice *names = esk_group_settings_names(settings);
    for (size_t i = 0; i < settings->groups.count; i++) {
        if (esk_map_get(&used, names[i]) == nullptr && esk_queue_has_settings(settings, names[i])) {
            check_queue(job, names[i]);
        }
    }
    free(names);
    esk_map_fini(&used);
}

static void on_listed(struct esk_group_listing *listing, enum esk_err err) {
    struct search *search = ESK_CONTAINER(listing, struct search, listing);
    struct eski_mirror_job *job = search->job;
    if (err == ESK_OK) {
        check_queues(job, listing);
    } else {
        esk_mirror_warnings_add(&job->operation->warnings, ESK_WARN_ACL,
                                "the groups cannot be listed, so queues whose workers are refused "
                                "are not named; repeat the request");
    }
    esk_group_listing_fini(listing);
    search->done(&job->table);
}

void eski_mirror_name_refused_queues(struct eski_mirror_job *job,
                                     void (*done)(struct eski_mirror_table *table)) {
    if (!esk_broker_auth_required(job->shard)) {
        done(&job->table);
        return;
    }
    struct search *search = esk_arena_alloc(&job->operation->arena, sizeof(*search));
    *search = (struct search){job, {.admin = true, .scope.topics = true, .done = on_listed}, done};
    esk_broker_group_list(job->shard, &search->listing);
}
