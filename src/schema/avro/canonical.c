/* SPDX-License-Identifier: Apache-2.0 */
/* Writes the canonical form of an Avro schema, modelled on the specification's Parsing Canonical
 * Form. Primitive types are bare names, full names replace namespaces, `doc` and `order` are
 * dropped, attributes have a fixed order, and a named type is defined once and then referenced by
 * name. Unlike in the specification, attributes that clients use are kept: defaults, aliases,
 * logical types and custom attributes. The same form with `doc` and `order` serves as the details
 * of a schema's identity, and as its resolved form. */
#include "schema/avro/avro_private.h"
#include "wire/json/copy.h"

#include <stdlib.h>

/* A type is defined where it is first used, so a chain of names nests deeper than the text. */
#define DEPTH_MAX 500

struct canonical {
    struct esk_json_writer writer;
    struct esk_map written; /* The full names of the types already defined in the output. */
    bool has_details;
    unsigned depth;
    bool is_too_deep;
};

struct attribute {
    struct esk_slice key;
    struct esk_json_value value;
};

static void write_type(struct canonical *canonical, const struct eski_avro *type,
                       struct esk_slice space);

static bool is_one_of(struct esk_slice key, const char *const *names) {
    for (; *names != nullptr; names++) {
        if (esk_slice_equal(key, esk_slice_text(*names))) {
            return true;
        }
    }
    return false;
}

static int compare_attributes(const void *a, const void *b) {
    return esk_slice_compare(((const struct attribute *)a)->key,
                             ((const struct attribute *)b)->key);
}

/* Returns the object's attributes that are not in `known`, sorted by key. The caller frees the
 * array. */
static struct attribute *read_attributes(const struct esk_json_value *object,
                                         const char *const *known, size_t *count) {
    struct esk_json_iterator iterator = esk_json_each(object);
    struct attribute *attributes = esk_alloc((esk_json_count(object) + 1) * sizeof *attributes);
    struct attribute attribute;
    *count = 0;
    while (*count < esk_json_count(object) &&
           esk_json_next_field(&iterator, &attribute.key, &attribute.value)) {
        if (!is_one_of(attribute.key, known)) {
            attributes[(*count)++] = attribute;
        }
    }
    qsort(attributes, *count, sizeof *attributes, compare_attributes);
    return attributes;
}

static void write_attributes(struct canonical *canonical, const struct attribute *attributes,
                             size_t count) {
    for (size_t i = 0; i < count; i++) {
        esk_json_write_key_bytes(&canonical->writer, attributes[i].key);
        esk_json_copy(&canonical->writer, &attributes[i].value, ESK_JSON_BY_KEY);
    }
}

static bool find_detail(const struct canonical *canonical, const struct esk_json_value *object,
                        const char *key, struct esk_json_value *value) {
    const char *implied = strcmp(key, "order") == 0 ? "ascending" : "";
    return canonical->has_details && esk_json_find(object, key, value) &&
           value->type == ESK_JSON_STRING &&
           !esk_slice_equal(value->string, esk_slice_text(implied));
}

/* Writes `doc` or `order` if details are wanted and the attribute says anything. */
static void write_detail(struct canonical *canonical, const struct esk_json_value *object,
                         const char *key) {
    struct esk_json_value value;
    if (find_detail(canonical, object, key, &value)) {
        esk_json_write_key(&canonical->writer, key);
        esk_json_write_string(&canonical->writer, value.string);
    }
}

static void write_names(struct canonical *canonical, const char *key,
                        const struct eski_avro_names *names) {
    esk_json_write_key(&canonical->writer, key);
    esk_json_open_array(&canonical->writer);
    for (size_t i = 0; i < names->count; i++) {
        esk_json_write_string(&canonical->writer, names->names[i]);
    }
    esk_json_close_array(&canonical->writer);
}

static void write_field(struct canonical *canonical, const struct eski_avro_field *field,
                        struct esk_slice space) {
    static const char *const known[] = {"name",    "type",    "doc",  "order",
                                        "aliases", "default", nullptr};
    struct esk_json_writer *writer = &canonical->writer;
    size_t count;
    struct attribute *attributes = read_attributes(&field->source, known, &count);
    esk_json_open_object(writer);
    esk_json_write_key(writer, "name");
    esk_json_write_string(writer, field->name);
    esk_json_write_key(writer, "type");
    write_type(canonical, field->type, space);
    write_detail(canonical, &field->source, "doc");
    write_detail(canonical, &field->source, "order");
    if (field->has_default) {
        esk_json_write_key(writer, "default");
        esk_json_copy(writer, &field->default_value, ESK_JSON_BY_KEY);
    }
    if (field->aliases.count > 0) {
        write_names(canonical, "aliases", &field->aliases);
    }
    write_attributes(canonical, attributes, count);
    esk_json_close_object(writer);
    free(attributes);
}

static void write_named(struct canonical *canonical, const struct eski_avro *type,
                        struct esk_slice outer) {
    struct esk_json_writer *writer = &canonical->writer;
    size_t last = eski_avro_last_part(type->full_name);
    struct esk_slice space = esk_slice(type->full_name.data, last > 0 ? last - 1 : 0);
    esk_json_write_key(writer, "name");
    esk_json_write_string(writer, type->full_name);
    /* Write an empty namespace explicitly, or the type would inherit the enclosing namespace. */
    if (space.size == 0 && outer.size > 0) {
        esk_json_write_key(writer, "namespace");
        esk_json_write_string(writer, esk_slice_text(""));
    }
    if (type->kind == ESKI_AVRO_RECORD) {
        esk_json_write_key(writer, "fields");
        esk_json_open_array(writer);
        for (size_t i = 0; i < type->field_count; i++) {
            write_field(canonical, &type->fields[i], space);
        }
        esk_json_close_array(writer);
    } else if (type->kind == ESKI_AVRO_ENUM) {
        write_names(canonical, "symbols", &type->symbols);
        if (type->default_symbol.size > 0) {
            esk_json_write_key(writer, "default");
            esk_json_write_string(writer, type->default_symbol);
        }
    } else {
        esk_json_write_key(writer, "size");
        esk_json_write_uint64(writer, type->size_bytes);
    }
    if (type->aliases.count > 0) {
        write_names(canonical, "aliases", &type->aliases);
    }
}

static void write_object(struct canonical *canonical, const struct eski_avro *type,
                         struct esk_slice space) {
    static const char *const known[] = {"type",    "name",   "namespace", "doc",
                                        "aliases", "fields", "symbols",   "size",
                                        "items",   "values", "default",   nullptr};
    static const char *const known_and_scale[] = {
        "type", "name",  "namespace", "doc",     "aliases", "fields", "symbols",
        "size", "items", "values",    "default", "scale",   nullptr};
    struct esk_json_writer *writer = &canonical->writer;
    struct esk_json_value kind, doc;
    size_t count;
    struct attribute *attributes = read_attributes(
        &type->source, type->precision > 0 && type->scale == 0 ? known_and_scale : known, &count);
    if (type->kind <= ESKI_AVRO_STRING && count == 0 &&
        !find_detail(canonical, &type->source, "doc", &doc)) {
        esk_json_write_string(writer, esk_slice_text(eski_avro_kind_names[type->kind]));
        free(attributes);
        return;
    }
    esk_json_open_object(writer);
    esk_json_write_key(writer, "type");
    (void)esk_json_find(&type->source, "type", &kind); /* Keep "error" distinct from "record". */
    esk_json_write_string(writer, kind.string);
    write_detail(canonical, &type->source, "doc");
    if (type->kind == ESKI_AVRO_ARRAY || type->kind == ESKI_AVRO_MAP) {
        esk_json_write_key(writer, type->kind == ESKI_AVRO_ARRAY ? "items" : "values");
        write_type(canonical, type->element, space);
    } else if (type->kind > ESKI_AVRO_STRING) {
        write_named(canonical, type, space);
    }
    write_attributes(canonical, attributes, count);
    esk_json_close_object(writer);
    free(attributes);
}

static void write_type(struct canonical *canonical, const struct eski_avro *type,
                       struct esk_slice space) {
    struct esk_json_writer *writer = &canonical->writer;
    if (type->kind == ESKI_AVRO_UNION) {
        esk_json_open_array(writer);
        for (size_t i = 0; i < type->branch_count; i++) {
            write_type(canonical, type->branches[i], space);
        }
        esk_json_close_array(writer);
    } else if (type->source.type != ESK_JSON_OBJECT) {
        esk_json_write_string(writer, esk_slice_text(eski_avro_kind_names[type->kind]));
    } else if (type->full_name.size > 0 &&
               esk_map_put(&canonical->written, type->full_name, canonical) != nullptr) {
        esk_json_write_string(writer, type->full_name);
    } else if (canonical->depth == DEPTH_MAX) {
        canonical->is_too_deep = true;
    } else {
        canonical->depth++;
        write_object(canonical, type, space);
        canonical->depth--;
    }
}

/* Writes the root type. The types of `apart` stay in their references, whose forms follow. */
static enum esk_err write_schema(const struct eski_avro_schema *schema,
                                 const struct esk_schema_source *apart, bool has_details,
                                 struct esk_buffer *out, struct esk_error *error) {
    struct canonical state = {.has_details = has_details};
    struct eski_forms forms = {0};
    esk_map_init(&state.written);
    for (size_t i = 0; apart != nullptr && i < apart->reference_count; i++) {
        state.writer = esk_json_writer(eski_forms_add(&forms, apart->references[i].name));
        write_type(&state, schema->roots[i], esk_slice(nullptr, 0));
    }
    state.writer = esk_json_writer(out);
    write_type(&state, schema->root, esk_slice(nullptr, 0));
    eski_forms_append(&forms, out);
    esk_map_fini(&state.written);
    eski_forms_fini(&forms);
    return state.is_too_deep ? esk_fail(error, ESK_ERR_INVALID,
                                        "schema: its types nest more than %d deep", DEPTH_MAX)
                             : ESK_OK;
}

enum esk_err eski_avro_identify(const struct esk_schema_source *source, bool is_lenient,
                                struct esk_schema_identity *identity, struct esk_error *error) {
    struct eski_avro_schema schema;
    enum esk_err err = eski_avro_init(&schema, source, is_lenient, error);
    err = err ? err : write_schema(&schema, source, false, &identity->canonical, error);
    err = err ? err : write_schema(&schema, source, true, &identity->details, error);
    eski_avro_fini(&schema);
    return err;
}

enum esk_err esk_schema_avro_resolved(struct esk_schema_source source, struct esk_buffer *out,
                                      struct esk_error *error) {
    struct eski_avro_schema schema;
    enum esk_err err = eski_avro_init(&schema, &source, true, error);
    err = err ? err : write_schema(&schema, nullptr, true, out, error);
    eski_avro_fini(&schema);
    return err;
}
