/* SPDX-License-Identifier: Apache-2.0 */
/* The RPC by which the status gets the warnings of each node. */
#pragma once

#include "broker/rpc/rpc.h"

extern const struct esk_rpc_kind esk_node_warnings_rpc;
