/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the definitions that options use: in the schema's own files, or else among the built-in
 * types, which include descriptor.proto and Confluent's meta.proto. Serializers never register
 * those two, and Kafka Connect uses Confluent's options even without an import. */
#include "schema/protobuf/options_private.h"

#include "base/assert.h"

static const struct eski_proto_set *known_of(struct eski_proto_set *set) {
    if (set->known == nullptr) {
        const struct esk_schema_source source = eski_proto_builtin_options();
        struct esk_error error;
        set->known = esk_alloc(sizeof *set->known);
        enum esk_err err = eski_proto_init(set->known, &source, true, &error);
        ESK_ASSERT(err == ESK_OK);
        set->known->error = nullptr;
    }
    return set->known;
}

const struct eski_proto_message *eski_proto_options_type(struct eski_proto_set *set,
                                                         enum eski_proto_options of) {
    static const char *const names[] = {
        [ESKI_PROTO_OF_FILE] = "FileOptions",
        [ESKI_PROTO_OF_MESSAGE] = "MessageOptions",
        [ESKI_PROTO_OF_FIELD] = "FieldOptions",
        [ESKI_PROTO_OF_ONEOF] = "OneofOptions",
        [ESKI_PROTO_OF_ENUM] = "EnumOptions",
        [ESKI_PROTO_OF_VALUE] = "EnumValueOptions",
        [ESKI_PROTO_OF_SERVICE] = "ServiceOptions",
        [ESKI_PROTO_OF_METHOD] = "MethodOptions",
        [ESKI_PROTO_OF_RANGE] = "ExtensionRangeOptions",
        [ESKI_PROTO_OF_FEATURES] = "FeatureSet",
    };
    return eski_proto_message_of(known_of(set), esk_slice_text("google.protobuf"),
                                 esk_slice_text(names[of]));
}

struct eski_proto_type eski_proto_value_type(struct eski_proto_set *set,
                                             const struct eski_proto_field *field,
                                             struct eski_proto_map_entry *entry) {
    struct eski_proto_type type = field->type;
    if (type.kind == ESKI_PROTO_MAP) {
        *entry = (struct eski_proto_map_entry){
            .message.fields = &entry->key,
            .key = {.next = &entry->value,
                    .name = esk_slice_text("key"),
                    .number = 1,
                    .type = field->key},
            .value = {.name = esk_slice_text("value"), .number = 2, .type = field->value},
        };
        return (struct eski_proto_type){.kind = ESKI_PROTO_MESSAGE, .message = &entry->message};
    }
    /* The well-known files of the schema's own set are stubs. */
    if (type.kind == ESKI_PROTO_NAMED ||
        (type.kind == ESKI_PROTO_MESSAGE && type.message->file->is_builtin) ||
        (type.kind == ESKI_PROTO_ENUM && type.enumeration->values == nullptr)) {
        eski_proto_find_type(known_of(set), &type);
    }
    type.kind = type.kind == ESKI_PROTO_NAMED ? ESKI_PROTO_GROUP : type.kind;
    return type;
}

bool eski_proto_spend(struct eski_proto_set *set, size_t steps) {
    set->option_steps += steps;
    return set->option_steps < ESKI_PROTO_STEPS_MAX;
}

const struct eski_proto_field *eski_proto_field_by_number(struct eski_proto_set *set,
                                                          const struct eski_proto_message *message,
                                                          uint64_t number) {
    const struct eski_proto_field *field = message->fields;
    for (; field != nullptr && field->number != number; field = field->next) {
        if (!eski_proto_spend(set, 1)) {
            return nullptr;
        }
    }
    if (field != nullptr || number > ESKI_PROTO_NUMBER_MAX) {
        return field;
    }
    return eski_proto_extension(set, message->full_name, (uint32_t)number)
               ?: eski_proto_extension(known_of(set), message->full_name, (uint32_t)number);
}

const struct eski_proto_field *eski_proto_field_by_name(const struct eski_proto_message *scope,
                                                        const struct eski_proto_message *message,
                                                        struct esk_slice name, bool is_extension) {
    struct eski_proto_set *set = scope->file->set;
    const struct eski_proto_field *field = message->fields;
    if (is_extension) {
        field = eski_proto_extension_called(set, scope, name)
                    ?: eski_proto_extension_called(known_of(set), scope, name);
        return field != nullptr && esk_slice_equal(field->extendee.name, message->full_name)
                   ? field
                   : nullptr;
    }
    while (field != nullptr && !esk_slice_equal(field->name, name)) {
        field = eski_proto_spend(set, 1) ? field->next : nullptr;
    }
    return field;
}

void eski_proto_put_number(struct esk_buffer *out, uint64_t number, unsigned wire, uint64_t value) {
    esk_buffer_uvarint(out, number << 3 | wire);
    if (wire == ESKI_WIRE_VARINT) {
        esk_buffer_uvarint(out, value);
        return;
    }
    for (unsigned shift = 0; shift < (wire == ESKI_WIRE_FIXED32 ? 32u : 64u); shift += 8) {
        esk_buffer_u8(out, (uint8_t)(value >> shift));
    }
}

void eski_proto_put_bytes(struct esk_buffer *out, uint64_t number, struct esk_slice bytes) {
    esk_buffer_uvarint(out, number << 3 | ESKI_WIRE_SIZED);
    esk_buffer_uvarint(out, bytes.size);
    if (bytes.size > 0) {
        esk_buffer_append(out, bytes.data, bytes.size);
    }
}

uint64_t eski_proto_load_fixed(struct esk_slice bytes) {
    uint64_t value = 0;
    for (size_t i = bytes.size; i > 0; i--) {
        value = value << 8 | bytes.data[i - 1];
    }
    return value;
}
