/* SPDX-License-Identifier: Apache-2.0 */
/* Internal declarations of the schema registry. */
#pragma once

#include "broker/core/broker_private.h"
#include "broker/registry/schemas.h"

/* Frees the operation's work state and calls `done` with `err`, in the operation's loop
 * (operation.c). operation->error must have the message of an error. */
void eski_schema_finish(struct esk_schema_operation *operation, enum esk_err err);

/* Submits a deletion or a settings change (change.c). */
void eski_schema_change(struct esk_schema_operation *operation);
/* Sets `fault` and `error` for a read-only subject, and returns ESK_ERR_FORBIDDEN. */
enum esk_err eski_schema_read_only(struct esk_schema_operation *operation, struct esk_error *error);

/* Assigns the schema id and version number of a new version (numbering.c). Runs in shard 0. */
enum esk_err eski_schema_number_version(struct esk_schema_operation *operation,
                                        const struct esk_catalogue *catalogue,
                                        struct esk_error *error);
/* Returns whether an import that asks for the number of the version `old` takes its place. That
 * version must be soft-deleted, and nothing may reference it. */
bool eski_schema_is_replaced(const struct esk_schema_operation *operation,
                             const struct esk_schemas *schemas, const struct esk_schema *old);
/* If the import replaces a version, sets *entry to its permanent deletion and returns true. */
bool eski_schema_makes_room(const struct esk_schema_operation *operation,
                            const struct esk_schemas *schemas, struct esk_catalogue_change *entry);
/* Returns ESK_ERR_FORBIDDEN if the request specifies an id other than operation->id. */
enum esk_err eski_schema_check_id(struct esk_schema_operation *operation, struct esk_error *error);

/* Returns ESK_ERR_FORBIDDEN if an ACL denies the caller the operation's subject, or a subject that
 * `links` reference directly or indirectly (denials.c). Runs in the operation's loop. */
enum esk_err eski_schema_check_denials(struct esk_schema_operation *operation,
                                       struct esk_slice links);

void eski_schema_view(const struct esk_schema *schema, const struct esk_schemas *schemas,
                      struct esk_schema_view *view);
/* What the searches for one caller have found in one turn of the loop. It starts zeroed. */
struct eski_readable_cache {
    struct esk_u64_map marks;
    size_t visit_count;
};
/* Frees the cache, and records the searches' work as a step of the shard. */
void eski_readable_cache_fini(struct eski_readable_cache *known, struct esk_broker_shard *shard);
/* Returns whether the caller may read the version (readable.c). `known` may be nullptr. */
bool eski_schema_is_readable(const struct esk_schemas *schemas, const struct esk_caller *caller,
                             const struct esk_schema *schema, struct eski_readable_cache *known);
/* Returns a version with this id that the caller may read, or nullptr (readable.c). Unless
 * `subject` is nullptr, only its versions count. */
const struct esk_schema *eski_schema_find_readable_id(const struct esk_schemas *schemas,
                                                      const struct esk_caller *caller, uint32_t id,
                                                      const struct esk_subject *subject,
                                                      bool with_deleted);
/* Returns ESK_ERR_NO_SPACE if a new version exceeds the registry's limit or the caller's share of
 * it (room.c). Runs in shard 0. */
enum esk_err eski_schema_check_room(const struct esk_schema_operation *operation,
                                    const struct esk_schemas *schemas, struct esk_error *error);

/* Returns true if the operation may be retried now (retries.c). Otherwise its mail, whose `run` the
 * caller has set, is posted once the subject's earlier retries have ended. */
bool eski_schema_queue_retry(struct esk_schema_operation *operation);
/* Called when the operation ends. */
void eski_schema_dequeue_retry(struct esk_schema_operation *operation);

/* A stored schema with which an operation compares its text (compare.c). Candidates are collected
 * in the loop and used on a helper thread. They stay valid because the operation is counted as a
 * reader of the catalogue's schemas. */
struct eski_schema_candidate {
    struct esk_schema *schema;
    struct esk_schema_reference *references; /* Owned by the candidate. */
    size_t reference_count;
};
struct eski_schema_candidates {
    struct eski_schema_candidate *list;
    size_t count;
    size_t capacity;
};
struct eski_schema_work {
    /* The resolved references of the operation's text; owned. */
    struct esk_schema_reference *references;
    size_t reference_count;
    struct esk_buffer rewritten; /* The operation's text, if it is not the one that was sent. */
    struct esk_schema_identity identity;
    uint64_t fingerprint; /* The hash of the canonical form, without the details. */
    /* If its code is not ESK_OK, why the schema can only be imported or looked up. */
    struct esk_error flaw;
    struct eski_schema_candidates own; /* Versions of this subject that may equal the new schema. */
    /* Versions of this subject that may equal it only in a form that the registry returns. */
    struct eski_schema_candidates converted;
    bool has_unshown_options; /* The text has ESK_SCHEMA_UNSHOWN_OPTIONS. */
    /* Versions of any subject that may equal the new schema. */
    struct eski_schema_candidates others;
    /* Versions with which the new schema must be compatible. */
    struct eski_schema_candidates older;
    /* The registry's state at the time of the comparison, used to detect a stale result. */
    struct esk_schema_settings settings;
    uint32_t newest;
    uint32_t live_count;
    uint32_t next_id;
    bool was_id_taken; /* The id that an import requests was already in use. */
    bool is_stale;
    bool is_queued;
    struct esk_schema_operation *next_retry;
    enum esk_err err;
    const struct esk_schema *match;
    uint32_t same_id; /* The id of an equal schema among `others`; 0 if there is none. */
};
uint64_t eski_schema_fingerprint(const struct esk_schema_identity *identity); /* Never 0. */
void eski_schema_candidates_clear(struct eski_schema_candidates *candidates);
/* Collects the candidates and records the registry's state. Runs in the loop. */
enum esk_err eski_schema_collect(struct esk_schema_operation *operation);
/* Compares the text with the candidates and sets match, same_id and err. Runs on a helper
 * thread. */
void eski_schema_compare(struct esk_schema_operation *operation);
/* Also checks that the caller may read the subjects that the new text references (denials.c). */
enum esk_err eski_schema_check_references(struct esk_schema_operation *operation);
/* Returns the subject's settings as they apply to the operation. */
struct esk_schema_settings eski_schema_settings_for(const struct esk_schema_operation *operation,
                                                    const struct esk_schemas *schemas,
                                                    const struct esk_subject *subject);
