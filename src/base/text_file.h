/* SPDX-License-Identifier: Apache-2.0 */
/* Reads text files as editors save them: with or without a byte order mark, and with lines that
 * end in LF, CR LF or CR. Does no I/O, and any thread may call it. */
#pragma once

#include "base/bytes.h"

#define ESK_TEXT_BOM "\xef\xbb\xbf"

/* Returns 3 if the text begins with a UTF-8 byte order mark, and otherwise 0. */
static inline size_t esk_text_bom_size(struct esk_slice text) {
    return text.size >= 3 && memcmp(text.data, ESK_TEXT_BOM, 3) == 0 ? 3 : 0;
}

/* Returns iconv's name for UTF-16 or UTF-32 if the text begins with its byte order mark, as files
 * of Windows PowerShell and Excel do, and otherwise nullptr. If the bytes `are_text`, and so have
 * no NUL characters, two first characters with a zero byte each also mean UTF-16. */
static inline const char *esk_text_wide_charset(struct esk_slice text, bool are_text) {
    if (text.size < 4) {
        return nullptr;
    }
    const uint8_t *at = text.data;
    if (memcmp(at, "\xff\xfe\0\0", 4) == 0 || memcmp(at, "\0\0\xfe\xff", 4) == 0) {
        return "UTF-32";
    }
    if (memcmp(at, "\xff\xfe", 2) == 0 || (are_text && at[0] != 0 && at[1] == 0 && at[3] == 0)) {
        return "UTF-16LE";
    }
    if (memcmp(at, "\xfe\xff", 2) == 0 || (are_text && at[0] == 0 && at[1] != 0 && at[2] == 0)) {
        return "UTF-16BE";
    }
    return nullptr;
}

static inline bool esk_looks_like_utf16(struct esk_slice text) {
    return esk_text_wide_charset(text, true) != nullptr;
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

/* Returns the next line that is neither blank nor a comment, trimmed, or nullptr after the last. */
char *esk_text_lines_next(struct esk_text_lines *lines);

/* Splits a line of esk_text_lines_next at its first '='. `line` becomes the name, and the result
 * is the value; both are trimmed. Returns nullptr and changes nothing if the line has no '='. */
char *esk_text_lines_value(const struct esk_text_lines *lines, char *line);
