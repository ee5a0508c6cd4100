/* SPDX-License-Identifier: Apache-2.0 */
/* Checks the JSON Schema keywords that have no subschemas. */
#include "base/hash.h"
#include "schema/json/codec_private.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#define COMPARISONS_PER_STEP 4
#define BYTES_PER_STEP 32

bool eski_json_member(struct eski_conversion *conversion, const struct esk_json_value *object,
                      struct esk_slice name, struct esk_json_value *member) {
    size_t count = esk_json_count(object);
    return eski_spend(conversion,
                      1 + count / 2 / COMPARISONS_PER_STEP + eski_long_name_steps(name, count)) &&
           eski_json_find(object, name, member);
}

bool eski_json_has_all(struct eski_conversion *conversion, const struct esk_json_value *object,
                       const struct esk_json_value *names) {
    struct esk_json_iterator iterator = esk_json_each(names);
    struct esk_json_value name, member;
    while (object->type == ESK_JSON_OBJECT && esk_json_next_element(&iterator, &name)) {
        conversion->steps++;
        if (name.type == ESK_JSON_STRING &&
            !eski_json_member(conversion, object, name.string, &member)) {
            eski_set_reason(conversion, "is required");
            return eski_in_field(conversion, name.string);
        }
    }
    return true;
}

/* --- Equality: const, enum and uniqueItems --- */

static bool are_equal(struct eski_conversion *conversion, const struct esk_json_value *one,
                      const struct esk_json_value *other) {
    long double numbers[2];
    if (eski_number_of(one, &numbers[0])) {
        return eski_number_of(other, &numbers[1]) && numbers[0] == numbers[1];
    }
    if (one->type != other->type || esk_json_count(one) != esk_json_count(other)) {
        return false;
    }
    if (one->type == ESK_JSON_STRING) {
        conversion->steps += one->string.size / BYTES_PER_STEP;
        return esk_slice_equal(one->string, other->string);
    }
    struct esk_json_iterator iterators[2] = {esk_json_each(one), esk_json_each(other)};
    struct esk_json_value members[2];
    struct esk_slice key;
    bool is_equal = one->type != ESK_JSON_BOOL || one->boolean == other->boolean;
    while (is_equal && esk_json_next_element(&iterators[0], &members[0])) {
        is_equal = eski_spend(conversion, 1) && esk_json_next_element(&iterators[1], &members[1]) &&
                   are_equal(conversion, &members[0], &members[1]);
    }
    while (is_equal && esk_json_next_field(&iterators[0], &key, &members[0])) {
        is_equal = eski_json_member(conversion, other, key, &members[1]) &&
                   are_equal(conversion, &members[0], &members[1]);
    }
    return is_equal;
}

static bool is_listed(struct eski_conversion *conversion, const struct esk_json_value *list,
                      const struct esk_json_value *value) {
    struct esk_json_iterator iterator = esk_json_each(list);
    struct esk_json_value element;
    for (size_t i = 0; esk_json_next_element(&iterator, &element) &&
                       eski_spend(conversion, i % COMPARISONS_PER_STEP == 0);
         i++) {
        if (are_equal(conversion, &element, value)) {
            return true;
        }
    }
    return ESKI_REFUSE(conversion, "is not one of the values that the schema allows");
}

/* Returns a hash that is the same for equal values. */
static uint64_t hash_of(struct eski_conversion *conversion, const struct esk_json_value *value) {
    struct esk_json_iterator iterator = esk_json_each(value);
    struct esk_json_value member;
    struct esk_slice key;
    long double number;
    conversion->steps++;
    if (eski_number_of(value, &number)) {
        double real = number == 0 ? 0 : (double)number;
        uint64_t parts[2] = {0, (uint64_t)(int64_t)(isfinite(real) ? number - real : 0)};
        memcpy(parts, &real, sizeof real);
        return esk_hash64(parts, sizeof parts);
    }
    if (value->type == ESK_JSON_STRING) {
        conversion->steps += value->string.size / BYTES_PER_STEP;
        return esk_hash64(value->string.data, value->string.size);
    }
    uint64_t hash = 2 * (uint64_t)value->type + (value->type == ESK_JSON_BOOL && value->boolean);
    while (esk_json_next_element(&iterator, &member)) {
        const uint64_t pair[2] = {hash, hash_of(conversion, &member)};
        hash = esk_hash64(pair, sizeof pair);
    }
    while (esk_json_next_field(&iterator, &key, &member)) {
        const uint64_t pair[2] = {esk_hash64(key.data, key.size), hash_of(conversion, &member)};
        conversion->steps += key.size / BYTES_PER_STEP;
        hash += esk_hash64(pair, sizeof pair);
    }
    return hash;
}

struct hashed {
    uint64_t hash;
    struct esk_json_value value;
};

static int compare_hashed(const void *a, const void *b) {
    uint64_t one = ((const struct hashed *)a)->hash, other = ((const struct hashed *)b)->hash;
    return (one > other) - (one < other);
}

static bool has_unique_items(struct eski_conversion *conversion,
                             const struct esk_json_value *array) {
    struct esk_json_iterator iterator = esk_json_each(array);
    size_t count = esk_json_count(array);
    if (count < 2 || !eski_spend(conversion, 4 * count)) {
        return count < 2;
    }
    struct hashed *items = esk_alloc_zeroed(count, sizeof *items);
    bool is_unique = true;
    for (size_t i = 0; i < count && esk_json_next_element(&iterator, &items[i].value); i++) {
        items[i].hash = hash_of(conversion, &items[i].value);
    }
    qsort(items, count, sizeof *items, compare_hashed);
    for (size_t i = 1; is_unique && i < count; i++) {
        for (size_t j = i; is_unique && j > 0 && items[j - 1].hash == items[i].hash; j--) {
            is_unique = eski_spend(conversion, 1) &&
                        !are_equal(conversion, &items[j - 1].value, &items[i].value);
        }
    }
    free(items);
    return is_unique || ESKI_REFUSE(conversion, "must not have equal items");
}

/* --- Numbers --- */

/* Splits a number's magnitude into digits * 10^exponent, with as few digits as identify it. */
static uint64_t split_decimal(const struct esk_json_value *value, long *exponent) {
    uint64_t digits = value->uint64;
    *exponent = 0;
    if (value->type == ESK_JSON_INT64 && value->int64 < 0) {
        digits = 0 - digits;
    } else if (value->type == ESK_JSON_REAL) {
        double real = value->real < 0 ? -value->real : value->real;
        char text[40];
        int precision = 13;
        do {
            (void)snprintf(text, sizeof text, "%.*e", ++precision, real);
        } while (precision < 16 && strtod(text, nullptr) != real);
        const char *at = text;
        for (digits = 0; *at != 'e'; at++) {
            digits = *at >= '0' ? digits * 10 + (uint64_t)(*at - '0') : digits;
        }
        *exponent = strtol(at + 1, nullptr, 10) - precision;
    }
    for (; digits > 0 && digits % 10 == 0; digits /= 10) {
        ++*exponent;
    }
    return digits;
}

/* Decides in decimal arithmetic, in which 19.99 is a multiple of 0.01. */
static bool is_multiple(struct eski_conversion *conversion, const struct esk_json_value *value,
                        const struct esk_json_value *unit) {
    long exponent, unit_exponent;
    if ((value->type == ESK_JSON_REAL && !isfinite(value->real)) ||
        (unit->type == ESK_JSON_REAL && !isfinite(unit->real))) {
        return false;
    }
    uint64_t rest = split_decimal(value, &exponent);
    uint64_t divisor = split_decimal(unit, &unit_exponent);
    conversion->steps += 16;
    if (rest == 0 || divisor == 0 || exponent < unit_exponent) {
        return rest == 0 || divisor == 0;
    }
    /* More than 64 factors of 10 cannot help, because the divisor has fewer factors of 2 or 5. */
    rest %= divisor;
    for (long i = 0; i < exponent - unit_exponent && i < 64; i++) {
        rest = (uint64_t)((unsigned __int128)rest * 10 % divisor);
    }
    return rest == 0;
}

static bool check_number(struct eski_conversion *conversion, const struct eski_json_rule *rule,
                         const struct esk_json_value *value) {
    static const char *const words[] = {"at least", "at most", "greater than", "less than",
                                        "a multiple of"};
    long double number, bound;
    if (!eski_number_of(value, &number) || !eski_number_of(&rule->value, &bound)) {
        return true;
    }
    bool fits = rule->keyword == ESKI_KEY_MINIMUM             ? number >= bound
                : rule->keyword == ESKI_KEY_MAXIMUM           ? number <= bound
                : rule->keyword == ESKI_KEY_EXCLUSIVE_MINIMUM ? number > bound
                : rule->keyword == ESKI_KEY_EXCLUSIVE_MAXIMUM
                    ? number < bound
                    : is_multiple(conversion, value, &rule->value);
    return fits ||
           ESKI_REFUSE(conversion, "must be %s %.*Lg", words[rule->keyword - ESKI_KEY_MINIMUM],
                       rule->value.type == ESK_JSON_REAL ? 15 : 20, bound);
}

/* --- Types and sizes --- */

static bool check_size(struct eski_conversion *conversion, const struct eski_json_rule *rule,
                       const struct esk_json_value *value) {
    static const enum esk_json_type types[] = {ESK_JSON_STRING, ESK_JSON_ARRAY, ESK_JSON_OBJECT};
    static const char *const units[] = {"characters", "items", "properties"};
    unsigned kind = (unsigned)(rule->keyword - ESKI_KEY_MIN_LENGTH) / 2;
    bool is_max = (rule->keyword - ESKI_KEY_MIN_LENGTH) % 2 == 1;
    size_t size = esk_json_count(value);
    long double bound;
    if (value->type != types[kind] || !eski_number_of(&rule->value, &bound)) {
        return true;
    }
    for (size_t i = 0; value->type == ESK_JSON_STRING && i < value->string.size; i++) {
        size += (value->string.data[i] & 0xc0) != 0x80;
    }
    conversion->steps += value->type == ESK_JSON_STRING ? value->string.size / BYTES_PER_STEP : 0;
    return (is_max ? (long double)size <= bound : (long double)size >= bound) ||
           ESKI_REFUSE(conversion, "must have at %s %.0Lf %s", is_max ? "most" : "least", bound,
                       units[kind]);
}

static bool check_type(struct eski_conversion *conversion, const struct eski_json_node *node,
                       const struct eski_json_rule *rule, const struct esk_json_value *value) {
    enum esk_json_type type = value->type;
    char wanted[80] = "";
    /* From draft 6 on, 1.0 is an integer. Doubles of 2^52 and above have no fraction. */
    if (type == ESK_JSON_REAL &&
        (node->resource->draft > ESKI_JSON_DRAFT_4 || value->digits != nullptr) &&
        (value->real >= 0x1p52 || value->real <= -0x1p52 ||
         value->real == (double)(int64_t)value->real)) {
        type = ESK_JSON_INT64;
    }
    if (rule->low >> type & 1) {
        return true;
    }
    for (size_t at = 0, t = 0; t <= ESK_JSON_OBJECT; t++) {
        bool is_implied =
            t == ESK_JSON_UINT64 || (t == ESK_JSON_INT64 && (rule->low >> ESK_JSON_REAL & 1));
        if ((rule->low >> t & 1) && !is_implied) {
            at += (size_t)snprintf(wanted + at, sizeof wanted - at, "%s%s", at > 0 ? " or " : "",
                                   esk_json_type_name((enum esk_json_type)t));
        }
    }
    return eski_refuse_type(conversion, wanted, value);
}

bool eski_json_assert(struct eski_conversion *conversion, const struct eski_json_node *node,
                      const struct eski_json_rule *rule, const struct esk_json_value *value) {
    switch (rule->keyword) {
    case ESKI_KEY_TYPE:
        return check_type(conversion, node, rule, value);
    case ESKI_KEY_CONST:
        return are_equal(conversion, &rule->value, value) ||
               ESKI_REFUSE(conversion, "is not the value that the schema requires");
    case ESKI_KEY_ENUM:
        return is_listed(conversion, &rule->value, value);
    case ESKI_KEY_PATTERN:
        return value->type != ESK_JSON_STRING ||
               eski_json_pattern_matches(conversion, rule->pattern, value->string) ||
               ESKI_REFUSE(conversion, "does not match the pattern '%.*s'",
                           ESKI_SHOWN(rule->value.string));
    case ESKI_KEY_UNIQUE_ITEMS:
        return value->type != ESK_JSON_ARRAY || rule->value.type != ESK_JSON_BOOL ||
               !rule->value.boolean || has_unique_items(conversion, value);
    case ESKI_KEY_REQUIRED:
        return eski_json_has_all(conversion, value, &rule->value);
    default:
        return rule->keyword <= ESKI_KEY_MULTIPLE_OF ? check_number(conversion, rule, value)
                                                     : check_size(conversion, rule, value);
    }
}
