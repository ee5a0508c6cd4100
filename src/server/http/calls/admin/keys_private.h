/* SPDX-License-Identifier: Apache-2.0 */
/* What the routes of keys, users and quotas share. */
#ifndef ESK_SERVER_HTTP_CALLS_ADMIN_KEYS_PRIVATE_H
#define ESK_SERVER_HTTP_CALLS_ADMIN_KEYS_PRIVATE_H

#include "server/http/calls/calls_private.h"

/* Writes a member with a rate in bytes per second, which is null for 0. */
void eski_write_quota(struct esk_json_writer *writer, const char *name, uint64_t quota);
/* Responds with the change's error, with 202 and the nodes that lack the change, or with 200. */
void eski_respond_to_change(struct esk_request *request, const struct esk_change *change,
                            enum esk_err err);

#endif
