/* SPDX-License-Identifier: Apache-2.0 */
/* Loads a JSON Schema with its referenced documents and writes its canonical form. */
#include "schema/json/schema_private.h"

#include <stdlib.h>

#define ARENA_BYTES_MIN ((size_t)1 << 20)
#define ARENA_FACTOR 64 /* Arena bytes allowed for each byte of text. */

void *eski_json_schema_alloc(struct eski_json_schema *schema, size_t size) {
    void *memory = esk_arena_alloc(&schema->arena, size);
    if (memory == nullptr) {
        esk_error_set(schema->error, ESK_ERR_TOO_LARGE,
                      "schema: it is too large; use fewer types and fields");
    }
    return memory;
}

enum esk_err eski_json_schema_add_dynamic(struct eski_json_schema *schema, struct esk_slice name,
                                          const struct esk_json_value *object) {
    struct eski_json_dynamic *dynamic = esk_map_get(&schema->dynamic, name);
    if (dynamic == nullptr) {
        dynamic = eski_json_schema_alloc(schema, sizeof *dynamic);
        if (dynamic == nullptr) {
            return ESK_ERR_TOO_LARGE;
        }
        esk_map_put(&schema->dynamic, name, dynamic);
    }
    dynamic->count++;
    dynamic->is_root |= object->container[0] == schema->root.container[0] &&
                        object->container[1] == schema->root.container[1];
    return ESK_OK;
}

/* Registers a document and walks it. A reference is registered under its name, both as given and
 * resolved against the main text's URI. The walk also registers the document under its own id. */
static enum esk_err add_document(struct eski_json_schema *schema,
                                 const struct esk_schema_source *source, size_t index,
                                 struct esk_slice base) {
    uint8_t bytes[ESKI_URI_ROOM];
    struct eski_json_resource *resource = eski_json_schema_alloc(schema, sizeof *resource);
    if (resource == nullptr) {
        return ESK_ERR_TOO_LARGE;
    }
    *resource = (struct eski_json_resource){
        .uri = esk_slice("", 0), .root = schema->texts[index].root, .draft = ESKI_JSON_DRAFT_2020};
    if (index < source->reference_count) {
        struct esk_slice name = eski_uri_document(source->references[index].name);
        struct esk_slice uri = eski_uri_resolve(bytes, base, name);
        resource->uri = name;
        esk_map_put(&schema->resources, name, resource);
        if (uri.data != nullptr) {
            esk_map_put(&schema->resources, uri, resource);
        }
    }
    enum esk_err err = eski_json_schema_walk(schema, &resource->root, resource, nullptr);
    schema->draft = resource->draft; /* The main text is added last, so its draft remains. */
    return err;
}

static enum esk_err load(struct eski_json_schema *schema, const struct esk_schema_source *source) {
    size_t count = source->reference_count + 1;
    enum esk_err err = ESK_OK;
    for (size_t i = 0; err == ESK_OK && i < count; i++) {
        schema->text_count = i + 1;
        err = eski_json_text_init(
            &schema->texts[i],
            i < source->reference_count ? source->references[i].text : source->text, schema->error);
        err = eski_wrap_reference(source, i, schema->error, err);
    }
    if (err) {
        return err;
    }
    struct esk_json_value id;
    schema->root = schema->texts[count - 1].root;
    bool has_id = esk_json_find(&schema->root, "$id", &id) && id.type == ESK_JSON_STRING;
    for (size_t i = 0; err == ESK_OK && i < count; i++) {
        schema->main_links = schema->waiting_end;
        err = add_document(schema, source, i, has_id ? id.string : esk_slice("", 0));
        err = eski_wrap_reference(source, i, schema->error, err);
    }
    return err ? err : eski_json_schema_link(schema);
}

enum esk_err eski_json_schema_init(struct eski_json_schema *schema,
                                   const struct esk_schema_source *source, bool is_lenient,
                                   struct esk_error *error) {
    size_t size = source->text.size;
    memset(schema, 0, sizeof *schema);
    for (size_t i = 0; i < source->reference_count; i++) {
        size += source->references[i].text.size;
    }
    schema->error = error;
    schema->is_lenient = is_lenient;
    schema->waiting_end = &schema->waiting;
    schema->texts = esk_alloc_zeroed(source->reference_count + 1, sizeof *schema->texts);
    esk_arena_init(&schema->arena, ARENA_BYTES_MIN + ARENA_FACTOR * size);
    esk_map_init(&schema->resources);
    esk_map_init(&schema->anchors);
    esk_map_init(&schema->dynamic);
    esk_map_init(&schema->links);
    esk_map_init(&schema->tables);
    esk_map_init(&schema->walked);
    return load(schema, source);
}

void eski_json_schema_fini(struct eski_json_schema *schema) {
    eski_json_schema_tables_fini(schema);
    esk_map_fini(&schema->resources);
    esk_map_fini(&schema->anchors);
    esk_map_fini(&schema->dynamic);
    esk_map_fini(&schema->links);
    esk_map_fini(&schema->walked);
    esk_arena_fini(&schema->arena);
    for (size_t i = 0; i < schema->text_count; i++) {
        eski_json_text_fini(&schema->texts[i]);
    }
    free(schema->texts);
}

enum esk_err eski_json_schema_identify(const struct esk_schema_source *source, bool is_lenient,
                                       struct esk_schema_identity *identity,
                                       struct esk_error *error) {
    struct eski_json_schema schema;
    struct eski_forms forms = {0};
    enum esk_err err = eski_json_schema_init(&schema, source, is_lenient, error);
    if (err == ESK_OK) {
        for (size_t i = 0; i < source->reference_count; i++) {
            eski_json_canonical(eski_forms_add(&forms, source->references[i].name),
                                &schema.texts[i].root);
        }
        eski_json_canonical(&identity->canonical, &schema.root);
        eski_forms_append(&forms, &identity->canonical);
        eski_forms_fini(&forms);
        eski_append(&identity->missing, schema.missing_uri);
    }
    eski_json_schema_fini(&schema);
    return err;
}
