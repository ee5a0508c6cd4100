/* SPDX-License-Identifier: Apache-2.0 */
/* The RPC that elects a preferred leader. It is an operation as described in broker.h. */
#pragma once

#include "broker/rpc/rpc.h"
#include "partition/replicas.h"

/* An RPC without fields that transfers leadership to the preferred replica. ESK_OK means that this
 * replica leads. */
extern const struct esk_rpc_kind esk_election_rpc;
