/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses the kind of login, and serves the kinds that never wait: API keys, certificates and
 * anonymous clients. */
#include "server/login/login_private.h"

#include "base/time_units.h"
#include "identity/jwt.h"
#include "security/cluster_key/rescue.h"
#include "server/connection/client_certificate.h"
#include "server/connection/connection.h"
#include "server/connection/listener.h"

#include <stdlib.h>

#define TOKEN_BYTES_MIN 128 /* The shortest signature and header of a JWT need nearly as much. */

struct esk_logins *esk_logins_create(struct esk_platform *platform, struct esk_oidc *oidc,
                                     const struct esk_log *log) {
    struct esk_logins *logins = esk_alloc_zeroed(1, sizeof *logins);
    struct eski_digest keys[3];
    esk_random_bytes(platform, keys, sizeof keys);
    esk_random_bytes(platform, logins->session_keys, sizeof logins->session_keys);
    logins->platform = platform;
    logins->oidc = oidc;
    eski_digests_init(&logins->passwords, &keys[0]);
    eski_digests_init(&logins->throttle.known, &keys[1]);
    eski_digests_init(&logins->mistakes, &keys[2]);
    eski_login_audit_init(&logins->audit, log);
    return logins;
}

void esk_logins_tick(struct esk_logins *logins) {
    if (logins != nullptr) {
        eski_login_audit_flush(&logins->audit, esk_monotonic_ns(logins->platform));
    }
}

bool esk_logins_is_token(const struct esk_logins *logins, struct esk_slice secret) {
    return logins != nullptr && logins->oidc != nullptr && secret.size >= TOKEN_BYTES_MIN &&
           esk_jwt_has_shape(secret);
}

void esk_logins_destroy(struct esk_logins *logins) {
    if (logins != nullptr) {
        eski_login_audit_fini(&logins->audit);
        eski_digests_fini(&logins->throttle.known);
        eski_digests_fini(&logins->passwords);
        eski_digests_fini(&logins->mistakes);
        free(logins);
    }
}

bool esk_login_has_certificate(const struct esk_connection *connection) {
    const struct esk_client_certificate *certificate = esk_connection_certificate(connection);
    return certificate != nullptr && certificate->subject != nullptr;
}

bool esk_login_needs_no_secret(const struct esk_connection *connection) {
    return esk_login_has_certificate(connection) ||
           esk_connection_listener(connection)->allows_anonymous;
}

enum esk_err eski_login_keyless(const struct esk_login *login, enum esk_principal_source source,
                                const char *user) {
    struct esk_slice name = esk_slice_text(user);
    uint64_t key_id;
    /* These names would match the ACLs of an open listener, or of one particular key. */
    if (strcmp(user, ESK_PRINCIPAL_ANONYMOUS_NAME) == 0 || esk_key_id_parse(name, &key_id)) {
        return esk_fail(login->error, ESK_ERR_UNAUTHENTICATED,
                        "a %s may not name the user %s, because that name is reserved",
                        esk_principal_source_name(source), user);
    }
    return esk_broker_caller_keyless(login->shard, source, name, login->caller, login->error);
}

static enum esk_err login_certificate(const struct esk_login *login) {
    const struct esk_client_certificate *certificate =
        esk_connection_certificate(login->connection);
    if (certificate->user != nullptr) {
        return eski_login_keyless(login, ESK_PRINCIPAL_CERTIFICATE, certificate->user);
    }
    bool has_subject = *certificate->subject != '\0';
    const char *name =
        has_subject || certificate->uri == nullptr ? certificate->subject : certificate->uri;
    bool is_printable = esk_principal_name_check(esk_slice_text(name), nullptr) == ESK_OK &&
                        strlen(name) <= ESK_ERROR_TEXT_BYTES / 2;
    return esk_fail(login->error, ESK_ERR_UNAUTHENTICATED,
                    "no rule of --tls-user-rules gives a user name to the certificate%s%s%s",
                    is_printable ? " " : "", is_printable ? name : "",
                    has_subject ? ""
                                : "; it has an empty subject, so it needs one URI and a rule that "
                                  "begins with RULE:^URI:");
}

static enum esk_err login_cluster_key(const struct esk_login *login) {
    uint64_t now_s = esk_monotonic_ns(login->logins->platform) / ESK_NS_PER_S;
    if (!esk_cluster_token_is_valid(login->rescue, login->secret, now_s)) {
        return esk_fail(login->error, ESK_ERR_UNAUTHENTICATED,
                        "the token does not match this node's cluster key and a challenge of the "
                        "last minute; check the key, and connect to the node directly");
    }
    *login->caller = esk_broker_caller_of_cluster_key(login->shard);
    return ESK_OK;
}

static enum esk_err login_secret(const struct esk_login *login) {
    if (login->rescue != nullptr && login->logins != nullptr && !login->has_user &&
        esk_cluster_token_has_shape(login->secret)) {
        return login_cluster_key(login);
    }
    enum esk_err err =
        esk_broker_authenticate(login->shard, login->secret, login->caller, login->error);
    if (err == ESK_OK || login->logins == nullptr || login->secret.size == 0) {
        return err;
    }
    if (login->has_user) {
        return eski_login_password(login);
    }
    if (eski_login_is_session(login->secret)) {
        return eski_login_session(login);
    }
    bool is_token = login->logins->oidc != nullptr && esk_jwt_has_shape(login->secret);
    return is_token ? eski_login_token(login) : err;
}

enum esk_err esk_login_start(const struct esk_login *login) {
    enum esk_err err = ESK_OK;
    *login->caller = (struct esk_caller){0};
    if (login->secret.size > 0 || !esk_broker_auth_required(login->shard) ||
        !esk_login_needs_no_secret(login->connection)) {
        err = login_secret(login);
    } else if (esk_login_has_certificate(login->connection)) {
        err = login_certificate(login);
    } else {
        *login->caller = esk_broker_caller_anonymous(login->shard);
    }
    return err == ESK_ERR_AGAIN ? err : eski_login_finish(login, err);
}
