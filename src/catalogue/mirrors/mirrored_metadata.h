/* SPDX-License-Identifier: Apache-2.0 */
/* Which ACLs and schema versions a mirror has written. A mirror removes only those, and they become
 * local when the mirror is deleted. */
#pragma once

#include "catalogue/catalogue.h"

/* The `state` of a mirror_schema entry. */
enum esk_mirrored_schema { ESK_MIRRORED_LIVE, ESK_MIRRORED_DELETED, ESK_MIRRORED_REMOVED };

/* A mirrored id stays readable. If its version cannot keep its place, it becomes a soft-deleted
 * version of the subject with this suffix, and the id is also its number. */
#define ESK_RETAINED_SUFFIX "~retained"

/* Returns the subject without any such suffix. That subject's ACLs and grants apply. */
static inline struct esk_slice esk_subject_unretained(struct esk_slice subject) {
    const size_t size = strlen(ESK_RETAINED_SUFFIX);
    while (subject.size > size &&
           memcmp(subject.data + subject.size - size, ESK_RETAINED_SUFFIX, size) == 0) {
        subject.size -= size;
    }
    return subject;
}

/* Local schemas get ids from here on while a mirror takes its source's. */
#define ESK_LOCAL_SCHEMA_ID_MIN (UINT32_C(1) << 30)
/* A mirror that copies no schemas moves the next id to this one or a higher one. */
#define ESK_RESERVING_SCHEMA_ID_MIN UINT32_C(1400000000)

/* Returns whether some mirror holds the ACL, which is given in its stored form. */
bool esk_mirrors_hold_acl(const struct esk_mirrors *mirrors, struct esk_slice stored);
/* Returns a mirror that takes schemas and forbids local ones, or nullptr. With `allows_stages`, a
 * mirror that has promoted some topics does not count. */
const struct esk_mirror *esk_mirrors_copying_schemas(const struct esk_mirrors *mirrors,
                                                     bool allows_stages);
/* Returns a topic that was mirrored without its schemas, so that its records may use any id below
 * the reserved ones, or nullptr. */
const struct esk_topic *esk_catalogue_topic_with_foreign_ids(const struct esk_catalogue *catalogue);
/* Returns the id for a new local schema, which no mirror's source is about to use. */
uint32_t esk_catalogue_next_schema_id(const struct esk_catalogue *catalogue);

/* Applies mirror_acls and mirror_schema. Also applies acls_added and acls_removed, after which no
 * mirror holds those ACLs. */
enum esk_err esk_mirrored_metadata_apply(struct esk_catalogue *catalogue,
                                         const struct esk_catalogue_change *change,
                                         struct esk_error *error);
/* Emits the entries that mark what is mirrored. They must follow those of the ACLs and the schemas.
 */
void esk_mirrored_metadata_snapshot(const struct esk_catalogue *catalogue,
                                    void (*emit)(void *context, struct esk_slice payload),
                                    void *context);
