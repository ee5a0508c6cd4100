/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses the branch of an Avro union for a JSON value; see enum esk_schema_unions. The branches
 * are tried in turn, within the limit on work. The decoder runs the same choice on its own output
 * to learn whether a value needs its branch's name, so the two directions cannot disagree. */
#include "schema/avro/codec_private.h"
#include "wire/json/writer.h"

#include <stdlib.h>

enum { RANK_NATURAL, RANK_CONVERTED, RANK_LOSSY, RANK_COUNT };

/* Orders the branches that might take a value. For example, "abcd" is a string before it is base64,
 * and 1 is an int before it is a date or a double. */
static unsigned rank_of(const struct eski_avro *branch, const struct esk_json_value *value) {
    bool is_string = value->type == ESK_JSON_STRING;
    switch (branch->kind) {
    case ESKI_AVRO_FLOAT:
        return RANK_LOSSY;
    case ESKI_AVRO_DOUBLE:
        return value->type == ESK_JSON_REAL ? RANK_NATURAL : RANK_CONVERTED;
    case ESKI_AVRO_INT:
    case ESKI_AVRO_LONG:
        return value->type == ESK_JSON_REAL || is_string != eski_avro_has_text_form(branch)
                   ? RANK_CONVERTED
                   : RANK_NATURAL;
    case ESKI_AVRO_BYTES:
    case ESKI_AVRO_FIXED:
        return is_string && eski_avro_has_text_form(branch) ? RANK_NATURAL : RANK_CONVERTED;
    default:
        return RANK_NATURAL;
    }
}

/* Returns the index of the branch with this name, or else branch_count. */
static size_t find_branch(struct eski_conversion *conversion, const struct eski_avro *type,
                          struct esk_slice name) {
    size_t index = 0;
    while (index < type->branch_count &&
           !esk_slice_equal(name, eski_avro_name_of(type->branches[index]))) {
        index++;
    }
    conversion->steps += index / ESKI_COMPARISONS_PER_STEP + eski_long_name_steps(name, index);
    return index;
}

/* Reads {"BRANCH":inner}, and returns the branch's index. Any other value gives branch_count. */
static size_t read_named(struct eski_conversion *conversion, const struct eski_avro *type,
                         const struct esk_json_value *value, struct esk_json_value *inner) {
    struct esk_json_iterator members = esk_json_each(value);
    struct esk_slice name;
    return esk_json_count(value) == 1 && esk_json_next_field(&members, &name, inner)
               ? find_branch(conversion, type, name)
               : type->branch_count;
}

/* Returns whether the output from `start` on, which encodes the number, is decoded in the same
 * form. A date or a decimal takes a number but yields a string, and a float rounds. */
static bool yields_number(const struct eski_conversion *conversion, const struct eski_avro *branch,
                          size_t start, const struct esk_json_value *number) {
    const struct esk_buffer *out = conversion->out;
    struct esk_buffer json = {0};
    struct eski_conversion trial = {.workspace = conversion->workspace,
                                    .out = &json,
                                    .out_bytes_max = conversion->out_bytes_max,
                                    .steps_max = conversion->steps_max};
    bool is_same =
        branch->kind != ESKI_AVRO_BYTES && branch->kind != ESKI_AVRO_FIXED &&
        eski_avro_decode_value(&trial, branch, esk_slice(out->data + start, out->size - start));
    esk_buffer_u8(&json, '\0');
    const char *text = (const char *)json.data;
    bool is_real = strpbrk(text, ".eE") != nullptr;
    is_same = is_same && text[0] != '"' &&
              (number->type == ESK_JSON_REAL ? is_real && strtod(text, nullptr) == number->real
                                             : !is_real);
    esk_buffer_fini(&json);
    return is_same;
}

/* Sets conversion->rivals if decoding another branch than `chosen` can also yield the value. A
 * decoded record has all its fields. */
static bool find_rival(struct eski_conversion *conversion, const struct eski_avro *type,
                       const struct eski_avro *chosen, const struct esk_json_value *value) {
    size_t size = conversion->out->size;
    bool is_number = value->type != ESK_JSON_STRING && value->type != ESK_JSON_OBJECT;
    if (value->type == ESK_JSON_NULL || value->type == ESK_JSON_BOOL ||
        value->type == ESK_JSON_ARRAY) {
        return true;
    }
    for (size_t i = 0;
         i < type->branch_count && conversion->rivals[0].size == 0 && !conversion->is_aborted;
         i++) {
        const struct eski_avro *branch = type->branches[i];
        if (branch == chosen || branch->kind == ESKI_AVRO_NULL ||
            (branch->kind == ESKI_AVRO_RECORD && branch->field_count != esk_json_count(value))) {
            continue;
        }
        bool fits = eski_avro_encode_value(conversion, branch, value, false) &&
                    (!is_number || yields_number(conversion, branch, size, value));
        conversion->rivals[0] = fits ? eski_avro_name_of(chosen) : esk_slice(nullptr, 0);
        conversion->rivals[1] = eski_avro_name_of(branch);
        conversion->out->size = size;
    }
    return !conversion->is_aborted;
}

static bool encode_first_fit(struct eski_conversion *conversion, const struct eski_avro *type,
                             const struct esk_json_value *value, bool is_default) {
    size_t start = conversion->out->size;
    size_t tried_count = 0;
    bool is_strict = conversion->workspace->unions == ESK_UNIONS_STRICT && !is_default;
    const struct esk_slice rival = conversion->rivals[0];
    struct eski_refusal deepest; /* The failure with the longest path is the most helpful one. */
    deepest.path_size = 0;
    for (unsigned rank = 0; rank < RANK_COUNT; rank++) {
        conversion->steps += type->branch_count / ESKI_COMPARISONS_PER_STEP;
        for (size_t i = 0; i < type->branch_count; i++) {
            const struct eski_avro *branch = type->branches[i];
            if ((is_default ? RANK_NATURAL : rank_of(branch, value)) != rank ||
                (branch->kind == ESKI_AVRO_NULL) != (value->type == ESK_JSON_NULL)) {
                continue;
            }
            conversion->out->size = start;
            esk_buffer_varint(conversion->out, (int64_t)i);
            bool fits = eski_avro_encode_value(conversion, branch, value, is_default);
            if (fits || conversion->is_aborted) {
                return fits && (!is_strict || find_rival(conversion, type, branch, value));
            }
            conversion->rivals[0] = rival; /* Rivals inside a branch that failed do not count. */
            if (tried_count++ == 0 || conversion->refusal.path_size > deepest.path_size) {
                deepest = conversion->refusal;
            }
        }
    }
    if (tried_count == 1 || deepest.path_size > 0) {
        conversion->refusal = deepest;
        return false;
    }
    return ESKI_REFUSE(conversion, "this %s fits no type of the union",
                       esk_json_type_name(value->type));
}

bool eski_avro_encode_union(struct eski_conversion *conversion, const struct eski_avro *type,
                            const struct esk_json_value *value, bool is_default) {
    struct esk_json_value inner;
    size_t index = conversion->workspace->unions == ESK_UNIONS_NAMED && !is_default
                       ? read_named(conversion, type, value, &inner)
                       : type->branch_count;
    if (index == type->branch_count) {
        return encode_first_fit(conversion, type, value, is_default);
    }
    esk_buffer_varint(conversion->out, (int64_t)index);
    return eski_avro_encode_value(conversion, type->branches[index], &inner, false) ||
           eski_in_field(conversion, eski_avro_name_of(type->branches[index]));
}

/* --- Naming the branch of a decoded value --- */

/* Returns whether decoded JSON is an object whose first key may be the name of a branch. */
static bool may_look_named(struct eski_conversion *conversion, const struct eski_avro *type,
                           struct esk_slice json) {
    const uint8_t *end =
        json.size > 2 && json.data[0] == '{' ? memchr(json.data + 2, '"', json.size - 2) : nullptr;
    if (end == nullptr) {
        return false;
    }
    struct esk_slice key = esk_slice(json.data + 2, (size_t)(end - json.data) - 2);
    return memchr(key.data, '\\', key.size) != nullptr ||
           find_branch(conversion, type, key) < type->branch_count;
}

static bool encodes_to_branch(struct eski_conversion *conversion, const struct eski_avro *type,
                              size_t index, struct esk_slice json) {
    struct esk_buffer payload = {0};
    struct esk_json_value value, inner;
    struct eski_conversion trial = {.workspace = conversion->workspace,
                                    .out = &payload,
                                    .out_bytes_max = conversion->out_bytes_max,
                                    .steps = conversion->steps + json.size / 16,
                                    .steps_max = conversion->steps_max};
    bool fits = eski_parse_json(&trial, json, &value) &&
                read_named(&trial, type, &value, &inner) == type->branch_count &&
                encode_first_fit(&trial, type, &value, false);
    if (fits) {
        struct esk_reader reader = esk_reader(esk_buffer_slice(&payload));
        fits = esk_read_varint(&reader) == (int64_t)index;
    }
    conversion->steps = trial.steps;
    esk_u64_map_fini(&trial.numbers);
    esk_buffer_fini(&payload);
    return fits;
}

static bool needs_name(struct eski_conversion *conversion, const struct eski_avro *type,
                       size_t index, struct esk_slice json) {
    if (type->branches[index]->kind == ESKI_AVRO_NULL) {
        return conversion->depth == 0; /* A produce takes a bare null for a tombstone. */
    }
    bool is_optional = type->branch_count == 2 && type->branches[1 - index]->kind == ESKI_AVRO_NULL;
    return (!is_optional || may_look_named(conversion, type, json)) &&
           !encodes_to_branch(conversion, type, index, json);
}

void eski_avro_name_branch(struct eski_conversion *conversion, const struct eski_avro *type,
                           size_t index, size_t start) {
    struct esk_buffer *out = conversion->out;
    if (out == nullptr || conversion->workspace->unions != ESK_UNIONS_NAMED) {
        return;
    }
    struct esk_slice json = esk_slice(out->data + start, out->size - start);
    if (!needs_name(conversion, type, index, json)) {
        return;
    }
    struct esk_buffer named = {0};
    struct esk_json_writer writer = esk_json_writer(&named);
    esk_json_open_object(&writer);
    esk_json_write_key_bytes(&writer, eski_avro_name_of(type->branches[index]));
    esk_json_write_raw(&writer, json);
    esk_json_close_object(&writer);
    out->size = start;
    eski_append(out, esk_buffer_slice(&named));
    esk_buffer_fini(&named);
    conversion->has_named_branch = true;
}
