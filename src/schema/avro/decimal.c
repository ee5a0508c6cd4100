/* SPDX-License-Identifier: Apache-2.0 */
/* Converts Avro's decimals to and from decimal digits without rounding. The conversion takes
 * quadratic time, so the number of digits is limited. */
#include "base/min_max.h"
#include "schema/avro/codec_private.h"
#include "wire/json/validate.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define DIGITS_MAX 1000
#define BYTES_MAX 416      /* Holds every number of DIGITS_MAX digits, with its sign. */
#define SHORT_BYTES_MAX 15 /* A double keeps all digits of a number that is this short. */
#define OPERATIONS_PER_STEP 32

static void negate(uint8_t *bytes, size_t size) {
    unsigned carry = 1;
    while (size-- > 0) {
        carry += (uint8_t)~bytes[size];
        bytes[size] = (uint8_t)carry;
        carry >>= 8;
    }
}

bool eski_avro_put_decimal(struct eski_conversion *conversion, struct esk_slice unscaled,
                           int64_t scale) {
    uint8_t bytes[BYTES_MAX];
    char digits[2 * DIGITS_MAX + 8]; /* The least significant digit comes first. */
    size_t count = 0;
    if (unscaled.size > BYTES_MAX || scale > DIGITS_MAX || scale < -DIGITS_MAX) {
        return ESKI_REFUSE(conversion, "the decimal has more than %d digits", DIGITS_MAX);
    }
    if (conversion->out == nullptr) {
        return true;
    }
    bool is_negative = unscaled.size > 0 && unscaled.data[0] >= 0x80;
    memcpy(bytes, unscaled.size > 0 ? unscaled.data : (const uint8_t *)"", unscaled.size);
    negate(bytes, is_negative ? unscaled.size : 0);
    for (size_t first = 0; first < unscaled.size;) {
        if (bytes[first] == 0) {
            first++;
            continue;
        }
        unsigned rest = 0;
        for (size_t i = first; i < unscaled.size; i++) {
            rest = rest << 8 | bytes[i];
            bytes[i] = (uint8_t)(rest / 10);
            rest %= 10;
        }
        digits[count++] = (char)('0' + rest);
    }
    conversion->steps += count * unscaled.size / OPERATIONS_PER_STEP;
    while (count == 0 || (int64_t)count <= scale) {
        digits[count++] = '0';
    }
    eski_put_text(conversion, is_negative ? "\"-" : "\"");
    while (count-- > 0) {
        esk_buffer_u8(conversion->out, (uint8_t)digits[count]);
        eski_put_text(conversion, scale > 0 && (int64_t)count == scale ? "." : "");
    }
    if (scale < 0) {
        esk_buffer_format(conversion->out, "e%" PRId64, -scale);
    }
    eski_put_text(conversion, "\"");
    return true;
}

/* --- Recovering the digits of a JSON number, which the parser has rounded to a double --- */

static uint64_t bits_of(double real) {
    uint64_t bits;
    memcpy(&bits, &real, sizeof bits);
    return bits;
}

static struct esk_slice number_at(const char *text) {
    return esk_slice(text, strspn(text, "0123456789+-.eE"));
}

/* Maps each double of the JSON text to the text of its number. If different numbers round to the
 * same double, the text is empty. The workspace's copy of the JSON text ends with a NUL. */
static void index_numbers(struct eski_conversion *conversion) {
    struct esk_slice json = esk_buffer_slice(&conversion->workspace->padded);
    struct esk_slice number;
    for (size_t position = 0; esk_json_next_number(json, &position, &number);) {
        const char *text = (const char *)number.data;
        uint64_t bits = bits_of(strtod(text, nullptr));
        const char *other = esk_u64_map_get(&conversion->numbers, bits);
        if (other != nullptr && !esk_slice_equal(number_at(other), number) &&
            (*other == '\0' || number.size > SHORT_BYTES_MAX ||
             number_at(other).size > SHORT_BYTES_MAX)) {
            text = "";
        }
        esk_u64_map_put(&conversion->numbers, bits, (void *)(uintptr_t)text);
    }
}

static bool find_text(struct eski_conversion *conversion, const struct esk_json_value *value,
                      char integer[24], struct esk_slice *text) {
    if (value->type == ESK_JSON_STRING) {
        *text = value->string;
    } else if (value->type == ESK_JSON_INT64) {
        *text = esk_slice(integer, (size_t)snprintf(integer, 24, "%" PRId64, value->int64));
    } else if (value->type == ESK_JSON_UINT64) {
        *text = esk_slice(integer, (size_t)snprintf(integer, 24, "%" PRIu64, value->uint64));
    } else if (value->type != ESK_JSON_REAL) {
        return eski_refuse_type(conversion, "a decimal number, or a string with one", value);
    } else if (value->digits != nullptr) {
        *text = esk_slice(value->digits, strnlen(value->digits, (size_t)2 * DIGITS_MAX));
    } else {
        if (conversion->numbers.count == 0) {
            index_numbers(conversion);
        }
        const char *found = esk_u64_map_get(&conversion->numbers, bits_of(value->real));
        *text = number_at(found != nullptr ? found : "");
        return text->size > 0 ||
               ESKI_REFUSE(conversion, "has too many digits for a number; write it as a string");
    }
    return true;
}

/* --- Encoding --- */

struct decimal {
    bool is_negative;
    uint8_t digits[DIGITS_MAX]; /* The most significant digit comes first, and is not 0. */
    int64_t count;
    int64_t scale;
};

static bool parse_decimal(struct esk_slice text, struct decimal *decimal) {
    size_t at = text.size > 0 && (text.data[0] == '-' || text.data[0] == '+');
    bool has_point = false;
    bool has_digit = false;
    decimal->is_negative = at > 0 && text.data[0] == '-';
    decimal->count = decimal->scale = 0;
    for (; at < text.size && (text.data[at] | 0x20) != 'e'; at++) {
        uint8_t digit = (uint8_t)(text.data[at] - '0');
        if (text.data[at] == '.' && !has_point) {
            has_point = true;
            continue;
        }
        if (digit > 9 || decimal->count == DIGITS_MAX || at > (size_t)2 * DIGITS_MAX) {
            return false;
        }
        decimal->digits[decimal->count] = digit;
        decimal->count += digit > 0 || decimal->count > 0;
        decimal->scale += has_point;
        has_digit = true;
    }
    if (at < text.size) {
        char exponent[8] = {0};
        char *end;
        if (text.size - at < 2 || text.size - at > sizeof exponent) {
            return false;
        }
        memcpy(exponent, text.data + at + 1, text.size - at - 1);
        decimal->scale -= strtol(exponent, &end, 10);
        has_digit = has_digit && end == exponent + (text.size - at - 1);
    }
    return has_digit && decimal->scale >= -DIGITS_MAX && decimal->scale <= DIGITS_MAX;
}

static bool rescale(struct eski_conversion *conversion, const struct eski_avro *type,
                    struct decimal *decimal) {
    uint64_t precision = ESK_MIN(type->precision, DIGITS_MAX);
    if (type->scale > DIGITS_MAX) {
        return ESKI_REFUSE(conversion, "the decimal has more than %d digits", DIGITS_MAX);
    }
    int64_t scale = (int64_t)type->scale;
    for (; decimal->count > 0 && decimal->scale > scale; decimal->scale--) {
        if (decimal->digits[--decimal->count] != 0) {
            return ESKI_REFUSE(conversion, "may have %" PRId64 " digits after the point", scale);
        }
    }
    if (decimal->count > 0 && decimal->count + scale - decimal->scale > (int64_t)precision) {
        return ESKI_REFUSE(conversion, "may have %" PRId64 " digits before the point",
                           (int64_t)precision - scale);
    }
    for (; decimal->count > 0 && decimal->scale < scale; decimal->scale++) {
        decimal->digits[decimal->count++] = 0;
    }
    return true;
}

bool eski_avro_append_decimal(struct eski_conversion *conversion, const struct eski_avro *type,
                              const struct esk_json_value *value, int64_t *scale) {
    struct decimal decimal;
    struct esk_slice text = {0};
    char integer[24];
    uint8_t bytes[BYTES_MAX] = {0};
    if (!find_text(conversion, value, integer, &text)) {
        return false;
    }
    if (!parse_decimal(text, &decimal) || type->size_bytes > BYTES_MAX) {
        return ESKI_REFUSE(conversion, "must be a decimal number of at most %d digits", DIGITS_MAX);
    }
    if (type->precision > 0 && !rescale(conversion, type, &decimal)) { /* Not for big-decimal. */
        return false;
    }
    size_t size = (size_t)decimal.count / 2 + 2;
    size = ESK_MIN(size, BYTES_MAX);
    for (int64_t d = 0; d < decimal.count; d++) {
        unsigned carry = decimal.digits[d];
        for (size_t i = BYTES_MAX; i-- > BYTES_MAX - size; carry >>= 8) {
            carry += bytes[i] * 10u;
            bytes[i] = (uint8_t)carry;
        }
    }
    conversion->steps += (size_t)decimal.count * size / OPERATIONS_PER_STEP;
    negate(bytes, decimal.is_negative ? BYTES_MAX : 0);
    /* Drop the leading bytes that only repeat the sign. */
    while (size > 1 && bytes[BYTES_MAX - size] == (bytes[BYTES_MAX - size + 1] < 0x80 ? 0 : 0xff)) {
        size--;
    }
    size = ESK_MAX(size, type->size_bytes);
    esk_buffer_append(conversion->out, bytes + BYTES_MAX - size, size);
    *scale = decimal.scale;
    return true;
}
