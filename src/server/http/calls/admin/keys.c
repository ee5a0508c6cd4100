/* SPDX-License-Identifier: Apache-2.0 */
/* The routes that create, list and revoke API keys, and that describe the caller. */
#include "server/http/calls/admin/keys_private.h"
#include "server/http/calls/api_admin.h"
#include "server/http/calls/api_users.h"

#include "broker/access/namesakes.h"
#include "identity/user_groups.h"
#include "observe/limits.h"
#include "wire/http/target.h"

/* --- Creating an API key --- */

struct create_call {
    struct esk_request *request;
    struct esk_key_creation creation;
};

static enum esk_err read_grants(struct esk_request *request, struct esk_key_creation *creation,
                                struct esk_error *error) {
    const struct esk_input_key_create *input = esk_input_key_create(request);
    if (input->acls.count > ESK_KEY_GRANTS_MAX) {
        esk_limit_refuse(ESK_LIMIT_GRANTS_PER_KEY);
        return esk_fail(error, ESK_ERR_INVALID, "acls must have at most %d rules",
                        ESK_KEY_GRANTS_MAX);
    }
    struct esk_grant *grants =
        esk_arena_alloc_array(&request->arena, input->acls.count, sizeof *grants);
    if (grants == nullptr) {
        return esk_request_out_of_memory(error);
    }
    static_assert((int)ESK_INPUT_GRANT_ACTION_WRITE == ESK_ACTION_WRITE &&
                  (int)ESK_INPUT_GRANT_ACTION_ADMIN == ESK_ACTION_ADMIN);
    for (uint32_t i = 0; i < input->acls.count; i++) {
        const struct esk_input_grant *grant = &input->acls.items[i];
        grants[i] = (struct esk_grant){(enum esk_action)grant->action, grant->topic_prefix};
    }
    creation->grants = grants;
    creation->grant_count = input->acls.count;
    return ESK_OK;
}

enum esk_err eski_key_create_prepare(struct esk_request *request, struct esk_error *error) {
    struct create_call *call = esk_request_call(request, sizeof *call);
    const struct esk_input_key_create *input = esk_input_key_create(request);
    struct esk_key_creation *creation = &call->creation;
    creation->name = input->name;
    creation->checks_name = true;
    creation->needs_new_name = input->if_not_exists;
    creation->inherits_acls = input->inherit_acls;
    /* A limit of 0 means none, and a field that is null removes the limit. */
    creation->produce_bytes_per_sec = input->produce_bytes_per_sec;
    creation->consume_bytes_per_sec = input->consume_bytes_per_sec;
    creation->expires_ms = (int64_t)input->expires_ms;
    creation->inherits.grants = !input->has_acls && !input->nulls_acls;
    creation->inherits.produce_quota =
        !input->has_produce_bytes_per_sec && !input->nulls_produce_bytes_per_sec;
    creation->inherits.consume_quota =
        !input->has_consume_bytes_per_sec && !input->nulls_consume_bytes_per_sec;
    creation->inherits.expiry = !input->has_expires_ms && !input->nulls_expires_ms;
    if (input->has_replaces && !esk_key_id_parse(input->replaces, &creation->replaces)) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "replaces must be a key_id, such as k_1f2e3d4c5b6a7988");
    }
    enum esk_err err = input->has_acls ? read_grants(request, creation, error) : ESK_OK;
    return err ? err : esk_key_creation_check(creation, error);
}

static void write_grant(struct esk_json_writer *writer, const void *grants, size_t index) {
    const struct esk_grant *grant = (const struct esk_grant *)grants + index;
    ESK_WRITE(writer, grant,
              {.action = esk_action_name(grant->action), .topic_prefix = grant->prefix});
}

/* The result points into `key`, and into `ids`, which is room for its texts. */
static struct esk_output_api_key key_of(const struct esk_key_description *key,
                                        char ids[2][ESK_KEY_ID_BYTES]) {
    return (struct esk_output_api_key){
        .key_id = eski_key_id(key->id, ids[0]),
        .name = key->name,
        .acls = {write_grant, key->grants, key->grant_count},
        .produce_bytes_per_sec = {key->produce_bytes_per_sec > 0, key->produce_bytes_per_sec},
        .consume_bytes_per_sec = {key->consume_bytes_per_sec > 0, key->consume_bytes_per_sec},
        .replaces = eski_key_id(key->replaces, ids[1]),
        .created_ms = key->created_ms,
        .expires_ms = {key->expires_ms != 0, key->expires_ms},
    };
}

/* Erases the secret from the request's memory. */
static void wipe(struct esk_request *request) {
    struct create_call *call = esk_request_call(request, sizeof *call);
    esk_secret_wipe(call->creation.secret, sizeof call->creation.secret);
    if (request->text.size) {
        esk_secret_wipe(request->text.data, request->text.size);
    }
}

void eski_respond_existing(struct esk_request *request, uint64_t key_id,
                           const bool *password_matches) {
    char id[ESK_KEY_ID_BYTES];
    struct esk_key *key;
    esk_key_id_format(key_id, id);
    if (esk_broker_key_find(request->broker, esk_slice_text(id), &key, nullptr) == ESK_OK &&
        esk_key_has_expired(key, esk_wall_ms(esk_request_options(request)->platform))) {
        esk_request_warn(request, "the key %s has this name, but has expired; replace or revoke it",
                         id);
    }
    request->skips_audit = true;
    ESK_RESPOND(
        request, 200, user_create_response,
        {.key_id = esk_text(id),
         .name = request->target,
         .password_matches = {password_matches != nullptr, password_matches && *password_matches},
         .warning = esk_text(request->response.warning)});
}

void eski_warn_of_login_name(struct esk_request *request, struct esk_slice name) {
    if (memchr(name.data, ':', name.size) != nullptr) {
        esk_request_warn(request, ESK_COLON_IN_NAME_WARNING);
    }
}

/* No ALLOW names the key yet. One that is added later may be meant for either key. */
static void warn_of_namesake(struct esk_request *request, const struct esk_key_creation *creation) {
    char other[ESK_KEY_ID_BYTES];
    esk_key_id_format(creation->namesake_id, other);
    if (creation->takes_name) {
        esk_request_warn(request,
                         "the key %s has this name too, so an ACL that allows the name will work "
                         "for neither key; allow such keys by their ids, and rotate a key by "
                         "replacing it",
                         other);
    }
}

static void created(struct esk_key_creation *creation, enum esk_err err) {
    struct esk_request *request = ESK_CONTAINER(creation, struct create_call, creation)->request;
    if (err == ESK_ERR_CONFLICT && creation->needs_new_name && creation->namesake_id != 0) {
        eski_respond_existing(request, creation->namesake_id, nullptr);
        return;
    }
    if (err) {
        esk_respond_error(request, err, &creation->error);
        return;
    }
    warn_of_namesake(request, creation);
    if (creation->loses_allows) {
        esk_request_warn(request, "the ACLs that allow the replaced key's name do not apply to the "
                                  "new name; keep the name, or add them for the new one");
    }
    eski_warn_of_login_name(request, creation->name);
    const struct esk_key_description key = {
        .id = creation->key_id,
        .replaces = creation->replaces,
        .created_ms = creation->created_ms,
        .expires_ms = creation->expires_ms,
        .produce_bytes_per_sec = creation->produce_bytes_per_sec,
        .consume_bytes_per_sec = creation->consume_bytes_per_sec,
        .name = creation->name,
        .grants = creation->grants,
        .grant_count = creation->grant_count,
    };
    char *id = esk_arena_alloc(&request->arena, ESK_KEY_ID_BYTES);
    if (id) {
        esk_key_id_format(creation->key_id, id);
        request->target = esk_slice_text(id);
    }
    request->clean = wipe;
    request->response.no_store = true;
    char ids[2][ESK_KEY_ID_BYTES];
    ESK_RESPOND(request, 201, created_key,
                {.api_key = key_of(&key, ids),
                 .secret = esk_text(creation->secret),
                 .warning = esk_text(request->response.warning)});
}

bool eski_admit_key_name(struct esk_request *request, bool inherits_acls) {
    struct esk_error error;
    if (inherits_acls || esk_request_options(request)->oidc == nullptr ||
        esk_namesakes_check_token(request->broker, request->target, &error) == ESK_OK) {
        return true;
    }
    esk_respond_error(request, error.code, &error);
    return false;
}

static void audit_allow(struct esk_key_creation *creation, const struct esk_acl *acl) {
    eski_acl_audit(ESK_CONTAINER(creation, struct create_call, creation)->request, acl);
}

void eski_key_create_run(struct esk_request *request) {
    struct create_call *call = esk_request_call(request, sizeof *call);
    request->target = call->creation.name;
    call->creation.allowed = audit_allow;
    call->creation.done = created;
    if (eski_admit_key_name(request, call->creation.inherits_acls)) {
        esk_broker_key_create(request->broker, &call->creation);
    }
}

/* --- Listing API keys --- */

struct list_call {
    struct esk_request *request;
    struct esk_key_list list;
};

static void write_key(struct esk_json_writer *writer, const void *context, size_t index) {
    const struct esk_key_list *list = context;
    char ids[2][ESK_KEY_ID_BYTES];
    struct esk_output_api_key key = key_of(&list->keys[index]->about, ids);
    key.last_used_ms.value = esk_key_last_used_ms(list->keys[index]);
    key.last_used_ms.is_set = key.last_used_ms.value != 0;
    ESK_WRITE(writer, api_key, key);
}

static void clean_list(struct esk_request *request) {
    struct list_call *call = esk_request_call(request, sizeof *call);
    esk_key_list_fini(&call->list);
}

void eski_key_list_run(struct esk_request *request) {
    struct list_call *call = esk_request_call(request, sizeof *call);
    esk_broker_key_list(request->broker, &call->list);
    request->clean = clean_list;
    ESK_RESPOND_IN_PIECES(request, 200, key_list_response,
                          {.keys = {write_key, &call->list, call->list.count}});
}

/* --- Revoking an API key --- */

struct revoke_call {
    struct esk_request *request;
    struct esk_key_revocation revocation;
    char key_id[ESK_KEY_ID_BYTES];
};

/* Returns the id of the key that the path names, or 0. Whoever finds a leaked secret does not know
 * its key's id, so the path may have the secret instead. */
static uint64_t find_named_key(struct esk_request *request) {
    struct esk_slice given;
    uint64_t id = 0;
    if (esk_http_percent_decode(request->parameters[0], &request->arena, &given) &&
        !esk_key_id_parse(given, &id)) {
        struct esk_caller holder;
        (void)esk_broker_authenticate(request->broker, given, &holder, &request->error);
        id = holder.key_id != 0 ? holder.key_id : holder.proved_key_id;
        esk_caller_release(&holder);
    }
    return id;
}

void eski_respond_to_change(struct esk_request *request, const struct esk_change *change,
                            enum esk_err err) {
    if (err) {
        esk_respond_error(request, err, &change->error);
        return;
    }
    /* The responses to the other changes have the same field. */
    ESK_RESPOND(request, change->missing.count > 0 ? 202 : 200, key_revoke_response,
                {.missing_nodes = eski_nodes(&change->missing)});
}

void eski_respond_to_revocation(struct esk_request *request,
                                const struct esk_key_revocation *revocation, enum esk_err err) {
    if (err == ESK_OK && revocation->leaves_super_user) {
        esk_request_warn(request, "--super-users still makes a certificate or token with this name "
                                  "an admin; remove the name there unless one needs it");
    } else if (err == ESK_OK && revocation->leaves_allows) {
        esk_request_warn(request,
                         "the ACLs for this name stay, and apply to a certificate or token "
                         "with the name; remove them with `esk acl remove` unless one needs them");
    }
    eski_respond_to_change(request, &revocation->change, err);
}

static void revoked(struct esk_key_revocation *revocation, enum esk_err err) {
    eski_respond_to_revocation(ESK_CONTAINER(revocation, struct revoke_call, revocation)->request,
                               revocation, err);
}

void eski_key_revoke_run(struct esk_request *request) {
    struct revoke_call *call = esk_request_call(request, sizeof *call);
    call->revocation.key_id = find_named_key(request);
    if (call->revocation.key_id == 0) {
        esk_respond_error_text(
            request, ESK_ERR_NOT_FOUND,
            "no such key: give a key_id, which is k_ and 16 digits, or a secret");
        return;
    }
    esk_key_id_format(call->revocation.key_id, call->key_id);
    request->target = esk_slice_text(call->key_id);
    call->revocation.done = revoked;
    esk_broker_key_revoke(request->broker, &call->revocation);
}

/* --- Describing the caller (whoami) --- */

static void write_groups(struct esk_json_writer *writer, const void *caller, size_t) {
    for (struct esk_slice rest = esk_caller_groups(caller), name;
         esk_user_groups_next(&rest, &name);) {
        esk_json_write_string(writer, name);
    }
}

/* The console shows these names beside the ids, also to users who may not read /cluster. */
static void write_node_names(struct esk_json_writer *writer, const void *shard, size_t) {
    struct esk_node_view nodes[ESK_NODES_MAX];
    uint32_t count = esk_broker_nodes(shard, nodes);
    for (uint32_t i = 0; i < count; i++) {
        ESK_WRITE(
            writer, node_name,
            {.node = nodes[i].id, .name = esk_text(esk_broker_node_name(shard, nodes[i].id))});
    }
}

void eski_whoami_run(struct esk_request *request) {
    const struct esk_input_whoami *input = esk_input_whoami(request);
    const struct esk_caller *caller = &request->caller;
    const bool is_keyless = caller->keyless_name != nullptr;
    const bool acls_apply =
        !caller->admin &&
        (esk_acl_table_count(caller->acls) > 0 ||
         esk_acl_table_is_open(caller->acls, ESK_RESOURCE_TOPIC, esk_slice("", 0)));
    const bool may_write =
        input->has_topic && esk_caller_may(caller, ESK_ACTION_WRITE, input->topic);
    char ids[2][ESK_KEY_ID_BYTES];
    struct esk_output_api_key key;
    if (caller->key != nullptr) {
        key = key_of(&caller->key->about, ids);
    }
    ESK_RESPOND(
        request, 200, whoami_response,
        {.auth = esk_broker_auth_required(request->broker) ? "required" : "off",
         .admin = caller->admin,
         .may_write = {input->has_topic, may_write},
         .acls_apply = {acls_apply, true},
         .nodes = {write_node_names, request->broker, !esk_broker_is_standalone(request->broker)},
         .user = is_keyless ? esk_caller_name(caller) : esk_text(nullptr),
         .groups = {write_groups, caller, is_keyless},
         .key = caller->key != nullptr ? &key : nullptr});
}
