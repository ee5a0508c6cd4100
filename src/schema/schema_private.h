/* SPDX-License-Identifier: Apache-2.0 */
/* Declares what the schema formats share: JSON parsing, canonical JSON and error formatting. */
#pragma once

#include "schema/schema.h"
#include "wire/json/document.h"

/* A parsed JSON text that owns its memory. */
struct eski_json_text {
    struct esk_json_document *document;
    struct esk_json_value root;
};
/* Parses the bytes. Call eski_json_text_fini even if this fails. */
enum esk_err eski_json_text_init(struct eski_json_text *text, struct esk_slice bytes,
                                 struct esk_error *error);
void eski_json_text_fini(struct eski_json_text *text);
/* Appends a value as canonical JSON: no white space, keys sorted bytewise, and whole numbers
 * without a fraction. */
void eski_json_canonical(struct esk_buffer *out, const struct esk_json_value *value);
/* Works like esk_json_find for a key that is a slice. */
bool eski_json_find(const struct esk_json_value *object, struct esk_slice key,
                    struct esk_json_value *value);

static inline void eski_append(struct esk_buffer *buffer, struct esk_slice bytes) {
    esk_buffer_append(buffer, bytes.data, bytes.size);
}

/* Returns ESK_ERR_CONFLICT and prefixes the message with "backward-incompatible: ". */
[[gnu::format(printf, 2, 3)]]
enum esk_err eski_incompatible(struct esk_error *error, const char *format, ...);

/* Adds the reference's name to the error if `err` is a failure and `index` denotes a reference, and
 * returns `err`. A source's texts are indexed from 0: first the references, then the main text. */
enum esk_err eski_wrap_reference(const struct esk_schema_source *source, size_t index,
                                 struct esk_error *error, enum esk_err err);

/* Collects the canonical forms of a schema's references, which become part of the schema's own
 * canonical form. The same text with different references, or with the definitions inlined, is a
 * different schema, because clients expect to get back the references that they registered. A
 * zeroed struct is empty. */
struct eski_forms {
    struct eski_canonical_form {
        struct esk_slice name;
        struct esk_buffer text;
    } *forms;
    size_t count, capacity;
};
/* Adds a reference and returns the buffer for its canonical form. The pointer is valid until the
 * next call. */
struct esk_buffer *eski_forms_add(struct eski_forms *forms, struct esk_slice name);
/* Appends the forms to `canonical`, sorted by name. */
void eski_forms_append(struct eski_forms *forms, struct esk_buffer *canonical);
void eski_forms_fini(struct eski_forms *forms);

enum esk_err eski_json_schema_identify(const struct esk_schema_source *source, bool is_lenient,
                                       struct esk_schema_identity *identity,
                                       struct esk_error *error);
enum esk_err eski_json_schema_backward(const struct esk_schema_source *newer,
                                       const struct esk_schema_source *older,
                                       struct esk_error *error);
enum esk_err eski_avro_identify(const struct esk_schema_source *source, bool is_lenient,
                                struct esk_schema_identity *identity, struct esk_error *error);
enum esk_err eski_avro_backward(const struct esk_schema_source *newer,
                                const struct esk_schema_source *older, struct esk_error *error);
enum esk_err eski_protobuf_identify(const struct esk_schema_source *source, bool is_lenient,
                                    struct esk_schema_identity *identity, struct esk_error *error);
enum esk_err eski_protobuf_backward(const struct esk_schema_source *newer,
                                    const struct esk_schema_source *older, struct esk_error *error);
enum esk_err eski_protobuf_backward_confluent(const struct esk_schema_source *newer,
                                              const struct esk_schema_source *older,
                                              struct esk_error *error);
enum esk_err eski_protobuf_forward_confluent(const struct esk_schema_source *reader,
                                             const struct esk_schema_source *writer,
                                             struct esk_error *error);
bool eski_json_confluent_accepts(const struct esk_schema_source *newer,
                                 const struct esk_schema_source *older);
