/* SPDX-License-Identifier: Apache-2.0 */
/* The routes of tiered storage: /admin/tier for the whole cluster, and /admin/tiered for one
 * partition's objects. */
#include "server/http/calls/calls_private.h"

#include "broker/tier/tier.h"
#include "wire/http/target.h"

/* The most objects listed in one response, which then has about 2 MB. */
#define OBJECTS_MAX 10000

struct tier_call {
    struct esk_request *request;
    struct esk_tier_operation operation;
};

static struct esk_tier_operation *operation_of(struct esk_request *request) {
    return &((struct tier_call *)esk_request_call(request, sizeof(struct tier_call)))->operation;
}

/* --- Writing the results of tiered storage operations --- */

static void write_cluster(struct esk_json_writer *writer,
                          const struct esk_tier_operation *operation) {
    char text[ESK_UUID_TEXT_BYTES];
    esk_uuid_text(operation->cluster.bytes, text);
    esk_json_add_text(writer, "cluster", text);
    esk_json_add_int64_or_null(writer, "copied_ms", operation->copied_ms != 0,
                               operation->copied_ms);
}

static void write_partition(struct esk_json_writer *writer, const struct esk_tier_partition *row) {
    esk_json_open_object(writer);
    esk_json_add_text(writer, "topic", row->topic);
    esk_json_add_uint64(writer, "partition", row->partition);
    esk_json_write_key(writer, "tiered");
    esk_json_write_bool(writer, row->is_tiered);
    if (row->has_stats) {
        esk_json_add_uint64(writer, "start_offset", row->stats.start_offset);
        esk_json_add_uint64(writer, "local_start_offset", row->stats.local_offset);
        esk_json_add_uint64(writer, "cold_end_offset", row->stats.remote_offset);
        esk_json_add_uint64(writer, "high_watermark", row->stats.end_offset);
        esk_json_add_uint64(writer, "objects", row->stats.object_count);
        esk_json_add_uint64(writer, "cold_bytes", row->stats.remote_bytes);
        esk_json_add_uint64(writer, "local_bytes", row->stats.local_bytes);
        esk_json_add_uint64(writer, "pending_bytes", row->stats.pending_bytes);
    }
    esk_json_close_object(writer);
}

static void write_status(struct esk_json_writer *writer,
                         const struct esk_tier_operation *operation) {
    static const char *const standings[] = {"unreached", "claimed",   "contested",
                                            "missing",   "inquiring", "rehearsal"};
    const struct esk_tier_status *status = &operation->status;
    const struct esk_tier_partition *rows = (const void *)operation->rows.data;
    bool has_failure = status->last_failure.time_ms != 0;
    esk_json_add_text(writer, "store", status->location);
    esk_json_add_text(writer, "state", status->location ? standings[status->claim_state] : "off");
    esk_json_add_text(writer, "restore",
                      status->phase != ESK_TIER_STATE_OWN ? "unadopted" : nullptr);
    write_cluster(writer, operation);
    esk_json_add_int64_or_null(writer, "clock_skew_ms", status->knows_skew, status->skew_ms);
    esk_json_add_uint64(writer, "deleted_topics", status->deleted_topics);
    esk_json_add_text(writer, "last_error",
                      has_failure ? status->last_failure.error.text : nullptr);
    esk_json_add_int64_or_null(writer, "last_error_ms", has_failure, status->last_failure.time_ms);
    esk_json_write_key(writer, "partitions");
    esk_json_open_array(writer);
    for (size_t i = 0; i < operation->rows.size / sizeof(*rows); i++) {
        write_partition(writer, &rows[i]);
    }
    esk_json_close_array(writer);
}

/* Writes the objects of a list operation or the faults of a verify operation. A fault struct begins
 * with its object. */
static void write_objects(struct esk_json_writer *writer,
                          const struct esk_tier_operation *operation) {
    bool are_faults = operation->verb == ESK_TIER_VERIFY;
    size_t row_bytes = are_faults ? sizeof(struct esk_tier_fault) : sizeof(struct esk_tier_object);
    esk_json_write_key(writer, "topic");
    esk_json_write_string(writer, operation->name);
    esk_json_add_uint64(writer, "partition", operation->partition);
    esk_json_write_key(writer, are_faults ? "faults" : "segments");
    esk_json_open_array(writer);
    for (size_t at = 0; at < operation->rows.size; at += row_bytes) {
        const struct esk_tier_object *object = (const void *)(operation->rows.data + at);
        esk_json_open_object(writer);
        esk_json_add_uint64(writer, "start_offset", object->item.name.base_offset);
        esk_json_add_uint64(writer, "end_offset", object->item.end_offset - 1);
        esk_json_add_uint64(writer, "size_bytes", object->item.size);
        esk_json_add_text(writer, "object", object->path.text);
        esk_json_add_int64(writer, "uploaded_ms", object->item.uploaded_ms);
        if (are_faults) {
            esk_json_add_text(writer, "error", ((const struct esk_tier_fault *)object)->error.text);
        }
        esk_json_close_object(writer);
    }
    esk_json_close_array(writer);
    if (operation->has_more) {
        esk_json_add_uint64(writer, "next_offset", operation->offset);
    }
}

static void write_abandoned(struct esk_json_writer *writer,
                            const struct esk_tier_operation *operation) {
    const struct esk_remote_path *paths = (const void *)operation->abandoned.data;
    esk_json_add_uint64(writer, "abandoned_objects", operation->abandoned_count);
    esk_json_write_key(writer, "abandoned");
    esk_json_open_array(writer);
    for (size_t i = 0; i < operation->abandoned.size / sizeof(*paths); i++) {
        esk_json_open_object(writer);
        esk_json_add_text(writer, "object", paths[i].text);
        esk_json_close_object(writer);
    }
    esk_json_close_array(writer);
}

static void write_steps(struct esk_json_writer *writer,
                        const struct esk_tier_operation *operation) {
    const struct esk_tier_step *steps = (const void *)operation->rows.data;
    bool is_ok = true;
    esk_json_add_text(writer, "store", operation->status.location);
    esk_json_write_key(writer, "steps");
    esk_json_open_array(writer);
    for (size_t i = 0; i < operation->rows.size / sizeof(*steps); i++) {
        is_ok &= steps[i].error.code == ESK_OK;
        esk_json_open_object(writer);
        esk_json_add_text(writer, "step", steps[i].name);
        esk_json_add_text(writer, "error", steps[i].error.code ? steps[i].error.text : nullptr);
        esk_json_close_object(writer);
    }
    esk_json_close_array(writer);
    esk_json_write_key(writer, "ok");
    esk_json_write_bool(writer, is_ok);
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
    esk_json_open_object(&writer);
    if (verb == ESK_TIER_STATUS) {
        write_status(&writer, operation);
    } else if (verb == ESK_TIER_LIST || verb == ESK_TIER_VERIFY) {
        write_objects(&writer, operation);
    } else if (verb == ESK_TIER_CHECK) {
        write_steps(&writer, operation);
    }
    if (operation->abandoned_count > 0) {
        write_abandoned(&writer, operation);
    }
    if (verb == ESK_TIER_VERIFY || verb == ESK_TIER_FORGET) {
        esk_json_add_uint64(&writer, "objects", operation->object_count);
        esk_json_add_uint64(&writer, "bytes", operation->bytes);
    }
    esk_json_close_object(&writer);
    esk_tier_operation_fini(operation);
    esk_respond(request, 200);
}

/* --- Parsing and starting tiered storage operations --- */

static enum esk_err read_flag(const struct esk_query_parameter *flag, bool *is_set,
                              struct esk_error *error) {
    *is_set = esk_slice_equal(flag->text, esk_slice_text("true"));
    return *is_set || esk_slice_equal(flag->text, esk_slice_text("false"))
               ? ESK_OK
               : esk_fail(error, ESK_ERR_INVALID, "%s must be true or false", flag->name);
}

enum esk_err eski_tiered_read(struct esk_request *request, const struct esk_json_value *,
                              struct esk_error *error) {
    enum { OFFSET, LIMIT, QUICK, COUNT };
    struct esk_query_parameter query[COUNT] = {
        [OFFSET] = {.name = "offset", .high = INT64_MAX},
        [LIMIT] = {.name = "limit", .low = 1, .high = OBJECTS_MAX, .number = OBJECTS_MAX},
        [QUICK] = {.name = "quick", .is_text = true, .text = esk_slice_text("false")},
    };
    struct esk_query_parameter partition = {.name = "partition", .high = INT32_MAX};
    struct esk_tier_operation *operation = operation_of(request);
    struct esk_slice text = {0};
    enum esk_err err = esk_request_topic(request, error);
    if (err == ESK_OK && !esk_http_percent_decode(request->parameters[1], &request->arena, &text)) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "bad percent-encoding in the path; %% needs two hex digits, as in %%25");
    }
    err = err == ESK_OK ? esk_parameter_read(&partition, text, error) : err;
    err = err == ESK_OK ? esk_query_read(request, query, COUNT, error) : err;
    operation->name = request->parameters[0];
    operation->partition = (uint32_t)partition.number;
    operation->offset = (uint64_t)query[OFFSET].number;
    operation->objects_max = (uint64_t)query[LIMIT].number;
    bool is_quick = false;
    err = err ? err : read_flag(&query[QUICK], &is_quick, error);
    operation->reads_all = !is_quick;
    return err;
}

enum esk_err eski_tier_forget_read(struct esk_request *request, const struct esk_json_value *body,
                                   struct esk_error *error) {
    struct esk_slice *name = &operation_of(request)->name;
    struct esk_json_value value;
    if (!esk_json_find(body, "topic", &value)) {
        return esk_body_missing("topic", error);
    }
    enum esk_err err = esk_body_text("topic", &value, name, error);
    err = err == ESK_OK ? esk_request_keep(request, name, error) : err;
    request->target = err == ESK_OK ? *name : request->target;
    return err;
}

static void run_verb(struct esk_request *request, enum esk_tier_command verb) {
    operation_of(request)->verb = verb;
    operation_of(request)->done = answer_operation;
    esk_broker_tier(request->broker, operation_of(request));
}

void eski_tiered_run(struct esk_request *request) {
    run_verb(request, ESK_TIER_LIST);
}

void eski_tier_verify_run(struct esk_request *request) {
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
    run_verb(request, ESK_TIER_FORGET);
}
