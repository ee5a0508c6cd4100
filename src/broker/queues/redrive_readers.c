/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the groups that would see a redrive's jobs, and may thus process a finished job again.
 * Other queues skip an addressed batch, but a consumer group gets every record of its topics. Each
 * call lists the groups anew, and fails if a coordinator does not respond. */
#include "broker/queues/redrive_private.h"

#include "broker/groups/settings.h"

static bool would_see_jobs(const struct eski_redrive *redrive, const struct esk_group_view *view) {
    return view->kind != ESK_GROUP_SHARE ||
           (!esk_broker_has_level(redrive->shard->broker, ESK_LEVEL_ADDRESSED_BATCHES) &&
            !esk_slice_equal(esk_slice_text(view->name), redrive->request->group));
}

static void on_listed(struct esk_group_listing *listing, enum esk_err err) {
    struct eski_redrive *redrive = ESK_CONTAINER(listing, struct eski_redrive, listing);
    if (err != ESK_OK) {
        esk_wrap(&listing->error, "find the other groups that would see the jobs");
    }
    for (size_t i = 0; !eski_redrive_fails(redrive, err, &listing->error) && i < listing->count;
         i++) {
        struct esk_group_view *view = &listing->groups[i];
        for (uint32_t t = 0; t < view->topic_count && would_see_jobs(redrive, view); t++) {
            esk_map_put(&redrive->readers, esk_slice_text(view->topics[t]), view);
        }
    }
    redrive->readers_done(redrive);
}

void eski_redrive_find_readers(struct eski_redrive *redrive) {
    redrive->listing =
        (struct esk_group_listing){.admin = true, .scope.topics = true, .done = on_listed};
    esk_broker_group_list(redrive->shard, &redrive->listing);
}

bool eski_redrive_admits(struct eski_redrive *redrive, struct esk_slice topic) {
    struct esk_redrive *request = redrive->request;
    const struct esk_group_view *reader = esk_map_get(&redrive->readers, topic);
    if (reader == nullptr || request->needs_force != nullptr) {
        return true;
    }
    const struct esk_slice name = esk_slice_text(reader->name);
    const bool is_shown = request->caller->admin ||
                          esk_caller_sees_owned(request->caller, ESK_RESOURCE_GROUP, name,
                                                esk_broker_group_owner(redrive->shard, name));
    struct esk_error error;
    esk_error_set(&error, ESK_ERR_CONFLICT,
                  "%s%s%s reads the topic '%.*s', and would see the jobs again%s",
                  is_shown ? "the group '" : "another group", is_shown ? reader->name : "",
                  is_shown ? "'" : "", (int)topic.size, (const char *)topic.data,
                  request->is_dry_run ? "" : "; set force to send them anyway");
    if (request->is_dry_run) {
        request->needs_force = esk_arena_text(&request->arena, esk_slice_text(error.text));
        return true;
    }
    return !eski_redrive_fails(redrive, error.code, &error);
}
