/* SPDX-License-Identifier: Apache-2.0 */
/* Mirrored ACLs and schemas are stored like local ones, and are also marked with their mirror.
 * Several mirrors can hold one ACL, which stays until the last of them removes it. */
#include "catalogue/mirrors/mirrored_metadata.h"

#include "base/min_max.h"
#include "catalogue/kinds_private.h"

#include <stdlib.h>

bool esk_mirrors_hold_acl(const struct esk_mirrors *mirrors, struct esk_slice stored) {
    for (size_t i = 0; i < mirrors->count; i++) {
        if (esk_map_get(&mirrors->all[i].acls, stored) != nullptr) {
            return true;
        }
    }
    return false;
}

const struct esk_mirror *esk_mirrors_copying_schemas(const struct esk_mirrors *mirrors,
                                                     bool allows_stages) {
    for (size_t i = 0; i < mirrors->count; i++) {
        const struct esk_mirror *mirror = &mirrors->all[i];
        if (mirror->settings.schema_registry.size > 0 && !esk_mirror_is_switched(mirror) &&
            !(allows_stages && esk_mirror_has_promoted(mirror))) {
            return mirror;
        }
    }
    return nullptr;
}

const struct esk_topic *
esk_catalogue_topic_with_foreign_ids(const struct esk_catalogue *catalogue) {
    void *value;
    for (size_t at = 0; catalogue->schemas.next_id >= ESK_RESERVING_SCHEMA_ID_MIN &&
                        esk_map_next(&catalogue->by_name, &at, nullptr, &value);) {
        const struct esk_topic *topic = value;
        const struct esk_mirror *mirror =
            esk_mirrors_find_id(&catalogue->mirrors, topic->mirror_id);
        if (topic->mirror_id != 0 &&
            (mirror == nullptr || mirror->settings.schema_registry.size == 0)) {
            return topic;
        }
    }
    return nullptr;
}

/* A source that has itself moved in stages uses high ids too. */
#define SOURCE_IDS_RESERVED (UINT32_C(1) << 24)

uint32_t esk_catalogue_next_schema_id(const struct esk_catalogue *catalogue) {
    const struct esk_schemas *schemas = &catalogue->schemas;
    if (esk_mirrors_copying_schemas(&catalogue->mirrors, false) == nullptr) {
        return schemas->next_id;
    }
    uint32_t id = ESK_LOCAL_SCHEMA_ID_MIN;
    for (size_t i = schemas->id_count; i-- > 0 && schemas->ids[i]->id >= ESK_LOCAL_SCHEMA_ID_MIN;) {
        if (esk_mirrors_find_id(&catalogue->mirrors, schemas->ids[i]->first->mirror_id) !=
            nullptr) {
            id = (schemas->ids[i]->id / SOURCE_IDS_RESERVED + 2) * SOURCE_IDS_RESERVED;
            break;
        }
    }
    return ESK_MAX(id, schemas->next_id);
}

/* --- ACLs --- */

static void make_local(struct esk_mirrors *mirrors, struct esk_slice list) {
    for (struct esk_slice stored; mirrors->count > 0 && esk_acl_list_next(&list, &stored);) {
        for (size_t i = 0; i < mirrors->count; i++) {
            esk_map_remove(&mirrors->all[i].acls, stored);
        }
    }
}

static enum esk_err apply_acls(struct esk_catalogue *catalogue,
                               const struct esk_catalogue_mirror_acls *entry,
                               struct esk_error *error) {
    static char present;
    struct esk_mirror *mirror =
        (struct esk_mirror *)esk_mirrors_find_id(&catalogue->mirrors, entry->mirror);
    struct esk_slice list = entry->acls;
    for (struct esk_slice stored; mirror != nullptr && esk_acl_list_next(&list, &stored);) {
        struct esk_catalogue_change change = {.kind = ESK_CATALOGUE_ACLS_ADDED,
                                              .acls_added = {stored}};
        if (!entry->removes) {
            esk_map_put(&mirror->acls, stored, &present);
        } else if (esk_map_remove(&mirror->acls, stored) != nullptr &&
                   !esk_mirrors_hold_acl(&catalogue->mirrors, stored)) {
            change = (struct esk_catalogue_change){.kind = ESK_CATALOGUE_ACLS_REMOVED,
                                                   .acls_removed = {stored}};
        } else {
            continue;
        }
        (void)esk_acls_apply(&catalogue->acls, &change, nullptr);
    }
    return list.size == 0 ? ESK_OK
                          : esk_fail(error, ESK_ERR_CORRUPT,
                                     "the catalogue entry has an invalid ACL or mirror");
}

/* --- Schemas --- */

static struct esk_schema *find_version(const struct esk_schemas *schemas,
                                       const struct esk_catalogue_mirror_schema *entry) {
    return (struct esk_schema *)esk_subject_version(esk_schemas_subject(schemas, entry->subject),
                                                    entry->version, true);
}

static void set_deleted(struct esk_schema *schema, bool is_deleted) {
    schema->subject->live_count += (uint32_t)schema->is_deleted - (uint32_t)is_deleted;
    schema->is_deleted = is_deleted;
}

static enum esk_err apply_schema(struct esk_schemas *schemas,
                                 const struct esk_catalogue_mirror_schema *entry,
                                 struct esk_error *error) {
    struct esk_schema *schema = find_version(schemas, entry);
    if (entry->version == 0 || entry->state > ESK_MIRRORED_REMOVED ||
        (schema == nullptr) != (entry->text.size > 0)) {
        return esk_fail(error, ESK_ERR_CORRUPT, "the catalogue entry has an invalid copied schema");
    }
    if (schema == nullptr) {
        const struct esk_catalogue_change creation = {
            .kind = ESK_CATALOGUE_SCHEMA_VERSION,
            .schema_version = {.id = entry->id,
                               .version = entry->version,
                               .type = entry->type,
                               .subject = entry->subject,
                               .references = entry->references,
                               .text = entry->text}};
        enum esk_err err = esk_schemas_apply(schemas, &creation, error);
        if (err != ESK_OK) {
            return err;
        }
        schema = find_version(schemas, entry);
    }
    esk_schemas_drop_cache(schemas);
    schema->mirror_id = entry->mirror;
    set_deleted(schema, entry->state != ESK_MIRRORED_LIVE);
    const struct esk_catalogue_change removal = {
        .kind = ESK_CATALOGUE_SCHEMA_DELETED,
        .schema_deleted = {.subject = entry->subject, .version = entry->version, .permanent = 1}};
    return entry->state == ESK_MIRRORED_REMOVED ? esk_schemas_apply(schemas, &removal, error)
                                                : ESK_OK;
}

enum esk_err esk_mirrored_metadata_apply(struct esk_catalogue *catalogue,
                                         const struct esk_catalogue_change *change,
                                         struct esk_error *error) {
    switch (change->kind) {
    case ESK_CATALOGUE_MIRROR_ACLS:
        return apply_acls(catalogue, &change->mirror_acls, error);
    case ESK_CATALOGUE_MIRROR_SCHEMA:
        return apply_schema(&catalogue->schemas, &change->mirror_schema, error);
    case ESK_CATALOGUE_ACLS_ADDED:
    case ESK_CATALOGUE_ACLS_REMOVED:
        make_local(&catalogue->mirrors, change->kind == ESK_CATALOGUE_ACLS_ADDED
                                            ? change->acls_added.acls
                                            : change->acls_removed.acls);
        return esk_acls_apply(&catalogue->acls, change, error);
    case ESK_CATALOGUE_NOT_OF_MIRRORED:
        break;
    }
    eski_kind_misrouted(change);
}

/* --- Snapshots --- */

struct writer {
    void (*emit)(void *context, struct esk_slice payload);
    void *context;
};

static void write_change(const struct writer *writer, const struct esk_catalogue_change *change) {
    struct esk_block *payload = esk_catalogue_payload(change);
    writer->emit(writer->context, esk_slice(payload->data, payload->size));
    esk_block_release(payload);
}

static int compare_slices(const void *a, const void *b) {
    return esk_slice_compare(*(const struct esk_slice *)a, *(const struct esk_slice *)b);
}

/* Returns the map's keys in order, so that equal catalogues have equal snapshots. */
static struct esk_slice *sorted_keys(const struct esk_map *map) {
    struct esk_slice *sorted = esk_alloc((map->count + 1) * sizeof *sorted);
    void *value;
    for (size_t at = 0, i = 0; esk_map_next(map, &at, &sorted[i], &value);) {
        i++;
    }
    qsort(sorted, map->count, sizeof *sorted, compare_slices);
    return sorted;
}

static void write_retired(const struct writer *writer, const struct esk_mirror *mirror) {
    struct esk_slice *names = sorted_keys(&mirror->retired);
    for (size_t i = 0; i < mirror->retired.count; i++) {
        write_change(writer, &(struct esk_catalogue_change){
                                 .kind = ESK_CATALOGUE_MIRROR_TOPIC_RETIRED,
                                 .mirror_topic_retired = {mirror->settings.id, names[i]}});
    }
    free(names);
}

static void write_acls(const struct writer *writer, const struct esk_mirror *mirror) {
    size_t count = mirror->acls.count;
    struct esk_slice *sorted = sorted_keys(&mirror->acls);
    struct esk_buffer list = {0};
    for (size_t i = 0; i < count; i++) {
        esk_buffer_append(&list, sorted[i].data, sorted[i].size);
        if (list.size >= ESK_ACL_ENTRY_BYTES || i == count - 1) {
            write_change(writer, &(struct esk_catalogue_change){
                                     .kind = ESK_CATALOGUE_MIRROR_ACLS,
                                     .mirror_acls = {.mirror = mirror->settings.id,
                                                     .acls = esk_buffer_slice(&list)}});
            list.size = 0;
        }
    }
    esk_buffer_fini(&list);
    free(sorted);
}

void esk_mirrored_metadata_snapshot(const struct esk_catalogue *catalogue,
                                    void (*emit)(void *context, struct esk_slice payload),
                                    void *context) {
    const struct writer writer = {emit, context};
    for (size_t i = 0; i < catalogue->mirrors.count; i++) {
        write_acls(&writer, &catalogue->mirrors.all[i]);
        write_retired(&writer, &catalogue->mirrors.all[i]);
    }
    const struct esk_link *versions = &catalogue->schemas.versions;
    for (struct esk_link *at = versions->next; at != versions; at = at->next) {
        const struct esk_schema *schema = ESK_CONTAINER(at, struct esk_schema, link);
        const struct esk_catalogue_change change = {
            .kind = ESK_CATALOGUE_MIRROR_SCHEMA,
            .mirror_schema = {.mirror = schema->mirror_id,
                              .subject = esk_slice_text(schema->subject->name),
                              .version = schema->version,
                              .state =
                                  schema->is_deleted ? ESK_MIRRORED_DELETED : ESK_MIRRORED_LIVE}};
        if (esk_mirrors_find_id(&catalogue->mirrors, schema->mirror_id) != nullptr) {
            write_change(&writer, &change);
        }
    }
}
