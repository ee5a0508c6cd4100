/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the API key in a request's Authorization and X-Es-Key headers. */
#include "wire/http/token.h"

#include "wire/http/names_private.h"

#include <strings.h>

#define SCHEME "bearer"
#define SCHEME_BYTES (sizeof(SCHEME) - 1)

/* Returns the text after "Bearer" and white space, or an empty slice for another scheme. */
static struct esk_slice bearer(struct esk_slice value) {
    if (value.size > 7 && memcmp(value.data, "Bearer ", 7) == 0 && value.data[7] > ' ') {
        return esk_slice(value.data + 7, value.size - 7); /* Fast path for the usual spelling. */
    }
    if (value.size <= SCHEME_BYTES ||
        strncasecmp((const char *)value.data, SCHEME, SCHEME_BYTES) != 0) {
        return esk_slice(nullptr, 0);
    }
    size_t skip = SCHEME_BYTES;
    while (skip < value.size && (value.data[skip] == ' ' || value.data[skip] == '\t')) {
        skip++;
    }
    return skip == SCHEME_BYTES ? esk_slice(nullptr, 0)
                                : esk_slice(value.data + skip, value.size - skip);
}

enum esk_err esk_http_token_find(const struct esk_http_head *head, struct esk_slice *token,
                                 struct esk_error *error) {
    *token = esk_slice(nullptr, 0);
    for (uint32_t i = 0; i < head->header_count; i++) {
        const struct esk_http_header *header = &head->headers[i];
        struct esk_slice found;
        if (header->name.size == 13 && eski_name_is_like(header->name.data, "authorization", 13)) {
            found = bearer(header->value);
        } else if (header->name.size == 8 && eski_name_is_like(header->name.data, "x-es-key", 8)) {
            found = header->value;
        } else {
            continue;
        }
        if (found.size == 0) {
            continue;
        }
        if (token->size != 0 && !esk_slice_equal(*token, found)) {
            return esk_fail(
                error, ESK_ERR_UNAUTHENTICATED,
                "Authorization and X-Es-Key hold different keys; send only one of these headers");
        }
        *token = found;
    }
    return ESK_OK;
}
