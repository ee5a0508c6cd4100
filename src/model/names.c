/* SPDX-License-Identifier: Apache-2.0 */
/* Validates names and UTF-8. libunistring checks one byte at a time, so runs of ASCII are skipped
 * before it is called. */
#include "model/names.h"

#include "base/byte_vector.h"
#include "base/min_max.h"
#include "model/limits.h"

#include <ctype.h>
#include <unistr.h>

#define PIECE_BYTES 32 /* libunistring checks so many bytes after each run of ASCII. */

/* Returns the length of the ASCII prefix at `at`, or up to seven bytes less. */
static inline size_t ascii_run(const uint8_t *at, size_t size) {
    size_t i = 0;
    for (; i + 2 * ESK_VECTOR_BYTES <= size; i += 2 * ESK_VECTOR_BYTES) {
        if (esk_vector_bits(esk_vector_load(at + i) | esk_vector_load(at + i + ESK_VECTOR_BYTES))) {
            break;
        }
    }
    for (; i + 8 <= size; i += 8) {
        uint64_t word;
        memcpy(&word, at + i, sizeof(word));
        if (word & 0x8080808080808080u) {
            return i;
        }
    }
    while (i < size && at[i] < 0x80) {
        i++;
    }
    return i;
}

static inline bool is_between(uint8_t byte, uint8_t low, uint8_t high) {
    return (uint8_t)(byte - low) <= (uint8_t)(high - low);
}

size_t esk_utf8_valid_size(struct esk_slice bytes) {
    size_t i = 0;
    while (i < bytes.size) {
        i += ascii_run(bytes.data + i, bytes.size - i);
        if (i == bytes.size) {
            break;
        }
        const size_t size = ESK_MIN(bytes.size - i, (size_t)PIECE_BYTES);
        /* A character that the piece's end cuts is checked again as the start of the next piece. */
        const uint8_t *stop = u8_check(bytes.data + i, size);
        if (stop == bytes.data + i) {
            break;
        }
        i = stop != nullptr ? (size_t)(stop - bytes.data) : i + size;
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
