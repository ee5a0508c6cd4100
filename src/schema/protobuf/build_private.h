/* SPDX-License-Identifier: Apache-2.0 */
/* Declares the functions that build the model of .proto files, for the parsers and the passes that
 * follow them. */
#pragma once

#include "schema/protobuf/protobuf_private.h"

/* Returns a name such as "double", or nullptr for an invalid kind. */
const char *eski_proto_kind_name(enum eski_proto_kind kind);
size_t eski_proto_fixed_size(enum eski_proto_kind kind); /* In bytes; 0 for variable sizes. */
/* Looks up a scalar type by name. Returns false if the name is not a scalar type. */
bool eski_proto_scalar(struct esk_slice name, enum eski_proto_kind *kind);
/* Returns ESK_ERR_INVALID with the text "schema: WHAT 'NAME'". */
enum esk_err eski_proto_refuse(const struct eski_proto_set *set, const char *what,
                               struct esk_slice name);

/* Works like eski_proto_refuse, but returns ESK_OK in lenient mode, so that schemas accepted by
 * older releases can still be compared. */
enum esk_err eski_proto_refuse_if_strict(const struct eski_proto_set *set, const char *what,
                                         struct esk_slice name);

/* The following functions allocate in the set's arena. At a size limit they set the error and
 * return nullptr or the error code. */
void *eski_proto_alloc(struct eski_proto_set *set, size_t size);
struct esk_slice eski_proto_copy(struct eski_proto_set *set, struct esk_slice bytes);
struct eski_proto_file *eski_proto_add_file(struct eski_proto_set *set, struct esk_slice name);
struct eski_proto_message *eski_proto_add_message(struct eski_proto_message *parent,
                                                  struct esk_slice name);
/* Appends an enum or service to the list whose tail is *end. */
struct eski_proto_enum *eski_proto_add_enum(struct eski_proto_set *set,
                                            struct eski_proto_enum ***end, struct esk_slice name);
struct eski_proto_value *eski_proto_add_value(struct eski_proto_set *set,
                                              struct eski_proto_enum *type);
struct eski_proto_field *eski_proto_add_field(struct eski_proto_set *set,
                                              struct eski_proto_field ***end);
struct eski_proto_oneof *eski_proto_add_oneof(struct eski_proto_message *message,
                                              struct esk_slice name);
struct eski_proto_import *eski_proto_add_import(struct eski_proto_file *file,
                                                struct esk_slice path);
enum esk_err eski_proto_reserve(struct eski_proto_set *set, struct eski_proto_reserved **list,
                                struct eski_proto_reserved reserved);
enum esk_err eski_proto_reserve_in(struct eski_proto_message *message,
                                   struct eski_proto_reserved reserved);
enum esk_err eski_proto_add_option(struct eski_proto_set *set, struct eski_proto_option **list,
                                   struct esk_slice name, struct esk_slice value);
/* Returns an option's value, or an empty slice if the option is absent. */
struct esk_slice eski_proto_option(const struct eski_proto_option *list, const char *name);

/* Returns an array with copies of the options, in the order of their source. The caller frees it.
 */
struct esk_buffer eski_proto_options_in_order(const struct eski_proto_option *list);

/* Lists and ranges repeat parts of an option that the source has only once. The arena has separate
 * room for those copies, so that they cannot make a stored schema too large. */
#define ESKI_PROTO_REPEATED_BYTES_MAX ((size_t)4 << 20)
#define ESKI_PROTO_OPTION_BYTES 128 /* Of the arena for one option, besides its name and value. */
/* Takes `bytes` of that room. Returns false and takes nothing if they do not fit. */
bool eski_proto_may_repeat(struct eski_proto_set *set, uint64_t bytes);

/* Appends the bytes as a quoted string with canonical escapes. */
void eski_proto_quote(struct esk_buffer *out, struct esk_slice bytes);
/* Appends the unescaped bytes of a string literal, which is given without its quotes. */
void eski_proto_unescape(struct esk_buffer *out, struct esk_slice text);
/* Appends an unsigned number literal in its canonical spelling. */
void eski_proto_write_number(struct esk_buffer *out, struct esk_slice text);

/* Collects lines and writes them sorted and without duplicates. */
struct eski_lines {
    struct esk_buffer text; /* Append the current line here. */
    size_t *ends;
    size_t count, capacity;
};
struct eski_lines eski_lines_begin(void);
void eski_lines_end(struct eski_lines *lines); /* Ends the current line. */
/* Appends the sorted lines to `out` and frees `lines`. */
void eski_lines_write(struct esk_buffer *out, struct eski_lines *lines);

/* These fill `file` from .proto text or from one binary FileDescriptorProto. */
enum esk_err eski_proto_parse_text(struct eski_proto_file *file, struct esk_slice text);
enum esk_err eski_proto_parse_descriptor(struct eski_proto_file *file, struct esk_slice bytes);

/* Reads the next field of an encoded message. Returns false at the end, or on malformed input,
 * which sets reader->failed. */
bool eski_proto_next_item(struct esk_reader *reader, struct eski_proto_item *item);

/* The kinds of options messages in descriptor.proto. */
enum eski_proto_options {
    ESKI_PROTO_OF_FILE,
    ESKI_PROTO_OF_MESSAGE,
    ESKI_PROTO_OF_FIELD,
    ESKI_PROTO_OF_ONEOF,
    ESKI_PROTO_OF_ENUM,
    ESKI_PROTO_OF_VALUE,
    ESKI_PROTO_OF_SERVICE,
    ESKI_PROTO_OF_METHOD,
    ESKI_PROTO_OF_RANGE,
    ESKI_PROTO_OF_FEATURES,
};
enum esk_err eski_proto_read_options(struct eski_proto_set *set, enum eski_proto_options of,
                                     struct esk_slice bytes, struct eski_proto_option **list);
/* Returns whether `name` is a feature of a supported edition, such as "features.enum_type". */
bool eski_proto_is_feature(struct esk_slice name);

/* Returns whether a compiler adds the option by itself. `field` is nullptr unless the option
 * belongs to a field. */
bool eski_proto_option_is_generated(const struct eski_proto_option *option,
                                    const struct eski_proto_field *field);

/* Returns whether a text has only base64 characters and is therefore parsed as a descriptor. */
bool eski_proto_is_base64(struct esk_slice text);

/* The passes after parsing, in order: assign full names, resolve types, and check consistency. */
enum esk_err eski_proto_name_all(struct eski_proto_set *set);
enum esk_err eski_proto_resolve_all(struct eski_proto_set *set);
enum esk_err eski_proto_check_all(struct eski_proto_set *set);
/* Rewrites options so that they are the same in a text and in its descriptor. */
enum esk_err eski_proto_normalize_all(struct eski_proto_set *set);

/* Returns whether Confluent's registry knows the type even without an import (builtin_types.c). */
bool eski_proto_is_builtin_type(struct esk_slice full_name);
/* Returns the built-in types together with the built-in definitions of options. */
struct esk_schema_source eski_proto_builtin_options(void);
/* Returns whether the name may be that of a type in descriptor.proto. */
bool eski_proto_is_descriptor_type(struct esk_slice full_name);

/* Returns the file whose messages the indexes in records count (indexes.c). */
const struct eski_proto_file *eski_proto_indexed_file(const struct eski_proto_set *set);
/* Appends the name and index of each message below `scope` that a map's entry precedes. */
void eski_proto_write_shifted(const struct eski_proto_message *scope, struct esk_buffer *out);

/* Returns the extension with this name, searching from `scope` outwards, or nullptr. */
const struct eski_proto_field *eski_proto_extension_called(const struct eski_proto_set *set,
                                                           const struct eski_proto_message *scope,
                                                           struct esk_slice name);
