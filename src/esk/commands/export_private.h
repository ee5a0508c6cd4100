/* SPDX-License-Identifier: Apache-2.0 */
/* The file of esk topic export (docs/reference/file-formats.md): JSON lines, of which the first
 * describes the topic and the last counts the records between them. Both may carry schemas, so that
 * a schema id in a record keeps its meaning. Functions that return int print their errors and
 * return an enum esk_exit. */
#pragma once

#include "esk/schemas/list.h"

#define ESKI_EXPORT_HEAD "esker_export" /* The first line's field that holds the version. */
#define ESKI_EXPORT_VERSION 1
#define ESKI_EXPORT_END "esker_export_records" /* The last line's field that holds the count. */
#define ESKI_EXPORT_ID_MAX "schema_id_max"     /* Its field with the registry's highest id. */

/* --- Collecting the schemas of an export (export_schemas.c) --- */

struct eski_export_schemas {
    const char *topic;
    struct esk_schema_list carried;
    size_t head_count;  /* The first line has this many, and the last line has the others. */
    bool expects_ids;   /* The topic has a value subject, or validates its values. */
    bool is_incomplete; /* Records name schemas that may exist, but are not carried. */
    /* Internal state: */
    bool is_hidden[2]; /* By is_key: the API key may not read all of that subject. */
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
/* After the last record, adds the other versions of all carried subjects. Sets *id_max to the
 * registry's highest id, or to 0 if no schema is carried. */
int eski_export_schemas_complete(struct eski_export_schemas *schemas, uint64_t *id_max);

/* --- The topic of an import (import_topic.c) --- */

struct eski_import_topic {
    struct esk_retry *retry;
    const char *name;
    uint64_t partition_count;
    uint64_t mark; /* Tells a topic that an import of this export has created and not finished. */
    bool is_unfinished;
    bool has_validation, has_mark_setting; /* These two describe the exported settings. */
    /* JSON objects: the exported settings, those during the import, and the changes after it. */
    struct esk_buffer exported, early, late;
    /* The first two lack the retention. These are its value, which may be null, and its name. */
    struct esk_buffer retention;
    const char *retention_name;
};
void eski_import_topic_init(struct eski_import_topic *topic, struct esk_retry *retry,
                            const char *name, struct esk_slice export_id, uint64_t partition_count,
                            const struct esk_json_value *config, bool is_retention_chosen);
void eski_import_topic_fini(struct eski_import_topic *topic); /* Accepts a zeroed topic. */
/* Creates the topic if it is missing. The description is valid until the next request. */
int eski_import_topic_open(struct eski_import_topic *topic, struct esk_json_value *description);
/* Applies the settings that had to wait for the last record. */
int eski_import_topic_finish(struct eski_import_topic *topic);
/* Returns whether a topic's description has validation of keys or values. */
bool eski_topic_validates(const struct esk_json_value *description);

/* --- Keeping the meaning of schemas in an import (import_schemas.c, import_register.c) --- */

struct eski_import_schemas {
    struct esk_schema_list carried;
    struct esk_schema_list registry; /* What has been read from the broker. */
    const char *old_topic, *topic;   /* The exported topic, and the one that gets the records. */
    const char *path;                /* The file, as the command line names it. */
    uint64_t id_max;                 /* The highest id of the exported registry; 0 if unknown. */
    bool revives;                    /* eski_import_schemas_revive is running. */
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
int eski_import_schemas_reconcile(struct eski_import_schemas *schemas);
/* Registers the carried schemas, and sets their `copy`. */
int eski_import_schemas_register(struct eski_import_schemas *schemas);
/* An earlier import may have left a version deleted that records name. Registers it again with the
 * same id, for a topic whose validation is about to see those records. */
int eski_import_schemas_revive(struct eski_import_schemas *schemas);
/* Gives the value its new id or GUID, if it has one. Changed bytes are allocated in the arena. */
void eski_import_schemas_rewrite(const struct eski_import_schemas *schemas,
                                 struct esk_tool_record *record, struct esk_arena *arena);

bool eski_has_csv_name(const char *path);

/* Returns the RECORD of a subject TOPIC-RECORD, or nullptr. The name of a type has no hyphen. */
static inline const char *eski_subject_suffix(const char *subject, const char *topic) {
    const char *hyphen = strrchr(subject, '-');
    return hyphen != nullptr && esk_slice_equal(esk_slice(subject, (size_t)(hyphen - subject)),
                                                esk_slice_text(topic))
               ? hyphen + 1
               : nullptr;
}
