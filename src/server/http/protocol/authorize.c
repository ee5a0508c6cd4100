/* SPDX-License-Identifier: Apache-2.0 */
/* Asks the authorizer for what a route needs (definitions/needs.toml). The topic or subject in the
 * path and the cluster are checked from the head, before the body is collected. A group is checked
 * after the body has been parsed. */
#include "server/http/protocol/access_private.h"

#include "broker/groups/queue_rights.h"
#include "wire/http/target.h"

static const struct esk_need *need_of(const struct esk_request *request) {
    return request->shard->http->needs[request->route->operation];
}

/* Returns whether the route's path begins with this segment and then a parameter. */
static bool names_one_of(const struct esk_route *route, const char *collection) {
    return route->segment_count > 1 && route->segments[1] == nullptr &&
           route->segments[0] != nullptr && strcmp(route->segments[0], collection) == 0;
}

bool eski_access_needs_login(const struct esk_request *request) {
    const struct esk_route *route = request->route;
    const char *first = route->segments[0];
    return need_of(request)->login ||
           (route->method != ESK_HTTP_GET && route->access != ESK_ACCESS_NONE && first != nullptr &&
            (strcmp(first, "admin") == 0 || strcmp(first, "cluster") == 0));
}

static enum esk_err check_login(const struct esk_request *request, struct esk_error *error) {
    return eski_access_needs_login(request)
               ? esk_caller_check_login(request->broker, &request->caller, error)
               : ESK_OK;
}

/* Checks a route that no grant except admin allows, but that an ACL may open to other keys. The ACL
 * must be on the subject or topic in the path, or on the cluster if the route has neither. For a
 * name in the body, it only checks that some ACL could allow the request. */
static enum esk_err check_admin_route(const struct esk_request *request, struct esk_error *error) {
    const struct esk_need *need = need_of(request);
    const struct esk_caller *caller = &request->caller;
    if (need->subject != ESK_ACL_NONE) {
        /* A subject in the body is checked by the handler. */
        return request->topic.data == nullptr &&
                       esk_caller_has_allow(caller, need->subject, ESK_RESOURCE_SUBJECT)
                   ? ESK_OK
                   : esk_need_check_subject(need, caller, request->topic, error);
    }
    if (need->topic == ESK_ACL_NONE) {
        return esk_need_check_cluster(need, caller, error);
    }
    if (names_one_of(request->route, "topics") || request->topic.data != nullptr) {
        return esk_need_check_topic(need, caller, request->topic, error);
    }
    /* The topic is in the body, and the handler checks it. */
    return esk_caller_has_allow(caller, need->topic, ESK_RESOURCE_TOPIC)
               ? ESK_OK
               : esk_authorize_cluster(caller, need->or_cluster, error);
}

static enum esk_err check_route(const struct esk_request *request, struct esk_error *error) {
    const struct esk_route *route = request->route;
    const struct esk_need *need = need_of(request);
    if (route->access == ESK_ACCESS_ADMIN) {
        return check_admin_route(request, error);
    }
    if (route->access == ESK_ACCESS_KEY && request->topic.data == nullptr) {
        return ESK_OK;
    }
    if (esk_route_is_registry(route)) {
        return esk_caller_may_read_subject(&request->caller, request->topic)
                   ? ESK_OK
                   : esk_fail(error, ESK_ERR_FORBIDDEN,
                              "the user has no grant or ACL to read this subject");
    }
    return esk_need_check_topic(need, &request->caller, request->topic, error);
}

static enum esk_err check_group(struct esk_request *request, struct esk_error *error) {
    if (!names_one_of(request->route, "groups")) {
        return ESK_OK;
    }
    request->group_access = esk_broker_group_access(request->broker, &request->caller,
                                                    need_of(request)->group, request->group, error);
    if (request->group_access.is_refused && request->route->operation == ESK_OPERATION_TAKE) {
        esk_queue_advise_worker(&request->caller, request->group, error);
    }
    return request->group_access.is_refused ? ESK_ERR_FORBIDDEN : ESK_OK;
}

/* Returns the path's first parameter. A name that cannot be decoded is checked as an empty name. If
 * the caller passes that check, the handler refuses the name. */
static struct esk_slice decode_name(struct esk_request *request) {
    struct esk_slice name;
    return esk_http_percent_decode(request->parameters[0], &request->arena, &name)
               ? name
               : esk_slice("", 0);
}

bool eski_access_authorize(struct esk_request *request) {
    const struct esk_route *route = request->route;
    esk_caller_set_address(&request->caller, esk_connection_peer(request->connection).bytes);
    request->acl_version = esk_caller_acl_version(&request->caller);
    if (check_login(request, &request->error) != ESK_OK) {
        eski_refuse(request, ESK_ERR_FORBIDDEN);
        return false;
    }
    if (names_one_of(route, "groups")) {
        request->group = decode_name(request);
    } else if (request->caller.admin) {
        return true;
    } else if (route->access == ESK_ACCESS_READ || route->access == ESK_ACCESS_WRITE ||
               names_one_of(route, "topics") ||
               (route->access == ESK_ACCESS_ADMIN && need_of(request)->subject != ESK_ACL_NONE &&
                route->segment_count > 1)) {
        request->topic = decode_name(request);
    }
    enum esk_err err = check_route(request, &request->error);
    if (err) {
        eski_refuse(request, err);
    }
    return err == ESK_OK;
}

enum esk_err esk_request_authorize_again(struct esk_request *request, struct esk_error *error) {
    if (esk_caller_is_revoked(&request->caller)) {
        return esk_caller_ended_error(&request->caller, error);
    }
    uint64_t version = esk_caller_acl_version(&request->caller);
    if (version == request->acl_version || request->caller.admin || request->route == nullptr ||
        request->route->access == ESK_ACCESS_NONE) {
        return ESK_OK;
    }
    enum esk_err err = check_route(request, error);
    err = err ? err : check_group(request, error);
    /* Without its ALLOW, a key may have lost a group that belongs to another key. */
    if (err == ESK_OK && request->group.data != nullptr &&
        esk_broker_authorize(request->broker, &request->caller, need_of(request)->group,
                             ESK_RESOURCE_GROUP, request->group, nullptr) == ESK_RULE_OTHER_OWNER) {
        err = esk_fail(error, ESK_ERR_FORBIDDEN, "the group belongs to another key or user");
    }
    if (err == ESK_OK) {
        request->acl_version = version;
    }
    return err;
}

enum esk_err eski_access_authorize_run(struct esk_request *request, struct esk_error *error) {
    enum esk_err err = esk_request_authorize_again(request, error);
    err = err ? err : check_login(request, error);
    return err ? err : check_group(request, error);
}

enum esk_err esk_request_check_topic(struct esk_request *request, struct esk_slice topic,
                                     struct esk_error *error) {
    request->topic = topic;
    return esk_need_check_topic(need_of(request), &request->caller, topic, error);
}

bool esk_request_authorize(struct esk_request *request, struct esk_slice topic) {
    struct esk_error error;
    enum esk_err err = esk_request_check_topic(request, topic, &error);
    if (err) {
        esk_respond_error(request, err, &error);
    }
    return err == ESK_OK;
}

enum esk_err esk_request_check_subject(const struct esk_request *request, struct esk_slice subject,
                                       struct esk_error *error) {
    return esk_need_check_subject(need_of(request), &request->caller, subject, error);
}

bool esk_request_refuse_if_denied(struct esk_request *request, enum esk_acl_operation operation,
                                  enum esk_acl_resource resource, struct esk_slice name) {
    struct esk_error error;
    bool is_denied = esk_caller_is_denied(&request->caller, operation, resource, name);
    if (is_denied) {
        esk_respond_error(
            request, esk_rule_refuse(ESK_RULE_DENY, &request->caller, operation, resource, &error),
            &error);
    }
    return is_denied;
}
