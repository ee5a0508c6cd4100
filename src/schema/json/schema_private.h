/* SPDX-License-Identifier: Apache-2.0 */
/* Represents a JSON Schema with its referenced documents and the target of each reference. A struct
 * esk_json_value is copied freely, so a JSON object is identified by its position in the parsed
 * document. */
#pragma once

#include "base/map.h"
#include "schema/schema_private.h"

enum eski_json_draft { /* In chronological order. */
                       ESKI_JSON_DRAFT_4,
                       ESKI_JSON_DRAFT_6,
                       ESKI_JSON_DRAFT_7,
                       ESKI_JSON_DRAFT_2019,
                       ESKI_JSON_DRAFT_2020,
};

/* A schema with its own URI: a document, or an embedded schema with an id. */
struct eski_json_resource {
    struct esk_slice uri; /* Has no fragment, and is as absolute as the text allows. */
    struct esk_json_value root;
    enum eski_json_draft draft;
    struct eski_json_resource *inner; /* The resource created by an id on the root, or nullptr. */
};

/* A reference in a schema object, and the reference's target. */
struct eski_json_link {
    struct eski_json_link *next;  /* The next link in the queue to be resolved. */
    struct eski_json_link *other; /* The next reference of the same object, or nullptr. */
    struct eski_json_resource *from;
    struct esk_json_value object;
    struct esk_slice uri; /* The URI as written. */
    enum { ESKI_JSON_REF, ESKI_JSON_DYNAMIC_REF, ESKI_JSON_RECURSIVE_REF } kind;
    bool is_known; /* False if the target document was not supplied or the target is ambiguous. */
    struct esk_json_value target;
    enum eski_json_draft draft; /* The target's draft. */
};

struct eski_json_dynamic { /* The dynamic anchors that share one name. */
    size_t count;
    bool is_root; /* One anchor is on the main text's root, which is always the outermost scope. */
};

struct eski_json_schema {
    struct eski_json_text *texts; /* The references' texts, then the main text. */
    size_t text_count;
    struct esk_arena arena;
    struct esk_map resources; /* URI or reference name -> struct eski_json_resource */
    struct esk_map anchors;   /* resource address and anchor name -> struct esk_json_value */
    struct esk_map dynamic;   /* dynamic anchor name -> struct eski_json_dynamic */
    struct esk_map links;     /* object -> struct eski_json_link */
    struct esk_map tables;    /* large object -> hash table of its fields */
    struct esk_map walked;    /* visited object -> the struct eski_json_resource that it is in */
    struct eski_json_link *waiting, **waiting_end;
    struct eski_json_link **main_links; /* Where the main text's links begin in `waiting`. */
    struct esk_json_value root;
    enum eski_json_draft draft;   /* The root's draft. */
    struct esk_slice missing_uri; /* A `$ref` of the main text that no reader can resolve. */
    uint64_t work;
    bool is_lenient; /* Also accepts invalid schemas that older Esker releases accepted. */
    struct esk_error *error;
};

/* The kind of value that a keyword has. */
enum eski_json_form {
    /* Does not constrain values: a description, a name or an unknown keyword. */
    ESKI_JSON_ANNOTATION,
    ESKI_JSON_ASSERTION,
    ESKI_JSON_SCHEMA,
    ESKI_JSON_LIST,   /* An array of schemas. */
    ESKI_JSON_EITHER, /* A schema or an array of schemas. */
    ESKI_JSON_MAP,    /* An object that maps names to schemas. */
    ESKI_JSON_DEFINITIONS,
};
enum eski_json_form eski_json_form_of(struct esk_slice keyword);

/* Parses a schema, validates its keywords and resolves its references. With is_lenient, malformed
 * keywords are ignored and dangling references are accepted, so that schemas registered by older
 * releases can still be compared. Call eski_json_schema_fini even if this fails. */
enum esk_err eski_json_schema_init(struct eski_json_schema *schema,
                                   const struct esk_schema_source *source, bool is_lenient,
                                   struct esk_error *error);
void eski_json_schema_fini(struct eski_json_schema *schema);

/* Returns a map key that identifies the object. */
static inline struct esk_slice eski_json_identity(const struct esk_json_value *object) {
    return esk_slice(object->container, sizeof object->container);
}

/* Returns the first of an object's references, or nullptr. */
static inline const struct eski_json_link *eski_json_link_of(const struct eski_json_schema *schema,
                                                             const struct esk_json_value *object) {
    return object->type == ESK_JSON_OBJECT ? (const struct eski_json_link *)esk_map_get(
                                                 &schema->links, eski_json_identity(object))
                                           : nullptr;
}

/* Allocates zeroed memory in the schema's arena. At the arena's limit, sets the error and returns
 * nullptr. */
void *eski_json_schema_alloc(struct eski_json_schema *schema, size_t size);
/* Registers a dynamic anchor. The name is "" for $recursiveAnchor. */
enum esk_err eski_json_schema_add_dynamic(struct eski_json_schema *schema, struct esk_slice name,
                                          const struct esk_json_value *object);
/* Visits a schema and its subschemas, validates their keywords, and registers their ids, anchors
 * and references. */
enum esk_err eski_json_schema_walk(struct eski_json_schema *schema,
                                   const struct esk_json_value *value,
                                   struct eski_json_resource *resource, const char *keyword);
/* Resolves the references that eski_json_schema_walk has found. */
enum esk_err eski_json_schema_link(struct eski_json_schema *schema);
/* Returns the schema that has an anchor with this name in the resource, or nullptr. */
const struct esk_json_value *eski_json_schema_anchor(const struct eski_json_schema *schema,
                                                     const struct eski_json_resource *resource,
                                                     struct esk_slice name);
void eski_json_schema_tables_fini(struct eski_json_schema *schema);
/* Looks up an object's field, using a hash table if the object is large. */
bool eski_json_schema_field(struct eski_json_schema *schema, const struct esk_json_value *object,
                            struct esk_slice key, struct esk_json_value *value);

#define ESKI_URI_BYTES_MAX 4096
#define ESKI_URI_ROOM (2 * ESKI_URI_BYTES_MAX + 2)
/* Resolves a reference against a base URI and drops the fragment (RFC 3986, 5.2). The result points
 * into `bytes` or is the base. Its `data` is nullptr if either URI is too long. */
struct esk_slice eski_uri_resolve(uint8_t bytes[ESKI_URI_ROOM], struct esk_slice base,
                                  struct esk_slice reference);
/* These return the part before the '#' and the part after it. */
struct esk_slice eski_uri_document(struct esk_slice uri);
struct esk_slice eski_uri_fragment(struct esk_slice uri);
