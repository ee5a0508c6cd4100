/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps the meaning of the schema ids and GUIDs in imported records. Before any record is written,
 * each one that a record names is compared with the broker's registry, or is given a replacement.
 * Keys are never rewritten, because their bytes decide partitions, compaction and joins. */
#include "esk/commands/import_plan_private.h"

#include "base/min_max.h"
#include "model/names.h"

#include <stdlib.h>

/* Binary records may begin with any number, so the remembered ones need a limit. */
#define NAMED_MAX 100000
#define UNCARRIED_MAX 100 /* Each id that the export lacks costs a request. */
#define SAMPLES_MAX 16
#define SAMPLE_BYTES_MAX 11 /* What follows the supposed id in a binary number of 16 bytes. */

/* The values of `is_key`, which also index schemas->named. */
enum { IN_VALUES, IN_KEYS };

/* The keys, or the values, that begin with one id or name one GUID. A binary number looks like an
 * id and a short payload: 20,000,000 in eight bytes begins like the id 1. Samples of the payloads
 * tell the two apart, once the export's last line has given all the schemas. */
struct uses {
    uint64_t count;
    bool is_certain; /* A payload is too long for a number, or a header has the name. */
    bool is_number;  /* The records only seem to name a schema. */
    struct sample {
        uint8_t size, bytes[SAMPLE_BYTES_MAX];
    } samples[SAMPLES_MAX];
};

void eski_import_schemas_fini(struct eski_import_schemas *schemas) {
    esk_schema_list_fini(&schemas->carried);
    esk_schema_list_fini(&schemas->registry);
    esk_map_fini(&schemas->named[IN_VALUES]);
    esk_map_fini(&schemas->named[IN_KEYS]);
    esk_map_fini(&schemas->rewrites);
    esk_arena_fini(&schemas->arena);
}

/* Each payload has the same chance to remain a sample, and every run keeps the same ones. */
static void add_use(struct uses *uses, const struct esk_schema_frame *frame) {
    const struct esk_slice payload = frame->payload;
    uses->is_certain |= frame->indexes.data != nullptr || payload.size > SAMPLE_BYTES_MAX;
    if (uses->is_certain) {
        return;
    }
    uint64_t slot = uses->count++;
    slot = slot < SAMPLES_MAX ? slot : esk_hash128(&slot, sizeof slot, 0).low % uses->count;
    if (slot < SAMPLES_MAX) {
        uses->samples[slot].size = (uint8_t)payload.size;
        memcpy(uses->samples[slot].bytes, payload.data, payload.size);
    }
}

void eski_import_schemas_note(struct eski_import_schemas *schemas,
                              const struct esk_tool_record *record) {
    for (int is_key = 0; is_key < 2; is_key++) {
        struct esk_schema_frame frame;
        if (!esk_tool_record_frame(record, is_key, &frame)) {
            continue;
        }
        struct uses *uses = esk_map_get(&schemas->named[is_key], frame.name);
        if (uses == nullptr && !schemas->has_too_many[is_key]) {
            uses = esk_arena_alloc(&schemas->arena, sizeof *uses);
            *uses = (struct uses){0};
            esk_map_put(&schemas->named[is_key], frame.name, uses);
            schemas->has_too_many[is_key] = schemas->named[is_key].count == NAMED_MAX;
        }
        if (uses != nullptr) {
            add_use(uses, &frame);
        }
    }
}

bool eski_import_schemas_names(const struct eski_import_schemas *schemas,
                               const struct esk_tool_schema *schema, bool is_key, bool is_guid) {
    uint8_t room[ESK_SCHEMA_NAME_BYTES_MAX];
    struct esk_slice name = esk_tool_schema_name(schema, is_guid, room);
    if (name.size == 0) {
        return false;
    }
    const struct uses *uses = esk_map_get(&schemas->named[is_key], name);
    return uses != nullptr ? !uses->is_number : schemas->has_too_many[is_key];
}

/* --- Telling binary numbers from ids --- */

static bool decodes_most(struct esk_tool_schema *schema, const struct uses *uses) {
    const struct esk_schema_codec *codec = esk_tool_schema_codec(schema);
    struct esk_schema_workspace workspace = {0};
    struct esk_buffer json = {0};
    struct esk_error error;
    size_t count = ESK_MIN(uses->count, SAMPLES_MAX), failure_count = 0;
    for (size_t i = 0; codec != nullptr && i < count; i++) {
        const struct esk_slice payload = esk_slice(uses->samples[i].bytes, uses->samples[i].size);
        failure_count += esk_schema_decode(codec, &workspace, payload, &json, &error) != ESK_OK;
    }
    esk_buffer_fini(&json);
    esk_schema_workspace_fini(&workspace);
    return 2 * failure_count <= count;
}

/* An id of the topic's own subject for the keys, or for the values, always counts as an id. Any
 * other counts only if its schema decodes at least half of the samples. */
static void mark_binary_numbers(struct eski_import_schemas *schemas, bool is_key) {
    for (size_t i = 0; i < schemas->carried.count; i++) {
        struct esk_tool_schema *schema = schemas->carried.schemas[i];
        uint8_t room[ESK_SCHEMA_NAME_BYTES_MAX];
        const bool is_guid = false;
        struct uses *uses =
            esk_map_get(&schemas->named[is_key], esk_tool_schema_name(schema, is_guid, room));
        if (uses != nullptr) {
            uses->is_certain |= is_key ? schema->is_of_keys : schema->is_of_values;
            uses->is_number = !uses->is_certain && !decodes_most(schema, uses);
        }
    }
}

static struct esk_schema_frame frame_of(struct esk_slice name) {
    bool is_id = name.size == ESK_SCHEMA_FRAME_BYTES;
    return (struct esk_schema_frame){.id = is_id ? esk_load_u32(name.data + 1) : 0,
                                     .guid = is_id ? nullptr : name.data + 1};
}

/* --- Comparing the ids with the registry --- */

struct findings {
    unsigned conflict_count;
    bool has_key_conflict;
    char unknown[ESK_SCHEMA_FRAME_TEXT_BYTES]; /* The first name that the registry lacks. */
};

static int compare(struct eski_import_schemas *schemas, struct esk_tool_schema *schema,
                   struct esk_slice name, bool is_key, struct findings *findings) {
    const struct esk_schema_frame frame = frame_of(name);
    struct esk_tool_schema *there;
    char text[ESK_SCHEMA_FRAME_TEXT_BYTES];
    int code = esk_schema_list_fetch_named(&schemas->registry, &frame, &there);
    if (code == ESK_EXIT_DONE && there == nullptr && findings->unknown[0] == '\0') {
        (void)esk_schema_frame_text(&frame, findings->unknown);
    }
    if (there != nullptr && !esk_tool_schema_means_same(schema, there)) {
        findings->conflict_count++;
        findings->has_key_conflict |= is_key;
        for (size_t i = 0; is_key && i < schemas->carried.count; i++) {
            schemas->carried.schemas[i]->has_conflict |=
                schemas->carried.schemas[i]->id == frame.id;
        }
        (void)esk_print_error(0,
                              "the schema %s in %s means version %u of %s in the export, but "
                              "another schema on this broker: version %u of %s",
                              esk_schema_frame_text(&frame, text), is_key ? "keys" : "values",
                              schema->version, schema->subject, there->version, there->subject);
    }
    return code;
}

static int compare_with_registry(struct eski_import_schemas *schemas, bool is_key,
                                 struct findings *findings) {
    struct esk_map seen = {0};
    int code = ESK_EXIT_DONE;
    for (size_t i = 0; code == ESK_EXIT_DONE && i < schemas->carried.count * 2; i++) {
        struct esk_tool_schema *schema = schemas->carried.schemas[i / 2];
        bool is_guid = i % 2;
        uint8_t room[ESK_SCHEMA_NAME_BYTES_MAX];
        struct esk_slice name = esk_tool_schema_name(schema, is_guid, room);
        if (eski_import_schemas_names(schemas, schema, is_key, is_guid) &&
            esk_map_put(&seen, name, schema) == nullptr) {
            code = compare(schemas, schema, name, is_key, findings);
        }
    }
    esk_map_fini(&seen);
    return code;
}

static bool has_option(const struct eski_import_schemas *schemas, const char *name) {
    return esk_arguments_number(schemas->registry.retry->session->arguments, name) != 0;
}

static int refuse_conflicts(const struct eski_import_schemas *schemas,
                            const struct findings *findings) {
    if (findings->conflict_count == 0 || has_option(schemas, "allow-schema-conflicts")) {
        return ESK_EXIT_DONE;
    }
    return esk_print_error(
        ESK_EXIT_FAILED, "no record was written, because readers would misread them; %s",
        findings->has_key_conflict
            ? "keys are never rewritten, so import into a broker where their ids are free, or "
              "accept the conflict with --allow-schema-conflicts"
            : "--register-schemas registers the export's schemas and rewrites the ids in values");
}

/* An earlier release's export cannot be compared, so this only warns. */
static int check_old_export(struct eski_import_schemas *schemas) {
    struct esk_slice name;
    void *value;
    size_t position = 0;
    char text[ESK_SCHEMA_FRAME_TEXT_BYTES];
    if (!esk_map_next(&schemas->named[IN_VALUES], &position, &name, &value)) {
        return ESK_EXIT_DONE;
    }
    const struct esk_schema_frame frame = frame_of(name);
    if (has_option(schemas, "register-schemas")) {
        return esk_print_error(ESK_EXIT_FAILED,
                               "this export is from an earlier esk, and has no schemas to "
                               "register; export the topic again, or leave out --register-schemas");
    }
    return esk_print_error(ESK_EXIT_DONE,
                           "this export is from an earlier esk, and has no schemas; if its values "
                           "name schemas, check that those such as the %s mean the same here",
                           esk_schema_frame_text(&frame, text));
}

static bool is_carried(const struct eski_import_schemas *schemas, uint32_t id) {
    for (size_t i = 0; i < schemas->carried.count; i++) {
        if (schemas->carried.schemas[i]->id == id) {
            return true;
        }
    }
    return false;
}

/* An export lacks the schemas that were deleted permanently or hidden from its key, so their ids
 * cannot be compared. --register-schemas may itself have given such an id to another schema. Values
 * count as having ids only if the exported topic has a value subject. */
static int warn_of_uncarried(struct eski_import_schemas *schemas) {
    struct esk_tool_schema *there = nullptr;
    struct esk_slice name;
    bool has_subject = false;
    int code = ESK_EXIT_DONE;
    for (size_t i = 0; i < schemas->carried.count; i++) {
        has_subject |= schemas->carried.schemas[i]->is_of_values;
    }
    size_t position = 0, left = has_subject ? UNCARRIED_MAX : 0;
    for (void *uses; code == ESK_EXIT_DONE && there == nullptr && left > 0 &&
                     esk_map_next(&schemas->named[IN_VALUES], &position, &name, &uses);) {
        const struct esk_schema_frame frame = frame_of(name);
        if (frame.guid == nullptr && !is_carried(schemas, frame.id)) {
            code = esk_schema_list_fetch_named(&schemas->registry, &frame, &there);
            left--;
        }
    }
    if (there != nullptr) {
        return esk_print_error(code,
                               "values name the schema id %u, which the export lacks; "
                               "on this broker it means version %u of %s, so check "
                               "that those records are read correctly",
                               there->id, there->version, there->subject);
    }
    return code;
}

/* --- Replacing the ids --- */

/* Without --register-schemas, a name that already means the schema stays. A repeated import then
 * sends the same bytes, although it has nothing left to register. */
static bool keeps_name(struct eski_import_schemas *schemas, struct esk_tool_schema *schema,
                       struct esk_slice name) {
    const struct esk_schema_frame frame = frame_of(name);
    struct esk_tool_schema *there = nullptr;
    return !has_option(schemas, "register-schemas") &&
           esk_schema_list_fetch_named(&schemas->registry, &frame, &there) == ESK_EXIT_DONE &&
           there != nullptr && esk_tool_schema_means_same(schema, there);
}

static void plan_rewrites(struct eski_import_schemas *schemas) {
    for (size_t i = 0; i < schemas->carried.count * 2; i++) {
        struct esk_tool_schema *schema = schemas->carried.schemas[i / 2];
        bool is_guid = i % 2;
        uint8_t room[ESK_SCHEMA_NAME_BYTES_MAX], new_room[ESK_SCHEMA_NAME_BYTES_MAX];
        if (schema->copy == nullptr ||
            !eski_import_schemas_names(schemas, schema, IN_VALUES, is_guid)) {
            continue;
        }
        struct esk_slice name = esk_tool_schema_name(schema, is_guid, room);
        struct esk_slice new_name = esk_tool_schema_name(schema->copy, is_guid, new_room);
        if (new_name.size == name.size && !keeps_name(schemas, schema, name) &&
            (schema->is_of_values || esk_map_get(&schemas->rewrites, name) == nullptr)) {
            esk_map_put(&schemas->rewrites, name, schema->copy);
            if (!esk_slice_equal(name, new_name)) {
                schemas->digest = esk_hash128(new_name.data, name.size, schemas->digest).low;
            }
        }
    }
}

void eski_import_schemas_rewrite(const struct eski_import_schemas *schemas,
                                 struct esk_tool_record *record, struct esk_arena *arena) {
    struct esk_schema_frame frame;
    const struct esk_tool_schema *copy =
        schemas->digest != 0 && esk_tool_record_frame(record, IN_VALUES, &frame)
            ? esk_map_get(&schemas->rewrites, frame.name)
            : nullptr;
    if (copy == nullptr) {
        return;
    }
    struct esk_slice *holder = &record->value;
    for (size_t i = 0; i < record->header_count; i++) {
        if (record->headers[i].value.data == frame.name.data) {
            holder = &record->headers[i].value;
        }
    }
    uint8_t room[ESK_SCHEMA_NAME_BYTES_MAX];
    uint8_t *bytes = memcpy(esk_arena_alloc(arena, holder->size), holder->data, holder->size);
    memcpy(bytes, esk_tool_schema_name(copy, frame.guid != nullptr, room).data, frame.name.size);
    *holder = esk_slice(bytes, holder->size);
}

/* The keys' schemas are compared again, because only now must the registry have them. */
static int register_all(struct eski_import_schemas *schemas, struct findings *findings) {
    struct esk_error error;
    /* Subjects are named after the topic, and would remain if the broker then refused that name. */
    int code;
    if (esk_topic_name_check(esk_slice_text(schemas->topic), &error) == ESK_OK) {
        code = eski_import_schemas_register(schemas);
    } else {
        code = esk_print_error(ESK_EXIT_FAILED, "%s", error.text);
    }
    if (code != ESK_EXIT_DONE) {
        return esk_print_error(code, "no record was written%s",
                               has_option(schemas, "register-schemas")
                                   ? ""
                                   : ", because the export's schemas could not be registered; if "
                                     "readers use another registry, add --allow-schema-conflicts");
    }
    plan_rewrites(schemas);
    if (findings->unknown[0] == '\0') {
        return ESK_EXIT_DONE;
    }
    *findings = (struct findings){0};
    code = compare_with_registry(schemas, IN_KEYS, findings);
    if (code == ESK_EXIT_DONE && findings->unknown[0] != '\0') {
        findings->conflict_count++;
        findings->has_key_conflict = true;
        (void)esk_print_error(0, "the schema of the keys cannot keep its %s on this broker",
                              findings->unknown);
    }
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    return refuse_conflicts(schemas, findings);
}

/* Records that name an unknown schema need it. Other schemas are registered if the key may. */
static int find_lacking(struct eski_import_schemas *schemas, const struct findings *findings,
                        bool *lacks) {
    int code = ESK_EXIT_DONE;
    *lacks = findings->unknown[0] != '\0';
    if (*lacks || schemas->carried.count == 0 ||
        !esk_session_is_admin(schemas->registry.retry->session)) {
        return code;
    }
    for (size_t i = 0; code == ESK_EXIT_DONE && !*lacks && i < schemas->carried.count; i++) {
        const struct esk_schema_frame frame = {.id = schemas->carried.schemas[i]->id};
        struct esk_tool_schema *there;
        code = esk_schema_list_fetch_named(&schemas->registry, &frame, &there);
        *lacks = there == nullptr;
    }
    return code;
}

int eski_import_schemas_reconcile(struct eski_import_schemas *schemas) {
    struct findings findings = {0};
    bool registers = has_option(schemas, "register-schemas");
    if (schemas->is_old_export) {
        return check_old_export(schemas);
    }
    mark_binary_numbers(schemas, IN_VALUES);
    mark_binary_numbers(schemas, IN_KEYS);
    int code = compare_with_registry(schemas, IN_KEYS, &findings);
    if (code == ESK_EXIT_DONE && !registers) {
        code = compare_with_registry(schemas, IN_VALUES, &findings);
    }
    if (code == ESK_EXIT_DONE) {
        code = refuse_conflicts(schemas, &findings);
    }
    if (code == ESK_EXIT_DONE && !registers && !has_option(schemas, "allow-schema-conflicts")) {
        code = find_lacking(schemas, &findings, &registers);
    }
    if (code == ESK_EXIT_DONE && registers) {
        code = register_all(schemas, &findings);
    }
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    return warn_of_uncarried(schemas);
}
