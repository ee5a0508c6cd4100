/* SPDX-License-Identifier: Apache-2.0 */
/* DescribeAcls, CreateAcls and DeleteAcls (KIP-140; prefixed patterns, KIP-290). The grants of API
 * keys appear as ALLOW ACLs for any host, and can be deleted. CreateAcls never creates a grant. */
#include "server/kafka/access/handlers.h"

#include "broker/access/mirrored_acls.h"
#include "server/connection/connection.h"
#include "server/kafka/access/users_private.h"

#define FILTERS_MAX 1000 /* Most filters in one DeleteAcls. */
/* Most ACLs that one DeleteAcls may match, which bounds its response. */
#define DELETED_MAX (2 * ESK_ACLS_MAX)

/* Converts the filter of DescribeAcls or DeleteAcls, whose C types differ. */
#define FILTER_OF(given)                                                                           \
    ((struct esk_acl){resource_of((given)->resource_type_filter),                                  \
                      (enum esk_acl_pattern)(given)->pattern_type_filter,                          \
                      (enum esk_acl_operation)(given)->operation,                                  \
                      (enum esk_acl_permission)(given)->permission_type,                           \
                      (given)->resource_name_filter, (given)->principal_filter,                    \
                      (given)->host_filter})

struct acl_call {
    struct esk_kafka_call *call;
    struct esk_acl_search search;
    struct esk_acl_change change;
    struct esk_kafka_delete_acls_response deletions;
    struct esk_kafka_delete_acls_response_delete_acls_filter_result *filter_results;
};

/* Kafka has no resource type for subjects, so their number becomes Kafka's UNKNOWN. */
static enum esk_acl_resource resource_of(int8_t type) {
    return (enum esk_acl_resource)(type == ESK_RESOURCE_SUBJECT ? 0 : type);
}

static void report(struct esk_kafka_call *call, struct eski_entry_result result, enum esk_err err,
                   const char *message) {
    if (err == ESK_OK) {
        return;
    }
    int16_t code = esk_kafka_fail(call, err, message);
    /* The default Kafka errors for these cases are about topics. */
    if (err == ESK_ERR_FORBIDDEN) {
        code = ESK_KAFKA_ERR_CLUSTER_AUTHORIZATION_FAILED;
    } else if (err == ESK_ERR_NOT_FOUND) {
        code = ESK_KAFKA_ERR_RESOURCE_NOT_FOUND;
    } else if (err == ESK_ERR_CONFLICT) {
        code = ESK_KAFKA_ERR_INVALID_REQUEST;
    }
    *result.code = code;
    *result.message = esk_kafka_format(call, "%s", message);
}

static void audit_row(struct esk_acl_change *change, const struct esk_acl_row *row) {
    char text[ESK_ACL_FORMATTED_BYTES] = "";
    if (row->err == ESK_OK || esk_acl_check(&row->acl, nullptr) == ESK_OK) {
        esk_acl_format(&row->acl, text);
    }
    esk_kafka_audit(ESK_CONTAINER(change, struct acl_call, change)->call, esk_slice_text(text),
                    row->err);
}

static void audit_first_failure(struct esk_acl_change *change) {
    for (size_t i = 0; i < change->rows.count; i++) {
        if (change->rows.items[i].err != ESK_OK) {
            audit_row(change, &change->rows.items[i]);
            return;
        }
    }
}

static bool is_stopping(struct esk_acl_change *change) {
    const struct acl_call *own = ESK_CONTAINER(change, struct acl_call, change);
    return esk_connection_stopping(own->call->session->connection);
}

static struct acl_call *open_call(struct esk_kafka_call *call,
                                  void (*done)(struct esk_acl_change *change)) {
    struct acl_call *own = call->state = esk_kafka_alloc(call, 1, sizeof *own);
    own->call = call;
    own->search = (struct esk_acl_search){
        .omits_subjects = true, .caller = call->caller, .arena = &call->arena};
    own->change = (struct esk_acl_change){.caller = call->caller,
                                          .arena = &call->arena,
                                          .changed = audit_row,
                                          .is_stopping = is_stopping,
                                          .done = done};
    return own;
}

/* --- DescribeAcls --- */

static bool has_same_pattern(const struct esk_acl *a, const struct esk_acl *b) {
    return a->resource == b->resource && a->pattern == b->pattern &&
           esk_slice_equal(a->name, b->name);
}

/* Returns the tagged field by which a mirror asks for its own list, or nullptr. */
static const struct esk_kafka_unknown_tag *mirror_tag(const struct esk_kafka_call *call) {
    static const struct esk_kafka_unknown_tag tag = {
        nullptr, ESK_MIRROR_ACL_TAG, {(const void *)"", 0}};
    const struct esk_kafka_describe_acls_request *request = call->request;
    return request->unknown_tags != nullptr && request->unknown_tags->tag == tag.tag ? &tag
                                                                                     : nullptr;
}

static const void *list_by_resource(struct esk_kafka_call *call) {
    const struct esk_acl_rows *rows = &((const struct acl_call *)call->state)->search.rows;
    struct esk_kafka_describe_acls_response *response = esk_kafka_alloc(call, 1, sizeof *response);
    struct esk_kafka_describe_acls_response_describe_acls_resource *resources, *resource = nullptr;
    struct esk_kafka_describe_acls_response_acl_description *shown;
    response->resources.items = ESK_KAFKA_NEW(call, resources, rows->count);
    ESK_KAFKA_NEW(call, shown, rows->count);
    response->unknown_tags = mirror_tag(call);
    for (size_t i = 0; i < rows->count; i++) {
        const struct esk_acl *acl = &rows->items[i].acl;
        if (i > 0 && esk_acl_compare(&rows->items[i - 1].acl, acl) == 0) {
            continue; /* A grant looks the same as a stored ACL. */
        }
        if (resource == nullptr || !has_same_pattern(&rows->items[i - 1].acl, acl)) {
            resource = &resources[response->resources.count++];
            resource->resource_type = (int8_t)acl->resource;
            resource->resource_name = acl->name;
            resource->pattern_type = (int8_t)acl->pattern;
            resource->acls.items = shown;
        }
        resource->acls.count++;
        shown->principal = acl->principal;
        shown->host = acl->host;
        shown->operation = (int8_t)acl->operation;
        shown->permission_type = (int8_t)acl->permission;
        shown->unknown_tags = rows->items[i].key_id != 0 ? response->unknown_tags : nullptr;
        shown++;
    }
    return response;
}

static void on_listed(struct esk_acl_search *search) {
    struct esk_kafka_call *call = ESK_CONTAINER(search, struct acl_call, search)->call;
    if (mirror_tag(call) != nullptr) {
        search->rows = esk_broker_acls_for_mirror(call->broker, search->rows, &call->arena);
    }
    esk_kafka_charge(call, call->arena.bytes);
    esk_kafka_answer_listing(call, search->rows.count, list_by_resource);
}

void esk_kafka_describe_acls(struct esk_kafka_call *call) {
    const struct esk_kafka_describe_acls_request *request = call->request;
    const struct esk_acl filter = FILTER_OF(request);
    struct esk_error error;
    if (esk_acl_filter_check(&filter, &error) != ESK_OK) {
        struct esk_kafka_describe_acls_response response = {0};
        report(call, ESKI_ENTRY_RESULT(&response), error.code, error.text);
        esk_kafka_answer(call, &response);
        return;
    }
    struct esk_acl_search *search = &open_call(call, nullptr)->search;
    search->filters.count = 1;
    ESK_KAFKA_NEW(call, search->filters.items, 1);
    search->filters.items->acl = mirror_tag(call) != nullptr ? ESK_ACL_FILTER_ALL : filter;
    search->omits_subjects = mirror_tag(call) == nullptr;
    search->done = on_listed;
    esk_broker_acl_search(call->broker, search);
}

/* --- CreateAcls --- */

static void answer_creations(struct esk_acl_change *change) {
    struct esk_kafka_call *call = ESK_CONTAINER(change, struct acl_call, change)->call;
    struct esk_kafka_create_acls_response_acl_creation_result *results;
    ESK_KAFKA_NEW(call, results, change->rows.count);
    audit_first_failure(change);
    for (size_t i = 0; i < change->rows.count; i++) {
        const struct esk_acl_row *row = &change->rows.items[i];
        report(call, ESKI_ENTRY_RESULT(&results[i]), row->err, row->message);
    }
    esk_kafka_answer(call, &(struct esk_kafka_create_acls_response){
                               .results = {results, (int32_t)change->rows.count}});
}

void esk_kafka_create_acls(struct esk_kafka_call *call) {
    const struct esk_kafka_create_acls_request *request = call->request;
    if (!eski_entries_admit(call, request->creations.count, ESKI_USER_ENTRIES_MAX)) {
        return;
    }
    struct acl_call *own = open_call(call, answer_creations);
    struct esk_acl_rows *rows = &own->change.rows;
    struct esk_error *error = esk_kafka_alloc(call, 1, sizeof *error);
    enum esk_err err = esk_authorize_cluster(call->caller, call->need->cluster, error);
    err = err ? err : esk_need_check_login(call->need, call->broker, call->caller, error);
    rows->count = (size_t)request->creations.count;
    ESK_KAFKA_NEW(call, rows->items, rows->count);
    for (size_t i = 0; i < rows->count; i++) {
        const struct esk_kafka_create_acls_request_acl_creation *given =
            &request->creations.items[i];
        rows->items[i] = (struct esk_acl_row){
            .acl = {resource_of(given->resource_type),
                    (enum esk_acl_pattern)given->resource_pattern_type,
                    (enum esk_acl_operation)given->operation,
                    (enum esk_acl_permission)given->permission_type, given->resource_name,
                    given->principal, given->host},
            .err = err,
            .message = err != ESK_OK ? error->text : nullptr,
        };
    }
    esk_kafka_charge(call, call->arena.bytes);
    esk_broker_acl_change(call->broker, &own->change);
}

/* --- DeleteAcls --- */

static void show_deleted(struct esk_kafka_call *call, const struct esk_acl_row *rows, size_t count,
                         struct esk_kafka_delete_acls_response_delete_acls_filter_result *result) {
    struct esk_kafka_delete_acls_response_delete_acls_matching_acl *shown;
    result->matching_acls.items = ESK_KAFKA_NEW(call, shown, count);
    result->matching_acls.count = (int32_t)count;
    for (size_t i = 0; i < count; i++) {
        const struct esk_acl *acl = &rows[i].acl;
        shown[i].resource_type = (int8_t)acl->resource;
        shown[i].resource_name = acl->name;
        shown[i].pattern_type = (int8_t)acl->pattern;
        shown[i].principal = acl->principal;
        shown[i].host = acl->host;
        shown[i].operation = (int8_t)acl->operation;
        shown[i].permission_type = (int8_t)acl->permission;
        report(call, ESKI_ENTRY_RESULT(&shown[i]), rows[i].err, rows[i].message);
    }
}

static const void *deletions_of(struct esk_kafka_call *call) {
    return &((const struct acl_call *)call->state)->deletions;
}

static void answer_deletions(struct esk_acl_change *change) {
    const struct acl_call *own = ESK_CONTAINER(change, struct acl_call, change);
    const struct esk_acl_row *rows = change->rows.items;
    audit_first_failure(change);
    for (size_t i = 0; i < own->search.filters.count; rows += own->search.row_counts[i++]) {
        show_deleted(own->call, rows, own->search.row_counts[i], &own->filter_results[i]);
    }
    esk_kafka_answer_listing(own->call, change->rows.count, deletions_of);
}

static void on_matched(struct esk_acl_search *search) {
    struct acl_call *own = ESK_CONTAINER(search, struct acl_call, search);
    for (size_t i = search->served_count; i < search->filters.count; i++) {
        report(own->call, ESKI_ENTRY_RESULT(&own->filter_results[i]),
               search->filters.items[i].err == ESK_OK ? ESK_ERR_INVALID : ESK_OK,
               "the filters match more ACLs than one request may delete; use narrower filters");
    }
    own->change.rows = search->rows;
    own->change.removes = true;
    esk_kafka_charge(own->call, own->call->arena.bytes);
    esk_broker_acl_change(own->call->broker, &own->change);
}

void esk_kafka_delete_acls(struct esk_kafka_call *call) {
    const struct esk_kafka_delete_acls_request *request = call->request;
    if (!eski_entries_admit(call, request->filters.count, FILTERS_MAX)) {
        return;
    }
    struct acl_call *own = open_call(call, answer_deletions);
    struct esk_acl_rows *filters = &own->search.filters;
    bool has_valid_filter = false;
    filters->count = (size_t)request->filters.count;
    ESK_KAFKA_NEW(call, filters->items, filters->count);
    own->deletions.filter_results.items = ESK_KAFKA_NEW(call, own->filter_results, filters->count);
    own->deletions.filter_results.count = request->filters.count;
    for (size_t i = 0; i < filters->count; i++) {
        const struct esk_acl filter = FILTER_OF(&request->filters.items[i]);
        struct esk_error error;
        enum esk_err err = esk_authorize_cluster(call->caller, call->need->cluster, &error);
        err = err ? err : esk_need_check_login(call->need, call->broker, call->caller, &error);
        err = err ? err : esk_acl_filter_check(&filter, &error);
        report(call, ESKI_ENTRY_RESULT(&own->filter_results[i]), err, error.text);
        filters->items[i] = (struct esk_acl_row){.acl = filter, .err = err};
        has_valid_filter |= err == ESK_OK;
    }
    if (!has_valid_filter) {
        esk_kafka_answer(call, &own->deletions);
        return;
    }
    own->search.spares_equal_grants = true;
    own->search.rows_max = (size_t)DELETED_MAX;
    own->search.done = on_matched;
    esk_broker_acl_search(call->broker, &own->search);
}
