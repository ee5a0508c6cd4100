/* SPDX-License-Identifier: Apache-2.0 */
/* Approximates the matching of patternProperties expressions without a regex engine. */
#include "schema/json/compare_private.h"

static bool is_plain(uint8_t c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_' ||
           c == '-' || c == ':' || c == '/' || c == '@';
}

/* Returns false only if the name contradicts the literal characters after the pattern's leading
 * "^". */
bool eski_json_may_match(struct esk_slice pattern, struct esk_slice name) {
    if (pattern.size == 0 || pattern.data[0] != '^' ||
        memchr(pattern.data, '|', pattern.size) != nullptr) {
        return true;
    }
    for (size_t i = 1; i < pattern.size; i++) {
        uint8_t c = pattern.data[i];
        bool is_optional =
            i + 1 < pattern.size && (pattern.data[i + 1] == '*' || pattern.data[i + 1] == '?' ||
                                     pattern.data[i + 1] == '{');
        if (c == '$' && i + 1 == pattern.size) {
            return name.size == i - 1;
        }
        if (!is_plain(c) || is_optional) {
            return true;
        }
        if (i > name.size || name.data[i - 1] != c) {
            return false;
        }
    }
    return true;
}

/* Returns whether the name certainly matches. Recognizes only patterns of literal characters,
 * optionally preceded by "^" and followed by ".*" or "$". */
bool eski_json_must_match(struct esk_slice pattern, struct esk_slice name) {
    size_t start = pattern.size > 0 && pattern.data[0] == '^', end = start;
    while (end < pattern.size && is_plain(pattern.data[end])) {
        end++;
    }
    const struct esk_slice word = esk_slice(pattern.data + start, end - start);
    const struct esk_slice rest = esk_slice(pattern.data + end, pattern.size - end);
    bool is_at_end = esk_slice_equal(rest, esk_slice_text("$"));
    if (word.size > name.size ||
        !(is_at_end || rest.size == 0 || esk_slice_equal(rest, esk_slice_text(".*")) ||
          esk_slice_equal(rest, esk_slice_text(".*$")))) {
        return false;
    }
    size_t last = name.size - word.size;
    if (start == 0 && !is_at_end) {
        return memmem(name.data, name.size, word.data, word.size) != nullptr;
    }
    return (start == 0 || !is_at_end || last == 0) &&
           esk_slice_equal(word, esk_slice(name.data + (is_at_end ? last : 0), word.size));
}
