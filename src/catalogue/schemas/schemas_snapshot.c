/* SPDX-License-Identifier: Apache-2.0 */
/* Writes the registry as a list of entries. Versions are written in registration order, so that
 * each follows the version with which it shares its id or text. */
#include "catalogue/schemas/schemas.h"

#include <stdlib.h>
#include <string.h>

struct writer {
    void (*emit)(void *context, struct esk_slice payload);
    void (*share)(void *context, struct esk_slice head, struct esk_block *rest);
    void *context;
    struct esk_buffer payload;
};

static void write_change(struct writer *writer, const struct esk_catalogue_change *change) {
    writer->payload.size = 0;
    esk_catalogue_encode(&writer->payload, change);
    writer->emit(writer->context, esk_buffer_slice(&writer->payload));
}

/* Writes a change whose last field, which is empty, gets the text. */
static void share_text(struct writer *writer, const struct esk_catalogue_change *change,
                       struct esk_block *text) {
    struct esk_buffer *head = &writer->payload;
    head->size = 0;
    esk_catalogue_encode(head, change);
    esk_store_u32(head->data + head->size - sizeof(uint32_t), text->size);
    writer->share(writer->context, esk_buffer_slice(head), text);
}

static void write_version(struct writer *writer, const struct esk_schemas *schemas,
                          const struct esk_schema *schema) {
    const struct esk_schema *first = esk_schemas_find(schemas, schema->id);
    bool is_repeated = first != schema && first->text == schema->text;
    bool copies_text = !is_repeated && writer->share == nullptr;
    struct esk_slice subject = esk_slice(schema->subject->name, schema->subject->name_size);
    uint64_t fingerprint = schema->fingerprint;
    const struct esk_catalogue_change change = {
        .kind = ESK_CATALOGUE_SCHEMA_VERSION,
        .schema_version =
            {
                .id = schema->id,
                .version = schema->version,
                .type = (uint8_t)schema->type,
                .fingerprint = fingerprint,
                .form = fingerprint != 0 ? schemas->form : 0,
                .subject = subject,
                .references = schema->links,
                .text = esk_slice(schema->text->data, copies_text ? schema->text->size : 0),
            },
    };
    if (is_repeated || copies_text) {
        write_change(writer, &change);
    } else {
        share_text(writer, &change, schema->text);
    }
    if (schema->is_deleted) {
        const struct esk_catalogue_change deleted = {
            .kind = ESK_CATALOGUE_SCHEMA_DELETED,
            .schema_deleted = {.subject = subject, .version = schema->version},
        };
        write_change(writer, &deleted);
    }
}

static void write_settings(struct writer *writer, struct esk_slice subject,
                           struct esk_schema_settings settings) {
    const struct esk_catalogue_change change = esk_schema_settings_entry(subject, settings);
    if (esk_schema_settings_are_set(settings)) {
        write_change(writer, &change);
    }
}

static int compare_names(const void *a, const void *b) {
    const struct esk_subject *const *left = a, *const *right = b;
    return strcmp((*left)->name, (*right)->name);
}

/* Returns the subjects with settings of their own, by name. Sorting all would take much longer. */
static const struct esk_subject **list_configured(const struct esk_schemas *schemas,
                                                  size_t *count) {
    const struct esk_subject **subjects =
        esk_alloc((schemas->subjects.count + 1) * sizeof(struct esk_subject *));
    size_t position = 0;
    void *subject;
    *count = 0;
    while (esk_map_next(&schemas->subjects, &position, nullptr, &subject)) {
        subjects[*count] = subject;
        *count += esk_schema_settings_are_set(subjects[*count]->settings);
    }
    qsort(subjects, *count, sizeof(subjects[0]), compare_names);
    return subjects;
}

void esk_schemas_snapshot(
    const struct esk_schemas *schemas, void (*emit)(void *context, struct esk_slice payload),
    void (*share)(void *context, struct esk_slice head, struct esk_block *rest), void *context) {
    struct writer writer = {.emit = emit, .share = share, .context = context};
    esk_buffer_init(&writer.payload);
    for (struct esk_link *at = schemas->versions.next; at != &schemas->versions; at = at->next) {
        write_version(&writer, schemas, ESK_CONTAINER(at, struct esk_schema, link));
    }
    if (schemas->next_id > 1) {
        const struct esk_catalogue_change next = {.kind = ESK_CATALOGUE_SCHEMA_NEXT_ID,
                                                  .schema_next_id = {schemas->next_id}};
        write_change(&writer, &next);
    }
    write_settings(&writer, esk_slice("", 0), schemas->settings);
    size_t count;
    const struct esk_subject **subjects = list_configured(schemas, &count);
    for (size_t i = 0; i < count; i++) {
        write_settings(&writer, esk_slice(subjects[i]->name, subjects[i]->name_size),
                       subjects[i]->settings);
    }
    free(subjects);
    esk_buffer_fini(&writer.payload);
}
