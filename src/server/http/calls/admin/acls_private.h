/* SPDX-License-Identifier: Apache-2.0 */
/* The JSON form of an ACL, which the routes in acls.c and acl_check.c share. */
#pragma once

#include "broker/access/acls.h"
#include "server/http/calls/calls_private.h"

/* Parses the name of an enum's value. Returns ESK_ERR_INVALID with the valid names. */
enum esk_err eski_acl_value_read(enum esk_acl_field field, struct esk_slice text, int *value,
                                 struct esk_error *error);
/* Writes a valid ACL as an object. `key_id` is the key whose grant it shows, or 0. */
void eski_acl_write(struct esk_json_writer *writer, const struct esk_acl *acl, uint64_t key_id);
void eski_acl_warn_unless_enforced(struct esk_request *request);
/* Writes the member "key_id", which is null for 0. */
void eski_acl_write_key_id(struct esk_json_writer *writer, uint64_t key_id);
