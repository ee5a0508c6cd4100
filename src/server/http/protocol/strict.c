/* SPDX-License-Identifier: Apache-2.0 */
/* Compares the names in a request's query and body with the route's description in
 * definitions/openapi, before the handler sees the request. An ignored "dry_run" or "partition"
 * would delete more than was meant, and an ignored condition would falsify a search.
 *
 * Confluent's routes are exempt, because their clients send the fields of newer registries. So are
 * plain reads, whose handlers warn. */
#include "server/http/protocol/strict_private.h"

#include "server/http/protocol/fields.h"
#include "server/http/protocol/input.h"
#include "server/http/protocol/respond.h"
#include "wire/http/target.h"

bool eski_route_is_strict(const struct esk_route *route) {
    return route->method == ESK_HTTP_GET ? route->operation == ESK_OPERATION_RECORDS
                                         : !esk_route_is_registry(route);
}

static enum esk_err refuse_place(struct esk_slice name, const char *right, const char *wrong,
                                 struct esk_error *error) {
    return esk_fail(error, ESK_ERR_INVALID, "%.*s belongs in the %s, not in the %s", (int)name.size,
                    (const char *)name.data, right, wrong);
}

/* Unless `is_strict`, only a misspelling is refused. */
static enum esk_err check_query(struct esk_request *request, bool is_strict,
                                struct esk_error *error) {
    const struct esk_route *route = request->route;
    for (struct esk_slice query = request->query, sent, name, value;
         esk_http_query_next(&query, &sent, &value);) {
        if (!esk_http_query_decode(sent, &request->arena, &name)) {
            name = sent;
        }
        if (name.size == 0 || esk_name_is_among(name, route->query) ||
            esk_request_names_member(request, name)) {
            continue;
        }
        if (route->fields != nullptr && esk_name_is_among(name, route->fields)) {
            return refuse_place(name, "JSON body", "query", error);
        }
        if (is_strict || esk_name_nearest(name, route->query) != nullptr) {
            return esk_name_refuse("parameter", "", name, route->query, error);
        }
    }
    return ESK_OK;
}

enum esk_err eski_request_check_field(const struct esk_request *request, struct esk_slice name,
                                      const struct esk_json_value *value, struct esk_error *error) {
    const struct esk_route *route = request->route;
    if (esk_name_is_among(name, route->fields) || esk_name_is_among(name, route->returned) ||
        esk_request_names_member(request, name)) {
        return ESK_OK;
    }
    /* In a PUT, null often removes a setting, so a misspelt name would keep that setting. */
    if (value->type == ESK_JSON_NULL &&
        (route->method != ESK_HTTP_PUT || esk_name_nearest(name, route->fields) == nullptr)) {
        return ESK_OK;
    }
    if (esk_name_is_among(name, route->query)) {
        return refuse_place(name, "query", "body", error);
    }
    if (route->operation == ESK_OPERATION_PRODUCE &&
        esk_slice_equal(name, esk_slice_text("expected_offset"))) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "a produce takes no expected_offset; for a condition, use POST "
                        "/topics/TOPIC/partitions/PARTITION/append");
    }
    return esk_name_refuse("field", "", name, route->fields, error);
}

static enum esk_err check_body(const struct esk_request *request, const struct esk_json_value *body,
                               struct esk_error *error) {
    if (body == nullptr || (body->type == ESK_JSON_NULL && !request->route->has_body)) {
        return ESK_OK;
    }
    enum esk_err err = esk_body_object(body, error);
    struct esk_json_iterator fields = esk_json_each(body);
    struct esk_slice name;
    struct esk_json_value value;
    /* esk_input_read checks the names while it looks for its fields. */
    while (err == ESK_OK && request->route->fields != nullptr && request->route->input == nullptr &&
           esk_json_next_field(&fields, &name, &value)) {
        err = eski_request_check_field(request, name, &value, error);
    }
    return err;
}

enum esk_err eski_request_read(struct esk_request *request, const struct esk_json_value *body,
                               struct esk_error *error) {
    const struct esk_route *route = request->route;
    enum esk_err err = ESK_OK;
    if (eski_route_is_strict(route)) {
        err = check_query(request, true, error);
        err = err ? err : check_body(request, body, error);
    } else if (route->operation == ESK_OPERATION_TAIL) {
        /* An EventSource cannot send headers, so pages add parameters for their own proxies. */
        err = check_query(request, false, error);
    }
    if (err == ESK_OK && route->read != nullptr) {
        return route->read(request, route->has_body ? body : nullptr, error);
    }
    err = err || route->input == nullptr ? err : esk_input_read(request, body, error);
    return err || route->prepare == nullptr ? err : route->prepare(request, error);
}
