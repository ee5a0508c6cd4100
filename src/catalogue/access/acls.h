/* SPDX-License-Identifier: Apache-2.0 */
/* ACLs: the part of the catalogue that the entries acls_added and acls_removed build. */
#pragma once

#include "model/entries.h"
#include "security/acl_table.h"

/* An entry takes no further ACL once its list has this size. */
#define ESK_ACL_ENTRY_BYTES (256u << 10)

struct esk_acls {
    /* Callers point at this table, so it lives as long as the catalogue. */
    struct esk_acl_table *table;
    /* During a snapshot installation: the snapshot's ACLs. They replace the old ones in one step,
     * so that no other thread finds a DENY missing meanwhile. */
    struct esk_acl_table *incoming;
};

void esk_acls_init(struct esk_acls *acls);
void esk_acls_fini(struct esk_acls *acls);

/* Takes the first ACL from a list, in its stored form. Returns false if no valid ACL is left. */
bool esk_acl_list_next(struct esk_slice *list, struct esk_slice *stored);
/* Adds or removes the entry's ACLs. Returns ESK_ERR_CORRUPT if one of them is invalid. */
enum esk_err esk_acls_apply(struct esk_acls *acls, const struct esk_catalogue_change *change,
                            struct esk_error *error);
void esk_acls_install_snapshot_begin(struct esk_acls *acls);
void esk_acls_install_snapshot_end(struct esk_acls *acls);
/* Emits the payloads that recreate the ACLs, in the order of esk_acl_compare. */
void esk_acls_snapshot(const struct esk_acls *acls,
                       void (*emit)(void *context, struct esk_slice payload), void *context);
