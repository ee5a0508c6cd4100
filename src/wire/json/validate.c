/* SPDX-License-Identifier: Apache-2.0 */
/* A recursive descent parser for the grammar of RFC 8259, at most ESK_JSON_DEPTH_MAX levels deep.
 * The first rule that fails records the fault and returns false, which ends the parse. */
#include "wire/json/validate.h"

#include "base/assert.h"
#include "base/hex.h"
#include "base/memory.h"
#include "model/limits.h"
#include "model/names.h"
#include "wire/json/escapes_private.h"

#include <math.h>
#include <stdckdint.h>
#include <stdlib.h>

struct scan {
    const uint8_t *start;
    const uint8_t *at;
    const uint8_t *end;
    struct esk_json_fault *fault;
};

static bool fault_at(struct scan *scan, const uint8_t *at, const char *reason) {
    scan->fault->position = (size_t)(at - scan->start);
    scan->fault->reason = at == scan->end ? "unexpected end" : reason;
    return false;
}

static bool is_digit(const struct scan *scan, const uint8_t *at) {
    return at < scan->end && *at >= '0' && *at <= '9';
}

static inline void skip_space(struct scan *scan) {
    while (scan->at < scan->end && *scan->at <= ' ' &&
           (*scan->at == ' ' || *scan->at == '\t' || *scan->at == '\n' || *scan->at == '\r')) {
        scan->at++;
    }
}

static bool is_next(const struct scan *scan, char c) {
    return scan->at < scan->end && *scan->at == (uint8_t)c;
}

static bool word(struct scan *scan, const char *letters) {
    for (const char *c = letters; *c; c++, scan->at++) {
        if (!is_next(scan, *c)) {
            return fault_at(scan, scan->at, "expected a value");
        }
    }
    return true;
}

static bool digits(struct scan *scan) {
    if (!is_digit(scan, scan->at)) {
        return fault_at(scan, scan->at, "expected a digit");
    }
    while (is_digit(scan, scan->at)) {
        scan->at++;
    }
    return true;
}

static bool number_here(struct scan *scan) {
    scan->at += is_next(scan, '-');
    if (is_next(scan, '0')) {
        scan->at++;
        if (is_digit(scan, scan->at)) {
            return fault_at(scan, scan->at, "a number may not begin with 0");
        }
    } else if (!digits(scan)) {
        return false;
    }
    if (is_next(scan, '.')) {
        scan->at++;
        if (!digits(scan)) {
            return false;
        }
    }
    if (is_next(scan, 'e') || is_next(scan, 'E')) {
        scan->at++;
        scan->at += is_next(scan, '+') || is_next(scan, '-');
        return digits(scan);
    }
    return true;
}

/* Reads four hex digits. Returns false if there are fewer. */
static bool hex(struct scan *scan, uint32_t *value) {
    *value = 0;
    for (int i = 0; i < 4; i++, scan->at++) {
        const int digit = scan->at < scan->end ? esk_hex_digit(*scan->at) : -1;
        if (digit < 0) {
            return fault_at(scan, scan->at, "expected four hex digits");
        }
        *value = *value << 4 | (uint32_t)digit;
    }
    return true;
}

/* Checks an escape sequence. scan->at is just after the backslash. */
static bool escape(struct scan *scan) {
    const uint8_t *start = scan->at - 1;
    uint8_t c = scan->at < scan->end ? *scan->at : 0;
    if (c != 'u') {
        if (c == 0 || !strchr("\"\\/bfnrt", c)) {
            return fault_at(scan, scan->at, "unknown escape");
        }
        scan->at++;
        return true;
    }
    scan->at++;
    uint32_t unit;
    if (!hex(scan, &unit)) {
        return false;
    }
    if (unit >= 0xdc00 && unit <= 0xdfff) {
        return fault_at(scan, start, "lone surrogate");
    }
    if (unit >= 0xd800 && unit <= 0xdbff) {
        uint32_t low;
        if (scan->end - scan->at < 2 || scan->at[0] != '\\' || scan->at[1] != 'u') {
            return fault_at(scan, start, "lone surrogate");
        }
        scan->at += 2;
        if (!hex(scan, &low)) {
            return false;
        }
        if (low < 0xdc00 || low > 0xdfff) {
            return fault_at(scan, start, "lone surrogate");
        }
    }
    return true;
}

static bool string(struct scan *scan) {
    scan->at++;
    for (;;) {
        for (uint32_t bits = 0; bits == 0 && scan->end - scan->at >= ESK_VECTOR_BYTES;) {
            bits = eski_json_escape_bits(esk_vector_load(scan->at));
            scan->at += __builtin_ctz(bits | 1u << ESK_VECTOR_BYTES);
        }
        if (scan->at == scan->end) {
            return fault_at(scan, scan->at, "");
        }
        uint8_t c = *scan->at;
        if (c < 0x20) {
            return fault_at(scan, scan->at, "control character in a string");
        }
        scan->at++;
        if (c == '"') {
            return true;
        }
        if (c == '\\' && !escape(scan)) {
            return false;
        }
    }
}

static bool value(struct scan *scan, int depth);

static bool array(struct scan *scan, int depth) {
    scan->at++;
    skip_space(scan);
    if (is_next(scan, ']')) {
        scan->at++;
        return true;
    }
    for (;;) {
        if (!value(scan, depth)) {
            return false;
        }
        if (is_next(scan, ']')) {
            scan->at++;
            return true;
        }
        if (!is_next(scan, ',')) {
            return fault_at(scan, scan->at, "expected ',' or ']'");
        }
        scan->at++;
    }
}

static bool object(struct scan *scan, int depth) {
    scan->at++;
    skip_space(scan);
    if (is_next(scan, '}')) {
        scan->at++;
        return true;
    }
    for (;;) {
        skip_space(scan);
        if (!is_next(scan, '"')) {
            return fault_at(scan, scan->at, "expected a key in quotes");
        }
        if (!string(scan)) {
            return false;
        }
        skip_space(scan);
        if (!is_next(scan, ':')) {
            return fault_at(scan, scan->at, "expected ':'");
        }
        scan->at++;
        if (!value(scan, depth)) {
            return false;
        }
        if (is_next(scan, '}')) {
            scan->at++;
            return true;
        }
        if (!is_next(scan, ',')) {
            return fault_at(scan, scan->at, "expected ',' or '}'");
        }
        scan->at++;
    }
}

/* Checks a value and skips the white space around it. */
static bool value(struct scan *scan, int depth) {
    skip_space(scan);
    bool nested = is_next(scan, '[') || is_next(scan, '{');
    if (nested && depth == ESK_JSON_DEPTH_MAX) {
        return fault_at(scan, scan->at, "nesting over 64 levels");
    }
    bool valid;
    if (scan->at == scan->end) {
        return fault_at(scan, scan->at, "");
    }
    switch (*scan->at) {
    case '{':
        valid = object(scan, depth + 1);
        break;
    case '[':
        valid = array(scan, depth + 1);
        break;
    case '"':
        valid = string(scan);
        break;
    case 't':
        valid = word(scan, "true");
        break;
    case 'f':
        valid = word(scan, "false");
        break;
    case 'n':
        valid = word(scan, "null");
        break;
    default:
        if (*scan->at != '-' && !is_digit(scan, scan->at)) {
            return fault_at(scan, scan->at, "expected a value");
        }
        valid = number_here(scan);
    }
    skip_space(scan);
    return valid;
}

/* Returns the error text for invalid UTF-8 at `at`. A single non-ASCII byte between ASCII bytes
 * suggests Latin-1 or Windows-1252. */
static const char *bad_utf8(struct esk_slice text, size_t at) {
    bool is_alone =
        (at == 0 || text.data[at - 1] < 0x80) && (at + 1 == text.size || text.data[at + 1] < 0x80);
    return is_alone ? "not UTF-8, perhaps Latin-1 or Windows-1252" : "not UTF-8";
}

bool esk_json_validate(struct esk_slice text, struct esk_json_fault *fault) {
    if (esk_looks_like_utf16(text)) {
        *fault = (struct esk_json_fault){0, "UTF-16, not UTF-8"};
        return false;
    }
    struct scan scan = {text.data, text.data, text.data + text.size, fault};
    scan.at += esk_text_bom_size(text);
    bool valid = value(&scan, 0);
    if (valid && scan.at < scan.end) {
        valid = fault_at(&scan, scan.at, "text after the document");
    }
    /* The grammar allows non-ASCII bytes only in strings and does not check their encoding. Report
     * the grammar fault or the UTF-8 fault, whichever comes first. */
    size_t text_size = esk_utf8_valid_size(text);
    if (text_size < text.size && (valid || text_size < fault->position)) {
        *fault = (struct esk_json_fault){text_size, bad_utf8(text, text_size)};
        return false;
    }
    return valid;
}

size_t esk_json_string_position(struct esk_slice text, size_t number_wanted) {
    struct esk_json_fault unused;
    struct scan scan = {text.data, text.data, text.data + text.size, &unused};
    for (size_t i = 0; scan.at < scan.end;) {
        if (!is_next(&scan, '"')) {
            scan.at++;
            continue;
        }
        size_t position = (size_t)(scan.at - scan.start);
        if (i++ == number_wanted) {
            return position;
        }
        ESK_ASSERT(string(&scan));
    }
    return text.size;
}

/* --- Finding numbers that are out of range --- */

bool esk_json_next_number(struct esk_slice text, size_t *position, struct esk_slice *number) {
    struct esk_json_fault unused;
    struct scan scan = {text.data, text.data + *position, text.data + text.size, &unused};
    while (scan.at < scan.end && *scan.at != '-' && !is_digit(&scan, scan.at)) {
        if (*scan.at == '"') {
            ESK_ASSERT(string(&scan));
        } else {
            scan.at++;
        }
    }
    const uint8_t *start = scan.at;
    if (start == scan.end) {
        return false;
    }
    ESK_ASSERT(number_here(&scan));
    *position = (size_t)(scan.at - scan.start);
    *number = esk_slice(start, (size_t)(scan.at - start));
    return true;
}

static bool is_out_of_range_integer(struct esk_slice digits) {
    bool is_negative = *digits.data == '-';
    uint64_t value = 0;
    for (size_t i = is_negative; i < digits.size; i++) {
        if (ckd_mul(&value, value, (uint64_t)10) ||
            ckd_add(&value, value, (uint64_t)(digits.data[i] - '0'))) {
            return true;
        }
    }
    return is_negative && value > (uint64_t)INT64_MAX + 1;
}

bool esk_json_is_out_of_range(struct esk_slice number) {
    size_t exponent = 0; /* The offset of the 'e', or number.size if there is no exponent. */
    bool is_integer = true;
    while (exponent < number.size && (number.data[exponent] | 0x20) != 'e') {
        is_integer &= number.data[exponent++] != '.';
    }
    if (is_integer && exponent == number.size) {
        return number.size >= 19 && is_out_of_range_integer(number);
    }
    if (exponent < 200 && number.size - exponent <= 3) { /* The value is below 10^299. */
        return false;
    }
    ESK_CLEANUP_FREE char *text = esk_alloc(number.size + 1);
    memcpy(text, number.data, number.size);
    text[number.size] = '\0';
    return isinf(strtod(text, nullptr));
}
