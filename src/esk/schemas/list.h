/* SPDX-License-Identifier: Apache-2.0 */
/* Versions of schemas with their references, read from a broker's registry or from an export. A
 * list has one owner. Functions that return int block on requests, print their errors and return an
 * enum esk_exit. They leave session->document intact unless a request fails or is retried. */
#pragma once

#include "base/hash.h"
#include "base/map.h"
#include "esk/http/retry.h"
#include "esk/output/record.h"
#include "schema/codec.h"

/* The registry's limit on a schema's direct and indirect references. */
#define ESK_TOOL_REFERENCES_MAX 1000

struct esk_tool_reference {
    struct esk_slice name;
    const char *subject;
    uint32_t version;
    struct esk_tool_schema *target;
};

/* Each is "" if the subject has no value of its own. */
struct esk_tool_settings {
    const char *compatibility, *mode;
    const char *normalize; /* "true" or "false". */
};

struct esk_tool_schema {
    const char *subject;
    uint32_t version;
    uint32_t id;
    uint8_t guid[ESK_SCHEMA_GUID_BYTES];
    bool has_guid;
    bool is_deleted;
    bool is_of_keys, is_of_values;     /* It is a version of the topic's key or value subject. */
    struct esk_tool_settings settings; /* The subject's own settings, in an export. */
    enum esk_schema_type type;
    struct esk_slice text;
    struct esk_tool_reference *references;
    size_t reference_count;
    struct esk_tool_schema *copy; /* For an import: the same schema in the broker's registry. */
    bool has_conflict; /* For an import: keys name its id, which is another schema's there. */
    /* Internal state: */
    unsigned depth; /* The length of its longest chain of references. */
    bool is_identified, is_compiled;
    struct esk_hash128 meaning, identity;
    struct esk_schema_codec *codec;
};

/* A list that is zeroed except for `retry` is empty. A schema comes after its references. */
struct esk_schema_list {
    struct esk_retry *retry;
    struct esk_tool_schema **schemas;
    size_t count;
    struct esk_map by_version;
    struct esk_arena arena;
    struct esk_json_document *document; /* Holds the last response. */
};
void esk_schema_list_fini(struct esk_schema_list *list);

/* --- The JSON form, which is that of the registry's responses (list.c) --- */

/* Copies a schema into the list's arena, without adding it. Returns nullptr if it is malformed. */
struct esk_tool_schema *esk_schema_list_parse(struct esk_schema_list *list,
                                              const struct esk_json_value *object);
/* Adds a parsed schema. Returns false unless the list has all its references. */
bool esk_schema_list_add(struct esk_schema_list *list, struct esk_tool_schema *schema);
/* Adds the schemas in the field "schemas" of a line of an export, if it has that field. Returns
 * ESK_ERR_INVALID if a schema is malformed or lacks a reference. */
enum esk_err esk_schema_list_read(struct esk_schema_list *list, const struct esk_json_value *line,
                                  struct esk_error *error);
/* Appends the schemas from the index `first` onwards as a JSON array. */
void esk_schema_list_write(const struct esk_schema_list *list, size_t first,
                           struct esk_buffer *out);
/* Writes the fields with which a schema is registered. With uses_copies, each reference leads to
 * its target's `copy`. */
void esk_tool_schema_write(const struct esk_tool_schema *schema, bool uses_copies,
                           struct esk_json_writer *writer);
struct esk_tool_schema *esk_schema_list_find(const struct esk_schema_list *list,
                                             const char *subject, uint32_t version);

/* --- Meanings (meaning.c) --- */

/* Returns the text with all direct and indirect references, which are allocated in the arena. */
struct esk_schema_source esk_tool_schema_source(const struct esk_tool_schema *schema,
                                                struct esk_arena *arena);
/* Returns whether both schemas read every record alike. */
bool esk_tool_schema_means_same(struct esk_tool_schema *one, struct esk_tool_schema *other);
/* Returns whether a registry would give both one id, for which Avro's `doc` must be equal too. */
bool esk_tool_schema_is_same(struct esk_tool_schema *one, struct esk_tool_schema *other);
/* Returns the schema's codec, which the list owns, or nullptr if the schema cannot be compiled. */
const struct esk_schema_codec *esk_tool_schema_codec(struct esk_tool_schema *schema);
/* Builds the name by which a record refers to the schema (see frame.h). The name is empty if
 * is_guid is set and the schema has no GUID. */
struct esk_slice esk_tool_schema_name(const struct esk_tool_schema *schema, bool is_guid,
                                      uint8_t room[ESK_SCHEMA_NAME_BYTES_MAX]);
/* Returns whether the record's key or value begins like one that names a schema. */
bool esk_tool_record_frame(const struct esk_tool_record *record, bool is_key,
                           struct esk_schema_frame *frame);

/* --- Reading the broker's registry (fetch.c) --- */

/* Sends a request and parses the response into list->document. A response with the status 403, 404,
 * 409 or 422 is no error, and leaves *root null. esk_schema_list_refuse prints it. */
int esk_schema_list_call(struct esk_schema_list *list, const char *method, const char *path,
                         struct esk_slice body, struct esk_json_value *root);
int esk_schema_list_status(const struct esk_schema_list *list); /* Of the last response. */
int esk_schema_list_refuse(const struct esk_schema_list *list);
/* Reads the subject's own settings into the list's arena. */
int esk_schema_list_fetch_settings(struct esk_schema_list *list, const char *subject,
                                   struct esk_tool_settings *settings);
/* Returns the field `normalize` of an object as in struct esk_tool_settings. */
const char *esk_tool_normalize_of(const struct esk_json_value *object);
/* These add a schema with its references, unless the list has it. *schema is nullptr if the
 * registry lacks the schema or hides it from the caller. */
int esk_schema_list_fetch(struct esk_schema_list *list, const char *subject, uint32_t version,
                          struct esk_tool_schema **schema);
int esk_schema_list_fetch_named(struct esk_schema_list *list, const struct esk_schema_frame *frame,
                                struct esk_tool_schema **schema);

/* The versions of a subject, oldest first, in the list's arena. */
struct esk_tool_versions {
    struct esk_tool_schema **schemas;
    size_t count;
    bool is_incomplete; /* The caller may not read the subject, or something that it references. */
};
int esk_schema_list_fetch_subject(struct esk_schema_list *list, const char *subject,
                                  bool with_deleted, struct esk_tool_versions *versions);
