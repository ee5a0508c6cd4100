/* SPDX-License-Identifier: Apache-2.0 */
/* The tokenizer for .proto files. After each reading function, the current token is the first token
 * that the function did not consume. */
#pragma once

#include "schema/protobuf/build_private.h"

/* The kinds of tokens. A word is an identifier that may contain dots. */
enum eski_token_kind {
    ESKI_TOKEN_END,
    ESKI_TOKEN_WORD,
    ESKI_TOKEN_NUMBER,
    ESKI_TOKEN_TEXT,
    ESKI_TOKEN_SIGN
};

struct eski_proto_parser {
    struct eski_proto_file *file;
    const uint8_t *at, *end;
    unsigned line;
    enum eski_token_kind kind; /* The kind of the current token. */
    struct esk_slice token;
    unsigned depth;
};

/* Returns ESK_ERR_INVALID with the line number in the error text. */
[[gnu::format(printf, 2, 3)]]
enum esk_err eski_token_refuse(const struct eski_proto_parser *parser, const char *format, ...);
/* Reads the next token. */
enum esk_err eski_token_advance(struct eski_proto_parser *parser);
/* Returns whether the current token is this word or punctuation mark. */
bool eski_token_is(const struct eski_proto_parser *parser, const char *text);
/* Returns ESK_ERR_INVALID with a text that names the expected token. */
enum esk_err eski_token_unexpected(const struct eski_proto_parser *parser, const char *wanted);
enum esk_err eski_token_expect(struct eski_proto_parser *parser, const char *sign);
enum esk_err eski_token_take_word(struct eski_proto_parser *parser, const char *wanted,
                                  struct esk_slice *word);
/* Reads an identifier without dots. */
enum esk_err eski_token_take_name(struct eski_proto_parser *parser, const char *wanted,
                                  struct esk_slice *name);
/* Reads a decimal, octal or hexadecimal integer, which may exceed 32 bits by at most one digit. */
enum esk_err eski_token_take_number(struct eski_proto_parser *parser, uint64_t *number);
/* Reads and concatenates adjacent string literals. The unescaped bytes are stored in the arena. */
enum esk_err eski_token_take_text(struct eski_proto_parser *parser, struct esk_slice *bytes);
/* Reads an option's `name = value` and adds it to the list. A value in braces is stored as its
 * sequence of tokens, except that each entry of `features` or of a list becomes a separate option.
 */
enum esk_err eski_token_take_option(struct eski_proto_parser *parser,
                                    struct eski_proto_option **list);
/* Reads an optional list such as `[a = 1, b = "c"]`. */
enum esk_err eski_token_take_options(struct eski_proto_parser *parser,
                                     struct eski_proto_option **list);

/* Makes a field's `default` and `json_name` the same in a text and in its descriptor, which holds
 * one string for each. Only the last value stays, and the field's type decides on its quotes. */
enum esk_err eski_proto_unify_pseudo_options(struct eski_proto_file *file,
                                             struct eski_proto_field *field);
