/* SPDX-License-Identifier: Apache-2.0 */
/* A caller is the authenticated identity behind a request. A protocol server creates a caller from
 * the token of a connection or request, keeps it while serving that client, and uses it for
 * authorization. A caller belongs to one shard's loop, but any thread may call esk_caller_may while
 * the loop keeps the caller alive.
 *
 * Revoking an API key affects all of its callers at once. A protocol server checks
 * esk_caller_is_revoked before each frame or request, and again before it sends records that it has
 * read. An operation that may wait for long also registers an esk_key_watch, so that it can end
 * when the key is revoked. A caller whose token has expired counts as revoked in the same way. */
#pragma once

#include "base/error.h"
#include "base/memory.h"
#include "security/expiry.h"
#include "security/key.h"
#include "security/principal.h"

struct esk_acl_table;
struct esk_broker_shard;
struct esk_keys;

/* A zeroed caller has no permissions. With authentication off, every caller is {.admin = true}. */
struct esk_caller {
    uint64_t key_id; /* The API key's id; 0 if the caller has no key. */
    /* The owner id whose consumer groups and producer ids the caller may use; 0 is the anonymous
     * owner. An API key and the keys that replace it share one owner id. A principal without a key
     * has an owner id of its own (see esk_principal_owner). */
    uint64_t owner;
    bool admin;                 /* The caller has all permissions. */
    struct esk_key *key;        /* nullptr unless `source` is ESK_PRINCIPAL_KEY. */
    struct esk_acl_table *acls; /* The ACLs in the catalogue of the caller's shard, or nullptr. */
    /* For a caller without a key: the keys in that catalogue, which hold the quotas of users. */
    const struct esk_keys *keys;
    bool has_strict_acls; /* Ownership gives the caller's key no right. */
    /* The caller's token has the name of a key or of a listener's user, so no ALLOW for that name
     * applies. This is decided when the caller is created. */
    bool has_taken_name;
    enum esk_principal_source source;
    struct esk_block *keyless_name; /* The name from a certificate or a token, or else nullptr. */
    struct esk_expiry *expiry;      /* The end of an OIDC or session token, or else nullptr. */
    /* The client's IPv6 or IPv4-mapped address, which ACLs match as the host; zero if unknown. */
    uint8_t address[ESK_CLIENT_ADDRESS_BYTES];
    struct esk_block *groups; /* The groups from a token (identity/user_groups.h), or nullptr. */
    /* With authentication off, the key that the client has proved all the same; 0 if none. */
    uint64_t proved_key_id;
};

bool esk_broker_auth_required(const struct esk_broker_shard *shard);
/* Sets *caller to the identity for `token`; release it with esk_caller_release. Any token is
 * accepted if authentication is off. Returns ESK_ERR_UNAUTHENTICATED if the token is empty or
 * matches no key. Takes well under 1 us for a recently seen token. */
enum esk_err esk_broker_authenticate(struct esk_broker_shard *shard, struct esk_slice token,
                                     struct esk_caller *caller, struct esk_error *error);
/* Returns the caller for a key that the client has proved in another way, such as SCRAM. Release
 * the result with esk_caller_release. */
struct esk_caller esk_broker_caller_of(const struct esk_broker_shard *shard, struct esk_key *key);
/* Sets *caller to the user `name`, which a certificate or a token has proved; release it with
 * esk_caller_release. The name is copied, and has no "User:" in front. The caller gets only what
 * ACLs allow, and never the grants, ownership or admin rights of a key with the same name. With
 * authentication off, it may do everything. Returns ESK_ERR_UNAUTHENTICATED if the name is invalid.
 */
enum esk_err esk_broker_caller_keyless(const struct esk_broker_shard *shard,
                                       enum esk_principal_source source, struct esk_slice name,
                                       struct esk_caller *caller, struct esk_error *error);
/* Returns the admin who has proved the cluster key; release it with esk_caller_release. */
struct esk_caller esk_broker_caller_of_cluster_key(const struct esk_broker_shard *shard);
/* Gives a new caller a copy of its token's groups, and admin rights if one is an admin group. */
void esk_broker_caller_set_groups(const struct esk_broker_shard *shard, struct esk_caller *caller,
                                  struct esk_slice groups);
static inline struct esk_slice esk_caller_groups(const struct esk_caller *caller) {
    return caller->groups != nullptr ? esk_slice(caller->groups->data, caller->groups->size)
                                     : esk_slice("", 0);
}
/* Returns User:ANONYMOUS, the caller on a listener that is left open. It gets only what ACLs allow.
 * With authentication off, it may do everything. */
struct esk_caller esk_broker_caller_anonymous(const struct esk_broker_shard *shard);
/* Returns the client whose turns on a worker the caller uses: its owner or, if it is anonymous, its
 * IP address. A nullptr caller is the broker itself. */
uint64_t esk_caller_client_id(const struct esk_caller *caller);
/* Sets the client's address, as in struct esk_peer. Call it after each function that creates a
 * caller. Without an address, a caller matches the host of every DENY, and only `*` in an ALLOW. */
static inline void esk_caller_set_address(struct esk_caller *caller,
                                          const uint8_t address[ESK_CLIENT_ADDRESS_BYTES]) {
    memcpy(caller->address, address, ESK_CLIENT_ADDRESS_BYTES);
}
/* Returns the principal's name without "User:". The name is valid as long as the caller. */
struct esk_slice esk_caller_name(const struct esk_caller *caller);
/* Returns a copy of the caller, which must also be released. */
struct esk_caller esk_caller_retain(const struct esk_caller *caller);
void esk_caller_release(struct esk_caller *caller); /* Leaves the caller with no permissions. */

static inline bool esk_caller_is_revoked(const struct esk_caller *caller) {
    return (caller->key != nullptr && caller->key->revoked) ||
           (caller->expiry != nullptr && caller->expiry->has_passed);
}
/* Watches for the revocation of the caller, as esk_key_watch does for a key. Does nothing if the
 * caller cannot be revoked. End the watch with esk_key_watch_end before releasing the caller. */
void esk_caller_watch(const struct esk_caller *caller, struct esk_key_watch *watch);
/* Says in `error` why a revoked caller is refused, and returns ESK_ERR_UNAUTHENTICATED. */
enum esk_err esk_caller_ended_error(const struct esk_caller *caller, struct esk_error *error);
/* Fills in the error for an unknown or revoked key, and returns ESK_ERR_UNAUTHENTICATED. */
enum esk_err esk_caller_revoked_error(struct esk_error *error);

/* Short forms of esk_authorize_topic (authorizer.h), for the operations Read and Write, and for
 * what only an admin key may do. `error` may be nullptr. */
enum esk_err esk_caller_check(const struct esk_caller *caller, enum esk_action action,
                              struct esk_slice topic, struct esk_error *error);
static inline bool esk_caller_may(const struct esk_caller *caller, enum esk_action action,
                                  struct esk_slice topic) {
    return caller->admin || esk_caller_check(caller, action, topic, nullptr) == ESK_OK;
}
