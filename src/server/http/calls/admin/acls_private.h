/* SPDX-License-Identifier: Apache-2.0 */
/* The JSON form of an ACL, which the routes in acls.c and acl_check.c share. */
#pragma once

#include "broker/access/acls.h"
#include "server/http/calls/api_acls.h"
#include "server/http/calls/calls_private.h"

/* Parses the name of an enum's value. Returns ESK_ERR_INVALID with the valid names. */
enum esk_err eski_acl_value_read(enum esk_acl_field field, struct esk_slice text, int *value,
                                 struct esk_error *error);
/* Returns the JSON form of a valid ACL. `key_id` names the key whose grant it shows, if any. */
struct esk_output_acl_binding eski_acl_binding(const struct esk_acl *acl, struct esk_slice key_id);
void eski_acl_warn_unless_enforced(struct esk_request *request);
