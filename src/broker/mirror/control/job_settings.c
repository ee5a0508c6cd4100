/* SPDX-License-Identifier: Apache-2.0 */
/* Creates, configures and deletes mirrors. None of this contacts the source. A deletion with topics
 * takes several entries; if it is interrupted, repeating it finishes it. */
#include "broker/mirror/control/job_private.h"

#include "broker/mirror/control/addresses.h"
#include "broker/mirror/control/patterns.h"
#include "broker/mirror/metadata/acl_names.h"
#include "broker/source/source.h"
#include "broker/topics/topics.h"
#include "catalogue/access/acls.h"
#include "catalogue/mirrors/mirrored_metadata.h"

#include <stdlib.h>

static struct eski_mirror_job *job_of(struct esk_change *change) {
    return ESK_CONTAINER(change, struct eski_mirror_job, change);
}

static void end_with_change(struct esk_change *change, enum esk_err err) {
    eski_mirror_job_end(job_of(change), err, &change->error);
}

/* --- Creating and configuring --- */

static enum esk_err check_patterns(const char *field, struct esk_slice list,
                                   struct esk_error *error) {
    struct esk_mirror_patterns patterns;
    if (list.size > UINT16_MAX) {
        return esk_fail(error, ESK_ERR_INVALID, "%s must have less than 64 KiB", field);
    }
    enum esk_err err = esk_mirror_patterns_init(&patterns, list, error);
    esk_mirror_patterns_fini(&patterns);
    if (err != ESK_OK) {
        esk_wrap(error, "%s", field);
    }
    return err;
}

static enum esk_err check_registry(const char *url, struct esk_error *error) {
    size_t host = strncmp(url, "http://", 7) == 0 ? 7 : strncmp(url, "https://", 8) == 0 ? 8 : 0;
    if (host == 0 || strcspn(url + host, ":/") == 0 || strpbrk(url, "@?# ") != nullptr) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "schema_registry must be an http or https URL without a user or a query; "
                        "put its password in the credentials file");
    }
    return ESK_OK;
}

static enum esk_err check_settings(struct eski_mirror_job *job, struct esk_error *error) {
    const struct esk_catalogue_mirror_defined *given = &job->operation->settings;
    struct esk_arena *arena = &job->operation->arena;
    enum esk_err err = check_patterns("topics", given->topics, error);
    err = err ? err : check_patterns("groups", given->groups, error);
    err =
        err ? err : check_patterns("exclude_topics", job->operation->excluded_topics.added, error);
    err =
        err ? err : check_patterns("exclude_groups", job->operation->excluded_groups.added, error);
    if (err == ESK_OK && given->bootstrap_servers.data != nullptr) {
        err = esk_source_check_servers(esk_arena_text(arena, given->bootstrap_servers), error);
    }
    if (err == ESK_OK && given->credentials.size > 0) {
        err = esk_source_check_credentials(job->shard, esk_arena_text(arena, given->credentials),
                                           error);
    }
    if (err == ESK_OK && given->schema_registry.size > 0) {
        err = check_registry(esk_arena_text(arena, given->schema_registry), error);
    }
    return err;
}

static struct esk_slice given_or(struct esk_slice given, struct esk_slice old) {
    return given.data != nullptr ? given : old;
}

static bool has_pattern(struct esk_slice list, bool excludes, struct esk_slice wanted) {
    for (struct esk_slice pattern; esk_mirror_patterns_next(&list, excludes, &pattern);) {
        if (esk_slice_equal(pattern, wanted)) {
            return true;
        }
    }
    return false;
}

/* Adds the patterns that `list` lacks and that are not to be removed, and returns their number. */
static size_t add_exclusions(struct esk_slice patterns, bool are_stored, struct esk_slice removed,
                             struct esk_buffer *list) {
    size_t count = 0;
    for (struct esk_slice pattern; esk_mirror_patterns_next(&patterns, are_stored, &pattern);) {
        if (!has_pattern(removed, false, pattern) &&
            !has_pattern(esk_buffer_slice(list), true, pattern)) {
            esk_buffer_format(list, "%c%.*s\n", ESK_MIRROR_EXCLUSION, (int)pattern.size,
                              (const char *)pattern.data);
            count++;
        }
    }
    return count;
}

/* Builds a stored list. Including patterns replace the old ones. Exclusions accumulate, because a
 * forgotten one would copy what must stay away. */
static enum esk_err merge_patterns(struct esk_slice old, struct esk_slice included,
                                   struct esk_mirror_exclusions exclusions, struct esk_buffer *list,
                                   struct esk_error *error) {
    struct esk_slice rest = exclusions.removed, pattern;
    while (esk_mirror_patterns_next(&rest, false, &pattern)) {
        if (!has_pattern(old, true, pattern)) {
            return esk_fail(error, ESK_ERR_INVALID,
                            "the mirror has no exclusion '%.*s'; esk mirror config lists them",
                            ESKI_NAME(pattern));
        }
    }
    list->size = 0;
    for (rest = given_or(included, old); esk_mirror_patterns_next(&rest, false, &pattern);) {
        esk_buffer_format(list, "%.*s\n", (int)pattern.size, (const char *)pattern.data);
    }
    const bool removes_all = exclusions.added.data != nullptr && exclusions.added.size == 0;
    size_t count = removes_all ? 0 : add_exclusions(old, true, exclusions.removed, list);
    count += add_exclusions(exclusions.added, false, (struct esk_slice){}, list);
    if (count > ESK_MIRROR_PATTERNS_MAX || list->size > UINT16_MAX) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "patterns and their exclusions must have less than 64 KiB together, and "
                        "there may be %d exclusions; join some with |",
                        ESK_MIRROR_PATTERNS_MAX);
    }
    return ESK_OK;
}

static void overlay_addresses(const struct esk_catalogue_mirror_defined *given,
                              struct esk_catalogue_mirror_defined *settings) {
    settings->bootstrap_servers = given_or(given->bootstrap_servers, settings->bootstrap_servers);
    settings->credentials = given_or(given->credentials, settings->credentials);
    settings->schema_registry = given_or(given->schema_registry, settings->schema_registry);
}

static enum esk_err check_addresses(const struct eski_mirror_job *job,
                                    const struct esk_catalogue_mirror_defined *old,
                                    const struct esk_catalogue_mirror_defined *next,
                                    struct esk_error *error) {
    if (!esk_mirror_addresses_change(old, next)) {
        return ESK_OK;
    }
    if (job->file_name == nullptr ||
        !esk_slice_equal(next->credentials, esk_slice_text(job->file_name))) {
        return esk_fail(error, ESK_ERR_UNAVAILABLE,
                        "the mirror's credentials have changed meanwhile; try again");
    }
    return esk_mirror_addresses_check(old, next, &job->file, error);
}

static enum esk_err overlay(struct eski_mirror_job *job,
                            struct esk_catalogue_mirror_defined settings,
                            struct esk_catalogue_change *entry, struct esk_error *error) {
    const struct esk_mirror_operation *operation = job->operation;
    const struct esk_catalogue_mirror_defined *given = &operation->settings;
    enum esk_err err = merge_patterns(settings.topics, given->topics, operation->excluded_topics,
                                      &job->topics, error);
    err = err ? err
              : merge_patterns(settings.groups, given->groups, operation->excluded_groups,
                               &job->groups, error);
    if (err != ESK_OK) {
        return err;
    }
    const struct esk_slice topics = esk_buffer_slice(&job->topics);
    if (topics.size > 0 && !esk_slice_equal(topics, settings.topics) && given->topics.size > 0) {
        settings.phase = ESK_MIRROR_FOLLOWING;
    }
    const struct esk_catalogue_mirror_defined old = settings;
    overlay_addresses(given, &settings);
    if (check_addresses(job, &old, &settings, error) != ESK_OK) {
        return error->code;
    }
    settings.topics = topics;
    settings.groups = esk_buffer_slice(&job->groups);
    settings.acls = operation->gives_acls ? given->acls : settings.acls;
    settings.bytes_per_sec = operation->gives_rate ? given->bytes_per_sec : settings.bytes_per_sec;
    *entry = (struct esk_catalogue_change){.kind = ESK_CATALOGUE_MIRROR_DEFINED,
                                           .mirror_defined = settings};
    return ESK_OK;
}

static enum esk_err decide_creation(struct esk_change *change,
                                    const struct esk_catalogue *catalogue,
                                    struct esk_catalogue_change *entry, struct esk_error *error) {
    const struct esk_mirror_operation *operation = job_of(change)->operation;
    const struct esk_catalogue_mirror_defined defaults = {.id = catalogue->revision + 1,
                                                          .phase = ESK_MIRROR_FOLLOWING,
                                                          .name = operation->settings.name,
                                                          .topics = esk_slice_text(".*\n"),
                                                          .groups = esk_slice_text(".*\n")};
    if (esk_mirrors_find(&catalogue->mirrors, defaults.name) != nullptr) {
        return esk_fail(
            error, ESK_ERR_CONFLICT,
            "mirror '%.*s' exists; choose another name, or change it with esk mirror config",
            ESKI_NAME(defaults.name));
    }
    if (catalogue->mirrors.count == ESK_MIRRORS_MAX) {
        return esk_fail(error, ESK_ERR_CONFLICT, "a cluster has at most %d mirrors; delete one",
                        ESK_MIRRORS_MAX);
    }
    return overlay(job_of(change), defaults, entry, error);
}

static enum esk_err decide_configuration(struct esk_change *change,
                                         const struct esk_catalogue *catalogue,
                                         struct esk_catalogue_change *entry,
                                         struct esk_error *error) {
    struct eski_mirror_job *job = job_of(change);
    const struct esk_mirror *mirror = esk_mirrors_find_id(&catalogue->mirrors, job->mirror_id);
    if (mirror == nullptr) {
        return eski_mirror_deleted(error);
    }
    return overlay(job, mirror->settings, entry, error);
}

static void submit_definition(struct eski_mirror_job *job) {
    /* A full disk must not prevent narrowing the patterns. */
    job->change =
        (struct esk_change){.decide = job->mirror_id == 0 ? decide_creation : decide_configuration,
                            .done = end_with_change,
                            .frees_room = job->mirror_id != 0};
    esk_change_submit(job->shard, &job->change);
}

static void on_file_loaded(struct esk_mail *mail) {
    struct eski_mirror_job *job = ESK_CONTAINER(mail, struct eski_mirror_job, loading);
    if (job->file_error.code != ESK_OK) {
        eski_mirror_job_end(job, job->file_error.code, &job->file_error);
    } else {
        submit_definition(job);
    }
}

/* Runs on a helper thread. */
static void load_file(struct esk_mail *mail) {
    struct eski_mirror_job *job = ESK_CONTAINER(mail, struct eski_mirror_job, loading);
    job->file_error.code = esk_source_credentials_load(&job->shard->broker->options, job->file_name,
                                                       &job->file, &job->file_error);
    eski_post(job->shard, mail, on_file_loaded);
}

void eski_mirror_define(struct eski_mirror_job *job) {
    struct esk_error error;
    enum esk_err err = check_settings(job, &error);
    if (err != ESK_OK) {
        eski_mirror_job_end(job, err, &error);
        return;
    }
    const struct esk_mirror *mirror =
        esk_mirrors_find_id(&job->shard->catalogue.mirrors, job->mirror_id);
    const struct esk_catalogue_mirror_defined old =
        mirror != nullptr ? mirror->settings : (struct esk_catalogue_mirror_defined){};
    struct esk_catalogue_mirror_defined next = old;
    overlay_addresses(&job->operation->settings, &next);
    if (!esk_mirror_addresses_change(&old, &next)) {
        submit_definition(job);
        return;
    }
    job->file_name = esk_arena_text(&job->operation->arena, next.credentials);
    job->loading.run = load_file;
    esk_post(job->shard->broker->helpers, &job->loading);
}

/* --- Deleting --- */

struct topic_deletion {
    struct esk_topic_operation operation;
    struct eski_mirror_job *job;
};

static void name_kept_acls(const struct esk_mirror *mirror, struct esk_buffer *texts) {
    struct esk_slice stored;
    struct esk_acl acl;
    void *value;
    texts->size = 0;
    for (size_t at = 0; esk_map_next(&mirror->acls, &at, &stored, &value);) {
        char text[ESK_ACL_FORMATTED_BYTES];
        if (esk_stored_acl_decode(stored, &acl)) {
            esk_acl_format(&acl, text);
            esk_buffer_append(texts, text, strlen(text) + 1);
        }
    }
}

/* Adds the names under which a DENY hides some subject; see decide_subject in authorizer.c. */
static void add_subjects(const struct esk_schemas *schemas, struct esk_acl_names *subjects,
                         struct esk_acl_names *topics) {
    for (struct esk_link *at = schemas->versions.next; at != &schemas->versions; at = at->next) {
        const struct esk_subject *subject = ESK_CONTAINER(at, struct esk_schema, link)->subject;
        const struct esk_slice name =
            esk_subject_unretained(esk_slice(subject->name, subject->name_size));
        const uint8_t *hyphen = memrchr(name.data, '-', name.size);
        const size_t size = hyphen != nullptr ? (size_t)(hyphen - name.data) : 0;
        const struct esk_slice suffix = esk_slice(name.data + size, name.size - size);
        esk_acl_names_add(subjects, name);
        esk_acl_names_add(topics, name);
        if (esk_slice_equal(suffix, esk_slice_text("-key")) ||
            esk_slice_equal(suffix, esk_slice_text("-value"))) {
            esk_acl_names_add(topics, esk_slice(name.data, size));
        }
    }
}

/* Lists one entry's worth of the copied ACLs that match no remaining topic, and counts them. The
 * clients of promoted topics still need the ACLs on groups and other resources. Schemas stay, and
 * so does each DENY that hides one. */
static size_t list_unused_acls(const struct esk_catalogue *catalogue,
                               const struct esk_mirror *mirror, enum esk_acl_permission permission,
                               struct esk_buffer *list) {
    struct esk_acl_names topics = {0}, subjects = {0};
    struct esk_slice name, stored;
    struct esk_acl acl;
    size_t count = 0;
    void *value;
    for (size_t at = 0; esk_map_next(&catalogue->by_name, &at, &name, &value);) {
        esk_acl_names_add(&topics, name);
    }
    if (permission == ESK_ACL_DENY) {
        add_subjects(&catalogue->schemas, &subjects, &topics);
    }
    for (size_t at = 0;
         list->size < ESK_ACL_ENTRY_BYTES && esk_map_next(&mirror->acls, &at, &stored, &value);) {
        if (esk_stored_acl_decode(stored, &acl) && acl.permission == permission &&
            (acl.resource != ESK_RESOURCE_SUBJECT ||
             esk_acl_names_match(&subjects, &acl).count == 0) &&
            (acl.resource == ESK_RESOURCE_TOPIC ? esk_acl_names_match(&topics, &acl).count == 0
                                                : mirror->promoted_count == 0)) {
            esk_buffer_append(list, stored.data, stored.size);
            count++;
        }
    }
    esk_acl_names_fini(&topics);
    esk_acl_names_fini(&subjects);
    return count;
}

/* Removes unused ACLs as long as there are any, ALLOW before DENY, and then the mirror. */
static enum esk_err decide_deletion(struct esk_change *change,
                                    const struct esk_catalogue *catalogue,
                                    struct esk_catalogue_change *entry, struct esk_error *error) {
    struct eski_mirror_job *job = job_of(change);
    uint64_t id = job->mirror_id;
    const struct esk_mirror *mirror = esk_mirrors_find_id(&catalogue->mirrors, id);
    if (mirror == nullptr) {
        return eski_mirror_deleted(error);
    }
    if (mirror->following_count > 0) {
        return esk_fail(error, ESK_ERR_CONFLICT,
                        "mirror '%.*s' still copies %zu topic%s; promote first, or delete the "
                        "copies too with delete_topics=true (--delete-topics in esk)",
                        ESKI_NAME(mirror->settings.name), mirror->following_count,
                        mirror->following_count == 1 ? "" : "s");
    }
    job->acls.size = job->acl_count = 0;
    if (job->operation->deletes_topics) {
        job->acl_count = list_unused_acls(catalogue, mirror, ESK_ACL_ALLOW, &job->acls);
        job->acl_count += list_unused_acls(catalogue, mirror, ESK_ACL_DENY, &job->acls);
    }
    if (job->acl_count > 0) {
        *entry = (struct esk_catalogue_change){
            .kind = ESK_CATALOGUE_MIRROR_ACLS,
            .mirror_acls = {.mirror = id, .removes = true, .acls = esk_buffer_slice(&job->acls)}};
        return ESK_OK;
    }
    name_kept_acls(mirror, &job->operation->kept_acls);
    *entry =
        (struct esk_catalogue_change){.kind = ESK_CATALOGUE_MIRROR_DELETED, .mirror_deleted = {id}};
    return ESK_OK;
}

static void delete_next(struct eski_mirror_job *job);

static void deletion_written(struct esk_change *change, enum esk_err err) {
    struct eski_mirror_job *job = job_of(change);
    if (err != ESK_OK || job->acl_count == 0) {
        end_with_change(change, err);
    } else {
        job->operation->removed_acl_count += job->acl_count;
        delete_next(job);
    }
}

static void topic_deleted(struct esk_topic_operation *operation, enum esk_err err) {
    struct topic_deletion *deletion = ESK_CONTAINER(operation, struct topic_deletion, operation);
    if (err == ESK_OK || err == ESK_ERR_NOT_FOUND) {
        delete_next(deletion->job);
    } else {
        eski_mirror_job_end(deletion->job, err, &operation->error);
    }
    free(deletion);
}

/* Deletes the table's next unpromoted topic, or else the mirror. */
static void delete_next(struct eski_mirror_job *job) {
    while (job->next < job->table.count) {
        const struct esk_mirror_partition *row = &job->table.rows[job->next];
        job->next += row->partition_count;
        if (row->phase == ESK_MIRROR_FOLLOWING) {
            struct topic_deletion *deletion = esk_alloc(sizeof(*deletion));
            *deletion = (struct topic_deletion){{.name = esk_slice_text(row->topic),
                                                 .mirror_id = job->mirror_id,
                                                 .done = topic_deleted},
                                                job};
            esk_broker_topic_delete(job->shard, &deletion->operation);
            return;
        }
    }
    job->change = (struct esk_change){
        .decide = decide_deletion, .done = deletion_written, .frees_room = true};
    esk_change_submit(job->shard, &job->change);
}

static void patterns_cleared(struct esk_change *change, enum esk_err err) {
    if (err != ESK_OK) {
        end_with_change(change, err);
    } else if (eski_mirror_job_list(job_of(change))) {
        delete_next(job_of(change));
    }
}

void eski_mirror_delete(struct eski_mirror_job *job) {
    if (!job->operation->deletes_topics) {
        delete_next(job);
        return;
    }
    /* With these settings, the mirror does not copy the deleted topics and ACLs again. */
    job->operation->settings.topics = job->operation->excluded_topics.added = esk_slice_text("");
    job->operation->gives_acls = true;
    job->change = (struct esk_change){
        .decide = decide_configuration, .done = patterns_cleared, .frees_room = true};
    esk_change_submit(job->shard, &job->change);
}
