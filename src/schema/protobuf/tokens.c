/* SPDX-License-Identifier: Apache-2.0 */
/* Splits .proto text into tokens: dotted names, numbers, raw string literals and single punctuation
 * marks. White space and comments separate tokens. */
#include "schema/protobuf/tokens_private.h"

#include "base/hex.h"

#include <stdarg.h>
#include <stdio.h>

enum esk_err eski_token_refuse(const struct eski_proto_parser *parser, const char *format, ...) {
    char text[300];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    return esk_fail(parser->file->set->error, ESK_ERR_INVALID, "schema, line %u: %s", parser->line,
                    text);
}

static bool is_letter(uint8_t c) {
    return (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') || c == '_';
}

static bool is_digit(uint8_t c) {
    return c >= '0' && c <= '9';
}

/* Skips white space and comments. Returns false for an unterminated comment. */
static bool skip_space(struct eski_proto_parser *parser) {
    const uint8_t *at = parser->at;
    while (at < parser->end) {
        if (*at == '\n') {
            parser->line++;
            at++;
        } else if (*at == ' ' || *at == '\t' || *at == '\r' || *at == '\v' || *at == '\f') {
            at++;
        } else if (*at == '/' && parser->end - at > 1 && at[1] == '/') {
            while (at < parser->end && *at != '\n') {
                at++;
            }
        } else if (*at == '/' && parser->end - at > 1 && at[1] == '*') {
            for (at += 2; parser->end - at > 1 && !(at[0] == '*' && at[1] == '/'); at++) {
                parser->line += *at == '\n';
            }
            if (parser->end - at < 2) {
                return false;
            }
            at += 2;
        } else {
            break;
        }
    }
    parser->at = at;
    return true;
}

static enum esk_err scan_text(struct eski_proto_parser *parser) {
    const uint8_t *at = parser->at;
    uint8_t quote = *at++;
    while (at < parser->end && *at != quote && *at != '\n') {
        at += *at == '\\' && parser->end - at > 1 ? 2 : 1;
    }
    if (at >= parser->end || *at != quote) {
        return eski_token_refuse(parser, "a string is not closed");
    }
    parser->at = at + 1;
    return ESK_OK;
}

/* Consumes a number token: letters, digits, dots and the sign of an exponent. */
static void scan_number(struct eski_proto_parser *parser) {
    const uint8_t *start = parser->at;
    bool is_hexadecimal = parser->end - start > 1 && (start[1] | 0x20) == 'x';
    while (parser->at < parser->end) {
        uint8_t c = *parser->at;
        bool is_sign = (c == '+' || c == '-') && !is_hexadecimal && parser->at > start &&
                       (parser->at[-1] | 0x20) == 'e';
        if (!is_letter(c) && !is_digit(c) && c != '.' && !is_sign) {
            break;
        }
        parser->at++;
    }
}

/* Confluent's parser allows hyphens in names, as in `package my-db.orders`. In `-9 to-5`, the
 * hyphen is a sign. */
static bool is_inner_hyphen(const uint8_t *word, const uint8_t *at) {
    return *at == '-' &&
           !esk_slice_equal(esk_slice(word, (size_t)(at - word)), esk_slice_text("to"));
}

enum esk_err eski_token_advance(struct eski_proto_parser *parser) {
    enum esk_err err = ESK_OK;
    if (!skip_space(parser)) {
        return eski_token_refuse(parser, "a comment is not closed");
    }
    const uint8_t *start = parser->at;
    if (start == parser->end) {
        parser->kind = ESKI_TOKEN_END;
        parser->token = esk_slice("", 0);
        return ESK_OK;
    }
    uint8_t c = *start;
    if (is_letter(c) || (c == '.' && parser->end - start > 1 && is_letter(start[1]))) {
        parser->kind = ESKI_TOKEN_WORD;
        while (parser->at < parser->end &&
               (is_letter(*parser->at) || is_digit(*parser->at) || *parser->at == '.' ||
                is_inner_hyphen(start, parser->at))) {
            parser->at++;
        }
    } else if (is_digit(c) || (c == '.' && parser->end - start > 1 && is_digit(start[1]))) {
        parser->kind = ESKI_TOKEN_NUMBER;
        scan_number(parser);
    } else if (c == '"' || c == '\'') {
        parser->kind = ESKI_TOKEN_TEXT;
        err = scan_text(parser);
    } else if (c > ' ' && c < 0x7f) {
        parser->kind = ESKI_TOKEN_SIGN;
        parser->at++;
    } else {
        err = eski_token_refuse(parser, "unexpected byte 0x%02x", c);
    }
    parser->token = esk_slice(start, (size_t)(parser->at - start));
    return err;
}

bool eski_token_is(const struct eski_proto_parser *parser, const char *text) {
    return (parser->kind == ESKI_TOKEN_WORD || parser->kind == ESKI_TOKEN_SIGN) &&
           esk_slice_equal(parser->token, esk_slice_text(text));
}

enum esk_err eski_token_unexpected(const struct eski_proto_parser *parser, const char *wanted) {
    return parser->kind == ESKI_TOKEN_END
               ? eski_token_refuse(parser, "it ends where %s should be", wanted)
               : eski_token_refuse(parser, "'%.*s' where %s should be",
                                   parser->token.size > 60 ? 60 : (int)parser->token.size,
                                   (const char *)parser->token.data, wanted);
}

enum esk_err eski_token_expect(struct eski_proto_parser *parser, const char *sign) {
    return eski_token_is(parser, sign) ? eski_token_advance(parser)
                                       : eski_token_unexpected(parser, sign);
}

/* Returns whether the current token continues a dotted name, as ".c" continues "a.b". */
static bool goes_on(struct esk_slice word, const struct eski_proto_parser *parser) {
    return (parser->kind == ESKI_TOKEN_WORD || eski_token_is(parser, ".")) &&
           (parser->token.data[0] == '.') != (word.data[word.size - 1] == '.');
}

enum esk_err eski_token_take_word(struct eski_proto_parser *parser, const char *wanted,
                                  struct esk_slice *word) {
    if (parser->kind != ESKI_TOKEN_WORD) {
        return eski_token_unexpected(parser, wanted);
    }
    *word = parser->token;
    enum esk_err err = eski_token_advance(parser);
    if (err || !goes_on(*word, parser)) {
        return err;
    }
    struct esk_buffer whole; /* A long name may be split at its dots. */
    esk_buffer_init(&whole);
    esk_buffer_append(&whole, word->data, word->size);
    while (err == ESK_OK && goes_on(esk_buffer_slice(&whole), parser)) {
        eski_append(&whole, parser->token);
        err = eski_token_advance(parser);
    }
    *word = eski_proto_copy(parser->file->set, esk_buffer_slice(&whole));
    esk_buffer_fini(&whole);
    return err == ESK_OK && word->data == nullptr ? ESK_ERR_TOO_LARGE : err;
}

enum esk_err eski_token_take_name(struct eski_proto_parser *parser, const char *wanted,
                                  struct esk_slice *name) {
    if (parser->kind != ESKI_TOKEN_WORD ||
        memchr(parser->token.data, '.', parser->token.size) != nullptr) {
        return eski_token_unexpected(parser, wanted);
    }
    *name = parser->token;
    return eski_token_advance(parser);
}

enum esk_err eski_token_take_number(struct eski_proto_parser *parser, uint64_t *number) {
    struct esk_slice token = parser->token;
    unsigned base = 10;
    size_t i = 0;
    if (parser->kind != ESKI_TOKEN_NUMBER) {
        return eski_token_unexpected(parser, "a number");
    }
    if (token.size > 2 && token.data[0] == '0' && (token.data[1] | 0x20) == 'x') {
        base = 16;
        i = 2;
    } else if (token.size > 1 && token.data[0] == '0') {
        base = 8;
        i = 1;
    }
    *number = 0;
    for (; i < token.size; i++) {
        unsigned digit = (unsigned)esk_hex_digit(token.data[i]);
        if (digit >= base || *number > UINT32_MAX) {
            return eski_token_unexpected(parser, "an integer");
        }
        *number = *number * base + digit;
    }
    return eski_token_advance(parser);
}
