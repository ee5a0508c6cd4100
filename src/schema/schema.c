/* SPDX-License-Identifier: Apache-2.0 */
/* Maps schema types to their names and dispatches to each format's implementation. */
#include "schema/schema_private.h"

#include "base/text_file.h"

#include <stdarg.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>

static const struct {
    enum esk_schema_type type;
    const char *name;
    const char *label;
    enum esk_err (*identify)(const struct esk_schema_source *source, bool is_lenient,
                             struct esk_schema_identity *identity, struct esk_error *error);
    enum esk_err (*backward)(const struct esk_schema_source *newer,
                             const struct esk_schema_source *older, struct esk_error *error);
} kinds[] = {
    {ESK_SCHEMA_JSON, "json_schema", "JSON", eski_json_schema_identify, eski_json_schema_backward},
    {ESK_SCHEMA_AVRO, "avro", "AVRO", eski_avro_identify, eski_avro_backward},
    {ESK_SCHEMA_PROTOBUF, "protobuf", "PROTOBUF", eski_protobuf_identify, eski_protobuf_backward},
};
#define KIND_COUNT countof(kinds)

const char *esk_schema_type_name(enum esk_schema_type type) {
    for (size_t i = 0; i < KIND_COUNT; i++) {
        if (kinds[i].type == type) {
            return kinds[i].name;
        }
    }
    return nullptr;
}

const char *esk_schema_type_label(enum esk_schema_type type) {
    for (size_t i = 0; i < KIND_COUNT; i++) {
        if (kinds[i].type == type) {
            return kinds[i].label;
        }
    }
    return nullptr;
}

bool esk_schema_type_from_name(struct esk_slice name, enum esk_schema_type *type) {
    for (size_t i = 0; i < KIND_COUNT; i++) {
        if (esk_slice_equal(name, esk_slice_text(kinds[i].name))) {
            *type = kinds[i].type;
            return true;
        }
    }
    return false;
}

bool esk_schema_type_from_label(struct esk_slice label, enum esk_schema_type *type) {
    for (size_t i = 0; i < KIND_COUNT; i++) {
        if (esk_slice_equal(label, esk_slice_text(kinds[i].label))) {
            *type = kinds[i].type;
            return true;
        }
    }
    return false;
}

void esk_schema_identity_fini(struct esk_schema_identity *identity) {
    esk_buffer_fini(&identity->canonical);
    esk_buffer_fini(&identity->details);
    esk_buffer_fini(&identity->missing);
}

enum esk_err esk_schema_canonical(enum esk_schema_type type, struct esk_schema_source source,
                                  struct esk_buffer *canonical, struct esk_error *error) {
    struct esk_schema_identity identity = {0};
    enum esk_err err = esk_schema_identify(type, source, false, &identity, error);
    if (err == ESK_OK) {
        eski_append(canonical, esk_buffer_slice(&identity.canonical));
    }
    esk_schema_identity_fini(&identity);
    return err;
}

enum esk_err esk_schema_identify(enum esk_schema_type type, struct esk_schema_source source,
                                 bool is_lenient, struct esk_schema_identity *identity,
                                 struct esk_error *error) {
    identity->canonical.size = identity->details.size = identity->missing.size = 0;
    if (esk_looks_like_utf16(source.text)) {
        return esk_fail(error, ESK_ERR_INVALID, "schema: the text is UTF-16 and must be UTF-8");
    }
    for (size_t i = 0; i < KIND_COUNT; i++) {
        if (kinds[i].type == type) {
            return kinds[i].identify(&source, is_lenient, identity, error);
        }
    }
    return esk_fail(error, ESK_ERR_INVALID, "unknown kind of schema %d", (int)type);
}

enum esk_err esk_schema_backward(enum esk_schema_type type, struct esk_schema_source newer,
                                 struct esk_schema_source older, struct esk_error *error) {
    for (size_t i = 0; i < KIND_COUNT; i++) {
        if (kinds[i].type == type) {
            return kinds[i].backward(&newer, &older, error);
        }
    }
    return esk_fail(error, ESK_ERR_INVALID, "unknown kind of schema %d", (int)type);
}

enum esk_err esk_schema_backward_confluent(enum esk_schema_type type,
                                           struct esk_schema_source newer,
                                           struct esk_schema_source older,
                                           struct esk_error *error) {
    if (type == ESK_SCHEMA_PROTOBUF) {
        return eski_protobuf_backward_confluent(&newer, &older, error);
    }
    enum esk_err err = esk_schema_backward(type, newer, older, error);
    return err != ESK_OK && type == ESK_SCHEMA_JSON && eski_json_confluent_accepts(&newer, &older)
               ? ESK_OK
               : err;
}

enum esk_err esk_schema_forward_confluent(enum esk_schema_type type,
                                          struct esk_schema_source reader,
                                          struct esk_schema_source writer,
                                          struct esk_error *error) {
    if (type == ESK_SCHEMA_PROTOBUF) {
        return eski_protobuf_forward_confluent(&reader, &writer, error);
    }
    return esk_schema_backward_confluent(type, reader, writer, error);
}

enum esk_err eski_incompatible(struct esk_error *error, const char *format, ...) {
    char text[ESK_ERROR_TEXT_BYTES];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    return esk_fail(error, ESK_ERR_CONFLICT, "backward-incompatible: %s", text);
}

/* --- Referenced schemas: error context and canonical forms --- */

enum esk_err eski_wrap_reference(const struct esk_schema_source *source, size_t index,
                                 struct esk_error *error, enum esk_err err) {
    if (err != ESK_OK && index < source->reference_count) {
        struct esk_slice name = source->references[index].name;
        esk_wrap(error, "schema, reference '%.*s'", name.size > 200 ? 200 : (int)name.size,
                 (const char *)name.data);
    }
    return err;
}

struct esk_buffer *eski_forms_add(struct eski_forms *forms, struct esk_slice name) {
    if (forms->count == forms->capacity) {
        forms->capacity = forms->capacity ? 2 * forms->capacity : 8;
        forms->forms = esk_realloc(forms->forms, forms->capacity * sizeof *forms->forms);
    }
    struct eski_canonical_form *form = &forms->forms[forms->count++];
    form->name = name;
    esk_buffer_init(&form->text);
    return &form->text;
}

static int compare_forms(const void *a, const void *b) {
    return esk_slice_compare(((const struct eski_canonical_form *)a)->name,
                             ((const struct eski_canonical_form *)b)->name);
}

void eski_forms_append(struct eski_forms *forms, struct esk_buffer *canonical) {
    if (forms->count > 0) {
        qsort(forms->forms, forms->count, sizeof *forms->forms, compare_forms);
    }
    for (size_t i = 0; i < forms->count; i++) {
        const struct eski_canonical_form *form = &forms->forms[i];
        esk_buffer_u8(canonical, 0); /* A separator that occurs in no canonical text. */
        esk_buffer_uvarint(canonical, form->name.size);
        eski_append(canonical, form->name);
        esk_buffer_uvarint(canonical, form->text.size);
        eski_append(canonical, esk_buffer_slice(&form->text));
    }
}

void eski_forms_fini(struct eski_forms *forms) {
    for (size_t i = 0; i < forms->count; i++) {
        esk_buffer_fini(&forms->forms[i].text);
    }
    free(forms->forms);
}
