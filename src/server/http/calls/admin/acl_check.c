/* SPDX-License-Identifier: Apache-2.0 */
/* The route that asks the authorizer about another user, and reports the rule that decides. */
#include "server/http/calls/admin/acls_private.h"

#include "identity/user_groups.h"

struct check_call {
    struct esk_request *request;
    struct esk_slice user;   /* Without "User:". */
    struct esk_slice groups; /* A list as in identity/user_groups.h. */
    enum esk_acl_operation operation;
    enum esk_acl_resource resource;
    struct esk_slice name;
    struct esk_acl_network client; /* The address is zero if the request names no host. */
};

static const struct {
    const char *name, *reason;
} rules[] = {
    [ESK_RULE_NONE] = {"none", "No ACL or grant permits the operation."},
    [ESK_RULE_DENY] = {"deny", "An ACL denies the operation."},
    [ESK_RULE_OTHER_OWNER] = {"other_owner", "The group belongs to another key."},
    [ESK_RULE_RESERVED] = {"reserved", "An ACL gives the group to another user or host."},
    [ESK_RULE_OWNERSHIP] = {"ownership", "The group has no owner, so the key can claim it."},
    [ESK_RULE_ADMIN] = {"admin", "An admin key may do everything."},
    [ESK_RULE_ALLOW] = {"allow", "An ACL allows the operation."},
    [ESK_RULE_GRANT] = {"grant", "A grant of the key permits the operation."},
    [ESK_RULE_OWNER] = {"owner", "The key owns the group."},
};

static struct esk_slice without_user_prefix(struct esk_slice user) {
    const size_t size = strlen(ESK_USER_PREFIX);
    return user.size >= size && memcmp(user.data, ESK_USER_PREFIX, size) == 0
               ? esk_slice(user.data + size, user.size - size)
               : user;
}

static enum esk_err read_groups(struct esk_request *request, struct esk_slice list,
                                struct esk_slice *groups, struct esk_error *error) {
    struct esk_buffer names = {0};
    bool is_valid = true;
    for (struct esk_slice name; is_valid && esk_comma_list_next(&list, &name);) {
        is_valid = esk_user_groups_add(&names, name);
    }
    *groups = esk_arena_copy(&request->arena, esk_buffer_slice(&names));
    esk_buffer_fini(&names);
    return is_valid ? ESK_OK : esk_fail(error, ESK_ERR_INVALID, "groups has a control character");
}

enum esk_err eski_acl_check_read(struct esk_request *request, const struct esk_json_value *body,
                                 struct esk_error *error) {
    enum { USER, OPERATION, RESOURCE, NAME, HOST, GROUPS, COUNT };
    struct check_call *call = esk_request_call(request, sizeof *call);
    struct esk_query_parameter query[COUNT] = {
        {.name = "user", .is_text = true},          {.name = "operation", .is_text = true},
        {.name = "resource_type", .is_text = true}, {.name = "resource_name", .is_text = true},
        {.name = "host", .is_text = true},          {.name = "groups", .is_text = true},
    };
    int operation = 0;
    int resource = 0;
    (void)body;
    enum esk_err err = esk_query_read(request, query, COUNT, error);
    for (size_t i = 0; err == ESK_OK && i <= RESOURCE; i++) {
        err = query[i].is_given ? ESK_OK : esk_body_missing(query[i].name, error);
    }
    err = err ? err
              : eski_acl_value_read(ESK_ACL_FIELD_OPERATION, query[OPERATION].text, &operation,
                                    error);
    err = err ? err
              : eski_acl_value_read(ESK_ACL_FIELD_RESOURCE, query[RESOURCE].text, &resource, error);
    if (err) {
        return err;
    }
    if (operation == ESK_ACL_ANY || operation == ESK_ACL_ALL || resource == ESK_ACL_ANY) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "a check needs one operation and one resource type, not all or any");
    }
    if (resource != ESK_RESOURCE_CLUSTER && query[NAME].text.size == 0) {
        return esk_body_missing(query[NAME].name, error);
    }
    if (query[HOST].is_given) {
        call->client = esk_acl_network_parse(query[HOST].text);
        if (!call->client.is_valid || call->client.prefix_bits != 8 * ESK_CLIENT_ADDRESS_BYTES) {
            return esk_fail(error, ESK_ERR_INVALID, "host must be one IP address");
        }
    }
    call->user = without_user_prefix(query[USER].text);
    call->operation = (enum esk_acl_operation)operation;
    call->resource = (enum esk_acl_resource)resource;
    call->name = query[NAME].text;
    return read_groups(request, query[GROUPS].text, &call->groups, error);
}

static enum esk_rule decide(const struct check_call *call, const struct esk_caller *user,
                            struct esk_buffer *acl) {
    enum esk_rule rule = esk_broker_authorize(call->request->broker, user, call->operation,
                                              call->resource, call->name, acl);
    /* Create on the cluster permits creating every topic that no DENY covers. */
    if (rule == ESK_RULE_NONE && call->operation == ESK_ACL_CREATE &&
        call->resource == ESK_RESOURCE_TOPIC &&
        esk_authorize_cluster(user, ESK_ACL_CREATE, NULL) == ESK_OK) {
        return esk_authorize(user, ESK_ACL_CREATE, ESK_RESOURCE_CLUSTER, call->name, acl);
    }
    return rule;
}

static void write_decision(const struct check_call *call, const struct esk_caller *user,
                           struct esk_json_writer *writer) {
    struct esk_buffer stored = {0};
    enum esk_rule rule = decide(call, user, &stored);
    const char *reason = rules[rule].reason;
    esk_json_write_key(writer, "allowed");
    if (rule == ESK_RULE_OWNERSHIP && call->resource == ESK_RESOURCE_TRANSACTIONAL_ID) {
        /* Only the transaction coordinator knows the owner. */
        esk_json_write_null(writer);
        reason = esk_acl_table_is_reserved(user->acls, call->resource, call->name, &stored)
                     ? "An ACL gives the transactional id to another user or host, so the key can "
                       "use the id only if it owns the id already."
                     : "The key can use the transactional id unless another key owns it.";
    } else {
        esk_json_write_bool(writer, !esk_rule_refuses(rule));
    }
    eski_write_text(writer, "rule", rules[rule].name);
    eski_write_text(writer, "reason", reason);
    struct esk_reader reader = esk_reader(esk_buffer_slice(&stored));
    struct esk_acl acl;
    esk_json_write_key(writer, "acl");
    if (stored.size > 0 && esk_acl_decode(&reader, &acl)) {
        eski_acl_write(writer, &acl, rule == ESK_RULE_GRANT ? user->key_id : 0);
    } else {
        esk_json_write_null(writer);
    }
    esk_buffer_fini(&stored);
}

void eski_acl_check_run(struct esk_request *request) {
    const struct check_call *call = esk_request_call(request, sizeof *call);
    struct esk_caller user;
    struct esk_error error;
    enum esk_err err =
        esk_broker_caller_for_check(request->broker, call->user, call->groups, &user, &error);
    if (err) {
        esk_respond_error(request, err, &error);
        return;
    }
    esk_caller_set_address(&user, call->client.address);
    struct esk_json_writer writer = esk_respond_begin(request);
    esk_json_open_object(&writer);
    write_decision(call, &user, &writer);
    eski_acl_write_key_id(&writer, user.key != NULL ? user.key_id : 0);
    esk_json_write_key(&writer, "enforced");
    esk_json_write_bool(&writer, esk_broker_auth_required(request->broker));
    esk_json_close_object(&writer);
    esk_caller_release(&user);
    esk_respond(request, 200);
}
