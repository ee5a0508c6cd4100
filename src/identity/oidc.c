/* SPDX-License-Identifier: Apache-2.0 */
/* Checks tokens in the compute pool, and remembers the hashes of those that passed, so that an
 * HTTP client's later requests need no signature check. A change of the keys makes all remembered
 * tokens invalid, because the provider may have withdrawn the key that signed them. */
#include "identity/oidc_private.h"

#include "base/assert.h"

#include <stdlib.h>
#include <time.h>

#include <gnutls/crypto.h>

/* --- Tokens that have passed a check --- */

static struct eski_checked_token *slot_of(struct esk_oidc *oidc, struct esk_slice token,
                                          uint8_t hash[ESKI_TOKEN_HASH_BYTES]) {
    int result = gnutls_hash_fast(GNUTLS_DIG_SHA256, token.data, token.size, hash);
    ESK_ASSERT(result == GNUTLS_E_SUCCESS);
    return &oidc->checked[esk_load_u32(hash) % ESKI_CHECKED_TOKENS];
}

static struct esk_jwt copy_claims(const struct esk_jwt *jwt) {
    return (struct esk_jwt){.user = esk_text_copy(jwt->user),
                            .groups = jwt->groups != nullptr ? esk_text_copy(jwt->groups) : nullptr,
                            .expires_ms = jwt->expires_ms,
                            .signer = jwt->signer};
}

bool esk_oidc_find_checked(struct esk_oidc *oidc, struct esk_slice token, struct esk_jwt *jwt) {
    uint8_t hash[ESKI_TOKEN_HASH_BYTES];
    const struct eski_checked_token *slot = slot_of(oidc, token, hash);
    int64_t now_ms = esk_wall_ms(oidc->options.platform);
    pthread_mutex_lock(&oidc->lock);
    bool is_valid = slot->jwt.user != nullptr && memcmp(slot->hash, hash, sizeof hash) == 0 &&
                    slot->generation == oidc->generation && now_ms < slot->jwt.expires_ms;
    if (is_valid) {
        *jwt = copy_claims(&slot->jwt);
    }
    pthread_mutex_unlock(&oidc->lock);
    return is_valid;
}

bool esk_oidc_has_signer(struct esk_oidc *oidc, uint64_t signer) {
    bool has = false;
    pthread_mutex_lock(&oidc->lock);
    for (size_t at = 0; at < oidc->signers.size && !has; at += sizeof signer) {
        has = memcmp(oidc->signers.data + at, &signer, sizeof signer) == 0;
    }
    pthread_mutex_unlock(&oidc->lock);
    return has;
}

static void remember(const struct esk_token_check *check, uint64_t generation) {
    struct esk_oidc *oidc = check->oidc;
    struct eski_checked_token entry = {.generation = generation, .jwt = copy_claims(&check->jwt)};
    struct eski_checked_token *slot = slot_of(oidc, check->token, entry.hash);
    pthread_mutex_lock(&oidc->lock);
    struct esk_jwt evicted = slot->jwt;
    *slot = entry;
    pthread_mutex_unlock(&oidc->lock);
    esk_jwt_fini(&evicted);
}

/* --- Checking a token --- */

/* Makes oidc->keys the newest keys, and returns their generation. */
static uint64_t take_new_keys(struct esk_oidc *oidc) {
    pthread_mutex_lock(&oidc->lock);
    struct esk_key_set *keys = oidc->new_keys;
    uint64_t generation = oidc->generation;
    oidc->new_keys = nullptr;
    pthread_mutex_unlock(&oidc->lock);
    if (keys != nullptr) {
        esk_key_set_destroy(oidc->keys);
        oidc->keys = keys;
    }
    return generation;
}

/* Passes the check to the fetching thread. Returns false if that thread is ending. */
static bool wait_for_fetch(struct esk_token_check *check) {
    struct esk_oidc *oidc = check->oidc;
    pthread_mutex_lock(&oidc->lock);
    bool is_open = !atomic_load(&oidc->source.is_closing);
    if (is_open) {
        esk_list_append(&oidc->waiting, &check->link);
        pthread_cond_signal(&oidc->is_needed);
    }
    pthread_mutex_unlock(&oidc->lock);
    return is_open;
}

/* Returns ESK_ERR_AGAIN if the check now belongs to the fetching thread. */
static enum esk_err check_signature(struct esk_token_check *check) {
    struct esk_oidc *oidc = check->oidc;
    uint64_t generation = take_new_keys(oidc);
    if (oidc->keys != nullptr && esk_key_set_verifies(oidc->keys, check->token, &check->jwt)) {
        remember(check, generation);
        return ESK_OK;
    }
    if (!check->has_waited && wait_for_fetch(check)) {
        return ESK_ERR_AGAIN;
    }
    if (check->has_waited && check->err == ESK_OK) {
        return esk_fail(&check->error, ESK_ERR_UNAUTHENTICATED,
                        "no key of the provider verifies the token's signature");
    }
    return esk_fail(&check->error, ESK_ERR_UNAVAILABLE,
                    "no known key verifies the token, and the provider's keys cannot be read now");
}

static void on_checked(struct esk_mail *mail) {
    struct esk_token_check *check = ESK_CONTAINER(mail, struct esk_token_check, mail);
    check->done(check, check->err);
}

static void on_check(struct esk_mail *mail) {
    struct esk_token_check *check = ESK_CONTAINER(mail, struct esk_token_check, mail);
    const struct esk_oidc_options *options = &check->oidc->options;
    /* The claims are read first, so that a token for another service causes no fetch. */
    esk_jwt_fini(&check->jwt);
    enum esk_err err = esk_jwt_read(check->token, &options->policy, esk_wall_ms(options->platform),
                                    &check->jwt, &check->error);
    if (err == ESK_OK) {
        err = check_signature(check);
    }
    if (err != ESK_ERR_AGAIN) {
        check->err = err;
        mail->run = on_checked;
        esk_post(&check->loop->executor, mail);
    }
}

void esk_oidc_check(struct esk_oidc *oidc, struct esk_token_check *check) {
    check->oidc = oidc;
    check->jwt = (struct esk_jwt){0};
    check->has_waited = false;
    check->mail.run = on_check;
    esk_compute_pool_post(check->pool, ESK_WORK_TOKENS, check->client_id, &check->mail);
}

/* --- Starting and stopping --- */

static void free_oidc(struct esk_oidc *oidc) {
    for (size_t i = 0; i < ESKI_CHECKED_TOKENS; i++) {
        esk_jwt_fini(&oidc->checked[i].jwt);
    }
    esk_key_set_destroy(oidc->keys);
    esk_key_set_destroy(oidc->new_keys);
    esk_buffer_fini(&oidc->keys_text);
    esk_buffer_fini(&oidc->signers);
    pthread_cond_destroy(&oidc->is_needed);
    pthread_mutex_destroy(&oidc->lock);
    free(oidc);
}

static enum esk_err open_source(struct esk_oidc *oidc, struct esk_error *error) {
    struct eski_key_source *source = &oidc->source;
    source->platform = oidc->options.platform;
    source->location = oidc->options.key_set;
    source->authorities = oidc->options.authorities;
    source->token_path = oidc->options.token_path;
    enum esk_err err = esk_key_set_check_library(error);
    err = err ? err : eski_key_source_init(source, error);
    if (err == ESK_OK && !source->is_url) {
        err = eski_oidc_fetch(oidc, error);
        if (err == ESK_OK && esk_key_set_count(oidc->new_keys) == 0) {
            err = esk_fail(error, ESK_ERR_INVALID,
                           "the file has no public key for signatures: an RSA key of at least "
                           "2048 bits, or an EC key on P-256, P-384 or P-521");
        }
    } else if (err == ESK_OK && !source->is_loopback &&
               strncmp(source->location, "http:", 5) == 0) {
        esk_log_line(oidc->options.log, ESK_LOG_WARN, "oidc-unencrypted",
                     "--oidc-jwks does not use https, so whoever can alter that traffic can log in "
                     "as any user",
                     nullptr, 0);
    }
    return err;
}

enum esk_err esk_oidc_create(const struct esk_oidc_options *options, struct esk_oidc **oidc,
                             struct esk_error *error) {
    struct esk_oidc *made = esk_alloc_zeroed(1, sizeof *made);
    pthread_condattr_t attributes;
    made->options = *options;
    esk_list_init(&made->waiting);
    pthread_mutex_init(&made->lock, nullptr);
    pthread_condattr_init(&attributes);
    pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
    pthread_cond_init(&made->is_needed, &attributes);
    pthread_condattr_destroy(&attributes);
    enum esk_err err = open_source(made, error);
    if (err != ESK_OK) {
        free_oidc(made);
        return err;
    }
    made->fetcher = esk_worker_create(options->platform, "oidc-fetch", 1);
    made->fetcher_mail.run = eski_oidc_refresh;
    esk_post(made->fetcher, &made->fetcher_mail);
    *oidc = made;
    return ESK_OK;
}

const struct esk_oidc_options *esk_oidc_options_of(const struct esk_oidc *oidc) {
    return &oidc->options;
}

void esk_oidc_close(struct esk_oidc *oidc) {
    if (oidc != nullptr) {
        pthread_mutex_lock(&oidc->lock);
        atomic_store(&oidc->source.is_closing, true);
        pthread_cond_signal(&oidc->is_needed);
        pthread_mutex_unlock(&oidc->lock);
    }
}

void esk_oidc_destroy(struct esk_oidc *oidc) {
    if (oidc != nullptr) {
        esk_oidc_close(oidc);
        esk_worker_destroy(oidc->options.platform, oidc->fetcher);
        eski_key_source_fini(&oidc->source);
        free_oidc(oidc);
    }
}
