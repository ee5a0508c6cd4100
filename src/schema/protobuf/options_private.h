/* SPDX-License-Identifier: Apache-2.0 */
/* Converts options between their two forms. A .proto text has `(a.b) = { c: 1 }`, and a descriptor
 * has the fields of an options message, such as FieldOptions, in protobuf's wire format. The
 * conversion needs the option's definition. Without it, a text's option is carried through a
 * descriptor as an UninterpretedOption, and a descriptor's option stays encoded. */
#pragma once

#include "schema/protobuf/codec_private.h"
#include "schema/protobuf/tokens_private.h"

#define ESKI_OPTION_DEPTH_MAX 32      /* The limit on nested messages in one option. */
#define ESKI_UNINTERPRETED_OPTION 999 /* Its field number in each options message. */
/* The limit on definitions examined and bytes of names printed for a schema's options, which takes
 * about a second. After the limit, options count as having no definition. */
#define ESKI_PROTO_STEPS_MAX 100000000

/* --- option_types.c: definitions and the wire format --- */

struct eski_proto_map_entry {
    struct eski_proto_message message;
    struct eski_proto_field key, value;
};

const struct eski_proto_message *eski_proto_options_type(struct eski_proto_set *set,
                                                         enum eski_proto_options of);
/* Returns the type of one value of the field. For a map, that is a message built in `entry`. A type
 * without a definition is returned as a group, which options do not support either. */
struct eski_proto_type eski_proto_value_type(struct eski_proto_set *set,
                                             const struct eski_proto_field *field,
                                             struct eski_proto_map_entry *entry);
/* These two return a field or an extension of the message, or nullptr. An extension's name is
 * looked up from `scope` outwards. */
const struct eski_proto_field *eski_proto_field_by_number(struct eski_proto_set *set,
                                                          const struct eski_proto_message *message,
                                                          uint64_t number);
const struct eski_proto_field *eski_proto_field_by_name(const struct eski_proto_message *scope,
                                                        const struct eski_proto_message *message,
                                                        struct esk_slice name, bool is_extension);
/* Counts steps, and returns false at ESKI_PROTO_STEPS_MAX. */
bool eski_proto_spend(struct eski_proto_set *set, size_t steps);
/* These two append a field with its tag. */
void eski_proto_put_number(struct esk_buffer *out, uint64_t number, unsigned wire, uint64_t value);
void eski_proto_put_bytes(struct esk_buffer *out, uint64_t number, struct esk_slice bytes);
uint64_t eski_proto_load_fixed(struct esk_slice bytes); /* Of at most 8 bytes. */

/* --- encode_options.c --- */

/* Appends the option of a definition in `scope` as a field of its options message. Returns false
 * and appends nothing if the option has no definition, or its value does not fit that. */
bool eski_proto_encode_option(const struct eski_proto_message *scope, enum eski_proto_options of,
                              const struct eski_proto_option *option, struct esk_buffer *out);
/* Returns whether a descriptor stores the option in the field itself, as it does `default`. */
bool eski_proto_option_is_pseudo(enum eski_proto_options of,
                                 const struct eski_proto_option *option);
/* Removes the first component of an option's name, such as "(a.b)" of "(a.b).c", and returns it
 * without parentheses. After the last component, name->data is nullptr. */
struct esk_slice eski_proto_take_name_part(struct esk_slice *name, bool *is_extension);

/* --- uninterpreted.c --- */

void eski_proto_encode_uninterpreted(const struct eski_proto_option *option,
                                     struct esk_buffer *out);
/* Adds the option of an encoded UninterpretedOption. Returns false if it is no valid option. */
bool eski_proto_read_uninterpreted(struct eski_proto_set *set, struct esk_slice bytes,
                                   struct eski_proto_option **list);

/* --- print_options.c --- */

/* Receives the printed values of one field. Returns false to stop. */
typedef bool eski_proto_field_visitor(void *context, const struct eski_proto_field *field,
                                      const struct esk_slice *values, size_t count);
/* Visits the fields of an encoded message in the order of their numbers. Encodings that mean the
 * same give the same texts. Returns false if a field has no definition, or does not fit it. */
bool eski_proto_visit_fields(struct eski_proto_set *set, const struct eski_proto_message *message,
                             struct esk_slice bytes, eski_proto_field_visitor *visit,
                             void *context);
/* Appends a field's name, or an extension's full name between the two `brackets`. */
void eski_proto_print_field_name(struct esk_buffer *out, const struct eski_proto_field *field,
                                 const char brackets[2]);
/* Works like eski_proto_quote, but leaves UTF-8 as it is. Java's parser takes each escaped byte for
 * a character, so it would print another string. */
void eski_proto_quote_text(struct esk_buffer *out, struct esk_slice text);
