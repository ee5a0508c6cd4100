/* SPDX-License-Identifier: Apache-2.0 */
/* The lines and the NAME=VALUE pairs of text files. Nothing here can fail. */
#include "base/text_file.h"

#include <stdcountof.h>

struct esk_slice esk_text_without_bom(struct esk_slice text) {
    const size_t size = esk_text_bom_size(text);
    return size > 0 ? esk_slice(text.data + size, text.size - size) : text;
}

/* Returns the size in bytes of the blank at the start or the end of the text, or 0. */
static size_t blank_size(const char *text, size_t size, enum esk_blanks blanks, bool at_end) {
    static const struct {
        const char *bytes;
        enum esk_blanks from;
    } table[] = {{" ", ESK_BLANKS_ASCII},
                 {"\t", ESK_BLANKS_ASCII},
                 {"\xc2\xa0", ESK_BLANKS_NO_BREAK},
                 {"\xe2\x80\x8b", ESK_BLANKS_INVISIBLE},
                 {ESK_TEXT_BOM, ESK_BLANKS_INVISIBLE}};
    for (size_t i = 0; i < countof(table) && table[i].from <= blanks; i++) {
        const size_t blank = strlen(table[i].bytes);
        if (size >= blank &&
            memcmp(at_end ? text + size - blank : text, table[i].bytes, blank) == 0) {
            return blank;
        }
    }
    return 0;
}

char *esk_text_trim(char *text, enum esk_blanks blanks) {
    size_t size = strlen(text), blank;
    while ((blank = blank_size(text, size, blanks, false)) > 0) {
        text += blank;
        size -= blank;
    }
    while ((blank = blank_size(text, size, blanks, true)) > 0) {
        size -= blank;
    }
    text[size] = '\0';
    return text;
}

char *esk_text_lines_next(struct esk_text_lines *lines) {
    if (lines->number == 0) {
        lines->rest += esk_text_bom_size(esk_slice_text(lines->rest));
    }
    while (*lines->rest != '\0') {
        char *start = lines->rest, *end = start + strcspn(start, "\r\n");
        lines->rest = end + (end[0] == '\r' && end[1] == '\n' ? 2 : *end != '\0');
        lines->number++;
        *end = '\0';
        char *line = esk_text_trim(start, lines->blanks);
        if (*line != '\0' && strchr(lines->comments, *line) == nullptr) {
            lines->indent = (size_t)(line - start);
            return line;
        }
    }
    return nullptr;
}

char *esk_text_lines_value(const struct esk_text_lines *lines, char *line) {
    char *equals = strchr(line, '=');
    if (equals == nullptr) {
        return nullptr;
    }
    *equals = '\0';
    (void)esk_text_trim(line, lines->blanks);
    return esk_text_trim(equals + 1, lines->blanks);
}
