/* SPDX-License-Identifier: Apache-2.0 */
/* The routes that list and change quotas. They show the same entities as Kafka's APIs, so the
 * quotas of an API key appear as those of its user. */
#include "server/http/calls/admin/keys_private.h"
#include "server/http/calls/api_users.h"

#include "broker/access/client_quotas.h"

#include <stdlib.h>

#define DEFAULT_NAME "<default>" /* As Kafka's tools print it. */

static struct esk_slice name_of(enum esk_quota_match match, struct esk_slice name) {
    return match == ESK_QUOTA_MATCH_NAME
               ? name
               : esk_text(match == ESK_QUOTA_MATCH_NONE ? nullptr : DEFAULT_NAME);
}

static void write_quota(struct esk_json_writer *writer, const struct esk_client_quota *quota) {
    const uint64_t produce = quota->rates[ESK_QUOTA_PRODUCE],
                   consume = quota->rates[ESK_QUOTA_CONSUME];
    const struct esk_output_quota_rates rates = {
        .user = name_of(quota->entity.user_match, quota->entity.user),
        .client_id = name_of(quota->entity.client_match, quota->entity.client_id),
        .produce_bytes_per_sec = {produce > 0, produce},
        .consume_bytes_per_sec = {consume > 0, consume},
    };
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer text = {0};
    for (size_t i = 0; i < ESK_UNENFORCED_COUNT; i++) {
        if (quota->unenforced[i] > 0) {
            esk_buffer_format(&text, "%s%s=%.15g", text.size > 0 ? "," : "",
                              esk_unenforced_quota_names[i], quota->unenforced[i]);
        }
    }
    if (esk_client_quota_has_unenforced(quota)) {
        ESK_WRITE(writer, quota, {.quota_rates = rates, .not_enforced = esk_buffer_slice(&text)});
    } else if (esk_client_quota_has_rates(quota)) {
        ESK_WRITE(writer, quota_rates, rates);
    }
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

static void write_quotas(struct esk_json_writer *writer, const void *context, size_t) {
    const struct esk_request *request = context;
    const struct esk_client_quotas *stored = esk_broker_client_quotas(request->broker);
    struct esk_client_quota *quotas = esk_client_quotas_sorted(stored);
    struct esk_key_list keys;
    esk_broker_key_list(request->broker, &keys);
    for (size_t i = 0; i < keys.count; i++) {
        write_key_quota(writer, keys.keys[i], quotas, stored->by_entity.count);
    }
    for (size_t i = 0; i < stored->by_entity.count; i++) {
        write_quota(writer, &quotas[i]);
    }
    esk_key_list_fini(&keys);
    free(quotas);
}

void eski_quota_list_run(struct esk_request *request) {
    ESK_RESPOND(request, 200, quota_list_response, {.quotas = {write_quotas, request, 1}});
}

/* --- Changing a quota --- */

struct put_call {
    struct esk_request *request;
    struct esk_client_quota_change operation;
    struct esk_key_edit edit;
    struct esk_key_editing editing;
};

static enum esk_quota_match match_of(struct esk_slice name) {
    return name.data == nullptr                                  ? ESK_QUOTA_MATCH_NONE
           : esk_slice_equal(name, esk_slice_text(DEFAULT_NAME)) ? ESK_QUOTA_MATCH_DEFAULT
                                                                 : ESK_QUOTA_MATCH_NAME;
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

/* `not_enforced` is ignored, so that a listed quota can be sent back. */
enum esk_err eski_quota_put_prepare(struct esk_request *request, struct esk_error *error) {
    struct put_call *call = esk_request_call(request, sizeof *call);
    const struct esk_input_quota_put *input = esk_input_quota_put(request);
    struct esk_client_quota *quota = &call->operation.quota;
    const bool sets_produce = input->has_produce_bytes_per_sec,
               sets_consume = input->has_consume_bytes_per_sec;
    const bool removes_produce = input->nulls_produce_bytes_per_sec,
               removes_consume = input->nulls_consume_bytes_per_sec;
    quota->entity = (struct esk_quota_entity){.user_match = match_of(input->user),
                                              .user = input->user,
                                              .client_match = match_of(input->client_id),
                                              .client_id = input->client_id};
    quota->rates[ESK_QUOTA_PRODUCE] =
        sets_produce || removes_produce ? input->produce_bytes_per_sec : ESK_QUOTA_UNCHANGED;
    quota->rates[ESK_QUOTA_CONSUME] =
        sets_consume || removes_consume ? input->consume_bytes_per_sec : ESK_QUOTA_UNCHANGED;
    for (size_t i = 0; i < ESK_UNENFORCED_COUNT; i++) {
        call->operation.changes_unenforced[i] = removes_produce && removes_consume;
    }
    enum esk_err err = sets_produce || sets_consume ? check_user(input->user, error) : ESK_OK;
    return err ? err : esk_quota_entity_check(&quota->entity, error);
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
