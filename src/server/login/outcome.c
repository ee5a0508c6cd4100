/* SPDX-License-Identifier: Apache-2.0 */
/* The steps that end every login, whatever the protocol and the kind of secret. */
#include "server/login/login_private.h"

#include "base/time_units.h"
#include "broker/access/keys.h"
#include "broker/core/shards.h"
#include "security/file_users.h"
#include "server/connection/account.h"
#include "server/connection/connection.h"
#include "server/connection/description.h"
#include "server/connection/listener.h"

#include <stdlib.h>

#define DELAY_MS 250 /* How long a throttled client waits for each refusal. */

struct delayed_refusal {
    struct esk_timer timer;
    struct esk_error error;
    void (*done)(void *context, enum esk_err err, const struct esk_error *error);
    void *context;
};

static void on_delay_over(struct esk_timer *timer) {
    struct delayed_refusal *refusal = ESK_CONTAINER(timer, struct delayed_refusal, timer);
    refusal->done(refusal->context, refusal->error.code, &refusal->error);
    free(refusal);
}

static enum esk_err refuse_later(const struct esk_login *login, enum esk_err err) {
    struct esk_loop *loop = esk_broker_shard_loop(login->shard);
    struct delayed_refusal *refusal = esk_alloc(sizeof *refusal);
    *refusal = (struct delayed_refusal){
        {.run = on_delay_over}, *login->error, login->done, login->context};
    refusal->error.code = err;
    esk_timer_start(loop, &refusal->timer, esk_loop_now_ns(loop) + DELAY_MS * ESK_NS_PER_MS);
    return ESK_ERR_AGAIN;
}

struct eski_login_source eski_login_source_of(const struct esk_login *login) {
    return eski_throttle_source(&login->logins->throttle,
                                esk_connection_peer(login->connection).bytes,
                                login->has_user ? login->user : esk_slice("", 0));
}

enum esk_err eski_login_throttled_error(const struct esk_login *login) {
    return esk_fail(login->error, ESK_ERR_THROTTLED,
                    "too many logins from this address have failed; try again in a second");
}

/* Counts an attempt that has been checked. Returns false instead if its source is throttled. */
static bool count_attempt(const struct esk_login *login, bool is_success) {
    struct eski_throttle *throttle = &login->logins->throttle;
    const struct eski_login_source source = eski_login_source_of(login);
    uint64_t now_ns = esk_monotonic_ns(login->logins->platform);
    bool is_admitted = eski_throttle_admits(throttle, &source, now_ns);
    if (is_admitted) {
        eski_throttle_record(throttle, &source, is_success, now_ns);
    }
    return is_admitted;
}

/* A client without credentials does not log in. HTTP presents the credentials with every request,
 * so only a change of the connection's user counts as a login. */
static bool is_audited(const struct esk_login *login, enum esk_err err) {
    const struct esk_caller *caller = login->caller;
    if (err != ESK_OK) {
        return login->mechanism != nullptr || esk_login_has_certificate(login->connection);
    }
    return caller->source != ESK_PRINCIPAL_ANONYMOUS &&
           esk_connection_change_login(login->connection,
                                       caller->key != nullptr ? caller->key_id : caller->owner);
}

/* Returns the user that a failed login has named, if that user exists. Any other name may be a
 * password in the wrong field, and must not be kept. */
static struct esk_slice known_user(const struct esk_login *login) {
    struct esk_key *key;
    if (login->caller->source != ESK_PRINCIPAL_ANONYMOUS) {
        return esk_caller_name(login->caller);
    }
    bool exists =
        login->has_user &&
        (esk_file_user_find(esk_connection_listener(login->connection)->users, login->user) !=
             nullptr ||
         esk_broker_key_find(login->shard, login->user, &key, nullptr) != ESK_ERR_NOT_FOUND);
    return exists ? login->user : esk_slice("", 0);
}

enum esk_err eski_login_finish(const struct esk_login *login, enum esk_err err) {
    struct esk_logins *logins = login->logins;
    if (err == ESK_OK && login->caller->key != nullptr) {
        err = esk_broker_key_use(login->shard, login->caller->key, login->error);
    }
    if (logins != nullptr && is_audited(login, err)) {
        eski_login_audit_record(&logins->audit, login, err, esk_monotonic_ns(logins->platform));
    }
    if (err == ESK_OK) {
        esk_caller_set_address(login->caller, esk_connection_peer(login->connection).bytes);
        return ESK_OK;
    }
    esk_connection_claim_user(login->connection, known_user(login));
    esk_caller_release(login->caller);
    /* Keys and tokens cannot be guessed, so they are always checked, and keep their own error. */
    bool is_counted_here = logins != nullptr && login->mechanism != nullptr && !login->has_user;
    bool is_throttled = is_counted_here ? !count_attempt(login, false) : err == ESK_ERR_THROTTLED;
    return is_throttled ? refuse_later(login, err) : err;
}

void eski_login_complete(const struct esk_login *login, enum esk_err err) {
    err = eski_login_finish(login, err);
    if (err != ESK_ERR_AGAIN) {
        login->done(login->context, err, login->error);
    }
}

enum esk_err esk_login_conclude(const struct esk_login *login, enum esk_err err) {
    if (login->logins != nullptr && login->has_user && !count_attempt(login, err == ESK_OK)) {
        esk_caller_release(login->caller);
        err = eski_login_throttled_error(login);
    }
    return eski_login_finish(login, err);
}
