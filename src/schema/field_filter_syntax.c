/* SPDX-License-Identifier: Apache-2.0 */
/* Parses FIELD OPERATOR VALUE. Names and values may go without quotes, so the syntax of other query
 * languages would parse as an odd name or value, and find nothing. Such filters are refused. */
#include "schema/codec_private.h"
#include "schema/field_filter.h"
#include "wire/json/validate.h"

#include <ctype.h>
#include <stdcountof.h>

#define SIGNS "=<>"

/* An operator comes before those that it begins with. */
static const struct comparison {
    const char *sign;
    unsigned wanted, unwanted;
} comparisons[] = {
    {"!=", ESK_FIELD_LESS | ESK_FIELD_GREATER | ESK_FIELD_UNORDERED, ESK_FIELD_EQUAL},
    {"<=", ESK_FIELD_LESS | ESK_FIELD_EQUAL, 0},
    {">=", ESK_FIELD_GREATER | ESK_FIELD_EQUAL, 0},
    {"==", ESK_FIELD_EQUAL, 0},
    {"=", ESK_FIELD_EQUAL, 0},
    {"<", ESK_FIELD_LESS, 0},
    {">", ESK_FIELD_GREATER, 0},
};

/* Returns whether the text has one of the `letters` at this position, which may be out of range. */
static bool has(struct esk_slice text, size_t at, const char *letters) {
    return at < text.size && text.data[at] != 0 && strchr(letters, text.data[at]) != nullptr;
}

static struct esk_slice after(struct esk_slice text, size_t size) {
    return esk_slice(text.data + size, text.size - size);
}

static struct esk_slice trimmed(struct esk_slice text) {
    while (has(text, 0, " \t")) {
        text = after(text, 1);
    }
    while (text.size > 0 && has(text, text.size - 1, " \t")) {
        text.size--;
    }
    return text;
}

/* Returns the position after the string in double quotes that begins at `at`, or else at + 1. */
static size_t skip(struct esk_slice text, size_t at) {
    for (size_t end = at + 1; has(text, at, "\"") && end < text.size; end++) {
        if (text.data[end] == '"') {
            return end + 1;
        }
        end += text.data[end] == '\\';
    }
    return at + 1;
}

/* Copies the content of a JSON string to *out, and advances *out. */
static bool unquote(struct esk_slice quoted, uint8_t **out) {
    struct esk_schema_workspace workspace = {0};
    struct esk_json_value value;
    bool is_string = eski_workspace_parse(&workspace, quoted, &value, nullptr) == ESK_OK &&
                     value.type == ESK_JSON_STRING;
    if (is_string) {
        *out = mempcpy(*out, value.string.data, value.string.size);
    }
    esk_schema_workspace_fini(&workspace);
    return is_string;
}

static const struct comparison *split(struct esk_slice text, struct esk_field_filter *filter) {
    for (size_t at = 0; at < text.size; at = skip(text, at)) {
        for (size_t i = 0; i < countof(comparisons); i++) {
            size_t size = strlen(comparisons[i].sign);
            if (size <= text.size - at && memcmp(text.data + at, comparisons[i].sign, size) == 0) {
                filter->written_path = esk_slice(text.data, at);
                filter->written_value = after(text, at + size);
                return &comparisons[i];
            }
        }
    }
    return nullptr;
}

/* Turns a path such as .lines[0]."a=b" into lines.0.a=b. Returns false for a wildcard, a function
 * call, a negation, or the beginning of an operator such as ~=. */
static bool read_path(struct esk_slice text, uint8_t *storage, struct esk_slice *path) {
    uint8_t *out = storage;
    bool is_valid = text.size > 0 && !has(text, 0, "!(") && !has(text, text.size - 1, "~^$!:|");
    size_t at = has(text, 0, "$") && has(text, 1, ".[");
    for (at += has(text, at, "."); is_valid && at < text.size; at = skip(text, at)) {
        if (has(text, at, "\"")) {
            is_valid = unquote(esk_slice(text.data + at, skip(text, at) - at), &out);
        } else if (has(text, at, "[")) {
            is_valid = !has(text, at + 1, "-:?'");
            if (out > storage && !has(text, at + 1, "]")) {
                *out++ = '.';
            }
        } else if (!has(text, at, "]")) {
            is_valid = !has(text, at, "*") && (!has(text, at, "(") || has(text, at - 1, " "));
            *out++ = text.data[at];
        }
    }
    *path = esk_slice(storage, (size_t)(out - storage));
    return is_valid;
}

/* Returns whether the value continues the operator, as in ===, =~ and =>5. */
static bool continues_operator(struct esk_slice value) {
    return has(value, 0, "=") || (has(value, 0, "~") && !has(value, 1, "/")) ||
           (has(value, 0, "<>") && has(value, 1, " -0123456789"));
}

/* Returns whether the value goes on with a separator, a name and a sign, as in `paid and total>5`.
 * In `CN=a,OU=b` and in `Bob <bob@example.com>`, a sign comes before any such name. */
static bool has_second_comparison(struct esk_slice value) {
    bool has_separator = false, has_name = false;
    size_t at = 0;
    for (; at < value.size && !has(value, at, SIGNS); at++) {
        has_name |= has_separator && (isalpha(value.data[at]) || value.data[at] > 127);
        has_separator |= has(value, at, " ,;&|");
    }
    return has_name && at < value.size;
}

static void choose_operand(struct esk_field_filter *filter, bool may_be_number) {
    struct esk_json_value value;
    struct eski_time time = {0};
    long double number;
    if (may_be_number && eski_parse_number(filter->value, &value) &&
        eski_number_of(&value, &number)) {
        filter->operand = ESK_OPERAND_NUMBER;
        filter->real = (double)number;
    } else if (eski_parse_date(filter->value, &time)) {
        filter->operand = ESK_OPERAND_DATE;
    } else if (eski_parse_time(filter->value, ESKI_TIME_CLOCK, &time)) {
        filter->operand = ESK_OPERAND_CLOCK;
    }
    filter->seconds = time.seconds;
    filter->nanos = time.nanos;
}

/* Returns nullptr, or else what is wrong with the value. */
static const char *read_value(struct esk_field_filter *filter, uint8_t *storage) {
    const struct esk_slice text = filter->value = trimmed(filter->written_value);
    const bool is_ordering = filter->wanted != ESK_FIELD_EQUAL && filter->unwanted == 0;
    struct esk_json_fault fault;
    uint8_t *out = storage;
    if (has(text, 0, "\"") && unquote(text, &out)) {
        filter->value = esk_slice(storage, (size_t)(out - storage));
    } else if (has(text, 0, "'") &&
               memchr(text.data + 1, '\'', text.size - 1) == text.data + text.size - 1) {
        filter->value = esk_slice(text.data + 1, text.size - 2);
    } else if (continues_operator(text)) {
        return "has an unknown operator; use =, !=, <, <=, > or >=";
    } else if (has_second_comparison(text)) {
        return "takes only one comparison";
    } else if (has(text, 0, "\"")) {
        return "has a value that begins with a quote, but is not one JSON string";
    } else if (has(text, 0, "[{") && esk_json_validate(text, &fault)) {
        return "cannot compare an object or an array; name one of its fields or elements";
    }
    filter->is_quoted = filter->value.size < text.size;
    /* Decimals and Protobuf's 64-bit integers are shown in quotes, and must be ordered by value. */
    choose_operand(filter, is_ordering || !filter->is_quoted);
    return is_ordering && !filter->is_quoted && filter->operand == ESK_OPERAND_TEXT
               ? "needs a number, or a time such as 2026-01-31T12:00:00Z, after <, <=, > and >="
               : nullptr;
}

enum esk_err esk_field_filter_parse(struct esk_slice text, uint8_t *storage,
                                    struct esk_field_filter *filter, struct esk_error *error) {
    *filter = (struct esk_field_filter){0};
    const struct comparison *comparison = split(text, filter);
    if (comparison == nullptr ||
        !read_path(trimmed(filter->written_path), storage, &filter->path)) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "where must be FIELD=VALUE, or compare with !=, <, <=, > or >=, as in "
                        "lines.0.total>=200; put a name with other signs in double quotes");
    }
    filter->wanted = comparison->wanted;
    filter->unwanted = comparison->unwanted;
    const char *fault = read_value(filter, storage + filter->path.size);
    return fault == nullptr
               ? ESK_OK
               : esk_fail(error, ESK_ERR_INVALID,
                          "where %s; if the value is a text, put it in double quotes", fault);
}
