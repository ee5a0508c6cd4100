/* SPDX-License-Identifier: Apache-2.0 */
/* Asks the authorizer for what each opcode needs (definitions/needs.toml). The functions run in the
 * client's loop. */
#pragma once

#include "broker/access/needs.h"
#include "wire/es01/protocol.h"

struct eski_es01_client;

/* Checks that the client's key is not revoked, and that the client may use the opcode on the topic.
 * Errors: ESK_ERR_FORBIDDEN, ESK_ERR_UNAUTHENTICATED. */
enum esk_err eski_es01_authorise(struct eski_es01_client *client, enum esk_es01_opcode opcode,
                                 struct esk_slice topic, struct esk_error *error);
/* Decides about the operation that the opcode needs on a group. `error` may be nullptr. */
struct esk_group_access eski_es01_group_access(struct eski_es01_client *client,
                                               enum esk_es01_opcode opcode, struct esk_slice group,
                                               struct esk_error *error);
/* Writes the audit line for a request that failed with ESK_ERR_FORBIDDEN. */
void eski_es01_audit_refusal(struct eski_es01_client *client, enum esk_es01_opcode opcode);
