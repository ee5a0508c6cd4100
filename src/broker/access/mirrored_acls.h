/* SPDX-License-Identifier: Apache-2.0 */
/* The ACLs as a mirror of this cluster needs them. A mirror asks for them with a tagged field in
 * DescribeAcls, which Kafka and older releases ignore. The response then has that field too, and
 * so has each ALLOW that must not be copied. */
#pragma once

#include "broker/access/acls.h"

#define ESK_MIRROR_ACL_TAG 0x65736b /* "esk"; Kafka numbers its own tags from 0. */

/* Adapts the result of a search for all ACLs and grants. Key ids and former names mean nothing in
 * another cluster, so each DENY for one is repeated with its key's name. An ALLOW has a key_id if
 * it is a grant, or if it names a key that does not get its rights. */
struct esk_acl_rows esk_broker_acls_for_mirror(struct esk_broker_shard *shard,
                                               struct esk_acl_rows rows, struct esk_arena *arena);
