/* SPDX-License-Identifier: Apache-2.0 */
/* Which ACLs and schema versions a mirror has copied. A mirror removes only those, and they become
 * local when the mirror is deleted. */
#ifndef ESK_CATALOGUE_MIRROR_COPIES_H
#define ESK_CATALOGUE_MIRROR_COPIES_H

#include "catalogue/catalogue.h"

/* The `state` of a mirror_schema entry. */
enum esk_copied_schema { ESK_COPIED_LIVE, ESK_COPIED_DELETED, ESK_COPIED_REMOVED };

/* Returns whether some mirror has copied the ACL, which is given in its stored form. */
bool esk_mirrors_hold_acl(const struct esk_mirrors *mirrors, struct esk_slice stored);
/* Returns a mirror that still copies schemas, or NULL. */
const struct esk_mirror *esk_mirrors_copying_schemas(const struct esk_mirrors *mirrors);

/* Applies mirror_acls and mirror_schema. Also applies acls_added and acls_removed, after which no
 * mirror holds those ACLs. */
enum esk_err esk_mirror_copies_apply(struct esk_catalogue *catalogue,
                                     const struct esk_catalogue_change *change,
                                     struct esk_error *error);
/* Emits the entries that mark the copies. They must follow those of the ACLs and the schemas. */
void esk_mirror_copies_snapshot(const struct esk_catalogue *catalogue,
                                void (*emit)(void *context, struct esk_slice payload),
                                void *context);

#endif
