/* SPDX-License-Identifier: Apache-2.0 */
/* Authorizes an acknowledgement of a whole lease. Such a request names no topic, so the coordinator
 * is first asked for the group's topics. If the caller may not read some of them, the
 * acknowledgement is limited to the partitions of the others. */
#include "server/http/calls/groups/queue_private.h"

static bool may_read(const struct eski_lease_access *access, const char *topic) {
    return esk_caller_may(&access->request->caller, ESK_ACTION_READ, esk_slice_text(topic));
}

static enum esk_err limit_to_readable(struct eski_lease_access *access, struct esk_error *error) {
    const struct esk_group_view *view = &access->description.view;
    struct esk_buffer items = {0};
    for (uint32_t t = 0; t < view->topic_count; t++) {
        struct esk_topic_view topic;
        if (!may_read(access, view->topics[t]) ||
            !esk_broker_topic_find(access->request->broker, esk_slice_text(view->topics[t]),
                                   &topic)) {
            continue;
        }
        for (uint32_t p = 0; p < topic.partition_count; p++) {
            const struct esk_queue_item item = {.topic = esk_partition_group(&topic.groups, 0),
                                                .partition = p};
            esk_buffer_append(&items, &item, sizeof item);
        }
    }
    if (items.size == 0) {
        return eski_lease_refuse(error);
    }
    access->item_count = items.size / sizeof *access->items;
    access->items = esk_arena_alloc(&access->request->arena, items.size);
    if (access->items != nullptr) {
        memcpy(access->items, items.data, items.size);
    }
    esk_buffer_fini(&items);
    return access->items != nullptr ? ESK_OK : esk_request_out_of_memory(error);
}

static void on_described(struct esk_group_request *asked, enum esk_err err) {
    struct eski_lease_access *access =
        ESK_CONTAINER(asked, struct eski_lease_access, description.request);
    const struct esk_group_view *view = &access->description.view;
    bool is_limited = false;
    for (uint32_t t = 0; err == ESK_OK && t < view->topic_count; t++) {
        is_limited |= !may_read(access, view->topics[t]);
    }
    if (is_limited) {
        err = limit_to_readable(access, &asked->error);
    }
    esk_arena_fini(&access->description.arena);
    access->error = asked->error;
    access->error.code = err;
    access->done(access);
}

enum esk_err eski_lease_refuse(struct esk_error *error) {
    return esk_fail(error, ESK_ERR_FORBIDDEN,
                    "the lease holds no records of a topic that the user may read");
}

void eski_lease_access_load(struct eski_lease_access *access) {
    const struct esk_request *request = access->request;
    access->description = (struct esk_group_description){
        .request = {request->parameters[0], request->group_access.owner,
                    request->group_access.admin, .done = on_described},
        .scope.topics = true};
    esk_broker_group_describe(request->broker, &access->description);
}
