/* SPDX-License-Identifier: Apache-2.0 */
/* Read access to the schema registry, from this shard's copy of the catalogue. */
#include "broker/registry/schemas_private.h"

void eski_schema_view(const struct esk_schema *schema, const struct esk_schemas *schemas,
                      struct esk_schema_view *view) {
    *view = (struct esk_schema_view){
        .id = schema->id,
        .version = schema->version,
        .type = schema->type,
        .is_deleted = schema->is_deleted,
        .subject = esk_slice(schema->subject->name, schema->subject->name_size),
        .text = esk_slice(schema->text->data, schema->text->size),
        .links = schema->links,
        .schema = schema,
        .readers = (struct esk_schemas_readers *)&schemas->readers,
    };
    memcpy(view->guid, schema->guid, sizeof view->guid);
}

bool esk_broker_schema_next(struct esk_schema_view *view) {
    const struct esk_schema *next = view->schema != nullptr ? view->schema->next_same : nullptr;
    if (next != nullptr) {
        eski_schema_view(next, ESK_CONTAINER(view->readers, struct esk_schemas, readers), view);
    }
    return next != nullptr;
}

enum esk_err esk_broker_schema_references(const struct esk_schema_view *view,
                                          struct esk_schema_reference **references, size_t *count,
                                          struct esk_error *error) {
    const struct esk_schemas *schemas = ESK_CONTAINER(view->readers, struct esk_schemas, readers);
    return esk_schemas_resolve(schemas, view->type, view->links, references, count, error);
}

bool esk_broker_schema_version_any(const struct esk_broker_shard *shard, struct esk_slice subject,
                                   uint32_t version, struct esk_schema_view *view) {
    const struct esk_schemas *schemas = &shard->catalogue.schemas;
    const struct esk_schema *schema =
        esk_subject_version(esk_schemas_subject(schemas, subject), version, true);
    if (schema != nullptr) {
        eski_schema_view(schema, schemas, view);
    }
    return schema != nullptr;
}

void esk_broker_schema_each(const struct esk_broker_shard *shard, struct esk_slice name,
                            void (*visit)(void *context, const struct esk_schema_view *view),
                            void *context) {
    const struct esk_schemas *schemas = &shard->catalogue.schemas;
    const struct esk_subject *subject = esk_schemas_subject(schemas, name);
    for (uint32_t i = 0; subject != nullptr && i < subject->count; i++) {
        struct esk_schema_view view;
        eski_schema_view(subject->versions[i], schemas, &view);
        visit(context, &view);
    }
}

struct esk_schema_settings esk_broker_schema_settings(const struct esk_broker_shard *shard,
                                                      struct esk_slice name,
                                                      struct esk_schema_settings *in_force) {
    const struct esk_schemas *schemas = &shard->catalogue.schemas;
    const struct esk_subject *subject = esk_schemas_subject(schemas, name);
    *in_force = esk_schemas_settings(schemas, subject);
    if (name.size == 0) {
        return schemas->settings;
    }
    return subject != nullptr ? subject->settings : (struct esk_schema_settings){0};
}
