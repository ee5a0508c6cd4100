/* SPDX-License-Identifier: Apache-2.0 */
/* DescribeAcls, CreateAcls and DeleteAcls (KIP-140; prefixed patterns, KIP-290). The grants of API
 * keys appear as ALLOW ACLs for any host, and can be deleted. CreateAcls never creates a grant. */
#include "server/kafka/access/handlers.h"

#include "broker/access/mirrored_acls.h"
#include "server/kafka/access/users_private.h"

#define FILTERS_MAX 1000 /* Most filters in one DeleteAcls; each filter scans every ACL. */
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
    struct esk_acl_change change;
    size_t *row_counts; /* For DeleteAcls: the number of rows that each filter matched. */
    struct esk_kafka_delete_acls_response_delete_acls_filter_result *filter_results;
};

/* Kafka has no resource type for subjects, so their number becomes Kafka's UNKNOWN. */
static enum esk_acl_resource resource_of(int8_t type) {
    return (enum esk_acl_resource)(type == ESK_RESOURCE_SUBJECT ? 0 : type);
}

/* Lists the matching ACLs except those on subjects, which are sorted last. */
static struct esk_acl_rows list_rows(struct esk_kafka_call *call, const struct esk_acl *filter) {
    struct esk_acl_rows rows = esk_broker_acl_list(call->broker, filter, &call->arena);
    while (rows.count > 0 && rows.items[rows.count - 1].acl.resource == ESK_RESOURCE_SUBJECT) {
        rows.count--;
    }
    return rows;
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

/* Audits every changed ACL, but only a request's first failure. */
static void audit_rows(struct esk_kafka_call *call, struct esk_acl_rows rows) {
    bool has_failure = false;
    for (const struct esk_acl_row *row = rows.items; row < rows.items + rows.count; row++) {
        if (row->err == ESK_OK || !has_failure) {
            char text[ESK_ACL_FORMATTED_BYTES] = "";
            if (esk_acl_check(&row->acl, NULL) == ESK_OK) {
                esk_acl_format(&row->acl, text);
            }
            esk_kafka_audit(call, esk_slice_text(text), row->err);
        }
        has_failure |= row->err != ESK_OK;
    }
}

static struct acl_call *open_change(struct esk_kafka_call *call,
                                    void (*done)(struct esk_acl_change *change)) {
    struct acl_call *own = esk_kafka_alloc(call, 1, sizeof *own);
    own->call = call;
    own->change =
        (struct esk_acl_change){.caller = call->caller, .arena = &call->arena, .done = done};
    return own;
}

/* --- DescribeAcls --- */

static bool has_same_pattern(const struct esk_acl *a, const struct esk_acl *b) {
    return a->resource == b->resource && a->pattern == b->pattern &&
           esk_slice_equal(a->name, b->name);
}

/* Returns the tagged field by which a mirror asks for its own list, or NULL. */
static const struct esk_kafka_unknown_tag *mirror_tag(const struct esk_kafka_call *call) {
    static const struct esk_kafka_unknown_tag tag = {
        NULL, ESK_MIRROR_ACL_TAG, {(const void *)"", 0}};
    const struct esk_kafka_describe_acls_request *request = call->request;
    return request->unknown_tags != NULL && request->unknown_tags->tag == tag.tag ? &tag : NULL;
}

static const void *list_by_resource(struct esk_kafka_call *call) {
    const struct esk_acl_rows *rows = call->state;
    struct esk_kafka_describe_acls_response *response = esk_kafka_alloc(call, 1, sizeof *response);
    struct esk_kafka_describe_acls_response_describe_acls_resource *resources, *resource = NULL;
    struct esk_kafka_describe_acls_response_acl_description *shown;
    response->resources.items = ESK_KAFKA_NEW(call, resources, rows->count);
    ESK_KAFKA_NEW(call, shown, rows->count);
    response->unknown_tags = mirror_tag(call);
    for (size_t i = 0; i < rows->count; i++) {
        const struct esk_acl *acl = &rows->items[i].acl;
        if (i > 0 && esk_acl_compare(&rows->items[i - 1].acl, acl) == 0) {
            continue; /* A grant looks the same as a stored ACL. */
        }
        if (resource == NULL || !has_same_pattern(&rows->items[i - 1].acl, acl)) {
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
        shown->unknown_tags = rows->items[i].key_id != 0 ? response->unknown_tags : NULL;
        shown++;
    }
    return response;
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
    struct esk_acl_rows *rows = call->state = esk_kafka_alloc(call, 1, sizeof *rows);
    *rows = mirror_tag(call) != NULL ? esk_broker_acl_list_for_mirror(call->broker, &call->arena)
                                     : list_rows(call, &filter);
    esk_kafka_charge(call, call->arena.bytes);
    esk_kafka_answer_listing(call, rows->count, list_by_resource);
}

/* --- CreateAcls --- */

static void answer_creations(struct esk_acl_change *change) {
    struct esk_kafka_call *call = ESK_CONTAINER(change, struct acl_call, change)->call;
    struct esk_kafka_create_acls_response_acl_creation_result *results;
    ESK_KAFKA_NEW(call, results, change->rows.count);
    audit_rows(call, change->rows);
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
    struct acl_call *own = open_change(call, answer_creations);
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
            .message = err != ESK_OK ? error->text : NULL,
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

static void answer_deletions(struct esk_acl_change *change) {
    const struct acl_call *own = ESK_CONTAINER(change, struct acl_call, change);
    const struct esk_kafka_delete_acls_request *request = own->call->request;
    const struct esk_acl_row *rows = change->rows.items;
    audit_rows(own->call, change->rows);
    for (int32_t i = 0; i < request->filters.count; rows += own->row_counts[i++]) {
        show_deleted(own->call, rows, own->row_counts[i], &own->filter_results[i]);
    }
    esk_kafka_answer(own->call,
                     &(struct esk_kafka_delete_acls_response){
                         .filter_results = {own->filter_results, request->filters.count}});
}

/* Appends the rows that a filter matches to `found`. Once the request has matched too many rows,
 * *is_full refuses the remaining filters. */
static enum esk_err match_filter(struct esk_kafka_call *call, const struct esk_acl *filter,
                                 struct esk_buffer *found, bool *is_full, struct esk_error *error) {
    enum esk_err err = esk_authorize_cluster(call->caller, call->need->cluster, error);
    err = err ? err : esk_need_check_login(call->need, call->broker, call->caller, error);
    err = err ? err : esk_acl_filter_check(filter, error);
    if (err == ESK_OK && !*is_full) {
        const struct esk_acl_rows rows = list_rows(call, filter);
        *is_full = found->size / sizeof *rows.items + rows.count > (size_t)DELETED_MAX;
        esk_buffer_append(found, rows.items, *is_full ? 0 : rows.count * sizeof *rows.items);
    }
    return err == ESK_OK && *is_full ? esk_fail(error, ESK_ERR_INVALID,
                                                "the filters match more ACLs than one request may "
                                                "delete; use narrower filters")
                                     : err;
}

void esk_kafka_delete_acls(struct esk_kafka_call *call) {
    const struct esk_kafka_delete_acls_request *request = call->request;
    if (!eski_entries_admit(call, request->filters.count, FILTERS_MAX)) {
        return;
    }
    struct acl_call *own = open_change(call, answer_deletions);
    struct esk_acl_rows *rows = &own->change.rows;
    struct esk_buffer found = {0};
    bool is_full = false;
    ESK_KAFKA_NEW(call, own->row_counts, request->filters.count);
    ESK_KAFKA_NEW(call, own->filter_results, request->filters.count);
    for (int32_t i = 0; i < request->filters.count; i++) {
        const struct esk_acl filter = FILTER_OF(&request->filters.items[i]);
        struct esk_error error;
        enum esk_err err = match_filter(call, &filter, &found, &is_full, &error);
        report(call, ESKI_ENTRY_RESULT(&own->filter_results[i]), err, error.text);
        own->row_counts[i] = found.size / sizeof *rows->items - rows->count;
        rows->count += own->row_counts[i];
    }
    ESK_KAFKA_NEW(call, rows->items, rows->count + 1);
    if (rows->count > 0) {
        memcpy(rows->items, found.data, found.size);
    }
    esk_buffer_fini(&found);
    own->change.removes = true;
    esk_kafka_charge(call, call->arena.bytes);
    esk_broker_acl_change(call->broker, &own->change);
}
