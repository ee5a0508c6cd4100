/* SPDX-License-Identifier: Apache-2.0 */
/* Registers, looks up and checks schemas. Texts may be large, so a helper thread parses and
 * compares them: first it canonicalizes the new text, then the loop collects the candidates, and
 * then a helper compares the text with them. The comparison uses this shard's copy of the
 * catalogue. If the registry has changed meanwhile, shard 0 detects that when it decides the
 * change, and the comparison is repeated. An operation is counted as a reader of its shard's
 * schemas throughout, which keeps their texts in memory. */
#include "broker/registry/schemas_private.h"

#include "broker/access/authorizer.h"
#include "catalogue/mirrors/mirrored_metadata.h"

#include <stdlib.h>

/* --- Looking up schemas by id or version; reads.c has the other reads --- */

bool esk_broker_schema_find(const struct esk_broker_shard *shard, uint32_t id,
                            struct esk_schema_view *view) {
    const struct esk_schema *schema = esk_schemas_find(&shard->catalogue.schemas, id);
    return schema != nullptr &&
           esk_broker_schema_version_any(
               shard, esk_slice(schema->subject->name, schema->subject->name_size), schema->version,
               view);
}

bool esk_broker_schema_version(const struct esk_broker_shard *shard, struct esk_slice subject,
                               uint32_t version, struct esk_schema_view *view) {
    const struct esk_schema *schema = esk_subject_version(
        esk_schemas_subject(&shard->catalogue.schemas, subject), version, false);
    return schema != nullptr &&
           esk_broker_schema_version_any(shard, subject, schema->version, view);
}

uint32_t esk_broker_schema_id_after(const struct esk_broker_shard *shard, uint32_t id) {
    const struct esk_schema *schema = esk_schemas_find_from(&shard->catalogue.schemas, id + 1);
    return schema != nullptr ? schema->id : 0;
}

uint32_t esk_broker_schema_id_max(const struct esk_broker_shard *shard) {
    const struct esk_schemas *schemas = &shard->catalogue.schemas;
    return schemas->id_count > 0 ? schemas->ids[schemas->id_count - 1]->id : 0;
}

struct esk_slice esk_broker_schema_unalias(const struct esk_broker_shard *shard,
                                           struct esk_slice name) {
    return esk_schemas_unalias(&shard->catalogue.schemas, name);
}

uint32_t esk_broker_schema_version_count(const struct esk_broker_shard *shard,
                                         struct esk_slice name) {
    const struct esk_subject *subject = esk_schemas_subject(&shard->catalogue.schemas, name);
    return subject != nullptr ? subject->live_count : 0;
}

/* --- Registering a schema text, looking it up, and checking its compatibility --- */

static void compare(struct esk_schema_operation *operation);

static void post_to_worker(struct esk_schema_operation *operation,
                           void (*run)(struct esk_mail *mail)) {
    operation->mail.run = run;
    esk_compute_pool_post(operation->shard->broker->compute, ESK_WORK_CONTROL,
                          esk_caller_client_id(operation->caller), &operation->mail);
}

/* Returns whether an equal schema may have been given an id since the comparison. New ids of
 * different schemas do not matter. */
static bool may_have_new_id(const struct eski_schema_work *work,
                            const struct esk_schemas *schemas) {
    const struct esk_schema_id *same = esk_schemas_with_fingerprint(schemas, work->fingerprint);
    const struct esk_schema_id *unknown = esk_schemas_with_fingerprint(schemas, 0);
    return (same != nullptr && same->id >= work->next_id) ||
           (unknown != nullptr && unknown->id >= work->next_id);
}

/* Returns whether the state used for the comparison has changed. Runs in shard 0. */
static bool is_stale(const struct esk_schema_operation *operation,
                     const struct esk_schemas *schemas, const struct esk_subject *subject) {
    const struct eski_schema_work *work = operation->work;
    const struct esk_schema *newest = esk_subject_version(subject, 0, false);
    struct esk_schema_settings settings = eski_schema_settings_for(operation, schemas, subject);
    if (work->newest != (newest != nullptr ? newest->version : 0) ||
        work->live_count != (subject != nullptr ? subject->live_count : 0) ||
        work->settings.level != settings.level || work->settings.mode != settings.mode) {
        return true;
    }
    if (settings.mode == ESK_SCHEMA_MODE_IMPORT && operation->wanted_id != 0) {
        return work->was_id_taken != (esk_schemas_find(schemas, operation->wanted_id) != nullptr);
    }
    return work->same_id > 0 ? esk_schemas_find(schemas, work->same_id) == nullptr
                             : may_have_new_id(work, schemas);
}

static enum esk_err check_links(const struct esk_schema_operation *operation,
                                const struct esk_schemas *schemas, struct esk_error *error) {
    bool with_deleted =
        !operation->has_confluent_rules || operation->work->settings.mode == ESK_SCHEMA_MODE_IMPORT;
    struct esk_slice links = operation->links;
    struct esk_schema_link link;
    while (esk_schema_link_next(&links, &link)) {
        if (esk_subject_version(esk_schemas_subject(schemas, link.subject), link.version,
                                with_deleted) == nullptr) {
            return esk_fail(error, ESK_ERR_INVALID, "reference '%.*s' names a deleted version",
                            link.name.size > 300 ? 300 : (int)link.name.size,
                            (const char *)link.name.data);
        }
    }
    return ESK_OK;
}

static enum esk_err decide(struct esk_change *change, const struct esk_catalogue *catalogue,
                           struct esk_catalogue_change *entry, struct esk_error *error) {
    struct esk_schema_operation *operation =
        ESK_CONTAINER(change, struct esk_schema_operation, change);
    struct eski_schema_work *work = operation->work;
    const struct esk_schemas *schemas = &catalogue->schemas;
    const struct esk_subject *subject = esk_schemas_subject(schemas, operation->subject);
    if (esk_schema_mode_is_read_only(esk_schemas_settings(schemas, subject).mode)) {
        return eski_schema_read_only(operation, error);
    }
    if (subject != nullptr && subject->settings.alias.size > 0) {
        operation->fault = ESK_SCHEMA_FAULT_NOT_PERMITTED;
        return esk_fail(error, ESK_ERR_FORBIDDEN,
                        "an alias names a subject that is an alias itself; name the final subject");
    }
    const bool allows_stages = true;
    const struct esk_mirror *mirror =
        esk_mirrors_copying_schemas(&catalogue->mirrors, allows_stages);
    if (mirror != nullptr) {
        operation->fault = ESK_SCHEMA_FAULT_READ_ONLY;
        return esk_fail(error, ESK_ERR_FORBIDDEN,
                        "mirror '%.*s' copies the schemas; register on its source until its first "
                        "topics are promoted",
                        (int)mirror->settings.name.size, (const char *)mirror->settings.name.data);
    }
    work->is_stale = is_stale(operation, schemas, subject);
    enum esk_err err = check_links(operation, schemas, error);
    if (work->is_stale || err != ESK_OK) {
        return err;
    }
    if ((err = eski_schema_check_room(operation, schemas, error)) != ESK_OK) {
        return err;
    }
    if (eski_schema_makes_room(operation, schemas, entry)) {
        work->is_stale = true; /* The registration is repeated after that entry. */
        return ESK_OK;
    }
    if ((err = eski_schema_number_version(operation, catalogue, error)) != ESK_OK) {
        return err;
    }
    const struct esk_schema *same = esk_schemas_find(schemas, work->same_id);
    bool is_shared =
        same != nullptr &&
        esk_slice_equal(operation->text, esk_slice(same->text->data, same->text->size));
    entry->kind = ESK_CATALOGUE_SCHEMA_VERSION;
    entry->schema_version = (struct esk_catalogue_schema_version){
        .id = operation->id,
        .version = operation->version,
        .type = (uint8_t)operation->type,
        .fingerprint = work->fingerprint,
        .form = schemas->form,
        .subject = operation->subject,
        .references = operation->links,
        .text = esk_slice(operation->text.data, is_shared ? 0 : operation->text.size),
    };
    return ESK_OK;
}

static void retry(struct esk_mail *mail) {
    struct esk_schema_operation *operation = ESK_CONTAINER(mail, struct esk_schema_operation, mail);
    esk_log_line(operation->shard->broker->options.log, ESK_LOG_DEBUG, "schema-retried",
                 "the registry changed during a registration; compatibility is checked again",
                 nullptr, 0);
    /* This shard has the newer state by now, because its mail was sent earlier. */
    compare(operation);
}

static void changed(struct esk_change *change, enum esk_err err) {
    struct esk_schema_operation *operation =
        ESK_CONTAINER(change, struct esk_schema_operation, change);
    if (err == ESK_OK && operation->work->is_stale) {
        operation->mail.run = retry;
        if (eski_schema_queue_retry(operation)) {
            retry(&operation->mail);
        }
        return;
    }
    operation->error = change->error;
    eski_schema_finish(operation, err);
}

static void compared(struct esk_mail *mail) {
    struct esk_schema_operation *operation = ESK_CONTAINER(mail, struct esk_schema_operation, mail);
    struct eski_schema_work *work = operation->work;
    if (work->match != nullptr && operation->act == ESK_SCHEMA_LOOK_UP &&
        !esk_caller_may_read_subject(operation->caller, operation->subject)) {
        work->match = eski_schema_find_readable_id(&operation->shard->catalogue.schemas,
                                                   operation->caller, work->match->id,
                                                   work->match->subject, operation->with_deleted);
    }
    if (work->match != nullptr) {
        operation->id = work->match->id;
        operation->version = work->match->version;
        eski_schema_finish(operation, eski_schema_check_id(operation, &operation->error));
    } else if (operation->act == ESK_SCHEMA_REGISTER &&
               esk_schema_mode_is_read_only(work->settings.mode)) {
        eski_schema_finish(operation, eski_schema_read_only(operation, &operation->error));
    } else if (work->err != ESK_OK || operation->act == ESK_SCHEMA_CHECK) {
        eski_schema_finish(operation, work->err);
    } else if (operation->act == ESK_SCHEMA_LOOK_UP) {
        operation->fault = ESK_SCHEMA_FAULT_NO_SCHEMA;
        eski_schema_finish(
            operation,
            esk_fail(&operation->error, ESK_ERR_NOT_FOUND, "subject '%.*s' has no such schema",
                     operation->subject.size > 300 ? 300 : (int)operation->subject.size,
                     (const char *)operation->subject.data));
    } else {
        work->is_stale = false;
        operation->change = (struct esk_change){.decide = decide, .done = changed};
        esk_change_submit(operation->shard, &operation->change);
    }
}

static void compare_run(struct esk_mail *mail) {
    struct esk_schema_operation *operation = ESK_CONTAINER(mail, struct esk_schema_operation, mail);
    eski_schema_compare(operation);
    eski_post(operation->shard, mail, compared);
}

static void compare(struct esk_schema_operation *operation) {
    enum esk_err err = eski_schema_collect(operation);
    const struct eski_schema_candidates *older = &operation->work->older;
    for (size_t i = 0; i < older->count && err == ESK_OK; i++) {
        err = eski_schema_check_denials(operation, older->list[i].schema->links);
    }
    if (err != ESK_OK) {
        eski_schema_finish(operation, err);
        return;
    }
    post_to_worker(operation, compare_run);
}

/* Looks for a version with byte-identical text and references. An older release may have stored a
 * text that this release rejects, and producers that send it at every start must still get its
 * id. */
static bool find_stored_text(struct esk_schema_operation *operation) {
    const struct esk_subject *subject =
        esk_schemas_subject(&operation->shard->catalogue.schemas, operation->subject);
    for (uint32_t i = subject != nullptr ? subject->count : 0; i-- > 0;) {
        const struct esk_schema *schema = subject->versions[i];
        if (schema->type == operation->type && (!schema->is_deleted || operation->with_deleted) &&
            esk_slice_equal(schema->links, operation->links) &&
            esk_slice_equal(esk_slice(schema->text->data, schema->text->size), operation->text)) {
            operation->work->match = schema;
            return true;
        }
    }
    return false;
}

static void read(struct esk_mail *mail) {
    struct esk_schema_operation *operation = ESK_CONTAINER(mail, struct esk_schema_operation, mail);
    bool is_invalid = operation->work->err == ESK_ERR_INVALID ||
                      (operation->work->flaw.code != ESK_OK && operation->wanted_id == 0);
    if (is_invalid && find_stored_text(operation)) {
        compared(mail);
    } else if (operation->work->err != ESK_OK) {
        eski_schema_finish(operation, operation->work->err);
    } else {
        compare(operation);
    }
}

static enum esk_err check_size(struct esk_schema_operation *operation) {
    return operation->text.size <= ESK_SCHEMA_BYTES_MAX
               ? ESK_OK
               : esk_fail(&operation->error, ESK_ERR_TOO_LARGE,
                          "the schema exceeds the limit of %u bytes", ESK_SCHEMA_BYTES_MAX);
}

static enum esk_err identify(struct esk_schema_operation *operation) {
    struct eski_schema_work *work = operation->work;
    struct esk_schema_source source = {operation->text, work->references, work->reference_count};
    if (operation->type == ESK_SCHEMA_PROTOBUF && operation->moves_map_entries) {
        esk_schema_move_map_entries(source, &work->rewritten);
    } else {
        esk_schema_repair_json(operation->type, source.text, &work->rewritten);
    }
    if (work->rewritten.size > 0) {
        source.text = operation->text = esk_buffer_slice(&work->rewritten);
    }
    enum esk_err err =
        esk_schema_identify(operation->type, source, false, &work->identity, &operation->error);
    /* In an entry, an empty text means that the text is shared. */
    if (err == ESK_ERR_INVALID && source.text.size > 0 &&
        esk_schema_identify(operation->type, source, true, &work->identity, nullptr) == ESK_OK) {
        work->flaw = operation->error;
        err = ESK_OK;
    }
    const struct esk_buffer *missing = &work->identity.missing;
    if (err == ESK_OK && work->flaw.code == ESK_OK && missing->size > 0 &&
        operation->has_confluent_rules) {
        esk_error_set(&work->flaw, ESK_ERR_INVALID,
                      "schema: nothing defines '%.*s'; register the schema that defines it, and "
                      "add it to the references",
                      missing->size > 200 ? 200 : (int)missing->size, (const char *)missing->data);
    }
    work->has_unshown_options =
        source.text.size > 0 &&
        memmem(source.text.data, source.text.size, ESK_SCHEMA_UNSHOWN_OPTIONS,
               strlen(ESK_SCHEMA_UNSHOWN_OPTIONS)) != nullptr;
    work->fingerprint = eski_schema_fingerprint(&work->identity);
    return err ? err : check_size(operation);
}

/* Computes the identity and fingerprint of the new text. Runs on a helper thread. */
static void read_run(struct esk_mail *mail) {
    struct esk_schema_operation *operation = ESK_CONTAINER(mail, struct esk_schema_operation, mail);
    struct eski_schema_work *work = operation->work;
    work->err = work->err ? work->err : check_size(operation);
    work->err = work->err ? work->err : identify(operation);
    eski_post(operation->shard, mail, read);
}

/* Rewrites references to version 0 (the newest) to actual version numbers, in place in
 * operation->links, and resolves all references if the caller may read them. */
static enum esk_err fix_links(struct esk_schema_operation *operation) {
    const struct esk_schemas *schemas = &operation->shard->catalogue.schemas;
    struct esk_slice links = operation->links;
    struct esk_schema_link link;
    while (esk_schema_link_next(&links, &link)) {
        const struct esk_subject *subject = esk_schemas_subject(schemas, link.subject);
        const struct esk_schema *newest =
            esk_subject_version(subject, 0, subject != nullptr && subject->live_count == 0);
        if (link.version == 0 && newest != nullptr) {
            esk_store_u32((uint8_t *)links.data - sizeof(uint32_t), newest->version);
        }
    }
    enum esk_err err = eski_schema_check_references(operation);
    if (err != ESK_OK) {
        return err;
    }
    return esk_schemas_resolve(schemas, operation->type, operation->links,
                               &operation->work->references, &operation->work->reference_count,
                               &operation->error);
}

static void start_schema_job(struct esk_broker_shard *shard,
                             struct esk_schema_operation *operation) {
    eski_operation_begin(shard);
    shard->catalogue.schemas.readers.count++;
    operation->shard = shard;
    operation->fault = ESK_SCHEMA_FAULT_NONE;
    operation->work = esk_alloc_zeroed(1, sizeof(*operation->work));
    esk_buffer_init(&operation->deleted);
    if (operation->act == ESK_SCHEMA_DELETE || operation->act == ESK_SCHEMA_SET) {
        eski_schema_change(operation);
        return;
    }
    operation->work->err = fix_links(operation);
    post_to_worker(operation, read_run);
}

void esk_broker_schema_register(struct esk_broker_shard *shard,
                                struct esk_schema_operation *operation) {
    start_schema_job(shard, operation);
}

void esk_broker_schema_look_up(struct esk_broker_shard *shard,
                               struct esk_schema_operation *operation) {
    operation->act = ESK_SCHEMA_LOOK_UP;
    start_schema_job(shard, operation);
}

void esk_broker_schema_check(struct esk_broker_shard *shard,
                             struct esk_schema_operation *operation) {
    operation->act = ESK_SCHEMA_CHECK;
    start_schema_job(shard, operation);
}
