/* SPDX-License-Identifier: Apache-2.0 */
/* The security settings that each node records in the catalogue, as a text that begins with
 * "auth=required" or "auth=off". A dead node's settings count until the node is removed. */
#pragma once

#include "catalogue/nodes/nodes.h"

/* Begins each setting of a single listener. These settings come last. */
#define ESK_LISTENER_SECURITY_START " listener."

/* Returns the entry that records a node's settings. The entry borrows `settings`. */
struct esk_catalogue_change esk_node_security_entry(uint32_t node, struct esk_slice settings);
bool esk_node_requires_auth(const struct esk_node *node);
/* Returns whether the node's settings differ from those that most nodes have. In a tie, settings
 * that require authentication count as the usual ones, and then those of the lowest id. */
bool esk_node_security_differs(const struct esk_nodes *nodes, const struct esk_node *node);
