/* SPDX-License-Identifier: Apache-2.0 */
/* The read routes of Confluent's schema registry API: schemas by id, subjects and versions. */
#include "server/http/calls/schemas/schemas_private.h"

#include <stdlib.h>

#include "base/version.h"
#include "broker/topics/topics.h"

/* --- Reading schemas by id --- */

/* Sets call->view to the id's version in the query's subject, or else to the first version with the
 * id. On failure, responds with an error and returns false. */
static bool find_id(struct esk_request *request, struct eski_registry_query *query) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    struct esk_broker_shard *broker = request->broker;
    struct esk_schema_view *view = &call->view;
    if (!eski_registry_query_take(request, query)) {
        return false;
    }
    if (!esk_broker_schema_find(broker, call->number, view) ||
        !esk_broker_schema_may_read_id(broker, &request->caller, view)) {
        eski_registry_fail(request, 404, ESKI_REGISTRY_NO_SCHEMA, "schema %u does not exist",
                           call->number);
        return false;
    }
    query->subject = esk_broker_schema_unalias(broker, query->subject);
    eski_schema_choose_subject(request, query->subject);
    return true;
}

void eski_schema_choose_subject(struct esk_request *request, struct esk_slice wanted) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    (void)esk_broker_schema_choose(request->broker, &request->caller, wanted, &call->view);
}

void eski_schema_by_id_run(struct esk_request *request) {
    struct eski_registry_query query;
    if (find_id(request, &query)) {
        eski_respond_schema_as(request, &query);
    }
}

void eski_schema_text_by_id_run(struct esk_request *request) {
    struct eski_registry_query query;
    if (find_id(request, &query)) {
        eski_respond_text_as(request, &query);
    }
}

/* Lists the readable subjects that use the schema id: each subject and version, or each subject
 * once. */
static void list_same(struct esk_request *request, bool with_versions) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    struct eski_registry_query query;
    if (!find_id(request, &query)) {
        return;
    }
    struct esk_schema_view at;
    struct esk_map seen;
    struct esk_json_writer writer = esk_respond_begin(request);
    esk_map_init(&seen);
    esk_json_open_array(&writer);
    bool goes_on = esk_broker_schema_find(request->broker, call->number, &at);
    for (; goes_on; goes_on = esk_broker_schema_next(&at)) {
        if ((at.is_deleted && !query.is_deleted) ||
            (query.subject.size > 0 && !esk_slice_equal(at.subject, query.subject)) ||
            !esk_caller_may_read_subject(&request->caller, at.subject) ||
            (!with_versions && esk_map_put(&seen, at.subject, &seen) != nullptr) ||
            !eski_registry_query_shows(&query)) {
            continue;
        }
        if (!with_versions) {
            esk_json_write_string(&writer, at.subject);
            continue;
        }
        esk_json_open_object(&writer);
        esk_json_write_key(&writer, "subject");
        esk_json_write_string(&writer, at.subject);
        esk_json_write_key(&writer, "version");
        esk_json_write_uint64(&writer, at.version);
        esk_json_close_object(&writer);
    }
    esk_json_close_array(&writer);
    esk_map_fini(&seen);
    esk_respond(request, 200);
}

void eski_schema_subjects_run(struct esk_request *request) {
    list_same(request, false);
}

void eski_schema_versions_run(struct esk_request *request) {
    list_same(request, true);
}

/* Works like find_id for the GUID in the path. */
static bool find_guid(struct esk_request *request) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    uint8_t guid[ESK_SCHEMA_GUID_BYTES];
    if (!esk_schema_guid_parse(request->parameters[0], guid) ||
        !esk_broker_schema_find_guid(request->broker, &request->caller, guid, &call->view)) {
        eski_registry_fail(request, 404, ESKI_REGISTRY_NO_SCHEMA, "no schema has this GUID");
        return false;
    }
    return eski_registry_query_take(request, &call->query);
}

void eski_schema_by_guid_run(struct esk_request *request) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    if (find_guid(request)) {
        eski_respond_schema_as(request, &call->query);
    }
}

void eski_schema_ids_by_guid_run(struct esk_request *request) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    if (!find_guid(request)) {
        return;
    }
    struct esk_json_writer writer = esk_respond_begin(request);
    esk_json_open_array(&writer);
    esk_json_open_object(&writer);
    esk_json_add_text(&writer, "context", ".");
    esk_json_add_uint64(&writer, "id", call->view.id);
    esk_json_close_object(&writer);
    esk_json_close_array(&writer);
    esk_respond(request, 200);
}

void eski_schema_types_run(struct esk_request *request) {
    struct esk_json_writer writer = esk_respond_begin(request);
    esk_json_open_array(&writer);
    esk_json_write_text(&writer, "JSON");
    esk_json_write_text(&writer, "PROTOBUF");
    esk_json_write_text(&writer, "AVRO");
    esk_json_close_array(&writer);
    esk_respond(request, 200);
}

/* --- subjects and their versions --- */

struct listing {
    struct esk_request *request;
    struct esk_json_writer writer;
    struct eski_registry_query query;
    const struct esk_schema_view *referred; /* The version whose referrers are listed. */
    uint32_t last_id;
};

static bool is_wanted(const struct eski_registry_query *query, bool is_deleted) {
    return query->is_deleted_only ? is_deleted : query->is_deleted || !is_deleted;
}

static void list_subject(void *context, struct esk_slice subject) {
    struct listing *listing = context;
    struct esk_broker_shard *broker = listing->request->broker;
    struct eski_registry_query *query = &listing->query;
    struct esk_schema_view view;
    if (!eski_registry_query_covers(query, subject) ||
        !esk_broker_schema_version_any(broker, subject, 0, &view) ||
        !is_wanted(query, esk_broker_schema_version_count(broker, subject) == 0) ||
        !esk_caller_may_read_subject(&listing->request->caller, subject) ||
        !eski_registry_query_shows(query)) {
        return;
    }
    esk_json_write_string(&listing->writer, subject);
}

static void end_listing(void *context) {
    struct listing *listing = context;
    esk_json_close_array(&listing->writer);
    esk_respond(listing->request, 200);
    free(listing);
}

/* Responds with an array, to which `visit` adds the elements for each subject. */
static void list_all(const struct listing *start,
                     void (*visit)(void *context, struct esk_slice subject)) {
    struct listing *listing = esk_alloc(sizeof *listing);
    *listing = *start;
    listing->writer = esk_respond_begin(listing->request);
    esk_json_open_array(&listing->writer);
    esk_broker_subject_each(listing->request->broker, visit, end_listing, listing);
}

void eski_subject_list_run(struct esk_request *request) {
    struct listing listing = {.request = request};
    if (eski_registry_query_take(request, &listing.query)) {
        list_all(&listing, list_subject);
    }
}

static void list_version(void *context, const struct esk_schema_view *view) {
    struct listing *listing = context;
    if (is_wanted(&listing->query, view->is_deleted) &&
        eski_registry_query_shows(&listing->query)) {
        esk_json_write_uint64(&listing->writer, view->version);
    }
}

void eski_subject_versions_run(struct esk_request *request) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    struct esk_broker_shard *broker = request->broker;
    struct listing listing = {.request = request};
    struct esk_schema_view view;
    if (!eski_subject_take(request) ||
        !eski_subject_admit(
            request, esk_caller_may_read_subject(&request->caller, call->operation.subject)) ||
        !eski_registry_query_take(request, &listing.query)) {
        return;
    }
    struct esk_slice subject = call->operation.subject;
    bool with_deleted = listing.query.is_deleted || listing.query.is_deleted_only;
    if (!esk_broker_schema_version_any(broker, subject, 0, &view) ||
        (!with_deleted && esk_broker_schema_version_count(broker, subject) == 0)) {
        eski_registry_unknown_subject(request);
        return;
    }
    listing.writer = esk_respond_begin(request);
    esk_json_open_array(&listing.writer);
    esk_broker_schema_each(broker, subject, list_version, &listing);
    esk_json_close_array(&listing.writer);
    esk_respond(request, 200);
}

/* Sets call->view to the version that the path names. On failure, responds with an error and
 * returns false. */
static bool find_version(struct esk_request *request, struct eski_registry_query *query) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    struct esk_broker_shard *broker = request->broker;
    struct esk_schema_view *view = &call->view;
    if (!eski_subject_take(request) || !eski_version_take(request) ||
        !eski_registry_query_take(request, query)) {
        return false;
    }
    struct esk_slice subject = call->operation.subject;
    uint32_t version = call->number;
    if (!eski_subject_admit(request,
                            esk_broker_schema_may_read_version(broker, &request->caller, subject,
                                                               version, query->is_deleted))) {
        return false;
    }
    if (query->is_deleted ? esk_broker_schema_version_any(broker, subject, version, view)
                          : esk_broker_schema_version(broker, subject, version, view)) {
        return true;
    }
    if (esk_broker_schema_version_count(broker, subject) == 0) {
        eski_registry_unknown_subject(request);
    } else {
        eski_registry_fail(
            request, 404, ESKI_REGISTRY_NO_VERSION, "subject '%.*s' has no version %u",
            subject.size > 300 ? 300 : (int)subject.size, (const char *)subject.data, version);
    }
    return false;
}

void eski_subject_version_run(struct esk_request *request) {
    struct eski_registry_query query;
    if (find_version(request, &query)) {
        eski_respond_schema_as(request, &query);
    }
}

void eski_subject_version_text_run(struct esk_request *request) {
    struct eski_registry_query query;
    if (find_version(request, &query)) {
        eski_respond_text_as(request, &query);
    }
}

static void list_referrer(void *context, const struct esk_schema_view *view) {
    struct listing *listing = context;
    struct esk_slice links = view->links;
    struct esk_schema_link link;
    while (esk_schema_link_next(&links, &link)) {
        if (link.version == listing->referred->version &&
            esk_slice_equal(link.subject, listing->referred->subject) &&
            esk_caller_may_read_subject(&listing->request->caller, view->subject) &&
            view->id != listing->last_id && is_wanted(&listing->query, view->is_deleted) &&
            eski_registry_query_shows(&listing->query)) {
            listing->last_id = view->id;
            esk_json_write_uint64(&listing->writer, view->id);
        }
    }
}

static void list_referrers(void *context, struct esk_slice subject) {
    const struct listing *listing = context;
    esk_broker_schema_each(listing->request->broker, subject, list_referrer, context);
}

void eski_subject_version_referrers_run(struct esk_request *request) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    struct listing listing = {.request = request, .referred = &call->view};
    if (find_version(request, &listing.query)) {
        list_all(&listing, list_referrers);
    }
}

/* --- routes with fixed responses --- */

void eski_registry_contexts_run(struct esk_request *request) {
    struct esk_json_writer writer = esk_respond_begin(request);
    esk_json_open_array(&writer);
    esk_json_write_text(&writer, ".");
    esk_json_close_array(&writer);
    esk_respond(request, 200);
}

void eski_registry_cluster_run(struct esk_request *request) {
    const char *id = esk_broker_cluster_id(request->broker);
    struct esk_json_writer writer = esk_respond_begin(request);
    esk_json_open_object(&writer);
    esk_json_write_key(&writer, "scope");
    esk_json_open_object(&writer);
    esk_json_write_key(&writer, "path");
    esk_json_open_array(&writer);
    esk_json_close_array(&writer);
    esk_json_write_key(&writer, "clusters");
    esk_json_open_object(&writer);
    esk_json_add_text(&writer, "kafka-cluster", id);
    esk_json_add_text(&writer, "schema-registry-cluster", "schema-registry");
    esk_json_close_object(&writer);
    esk_json_close_object(&writer);
    esk_json_close_object(&writer);
    esk_respond(request, 200);
}

void eski_registry_version_run(struct esk_request *request) {
    struct esk_json_writer writer = esk_respond_begin(request);
    esk_json_open_object(&writer);
    esk_json_add_text(&writer, "version", ESK_VERSION);
    esk_json_add_text(&writer, "commitId", esk_git_commit);
    esk_json_close_object(&writer);
    esk_respond(request, 200);
}

/* Responds with an empty list. Clients look up a topic's subject here before deriving its name
 * themselves. */
void eski_registry_associations_run(struct esk_request *request) {
    struct esk_json_writer writer = esk_respond_begin(request);
    esk_json_open_array(&writer);
    esk_json_close_array(&writer);
    esk_respond(request, 200);
}
