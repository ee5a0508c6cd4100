/* SPDX-License-Identifier: Apache-2.0 */
/* What the routes of keys, users and quotas share. */
#pragma once

#include "server/http/calls/calls_private.h"

/* Writes a member with a rate in bytes per second, which is null for 0. */
void eski_write_quota(struct esk_json_writer *writer, const char *name, uint64_t quota);
/* Reads an optional boolean field, such as `if_not_exists`. */
enum esk_err eski_read_key_flag(const struct esk_json_value *body, const char *name, bool *is_set,
                                struct esk_error *error);
/* Responds with 200 and the id of the key that has the name in request->target.
 * `password_matches` is nullptr unless a password was compared. */
void eski_respond_existing(struct esk_request *request, uint64_t key_id,
                           const bool *password_matches);
/* Returns false, after responding, if a new key with the name in request->target would take that
 * name's rights from an OIDC user. */
bool eski_admit_key_name(struct esk_request *request, bool inherits_acls);
/* Warns if HTTP Basic cannot carry the name of a new key or user. */
void eski_warn_of_login_name(struct esk_request *request, struct esk_slice name);
/* Writes the request's warning, if it has one, as the member `warning`. */
void eski_write_warning(struct esk_json_writer *writer, const struct esk_request *request);
/* Responds with the change's error, with 202 and the nodes that lack the change, or with 200. */
void eski_respond_to_change(struct esk_request *request, const struct esk_change *change,
                            enum esk_err err);
/* Works like eski_respond_to_change, and warns of the rights that the key's name keeps. */
void eski_respond_to_revocation(struct esk_request *request,
                                const struct esk_key_revocation *revocation, enum esk_err err);
/* Records in the audit trail that the request has added or removed the ACL (acls.c). */
void eski_acl_audit(struct esk_request *request, const struct esk_acl *acl);
