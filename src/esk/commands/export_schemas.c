/* SPDX-License-Identifier: Apache-2.0 */
/* Collects the schemas of an export. The topic's own subjects are read before the records. Other
 * subjects, such as those named after a record's type, are found by the ids in the records. Any
 * bytes that begin with a zero look like an id, and an import may rewrite a carried id, so such a
 * schema is carried only if it can decode the record. */
#include "esk/commands/export_private.h"

#include <inttypes.h>
#include <stdlib.h>

#define UNKNOWN_GUIDS_MAX 1000 /* Each GUID costs a request, so esk gives up after so many. */

struct place {
    const char *subject;
    uint32_t version;
};

void eski_export_schemas_init(struct eski_export_schemas *schemas, struct esk_retry *retry,
                              const char *topic) {
    *schemas =
        (struct eski_export_schemas){.topic = topic, .carried.retry = retry, .tried.retry = retry};
}

void eski_export_schemas_fini(struct eski_export_schemas *schemas) {
    esk_schema_list_fini(&schemas->carried);
    esk_schema_list_fini(&schemas->tried);
    esk_map_fini(&schemas->settled);
    esk_u64_map_fini(&schemas->registered);
    esk_schema_workspace_fini(&schemas->workspace);
}

static int fetch_subject(struct eski_export_schemas *schemas, bool is_key) {
    struct esk_tool_versions versions;
    char *subject = esk_text_format("%s-%s", schemas->topic, is_key ? "key" : "value");
    int code = esk_schema_list_fetch_subject(&schemas->carried, subject, true, &versions);
    for (size_t i = 0; i < versions.count; i++) {
        versions.schemas[i]->is_of_keys |= is_key;
        versions.schemas[i]->is_of_values |= !is_key;
    }
    schemas->expects_ids |= !is_key && versions.count > 0;
    if (code == ESK_EXIT_DONE && versions.is_incomplete) {
        schemas->is_hidden[is_key] = true;
        (void)esk_print_error(0,
                              "the export lacks schemas of the subject %s, because this key may "
                              "not read them or their references",
                              subject);
    }
    free(subject);
    return code;
}

/* Gives each schema that is not in the first line yet its subject's own settings. */
static int fetch_settings(struct eski_export_schemas *schemas) {
    struct esk_schema_list *carried = &schemas->carried;
    struct esk_map by_subject = {0};
    int code = ESK_EXIT_DONE;
    for (size_t i = schemas->head_count; code == ESK_EXIT_DONE && i < carried->count; i++) {
        struct esk_tool_schema *schema = carried->schemas[i];
        const struct esk_tool_schema *earlier =
            esk_map_put(&by_subject, esk_slice_text(schema->subject), schema);
        if (earlier != nullptr) {
            schema->settings = earlier->settings;
        } else {
            code = esk_schema_list_fetch_settings(carried, schema->subject, &schema->settings);
        }
    }
    esk_map_fini(&by_subject);
    return code;
}

int eski_export_schemas_fetch(struct eski_export_schemas *schemas) {
    int code = fetch_subject(schemas, true);
    code = code == ESK_EXIT_DONE ? fetch_subject(schemas, false) : code;
    code = code == ESK_EXIT_DONE ? fetch_settings(schemas) : code;
    schemas->head_count = schemas->carried.count;
    return code;
}

/* --- The schemas of other subjects --- */

/* Prefers the subjects in which the validation of this topic would look. */
static int rank_of(const struct eski_export_schemas *schemas, const char *subject) {
    return eski_subject_suffix(subject, schemas->topic) != nullptr
               ? 2
               : strchr(subject, '-') == nullptr;
}

/* One listing saves a request for each of the many numbers that binary records may begin with. */
static int list_registry(struct eski_export_schemas *schemas) {
    struct esk_schema_list *tried = &schemas->tried;
    struct esk_json_value root, row;
    schemas->has_listed = true;
    int code =
        esk_schema_list_call(tried, "GET", "/schemas?deleted=true", esk_slice(nullptr, 0), &root);
    struct esk_json_iterator each = esk_json_field_elements(&root, "schemas");
    while (code == ESK_EXIT_DONE && esk_json_next_element(&each, &row)) {
        uint64_t id = esk_json_field_number(&row, "id");
        const struct place *old = esk_u64_map_get(&schemas->registered, id);
        struct place *place = esk_arena_alloc(&tried->arena, sizeof *place);
        place->subject = esk_arena_text(&tried->arena, esk_json_field_text(&row, "subject"));
        place->version = (uint32_t)esk_json_field_number(&row, "version");
        if (old == nullptr || rank_of(schemas, place->subject) > rank_of(schemas, old->subject)) {
            esk_u64_map_put(&schemas->registered, id, place);
        }
    }
    return code;
}

static int carry_id(struct eski_export_schemas *schemas, const struct esk_schema_frame *frame,
                    struct esk_tool_schema **schema) {
    struct esk_error error;
    int code = schemas->has_listed ? ESK_EXIT_DONE : list_registry(schemas);
    const struct place *place = esk_u64_map_get(&schemas->registered, frame->id);
    if (code != ESK_EXIT_DONE || place == nullptr) {
        return code;
    }
    code = esk_schema_list_fetch(&schemas->tried, place->subject, place->version, schema);
    if (*schema == nullptr) {
        esk_u64_map_remove(&schemas->registered, frame->id);
        return code;
    }
    const struct esk_schema_codec *codec = esk_tool_schema_codec(*schema);
    struct esk_buffer json = {0};
    bool fits = codec == nullptr ||
                esk_schema_read(codec, &schemas->workspace, frame, &json, &error) == ESK_OK;
    esk_buffer_fini(&json);
    *schema = nullptr;
    return fits ? esk_schema_list_fetch(&schemas->carried, place->subject, place->version, schema)
                : ESK_EXIT_DONE;
}

static int carry_guid(struct eski_export_schemas *schemas, const struct esk_schema_frame *frame,
                      struct esk_tool_schema **schema) {
    if (schemas->unknown_guid_count == UNKNOWN_GUIDS_MAX) {
        return ESK_EXIT_DONE;
    }
    int code = esk_schema_list_fetch_named(&schemas->carried, frame, schema);
    esk_map_put(&schemas->settled, frame->name, schemas);
    schemas->unknown_guid_count += *schema == nullptr;
    return code;
}

static bool is_settled(struct eski_export_schemas *schemas, struct esk_slice name) {
    for (; schemas->indexed_count < schemas->carried.count; schemas->indexed_count++) {
        const struct esk_tool_schema *schema = schemas->carried.schemas[schemas->indexed_count];
        uint8_t room[ESK_SCHEMA_NAME_BYTES_MAX];
        esk_map_put(&schemas->settled, esk_tool_schema_name(schema, false, room), schemas);
        esk_map_put(&schemas->settled, esk_tool_schema_name(schema, true, room), schemas);
    }
    return esk_map_get(&schemas->settled, name) != nullptr;
}

static int note_part(struct eski_export_schemas *schemas, const struct esk_tool_record *record,
                     bool is_key) {
    struct esk_schema_frame frame;
    struct esk_tool_schema *schema = nullptr;
    if (!esk_tool_record_frame(record, is_key, &frame) || is_settled(schemas, frame.name)) {
        return ESK_EXIT_DONE;
    }
    int code =
        frame.guid ? carry_guid(schemas, &frame, &schema) : carry_id(schemas, &frame, &schema);
    schemas->is_incomplete |= schema == nullptr && schemas->is_hidden[is_key];
    if (code == ESK_EXIT_DONE && schema == nullptr && !schemas->has_warned &&
        (frame.guid != nullptr || (schemas->expects_ids && !is_key))) {
        char name[ESK_SCHEMA_FRAME_TEXT_BYTES];
        schemas->has_warned = true;
        schemas->is_incomplete |= !esk_session_is_admin(schemas->carried.retry->session);
        (void)esk_print_error(0,
                              "partition %" PRId64 ", offset %" PRId64
                              ": the export lacks the schema with the %s, because this key can "
                              "read no such schema that fits the record",
                              record->partition, record->offset,
                              esk_schema_frame_text(&frame, name));
    }
    return code;
}

int eski_export_schemas_note(struct eski_export_schemas *schemas,
                             const struct esk_tool_record *record) {
    int code = note_part(schemas, record, true);
    return code == ESK_EXIT_DONE ? note_part(schemas, record, false) : code;
}

/* With whole subjects, the first import gives a shared subject its true newest version, and later
 * imports of other topics have nothing to add. */
int eski_export_schemas_complete(struct eski_export_schemas *schemas, uint64_t *id_max) {
    struct esk_schema_list *carried = &schemas->carried;
    struct esk_map seen = {0};
    struct esk_json_value root = {.type = ESK_JSON_NULL};
    int code = ESK_EXIT_DONE;
    for (size_t i = 0; code == ESK_EXIT_DONE && i < carried->count; i++) {
        const struct esk_tool_schema *schema = carried->schemas[i];
        struct esk_tool_versions versions;
        if (esk_map_put(&seen, esk_slice_text(schema->subject), schemas) == nullptr &&
            !schema->is_of_keys && !schema->is_of_values) {
            code = esk_schema_list_fetch_subject(carried, schema->subject, true, &versions);
        }
    }
    esk_map_fini(&seen);
    code = code == ESK_EXIT_DONE ? fetch_settings(schemas) : code;
    if (code == ESK_EXIT_DONE && carried->count > 0) {
        char *path = esk_text_format("/schemas/ids/%u?fetchMaxId=true", carried->schemas[0]->id);
        code = esk_schema_list_call(carried, "GET", path, esk_slice(nullptr, 0), &root);
        free(path);
    }
    *id_max = esk_json_field_number(&root, "maxId");
    return code;
}
