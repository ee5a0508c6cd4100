/* SPDX-License-Identifier: Apache-2.0 */
/* The routes that commit, fetch and delete the offsets of consumer groups. */
#include "server/http/calls/api_groups.h"
#include "server/http/calls/calls_private.h"

#include "broker/groups/commit_batch.h"

#include <inttypes.h>

/* --- Committing an offset --- */

struct commit_call {
    struct esk_request *request;
    struct esk_offset_commit commit;
};

static void committed(struct esk_offset_commit *commit, enum esk_err err) {
    struct esk_request *request = ESK_CONTAINER(commit, struct commit_call, commit)->request;
    if (err) {
        esk_respond_error(request, err, &commit->error);
        return;
    }
    esk_respond_empty(request);
}

void eski_commit_run(struct esk_request *request) {
    struct commit_call *call = esk_request_call(request, sizeof *call);
    const struct esk_input_commit *input = esk_input_commit(request);
    if (!esk_request_authorize(request, input->topic)) {
        return;
    }
    call->commit.topic = input->topic;
    call->commit.partition = input->partition;
    call->commit.offset = input->offset;
    call->commit.topic_id = input->topic_id;
    call->commit.member_id = input->member_id;
    call->commit.group = input->group;
    call->commit.owner = request->group_access.owner;
    call->commit.admin = request->group_access.admin;
    call->commit.done = committed;
    esk_broker_offset_commit(request->broker, &call->commit);
}

/* --- Fetching committed offsets --- */

struct offsets_call {
    struct esk_request *request;
    struct esk_offset_fetch fetch;
};

static void clean_group_call(struct esk_request *request) {
    struct offsets_call *call = esk_request_call(request, sizeof *call);
    esk_offset_fetch_fini(&call->fetch);
}

/* Writes the next piece of a response such as {"offsets":{"orders":{"0":1}}}. */
static bool fill_offsets(struct esk_request *request, struct esk_buffer *out) {
    struct offsets_call *call = esk_request_call(request, sizeof *call);
    const struct esk_offset_fetch *fetch = &call->fetch;
    if (request->position == 0) {
        esk_buffer_append_text(out, "{\"offsets\":{");
    }
    while (request->position < fetch->count) {
        if (out->size + 512 > ESK_FILL_BYTES) {
            return false;
        }
        size_t i = request->position++;
        const struct esk_offset_view *view = &fetch->offsets[i];
        bool is_new = i == 0 || strcmp(view->topic, fetch->offsets[i - 1].topic) != 0;
        if (is_new) { /* Topic names are ASCII and need no escaping. */
            esk_buffer_format(out, "%s\"%s\":{", i == 0 ? "" : "},", view->topic);
        }
        esk_buffer_format(out, "%s\"%" PRIu32 "\":%" PRIu64, is_new ? "" : ",", view->partition,
                          view->offset);
    }
    esk_buffer_append_text(out, fetch->count ? "}}}" : "}}");
    return true;
}

static void fetched(struct esk_offset_fetch *fetch, enum esk_err err) {
    struct esk_request *request = ESK_CONTAINER(fetch, struct offsets_call, fetch)->request;
    if (err) {
        esk_respond_error(request, err, &fetch->error);
        return;
    }
    request->clean = clean_group_call;
    esk_respond_fill(request, fill_offsets);
}

void eski_offsets_run(struct esk_request *request) {
    struct offsets_call *call = esk_request_call(request, sizeof *call);
    call->fetch.group = request->parameters[0];
    call->fetch.owner = request->group_access.owner;
    call->fetch.admin = request->group_access.admin;
    call->fetch.caller = &request->caller;
    call->fetch.done = fetched;
    esk_broker_offset_fetch(request->broker, &call->fetch);
}

/* --- Deleting the offsets of one topic --- */

struct deletion_call {
    struct esk_request *request;
    struct esk_commit_batch batch;
};

static void deleted(struct esk_group_request *deletion, enum esk_err err) {
    struct deletion_call *call = ESK_CONTAINER(deletion, struct deletion_call, batch.request);
    const struct esk_commit_item *first = call->batch.items; /* All fail for the same reason. */
    if (err == ESK_ERR_NOT_FOUND) {
        call->request->error_resource = "group";
    } else if (err == ESK_OK && first->err != ESK_OK) {
        err = esk_fail(&deletion->error, first->err, "the offsets for %.*s cannot be deleted: %s",
                       (int)first->topic.size, (const char *)first->topic.data,
                       first->err == ESK_ERR_GROUP_READS_TOPIC
                           ? "members of the group subscribe to that topic; stop them first"
                           : "the topic no longer exists");
    }
    if (err) {
        esk_respond_error(call->request, err, &deletion->error);
    } else {
        esk_respond_empty(call->request);
    }
}

void eski_offsets_delete_run(struct esk_request *request) {
    struct deletion_call *call = esk_request_call(request, sizeof *call);
    const struct esk_slice name = esk_input_offsets_delete(request)->topic;
    struct esk_topic_view topic;
    if (!esk_request_authorize(request, name) ||
        !eski_topic_find_or_refuse(request, name, &topic)) {
        return;
    }
    call->batch = (struct esk_commit_batch){
        .request = {request->parameters[0], request->group_access.owner,
                    request->group_access.admin, .done = deleted},
        .rule = ESK_COMMIT_REMOVAL,
        .items = esk_arena_alloc_array(&request->arena, topic.partition_count,
                                       sizeof(struct esk_commit_item)),
        .count = topic.partition_count,
    };
    if (call->batch.items == nullptr) {
        struct esk_error *error = &call->batch.request.error;
        esk_respond_error(request, esk_request_out_of_memory(error), error);
        return;
    }
    for (uint32_t p = 0; p < topic.partition_count; p++) {
        call->batch.items[p] = (struct esk_commit_item){
            .topic = name, .partition = p, .leader_epoch = -1, .offset = ESK_NO_COMMIT};
    }
    esk_broker_commit_batch(request->broker, &call->batch);
}
