/* SPDX-License-Identifier: Apache-2.0 */
#pragma once

#include "broker/access/keys.h"
#include "broker/core/broker_private.h"

/* Checks that this key can be added: the key limit is not reached, and its id and hash are unused
 * (keys.c). */
enum esk_err eski_keys_check_room(const struct esk_keys *keys,
                                  const struct esk_key_description *description,
                                  struct esk_error *error);
/* Generates the key's id, secret, hash and SCRAM verifiers. This takes milliseconds, so it must not
 * run in a loop. The next step is esk_change_submit. */
void eski_key_creation_prepare(struct esk_broker_shard *shard, struct esk_key_creation *creation);
/* Gives a replacement that has just been created the ALLOWs for the replaced key's id, or else
 * revokes it and fills in creation->error (key_allows.c). `done` may run before this returns. */
void eski_key_copy_allows(struct esk_key_creation *creation,
                          void (*done)(struct esk_key_creation *creation, enum esk_err err));

/* Creates the first admin key if the broker needs one, and warns of access settings without effect
 * (keys_bootstrap.c). Runs on the main thread after the loops have started. `may_create` is false
 * if the catalogue may be outdated. */
enum esk_err eski_keys_bootstrap(struct esk_broker *broker, bool may_create,
                                 struct esk_error *error);

/* These two return a caller as it is when authentication is on. The second is in keyless.c. */
static inline struct esk_caller eski_caller_of_key(const struct esk_broker_shard *shard,
                                                   struct esk_key *key) {
    return (struct esk_caller){
        .key_id = key->about.id,
        .owner = key->about.owner,
        .admin = key->admin ||
                 (!key->shares_name &&
                  esk_super_users_have(shard->broker->options.super_users, key->about.name)),
        .key = esk_key_retain(key),
        .acls = shard->catalogue.acls.table,
        .has_strict_acls = shard->broker->options.has_strict_acls,
        .source = ESK_PRINCIPAL_KEY,
    };
}
struct esk_caller eski_caller_without_key(const struct esk_broker_shard *shard,
                                          enum esk_principal_source source, struct esk_slice name);

/* Returns ESK_ERR_CONFLICT if no unexpired admin key would remain without this key (keys.c). */
enum esk_err eski_keys_check_other_admin(const struct esk_keys *keys, const struct esk_key *key,
                                         int64_t now_ms, struct esk_error *error);
/* Stops the timer of key_monitor.c, after shard->stopping is set. */
void eski_key_monitor_stop(struct esk_broker_shard *shard);

/* Frees a shard's cache of authenticated tokens (authenticate.c). Accepts nullptr. */
void eski_token_cache_destroy(struct eski_token_cache *cache);
