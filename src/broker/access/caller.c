/* SPDX-License-Identifier: Apache-2.0 */
/* Reference counting and names of callers, however they were authenticated. */
#include "broker/access/caller.h"

#include "security/key_grants.h"

struct esk_caller esk_caller_retain(const struct esk_caller *caller) {
    if (caller->key != nullptr) {
        esk_key_retain(caller->key);
    }
    if (caller->keyless_name != nullptr) {
        esk_block_retain(caller->keyless_name);
    }
    if (caller->groups != nullptr) {
        esk_block_retain(caller->groups);
    }
    esk_expiry_retain(caller->expiry);
    return *caller;
}

void esk_caller_release(struct esk_caller *caller) {
    esk_key_release(caller->key);
    esk_expiry_release(caller->expiry);
    esk_block_release(caller->groups);
    esk_block_release(caller->keyless_name);
    *caller = (struct esk_caller){0};
}

struct esk_slice esk_caller_name(const struct esk_caller *caller) {
    if (caller->key != nullptr) {
        return caller->key->about.name;
    }
    return caller->keyless_name != nullptr
               ? esk_slice(caller->keyless_name->data, caller->keyless_name->size)
               : esk_slice_text(ESK_PRINCIPAL_ANONYMOUS_NAME);
}

void esk_caller_watch(const struct esk_caller *caller, struct esk_key_watch *watch) {
    if (caller->key != nullptr) {
        esk_key_watch(caller->key, watch);
    } else if (caller->expiry != nullptr) {
        esk_expiry_watch(caller->expiry, watch);
    }
}

enum esk_err esk_caller_ended_error(const struct esk_caller *caller, struct esk_error *error) {
    if (caller->key != nullptr && caller->key->about.expires_ms != 0) {
        return esk_fail(error, ESK_ERR_UNAUTHENTICATED,
                        "the key has expired or was revoked; use another key");
    }
    /* A user who logs in with a password is stored as a key without grants. */
    if (caller->key != nullptr && !esk_key_has_grants(caller->key)) {
        return esk_fail(error, ESK_ERR_UNAUTHENTICATED,
                        "the login was revoked, or its password was changed; log in again");
    }
    const struct esk_expiry *expiry = caller->expiry;
    if (expiry == nullptr || !expiry->has_passed) {
        return esk_caller_revoked_error(error);
    }
    return esk_fail(error, ESK_ERR_UNAUTHENTICATED, "%s",
                    esk_loop_now_ns(expiry->loop) < expiry->due_ns
                        ? "the provider has withdrawn the token's signing key; get a new token"
                        : "the token has expired");
}

enum esk_err esk_caller_revoked_error(struct esk_error *error) {
    return esk_fail(error, ESK_ERR_UNAUTHENTICATED, "the key is unknown or was revoked");
}
