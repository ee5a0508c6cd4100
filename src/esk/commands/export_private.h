/* SPDX-License-Identifier: Apache-2.0 */
/* The file of esk topic export (docs/reference/file-formats.md): JSON lines, of which the first
 * describes the topic and the last counts the records between them. Both may carry schemas, so that
 * a schema id in a record keeps its meaning. Functions that return int print their errors and
 * return an enum esk_exit. */
#ifndef ESK_ESK_COMMANDS_EXPORT_PRIVATE_H
#define ESK_ESK_COMMANDS_EXPORT_PRIVATE_H

#include "esk/schemas/list.h"

#define ESKI_EXPORT_HEAD "esker_export" /* The first line's field that holds the version. */
#define ESKI_EXPORT_VERSION 1
#define ESKI_EXPORT_END "esker_export_records" /* The last line's field that holds the count. */

/* --- Collecting the schemas of an export (export_schemas.c) --- */

struct eski_export_schemas {
    const char *topic;
    struct esk_schema_list carried;
    size_t head_count; /* The first line has this many, and the last line has the others. */
    bool expects_ids;  /* The topic has a value subject, or validates its values. */
    /* Internal state: */
    size_t indexed_count;
    struct esk_map settled;        /* Its keys are the ids and GUIDs that need no further look. */
    struct esk_schema_list tried;  /* The schemas that records seemed to name. */
    struct esk_u64_map registered; /* Maps each id of the registry to its best subject. */
    bool has_listed, has_warned;
    unsigned unknown_guid_count;
    struct esk_schema_workspace workspace;
};
void eski_export_schemas_init(struct eski_export_schemas *schemas, struct esk_retry *retry,
                              const char *topic);
void eski_export_schemas_fini(struct eski_export_schemas *schemas);
/* Fetches every version of the topic's key and value subjects. */
int eski_export_schemas_fetch(struct eski_export_schemas *schemas);
/* Adds the schemas that the record names, if they belong to other subjects. This may send requests,
 * so the record must not point into session->document. */
int eski_export_schemas_note(struct eski_export_schemas *schemas,
                             const struct esk_tool_record *record);

/* --- Keeping their meaning in an import (import_schemas.c, import_register.c) --- */

struct eski_import_schemas {
    struct esk_schema_list carried;
    struct esk_schema_list registry; /* What has been read from the broker. */
    const char *old_topic, *topic;   /* The exported topic, and the one that gets the records. */
    bool is_old_export;              /* The export is from a release that carried no schemas. */
    bool uses_record_names;          /* The exported topic's subjects are named after types. */
    struct esk_map named[2]; /* By is_key: the keys are the ids and GUIDs that records name. */
    bool has_too_many[2];    /* `named` is full, so any carried schema may be named. */
    struct esk_arena arena;  /* Holds the values of `named`. */
    struct esk_map rewrites; /* Maps an id or GUID in a value to the schema that it gets. */
    uint64_t digest;         /* A hash of `rewrites`; 0 if there are none. */
};
void eski_import_schemas_fini(struct eski_import_schemas *schemas);
/* Remembers the ids and GUIDs that the record names. Call it for every record, before the next
 * functions. */
void eski_import_schemas_note(struct eski_import_schemas *schemas,
                              const struct esk_tool_record *record);
/* Returns whether a key or a value names the schema by its GUID or by its id. */
bool eski_import_schemas_names(const struct eski_import_schemas *schemas,
                               const struct esk_tool_schema *schema, bool is_key, bool is_guid);
/* Fails if a record would change its meaning. Applies --register-schemas and
 * --allow-schema-conflicts. */
int eski_import_schemas_settle(struct eski_import_schemas *schemas);
/* Registers the carried schemas, and sets their `copy`. */
int eski_import_schemas_register(struct eski_import_schemas *schemas);
/* Gives the value its new id or GUID, if it has one. Changed bytes are allocated in the arena. */
void eski_import_schemas_rewrite(const struct eski_import_schemas *schemas,
                                 struct esk_tool_record *record, struct esk_arena *arena);

bool eski_has_csv_name(const char *path);

/* Returns the RECORD of a subject TOPIC-RECORD, or NULL. The name of a type has no hyphen. */
static inline const char *eski_subject_suffix(const char *subject, const char *topic) {
    const char *hyphen = strrchr(subject, '-');
    return hyphen != NULL && esk_slice_equal(esk_slice(subject, (size_t)(hyphen - subject)),
                                             esk_slice_text(topic))
               ? hyphen + 1
               : NULL;
}

#endif
