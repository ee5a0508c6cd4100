/* SPDX-License-Identifier: Apache-2.0 */
/* Determines whether a text equals an existing schema, and whether it is compatible with earlier
 * versions. Fingerprints (hashes of canonical forms) stored by another release are recomputed on
 * first use. The first registration after an upgrade therefore parses the stored texts of similar
 * size once, on its helper thread. */
#include "broker/registry/schemas_private.h"

#include "base/hash.h"
#include "base/min_max.h"
#include "broker/registry/denials.h"

#include <stdlib.h>
#include <string.h>

#define SIZE_FACTOR 8

void eski_schema_candidates_clear(struct eski_schema_candidates *candidates) {
    for (size_t i = 0; i < candidates->count; i++) {
        free(candidates->list[i].references);
    }
    free(candidates->list);
    *candidates = (struct eski_schema_candidates){0};
}

/* --- In the shard's loop: collecting the stored schemas to compare with --- */

static void add(struct eski_schema_candidates *candidates, const struct esk_schemas *schemas,
                struct esk_schema *schema) {
    struct eski_schema_candidate candidate = {.schema = schema};
    struct esk_error error;
    /* This should not fail: a version's references exist as long as the version does. */
    if (esk_schemas_resolve(schemas, schema->type, schema->links, &candidate.references,
                            &candidate.reference_count, &error) != ESK_OK) {
        return;
    }
    if (candidates->count == candidates->capacity) {
        candidates->capacity = candidates->capacity == 0 ? 8 : 2 * candidates->capacity;
        candidates->list = esk_realloc(candidates->list, candidates->capacity * sizeof(candidate));
    }
    candidates->list[candidates->count++] = candidate;
}

static bool may_be_same(const struct esk_schema_operation *operation,
                        const struct esk_schema *schema) {
    uint64_t fingerprint = schema->fingerprint;
    return schema->type == operation->type &&
           (fingerprint == 0 || fingerprint == operation->work->fingerprint);
}

/* Returns whether a stored schema is worth parsing: it has a fingerprint, or a similar size.
 * Whitespace and comments are assumed to change a text's size by at most SIZE_FACTOR. */
static bool is_of_its_size(const struct esk_schema_operation *operation,
                           const struct esk_schema *schema) {
    size_t one = operation->text.size;
    size_t other = schema->text->size;
    return schema->fingerprint != 0 ||
           (one <= SIZE_FACTOR * (other + 64) && other <= SIZE_FACTOR * (one + 64));
}

static bool is_transitive(enum esk_schema_level level) {
    return level == ESK_SCHEMA_LEVEL_BACKWARD_TRANSITIVE ||
           level == ESK_SCHEMA_LEVEL_FORWARD_TRANSITIVE ||
           level == ESK_SCHEMA_LEVEL_FULL_TRANSITIVE;
}

/* Collects the versions with which the new schema must be compatible, newest first. */
static enum esk_err collect_older(struct esk_schema_operation *operation,
                                  const struct esk_subject *subject) {
    const struct esk_schemas *schemas = &operation->shard->catalogue.schemas;
    struct eski_schema_work *work = operation->work;
    if (operation->act == ESK_SCHEMA_CHECK && !operation->all_versions) {
        const struct esk_schema *one = esk_subject_version(subject, operation->against, false);
        if (one != nullptr) {
            add(&work->older, schemas, (struct esk_schema *)one);
        } else if (operation->against > 0) {
            operation->fault = subject != nullptr && subject->live_count > 0
                                   ? ESK_SCHEMA_FAULT_NO_VERSION
                                   : ESK_SCHEMA_FAULT_NO_SUBJECT;
            return esk_fail(&operation->error, ESK_ERR_NOT_FOUND,
                            "subject '%.*s' has no version %u",
                            operation->subject.size > 300 ? 300 : (int)operation->subject.size,
                            (const char *)operation->subject.data, operation->against);
        }
        return ESK_OK;
    }
    bool is_all = is_transitive(work->settings.level);
    for (uint32_t i = subject != nullptr ? subject->count : 0;
         i-- > 0 && (is_all || work->older.count == 0);) {
        if (!subject->versions[i]->is_deleted) {
            add(&work->older, schemas, subject->versions[i]);
        }
    }
    return ESK_OK;
}

static bool is_import(const struct esk_schema_operation *operation) {
    return operation->act == ESK_SCHEMA_REGISTER &&
           operation->work->settings.mode == ESK_SCHEMA_MODE_IMPORT;
}

static bool imports_id(const struct esk_schema_operation *operation) {
    return is_import(operation) && operation->wanted_id != 0;
}

/* Returns whether the version has the id and version number that the request specifies, if any. */
static bool is_as_wanted(const struct esk_schema_operation *operation,
                         const struct esk_schema *schema) {
    return (operation->wanted_id == 0 || operation->wanted_id == schema->id) &&
           (operation->wanted_version == 0 || operation->wanted_version == schema->version);
}

/* Collects the schemas of any subject that may equal the new schema. An import considers only the
 * id that it specifies. */
static void collect_others(struct esk_schema_operation *operation) {
    const struct esk_schemas *schemas = &operation->shard->catalogue.schemas;
    struct eski_schema_work *work = operation->work;
    const uint64_t fingerprints[] = {work->fingerprint, 0};
    const struct esk_schema *wanted = esk_schemas_find(schemas, operation->wanted_id);
    work->was_id_taken = wanted != nullptr;
    if (wanted != nullptr && may_be_same(operation, wanted)) {
        add(&work->others, schemas, (struct esk_schema *)wanted);
    }
    for (size_t i = 0; i < 2 && !imports_id(operation); i++) {
        const struct esk_schema_id *id = esk_schemas_with_fingerprint(schemas, fingerprints[i]);
        for (; id != nullptr; id = id->next_with_fingerprint) {
            if (may_be_same(operation, id->first) && is_of_its_size(operation, id->first)) {
                add(&work->others, schemas, id->first);
            }
        }
    }
}

/* Returns whether the new Avro text may be the version with its referenced types inlined, as a
 * generated class has them. */
static bool may_be_inlined(const struct esk_schema_operation *operation,
                           const struct esk_schema *schema) {
    bool takes_any =
        operation->act == ESK_SCHEMA_LOOK_UP ||
        (operation->any_version && !is_import(operation) && operation->wanted_version == 0);
    return takes_any && operation->type == ESK_SCHEMA_AVRO && schema->type == ESK_SCHEMA_AVRO &&
           operation->links.size == 0 && schema->links.size > 0 &&
           esk_broker_schema_check_links(operation->shard, operation->caller, schema->links,
                                         nullptr) == ESK_OK;
}

/* Returns whether the new text may be a conversion of a stored descriptor that is not the same
 * schema. A single file lacks the imports of a FileDescriptorSet, and a text cannot name options
 * that nothing defines. A registration without signs of either saves the conversions. */
static bool may_be_incomplete_form(const struct esk_schema_operation *operation) {
    return operation->type == ESK_SCHEMA_PROTOBUF && !is_import(operation) &&
           operation->wanted_version == 0 &&
           (operation->act == ESK_SCHEMA_LOOK_UP || operation->work->flaw.code != ESK_OK ||
            operation->work->has_unshown_options);
}

static bool is_descriptor(const struct esk_schema *schema) {
    return schema->type == ESK_SCHEMA_PROTOBUF &&
           esk_schema_is_descriptor(esk_slice(schema->text->data, schema->text->size));
}

/* Collects the subject's versions that may equal the new schema, newest first. A look-up skips
 * those that the caller may not read, because they would hide a readable match. */
static void collect_own(struct esk_schema_operation *operation, const struct esk_subject *subject) {
    const struct esk_schemas *schemas = &operation->shard->catalogue.schemas;
    struct eski_readable_cache known = {0};
    bool newest_only =
        operation->act == ESK_SCHEMA_REGISTER && !operation->any_version && !is_import(operation);
    for (uint32_t i = subject != nullptr ? subject->count : 0; i-- > 0;) {
        struct esk_schema *schema = subject->versions[i];
        /* A repeated import finds its version even if that version has since been deleted, unless
         * it replaces that version. */
        bool with_deleted = operation->with_deleted ||
                            (is_import(operation) && operation->wanted_version == schema->version &&
                             !eski_schema_is_replaced(operation, schemas, schema));
        if ((schema->is_deleted && !with_deleted) ||
            (is_import(operation) && !is_as_wanted(operation, schema))) {
            continue;
        }
        const bool is_inlined = may_be_inlined(operation, schema);
        const bool is_own = !is_inlined && may_be_same(operation, schema);
        const bool is_converted =
            is_inlined || (may_be_incomplete_form(operation) && is_descriptor(schema));
        const bool is_readable =
            (is_own || is_converted) &&
            (operation->act != ESK_SCHEMA_LOOK_UP ||
             eski_schema_is_readable(schemas, operation->caller, schema, &known));
        if (is_readable && is_own) {
            add(&operation->work->own, schemas, schema);
        }
        if (is_readable && is_converted) {
            add(&operation->work->converted, schemas, schema);
        }
        if (newest_only) {
            break;
        }
    }
    eski_readable_cache_fini(&known, operation->shard);
}

enum esk_err eski_schema_collect(struct esk_schema_operation *operation) {
    const struct esk_schemas *schemas = &operation->shard->catalogue.schemas;
    const struct esk_subject *subject = esk_schemas_subject(schemas, operation->subject);
    const struct esk_schema *newest = esk_subject_version(subject, 0, false);
    struct eski_schema_work *work = operation->work;
    eski_schema_candidates_clear(&work->own);
    eski_schema_candidates_clear(&work->converted);
    eski_schema_candidates_clear(&work->others);
    eski_schema_candidates_clear(&work->older);
    work->settings = eski_schema_settings_for(operation, schemas, subject);
    work->newest = newest != nullptr ? newest->version : 0;
    work->live_count = subject != nullptr ? subject->live_count : 0;
    work->next_id = schemas->next_id;
    if (operation->act != ESK_SCHEMA_CHECK) {
        collect_own(operation, subject);
    }
    if (operation->act == ESK_SCHEMA_REGISTER) {
        collect_others(operation);
    }
    bool is_judged = operation->act != ESK_SCHEMA_LOOK_UP && !is_import(operation);
    return is_judged ? collect_older(operation, subject) : ESK_OK;
}

/* --- On a helper thread: testing equality and compatibility --- */

static struct esk_schema_source source_of(const struct eski_schema_candidate *candidate) {
    const struct esk_block *text = candidate->schema->text;
    return (struct esk_schema_source){esk_slice(text->data, text->size), candidate->references,
                                      candidate->reference_count};
}

uint64_t eski_schema_fingerprint(const struct esk_schema_identity *identity) {
    uint64_t hash = esk_hash64(identity->canonical.data, identity->canonical.size);
    return hash != 0 ? hash : 1;
}

/* See struct esk_schema_identity. SAME_TEXT means that only the subjects or versions of references
 * differ, and not their contents. IDENTICAL means the same bytes. An older release may have given
 * different ids to spellings that are the same now, and each must keep finding its own. */
enum likeness { DIFFERENT, EQUIVALENT, SAME_TEXT, SAME, IDENTICAL };

/* Returns whether the references of the same name have the same subject and version. Their order
 * does not matter, and the first of a name counts, as in esk_schemas_resolve. */
static bool have_same_targets(struct esk_slice ours, struct esk_slice theirs) {
    struct esk_map by_name; /* Points to the encoded references in `ours`. */
    struct esk_schema_link link, own;
    bool is_same = true;
    esk_map_init(&by_name);
    for (struct esk_slice at = ours, rest = ours; esk_schema_link_next(&rest, &link); at = rest) {
        if (esk_map_get(&by_name, link.name) == nullptr) {
            esk_map_put(&by_name, link.name, (void *)at.data);
        }
    }
    while (is_same && esk_schema_link_next(&theirs, &link)) {
        const uint8_t *at = esk_map_remove(&by_name, link.name);
        struct esk_slice rest =
            esk_slice(at, at != nullptr ? ours.size - (size_t)(at - ours.data) : 0);
        is_same = !esk_schema_link_next(&rest, &own) ||
                  (own.version == link.version && esk_slice_equal(own.subject, link.subject));
    }
    esk_map_fini(&by_name);
    return is_same;
}

static bool is_equal(const struct esk_buffer *one, const struct esk_buffer *other) {
    return esk_slice_equal(esk_buffer_slice(one), esk_buffer_slice(other));
}

static bool has_same_bytes(const struct esk_schema_operation *operation,
                           const struct esk_schema *schema) {
    return esk_slice_equal(operation->text, esk_slice(schema->text->data, schema->text->size));
}

static enum likeness likeness_of(const struct esk_schema_operation *operation,
                                 const struct eski_schema_candidate *candidate) {
    const struct eski_schema_work *work = operation->work;
    struct esk_schema *schema = candidate->schema;
    struct esk_schema_identity identity = {0};
    enum likeness likeness = DIFFERENT;
    if (schema->fingerprint != 0 && schema->fingerprint != work->fingerprint) {
        return DIFFERENT;
    }
    /* A text that an older release accepted may be invalid now; it then equals no other schema. */
    bool is_schema =
        esk_schema_identify(schema->type, source_of(candidate), true, &identity, nullptr) == ESK_OK;
    schema->fingerprint = is_schema ? eski_schema_fingerprint(&identity) : 1;
    if (is_schema && is_equal(&identity.canonical, &work->identity.canonical)) {
        likeness = is_equal(&identity.details, &work->identity.details) ? SAME : EQUIVALENT;
    }
    esk_schema_identity_fini(&identity);
    /* Older releases gave one id to such schemas, and an import must be able to repeat that. */
    if (likeness == SAME && !is_import(operation) &&
        !have_same_targets(operation->links, schema->links)) {
        return SAME_TEXT;
    }
    return likeness == SAME && has_same_bytes(operation, schema) ? IDENTICAL : likeness;
}

/* Returns the candidate that is most like the new schema, and at least as much as `least`, or
 * nullptr. After an import one schema may have several ids; the id that the request specifies is
 * preferred.
 */
static const struct esk_schema *find_like(const struct esk_schema_operation *operation,
                                          const struct eski_schema_candidates *candidates,
                                          enum likeness least) {
    const struct esk_schema *found = nullptr;
    enum likeness best = DIFFERENT;
    for (size_t i = 0; i < candidates->count; i++) {
        const struct esk_schema *schema = candidates->list[i].schema;
        bool is_preferred =
            found != nullptr && schema->id == operation->wanted_id && found->id != schema->id;
        bool may_be_better = best < SAME || (best == SAME && has_same_bytes(operation, schema) &&
                                             found->id != operation->wanted_id);
        enum likeness likeness = may_be_better || is_preferred
                                     ? likeness_of(operation, &candidates->list[i])
                                     : DIFFERENT;
        if (likeness >= least &&
            (likeness > best || (is_preferred && likeness >= ESK_MIN(best, SAME)))) {
            found = schema;
            best = likeness;
        }
    }
    return found;
}

/* Returns whether the new schema is the candidate after a conversion. */
static bool is_form_of(const struct esk_schema_operation *operation,
                       const struct eski_schema_candidate *candidate, enum likeness least,
                       enum esk_err (*convert)(struct esk_schema_source, struct esk_buffer *,
                                               struct esk_error *)) {
    const struct eski_schema_work *work = operation->work;
    const bool is_avro = operation->type == ESK_SCHEMA_AVRO;
    struct esk_schema_source form = source_of(candidate);
    struct esk_schema_identity identity = {0};
    struct esk_buffer text = {0};
    struct esk_error ignored;
    bool is_form = convert(form, &text, &ignored) == ESK_OK;
    form.text = esk_buffer_slice(&text);
    form.reference_count = is_avro ? 0 : form.reference_count;
    if (least >= SAME && !is_avro) { /* A text without the comment removes those options. */
        is_form = is_form && esk_slice_equal(form.text, operation->text) &&
                  esk_slice_equal(candidate->schema->links, operation->links);
    } else {
        is_form = is_form &&
                  esk_schema_identify(operation->type, form, true, &identity, &ignored) == ESK_OK &&
                  is_equal(&identity.canonical, &work->identity.canonical) &&
                  (least < SAME || is_equal(&identity.details, &work->identity.details));
    }
    esk_schema_identity_fini(&identity);
    esk_buffer_fini(&text);
    return is_form;
}

/* Returns the newest version of which the registry returns the new schema as a form, or nullptr. */
static const struct esk_schema *find_converted(const struct esk_schema_operation *operation,
                                               enum likeness least) {
    const struct eski_schema_candidates *all = &operation->work->converted;
    for (size_t i = 0; i < all->count; i++) {
        const struct eski_schema_candidate *candidate = &all->list[i];
        if (is_form_of(operation, candidate, least,
                       operation->type == ESK_SCHEMA_AVRO ? esk_schema_avro_resolved
                       : esk_schema_is_descriptor(operation->text)
                           ? esk_schema_descriptor
                           : esk_schema_proto_client_text)) {
            return candidate->schema;
        }
    }
    return nullptr;
}

static enum esk_err backward(const struct esk_schema_operation *operation,
                             struct esk_schema_source reader, struct esk_schema_source writer,
                             struct esk_error *error) {
    return operation->has_confluent_rules
               ? esk_schema_backward_confluent(operation->type, reader, writer, error)
               : esk_schema_backward(operation->type, reader, writer, error);
}

/* Checks forward compatibility by running the backward check with the older version as reader. That
 * check's message calls the reader "new schema", so the message is reworded. */
static enum esk_err check_forward(struct esk_schema_operation *operation,
                                  struct esk_schema_source newer,
                                  const struct eski_schema_candidate *older) {
    static const char before[] = "backward-incompatible: ";
    static const char reader[] = "new schema ";
    struct esk_error error;
    enum esk_err err;
    if (operation->has_confluent_rules) {
        err = esk_schema_forward_confluent(operation->type, source_of(older), newer, &error);
    } else {
        err = esk_schema_backward(operation->type, source_of(older), newer, &error);
    }
    const char *text = error.text;
    if (err == ESK_OK) {
        return ESK_OK;
    }
    if (err != ESK_ERR_CONFLICT) {
        return esk_fail(&operation->error, err, "%s", error.text);
    }
    text += strncmp(text, before, sizeof(before) - 1) == 0 ? sizeof(before) - 1 : 0;
    bool names_reader = strncmp(text, reader, sizeof(reader) - 1) == 0;
    return esk_fail(&operation->error, err, "forward-incompatible: to read it, version %u %s%.400s",
                    older->schema->version, names_reader ? "" : "would change: ",
                    text + (names_reader ? sizeof(reader) - 1 : 0));
}

static enum esk_err check_compatibility(struct esk_schema_operation *operation,
                                        const struct eski_schema_candidate *older) {
    const struct eski_schema_work *work = operation->work;
    enum esk_schema_level level = work->settings.level;
    struct esk_schema_source newer = {operation->text, work->references, work->reference_count};
    enum esk_err err = ESK_OK;
    if (level == ESK_SCHEMA_LEVEL_NONE) {
        return ESK_OK;
    }
    if (older->schema->type != operation->type) {
        return esk_fail(&operation->error, ESK_ERR_CONFLICT,
                        "backward-incompatible: new schema is of type %s, not %s",
                        esk_schema_type_name(operation->type),
                        esk_schema_type_name(older->schema->type));
    }
    if (level != ESK_SCHEMA_LEVEL_FORWARD && level != ESK_SCHEMA_LEVEL_FORWARD_TRANSITIVE) {
        err = backward(operation, newer, source_of(older), &operation->error);
    }
    if (err == ESK_OK && level >= ESK_SCHEMA_LEVEL_FORWARD) {
        err = check_forward(operation, newer, older);
    }
    /* The new text is valid, so the invalid one was stored by an older release. */
    if (err == ESK_ERR_INVALID) {
        esk_wrap(&operation->error, "backward-incompatible: cannot be compared with version %u",
                 older->schema->version);
        err = ESK_ERR_CONFLICT;
    }
    return err;
}

void eski_schema_compare(struct esk_schema_operation *operation) {
    struct eski_schema_work *work = operation->work;
    work->err = ESK_OK;
    work->same_id = 0;
    /* In a read-only subject, a registration can only find a version. */
    bool only_finds =
        operation->act == ESK_SCHEMA_LOOK_UP || esk_schema_mode_is_read_only(work->settings.mode);
    enum likeness least = only_finds ? EQUIVALENT : SAME;
    work->match = find_like(operation, &work->own, least);
    work->match = work->match != nullptr ? work->match : find_converted(operation, least);
    if (work->match == nullptr && work->flaw.code != ESK_OK && !is_import(operation)) {
        operation->error = work->flaw;
        work->err = work->flaw.code;
    }
    if (work->match != nullptr || operation->act == ESK_SCHEMA_LOOK_UP) {
        return;
    }
    for (size_t i = 0; i < work->older.count && work->err == ESK_OK; i++) {
        work->err = check_compatibility(operation, &work->older.list[i]);
    }
    if (work->err == ESK_OK) {
        /* Older releases gave one id to texts with different `doc`. An import keeps each text. */
        bool may_differ = imports_id(operation) && operation->type == ESK_SCHEMA_AVRO;
        const struct esk_schema *same =
            find_like(operation, &work->others, may_differ ? EQUIVALENT : SAME);
        work->same_id = same != nullptr ? same->id : 0;
    }
}
