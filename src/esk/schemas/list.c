/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps schemas, and converts them from and to JSON. An export is untrusted, so a reference may
 * lead only to an earlier schema, which rules out cycles. */
#include "esk/schemas/list.h"

#include "base/min_max.h"
#include "wire/json/members.h"

#include <stdlib.h>

void esk_schema_list_fini(struct esk_schema_list *list) {
    for (size_t i = 0; i < list->count; i++) {
        esk_schema_codec_destroy(list->schemas[i]->codec);
    }
    free(list->schemas);
    esk_map_fini(&list->by_version);
    esk_arena_fini(&list->arena);
    esk_json_document_destroy(list->document);
}

static char *version_key(const char *subject, uint32_t version) {
    return esk_text_format("%u %s", version, subject);
}

struct esk_tool_schema *esk_schema_list_find(const struct esk_schema_list *list,
                                             const char *subject, uint32_t version) {
    char *key = version_key(subject, version);
    struct esk_tool_schema *schema = esk_map_get(&list->by_version, esk_slice_text(key));
    free(key);
    return schema;
}

bool esk_schema_list_add(struct esk_schema_list *list, struct esk_tool_schema *schema) {
    for (size_t i = 0; i < schema->reference_count; i++) {
        struct esk_tool_reference *reference = &schema->references[i];
        reference->target = esk_schema_list_find(list, reference->subject, reference->version);
        if (reference->target == nullptr || reference->target->depth >= ESK_TOOL_REFERENCES_MAX) {
            return false;
        }
        schema->depth = ESK_MAX(schema->depth, reference->target->depth + 1);
    }
    if (esk_schema_list_find(list, schema->subject, schema->version) == nullptr) {
        char *key = version_key(schema->subject, schema->version);
        esk_map_put(&list->by_version, esk_slice_text(key), schema);
        free(key);
    }
    list->schemas = esk_realloc(list->schemas, (list->count + 1) * sizeof(void *));
    list->schemas[list->count++] = schema;
    return true;
}

/* --- Reading --- */

/* Returns 0 unless the field is a valid id or version. */
static uint32_t number_of(const struct esk_json_value *object, const char *name) {
    uint64_t number = esk_json_field_number(object, name);
    return number <= INT32_MAX ? (uint32_t)number : 0;
}

static struct esk_slice text_of(struct esk_schema_list *list, const struct esk_json_value *object,
                                const char *name) {
    struct esk_slice text = esk_json_field_text(object, name);
    return text.size > 0 ? esk_slice(esk_arena_text(&list->arena, text), text.size)
                         : esk_slice("", 0);
}

const char *esk_tool_normalize_of(const struct esk_json_value *object) {
    struct esk_json_value value;
    if (!esk_json_find(object, "normalize", &value) || value.type != ESK_JSON_BOOL) {
        return "";
    }
    return value.boolean ? "true" : "false";
}

struct esk_tool_schema *esk_schema_list_parse(struct esk_schema_list *list,
                                              const struct esk_json_value *object) {
    struct esk_tool_schema *schema = esk_arena_alloc(&list->arena, sizeof *schema);
    struct esk_json_value element;
    *schema = (struct esk_tool_schema){
        .subject = (const char *)text_of(list, object, "subject").data,
        .version = number_of(object, "version"),
        .id = number_of(object, "id"),
        .is_deleted = esk_json_field_bool(object, "deleted"),
        .is_of_keys = esk_json_field_bool(object, "of_keys"),
        .is_of_values = esk_json_field_bool(object, "of_values"),
        .settings = {.compatibility = (const char *)text_of(list, object, "compatibility").data,
                     .mode = (const char *)text_of(list, object, "mode").data,
                     .normalize = esk_tool_normalize_of(object)},
        .type = ESK_SCHEMA_AVRO,
        .text = text_of(list, object, "schema"),
    };
    schema->has_guid = esk_schema_guid_parse(esk_json_field_text(object, "guid"), schema->guid);
    size_t count = esk_json_find(object, "references", &element) ? esk_json_count(&element) : 0;
    struct esk_slice label = esk_json_field_text(object, "schemaType");
    if (*schema->subject == '\0' || schema->version == 0 || schema->id == 0 ||
        schema->text.size == 0 || count > ESK_TOOL_REFERENCES_MAX ||
        (label.size > 0 && !esk_schema_type_from_label(label, &schema->type))) {
        return nullptr;
    }
    schema->references = esk_arena_alloc_array(&list->arena, count + 1, sizeof *schema->references);
    struct esk_json_iterator each = esk_json_field_elements(object, "references");
    while (esk_json_next_element(&each, &element)) {
        schema->references[schema->reference_count++] = (struct esk_tool_reference){
            .name = text_of(list, &element, "name"),
            .subject = (const char *)text_of(list, &element, "subject").data,
            .version = number_of(&element, "version"),
        };
    }
    return schema;
}

enum esk_err esk_schema_list_read(struct esk_schema_list *list, const struct esk_json_value *line,
                                  struct esk_error *error) {
    struct esk_json_iterator each = esk_json_field_elements(line, "schemas");
    struct esk_json_value element;
    for (size_t i = 0; esk_json_next_element(&each, &element); i++) {
        struct esk_tool_schema *schema = esk_schema_list_parse(list, &element);
        if (schema == nullptr || !esk_schema_list_add(list, schema)) {
            return esk_fail(error, ESK_ERR_INVALID, "schemas[%zu] %s; export the topic again", i,
                            schema == nullptr ? "lacks a valid subject, version, id, type or text"
                                              : "refers to a schema that does not precede it");
        }
    }
    return ESK_OK;
}

/* --- Writing --- */

static void write_version(const struct esk_tool_schema *schema, struct esk_json_writer *writer) {
    esk_json_add_text(writer, "subject", schema->subject);
    esk_json_add_uint64(writer, "version", schema->version);
}

static void write_if_true(struct esk_json_writer *writer, const char *name, bool is_set) {
    if (is_set) {
        esk_json_write_key(writer, name);
        esk_json_write_bool(writer, true);
    }
}

void esk_tool_schema_write(const struct esk_tool_schema *schema, bool uses_copies,
                           struct esk_json_writer *writer) {
    esk_json_add_text(writer, "schemaType", esk_schema_type_label(schema->type));
    esk_json_add_string(writer, "schema", schema->text);
    esk_json_write_key(writer, "references");
    esk_json_open_array(writer);
    for (size_t i = 0; i < schema->reference_count; i++) {
        const struct esk_tool_reference *reference = &schema->references[i];
        esk_json_open_object(writer);
        esk_json_add_string(writer, "name", reference->name);
        write_version(uses_copies ? reference->target->copy : reference->target, writer);
        esk_json_close_object(writer);
    }
    esk_json_close_array(writer);
}

void esk_schema_list_write(const struct esk_schema_list *list, size_t first,
                           struct esk_buffer *out) {
    struct esk_json_writer writer = esk_json_writer(out);
    esk_json_open_array(&writer);
    for (size_t i = first; i < list->count; i++) {
        const struct esk_tool_schema *schema = list->schemas[i];
        esk_json_open_object(&writer);
        write_version(schema, &writer);
        esk_json_add_uint64(&writer, "id", schema->id);
        if (schema->has_guid) {
            char guid[ESK_SCHEMA_GUID_TEXT_BYTES];
            esk_schema_guid_text(schema->guid, guid);
            esk_json_add_text(&writer, "guid", guid);
        }
        write_if_true(&writer, "deleted", schema->is_deleted);
        write_if_true(&writer, "of_keys", schema->is_of_keys);
        write_if_true(&writer, "of_values", schema->is_of_values);
        if (*schema->settings.compatibility != '\0') {
            esk_json_add_text(&writer, "compatibility", schema->settings.compatibility);
        }
        if (*schema->settings.mode != '\0') {
            esk_json_add_text(&writer, "mode", schema->settings.mode);
        }
        if (*schema->settings.normalize != '\0') {
            esk_json_write_key(&writer, "normalize");
            esk_json_write_bool(&writer, strcmp(schema->settings.normalize, "true") == 0);
        }
        esk_tool_schema_write(schema, false, &writer);
        esk_json_close_object(&writer);
    }
    esk_json_close_array(&writer);
}
