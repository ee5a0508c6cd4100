/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps a new key from changing what a name means for the clients that use it, and finds the key
 * of a login whose name several keys have. Call these functions in the shard's loop. A key that
 * they return is valid for the current loop iteration. */
#pragma once

#include "security/key.h"

struct esk_broker_shard;
struct esk_catalogue;

/* Works like esk_super_users_have, but the list "*" names nobody. */
bool esk_is_named_super_user(const char *super_users, struct esk_slice name);
/* Returns ESK_ERR_CONFLICT if a new key would take the ACLs or the super user's rights from the key
 * that has its name. Unless `inherits_acls` is set, does the same if the new key would get the
 * ALLOWs or the super user's rights of a removed key. */
enum esk_err esk_namesakes_check(const struct esk_catalogue *catalogue, const char *super_users,
                                 const struct esk_key_description *key, bool inherits_acls,
                                 struct esk_error *error);
/* Returns ESK_ERR_CONFLICT if a first key with this name would take the ALLOWs or the super user's
 * rights from the OIDC tokens that have the name. Call it only if OIDC is configured. */
enum esk_err esk_namesakes_check_token(const struct esk_broker_shard *shard, struct esk_slice name,
                                       struct esk_error *error);

#define ESK_ANY_SCRAM_HASH ESK_SCRAM_HASHES
/* Returns the key whose verifier a login as `user` is checked against, or nullptr if no key has
 * this id or name. Of several keys with the name, that is the oldest which has not expired and has
 * a verifier for the hash. */
struct esk_key *esk_namesakes_find_login(const struct esk_broker_shard *shard,
                                         struct esk_slice user, unsigned hash);
/* Returns the key with this id or name for which a SCRAM proof is valid, or nullptr. SCRAM sends
 * the salt before it learns the key, so a new key takes the salts of its namesake. */
struct esk_key *esk_namesakes_find_prover(const struct esk_broker_shard *shard,
                                          struct esk_slice user, enum esk_scram_hash hash,
                                          struct esk_slice transcript, struct esk_slice proof);
