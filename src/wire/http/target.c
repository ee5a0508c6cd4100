/* SPDX-License-Identifier: Apache-2.0 */
/* Decodes percent-encoding (RFC 3986, 2.1) and query strings in HTML's form encoding. */
#include "wire/http/target.h"

#include "base/hex.h"

static bool decode(struct esk_slice encoded, bool plus_is_space, struct esk_arena *arena,
                   struct esk_slice *decoded) {
    *decoded = encoded;
    if (!memchr(encoded.data, '%', encoded.size) &&
        !(plus_is_space && memchr(encoded.data, '+', encoded.size))) {
        return true;
    }
    uint8_t *copy = esk_arena_alloc_uninitialized(arena, encoded.size);
    if (!copy) {
        return false;
    }
    size_t size = 0;
    for (size_t i = 0; i < encoded.size; i++) {
        uint8_t byte = encoded.data[i];
        if (byte == '%') {
            const int32_t number =
                i + 2 < encoded.size ? esk_hex_number(encoded.data + i + 1, 2) : -1;
            if (number < 0) {
                return false;
            }
            byte = (uint8_t)number;
            i += 2;
        } else if (byte == '+' && plus_is_space) {
            byte = ' ';
        }
        copy[size++] = byte;
    }
    *decoded = esk_slice(copy, size);
    return true;
}

bool esk_http_percent_decode(struct esk_slice encoded, struct esk_arena *arena,
                             struct esk_slice *decoded) {
    return decode(encoded, false, arena, decoded);
}

bool esk_http_query_decode(struct esk_slice encoded, struct esk_arena *arena,
                           struct esk_slice *decoded) {
    return decode(encoded, true, arena, decoded);
}

bool esk_http_query_next(struct esk_slice *query, struct esk_slice *name, struct esk_slice *value) {
    while (query->size) {
        const uint8_t *and = memchr(query->data, '&', query->size);
        size_t size = and ? (size_t)(and - query->data) : query->size;
        const uint8_t *piece = query->data;
        size_t taken = and ? size + 1 : size;
        query->data += taken;
        query->size -= taken;
        if (size == 0) {
            continue;
        }
        const uint8_t *equals = memchr(piece, '=', size);
        size_t name_size = equals ? (size_t)(equals - piece) : size;
        *name = esk_slice(piece, name_size);
        *value = equals ? esk_slice(equals + 1, size - name_size - 1) : esk_slice(piece + size, 0);
        return true;
    }
    return false;
}
