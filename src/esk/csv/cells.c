/* SPDX-License-Identifier: Apache-2.0 */
/* Numbers are converted as text, so they keep every digit. */
#include "esk/csv/cells.h"

#include "base/text_file.h"
#include "wire/json/validate.h"

#include <ctype.h>
#include <strings.h>

#define NUMBER_BYTES_MAX 1100 /* An Avro decimal has at most 1,000 digits. */
#define DIGITS "0123456789"
#define TAKES_NUMBER (ESK_COLUMN_INTEGER | ESK_COLUMN_FRACTION)
#define TAKES_STRING (ESK_COLUMN_TEXT | ESK_COLUMN_BYTES)

/* Returns the size of the first word of the list with which the text begins, or 0. */
static size_t match(struct esk_slice text, const char *const *words) {
    for (; *words != nullptr; words++) {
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
 * stand between groups of three. Returns the end of the copy, or nullptr. */
static char *copy_whole(struct esk_slice text, char *out) {
    static const char *const separators[] = {",",      ".",      " ",      "'",
                                             "\u00a0", "\u202f", "\u2019", nullptr};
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
            return nullptr;
        }
        first = rest;
        i += rest.size;
        run = 0;
    }
    if (out == start) {
        *out++ = '0';
    }
    return first.size == 0 || run == 3 ? out : nullptr;
}

/* Writes the text as a JSON number, given its decimal mark. Returns false if it is none. */
static bool read_number(const char *text, char mark, char *out) {
    static const char *const minuses[] = {"-", "\u2212", nullptr};
    size_t sign = match(esk_slice_text(text), minuses);
    out = stpcpy(out, sign > 0 ? "-" : "");
    text += sign > 0 ? sign : *text == '+';
    size_t whole = strcspn(text, (char[]){mark, 'e', 'E', '\0'});
    const char *rest = text + whole;
    size_t fraction = *rest == mark ? strspn(++rest, DIGITS) : 0;
    if (whole + fraction == 0 || (out = copy_whole(esk_slice(text, whole), out)) == nullptr) {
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

/* Returns the text without surrounding blanks, or nullptr if it is too long for a number or has a
 * NUL.
 */
static const char *word_of(struct esk_slice text, char room[NUMBER_BYTES_MAX]) {
    if (text.size >= NUMBER_BYTES_MAX || memchr(text.data, 0, text.size) != nullptr) {
        return nullptr;
    }
    *(char *)mempcpy(room, text.data, text.size) = '\0';
    return esk_text_trim(room, ESK_BLANKS_INVISIBLE);
}

enum esk_csv_mark esk_csv_cell_mark(const struct esk_schema_column *column, struct esk_slice cell,
                                    bool *is_ambiguous) {
    char room[NUMBER_BYTES_MAX], one[NUMBER_BYTES_MAX + 4], other[NUMBER_BYTES_MAX + 4];
    bool is_numeric = (column->takes & TAKES_NUMBER) != 0 && (column->takes & TAKES_STRING) == 0;
    const char *word = is_numeric ? word_of(cell, room) : nullptr;
    bool has_mark = word != nullptr && strpbrk(word, ".,") != nullptr;
    bool by_point = has_mark && read_number(word, '.', one);
    bool by_comma = has_mark && read_number(word, ',', other);
    *is_ambiguous = by_point && by_comma && strcmp(one, other) != 0;
    return by_point == by_comma ? ESK_CSV_MARK_UNKNOWN
           : by_point           ? ESK_CSV_MARK_POINT
                                : ESK_CSV_MARK_COMMA;
}

/* --- Reading cells --- */

static const char *truth_of(const char *word) {
    return strcasecmp(word, "true") == 0 || strcmp(word, "1") == 0    ? "true"
           : strcasecmp(word, "false") == 0 || strcmp(word, "0") == 0 ? "false"
                                                                      : "";
}

static bool is_text(struct esk_slice text, const char *word) {
    return esk_slice_equal(text, esk_slice_text(word));
}

bool esk_csv_reads_as_json(const struct esk_schema_column *column, struct esk_slice text) {
    static const char *const openers[] = {"{", "[", "\"", nullptr};
    return (column->takes & (ESK_COLUMN_NESTED | ESK_COLUMN_ANY)) != 0 &&
           ((column->takes & TAKES_STRING) == 0 || match(text, openers) > 0) && is_json(text);
}

/* Returns whether a cell of a typed file is the JSON of its value. Other numbers need their mark.
 */
static bool is_literal(const struct esk_schema_column *column, struct esk_csv_cell cell) {
    if (cell.quoting != ESK_CSV_BARE) {
        return cell.quoting == ESK_CSV_QUOTED && esk_csv_reads_as_json(column, cell.text);
    }
    unsigned type = is_text(cell.text, "null")                                  ? ESK_COLUMN_NULL
                    : is_text(cell.text, "true") || is_text(cell.text, "false") ? ESK_COLUMN_BOOL
                    : (column->takes & TAKES_STRING) && esk_csv_is_number(cell.text) ? TAKES_NUMBER
                                                                                     : 0;
    return type != 0 && (column->takes & (type | ESK_COLUMN_ANY)) != 0;
}

/* Returns the JSON of an empty cell, or nullptr if its field is left out. */
static const char *json_of_empty(const struct esk_schema_column *column,
                                 enum esk_csv_quoting quoting) {
    if (quoting == ESK_CSV_QUOTED && esk_csv_takes_empty_text(column)) {
        return "\"\"";
    }
    if ((column->takes & ESK_COLUMN_NULL) != 0) {
        return quoting == ESK_CSV_UNTYPED || !column->prefers_absence ? "null" : nullptr;
    }
    return quoting == ESK_CSV_UNTYPED && (column->takes & TAKES_STRING) != 0 &&
                   !column->prefers_absence
               ? "\"\""
               : nullptr;
}

/* R writes a missing value as NA without quotes. */
static bool is_missing_in_r(const struct esk_schema_column *column, struct esk_csv_cell cell) {
    return is_text(cell.text, "NA") && (column->takes & ESK_COLUMN_NULL) != 0 &&
           (cell.quoting == ESK_CSV_BARE ||
            ((column->takes & TAKES_STRING) == 0 &&
             (column->takes & (TAKES_NUMBER | ESK_COLUMN_BOOL)) != 0));
}

enum esk_err esk_csv_cell_to_json(const struct esk_schema_column *column, struct esk_csv_cell cell,
                                  enum esk_csv_mark mark, struct esk_json_writer *writer,
                                  struct esk_error *error) {
    static const char *const guarded[] = {"'+", "'-", nullptr};
    char room[NUMBER_BYTES_MAX], number[NUMBER_BYTES_MAX + 4];
    unsigned takes = column->takes;
    bool is_string = (takes & (ESK_COLUMN_TEXT | ESK_COLUMN_ANY)) != 0;
    /* Neither base64 nor a word such as -Infinity has an apostrophe of its own. */
    size_t guard_size = !is_string && match(cell.text, guarded) > 0;
    struct esk_slice text = esk_slice(cell.text.data + guard_size, cell.text.size - guard_size);
    const char *word = is_string || (takes & ESK_COLUMN_BYTES) != 0 ? nullptr : word_of(text, room);
    const char *json = "";
    text = word != nullptr ? esk_slice_text(word) : text;
    if (text.size == 0) {
        json = json_of_empty(column, cell.quoting);
    } else if (is_missing_in_r(column, cell)) {
        json = "null";
    } else if (word != nullptr && (takes & TAKES_NUMBER) != 0 &&
               read_number(word, mark == ESK_CSV_MARK_COMMA ? ',' : '.', number)) {
        if ((takes & ESK_COLUMN_FRACTION) == 0 && strpbrk(number, "eE") != nullptr) {
            return esk_fail(
                error, ESK_ERR_INVALID,
                "%.40s may have lost digits; format the column as text, and save it again", word);
        }
        json = number;
    } else if (word != nullptr && (takes & TAKES_NUMBER) != 0 && esk_csv_is_number(text)) {
        /* As a string, Protobuf and Avro's decimals would accept it. */
        return esk_fail(error, ESK_ERR_INVALID, "%.40s lacks the file's decimal comma", word);
    } else if (word != nullptr && (takes & ESK_COLUMN_BOOL) != 0) {
        json = truth_of(word);
    }
    if (json == nullptr) {
        return ESK_OK;
    }
    esk_json_write_key_bytes(writer, column->name);
    if (*json != '\0') {
        esk_json_write_raw(writer, esk_slice_text(json));
    } else if (is_literal(column, cell) ||
               ((takes & TAKES_STRING) == 0 && esk_csv_reads_as_json(column, cell.text))) {
        esk_json_write_raw(writer, cell.text);
    } else {
        esk_json_write_string(writer, text);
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
        "\u200a", "\u2028", "\u2029", "\u202f", "\u205f", "\u3000", "\ufeff", nullptr};
    static const char *const signs[] = {"=",      "+",      "-",      "@",    "\uff1d",
                                        "\uff0b", "\uff0d", "\uff20", nullptr};
    if (text.size == 0 || isalnum(text.data[0])) {
        return false;
    }
    for (size_t size; text.size > 0 && (size = text.data[0] == 0 ? 1 : match(text, ignored)) > 0;) {
        text = esk_slice(text.data + size, text.size - size);
    }
    return match(text, signs) > 0;
}

static bool is_signed_number(struct esk_slice text) {
    char room[NUMBER_BYTES_MAX], number[NUMBER_BYTES_MAX + 4];
    bool has_sign = text.size > 0 && (text.data[0] == '-' || text.data[0] == '+');
    const char *word = has_sign ? word_of(text, room) : nullptr;
    return word != nullptr && strspn(word, DIGITS "+-.,eE") == text.size &&
           (read_number(word, '.', number) || read_number(word, ',', number));
}

/* A spreadsheet that splits at semicolons or tabs ignores the quotes, so a cell may also begin
 * after one of those, or after a line break. */
void esk_csv_append_text(struct esk_buffer *out, struct esk_slice text, bool guards) {
    uint8_t *start = esk_buffer_grow(out, 2 * text.size + 3), *at = start;
    bool may_begin = !is_signed_number(text);
    *at++ = '"';
    for (size_t i = 0; i < text.size; i++) {
        uint8_t byte = text.data[i];
        if (guards && may_begin && begins_formula(esk_slice(text.data + i, text.size - i))) {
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
