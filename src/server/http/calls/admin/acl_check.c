/* SPDX-License-Identifier: Apache-2.0 */
/* The route that asks the authorizer about another user, and reports the rule that decides. */
#include "server/http/calls/admin/acls_private.h"

#include "broker/groups/settings.h"
#include "broker/groups/views.h"
#include "broker/offsets/offsets_view.h"
#include "broker/registry/schemas.h"
#include "catalogue/settings/queue_settings.h"
#include "identity/user_groups.h"

struct check_call {
    struct esk_request *request;
    struct esk_slice user;   /* Without "User:". */
    struct esk_slice groups; /* A list as in identity/user_groups.h. */
    enum esk_acl_operation operation;
    enum esk_acl_resource resource;
    struct esk_slice name;
    struct esk_acl_network client; /* The address is zero if the request names no host. */
    struct esk_caller caller;      /* Stands for the user. */
    bool has_expired;
    enum esk_rule rule;
    struct esk_buffer acl; /* The deciding ACL in its stored form, if there is one. */
    struct esk_group_description description;
};

static const struct {
    const char *name, *reason;
} rules[] = {
    [ESK_RULE_NONE] = {"none", "No ACL or grant permits the operation."},
    [ESK_RULE_DENY] = {"deny", "An ACL denies the operation."},
    [ESK_RULE_OTHER_OWNER] = {"other_owner", "The group belongs to another key or user."},
    [ESK_RULE_RESERVED] = {"reserved", "An ACL gives the group to another user or host."},
    [ESK_RULE_ACLS_ONLY] = {"acls_only",
                            "The group has been used through an ACL, so no key can claim it."},
    [ESK_RULE_UNCLAIMABLE] =
        {"unclaimable",
         "The group has no owner, but it is a queue or records a queue's redrives, or an ACL lets "
         "another user use it, or the key may not read all of its topics."},
    [ESK_RULE_OWNERSHIP] = {"ownership", "The group has no owner, so the key can claim it."},
    [ESK_RULE_ADMIN] = {"admin", "An admin key may do everything."},
    [ESK_RULE_ALLOW] = {"allow", "An ACL allows the operation."},
    [ESK_RULE_GRANT] = {"grant", "A grant of the key permits the operation."},
    [ESK_RULE_OWNER] = {"owner", "The key owns the group."},
    [ESK_RULE_REFERENCE] =
        {"reference", "The user may read only the versions that a readable schema references."},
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

enum esk_err eski_acl_check_prepare(struct esk_request *request, struct esk_error *error) {
    struct check_call *call = esk_request_call(request, sizeof *call);
    const struct esk_input_acl_check *input = esk_input_acl_check(request);
    int operation = 0;
    int resource = 0;
    if (eski_acl_value_read(ESK_ACL_FIELD_OPERATION, input->operation, &operation, error) ||
        eski_acl_value_read(ESK_ACL_FIELD_RESOURCE, input->resource_type, &resource, error)) {
        return ESK_ERR_INVALID;
    }
    if (operation == ESK_ACL_ANY || operation == ESK_ACL_ALL || resource == ESK_ACL_ANY) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "a check needs one operation and one resource type, not all or any");
    }
    if (resource != ESK_RESOURCE_CLUSTER && input->resource_name.size == 0) {
        return esk_body_missing("resource_name", error);
    }
    if (input->has_host) {
        call->client = esk_acl_network_parse(input->host);
        if (!call->client.is_valid || call->client.prefix_bits != 8 * ESK_CLIENT_ADDRESS_BYTES) {
            return esk_fail(error, ESK_ERR_INVALID, "host must be one IP address");
        }
    }
    call->user = without_user_prefix(input->user);
    call->operation = (enum esk_acl_operation)operation;
    call->resource = (enum esk_acl_resource)resource;
    call->name = input->resource_name;
    return read_groups(request, input->groups, &call->groups, error);
}

/* Returns the need of a route that accepts an operation on the cluster instead of the checked
 * operation, or nullptr. */
static const struct esk_need *find_alternative(const struct check_call *call) {
    for (const struct esk_named_need *row = esk_named_needs; row->name != nullptr; row++) {
        const struct esk_need *need = &row->need;
        if (row->protocol == ESK_NEED_HTTP && need->or_cluster != ESK_ACL_NONE &&
            ((call->resource == ESK_RESOURCE_TOPIC && need->topic == call->operation) ||
             (call->resource == ESK_RESOURCE_SUBJECT && need->subject == call->operation))) {
            return need;
        }
    }
    return nullptr;
}

static enum esk_rule decide(struct check_call *call) {
    const struct esk_broker_shard *broker = call->request->broker;
    const struct esk_caller *user = &call->caller;
    const struct esk_need *need = find_alternative(call);
    struct esk_topic_view topic;
    if (need != nullptr) {
        return esk_need_decide(need, user, call->resource, call->name, &call->acl);
    }
    enum esk_rule rule =
        esk_broker_authorize(broker, user, call->operation, call->resource, call->name, &call->acl);
    if (call->resource == ESK_RESOURCE_TOPIC && esk_rule_permits(rule) && !user->admin &&
        esk_slice_equal(call->name, esk_slice_text(ESK_OFFSETS_VIEW_NAME)) &&
        !esk_broker_topic_find(broker, call->name, &topic) &&
        !esk_caller_has_literal_allow(user, call->operation, call->name)) {
        call->acl.size = 0;
        return ESK_RULE_NONE;
    }
    if (call->resource == ESK_RESOURCE_SUBJECT && call->operation == ESK_ACL_READ &&
        rule == ESK_RULE_NONE && esk_broker_schema_may_read(broker, user, call->name)) {
        return ESK_RULE_REFERENCE;
    }
    if (call->resource == ESK_RESOURCE_GROUP && call->operation == ESK_ACL_DELETE &&
        (rule == ESK_RULE_OWNER || rule == ESK_RULE_OWNERSHIP) &&
        !esk_broker_may_control_group(broker, user, call->operation, call->name)) {
        return ESK_RULE_NONE;
    }
    if (rule == ESK_RULE_OWNER && call->operation == ESK_ACL_ALTER_CONFIGS &&
        esk_queue_has_settings(esk_broker_group_settings(broker), call->name) &&
        !esk_broker_may_control_group(broker, user, call->operation, call->name)) {
        return ESK_RULE_NONE;
    }
    /* Changing the settings of a group does not claim it. */
    return rule == ESK_RULE_OWNERSHIP && call->operation == ESK_ACL_ALTER_CONFIGS ? ESK_RULE_NONE
                                                                                  : rule;
}

static void respond(struct check_call *call) {
    const struct esk_caller *user = &call->caller;
    const enum esk_rule rule = call->rule;
    const char *reason = call->has_expired ? "The key has expired." : rules[rule].reason;
    if (rule == ESK_RULE_ALLOW && call->acl.size == 0) {
        reason = "No ACL applies to the resource, and --allow-without-acl is set.";
    }
    /* Only the transaction coordinator knows the owner. */
    const bool is_known =
        rule != ESK_RULE_OWNERSHIP || call->resource != ESK_RESOURCE_TRANSACTIONAL_ID;
    if (!is_known) {
        reason = esk_acl_table_is_reserved(user->acls, call->resource, call->name, &call->acl)
                     ? "An ACL gives the transactional id to another user or host, so the key can "
                       "use the id only if it owns the id already."
                     : "The key can use the transactional id unless another key owns it, or it has "
                       "been used through an ACL.";
    }
    char id[ESK_KEY_ID_BYTES];
    struct esk_output_acl_check_response response = {
        .allowed = {is_known, !esk_rule_refuses(rule)},
        .rule = rules[rule].name,
        .reason = esk_text(reason),
        .key_id = eski_key_id(user->key_id, id),
        .enforced = esk_broker_auth_required(call->request->broker),
    };
    struct esk_reader reader = esk_reader(esk_buffer_slice(&call->acl));
    struct esk_acl acl;
    struct esk_output_acl_binding binding;
    if (call->acl.size > 0 && esk_acl_decode(&reader, &acl)) {
        binding =
            eski_acl_binding(&acl, rule == ESK_RULE_GRANT ? response.key_id : esk_text(nullptr));
        response.acl = &binding;
    }
    eski_acl_warn_unless_enforced(call->request);
    ESK_RESPOND(call->request, 200, acl_check_response, response);
}

static void on_described(struct esk_group_request *asked, enum esk_err err) {
    struct check_call *call = ESK_CONTAINER(asked, struct check_call, description.request);
    esk_arena_fini(&call->description.arena);
    if (err == ESK_ERR_FORBIDDEN) {
        call->rule = ESK_RULE_UNCLAIMABLE;
    } else if (err != ESK_OK && err != ESK_ERR_NOT_FOUND) {
        esk_respond_error(call->request, err, &asked->error);
        return;
    }
    respond(call);
}

static void clean(struct esk_request *request) {
    struct check_call *call = esk_request_call(request, sizeof *call);
    esk_caller_release(&call->caller);
    esk_buffer_fini(&call->acl);
}

void eski_acl_check_run(struct esk_request *request) {
    struct check_call *call = esk_request_call(request, sizeof *call);
    struct esk_error error;
    enum esk_err err = esk_broker_caller_for_check(request->broker, call->user, call->groups,
                                                   &call->caller, &error);
    if (err) {
        esk_respond_error(request, err, &error);
        return;
    }
    request->clean = clean;
    esk_caller_set_address(&call->caller, call->client.address);
    int64_t now_ms = esk_wall_ms(esk_request_options(request)->platform);
    call->has_expired =
        call->caller.key != nullptr && esk_key_has_expired(call->caller.key, now_ms);
    call->rule = call->has_expired ? ESK_RULE_NONE : decide(call);
    if (call->rule != ESK_RULE_OWNERSHIP || call->resource != ESK_RESOURCE_GROUP ||
        call->operation == ESK_ACL_DESCRIBE_CONFIGS) {
        respond(call);
        return;
    }
    /* Whether the key can claim the group depends on state that only the coordinator has. */
    call->description.request =
        (struct esk_group_request){call->name, call->caller.owner, .done = on_described};
    esk_broker_group_describe(request->broker, &call->description);
}
