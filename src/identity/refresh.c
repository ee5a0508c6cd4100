/* SPDX-License-Identifier: Apache-2.0 */
/* The thread that fetches a provider's keys. A check that waits is repeated after a fetch that
 * began later than the check did, so the first token with a new key is accepted. Such fetches are a
 * second apart, so that invalid tokens cannot flood the provider. */
#include "identity/oidc_private.h"

#include "base/time_units.h"

#include <time.h>

#define DEMAND_INTERVAL_NS ESK_NS_PER_S
#define RETRY_MS 10000 /* After a failure, unless the refresh interval is shorter. */

enum esk_err eski_oidc_fetch(struct esk_oidc *oidc, struct esk_error *error) {
    struct esk_buffer text = {0};
    struct esk_key_set *keys = nullptr;
    enum esk_err err = eski_key_source_read(&oidc->source, &text, error);
    if (err == ESK_OK && (text.size == 0 || !esk_slice_equal(esk_buffer_slice(&text),
                                                             esk_buffer_slice(&oidc->keys_text)))) {
        err = esk_key_set_create(esk_buffer_slice(&text), &keys, error);
    }
    if (keys == nullptr) {
        esk_buffer_fini(&text);
        return err;
    }
    size_t count = esk_key_set_count(keys);
    esk_buffer_fini(&oidc->keys_text);
    oidc->keys_text = text;
    pthread_mutex_lock(&oidc->lock);
    struct esk_key_set *unused = oidc->new_keys;
    oidc->new_keys = keys;
    oidc->generation++;
    oidc->signers.size = 0;
    for (size_t i = 0; i < count; i++) {
        const uint64_t signer = esk_key_set_signer(keys, i);
        esk_buffer_append(&oidc->signers, &signer, sizeof signer);
    }
    pthread_mutex_unlock(&oidc->lock);
    esk_key_set_destroy(unused);
    ESK_LOG(oidc->options.log, count > 0 ? ESK_LOG_INFO : ESK_LOG_WARN, "oidc-keys",
            count > 0
                ? "the provider's keys are loaded"
                : "the provider has no usable key, so every token is refused; check --oidc-jwks",
            esk_field_u64("keys", count));
    return ESK_OK;
}

/* Logs only the first failure of a series, and the end of the series. */
static void fetch_and_log(struct esk_oidc *oidc) {
    struct esk_error error;
    bool has_failed = eski_oidc_fetch(oidc, &error) != ESK_OK;
    if (has_failed && !oidc->is_failing && !atomic_load(&oidc->source.is_closing)) {
        ESK_LOG(oidc->options.log, ESK_LOG_WARN, "oidc-keys-failed",
                "the keys of --oidc-jwks cannot be read; the known keys stay in use",
                esk_field_text("error", error.text));
    } else if (!has_failed && oidc->is_failing) {
        esk_log_line(oidc->options.log, ESK_LOG_INFO, "oidc-keys-recovered",
                     "the keys of --oidc-jwks can be read again", nullptr, 0);
    }
    oidc->is_failing = has_failed;
}

static uint64_t now_ns(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * ESK_NS_PER_S + (uint64_t)now.tv_nsec;
}

/* Waits until a fetch is due, and moves the waiting checks to `checks`. Returns false on closing.
 */
static bool await_fetch(struct esk_oidc *oidc, uint64_t refresh_due_ns, uint64_t demand_due_ns,
                        struct esk_link *checks) {
    bool is_closing;
    pthread_mutex_lock(&oidc->lock);
    while (!(is_closing = atomic_load(&oidc->source.is_closing))) {
        bool is_demanded = !esk_list_empty(&oidc->waiting) && demand_due_ns < refresh_due_ns;
        uint64_t due_ns = is_demanded ? demand_due_ns : refresh_due_ns;
        if (now_ns() >= due_ns) {
            break;
        }
        const struct timespec due = {(time_t)(due_ns / ESK_NS_PER_S),
                                     (long)(due_ns % ESK_NS_PER_S)};
        (void)pthread_cond_timedwait(&oidc->is_needed, &oidc->lock, &due);
    }
    for (struct esk_link *link; (link = esk_list_first(&oidc->waiting)) != nullptr;) {
        esk_list_remove(link);
        esk_list_append(checks, link);
    }
    pthread_mutex_unlock(&oidc->lock);
    return !is_closing;
}

void eski_oidc_refresh(struct esk_mail *mail) {
    struct esk_oidc *oidc = ESK_CONTAINER(mail, struct esk_oidc, fetcher_mail);
    uint64_t refresh_due_ns = 0, demand_due_ns = 0;
    for (bool is_open = true; is_open;) {
        struct esk_link checks;
        esk_list_init(&checks);
        is_open = await_fetch(oidc, refresh_due_ns, demand_due_ns, &checks);
        if (is_open) {
            fetch_and_log(oidc);
        }
        uint64_t wait_ms = oidc->options.refresh_ms;
        wait_ms = oidc->is_failing && wait_ms > RETRY_MS ? RETRY_MS : wait_ms;
        refresh_due_ns = now_ns() + wait_ms * ESK_NS_PER_MS;
        demand_due_ns = esk_list_empty(&checks) ? demand_due_ns : now_ns() + DEMAND_INTERVAL_NS;
        for (struct esk_link *link; (link = esk_list_first(&checks)) != nullptr;) {
            struct esk_token_check *check = ESK_CONTAINER(link, struct esk_token_check, link);
            esk_list_remove(link);
            check->has_waited = true;
            check->err = is_open && !oidc->is_failing ? ESK_OK : ESK_ERR_UNAVAILABLE;
            esk_compute_pool_post(check->pool, ESK_WORK_TOKENS, check->client_id, &check->mail);
        }
    }
}
