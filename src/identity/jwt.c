/* SPDX-License-Identifier: Apache-2.0 */
/* The header and the claims are parsed by the strict JSON parser, which refuses a repeated member.
 * The JOSE library therefore cannot read another algorithm from the header than this file does. */
#include "identity/jwt.h"

#include "base/min_max.h"
#include "identity/json_private.h"
#include "wire/json/base64.h"

#include <ctype.h>
#include <stdcountof.h>
#include <stdlib.h>

/* How far the provider's clock may be ahead of this one, as in Kafka. Expiry has no tolerance,
 * because a session ends when its token does. */
#define CLOCK_SKEW_MS 30000
#define SECONDS_MAX 253402300800.0 /* The year 10000; later times count as this one. */
#define REFUSE(...) esk_fail(error, ESK_ERR_UNAUTHENTICATED, __VA_ARGS__)

/* `none` and the algorithms with shared secrets are absent on purpose. */
static const struct esk_jwt_algorithm algorithms[] = {
    {"RS256", "RSA"}, {"RS384", "RSA"},   {"RS512", "RSA"},   {"PS256", "RSA"},   {"PS384", "RSA"},
    {"PS512", "RSA"}, {"ES256", "P-256"}, {"ES384", "P-384"}, {"ES512", "P-521"},
};

bool esk_jwt_has_shape(struct esk_slice text) {
    size_t dots = 0;
    for (size_t i = 0; i < text.size; i++) {
        dots += text.data[i] == '.';
    }
    return dots == 2;
}

static bool has_only_base64url(struct esk_slice token) {
    for (size_t i = 0; i < token.size; i++) {
        uint8_t byte = token.data[i];
        if (!isalnum(byte) && byte != '-' && byte != '_' && byte != '.') {
            return false;
        }
    }
    return true;
}

/* Decodes and parses the part before the next dot, and removes it from *rest. */
static bool take_object(struct esk_slice *rest, struct esk_json_document *document,
                        struct esk_json_value *object) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer text = {0};
    for (; *rest->data != '.'; rest->data++, rest->size--) {
        esk_buffer_u8(&text, *rest->data == '-' ? '+' : *rest->data == '_' ? '/' : *rest->data);
    }
    *rest = esk_slice(rest->data + 1, rest->size - 1);
    while (text.size % 4 != 0) {
        esk_buffer_u8(&text, '=');
    }
    return text.size > 0 && esk_base64_decode(esk_buffer_slice(&text), text.data, &text.size) &&
           eski_json_parse(document, &text, object, nullptr) == ESK_OK &&
           object->type == ESK_JSON_OBJECT;
}

static enum esk_err read_header(const struct esk_json_value *header, struct esk_jwt *jwt,
                                struct esk_error *error) {
    struct esk_json_value value;
    for (size_t i = 0; i < countof(algorithms); i++) {
        if (eski_json_member_is(header, "alg", algorithms[i].name)) {
            jwt->algorithm = &algorithms[i];
        }
    }
    if (jwt->algorithm == nullptr) {
        return REFUSE("the token's algorithm is not accepted; it must be RS256, PS256, ES256, or "
                      "one of their variants with SHA-384 or SHA-512");
    }
    if (esk_json_find(header, "crit", &value)) {
        return REFUSE("the token's header requires an extension (crit), which is not supported");
    }
    jwt->key_id = eski_json_member_copy(header, "kid");
    return ESK_OK;
}

/* Finds a claim by its name, or else by a path such as realm_access.roles. A member's name may have
 * dots itself, as in kubernetes.io.namespace. */
static bool find_claim(const struct esk_json_value *object, const char *path,
                       struct esk_json_value *claim) {
    bool is_found = esk_json_find(object, path, claim);
    for (const char *dot = path; !is_found && (dot = strchr(dot, '.')) != nullptr; dot++) {
        char *name = esk_text_format("%.*s", (int)(dot - path), path);
        struct esk_json_value inner;
        is_found = esk_json_find(object, name, &inner) && find_claim(&inner, dot + 1, claim);
        free(name);
    }
    return is_found;
}

static bool is_listed(const struct esk_json_value *audience, const char *list) {
    return audience->type == ESK_JSON_STRING && esk_comma_list_has(list, audience->string);
}

static bool has_audience(const struct esk_json_value *claims, const struct esk_jwt_policy *policy) {
    const char *list = policy->audiences;
    struct esk_json_value claim, element;
    if (!find_claim(claims, policy->audience_claim, &claim)) {
        return false;
    }
    struct esk_json_iterator elements = esk_json_each(&claim);
    while (esk_json_next_element(&elements, &element)) {
        if (is_listed(&element, list)) {
            return true;
        }
    }
    return is_listed(&claim, list);
}

/* Converts seconds since 1970, which may have a fraction. Returns false for any other value. */
static bool read_time(const struct esk_json_value *value, int64_t *time_ms) {
    double seconds = value->type == ESK_JSON_INT64    ? (double)value->int64
                     : value->type == ESK_JSON_UINT64 ? SECONDS_MAX
                     : value->type == ESK_JSON_REAL   ? value->real
                                                      : -1;
    *time_ms = seconds < 0 ? 0 : (int64_t)(ESK_MIN(seconds, SECONDS_MAX) * 1000);
    return seconds >= 0;
}

/* Returns whether the provider has left the claim out, as Entra ID does above 200 groups. */
static bool is_withheld(const struct esk_json_value *claims, const char *name) {
    struct esk_json_value names, value;
    return (esk_json_find(claims, "_claim_names", &names) && esk_json_find(&names, name, &value)) ||
           (strcmp(name, "groups") == 0 && esk_json_find(claims, "hasgroups", &value));
}

static bool add_group(struct esk_buffer *groups, const struct esk_json_value *name) {
    return name->type == ESK_JSON_STRING && esk_user_groups_add(groups, name->string);
}

/* A token whose groups are not all known is refused, because it could escape a DENY. */
static enum esk_err read_groups(const struct esk_json_value *claims, const char *name,
                                struct esk_jwt *jwt, struct esk_error *error) {
    struct esk_json_value claim, element;
    if (!find_claim(claims, name, &claim) || claim.type == ESK_JSON_NULL) {
        return is_withheld(claims, name)
                   ? REFUSE("the provider has left the claim '%.100s' out of the token; let the "
                            "provider send only the groups of this application",
                            name)
                   : ESK_OK;
    }
    struct esk_buffer groups = {0};
    bool is_valid = claim.type == ESK_JSON_ARRAY || add_group(&groups, &claim);
    struct esk_json_iterator elements = esk_json_each(&claim);
    while (is_valid && esk_json_next_element(&elements, &element)) {
        is_valid = add_group(&groups, &element);
    }
    if (is_valid && groups.size > 0) {
        jwt->groups = esk_text_format("%.*s", (int)groups.size, (const char *)groups.data);
    }
    esk_buffer_fini(&groups);
    return is_valid ? ESK_OK
                    : REFUSE("the token's claim '%.100s' (--oidc-groups-claim) must be a text or a "
                             "list of texts, without control characters",
                             name);
}

static enum esk_err read_claims(const struct esk_json_value *claims,
                                const struct esk_jwt_policy *policy, int64_t now_ms,
                                struct esk_jwt *jwt, struct esk_error *error) {
    struct esk_json_value value;
    int64_t begins_ms;
    if (!eski_json_member_is(claims, "iss", policy->issuer)) {
        return REFUSE("the token's issuer (iss) is not the one of --oidc-issuer");
    }
    if (!has_audience(claims, policy)) {
        return REFUSE("the token's audience (%.100s) is not one of --oidc-audience",
                      policy->audience_claim);
    }
    if (!esk_json_find(claims, "exp", &value) || !read_time(&value, &jwt->expires_ms)) {
        return REFUSE("the token has no valid expiry time (exp)");
    }
    if (jwt->expires_ms <= now_ms) {
        return REFUSE("the token has expired");
    }
    if (esk_json_find(claims, "nbf", &value) &&
        (!read_time(&value, &begins_ms) || begins_ms > now_ms + CLOCK_SKEW_MS)) {
        return REFUSE(
            "the token is not valid yet (nbf); check the clocks of the provider and the broker");
    }
    if (!find_claim(claims, policy->user_claim, &value) || value.type != ESK_JSON_STRING ||
        value.string.size == 0 || memchr(value.string.data, 0, value.string.size) != nullptr) {
        return REFUSE("the token has no text in the claim '%.100s', which names the user "
                      "(--oidc-user-claim)",
                      policy->user_claim);
    }
    jwt->user = esk_text_format("%s%.*s", policy->user_prefix, (int)value.string.size,
                                (const char *)value.string.data);
    return policy->groups_claim != nullptr ? read_groups(claims, policy->groups_claim, jwt, error)
                                           : ESK_OK;
}

enum esk_err esk_jwt_read(struct esk_slice token, const struct esk_jwt_policy *policy,
                          int64_t now_ms, struct esk_jwt *jwt, struct esk_error *error) {
    *jwt = (struct esk_jwt){0};
    if (token.size > ESK_JWT_BYTES_MAX) {
        return REFUSE("a token has at most %d bytes", ESK_JWT_BYTES_MAX);
    }
    if (!esk_jwt_has_shape(token) || !has_only_base64url(token)) {
        return REFUSE("the token is not a JWT: it must have three parts in base64url");
    }
    struct esk_json_document *document = esk_json_document_create();
    struct esk_json_value object;
    enum esk_err err = take_object(&token, document, &object)
                           ? read_header(&object, jwt, error)
                           : REFUSE("the token's header is not a valid JSON object");
    if (err == ESK_OK) {
        err = take_object(&token, document, &object)
                  ? read_claims(&object, policy, now_ms, jwt, error)
                  : REFUSE("the token's claims are not a valid JSON object");
    }
    esk_json_document_destroy(document);
    return err;
}

void esk_jwt_fini(struct esk_jwt *jwt) {
    free(jwt->key_id);
    free(jwt->user);
    free(jwt->groups);
    *jwt = (struct esk_jwt){0};
}
