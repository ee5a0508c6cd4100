/* SPDX-License-Identifier: Apache-2.0 */
/* The routes that list, add and delete ACLs. Each responds with the ACLs that it is about. A
 * request with an invalid ACL or filter changes nothing. */
#include "server/http/calls/admin/acls_private.h"

#include "broker/access/refusals.h"
#include "model/names.h"
#include "server/connection/connection.h"
#include "server/http/calls/admin/keys_private.h"

#define ADDED_MAX 10000
#define FILTERS_MAX 1000
/* Most ACLs that the filters of one request may match, which bounds its memory. */
#define MATCHED_MAX ((size_t)2 * ESK_ACLS_MAX)
#define ROW_BYTES_MAX (2 * ESK_ACL_FORMATTED_BYTES + 300) /* Escaping at most doubles a text. */

/* The first members are those of enum esk_acl_field. */
enum { MEMBER_NAME = ESK_ACL_FIELD_PERMISSION + 1, MEMBER_PRINCIPAL, MEMBER_HOST, MEMBER_COUNT };
static const char *const members[MEMBER_COUNT + 1] = {"resource_type", "pattern_type",  "operation",
                                                      "permission",    "resource_name", "principal",
                                                      "host",          nullptr};
static const char *const filter_members[] = {"resource_type", "pattern_type",  "operation",
                                             "permission",    "resource_name", "principal",
                                             "host",          "key_id",        nullptr};

struct acl_call {
    struct esk_request *request;
    struct esk_acl_rows given; /* The request's ACLs or filters. */
    struct esk_arena arena;    /* The broker needs an arena without a limit. */
    struct esk_acl_search search;
    struct esk_acl_change change;
};

/* --- Reading ACLs and filters --- */

enum esk_err eski_acl_value_read(enum esk_acl_field field, struct esk_slice text, int *value,
                                 struct esk_error *error) {
    *value = esk_acl_value_parse(field, text);
    if (*value != 0) {
        return ESK_OK;
    }
    struct esk_buffer names = {0};
    const char *name;
    for (int i = ESK_ACL_ANY + 1; (name = esk_acl_value_name(field, i)) != nullptr; i++) {
        esk_buffer_format(&names, "%s%s", names.size > 0 ? ", " : "", name);
    }
    esk_error_set(error, ESK_ERR_INVALID, "%s must be one of %.*s", members[field], (int)names.size,
                  (const char *)names.data);
    esk_buffer_fini(&names);
    return ESK_ERR_INVALID;
}

/* Makes a filter from the members' texts, which are nullptr if absent. */
static enum esk_err parse_members(const struct esk_slice texts[MEMBER_COUNT], struct esk_acl *acl,
                                  struct esk_error *error) {
    int values[MEMBER_NAME];
    for (enum esk_acl_field field = 0; field <= ESK_ACL_FIELD_PERMISSION; field++) {
        values[field] = ESK_ACL_ANY;
        if (texts[field].data != nullptr &&
            eski_acl_value_read(field, texts[field], &values[field], error) != ESK_OK) {
            return ESK_ERR_INVALID;
        }
    }
    *acl = (struct esk_acl){
        .resource = (enum esk_acl_resource)values[ESK_ACL_FIELD_RESOURCE],
        .pattern = (enum esk_acl_pattern)values[ESK_ACL_FIELD_PATTERN],
        .operation = (enum esk_acl_operation)values[ESK_ACL_FIELD_OPERATION],
        .permission = (enum esk_acl_permission)values[ESK_ACL_FIELD_PERMISSION],
        .name = texts[MEMBER_NAME],
        .principal = texts[MEMBER_PRINCIPAL],
        .host = texts[MEMBER_HOST],
    };
    /* Such a filter would match nothing, and so hide the mistake. */
    if (acl->principal.data != nullptr &&
        memchr(acl->principal.data, ':', acl->principal.size) == nullptr) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "the principal must have a type and a name, as in User:alice");
    }
    return ESK_OK;
}

static bool remove_prefix(struct esk_slice *text, const char *prefix) {
    const size_t size = strlen(prefix);
    const bool has_prefix = text->size >= size && memcmp(text->data, prefix, size) == 0;
    *text = has_prefix ? esk_slice(text->data + size, text->size - size) : *text;
    return has_prefix;
}

/* Refuses an ACL that no request can match. Kafka's API stores such an ACL, as Kafka does. */
static enum esk_err check_can_apply(const struct esk_acl *acl, struct esk_error *error) {
    struct esk_slice user = acl->principal;
    if ((!remove_prefix(&user, ESK_USER_PREFIX) && !remove_prefix(&user, "Group:")) ||
        user.size == 0) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "the principal must be User:NAME or Group:NAME, with a capital letter");
    }
    if (eski_has_outer_space(user) || eski_has_outer_space(acl->name)) {
        return esk_fail(error, ESK_ERR_INVALID, "the name of the %s begins or ends with a space",
                        eski_has_outer_space(user) ? "principal" : "resource");
    }
    if (!esk_acl_network_parse(acl->host).is_valid) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "the host must be *, an IP address or a network; no host name matches");
    }
    const bool is_prefix = acl->pattern == ESK_PATTERN_PREFIXED;
    if (esk_acl_is_wildcard(acl)) {
        return ESK_OK;
    }
    if (acl->name.data[acl->name.size - 1] == '*') {
        return esk_fail(error, ESK_ERR_INVALID,
                        "* stands for all names only alone, with the pattern type literal; for a "
                        "prefix, leave * out, and use the pattern type prefixed");
    }
    /* The prefixes "." and ".." are no topic's name, but can begin one. */
    const bool is_dots =
        is_prefix && acl->name.size <= 2 && memcmp(acl->name.data, "..", acl->name.size) == 0;
    return acl->resource != ESK_RESOURCE_TOPIC || is_dots ? ESK_OK
                                                          : esk_topic_name_check(acl->name, error);
}

static enum esk_err parse_new_acl(struct esk_slice texts[MEMBER_COUNT], struct esk_acl *acl,
                                  struct esk_error *error) {
    bool is_cluster = esk_acl_value_parse(ESK_ACL_FIELD_RESOURCE, texts[ESK_ACL_FIELD_RESOURCE]) ==
                      ESK_RESOURCE_CLUSTER;
    const char *const defaults[MEMBER_COUNT] = {
        [ESK_ACL_FIELD_PATTERN] = "literal",
        [MEMBER_NAME] = is_cluster ? ESK_CLUSTER_RESOURCE_NAME : nullptr,
        [MEMBER_HOST] = "*",
    };
    for (size_t i = 0; i < MEMBER_COUNT; i++) {
        if (texts[i].data == nullptr && defaults[i] == nullptr) {
            return esk_body_missing(members[i], error);
        }
        texts[i] = texts[i].data != nullptr ? texts[i] : esk_slice_text(defaults[i]);
    }
    enum esk_err err = parse_members(texts, acl, error);
    err = err ? err : esk_acl_check(acl, error);
    return err ? err : check_can_apply(acl, error);
}

static enum esk_err parse_deletion(struct esk_slice texts[MEMBER_COUNT], struct esk_acl *filter,
                                   struct esk_error *error) {
    return texts[MEMBER_NAME].data == nullptr && texts[MEMBER_PRINCIPAL].data == nullptr
               ? esk_body_missing("principal or resource_name", error)
               : parse_members(texts, filter, error);
}

static enum esk_err read_members(struct esk_request *request, const struct esk_json_value *object,
                                 const char *const *known, struct esk_slice texts[MEMBER_COUNT],
                                 struct esk_error *error) {
    if (object->type != ESK_JSON_OBJECT) {
        return esk_fail(error, ESK_ERR_INVALID, "it must be an object, not %s",
                        esk_json_type_name(object->type));
    }
    enum esk_err err = esk_body_check("", object, known, error);
    for (size_t i = 0; err == ESK_OK && i < MEMBER_COUNT; i++) {
        struct esk_json_value value;
        if (esk_json_find(object, members[i], &value)) {
            err = esk_body_text(members[i], &value, &texts[i], error);
            if (err == ESK_OK && (texts[i].size == 0 || texts[i].size > ESK_ACL_TEXT_BYTES_MAX)) {
                err = esk_fail(error, ESK_ERR_INVALID, "%s must have 1 to %d bytes", members[i],
                               ESK_ACL_TEXT_BYTES_MAX);
            }
            err = err ? err : esk_request_keep(request, &texts[i], error);
        }
    }
    return err;
}

static enum esk_err read_key_id(const struct esk_json_value *filter, uint64_t *key_id,
                                struct esk_error *error) {
    struct esk_json_value value;
    if (!esk_json_find(filter, "key_id", &value)) {
        return ESK_OK;
    }
    *key_id = ESK_ACL_NO_KEY;
    return value.type == ESK_JSON_NULL ||
                   (value.type == ESK_JSON_STRING && esk_key_id_parse(value.string, key_id))
               ? ESK_OK
               : esk_fail(error, ESK_ERR_INVALID, "key_id must be null, or k_ and 16 digits");
}

typedef enum esk_err parse_function(struct esk_slice texts[MEMBER_COUNT], struct esk_acl *acl,
                                    struct esk_error *error);

/* Reads a body whose only member, `name`, is an array of ACLs or filters. */
static enum esk_err read_array(struct esk_request *request, const struct esk_json_value *body,
                               const char *name, size_t count_max, parse_function *parse,
                               struct esk_error *error) {
    struct acl_call *call = esk_request_call(request, sizeof *call);
    struct esk_json_value array;
    struct esk_json_value element;
    const bool are_filters = parse == parse_deletion;
    if (!esk_json_find(body, name, &array) || array.type != ESK_JSON_ARRAY ||
        esk_json_count(&array) == 0 || esk_json_count(&array) > count_max) {
        return esk_fail(error, ESK_ERR_INVALID, "%s must be an array of 1 to %zu objects", name,
                        count_max);
    }
    struct esk_acl_rows *rows = &call->given;
    rows->items =
        esk_arena_alloc_array(&request->arena, esk_json_count(&array), sizeof *rows->items);
    if (rows->items == nullptr) {
        return esk_request_out_of_memory(error);
    }
    for (struct esk_json_iterator each = esk_json_each(&array);
         esk_json_next_element(&each, &element); rows->count++) {
        struct esk_slice texts[MEMBER_COUNT] = {0};
        struct esk_error reason;
        rows->items[rows->count] = (struct esk_acl_row){0};
        enum esk_err err =
            read_members(request, &element, are_filters ? filter_members : members, texts, &reason);
        err = err || !are_filters
                  ? err
                  : read_key_id(&element, &rows->items[rows->count].key_id, &reason);
        err = err ? err : parse(texts, &rows->items[rows->count].acl, &reason);
        if (err) {
            return esk_fail(error, err, "%s[%zu]: %s", name, rows->count, reason.text);
        }
    }
    return ESK_OK;
}

enum esk_err eski_acl_create_read(struct esk_request *request, const struct esk_json_value *body,
                                  struct esk_error *error) {
    return read_array(request, body, "acls", ADDED_MAX, parse_new_acl, error);
}

enum esk_err eski_acl_delete_read(struct esk_request *request, const struct esk_json_value *body,
                                  struct esk_error *error) {
    return read_array(request, body, "filters", FILTERS_MAX, parse_deletion, error);
}

enum esk_err eski_acl_list_read(struct esk_request *request, const struct esk_json_value *,
                                struct esk_error *error) {
    struct acl_call *call = esk_request_call(request, sizeof *call);
    struct esk_query_parameter query[MEMBER_COUNT];
    struct esk_slice texts[MEMBER_COUNT];
    call->given.items = esk_arena_alloc(&request->arena, sizeof *call->given.items);
    if (call->given.items == nullptr) {
        return esk_request_out_of_memory(error);
    }
    for (size_t i = 0; i < MEMBER_COUNT; i++) {
        query[i] = (struct esk_query_parameter){.name = members[i], .is_text = true};
    }
    enum esk_err err = esk_query_read(request, query, MEMBER_COUNT, error);
    for (size_t i = 0; i < MEMBER_COUNT; i++) {
        texts[i] = query[i].is_given ? query[i].text : esk_slice(nullptr, 0);
    }
    call->given.count = 1;
    *call->given.items = (struct esk_acl_row){0};
    return err ? err : parse_members(texts, &call->given.items->acl, error);
}

/* --- Responding --- */

void eski_acl_write_key_id(struct esk_json_writer *writer, uint64_t key_id) {
    char text[ESK_KEY_ID_BYTES];
    esk_key_id_format(key_id, text);
    esk_json_write_key(writer, "key_id");
    esk_json_write_string(writer, key_id != 0 ? esk_slice_text(text) : esk_slice(nullptr, 0));
}

void eski_acl_write(struct esk_json_writer *writer, const struct esk_acl *acl, uint64_t key_id) {
    const int values[] = {(int)acl->resource, (int)acl->pattern, (int)acl->operation,
                          (int)acl->permission};
    const struct esk_slice texts[] = {acl->name, acl->principal, acl->host};
    esk_json_open_object(writer);
    for (enum esk_acl_field field = 0; field <= ESK_ACL_FIELD_PERMISSION; field++) {
        esk_json_add_text(writer, members[field], esk_acl_value_name(field, values[field]));
    }
    for (size_t i = MEMBER_NAME; i < MEMBER_COUNT; i++) {
        esk_json_write_key(writer, members[i]);
        esk_json_write_string(writer, texts[i - MEMBER_NAME]);
    }
    if (key_id != 0) {
        eski_acl_write_key_id(writer, key_id);
    }
    esk_json_close_object(writer);
}

static bool fill_rows(struct esk_request *request, struct esk_buffer *out) {
    const struct acl_call *call = esk_request_call(request, sizeof *call);
    const struct esk_acl_rows *rows = &call->change.rows;
    struct esk_json_writer writer = esk_json_writer(out);
    if (request->position == 0) {
        esk_json_open_object(&writer);
        esk_json_write_key(&writer, "enforced");
        esk_json_write_bool(&writer, esk_broker_auth_required(request->broker));
        if (call->change.missing.count > 0) {
            eski_write_nodes(&writer, "missing_nodes", &call->change.missing);
        }
        esk_json_write_key(&writer, "acls");
        esk_json_open_array(&writer);
    }
    writer.comma = request->position > 0;
    while (request->position < rows->count) {
        const struct esk_acl_row *row = &rows->items[request->position++];
        eski_acl_write(&writer, &row->acl, row->key_id);
        if (out->size + ROW_BYTES_MAX > ESK_FILL_BYTES) {
            return false;
        }
    }
    esk_json_close_array(&writer);
    esk_json_close_object(&writer);
    return true;
}

void eski_acl_audit(struct esk_request *request, const struct esk_acl *acl) {
    const struct esk_peer peer = esk_connection_peer(request->connection);
    char text[ESK_ACL_FORMATTED_BYTES];
    esk_acl_format(acl, text);
    const struct esk_audit_line line = {&request->caller, peer.bytes,
                                        esk_operation_names[request->route->operation],
                                        esk_slice_text(text), 200};
    esk_audit_action(&line, esk_request_options(request)->log);
}

static void audit_row(struct esk_acl_change *change, const struct esk_acl_row *row) {
    eski_acl_audit(ESK_CONTAINER(change, struct acl_call, change)->request, &row->acl);
}

static void changed(struct esk_acl_change *change) {
    struct esk_request *request = ESK_CONTAINER(change, struct acl_call, change)->request;
    const struct esk_acl_row *failed = nullptr;
    size_t done = 0;
    for (size_t i = 0; i < change->rows.count; i++) {
        const struct esk_acl_row *row = &change->rows.items[i];
        if (row->err == ESK_OK) {
            done++;
        } else if (failed == nullptr) {
            failed = row;
        }
    }
    if (failed == nullptr) {
        esk_respond_fill_status(request, change->missing.count > 0 ? 202 : 200, fill_rows);
    } else if (done == 0) {
        esk_respond_error_text(request, failed->err, "%s", failed->message);
    } else {
        esk_respond_error_text(request, failed->err, "%s; %zu of the %zu ACLs were %s",
                               failed->message, done, change->rows.count,
                               change->removes ? "deleted" : "added");
    }
}

/* --- Running the routes --- */

static void clean(struct esk_request *request) {
    struct acl_call *call = esk_request_call(request, sizeof *call);
    esk_arena_fini(&call->arena);
}

static bool is_stopping(struct esk_acl_change *change) {
    const struct acl_call *own = ESK_CONTAINER(change, struct acl_call, change);
    return esk_connection_stopping(own->request->connection);
}

void eski_acl_warn_unless_enforced(struct esk_request *request) {
    if (!esk_broker_auth_required(request->broker)) {
        esk_request_warn(request, "ACLs are not enforced until the broker has --auth required");
    }
}

static struct acl_call *begin(struct esk_request *request) {
    struct acl_call *call = esk_request_call(request, sizeof *call);
    eski_acl_warn_unless_enforced(request);
    esk_arena_init(&call->arena, 0);
    request->clean = clean;
    call->change = (struct esk_acl_change){.caller = &request->caller,
                                           .arena = &call->arena,
                                           .changed = audit_row,
                                           .is_stopping = is_stopping,
                                           .done = changed};
    call->search = (struct esk_acl_search){
        .filters = call->given, .caller = &request->caller, .arena = &call->arena};
    return call;
}

static void on_listed(struct esk_acl_search *search) {
    struct acl_call *call = ESK_CONTAINER(search, struct acl_call, search);
    call->change.rows = search->rows;
    if (esk_request_charge(call->request, call->arena.bytes)) {
        esk_respond_fill(call->request, fill_rows);
    }
}

void eski_acl_list_run(struct esk_request *request) {
    struct acl_call *call = begin(request);
    call->search.done = on_listed;
    esk_broker_acl_search(request->broker, &call->search);
}

void eski_acl_create_run(struct esk_request *request) {
    struct acl_call *call = begin(request);
    call->change.rows = call->given;
    esk_broker_acl_change(request->broker, &call->change);
}

static void on_matched(struct esk_acl_search *search) {
    struct acl_call *call = ESK_CONTAINER(search, struct acl_call, search);
    struct esk_request *request = call->request;
    call->change.rows = search->rows;
    call->change.removes = true;
    if (search->served_count < search->filters.count) {
        esk_respond_error_text(
            request, ESK_ERR_INVALID,
            "the filters match more ACLs than one request may delete; use narrower filters");
    } else if (esk_request_charge(request, call->arena.bytes)) {
        esk_broker_acl_change(request->broker, &call->change);
    }
}

void eski_acl_delete_run(struct esk_request *request) {
    struct acl_call *call = begin(request);
    call->search.merges_filters = true; /* The stored ACLs then share few entries. */
    call->search.spares_equal_grants = true;
    call->search.rows_max = MATCHED_MAX;
    call->search.done = on_matched;
    esk_broker_acl_search(request->broker, &call->search);
}
