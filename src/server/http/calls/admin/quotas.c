/* SPDX-License-Identifier: Apache-2.0 */
/* The routes that list and change quotas. They show the same entities as Kafka's APIs, so the
 * quotas of an API key appear as those of its user. */
#include "server/http/calls/admin/keys_private.h"

#include "broker/access/client_quotas.h"

#include <stdlib.h>

#define DEFAULT_NAME "<default>" /* As Kafka's tools print it. */

static const char *const members[] = {
    [ESK_QUOTA_PRODUCE] = "produce_bytes_per_sec",
    [ESK_QUOTA_CONSUME] = "consume_bytes_per_sec",
    "user",
    "client_id",
    "not_enforced", /* Ignored, so that a listed quota can be sent back. */
    nullptr};

static void write_part(struct esk_json_writer *writer, const char *member,
                       enum esk_quota_match match, struct esk_slice name) {
    if (match != ESK_QUOTA_MATCH_NONE) {
        esk_json_write_key(writer, member);
        esk_json_write_string(writer,
                              match == ESK_QUOTA_MATCH_NAME ? name : esk_slice_text(DEFAULT_NAME));
    }
}

static void write_unenforced(struct esk_json_writer *writer, const struct esk_client_quota *quota) {
    struct esk_buffer text = {0};
    for (size_t i = 0; i < ESK_UNENFORCED_COUNT; i++) {
        if (quota->unenforced[i] > 0) {
            esk_buffer_format(&text, "%s%s=%.15g", text.size > 0 ? "," : "",
                              esk_unenforced_quota_names[i], quota->unenforced[i]);
        }
    }
    if (text.size > 0) {
        esk_json_write_key(writer, "not_enforced");
        esk_json_write_string(writer, esk_buffer_slice(&text));
    }
    esk_buffer_fini(&text);
}

static void write_quota(struct esk_json_writer *writer, const struct esk_client_quota *quota) {
    if (!esk_client_quota_has_rates(quota) && !esk_client_quota_has_unenforced(quota)) {
        return;
    }
    esk_json_open_object(writer);
    write_part(writer, "user", quota->entity.user_match, quota->entity.user);
    write_part(writer, "client_id", quota->entity.client_match, quota->entity.client_id);
    for (size_t i = 0; i < 2; i++) {
        eski_write_quota(writer, members[i], quota->rates[i]);
    }
    write_unenforced(writer, quota);
    esk_json_close_object(writer);
}

/* Names the key by its id if other keys have the same name. */
static void write_key_quota(struct esk_json_writer *writer, const struct esk_key *key,
                            struct esk_client_quota *sorted, size_t count) {
    char id[ESK_KEY_ID_BYTES];
    esk_key_id_format(key->about.id, id);
    struct esk_client_quota quota = {
        .entity = {.user_match = ESK_QUOTA_MATCH_NAME,
                   .user =
                       esk_list_empty(&key->same_name_link) ? key->about.name : esk_slice_text(id)},
        .rates = {key->about.produce_bytes_per_sec, key->about.consume_bytes_per_sec}};
    esk_client_quotas_move_unenforced(sorted, count, &quota);
    write_quota(writer, &quota);
}

void eski_quota_list_run(struct esk_request *request) {
    const struct esk_client_quotas *stored = esk_broker_client_quotas(request->broker);
    struct esk_client_quota *quotas = esk_client_quotas_sorted(stored);
    struct esk_key_list keys;
    esk_broker_key_list(request->broker, &keys);
    struct esk_json_writer writer = esk_respond_begin(request);
    esk_json_open_object(&writer);
    esk_json_write_key(&writer, "quotas");
    esk_json_open_array(&writer);
    for (size_t i = 0; i < keys.count; i++) {
        write_key_quota(&writer, keys.keys[i], quotas, stored->by_entity.count);
    }
    for (size_t i = 0; i < stored->by_entity.count; i++) {
        write_quota(&writer, &quotas[i]);
    }
    esk_json_close_array(&writer);
    esk_json_close_object(&writer);
    esk_key_list_fini(&keys);
    free(quotas);
    esk_respond(request, 200);
}

/* --- Changing a quota --- */

struct put_call {
    struct esk_request *request;
    struct esk_client_quota_change operation;
    struct esk_key_edit edit;
    struct esk_key_editing editing;
};

static enum esk_err read_part(struct esk_request *request, const struct esk_json_value *body,
                              const char *member, enum esk_quota_match *match,
                              struct esk_slice *name, struct esk_error *error) {
    struct esk_json_value value;
    if (!esk_json_find(body, member, &value)) {
        return ESK_OK;
    }
    enum esk_err err = esk_body_text(member, &value, name, error);
    *match = esk_slice_equal(*name, esk_slice_text(DEFAULT_NAME)) ? ESK_QUOTA_MATCH_DEFAULT
                                                                  : ESK_QUOTA_MATCH_NAME;
    return err ? err : esk_request_keep(request, name, error);
}

/* Refuses the spellings of ACLs, with which a quota would apply to nobody. */
static enum esk_err check_user(struct esk_slice user, struct esk_error *error) {
    const size_t size = strlen(ESK_USER_PREFIX);
    if (user.size >= size && strncasecmp((const char *)user.data, ESK_USER_PREFIX, size) == 0) {
        return esk_fail(error, ESK_ERR_INVALID, "a quota names its user without " ESK_USER_PREFIX);
    }
    if (esk_slice_equal(user, esk_slice_text("*"))) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "a quota for every user has the user " DEFAULT_NAME ", not *");
    }
    return eski_has_outer_space(user)
               ? esk_fail(error, ESK_ERR_INVALID, "user must not begin or end with a space")
               : ESK_OK;
}

enum esk_err eski_quota_put_read(struct esk_request *request, const struct esk_json_value *body,
                                 struct esk_error *error) {
    struct put_call *call = esk_request_call(request, sizeof *call);
    struct esk_quota_entity *entity = &call->operation.quota.entity;
    enum esk_err err = read_part(request, body, "user", &entity->user_match, &entity->user, error);
    err = err ? err
              : read_part(request, body, "client_id", &entity->client_match, &entity->client_id,
                          error);
    for (size_t i = 0; i < 2 && err == ESK_OK; i++) {
        struct esk_json_value value;
        int64_t rate = 0;
        bool is_given = esk_json_find(body, members[i], &value);
        if (is_given && value.type != ESK_JSON_NULL) {
            err = esk_body_integer(members[i], &value, 1, INT64_MAX, &rate, error);
        }
        call->operation.quota.rates[i] = is_given ? (uint64_t)rate : ESK_QUOTA_UNCHANGED;
    }
    for (size_t i = 0; i < ESK_UNENFORCED_COUNT; i++) {
        const uint64_t *rates = call->operation.quota.rates;
        call->operation.changes_unenforced[i] = rates[0] == 0 && rates[1] == 0;
    }
    const uint64_t *given = call->operation.quota.rates;
    const bool sets_rate = (given[0] != 0 && given[0] != ESK_QUOTA_UNCHANGED) ||
                           (given[1] != 0 && given[1] != ESK_QUOTA_UNCHANGED);
    err = err || !sets_rate ? err : check_user(entity->user, error);
    return err ? err : esk_quota_entity_check(entity, error);
}

static void on_key_edited(struct esk_key_editing *editing, enum esk_err err) {
    eski_respond_to_change(ESK_CONTAINER(editing, struct put_call, editing)->request,
                           &editing->change, err);
}

static void on_changed(struct esk_change *change, enum esk_err err) {
    struct put_call *call = ESK_CONTAINER(change, struct put_call, operation.change);
    if (err == ESK_OK && call->editing.edit != nullptr) {
        esk_broker_key_edit(call->request->broker, &call->editing);
    } else {
        eski_respond_to_change(call->request, change, err);
    }
}

/* Names the entity for the audit trail, as in "user=ann,client-id=app". */
static void set_target(struct esk_request *request, const struct esk_quota_entity *entity) {
    struct esk_buffer text = {0};
    if (entity->user_match != ESK_QUOTA_MATCH_NONE) {
        esk_buffer_append_text(&text, "user=");
        esk_buffer_append(&text, entity->user.data, entity->user.size);
    }
    if (entity->client_match != ESK_QUOTA_MATCH_NONE) {
        esk_buffer_append_text(&text, text.size > 0 ? ",client-id=" : "client-id=");
        esk_buffer_append(&text, entity->client_id.data, entity->client_id.size);
    }
    request->target = esk_arena_copy(&request->arena, esk_buffer_slice(&text));
    esk_buffer_fini(&text);
}

void eski_quota_put_run(struct esk_request *request) {
    struct put_call *call = esk_request_call(request, sizeof *call);
    struct esk_client_quota *quota = &call->operation.quota;
    set_target(request, &quota->entity);
    if (esk_broker_quota_is_of_key(request->broker, &quota->entity)) {
        call->edit = (struct esk_key_edit){.kind = ESK_KEY_SET_QUOTAS,
                                           .user = quota->entity.user,
                                           .rates = {quota->rates[0], quota->rates[1]}};
        call->editing = (struct esk_key_editing){.edit = &call->edit, .done = on_key_edited};
        quota->rates[0] = quota->rates[1] = ESK_QUOTA_UNCHANGED;
    }
    call->operation.change.done = on_changed;
    if (call->editing.edit == nullptr || call->operation.changes_unenforced[0]) {
        esk_broker_client_quota_change(request->broker, &call->operation);
    } else {
        on_changed(&call->operation.change, ESK_OK);
    }
}
