/* SPDX-License-Identifier: Apache-2.0 */
/* Parses a binary FileDescriptorProto, as embedded in generated protobuf code. The field numbers
 * are those of descriptor.proto. Unknown fields are skipped. */
#include "schema/protobuf/tokens_private.h"

#include "base/min_max.h"

#define IMPORTS_MAX 10000000 /* The limit on steps taken to find public and weak imports. */

/* Skips to the end of a group and returns its bytes. Groups occur only in options. */
static struct esk_slice read_group(struct esk_reader *reader) {
    const uint8_t *start = reader->at;
    size_t open = 1;
    while (open > 0 && !reader->failed) {
        switch (esk_read_uvarint(reader) & 7) {
        case 0:
            (void)esk_read_uvarint(reader);
            break;
        case 1:
            (void)esk_read_bytes(reader, 8);
            break;
        case 2:
            (void)esk_read_bytes(reader, esk_read_uvarint(reader));
            break;
        case 3:
            open++;
            break;
        case 4:
            open--;
            break;
        case 5:
            (void)esk_read_bytes(reader, 4);
            break;
        default:
            reader->failed = true;
            break;
        }
        reader->failed |= open > 0 && esk_reader_left(reader) == 0;
    }
    return esk_slice(start, reader->failed ? 0 : (size_t)(reader->at - start));
}

bool eski_proto_next_item(struct esk_reader *reader, struct eski_proto_item *item) {
    if (esk_reader_left(reader) == 0) {
        return false;
    }
    uint64_t tag = esk_read_uvarint(reader);
    *item = (struct eski_proto_item){.number = tag >> 3, .wire = tag & 7};
    switch (tag & 7) {
    case 0:
        item->value = esk_read_uvarint(reader);
        break;
    case 1:
        item->bytes = esk_read_bytes(reader, 8);
        break;
    case 2:
        item->bytes = esk_read_bytes(reader, esk_read_uvarint(reader));
        break;
    case 3:
        item->bytes = read_group(reader);
        break;
    case 5:
        item->bytes = esk_read_bytes(reader, 4);
        break;
    default:
        reader->failed = true;
        break;
    }
    return !reader->failed;
}

static enum esk_err malformed(const struct eski_proto_set *set) {
    return esk_fail(set->error, ESK_ERR_INVALID,
                    "schema: neither a .proto file nor a FileDescriptorProto in base64");
}

static bool is_name(struct esk_slice name) {
    for (size_t i = 0; i < name.size; i++) {
        uint8_t c = name.data[i];
        if (!((c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') || c == '_' ||
              (i > 0 && ((c >= '0' && c <= '9') || c == '-')))) {
            return false;
        }
    }
    return name.size > 0;
}

static bool is_dotted(struct esk_slice name) {
    for (size_t i = 0; i < name.size; i++) {
        uint8_t c = name.data[i];
        if (c != '.' && c != '-' && !is_name(esk_slice(&c, 1)) && (c < '0' || c > '9')) {
            return false;
        }
    }
    return true;
}

static struct esk_slice text_of(struct esk_slice bytes, uint64_t wanted) {
    struct esk_reader reader = esk_reader(bytes);
    struct eski_proto_item item;
    struct esk_slice found = esk_slice(nullptr, 0);
    while (eski_proto_next_item(&reader, &item)) {
        if (item.number == wanted) {
            found = item.bytes;
        }
    }
    return found;
}

static struct esk_slice visibility_of(uint64_t value) {
    return esk_slice_text(value == 1 ? "local" : value == 2 ? "export" : "");
}

/* --- Parsing fields --- */

/* Returns the oneof at a zero-based index in declaration order, or nullptr. */
static const struct eski_proto_oneof *nth_oneof(const struct eski_proto_message *message,
                                                uint64_t index) {
    const struct eski_proto_oneof *oneof = message->oneofs;
    while (oneof != nullptr && index-- > 0) {
        oneof = oneof->next;
    }
    return oneof;
}

/* Adds `default` or `json_name` as an option with a string literal. */
static enum esk_err add_text_option(struct eski_proto_set *set, struct eski_proto_field *field,
                                    const char *name, struct esk_slice value) {
    struct esk_buffer text = {0}, bytes = {0};
    if (*name == 'd' && field->type.kind == ESKI_PROTO_BYTES) {
        eski_proto_unescape(&bytes, value);
        value = esk_buffer_slice(&bytes);
    }
    eski_proto_quote(&text, value);
    esk_buffer_fini(&bytes);
    struct esk_slice copy = eski_proto_copy(set, esk_buffer_slice(&text));
    esk_buffer_fini(&text);
    return copy.data != nullptr
               ? eski_proto_add_option(set, &field->options, esk_slice_text(name), copy)
               : ESK_ERR_TOO_LARGE;
}

static enum esk_err read_texts(struct eski_proto_file *file, struct eski_proto_field *field,
                               struct esk_slice bytes) {
    struct eski_proto_set *set = file->set;
    struct esk_reader reader = esk_reader(bytes);
    struct eski_proto_item item;
    enum esk_err err = ESK_OK;
    while (err == ESK_OK && eski_proto_next_item(&reader, &item)) {
        if (item.number == 7) {
            err = add_text_option(set, field, "default", item.bytes);
        } else if (item.number == 8) {
            err = eski_proto_read_options(set, ESKI_PROTO_OF_FIELD, item.bytes, &field->options);
        } else if (item.number == 10) {
            err = add_text_option(set, field, "json_name", item.bytes);
        }
    }
    return err ? err : eski_proto_unify_pseudo_options(file, field);
}

static void read_item(const struct eski_proto_message *message, struct eski_proto_field *field,
                      const struct eski_proto_item *item) {
    switch (item->number) {
    case 1:
        field->name = item->bytes;
        break;
    case 2:
        field->extendee = (struct eski_proto_type){.kind = ESKI_PROTO_MESSAGE, .name = item->bytes};
        break;
    case 3:
        field->number = item->value > UINT32_MAX ? UINT32_MAX : (uint32_t)item->value;
        break;
    case 4:
        field->label = item->value == 2   ? ESKI_PROTO_REQUIRED
                       : item->value == 3 ? ESKI_PROTO_REPEATED
                                          : ESKI_PROTO_SINGULAR;
        break;
    case 5:
        field->type.kind = item->value < ESKI_PROTO_NAMED ? (enum eski_proto_kind)item->value : 0;
        break;
    case 6:
        field->type.name = item->bytes;
        break;
    case 9:
        field->oneof = nth_oneof(message, item->value);
        break;
    case 17: /* proto3_optional; the descriptor also puts the field in a synthetic oneof. */
        field->is_optional = item->value != 0;
        break;
    default:
        break;
    }
}

static enum esk_err parse_field(struct eski_proto_message *message, struct eski_proto_field ***end,
                                struct esk_slice bytes) {
    struct eski_proto_set *set = message->file->set;
    struct eski_proto_field *field = eski_proto_add_field(set, end);
    struct esk_reader reader = esk_reader(bytes);
    struct eski_proto_item item;
    if (field == nullptr) {
        return ESK_ERR_TOO_LARGE;
    }
    while (eski_proto_next_item(&reader, &item)) {
        read_item(message, field, &item);
    }
    if (field->is_optional && field->oneof != nullptr) {
        ((struct eski_proto_oneof *)field->oneof)->is_synthetic = true;
        field->oneof = nullptr;
    }
    if (field->type.kind == 0 && field->type.name.size > 0) {
        field->type.kind = ESKI_PROTO_MESSAGE;
    }
    bool is_named = field->type.kind == ESKI_PROTO_MESSAGE || field->type.kind == ESKI_PROTO_ENUM ||
                    field->type.kind == ESKI_PROTO_GROUP;
    if (!is_named) {
        field->type.name = esk_slice(nullptr, 0);
    }
    return reader.failed || !is_name(field->name) || field->type.kind == 0 ||
                   (is_named && field->type.name.size == 0) || !is_dotted(field->type.name) ||
                   !is_dotted(field->extendee.name) ||
                   (end == &message->extensions_end) != (field->extendee.name.size > 0)
               ? malformed(set)
               : read_texts(message->file, field, bytes);
}

/* --- Parsing enums, services and messages --- */

/* Parses a range. Its `end` is exclusive for a message and inclusive for an enum. */
static enum esk_err parse_range(struct eski_proto_set *set, struct esk_slice bytes, bool is_enum,
                                struct eski_proto_reserved *reserved) {
    struct esk_reader reader = esk_reader(bytes);
    struct eski_proto_item item;
    while (eski_proto_next_item(&reader, &item)) {
        if (item.number <= 2) {
            *(item.number == 1 ? &reserved->first : &reserved->last) = (int32_t)item.value;
        } else if (item.number == 3 && reserved->is_for_extensions &&
                   eski_proto_read_options(set, ESKI_PROTO_OF_RANGE, item.bytes,
                                           &reserved->options) != ESK_OK) {
            return ESK_ERR_TOO_LARGE;
        }
    }
    reserved->last -= !is_enum;
    if (reserved->is_for_extensions && reserved->last > ESKI_PROTO_NUMBER_MAX) {
        /* In protobuf's MessageSet, "max" stands for a larger number. */
        reserved->last = ESKI_PROTO_NUMBER_MAX;
    }
    return reader.failed || reserved->last < reserved->first || (!is_enum && reserved->first < 1) ||
                   (!is_enum && reserved->last > ESKI_PROTO_NUMBER_MAX)
               ? malformed(set)
               : ESK_OK;
}

static enum esk_err parse_value(struct eski_proto_set *set, struct eski_proto_enum *type,
                                struct esk_slice bytes, bool is_method) {
    struct eski_proto_value *value = eski_proto_add_value(set, type);
    struct esk_reader reader = esk_reader(bytes);
    struct eski_proto_item item;
    enum esk_err err = ESK_OK;
    if (value == nullptr) {
        return ESK_ERR_TOO_LARGE;
    }
    while (err == ESK_OK && eski_proto_next_item(&reader, &item)) {
        if (item.number == 1) {
            value->name = item.bytes;
        } else if (!is_method && item.number == 2) {
            value->number = (int32_t)item.value;
        } else if (item.number == (is_method ? 4 : 3)) {
            err =
                eski_proto_read_options(set, is_method ? ESKI_PROTO_OF_METHOD : ESKI_PROTO_OF_VALUE,
                                        item.bytes, &value->options);
        } else if (is_method && (item.number == 2 || item.number == 3)) {
            *(item.number == 2 ? &value->input : &value->output) = item.bytes;
        } else if (is_method && (item.number == 5 || item.number == 6)) {
            *(item.number == 5 ? &value->streams_in : &value->streams_out) = item.value != 0;
        }
    }
    return err == ESK_OK && (reader.failed || !is_name(value->name)) ? malformed(set) : err;
}

static enum esk_err parse_enum(struct eski_proto_set *set, struct eski_proto_enum ***end,
                               struct esk_slice bytes, bool is_service) {
    struct esk_slice name = text_of(bytes, 1);
    struct esk_reader reader = esk_reader(bytes);
    struct eski_proto_item item;
    enum esk_err err = ESK_OK;
    if (!is_name(name)) {
        return malformed(set);
    }
    struct eski_proto_enum *type = eski_proto_add_enum(set, end, name);
    if (type == nullptr) {
        return set->error->code;
    }
    while (err == ESK_OK && eski_proto_next_item(&reader, &item)) {
        struct eski_proto_reserved reserved = {0};
        if (item.number == 2) {
            err = parse_value(set, type, item.bytes, is_service);
        } else if (item.number == 3) {
            err = eski_proto_read_options(set,
                                          is_service ? ESKI_PROTO_OF_SERVICE : ESKI_PROTO_OF_ENUM,
                                          item.bytes, &type->options);
        } else if (!is_service && item.number == 4) {
            err = parse_range(set, item.bytes, true, &reserved);
            err = err ? err : eski_proto_reserve(set, &type->reserved, reserved);
        } else if (!is_service && item.number == 5) {
            reserved.name = item.bytes;
            err = eski_proto_reserve(set, &type->reserved, reserved);
        } else if (!is_service && item.number == 6) {
            type->visibility = visibility_of(item.value);
        }
    }
    return err == ESK_OK && reader.failed ? malformed(set) : err;
}

static enum esk_err parse_message(struct eski_proto_message *parent, struct esk_slice bytes,
                                  unsigned depth);

static enum esk_err parse_member(struct eski_proto_message *message,
                                 const struct eski_proto_item *item, unsigned depth) {
    struct eski_proto_set *set = message->file->set;
    struct eski_proto_reserved reserved = {.is_for_extensions = item->number == 5};
    enum esk_err err;
    switch (item->number) {
    case 2:
        return parse_field(message, &message->fields_end, item->bytes);
    case 3:
        return parse_message(message, item->bytes, depth + 1);
    case 4:
        return parse_enum(set, &message->enums_end, item->bytes, false);
    case 5:
    case 9:
        err = parse_range(set, item->bytes, false, &reserved);
        return err ? err : eski_proto_reserve_in(message, reserved);
    case 6:
        return parse_field(message, &message->extensions_end, item->bytes);
    case 7:
        err = eski_proto_read_options(set, ESKI_PROTO_OF_MESSAGE, item->bytes, &message->options);
        message->is_map_entry = esk_slice_equal(eski_proto_option(message->options, "map_entry"),
                                                esk_slice_text("true"));
        return err;
    case 10:
        reserved.name = item->bytes;
        return eski_proto_reserve_in(message, reserved);
    case 11:
        message->visibility = visibility_of(item->value);
        return ESK_OK;
    default:
        return ESK_OK;
    }
}

static enum esk_err parse_oneof(struct eski_proto_message *message, struct esk_slice bytes) {
    struct eski_proto_set *set = message->file->set;
    struct esk_slice name = text_of(bytes, 1);
    struct esk_slice options = text_of(bytes, 2);
    if (!is_name(name)) {
        return malformed(set);
    }
    struct eski_proto_oneof *oneof = eski_proto_add_oneof(message, name);
    return oneof == nullptr
               ? set->error->code
               : eski_proto_read_options(set, ESKI_PROTO_OF_ONEOF, options, &oneof->options);
}

static enum esk_err parse_message(struct eski_proto_message *parent, struct esk_slice bytes,
                                  unsigned depth) {
    struct eski_proto_set *set = parent->file->set;
    struct esk_slice name = text_of(bytes, 1);
    struct eski_proto_item item;
    enum esk_err err = ESK_OK;
    if (depth > ESKI_PROTO_DEPTH_MAX || !is_name(name)) {
        return malformed(set);
    }
    struct eski_proto_message *message = eski_proto_add_message(parent, name);
    if (message == nullptr) {
        return set->error->code;
    }
    struct esk_reader reader = esk_reader(bytes);
    while (err == ESK_OK && eski_proto_next_item(&reader, &item)) {
        /* Parse oneofs first, because fields precede the oneofs that they refer to. */
        if (item.number == 8) {
            err = parse_oneof(message, item.bytes);
        }
    }
    reader = esk_reader(bytes);
    while (err == ESK_OK && eski_proto_next_item(&reader, &item)) {
        err = parse_member(message, &item, depth);
    }
    return err == ESK_OK && reader.failed ? malformed(set) : err;
}

/* --- Parsing the file and its imports --- */

static enum esk_err parse_imports(struct eski_proto_file *file, struct esk_slice bytes) {
    struct esk_reader reader = esk_reader(bytes);
    struct eski_proto_item item;
    struct eski_proto_import *import;
    while (eski_proto_next_item(&reader, &item)) {
        if (item.number == 3 || item.number == 15) {
            import = eski_proto_add_import(file, item.bytes);
            if (import == nullptr) {
                return ESK_ERR_TOO_LARGE;
            }
            import->modifier = esk_slice_text(item.number == 15 ? "option" : "");
        }
    }
    reader = esk_reader(bytes);
    while (eski_proto_next_item(&reader, &item)) {
        if (item.number == 10 || item.number == 11) { /* An index into the imports (field 3). */
            uint64_t left = item.value;
            import = file->imports;
            file->set->work += ESK_MIN(left, IMPORTS_MAX);
            while (import != nullptr && left > 0 && file->set->work < IMPORTS_MAX) {
                left--;
                import = import->next;
            }
            if (import == nullptr || left > 0) {
                return malformed(file->set);
            }
            import->modifier = esk_slice_text(item.number == 10 ? "public" : "weak");
        }
    }
    return ESK_OK;
}

static enum esk_err parse_top(struct eski_proto_file *file, const struct eski_proto_item *item) {
    struct eski_proto_set *set = file->set;
    switch (item->number) {
    case 2:
        file->package = item->bytes;
        return is_dotted(item->bytes) ? ESK_OK : malformed(set);
    case 4:
        return parse_message(&file->top, item->bytes, 1);
    case 5:
        return parse_enum(set, &file->top.enums_end, item->bytes, false);
    case 6:
        return parse_enum(set, &file->services_end, item->bytes, true);
    case 7:
        return parse_field(&file->top, &file->top.extensions_end, item->bytes);
    case 8:
        return eski_proto_read_options(set, ESKI_PROTO_OF_FILE, item->bytes, &file->top.options);
    case 12:
        if (esk_slice_equal(item->bytes, esk_slice_text("proto3"))) {
            file->edition = ESKI_PROTO_3;
        }
        return ESK_OK;
    case 14:
        file->edition = item->value <= ESKI_PROTO_2024 ? (enum eski_proto_edition)item->value : 0;
        return file->edition >= ESKI_PROTO_2
                   ? ESK_OK
                   : esk_fail(set->error, ESK_ERR_INVALID, "schema: unknown edition %u",
                              (unsigned)item->value);
    default:
        return ESK_OK;
    }
}

enum esk_err eski_proto_parse_descriptor(struct eski_proto_file *file, struct esk_slice bytes) {
    struct esk_reader reader = esk_reader(bytes);
    struct eski_proto_item item;
    size_t known = 0;
    enum esk_err err = parse_imports(file, bytes);
    while (err == ESK_OK && eski_proto_next_item(&reader, &item)) {
        err = parse_top(file, &item);
        known += item.number >= 1 && item.number <= 15;
    }
    return err == ESK_OK && (reader.failed || known == 0) ? malformed(file->set) : err;
}
