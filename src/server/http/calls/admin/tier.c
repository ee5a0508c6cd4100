/* SPDX-License-Identifier: Apache-2.0 */
/* The routes of tiered storage: /admin/tier for the whole cluster, and /admin/tiered for one
 * partition's objects. */
#include "server/http/calls/api_cluster.h"
#include "server/http/calls/calls_private.h"

#include "broker/tier/tier.h"

/* The most objects listed in one response, which then has about 2 MB. */
#define OBJECTS_MAX ESK_INPUT_TIERED_LIMIT_MAX

struct tier_call {
    struct esk_request *request;
    struct esk_tier_operation operation;
};

static struct esk_tier_operation *operation_of(struct esk_request *request) {
    return &((struct tier_call *)esk_request_call(request, sizeof(struct tier_call)))->operation;
}

/* --- Writing the results of tiered storage operations --- */

static void write_partition(struct esk_json_writer *writer, const void *rows, size_t index) {
    const struct esk_tier_partition *row = (const struct esk_tier_partition *)rows + index;
    ESK_WRITE(writer, tiered_partition,
              {.topic = esk_text(row->topic),
               .partition = row->partition,
               .tiered = row->is_tiered,
               .start_offset = {row->has_stats, row->stats.start_offset},
               .local_start_offset = {row->has_stats, row->stats.local_offset},
               .cold_end_offset = {row->has_stats, row->stats.remote_offset},
               .high_watermark = {row->has_stats, row->stats.end_offset},
               .objects = {row->has_stats, row->stats.object_count},
               .cold_bytes = {row->has_stats, row->stats.remote_bytes},
               .local_bytes = {row->has_stats, row->stats.local_bytes},
               .pending_bytes = {row->has_stats, row->stats.pending_bytes}});
}

static void write_status(struct esk_json_writer *writer,
                         const struct esk_tier_operation *operation) {
    static const char *const standings[] = {"unreached", "claimed",   "contested",
                                            "missing",   "inquiring", "rehearsal"};
    const struct esk_tier_status *status = &operation->status;
    const size_t count = operation->rows.size / sizeof(struct esk_tier_partition);
    bool has_failure = status->last_failure.time_ms != 0;
    char cluster[ESK_UUID_TEXT_BYTES];
    esk_uuid_text(operation->cluster.bytes, cluster);
    ESK_WRITE(writer, tier_status_response,
              {.store = esk_text(status->location),
               .state = status->location ? standings[status->claim_state] : "off",
               .restore = status->phase != ESK_TIER_STATE_OWN ? "unadopted" : nullptr,
               .cluster = esk_text(cluster),
               .copied_ms = {operation->copied_ms != 0, operation->copied_ms},
               .clock_skew_ms = {status->knows_skew, status->skew_ms},
               .deleted_topics = status->deleted_topics,
               .last_error = esk_text(has_failure ? status->last_failure.error.text : nullptr),
               .last_error_ms = {has_failure, status->last_failure.time_ms},
               .partitions = {write_partition, operation->rows.data, count}});
}

/* Writes the objects of a list operation or the faults of a verify operation. A fault struct begins
 * with its object. */
static void write_objects(struct esk_json_writer *writer, const void *context, size_t) {
    const struct esk_tier_operation *operation = context;
    bool are_faults = operation->verb == ESK_TIER_VERIFY;
    size_t row_bytes = are_faults ? sizeof(struct esk_tier_fault) : sizeof(struct esk_tier_object);
    for (size_t at = 0; at < operation->rows.size; at += row_bytes) {
        const struct esk_tier_object *object = (const void *)(operation->rows.data + at);
        const char *error =
            are_faults ? ((const struct esk_tier_fault *)object)->error.text : nullptr;
        ESK_WRITE(writer, tiered_object,
                  {.start_offset = object->item.name.base_offset,
                   .end_offset = object->item.end_offset - 1,
                   .size_bytes = object->item.size,
                   .object = esk_text(object->path.text),
                   .uploaded_ms = object->item.uploaded_ms,
                   .error = esk_text(error)});
    }
}

static void write_abandoned(struct esk_json_writer *writer, const void *context, size_t) {
    const struct esk_buffer *buffer = context;
    const struct esk_remote_path *paths = (const void *)buffer->data;
    for (size_t i = 0; i < buffer->size / sizeof(*paths); i++) {
        ESK_WRITE(writer, abandoned_object, {.object = esk_text(paths[i].text)});
    }
}

static void write_step(struct esk_json_writer *writer, const void *steps, size_t index) {
    const struct esk_tier_step *step = (const struct esk_tier_step *)steps + index;
    ESK_WRITE(writer, tier_check_step,
              {.step = esk_text(step->name),
               .error = esk_text(step->error.code ? step->error.text : nullptr)});
}

static void write_check(struct esk_json_writer *writer,
                        const struct esk_tier_operation *operation) {
    const struct esk_tier_step *steps = (const void *)operation->rows.data;
    const size_t count = operation->rows.size / sizeof(*steps);
    bool is_ok = true;
    for (size_t i = 0; i < count; i++) {
        is_ok &= steps[i].error.code == ESK_OK;
    }
    ESK_WRITE(writer, tier_check_response,
              {.store = esk_text(operation->status.location),
               .steps = {write_step, steps, count},
               .ok = is_ok});
}

static void answer_operation(struct esk_tier_operation *operation, enum esk_err err) {
    struct esk_request *request = ESK_CONTAINER(operation, struct tier_call, operation)->request;
    enum esk_tier_command verb = operation->verb;
    if (err != ESK_OK) {
        esk_tier_operation_fini(operation);
        esk_respond_error(request, err, &operation->error);
        return;
    }
    struct esk_json_writer writer = esk_respond_begin(request);
    if (verb == ESK_TIER_STATUS) {
        write_status(&writer, operation);
    } else if (verb == ESK_TIER_LIST) {
        ESK_WRITE(&writer, tiered_response,
                  {.topic = operation->name,
                   .partition = operation->partition,
                   .segments = {write_objects, operation, 1},
                   .next_offset = {operation->has_more, operation->offset}});
    } else if (verb == ESK_TIER_VERIFY) {
        const bool has_abandoned = operation->abandoned_count > 0;
        ESK_WRITE(&writer, tier_verify_response,
                  {.topic = operation->name,
                   .partition = operation->partition,
                   .faults = {write_objects, operation, 1},
                   .next_offset = {operation->has_more, operation->offset},
                   .abandoned_objects = {has_abandoned, operation->abandoned_count},
                   .abandoned = {write_abandoned, &operation->abandoned, has_abandoned},
                   .objects = operation->object_count,
                   .bytes = operation->bytes});
    } else if (verb == ESK_TIER_CHECK) {
        write_check(&writer, operation);
    } else if (verb == ESK_TIER_FORGET) {
        ESK_WRITE(&writer, tier_forget_response,
                  {.objects = operation->object_count, .bytes = operation->bytes});
    } else {
        esk_json_write_raw(&writer, esk_slice_text("{}"));
    }
    esk_tier_operation_fini(operation);
    esk_respond(request, 200);
}

/* --- Starting tiered storage operations --- */

static void run_verb(struct esk_request *request, enum esk_tier_command verb) {
    operation_of(request)->verb = verb;
    operation_of(request)->done = answer_operation;
    esk_broker_tier(request->broker, operation_of(request));
}

static void choose_objects(struct esk_request *request, struct esk_slice topic, uint32_t partition,
                           const struct esk_input_objects *page) {
    struct esk_tier_operation *operation = operation_of(request);
    operation->name = topic;
    operation->partition = partition;
    operation->offset = page->offset;
    operation->objects_max = page->has_limit ? page->limit : OBJECTS_MAX;
}

void eski_tiered_run(struct esk_request *request) {
    const struct esk_input_tiered *input = esk_input_tiered(request);
    choose_objects(request, input->topic, input->partition, &input->objects);
    run_verb(request, ESK_TIER_LIST);
}

void eski_tier_verify_run(struct esk_request *request) {
    const struct esk_input_tier_verify *input = esk_input_tier_verify(request);
    choose_objects(request, input->topic, input->partition, &input->objects);
    operation_of(request)->reads_all = !input->quick;
    run_verb(request, ESK_TIER_VERIFY);
}

void eski_tier_status_run(struct esk_request *request) {
    run_verb(request, ESK_TIER_STATUS);
}

void eski_tier_check_run(struct esk_request *request) {
    run_verb(request, ESK_TIER_CHECK);
}

void eski_tier_claim_run(struct esk_request *request) {
    run_verb(request, ESK_TIER_CLAIM);
}

void eski_tier_forget_run(struct esk_request *request) {
    request->target = operation_of(request)->name = esk_input_tier_forget(request)->topic;
    run_verb(request, ESK_TIER_FORGET);
}
