/* SPDX-License-Identifier: Apache-2.0 */
/* Read access to the schema registry, from this shard's copy of the catalogue. */
#include "broker/registry/schemas_private.h"

#include "broker/access/authorizer.h"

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
    const struct esk_subject **subjects = NULL;
    const struct esk_subject *one = esk_schemas_subject(schemas, name);
    size_t count = one != NULL;
    if (name.size == 0) {
        subjects = esk_schemas_sorted(schemas, &count);
    }
    for (size_t i = 0; i < count; i++) {
        const struct esk_subject *subject = subjects != NULL ? subjects[i] : one;
        for (uint32_t v = 0; v < subject->count; v++) {
            struct esk_schema_view view;
            view_schema(subject->versions[v], schemas, &view);
            visit(context, &view);
        }
    }
    free(subjects);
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

/* --- Checking whether a caller may read a subject --- */

/* Adds to `seen` the subjects that reference a subject in `seen`. Returns true as soon as the
 * caller may read an added subject. */
static bool walk_referrers(const struct esk_schemas *schemas, const struct esk_caller *caller,
                           struct esk_map *seen) {
    for (struct esk_link *at = schemas->versions.next; at != &schemas->versions; at = at->next) {
        const struct esk_schema *schema = ESK_CONTAINER(at, struct esk_schema, link);
        struct esk_slice from = esk_slice(schema->subject->name, schema->subject->name_size);
        struct esk_slice links = schema->links;
        struct esk_schema_link link;
        while (esk_schema_link_next(&links, &link)) {
            if (esk_map_get(seen, link.subject) != NULL && esk_map_get(seen, from) == NULL) {
                esk_map_put(seen, from, seen);
                if (esk_caller_may_read_subject(caller, from)) {
                    return true;
                }
            }
        }
    }
    return false;
}

static bool may_read_via_referrer(const struct esk_schemas *schemas,
                                  const struct esk_caller *caller, struct esk_map *seen) {
    bool may = false;
    for (size_t before = 0; before < seen->count && !may;) {
        before = seen->count;
        may = walk_referrers(schemas, caller, seen);
    }
    return may;
}

bool esk_broker_schema_may_read(const struct esk_broker_shard *shard,
                                const struct esk_caller *caller, struct esk_slice subject) {
    const struct esk_schemas *schemas = &shard->catalogue.schemas;
    enum esk_rule rule = esk_authorize_subject(caller, subject);
    if (esk_rule_permits(rule)) {
        return true;
    }
    if (rule == ESK_RULE_DENY || esk_schemas_subject(schemas, subject) == NULL) {
        return false;
    }
    struct esk_map seen;
    esk_map_init(&seen);
    esk_map_put(&seen, subject, &seen);
    bool may = may_read_via_referrer(schemas, caller, &seen);
    esk_map_fini(&seen);
    return may;
}

bool esk_broker_schema_may_read_id(const struct esk_broker_shard *shard,
                                   const struct esk_caller *caller,
                                   const struct esk_schema_view *view) {
    struct esk_schema_view at = *view;
    struct esk_map seen;
    bool may = false;
    esk_map_init(&seen);
    do {
        enum esk_rule rule = esk_authorize_subject(caller, at.subject);
        may = esk_rule_permits(rule);
        if (rule != ESK_RULE_DENY) {
            esk_map_put(&seen, at.subject, &seen);
        }
    } while (!may && esk_broker_schema_next(&at));
    may = may || may_read_via_referrer(&shard->catalogue.schemas, caller, &seen);
    esk_map_fini(&seen);
    return may;
}

bool esk_broker_schema_find_guid(const struct esk_broker_shard *shard,
                                 const struct esk_caller *caller, const uint8_t *guid,
                                 struct esk_schema_view *view) {
    const struct esk_schemas *schemas = &shard->catalogue.schemas;
    const struct esk_schema *found = NULL;
    uint32_t checked_id = 0;
    bool may = false;
    /* The oldest version counts, so that a later registration cannot change the result. */
    for (const struct esk_schema *at = esk_schemas_with_guid(schemas, guid); at != NULL;
         at = at->next_with_guid) {
        if (at->id != checked_id) {
            checked_id = at->id;
            view_schema(esk_schemas_find(schemas, at->id), schemas, view);
            may = esk_broker_schema_may_read_id(shard, caller, view);
        }
        struct esk_slice subject = esk_slice(at->subject->name, at->subject->name_size);
        found = may && esk_authorize_subject(caller, subject) != ESK_RULE_DENY ? at : found;
    }
    if (found != NULL) {
        view_schema(found, schemas, view);
    }
    return found != NULL;
}
