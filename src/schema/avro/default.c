/* SPDX-License-Identifier: Apache-2.0 */
/* Checks that the JSON default of each Avro field is a value of the field's type. As in Avro's Java
 * library, any string passes for bytes, a fixed or an enum, and a union's default may match any
 * branch. Trying branches could take exponential time, so the steps for each
 * schema are limited. */
#include "schema/avro/codec_private.h"

#define STEPS_MAX 1000000

struct check {
    size_t steps;
};

static bool fits(struct check *check, const struct eski_avro *type,
                 const struct esk_json_value *value);

/* A float or double may be written as a string. */
static bool fits_real(const struct esk_json_value *value) {
    struct esk_json_value parsed;
    long double number;
    return value->type == ESK_JSON_STRING ? eski_real_of_word(value->string, &number) ||
                                                eski_parse_number(value->string, &parsed)
                                          : eski_number_of(value, &number);
}

static bool fits_integer(const struct esk_json_value *value, int64_t low, int64_t high) {
    int64_t number;
    return esk_json_int64(value, &number) && number >= low && number <= high;
}

static bool fits_record(struct check *check, const struct eski_avro *record,
                        const struct esk_json_value *value) {
    for (size_t i = 0; i < record->field_count; i++) {
        const struct eski_avro_field *field = &record->fields[i];
        struct esk_json_value member;
        check->steps += esk_json_count(value);
        if (check->steps > STEPS_MAX) {
            return false;
        }
        if (!eski_json_find(value, field->name, &member)) {
            if (!field->has_default) {
                return false;
            }
        } else if (!fits(check, field->type, &member)) {
            return false;
        }
    }
    return value->type == ESK_JSON_OBJECT;
}

static bool fits_elements(struct check *check, const struct eski_avro *type,
                          const struct esk_json_value *value) {
    bool is_map = type->kind == ESKI_AVRO_MAP;
    struct esk_json_iterator iterator = esk_json_each(value);
    struct esk_json_value element;
    struct esk_slice key;
    if (value->type != (is_map ? ESK_JSON_OBJECT : ESK_JSON_ARRAY)) {
        return false;
    }
    while (is_map ? esk_json_next_field(&iterator, &key, &element)
                  : esk_json_next_element(&iterator, &element)) {
        if (!fits(check, type->element, &element)) {
            return false;
        }
    }
    return true;
}

static bool fits(struct check *check, const struct eski_avro *type,
                 const struct esk_json_value *value) {
    if (++check->steps > STEPS_MAX) {
        return false;
    }
    switch (type->kind) {
    case ESKI_AVRO_NULL:
        return value->type == ESK_JSON_NULL;
    case ESKI_AVRO_BOOLEAN:
        return value->type == ESK_JSON_BOOL;
    case ESKI_AVRO_INT:
        return fits_integer(value, INT32_MIN, INT32_MAX);
    case ESKI_AVRO_LONG:
        return fits_integer(value, INT64_MIN, INT64_MAX);
    case ESKI_AVRO_FLOAT:
    case ESKI_AVRO_DOUBLE:
        return fits_real(value);
    case ESKI_AVRO_STRING:
    case ESKI_AVRO_BYTES:
    case ESKI_AVRO_FIXED:
    case ESKI_AVRO_ENUM:
        return value->type == ESK_JSON_STRING;
    case ESKI_AVRO_RECORD:
        return fits_record(check, type, value);
    case ESKI_AVRO_ARRAY:
    case ESKI_AVRO_MAP:
        return fits_elements(check, type, value);
    case ESKI_AVRO_UNION:
        for (size_t i = 0; i < type->branch_count; i++) {
            if (fits(check, type->branches[i], value)) {
                return true;
            }
        }
        return false;
    }
    return false;
}

enum esk_err eski_avro_check_defaults(const struct eski_avro_schema *schema,
                                      struct esk_error *error) {
    struct check check = {0};
    for (const struct eski_avro_field *field = schema->defaults; field != nullptr;
         field = field->next_default) {
        if (!fits(&check, field->type, &field->default_value)) {
            return esk_fail(error, ESK_ERR_INVALID,
                            check.steps > STEPS_MAX
                                ? "schema: its defaults are too large to check, at field '%.*s'"
                                : "schema: the default of field '%.*s' is not of its type",
                            (int)field->name.size, (const char *)field->name.data);
        }
    }
    return ESK_OK;
}
