/* SPDX-License-Identifier: Apache-2.0 */
/* What the routes of keys, users and quotas share. */
#pragma once

#include "server/http/calls/calls_private.h"

/* Responds with 200 and the id of the key that has the name in request->target.
 * `password_matches` is nullptr unless a password was compared. */
void eski_respond_existing(struct esk_request *request, uint64_t key_id,
                           const bool *password_matches);
/* Returns false, after responding, if a new key with the name in request->target would take that
 * name's rights from an OIDC user. */
bool eski_admit_key_name(struct esk_request *request, bool inherits_acls);
/* Warns if HTTP Basic cannot carry the name of a new key or user. */
void eski_warn_of_login_name(struct esk_request *request, struct esk_slice name);
/* Responds with the change's error, with 202 and the nodes that lack the change, or with 200. */
void eski_respond_to_change(struct esk_request *request, const struct esk_change *change,
                            enum esk_err err);
/* Works like eski_respond_to_change, and warns of the rights that the key's name keeps. */
void eski_respond_to_revocation(struct esk_request *request,
                                const struct esk_key_revocation *revocation, enum esk_err err);
/* Records in the audit trail that the request has added or removed the ACL (acls.c). */
void eski_acl_audit(struct esk_request *request, const struct esk_acl *acl);
