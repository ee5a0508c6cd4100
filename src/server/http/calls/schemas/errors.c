/* SPDX-License-Identifier: Apache-2.0 */
/* Error responses with the codes of Confluent's schema registry protocol. */
#include "server/http/calls/schemas/schemas_private.h"

#include <stdarg.h>
#include <stdio.h>

/* Writes the message that Confluent's clients and their users' programs match on. `text` is Esker's
 * own message. */
static void phrase(const struct eski_schema_call *call, int code, const char *text, char *out,
                   size_t size) {
    const char *subject = (const char *)call->operation.subject.data;
    int length = call->operation.subject.size > 300 ? 300 : (int)call->operation.subject.size;
    uint32_t number = call->operation.against != 0 ? call->operation.against : call->number;
    switch (code) {
    case ESKI_REGISTRY_NO_SUBJECT:
        (void)snprintf(out, size, "Subject '%.*s' not found.", length, subject);
        break;
    case ESKI_REGISTRY_NO_VERSION:
        (void)snprintf(out, size, "Version %d not found.", number != 0 ? (int)number : -1);
        break;
    case ESKI_REGISTRY_NO_SCHEMA:
        (void)snprintf(out, size, number != 0 ? "Schema %u not found" : "Schema not found", number);
        break;
    case ESKI_REGISTRY_SUBJECT_DELETED:
    case ESKI_REGISTRY_VERSION_DELETED:
    case ESKI_REGISTRY_SUBJECT_NOT_DELETED:
    case ESKI_REGISTRY_VERSION_NOT_DELETED: {
        char version[24] = "";
        if (code >= ESKI_REGISTRY_VERSION_DELETED) {
            (void)snprintf(version, sizeof version, " Version %u", number);
        }
        (void)snprintf(out, size, "Subject '%.*s'%s %s", length, subject, version,
                       code % 2 == 0 ? "was soft deleted.Set permanent=true to delete permanently"
                                     : "was not deleted first before being permanently deleted");
        break;
    }
    case ESKI_REGISTRY_NO_OWN_LEVEL:
    case ESKI_REGISTRY_NO_OWN_MODE:
        (void)snprintf(out, size, "Subject '%.*s' does not have subject-level %s configured",
                       length, subject,
                       code == ESKI_REGISTRY_NO_OWN_MODE ? "mode" : "compatibility");
        break;
    case ESKI_REGISTRY_INCOMPATIBLE:
        (void)snprintf(out, size,
                       "Schema being registered is incompatible with an earlier schema for subject "
                       "\"%.*s\", details: %s",
                       length, subject, text);
        break;
    default:
        (void)snprintf(out, size, "%s%s",
                       code == ESKI_REGISTRY_INVALID_SCHEMA ? "Invalid schema, details: "
                       : code == ESKI_REGISTRY_INVALID_VERSION
                           ? "The specified version is not a valid version id: "
                       : code == ESKI_REGISTRY_INVALID_LEVEL ? "Invalid compatibility level: "
                       : code == ESKI_REGISTRY_INVALID_MODE  ? "Invalid mode: "
                       : code == ESKI_REGISTRY_REFERRED_TO
                           ? "One or more references exist to the schema: "
                           : "",
                       text);
    }
}

void eski_registry_fail(struct esk_request *request, int status, int code, const char *format,
                        ...) {
    char text[ESK_ERROR_TEXT_BYTES];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    struct esk_json_writer writer = esk_respond_begin(request);
    esk_json_open_object(&writer);
    enum esk_err err = status == 404   ? ESK_ERR_NOT_FOUND
                       : status == 409 ? ESK_ERR_CONFLICT
                                       : ESK_ERR_INVALID;
    if (!esk_registry_limits_fields(request)) {
        esk_json_add_text(&writer, "error", text);
        esk_error_write_code(&writer, request, err);
    }
    /* Unlike other conflicts, an incompatible schema stops a producer until somebody acts. */
    esk_request_count_error(request, err == ESK_ERR_CONFLICT ? ESK_ERR_INVALID : err, text);
    if (request->is_registry_client) {
        char message[ESK_ERROR_TEXT_BYTES + 512];
        phrase(esk_request_call(request, sizeof(struct eski_schema_call)), code, text, message,
               sizeof message);
        esk_registry_write_error(&writer, code, message);
    } else if (esk_route_is_registry(request->route)) {
        esk_registry_write_error(&writer, code, text);
    }
    esk_json_close_object(&writer);
    esk_respond(request, status);
}

void eski_registry_unknown_subject(struct esk_request *request) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    struct esk_slice name = call->operation.subject;
    eski_registry_fail(request, 404, ESKI_REGISTRY_NO_SUBJECT, "subject '%.*s' does not exist",
                       name.size > 300 ? 300 : (int)name.size, (const char *)name.data);
}

void eski_registry_fail_operation(struct esk_schema_operation *operation, enum esk_err err) {
    static const struct {
        int status;
        enum eski_registry_code code;
    } faults[] = {
        [ESK_SCHEMA_FAULT_NO_SUBJECT] = {404, ESKI_REGISTRY_NO_SUBJECT},
        [ESK_SCHEMA_FAULT_NO_VERSION] = {404, ESKI_REGISTRY_NO_VERSION},
        [ESK_SCHEMA_FAULT_NO_SCHEMA] = {404, ESKI_REGISTRY_NO_SCHEMA},
        [ESK_SCHEMA_FAULT_SUBJECT_DELETED] = {404, ESKI_REGISTRY_SUBJECT_DELETED},
        [ESK_SCHEMA_FAULT_SUBJECT_NOT_DELETED] = {404, ESKI_REGISTRY_SUBJECT_NOT_DELETED},
        [ESK_SCHEMA_FAULT_VERSION_DELETED] = {404, ESKI_REGISTRY_VERSION_DELETED},
        [ESK_SCHEMA_FAULT_VERSION_NOT_DELETED] = {404, ESKI_REGISTRY_VERSION_NOT_DELETED},
        [ESK_SCHEMA_FAULT_READ_ONLY] = {422, ESKI_REGISTRY_NOT_PERMITTED},
        [ESK_SCHEMA_FAULT_REFERRED_TO] = {422, ESKI_REGISTRY_REFERRED_TO},
        [ESK_SCHEMA_FAULT_NOT_PERMITTED] = {422, ESKI_REGISTRY_NOT_PERMITTED},
    };
    struct esk_request *request =
        ESK_CONTAINER(operation, struct eski_schema_call, operation)->request;
    const char *text = operation->error.text;
    if (operation->fault == ESK_SCHEMA_FAULT_NO_SUBJECT) {
        eski_registry_unknown_subject(request);
    } else if (operation->fault != ESK_SCHEMA_FAULT_NONE) {
        eski_registry_fail(request, faults[operation->fault].status, faults[operation->fault].code,
                           "%s", text);
    } else if (err == ESK_ERR_CONFLICT) {
        eski_registry_fail(request, 409, ESKI_REGISTRY_INCOMPATIBLE, "%s", text);
    } else if (err == ESK_ERR_INVALID) {
        eski_registry_fail(request, 422, ESKI_REGISTRY_INVALID_SCHEMA, "%s", text);
    } else {
        esk_respond_error(request, err, &operation->error);
    }
}
