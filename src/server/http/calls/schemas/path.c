/* SPDX-License-Identifier: Apache-2.0 */
/* Parses the paths and queries of the registry's routes. Their errors need registry error codes, so
 * they are parsed in the route's `run` instead of its `read`. */
#include "server/http/calls/schemas/schemas_private.h"

#include "wire/http/target.h"

bool eski_subject_take(struct esk_request *request) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    struct esk_slice subject;
    struct esk_error error;
    if (!esk_http_percent_decode(request->parameters[0], &request->arena, &subject)) {
        eski_registry_fail(request, 400, 400,
                           "bad percent-encoding in the path; %% needs two hex digits, as in %%25");
        return false;
    }
    if (esk_schema_subject_check(subject, &error) != ESK_OK) {
        eski_registry_fail(request, 422, ESKI_REGISTRY_INVALID_SUBJECT, "%s", error.text);
        return false;
    }
    call->operation.caller = &request->caller;
    call->operation.subject = subject;
    const char *first = request->route->segments[0];
    if (strcmp(first, "config") == 0 || strcmp(first, "mode") == 0 ||
        !eski_subject_unalias(request)) {
        return true;
    }
    /* The handlers of the routes that any key may call check the subject themselves. */
    subject = call->operation.subject;
    enum esk_err err = request->route->access == ESK_ACCESS_ADMIN
                           ? esk_request_check_subject(request, subject, nullptr)
                       : request->route->access == ESK_ACCESS_KEY ||
                               esk_caller_may_read_subject(&request->caller, subject)
                           ? ESK_OK
                           : ESK_ERR_FORBIDDEN;
    if (err != ESK_OK) {
        esk_respond_error_text(request, err,
                               "the subject is an alias, and the caller lacks this right on the "
                               "subject that it stands for");
    }
    return err == ESK_OK;
}

bool eski_subject_unalias(struct esk_request *request) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    struct esk_slice target = esk_broker_schema_unalias(request->broker, call->operation.subject);
    /* A mirror copies a subject's own versions, and a DENY on the alias must stay in effect. */
    if (target.data == call->operation.subject.data || request->is_from_broker ||
        esk_authorize_subject(&request->caller, call->operation.subject) == ESK_RULE_DENY) {
        return false;
    }
    memcpy(call->alias_target, target.data, target.size);
    call->operation.subject = esk_slice(call->alias_target, target.size);
    return true;
}

bool eski_subject_admit(struct esk_request *request, bool may_read) {
    if (!may_read) {
        esk_respond_error_text(request, ESK_ERR_FORBIDDEN,
                               "the user has no grant or ACL to read this subject");
    }
    return may_read;
}

bool eski_subject_take_readable(struct esk_request *request) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    return eski_subject_take(request) &&
           eski_subject_admit(request, esk_broker_schema_may_read(request->broker, &request->caller,
                                                                  call->operation.subject));
}

bool eski_version_take(struct esk_request *request) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    struct esk_slice text;
    if (!esk_http_percent_decode(request->parameters[1], &request->arena, &text)) {
        eski_registry_fail(request, 400, 400,
                           "bad percent-encoding in the path; %% needs two hex digits, as in %%25");
        return false;
    }
    if (esk_slice_equal(text, esk_slice_text("latest")) ||
        esk_slice_equal(text, esk_slice_text("-1"))) {
        call->number = 0;
        return true;
    }
    if (!eski_schema_number(text, &call->number)) {
        eski_registry_fail(request, 422, ESKI_REGISTRY_INVALID_VERSION,
                           "version must be latest, or from 1 to %d", INT32_MAX);
        return false;
    }
    return true;
}

/* --- Parsing query parameters --- */

enum {
    DELETED,
    DELETED_ONLY,
    DELETED_ONLY_TOO, /* The Python client's spelling. */
    PERMANENT,
    DEFAULT_TO_GLOBAL,
    LATEST_ONLY,
    VERBOSE,
    FORCE,
    RECURSIVE,
    NORMALIZE,
    FETCH_MAX_ID,
    IMPORT,
    MIN_ID,
    RULES,
    FORMAT,
    PREFIX,
    SUBJECT,
    OFFSET,
    LIMIT,
    PARAMETER_COUNT,
};

/* Reads "true" or "false" in any letter case, because Python clients send "True". */
static bool read_switch(const struct esk_query_parameter *parameter, bool *value,
                        struct esk_error *error) {
    static const char *const words[] = {"false", "true"};
    if (!parameter->is_given) {
        return true;
    }
    for (size_t i = 0; i < 2; i++) {
        if (parameter->text.size == strlen(words[i]) &&
            strncasecmp((const char *)parameter->text.data, words[i], parameter->text.size) == 0) {
            *value = i == 1;
            return true;
        }
    }
    esk_error_set(error, ESK_ERR_INVALID, "%s must be true or false", parameter->name);
    return false;
}

/* Strips a leading ":*:" or ":.:" from a subject prefix. Only the default context exists. */
static struct esk_slice without_context(struct esk_slice prefix) {
    if (prefix.size >= 3 && prefix.data[0] == ':' && prefix.data[2] == ':' &&
        (prefix.data[1] == '*' || prefix.data[1] == '.')) {
        return esk_slice(prefix.data + 3, prefix.size - 3);
    }
    return prefix;
}

bool eski_registry_query_take(struct esk_request *request, struct eski_registry_query *query) {
    struct esk_query_parameter parameters[PARAMETER_COUNT] = {
        [DELETED] = {.name = "deleted", .is_text = true},
        [DELETED_ONLY] = {.name = "deletedOnly", .is_text = true},
        [DELETED_ONLY_TOO] = {.name = "deleted_only", .is_text = true},
        [PERMANENT] = {.name = "permanent", .is_text = true},
        [DEFAULT_TO_GLOBAL] = {.name = "defaultToGlobal", .is_text = true},
        [LATEST_ONLY] = {.name = "latestOnly", .is_text = true},
        [VERBOSE] = {.name = "verbose", .is_text = true},
        [FORCE] = {.name = "force", .is_text = true},
        [RECURSIVE] = {.name = "recursive", .is_text = true},
        [NORMALIZE] = {.name = "normalize", .is_text = true},
        [FETCH_MAX_ID] = {.name = "fetchMaxId", .is_text = true},
        [IMPORT] = {.name = "import", .is_text = true},
        [MIN_ID] = {.name = "min_id", .low = 0, .high = INT32_MAX},
        [RULES] = {.name = "rules", .is_text = true},
        [FORMAT] = {.name = "format", .is_text = true},
        [PREFIX] = {.name = "subjectPrefix", .is_text = true},
        [SUBJECT] = {.name = "subject", .is_text = true},
        [OFFSET] = {.name = "offset", .low = 0, .high = INT64_MAX},
        [LIMIT] = {.name = "limit", .low = INT32_MIN, .high = INT64_MAX},
    };
    struct esk_error error;
    *query = (struct eski_registry_query){.is_default_to_global = !request->is_registry_client};
    if (esk_query_read(request, parameters, PARAMETER_COUNT, &error) != ESK_OK ||
        !read_switch(&parameters[DELETED], &query->is_deleted, &error) ||
        !read_switch(&parameters[DELETED_ONLY], &query->is_deleted_only, &error) ||
        !read_switch(&parameters[DELETED_ONLY_TOO], &query->is_deleted_only, &error) ||
        !read_switch(&parameters[LATEST_ONLY], &query->is_latest_only, &error) ||
        !read_switch(&parameters[VERBOSE], &query->is_verbose, &error) ||
        !read_switch(&parameters[FORCE], &query->is_forced, &error) ||
        !read_switch(&parameters[NORMALIZE], &query->is_normalized, &error) ||
        !read_switch(&parameters[FETCH_MAX_ID], &query->fetches_max_id, &error) ||
        !read_switch(&parameters[IMPORT], &query->is_import, &error) ||
        !read_switch(&parameters[RECURSIVE], &query->is_recursive, &error) ||
        !read_switch(&parameters[PERMANENT], &query->is_permanent, &error) ||
        !read_switch(&parameters[DEFAULT_TO_GLOBAL], &query->is_default_to_global, &error)) {
        eski_registry_fail(request, 400, 400, "%s", error.text);
        return false;
    }
    query->is_import = query->is_import &&
                       esk_authorize_cluster(&request->caller, ESK_ACL_ALTER, nullptr) == ESK_OK;
    query->id_min = (uint32_t)parameters[MIN_ID].number;
    query->is_serialized = esk_slice_equal(parameters[FORMAT].text, esk_slice_text("serialized"));
    query->is_text = esk_slice_equal(parameters[FORMAT].text, esk_slice_text("text"));
    query->is_resolved = esk_slice_equal(parameters[FORMAT].text, esk_slice_text("resolved"));
    /* A mirror must get the stored text, from which a schema's GUID is computed. */
    query->is_stored = request->is_from_broker || !esk_route_is_registry(request->route) ||
                       esk_slice_equal(parameters[FORMAT].text, esk_slice_text("stored"));
    query->has_esker_rules = esk_slice_equal(parameters[RULES].text, esk_slice_text("esker"));
    query->prefix = without_context(parameters[PREFIX].text);
    query->subject = parameters[SUBJECT].text;
    query->offset = (uint64_t)parameters[OFFSET].number;
    bool is_limited = parameters[LIMIT].is_given && parameters[LIMIT].number >= 0;
    query->limit = is_limited ? (uint64_t)parameters[LIMIT].number : UINT64_MAX;
    return true;
}

bool eski_registry_query_covers(const struct eski_registry_query *query, struct esk_slice subject) {
    return subject.size >= query->prefix.size &&
           esk_slice_equal(esk_slice(subject.data, query->prefix.size), query->prefix);
}

bool eski_registry_query_shows(struct eski_registry_query *query) {
    if (query->offset > 0) {
        query->offset--;
        return false;
    }
    if (query->limit == 0) {
        return false;
    }
    query->limit--;
    return true;
}
