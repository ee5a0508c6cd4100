/* SPDX-License-Identifier: Apache-2.0 */
/* Implements key_format.h. */
#include "esk/output/key_format.h"

#include "base/hex.h"
#include "model/names.h"
#include "wire/json/base64.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

const char *esk_key_format_name(enum esk_key_format format) {
    static const char *const names[ESK_KEY_FORMAT_COUNT] = {"text", "int32", "int64", "hex",
                                                            "base64"};
    return names[format];
}

/* The parsers replace a text, which a NUL follows, with its bytes. */
static bool parse_integer(enum esk_key_format format, char *text, size_t *size) {
    char *end;
    errno = 0;
    const int64_t number = strtoll(text, &end, 10);
    if (errno != 0 || *size == 0 || end != text + *size) {
        return false;
    }
    if (format == ESK_KEY_INT64) {
        esk_store_u64(text, (uint64_t)number);
        *size = sizeof(int64_t);
        return true;
    }
    esk_store_u32(text, (uint32_t)number);
    *size = sizeof(int32_t);
    return number >= INT32_MIN && number <= INT32_MAX;
}

/* Spaces may separate the bytes, as in the console. */
static bool parse_hex(char *text, size_t *size) {
    const char *end = text + *size;
    *size = 0;
    for (const char *at = text; (at += strspn(at, " ")) < end; at += 2) {
        const int32_t byte = esk_hex_number(at, 2);
        if (byte < 0) {
            return false;
        }
        text[(*size)++] = (char)byte;
    }
    return true;
}

bool esk_key_format_parse(enum esk_key_format format, struct esk_slice text,
                          struct esk_arena *arena, struct esk_slice *key) {
    char *copy = esk_arena_alloc(arena, text.size + sizeof(int64_t));
    if (text.size > 0) {
        memcpy(copy, text.data, text.size);
    }
    *key = esk_slice(copy, text.size);
    switch (format) {
    case ESK_KEY_INT32:
    case ESK_KEY_INT64:
        return parse_integer(format, copy, &key->size);
    case ESK_KEY_HEX:
        return parse_hex(copy, &key->size);
    case ESK_KEY_BASE64:
        return esk_base64_decode(*key, (uint8_t *)copy, &key->size);
    default:
        return true;
    }
}

bool esk_key_format_fits(enum esk_key_format format, struct esk_slice key) {
    switch (format) {
    case ESK_KEY_INT32:
        return key.data == nullptr || key.size == sizeof(int32_t);
    case ESK_KEY_INT64:
        return key.data == nullptr || key.size == sizeof(int64_t);
    case ESK_KEY_TEXT:
        return esk_utf8_valid(key);
    default:
        return true;
    }
}

void esk_key_format_append(enum esk_key_format format, struct esk_slice key,
                           struct esk_buffer *out) {
    if (key.size == 0) {
        return;
    }
    switch (format) {
    case ESK_KEY_INT32:
        esk_buffer_format(out, "%" PRId32, (int32_t)esk_load_u32(key.data));
        break;
    case ESK_KEY_INT64:
        esk_buffer_format(out, "%" PRId64, (int64_t)esk_load_u64(key.data));
        break;
    case ESK_KEY_HEX:
        for (size_t i = 0; i < key.size; i++) {
            esk_buffer_format(out, "%02x", key.data[i]);
        }
        break;
    case ESK_KEY_BASE64:
        esk_base64_encode(key, esk_buffer_grow(out, esk_base64_encoded_size(key.size)));
        out->size += esk_base64_encoded_size(key.size);
        break;
    default:
        esk_buffer_append(out, key.data, key.size);
    }
}
