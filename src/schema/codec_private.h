/* SPDX-License-Identifier: Apache-2.0 */
/* What the record codecs share: the state of one conversion with its limits and its error, JSON
 * output, and the text forms of numbers, dates and times. Functions that return bool report a
 * failure in the conversion and return false. */
#pragma once

#include "base/map.h"
#include "schema/codec.h"
#include "schema/schema_private.h"

#define ESKI_PATH_BYTES 160
/* The arguments for "%.*s" that print the beginning of an untrusted name. */
#define ESKI_SHOWN(name) (int)((name).size < 80 ? (name).size : 80), (const char *)(name).data

/* Why a conversion failed. The path is built from its end while the calls return. */
struct eski_refusal {
    char reason[256];
    char path[ESKI_PATH_BYTES];
    size_t path_size; /* The path occupies the last path_size bytes of `path`. */
};

/* The conversion of one payload or JSON text. */
struct eski_conversion {
    struct esk_schema_workspace *workspace;
    struct esk_buffer *out; /* nullptr if the payload is only validated. */
    size_t out_bytes_max;
    uint64_t steps, steps_max;
    unsigned depth;
    bool is_aborted;       /* The failure is final, so no other branch of a union may be tried. */
    struct esk_slice json; /* When encoding: the JSON text. */
    struct esk_slice message;   /* When encoding: the name of the Protobuf message. */
    struct esk_u64_map numbers; /* When encoding: see avro/decimal.c. */
    struct esk_slice indexes;   /* When decoding: see struct esk_schema_frame. */
    bool has_named_branch;      /* When decoding: a union's value was given its branch's name. */
    struct esk_slice rivals[2]; /* With ESK_UNIONS_STRICT: two branches that one value fits. */
    struct eski_refusal refusal;
};

/* The implementation of one schema type. `decode` also validates, if conversion->out is nullptr. */
struct eski_codec_kind {
    /* Sets *state even if it fails. */
    enum esk_err (*create)(const struct esk_schema_source *source, void **state,
                           struct esk_error *error);
    void (*destroy)(void *state);
    bool (*decode)(const void *state, struct eski_conversion *conversion, struct esk_slice payload);
    bool (*encode)(const void *state, struct eski_conversion *conversion,
                   const struct esk_json_value *value);
    /* Implements esk_schema_record_name, and adds its work to *steps. */
    struct esk_slice (*record_name)(const void *state, const struct esk_schema_frame *frame,
                                    uint64_t *steps);
};
extern const struct eski_codec_kind eski_avro_codec, eski_proto_codec, eski_json_codec;

/* Parses a text into the workspace's document. The value is valid until the next parse. */
enum esk_err eski_workspace_parse(struct esk_schema_workspace *workspace, struct esk_slice text,
                                  struct esk_json_value *value, struct esk_error *error);
void eski_json_matcher_destroy(struct eski_json_matcher *matcher); /* Accepts nullptr. */

/* --- Failures and limits (conversion.c) --- */

[[gnu::format(printf, 2, 3)]]
void eski_set_reason(struct eski_conversion *conversion, const char *format, ...);
/* Sets the reason of a failure and yields false. ESKI_ABORT also makes the failure final. */
#define ESKI_REFUSE(conversion, ...) (eski_set_reason(conversion, __VA_ARGS__), (bool)false)
#define ESKI_ABORT(conversion, ...)                                                                \
    (eski_set_reason(conversion, __VA_ARGS__), (conversion)->is_aborted = true, (bool)false)
/* Refuses a value with "must be WANTED, not TYPE". */
bool eski_refuse_type(struct eski_conversion *conversion, const char *wanted,
                      const struct esk_json_value *value);
/* These prepend a field or an index to the path of a failure, and return false. */
bool eski_in_field(struct eski_conversion *conversion, struct esk_slice name);
bool eski_in_element(struct eski_conversion *conversion, size_t index);

/* Returns the steps for comparing a name with `count` others, beyond those for a short name. */
static inline uint64_t eski_long_name_steps(struct esk_slice name, size_t count) {
    return (uint64_t)name.size * count / 512;
}
bool eski_refuse_limit(struct eski_conversion *conversion);
/* Counts work, and fails if the work or the output has exceeded its limit. */
static inline bool eski_spend(struct eski_conversion *conversion, uint64_t steps) {
    conversion->steps += steps;
    return (conversion->steps <= conversion->steps_max &&
            (conversion->out == nullptr || conversion->out->size <= conversion->out_bytes_max)) ||
           eski_refuse_limit(conversion);
}
/* Increments conversion->depth, or fails at ESK_SCHEMA_DEPTH_MAX. */
bool eski_descend(struct eski_conversion *conversion);
/* Checks that the nesting of a valid JSON text is within ESK_SCHEMA_DEPTH_MAX. */
bool eski_check_depth(struct eski_conversion *conversion, struct esk_slice text);
/* Parses a JSON text whose nesting is within ESK_SCHEMA_DEPTH_MAX. */
bool eski_parse_json(struct eski_conversion *conversion, struct esk_slice text,
                     struct esk_json_value *value);

/* --- JSON output; nothing is written if conversion->out is nullptr (conversion.c) --- */

bool eski_put_open(struct eski_conversion *conversion, char bracket);
bool eski_put_close(struct eski_conversion *conversion, char bracket); /* Returns true. */
void eski_put_comma(struct eski_conversion *conversion); /* Omitted after an opening bracket. */
void eski_put_text(struct eski_conversion *conversion, const char *text);
/* Writes a comma, a key that is valid UTF-8, and a colon. */
void eski_put_key(struct eski_conversion *conversion, struct esk_slice key);
bool eski_put_string(struct eski_conversion *conversion, struct esk_slice text);
void eski_put_base64(struct eski_conversion *conversion, struct esk_slice bytes);
void eski_put_int64(struct eski_conversion *conversion, int64_t number);
void eski_put_uint64(struct eski_conversion *conversion, uint64_t number);
/* Writes the shortest number that reads back as the IEEE 754 value with these 4 or 8 bytes. */
void eski_put_real(struct eski_conversion *conversion, uint64_t bits, size_t size);
/* Closes the object whose first member begins at `start` in the output. Of members with the same
 * key, only the last is kept. */
bool eski_put_close_map(struct eski_conversion *conversion, size_t start);
static inline size_t eski_output_size(const struct eski_conversion *conversion) {
    return conversion->out != nullptr ? conversion->out->size : 0;
}

/* --- Reading JSON values, and binary numbers (scalars.c) --- */

uint64_t eski_load_little_endian(const uint8_t *bytes, size_t size);
void eski_append_little_endian(struct esk_buffer *out, uint64_t bits, size_t size);
/* Parses a text that is exactly one JSON number. Reports no failure. */
bool eski_parse_number(struct esk_slice text, struct esk_json_value *number);
/* Returns whether the value is a number. A long double holds every 64-bit integer exactly. */
bool eski_number_of(const struct esk_json_value *value, long double *number);
/* Returns whether the word is NaN, Infinity or -Infinity. */
bool eski_real_of_word(struct esk_slice word, long double *number);
/* Reads a whole number from `low` to `high` as two's complement. 1.0 and 1e3 are whole numbers. */
bool eski_read_integer(struct eski_conversion *conversion, const struct esk_json_value *value,
                       int64_t low, uint64_t high, uint64_t *bits);
/* Reads a number, "NaN", "Infinity" or "-Infinity" as an IEEE 754 value of 4 or 8 bytes. */
bool eski_read_real(struct eski_conversion *conversion, const struct esk_json_value *value,
                    size_t size, uint64_t *bits);
/* Appends the bytes of a string in standard or URL-safe base64, with or without padding. */
bool eski_append_base64(struct eski_conversion *conversion, const struct esk_json_value *value);
/* Inserts the size of the output after `start` at `start`, as a plain or zig-zag varint. */
void eski_insert_size(struct esk_buffer *out, size_t start, bool is_zigzag);

/* --- Dates and times in the form of RFC 3339 (calendar.c) --- */

enum eski_time_parts { ESKI_TIME_DATE = 1, ESKI_TIME_CLOCK = 2, ESKI_TIME_ZONE = 4 };
struct eski_time {
    int64_t seconds; /* Since 1970 or, without a date, since midnight. */
    uint32_t nanos;
};
/* Writes the time as a string, with 0, 3, 6 or 9 digits of a fraction. Returns false, and reports
 * no failure, if the time is outside of the years 1 to 9999 or, without a date, outside of a day.
 */
bool eski_put_time(struct eski_conversion *conversion, unsigned parts, struct eski_time time);
/* Parses exactly the given parts. Reports no failure. */
bool eski_parse_time(struct esk_slice text, unsigned parts, struct eski_time *time);
/* Parses a date that may have a time and a UTC offset. Reports no failure. */
bool eski_parse_date(struct esk_slice text, struct eski_time *time);
/* These write and read an optional fraction of a second, such as ".250". */
void eski_put_fraction(struct eski_conversion *conversion, uint32_t nanos);
uint32_t eski_read_fraction(struct esk_reader *reader);
