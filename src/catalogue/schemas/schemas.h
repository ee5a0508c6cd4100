/* SPDX-License-Identifier: Apache-2.0 */
/* The schema registry's part of the catalogue: subjects with their versions, and settings. A
 * schema's text never changes. Permanently deleted data stays in memory until there are no readers
 * (struct esk_schemas_readers), so helper threads and responses may use a schema while the loop
 * continues. Everything else is used only by the thread that owns the catalogue. */
#pragma once

#include "base/list.h"
#include "base/map.h"
#include "base/memory.h"
#include "model/entries.h"
#include "schema/frame.h"
#include "schema/schema.h"

/* The limit for all texts together, which are kept in memory and in the catalogue's snapshot. */
#define ESK_SCHEMAS_BYTES_MAX (64u << 20)
/* The limit for one text; an entry has at most 16 MiB. */
#define ESK_SCHEMA_BYTES_MAX (15u << 20)
#define ESK_SCHEMA_SUBJECT_BYTES_MAX 1000
#define ESK_SCHEMA_OVERHEAD_BYTES 256 /* About the memory of a version without its text. */
/* The most references of one schema, including indirect references. */
#define ESK_SCHEMA_REFERENCES_MAX 1000
/* The ids that a recovery or a fail-over skips, because lost schemas may have had them. */
#define ESK_RECOVERY_SCHEMA_ID_GAP 1000

/* Compatibility levels. The values are stored on disk, and 0 means unset. */
enum esk_schema_level : uint8_t {
    ESK_SCHEMA_LEVEL_NONE = 1,
    ESK_SCHEMA_LEVEL_BACKWARD,
    ESK_SCHEMA_LEVEL_BACKWARD_TRANSITIVE,
    ESK_SCHEMA_LEVEL_FORWARD,
    ESK_SCHEMA_LEVEL_FORWARD_TRANSITIVE,
    ESK_SCHEMA_LEVEL_FULL,
    ESK_SCHEMA_LEVEL_FULL_TRANSITIVE,
};
#define ESK_SCHEMA_LEVELS (ESK_SCHEMA_LEVEL_FULL_TRANSITIVE + 1)
extern const char *const esk_schema_level_names[ESK_SCHEMA_LEVELS];
enum esk_schema_mode : uint8_t {
    ESK_SCHEMA_MODE_READWRITE = 1,
    ESK_SCHEMA_MODE_READONLY,
    ESK_SCHEMA_MODE_READONLY_OVERRIDE,
    ESK_SCHEMA_MODE_IMPORT, /* Requests supply ids and versions. */
};
static inline bool esk_schema_mode_is_read_only(enum esk_schema_mode mode) {
    return mode == ESK_SCHEMA_MODE_READONLY || mode == ESK_SCHEMA_MODE_READONLY_OVERRIDE;
}
enum esk_schema_normalize : uint8_t { ESK_SCHEMA_NORMALIZE_FALSE = 1, ESK_SCHEMA_NORMALIZE_TRUE };
struct esk_schema_settings {
    enum esk_schema_level level;         /* 0 if unset. */
    enum esk_schema_mode mode;           /* 0 if unset. */
    enum esk_schema_normalize normalize; /* 0 if unset. */
    /* The subject that this subject stands for, or empty. It is never inherited, and is borrowed
     * until the settings change. */
    struct esk_slice alias;
};
static inline bool esk_schema_settings_are_set(struct esk_schema_settings settings) {
    return settings.level != 0 || settings.mode != 0 || settings.normalize != 0 ||
           settings.alias.size > 0;
}
/* Returns the entry that replaces the settings of a subject, or of the registry if it is empty. */
struct esk_catalogue_change esk_schema_settings_entry(struct esk_slice subject,
                                                      struct esk_schema_settings settings);

/* A reference to another schema, as the client sent it. `name` is the name used in the text. */
struct esk_schema_link {
    struct esk_slice name;
    struct esk_slice subject;
    uint32_t version;
};
/* Removes the first reference from `links`. Returns false at the end, or if the bytes are
 * damaged. */
bool esk_schema_link_next(struct esk_slice *links, struct esk_schema_link *link);
void esk_schema_link_append(struct esk_buffer *links, const struct esk_schema_link *link);

/* One reference of a version, in the list of the references to its target. */
struct esk_schema_edge {
    struct esk_link link;
    const struct esk_schema *from;
};

/* A version of a subject. */
struct esk_schema {
    struct esk_link link;         /* In the list of all versions, in registration order. */
    struct esk_schema *next_same; /* The next version with the same id. */
    uint32_t id;      /* Starts at 1. An identical schema has the same id in all subjects. */
    uint32_t version; /* Starts at 1 in each subject. */
    enum esk_schema_type type;
    bool is_deleted;    /* Soft-deleted: shown only on request. */
    uint64_t mirror_id; /* The mirror that copied the version, which may be deleted; or 0. */
    /* The hash of the output of esk_schema_canonical, or 0 if another release stored the schema.
     * The first thread that computes the hash then sets it. */
    _Atomic(uint64_t) fingerprint;
    uint8_t guid[ESK_SCHEMA_GUID_BYTES]; /* A hash of the text and the references. */
    struct esk_schema *next_with_guid;   /* A version with the same GUID that was added earlier. */
    struct esk_subject *subject;
    struct esk_block *text;        /* May be shared by versions with the same id. */
    struct esk_schema_edge *edges; /* One for each reference. */
    struct esk_slice links;        /* The encoded references, stored in link_bytes. */
    uint8_t link_bytes[];
};

/* An id with its versions, which are linked by next_same. */
struct esk_schema_id {
    uint32_t id;
    uint64_t fingerprint; /* The first version's fingerprint at the time when it was added. */
    struct esk_schema *first, *last;
    /* The next id with the same fingerprint, which was added earlier. */
    struct esk_schema_id *next_with_fingerprint;
};

struct esk_subject {
    struct esk_schema **versions; /* Ascending; version numbers may have gaps. */
    uint32_t count;               /* 0 if the subject has only settings. */
    uint32_t capacity;
    uint32_t live_count; /* The versions that are not deleted. */
    /* The size of the versions as if they shared no text, with ESK_SCHEMA_OVERHEAD_BYTES each. */
    uint64_t bytes;
    struct esk_schema_settings settings;
    struct esk_subject *next_gone;
    size_t name_size;
    char name[];
};

/* Counts the operations and responses that may still read schemas, and so keep deleted schemas in
 * memory. Used in the owning loop only. */
struct esk_schemas_readers {
    unsigned count;
    /* Called when the last reader has finished. */
    void (*idle)(struct esk_schemas_readers *readers);
};

/* Data that the broker derives from the schemas. It is destroyed whenever they change. */
struct esk_schemas_cache {
    void (*destroy)(struct esk_schemas_cache *cache);
};

struct esk_schemas {
    struct esk_schemas_cache *cache; /* May be nullptr. */
    uint32_t form;                   /* Changes whenever this program's canonical forms change. */
    struct esk_map subjects;
    struct esk_schema_id **ids; /* Sorted by id. */
    size_t id_count, id_capacity;
    /* Maps a fingerprint to the id that was added last with it. */
    struct esk_u64_map by_fingerprint;
    struct esk_map by_guid; /* Maps a GUID to the version that was added last with it. */
    /* Maps a version's number and subject to the head of a list of struct esk_schema_edge. */
    struct esk_map referrers;
    size_t version_count;
    uint32_t next_id;
    uint64_t bytes; /* The size of all texts and references. */
    struct esk_schema_settings settings;
    struct esk_link versions;
    struct esk_schemas_readers readers;
    struct esk_schema *gone; /* Removed versions that wait to be freed, linked by next_same. */
    struct esk_subject *gone_subjects;
};

void esk_schemas_init(struct esk_schemas *schemas);
void esk_schemas_fini(struct esk_schemas *schemas);
void esk_schemas_drop_cache(struct esk_schemas *schemas);
/* Moves all subjects and versions to the `gone` lists, where they stay while there are readers. */
void esk_schemas_retire(struct esk_schemas *schemas);

/* Returns the first version with this id, even if it is soft-deleted, or nullptr. */
const struct esk_schema *esk_schemas_find(const struct esk_schemas *schemas, uint32_t id);
/* Returns the first version of the lowest id at or above `id`, or nullptr. */
const struct esk_schema *esk_schemas_find_from(const struct esk_schemas *schemas, uint32_t id);
/* Returns the first of the chain of ids with this fingerprint, or nullptr. Fingerprint 0 selects
 * the ids that another release has stored. */
const struct esk_schema_id *esk_schemas_with_fingerprint(const struct esk_schemas *schemas,
                                                         uint64_t fingerprint);
/* Returns the first of the chain of versions with this GUID, or nullptr. Their ids may differ. */
const struct esk_schema *esk_schemas_with_guid(const struct esk_schemas *schemas,
                                               const uint8_t *guid);
/* Returns nullptr for an unknown subject. */
const struct esk_subject *esk_schemas_subject(const struct esk_schemas *schemas,
                                              struct esk_slice name);
/* Returns the subject that `name` is an alias for, or else `name`. Aliases do not chain. */
struct esk_slice esk_schemas_unalias(const struct esk_schemas *schemas, struct esk_slice name);
/* Returns a version, or nullptr. Version 0 selects the newest. Soft-deleted versions count only if
 * with_deleted is set. `subject` may be nullptr. */
const struct esk_schema *esk_subject_version(const struct esk_subject *subject, uint32_t version,
                                             bool with_deleted);
/* Returns all subjects, sorted by name. The caller frees the array. */
const struct esk_subject **esk_schemas_sorted(const struct esk_schemas *schemas, size_t *count);
/* Returns the effective settings: the subject's own, or else the registry's, or else the defaults.
 * `subject` may be nullptr. */
struct esk_schema_settings esk_schemas_settings(const struct esk_schemas *schemas,
                                                const struct esk_subject *subject);
/* Returns the head of the list of edges that lead to `schema`, which may be empty. */
const struct esk_link *esk_schemas_edges_to(const struct esk_schemas *schemas,
                                            const struct esk_schema *schema);
/* Returns a version that refers to `schema`, or nullptr. Soft-deleted versions count only if
 * with_deleted is set. Versions of the subject `apart`, which may be nullptr, never count. */
const struct esk_schema *esk_schemas_referrer(const struct esk_schemas *schemas,
                                              const struct esk_schema *schema, bool with_deleted,
                                              const struct esk_subject *apart);

/* Resolves the direct and indirect references of a schema of this type, in the form that
 * esk_schema_source needs (schemas_links.c). The caller frees *references. Returns ESK_ERR_INVALID
 * if a reference is missing or has another type, or if there are too many. */
enum esk_err esk_schemas_resolve(const struct esk_schemas *schemas, enum esk_schema_type type,
                                 struct esk_slice links, struct esk_schema_reference **references,
                                 size_t *count, struct esk_error *error);

/* Checks that a subject name has 1 to 1000 bytes of UTF-8 and no control characters. `error` may be
 * nullptr. */
enum esk_err esk_schema_subject_check(struct esk_slice name, struct esk_error *error);

/* Applies a schema registry entry. Returns ESK_ERR_CORRUPT if it is invalid or inconsistent with
 * the state. */
enum esk_err esk_schemas_apply(struct esk_schemas *schemas,
                               const struct esk_catalogue_change *change, struct esk_error *error);
/* Emits the payloads that recreate the state. `share` may be nullptr; see esk_state_machine_ops. */
void esk_schemas_snapshot(
    const struct esk_schemas *schemas, void (*emit)(void *context, struct esk_slice payload),
    void (*share)(void *context, struct esk_slice head, struct esk_block *rest), void *context);
