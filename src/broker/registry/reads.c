/* SPDX-License-Identifier: Apache-2.0 */
/* Read access to the schema registry, from this shard's copy of the catalogue. */
#include "broker/registry/schemas_private.h"

#include "broker/access/authorizer.h"
#include "broker/core/steps.h"

#include <stdlib.h>

static void view_schema(const struct esk_schema *schema, const struct esk_schemas *schemas,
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
    const struct esk_schema *next = view->schema != NULL ? view->schema->next_same : NULL;
    if (next != NULL) {
        view_schema(next, ESK_CONTAINER(view->readers, struct esk_schemas, readers), view);
    }
    return next != NULL;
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
    if (schema != NULL) {
        view_schema(schema, schemas, view);
    }
    return schema != NULL;
}

void esk_broker_schema_each(const struct esk_broker_shard *shard, struct esk_slice name,
                            void (*visit)(void *context, const struct esk_schema_view *view),
                            void *context) {
    const struct esk_schemas *schemas = &shard->catalogue.schemas;
    const struct esk_subject *subject = esk_schemas_subject(schemas, name);
    for (uint32_t i = 0; subject != NULL && i < subject->count; i++) {
        struct esk_schema_view view;
        view_schema(subject->versions[i], schemas, &view);
        visit(context, &view);
    }
}

/* It counts as a reader, which keeps deleted subjects in memory. */
struct subject_walk {
    struct esk_mail mail;
    struct esk_broker_shard *shard;
    const struct esk_subject **subjects;
    size_t next, count;
    void (*visit)(void *context, struct esk_slice subject);
    void (*done)(void *context);
    void *context;
};

static void walk_subjects(struct esk_mail *mail) {
    struct subject_walk *walk = ESK_CONTAINER(mail, struct subject_walk, mail);
    struct esk_broker_shard *shard = walk->shard;
    struct esk_schemas_readers *readers = &shard->catalogue.schemas.readers;
    for (size_t visited = 0; walk->next < walk->count; walk->next++) {
        const struct esk_subject *subject = walk->subjects[walk->next];
        if (visited >= ESK_STEP_ENTRIES) {
            eski_post(shard, mail, walk_subjects);
            return;
        }
        visited += 1 + subject->count;
        walk->visit(walk->context, esk_slice(subject->name, subject->name_size));
    }
    walk->done(walk->context);
    free(walk->subjects);
    free(walk);
    if (--readers->count == 0) {
        readers->idle(readers);
    }
    eski_operation_end(shard);
}

void esk_broker_subject_each(struct esk_broker_shard *shard,
                             void (*visit)(void *context, struct esk_slice subject),
                             void (*done)(void *context), void *context) {
    struct subject_walk *walk = esk_alloc(sizeof *walk);
    *walk = (struct subject_walk){.shard = shard, .visit = visit, .done = done, .context = context};
    walk->subjects = esk_schemas_sorted(&shard->catalogue.schemas, &walk->count);
    shard->catalogue.schemas.readers.count++;
    eski_operation_begin(shard);
    walk_subjects(&walk->mail);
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
    return subject != NULL ? subject->settings : (struct esk_schema_settings){0};
}

/* --- Choosing a version that the caller may read --- */

bool esk_broker_schema_choose(const struct esk_broker_shard *shard, const struct esk_caller *caller,
                              struct esk_slice wanted, struct esk_schema_view *view) {
    const struct esk_schemas *schemas = &shard->catalogue.schemas;
    const struct esk_subject *subject = esk_schemas_subject(schemas, wanted);
    const struct esk_schema *found =
        subject != NULL ? eski_schema_find_readable_id(schemas, caller, view->id, subject, true)
                        : NULL;
    found =
        found != NULL ? found : eski_schema_find_readable_id(schemas, caller, view->id, NULL, true);
    if (found != NULL) {
        view_schema(found, schemas, view);
    }
    return found != NULL;
}

bool esk_broker_schema_may_read_id(const struct esk_broker_shard *shard,
                                   const struct esk_caller *caller,
                                   const struct esk_schema_view *view) {
    return eski_schema_find_readable_id(&shard->catalogue.schemas, caller, view->id, NULL, true) !=
           NULL;
}

bool esk_broker_schema_find_guid(const struct esk_broker_shard *shard,
                                 const struct esk_caller *caller, const uint8_t *guid,
                                 struct esk_schema_view *view) {
    const struct esk_schemas *schemas = &shard->catalogue.schemas;
    const struct esk_schema *found = NULL, *label = NULL, *readable = NULL;
    uint32_t checked_id = 0;
    /* The oldest version counts, so that a later registration cannot change the result. */
    for (const struct esk_schema *at = esk_schemas_with_guid(schemas, guid); at != NULL;
         at = at->next_with_guid) {
        if (at->id != checked_id) {
            checked_id = at->id;
            readable = eski_schema_find_readable_id(schemas, caller, at->id, NULL, true);
        }
        enum esk_rule rule =
            esk_authorize_subject(caller, esk_slice(at->subject->name, at->subject->name_size));
        if (readable != NULL && rule != ESK_RULE_DENY) {
            found = at;
            label = esk_rule_permits(rule) ? at : readable;
        }
    }
    if (found != NULL) {
        /* The GUID names a spelling, which may be stored only in a subject that must stay hidden.
         */
        view_schema(found, schemas, view);
        view->subject = esk_slice(label->subject->name, label->subject->name_size);
        view->version = label->version;
    }
    return found != NULL;
}
