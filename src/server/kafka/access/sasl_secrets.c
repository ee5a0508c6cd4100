/* SPDX-License-Identifier: Apache-2.0 */
/* The SASL mechanisms that send a secret itself: PLAIN (RFC 4616) and OAUTHBEARER (RFC 7628,
 * KIP-255). This file only finds the secret in the client's message; server/login checks it. */
#include "server/kafka/access/sasl_private.h"

#include <strings.h>

struct esk_slice eski_sasl_take_field(struct esk_slice *text, char separator) {
    const uint8_t *end = memchr(text->data, separator, text->size);
    struct esk_slice field = esk_slice(text->data, end ? (size_t)(end - text->data) : text->size);
    size_t taken = field.size + (end != nullptr);
    *text = esk_slice(text->data + taken, text->size - taken);
    return field;
}

bool eski_sasl_take_prefix(struct esk_slice *text, const char *prefix) {
    size_t size = strlen(prefix);
    if (text->size < size || memcmp(text->data, prefix, size) != 0) {
        return false;
    }
    *text = esk_slice(text->data + size, text->size - size);
    return true;
}

static enum esk_err present_secret(struct eski_sasl_step *step, struct esk_slice secret) {
    step->is_last = true;
    step->secret = secret;
    return ESK_OK;
}

enum esk_err eski_sasl_plain(struct eski_sasl_step *step) {
    struct esk_slice rest = step->token;
    struct esk_slice acts_as = eski_sasl_take_field(&rest, '\0');
    struct esk_slice user = eski_sasl_take_field(&rest, '\0');
    if (rest.size == 0) {
        return esk_fail(&step->error, ESK_ERR_INVALID, "the PLAIN message has no password");
    }
    if (acts_as.size > 0 && !esk_slice_equal(acts_as, user)) {
        return esk_fail(&step->error, ESK_ERR_INVALID,
                        "a user cannot act as another; leave the authorization id empty");
    }
    step->user = user;
    return present_secret(step, rest);
}

enum esk_err eski_sasl_bearer(struct eski_sasl_step *step) {
    struct esk_slice rest = step->token;
    struct esk_slice header = eski_sasl_take_field(&rest, '\1');
    bool is_unbound = eski_sasl_take_prefix(&header, "n,") || eski_sasl_take_prefix(&header, "y,");
    if (eski_sasl_take_prefix(&header, "a=")) {
        step->acts_as = eski_sasl_unescape(step->call, eski_sasl_take_field(&header, ','));
    }
    while (is_unbound && rest.size > 0) {
        struct esk_slice pair = eski_sasl_take_field(&rest, '\1');
        if (eski_sasl_take_prefix(&pair, "auth=")) {
            struct esk_slice scheme = eski_sasl_take_field(&pair, ' ');
            while (eski_sasl_take_prefix(&pair, " ")) {
                /* RFC 6750 allows several spaces. */
            }
            if (pair.size > 0 && scheme.size == 6 &&
                strncasecmp((const char *)scheme.data, "bearer", 6) == 0) {
                return present_secret(step, pair);
            }
        }
    }
    return esk_fail(&step->error, ESK_ERR_INVALID, "the OAUTHBEARER message has no bearer token");
}
