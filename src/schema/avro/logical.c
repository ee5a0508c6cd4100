/* SPDX-License-Identifier: Apache-2.0 */
/* Converts Avro's logical types to and from their JSON forms. The parser has already dropped a
 * logical type that does not suit its underlying type. A date or time that RFC 3339 cannot express
 * stays a number. */
#include "schema/avro/codec_private.h"

#include <stdcountof.h>

#define DAY_SECONDS 86400
#define NANOS 1000000000
#define UUID_BYTES 16
#define LOCAL (ESKI_TIME_DATE | ESKI_TIME_CLOCK)

static const struct time_type {
    const char *name;
    unsigned parts;
    int64_t per_second; /* 0 if the unit is a day. */
    const char *example;
} time_types[] = {
    {"timestamp-millis", LOCAL | ESKI_TIME_ZONE, 1000, "2026-01-31T12:00:00.123Z"},
    {"timestamp-micros", LOCAL | ESKI_TIME_ZONE, 1000000, "2026-01-31T12:00:00.123456Z"},
    {"timestamp-nanos", LOCAL | ESKI_TIME_ZONE, NANOS, "2026-01-31T12:00:00.123456789Z"},
    {"date", ESKI_TIME_DATE, 0, "2026-01-31"},
    {"time-millis", ESKI_TIME_CLOCK, 1000, "12:00:00.123"},
    {"time-micros", ESKI_TIME_CLOCK, 1000000, "12:00:00.123456"},
    {"local-timestamp-millis", LOCAL, 1000, "2026-01-31T12:00:00.123"},
    {"local-timestamp-micros", LOCAL, 1000000, "2026-01-31T12:00:00.123456"},
    {"local-timestamp-nanos", LOCAL, NANOS, "2026-01-31T12:00:00.123456789"},
};
static const char *const duration_parts[] = {"months", "days", "milliseconds"};

static bool is_logical(const struct eski_avro *type, const char *name) {
    return type->logical.size > 0 && esk_slice_equal(type->logical, esk_slice_text(name));
}

static const struct time_type *time_type_of(const struct eski_avro *type) {
    for (size_t i = 0; type->logical.size > 0 && i < countof(time_types); i++) {
        if (is_logical(type, time_types[i].name)) {
            return &time_types[i];
        }
    }
    return nullptr;
}

bool eski_avro_has_text_form(const struct eski_avro *type) {
    return time_type_of(type) != nullptr || is_logical(type, "decimal") ||
           is_logical(type, "big-decimal") || is_logical(type, "uuid");
}

/* --- Dates and times --- */

void eski_avro_put_number(struct eski_conversion *conversion, const struct eski_avro *type,
                          int64_t number) {
    const struct time_type *unit = conversion->out != nullptr ? time_type_of(type) : nullptr;
    struct eski_time time = {0};
    if (unit != nullptr && unit->per_second == 0) {
        time.seconds = number * DAY_SECONDS; /* A date is an int. */
    } else if (unit != nullptr) {
        int64_t rest = number % unit->per_second;
        time.seconds = number / unit->per_second - (rest < 0);
        time.nanos =
            (uint32_t)((rest < 0 ? rest + unit->per_second : rest) * (NANOS / unit->per_second));
    }
    if (unit == nullptr || !eski_put_time(conversion, unit->parts, time)) {
        eski_put_int64(conversion, number);
    }
}

static bool units_of(const struct time_type *unit, struct eski_time time, int64_t *number) {
    if (unit->per_second == 0) {
        *number = time.seconds / DAY_SECONDS;
        return true;
    }
    int64_t nanos_each = NANOS / unit->per_second;
    __int128 units = (__int128)time.seconds * unit->per_second + time.nanos / nanos_each;
    *number = (int64_t)units;
    return time.nanos % nanos_each == 0 && units == *number;
}

bool eski_avro_read_number(struct eski_conversion *conversion, const struct eski_avro *type,
                           const struct esk_json_value *value, int64_t *number) {
    const struct time_type *unit = value->type == ESK_JSON_STRING ? time_type_of(type) : nullptr;
    bool is_int = type->kind == ESKI_AVRO_INT;
    struct eski_time time;
    uint64_t bits;
    if (unit != nullptr) {
        return (eski_parse_time(value->string, unit->parts, &time) &&
                units_of(unit, time, number)) ||
               ESKI_REFUSE(conversion, "must be a %s such as \"%s\"", unit->name, unit->example);
    }
    bool fits = eski_read_integer(conversion, value, is_int ? INT32_MIN : INT64_MIN,
                                  is_int ? INT32_MAX : INT64_MAX, &bits);
    *number = (int64_t)bits;
    return fits;
}

/* --- UUIDs, durations and decimals --- */

static bool parse_uuid(struct eski_conversion *conversion, struct esk_slice text,
                       uint8_t bytes[UUID_BYTES]) {
    return esk_schema_guid_parse(text, bytes) ||
           ESKI_REFUSE(conversion, "must be a UUID of 36 characters");
}

bool eski_avro_check_string(struct eski_conversion *conversion, const struct eski_avro *type,
                            struct esk_slice text) {
    uint8_t bytes[UUID_BYTES];
    return !is_logical(type, "uuid") || parse_uuid(conversion, text, bytes);
}

static bool put_duration(struct eski_conversion *conversion, struct esk_slice bytes) {
    bool fits = eski_put_open(conversion, '{');
    for (size_t i = 0; i < 3; i++) {
        eski_put_key(conversion, esk_slice_text(duration_parts[i]));
        eski_put_uint64(conversion, eski_load_little_endian(bytes.data + 4 * i, 4));
    }
    return fits && eski_put_close(conversion, '}');
}

static bool append_duration(struct eski_conversion *conversion,
                            const struct esk_json_value *value) {
    for (size_t i = 0; i < 3; i++) {
        struct esk_json_value part;
        uint64_t number;
        if (esk_json_count(value) != 3 || !esk_json_find(value, duration_parts[i], &part)) {
            return ESKI_REFUSE(conversion, "must be an object with months, days and milliseconds");
        }
        if (!eski_read_integer(conversion, &part, 0, UINT32_MAX, &number)) {
            return eski_in_field(conversion, esk_slice_text(duration_parts[i]));
        }
        eski_append_little_endian(conversion->out, number, 4);
    }
    return true;
}

bool eski_avro_put_bytes(struct eski_conversion *conversion, const struct eski_avro *type,
                         struct esk_slice bytes) {
    if (is_logical(type, "decimal")) {
        return eski_avro_put_decimal(conversion, bytes, (int64_t)type->scale);
    }
    if (is_logical(type, "big-decimal")) { /* The bytes hold an Avro bytes and an Avro int. */
        struct esk_reader reader = esk_reader(bytes);
        struct esk_slice unscaled = esk_read_bytes(&reader, (uint64_t)esk_read_varint(&reader));
        int64_t scale = esk_read_varint(&reader);
        return reader.failed || reader.at != reader.end
                   ? ESKI_REFUSE(conversion, "the big-decimal is malformed")
                   : eski_avro_put_decimal(conversion, unscaled, scale);
    }
    if (is_logical(type, "duration")) {
        return put_duration(conversion, bytes);
    }
    if (!is_logical(type, "uuid") || conversion->out == nullptr) {
        eski_put_base64(conversion, bytes);
        return true;
    }
    char text[ESK_SCHEMA_GUID_TEXT_BYTES];
    esk_schema_guid_text(bytes.data, text);
    return eski_put_string(conversion, esk_slice_text(text));
}

bool eski_avro_append_bytes(struct eski_conversion *conversion, const struct eski_avro *type,
                            const struct esk_json_value *value) {
    struct esk_buffer *out = conversion->out;
    size_t start = out->size;
    uint8_t uuid[UUID_BYTES];
    int64_t scale;
    if (is_logical(type, "decimal")) {
        return eski_avro_append_decimal(conversion, type, value, &scale);
    }
    if (is_logical(type, "duration")) {
        return append_duration(conversion, value);
    }
    if (is_logical(type, "big-decimal")) {
        if (!eski_avro_append_decimal(conversion, type, value, &scale)) {
            return false;
        }
        eski_insert_size(out, start, true);
        esk_buffer_varint(out, scale);
        return true;
    }
    if (!is_logical(type, "uuid")) {
        return eski_append_base64(conversion, value);
    }
    if (!parse_uuid(conversion, value->type == ESK_JSON_STRING ? value->string : esk_slice("", 0),
                    uuid)) {
        return false;
    }
    esk_buffer_append(out, uuid, sizeof uuid);
    return true;
}
