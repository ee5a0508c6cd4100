/* SPDX-License-Identifier: Apache-2.0 */
/* The routes that list, add and delete ACLs. Each responds with the ACLs that it is about. A
 * request with an invalid ACL or filter changes nothing. */
#include "server/http/calls/admin/acls_private.h"

#include "broker/access/refusals.h"
#include "model/names.h"
#include "server/connection/connection.h"
#include "server/http/calls/admin/keys_private.h"

/* Most ACLs that the filters of one request may match, which bounds its memory. */
#define MATCHED_MAX ((size_t)2 * ESK_ACLS_MAX)

/* The first members are those of enum esk_acl_field. */
enum { MEMBER_NAME = ESK_ACL_FIELD_PERMISSION + 1, MEMBER_PRINCIPAL, MEMBER_HOST, MEMBER_COUNT };
static const char *const members[MEMBER_COUNT] = {"resource_type", "pattern_type",  "operation",
                                                  "permission",    "resource_name", "principal",
                                                  "host"};
/* The texts of an ACL or a filter in that order. */
#define TEXTS_OF(input)                                                                            \
    {(input)->resource_type, (input)->pattern_type, (input)->operation, (input)->permission,       \
     (input)->resource_name, (input)->principal,    (input)->host}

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

static enum esk_err check_sizes(const struct esk_slice texts[MEMBER_COUNT],
                                struct esk_error *error) {
    for (size_t i = 0; i < MEMBER_COUNT; i++) {
        if (texts[i].data != nullptr &&
            (texts[i].size == 0 || texts[i].size > ESK_ACL_TEXT_BYTES_MAX)) {
            return esk_fail(error, ESK_ERR_INVALID, "%s must have 1 to %d bytes", members[i],
                            ESK_ACL_TEXT_BYTES_MAX);
        }
    }
    return ESK_OK;
}

static enum esk_err parse_new_acl(struct esk_input_new_acl input, struct esk_acl *acl,
                                  struct esk_error *error) {
    if (!input.has_resource_name &&
        esk_acl_value_parse(ESK_ACL_FIELD_RESOURCE, input.resource_type) == ESK_RESOURCE_CLUSTER) {
        input.resource_name = esk_slice_text(ESK_CLUSTER_RESOURCE_NAME);
    } else if (!input.has_resource_name) {
        return esk_body_missing("resource_name", error);
    }
    input.pattern_type = input.has_pattern_type ? input.pattern_type : esk_slice_text("literal");
    input.host = input.has_host ? input.host : esk_slice_text("*");
    const struct esk_slice texts[] = TEXTS_OF(&input);
    enum esk_err err = check_sizes(texts, error);
    err = err ? err : parse_members(texts, acl, error);
    err = err ? err : esk_acl_check(acl, error);
    return err ? err : check_can_apply(acl, error);
}

static enum esk_err parse_deletion(const struct esk_input_acl_deletion *input,
                                   struct esk_acl_row *filter, struct esk_error *error) {
    const struct esk_slice texts[] = TEXTS_OF(input);
    filter->key_id = input->nulls_key_id ? ESK_ACL_NO_KEY : 0;
    if (input->has_key_id && !esk_key_id_parse(input->key_id, &filter->key_id)) {
        return esk_fail(error, ESK_ERR_INVALID, "key_id must be null, or k_ and 16 digits");
    }
    if (!input->has_resource_name && !input->has_principal) {
        return esk_body_missing("principal or resource_name", error);
    }
    enum esk_err err = check_sizes(texts, error);
    return err ? err : parse_members(texts, &filter->acl, error);
}

/* Returns the request's `count` empty rows, or nullptr. */
static struct esk_acl_row *make_rows(struct esk_request *request, size_t count) {
    struct acl_call *call = esk_request_call(request, sizeof *call);
    call->given.items = esk_arena_alloc_array(&request->arena, count, sizeof *call->given.items);
    call->given.count = count;
    return call->given.items;
}

enum esk_err eski_acl_create_prepare(struct esk_request *request, struct esk_error *error) {
    const struct esk_input_acl_create *input = esk_input_acl_create(request);
    struct esk_acl_row *rows = make_rows(request, input->acls.count);
    for (size_t i = 0; rows != nullptr && i < input->acls.count; i++) {
        if (parse_new_acl(input->acls.items[i], &rows[i].acl, error) != ESK_OK) {
            esk_wrap(error, "acls[%zu]", i);
            return error->code;
        }
    }
    return rows != nullptr ? ESK_OK : esk_request_out_of_memory(error);
}

enum esk_err eski_acl_delete_prepare(struct esk_request *request, struct esk_error *error) {
    const struct esk_input_acl_delete *input = esk_input_acl_delete(request);
    struct esk_acl_row *rows = make_rows(request, input->filters.count);
    for (size_t i = 0; rows != nullptr && i < input->filters.count; i++) {
        if (parse_deletion(&input->filters.items[i], &rows[i], error) != ESK_OK) {
            esk_wrap(error, "filters[%zu]", i);
            return error->code;
        }
    }
    return rows != nullptr ? ESK_OK : esk_request_out_of_memory(error);
}

enum esk_err eski_acl_list_prepare(struct esk_request *request, struct esk_error *error) {
    const struct esk_input_acl_list *input = esk_input_acl_list(request);
    const struct esk_slice texts[] = TEXTS_OF(input);
    struct esk_acl_row *filter = make_rows(request, 1);
    return filter != nullptr ? parse_members(texts, &filter->acl, error)
                             : esk_request_out_of_memory(error);
}

/* --- Responding --- */

void eski_acl_warn_unless_enforced(struct esk_request *request) {
    if (!esk_broker_auth_required(request->broker)) {
        esk_request_warn(request, "ACLs are not enforced until the broker has --auth required");
    }
}

struct esk_output_acl_binding eski_acl_binding(const struct esk_acl *acl, struct esk_slice key_id) {
    return (struct esk_output_acl_binding){
        .resource_type = esk_acl_value_name(ESK_ACL_FIELD_RESOURCE, (int)acl->resource),
        .pattern_type = esk_acl_value_name(ESK_ACL_FIELD_PATTERN, (int)acl->pattern),
        .operation = esk_text(esk_acl_value_name(ESK_ACL_FIELD_OPERATION, (int)acl->operation)),
        .permission = esk_acl_value_name(ESK_ACL_FIELD_PERMISSION, (int)acl->permission),
        .resource_name = acl->name,
        .principal = acl->principal,
        .host = acl->host,
        .key_id = key_id,
    };
}

static void write_row(struct esk_json_writer *writer, const void *rows, size_t index) {
    const struct esk_acl_row *row = (const struct esk_acl_row *)rows + index;
    char id[ESK_KEY_ID_BYTES];
    ESK_WRITE(writer, acl_binding, eski_acl_binding(&row->acl, eski_key_id(row->key_id, id)));
}

static void respond_with_rows(struct esk_request *request, const struct esk_acl_change *change) {
    ESK_RESPOND_IN_PIECES(request, change->missing.count > 0 ? 202 : 200, acl_list,
                          {.enforced = esk_broker_auth_required(request->broker),
                           .missing_nodes = eski_nodes(&change->missing),
                           .acls = {write_row, change->rows.items, change->rows.count}});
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
        respond_with_rows(request, change);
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
        respond_with_rows(call->request, &call->change);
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
