/* SPDX-License-Identifier: Apache-2.0 */
/* Validates .proto files after their types are resolved. Also converts repeated fields of
 * entry messages into maps. Descriptors spell maps that way, and so do the texts that Java sends.
 */
#include "schema/protobuf/build_private.h"

/* The field numbers from SPARE_FIRST to SPARE_LAST, inclusive, are reserved for the protobuf
 * implementation. */
#define SPARE_FIRST 19000
#define SPARE_LAST 19999

/* Returns the reserved entry or extension range that covers the field's number or name, or nullptr.
 */
static const struct eski_proto_reserved *find_reserved(const struct eski_proto_reserved *reserved,
                                                       const struct eski_proto_field *field) {
    /* A range that ends at the maximum also covers the larger field numbers that protobuf's
     * MessageSet allows. */
    while (reserved != nullptr &&
           !(reserved->name.size > 0
                 ? esk_slice_equal(reserved->name, field->name)
                 : field->number >= reserved->first && (field->number <= reserved->last ||
                                                        reserved->last == ESKI_PROTO_NUMBER_MAX))) {
        reserved = reserved->next;
    }
    return reserved;
}

static enum esk_err check_fields(const struct eski_proto_message *message) {
    const struct eski_proto_set *set = message->file->set;
    struct esk_u64_map numbers;
    struct esk_map names;
    enum esk_err err = ESK_OK;
    esk_u64_map_init(&numbers);
    esk_map_init(&names);
    for (struct eski_proto_field *field = message->fields; err == ESK_OK && field != nullptr;
         field = field->next) {
        const struct eski_proto_reserved *reserved = find_reserved(message->reserved, field);
        if (field->number < 1 || field->number > ESKI_PROTO_NUMBER_MAX ||
            (field->number >= SPARE_FIRST && field->number <= SPARE_LAST)) {
            err = eski_proto_refuse(
                set, "the number must be 1 to 536870911, and not 19000 to 19999, in field",
                field->name);
        } else if (esk_u64_map_put(&numbers, field->number, field) != nullptr) {
            err = eski_proto_refuse(set, "a number is given twice, at field", field->name);
        } else if (esk_map_put(&names, field->name, field) != nullptr) {
            err = eski_proto_refuse(set, "two fields are called", field->name);
        } else if (message->file->edition == ESKI_PROTO_3 && field->label == ESKI_PROTO_REQUIRED) {
            err = eski_proto_refuse_if_strict(set, "proto3 has no required fields, such as",
                                              field->name);
        } else if (reserved != nullptr && !reserved->is_for_extensions) {
            err = eski_proto_refuse_if_strict(set, "its number or name is reserved, at field",
                                              field->name);
        } else if (reserved != nullptr) {
            err = eski_proto_refuse_if_strict(
                set, "the number is reserved for extensions, at field", field->name);
        }
    }
    esk_u64_map_fini(&numbers);
    esk_map_fini(&names);
    return err;
}

static enum esk_err check_extensions(const struct eski_proto_message *scope) {
    const struct eski_proto_set *set = scope->file->set;
    for (const struct eski_proto_field *field = scope->extensions; field != nullptr;
         field = field->next) {
        const struct eski_proto_message *extended = field->extendee.message;
        if (field->extendee.kind == ESKI_PROTO_ENUM) {
            return eski_proto_refuse_if_strict(
                set, "the message to extend is unknown:", field->extendee.name);
        }
        const struct eski_proto_reserved *reserved =
            extended != nullptr ? find_reserved(extended->reserved, field) : nullptr;
        if (extended != nullptr && (reserved == nullptr || !reserved->is_for_extensions)) {
            return eski_proto_refuse_if_strict(
                set, "the number is outside the extension ranges, at field", field->name);
        }
    }
    return ESK_OK;
}

static enum esk_err unfold_map(const struct eski_proto_set *set, struct eski_proto_field *field) {
    const struct eski_proto_message *entry = field->type.message;
    if (entry == nullptr || !entry->is_map_entry || field->label != ESKI_PROTO_REPEATED) {
        return ESK_OK;
    }
    for (const struct eski_proto_field *part = entry->fields; part != nullptr; part = part->next) {
        *(part->number == 1 ? &field->key : &field->value) = part->type;
    }
    field->entry = entry;
    field->type = (struct eski_proto_type){.kind = ESKI_PROTO_MAP};
    return field->key.kind != 0 && field->value.kind != 0
               ? ESK_OK
               : eski_proto_refuse(set, "the map lacks its key or its value in field", field->name);
}

static enum esk_err check_members(struct eski_proto_message *scope) {
    enum esk_err err = check_fields(scope);
    err = err ? err : check_extensions(scope);
    for (struct eski_proto_field *field = scope->fields; err == ESK_OK && field != nullptr;
         field = field->next) {
        err = unfold_map(scope->file->set, field);
    }
    for (struct eski_proto_message *message = scope->messages; err == ESK_OK && message != nullptr;
         message = message->next) {
        err = check_members(message);
    }
    return err;
}

enum esk_err eski_proto_check_all(struct eski_proto_set *set) {
    enum esk_err err = ESK_OK;
    for (struct eski_proto_file *file = set->files; err == ESK_OK && file != nullptr;
         file = file->next) {
        err = check_members(&file->top);
    }
    return err;
}
