/* SPDX-License-Identifier: Apache-2.0 */
/* The bounds on catch-up between this node and each other node (replication/flow_private.h). All
 * shards share them through esk_log_shard_options.links. */
#pragma once

struct esk_node_links;

struct esk_node_links *esk_node_links_create(void);
/* Frees the links once no shard uses them. Accepts nullptr. */
void esk_node_links_destroy(struct esk_node_links *links);
