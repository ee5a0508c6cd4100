/* SPDX-License-Identifier: Apache-2.0 */
/* Parses the strings, numbers and options in .proto text. */
#include "schema/protobuf/tokens_private.h"

#include "base/hex.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

/* --- Parsing and quoting string literals --- */

/* Reads the number in an escape sequence: at most `digits` digits in the given base. */
static uint32_t take_code(struct esk_slice text, size_t *at, unsigned base, unsigned digits) {
    uint32_t code = 0;
    for (; digits > 0 && *at < text.size && (unsigned)esk_hex_digit(text.data[*at]) < base;
         digits--) {
        code = code * base + (unsigned)esk_hex_digit(text.data[(*at)++]);
    }
    return code;
}

/* Stored schemas may have surrogates and values above U+10FFFF, which esk_utf8_append would turn
 * into one and the same character. */
static void append_utf8(struct esk_buffer *out, uint32_t code) {
    if (code < 0x80) {
        esk_buffer_u8(out, (uint8_t)code);
        return;
    }
    if (code < 0x800) {
        esk_buffer_u8(out, (uint8_t)(0xc0 | code >> 6));
    } else {
        if (code < 0x10000) {
            esk_buffer_u8(out, (uint8_t)(0xe0 | code >> 12));
        } else {
            esk_buffer_u8(out, (uint8_t)(0xf0 | (code >> 18 & 7)));
            esk_buffer_u8(out, (uint8_t)(0x80 | (code >> 12 & 0x3f)));
        }
        esk_buffer_u8(out, (uint8_t)(0x80 | (code >> 6 & 0x3f)));
    }
    esk_buffer_u8(out, (uint8_t)(0x80 | (code & 0x3f)));
}

void eski_proto_unescape(struct esk_buffer *out, struct esk_slice text) {
    static const char letters[] = "abfnrtv";
    static const char codes[] = "\a\b\f\n\r\t\v";
    for (size_t i = 0; i < text.size;) {
        uint8_t c = text.data[i++];
        if (c != '\\' || i == text.size) {
            esk_buffer_u8(out, c);
            continue;
        }
        c = text.data[i];
        const char *letter = c != 0 ? strchr(letters, c) : nullptr;
        if ((unsigned)esk_hex_digit(c) < 8) {
            esk_buffer_u8(out, (uint8_t)take_code(text, &i, 8, 3));
            continue;
        }
        i++;
        if (letter != nullptr) {
            esk_buffer_u8(out, (uint8_t)codes[letter - letters]);
        } else if (c == 'x' || c == 'X') {
            esk_buffer_u8(out, (uint8_t)take_code(text, &i, 16, 2));
        } else if (c == 'u' || c == 'U') {
            append_utf8(out, take_code(text, &i, 16, c == 'u' ? 4 : 8));
        } else {
            esk_buffer_u8(out, c);
        }
    }
}

/* Copies the buffer's bytes into the arena and frees the buffer. */
static enum esk_err keep_text(struct eski_proto_parser *parser, struct esk_buffer *buffer,
                              struct esk_slice *bytes) {
    *bytes = eski_proto_copy(parser->file->set, esk_buffer_slice(buffer));
    esk_buffer_fini(buffer);
    return bytes->data != nullptr ? ESK_OK : ESK_ERR_TOO_LARGE;
}

enum esk_err eski_token_take_text(struct eski_proto_parser *parser, struct esk_slice *bytes) {
    struct esk_buffer text;
    enum esk_err err = ESK_OK;
    if (parser->kind != ESKI_TOKEN_TEXT) {
        return eski_token_unexpected(parser, "a string");
    }
    esk_buffer_init(&text);
    while (err == ESK_OK && parser->kind == ESKI_TOKEN_TEXT) {
        eski_proto_unescape(&text, esk_slice(parser->token.data + 1, parser->token.size - 2));
        err = eski_token_advance(parser);
    }
    enum esk_err keep_err = keep_text(parser, &text, bytes);
    return err ? err : keep_err;
}

/* --- Parsing number literals --- */

void eski_proto_write_number(struct esk_buffer *out, struct esk_slice text) {
    char digits[400];
    char *end;
    if (text.size == 0 || text.size >= sizeof digits) {
        eski_append(out, text);
        return;
    }
    memcpy(digits, text.data, text.size);
    digits[text.size] = 0;
    errno = 0;
    uint64_t whole = strtoull(digits, &end, 0);
    if (*end == 0 && errno == 0) {
        esk_buffer_format(out, "%" PRIu64, whole);
        return;
    }
    double real = strtod(digits, &end);
    if (*end != 0 && (*end | 0x20) != 'f') { /* A number may end in "f", as in "1.5f". */
        eski_append(out, text);
    } else {
        esk_buffer_format(out, "%.17g", real);
    }
}

/* --- Parsing options --- */

/* Reads an option name such as "java_package", "(a.b).c" or "features.(pb.cpp).string_type". */
static enum esk_err take_option_name(struct eski_proto_parser *parser, struct esk_slice *name) {
    struct esk_buffer text;
    enum esk_err err = ESK_OK;
    esk_buffer_init(&text);
    while (err == ESK_OK && (parser->kind == ESKI_TOKEN_WORD || eski_token_is(parser, "(") ||
                             eski_token_is(parser, ")") || eski_token_is(parser, "."))) {
        eski_append(&text, parser->token);
        err = eski_token_advance(parser);
    }
    if (err == ESK_OK && text.size == 0) {
        err = eski_token_unexpected(parser, "an option's name");
    }
    enum esk_err keep_err = keep_text(parser, &text, name);
    return err ? err : keep_err;
}

/* Copies a bracketed value token by token, with canonical escapes in strings. */
static enum esk_err take_braces(struct eski_proto_parser *parser, struct esk_buffer *value) {
    enum esk_err err = ESK_OK;
    size_t open = 0;
    do {
        if (parser->kind == ESKI_TOKEN_END) {
            return eski_token_unexpected(parser, "a closing bracket");
        }
        if (parser->kind == ESKI_TOKEN_SIGN) {
            open += strchr("{[(<", parser->token.data[0]) != nullptr;
            open -= strchr("}])>", parser->token.data[0]) != nullptr;
        }
        if (parser->kind == ESKI_TOKEN_TEXT) {
            struct esk_slice bytes;
            err = eski_token_take_text(parser, &bytes);
            eski_proto_quote(value, bytes);
        } else {
            eski_append(value, parser->token);
            err = eski_token_advance(parser);
        }
        esk_buffer_u8(value, ' ');
    } while (err == ESK_OK && open > 0);
    return err;
}

/* Reads "[a.b]", and appends it as the name of an option spells it, "(a.b)". */
static enum esk_err take_extension_name(struct eski_proto_parser *parser, struct esk_buffer *name) {
    size_t size = name->size;
    enum esk_err err = take_braces(parser, name);
    for (size_t i = size; i < name->size; i++) {
        const uint8_t c = name->data[i];
        name->data[size] = c == '[' ? '(' : c == ']' ? ')' : c;
        size += c != ' ';
    }
    name->size = size;
    return err;
}

/* Parses the braces of `features = { field_presence: IMPLICIT }` into one option for each
 * feature. */
static enum esk_err take_features(struct eski_proto_parser *parser,
                                  struct eski_proto_option **list) {
    enum esk_err err = eski_token_expect(parser, "{");
    while (err == ESK_OK && !eski_token_is(parser, "}")) {
        struct esk_buffer text;
        struct esk_slice name;
        struct esk_slice value;
        bool is_extension = eski_token_is(parser, "[");
        esk_buffer_init(&text);
        esk_buffer_append_text(&text, "features.");
        if (is_extension) {
            err = take_extension_name(parser, &text);
        } else {
            eski_append(&text, parser->token);
            err = eski_token_advance(parser);
        }
        enum esk_err keep_err = keep_text(parser, &text, &name);
        esk_buffer_init(&text);
        if (err == ESK_OK && eski_token_is(parser, ":")) {
            err = eski_token_advance(parser);
        }
        if (err == ESK_OK && eski_token_is(parser, "{")) {
            err = take_braces(parser, &text);
        } else if (err == ESK_OK) {
            eski_append(&text, parser->token);
            err = eski_token_advance(parser);
        }
        keep_err = keep_text(parser, &text, &value) || keep_err ? ESK_ERR_TOO_LARGE : ESK_OK;
        err = err ? err : keep_err;
        if (err == ESK_OK && (eski_token_is(parser, ",") || eski_token_is(parser, ";"))) {
            err = eski_token_advance(parser);
        }
        err = err ? err : eski_proto_add_option(parser->file->set, list, name, value);
    }
    return err ? err : eski_token_advance(parser);
}

static enum esk_err take_value(struct eski_proto_parser *parser, struct esk_buffer *value) {
    enum esk_err err = ESK_OK;
    struct esk_slice bytes;
    if (parser->kind == ESKI_TOKEN_TEXT) {
        err = eski_token_take_text(parser, &bytes);
        eski_proto_quote(value, err ? esk_slice("", 0) : bytes);
        return err;
    }
    /* Unlike protoc, Confluent's parser takes a list here, and its printer writes one. */
    if (eski_token_is(parser, "{") || eski_token_is(parser, "[")) {
        return take_braces(parser, value);
    }
    if (eski_token_is(parser, "-") || eski_token_is(parser, "+")) {
        if (eski_token_is(parser, "-")) {
            esk_buffer_u8(value, '-');
        }
        err = eski_token_advance(parser);
    }
    if (err == ESK_OK && parser->kind == ESKI_TOKEN_NUMBER) {
        eski_proto_write_number(value, parser->token);
    } else if (err == ESK_OK && parser->kind == ESKI_TOKEN_WORD) {
        eski_append(value, parser->token);
    } else {
        return err ? err : eski_token_unexpected(parser, "a value");
    }
    return eski_token_advance(parser);
}

static enum esk_err add_value(struct eski_proto_parser *parser, struct esk_slice name,
                              struct eski_proto_option **list) {
    struct esk_buffer text = {0};
    struct esk_slice value;
    enum esk_err err = take_value(parser, &text);
    enum esk_err keep_err = keep_text(parser, &text, &value);
    err = err ? err : keep_err;
    return err ? err : eski_proto_add_option(parser->file->set, list, name, value);
}

/* Adds an option for each value of a list, as protoc requires a repeated option to be written.
 * Returns false and changes nothing unless a list of values follows, and there is room for it. */
static bool take_list(struct eski_proto_parser *parser, struct esk_slice name,
                      struct eski_proto_option **list) {
    struct eski_proto_parser ahead = *parser;
    struct eski_proto_option *longer = *list;
    if (!eski_token_is(&ahead, "[") || eski_token_advance(&ahead) != ESK_OK) {
        return false;
    }
    while (!eski_token_is(&ahead, "]")) {
        if (!eski_proto_may_repeat(parser->file->set, name.size + ESKI_PROTO_OPTION_BYTES)) {
            return false;
        }
        /* The arena bounds the printed size only if each option has its own copy of the name. */
        const struct esk_slice own = eski_proto_copy(parser->file->set, name);
        if (own.data == nullptr || eski_token_is(&ahead, "[") ||
            add_value(&ahead, own, &longer) != ESK_OK ||
            (eski_token_is(&ahead, ",") && eski_token_advance(&ahead) != ESK_OK)) {
            return false;
        }
    }
    *parser = ahead;
    *list = longer;
    return true;
}

enum esk_err eski_token_take_option(struct eski_proto_parser *parser,
                                    struct eski_proto_option **list) {
    struct esk_slice name;
    enum esk_err err = take_option_name(parser, &name);
    if (err == ESK_OK) {
        err = eski_token_expect(parser, "=");
    }
    if (err) {
        return err;
    }
    if (esk_slice_equal(name, esk_slice_text("features"))) {
        return take_features(parser, list);
    }
    return take_list(parser, name, list) ? eski_token_advance(parser)
                                         : add_value(parser, name, list);
}

enum esk_err eski_token_take_options(struct eski_proto_parser *parser,
                                     struct eski_proto_option **list) {
    enum esk_err err = ESK_OK;
    if (!eski_token_is(parser, "[")) {
        return ESK_OK;
    }
    do {
        err = eski_token_advance(parser); /* Skip the bracket or comma. */
        if (err == ESK_OK) {
            err = eski_token_take_option(parser, list);
        }
    } while (err == ESK_OK && eski_token_is(parser, ","));
    return err ? err : eski_token_expect(parser, "]");
}

/* --- Unifying `default` and `json_name` --- */

/* Appends the number or word that a string literal contains. Returns false for other contents. */
static bool unquote(struct eski_proto_file *file, struct esk_slice literal,
                    struct esk_buffer *out) {
    struct esk_buffer text = {0};
    eski_proto_unescape(&text, esk_slice(literal.data + 1, literal.size - 2));
    if (text.size == 0) {
        return false;
    }
    struct eski_proto_parser parser = {.file = file, .at = text.data, .end = text.data + text.size};
    const bool is_bare = eski_token_advance(&parser) == ESK_OK && parser.kind != ESKI_TOKEN_TEXT &&
                         !eski_token_is(&parser, "{") && !eski_token_is(&parser, "[") &&
                         take_value(&parser, out) == ESK_OK && parser.kind == ESKI_TOKEN_END;
    esk_buffer_fini(&text);
    return is_bare;
}

static enum esk_err unify_quotes(struct eski_proto_file *file, bool is_string,
                                 struct esk_slice *value) {
    const uint8_t first = value->data[0];
    struct esk_buffer text = {0};
    bool changes = first != '"' && (is_string || first == '{' || first == '[');
    if (changes) {
        eski_proto_quote(&text, *value);
    } else if (first == '"' && !is_string) {
        changes = unquote(file, *value, &text);
    }
    *value = changes ? eski_proto_copy(file->set, esk_buffer_slice(&text)) : *value;
    esk_buffer_fini(&text);
    return value->data != nullptr ? ESK_OK : ESK_ERR_TOO_LARGE;
}

enum esk_err eski_proto_unify_pseudo_options(struct eski_proto_file *file,
                                             struct eski_proto_field *field) {
    const bool has_strings =
        field->type.kind == ESKI_PROTO_STRING || field->type.kind == ESKI_PROTO_BYTES;
    bool has_default = false, has_json_name = false;
    enum esk_err err = ESK_OK;
    /* The list begins with the last option. */
    for (struct eski_proto_option **link = &field->options; err == ESK_OK && *link != nullptr;) {
        struct eski_proto_option *option = *link;
        const bool is_name = esk_slice_equal(option->name, esk_slice_text("json_name"));
        bool *is_seen = is_name ? &has_json_name : &has_default;
        if (is_name || esk_slice_equal(option->name, esk_slice_text("default"))) {
            if (*is_seen) {
                *link = option->next;
                continue;
            }
            *is_seen = true;
            err = unify_quotes(file, is_name || has_strings, &option->value);
        }
        link = &option->next;
    }
    return err;
}
