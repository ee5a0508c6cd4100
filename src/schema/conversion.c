/* SPDX-License-Identifier: Apache-2.0 */
/* Records the failure of a conversion, enforces its limits and writes its JSON output. */
#include "model/names.h"
#include "schema/codec_private.h"
#include "wire/json/source.h"
#include "wire/json/writer.h"

#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define REASON_STEPS 4 /* Formatting a reason costs about as much as this many steps. */

/* --- Failures and limits --- */

void eski_set_reason(struct eski_conversion *conversion, const char *format, ...) {
    if (conversion->is_aborted) {
        return;
    }
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(conversion->refusal.reason, sizeof conversion->refusal.reason, format,
                    arguments);
    va_end(arguments);
    conversion->refusal.path_size = 0;
    conversion->steps += REASON_STEPS;
}

bool eski_refuse_type(struct eski_conversion *conversion, const char *wanted,
                      const struct esk_json_value *value) {
    return ESKI_REFUSE(conversion, "must be %s, not %s", wanted, esk_json_type_name(value->type));
}

/* Prepends as much of the step's end as fits, so a long path loses its beginning. */
static bool prepend(struct eski_conversion *conversion, struct esk_slice step) {
    struct eski_refusal *refusal = &conversion->refusal;
    for (size_t i = step.size; i > 0 && refusal->path_size < sizeof refusal->path; i--) {
        uint8_t byte = step.data[i - 1];
        refusal->path[sizeof refusal->path - ++refusal->path_size] =
            (char)(byte < ' ' ? '?' : byte);
    }
    return false;
}

bool eski_in_field(struct eski_conversion *conversion, struct esk_slice name) {
    (void)prepend(conversion, name);
    return prepend(conversion, esk_slice(".", 1));
}

bool eski_in_element(struct eski_conversion *conversion, size_t index) {
    char text[24];
    (void)snprintf(text, sizeof text, "[%zu]", index);
    return prepend(conversion, esk_slice_text(text));
}

bool eski_refuse_limit(struct eski_conversion *conversion) {
    return ESKI_ABORT(conversion,
                      conversion->steps > conversion->steps_max
                          ? "the record needs more processing than is allowed for its size"
                          : "the record produces more output than is allowed for its size");
}

static bool refuse_depth(struct eski_conversion *conversion) {
    return ESKI_ABORT(conversion, "the value is nested deeper than %d levels",
                      ESK_SCHEMA_DEPTH_MAX);
}

bool eski_descend(struct eski_conversion *conversion) {
    return ++conversion->depth <= ESK_SCHEMA_DEPTH_MAX || refuse_depth(conversion);
}

/* Returns the position after the string that begins at `at` in valid JSON, or else at + 1. */
static size_t skip_token(const uint8_t *json, size_t at) {
    if (json[at++] != '"') {
        return at;
    }
    while (json[at] != '"') {
        at += json[at] == '\\' ? 2 : 1;
    }
    return at + 1;
}

static int depth_change(uint8_t byte) {
    return (byte == '{' || byte == '[') - (byte == '}' || byte == ']');
}

bool eski_parse_json(struct eski_conversion *conversion, struct esk_slice text,
                     struct esk_json_value *value) {
    struct esk_error error;
    if (eski_workspace_parse(conversion->workspace, text, value, &error) != ESK_OK) {
        return ESKI_REFUSE(conversion, "%.200s", error.text);
    }
    return eski_check_depth(conversion, text);
}

bool eski_check_depth(struct eski_conversion *conversion, struct esk_slice text) {
    return esk_json_source_depth(text) <= ESK_SCHEMA_DEPTH_MAX || refuse_depth(conversion);
}

/* --- JSON output --- */

static void put_byte(struct eski_conversion *conversion, char byte) {
    if (conversion->out != nullptr) {
        esk_buffer_u8(conversion->out, (uint8_t)byte);
    }
}

bool eski_put_open(struct eski_conversion *conversion, char bracket) {
    put_byte(conversion, bracket);
    return eski_descend(conversion);
}

bool eski_put_close(struct eski_conversion *conversion, char bracket) {
    put_byte(conversion, bracket);
    conversion->depth--;
    return true;
}

void eski_put_comma(struct eski_conversion *conversion) {
    const struct esk_buffer *out = conversion->out;
    if (out != nullptr && depth_change(out->data[out->size - 1]) <= 0) {
        put_byte(conversion, ',');
    }
}

void eski_put_text(struct eski_conversion *conversion, const char *text) {
    if (conversion->out != nullptr) {
        esk_buffer_append_text(conversion->out, text);
    }
}

/* The writer takes nullptr data for JSON's null, but here it is an empty string. */
static struct esk_slice not_null(struct esk_slice bytes) {
    return bytes.data != nullptr ? bytes : esk_slice("", 0);
}

void eski_put_key(struct eski_conversion *conversion, struct esk_slice key) {
    if (conversion->out != nullptr) {
        eski_put_comma(conversion);
        struct esk_json_writer writer = esk_json_writer(conversion->out);
        esk_json_write_key_bytes(&writer, not_null(key));
    }
}

bool eski_put_string(struct eski_conversion *conversion, struct esk_slice text) {
    conversion->steps += text.size / 64; /* An enum's symbol earns no steps for its size. */
    if (text.size > 0 && !esk_utf8_valid(text)) {
        return ESKI_REFUSE(conversion, "the string is not UTF-8");
    }
    if (conversion->out != nullptr) {
        struct esk_json_writer writer = esk_json_writer(conversion->out);
        esk_json_write_string(&writer, not_null(text));
    }
    return true;
}

void eski_put_base64(struct eski_conversion *conversion, struct esk_slice bytes) {
    if (conversion->out != nullptr) {
        struct esk_json_writer writer = esk_json_writer(conversion->out);
        esk_json_write_base64(&writer, not_null(bytes));
    }
}

void eski_put_int64(struct eski_conversion *conversion, int64_t number) {
    if (conversion->out != nullptr) {
        struct esk_json_writer writer = esk_json_writer(conversion->out);
        esk_json_write_int64(&writer, number);
    }
}

void eski_put_uint64(struct eski_conversion *conversion, uint64_t number) {
    if (conversion->out != nullptr) {
        struct esk_json_writer writer = esk_json_writer(conversion->out);
        esk_json_write_uint64(&writer, number);
    }
}

void eski_put_real(struct eski_conversion *conversion, uint64_t bits, size_t size) {
    if (conversion->out == nullptr) {
        return;
    }
    uint32_t narrow_bits = (uint32_t)bits;
    float narrow;
    double real;
    memcpy(&narrow, &narrow_bits, sizeof narrow);
    memcpy(&real, &bits, sizeof real);
    real = size == 4 ? (double)narrow : real;
    if (!isfinite(real)) {
        eski_put_text(conversion, isnan(real) ? "\"NaN\""
                                  : real > 0  ? "\"Infinity\""
                                              : "\"-Infinity\"");
        return;
    }
    char text[40];
    for (int digits = size == 4 ? 6 : 15; digits <= 17; digits++) {
        (void)snprintf(text, sizeof text, "%.*g", digits, real);
        if (size == 4 ? strtof(text, nullptr) == narrow : strtod(text, nullptr) == real) {
            break;
        }
    }
    /* Most parsers read -0 as the integer 0, which has no sign. */
    eski_put_text(conversion, strcmp(text, "-0") == 0 ? "-0.0" : text);
}

/* Returns the position of the comma after the member that begins at `at`, or else `size`. */
static size_t member_end(const uint8_t *json, size_t size, size_t at) {
    for (int depth = 0; at < size && (depth > 0 || json[at] != ','); at = skip_token(json, at)) {
        depth += depth_change(json[at]);
    }
    return at;
}

bool eski_put_close_map(struct eski_conversion *conversion, size_t start) {
    struct esk_buffer *out = conversion->out;
    if (out == nullptr || member_end(out->data, out->size, start) == out->size) {
        return eski_put_close(conversion, '}');
    }
    struct esk_map last; /* key -> the last member with that key */
    bool has_duplicate = false;
    esk_map_init(&last);
    for (size_t at = start; at < out->size; at = member_end(out->data, out->size, at) + 1) {
        struct esk_slice key = esk_slice(out->data + at, skip_token(out->data, at) - at);
        has_duplicate |= esk_map_put(&last, key, out->data + at) != nullptr;
    }
    size_t kept = start;
    for (size_t at = start, end; has_duplicate && at < out->size; at = end + 1) {
        struct esk_slice key = esk_slice(out->data + at, skip_token(out->data, at) - at);
        end = member_end(out->data, out->size, at);
        if (esk_map_get(&last, key) == out->data + at) {
            size_t size = end - at + (end < out->size); /* Includes the comma. */
            memmove(out->data + kept, out->data + at, size);
            kept += size;
        }
    }
    conversion->steps += (out->size - start) / 64;
    out->size = has_duplicate ? kept : out->size;
    esk_map_fini(&last);
    return eski_put_close(conversion, '}');
}
