/* SPDX-License-Identifier: Apache-2.0 */
/* The routes that create, list and revoke API keys, and that describe the caller. */
#include "server/http/calls/admin/keys_private.h"

#include "broker/access/namesakes.h"
#include "identity/user_groups.h"
#include "observe/limits.h"
#include "wire/http/target.h"

#include <inttypes.h>
#include <stdio.h>

/* --- Creating an API key --- */

struct create_call {
    struct esk_request *request;
    struct esk_key_creation creation;
};

/* Reads a quota or an expiry. An absent or null field leaves *limit at 0, which means none. */
static enum esk_err read_limit(const struct esk_json_value *body, const char *name, uint64_t *limit,
                               struct esk_error *error) {
    struct esk_json_value value;
    int64_t number;
    if (!esk_body_find(body, name, &value)) {
        return ESK_OK;
    }
    enum esk_err err = esk_body_integer(name, &value, 1, INT64_MAX, &number, error);
    *limit = err ? 0 : (uint64_t)number;
    return err;
}

static enum esk_err read_replaces(const struct esk_json_value *body, uint64_t *replaces,
                                  struct esk_error *error) {
    struct esk_json_value value;
    struct esk_slice text;
    if (!esk_body_find(body, "replaces", &value)) {
        return ESK_OK;
    }
    enum esk_err err = esk_body_text("replaces", &value, &text, error);
    if (err == ESK_OK && !esk_key_id_parse(text, replaces)) {
        err = esk_fail(error, ESK_ERR_INVALID,
                       "replaces must be a key_id, such as k_1f2e3d4c5b6a7988");
    }
    return err;
}

enum esk_err eski_read_key_flag(const struct esk_json_value *body, const char *name, bool *is_set,
                                struct esk_error *error) {
    struct esk_json_value value;
    if (!esk_body_find(body, name, &value)) {
        return ESK_OK;
    }
    *is_set = value.type == ESK_JSON_BOOL && value.boolean;
    return value.type == ESK_JSON_BOOL
               ? ESK_OK
               : esk_fail(error, ESK_ERR_INVALID, "%s must be true or false", name);
}

static enum esk_err read_acl(struct esk_request *request, const struct esk_json_value *object,
                             uint32_t index, struct esk_grant *grant, struct esk_error *error) {
    struct esk_json_value action;
    struct esk_json_value prefix;
    if (object->type != ESK_JSON_OBJECT) {
        return esk_fail(error, ESK_ERR_INVALID, "acls[%" PRIu32 "] must be an object, not %s",
                        index, esk_json_type_name(object->type));
    }
    if (!esk_json_find(object, "action", &action) || action.type != ESK_JSON_STRING ||
        !esk_action_parse(action.string, &grant->action)) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "acls[%" PRIu32 "].action must be read, write or admin", index);
    }
    if (!esk_json_find(object, "topic_prefix", &prefix) || prefix.type != ESK_JSON_STRING) {
        return esk_fail(error, ESK_ERR_INVALID, "acls[%" PRIu32 "].topic_prefix must be a string",
                        index);
    }
    char where[32];
    static const char *const known[] = {"action", "topic_prefix", nullptr};
    (void)snprintf(where, sizeof where, "acls[%" PRIu32 "].", index);
    grant->prefix = prefix.string;
    enum esk_err err = esk_body_check(where, object, known, error);
    return err ? err : esk_request_keep(request, &grant->prefix, error);
}

static enum esk_err read_acls(struct esk_request *request, const struct esk_json_value *array,
                              struct esk_error *error) {
    struct create_call *call = esk_request_call(request, sizeof *call);
    struct esk_key_creation *creation = &call->creation;
    if (array->type != ESK_JSON_ARRAY) {
        return esk_fail(error, ESK_ERR_INVALID, "acls must be an array, not %s",
                        esk_json_type_name(array->type));
    }
    struct esk_grant *grants =
        esk_arena_alloc_array(&request->arena, ESK_KEY_GRANTS_MAX, sizeof *grants);
    if (!grants) {
        return esk_request_out_of_memory(error);
    }
    struct esk_json_iterator iterator = esk_json_each(array);
    struct esk_json_value element;
    while (esk_json_next_element(&iterator, &element)) {
        if (creation->grant_count == ESK_KEY_GRANTS_MAX) {
            esk_limit_refuse(ESK_LIMIT_GRANTS_PER_KEY);
            return esk_fail(error, ESK_ERR_INVALID, "acls must have at most %d rules",
                            ESK_KEY_GRANTS_MAX);
        }
        uint32_t index = creation->grant_count++;
        enum esk_err err = read_acl(request, &element, index, &grants[index], error);
        if (err) {
            return err;
        }
    }
    creation->grants = grants;
    return ESK_OK;
}

enum esk_err eski_key_create_read(struct esk_request *request, const struct esk_json_value *body,
                                  struct esk_error *error) {
    struct create_call *call = esk_request_call(request, sizeof *call);
    struct esk_key_creation *creation = &call->creation;
    struct esk_json_value value;
    enum esk_err err =
        esk_json_find(body, "name", &value) ? ESK_OK : esk_body_missing("name", error);
    if (err == ESK_OK) {
        err = esk_body_text("name", &value, &creation->name, error);
    }
    if (err == ESK_OK) {
        err = esk_request_keep(request, &creation->name, error);
    }
    if (err == ESK_OK && esk_body_find(body, "acls", &value)) {
        err = read_acls(request, &value, error);
    }
    if (err == ESK_OK) {
        err = read_limit(body, "produce_bytes_per_sec", &creation->produce_bytes_per_sec, error);
    }
    if (err == ESK_OK) {
        err = read_limit(body, "consume_bytes_per_sec", &creation->consume_bytes_per_sec, error);
    }
    if (err == ESK_OK) {
        err = read_replaces(body, &creation->replaces, error);
    }
    err = err ? err : eski_read_key_flag(body, "if_not_exists", &creation->needs_new_name, error);
    err = err ? err : eski_read_key_flag(body, "inherit_acls", &creation->inherits_acls, error);
    creation->checks_name = true;
    /* A field that is null removes the limit. */
    creation->inherits.grants = !esk_json_find(body, "acls", &value);
    creation->inherits.produce_quota = !esk_json_find(body, "produce_bytes_per_sec", &value);
    creation->inherits.consume_quota = !esk_json_find(body, "consume_bytes_per_sec", &value);
    creation->inherits.expiry = !esk_json_find(body, "expires_ms", &value);
    uint64_t expires_ms = 0;
    err = err ? err : read_limit(body, "expires_ms", &expires_ms, error);
    creation->expires_ms = (int64_t)expires_ms;
    return err ? err : esk_key_creation_check(creation, error);
}

static void write_id(struct esk_json_writer *writer, const char *name, uint64_t id) {
    char text[ESK_KEY_ID_BYTES];
    esk_key_id_format(id, text);
    esk_json_add_text(writer, name, text);
}

void eski_write_quota(struct esk_json_writer *writer, const char *name, uint64_t quota) {
    esk_json_add_uint64_or_null(writer, name, quota > 0, quota);
}

/* Writes a key's JSON object but leaves it open, so that the secret can be added. */
static void write_key(struct esk_json_writer *writer, const struct esk_key_description *key) {
    esk_json_open_object(writer);
    write_id(writer, "key_id", key->id);
    esk_json_write_key(writer, "name");
    esk_json_write_string(writer, key->name);
    esk_json_write_key(writer, "acls");
    esk_json_open_array(writer);
    for (uint32_t i = 0; i < key->grant_count; i++) {
        esk_json_open_object(writer);
        esk_json_write_key(writer, "action");
        esk_json_write_text(writer, esk_action_name(key->grants[i].action));
        esk_json_write_key(writer, "topic_prefix");
        esk_json_write_string(writer, key->grants[i].prefix);
        esk_json_close_object(writer);
    }
    esk_json_close_array(writer);
    eski_write_quota(writer, "produce_bytes_per_sec", key->produce_bytes_per_sec);
    eski_write_quota(writer, "consume_bytes_per_sec", key->consume_bytes_per_sec);
    if (key->replaces) {
        write_id(writer, "replaces", key->replaces);
    }
    esk_json_write_key(writer, "created_ms");
    esk_json_write_int64(writer, key->created_ms);
    if (key->expires_ms != 0) {
        esk_json_add_uint64(writer, "expires_ms", (uint64_t)key->expires_ms);
    }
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
    struct esk_json_writer writer = esk_respond_begin(request);
    esk_json_open_object(&writer);
    write_id(&writer, "key_id", key_id);
    esk_json_write_key(&writer, "name");
    esk_json_write_string(&writer, request->target);
    if (password_matches != nullptr) {
        esk_json_write_key(&writer, "password_matches");
        esk_json_write_bool(&writer, *password_matches);
    }
    eski_write_warning(&writer, request);
    esk_json_close_object(&writer);
    esk_respond(request, 200);
}

void eski_warn_of_login_name(struct esk_request *request, struct esk_slice name) {
    if (memchr(name.data, ':', name.size) != nullptr) {
        esk_request_warn(request, ESK_COLON_IN_NAME_WARNING);
    }
}

void eski_write_warning(struct esk_json_writer *writer, const struct esk_request *request) {
    if (request->response.warning != nullptr) {
        esk_json_add_text(writer, "warning", request->response.warning);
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
    struct esk_json_writer writer = esk_respond_begin(request);
    write_key(&writer, &key);
    esk_json_write_key(&writer, "secret");
    esk_json_write_text(&writer, creation->secret);
    eski_write_warning(&writer, request);
    esk_json_close_object(&writer);
    esk_respond(request, 201);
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

/* Returns an upper bound for the size of a key's JSON. */
static size_t bound_of(const struct esk_key_description *key) {
    size_t size = 512 + 6 * key->name.size;
    for (uint32_t i = 0; i < key->grant_count; i++) {
        size += 64 + key->grants[i].prefix.size;
    }
    return size;
}

static bool fill_keys(struct esk_request *request, struct esk_buffer *out) {
    struct list_call *call = esk_request_call(request, sizeof *call);
    const struct esk_key_list *list = &call->list;
    struct esk_json_writer writer = esk_json_writer(out);
    if (request->position == 0) {
        esk_json_open_object(&writer);
        esk_json_write_key(&writer, "keys");
        esk_json_open_array(&writer);
    }
    writer.comma = request->position > 0;
    while (request->position < list->count) {
        const struct esk_key_description *key = &list->keys[request->position]->about;
        if (out->size + bound_of(key) > ESK_FILL_BYTES) {
            return false;
        }
        int64_t used_ms = esk_key_last_used_ms(list->keys[request->position++]);
        write_key(&writer, key);
        if (used_ms != 0) {
            esk_json_add_uint64(&writer, "last_used_ms", (uint64_t)used_ms);
        }
        esk_json_close_object(&writer);
    }
    esk_json_close_array(&writer);
    esk_json_close_object(&writer);
    return true;
}

static void clean_list(struct esk_request *request) {
    struct list_call *call = esk_request_call(request, sizeof *call);
    esk_key_list_fini(&call->list);
}

void eski_key_list_run(struct esk_request *request) {
    struct list_call *call = esk_request_call(request, sizeof *call);
    esk_broker_key_list(request->broker, &call->list);
    request->clean = clean_list;
    esk_respond_fill(request, fill_keys);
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
    const struct esk_node_set *missing = &change->missing;
    struct esk_json_writer writer = esk_respond_begin(request);
    esk_json_open_object(&writer);
    if (missing->count > 0) {
        eski_write_nodes(&writer, "missing_nodes", missing);
    }
    esk_json_close_object(&writer);
    esk_respond(request, missing->count > 0 ? 202 : 200);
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

static void write_user(struct esk_json_writer *writer, const struct esk_caller *caller) {
    esk_json_write_key(writer, "user");
    esk_json_write_string(writer, esk_caller_name(caller));
    esk_json_write_key(writer, "groups");
    esk_json_open_array(writer);
    for (struct esk_slice rest = esk_caller_groups(caller), name;
         esk_user_groups_next(&rest, &name);) {
        esk_json_write_string(writer, name);
    }
    esk_json_close_array(writer);
}

/* The console shows these names beside the ids, also to users who may not read /cluster. */
static void write_node_names(struct esk_json_writer *writer, const struct esk_broker_shard *shard) {
    struct esk_node_view nodes[ESK_NODES_MAX];
    uint32_t count = esk_broker_nodes(shard, nodes);
    esk_json_write_key(writer, "nodes");
    esk_json_open_array(writer);
    for (uint32_t i = 0; i < count; i++) {
        esk_json_open_object(writer);
        esk_json_add_uint64(writer, "node", nodes[i].id);
        esk_json_add_text(writer, "name", esk_broker_node_name(shard, nodes[i].id));
        esk_json_close_object(writer);
    }
    esk_json_close_array(writer);
}

struct whoami_call {
    struct esk_request *request;
    struct esk_query_parameter topic;
};

enum esk_err eski_whoami_read(struct esk_request *request, const struct esk_json_value *,
                              struct esk_error *error) {
    struct whoami_call *call = esk_request_call(request, sizeof *call);
    call->topic = (struct esk_query_parameter){.name = "topic", .is_text = true};
    return esk_query_read(request, &call->topic, 1, error);
}

void eski_whoami_run(struct esk_request *request) {
    const struct whoami_call *call = esk_request_call(request, sizeof *call);
    struct esk_json_writer writer = esk_respond_begin(request);
    esk_json_open_object(&writer);
    esk_json_add_text(&writer, "auth",
                      esk_broker_auth_required(request->broker) ? "required" : "off");
    esk_json_write_key(&writer, "admin");
    esk_json_write_bool(&writer, request->caller.admin);
    if (call->topic.is_given) {
        esk_json_write_key(&writer, "may_write");
        esk_json_write_bool(&writer,
                            esk_caller_may(&request->caller, ESK_ACTION_WRITE, call->topic.text));
    }
    if (!request->caller.admin &&
        (esk_acl_table_count(request->caller.acls) > 0 ||
         esk_acl_table_is_open(request->caller.acls, ESK_RESOURCE_TOPIC, esk_slice("", 0)))) {
        esk_json_write_key(&writer, "acls_apply");
        esk_json_write_bool(&writer, true);
    }
    if (!esk_broker_is_standalone(request->broker)) {
        write_node_names(&writer, request->broker);
    }
    if (request->caller.keyless_name != nullptr) {
        write_user(&writer, &request->caller);
    }
    esk_json_write_key(&writer, "key");
    if (request->caller.key) {
        write_key(&writer, &request->caller.key->about);
        esk_json_close_object(&writer);
    } else {
        esk_json_write_null(&writer);
    }
    esk_json_close_object(&writer);
    esk_respond(request, 200);
}
