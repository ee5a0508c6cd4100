/* SPDX-License-Identifier: Apache-2.0 */
/* Decides how an import treats a subject. A subject with a live version is in use, with one
 * exception: it has a part of the exported history, and its topic has no writers yet. An
 * interrupted import leaves that state. */
#include "esk/commands/import_plan_private.h"

#include "model/names.h"

#include <stdlib.h>

struct esk_tool_schema *eski_versions_find(const struct esk_tool_versions *versions,
                                           uint32_t number) {
    for (size_t i = 0; i < versions->count; i++) {
        if (versions->schemas[i]->version == number) {
            return versions->schemas[i];
        }
    }
    return nullptr;
}

/* Keys are never rewritten, so they need their id unless that belongs to another schema. */
static bool stands_for(const struct eski_import_schemas *schemas, struct esk_tool_schema *version,
                       struct esk_tool_schema *schema) {
    bool needs_id =
        eski_import_schemas_names(schemas, schema, true, false) && !schema->has_conflict;
    return needs_id ? version->id == schema->id : esk_tool_schema_is_same(version, schema);
}

struct esk_tool_schema *eski_import_subject_match(const struct eski_import_schemas *schemas,
                                                  const struct eski_import_subject *subject,
                                                  struct esk_tool_schema *schema) {
    struct esk_tool_schema *best = nullptr;
    int best_rank = -1;
    bool needs_live =
        schemas->revives && schema->is_deleted && eski_import_is_named(schemas, schema);
    if (subject->is_aligned && !needs_live && subject->way != ESKI_SUBJECT_APPENDED) {
        best = eski_versions_find(&subject->there, schema->version);
    }
    if (best != nullptr || subject->way == ESKI_SUBJECT_COPIED) {
        return best;
    }
    /* What the owner of a subject has deleted stays deleted, but takes no new reference. */
    bool takes_deleted = !needs_live && subject->way == ESKI_SUBJECT_SERVED &&
                         (schema->is_of_keys || schema->is_of_values || schema->is_deleted);
    for (size_t i = 0; i < subject->there.count; i++) {
        struct esk_tool_schema *version = subject->there.schemas[i];
        int rank = 2 * !version->is_deleted + (version->id == schema->id);
        if (rank > best_rank && (takes_deleted || !version->is_deleted) &&
            stands_for(schemas, version, schema)) {
            best = version;
            best_rank = rank;
        }
    }
    return best;
}

/* --- The topic that uses a subject --- */

struct topic {
    bool exists, has_records, validates;
};

static int get(struct eski_import_schemas *schemas, const char *before, const char *name,
               const char *after, struct esk_json_value *root) {
    char *path = esk_path(before, name, after);
    int code = esk_schema_list_call(&schemas->registry, "GET", path, esk_slice(nullptr, 0), root);
    free(path);
    return code;
}

static int read_topic(struct eski_import_schemas *schemas, const char *name, struct topic *topic) {
    struct esk_json_value root, partition;
    int code = get(schemas, "/topics/", name, "", &root);
    int status = esk_schema_list_status(&schemas->registry);
    *topic = (struct topic){status != 404, status == 403, eski_topic_validates(&root)};
    for (struct esk_json_iterator each = esk_json_field_elements(&root, "partitions");
         esk_json_next_element(&each, &partition);) {
        topic->has_records |= esk_json_field_number(&partition, "high_watermark") > 0;
    }
    return code;
}

/* Sets *is_idle if the subject is named after a topic that has no writers. Sets *has_plain_keys for
 * the key subject of a topic whose writers have only their values encoded. */
static int read_use(struct eski_import_schemas *schemas, struct eski_import_subject *subject,
                    bool *is_idle, bool *has_plain_keys) {
    const char *hyphen = strrchr(subject->name, '-');
    const struct esk_slice prefix =
        esk_slice(subject->name, hyphen ? (size_t)(hyphen - subject->name) : 0);
    struct esk_json_value root;
    struct topic topic;
    int code = read_topic(schemas, schemas->topic, &topic);
    subject->validates = topic.validates;
    *is_idle = *has_plain_keys = false;
    if (code != ESK_EXIT_DONE || hyphen == nullptr ||
        esk_topic_name_check(prefix, nullptr) != ESK_OK) {
        return code;
    }
    const char *owner = esk_arena_text(&schemas->arena, prefix);
    bool is_of_keys = strcmp(hyphen, "-key") == 0;
    if (strcmp(owner, schemas->topic) != 0) {
        if (!is_of_keys && strcmp(hyphen, "-value") != 0) {
            return code;
        }
        code = read_topic(schemas, owner, &topic);
    }
    /* Without the right to import, the newest version comes last, so a resumed run must add it. */
    *is_idle = subject->may_import ? !topic.exists : !topic.has_records;
    if (code == ESK_EXIT_DONE && is_of_keys && topic.has_records && subject->newest == nullptr) {
        code = get(schemas, "/subjects/", owner, "-value/versions/latest", &root);
        *has_plain_keys = root.type == ESK_JSON_OBJECT;
    }
    return code;
}

/* --- Choosing the way --- */

/* Deleted versions come first, so that the last one is the newest even if all become live. */
static int by_age(const void *a, const void *b) {
    const struct esk_tool_schema *one = *(struct esk_tool_schema *const *)a,
                                 *other = *(struct esk_tool_schema *const *)b;
    return one->is_deleted != other->is_deleted ? other->is_deleted - one->is_deleted
                                                : (int)one->version - (int)other->version;
}

static int newest_first(const void *a, const void *b) {
    return by_age(b, a);
}

static struct esk_tool_versions history_of(struct eski_import_schemas *schemas,
                                           const char *origin) {
    const struct esk_schema_list *carried = &schemas->carried;
    struct esk_tool_versions history = {
        .schemas = esk_arena_alloc_array(&schemas->arena, carried->count, sizeof(void *))};
    for (size_t i = 0; i < carried->count; i++) {
        struct esk_tool_schema *schema = carried->schemas[i];
        if (strcmp(schema->subject, origin) == 0 &&
            esk_schema_list_find(carried, origin, schema->version) == schema) {
            history.schemas[history.count++] = schema;
        }
    }
    qsort(history.schemas, history.count, sizeof(void *), by_age);
    return history;
}

/* Returns whether the broker's live versions are the first ones of the history. */
static bool has_beginning(const struct eski_import_schemas *schemas,
                          const struct eski_import_subject *subject) {
    size_t next = 0;
    for (size_t i = 0; i < subject->there.count; i++) {
        struct esk_tool_schema *version = subject->there.schemas[i];
        for (bool is_found = version->is_deleted; !is_found; next++) {
            if (next == subject->history.count) {
                return false;
            }
            struct esk_tool_schema *schema = subject->history.schemas[next];
            is_found = stands_for(schemas, version, schema);
            if (!is_found && (!schema->is_deleted || eski_import_is_named(schemas, schema))) {
                return false;
            }
        }
    }
    return true;
}

static void choose_way(const struct eski_import_schemas *schemas,
                       struct eski_import_subject *subject, bool is_idle, bool has_plain_keys) {
    struct esk_tool_versions *history = &subject->history;
    bool can_copy = subject->may_import && subject->is_aligned, has_live = false;
    for (size_t i = 0; i < history->count; i++) {
        struct esk_tool_schema *schema = history->schemas[i];
        has_live |= !schema->is_deleted;
        subject->knows_newest |=
            subject->newest && esk_tool_schema_means_same(subject->newest, schema);
        can_copy &= !(
            subject->validates && schema->is_deleted && eski_import_is_named(schemas, schema) &&
            (schemas->revives || eski_versions_find(&subject->there, schema->version) == nullptr));
    }
    bool is_served =
        subject->there.is_incomplete ||
        (subject->newest != nullptr ? !is_idle : has_plain_keys && (has_live || !can_copy));
    subject->way = is_served                         ? ESKI_SUBJECT_SERVED
                   : can_copy                        ? ESKI_SUBJECT_COPIED
                   : has_beginning(schemas, subject) ? ESKI_SUBJECT_APPENDED
                                                     : ESKI_SUBJECT_SERVED;
    if (subject->way == ESKI_SUBJECT_COPIED) {
        /* An interrupted import then leaves the right version as the newest. */
        qsort(history->schemas, history->count, sizeof(void *), newest_first);
    }
}

int eski_import_subject_read(struct eski_import_schemas *schemas, const char *name,
                             const char *origin, struct eski_import_subject *subject) {
    struct esk_json_value root;
    bool is_idle = false, has_plain_keys = false;
    int code = get(schemas, "/mode/", name, "?defaultToGlobal=true&import=true", &root);
    struct esk_slice mode = esk_json_field_text(&root, "mode");
    *subject =
        (struct eski_import_subject){.name = name,
                                     .history = history_of(schemas, origin),
                                     .may_import = esk_slice_equal(mode, esk_slice_text("IMPORT")),
                                     .is_aligned = true};
    subject->is_read_only = mode.size > 0 && !subject->may_import &&
                            !esk_slice_equal(mode, esk_slice_text("READWRITE"));
    code = code == ESK_EXIT_DONE
               ? esk_schema_list_fetch_subject(&schemas->registry, name, true, &subject->there)
               : code;
    for (size_t i = 0; i < subject->there.count; i++) {
        struct esk_tool_schema *version = subject->there.schemas[i];
        struct esk_tool_schema *schema = eski_versions_find(&subject->history, version->version);
        subject->newest = version->is_deleted ? subject->newest : version;
        subject->is_aligned &= schema != nullptr && stands_for(schemas, version, schema) &&
                               (schema->is_deleted || !version->is_deleted);
    }
    code = code == ESK_EXIT_DONE ? read_use(schemas, subject, &is_idle, &has_plain_keys) : code;
    choose_way(schemas, subject, is_idle, has_plain_keys);
    return code;
}
