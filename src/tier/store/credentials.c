/* SPDX-License-Identifier: Apache-2.0 */
/* Caches the keys of a bucket. The request that finds them close to expiry renews them, while other
 * requests go on with the old keys. If renewal fails, the old keys are used until they expire. */
#include "base/min_max.h"
#include "base/time_units.h"
#include "tier/store/credentials_private.h"

/* Temporary keys are renewed this long before they expire, or after half of their lifetime if that
 * is later. */
#define RENEW_AHEAD_MS (5 * 60 * 1000)
#define PAUSE_MS 1000 /* The least time between two calls of a remote provider. */
#define DELAY_MS_MAX (INT64_C(12) * 3600 * 1000)

static uint64_t now_ns(const struct eski_credentials *credentials) {
    return esk_monotonic_ns(credentials->options->platform);
}

/* Returns the time until the keys expire, negative if they have. The caller holds the lock. */
static int64_t lifetime_ms(const struct eski_credentials *credentials) {
    int64_t expiry_ms = credentials->keys.expiry_ms;
    return expiry_ms == 0 ? INT64_MAX : expiry_ms - esk_wall_ms(credentials->options->platform);
}

/* Returns whether there are keys to use. Keys from the latest provider call count even if they seem
 * expired, because the local clock may be wrong and the store decides. The caller holds the
 * lock. */
static bool has_usable_keys(const struct eski_credentials *credentials) {
    return credentials->keys.kind != ESKI_KEYS_NONE &&
           (credentials->failure.code == ESK_OK || lifetime_ms(credentials) > 0);
}

/* Sets the time of the next provider call. The caller holds the lock. */
static void schedule_renewal(struct eski_credentials *credentials) {
    int64_t left_ms = credentials->keys.kind != ESKI_KEYS_NONE ? lifetime_ms(credentials) : 0;
    int64_t ahead_ms = ESK_MIN(left_ms / 2, RENEW_AHEAD_MS);
    int64_t delay_ms = credentials->failure.code == ESK_OK ? left_ms - ahead_ms : ahead_ms / 5;
    delay_ms = delay_ms < PAUSE_MS ? PAUSE_MS : ESK_MIN(delay_ms, DELAY_MS_MAX);
    delay_ms = ESK_MAX(delay_ms, credentials->retry_after_ms);
    credentials->fetched_ns = now_ns(credentials);
    credentials->renew_ns = left_ms == INT64_MAX
                                ? UINT64_MAX
                                : credentials->fetched_ns + (uint64_t)delay_ms * ESK_NS_PER_MS;
}

/* Calls the provider. fetch_lock is held. */
static void fetch_keys(struct eski_credentials *credentials) {
    struct eski_keys keys;
    struct esk_error failure = {0};
    credentials->retry_after_ms = 0;
    failure.code = credentials->provider->fetch(credentials, &keys, &failure);
    pthread_mutex_lock(&credentials->lock);
    bool is_first_failure = failure.code != ESK_OK && credentials->failure.code == ESK_OK;
    if (failure.code == ESK_OK) {
        credentials->keys = keys;
    }
    credentials->failure = failure;
    schedule_renewal(credentials);
    bool goes_on = has_usable_keys(credentials);
    pthread_mutex_unlock(&credentials->lock);
    if (is_first_failure && goes_on) {
        ESK_LOG(credentials->options->log, ESK_LOG_WARN, "tier-keys-not-renewed",
                "the bucket's keys could not be renewed; the old keys are used until they expire",
                esk_field_text("source", credentials->provider->name),
                esk_field_text("error", failure.text));
    }
}

static bool is_renewal_due(struct eski_credentials *credentials, bool *can_go_on) {
    pthread_mutex_lock(&credentials->lock);
    bool is_due = now_ns(credentials) >= credentials->renew_ns;
    *can_go_on = credentials->keys.kind != ESKI_KEYS_NONE && lifetime_ms(credentials) > 0;
    pthread_mutex_unlock(&credentials->lock);
    return is_due;
}

enum esk_err eski_credentials_get(struct eski_credentials *credentials, struct eski_keys *keys,
                                  struct esk_error *error) {
    bool can_go_on;
    if (is_renewal_due(credentials, &can_go_on) &&
        (can_go_on ? pthread_mutex_trylock : pthread_mutex_lock)(&credentials->fetch_lock) == 0) {
        if (is_renewal_due(credentials, &can_go_on)) { /* Another thread may just have renewed. */
            fetch_keys(credentials);
        }
        pthread_mutex_unlock(&credentials->fetch_lock);
    }
    pthread_mutex_lock(&credentials->lock);
    *keys = credentials->keys;
    enum esk_err err =
        has_usable_keys(credentials)
            ? ESK_OK
            : esk_fail(
                  error,
                  credentials->failure.code == ESK_ERR_AGAIN ? ESK_ERR_AGAIN : ESK_ERR_UNAVAILABLE,
                  "no keys from %s: %s", credentials->provider->name, credentials->failure.text);
    pthread_mutex_unlock(&credentials->lock);
    return err;
}

static bool are_same(const struct eski_keys *one, const struct eski_keys *other) {
    return strcmp(one->id, other->id) == 0 && strcmp(one->secret, other->secret) == 0 &&
           strcmp(one->token, other->token) == 0;
}

bool eski_credentials_replace(struct eski_credentials *credentials,
                              const struct eski_keys *refused) {
    /* Only the holder of fetch_lock changes the keys, so it may read them without the lock. */
    pthread_mutex_lock(&credentials->fetch_lock);
    int64_t pause_ms = ESK_MAX(credentials->retry_after_ms, PAUSE_MS);
    bool may_fetch =
        !credentials->provider->is_remote ||
        now_ns(credentials) - credentials->fetched_ns >= (uint64_t)pause_ms * ESK_NS_PER_MS;
    if (may_fetch && are_same(&credentials->keys, refused)) {
        fetch_keys(credentials);
    }
    bool has_others = !are_same(&credentials->keys, refused);
    pthread_mutex_unlock(&credentials->fetch_lock);
    return has_others;
}

enum esk_err eski_credentials_init(struct eski_credentials *credentials, struct esk_error *error) {
    pthread_mutex_init(&credentials->lock, nullptr);
    pthread_mutex_init(&credentials->fetch_lock, nullptr);
    enum esk_err err = credentials->address->service->choose_provider(credentials, error);
    if (err == ESK_OK && !credentials->provider->is_remote) {
        credentials->renew_ns = UINT64_MAX;
        err = credentials->provider->fetch(credentials, &credentials->keys, error);
    }
    if (err == ESK_OK) {
        ESK_LOG(credentials->options->log, ESK_LOG_INFO, "tier-keys",
                "the source of the bucket's keys is chosen",
                esk_field_text("source", credentials->provider->name));
    }
    return err == ESK_OK ? ESK_OK : ESK_ERR_INVALID;
}

void eski_credentials_fini(struct eski_credentials *credentials) {
    eski_profile_fini(&credentials->profile);
    eski_profile_fini(&credentials->defaults);
    pthread_mutex_destroy(&credentials->lock);
    pthread_mutex_destroy(&credentials->fetch_lock);
}
