/* SPDX-License-Identifier: Apache-2.0 */
/* Each key is rebuilt from its public members before cjose sees it. A token's own header never
 * supplies a key or an address: `jwk`, `jku` and `x5u` are ignored. */
#include "identity/key_set.h"

#include "base/counted_by.h"
#include "base/hash.h"
#include "identity/json_private.h"

#include <dlfcn.h>
#include <stdcountof.h>
#include <stdlib.h>

#include <cjose/jws.h>

#define KEYS_MAX 1000
#define MODULUS_DIGITS_MIN 342 /* 2,048 bits in base64url (RFC 7518, 3.3). */
#define BASE64URL "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"

#define CJOSE_FUNCTIONS(X) X(jwk_import) X(jwk_release) X(jws_import) X(jws_verify) X(jws_release)
#define CJOSE_POINTER(name) typeof(cjose_##name) *(name);
struct cjose {
    CJOSE_FUNCTIONS(CJOSE_POINTER)
};

struct key {
    cjose_jwk_t *jwk;
    uint64_t signer;
    const char *kind; /* As in struct esk_jwt_algorithm. */
    char *id;         /* nullptr if the key has no `kid`. */
    char *algorithm;  /* nullptr if the key may be used with any algorithm of its kind. */
};

struct esk_key_set {
    struct cjose cjose;
    size_t count;
    struct key keys[] ESK_COUNTED_BY(count);
};

/* The library stays loaded until the process ends. */
static enum esk_err load_library(struct cjose *cjose, struct esk_error *error) {
    void *library = dlopen("libcjose.so.0", RTLD_NOW);
    bool is_whole = library != nullptr;
#define LOOK_UP(name)                                                                              \
    is_whole = is_whole && (cjose->name = dlsym(library, "cjose_" #name)) != nullptr;
    CJOSE_FUNCTIONS(LOOK_UP)
    return is_whole ? ESK_OK
                    : esk_fail(error, ESK_ERR_UNSUPPORTED,
                               "OIDC needs the library cjose: apt install libcjose0");
}

enum esk_err esk_key_set_check_library(struct esk_error *error) {
    struct cjose cjose;
    return load_library(&cjose, error);
}

static const char *kind_of(const struct esk_json_value *key) {
    static const char *const curves[] = {"P-256", "P-384", "P-521"};
    for (size_t i = 0; i < countof(curves); i++) {
        if (eski_json_member_is(key, "kty", "EC") && eski_json_member_is(key, "crv", curves[i])) {
            return curves[i];
        }
    }
    return eski_json_member_is(key, "kty", "RSA") ? "RSA" : nullptr;
}

static bool is_for_signatures(const struct esk_json_value *key) {
    struct esk_json_value value, operation;
    if (esk_json_find(key, "use", &value)) {
        return eski_json_is(&value, "sig");
    }
    if (!esk_json_find(key, "key_ops", &value)) {
        return true;
    }
    struct esk_json_iterator operations = esk_json_each(&value);
    while (esk_json_next_element(&operations, &operation)) {
        if (eski_json_is(&operation, "verify")) {
            return true;
        }
    }
    return false;
}

/* Appends a member that holds a number. Returns false if it is absent, invalid or too short.
 * Padding is dropped, because cjose 0.6.2.1 aborts on a misplaced "=". */
static bool append_number(struct esk_buffer *out, const struct esk_json_value *key,
                          const char *name, size_t digits_min) {
    char *digits = eski_json_member_copy(key, name);
    size_t count = digits != nullptr ? strspn(digits, BASE64URL) : 0;
    bool is_valid = digits != nullptr && count >= digits_min &&
                    digits[count + strspn(digits + count, "=")] == '\0';
    if (is_valid) {
        digits[count] = '\0';
        esk_buffer_format(out, "\"%s\":\"%s\",", name, digits);
    }
    free(digits);
    return is_valid;
}

static cjose_jwk_t *import_key(const struct cjose *cjose, const struct esk_json_value *key,
                               const char *kind, uint64_t *signer) {
    struct esk_buffer text = {0};
    bool is_valid;
    cjose_err reason;
    esk_buffer_u8(&text, '{');
    if (strcmp(kind, "RSA") == 0) {
        is_valid =
            append_number(&text, key, "n", MODULUS_DIGITS_MIN) && append_number(&text, key, "e", 1);
        esk_buffer_append_text(&text, "\"kty\":\"RSA\"}");
    } else {
        is_valid = append_number(&text, key, "x", 1) && append_number(&text, key, "y", 1);
        esk_buffer_format(&text, "\"kty\":\"EC\",\"crv\":\"%s\"}", kind);
    }
    cjose_jwk_t *jwk =
        is_valid ? cjose->jwk_import((const char *)text.data, text.size, &reason) : nullptr;
    char *id = eski_json_member_copy(key, "kid");
    esk_buffer_append_text(&text, id != nullptr ? id : "");
    *signer = esk_hash64(text.data, text.size);
    free(id);
    esk_buffer_fini(&text);
    return jwk;
}

static struct esk_key_set *import_keys(const struct cjose *cjose,
                                       const struct esk_json_value *list) {
    struct esk_key_set *set =
        esk_alloc_zeroed(1, sizeof *set + esk_json_count(list) * sizeof *set->keys);
    struct esk_json_iterator keys = esk_json_each(list);
    struct esk_json_value key;
    set->cjose = *cjose;
    while (esk_json_next_element(&keys, &key)) {
        const char *kind = kind_of(&key);
        uint64_t signer = 0;
        cjose_jwk_t *jwk =
            kind && is_for_signatures(&key) ? import_key(cjose, &key, kind, &signer) : nullptr;
        if (jwk != nullptr) {
            const size_t index = set->count++;
            set->keys[index] = (struct key){jwk, signer, kind, eski_json_member_copy(&key, "kid"),
                                            eski_json_member_copy(&key, "alg")};
        }
    }
    return set;
}

enum esk_err esk_key_set_create(struct esk_slice text, struct esk_key_set **set,
                                struct esk_error *error) {
    struct cjose cjose;
    enum esk_err err = load_library(&cjose, error);
    if (err != ESK_OK) {
        return err;
    }
    struct esk_json_document *document = esk_json_document_create();
    struct esk_buffer padded = {0};
    struct esk_json_value root, list;
    esk_buffer_append(&padded, text.data, text.size);
    err = eski_json_parse(document, &padded, &root, error);
    if (err == ESK_OK && esk_json_find(&root, "keys", &list) && list.type == ESK_JSON_ARRAY &&
        esk_json_count(&list) <= KEYS_MAX) {
        *set = import_keys(&cjose, &list);
    } else if (err == ESK_OK) {
        err = esk_fail(error, ESK_ERR_INVALID,
                       "a key set must be a JSON object with an array \"keys\" of at most %d keys",
                       KEYS_MAX);
    }
    esk_buffer_fini(&padded);
    esk_json_document_destroy(document);
    return err;
}

void esk_key_set_destroy(struct esk_key_set *set) {
    for (size_t i = 0; set != nullptr && i < set->count; i++) {
        (void)set->cjose.jwk_release(set->keys[i].jwk);
        free(set->keys[i].id);
        free(set->keys[i].algorithm);
    }
    free(set);
}

size_t esk_key_set_count(const struct esk_key_set *set) {
    return set->count;
}

uint64_t esk_key_set_signer(const struct esk_key_set *set, size_t index) {
    return set->keys[index].signer;
}

static bool may_have_signed(const struct key *key, const struct esk_jwt *jwt) {
    return strcmp(key->kind, jwt->algorithm->key_kind) == 0 &&
           (key->algorithm == nullptr || strcmp(key->algorithm, jwt->algorithm->name) == 0) &&
           (key->id == nullptr || jwt->key_id == nullptr || strcmp(key->id, jwt->key_id) == 0);
}

bool esk_key_set_verifies(const struct esk_key_set *set, struct esk_slice token,
                          struct esk_jwt *jwt) {
    bool is_signed = false;
    for (size_t i = 0; i < set->count && !is_signed; i++) {
        if (!may_have_signed(&set->keys[i], jwt)) {
            continue;
        }
        /* The token is imported for each key, because some versions of cjose leak the digest when
         * they verify one object twice. */
        cjose_err reason;
        cjose_jws_t *jws = set->cjose.jws_import((const char *)token.data, token.size, &reason);
        if (jws != nullptr) {
            is_signed = set->cjose.jws_verify(jws, set->keys[i].jwk, &reason);
            set->cjose.jws_release(jws);
            jwt->signer = set->keys[i].signer;
        }
    }
    return is_signed;
}
