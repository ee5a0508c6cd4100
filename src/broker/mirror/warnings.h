/* SPDX-License-Identifier: Apache-2.0 */
/* A mirror's warnings, grouped by kind. Each kind has its own limit, so that many minor warnings
 * cannot hide a serious one. A list belongs to one loop. */
#pragma once

#include "base/map.h"
#include "base/memory.h"

/* X(constant, name, severity, heading), worst first. Nodes exchange the names. */
#define ESK_MIRROR_WARNING_KINDS(X)                                                                \
    X(FAILED, "failed", "refused", "failures that stop the mirror")                                \
    X(ERROR, "error", "refused", "obstacles to a promotion")                                       \
    X(SOURCE_WRITTEN, "source_written", "left_behind", "producers that still use the source")      \
    X(SOURCE_READ, "source_read", "left_behind", "consumers that still use the source")            \
    X(NAME_TAKEN, "name_taken", "left_behind", "topics whose names are taken here")                \
    X(TOPIC, "topic", "left_behind", "topics that are not copied")                                 \
    X(RECORDS, "records", "left_behind", "records that are not copied")                            \
    X(GROUP, "group", "left_behind", "groups and queues that are not copied whole")                \
    X(SCHEMA, "schema", "left_behind", "schemas that are not copied whole")                        \
    X(ACL, "acl", "left_behind", "rights that are not copied")                                     \
    X(RECORD_SIZE, "record_size", "differs", "topics that allow larger records than this node")    \
    X(LOCAL_ACL, "local_acl", "differs", "local ACLs that the source lacks")                       \
    X(NO_ACL, "no_acl", "differs", "topics and groups without an ACL")                             \
    X(NO_PASSWORD, "no_password", "differs", "users without a password")                           \
    X(OTHER, "other", "differs", "other differences")                                              \
    X(FROZEN_ACL, "frozen_acl", "differs", "ACLs that do not apply to promoted topics")            \
    X(SETTINGS, "settings", "differs", "topics with settings that are not copied")

#define ESK_WARNING_CONSTANT(constant, name, severity, heading) ESK_WARN_##constant,
enum esk_mirror_warning { ESK_MIRROR_WARNING_KINDS(ESK_WARNING_CONSTANT) ESK_WARNING_KINDS };

struct esk_mirror_warning_kind {
    const char *name, *severity, *heading;
};
extern const struct esk_mirror_warning_kind esk_mirror_warning_kinds[ESK_WARNING_KINDS];

/* A zeroed struct is valid and empty. */
struct esk_mirror_warnings {
    bool lists_all; /* Only the size of a peer message limits the texts. */
    struct esk_mirror_warning_group {
        struct esk_buffer texts; /* Each is followed by a NUL. */
        uint32_t listed_count, count;
    } groups[ESK_WARNING_KINDS];
    struct esk_map seen;
};

/* Ignores a text that the list already has. */
void esk_mirror_warnings_add(struct esk_mirror_warnings *warnings, enum esk_mirror_warning kind,
                             const char *text);
uint64_t esk_mirror_warnings_count(const struct esk_mirror_warnings *warnings);
void esk_mirror_warnings_fini(struct esk_mirror_warnings *warnings); /* Leaves the list empty. */

/* The form in which nodes exchange a list. */
struct esk_encoded_warnings {
    struct esk_slice texts; /* Each is followed by a NUL. */
    /* For each run of texts: its kind's name with a u8 size, then listed_count and count as u32. */
    struct esk_slice kinds;
};
struct esk_encoded_warnings esk_mirror_warnings_encode(const struct esk_mirror_warnings *warnings,
                                                       struct esk_arena *arena);
/* Adds the encoded warnings. A text without a known kind becomes ESK_WARN_OTHER. */
void esk_mirror_warnings_decode(struct esk_mirror_warnings *warnings,
                                struct esk_encoded_warnings encoded);
