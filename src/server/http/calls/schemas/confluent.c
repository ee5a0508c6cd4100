/* SPDX-License-Identifier: Apache-2.0 */
/* The routes of Confluent's schema registry API that register, look up, check and delete schemas,
 * on the same subjects as Esker's own API. Errors have `error_code` and `message` in addition to
 * `error`. Registering a schema that equals any existing version of the subject returns that
 * version, so programs built with an older schema keep working. reads.c and settings.c have the
 * other routes. */
#include "server/http/calls/schemas/schemas_private.h"

/* --- Parsing request bodies --- */

/* Refuses a non-empty ruleSet or metadata. Rules can demand field encryption, so they must not be
 * ignored silently. */
static enum esk_err refuse_unknown(struct esk_request *request, const struct esk_json_value *body,
                                   struct esk_error *error) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    static const char *const names[] = {"ruleSet", "metadata"};
    for (size_t i = 0; i < 2; i++) {
        struct esk_json_value value;
        if (esk_json_find(body, names[i], &value) && esk_json_count(&value) > 0) {
            call->number = ESKI_REGISTRY_INVALID_RULES;
            return esk_fail(error, ESK_ERR_INVALID, "%s is not supported", names[i]);
        }
    }
    return ESK_OK;
}

/* Reads a body such as {"schema":"...","schemaType":"AVRO","references":[]}. An invalid schema
 * needs a registry error code, so the code is stored in call->number and take_body reports it
 * later. */
enum esk_err eski_registry_schema_read(struct esk_request *request,
                                       const struct esk_json_value *body, struct esk_error *error) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    struct esk_schema_operation *operation = &call->operation;
    struct esk_json_value value;
    struct esk_slice label;
    struct esk_error *outer = error;
    enum esk_err err = esk_body_object(body, error);
    if (err != ESK_OK) {
        return err;
    }
    call->number = ESKI_REGISTRY_INVALID_SCHEMA;
    error = &operation->error;
    operation->type = ESK_SCHEMA_AVRO;
    err = esk_json_find(body, "schema", &value)
              ? esk_body_text("schema", &value, &operation->text, error)
              : esk_body_missing("schema", error);
    if (err == ESK_OK && esk_json_find(body, "schemaType", &value) && value.type != ESK_JSON_NULL) {
        err = esk_body_text("schemaType", &value, &label, error);
        if (err == ESK_OK && !esk_schema_type_from_label(label, &operation->type)) {
            err = esk_fail(error, ESK_ERR_INVALID, "schemaType must be AVRO, JSON or PROTOBUF");
        }
    }
    if (err == ESK_OK) {
        err = eski_schema_references_read(request, body, error);
    }
    if (err == ESK_OK && request->route->operation == ESK_OPERATION_SUBJECT_REGISTER) {
        err = eski_wanted_numbers_read(request, body, error);
    }
    if (err == ESK_OK) {
        err = refuse_unknown(request, body, error);
    }
    if (err != ESK_OK) {
        return err == ESK_ERR_INVALID ? ESK_OK : esk_fail(outer, err, "%s", error->text);
    }
    call->number = 0;
    return esk_request_keep(request, &operation->text, outer);
}

static bool take_body(struct esk_request *request) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    if (call->number > 0) {
        eski_registry_fail(request, 422, (int)call->number, "%s", call->operation.error.text);
        return false;
    }
    return true;
}

/* --- Registering and looking up a schema --- */

static void registered(struct esk_schema_operation *operation, enum esk_err err) {
    if (err) {
        eski_registry_fail_operation(operation, err);
        return;
    }
    eski_respond_id(ESK_CONTAINER(operation, struct eski_schema_call, operation)->request);
}

static void imported_as_deleted(struct esk_schema_operation *operation, enum esk_err err) {
    registered(operation, operation->fault == ESK_SCHEMA_FAULT_VERSION_DELETED ? ESK_OK : err);
}

/* The deletion belongs to the request, so that a client that stops leaves no live version. */
static void delete_imported(struct esk_schema_operation *operation, enum esk_err err) {
    struct esk_request *request =
        ESK_CONTAINER(operation, struct eski_schema_call, operation)->request;
    if (err) {
        eski_registry_fail_operation(operation, err);
        return;
    }
    operation->against = operation->version;
    operation->done = imported_as_deleted;
    esk_broker_schema_delete(request->broker, operation);
}

/* Ends the look-up that replaces a registration. request->error says why the caller may not
 * register. */
static void found_or_refused(struct esk_schema_operation *operation, enum esk_err err) {
    struct esk_request *request =
        ESK_CONTAINER(operation, struct eski_schema_call, operation)->request;
    if (err == ESK_OK || err == ESK_ERR_FORBIDDEN) {
        registered(operation, err);
    } else {
        esk_respond_error(request, ESK_ERR_FORBIDDEN, &request->error);
    }
}

/* Returns true if the caller may register. Otherwise responds with an existing version or with 403,
 * because a serializer registers its schema at every start. */
static bool authorize_or_look_up(struct esk_request *request) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    struct esk_schema_operation *operation = &call->operation;
    if (esk_request_check_subject(request, operation->subject, &request->error) == ESK_OK) {
        return true;
    }
    request->skips_audit = true;
    if (esk_broker_schema_version_count(request->broker, operation->subject) > 0 &&
        esk_broker_schema_may_read(request->broker, &request->caller, operation->subject)) {
        operation->done = found_or_refused;
        esk_broker_schema_look_up(request->broker, operation);
    } else {
        esk_respond_error(request, ESK_ERR_FORBIDDEN, &request->error);
    }
    return false;
}

void eski_subject_register_run(struct esk_request *request) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    if (take_body(request) && eski_subject_take(request) &&
        eski_registry_query_take(request, &call->query)) {
        call->operation.moves_map_entries = call->query.is_normalized;
        bool deletes = call->query.is_import && call->query.is_deleted;
        if (!authorize_or_look_up(request) ||
            (deletes && esk_request_refuse_if_denied(request, ESK_ACL_DELETE, ESK_RESOURCE_SUBJECT,
                                                     call->operation.subject))) {
            return;
        }
        call->operation.may_replace =
            request->is_registry_client &&
            esk_authorize_cluster(&request->caller, ESK_ACL_ALTER, nullptr) == ESK_OK;
        call->operation.is_import = call->query.is_import;
        call->operation.id_min = call->query.id_min;
        call->operation.any_version = true;
        call->operation.has_confluent_rules = true;
        call->operation.done = deletes ? delete_imported : registered;
        esk_broker_schema_register(request->broker, &call->operation);
    }
}

static void looked_up(struct esk_schema_operation *operation, enum esk_err err) {
    struct esk_request *request =
        ESK_CONTAINER(operation, struct eski_schema_call, operation)->request;
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    if (err || !esk_broker_schema_version_any(request->broker, operation->subject,
                                              operation->version, &call->view)) {
        eski_registry_fail_operation(operation, err ? err : ESK_ERR_NOT_FOUND);
        return;
    }
    struct eski_registry_query query;
    if (eski_registry_query_take(request, &query)) {
        eski_respond_schema_as(request, &query);
    }
}

void eski_subject_look_up_run(struct esk_request *request) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    struct esk_broker_shard *broker = request->broker;
    struct esk_schema_operation *operation = &call->operation;
    struct eski_registry_query query;
    struct esk_schema_view view;
    if (!eski_subject_take_readable(request) || !take_body(request) ||
        !eski_registry_query_take(request, &query)) {
        return;
    }
    bool is_there = query.is_deleted
                        ? esk_broker_schema_version_any(broker, operation->subject, 0, &view)
                        : esk_broker_schema_version(broker, operation->subject, 0, &view);
    if (!is_there) {
        eski_registry_unknown_subject(request);
        return;
    }
    operation->with_deleted = query.is_deleted;
    operation->moves_map_entries = query.is_normalized;
    operation->done = looked_up;
    esk_broker_schema_look_up(broker, operation);
}

/* --- Checking a schema's compatibility --- */

static void checked(struct esk_schema_operation *operation, enum esk_err err) {
    struct esk_request *request =
        ESK_CONTAINER(operation, struct eski_schema_call, operation)->request;
    if (err && err != ESK_ERR_CONFLICT) {
        eski_registry_fail_operation(operation, err);
        return;
    }
    struct esk_json_writer writer = esk_respond_begin(request);
    esk_json_open_object(&writer);
    esk_json_write_key(&writer, "is_compatible");
    esk_json_write_bool(&writer, err == ESK_OK);
    if ((err && !esk_registry_limits_fields(request)) ||
        ESK_CONTAINER(operation, struct eski_schema_call, operation)->query.is_verbose) {
        esk_json_write_key(&writer, "messages");
        esk_json_open_array(&writer);
        if (err) {
            esk_json_write_text(&writer, operation->error.text);
        }
        esk_json_close_array(&writer);
    }
    esk_json_close_object(&writer);
    esk_respond(request, 200);
}

static void check_compatibility(struct esk_request *request) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    if (eski_registry_query_take(request, &call->query)) {
        call->operation.has_confluent_rules = !call->query.has_esker_rules;
        call->operation.done = checked;
        esk_broker_schema_check(request->broker, &call->operation);
    }
}

void eski_compatibility_run(struct esk_request *request) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    if (take_body(request) && eski_subject_take(request) && eski_version_take(request)) {
        call->operation.against = call->number;
        check_compatibility(request);
    }
}

void eski_compatibility_all_run(struct esk_request *request) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    if (take_body(request) && eski_subject_take(request)) {
        call->operation.all_versions = true;
        check_compatibility(request);
    }
}

/* --- Deleting subjects and versions --- */

static void deleted(struct esk_schema_operation *operation, enum esk_err err) {
    struct esk_request *request =
        ESK_CONTAINER(operation, struct eski_schema_call, operation)->request;
    if (err) {
        eski_registry_fail_operation(operation, err);
    } else {
        struct esk_json_writer writer = esk_respond_begin(request);
        if (operation->all_versions) {
            esk_json_open_array(&writer);
            for (size_t at = 0; at < operation->deleted.size; at += sizeof(uint32_t)) {
                esk_json_write_uint64(&writer, esk_load_u32(operation->deleted.data + at));
            }
            esk_json_close_array(&writer);
        } else {
            esk_json_write_uint64(&writer, operation->version);
        }
        esk_respond(request, 200);
    }
    esk_buffer_fini(&operation->deleted);
}

static void delete_versions(struct esk_request *request, bool all_versions) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    struct esk_schema_operation *operation = &call->operation;
    struct eski_registry_query query;
    if (!eski_subject_take(request) || !eski_registry_query_take(request, &query) ||
        (!all_versions && !eski_version_take(request))) {
        return;
    }
    operation->against = call->number;
    operation->all_versions = all_versions;
    operation->permanent = query.is_permanent;
    operation->done = deleted;
    esk_broker_schema_delete(request->broker, operation);
}

void eski_subject_delete_run(struct esk_request *request) {
    delete_versions(request, true);
}

void eski_subject_version_delete_run(struct esk_request *request) {
    delete_versions(request, false);
}
