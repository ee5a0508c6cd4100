/* SPDX-License-Identifier: Apache-2.0 */
/* Writes the registry as a list of entries. Versions are written in registration order, so that
 * each follows the version with which it shares its id or text. */
#include "catalogue/schemas.h"

#include <stdlib.h>

struct writer {
    void (*emit)(void *context, struct esk_slice payload);
    void *context;
    struct esk_buffer payload;
};

static void write_change(struct writer *writer, const struct esk_catalogue_change *change) {
    writer->payload.size = 0;
    esk_catalogue_encode(&writer->payload, change);
    writer->emit(writer->context, esk_buffer_slice(&writer->payload));
}

static void write_version(struct writer *writer, const struct esk_schemas *schemas,
                          const struct esk_schema *schema) {
    const struct esk_schema *first = esk_schemas_find(schemas, schema->id);
    bool is_shared = first != schema && first->text == schema->text;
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
                .text = esk_slice(schema->text->data, is_shared ? 0 : schema->text->size),
            },
    };
    write_change(writer, &change);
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

void esk_schemas_snapshot(const struct esk_schemas *schemas,
                          void (*emit)(void *context, struct esk_slice payload), void *context) {
    struct writer writer = {.emit = emit, .context = context};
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
    const struct esk_subject **subjects = esk_schemas_sorted(schemas, &count);
    for (size_t i = 0; i < count; i++) {
        write_settings(&writer, esk_slice(subjects[i]->name, subjects[i]->name_size),
                       subjects[i]->settings);
    }
    free(subjects);
    esk_buffer_fini(&writer.payload);
}
