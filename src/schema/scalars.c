/* SPDX-License-Identifier: Apache-2.0 */
/* Reads numbers and bytes from JSON values, and writes the binary forms that Avro and Protobuf have
 * in common. */
#include "schema/codec_private.h"
#include "wire/json/base64.h"
#include "wire/json/validate.h"

#include <errno.h>
#include <inttypes.h>
#include <math.h>
#include <stdcountof.h>
#include <stdlib.h>

#define EXACT_REAL_MAX 9007199254740991.0 /* 2^53-1; a larger double may have been rounded. */

uint64_t eski_load_little_endian(const uint8_t *bytes, size_t size) {
    uint64_t bits = 0;
    while (size-- > 0) {
        bits = bits << 8 | bytes[size];
    }
    return bits;
}

void eski_append_little_endian(struct esk_buffer *out, uint64_t bits, size_t size) {
    uint64_t stored = htole64(bits);
    esk_buffer_append(out, &stored, size);
}

bool eski_parse_number(struct esk_slice text, struct esk_json_value *number) {
    char copy[128];
    char *end;
    struct esk_json_fault fault;
    if (text.size == 0 || text.size >= sizeof copy) {
        return false;
    }
    memcpy(copy, text.data, text.size);
    copy[text.size] = '\0';
    if (strspn(copy, "0123456789+-.eE") != text.size || !esk_json_validate(text, &fault)) {
        return false;
    }
    errno = 0;
    if (copy[0] == '-') {
        *number = (struct esk_json_value){ESK_JSON_INT64, .int64 = strtoll(copy, &end, 10)};
    } else {
        *number = (struct esk_json_value){ESK_JSON_UINT64, .uint64 = strtoull(copy, &end, 10)};
    }
    if (errno != 0 || *end != '\0') {
        *number = (struct esk_json_value){ESK_JSON_REAL, .real = strtod(copy, nullptr)};
    }
    return true;
}

bool eski_number_of(const struct esk_json_value *value, long double *number) {
    *number = value->type == ESK_JSON_INT64    ? (long double)value->int64
              : value->type == ESK_JSON_UINT64 ? (long double)value->uint64
              : value->type == ESK_JSON_REAL   ? (long double)value->real
                                               : 0;
    return value->type == ESK_JSON_INT64 || value->type == ESK_JSON_UINT64 ||
           value->type == ESK_JSON_REAL;
}

bool eski_read_integer(struct eski_conversion *conversion, const struct esk_json_value *value,
                       int64_t low, uint64_t high, uint64_t *bits) {
    long double number;
    *bits = 0;
    if (!eski_number_of(value, &number)) {
        return eski_refuse_type(conversion, "an integer", value);
    }
    bool is_exact = value->type != ESK_JSON_REAL ||
                    (value->real >= -EXACT_REAL_MAX && value->real <= EXACT_REAL_MAX &&
                     value->real == (double)(int64_t)value->real);
    if (!is_exact || number < (long double)low || number > (long double)high) {
        return ESKI_REFUSE(conversion, "must be an integer from %" PRId64 " to %" PRIu64, low,
                           high);
    }
    *bits = number < 0 ? (uint64_t)(int64_t)number : (uint64_t)number;
    return true;
}

bool eski_real_of_word(struct esk_slice word, long double *number) {
    static const struct {
        const char *name;
        double real;
    } words[] = {{"NaN", NAN}, {"Infinity", INFINITY}, {"-Infinity", -INFINITY}};
    for (size_t i = 0; i < countof(words); i++) {
        if (esk_slice_equal(word, esk_slice_text(words[i].name))) {
            *number = words[i].real;
            return true;
        }
    }
    return false;
}

bool eski_read_real(struct eski_conversion *conversion, const struct esk_json_value *value,
                    size_t size, uint64_t *bits) {
    long double number;
    bool is_number = eski_number_of(value, &number);
    bool is_word = value->type == ESK_JSON_STRING && eski_real_of_word(value->string, &number);
    *bits = 0;
    if (!is_number && !is_word) {
        return eski_refuse_type(conversion, "a number", value);
    }
    double real = (double)number;
    float narrow = (float)number;
    if (is_number && (size == 4 ? isinf(narrow) : isinf(real))) {
        return ESKI_REFUSE(conversion, "is too large for a %s", size == 4 ? "float" : "double");
    }
    uint32_t narrow_bits;
    memcpy(&narrow_bits, &narrow, sizeof narrow_bits);
    memcpy(bits, &real, sizeof *bits);
    *bits = size == 4 ? narrow_bits : *bits;
    return true;
}

bool eski_append_base64(struct eski_conversion *conversion, const struct esk_json_value *value) {
    if (value->type != ESK_JSON_STRING) {
        return eski_refuse_type(conversion, "a string in base64", value);
    }
    uint8_t *text = esk_buffer_grow(conversion->out, value->string.size + 4);
    size_t size = 0;
    for (size_t i = 0; i < value->string.size; i++) {
        uint8_t c = value->string.data[i];
        if (c != '\r' && c != '\n') {
            text[size++] = c == '-' ? '+' : c == '_' ? '/' : c;
        }
    }
    while (size % 4 != 0) {
        text[size++] = '=';
    }
    conversion->steps += size / 16;
    if (!esk_base64_decode(esk_slice(text, size), text, &size)) {
        return ESKI_REFUSE(conversion, "is not base64");
    }
    conversion->out->size += size;
    return true;
}

void eski_insert_size(struct esk_buffer *out, size_t start, bool is_zigzag) {
    size_t size = out->size - start;
    uint64_t number = is_zigzag ? esk_zigzag((int64_t)size) : size;
    size_t width = esk_uvarint_size(number);
    (void)esk_buffer_grow(out, width);
    memmove(out->data + start + width, out->data + start, size);
    (void)esk_store_uvarint(out->data + start, number);
    out->size += width;
}
