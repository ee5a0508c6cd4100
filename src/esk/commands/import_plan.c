/* SPDX-License-Identifier: Apache-2.0 */
/* Plans the registrations of an import. The exported topic's subjects get the name of the new
 * topic, and every schema keeps its id if that is free.
 *
 * A subject in use gets only the versions that records need, and its newest schema never changes,
 * not even for a moment. If the subject has only B as version 1, and records need A, then B is
 * first registered again as version 3, with the same id, and A becomes version 2. */
#include "esk/commands/import_plan_private.h"

#include <stdlib.h>

#define NESTING_MAX 100 /* The subjects whose histories may wait for each other. */

struct plan {
    struct eski_import_schemas *schemas;
    struct eski_import_step **end;
    struct esk_map subjects; /* By name and origin. */
    struct esk_map placed;   /* The keys are pairs of pointers to a subject and a schema. */
    unsigned nesting;
};

static int place(struct plan *plan, struct esk_tool_schema *schema, bool is_needed);

/* Frees `name`. */
static int find_subject(struct plan *plan, char *name, const char *origin,
                        struct eski_import_subject **subject) {
    struct esk_arena *arena = &plan->schemas->arena;
    char *key = esk_text_format("%s\n%s", name, origin);
    int code = ESK_EXIT_DONE;
    *subject = esk_map_get(&plan->subjects, esk_slice_text(key));
    if (*subject == nullptr) {
        *subject = esk_arena_alloc(arena, sizeof **subject);
        esk_map_put(&plan->subjects, esk_slice_text(key), *subject);
        code = eski_import_subject_read(plan->schemas, esk_arena_text(arena, esk_slice_text(name)),
                                        origin, *subject);
    }
    free(key);
    free(name);
    return code;
}

static struct eski_import_step *add_step(struct plan *plan,
                                         const struct eski_import_subject *subject,
                                         struct eski_import_step step) {
    struct eski_import_step *added = *plan->end =
        esk_arena_alloc(&plan->schemas->arena, sizeof step);
    *added = step;
    added->subject = subject->name;
    added->may_import = subject->may_import;
    plan->end = &added->next;
    return added;
}

/* --- Subjects in use --- */

static int refuse(const struct eski_import_subject *subject, const struct esk_tool_schema *schema,
                  const char *why) {
    return esk_print_error(
        ESK_EXIT_FAILED,
        "version %u of %s cannot be registered in %s: %s, or import under another topic name",
        schema->version, schema->subject, subject->name, why);
}

static bool fits_below(const struct eski_import_subject *subject,
                       const struct esk_tool_schema *schema) {
    return subject->may_import && subject->newest != nullptr &&
           schema->version < subject->newest->version &&
           eski_versions_find(&subject->there, schema->version) == nullptr;
}

/* Either schema may be the earlier version. */
static bool can_read(enum esk_schema_type type, struct esk_schema_source reader,
                     struct esk_schema_source writer) {
    struct esk_error error;
    return esk_schema_backward_confluent(type, reader, writer, &error) == ESK_OK ||
           esk_schema_forward_confluent(type, reader, writer, &error) == ESK_OK;
}

/* Either schema may be the successor of the other, which the broker's check cannot express. */
static int check_compatible(struct plan *plan, const struct eski_import_subject *subject,
                            const struct esk_tool_schema *schema) {
    struct esk_json_value root;
    char *path = esk_path("/config/", subject->name, "?defaultToGlobal=true");
    int code =
        esk_schema_list_call(&plan->schemas->registry, "GET", path, esk_slice(nullptr, 0), &root);
    free(path);
    struct esk_slice level = esk_json_field_text(&root, "compatibilityLevel");
    if (code != ESK_EXIT_DONE || level.size == 0 ||
        esk_slice_equal(level, esk_slice_text("NONE"))) {
        return code;
    }
    struct esk_arena *arena = &plan->schemas->arena;
    const char *name = esk_arena_text(arena, level);
    const struct esk_schema_source carried = esk_tool_schema_source(schema, arena);
    const struct esk_schema_source served = esk_tool_schema_source(subject->newest, arena);
    bool has_type = schema->type == subject->newest->type;
    bool is_read = has_type && can_read(schema->type, served, carried);
    bool reads = has_type && can_read(schema->type, carried, served);
    bool fits = strstr(name, "FULL") != nullptr ? is_read && reads : is_read || reads;
    if (!fits) {
        return refuse(subject, schema,
                      "it is incompatible with the newest version there; change the subject's "
                      "compatibility level");
    }
    return code;
}

static int number_below_newest(struct plan *plan, struct eski_import_subject *subject,
                               struct eski_import_step *step) {
    const struct esk_tool_schema *schema = step->schema;
    struct esk_tool_schema *newest = subject->newest;
    if (subject->there.is_incomplete) {
        return refuse(subject, schema, "this key may not read that subject; use another key");
    }
    if (newest == nullptr) {
        return refuse(subject, schema,
                      "the topic's producers may write keys without a schema, which would then be "
                      "refused; register it yourself");
    }
    if (!subject->may_import) {
        return refuse(subject, schema,
                      "it would replace the newest version, which producers use; use an admin key");
    }
    int code = subject->knows_newest ? ESK_EXIT_DONE : check_compatible(plan, subject, schema);
    if (fits_below(subject, schema)) {
        step->version = schema->version;
        return code;
    }
    if (subject->repeat == nullptr) {
        uint32_t top = subject->there.schemas[subject->there.count - 1]->version;
        subject->repeat = add_step(
            plan, subject,
            (struct eski_import_step){.there = newest, .id = newest->id, .version = top + 1});
    }
    step->version = subject->repeat->version++;
    return code;
}

/* --- One version --- */

static int choose_id(struct plan *plan, const struct eski_import_subject *subject,
                     struct eski_import_step *step) {
    struct esk_tool_schema *schema = step->schema, *there;
    bool is_in_keys = eski_import_schemas_names(plan->schemas, schema, true, false);
    if (!is_in_keys && !subject->may_import) {
        return ESK_EXIT_DONE;
    }
    int code = esk_schema_list_fetch_named(&plan->schemas->registry,
                                           &(struct esk_schema_frame){.id = schema->id}, &there);
    if (there == nullptr ||
        (is_in_keys ? !schema->has_conflict : esk_tool_schema_is_same(schema, there))) {
        step->id = schema->id;
        step->there = there;
    }
    return code;
}

static int add_version(struct plan *plan, struct eski_import_subject *subject,
                       struct esk_tool_schema *schema) {
    struct eski_import_step step = {.schema = schema};
    int code = subject->is_read_only
                   ? refuse(subject, schema, "that subject is read-only; change its mode")
                   : choose_id(plan, subject, &step);
    if (subject->way == ESKI_SUBJECT_COPIED) {
        step.version = schema->version;
        step.deletes = schema->is_deleted;
        step.is_copy = true;
    } else if (subject->way == ESKI_SUBJECT_SERVED && code == ESK_EXIT_DONE) {
        code = number_below_newest(plan, subject, &step);
        step.deletes = schema->is_deleted &&
                       !(subject->validates && eski_import_is_named(plan->schemas, schema));
    }
    (void)add_step(plan, subject, step);
    return code;
}

static int place_version(struct plan *plan, struct eski_import_subject *subject,
                         struct esk_tool_schema *schema) {
    const void *const pair[] = {subject, schema};
    const struct esk_slice key = esk_slice(pair, sizeof pair);
    if (esk_map_get(&plan->placed, key) != nullptr) {
        return ESK_EXIT_DONE;
    }
    struct esk_tool_schema *match = eski_import_subject_match(plan->schemas, subject, schema);
    int code = ESK_EXIT_DONE;
    /* Even with a match, an interrupted import may have left its references' histories partial. */
    for (size_t i = 0; code == ESK_EXIT_DONE && i < schema->reference_count; i++) {
        if (match == nullptr || subject->way == ESKI_SUBJECT_COPIED) {
            code = place(plan, schema->references[i].target, match == nullptr);
        }
    }
    /* The history of a referenced subject may have led back to this version. */
    if (code != ESK_EXIT_DONE || esk_map_put(&plan->placed, key, plan) != nullptr) {
        return code;
    }
    if (match == nullptr) {
        return add_version(plan, subject, schema);
    }
    schema->copy = match;
    return code;
}

/* --- Subjects --- */

/* Returns whether the subject gets a version of the history, whether or not it is needed. */
static bool takes(const struct plan *plan, const struct eski_import_subject *subject,
                  size_t index) {
    const struct esk_tool_schema *schema = subject->history.schemas[index];
    if (subject->way != ESKI_SUBJECT_APPENDED) {
        return subject->way == ESKI_SUBJECT_COPIED ||
               (subject->is_aligned && fits_below(subject, schema));
    }
    /* The registry appends a schema only once, so the last of its versions counts. */
    for (size_t i = index + 1; i < subject->history.count; i++) {
        if (subject->history.schemas[i]->id == schema->id) {
            return false;
        }
    }
    return !subject->is_read_only &&
           (!schema->is_deleted || eski_import_is_named(plan->schemas, schema));
}

/* Only imports use the subject TOPIC.SUBJECT, so its newest version does not matter. */
static int place_aside(struct plan *plan, struct esk_tool_schema *schema) {
    struct eski_import_subject *subject;
    int code = find_subject(plan, esk_text_format("%s.%s", plan->schemas->topic, schema->subject),
                            schema->subject, &subject);
    subject->way = ESKI_SUBJECT_APPENDED;
    return code == ESK_EXIT_DONE ? place_version(plan, subject, schema) : code;
}

/* Frees `name`. With may_move, TOPIC.NAME replaces a subject in use that lacks the schema. */
static int place_in(struct plan *plan, char *name, struct esk_tool_schema *schema, bool is_needed,
                    bool may_move) {
    struct eski_import_subject *subject;
    int code = find_subject(plan, name, schema->subject, &subject);
    if (code == ESK_EXIT_DONE && !subject->has_begun && plan->nesting < NESTING_MAX) {
        subject->has_begun = true;
        plan->nesting++;
        for (size_t i = 0; code == ESK_EXIT_DONE && i < subject->history.count; i++) {
            code = takes(plan, subject, i)
                       ? place_version(plan, subject, subject->history.schemas[i])
                       : code;
        }
        plan->nesting--;
    }
    if (code != ESK_EXIT_DONE || !is_needed) {
        return code;
    }
    bool fills_gap = subject->is_aligned && subject->may_import && subject->newest != nullptr &&
                     (schema->is_deleted || fits_below(subject, schema));
    if (may_move && subject->way == ESKI_SUBJECT_SERVED && !fills_gap &&
        eski_import_subject_match(plan->schemas, subject, schema) == nullptr) {
        return place_aside(plan, schema);
    }
    return place_version(plan, subject, schema);
}

/* Places a version of the topic's subject for `role`, which is "key" or "value". If that subject
 * was an alias, it becomes one again, provided that the other subject has the same history here. */
static int place_in_topic(struct plan *plan, const char *role, struct esk_tool_schema *schema,
                          bool is_needed) {
    const struct eski_import_schemas *schemas = plan->schemas;
    struct eski_import_subject *own, *other;
    int code = ESK_EXIT_DONE;
    if (eski_subject_suffix(schema->subject, schemas->old_topic) == nullptr &&
        eski_subject_suffix(schema->subject, schemas->topic) == nullptr) {
        code = find_subject(plan, esk_text_format("%s-%s", schemas->topic, role), schema->subject,
                            &own);
        if (code == ESK_EXIT_DONE) {
            code = find_subject(plan, esk_text_copy(schema->subject), schema->subject, &other);
        }
        if (code == ESK_EXIT_DONE && own->there.count == 0 && own->may_import &&
            (other->way == ESKI_SUBJECT_COPIED || (other->is_aligned && other->knows_newest))) {
            code = place_in(plan, esk_text_copy(other->name), schema, is_needed, false);
            if (!own->has_alias_step) {
                own->has_alias_step = true;
                (void)add_step(plan, own, (struct eski_import_step){.alias_of = other->name});
            }
            return code;
        }
    }
    return code == ESK_EXIT_DONE ? place_in(plan, esk_text_format("%s-%s", schemas->topic, role),
                                            schema, is_needed, false)
                                 : code;
}

static int place(struct plan *plan, struct esk_tool_schema *schema, bool is_needed) {
    const struct eski_import_schemas *schemas = plan->schemas;
    const char *topic = schemas->topic;
    const char *suffix = eski_subject_suffix(schema->subject, schemas->old_topic);
    bool is_validated = schemas->uses_record_names && eski_import_is_named(schemas, schema);
    int code = ESK_EXIT_DONE;
    /* A GUID may name a second spelling of a version. */
    schema = esk_schema_list_find(&schemas->carried, schema->subject, schema->version);
    if (schema->is_of_keys) {
        code = place_in_topic(plan, "key", schema, is_needed);
    }
    if (schema->is_of_values && code == ESK_EXIT_DONE) {
        code = place_in_topic(plan, "value", schema, is_needed);
    }
    if (schema->is_of_keys || schema->is_of_values) {
        return code;
    }
    if (suffix != nullptr) {
        return place_in(plan, esk_text_format("%s-%s", topic, suffix), schema, is_needed, false);
    }
    if (eski_subject_suffix(schema->subject, topic) !=
        nullptr) { /* The new topic takes that name. */
        return is_needed ? place_aside(plan, schema) : code;
    }
    return place_in(plan, esk_text_copy(schema->subject), schema, is_needed, !is_validated);
}

int eski_import_plan(struct eski_import_schemas *schemas, struct eski_import_step **first) {
    struct plan plan = {.schemas = schemas, .end = first};
    const struct esk_schema_list *carried = &schemas->carried;
    int code = ESK_EXIT_DONE;
    *first = nullptr;
    /* Keys come first, so that no other schema takes their ids where the registry chooses ids. */
    for (size_t i = 0; code == ESK_EXIT_DONE && i < 2 * carried->count; i++) {
        struct esk_tool_schema *schema = carried->schemas[i % carried->count];
        bool is_key = i < carried->count;
        bool is_needed = eski_import_is_named_in(schemas, schema, is_key);
        if (is_needed || (is_key ? schema->is_of_keys : schema->is_of_values)) {
            code = place(&plan, schema, is_needed);
        }
    }
    esk_map_fini(&plan.subjects);
    esk_map_fini(&plan.placed);
    return code;
}
