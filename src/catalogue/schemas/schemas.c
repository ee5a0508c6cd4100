/* SPDX-License-Identifier: Apache-2.0 */
/* Subjects, versions and ids. A new version gets the number after the highest remaining one. Ids
 * are global over all subjects and are never reassigned, because records carry them. Imported
 * versions bring their own numbers, and may arrive in any order. */
#include "catalogue/schemas/schemas_private.h"

#include "base/assert.h"
#include "base/hash.h"
#include "catalogue/kinds_private.h"
#include "model/names.h"

#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>

const char *const esk_schema_level_names[ESK_SCHEMA_LEVELS] = {
    [ESK_SCHEMA_LEVEL_NONE] = "NONE",
    [ESK_SCHEMA_LEVEL_BACKWARD] = "BACKWARD",
    [ESK_SCHEMA_LEVEL_BACKWARD_TRANSITIVE] = "BACKWARD_TRANSITIVE",
    [ESK_SCHEMA_LEVEL_FORWARD] = "FORWARD",
    [ESK_SCHEMA_LEVEL_FORWARD_TRANSITIVE] = "FORWARD_TRANSITIVE",
    [ESK_SCHEMA_LEVEL_FULL] = "FULL",
    [ESK_SCHEMA_LEVEL_FULL_TRANSITIVE] = "FULL_TRANSITIVE",
};

static void free_schema(struct esk_schema *schema) {
    esk_block_release(schema->text);
    free(schema->edges);
    free(schema);
}

static void free_subject(struct esk_subject *subject) {
    free(subject->versions);
    free((void *)subject->settings.alias.data);
    free(subject);
}

/* Frees the permanently deleted versions and subjects. Runs when there are no readers. */
static void sweep(struct esk_schemas_readers *readers) {
    struct esk_schemas *schemas = ESK_CONTAINER(readers, struct esk_schemas, readers);
    while (schemas->gone != nullptr) {
        struct esk_schema *schema = schemas->gone;
        schemas->gone = schema->next_same;
        free_schema(schema);
    }
    while (schemas->gone_subjects != nullptr) {
        struct esk_subject *subject = schemas->gone_subjects;
        schemas->gone_subjects = subject->next_gone;
        free_subject(subject);
    }
}

/* Returns a hash that identifies this program's canonical forms; stored fingerprints are valid only
 * while it is unchanged. The hash covers the release version, and also some samples, which catch
 * code changes between releases. */
static uint32_t form_of_this_program(void) {
    static const struct {
        enum esk_schema_type type;
        const char *text;
    } samples[] = {
        {ESK_SCHEMA_JSON, "{\"title\":\"T\",\"type\":[\"object\",\"null\"],\"properties\":{\"a\":"
                          "{\"maximum\":1.50,\"$ref\":\"#/$defs/b\"}},\"$defs\":{\"b\":true}}"},
        {ESK_SCHEMA_AVRO,
         "{\"type\":\"record\",\"name\":\"n.R\",\"doc\":\"d\",\"fields\":[{\"name\":\"a\","
         "\"type\":[\"null\",{\"type\":\"bytes\",\"logicalType\":\"decimal\","
         "\"precision\":4,\"scale\":2}],\"default\":null}]}"},
        {ESK_SCHEMA_PROTOBUF,
         "syntax = \"proto3\"; package p; message M { reserved 9; optional E e = 1 "
         "[deprecated = true, (confluent.field_meta).doc = 'd']; "
         "map<string, M> m = 2; enum E { A = 0; } "
         "message NEntry { option map_entry = true; } }"},
    };
    struct esk_buffer forms;
    esk_buffer_init(&forms);
    esk_buffer_append_text(&forms, ESK_VERSION);
    for (size_t i = 0; i < countof(samples); i++) {
        enum esk_err err = esk_schema_canonical(
            samples[i].type, esk_schema_standalone(esk_slice_text(samples[i].text)), &forms,
            nullptr);
        ESK_ASSERT(err == ESK_OK);
    }
    uint32_t form = (uint32_t)esk_hash64(forms.data, forms.size);
    esk_buffer_fini(&forms);
    return form != 0 ? form : 1;
}

void esk_schemas_init(struct esk_schemas *schemas) {
    *schemas = (struct esk_schemas){
        .form = form_of_this_program(), .next_id = 1, .readers = {.idle = sweep}};
    esk_map_init(&schemas->subjects);
    esk_u64_map_init(&schemas->by_fingerprint);
    esk_map_init(&schemas->by_guid);
    esk_list_init(&schemas->versions);
}

void esk_schemas_drop_cache(struct esk_schemas *schemas) {
    if (schemas->cache != nullptr) {
        schemas->cache->destroy(schemas->cache);
        schemas->cache = nullptr;
    }
}

void esk_schemas_retire(struct esk_schemas *schemas) {
    esk_schemas_drop_cache(schemas);
    size_t position = 0;
    void *value;
    struct esk_link *link;
    while (esk_map_next(&schemas->subjects, &position, nullptr, &value)) {
        ((struct esk_subject *)value)->next_gone = schemas->gone_subjects;
        schemas->gone_subjects = value;
    }
    while ((link = esk_list_first(&schemas->versions)) != nullptr) {
        struct esk_schema *schema = ESK_CONTAINER(link, struct esk_schema, link);
        esk_list_remove(link);
        schema->next_same = schemas->gone;
        schemas->gone = schema;
    }
    eski_schemas_clear_ids(schemas);
    eski_schemas_clear_edges(schemas);
    schemas->version_count = 0;
    esk_map_fini(&schemas->by_guid);
    esk_map_fini(&schemas->subjects);
    esk_map_init(&schemas->subjects);
    if (schemas->readers.count == 0) {
        sweep(&schemas->readers);
    }
}

void esk_schemas_fini(struct esk_schemas *schemas) {
    esk_schemas_retire(schemas);
    sweep(&schemas->readers);
}

/* --- Looking up subjects, versions and settings --- */

const struct esk_subject *esk_schemas_subject(const struct esk_schemas *schemas,
                                              struct esk_slice name) {
    return esk_map_get(&schemas->subjects, name);
}

const struct esk_schema *esk_subject_version(const struct esk_subject *subject, uint32_t version,
                                             bool with_deleted) {
    uint32_t end = subject != nullptr ? subject->count : 0;
    for (uint32_t first = 0; version != 0 && first < end;) { /* Skips the later versions. */
        uint32_t middle = first + (end - first) / 2;
        if (subject->versions[middle]->version > version) {
            end = middle;
        } else {
            first = middle + 1;
        }
    }
    for (uint32_t i = end; i-- > 0;) {
        const struct esk_schema *schema = subject->versions[i];
        if (schema->version < version) {
            break;
        }
        if ((version == 0 || version == schema->version) && (with_deleted || !schema->is_deleted)) {
            return schema;
        }
    }
    return nullptr;
}

static int compare_names(const void *a, const void *b) {
    const struct esk_subject *const *left = a;
    const struct esk_subject *const *right = b;
    return strcmp((*left)->name, (*right)->name);
}

const struct esk_subject **esk_schemas_sorted(const struct esk_schemas *schemas, size_t *count) {
    const struct esk_subject **subjects =
        esk_alloc((schemas->subjects.count + 1) * sizeof(struct esk_subject *));
    size_t position = 0;
    void *subject;
    *count = 0;
    while (esk_map_next(&schemas->subjects, &position, nullptr, &subject)) {
        subjects[(*count)++] = subject;
    }
    qsort(subjects, *count, sizeof(subjects[0]), compare_names);
    return subjects;
}

struct esk_schema_settings esk_schemas_settings(const struct esk_schemas *schemas,
                                                const struct esk_subject *subject) {
    struct esk_schema_settings settings = {.level = ESK_SCHEMA_LEVEL_BACKWARD,
                                           .mode = ESK_SCHEMA_MODE_READWRITE};
    const struct esk_schema_settings *layers[] = {
        &schemas->settings, subject != nullptr ? &subject->settings : nullptr};
    for (size_t i = 0; i < 2 && layers[i] != nullptr; i++) {
        settings.level = layers[i]->level != 0 ? layers[i]->level : settings.level;
        settings.mode = layers[i]->mode != 0 ? layers[i]->mode : settings.mode;
        settings.normalize = layers[i]->normalize != 0 ? layers[i]->normalize : settings.normalize;
    }
    if (schemas->settings.mode == ESK_SCHEMA_MODE_READONLY_OVERRIDE) {
        settings.mode = ESK_SCHEMA_MODE_READONLY_OVERRIDE;
    }
    return settings;
}

struct esk_slice esk_schemas_unalias(const struct esk_schemas *schemas, struct esk_slice name) {
    const struct esk_subject *subject = esk_schemas_subject(schemas, name);
    return subject != nullptr && subject->settings.alias.size > 0 ? subject->settings.alias : name;
}

struct esk_catalogue_change esk_schema_settings_entry(struct esk_slice subject,
                                                      struct esk_schema_settings settings) {
    if (settings.alias.size > 0) {
        return (struct esk_catalogue_change){.kind = ESK_CATALOGUE_SCHEMA_ALIAS,
                                             .schema_alias = {settings.level, settings.mode,
                                                              settings.normalize, subject,
                                                              settings.alias}};
    }
    if (settings.normalize == 0) {
        return (struct esk_catalogue_change){.kind = ESK_CATALOGUE_SCHEMA_SETTINGS,
                                             .schema_settings = {.level = settings.level,
                                                                 .mode = settings.mode,
                                                                 .subject = subject}};
    }
    return (struct esk_catalogue_change){.kind = ESK_CATALOGUE_SCHEMA_CONFIG,
                                         .schema_config = {.level = settings.level,
                                                           .mode = settings.mode,
                                                           .normalize = settings.normalize,
                                                           .subject = subject}};
}

enum esk_err esk_schema_subject_check(struct esk_slice name, struct esk_error *error) {
    if (name.size == 0 || name.size > ESK_SCHEMA_SUBJECT_BYTES_MAX) {
        return esk_fail(error, ESK_ERR_INVALID, "subject must have 1 to %d bytes, not %zu",
                        ESK_SCHEMA_SUBJECT_BYTES_MAX, name.size);
    }
    if (!esk_utf8_valid(name)) {
        return esk_fail(error, ESK_ERR_INVALID, "subject is not UTF-8");
    }
    for (size_t i = 0; i < name.size; i++) {
        /* Reading the next byte is safe, because in valid UTF-8 a second byte follows 0xc2. */
        bool c1 = name.data[i] == 0xc2 && name.data[i + 1] < 0xa0;
        if (name.data[i] < 0x20 || name.data[i] == 0x7f || c1) {
            return esk_fail(error, ESK_ERR_INVALID, "subject may not have control characters");
        }
    }
    return ESK_OK;
}

/* --- Applying the schema registry's catalogue entries --- */

static enum esk_err fail_inconsistent(struct esk_error *error, const char *what, uint32_t id) {
    return esk_fail(error, ESK_ERR_CORRUPT,
                    "the catalogue entry is inconsistent: %s (schema id %u)", what, id);
}

static struct esk_subject *make_subject(struct esk_schemas *schemas, struct esk_slice name) {
    struct esk_subject *subject = esk_map_get(&schemas->subjects, name);
    if (subject == nullptr) {
        subject = esk_alloc_zeroed(1, sizeof(*subject) + name.size + 1);
        subject->name_size = name.size;
        memcpy(subject->name, name.data, name.size);
        esk_map_put(&schemas->subjects, name, subject);
    }
    return subject;
}

static void forget_subject(struct esk_schemas *schemas, struct esk_subject *subject) {
    if (subject->count == 0 && !esk_schema_settings_are_set(subject->settings)) {
        esk_map_remove(&schemas->subjects, esk_slice(subject->name, subject->name_size));
        subject->next_gone = schemas->gone_subjects;
        schemas->gone_subjects = subject;
    }
}

static void add_version(struct esk_schemas *schemas, struct esk_schema *schema) {
    struct esk_subject *subject = schema->subject;
    if (subject->count == subject->capacity) {
        subject->capacity = subject->capacity == 0 ? 4 : 2 * subject->capacity;
        subject->versions =
            esk_realloc(subject->versions, subject->capacity * sizeof(struct esk_schema *));
    }
    uint32_t place = subject->count++;
    for (; place > 0 && subject->versions[place - 1]->version > schema->version; place--) {
        subject->versions[place] = subject->versions[place - 1];
    }
    subject->versions[place] = schema;
    subject->live_count++;
    esk_list_append(&schemas->versions, &schema->link);
    schemas->next_id = schema->id >= schemas->next_id ? schema->id + 1 : schemas->next_id;
    eski_schemas_add_id(schemas, schema);
    eski_schemas_add_guid(schemas, schema);
    eski_schemas_add_edges(schemas, schema);
    schemas->version_count++;
    subject->bytes += schema->text->size + schema->links.size + ESK_SCHEMA_OVERHEAD_BYTES;
}

static enum esk_err check_version(const struct esk_schemas *schemas,
                                  const struct esk_catalogue_schema_version *entry,
                                  struct esk_error *error) {
    const struct esk_subject *subject = esk_map_get(&schemas->subjects, entry->subject);
    const struct esk_schema *same = esk_schemas_find(schemas, entry->id);
    if (entry->id == 0 || entry->id >= INT32_MAX ||
        (same != nullptr && same->type != entry->type)) {
        return fail_inconsistent(error, "its id is missing or belongs to another schema",
                                 entry->id);
    }
    if (entry->version == 0 || esk_subject_version(subject, entry->version, true) != nullptr) {
        return fail_inconsistent(error, "its version is there already", entry->id);
    }
    if (esk_schema_type_name(entry->type) == nullptr) {
        return esk_fail(error, ESK_ERR_VERSION, "schema id %u is of the unknown kind %u", entry->id,
                        entry->type);
    }
    uint64_t size = entry->text.size + entry->references.size;
    if (esk_schema_subject_check(entry->subject, nullptr) != ESK_OK ||
        entry->text.size > ESK_SCHEMA_BYTES_MAX || size > ESK_SCHEMAS_BYTES_MAX - schemas->bytes) {
        return fail_inconsistent(error, "the subject is invalid, or the schema too large",
                                 entry->id);
    }
    return ESK_OK;
}

/* Returns the text of an existing version with the same id, if it equals the entry's text byte for
 * byte or the entry omits its text. Otherwise returns nullptr. */
static struct esk_block *shared_text(const struct esk_schemas *schemas,
                                     const struct esk_catalogue_schema_version *entry) {
    const struct esk_schema *same = esk_schemas_find(schemas, entry->id);
    if (entry->text.size == 0) {
        return same != nullptr ? same->text : nullptr;
    }
    for (; same != nullptr; same = same->next_same) {
        if (esk_slice_equal(entry->text, esk_slice(same->text->data, same->text->size))) {
            return same->text;
        }
    }
    return nullptr;
}

static enum esk_err apply_version(struct esk_schemas *schemas,
                                  const struct esk_catalogue_schema_version *entry,
                                  struct esk_error *error) {
    enum esk_err err = check_version(schemas, entry, error);
    if (err != ESK_OK) {
        return err;
    }
    struct esk_block *shared = shared_text(schemas, entry);
    struct esk_schema *schema = esk_alloc(sizeof(*schema) + entry->references.size);
    *schema = (struct esk_schema){
        .id = entry->id,
        .version = entry->version,
        .type = entry->type,
        .fingerprint = entry->form == schemas->form ? entry->fingerprint : 0,
        .subject = make_subject(schemas, entry->subject),
        .text = shared != nullptr ? esk_block_retain(shared) : esk_block_copy(entry->text),
        .links = esk_slice(schema->link_bytes, entry->references.size),
    };
    if (entry->references.size > 0) {
        memcpy(schema->link_bytes, entry->references.data, entry->references.size);
    }
    add_version(schemas, schema);
    schemas->bytes += entry->references.size + (shared != nullptr ? 0 : entry->text.size);
    return ESK_OK;
}

/* Removes a version permanently. Its memory stays valid for the current readers. */
static void remove_version(struct esk_schemas *schemas, struct esk_schema *schema) {
    bool is_shared = false;
    for (const struct esk_schema *other = esk_schemas_find(schemas, schema->id);
         other != nullptr && !is_shared; other = other->next_same) {
        is_shared = other != schema && other->text == schema->text;
    }
    eski_schemas_remove_id(schemas, schema);
    eski_schemas_remove_guid(schemas, schema);
    eski_schemas_remove_edges(schemas, schema);
    schemas->version_count--;
    schema->subject->bytes -= schema->text->size + schema->links.size + ESK_SCHEMA_OVERHEAD_BYTES;
    schemas->bytes -= schema->links.size + (is_shared ? 0 : schema->text->size);
    esk_list_remove(&schema->link);
    schema->next_same = schemas->gone;
    schemas->gone = schema;
}

static enum esk_err apply_deleted(struct esk_schemas *schemas,
                                  const struct esk_catalogue_schema_deleted *entry,
                                  struct esk_error *error) {
    struct esk_subject *subject = esk_map_get(&schemas->subjects, entry->subject);
    uint32_t found = 0;
    uint32_t kept = 0;
    for (uint32_t i = 0; subject != nullptr && i < subject->count; i++) {
        struct esk_schema *schema = subject->versions[i];
        bool is_meant = (entry->version == 0 || entry->version == schema->version) &&
                        schema->is_deleted == (entry->permanent != 0);
        found += is_meant;
        if (is_meant && entry->permanent) {
            remove_version(schemas, schema);
            continue;
        }
        if (is_meant) {
            schema->is_deleted = true;
            subject->live_count--;
        }
        subject->versions[kept++] = schema;
    }
    if (found == 0) {
        return fail_inconsistent(error, "the version to delete does not exist", entry->version);
    }
    subject->count = kept;
    forget_subject(schemas, subject);
    if (schemas->readers.count == 0) {
        sweep(&schemas->readers);
    }
    return ESK_OK;
}

static enum esk_err apply_settings(struct esk_schemas *schemas,
                                   const struct esk_catalogue_schema_alias *entry,
                                   struct esk_error *error) {
    struct esk_schema_settings settings = {
        .level = entry->level, .mode = entry->mode, .normalize = entry->normalize};
    if (entry->level > ESK_SCHEMA_LEVEL_FULL_TRANSITIVE || entry->mode > ESK_SCHEMA_MODE_IMPORT ||
        entry->normalize > ESK_SCHEMA_NORMALIZE_TRUE) {
        return esk_fail(error, ESK_ERR_VERSION,
                        "unknown settings %u, %u, %u of the schema registry", entry->level,
                        entry->mode, entry->normalize);
    }
    if (entry->subject.size == 0) {
        schemas->settings = settings;
        return ESK_OK;
    }
    if (esk_schema_subject_check(entry->subject, nullptr) != ESK_OK) {
        return fail_inconsistent(error, "the subject name is invalid", 0);
    }
    struct esk_subject *subject = make_subject(schemas, entry->subject);
    if (entry->target.size > 0) {
        settings.alias =
            esk_slice(memcpy(esk_alloc(entry->target.size), entry->target.data, entry->target.size),
                      entry->target.size);
    }
    free((void *)subject->settings.alias.data);
    subject->settings = settings;
    forget_subject(schemas, subject);
    return ESK_OK;
}

enum esk_err esk_schemas_apply(struct esk_schemas *schemas,
                               const struct esk_catalogue_change *change, struct esk_error *error) {
    const struct esk_catalogue_schema_registered *old = &change->schema_registered;
    esk_schemas_drop_cache(schemas);
    switch (change->kind) {
    case ESK_CATALOGUE_SCHEMA_REGISTERED:
        return apply_version(schemas,
                             &(struct esk_catalogue_schema_version){
                                 .id = old->id,
                                 .version = old->version,
                                 .type = old->type,
                                 .fingerprint = old->fingerprint,
                                 .subject = old->subject,
                                 .text = old->text,
                             },
                             error);
    case ESK_CATALOGUE_SCHEMA_VERSION:
        return apply_version(schemas, &change->schema_version, error);
    case ESK_CATALOGUE_SCHEMA_DELETED:
        return apply_deleted(schemas, &change->schema_deleted, error);
    case ESK_CATALOGUE_SCHEMA_SETTINGS:
        return apply_settings(schemas,
                              &(struct esk_catalogue_schema_alias){
                                  .level = change->schema_settings.level,
                                  .mode = change->schema_settings.mode,
                                  .subject = change->schema_settings.subject,
                              },
                              error);
    case ESK_CATALOGUE_SCHEMA_CONFIG:
        return apply_settings(schemas,
                              &(struct esk_catalogue_schema_alias){
                                  .level = change->schema_config.level,
                                  .mode = change->schema_config.mode,
                                  .normalize = change->schema_config.normalize,
                                  .subject = change->schema_config.subject,
                              },
                              error);
    case ESK_CATALOGUE_SCHEMA_ALIAS:
        return apply_settings(schemas, &change->schema_alias, error);
    case ESK_CATALOGUE_SCHEMA_NEXT_ID:
        if (change->schema_next_id.next_id < schemas->next_id ||
            change->schema_next_id.next_id > INT32_MAX) {
            return fail_inconsistent(error, "ids would be used again",
                                     change->schema_next_id.next_id);
        }
        schemas->next_id = change->schema_next_id.next_id;
        return ESK_OK;
    case ESK_CATALOGUE_NOT_OF_SCHEMAS:
        break;
    }
    eski_kind_misrouted(change);
}
