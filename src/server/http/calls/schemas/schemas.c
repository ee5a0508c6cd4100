/* SPDX-License-Identifier: Apache-2.0 */
/* Esker's own schema registry API; confluent.c has Confluent's. Both show a schema the same way,
 * with `id`, `subject`, `version`, `type`, `schemaType` and the text as it was registered. */
#include "server/http/calls/schemas/schemas_private.h"

/* The most schema ids examined for one piece of the response, whether or not they are listed. */
#define LISTED_PER_PIECE 2000

static struct esk_request *request_of(struct esk_schema_operation *operation) {
    return ESK_CONTAINER(operation, struct eski_schema_call, operation)->request;
}

/* --- Registering a schema --- */

enum esk_err eski_schema_create_read(struct esk_request *request, const struct esk_json_value *body,
                                     struct esk_error *error) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    struct esk_schema_operation *operation = &call->operation;
    static const char *const names[] = {"subject", "type", "schema"};
    struct esk_slice type;
    struct esk_slice *const texts[] = {&operation->subject, &type, &operation->text};
    struct esk_json_value value;
    enum esk_err err = esk_body_object(body, error);
    for (size_t i = 0; err == ESK_OK && i < 3; i++) {
        err = esk_json_find(body, names[i], &value)
                  ? esk_body_text(names[i], &value, texts[i], error)
                  : esk_body_missing(names[i], error);
    }
    if (err == ESK_OK) {
        err = esk_schema_subject_check(operation->subject, error);
    }
    if (err == ESK_OK && !esk_schema_type_from_name(type, &operation->type)) {
        err = esk_fail(error, ESK_ERR_INVALID, "type must be json_schema, avro or protobuf");
    }
    if (err == ESK_OK) {
        err = eski_schema_references_read(request, body, error);
    }
    if (err == ESK_OK) {
        err = eski_wanted_numbers_read(request, body, error);
    }
    if (err == ESK_OK) {
        err = esk_request_keep(request, &operation->subject, error);
    }
    return err ? err : esk_request_keep(request, &operation->text, error);
}

static void registered(struct esk_schema_operation *operation, enum esk_err err) {
    struct esk_request *request = request_of(operation);
    if (err) {
        /* This API reports an incompatible schema as an invalid request. */
        esk_respond_error(request, err == ESK_ERR_CONFLICT ? ESK_ERR_INVALID : err,
                          &operation->error);
        return;
    }
    eski_respond_id(request);
}

void eski_schema_create_run(struct esk_request *request) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    (void)eski_subject_unalias(request);
    request->target = call->operation.subject;
    if (esk_request_check_subject(request, request->target, &request->error) != ESK_OK) {
        esk_respond_error(request, ESK_ERR_FORBIDDEN, &request->error);
        return;
    }
    call->operation.caller = &request->caller;
    call->operation.done = registered;
    esk_broker_schema_register(request->broker, &call->operation);
}

static void write_guid(struct esk_json_writer *writer, const struct esk_schema_view *view) {
    char text[ESK_SCHEMA_GUID_TEXT_BYTES];
    esk_schema_guid_text(view->guid, text);
    esk_json_add_text(writer, "guid", text);
}

void eski_respond_id(struct esk_request *request) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    struct esk_json_writer writer = esk_respond_begin(request);
    esk_json_open_object(&writer);
    esk_json_write_key(&writer, "id");
    esk_json_write_uint64(&writer, call->operation.id);
    if (esk_route_is_registry(request->route) && !esk_registry_limits_fields(request) &&
        esk_broker_schema_version_any(request->broker, call->operation.subject,
                                      call->operation.version, &call->view) &&
        call->view.id == call->operation.id) {
        write_guid(&writer, &call->view);
    }
    esk_json_close_object(&writer);
    esk_respond(request, 200);
}

/* --- Listing schemas --- */

static void write_version(struct esk_json_writer *writer, const struct esk_schema_view *view) {
    esk_json_write_key(writer, "id");
    esk_json_write_uint64(writer, view->id);
    esk_json_write_key(writer, "subject");
    esk_json_write_string(writer, view->subject);
    esk_json_write_key(writer, "version");
    esk_json_write_uint64(writer, view->version);
}

bool eski_schema_is_listed(struct esk_request *request, const struct esk_schema_view *view) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    struct eski_registry_query *query = &call->query;
    struct esk_schema_view latest;
    if ((view->is_deleted && !query->is_deleted) ||
        !eski_registry_query_covers(query, view->subject) ||
        !esk_caller_may_read_subject(&request->caller, view->subject)) {
        return false;
    }
    if (query->is_latest_only) {
        bool has_latest =
            query->is_deleted
                ? esk_broker_schema_version_any(request->broker, view->subject, 0, &latest)
                : esk_broker_schema_version(request->broker, view->subject, 0, &latest);
        if (!has_latest || latest.version != view->version) {
            return false;
        }
    }
    return eski_registry_query_shows(query);
}

/* Writes all listed versions that share one id, in the same piece. */
static void list_id(struct esk_request *request, struct esk_json_writer *writer,
                    struct esk_schema_view *view) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    do {
        if (eski_schema_is_listed(request, view)) {
            call->shown++;
            esk_json_open_object(writer);
            write_version(writer, view);
            esk_json_add_text(writer, "type", esk_schema_type_name(view->type));
            esk_json_close_object(writer);
        }
    } while (esk_broker_schema_next(view));
}

static bool fill_list(struct esk_request *request, struct esk_buffer *out) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    struct esk_json_writer writer = esk_json_writer(out);
    uint32_t id;
    if (request->position == 0 && !call->has_begun) {
        call->has_begun = true;
        esk_json_open_object(&writer);
        esk_json_write_key(&writer, "schemas");
        esk_json_open_array(&writer);
    }
    writer.comma = call->shown > 0;
    for (unsigned looked = 0;
         (id = esk_broker_schema_id_after(request->broker, (uint32_t)request->position)) > 0;
         looked++) {
        struct esk_schema_view view;
        if (looked == LISTED_PER_PIECE || out->size + 512 > ESK_FILL_BYTES) {
            return false;
        }
        request->position = id;
        if (esk_broker_schema_find(request->broker, id, &view)) {
            list_id(request, &writer, &view);
        }
    }
    esk_json_close_array(&writer);
    esk_json_close_object(&writer);
    return true;
}

void eski_schema_list_run(struct esk_request *request) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    if (!eski_registry_query_take(request, &call->query)) {
        return;
    }
    if (request->is_registry_client) {
        eski_respond_schema_array(request);
    } else {
        esk_respond_fill(request, fill_list);
    }
}

/* --- Reading one schema --- */

/* Writes the fields that precede the text. Confluent 7 omits the type AVRO, and says nothing about
 * versions when it is asked for an id. */
static void write_description(struct esk_json_writer *writer, struct esk_request *request,
                              const struct esk_schema_view *view) {
    const struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    const bool is_limited = esk_registry_limits_fields(request);
    const bool is_version = call->operation.subject.size + call->listed.size > 0;
    if (is_version || !is_limited) {
        write_version(writer, view);
    }
    if (!is_limited) {
        esk_json_add_text(writer, "type", esk_schema_type_name(view->type));
        write_guid(writer, view);
    }
    if (!is_limited || view->type != ESK_SCHEMA_AVRO) {
        esk_json_add_text(writer, "schemaType", esk_schema_type_label(view->type));
    }
    eski_schema_references_write(writer, view->links);
    if (view->is_deleted && is_version && !is_limited) {
        esk_json_write_key(writer, "deleted"); /* An id is never deleted, only a version. */
        esk_json_write_bool(writer, true);
    }
}

bool eski_schema_fill(struct esk_request *request, struct esk_buffer *out) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    const struct esk_schema_view *view = &call->view;
    struct esk_json_writer writer = esk_json_writer(out);
    if (!call->has_begun) {
        call->has_begun = true;
        esk_json_open_object(&writer);
        write_description(&writer, request, view);
        if (call->max_id > 0) {
            esk_json_add_uint64(&writer, "maxId", call->max_id);
        }
        esk_json_write_key(&writer, "schema");
        esk_buffer_u8(out, '"');
    }
    size_t left = view->text.size - request->position;
    uint8_t *start = esk_buffer_grow(out, ESK_FILL_BYTES);
    uint8_t *at = start;
    request->position += esk_json_escape(esk_slice(view->text.data + request->position, left), &at,
                                         start + ESK_FILL_BYTES - 1024);
    out->size += (size_t)(at - start);
    if (request->position < view->text.size) {
        return false;
    }
    esk_buffer_append_text(out, "\"}");
    return true;
}

static void release_view(struct esk_request *request) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    esk_schema_view_release(&call->view);
}

void eski_respond_schema(struct esk_request *request) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    esk_schema_view_retain(&call->view);
    request->clean = release_view;
    esk_respond_fill(request, eski_schema_fill);
}

/* Parses an id or version, which must consist of digits only. */
bool eski_schema_number(struct esk_slice text, uint32_t *number) {
    uint64_t value = 0;
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] < '0' || text.data[i] > '9' || value > UINT32_MAX) {
            return false;
        }
        value = value * 10 + (uint64_t)(text.data[i] - '0');
    }
    *number = (uint32_t)value;
    return text.size > 0 && value > 0 && value <= INT32_MAX;
}

enum esk_err eski_schema_id_read(struct esk_request *request, const struct esk_json_value *,
                                 struct esk_error *error) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    return eski_schema_number(request->parameters[0], &call->number)
               ? ESK_OK
               : esk_fail(error, ESK_ERR_INVALID, "id must be an integer from 1 to %d", INT32_MAX);
}

void eski_schema_get_run(struct esk_request *request) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    struct esk_broker_shard *broker = request->broker;
    struct esk_schema_view *view = &call->view;
    if (!eski_registry_query_take(request, &call->query)) {
        return;
    }
    /* A schema that the caller may not read is reported as missing, so that an id reveals nothing
     * about its subject. */
    if (esk_broker_schema_find(broker, call->number, view) &&
        esk_broker_schema_may_read_id(broker, &request->caller, view)) {
        eski_schema_choose_subject(request, esk_slice(nullptr, 0));
        eski_respond_schema_as(request, &call->query);
    } else {
        eski_registry_fail(request, 404, ESKI_REGISTRY_NO_SCHEMA, "schema %u does not exist",
                           call->number);
    }
}
