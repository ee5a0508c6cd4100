/* SPDX-License-Identifier: Apache-2.0 */
/* The schema registry. Each subject has a series of versions that satisfy its compatibility level.
 * Reads use this shard's copy of the catalogue and run in its loop. Asynchronous operations follow
 * broker.h. */
#pragma once

#include "broker/access/caller.h"
#include "broker/metadata/changes.h"
#include "catalogue/schemas/schemas.h"

/* One version of a subject. Valid for the current loop iteration, or from esk_schema_view_retain
 * until esk_schema_view_release. */
struct esk_schema_view {
    uint32_t id;
    uint32_t version;
    enum esk_schema_type type;
    bool is_deleted;
    uint8_t guid[ESK_SCHEMA_GUID_BYTES];
    struct esk_slice subject;
    struct esk_slice text;
    struct esk_slice links; /* The encoded references; iterate with esk_schema_link_next. */
    const struct esk_schema *schema;
    struct esk_schemas_readers *readers; /* nullptr if the view's data needs no retaining. */
};
static inline void esk_schema_view_retain(const struct esk_schema_view *view) {
    if (view->readers != nullptr) {
        view->readers->count++;
    }
}
static inline void esk_schema_view_release(const struct esk_schema_view *view) {
    if (view->readers != nullptr && --view->readers->count == 0) {
        view->readers->idle(view->readers);
    }
}

/* Finds the first version with this schema id, including deleted versions. Returns false if there
 * is none. */
bool esk_broker_schema_find(const struct esk_broker_shard *shard, uint32_t id,
                            struct esk_schema_view *view);
/* Finds a version with this GUID that the caller may read. Returns false if there is none. */
bool esk_broker_schema_find_guid(const struct esk_broker_shard *shard,
                                 const struct esk_caller *caller, const uint8_t *guid,
                                 struct esk_schema_view *view);
/* Advances the view to the next version with the same schema id. Returns false if there is none. */
bool esk_broker_schema_next(struct esk_schema_view *view);
/* Resolves a version's references in the form that esk_schema_source needs. The caller must free()
 * *references. */
enum esk_err esk_broker_schema_references(const struct esk_schema_view *view,
                                          struct esk_schema_reference **references, size_t *count,
                                          struct esk_error *error);
/* Finds a version that is not deleted; version 0 means the newest. Returns false if there is
 * none. */
bool esk_broker_schema_version(const struct esk_broker_shard *shard, struct esk_slice subject,
                               uint32_t version, struct esk_schema_view *view);
/* Works like esk_broker_schema_version, but includes soft-deleted versions. */
bool esk_broker_schema_version_any(const struct esk_broker_shard *shard, struct esk_slice subject,
                                   uint32_t version, struct esk_schema_view *view);
/* Returns the lowest schema id above `id` that has a version, or 0 if there is none. */
uint32_t esk_broker_schema_id_after(const struct esk_broker_shard *shard, uint32_t id);
/* Returns the highest schema id that has a version, or 0. */
uint32_t esk_broker_schema_id_max(const struct esk_broker_shard *shard);
/* Returns the subject that `name` is an alias for, valid for this loop iteration, or `name`. */
struct esk_slice esk_broker_schema_unalias(const struct esk_broker_shard *shard,
                                           struct esk_slice name);
/* Returns the number of the subject's versions that are not deleted. */
uint32_t esk_broker_schema_version_count(const struct esk_broker_shard *shard,
                                         struct esk_slice subject);
/* Calls `visit` for all subjects in name order, including those that have only settings, and then
 * `done`. Many subjects take several loop iterations. Views stay valid until `done` returns. */
void esk_broker_subject_each(struct esk_broker_shard *shard,
                             void (*visit)(void *context, struct esk_slice subject),
                             void (*done)(void *context), void *context);
/* Visits a subject's versions in order, including deleted versions. */
void esk_broker_schema_each(const struct esk_broker_shard *shard, struct esk_slice subject,
                            void (*visit)(void *context, const struct esk_schema_view *view),
                            void *context);
/* Returns the settings set explicitly on the subject, or on the registry if the name is empty.
 * *in_force receives the effective settings, including inherited values. */
struct esk_schema_settings esk_broker_schema_settings(const struct esk_broker_shard *shard,
                                                      struct esk_slice subject,
                                                      struct esk_schema_settings *in_force);
/* Returns whether the caller may read a version, either by a right on its subject or because a
 * readable version references it, directly or transitively. Version 0 means the newest. Only a
 * right on the subject reveals that a version does not exist. */
bool esk_broker_schema_may_read_version(const struct esk_broker_shard *shard,
                                        const struct esk_caller *caller, struct esk_slice subject,
                                        uint32_t version, bool with_deleted);
/* Returns whether the caller may read, in the same sense, the subject or some version of it. */
bool esk_broker_schema_may_read(const struct esk_broker_shard *shard,
                                const struct esk_caller *caller, struct esk_slice subject);
/* Moves the view to a version with its id that the caller may read, if possible in the subject
 * `wanted`, which may be empty. Returns false if there is none. */
bool esk_broker_schema_choose(const struct esk_broker_shard *shard, const struct esk_caller *caller,
                              struct esk_slice wanted, struct esk_schema_view *view);
/* Returns whether the caller may read some version that has the view's schema id. */
bool esk_broker_schema_may_read_id(const struct esk_broker_shard *shard,
                                   const struct esk_caller *caller,
                                   const struct esk_schema_view *view);

enum esk_schema_action {
    ESK_SCHEMA_REGISTER,
    ESK_SCHEMA_LOOK_UP,
    ESK_SCHEMA_CHECK,
    ESK_SCHEMA_DELETE,
    ESK_SCHEMA_SET,
};

/* The detailed reason for a failure, where enum esk_err is not specific enough. */
enum esk_schema_fault {
    ESK_SCHEMA_FAULT_NONE,
    ESK_SCHEMA_FAULT_NO_SUBJECT,
    ESK_SCHEMA_FAULT_NO_VERSION,
    ESK_SCHEMA_FAULT_NO_SCHEMA,
    ESK_SCHEMA_FAULT_SUBJECT_DELETED,     /* The subject is already soft-deleted. */
    ESK_SCHEMA_FAULT_SUBJECT_NOT_DELETED, /* A permanent delete needs a soft delete first. */
    ESK_SCHEMA_FAULT_VERSION_DELETED,
    ESK_SCHEMA_FAULT_VERSION_NOT_DELETED,
    ESK_SCHEMA_FAULT_READ_ONLY,
    ESK_SCHEMA_FAULT_REFERRED_TO,
    ESK_SCHEMA_FAULT_NOT_PERMITTED, /* The requested id, version or mode is not allowed. */
};

struct esk_schema_operation {
    enum esk_schema_action act;      /* Set by the functions below; leave it zero to register. */
    const struct esk_caller *caller; /* Register, look up and check: borrowed until `done`. */
    struct esk_slice subject;
    enum esk_schema_type type;
    struct esk_slice text;
    /* References, built with esk_schema_link_append; version 0 means the newest. */
    struct esk_slice links;
    /* When registering: a match with any existing version, not only the newest, returns its id. */
    bool any_version;
    /* When registering: the id and version that the request specifies, or 0. */
    uint32_t wanted_id, wanted_version;
    bool is_import;           /* When registering: the mode READWRITE counts as IMPORT. */
    uint32_t id_min;          /* With is_import and without wanted_id: a new id is at least this. */
    bool may_replace;         /* An import may take the place of a soft-deleted version. */
    bool moves_map_entries;   /* Register and look up: see esk_schema_move_map_entries. */
    bool has_confluent_rules; /* Register and check: see esk_schema_backward_confluent. */
    bool is_forced;    /* When changing settings: allows IMPORT mode even if schemas exist. */
    bool with_deleted; /* Look up: includes deleted versions. */
    uint32_t against;  /* The version to check against or to delete; 0 means the newest. */
    /* Check: compares with all versions that the compatibility level requires. Delete: deletes the
     * whole subject. */
    bool all_versions;
    bool permanent; /* Delete: permanently removes versions that are already soft-deleted. */
    struct esk_schema_settings set; /* When changing settings: each nonzero field is a new value. */
    /* When changing settings: each nonzero field removes that setting. */
    struct esk_schema_settings clear;
    bool clears_alias;
    void (*done)(struct esk_schema_operation *operation, enum esk_err err);
    /* Outputs: */
    uint32_t id;
    uint32_t version;
    /* After a change of settings: the explicit settings before it, without the alias. */
    struct esk_schema_settings before;
    bool had_alias;
    /* Delete: the deleted version numbers, as u32. The caller frees it with esk_buffer_fini. */
    struct esk_buffer deleted;
    enum esk_schema_fault fault;
    struct esk_error error;
    /* Internal state: */
    struct esk_broker_shard *shard;
    struct esk_mail mail;
    struct esk_change change;
    struct eski_schema_work *work;
};

/* Adds a version, unless the schema equals the newest version. `done` runs when the version is
 * durable and visible in every shard. The errors are:
 * - ESK_ERR_INVALID: the text is not a valid schema, or a reference cannot be resolved.
 * - ESK_ERR_CONFLICT: the schema is incompatible with earlier versions.
 * - ESK_ERR_TOO_LARGE or ESK_ERR_NO_SPACE: a limit of the registry is exceeded.
 * - ESK_ERR_FORBIDDEN: the subject is read-only, or the requested id is not available. Or an ACL
 *   denies the caller a subject that the comparison uses; lookups and checks also fail this way.
 *
 * The function runs whichever action `act` selects; the inline functions below rely on that. */
void esk_broker_schema_register(struct esk_broker_shard *shard,
                                struct esk_schema_operation *operation);
/* Finds the subject's version that is the same as the given schema, or else one that is equivalent
 * (see struct esk_schema_identity). Fails with ESK_ERR_NOT_FOUND if there is none. */
void esk_broker_schema_look_up(struct esk_broker_shard *shard,
                               struct esk_schema_operation *operation);
/* Checks whether the schema could be registered. Fails with ESK_ERR_CONFLICT and the reason if it
 * is incompatible, ESK_ERR_NOT_FOUND if the version to compare with does not exist, or
 * ESK_ERR_INVALID. */
void esk_broker_schema_check(struct esk_broker_shard *shard,
                             struct esk_schema_operation *operation);
/* Soft-deletes a version or subject, or permanently removes one that is soft-deleted. On
 * ESK_ERR_NOT_FOUND or ESK_ERR_CONFLICT, `fault` gives the reason. */
static inline void esk_broker_schema_delete(struct esk_broker_shard *shard,
                                            struct esk_schema_operation *operation) {
    operation->act = ESK_SCHEMA_DELETE;
    esk_broker_schema_register(shard, operation);
}
/* Changes the settings of a subject, or of the whole registry if `subject` is empty. */
static inline void esk_broker_schema_set(struct esk_broker_shard *shard,
                                         struct esk_schema_operation *operation) {
    operation->act = ESK_SCHEMA_SET;
    esk_broker_schema_register(shard, operation);
}
