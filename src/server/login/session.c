/* SPDX-License-Identifier: Apache-2.0 */
/* Signs and checks session tokens; see session.h. */
#include "server/login/session.h"

#include "base/assert.h"
#include "base/time_units.h"
#include "broker/access/keys.h"
#include "broker/core/shards.h"
#include "security/file_users.h"
#include "server/connection/listener.h"
#include "server/login/login_private.h"
#include "wire/json/base64.h"

#define PREFIX "ess_"
#define PREFIX_BYTES (sizeof PREFIX - 1)
#define LIFETIME_MS (ESK_MS_PER_DAY / 3)

/* After the prefix, a token has these fields in base64. */
enum { AT_KEY_ID = 0, AT_EXPIRY = 8, AT_SIGNATURE = 16, FIELDS_BYTES = 48 };
static_assert(PREFIX_BYTES + (size_t)FIELDS_BYTES / 3 * 4 == ESK_SESSION_TOKEN_BYTES,
              "the size of a token");

void esk_logins_share_sessions(struct esk_logins *logins, const struct esk_cluster_keys *keys) {
    for (size_t i = 0; i < keys->count; i++) {
        esk_secret_sign(keys->items[i].bytes, esk_slice_text("session tokens"),
                        logins->session_keys[i]);
    }
}

static void sign(const uint8_t *session_key, const uint8_t *fields,
                 const struct esk_scram_verifier *verifiers,
                 uint8_t signature[ESK_SECRET_HASH_BYTES]) {
    uint8_t text[AT_SIGNATURE + ESK_SCRAM_HASHES * ESK_SCRAM_DIGEST_BYTES_MAX];
    uint8_t *end = mempcpy(text, fields, AT_SIGNATURE);
    for (unsigned hash = 0; hash < ESK_SCRAM_HASHES; hash++) {
        if (verifiers[hash].iterations != 0) {
            end = mempcpy(end, verifiers[hash].stored_key, esk_scram_digest_bytes(hash));
        }
    }
    esk_secret_sign(session_key, esk_slice(text, (size_t)(end - text)), signature);
}

struct esk_session_token esk_logins_open_session(const struct esk_logins *logins,
                                                 const struct esk_connection *connection,
                                                 const struct esk_caller *caller) {
    const struct esk_key *key = caller->key;
    const struct esk_file_user *user =
        esk_file_user_find(esk_connection_listener(connection)->users, esk_caller_name(caller));
    ESK_ASSERT(key != nullptr || user != nullptr);
    struct esk_session_token token = {PREFIX, esk_wall_ms(logins->platform) + LIFETIME_MS};
    if (key != nullptr && esk_key_has_expired(key, token.expires_ms)) {
        token.expires_ms = key->about.expires_ms;
    }
    uint8_t fields[FIELDS_BYTES];
    esk_store_u64(fields + AT_KEY_ID, key != nullptr ? key->about.id : user->owner);
    esk_store_u64(fields + AT_EXPIRY, (uint64_t)token.expires_ms);
    sign(logins->session_keys[0], fields, key != nullptr ? key->about.verifiers : user->verifiers,
         fields + AT_SIGNATURE);
    esk_base64_encode(esk_slice(fields, sizeof fields), token.text + PREFIX_BYTES);
    return token;
}

bool eski_login_is_session(struct esk_slice secret) {
    return secret.size == ESK_SESSION_TOKEN_BYTES && memcmp(secret.data, PREFIX, PREFIX_BYTES) == 0;
}

static bool is_signed(const struct esk_login *login, const uint8_t *fields,
                      const struct esk_scram_verifier *verifiers) {
    for (size_t i = 0; i < ESK_CLUSTER_KEYS_MAX; i++) {
        uint8_t signature[ESK_SECRET_HASH_BYTES];
        sign(login->logins->session_keys[i], fields, verifiers, signature);
        if (esk_secret_equal(signature, fields + AT_SIGNATURE, sizeof signature)) {
            return true;
        }
    }
    return false;
}

/* Sets the login's caller to the user for whom the fields were signed, or returns false. */
static bool set_signed_caller(const struct esk_login *login, const uint8_t *fields) {
    const uint64_t id = esk_load_u64(fields + AT_KEY_ID);
    for (const struct esk_file_user *user = esk_connection_listener(login->connection)->users;
         user != nullptr; user = user->next) {
        if (user->owner == id && is_signed(login, fields, user->verifiers)) {
            return eski_login_keyless(login, ESK_PRINCIPAL_FILE, user->name) == ESK_OK;
        }
    }
    char text[ESK_KEY_ID_BYTES];
    struct esk_key *key;
    esk_key_id_format(id, text);
    if (esk_broker_key_find(login->shard, esk_slice_text(text), &key, nullptr) != ESK_OK ||
        key->about.id != id || !is_signed(login, fields, key->about.verifiers)) {
        return false;
    }
    *login->caller = esk_broker_caller_of(login->shard, key);
    return true;
}

enum esk_err eski_login_session(const struct esk_login *login) {
    const struct esk_slice text =
        esk_slice(login->secret.data + PREFIX_BYTES, ESK_SESSION_TOKEN_BYTES - PREFIX_BYTES);
    uint8_t fields[FIELDS_BYTES];
    size_t size;
    bool is_whole = esk_base64_decode(text, fields, &size) && size == sizeof fields;
    uint64_t now_ms = (uint64_t)esk_wall_ms(login->logins->platform);
    if (!is_whole || esk_load_u64(fields + AT_EXPIRY) <= now_ms ||
        !set_signed_caller(login, fields)) {
        return esk_fail(login->error, ESK_ERR_UNAUTHENTICATED,
                        "the session has ended; sign in again");
    }
    struct esk_loop *loop = esk_broker_shard_loop(login->shard);
    uint64_t left_ms = esk_load_u64(fields + AT_EXPIRY) - now_ms;
    login->caller->expiry =
        esk_expiry_create(loop, esk_loop_now_ns(loop) + left_ms * ESK_NS_PER_MS);
    return ESK_OK;
}
