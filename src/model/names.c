/* SPDX-License-Identifier: Apache-2.0 */
/* Validates names and UTF-8. UTF-8 is checked against the ranges of lead and continuation bytes in
 * table 3-7 of the Unicode standard. */
#include "model/names.h"

#include "model/limits.h"

#include <ctype.h>

#ifdef __SSE2__
#include <emmintrin.h>
#endif

/* Returns the length of the ASCII prefix at `at`, rounded down to whole scanning steps. */
static inline size_t ascii_run(const uint8_t *at, size_t size) {
    size_t i = 0;
#ifdef __SSE2__
    for (; i + 32 <= size; i += 32) {
        __m128i low = _mm_loadu_si128((const __m128i *)(const void *)(at + i));
        __m128i high = _mm_loadu_si128((const __m128i *)(const void *)(at + i + 16));
        if (_mm_movemask_epi8(_mm_or_si128(low, high))) {
            break;
        }
    }
#endif
    for (; i + 8 <= size; i += 8) {
        uint64_t word;
        memcpy(&word, at + i, sizeof(word));
        if (word & 0x8080808080808080u) {
            break;
        }
    }
    return i;
}

static inline bool is_between(uint8_t byte, uint8_t low, uint8_t high) {
    return (uint8_t)(byte - low) <= (uint8_t)(high - low);
}

/* Returns the size of the UTF-8 character at `at`, or 0 if it is invalid. */
static inline size_t character_size(const uint8_t *at, size_t left) {
    uint8_t lead = at[0];
    if (lead < 0x80) {
        return 1;
    }
    if (is_between(lead, 0xc2, 0xdf)) {
        return left >= 2 && is_between(at[1], 0x80, 0xbf) ? 2 : 0;
    }
    if (is_between(lead, 0xe0, 0xef)) {
        uint8_t low = lead == 0xe0 ? 0xa0 : 0x80;  /* Reject overlong encodings. */
        uint8_t high = lead == 0xed ? 0x9f : 0xbf; /* Reject surrogates. */
        return left >= 3 && is_between(at[1], low, high) && is_between(at[2], 0x80, 0xbf) ? 3 : 0;
    }
    if (is_between(lead, 0xf0, 0xf4)) {
        uint8_t low = lead == 0xf0 ? 0x90 : 0x80;
        uint8_t high = lead == 0xf4 ? 0x8f : 0xbf; /* Reject values above U+10FFFF. */
        return left >= 4 && is_between(at[1], low, high) && is_between(at[2], 0x80, 0xbf) &&
                       is_between(at[3], 0x80, 0xbf)
                   ? 4
                   : 0;
    }
    return 0;
}

size_t esk_utf8_valid_size(struct esk_slice bytes) {
    size_t i = 0;
    while (i < bytes.size) {
        if (bytes.data[i] < 0x80) {
            i += ascii_run(bytes.data + i, bytes.size - i);
            while (i < bytes.size && bytes.data[i] < 0x80) {
                i++;
            }
            continue;
        }
        size_t size = character_size(bytes.data + i, bytes.size - i);
        if (size == 0) {
            break;
        }
        i += size;
    }
    return i;
}

bool esk_utf8_valid(struct esk_slice bytes) {
    return esk_utf8_valid_size(bytes) == bytes.size;
}

static bool is_topic_character(uint8_t c) {
    return is_between(c, 'a', 'z') || is_between(c, 'A', 'Z') || is_between(c, '0', '9') ||
           c == '.' || c == '-' || c == '_';
}

enum esk_err esk_topic_name_check(struct esk_slice name, struct esk_error *error) {
    if (name.size == 0 || name.size > ESK_TOPIC_NAME_BYTES_MAX) {
        return esk_fail(error, ESK_ERR_INVALID, "topic name must have 1 to %d characters, not %zu",
                        ESK_TOPIC_NAME_BYTES_MAX, name.size);
    }
    for (size_t i = 0; i < name.size; i++) {
        if (!is_topic_character(name.data[i])) {
            return esk_fail(error, ESK_ERR_INVALID,
                            "topic name may have letters, digits, '.', '-' and '_' only");
        }
    }
    if (name.data[0] == '.' && (name.size == 1 || (name.size == 2 && name.data[1] == '.'))) {
        return esk_fail(error, ESK_ERR_INVALID, "topic name may not be '.' or '..'");
    }
    return ESK_OK;
}

enum esk_err esk_id_check(struct esk_slice id, const char *what, struct esk_error *error) {
    if (id.size == 0 || id.size > ESK_ID_BYTES_MAX) {
        return esk_fail(error, ESK_ERR_INVALID, "%s must have 1 to %d bytes, not %zu", what,
                        ESK_ID_BYTES_MAX, id.size);
    }
    size_t plain = 0; /* Fast path: nearly all ids are printable ASCII. */
    while (plain < id.size && id.data[plain] >= 0x20 && id.data[plain] < 0x7f) {
        plain++;
    }
    if (plain == id.size) {
        return ESK_OK;
    }
    if (!esk_utf8_valid(id)) {
        return esk_fail(error, ESK_ERR_INVALID, "%s is not UTF-8", what);
    }
    for (size_t i = plain; i < id.size; i++) {
        uint8_t c = id.data[i];
        /* The id is valid UTF-8, so a second byte follows 0xc2. */
        bool c1 = c == 0xc2 && id.data[i + 1] < 0xa0;
        if (c < 0x20 || c == 0x7f || c1) {
            return esk_fail(error, ESK_ERR_INVALID, "%s may not have control characters", what);
        }
    }
    return ESK_OK;
}

/* A shorter word is a code, such as a country's, in which another letter is no misspelling. */
#define SPELT_WORD_BYTES_MIN 4

/* A name in lower case, without its separators. */
struct folded_name {
    uint8_t bytes[256];
    bool is_spelt[256]; /* The byte is a letter of a word that is no code. */
    size_t size;
};

static void fold(struct esk_slice name, struct folded_name *folded) {
    size_t letter_count = 0;
    folded->size = 0;
    for (size_t i = 0; i < name.size && folded->size < sizeof folded->bytes; i++) {
        letter_count = isalpha(name.data[i]) ? letter_count + 1 : 0;
        if (isalnum(name.data[i])) {
            folded->is_spelt[folded->size] = false;
            folded->bytes[folded->size++] = (uint8_t)tolower(name.data[i]);
        }
        if (letter_count >= SPELT_WORD_BYTES_MIN) {
            memset(folded->is_spelt + folded->size - SPELT_WORD_BYTES_MIN, true,
                   SPELT_WORD_BYTES_MIN);
        }
    }
}

bool esk_topic_names_are_close(struct esk_slice one, struct esk_slice other) {
    struct folded_name both[2];
    fold(one, &both[0]);
    fold(other, &both[1]);
    const struct folded_name *longer = &both[both[0].size < both[1].size];
    const struct folded_name *shorter = &both[both[0].size >= both[1].size];
    size_t added = longer->size - shorter->size, start = 0, end = shorter->size;
    while (start < end && longer->bytes[start] == shorter->bytes[start]) {
        start++;
    }
    while (start < end && longer->bytes[end - 1 + added] == shorter->bytes[end - 1]) {
        end--;
    }
    size_t differing = end - start + added;
    bool is_swap = added == 0 && differing == 2 &&
                   longer->bytes[start] == shorter->bytes[start + 1] &&
                   longer->bytes[start + 1] == shorter->bytes[start];
    return differing == 0 ||
           ((differing == 1 || is_swap) &&
            (longer->is_spelt[start] || (added == 0 && shorter->is_spelt[start])));
}
