/* SPDX-License-Identifier: Apache-2.0 */
/* Decodes Avro's binary encoding to plain JSON, or only validates it. Every value costs a step, so
 * a huge count of items that occupy no bytes ends at the limit on work. */
#include "model/names.h"
#include "schema/avro/codec_private.h"

#include <inttypes.h>
#include <stdlib.h>

static bool decode(struct eski_conversion *conversion, const struct eski_avro *type,
                   struct esk_reader *reader);

static bool is_whole(struct eski_conversion *conversion, const struct esk_reader *reader) {
    return !reader->failed || ESKI_REFUSE(conversion, "the payload is truncated or malformed");
}

static struct esk_slice read_sized(struct esk_reader *reader) {
    return esk_read_bytes(reader, (uint64_t)esk_read_varint(reader));
}

/* Reads the index of an enum's symbol or a union's branch. */
static bool read_index(struct eski_conversion *conversion, struct esk_reader *reader, size_t count,
                       size_t *index) {
    int64_t number = esk_read_varint(reader);
    *index = (size_t)number;
    return is_whole(conversion, reader) &&
           (*index < count ||
            ESKI_REFUSE(conversion, "the index is %" PRId64 ", but the type has %zu choices",
                        number, count));
}

static bool decode_record(struct eski_conversion *conversion, const struct eski_avro *type,
                          struct esk_reader *reader) {
    if (!eski_put_open(conversion, '{')) {
        return false;
    }
    for (size_t i = 0; i < type->field_count; i++) {
        eski_put_key(conversion, type->fields[i].name);
        if (!decode(conversion, type->fields[i].type, reader)) {
            return eski_in_field(conversion, type->fields[i].name);
        }
    }
    return eski_put_close(conversion, '}');
}

static bool decode_item(struct eski_conversion *conversion, const struct eski_avro *type,
                        struct esk_reader *reader, size_t index) {
    if (type->kind == ESKI_AVRO_ARRAY) {
        eski_put_comma(conversion);
        return decode(conversion, type->element, reader) || eski_in_element(conversion, index);
    }
    struct esk_slice key = read_sized(reader);
    if (!is_whole(conversion, reader)) {
        return false;
    }
    if (!esk_utf8_valid(key)) {
        return ESKI_REFUSE(conversion, "a key is not UTF-8");
    }
    eski_put_key(conversion, key);
    return decode(conversion, type->element, reader) || eski_in_field(conversion, key);
}

/* Decodes an array or a map. A negative count is followed by the block's size in bytes. */
static bool decode_blocks(struct eski_conversion *conversion, const struct eski_avro *type,
                          struct esk_reader *reader) {
    bool is_map = type->kind == ESKI_AVRO_MAP;
    if (!eski_put_open(conversion, is_map ? '{' : '[')) {
        return false;
    }
    size_t start = eski_output_size(conversion);
    size_t index = 0;
    for (int64_t count; (count = esk_read_varint(reader)) != 0;) {
        int64_t size = count < 0 ? esk_read_varint(reader) : 0;
        const uint8_t *block = reader->at;
        for (uint64_t left = count < 0 ? 0 - (uint64_t)count : (uint64_t)count; left > 0; left--) {
            if (!decode_item(conversion, type, reader, index++)) {
                return false;
            }
        }
        reader->failed |= count < 0 && reader->at - block != size;
    }
    return is_whole(conversion, reader) &&
           (is_map ? eski_put_close_map(conversion, start) : eski_put_close(conversion, ']'));
}

static bool decode_union(struct eski_conversion *conversion, const struct eski_avro *type,
                         struct esk_reader *reader) {
    size_t start = eski_output_size(conversion);
    size_t index;
    if (!read_index(conversion, reader, type->branch_count, &index) ||
        !decode(conversion, type->branches[index], reader)) {
        return false;
    }
    eski_avro_name_branch(conversion, type, index, start);
    return true;
}

static bool decode_number(struct eski_conversion *conversion, const struct eski_avro *type,
                          struct esk_reader *reader) {
    int64_t number = esk_read_varint(reader);
    if (type->kind == ESKI_AVRO_INT && (number < INT32_MIN || number > INT32_MAX)) {
        return ESKI_REFUSE(conversion, "%" PRId64 " is too large for an int", number);
    }
    eski_avro_put_number(conversion, type, number);
    return is_whole(conversion, reader);
}

static bool decode(struct eski_conversion *conversion, const struct eski_avro *type,
                   struct esk_reader *reader) {
    struct esk_slice bytes;
    size_t index;
    if (!eski_spend(conversion, 1)) {
        return false;
    }
    switch (type->kind) {
    case ESKI_AVRO_NULL:
        eski_put_text(conversion, "null");
        return true;
    case ESKI_AVRO_BOOLEAN:
        index = esk_read_u8(reader);
        eski_put_text(conversion, index ? "true" : "false");
        return is_whole(conversion, reader) &&
               (index <= 1 || ESKI_REFUSE(conversion, "a boolean must be the byte 0 or 1"));
    case ESKI_AVRO_INT:
    case ESKI_AVRO_LONG:
        return decode_number(conversion, type, reader);
    case ESKI_AVRO_FLOAT:
    case ESKI_AVRO_DOUBLE:
        bytes = esk_read_bytes(reader, type->kind == ESKI_AVRO_FLOAT ? 4 : 8);
        eski_put_real(conversion, eski_load_little_endian(bytes.data, bytes.size), bytes.size);
        return is_whole(conversion, reader);
    case ESKI_AVRO_STRING:
        bytes = read_sized(reader);
        return is_whole(conversion, reader) && eski_put_string(conversion, bytes);
    case ESKI_AVRO_BYTES:
    case ESKI_AVRO_FIXED:
        bytes = type->kind == ESKI_AVRO_FIXED ? esk_read_bytes(reader, type->size_bytes)
                                              : read_sized(reader);
        return is_whole(conversion, reader) && eski_avro_put_bytes(conversion, type, bytes);
    case ESKI_AVRO_ENUM:
        return read_index(conversion, reader, type->symbols.count, &index) &&
               eski_put_string(conversion, type->symbols.names[index]);
    case ESKI_AVRO_UNION:
        return decode_union(conversion, type, reader);
    case ESKI_AVRO_RECORD:
        return decode_record(conversion, type, reader);
    case ESKI_AVRO_ARRAY:
    case ESKI_AVRO_MAP:
        break;
    }
    return decode_blocks(conversion, type, reader);
}

bool eski_avro_decode_value(struct eski_conversion *conversion, const struct eski_avro *type,
                            struct esk_slice bytes) {
    struct esk_reader reader = esk_reader(bytes);
    return decode(conversion, type, &reader);
}

static bool decode_payload(const void *state, struct eski_conversion *conversion,
                           struct esk_slice payload) {
    const struct eski_avro *root = ((const struct eski_avro_schema *)state)->root;
    struct esk_reader reader = esk_reader(payload);
    if (root->kind == ESKI_AVRO_BYTES) { /* Confluent's serializers omit the size here. */
        return eski_avro_put_bytes(conversion, root, payload);
    }
    size_t start = eski_output_size(conversion);
    if (!decode(conversion, root, &reader)) {
        return false;
    }
    if (esk_reader_left(&reader) > 0) {
        return ESKI_REFUSE(conversion, "%zu bytes follow the value", esk_reader_left(&reader));
    }
    /* The names of branches add levels of nesting that have not been counted. */
    const struct esk_buffer *out = conversion->out;
    return out == nullptr || !conversion->has_named_branch ||
           eski_check_depth(conversion, esk_slice(out->data + start, out->size - start));
}

static struct esk_slice record_name(const void *state, const struct esk_schema_frame *,
                                    uint64_t *steps) {
    ++*steps;
    return ((const struct eski_avro_schema *)state)->root->full_name;
}

static enum esk_err create(const struct esk_schema_source *source, void **state,
                           struct esk_error *error) {
    *state = esk_alloc(sizeof(struct eski_avro_schema));
    return eski_avro_init(*state, source, true, error);
}

static void destroy(void *state) {
    eski_avro_fini(state);
    free(state);
}

const struct eski_codec_kind eski_avro_codec = {create, destroy, decode_payload, eski_avro_encode,
                                                record_name};
