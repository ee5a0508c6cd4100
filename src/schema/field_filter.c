/* SPDX-License-Identifier: Apache-2.0 */
/* Compares the fields of a JSON text with a filter's value. A walk visits each value of the text at
 * most once, and the parser limits the depth. */
#include "schema/field_filter.h"

#include "base/min_max.h"
#include "schema/codec_private.h"
#include "wire/json/validate.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>

#define OUTCOME(field, wanted)                                                                     \
    ((field) < (wanted) ? ESK_FIELD_LESS : (field) > (wanted) ? ESK_FIELD_GREATER : ESK_FIELD_EQUAL)
#define EXPONENT_MAX INT64_C(100000000000000000) /* Further digits of an exponent are ignored. */

/* --- Comparing numbers by their digits, of which a decimal has more than a double --- */

/* The number sign * 0.DIGITS * 10^exponent. The digits may have a point among them. */
struct decimal {
    int sign;
    int64_t exponent;
    const uint8_t *digits, *end;
};

/* The text must be a JSON number. */
static struct decimal decimal_of(struct esk_slice text) {
    const uint8_t *at = text.data + (text.data[0] == '-'), *end = text.data + text.size;
    struct decimal number = {0};
    bool is_fraction = false, is_negative = false;
    int64_t exponent = 0;
    for (; at < end && (isdigit(*at) || *at == '.'); at++) {
        is_fraction |= *at == '.';
        if (number.sign == 0 && *at > '0') {
            number.sign = text.data[0] == '-' ? -1 : 1;
            number.digits = at;
        }
        number.exponent += number.sign != 0 ? !is_fraction : -(is_fraction && *at == '0');
    }
    for (number.end = at; at < end && exponent < EXPONENT_MAX; at++) {
        is_negative |= *at == '-';
        exponent = isdigit(*at) ? exponent * 10 + (*at - '0') : exponent;
    }
    number.exponent += is_negative ? -exponent : exponent;
    return number;
}

static int next_digit(struct decimal *number) {
    number->digits += number->digits < number->end && *number->digits == '.';
    return number->digits < number->end ? *number->digits++ : '0';
}

static unsigned compare_decimals(struct esk_slice field, struct esk_slice wanted) {
    struct decimal one = decimal_of(field), other = decimal_of(wanted);
    if (one.sign != other.sign || one.sign == 0) {
        return OUTCOME(one.sign, other.sign);
    }
    int64_t difference = one.exponent - other.exponent;
    while (difference == 0 && (one.digits < one.end || other.digits < other.end)) {
        difference = next_digit(&one) - next_digit(&other);
    }
    return OUTCOME(difference * one.sign, 0);
}

static unsigned compare_number(const struct esk_field_filter *filter,
                               const struct esk_json_value *value) {
    char text[24];
    if (value->type == ESK_JSON_REAL) {
        return value->digits != nullptr
                   ? compare_decimals(esk_slice_text(value->digits), filter->value)
                   : OUTCOME(value->real, filter->real);
    }
    if (value->type == ESK_JSON_INT64) {
        (void)snprintf(text, sizeof text, "%" PRId64, value->int64);
    } else {
        (void)snprintf(text, sizeof text, "%" PRIu64, value->uint64);
    }
    return compare_decimals(esk_slice_text(text), filter->value);
}

/* --- Comparing one field --- */

static bool is_text(struct esk_slice text, const char *word) {
    return esk_slice_equal(text, esk_slice_text(word));
}

static unsigned compare_numeric_string(const struct esk_field_filter *filter,
                                       struct esk_slice text) {
    struct esk_json_fault fault;
    if (text.size > 0 && (isdigit(text.data[0]) || text.data[0] == '-') &&
        esk_json_validate(text, &fault)) {
        return compare_decimals(text, filter->value);
    }
    return is_text(text, "Infinity")    ? ESK_FIELD_GREATER
           : is_text(text, "-Infinity") ? ESK_FIELD_LESS
                                        : ESK_FIELD_UNORDERED;
}

static unsigned compare_string(const struct esk_field_filter *filter, struct esk_slice text) {
    const struct esk_slice wanted = filter->value;
    struct eski_time time;
    if (esk_slice_equal(text, filter->written_value)) {
        return ESK_FIELD_EQUAL;
    }
    if (filter->operand == ESK_OPERAND_NUMBER) {
        return compare_numeric_string(filter, text);
    }
    if (filter->operand == ESK_OPERAND_TEXT) {
        int order = memcmp(text.data, wanted.data, ESK_MIN(text.size, wanted.size));
        return order != 0 ? OUTCOME(order, 0) : OUTCOME(text.size, wanted.size);
    }
    if (filter->operand == ESK_OPERAND_DATE ? !eski_parse_date(text, &time)
                                            : !eski_parse_time(text, ESKI_TIME_CLOCK, &time)) {
        return ESK_FIELD_UNORDERED;
    }
    return time.seconds != filter->seconds ? OUTCOME(time.seconds, filter->seconds)
                                           : OUTCOME(time.nanos, filter->nanos);
}

static unsigned compare(const struct esk_field_filter *filter, const struct esk_json_value *value) {
    long double number;
    if (value->type == ESK_JSON_STRING) {
        return compare_string(filter, value->string);
    }
    if (filter->operand == ESK_OPERAND_NUMBER && eski_number_of(value, &number)) {
        return compare_number(filter, value);
    }
    const char *word = value->type == ESK_JSON_NULL   ? "null"
                       : value->type != ESK_JSON_BOOL ? nullptr
                       : value->boolean               ? "true"
                                                      : "false";
    return word != nullptr && !filter->is_quoted && is_text(filter->value, word)
               ? ESK_FIELD_EQUAL
               : ESK_FIELD_UNORDERED;
}

/* --- Finding the fields --- */

/* Returns whether the path begins with this whole step, and stores the rest of the path. */
static bool follow(struct esk_slice path, struct esk_slice step, bool is_decoded,
                   struct esk_slice *rest) {
    size_t at = 0;
    for (size_t i = 0; i < step.size; i++, at++) {
        if (at < path.size && path.data[at] == step.data[i]) {
            continue;
        }
        if (!is_decoded || at + 1 >= path.size || path.data[at] != '_' ||
            toupper(path.data[at + 1]) != step.data[i]) {
            return false;
        }
        at++;
    }
    size_t size = at + (at < path.size);
    *rest = esk_slice(path.data + size, path.size - size);
    return at > 0 && (at == path.size || path.data[at] == '.');
}

static unsigned walk(const struct esk_field_filter *filter, const struct esk_json_value *value,
                     struct esk_slice path, bool is_decoded) {
    struct esk_json_iterator iterator = esk_json_each(value);
    struct esk_json_value member;
    struct esk_slice key;
    struct esk_slice rest = path;
    size_t digits = 0;
    size_t wanted_index = 0;
    unsigned outcomes = path.size == 0 ? compare(filter, value) : 0;
    /* Keys are compared with the path as a whole, so a key may contain dots. */
    while (esk_json_next_field(&iterator, &key, &member)) {
        if (follow(path, key, is_decoded, &rest)) {
            outcomes |= walk(filter, &member, rest, is_decoded);
        }
    }
    while (digits < path.size && digits < 9 && isdigit(path.data[digits])) {
        wanted_index = wanted_index * 10 + (size_t)(path.data[digits++] - '0');
    }
    bool has_index = follow(path, esk_slice(path.data, digits), false, &rest);
    for (size_t i = 0; esk_json_next_element(&iterator, &member); i++) {
        if (!has_index || i == wanted_index) {
            outcomes |= walk(filter, &member, has_index ? rest : path, is_decoded);
        }
    }
    return outcomes;
}

unsigned esk_field_filter_compare(const struct esk_field_filter *filter,
                                  struct esk_schema_workspace *workspace, struct esk_slice json,
                                  bool is_decoded) {
    struct esk_json_value value;
    if (json.size == 0 || eski_workspace_parse(workspace, json, &value, nullptr) != ESK_OK) {
        return 0;
    }
    unsigned outcomes = walk(filter, &value, filter->path, is_decoded);
    return outcomes != 0 || esk_slice_equal(filter->path, filter->written_path)
               ? outcomes
               : walk(filter, &value, filter->written_path, is_decoded);
}
