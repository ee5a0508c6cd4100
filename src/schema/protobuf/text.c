/* SPDX-License-Identifier: Apache-2.0 */
/* A recursive descent parser for .proto text in proto2, proto3 and editions 2023 and 2024. Messages
 * may nest at most ESKI_PROTO_DEPTH_MAX deep. */
#include "schema/protobuf/tokens_private.h"

static struct eski_proto_set *set_of(const struct eski_proto_parser *parser) {
    return parser->file->set;
}

static enum esk_err code_of(const struct eski_proto_parser *parser) {
    return set_of(parser)->error->code;
}

/* Parses an option statement. The current token is the keyword `option`. */
static enum esk_err take_option_statement(struct eski_proto_parser *parser,
                                          struct eski_proto_option **list) {
    enum esk_err err = eski_token_advance(parser);
    if (err == ESK_OK) {
        err = eski_token_take_option(parser, list);
    }
    return err ? err : eski_token_expect(parser, ";");
}

/* --- Parsing fields --- */

static enum esk_err parse_body(struct eski_proto_parser *parser,
                               struct eski_proto_message *message);

static enum esk_err take_type(struct eski_proto_parser *parser, struct eski_proto_type *type) {
    struct esk_slice word;
    enum esk_err err = eski_token_take_word(parser, "a type", &word);
    if (err == ESK_OK && !eski_proto_scalar(word, &type->kind)) {
        type->kind = ESKI_PROTO_MESSAGE; /* Name resolution may change this to an enum. */
        type->name = word;
    }
    return err;
}

static enum esk_err take_map(struct eski_proto_parser *parser, struct eski_proto_field *field) {
    field->label = ESKI_PROTO_REPEATED;
    enum esk_err err = eski_token_expect(parser, "<");
    if (err == ESK_OK) {
        err = take_type(parser, &field->key);
    }
    if (err == ESK_OK) {
        err = eski_token_expect(parser, ",");
    }
    if (err == ESK_OK) {
        err = take_type(parser, &field->value);
    }
    field->type.kind = ESKI_PROTO_MAP;
    return err ? err : eski_token_expect(parser, ">");
}

/* Parses the rest of a field, starting at its name. A group's body becomes a message in `scope`. */
static enum esk_err finish_field(struct eski_proto_parser *parser, struct eski_proto_message *scope,
                                 struct eski_proto_field *field) {
    uint64_t number = 0;
    enum esk_err err = eski_token_take_name(parser, "a field's name", &field->name);
    if (err == ESK_OK) {
        err = eski_token_expect(parser, "=");
    }
    if (err == ESK_OK) {
        err = eski_token_take_number(parser, &number);
    }
    field->number = number > UINT32_MAX ? UINT32_MAX : (uint32_t)number;
    if (err == ESK_OK) {
        err = eski_token_take_options(parser, &field->options);
    }
    err = err ? err : eski_proto_unify_pseudo_options(parser->file, field);
    if (err == ESK_OK && field->type.kind == ESKI_PROTO_GROUP) {
        field->type.name = field->name;
        struct eski_proto_message *group = eski_proto_add_message(scope, field->name);
        struct esk_slice lower = eski_proto_copy(set_of(parser), field->name);
        for (size_t i = 0; lower.data != nullptr && i < lower.size; i++) {
            uint8_t *c = (uint8_t *)(uintptr_t)lower.data + i;
            *c = *c >= 'A' && *c <= 'Z' ? *c | 0x20 : *c;
        }
        field->name = lower; /* A descriptor has a group's field name in lower case. */
        return group == nullptr || lower.data == nullptr ? code_of(parser)
                                                         : parse_body(parser, group);
    }
    return err ? err : eski_token_expect(parser, ";");
}

/* Parses a field and appends it to the list whose tail is *end. */
static enum esk_err parse_field(struct eski_proto_parser *parser, struct eski_proto_message *scope,
                                struct eski_proto_field ***end,
                                const struct eski_proto_oneof *oneof,
                                const struct eski_proto_type *extendee) {
    struct eski_proto_field *field = eski_proto_add_field(set_of(parser), end);
    enum esk_err err = ESK_OK;
    if (field == nullptr) {
        return ESK_ERR_TOO_LARGE;
    }
    field->oneof = oneof;
    if (extendee != nullptr) {
        field->extendee = *extendee;
    }
    if (eski_token_is(parser, "optional")) {
        field->is_optional = true;
        err = eski_token_advance(parser);
    } else if (eski_token_is(parser, "required")) {
        field->label = ESKI_PROTO_REQUIRED;
        err = eski_token_advance(parser);
    } else if (eski_token_is(parser, "repeated")) {
        field->label = ESKI_PROTO_REPEATED;
        err = eski_token_advance(parser);
    }
    if (err == ESK_OK && eski_token_is(parser, "map")) {
        err = eski_token_advance(parser);
        if (err == ESK_OK) {
            err = take_map(parser, field);
        }
    } else if (err == ESK_OK && eski_token_is(parser, "group")) {
        field->type.kind = ESKI_PROTO_GROUP;
        err = eski_token_advance(parser);
    } else if (err == ESK_OK) {
        err = take_type(parser, &field->type);
    }
    return err ? err : finish_field(parser, scope, field);
}

static enum esk_err parse_extend(struct eski_proto_parser *parser,
                                 struct eski_proto_message *scope) {
    struct eski_proto_type extendee = {.kind = ESKI_PROTO_MESSAGE};
    enum esk_err err = eski_token_advance(parser);
    if (err == ESK_OK) {
        err = eski_token_take_word(parser, "a message's name", &extendee.name);
    }
    if (err == ESK_OK) {
        err = eski_token_expect(parser, "{");
    }
    while (err == ESK_OK && !eski_token_is(parser, "}")) {
        err = eski_token_is(parser, ";")
                  ? eski_token_advance(parser)
                  : parse_field(parser, scope, &scope->extensions_end, nullptr, &extendee);
    }
    return err ? err : eski_token_advance(parser);
}

static enum esk_err parse_oneof(struct eski_proto_parser *parser,
                                struct eski_proto_message *message) {
    struct esk_slice name;
    enum esk_err err = eski_token_advance(parser);
    if (err == ESK_OK) {
        err = eski_token_take_name(parser, "a oneof's name", &name);
    }
    if (err == ESK_OK) {
        err = eski_token_expect(parser, "{");
    }
    if (err) {
        return err;
    }
    struct eski_proto_oneof *oneof = eski_proto_add_oneof(message, name);
    if (oneof == nullptr) {
        return code_of(parser);
    }
    while (err == ESK_OK && !eski_token_is(parser, "}")) {
        if (eski_token_is(parser, "option")) {
            err = take_option_statement(parser, &oneof->options);
        } else if (eski_token_is(parser, ";")) {
            err = eski_token_advance(parser);
        } else {
            err = parse_field(parser, message, &message->fields_end, oneof, nullptr);
        }
    }
    return err ? err : eski_token_advance(parser);
}

/* --- reserved names and ranges --- */

static enum esk_err take_bound(struct eski_proto_parser *parser, int64_t max, int64_t *bound) {
    uint64_t number = 0;
    bool is_negative = eski_token_is(parser, "-");
    enum esk_err err = is_negative ? eski_token_advance(parser) : ESK_OK;
    if (err == ESK_OK && eski_token_is(parser, "max")) {
        *bound = max;
        return eski_token_advance(parser);
    }
    if (err == ESK_OK) {
        err = eski_token_take_number(parser, &number);
    }
    *bound = is_negative ? -(int64_t)number : (int64_t)number;
    return err;
}

/* Parses `reserved 2, 9 to 11, 40 to max;`, `reserved "a", "b";`, `reserved a, b;` or `extensions
 * 100 to 199;`. The statement belongs to `message`, or to the enum `type` if `message` is nullptr.
 */
static enum esk_err parse_reserved(struct eski_proto_parser *parser,
                                   struct eski_proto_message *message,
                                   struct eski_proto_enum *type) {
    bool is_for_extensions = eski_token_is(parser, "extensions");
    const struct eski_proto_reserved *earlier = message != nullptr ? message->reserved : nullptr;
    struct eski_proto_option *options = nullptr;
    int64_t min = message != nullptr ? 1 : INT32_MIN;
    int64_t max = message != nullptr ? ESKI_PROTO_NUMBER_MAX : INT32_MAX;
    enum esk_err err;
    do {
        struct eski_proto_reserved reserved = {.is_for_extensions = is_for_extensions};
        err = eski_token_advance(parser); /* Skip the keyword or comma. */
        if (err == ESK_OK && parser->kind == ESKI_TOKEN_TEXT) {
            err = eski_token_take_text(parser, &reserved.name);
        } else if (err == ESK_OK && parser->kind == ESKI_TOKEN_WORD) {
            err = eski_token_take_name(parser, "a name", &reserved.name);
        } else if (err == ESK_OK) {
            err = take_bound(parser, max, &reserved.first);
            reserved.last = reserved.first;
            if (err == ESK_OK && eski_token_is(parser, "to")) {
                err = eski_token_advance(parser);
                err = err ? err : take_bound(parser, max, &reserved.last);
            }
            if (err == ESK_OK &&
                (reserved.first < min || reserved.last < reserved.first || reserved.last > max)) {
                err = eski_token_refuse(parser, "reserved: not a range of field numbers");
            }
        }
        if (err == ESK_OK) {
            err = message != nullptr
                      ? eski_proto_reserve_in(message, reserved)
                      : eski_proto_reserve(set_of(parser), &type->reserved, reserved);
        }
    } while (err == ESK_OK && eski_token_is(parser, ","));
    /* Each range of the statement gets its own copy of the options, if there is room for all. The
     * shortest option, "a=1,", has four bytes. */
    const struct eski_proto_parser at_options = *parser;
    err = err ? err : eski_token_take_options(parser, &options);
    struct eski_proto_reserved *newest = message != nullptr ? message->reserved : nullptr;
    uint64_t repeated = 0;
    for (const struct eski_proto_reserved *range = newest;
         range != earlier && range->next != earlier; range = range->next) {
        repeated += (uint64_t)(parser->at - at_options.at) * (ESKI_PROTO_OPTION_BYTES / 4);
    }
    const bool keeps_options = err == ESK_OK && is_for_extensions && options != nullptr &&
                               eski_proto_may_repeat(set_of(parser), repeated);
    for (struct eski_proto_reserved *range = newest;
         err == ESK_OK && keeps_options && range != earlier; range = range->next) {
        struct eski_proto_parser again = at_options;
        err = eski_token_take_options(&again, &range->options);
    }
    return err ? err : eski_token_expect(parser, ";");
}

/* --- Parsing enums, services and messages --- */

static enum esk_err parse_value(struct eski_proto_parser *parser, struct eski_proto_enum *type) {
    struct eski_proto_value *value = eski_proto_add_value(set_of(parser), type);
    if (value == nullptr) {
        return ESK_ERR_TOO_LARGE;
    }
    enum esk_err err = eski_token_take_name(parser, "a value's name", &value->name);
    if (err == ESK_OK) {
        err = eski_token_expect(parser, "=");
    }
    if (err == ESK_OK) {
        err = take_bound(parser, INT32_MAX, &value->number);
    }
    if (err == ESK_OK) {
        err = eski_token_take_options(parser, &value->options);
    }
    return err ? err : eski_token_expect(parser, ";");
}

static enum esk_err parse_enum(struct eski_proto_parser *parser, struct eski_proto_message *parent,
                               struct esk_slice visibility) {
    struct esk_slice name;
    enum esk_err err = eski_token_advance(parser);
    if (err == ESK_OK) {
        err = eski_token_take_name(parser, "an enum's name", &name);
    }
    if (err) {
        return err;
    }
    struct eski_proto_enum *type = eski_proto_add_enum(set_of(parser), &parent->enums_end, name);
    if (type == nullptr) {
        return code_of(parser);
    }
    type->visibility = visibility;
    err = eski_token_expect(parser, "{");
    while (err == ESK_OK && !eski_token_is(parser, "}")) {
        if (eski_token_is(parser, ";")) {
            err = eski_token_advance(parser);
        } else if (eski_token_is(parser, "option")) {
            err = take_option_statement(parser, &type->options);
        } else if (eski_token_is(parser, "reserved")) {
            err = parse_reserved(parser, nullptr, type);
        } else {
            err = parse_value(parser, type);
        }
    }
    return err ? err : eski_token_advance(parser);
}

/* Parses a method's input or output, such as `(stream a.B)`. */
static enum esk_err take_side(struct eski_proto_parser *parser, struct esk_slice *type,
                              bool *streams) {
    enum esk_err err = eski_token_expect(parser, "(");
    if (err == ESK_OK && eski_token_is(parser, "stream")) {
        *streams = true;
        err = eski_token_advance(parser);
    }
    err = err ? err : eski_token_take_word(parser, "a message's name", type);
    return err ? err : eski_token_expect(parser, ")");
}

static enum esk_err parse_method(struct eski_proto_parser *parser,
                                 struct eski_proto_enum *service) {
    struct eski_proto_value *method = eski_proto_add_value(set_of(parser), service);
    if (method == nullptr) {
        return ESK_ERR_TOO_LARGE;
    }
    enum esk_err err = eski_token_expect(parser, "rpc");
    if (err == ESK_OK) {
        err = eski_token_take_name(parser, "a method's name", &method->name);
    }
    if (err == ESK_OK) {
        err = take_side(parser, &method->input, &method->streams_in);
    }
    if (err == ESK_OK) {
        err = eski_token_expect(parser, "returns");
    }
    if (err == ESK_OK) {
        err = take_side(parser, &method->output, &method->streams_out);
    }
    if (err || eski_token_is(parser, ";")) {
        return err ? err : eski_token_advance(parser);
    }
    err = eski_token_expect(parser, "{");
    while (err == ESK_OK && !eski_token_is(parser, "}")) {
        err = eski_token_is(parser, ";")        ? eski_token_advance(parser)
              : eski_token_is(parser, "option") ? take_option_statement(parser, &method->options)
                                                : eski_token_unexpected(parser, "option");
    }
    return err ? err : eski_token_advance(parser);
}

static enum esk_err parse_service(struct eski_proto_parser *parser) {
    struct esk_slice name;
    enum esk_err err = eski_token_advance(parser);
    if (err == ESK_OK) {
        err = eski_token_take_name(parser, "a service's name", &name);
    }
    if (err) {
        return err;
    }
    struct eski_proto_enum *service =
        eski_proto_add_enum(set_of(parser), &parser->file->services_end, name);
    if (service == nullptr) {
        return code_of(parser);
    }
    err = eski_token_expect(parser, "{");
    while (err == ESK_OK && !eski_token_is(parser, "}")) {
        err = eski_token_is(parser, ";")        ? eski_token_advance(parser)
              : eski_token_is(parser, "option") ? take_option_statement(parser, &service->options)
                                                : parse_method(parser, service);
    }
    return err ? err : eski_token_advance(parser);
}

static enum esk_err parse_message(struct eski_proto_parser *parser,
                                  struct eski_proto_message *parent, struct esk_slice visibility) {
    const uint8_t *start = visibility.size > 0 ? visibility.data : parser->token.data;
    struct esk_slice name;
    enum esk_err err = eski_token_advance(parser);
    if (err == ESK_OK) {
        err = eski_token_take_name(parser, "a message's name", &name);
    }
    if (err) {
        return err;
    }
    struct eski_proto_message *message = eski_proto_add_message(parent, name);
    if (message == nullptr) {
        return code_of(parser);
    }
    message->visibility = visibility;
    message->source.data = start;
    return parse_body(parser, message);
}

/* Returns whether a message or enum begins here, possibly after edition 2024's `export` or `local`.
 * Consumes no tokens. */
static bool is_definition(struct eski_proto_parser *parser) {
    if (eski_token_is(parser, "message") || eski_token_is(parser, "enum")) {
        return true;
    }
    if (parser->file->edition < ESKI_PROTO_2024 ||
        !(eski_token_is(parser, "export") || eski_token_is(parser, "local"))) {
        return false;
    }
    struct eski_proto_parser ahead = *parser;
    return eski_token_advance(&ahead) == ESK_OK &&
           (eski_token_is(&ahead, "message") || eski_token_is(&ahead, "enum"));
}

static enum esk_err parse_definition(struct eski_proto_parser *parser,
                                     struct eski_proto_message *parent) {
    struct esk_slice visibility = esk_slice("", 0);
    enum esk_err err = ESK_OK;
    if (eski_token_is(parser, "export") || eski_token_is(parser, "local")) {
        visibility = parser->token;
        err = eski_token_advance(parser);
    }
    if (err) {
        return err;
    }
    return eski_token_is(parser, "message") ? parse_message(parser, parent, visibility)
                                            : parse_enum(parser, parent, visibility);
}

static enum esk_err parse_member(struct eski_proto_parser *parser,
                                 struct eski_proto_message *message) {
    if (eski_token_is(parser, ";")) {
        return eski_token_advance(parser);
    }
    if (is_definition(parser)) {
        return parse_definition(parser, message);
    }
    if (eski_token_is(parser, "oneof")) {
        return parse_oneof(parser, message);
    }
    if (eski_token_is(parser, "reserved") || eski_token_is(parser, "extensions")) {
        return parse_reserved(parser, message, nullptr);
    }
    if (eski_token_is(parser, "extend")) {
        return parse_extend(parser, message);
    }
    if (eski_token_is(parser, "option")) {
        return take_option_statement(parser, &message->options);
    }
    return parse_field(parser, message, &message->fields_end, nullptr, nullptr);
}

static enum esk_err parse_body(struct eski_proto_parser *parser,
                               struct eski_proto_message *message) {
    if (parser->depth == ESKI_PROTO_DEPTH_MAX) {
        return eski_token_refuse(parser, "messages nest more than %d deep", ESKI_PROTO_DEPTH_MAX);
    }
    const uint8_t *start =
        message->source.data != nullptr ? message->source.data : parser->token.data;
    parser->depth++;
    enum esk_err err = eski_token_expect(parser, "{");
    while (err == ESK_OK && !eski_token_is(parser, "}")) {
        err = parse_member(parser, message);
    }
    parser->depth--;
    if (err) {
        return err;
    }
    message->source = esk_slice(start, (size_t)(parser->at - start));
    message->is_map_entry =
        esk_slice_equal(eski_proto_option(message->options, "map_entry"), esk_slice_text("true"));
    return eski_token_advance(parser);
}

/* --- Parsing the file's top-level statements --- */

static enum esk_err parse_syntax(struct eski_proto_parser *parser) {
    static const struct {
        const char *name;
        enum eski_proto_edition edition;
    } known[] = {{"proto2", ESKI_PROTO_2},
                 {"proto3", ESKI_PROTO_3},
                 {"2023", ESKI_PROTO_2023},
                 {"2024", ESKI_PROTO_2024}};
    bool is_edition = eski_token_is(parser, "edition");
    struct esk_slice name;
    enum esk_err err = eski_token_advance(parser);
    if (err == ESK_OK) {
        err = eski_token_expect(parser, "=");
    }
    if (err == ESK_OK) {
        err = eski_token_take_text(parser, &name);
    }
    if (err) {
        return err;
    }
    for (size_t i = is_edition ? 2 : 0; i < (is_edition ? 4u : 2u); i++) {
        if (esk_slice_equal(name, esk_slice_text(known[i].name))) {
            parser->file->edition = known[i].edition;
            return eski_token_expect(parser, ";");
        }
    }
    if (set_of(parser)->is_lenient) {
        return eski_token_expect(parser, ";");
    }
    return eski_token_refuse(parser, "unknown %s '%.*s'", is_edition ? "edition" : "syntax",
                             name.size > 60 ? 60 : (int)name.size, (const char *)name.data);
}

static enum esk_err parse_import(struct eski_proto_parser *parser) {
    struct esk_slice modifier = esk_slice("", 0);
    struct esk_slice path;
    enum esk_err err = eski_token_advance(parser);
    if (err == ESK_OK && (eski_token_is(parser, "public") || eski_token_is(parser, "weak") ||
                          eski_token_is(parser, "option"))) {
        modifier = parser->token;
        err = eski_token_advance(parser);
    }
    if (err == ESK_OK) {
        err = eski_token_take_text(parser, &path);
    }
    if (err) {
        return err;
    }
    struct eski_proto_import *import = eski_proto_add_import(parser->file, path);
    if (import == nullptr) {
        return ESK_ERR_TOO_LARGE;
    }
    import->modifier = modifier;
    return eski_token_expect(parser, ";");
}

static enum esk_err parse_top(struct eski_proto_parser *parser) {
    if (eski_token_is(parser, ";")) {
        return eski_token_advance(parser);
    }
    if (eski_token_is(parser, "syntax") || eski_token_is(parser, "edition")) {
        return parse_syntax(parser);
    }
    if (eski_token_is(parser, "package")) {
        enum esk_err err = eski_token_advance(parser);
        if (err == ESK_OK) {
            err = eski_token_take_word(parser, "a package's name", &parser->file->package);
        }
        return err ? err : eski_token_expect(parser, ";");
    }
    if (is_definition(parser)) {
        return parse_definition(parser, &parser->file->top);
    }
    if (eski_token_is(parser, "service")) {
        return parse_service(parser);
    }
    if (eski_token_is(parser, "extend")) {
        return parse_extend(parser, &parser->file->top);
    }
    if (eski_token_is(parser, "import")) {
        return parse_import(parser);
    }
    if (eski_token_is(parser, "option")) {
        return take_option_statement(parser, &parser->file->top.options);
    }
    return eski_token_unexpected(parser, "message, enum, package or the like");
}

enum esk_err eski_proto_parse_text(struct eski_proto_file *file, struct esk_slice text) {
    struct eski_proto_parser parser = {
        .file = file, .at = text.data, .end = text.data + text.size, .line = 1};
    enum esk_err err = eski_token_advance(&parser);
    if (err == ESK_OK && parser.kind == ESKI_TOKEN_END && !file->set->is_lenient) {
        return esk_fail(file->set->error, ESK_ERR_INVALID, "schema: the text is empty");
    }
    while (err == ESK_OK && parser.kind != ESKI_TOKEN_END) {
        err = parse_top(&parser);
    }
    return err;
}
