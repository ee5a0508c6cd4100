/* SPDX-License-Identifier: Apache-2.0 */
/* Numbers are converted as text, so they keep every digit. */
#include "esk/csv/cells.h"

#include "base/text_file.h"
#include "wire/json/validate.h"

#include <ctype.h>
#include <strings.h>

#define NUMBER_BYTES_MAX 1100 /* An Avro decimal has at most 1,000 digits. */
#define DIGITS "0123456789"

/* Returns the size of the first word of the list with which the text begins, or 0. */
static size_t match(struct esk_slice text, const char *const *words) {
    for (; *words != NULL; words++) {
        size_t size = strlen(*words);
        if (size <= text.size && memcmp(text.data, *words, size) == 0) {
            return size;
        }
    }
    return 0;
}

static bool is_json(struct esk_slice text) {
    struct esk_json_fault fault;
    return text.size > 0 && esk_json_validate(text, &fault);
}

bool esk_csv_is_number(struct esk_slice text) {
    return is_json(text) && (text.data[0] == '-' || isdigit(text.data[0])) &&
           isdigit(text.data[text.size - 1]);
}

/* --- Reading numbers --- */

/* Copies the digits of an integer without leading zeros and without separators, which may only
 * stand between groups of three. Returns the end of the copy, or NULL. */
static char *copy_whole(struct esk_slice text, char *out) {
    static const char *const separators[] = {",",      ".",      " ",      "'",
                                             "\u00a0", "\u202f", "\u2019", NULL};
    char *start = out;
    struct esk_slice first = {0};
    size_t run = 0;
    for (size_t i = 0; i < text.size;) {
        if (isdigit(text.data[i])) {
            *out = (char)text.data[i++];
            out += out > start || *out != '0';
            run++;
            continue;
        }
        struct esk_slice rest = esk_slice(text.data + i, text.size - i);
        rest.size = match(rest, separators);
        if (rest.size == 0 || out == start ||
            (first.size > 0 ? run != 3 || !esk_slice_equal(first, rest) : run > 3)) {
            return NULL;
        }
        first = rest;
        i += rest.size;
        run = 0;
    }
    if (out == start) {
        *out++ = '0';
    }
    return first.size == 0 || run == 3 ? out : NULL;
}

/* Writes the text as a JSON number, given its decimal mark. Returns false if it is none. */
static bool read_number(const char *text, char mark, char *out) {
    static const char *const minuses[] = {"-", "\u2212", NULL};
    size_t sign = match(esk_slice_text(text), minuses);
    out = stpcpy(out, sign > 0 ? "-" : "");
    text += sign > 0 ? sign : *text == '+';
    size_t whole = strcspn(text, (char[]){mark, 'e', 'E', '\0'});
    const char *rest = text + whole;
    size_t fraction = *rest == mark ? strspn(++rest, DIGITS) : 0;
    if (whole + fraction == 0 || (out = copy_whole(esk_slice(text, whole), out)) == NULL) {
        return false;
    }
    out = mempcpy(stpcpy(out, fraction > 0 ? "." : ""), rest, fraction);
    rest += fraction;
    if (*rest == 'e' || *rest == 'E') {
        const char *digits = rest + 1 + (rest[1] == '+' || rest[1] == '-');
        if (*digits == '\0' || digits[strspn(digits, DIGITS)] != '\0') {
            return false;
        }
    } else if (*rest != '\0') {
        return false;
    }
    (void)stpcpy(out, rest);
    return true;
}

/* Sets `number` to the JSON form of the text, or to "" if the text is no number. */
static enum esk_err convert_number(const char *text, enum esk_csv_mark mark, bool takes_fraction,
                                   char *number, struct esk_error *error) {
    char other[NUMBER_BYTES_MAX + 4];
    bool by_point = mark != ESK_CSV_MARK_COMMA && read_number(text, '.', number);
    bool by_comma = mark != ESK_CSV_MARK_POINT && read_number(text, ',', other);
    if (by_point && by_comma && strcmp(number, other) != 0 &&
        (mark == ESK_CSV_MARK_DOUBT || strchr(text, ',') != NULL)) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "%.40s could be %.40s or %.40s; choose with --decimal-mark point or comma",
                        text, number, other);
    }
    if (!by_point) {
        (void)stpcpy(number, by_comma ? other : "");
    }
    if (!takes_fraction && strpbrk(number, "eE") != NULL) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "%.40s may have lost digits; format the column as text, and save it again",
                        text);
    }
    return ESK_OK;
}

/* --- Reading cells --- */

static const char *truth_of(const char *word) {
    return strcasecmp(word, "true") == 0 || strcmp(word, "1") == 0    ? "true"
           : strcasecmp(word, "false") == 0 || strcmp(word, "0") == 0 ? "false"
                                                                      : "";
}

enum esk_err esk_csv_cell_to_json(const struct esk_schema_column *column, struct esk_slice cell,
                                  enum esk_csv_mark mark, struct esk_json_writer *writer,
                                  struct esk_error *error) {
    char copy[NUMBER_BYTES_MAX], scalar[NUMBER_BYTES_MAX + 4];
    unsigned takes = column->takes;
    bool is_text = (takes & ESK_COLUMN_TEXT) != 0;
    bool is_word = !is_text && cell.size < sizeof copy && memchr(cell.data, 0, cell.size) == NULL;
    *(char *)mempcpy(copy, cell.data, is_word ? cell.size : 0) = scalar[0] = '\0';
    const char *word = esk_text_trim(copy, ESK_BLANKS_INVISIBLE);
    bool is_empty = is_word ? *word == '\0' : cell.size == 0;
    if (is_empty && (takes & ESK_COLUMN_NULL) == 0 && (!is_text || column->prefers_absence)) {
        return ESK_OK;
    }
    if (is_word && (takes & (ESK_COLUMN_INTEGER | ESK_COLUMN_FRACTION)) != 0 &&
        convert_number(word, mark, takes & ESK_COLUMN_FRACTION, scalar, error) != ESK_OK) {
        return ESK_ERR_INVALID;
    }
    const char *json = is_empty && (takes & ESK_COLUMN_NULL) != 0          ? "null"
                       : *scalar == '\0' && (takes & ESK_COLUMN_BOOL) != 0 ? truth_of(word)
                                                                           : scalar;
    esk_json_write_key_bytes(writer, column->name);
    if (*json != '\0') {
        esk_json_write_raw(writer, esk_slice_text(json));
    } else if (!is_text && (takes & ESK_COLUMN_NESTED) != 0 && is_json(cell)) {
        esk_json_write_raw(writer, cell);
    } else {
        esk_json_write_string(writer, is_word ? esk_slice_text(word) : cell);
    }
    return ESK_OK;
}

/* --- Writing cells --- */

/* Returns whether a formula's first character follows, after any quotes, NULs and white space other
 * than tabs and line breaks. The white space is that of JavaScript's \s. */
static bool begins_formula(struct esk_slice text) {
    static const char *const ignored[] = {
        " ",      "\"",     "\v",     "\f",     "\u00a0", "\u1680", "\u2000", "\u2001",
        "\u2002", "\u2003", "\u2004", "\u2005", "\u2006", "\u2007", "\u2008", "\u2009",
        "\u200a", "\u2028", "\u2029", "\u202f", "\u205f", "\u3000", "\ufeff", NULL};
    static const char *const signs[] = {"=",      "+",      "-",      "@", "\uff1d",
                                        "\uff0b", "\uff0d", "\uff20", NULL};
    if (text.size == 0 || isalnum(text.data[0])) {
        return false;
    }
    for (size_t size; text.size > 0 && (size = text.data[0] == 0 ? 1 : match(text, ignored)) > 0;) {
        text = esk_slice(text.data + size, text.size - size);
    }
    return match(text, signs) > 0;
}

/* A spreadsheet that splits at semicolons or tabs ignores the quotes, so a cell may also begin
 * after one of those, or after a line break. */
void esk_csv_append_text(struct esk_buffer *out, struct esk_slice text) {
    uint8_t *start = esk_buffer_grow(out, 2 * text.size + 3), *at = start;
    bool may_begin = true;
    *at++ = '"';
    for (size_t i = 0; i < text.size; i++) {
        uint8_t byte = text.data[i];
        if (may_begin && begins_formula(esk_slice(text.data + i, text.size - i))) {
            *at++ = '\'';
        }
        if (byte == '"') {
            *at++ = byte;
        }
        *at++ = byte;
        may_begin = byte == ';' || byte == '\t' || byte == '\r' || byte == '\n';
    }
    *at++ = '"';
    out->size += (size_t)(at - start);
}
