/* SPDX-License-Identifier: Apache-2.0 */
/* Decides whether a node may contact the addresses in its catalogue. In a copy of a cluster, these
 * are the addresses of the original's nodes, which would take the copy for a restarted member. */
#pragma once

#include "broker/core/broker_private.h"
#include "transport/cluster.h"

/* Loads the node's declarations. If the node has a new address that no declared move explains,
 * blocks until --join leads to its cluster, or the stored members show that this node was only
 * renamed. Called after recovery, before the transport opens. */
enum esk_err eski_addresses_confirm(struct esk_broker *broker, struct esk_error *error);

/* Replaces the members' addresses with those of a declared move, and forgets the move once the
 * catalogue has them all. Called in shard 0's loop. */
void eski_addresses_apply_move(struct esk_broker_shard *shard0, struct esk_cluster_member *members,
                               size_t count);

/* Answers a message of copy_message.h on a running node. Returns false for any other message. */
bool eski_copy_request_receive(struct esk_broker_shard *shard, const struct esk_delivery *delivery);
