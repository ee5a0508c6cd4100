/* SPDX-License-Identifier: Apache-2.0 */
/* The plan of `esk topic import --register-schemas`. It is complete before the first registration,
 * so that a refusal leaves the registry as it was. Everything is allocated in the arena of struct
 * eski_import_schemas. Functions that return int block, print errors and return an enum esk_exit.
 */
#pragma once

#include "esk/commands/export_private.h"

/* One change of a subject. */
struct eski_import_step {
    struct eski_import_step *next;
    const char *subject;
    struct esk_tool_schema *schema; /* The carried schema; nullptr to register `there` once more. */
    struct esk_tool_schema *there;  /* The broker's schema with the wanted id, or nullptr. */
    uint32_t id, version;           /* 0 lets the registry choose. */
    bool may_import; /* The registry accepts given numbers, and checks no compatibility. */
    bool deletes;    /* The version is soft-deleted afterwards. */
    bool is_copy;    /* The subject gets the exported history, and so also the exported mode. */
    const char *alias_of; /* If set, the step only makes the subject an alias of this one. */
};

/* Lists the steps, each after those of its references, and sets `copy` for the carried schemas that
 * need no step. Changes nothing on the broker. */
int eski_import_plan(struct eski_import_schemas *schemas, struct eski_import_step **first);

/* --- A subject on the broker, and the carried versions for it (import_subject.c) --- */

struct eski_import_subject {
    const char *name;
    enum {
        ESKI_SUBJECT_COPIED,   /* It gets the history with its version numbers and deletions. */
        ESKI_SUBJECT_APPENDED, /* It gets the history in order, as live versions. */
        ESKI_SUBJECT_SERVED,   /* It is in use, so its newest schema must stay the newest. */
    } way;
    struct esk_tool_versions history; /* The carried versions, in the order of their steps. */
    struct esk_tool_versions there;   /* The broker's versions, including deleted ones. */
    struct esk_tool_schema *newest;   /* The last live version in `there`, or nullptr. */
    bool may_import, is_read_only;
    bool is_aligned;   /* Each version in `there` is the carried version with its number. */
    bool knows_newest; /* The history has the schema of `newest`. */
    bool validates;    /* The imported topic exists and validates, so it needs live versions. */
    /* The planner's state: */
    bool has_begun, has_alias_step;
    struct eski_import_step *repeat; /* The step that keeps `newest` above the added versions. */
};
/* Reads the subject `name`, for the carried versions of the subject `origin`. */
int eski_import_subject_read(struct eski_import_schemas *schemas, const char *name,
                             const char *origin, struct eski_import_subject *subject);
/* Returns the broker's version that can stand for a carried one, or nullptr. */
struct esk_tool_schema *eski_import_subject_match(const struct eski_import_schemas *schemas,
                                                  const struct eski_import_subject *subject,
                                                  struct esk_tool_schema *schema);
/* Returns the version with this number, or nullptr. */
struct esk_tool_schema *eski_versions_find(const struct esk_tool_versions *versions,
                                           uint32_t number);

static inline bool eski_import_is_named_in(const struct eski_import_schemas *schemas,
                                           const struct esk_tool_schema *schema, bool is_key) {
    return eski_import_schemas_names(schemas, schema, is_key, false) ||
           eski_import_schemas_names(schemas, schema, is_key, true);
}
static inline bool eski_import_is_named(const struct eski_import_schemas *schemas,
                                        const struct esk_tool_schema *schema) {
    return eski_import_is_named_in(schemas, schema, false) ||
           eski_import_is_named_in(schemas, schema, true);
}
