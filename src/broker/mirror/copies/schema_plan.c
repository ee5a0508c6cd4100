/* SPDX-License-Identifier: Apache-2.0 */
/* A copied text is stored as it is, even if Esker cannot parse it, because records carry its id. A
 * local version that equals the source's becomes the mirror's copy. */
#include "broker/mirror/copies/schema_plan_private.h"

#include <stdlib.h>

/* Larger texts are equal only if their bytes are, because they are compared on the loop. */
#define PARSED_BYTES_MAX (256u << 10)

static bool make_canonical(const struct esk_schemas *schemas, enum esk_schema_type type,
                           struct esk_slice text, struct esk_slice links, struct esk_buffer *out) {
    struct esk_schema_reference *references = NULL;
    size_t count;
    bool is_made = text.size <= PARSED_BYTES_MAX &&
                   esk_schemas_resolve(schemas, type, links, &references, &count, NULL) == ESK_OK &&
                   esk_schema_canonical(type, (struct esk_schema_source){text, references, count},
                                        out, NULL) == ESK_OK;
    free(references);
    return is_made;
}

static bool is_same(const struct esk_schemas *schemas, const struct esk_schema *local,
                    const struct esk_registry_version *version) {
    const struct esk_slice text = esk_slice(local->text->data, local->text->size);
    if (local->type != version->type) {
        return false;
    }
    if (esk_slice_equal(text, version->text) && esk_slice_equal(local->links, version->links)) {
        return true;
    }
    struct esk_buffer here = {0}, there = {0};
    bool is_equal = make_canonical(schemas, local->type, text, local->links, &here) &&
                    make_canonical(schemas, local->type, version->text, version->links, &there) &&
                    esk_slice_equal(esk_buffer_slice(&here), esk_buffer_slice(&there));
    esk_buffer_fini(&here);
    esk_buffer_fini(&there);
    return is_equal;
}

static enum esk_err check_id(const struct esk_schemas *schemas, const struct esk_schema *local,
                             const struct esk_registry_version *version, struct esk_error *error) {
    const struct esk_schema *holder =
        local != NULL && local->id == version->id ? local : esk_schemas_find(schemas, version->id);
    return holder == NULL || is_same(schemas, holder, version)
               ? ESK_OK
               : esk_fail(
                     error, ESK_ERR_CONFLICT,
                     "its id %u belongs to another schema here; permanently delete version %u of "
                     "the local subject '%.100s'",
                     version->id, holder->version, holder->subject->name);
}

bool eski_schema_is_unchanged(const struct esk_catalogue *catalogue,
                              const struct esk_registry_version *version) {
    return version->id != 0 && version->id == version->copied_id &&
           check_id(&catalogue->schemas, NULL, version, NULL) == ESK_OK;
}

static enum esk_err check_creation(const struct esk_schemas *schemas,
                                   const struct esk_registry_version *version,
                                   struct esk_error *error) {
    size_t size = version->text.size + version->links.size;
    if (version->text.size == 0) {
        return esk_fail(error, ESK_ERR_CONFLICT,
                        "the source lists it, but gives no text; delete that version on the "
                        "source, or remove schema_registry from the mirror");
    }
    if (version->type == 0) {
        return esk_fail(error, ESK_ERR_CONFLICT,
                        "its type is not Avro, JSON Schema or Protobuf; delete that version on the "
                        "source, or remove schema_registry from the mirror");
    }
    if (size > ESK_SCHEMA_BYTES_MAX || size > ESK_SCHEMAS_BYTES_MAX - schemas->bytes) {
        return esk_fail(error, ESK_ERR_CONFLICT,
                        "it is over %u MiB, or the registry is full; delete that version on the "
                        "source, or remove schema_registry from the mirror",
                        ESK_SCHEMA_BYTES_MAX >> 20);
    }
    struct esk_slice links = version->links;
    for (struct esk_schema_link link; esk_schema_link_next(&links, &link);) {
        if (link.version == 0 ||
            !esk_subject_version(esk_schemas_subject(schemas, link.subject), link.version, true)) {
            return esk_fail(
                error, ESK_ERR_CONFLICT,
                "it refers to a version that is not copied; see the warning about that version");
        }
    }
    return ESK_OK;
}

static enum esk_err check_removal(const struct esk_schemas *schemas, const struct esk_schema *local,
                                  bool may_remove, struct esk_error *error) {
    if (!may_remove && !local->is_deleted) {
        return esk_fail(error, ESK_ERR_CONFLICT,
                        "the source has none of the copied schemas any more, so they are kept; "
                        "check schema_registry, or delete the version here");
    }
    const struct esk_schema *referrer = esk_schemas_referrer(schemas, local, true, NULL);
    return referrer == NULL ? ESK_OK
                            : esk_fail(error, ESK_ERR_CONFLICT,
                                       "the source has removed it, but subject '%.100s' refers to "
                                       "it here; delete that subject",
                                       referrer->subject->name);
}

enum esk_err eski_schema_plan_version(const struct esk_catalogue *catalogue, uint64_t mirror_id,
                                      const struct esk_registry_version *version, bool may_remove,
                                      struct esk_catalogue_change *entry, struct esk_error *error) {
    const struct esk_schemas *schemas = &catalogue->schemas;
    const struct esk_schema *local = esk_subject_version(
        esk_schemas_subject(schemas, version->subject->name), version->number, true);
    bool is_own = local != NULL && local->mirror_id == mirror_id;
    struct esk_catalogue_mirror_schema copy = {.mirror = mirror_id,
                                               .subject = version->subject->name,
                                               .version = version->number,
                                               .state = version->is_live ? ESK_COPIED_LIVE
                                                                         : ESK_COPIED_DELETED};
    enum esk_err err = check_id(schemas, local, version, error);
    if (err != ESK_OK || (!version->is_listed && !is_own)) {
        return err;
    }
    if (local == NULL) {
        err = check_creation(schemas, version, error);
        copy.id = version->id;
        copy.type = (uint8_t)version->type;
        copy.references = version->links;
        copy.text = version->text;
    } else if (!is_own && local->id != version->id) {
        err = esk_fail(error, ESK_ERR_CONFLICT,
                       "it has id %u on the source, but id %u here; "
                       "permanently delete the local version",
                       version->id, local->id);
    } else if (!version->is_listed || (version->id != 0 && version->id != local->id)) {
        err = check_removal(schemas, local, may_remove, error);
        copy.state = ESK_COPIED_REMOVED;
    } else if (is_own ? local->is_deleted != version->is_live
                      : esk_mirrors_find_id(&catalogue->mirrors, local->mirror_id) != NULL) {
        return ESK_OK;
    }
    if (err == ESK_OK) {
        *entry = (struct esk_catalogue_change){.kind = ESK_CATALOGUE_MIRROR_SCHEMA,
                                               .mirror_schema = copy};
    }
    return err;
}

void eski_schema_plan_settings(const struct esk_catalogue *catalogue,
                               const struct esk_registry_subject *subject,
                               struct esk_catalogue_change *entry) {
    const struct esk_subject *local = esk_schemas_subject(&catalogue->schemas, subject->name);
    struct esk_schema_settings settings = subject->name.size == 0 ? catalogue->schemas.settings
                                          : local != NULL         ? local->settings
                                                                  : (struct esk_schema_settings){0};
    if (settings.level != subject->settings.level ||
        settings.normalize != subject->settings.normalize) {
        settings.level = subject->settings.level;
        settings.normalize = subject->settings.normalize;
        *entry = esk_schema_settings_entry(subject->name, settings);
    }
}
