/* SPDX-License-Identifier: Apache-2.0 */
/* Records may be arbitrary bytes, so input that begins like UTF-16 is not always text. A byte order
 * mark is trusted only if the line endings are UTF-16 too. Input without a mark counts as UTF-16
 * only if it is ASCII with a zero byte next to every character. */
#include "esk/cli/text.h"

#include <string.h>

#define UNMARKED_BYTES_MIN 8 /* The bytes needed for detection without a mark or a line ending. */

bool esk_text_is_blank(struct esk_slice line) {
    size_t i = 0;
    while (i < line.size && (line.data[i] == ' ' || line.data[i] == '\t')) {
        i++;
    }
    return i == line.size;
}

/* `low` is the index of a code unit's low byte: 0 for little endian, 1 for big endian. */
static bool is_marked_utf16(struct esk_slice text, size_t low) {
    bool has_line_end = false;
    for (size_t i = 2; i + 1 < text.size; i += 2) {
        if (text.data[i + low] == '\n' && text.data[i + 1 - low] == 0) {
            return true;
        }
        has_line_end = has_line_end || text.data[i] == '\n' || text.data[i + 1] == '\n';
    }
    if (text.size % 2) { /* The text may be cut in the middle of a line feed. */
        return low == 0 && text.size > 3 && text.data[text.size - 1] == '\n' &&
               text.data[text.size - 2] == 0;
    }
    return !has_line_end && text.size >= 4;
}

static bool is_unmarked_utf16(struct esk_slice text, size_t low) {
    size_t i = 0;
    for (; i + 1 < text.size; i += 2) {
        uint8_t letter = text.data[i + low];
        if (text.data[i + 1 - low] != 0 || letter == 0 || letter >= 0x80) {
            return false;
        }
        if (letter == '\n') {
            return i > 0;
        }
    }
    return i >= UNMARKED_BYTES_MIN;
}

const char *esk_text_foreign_encoding(struct esk_slice beginning) {
    if (beginning.size < 4) {
        return NULL;
    }
    if (memcmp(beginning.data, "\xff\xfe\0\0", 4) == 0 ||
        memcmp(beginning.data, "\0\0\xfe\xff", 4) == 0) {
        return beginning.size % 4 == 0 || beginning.size > 64 ? "UTF-32" : NULL;
    }
    bool is_little = beginning.data[0] == 0xff && beginning.data[1] == 0xfe;
    bool is_big = beginning.data[0] == 0xfe && beginning.data[1] == 0xff;
    bool is_foreign = is_little || is_big
                          ? is_marked_utf16(beginning, is_big)
                          : is_unmarked_utf16(beginning, 0) || is_unmarked_utf16(beginning, 1);
    return is_foreign ? "UTF-16" : NULL;
}

void esk_text_clean(struct esk_buffer *text) {
    size_t size = 0;
    for (size_t i = esk_text_bom_size(esk_buffer_slice(text)); i < text->size; i++) {
        bool is_cr = text->data[i] == '\r';
        if (is_cr && i + 1 < text->size && text->data[i + 1] == '\n') {
            continue;
        }
        text->data[size++] = is_cr ? '\n' : text->data[i];
    }
    text->size = size;
}
