/* SPDX-License-Identifier: Apache-2.0 */
/* Carries an option without a definition through a descriptor. descriptor.proto provides the
 * message UninterpretedOption for that, which has the option's name and value as they are written.
 */
#include "schema/protobuf/options_private.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

/* The field numbers of UninterpretedOption, and then those of its NamePart. */
enum { NAME = 2, IDENTIFIER, POSITIVE, NEGATIVE, REAL, STRING, AGGREGATE };
enum { PART_TEXT = 1, PART_IS_EXTENSION };

static bool put_if_number(struct esk_buffer *out, const char *text) {
    const bool is_negative = text[0] == '-';
    const char first = text[is_negative];
    char *end;
    if ((first < '0' || first > '9') && strcmp(text, "-inf") != 0) {
        return false;
    }
    errno = 0;
    uint64_t bits = strtoull(text + is_negative, &end, 10);
    if (*end == 0 && errno == 0 && (!is_negative || bits - 1 <= INT64_MAX)) {
        eski_proto_put_number(out, is_negative ? NEGATIVE : POSITIVE, ESKI_WIRE_VARINT,
                              is_negative ? 0 - bits : bits);
        return true;
    }
    const double real = strtod(text, &end);
    memcpy(&bits, &real, sizeof bits);
    if (*end == 0) {
        eski_proto_put_number(out, REAL, ESKI_WIRE_FIXED64, bits);
    }
    return *end == 0;
}

/* `value` is spelled as the parser stores it. */
static void put_value(struct esk_buffer *out, struct esk_slice value) {
    char *text = esk_text_format("%.*s", (int)value.size, (const char *)value.data);
    if (text[0] == '"' && value.size >= 2) {
        struct esk_buffer bytes = {0};
        eski_proto_unescape(&bytes, esk_slice(value.data + 1, value.size - 2));
        eski_proto_put_bytes(out, STRING, esk_buffer_slice(&bytes));
        esk_buffer_fini(&bytes);
    } else if (text[0] == '{' && value.size >= 4 && value.data[value.size - 2] == '}') {
        eski_proto_put_bytes(out, AGGREGATE, esk_slice(value.data + 2, value.size - 4));
    } else if (!put_if_number(out, text)) {
        eski_proto_put_bytes(out, IDENTIFIER, value);
    }
    free(text);
}

void eski_proto_encode_uninterpreted(const struct eski_proto_option *option,
                                     struct esk_buffer *out) {
    struct esk_buffer whole = {0}, part = {0};
    for (struct esk_slice name = option->name; name.data != nullptr; part.size = 0) {
        bool is_extension;
        eski_proto_put_bytes(&part, PART_TEXT, eski_proto_take_name_part(&name, &is_extension));
        eski_proto_put_number(&part, PART_IS_EXTENSION, ESKI_WIRE_VARINT, is_extension);
        eski_proto_put_bytes(&whole, NAME, esk_buffer_slice(&part));
    }
    put_value(&whole, option->value);
    eski_proto_put_bytes(out, ESKI_UNINTERPRETED_OPTION, esk_buffer_slice(&whole));
    esk_buffer_fini(&whole);
    esk_buffer_fini(&part);
}

static void write_between(struct esk_buffer *out, const char *before, struct esk_slice text,
                          const char *after) {
    esk_buffer_append_text(out, before);
    if (text.size > 0) {
        eski_append(out, text);
    }
    esk_buffer_append_text(out, after);
}

static void write_name_part(struct esk_buffer *out, struct esk_slice bytes) {
    struct esk_reader reader = esk_reader(bytes);
    struct eski_proto_item item;
    struct esk_slice text = {0};
    bool is_extension = false;
    while (eski_proto_next_item(&reader, &item)) {
        text = item.number == PART_TEXT ? item.bytes : text;
        is_extension |= item.number == PART_IS_EXTENSION && item.value != 0;
    }
    write_between(out, is_extension ? "(" : "", text, is_extension ? ")" : "");
}

static void write_value(struct esk_buffer *out, const struct eski_proto_item *item) {
    if (item->number == IDENTIFIER) {
        write_between(out, "", item->bytes, "");
    } else if (item->number == POSITIVE) {
        esk_buffer_format(out, "%" PRIu64, item->value);
    } else if (item->number == NEGATIVE) {
        esk_buffer_format(out, "%" PRId64, (int64_t)item->value);
    } else if (item->number == REAL && item->wire == ESKI_WIRE_FIXED64) {
        const uint64_t bits = eski_proto_load_fixed(item->bytes);
        double real;
        memcpy(&real, &bits, sizeof real);
        esk_buffer_format(out, "%.17g", real);
    } else if (item->number == STRING) {
        eski_proto_quote(out, item->bytes);
    } else if (item->number == AGGREGATE) {
        write_between(out, "{", item->bytes, "\n}");
    }
}

bool eski_proto_read_uninterpreted(struct eski_proto_set *set, struct esk_slice bytes,
                                   struct eski_proto_option **list) {
    struct esk_buffer text = {0}, value = {0};
    struct esk_reader reader = esk_reader(bytes);
    struct eski_proto_item item;
    for (size_t count = 0; eski_proto_next_item(&reader, &item);) {
        if (item.number == NAME) {
            esk_buffer_append_text(&text, count++ > 0 ? "." : "");
            write_name_part(&text, item.bytes);
        } else {
            write_value(&value, &item);
        }
    }
    write_between(&text, "=", esk_buffer_slice(&value), "");
    /* The parser copies all that it keeps, and needs only the set of its file. */
    struct eski_proto_file file = {.set = set};
    struct eski_proto_parser parser = {
        .file = &file, .at = text.data, .end = text.data + text.size};
    struct eski_proto_option *longer = *list;
    struct esk_error *error = set->error, ignored;
    set->error = &ignored;
    const bool is_option = !reader.failed && eski_token_advance(&parser) == ESK_OK &&
                           eski_token_take_option(&parser, &longer) == ESK_OK &&
                           parser.kind == ESKI_TOKEN_END;
    set->error = error;
    *list = is_option ? longer : *list;
    esk_buffer_fini(&text);
    esk_buffer_fini(&value);
    return is_option;
}
