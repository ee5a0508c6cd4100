/* SPDX-License-Identifier: Apache-2.0 */
/* Implements base64. With SSSE3 it converts blocks of 12 bytes (16 characters); the remainder is
 * converted in groups of 3 bytes (4 characters). */
#include "wire/json/base64.h"

#ifdef __x86_64__
#include <tmmintrin.h>
#define SSSE3 [[gnu::target("ssse3")]]
#endif

static const char alphabet[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

#ifdef __x86_64__

/* Returns a mask of the signed bytes of `v` that are in the inclusive range low to high. */
SSSE3 static inline __m128i between(__m128i v, char low, char high) {
    return _mm_andnot_si128(
        _mm_or_si128(_mm_cmplt_epi8(v, _mm_set1_epi8(low)), _mm_cmpgt_epi8(v, _mm_set1_epi8(high))),
        _mm_set1_epi8(-1));
}

/* Encodes the first 12 bytes of a vector as 16 characters. */
SSSE3 static inline __m128i encode_block(__m128i bytes) {
    /* Shuffle each group of three bytes (a, b, c) into a 32-bit element as b, a, c, b. Two
     * multiplications then shift the four 6-bit digits into one byte each. */
    bytes =
        _mm_shuffle_epi8(bytes, _mm_setr_epi8(1, 0, 2, 1, 4, 3, 5, 4, 7, 6, 8, 7, 10, 9, 11, 10));
    __m128i outer = _mm_mulhi_epu16(_mm_and_si128(bytes, _mm_set1_epi32(0x0fc0fc00)),
                                    _mm_set1_epi32(0x04000040));
    __m128i inner = _mm_mullo_epi16(_mm_and_si128(bytes, _mm_set1_epi32(0x003f03f0)),
                                    _mm_set1_epi32(0x01000010));
    __m128i digits = _mm_or_si128(outer, inner);
    /* A digit's class selects the offset to its character: class 0 is a-z, 1 to 10 are 0-9, 11 is
     * '+', 12 is '/' and 13 is A-Z. */
    __m128i class = _mm_subs_epu8(digits, _mm_set1_epi8(51));
    __m128i upper = _mm_cmpgt_epi8(_mm_set1_epi8(26), digits);
    class = _mm_or_si128(class, _mm_and_si128(upper, _mm_set1_epi8(13)));
    const char digit = '0' - 52;
    __m128i shifts = _mm_setr_epi8('a' - 26, digit, digit, digit, digit, digit, digit, digit, digit,
                                   digit, digit, '+' - 62, '/' - 63, 'A', 0, 0);
    return _mm_add_epi8(digits, _mm_shuffle_epi8(shifts, class));
}

/* Decodes 16 characters into 12 bytes. Returns false if any character is outside the alphabet. */
SSSE3 static inline bool decode_block(__m128i text, __m128i *bytes) {
    __m128i upper = between(text, 'A', 'Z');
    __m128i lower = between(text, 'a', 'z');
    __m128i digit = between(text, '0', '9');
    __m128i plus = _mm_cmpeq_epi8(text, _mm_set1_epi8('+'));
    __m128i slash = _mm_cmpeq_epi8(text, _mm_set1_epi8('/'));
    __m128i known =
        _mm_or_si128(_mm_or_si128(upper, lower), _mm_or_si128(digit, _mm_or_si128(plus, slash)));
    if (_mm_movemask_epi8(known) != 0xffff) {
        return false;
    }
    __m128i shift = _mm_or_si128(_mm_and_si128(upper, _mm_set1_epi8(-'A')),
                                 _mm_and_si128(lower, _mm_set1_epi8(26 - 'a')));
    shift = _mm_or_si128(shift, _mm_and_si128(digit, _mm_set1_epi8(52 - '0')));
    shift = _mm_or_si128(shift, _mm_and_si128(plus, _mm_set1_epi8(62 - '+')));
    shift = _mm_or_si128(shift, _mm_and_si128(slash, _mm_set1_epi8(63 - '/')));
    __m128i digits = _mm_add_epi8(text, shift);
    /* Merge pairs of 6 bits into 12 and pairs of 12 into 24, then put the three bytes of each
     * 32-bit element in order. */
    __m128i pairs = _mm_maddubs_epi16(digits, _mm_set1_epi32(0x01400140));
    __m128i groups = _mm_madd_epi16(pairs, _mm_set1_epi32(0x00011000));
    *bytes = _mm_shuffle_epi8(
        groups, _mm_setr_epi8(2, 1, 0, 6, 5, 4, 10, 9, 8, 14, 13, 12, -1, -1, -1, -1));
    return true;
}

/* Encodes whole blocks and returns the number of bytes consumed. `size` must be at least 16. */
SSSE3 static size_t encode_blocks_ssse3(const uint8_t *at, size_t size, uint8_t *text) {
    const uint8_t *first = at;
    const uint8_t *last = at + size - 16;
    for (; at <= last; at += 12, text += 16) { /* Loads 16 bytes and uses 12. */
        __m128i block = _mm_loadu_si128((const __m128i *)(const void *)at);
        _mm_storeu_si128((__m128i *)(void *)text, encode_block(block));
    }
    return (size_t)(at - first);
}

/* Decodes whole blocks up to the first invalid block and returns the number of characters consumed.
 * `size` must be at least 24. */
SSSE3 static size_t decode_blocks_ssse3(const uint8_t *at, size_t size, uint8_t *out) {
    const uint8_t *first = at;
    const uint8_t *last = at + size - 24;
    for (; at <= last; at += 16, out += 12) { /* Stores 16 bytes, of which 12 are valid. */
        __m128i block;
        if (!decode_block(_mm_loadu_si128((const __m128i *)(const void *)at), &block)) {
            break;
        }
        _mm_storeu_si128((__m128i *)(void *)out, block);
    }
    return (size_t)(at - first);
}

#endif

void esk_base64_encode(struct esk_slice bytes, uint8_t *text) {
    const uint8_t *at = bytes.data;
    size_t left = bytes.size;
#ifdef __x86_64__
    if (left >= 16 && __builtin_cpu_supports("ssse3")) {
        size_t done = encode_blocks_ssse3(at, left, text);
        at += done;
        left -= done;
        text += done / 3 * 4;
    }
#endif
    for (; left >= 3; at += 3, left -= 3, text += 4) {
        text[0] = (uint8_t)alphabet[at[0] >> 2];
        text[1] = (uint8_t)alphabet[(at[0] & 3) << 4 | at[1] >> 4];
        text[2] = (uint8_t)alphabet[(at[1] & 15) << 2 | at[2] >> 6];
        text[3] = (uint8_t)alphabet[at[2] & 63];
    }
    if (left > 0) {
        uint8_t second = left == 2 ? at[1] : 0;
        text[0] = (uint8_t)alphabet[at[0] >> 2];
        text[1] = (uint8_t)alphabet[(at[0] & 3) << 4 | second >> 4];
        text[2] = left == 2 ? (uint8_t)alphabet[(second & 15) << 2] : '=';
        text[3] = '=';
    }
}

/* Returns a character's value, or 64 if the character is outside the alphabet. */
static inline uint32_t digit_of(uint8_t c) {
    if (c >= 'A' && c <= 'Z') {
        return (uint32_t)(c - 'A');
    }
    if (c >= 'a' && c <= 'z') {
        return (uint32_t)(c - 'a' + 26);
    }
    if (c >= '0' && c <= '9') {
        return (uint32_t)(c - '0' + 52);
    }
    return c == '+' ? 62 : c == '/' ? 63 : 64;
}

/* Removes the next four characters from *text, skipping CR and LF. Returns their number, which is
 * below four only at the end of the text. */
static inline size_t take_group(struct esk_slice *text, uint8_t group[4]) {
    size_t count = 0;
    size_t i = 0;
    for (; i < text->size && count < 4; i++) {
        uint8_t c = text->data[i];
        if (c != '\n' && c != '\r') {
            group[count++] = c;
        }
    }
    *text = esk_slice(text->data + i, text->size - i);
    return count;
}

/* Decodes a group into one to three bytes and returns their number, or 0 if the group is
 * invalid. */
static inline size_t decode_group(const uint8_t group[4], uint8_t *out) {
    size_t padding = (size_t)(group[3] == '=') + (group[3] == '=' && group[2] == '=');
    uint32_t third = padding > 1 ? 0 : digit_of(group[2]);
    uint32_t fourth = padding > 0 ? 0 : digit_of(group[3]);
    uint32_t first = digit_of(group[0]);
    uint32_t second = digit_of(group[1]);
    if ((first | second | third | fourth) >= 64) {
        return 0;
    }
    uint32_t bits = first << 18 | second << 12 | third << 6 | fourth;
    if (bits & (padding == 2 ? 0xffffu : padding == 1 ? 0xffu : 0)) {
        return 0;
    }
    *out++ = (uint8_t)(bits >> 16);
    if (padding < 2) {
        *out++ = (uint8_t)(bits >> 8);
    }
    if (padding < 1) {
        *out++ = (uint8_t)bits;
    }
    return 3 - padding;
}

bool esk_base64_decode(struct esk_slice text, uint8_t *bytes, size_t *size) {
    uint8_t *out = bytes;
    uint8_t group[4];
    /* The bytes in the previous group. Fewer than 3 means padding, which must end the text. */
    size_t made = 3;
    for (;;) {
#ifdef __x86_64__
        if (made == 3 && text.size >= 24 && __builtin_cpu_supports("ssse3")) {
            size_t done = decode_blocks_ssse3(text.data, text.size, out);
            text = esk_slice(text.data + done, text.size - done);
            out += done / 4 * 3;
        }
#endif
        size_t count = take_group(&text, group);
        if (count == 0) {
            *size = (size_t)(out - bytes);
            return true;
        }
        made = count == 4 && made == 3 ? decode_group(group, out) : 0;
        if (made == 0) {
            return false;
        }
        out += made;
    }
}
