/* SPDX-License-Identifier: Apache-2.0 */
/* Reads and writes schema references in JSON, such as
 * [{"name":"common/money.proto","subject":"common/money.proto","version":1}]. The functions touch
 * only the request, because a large body is parsed on the helper thread. */
#include "server/http/calls/schemas/schemas_private.h"

static enum esk_err read_link(const struct esk_json_value *value, bool is_lenient,
                              struct esk_schema_link *link, struct esk_error *error) {
    static const char *const known[] = {"name", "subject", "version", nullptr};
    struct esk_json_value name;
    struct esk_json_value subject;
    struct esk_json_value version;
    int64_t number = -1;
    if (value->type != ESK_JSON_OBJECT) {
        return esk_fail(error, ESK_ERR_INVALID, "references must be objects, not %s",
                        esk_json_type_name(value->type));
    }
    if (!esk_json_find(value, "name", &name) || !esk_json_find(value, "subject", &subject)) {
        return esk_fail(error, ESK_ERR_INVALID, "a reference must have name, subject and version");
    }
    enum esk_err err = is_lenient ? ESK_OK : esk_body_check("references[].", value, known, error);
    err = err ? err : esk_body_text("a reference's name", &name, &link->name, error);
    if (err == ESK_OK) {
        err = esk_body_text("a reference's subject", &subject, &link->subject, error);
    }
    if (err == ESK_OK && esk_json_find(value, "version", &version)) {
        err = esk_body_integer("a reference's version", &version, -1, INT32_MAX, &number, error);
    }
    if (err == ESK_OK && link->name.size > ESK_SCHEMA_SUBJECT_BYTES_MAX) {
        err = esk_fail(error, ESK_ERR_INVALID, "a reference's name is over %d bytes",
                       ESK_SCHEMA_SUBJECT_BYTES_MAX);
    }
    if (err == ESK_OK) {
        err = esk_schema_subject_check(link->subject, error);
    }
    link->version = number > 0 ? (uint32_t)number : 0; /* -1 means the latest version. */
    return err;
}

enum esk_err eski_schema_references_read(struct esk_request *request,
                                         const struct esk_json_value *body,
                                         struct esk_error *error) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    struct esk_json_value references;
    if (!esk_json_find(body, "references", &references) || references.type == ESK_JSON_NULL) {
        return ESK_OK;
    }
    if (references.type != ESK_JSON_ARRAY) {
        return esk_fail(error, ESK_ERR_INVALID, "references must be an array, not %s",
                        esk_json_type_name(references.type));
    }
    if (esk_json_count(&references) > ESK_SCHEMA_REFERENCES_MAX) {
        return esk_fail(error, ESK_ERR_INVALID, "the schema has over %d references",
                        ESK_SCHEMA_REFERENCES_MAX);
    }
    struct esk_buffer links;
    struct esk_json_value value;
    struct esk_json_iterator each = esk_json_each(&references);
    enum esk_err err = ESK_OK;
    esk_buffer_init(&links);
    while (err == ESK_OK && esk_json_next_element(&each, &value)) {
        struct esk_schema_link link;
        err = read_link(&value, esk_route_is_registry(request->route), &link, error);
        if (err == ESK_OK) {
            esk_schema_link_append(&links, &link);
        }
    }
    if (err == ESK_OK && links.size > 0) {
        struct esk_slice copy = esk_arena_copy(&request->arena, esk_buffer_slice(&links));
        call->operation.links = copy;
        err = copy.data != nullptr ? ESK_OK : esk_request_out_of_memory(error);
    }
    esk_buffer_fini(&links);
    return err;
}

/* Clients send null, 0 or -1 to let the registry choose the id or version. */
enum esk_err eski_wanted_numbers_read(struct esk_request *request,
                                      const struct esk_json_value *body, struct esk_error *error) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    static const char *const names[] = {"id", "version"};
    uint32_t *const numbers[] = {&call->operation.wanted_id, &call->operation.wanted_version};
    enum esk_err err = ESK_OK;
    for (size_t i = 0; i < 2 && err == ESK_OK; i++) {
        struct esk_json_value value;
        int64_t number = 0;
        if (esk_json_find(body, names[i], &value) && value.type != ESK_JSON_NULL) {
            err = esk_body_integer(names[i], &value, -1, INT32_MAX - 1, &number, error);
        }
        *numbers[i] = number > 0 ? (uint32_t)number : 0;
    }
    return err;
}

void eski_schema_references_write(struct esk_json_writer *writer, struct esk_slice links) {
    struct esk_schema_link link;
    if (links.size == 0) {
        return;
    }
    esk_json_write_key(writer, "references");
    esk_json_open_array(writer);
    while (esk_schema_link_next(&links, &link)) {
        esk_json_open_object(writer);
        esk_json_write_key(writer, "name");
        esk_json_write_string(writer, link.name);
        esk_json_write_key(writer, "subject");
        esk_json_write_string(writer, link.subject);
        esk_json_write_key(writer, "version");
        esk_json_write_uint64(writer, link.version);
        esk_json_close_object(writer);
    }
    esk_json_close_array(writer);
}
