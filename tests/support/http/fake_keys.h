/* SPDX-License-Identifier: Apache-2.0 */
/* The fake broker's API keys and ACLs. There are none, and authentication is off. Include it in
 * only one source file of a program. */
#pragma once

#include "broker/access/acls.h"
#include "broker/access/client_quotas.h"
#include "broker/access/needs.h"
#include "server/login/session.h"
#include "support/http/fake_broker.h"

bool esk_broker_auth_required(const struct esk_broker_shard *) {
    return false;
}
enum esk_err esk_login_start(const struct esk_login *login) {
    *login->caller = (struct esk_caller){.admin = true};
    return ESK_OK;
}
bool esk_logins_is_token(const struct esk_logins *, struct esk_slice) {
    return false;
}
struct esk_session_token esk_logins_open_session(const struct esk_logins *,
                                                 const struct esk_connection *,
                                                 const struct esk_caller *) {
    return (struct esk_session_token){0};
}
bool esk_login_has_certificate(const struct esk_connection *) {
    return false;
}
bool esk_login_needs_no_secret(const struct esk_connection *) {
    return false;
}

static inline void key_created(void *context, enum esk_err err) {
    struct esk_key_creation *creation = context;
    creation->done(creation, err);
}
void esk_broker_key_create(struct esk_broker_shard *shard, struct esk_key_creation *creation) {
    creation->key_id = 1;
    answer_later(shard, creation, ESK_OK, key_created);
}

static inline void key_revoked(void *context, enum esk_err err) {
    struct esk_key_revocation *revocation = context;
    revocation->done(revocation, err);
}
void esk_broker_key_revoke(struct esk_broker_shard *shard, struct esk_key_revocation *revocation) {
    answer_later(shard, revocation,
                 esk_fail(&revocation->change.error, ESK_ERR_NOT_FOUND, "no such key"),
                 key_revoked);
}

enum esk_err esk_need_check_login(const struct esk_need *need, const struct esk_broker_shard *shard,
                                  const struct esk_caller *caller, struct esk_error *error) {
    (void)need, (void)shard, (void)caller, (void)error;
    return ESK_OK;
}
enum esk_err esk_caller_check_login(const struct esk_broker_shard *shard,
                                    const struct esk_caller *caller, struct esk_error *error) {
    (void)shard, (void)caller, (void)error;
    return ESK_OK;
}
enum esk_err esk_broker_key_find(const struct esk_broker_shard *shard, struct esk_slice user,
                                 struct esk_key **key, struct esk_error *error) {
    (void)shard, (void)user, (void)key;
    return esk_fail(error, ESK_ERR_NOT_FOUND, "no such key");
}
static inline void key_edited(void *context, enum esk_err err) {
    ((struct esk_key_editing *)context)->done(context, err);
}
void esk_broker_key_edit(struct esk_broker_shard *shard, struct esk_key_editing *editing) {
    answer_later(shard, editing, ESK_OK, key_edited);
}

const struct esk_client_quotas *esk_broker_client_quotas(const struct esk_broker_shard *) {
    static const struct esk_client_quotas none;
    return &none;
}
bool esk_broker_quota_is_of_key(const struct esk_broker_shard *shard,
                                const struct esk_quota_entity *entity) {
    (void)shard, (void)entity;
    return false;
}
static inline void quota_changed(void *context, enum esk_err err) {
    ((struct esk_change *)context)->done(context, err);
}
void esk_broker_client_quota_change(struct esk_broker_shard *shard,
                                    struct esk_client_quota_change *operation) {
    answer_later(shard, &operation->change, ESK_OK, quota_changed);
}

void esk_broker_key_list(struct esk_broker_shard *, struct esk_key_list *list) {
    *list = (struct esk_key_list){0};
}
void esk_key_list_fini(struct esk_key_list *) {
}

void esk_broker_acl_search(struct esk_broker_shard *, struct esk_acl_search *search) {
    search->served_count = search->filters.count;
    search->done(search);
}
static inline void acls_changed(void *context, enum esk_err) {
    ((struct esk_acl_change *)context)->done(context);
}
void esk_broker_acl_change(struct esk_broker_shard *shard, struct esk_acl_change *change) {
    answer_later(shard, change, ESK_OK, acls_changed);
}
enum esk_err esk_broker_caller_for_check(const struct esk_broker_shard *, struct esk_slice user,
                                         struct esk_slice, struct esk_caller *caller,
                                         struct esk_error *error) {
    *caller = (struct esk_caller){.admin = true};
    return esk_principal_name_check(user, error);
}
