/* SPDX-License-Identifier: Apache-2.0 */
/* Deletions and settings changes in the schema registry. Both are validated entirely in shard 0,
 * against the catalogue state to which they will be applied. */
#include "broker/registry/schemas_private.h"

#include "broker/access/authorizer.h"

static struct esk_schema_operation *operation_of(struct esk_change *change) {
    return ESK_CONTAINER(change, struct esk_schema_operation, change);
}

static void changed(struct esk_change *change, enum esk_err err) {
    struct esk_schema_operation *operation = operation_of(change);
    operation->error = change->error;
    eski_schema_finish(operation, err);
}

/* --- Deleting schema versions and subjects --- */

static enum esk_err report_fault(struct esk_schema_operation *operation,
                                 enum esk_schema_fault fault, uint32_t version,
                                 struct esk_error *error) {
    static const struct {
        enum esk_err err;
        bool names_version;
        const char *text;
    } faults[] = {
        [ESK_SCHEMA_FAULT_NO_SUBJECT] = {ESK_ERR_NOT_FOUND, false, "does not exist"},
        [ESK_SCHEMA_FAULT_NO_VERSION] = {ESK_ERR_NOT_FOUND, true, "does not exist"},
        [ESK_SCHEMA_FAULT_SUBJECT_DELETED] = {ESK_ERR_NOT_FOUND, false,
                                              "is deleted; permanent=true removes it for good"},
        [ESK_SCHEMA_FAULT_SUBJECT_NOT_DELETED] = {ESK_ERR_NOT_FOUND, false,
                                                  "must be deleted without permanent=true first"},
        [ESK_SCHEMA_FAULT_VERSION_DELETED] = {ESK_ERR_NOT_FOUND, true,
                                              "is deleted; permanent=true removes it for good"},
        [ESK_SCHEMA_FAULT_VERSION_NOT_DELETED] = {ESK_ERR_NOT_FOUND, true,
                                                  "must be deleted without permanent=true first"},
        [ESK_SCHEMA_FAULT_READ_ONLY] =
            {ESK_ERR_FORBIDDEN, false,
             "is read-only: see its mode, which PUT /mode/SUBJECT changes"},
    };
    struct esk_slice name = operation->subject;
    int size = name.size > 300 ? 300 : (int)name.size;
    operation->fault = fault;
    if (faults[fault].names_version) {
        return esk_fail(error, faults[fault].err, "version %u of subject '%.*s' %s", version, size,
                        (const char *)name.data, faults[fault].text);
    }
    return esk_fail(error, faults[fault].err, "subject '%.*s' %s", size, (const char *)name.data,
                    faults[fault].text);
}

enum esk_err eski_schema_read_only(struct esk_schema_operation *operation,
                                   struct esk_error *error) {
    return report_fault(operation, ESK_SCHEMA_FAULT_READ_ONLY, 0, error);
}

/* Fails with ESK_ERR_CONFLICT if another version references `schema`. A soft delete is allowed once
 * all referring versions are soft-deleted too. */
static enum esk_err check_referrer(struct esk_schema_operation *operation,
                                   const struct esk_schemas *schemas,
                                   const struct esk_schema *schema, struct esk_error *error) {
    const struct esk_schema *referrer = esk_schemas_referrer(
        schemas, schema, operation->permanent, operation->all_versions ? schema->subject : nullptr);
    if (referrer == nullptr) {
        return ESK_OK;
    }
    operation->fault = ESK_SCHEMA_FAULT_REFERRED_TO;
    if (operation->caller != nullptr &&
        !esk_caller_may_read_subject(
            operation->caller, esk_slice(referrer->subject->name, referrer->subject->name_size))) {
        return esk_fail(error, ESK_ERR_CONFLICT,
                        "version %u of subject '%.200s' is referred to by another subject; delete "
                        "the referring schema first",
                        schema->version, schema->subject->name);
    }
    return esk_fail(error, ESK_ERR_CONFLICT,
                    "version %u of subject '%.200s' is referred to by version %u of '%.200s'; "
                    "delete the referring schema first",
                    schema->version, schema->subject->name, referrer->version,
                    referrer->subject->name);
}

static enum esk_err decide_all(struct esk_schema_operation *operation,
                               const struct esk_schemas *schemas, const struct esk_subject *subject,
                               struct esk_error *error) {
    if (!operation->permanent && subject->live_count == 0) {
        return report_fault(operation, ESK_SCHEMA_FAULT_SUBJECT_DELETED, 0, error);
    }
    if (operation->permanent && subject->live_count > 0) {
        return report_fault(operation, ESK_SCHEMA_FAULT_SUBJECT_NOT_DELETED, 0, error);
    }
    enum esk_err err = ESK_OK;
    for (uint32_t i = 0; i < subject->count && err == ESK_OK; i++) {
        const struct esk_schema *schema = subject->versions[i];
        if (schema->is_deleted == operation->permanent) {
            err = check_referrer(operation, schemas, schema, error);
            esk_buffer_u32(&operation->deleted, schema->version);
        }
    }
    return err;
}

static enum esk_err decide_one(struct esk_schema_operation *operation,
                               const struct esk_schemas *schemas, const struct esk_subject *subject,
                               struct esk_error *error) {
    bool any = operation->against != 0;
    const struct esk_schema *schema = esk_subject_version(subject, operation->against, any);
    if (schema == nullptr) {
        return report_fault(operation, ESK_SCHEMA_FAULT_NO_VERSION, operation->against, error);
    }
    if (schema->is_deleted != operation->permanent) {
        return report_fault(operation,
                            operation->permanent ? ESK_SCHEMA_FAULT_VERSION_NOT_DELETED
                                                 : ESK_SCHEMA_FAULT_VERSION_DELETED,
                            schema->version, error);
    }
    operation->version = schema->version;
    return check_referrer(operation, schemas, schema, error);
}

static enum esk_err decide_deletion(struct esk_change *change,
                                    const struct esk_catalogue *catalogue,
                                    struct esk_catalogue_change *entry, struct esk_error *error) {
    struct esk_schema_operation *operation = operation_of(change);
    const struct esk_schemas *schemas = &catalogue->schemas;
    const struct esk_subject *subject = esk_schemas_subject(schemas, operation->subject);
    if (subject == nullptr || subject->count == 0) {
        return report_fault(operation, ESK_SCHEMA_FAULT_NO_SUBJECT, 0, error);
    }
    if (esk_schema_mode_is_read_only(esk_schemas_settings(schemas, subject).mode)) {
        return eski_schema_read_only(operation, error);
    }
    enum esk_err err = operation->all_versions ? decide_all(operation, schemas, subject, error)
                                               : decide_one(operation, schemas, subject, error);
    if (err == ESK_OK) {
        entry->kind = ESK_CATALOGUE_SCHEMA_DELETED;
        entry->schema_deleted = (struct esk_catalogue_schema_deleted){
            .subject = operation->subject,
            .version = operation->all_versions ? 0 : operation->version,
            .permanent = operation->permanent,
        };
    }
    return err;
}

/* --- Changing the compatibility level and the mode --- */

/* Checks that IMPORT mode may be entered. That mode disables compatibility checks and stops
 * serializers from registering, so it must be forced if schemas already exist. */
static enum esk_err check_import(struct esk_schema_operation *operation,
                                 const struct esk_schemas *schemas,
                                 const struct esk_subject *subject, struct esk_error *error) {
    bool has_schemas = subject != nullptr && subject->live_count > 0;
    for (struct esk_link *at = schemas->versions.next;
         operation->subject.size == 0 && !has_schemas && at != &schemas->versions; at = at->next) {
        has_schemas = !ESK_CONTAINER(at, struct esk_schema, link)->is_deleted;
    }
    if (!has_schemas || operation->is_forced) {
        return ESK_OK;
    }
    operation->fault = ESK_SCHEMA_FAULT_NOT_PERMITTED;
    return esk_fail(error, ESK_ERR_FORBIDDEN,
                    "there are schemas already; force=true sets IMPORT mode anyway");
}

static enum esk_err check_alias(struct esk_schema_operation *operation,
                                const struct esk_subject *subject, struct esk_error *error) {
    const char *reason = operation->subject.size == 0 ? "only a subject can be an alias"
                         : subject != nullptr && subject->live_count > 0
                             ? "an alias would hide the subject's versions; delete them first"
                             : nullptr;
    if (reason == nullptr) {
        return ESK_OK;
    }
    operation->fault = ESK_SCHEMA_FAULT_NOT_PERMITTED;
    return esk_fail(error, ESK_ERR_FORBIDDEN, "%s", reason);
}

static enum esk_err decide_settings(struct esk_change *change,
                                    const struct esk_catalogue *catalogue,
                                    struct esk_catalogue_change *entry, struct esk_error *error) {
    struct esk_schema_operation *operation = operation_of(change);
    const struct esk_schemas *schemas = &catalogue->schemas;
    const struct esk_subject *subject = esk_schemas_subject(schemas, operation->subject);
    struct esk_schema_settings own = {0};
    if (operation->subject.size == 0) {
        own = schemas->settings;
    } else if (subject != nullptr) {
        own = subject->settings;
    }
    operation->before = own;
    operation->before.alias = esk_slice(nullptr, 0);
    operation->had_alias = own.alias.size > 0;
    if (operation->set.alias.size > 0 && check_alias(operation, subject, error) != ESK_OK) {
        return error->code;
    }
    if (operation->set.mode == ESK_SCHEMA_MODE_IMPORT && own.mode != ESK_SCHEMA_MODE_IMPORT &&
        check_import(operation, schemas, subject, error) != ESK_OK) {
        return error->code;
    }
    struct esk_schema_settings now = {
        .level = operation->clear.level ? 0 : own.level,
        .mode = operation->clear.mode ? 0 : own.mode,
        .normalize = operation->clear.normalize ? 0 : own.normalize,
        .alias = operation->clears_alias ? esk_slice(nullptr, 0) : own.alias,
    };
    now.level = operation->set.level ? operation->set.level : now.level;
    now.mode = operation->set.mode ? operation->set.mode : now.mode;
    now.normalize = operation->set.normalize ? operation->set.normalize : now.normalize;
    now.alias = operation->set.alias.size > 0 ? operation->set.alias : now.alias;
    if (now.level != own.level || now.mode != own.mode || now.normalize != own.normalize ||
        !esk_slice_equal(now.alias, own.alias)) {
        *entry = esk_schema_settings_entry(operation->subject, now);
    }
    return ESK_OK;
}

void eski_schema_change(struct esk_schema_operation *operation) {
    bool deletes = operation->act == ESK_SCHEMA_DELETE;
    operation->change = (struct esk_change){
        .decide = deletes ? decide_deletion : decide_settings,
        .done = changed,
        .frees_room = deletes,
    };
    esk_change_submit(operation->shard, &operation->change);
}
