/* SPDX-License-Identifier: Apache-2.0 */
/* DescribeGroups, ListGroups (with the filters of KIP-518 and KIP-848) and DeleteGroups (KIP-229).
 * DescribeGroups also shows server-assigned consumer groups, for tools that support no newer
 * API. */
#include "base/hash.h"
#include "broker/groups/membership.h"
#include "broker/groups/visibility.h"
#include "broker/metadata/changes.h"
#include "model/mirror_client.h"
#include "server/kafka/groups/translation_private.h"
#include "server/kafka/protocol/entries.h"

#include <strings.h>

/* First DescribeGroups version that returns GROUP_ID_NOT_FOUND for an unknown group. Earlier
 * versions report the state Dead without an error. */
#define UNKNOWN_GROUP_VERSION 6
const char *const eski_kafka_group_state_names[] = {
    [ESK_GROUP_EMPTY] = "Empty",
    [ESK_GROUP_JOINING] = "PreparingRebalance",
    [ESK_GROUP_SYNCING] = "CompletingRebalance",
    [ESK_GROUP_RECONCILING] = "Reconciling",
    [ESK_GROUP_NOT_READY] = "NotReady",
    [ESK_GROUP_STABLE] = "Stable",
};

static const char *const type_names[] = {
    [ESK_GROUP_TYPE_CLASSIC] = "classic",
    [ESK_GROUP_TYPE_CONSUMER] = "consumer",
    [ESK_GROUP_TYPE_STREAMS] = "streams",
    [ESK_GROUP_TYPE_SHARE] = "share",
};

/* --- DescribeGroups --- */

typedef struct esk_kafka_describe_groups_response_described_group described_group;

struct group_read {
    struct esk_kafka_read read;
    struct esk_group_description description;
};

static struct esk_slice keep_text(struct esk_kafka_call *call, struct esk_slice text) {
    return text.size > 0 ? esk_arena_copy(&call->arena, text) : esk_slice("", 0);
}

static void show_group(struct esk_kafka_call *call, const struct esk_group_view *view,
                       described_group *group) {
    struct esk_kafka_describe_groups_response_described_group_member *members;
    group->group_state = esk_slice_text(
        eski_kafka_group_state_names[view->phase == ESK_GROUP_RECONCILING ? ESK_GROUP_SYNCING
                                                                          : view->phase]);
    group->protocol_type = keep_text(call, view->protocol_type);
    group->protocol_data = keep_text(call, view->protocol);
    group->members.items = ESK_KAFKA_NEW(call, members, view->member_count);
    group->members.count = (int32_t)view->member_count;
    for (uint32_t i = 0; i < view->member_count; i++) {
        const struct esk_member_view *member = &view->members[i];
        members[i].member_id = keep_text(call, member->id);
        if (member->instance_id.data != nullptr) {
            members[i].group_instance_id = keep_text(call, member->instance_id);
        }
        members[i].client_id = keep_text(call, member->client_id);
        members[i].client_host = keep_text(call, member->host);
        members[i].member_metadata = keep_text(call, member->metadata);
        members[i].member_assignment = keep_text(call, member->assignment);
    }
}

static void described(struct esk_group_request *request, enum esk_err err) {
    struct group_read *own = ESK_CONTAINER(request, struct group_read, description.request);
    struct esk_kafka_call *call = own->read.call;
    const struct esk_kafka_describe_groups_request *asked = call->request;
    described_group *group = own->read.result;
    if (esk_kafka_read_lacks_room(&own->read)) {
        esk_kafka_read_end(&own->read, err);
        return;
    }
    if (err == ESK_OK && own->description.view.type > ESK_GROUP_TYPE_CONSUMER) {
        err = esk_fail(&request->error, ESK_ERR_NOT_FOUND,
                       "the group is a %s group, which DescribeGroups cannot describe",
                       type_names[own->description.view.type]);
    }
    if (err == ESK_OK) {
        show_group(call, &own->description.view, group);
    } else if (err == ESK_ERR_NOT_FOUND || err == ESK_ERR_GROUP_NAME) {
        group->group_state = esk_slice_text("Dead");
        err = call->version < UNKNOWN_GROUP_VERSION ? ESK_OK : ESK_ERR_NOT_FOUND;
    }
    group->error_code = eski_kafka_group_code(call, err, &request->error);
    if (err != ESK_OK) {
        group->error_message = keep_text(call, esk_slice_text(request->error.text));
    } else if (asked->include_authorized_operations) {
        group->authorized_operations = eski_kafka_group_operations(call, group->group_id);
    }
    esk_kafka_read_end(&own->read, err);
}

static bool describe_group(struct esk_kafka_read *read) {
    struct esk_group_description *description = &((struct group_read *)read)->description;
    description->request = eski_kafka_group_read(read, described);
    description->scope.members = true;
    read->arena = &description->arena;
    esk_broker_group_describe(read->call->broker, description);
    return true;
}

static struct esk_slice prepare_group(struct esk_kafka_call *call, int32_t index, void *result) {
    const struct esk_kafka_describe_groups_request *request = call->request;
    const struct esk_slice empty = esk_slice_text("");
    *(described_group *)result = (described_group){
        .error_code = ESK_KAFKA_ERR_COORDINATOR_NOT_AVAILABLE,
        .group_id = request->groups.items[index],
        .group_state = empty,
        .protocol_type = empty,
        .protocol_data = empty,
        .authorized_operations = ESKI_OPERATIONS_NOT_ASKED,
    };
    return request->groups.items[index];
}

static void answer_described(struct esk_kafka_call *call, const void *groups, int32_t count) {
    esk_kafka_answer(call, &(struct esk_kafka_describe_groups_response){.groups = {groups, count}});
}

void esk_kafka_describe_groups(struct esk_kafka_call *call) {
    static const struct esk_kafka_reads_ops ops = {sizeof(struct group_read),
                                                   sizeof(described_group), prepare_group,
                                                   describe_group, answer_described};
    const struct esk_kafka_describe_groups_request *request = call->request;
    esk_kafka_reads_run(call, &ops, request->groups.count);
}

/* --- ListGroups --- */

struct list_call {
    struct esk_kafka_call *call;
    struct esk_group_listing listing;
    struct esk_kafka_list_groups_response response;
};

/* Returns whether `word` is in the filter, ignoring case. An empty filter matches every word. */
static bool passes(const char *word, const struct esk_slice *filter, int32_t count) {
    for (int32_t i = 0; i < count; i++) {
        if (filter[i].size == strlen(word) &&
            strncasecmp((const char *)filter[i].data, word, filter[i].size) == 0) {
            return true;
        }
    }
    return count <= 0;
}

/* Builds the response from the listing, and frees the listing. */
static const void *build_list(struct esk_kafka_call *call) {
    struct list_call *own = call->state;
    const struct esk_kafka_list_groups_request *request = call->request;
    struct esk_group_listing *listing = &own->listing;
    bool is_wanted[ESK_GROUP_STABLE + 1];
    for (size_t phase = 0; phase <= ESK_GROUP_STABLE; phase++) {
        is_wanted[phase] = passes(eski_kafka_group_state_names[phase], request->states_filter.items,
                                  request->states_filter.count);
    }
    bool is_type_wanted[ESK_GROUP_TYPE_SHARE + 1];
    for (size_t type = 0; type <= ESK_GROUP_TYPE_SHARE; type++) {
        is_type_wanted[type] =
            passes(type_names[type], request->types_filter.items, request->types_filter.count);
    }
    struct esk_kafka_list_groups_response *response = &own->response;
    struct esk_kafka_list_groups_response_listed_group *groups;
    response->groups.items = ESK_KAFKA_NEW(call, groups, listing->count);
    for (size_t i = 0; i < listing->count; i++) {
        const struct esk_group_view *view = &listing->groups[i];
        if (is_wanted[view->phase] && is_type_wanted[view->type]) {
            groups[response->groups.count++] = (struct esk_kafka_list_groups_response_listed_group){
                .group_id = esk_arena_copy(&call->arena, esk_slice_text(view->name)),
                .protocol_type = keep_text(call, view->protocol_type),
                .group_state = esk_slice_text(eski_kafka_group_state_names[view->phase]),
                .group_type = esk_slice_text(type_names[view->type]),
            };
        }
    }
    esk_group_listing_fini(listing);
    return response;
}

static bool sees_all_groups(const struct esk_kafka_call *call) {
    return esk_authorize_cluster(call->caller, call->need->or_cluster, nullptr) == ESK_OK;
}

static void listed(struct esk_group_listing *listing, enum esk_err err) {
    struct list_call *own = ESK_CONTAINER(listing, struct list_call, listing);
    own->response.error_code = eski_kafka_group_code(own->call, err, &listing->error);
    esk_group_listing_filter(own->call->broker, listing, own->call->caller,
                             sees_all_groups(own->call));
    esk_kafka_answer_listing(own->call, listing->count, build_list);
}

static void list_groups(struct esk_kafka_call *call) {
    struct list_call *own;
    ESK_KAFKA_NEW(call, own, 1);
    own->call = call;
    call->state = own;
    esk_group_listing_prepare(&own->listing, call->caller, sees_all_groups(call));
    own->listing.no_forwarding = true;
    own->listing.shows_redrive_groups =
        esk_slice_equal(call->client_id, esk_slice_text(ESK_MIRROR_CLIENT_ID));
    own->listing.done = listed;
    esk_broker_group_list(call->broker, &own->listing);
}

void esk_kafka_list_groups(struct esk_kafka_call *call) {
    esk_kafka_queue_listing(call, list_groups);
}

/* --- DeleteGroups --- */

struct delete_call {
    struct esk_kafka_call *call;
    struct esk_kafka_delete_groups_response_deletable_group_result *results;
    bool has_failure;
    struct esk_kafka_entries entries;
};

struct group_deletion {
    struct esk_member_operation operation;
    struct delete_call *own;
    int32_t index;
};

static void on_deleted(struct esk_member_operation *operation, enum esk_err err);

static void skip_deletion(struct esk_kafka_entries *entries) {
    struct delete_call *own = ESK_CONTAINER(entries, struct delete_call, entries);
    const struct esk_kafka_delete_groups_request *request = own->call->request;
    own->results[entries->index].group_id = request->groups_names.items[entries->index];
    own->results[entries->index].error_code = ESK_KAFKA_ERR_COORDINATOR_NOT_AVAILABLE;
}

static bool delete_group(struct esk_kafka_entries *entries) {
    struct delete_call *own = ESK_CONTAINER(entries, struct delete_call, entries);
    const struct esk_kafka_delete_groups_request *request = own->call->request;
    const struct esk_slice name = request->groups_names.items[entries->index];
    struct group_deletion *deletion = esk_kafka_entries_state(entries, sizeof *deletion);
    if (esk_kafka_entries_postpone_repeat(entries, esk_hash64(name.data, name.size))) {
        return false;
    }
    const struct esk_group_request asked = eski_kafka_group_request(own->call, name, nullptr);
    *deletion = (struct group_deletion){
        .operation = {.group = asked.group,
                      .owner = asked.owner,
                      .admin = asked.admin,
                      .no_forwarding = true,
                      .done = on_deleted},
        .own = own,
        .index = entries->index,
    };
    esk_broker_group_delete(own->call->broker, &deletion->operation);
    return true;
}

static void answer_deleted(struct esk_kafka_entries *entries) {
    struct delete_call *own = ESK_CONTAINER(entries, struct delete_call, entries);
    const struct esk_kafka_delete_groups_response response = {
        .results = {own->results, entries->count}};
    esk_kafka_answer(own->call, &response);
}

static void on_deleted(struct esk_member_operation *operation, enum esk_err err) {
    const struct group_deletion *deletion =
        ESK_CONTAINER(operation, struct group_deletion, operation);
    struct delete_call *own = deletion->own;
    /* An invalid name is reported as GROUP_ID_NOT_FOUND. */
    if (err == ESK_ERR_INVALID) {
        err = ESK_ERR_NOT_FOUND;
    }
    /* Only the first failure is audited, so that one request cannot flood the log. */
    if (err == ESK_OK || !own->has_failure) {
        esk_kafka_audit(own->call, operation->group, err);
    }
    own->has_failure |= err != ESK_OK;
    own->results[deletion->index].group_id = operation->group;
    own->results[deletion->index].error_code =
        eski_kafka_group_code(own->call, err, &operation->error);
    esk_kafka_entries_resume(&own->entries, err);
}

void esk_kafka_delete_groups(struct esk_kafka_call *call) {
    const struct esk_kafka_delete_groups_request *request = call->request;
    struct delete_call *own;
    ESK_KAFKA_NEW(call, own, 1);
    ESK_KAFKA_NEW(call, own->results, request->groups_names.count);
    own->call = call;
    static const struct esk_kafka_entries_ops steps = {delete_group, skip_deletion,
                                                       .finish = answer_deleted};
    esk_kafka_entries_init(&own->entries, call, &steps, request->groups_names.count);
    /* A deletion also removes the group's owner from the catalogue. */
    own->entries.width = ESK_BATCHED_CHANGES_MAX;
    esk_kafka_entries_run(&own->entries);
}
