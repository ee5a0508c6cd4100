/* SPDX-License-Identifier: Apache-2.0 */
/* Login with an OIDC token. The caller gets an expiry, which ends its session with the token or
 * with the key that has signed the token. */
#include "server/login/login_private.h"

#include "base/min_max.h"
#include "base/time_units.h"
#include "broker/core/shards.h"
#include "identity/oidc.h"
#include "security/signed_expiry.h"

#include <stdlib.h>

#define LIFETIME_MS_MAX (3650 * ESK_MS_PER_DAY) /* Keeps the timer's due time from overflowing. */

struct waiting_login {
    struct esk_login login;
    struct esk_token_check check;
    uint8_t token[]; /* The token, and then the user name that came with it. */
};

/* A client may not know the prefix of user names, so it can ask for its name with or without it. */
static bool is_wanted_user(const struct esk_login *login, const char *user) {
    size_t prefix_size = strlen(esk_oidc_options_of(login->logins->oidc)->policy.user_prefix);
    return login->acts_as.size == 0 || esk_slice_equal(login->acts_as, esk_slice_text(user)) ||
           esk_slice_equal(login->acts_as, esk_slice_text(user + prefix_size));
}

static bool is_published(void *oidc, uint64_t key) {
    return esk_oidc_has_signer(oidc, key);
}

/* Creates the caller for a token that has passed its check. */
static enum esk_err admit(const struct esk_login *login, const struct esk_jwt *jwt) {
    struct esk_loop *loop = esk_broker_shard_loop(login->shard);
    int64_t left_ms = jwt->expires_ms - esk_wall_ms(login->logins->platform);
    if (left_ms <= 0) {
        return esk_fail(login->error, ESK_ERR_UNAUTHENTICATED, "the token has expired");
    }
    if (!is_wanted_user(login, jwt->user)) {
        return esk_fail(
            login->error, ESK_ERR_UNAUTHENTICATED,
            "the authorization id is not the token's user; a user cannot act as another");
    }
    enum esk_err err = eski_login_keyless(login, ESK_PRINCIPAL_TOKEN, jwt->user);
    if (err == ESK_OK) {
        uint64_t lifetime_ms = (uint64_t)ESK_MIN(left_ms, LIFETIME_MS_MAX);
        const struct esk_token_signer signer = {is_published, login->logins->oidc, jwt->signer};
        login->caller->expiry = esk_expiry_create_signed(
            loop, esk_loop_now_ns(loop) + lifetime_ms * ESK_NS_PER_MS, &signer);
    }
    if (err == ESK_OK && jwt->groups != nullptr) {
        esk_broker_caller_set_groups(login->shard, login->caller, esk_slice_text(jwt->groups));
    }
    return err;
}

/* A password in HTTP Basic may look like a token, so a refused token is tried as a password.
 * That happens for unknown users too, so that the response does not reveal who exists. */
static enum esk_err try_as_password(struct esk_login *login, enum esk_err err) {
    login->has_user = err == ESK_ERR_UNAUTHENTICATED && login->user.size > 0;
    login->is_refused_token = login->has_user;
    return login->has_user ? eski_login_password(login) : err;
}

static void on_checked(struct esk_token_check *check, enum esk_err err) {
    struct waiting_login *waiting = ESK_CONTAINER(check, struct waiting_login, check);
    struct esk_login *login = &waiting->login;
    if (err == ESK_OK) {
        err = admit(login, &check->jwt);
    }
    err = try_as_password(login, err);
    if (err != ESK_ERR_AGAIN) {
        eski_login_complete(login, err);
    }
    esk_jwt_fini(&check->jwt);
    esk_secret_wipe(waiting->token, check->token.size);
    free(waiting);
}

enum esk_err eski_login_token(const struct esk_login *login) {
    struct esk_jwt jwt;
    if (esk_oidc_find_checked(login->logins->oidc, login->secret, &jwt)) {
        enum esk_err err = admit(login, &jwt);
        esk_jwt_fini(&jwt);
        return err;
    }
    struct waiting_login *waiting =
        esk_alloc_zeroed(1, sizeof *waiting + login->secret.size + login->user.size);
    memcpy(waiting->token, login->secret.data, login->secret.size);
    waiting->login = *login;
    if (login->user.size > 0) {
        waiting->login.user.data =
            memcpy(waiting->token + login->secret.size, login->user.data, login->user.size);
    }
    waiting->login.secret.data = waiting->token;
    waiting->login.error = &waiting->check.error;
    waiting->check.token = esk_slice(waiting->token, login->secret.size);
    waiting->check.loop = esk_broker_shard_loop(login->shard);
    waiting->check.pool = esk_broker_compute_pool(login->shard);
    waiting->check.client_id = eski_login_source_of(login).address_bucket;
    waiting->check.done = on_checked;
    esk_oidc_check(login->logins->oidc, &waiting->check);
    return ESK_ERR_AGAIN;
}
