/* SPDX-License-Identifier: Apache-2.0 */
/* Reads text files as editors save them: with or without a byte order mark, and with lines that
 * end in LF, CR LF or CR. Does no I/O, and any thread may call it. */
#ifndef ESK_BASE_TEXT_FILE_H
#define ESK_BASE_TEXT_FILE_H

#include "base/bytes.h"

#define ESK_TEXT_BOM "\xef\xbb\xbf"

/* Returns 3 if the text begins with a UTF-8 byte order mark, and otherwise 0. */
static inline size_t esk_text_bom_size(struct esk_slice text) {
    return text.size >= 3 && memcmp(text.data, ESK_TEXT_BOM, 3) == 0 ? 3 : 0;
}

struct esk_slice esk_text_without_bom(struct esk_slice text);

/* The characters that a format ignores around names and values. Each choice includes the ones
 * before it. A format whose values are passwords must keep the unusual characters. */
enum esk_blanks {
    ESK_BLANKS_ASCII,     /* Space and tab. */
    ESK_BLANKS_NO_BREAK,  /* The no-break space, as pasted from web pages. */
    ESK_BLANKS_INVISIBLE, /* The zero-width space, and a byte order mark inside the file. */
};

/* Removes the blanks from both ends of the text, in place. */
char *esk_text_trim(char *text, enum esk_blanks blanks);

/* Splits a file of settings into lines, in place. The caller sets the first three members. */
struct esk_text_lines {
    char *rest;           /* The unread text, which ends with a NUL. */
    const char *comments; /* A line that begins with one of these characters is skipped. */
    enum esk_blanks blanks;
    unsigned number; /* The number of the last line, from 1. */
    size_t indent;   /* The bytes of the blanks with which the last line began. */
};

/* Returns the next line that is neither blank nor a comment, trimmed, or NULL after the last. */
char *esk_text_lines_next(struct esk_text_lines *lines);

/* Splits a line of esk_text_lines_next at its first '='. `line` becomes the name, and the result
 * is the value; both are trimmed. Returns NULL and changes nothing if the line has no '='. */
char *esk_text_lines_value(const struct esk_text_lines *lines, char *line);

#endif
