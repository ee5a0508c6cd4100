/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses the schema id and version number of a registration. The registry assigns both, unless the
 * subject is in IMPORT mode. In that mode the request supplies them, so that records with another
 * registry's ids stay readable. A request that specifies an id or version either gets exactly that
 * value or fails. */
#include "broker/registry/schemas_private.h"

#include "base/min_max.h"
#include "broker/access/authorizer.h"
#include "catalogue/mirrors/mirrored_metadata.h"

struct esk_schema_settings eski_schema_settings_for(const struct esk_schema_operation *operation,
                                                    const struct esk_schemas *schemas,
                                                    const struct esk_subject *subject) {
    struct esk_schema_settings settings = esk_schemas_settings(schemas, subject);
    if (operation->is_import && settings.mode == ESK_SCHEMA_MODE_READWRITE) {
        settings.mode = ESK_SCHEMA_MODE_IMPORT;
    }
    return settings;
}

static enum esk_err not_permitted(struct esk_schema_operation *operation, enum esk_err err) {
    operation->fault = ESK_SCHEMA_FAULT_NOT_PERMITTED;
    return err;
}

static enum esk_err number_import(struct esk_schema_operation *operation,
                                  const struct esk_schemas *schemas,
                                  const struct esk_subject *subject, struct esk_error *error) {
    if (operation->wanted_id == 0 && !operation->is_import) {
        return not_permitted(operation,
                             esk_fail(error, ESK_ERR_FORBIDDEN,
                                      "the subject is in IMPORT mode, where a schema needs an id"));
    }
    if (operation->work->same_id == 0 &&
        esk_schemas_find(schemas, operation->wanted_id) != nullptr) {
        return not_permitted(operation,
                             esk_fail(error, ESK_ERR_FORBIDDEN, "id %u belongs to another schema",
                                      operation->wanted_id));
    }
    if (operation->wanted_id != 0) {
        operation->id = operation->wanted_id;
    } else if (operation->work->same_id == 0) {
        operation->id = ESK_MAX(operation->id, operation->id_min);
    }
    operation->version = operation->wanted_version ? operation->wanted_version : operation->version;
    if (esk_subject_version(subject, operation->version, true) != nullptr) {
        return not_permitted(operation,
                             esk_fail(error, ESK_ERR_FORBIDDEN,
                                      "the subject already has a version %u", operation->version));
    }
    return ESK_OK;
}

bool eski_schema_is_replaced(const struct esk_schema_operation *operation,
                             const struct esk_schemas *schemas, const struct esk_schema *old) {
    struct esk_schema_link link;
    for (struct esk_slice links = operation->links; esk_schema_link_next(&links, &link);) {
        if (link.version == old->version && esk_slice_equal(link.subject, operation->subject)) {
            return false;
        }
    }
    return operation->may_replace && operation->wanted_id != 0 && old->is_deleted &&
           esk_schemas_referrer(schemas, old, true, nullptr) == nullptr;
}

bool eski_schema_makes_room(const struct esk_schema_operation *operation,
                            const struct esk_schemas *schemas, struct esk_catalogue_change *entry) {
    const struct esk_schema *old = esk_subject_version(
        esk_schemas_subject(schemas, operation->subject), operation->wanted_version, true);
    bool is_id_free =
        operation->work->same_id != 0 || esk_schemas_find(schemas, operation->wanted_id) == nullptr;
    if (operation->work->settings.mode != ESK_SCHEMA_MODE_IMPORT ||
        operation->wanted_version == 0 || !is_id_free || old == nullptr ||
        !eski_schema_is_replaced(operation, schemas, old)) {
        return false;
    }
    *entry = (struct esk_catalogue_change){
        .kind = ESK_CATALOGUE_SCHEMA_DELETED,
        .schema_deleted = {.subject = operation->subject, .version = old->version, .permanent = 1}};
    return true;
}

enum esk_err eski_schema_check_id(struct esk_schema_operation *operation, struct esk_error *error) {
    if (operation->wanted_id == 0 || operation->wanted_id == operation->id) {
        return ESK_OK;
    }
    return not_permitted(
        operation,
        esk_fail(error, ESK_ERR_FORBIDDEN,
                 "the schema gets id %u, not %u; only a subject in IMPORT mode keeps a given id",
                 operation->id, operation->wanted_id));
}

/* Whoever sets IMPORT mode knows where the ids come from, but `esk topic import` does not. */
static enum esk_err check_unreserved(struct esk_schema_operation *operation,
                                     const struct esk_catalogue *catalogue,
                                     const struct esk_subject *subject, struct esk_error *error) {
    const struct esk_topic *topic =
        operation->wanted_id != 0 && operation->work->same_id == 0 &&
                esk_schemas_settings(&catalogue->schemas, subject).mode != ESK_SCHEMA_MODE_IMPORT
            ? esk_catalogue_topic_with_foreign_ids(catalogue)
            : nullptr;
    return topic == nullptr
               ? ESK_OK
               : not_permitted(operation,
                               esk_fail(error, ESK_ERR_FORBIDDEN,
                                        "id %u may mean another schema in the mirrored topic '%s'; "
                                        "if it does not, put the subject in IMPORT mode",
                                        operation->wanted_id, topic->name));
}

enum esk_err eski_schema_number_version(struct esk_schema_operation *operation,
                                        const struct esk_catalogue *catalogue,
                                        struct esk_error *error) {
    const struct esk_schemas *schemas = &catalogue->schemas;
    const struct esk_subject *subject = esk_schemas_subject(schemas, operation->subject);
    const struct esk_schema *last = esk_subject_version(subject, 0, true);
    enum esk_err err;
    operation->id = operation->work->same_id > 0 ? operation->work->same_id
                                                 : esk_catalogue_next_schema_id(catalogue);
    operation->version = last != nullptr ? last->version + 1 : 1;
    if (operation->work->settings.mode == ESK_SCHEMA_MODE_IMPORT) {
        err = check_unreserved(operation, catalogue, subject, error);
        err = err ? err : number_import(operation, schemas, subject, error);
    } else {
        err = eski_schema_check_id(operation, error);
    }
    if (err == ESK_OK && operation->wanted_version != 0 &&
        operation->wanted_version != operation->version) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "the subject's next version is %u, not %u; only a subject in IMPORT mode "
                        "keeps a given version",
                        operation->version, operation->wanted_version);
    }
    if (err == ESK_OK && (operation->id >= INT32_MAX || operation->version > INT32_MAX)) {
        return esk_fail(error, ESK_ERR_NO_SPACE, "the highest possible %s is already in use",
                        operation->id >= INT32_MAX ? "schema id" : "version");
    }
    return err;
}
