/* SPDX-License-Identifier: Apache-2.0 */
/* Login with a user's chosen password. Only the password's SCRAM verifiers are stored, so a worker
 * derives a verifier from the password and compares the two. A user may have a different password
 * for each SCRAM mechanism, and either is accepted.
 *
 * A match is cached together with the verifiers, so it ends when they change. The cache answers a
 * guess as well as the worker does. It is therefore asked only after the throttle, and only when
 * all earlier attempts of the same source have been counted.
 *
 * A wrong password is cached too. Its repeats from the same source are no new guesses, so they are
 * neither hashed nor counted. */
#include "server/login/login_private.h"

#include "base/utf8.h"
#include "broker/access/namesakes.h"
#include "broker/core/shards.h"
#include "security/file_users.h"
#include "server/connection/listener.h"

#include <stdlib.h>

struct waiting_login {
    struct esk_login login;
    struct esk_error error;
    struct esk_loop *loop;
    struct esk_mail mail;
    struct eski_login_source source;
    struct esk_scram_verifier verifiers[ESK_SCRAM_HASHES];
    enum esk_err err;
    uint8_t texts[]; /* The password, and then the user's name. */
};

/* These match no password. Checking them keeps the response time from revealing unknown users. */
static const struct esk_scram_verifier of_unknown_user[ESK_SCRAM_HASHES] = {
    {.iterations = ESK_SCRAM_ITERATIONS_MIN, .salt_bytes = 16},
    {.iterations = ESK_SCRAM_ITERATIONS_MIN, .salt_bytes = 16}};

static enum esk_err refuse(const struct esk_login *login) {
    if (login->is_refused_token) {
        return ESK_ERR_UNAUTHENTICATED;
    }
    const bool may_be_key = login->secret.size > 4 && memcmp(login->secret.data, "esk_", 4) == 0;
    return esk_fail(login->error, ESK_ERR_UNAUTHENTICATED, "%sthe user or password is wrong",
                    may_be_key ? "the key is unknown or was revoked, or " : "");
}

static struct eski_digest digest_of(const struct esk_login *login,
                                    const struct esk_scram_verifier *verifiers) {
    uint8_t stored_keys[ESK_SCRAM_HASHES][ESK_SCRAM_DIGEST_BYTES_MAX] = {0};
    for (unsigned hash = 0; hash < ESK_SCRAM_HASHES; hash++) {
        if (verifiers[hash].iterations != 0) {
            memcpy(stored_keys[hash], verifiers[hash].stored_key, esk_scram_digest_bytes(hash));
        }
    }
    return eski_digest_of(&login->logins->passwords, esk_slice(stored_keys, sizeof stored_keys),
                          login->secret);
}

static atomic_uint *pending_of(struct esk_logins *logins, const struct eski_login_source *source) {
    return &logins->pending[source->user_bucket % ESKI_PENDING_SLOTS];
}

/* A user of the listener's file, or else a key. Both are nullptr for an unknown user. */
struct user {
    const struct esk_file_user *listed;
    struct esk_key *key;
};

static const struct esk_scram_verifier *find_user(const struct esk_login *login,
                                                  struct user *user) {
    const struct esk_listener *listener = esk_connection_listener(login->connection);
    *user = (struct user){.listed = esk_file_user_find(listener->users, login->user)};
    if (user->listed != nullptr) {
        return user->listed->verifiers;
    }
    if (listener->stored_passwords != ESK_STORED_PASSWORDS_NONE) {
        user->key = esk_namesakes_find_login(login->shard, login->user, ESK_ANY_SCRAM_HASH);
    }
    if (user->key == nullptr) {
        return of_unknown_user;
    }
    for (unsigned hash = 0; hash < ESK_SCRAM_HASHES; hash++) {
        const struct esk_scram_verifier *verifier = &user->key->about.verifiers[hash];
        if (listener->stored_passwords == ESK_STORED_PASSWORDS_NO_SCRAM &&
            verifier->iterations != 0 && !esk_scram_may_be_from_password(verifier)) {
            return of_unknown_user;
        }
    }
    return user->key->about.verifiers;
}

static enum esk_err set_caller(const struct esk_login *login, const struct user *user) {
    if (user->listed != nullptr) {
        return eski_login_keyless(login, ESK_PRINCIPAL_FILE, user->listed->name);
    }
    *login->caller = esk_broker_caller_of(login->shard, user->key);
    return ESK_OK;
}

/* Finds the key again, because it may have been revoked or given a new password meanwhile. */
static enum esk_err admit(const struct waiting_login *waiting) {
    const struct esk_login *login = &waiting->login;
    struct user user;
    const struct eski_digest checked = digest_of(login, waiting->verifiers);
    const struct eski_digest current = digest_of(login, find_user(login, &user));
    if (!esk_secret_equal(checked.bytes, current.bytes, sizeof checked.bytes)) {
        return eski_login_password(login);
    }
    return set_caller(login, &user);
}

static void on_checked(struct esk_mail *mail) {
    struct waiting_login *waiting = ESK_CONTAINER(mail, struct waiting_login, mail);
    enum esk_err err = waiting->err == ESK_OK ? admit(waiting) : waiting->err;
    if (err != ESK_ERR_AGAIN) {
        eski_login_complete(&waiting->login, err);
    }
    esk_secret_wipe(waiting->texts, waiting->login.secret.size);
    free(waiting);
}

static bool is_password(const struct esk_scram_verifier *verifiers, struct esk_slice text) {
    bool matches = false;
    for (unsigned hash = 0; hash < ESK_SCRAM_HASHES && !matches; hash++) {
        matches = esk_scram_is_password(hash, &verifiers[hash], text);
    }
    return matches;
}

/* HTTP Basic converts ISO-8859-1 to UTF-8, but a client of Kafka's API may have derived a verifier
 * from the unconverted bytes. */
static bool is_latin1_password(const struct esk_scram_verifier *verifiers, struct esk_slice text) {
    uint8_t *bytes = esk_alloc(text.size + 1);
    size_t size;
    bool matches = esk_utf8_to_latin1(text, bytes, &size) && size < text.size &&
                   is_password(verifiers, esk_slice(bytes, size));
    esk_secret_wipe(bytes, size);
    free(bytes);
    return matches;
}

/* Asks the throttle again, so that guesses that arrived together do not all occupy the worker. */
static enum esk_err check(const struct waiting_login *waiting) {
    const struct esk_login *login = &waiting->login;
    struct esk_logins *logins = login->logins;
    uint64_t now_ns = esk_monotonic_ns(logins->platform);
    if (!eski_throttle_admits(&logins->throttle, &waiting->source, now_ns)) {
        return eski_login_throttled_error(login);
    }
    const struct eski_digest digest = digest_of(login, waiting->verifiers);
    const struct eski_digest mistake = eski_digest_of(
        &logins->mistakes, esk_slice(&waiting->source.digest, sizeof waiting->source.digest),
        esk_slice(&digest, sizeof digest));
    if (eski_digests_have(&logins->mistakes, &mistake)) {
        return refuse(login);
    }
    bool matches = eski_digests_have(&logins->passwords, &digest) ||
                   is_password(waiting->verifiers, login->secret) ||
                   is_latin1_password(waiting->verifiers, login->secret);
    eski_throttle_record(&logins->throttle, &waiting->source, matches, now_ns);
    if (!matches) {
        eski_digests_add(&logins->mistakes, &mistake);
        return refuse(login);
    }
    eski_digests_add(&logins->passwords, &digest);
    return ESK_OK;
}

static void on_worker(struct esk_mail *mail) {
    struct waiting_login *waiting = ESK_CONTAINER(mail, struct waiting_login, mail);
    waiting->err = check(waiting);
    atomic_fetch_sub(pending_of(waiting->login.logins, &waiting->source), 1);
    mail->run = on_checked;
    esk_post(&waiting->loop->executor, mail);
}

static void send_to_worker(const struct esk_login *login, const struct eski_login_source *source,
                           const struct esk_scram_verifier *verifiers) {
    struct waiting_login *waiting =
        esk_alloc_zeroed(1, sizeof *waiting + login->secret.size + login->user.size);
    uint8_t *user = mempcpy(waiting->texts, login->secret.data, login->secret.size);
    memcpy(user, login->user.data, login->user.size);
    memcpy(waiting->verifiers, verifiers, sizeof waiting->verifiers);
    waiting->login = *login;
    if (login->is_refused_token) {
        waiting->error = *login->error;
    }
    waiting->login.error = &waiting->error;
    waiting->login.secret.data = waiting->texts;
    waiting->login.user.data = user;
    waiting->loop = esk_broker_shard_loop(login->shard);
    waiting->source = *source;
    waiting->mail.run = on_worker;
    atomic_fetch_add(pending_of(login->logins, source), 1);
    esk_compute_pool_post(esk_broker_compute_pool(login->shard), ESK_WORK_PASSWORDS,
                          source->address_bucket, &waiting->mail);
}

enum esk_err eski_login_password(const struct esk_login *login) {
    struct esk_logins *logins = login->logins;
    const struct eski_login_source source = eski_login_source_of(login);
    uint64_t now_ns = esk_monotonic_ns(logins->platform);
    bool is_next = atomic_load(pending_of(logins, &source)) == 0;
    if (!eski_throttle_admits(&logins->throttle, &source, now_ns)) {
        return eski_login_throttled_error(login);
    }
    struct user user;
    const struct esk_scram_verifier *verifiers = find_user(login, &user);
    const struct eski_digest digest = digest_of(login, verifiers);
    if (!is_next || !eski_digests_have(&logins->passwords, &digest)) {
        send_to_worker(login, &source, verifiers);
        return ESK_ERR_AGAIN;
    }
    eski_throttle_record(&logins->throttle, &source, true, now_ns);
    return set_caller(login, &user);
}
