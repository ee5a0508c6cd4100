/* SPDX-License-Identifier: Apache-2.0 */
/* A mirrored text is stored as it is, even if Esker cannot parse it, because records carry its id.
 * For the same reason, no plan makes an id unreadable. A version that the source has removed is
 * only soft-deleted, and moves to a retained subject (see ESK_RETAINED_SUFFIX) if the source uses
 * its number again. A local version that equals the source's becomes a mirrored version. */
#include "broker/mirror/metadata/schema_plan_private.h"

#include "base/min_max.h"

#include <stdlib.h>

/* Larger texts are equal only if their bytes are, because they are compared on the loop. */
#define PARSED_BYTES_MAX (256u << 10)

static bool make_canonical(const struct esk_schemas *schemas, enum esk_schema_type type,
                           struct esk_slice text, struct esk_slice links, struct esk_buffer *out) {
    struct esk_schema_reference *references = nullptr;
    size_t count;
    bool is_made =
        text.size <= PARSED_BYTES_MAX &&
        esk_schemas_resolve(schemas, type, links, &references, &count, nullptr) == ESK_OK &&
        esk_schema_canonical(type, (struct esk_schema_source){text, references, count}, out,
                             nullptr) == ESK_OK;
    free(references);
    return is_made;
}

static bool is_same(const struct eski_schema_plan *plan, const struct esk_schema *local,
                    const struct esk_registry_version *version) {
    const struct esk_schemas *schemas = &plan->catalogue->schemas;
    const struct esk_slice text = esk_slice(local->text->data, local->text->size);
    if (local->type != version->type) {
        return false;
    }
    /* The references of a mirrored version may lead to retained subjects. */
    if (esk_slice_equal(text, version->text) &&
        (local->mirror_id == plan->mirror_id || esk_slice_equal(local->links, version->links))) {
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

void eski_schema_plan_fini(struct eski_schema_plan *plan) {
    esk_buffer_fini(&plan->subject);
    esk_buffer_fini(&plan->links);
}

static const struct esk_schema *find_local(const struct eski_schema_plan *plan,
                                           struct esk_slice subject, uint32_t number) {
    return number == 0 ? nullptr
                       : esk_subject_version(
                             esk_schemas_subject(&plan->catalogue->schemas, subject), number, true);
}

static struct esk_slice subject_of(const struct esk_schema *schema) {
    return esk_slice(schema->subject->name, schema->subject->name_size);
}

/* Returns the local schema that has the version's id but another meaning, or nullptr. */
static const struct esk_schema *find_rival(const struct eski_schema_plan *plan,
                                           const struct esk_registry_version *version) {
    const struct esk_schema *holder = find_local(plan, version->subject->name, version->number);
    if (holder == nullptr || holder->id != version->id) {
        holder = esk_schemas_find(&plan->catalogue->schemas, version->id);
    }
    return holder == nullptr || is_same(plan, holder, version) ? nullptr : holder;
}

/* --- Subjects that the source no longer governs --- */

/* Confluent's naming strategies append -key, -value or -RECORD, where RECORD has no hyphen. */
bool eski_subject_is_promoted(const struct esk_catalogue *catalogue, uint64_t mirror_id,
                              struct esk_slice subject) {
    const uint8_t *hyphen = subject.size > 0 ? memrchr(subject.data, '-', subject.size) : nullptr;
    const struct esk_topic *topic =
        hyphen ? esk_catalogue_find(catalogue,
                                    esk_slice(subject.data, (size_t)(hyphen - subject.data)))
               : nullptr;
    return topic != nullptr && topic->mirror_id == mirror_id && !esk_topic_is_following(topic);
}

/* Before the first promotion, a local version is a conflict instead. */
static bool has_local_version(const struct eski_schema_plan *plan,
                              const struct esk_registry_subject *subject) {
    const struct esk_mirrors *mirrors = &plan->catalogue->mirrors;
    const struct esk_mirror *mirror = esk_mirrors_find_id(mirrors, plan->mirror_id);
    const struct esk_subject *local = esk_schemas_subject(&plan->catalogue->schemas, subject->name);
    if (mirror == nullptr || !esk_mirror_has_promoted(mirror) || local == nullptr) {
        return false;
    }
    for (uint32_t i = 0; i < local->count; i++) {
        const struct esk_schema *schema = local->versions[i];
        if (esk_mirrors_find_id(mirrors, schema->mirror_id) != nullptr ||
            (schema->is_deleted && schema->id < ESK_LOCAL_SCHEMA_ID_MIN)) {
            continue;
        }
        const struct esk_registry_version *version =
            esk_u64_map_get(&subject->versions, schema->version);
        if (version == nullptr || version->id != schema->id) {
            return true;
        }
    }
    return false;
}

static bool is_frozen(const struct eski_schema_plan *plan,
                      const struct esk_registry_subject *subject) {
    return plan->keeps_all ||
           eski_subject_is_promoted(plan->catalogue, plan->mirror_id, subject->name) ||
           has_local_version(plan, subject);
}

/* The subject of a promoted topic that is missing here has been deleted here, or was never used. */
static bool is_purged(const struct eski_schema_plan *plan, struct esk_slice subject) {
    const struct esk_subject *local = esk_schemas_subject(&plan->catalogue->schemas, subject);
    return (local == nullptr || local->count == 0) &&
           eski_subject_is_promoted(plan->catalogue, plan->mirror_id, subject);
}

/* A version stays live as long as a live version refers to it. */
static bool is_needed(const struct eski_schema_plan *plan, const struct esk_schema *local) {
    return !local->is_deleted &&
           esk_schemas_referrer(&plan->catalogue->schemas, local, false, nullptr) != nullptr;
}

/* --- Creating versions --- */

static struct esk_slice retained_name(struct esk_slice subject, struct esk_buffer *name) {
    name->size = 0;
    esk_buffer_append(name, subject.data, subject.size);
    esk_buffer_append_text(name, ESK_RETAINED_SUFFIX);
    return esk_buffer_slice(name);
}

/* Appends the reference so that it leads to the retained version with this id, if that exists. */
static bool link_retained(struct eski_schema_plan *plan, struct esk_schema_link link, uint32_t id) {
    link.subject = retained_name(link.subject, &plan->subject);
    link.version = id;
    const struct esk_schema *retained = find_local(plan, link.subject, id);
    if (retained != nullptr && retained->id == id) {
        esk_schema_link_append(&plan->links, &link);
        return true;
    }
    return false;
}

/* Sets plan->links to the version's references, each of which leads to the id that it has on the
 * source. */
static bool translate_links(struct eski_schema_plan *plan, struct esk_slice links) {
    plan->links.size = 0;
    for (struct esk_schema_link link; esk_schema_link_next(&links, &link);) {
        const struct esk_registry_subject *subject =
            esk_map_get(&plan->reading->subjects, link.subject);
        const struct esk_registry_version *target =
            subject ? esk_u64_map_get(&subject->versions, link.version) : nullptr;
        const struct esk_schema *local = find_local(plan, link.subject, link.version);
        uint32_t id = target != nullptr ? target->id : 0;
        if (local != nullptr && (id == 0 || id == local->id)) {
            esk_schema_link_append(&plan->links, &link);
        } else if (!link_retained(plan, link, id)) {
            return false;
        }
    }
    return true;
}

#define REMEDY "; delete that version on the source, or remove schema_registry from the mirror"

/* `copy` lacks only its references, which are plan->links. */
static enum esk_err create(struct eski_schema_plan *plan, struct esk_catalogue_mirror_schema copy,
                           bool is_retained, struct esk_catalogue_change *entry,
                           struct esk_error *error) {
    size_t size = copy.text.size + plan->links.size;
    copy.mirror = plan->mirror_id;
    copy.references = esk_buffer_slice(&plan->links);
    if (is_retained) {
        copy.subject = retained_name(copy.subject, &plan->subject);
        copy.version = copy.id;
        copy.state = ESK_MIRRORED_DELETED;
    }
    if (copy.text.size == 0) {
        return esk_fail(error, ESK_ERR_CONFLICT, "the source lists it, but gives no text" REMEDY);
    }
    if (copy.type == 0) {
        return esk_fail(error, ESK_ERR_CONFLICT,
                        "its type is not Avro, JSON Schema or Protobuf" REMEDY);
    }
    if (size > ESK_SCHEMA_BYTES_MAX ||
        size > ESK_SCHEMAS_BYTES_MAX - plan->catalogue->schemas.bytes) {
        return esk_fail(error, ESK_ERR_CONFLICT,
                        "it is over %u MiB, or the registry is full" REMEDY,
                        ESK_SCHEMA_BYTES_MAX >> 20);
    }
    if (esk_schema_subject_check(copy.subject, nullptr) != ESK_OK ||
        find_local(plan, copy.subject, copy.version) != nullptr) {
        return esk_fail(
            error, ESK_ERR_CONFLICT,
            "id %u cannot be retained, because the subject's name is too long or taken" REMEDY,
            copy.id);
    }
    *entry =
        (struct esk_catalogue_change){.kind = ESK_CATALOGUE_MIRROR_SCHEMA, .mirror_schema = copy};
    return ESK_OK;
}

static enum esk_err copy_version(struct eski_schema_plan *plan,
                                 const struct esk_registry_version *version, bool is_retained,
                                 struct esk_catalogue_change *entry, struct esk_error *error) {
    if (!translate_links(plan, version->links)) {
        return esk_fail(
            error, ESK_ERR_CONFLICT,
            "it refers to a version that is not copied; see the warning about that version");
    }
    return create(plan,
                  (struct esk_catalogue_mirror_schema){
                      .state = version->is_live ? ESK_MIRRORED_LIVE : ESK_MIRRORED_DELETED,
                      .version = version->number,
                      .id = version->id,
                      .type = (uint8_t)version->type,
                      .subject = version->subject->name,
                      .text = version->text},
                  is_retained, entry, error);
}

/* Makes only the version's id readable. */
static enum esk_err leave_out(struct eski_schema_plan *plan,
                              const struct esk_registry_version *version,
                              struct esk_catalogue_change *entry, struct esk_error *error) {
    plan->is_left_out = version->is_live;
    return version->id == 0 ||
                   find_local(plan, retained_name(version->subject->name, &plan->subject),
                              version->id) != nullptr
               ? ESK_OK
               : copy_version(plan, version, true, entry, error);
}

/* --- Changing versions --- */

static enum esk_err set_state(const struct eski_schema_plan *plan, const struct esk_schema *local,
                              enum esk_mirrored_schema state, struct esk_catalogue_change *entry) {
    *entry = (struct esk_catalogue_change){.kind = ESK_CATALOGUE_MIRROR_SCHEMA,
                                           .mirror_schema = {.mirror = plan->mirror_id,
                                                             .state = (uint8_t)state,
                                                             .version = local->version,
                                                             .subject = subject_of(local)}};
    return ESK_OK;
}

/* Sets plan->links to references to retained versions, or returns a version that is not retained
 * yet. */
static const struct esk_schema *retain_links(struct eski_schema_plan *plan,
                                             struct esk_slice links) {
    plan->links.size = 0;
    for (struct esk_schema_link link; esk_schema_link_next(&links, &link);) {
        const struct esk_schema *target = find_local(plan, link.subject, link.version);
        if (target == nullptr || esk_subject_unretained(link.subject).size < link.subject.size) {
            esk_schema_link_append(&plan->links, &link);
        } else if (!link_retained(plan, link, target->id)) {
            return target;
        }
    }
    return nullptr;
}

/* Takes one step in moving a version to its retained subject, after all that it refers to. */
static enum esk_err displace(struct eski_schema_plan *plan, const struct esk_schema *schema,
                             struct esk_catalogue_change *entry, struct esk_error *error) {
    const struct esk_schema *retained =
        find_local(plan, retained_name(subject_of(schema), &plan->subject), schema->id);
    if (retained != nullptr && retained->id == schema->id) {
        return set_state(plan, schema, ESK_MIRRORED_REMOVED, entry);
    }
    for (const struct esk_schema *target;
         (target = retain_links(plan, schema->links)) != nullptr;) {
        schema = target;
    }
    return create(plan,
                  (struct esk_catalogue_mirror_schema){
                      .id = schema->id,
                      .type = (uint8_t)schema->type,
                      .subject = subject_of(schema),
                      .text = esk_slice(schema->text->data, schema->text->size)},
                  true, entry, error);
}

/* The source has given the number of `local` to another schema. What refers to `local` moves first.
 */
static enum esk_err replace(struct eski_schema_plan *plan, const struct esk_schema *local,
                            const struct esk_registry_version *version,
                            struct esk_catalogue_change *entry, struct esk_error *error) {
    for (const struct esk_schema *referrer;
         (referrer = esk_schemas_referrer(&plan->catalogue->schemas, local, true, nullptr)) !=
         nullptr;
         local = referrer) {
        const struct esk_slice subject = subject_of(referrer);
        if (referrer->mirror_id != plan->mirror_id || !referrer->is_deleted ||
            esk_subject_unretained(subject).size < subject.size) {
            return leave_out(plan, version, entry, error);
        }
    }
    return displace(plan, local, entry, error);
}

static enum esk_err plan_copy(struct eski_schema_plan *plan, const struct esk_schema *local,
                              const struct esk_registry_version *version,
                              struct esk_catalogue_change *entry, struct esk_error *error) {
    if (version->id != 0 && version->id != local->id) {
        return is_frozen(plan, version->subject) ? leave_out(plan, version, entry, error)
                                                 : replace(plan, local, version, entry, error);
    }
    return local->is_deleted != version->is_live || is_frozen(plan, version->subject) ||
                   is_needed(plan, local)
               ? ESK_OK
               : set_state(plan, local, version->is_live ? ESK_MIRRORED_LIVE : ESK_MIRRORED_DELETED,
                           entry);
}

enum esk_err eski_schema_plan_version(struct eski_schema_plan *plan,
                                      const struct esk_registry_version *version,
                                      struct esk_catalogue_change *entry, struct esk_error *error) {
    const struct esk_schema *local = find_local(plan, version->subject->name, version->number);
    const struct esk_schema *rival = find_rival(plan, version);
    plan->is_left_out = false;
    if (rival != nullptr) {
        return esk_fail(error, ESK_ERR_CONFLICT,
                        "its id %u belongs to another schema here; permanently delete version %u "
                        "of the local subject '%.100s'",
                        version->id, rival->version, rival->subject->name);
    }
    if (local != nullptr && local->mirror_id == plan->mirror_id) {
        return plan_copy(plan, local, version, entry, error);
    }
    if (!version->is_listed) {
        return ESK_OK;
    }
    if (local != nullptr && local->id == version->id) {
        bool is_live = is_frozen(plan, version->subject) ? !local->is_deleted : version->is_live;
        return esk_mirrors_find_id(&plan->catalogue->mirrors, local->mirror_id) != nullptr
                   ? ESK_OK
                   : set_state(plan, local, is_live ? ESK_MIRRORED_LIVE : ESK_MIRRORED_DELETED,
                               entry);
    }
    if (has_local_version(plan, version->subject) || is_purged(plan, version->subject->name)) {
        return leave_out(plan, version, entry, error);
    }
    return local == nullptr ? copy_version(plan, version, false, entry, error)
                            : esk_fail(error, ESK_ERR_CONFLICT,
                                       "it has id %u on the source, but id %u here; permanently "
                                       "delete the local version",
                                       version->id, local->id);
}

void eski_schema_plan_settings(const struct eski_schema_plan *plan,
                               const struct esk_registry_subject *subject,
                               struct esk_catalogue_change *entry) {
    const struct esk_schemas *schemas = &plan->catalogue->schemas;
    const struct esk_subject *local = esk_schemas_subject(schemas, subject->name);
    struct esk_schema_settings settings = subject->name.size == 0 ? schemas->settings
                                          : local != nullptr      ? local->settings
                                                                  : (struct esk_schema_settings){0};
    if ((settings.level != subject->settings.level ||
         settings.normalize != subject->settings.normalize) &&
        !is_frozen(plan, subject)) {
        settings.level = subject->settings.level;
        settings.normalize = subject->settings.normalize;
        *entry = esk_schema_settings_entry(subject->name, settings);
    }
}

/* --- A source that has lost its data --- */

/* A registry that starts again has lost most of the live mirrored versions, without their being
 * soft-deleted first, and its ids are lower than before. */
struct counts {
    size_t subjects, versions, lost_subjects, lost_versions;
    uint32_t highest_id, highest_lost_id;
};

static enum esk_err count_subject(const struct eski_schema_plan *plan,
                                  const struct esk_registry_subject *subject, struct counts *counts,
                                  struct esk_error *error) {
    const struct counts before = *counts;
    void *value;
    for (size_t at = 0; esk_u64_map_next(&subject->versions, &at, nullptr, &value);) {
        const struct esk_registry_version *version = value;
        const struct esk_schema *rival = find_rival(plan, version);
        if (rival != nullptr && rival->mirror_id == plan->mirror_id) {
            return esk_fail(
                error, ESK_ERR_CONFLICT,
                "the source has given id %u to another schema, so the copies are kept as they are; "
                "restore the "
                "source's registry, or permanently delete version %u of subject '%.100s' here",
                version->id, rival->version, rival->subject->name);
        }
        const struct esk_schema *local = find_local(plan, subject->name, version->number);
        bool is_live =
            local != nullptr && local->mirror_id == plan->mirror_id && !local->is_deleted;
        uint32_t id = version->id != 0 ? version->id : version->copied_id;
        if (subject->is_read ? version->is_listed : subject->is_listed) {
            counts->highest_id = ESK_MAX(id, counts->highest_id);
            counts->versions += is_live;
        } else if (is_live && !is_needed(plan, local) &&
                   !eski_subject_is_promoted(plan->catalogue, plan->mirror_id, subject->name)) {
            counts->highest_lost_id = ESK_MAX(id, counts->highest_lost_id);
            counts->versions++;
            counts->lost_versions++;
        }
    }
    counts->subjects += counts->versions > before.versions;
    counts->lost_subjects += counts->lost_versions > before.lost_versions;
    return ESK_OK;
}

enum esk_err eski_schema_plan_check_source(const struct eski_schema_plan *plan,
                                           struct esk_error *error) {
    struct counts counts = {0};
    void *subject;
    for (size_t at = 0; esk_map_next(&plan->reading->subjects, &at, nullptr, &subject);) {
        if (count_subject(plan, subject, &counts, error) != ESK_OK) {
            return ESK_ERR_CONFLICT;
        }
    }
    if (2 * counts.lost_subjects > counts.subjects && 2 * counts.lost_versions > counts.versions &&
        counts.highest_id < counts.highest_lost_id) {
        return esk_fail(
            error, ESK_ERR_CONFLICT,
            "the source's registry has lost %zu of the %zu copied schemas, so they are kept; check "
            "schema_registry and restore that registry, or delete their subjects here too",
            counts.lost_versions, counts.versions);
    }
    return ESK_OK;
}
