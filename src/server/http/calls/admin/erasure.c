/* SPDX-License-Identifier: Apache-2.0 */
/* POST /admin/run-erasure advances an erasure on all nodes, and reports what it still waits for. */
#include "broker/topics/erasure.h"
#include "server/http/calls/api_admin.h"
#include "server/http/calls/calls_private.h"

#include <inttypes.h>

struct erasure_call {
    struct esk_request *request;
    struct esk_erasure erasure;
    struct esk_buffer waits; /* The elements of the response's array. */
};

enum esk_err eski_run_erasure_prepare(struct esk_request *request, struct esk_error *error) {
    struct erasure_call *call = esk_request_call(request, sizeof *call);
    const struct esk_input_run_erasure *input = esk_input_run_erasure(request);
    struct esk_erasure_scope *scope = &call->erasure.scope;
    if (input->has_start_offsets && !input->has_offsets) {
        return esk_body_missing("offsets", error);
    }
    if (input->has_start_offsets && input->start_offsets.count != input->offsets.count) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "start_offsets must be an array with one offset for each partition");
    }
    scope->offsets = input->offsets.items;
    scope->start_offsets =
        input->has_start_offsets
            ? input->start_offsets.items
            : esk_arena_alloc_array(&request->arena, input->offsets.count, sizeof(uint64_t));
    return scope->start_offsets != nullptr ? ESK_OK : esk_request_out_of_memory(error);
}

static void add_wait(struct esk_erasure *erasure, uint32_t node,
                     const struct esk_erasure_wait *wait) {
    struct erasure_call *call = ESK_CONTAINER(erasure, struct erasure_call, erasure);
    struct esk_json_writer writer = esk_json_writer(&call->waits);
    writer.comma = call->waits.size > 0;
    ESK_WRITE(&writer, erasure_wait,
              {.node = node,
               .reason = esk_text(wait->reason),
               .blocked = wait->is_blocked,
               .text = esk_text(wait->text)});
}

static void write_waits(struct esk_json_writer *writer, const void *waits, size_t) {
    esk_json_write_raw(writer, esk_buffer_slice(waits));
}

static void respond(struct esk_erasure *erasure) {
    struct erasure_call *call = ESK_CONTAINER(erasure, struct erasure_call, erasure);
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer waits = call->waits;
    ESK_RESPOND(call->request, 200, run_erasure_response,
                {.topic_id = erasure->scope.groups.first,
                 .done = erasure->scope.offsets != nullptr && waits.size == 0,
                 .waits = {write_waits, &waits, waits.size > 0}});
}

static enum esk_err check_topic(const struct esk_input_run_erasure *input,
                                const struct esk_topic_view *topic, struct esk_error *error) {
    if (input->topic_id != 0 && input->topic_id != topic->groups.first) {
        return esk_fail(error, ESK_ERR_CONFLICT,
                        "this erasure began on another topic, or on a deleted one of this name; "
                        "begin a new erasure");
    }
    if ((topic->config.cleanup_policy & ESK_CLEANUP_COMPACT) == 0) {
        return esk_fail(error, ESK_ERR_CONFLICT,
                        "the topic is not compacted, so only retention or a trim removes records");
    }
    /* Partitions that were added during the erasure have no older records. */
    if (input->has_offsets && (input->offsets.count > topic->partition_count ||
                               input->offsets.count < topic->groups.first_count)) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "offsets has %" PRIu32 " elements, but the topic has %" PRIu32
                        " partitions",
                        input->offsets.count, topic->partition_count);
    }
    return ESK_OK;
}

void eski_run_erasure_run(struct esk_request *request) {
    struct erasure_call *call = esk_request_call(request, sizeof *call);
    const struct esk_input_run_erasure *input = esk_input_run_erasure(request);
    struct esk_erasure *erasure = &call->erasure;
    struct esk_topic_view topic;
    struct esk_error error;
    request->target = input->topic;
    if (!eski_topic_find_or_refuse(request, input->topic, &topic)) {
        return;
    }
    enum esk_err err = check_topic(input, &topic, &error);
    if (err != ESK_OK) {
        esk_respond_error(request, err, &error);
        return;
    }
    erasure->scope.run = input->run;
    erasure->scope.groups = topic.groups;
    erasure->scope.groups.count = input->offsets.count;
    erasure->waits = add_wait;
    erasure->done = respond;
    if (erasure->scope.offsets == nullptr) {
        respond(erasure);
    } else {
        esk_broker_run_erasure(request->broker, erasure);
    }
}
