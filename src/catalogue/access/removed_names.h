/* SPDX-License-Identifier: Apache-2.0 */
/* Remembers the names of removed keys for which ALLOWs remain; see security/removed_users.h. The
 * marks follow from the entries about keys and ACLs. A snapshot stores them after its ACLs, as
 * key_former_names entries with the key id 0, from ESK_LEVEL_REMOVED_NAMES on.
 *
 * The super users are an option of each node, so their marks follow from no other entry. The node
 * that revokes such a key first writes the mark, with the key id ESK_REMOVED_SUPER_USERS. */
#pragma once

#include "catalogue/access/acls.h"
#include "catalogue/access/keys.h"

#define ESK_REMOVED_SUPER_USERS UINT64_MAX

/* Applies an entry about keys as esk_keys_apply does, and updates the marks. */
enum esk_err esk_removed_names_apply(struct esk_keys *keys, struct esk_acls *acls,
                                     const struct esk_catalogue_change *change, bool inherits_names,
                                     struct esk_error *error);
/* Emits the payloads that recreate the marks, which must follow those of esk_acls_snapshot. */
void esk_removed_names_snapshot(const struct esk_acls *acls,
                                void (*emit)(void *context, struct esk_slice payload),
                                void *context);
