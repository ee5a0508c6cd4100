/* SPDX-License-Identifier: Apache-2.0 */
/* Case folding covers the letters that UTF-8 writes in one or two bytes, so it keeps the size. */
#include "schema/search_text.h"

#include "base/byte_vector.h"
#include "base/hex.h"
#include "base/utf8.h"

#include <stdcountof.h>
#include <string.h>

/* After this many positions that only begin and end like the text, memmem keeps the time linear. */
#define MISSES_MAX 16

/* Compares the text's first and last byte with many positions at once. memmem builds a table
 * for each call, which is slow for records of a few hundred bytes. */
bool esk_search_text_is_in(struct esk_slice text, struct esk_slice bytes) {
    if (text.size == 0 || bytes.size < text.size) {
        return text.size == 0;
    }
    size_t positions = bytes.size - text.size + 1, next = 0;
    const uint8_t first = text.data[0], last = text.data[text.size - 1];
    for (unsigned misses = 0;
         positions >= ESK_VECTOR_BYTES && next < positions && misses < MISSES_MAX;) {
        size_t at = next + ESK_VECTOR_BYTES <= positions ? next : positions - ESK_VECTOR_BYTES;
        uint32_t hits = ESK_VECTOR_HITS((esk_vector_load(bytes.data + at) == first) &
                                        (esk_vector_load(bytes.data + at + text.size - 1) == last));
        for (; hits != 0; hits &= hits - 1, misses++) {
            if (memcmp(bytes.data + at + __builtin_ctz(hits), text.data, text.size) == 0) {
                return true;
            }
        }
        next += ESK_VECTOR_BYTES;
    }
    return next < positions &&
           memmem(bytes.data + next, bytes.size - next, text.data, text.size) != nullptr;
}

/* Returns the code unit of an escape such as \u00fc at `at`, or -1. */
static int32_t code_unit(const uint8_t *at, const uint8_t *end) {
    return end - at >= 6 && at[0] == '\\' && at[1] == 'u' ? esk_hex_number(at + 2, 4) : -1;
}

static bool is_ascii(struct esk_slice text) {
    uint8_t all = 0;
    for (size_t i = 0; i < text.size; i++) {
        all |= text.data[i];
    }
    return all < 0x80;
}

bool esk_search_text_needs_unescaping(struct esk_slice text, struct esk_slice bytes) {
    const uint8_t *escape = bytes.size > 0 ? memchr(bytes.data, '\\', bytes.size) : nullptr;
    if (escape == nullptr || !is_ascii(text)) {
        return escape != nullptr;
    }
    const uint8_t *end = bytes.data + bytes.size;
    while (escape != nullptr && code_unit(escape, end) >= 0x80) {
        escape = memchr(escape + 1, '\\', (size_t)(end - escape - 1));
    }
    return escape != nullptr;
}

/* Appends the character of the escape at `at`, and returns the escape's size. */
static size_t take_escape(const uint8_t *at, const uint8_t *end, struct esk_buffer *out) {
    static const char letters[] = "\"\\/bfnrt", characters[] = "\"\\/\b\f\n\r\t";
    int32_t high = code_unit(at, end);
    int32_t low = high >> 10 == 0x36 ? code_unit(at + 6, end) : -1;
    if (low >> 10 == 0x37) {
        esk_utf8_append(out, 0x10000 + ((uint32_t)(high & 0x3ff) << 10 | (uint32_t)(low & 0x3ff)));
        return 12;
    }
    if (high >= 0) {
        esk_utf8_append(out, (uint32_t)high);
        return 6;
    }
    const char *letter = end - at >= 2 ? memchr(letters, at[1], sizeof letters - 1) : nullptr;
    esk_buffer_u8(out, letter != nullptr ? (uint8_t)characters[letter - letters] : '\\');
    return letter != nullptr ? 2 : 1;
}

void esk_search_text_unescape(struct esk_slice bytes, struct esk_buffer *out) {
    for (size_t at = 0; at < bytes.size;) {
        const uint8_t *escape = memchr(bytes.data + at, '\\', bytes.size - at);
        size_t plain = escape != nullptr ? (size_t)(escape - bytes.data) - at : bytes.size - at;
        esk_buffer_append(out, bytes.data + at, plain);
        at += plain + (escape != nullptr ? take_escape(escape, bytes.data + bytes.size, out) : 0);
    }
}

static uint32_t small_letter(uint32_t point) {
    /* Every `step`th code point of a range is a capital, whose small letter is `shift` away. */
    static const struct {
        uint16_t first, last, step;
        int16_t shift;
    } ranges[] = {
        {0xc0, 0xd6, 1, 32},     {0xd8, 0xde, 1, 32},   {0x100, 0x12e, 2, 1},
        {0x132, 0x136, 2, 1},    {0x139, 0x147, 2, 1},  {0x14a, 0x176, 2, 1},
        {0x178, 0x178, 1, -121}, {0x179, 0x17d, 2, 1},  {0x218, 0x21a, 2, 1},
        {0x386, 0x386, 1, 38},   {0x388, 0x38a, 1, 37}, {0x38c, 0x38c, 1, 64},
        {0x38e, 0x38f, 1, 63},   {0x391, 0x3ab, 1, 32}, {0x3c2, 0x3c2, 1, 1},
        {0x400, 0x40f, 1, 80},   {0x410, 0x42f, 1, 32}, {0x460, 0x480, 2, 1},
        {0x48a, 0x4be, 2, 1},
    };
    for (size_t i = 0; i < countof(ranges) && ranges[i].first <= point; i++) {
        if (point <= ranges[i].last && (point - ranges[i].first) % ranges[i].step == 0) {
            return (uint32_t)((int32_t)point + ranges[i].shift);
        }
    }
    return point;
}

void esk_search_text_fold_case(uint8_t *bytes, size_t size) {
    for (size_t at = 0; at < size; at++) {
        uint8_t byte = bytes[at];
        if (byte < 0x80) {
            bytes[at] = (uint8_t)(byte + (byte >= 'A' && byte <= 'Z') * ('a' - 'A'));
        } else if (byte >> 5 == 6 && at + 1 < size && bytes[at + 1] >> 6 == 2) {
            uint32_t point = small_letter((uint32_t)(byte & 0x1f) << 6 | (bytes[at + 1] & 0x3f));
            bytes[at++] = (uint8_t)(0xc0 | point >> 6);
            bytes[at] = (uint8_t)(0x80 | (point & 0x3f));
        }
    }
}
