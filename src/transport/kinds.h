/* SPDX-License-Identifier: Apache-2.0 */
/* The kinds of messages between nodes. The numbers are sent on the wire and are never reused. A new
 * kind, or a new layout of a kind, needs a new feature level and is not sent before the cluster has
 * reached that level. */
#pragma once

enum esk_delivery_kind : uint8_t {
    /* A message between the replicas of a Raft group, such as a Raft message. */
    ESK_DELIVERY_REPLICA = 1,
    /* Announces the Raft groups that the sender leads, or no longer leads. */
    ESK_DELIVERY_LEADERS = 2,
    ESK_DELIVERY_PROPOSAL = 3, /* A catalogue change, sent to the catalogue's leader. */
    ESK_DELIVERY_JOIN = 4,     /* A join request or its response. */
    ESK_DELIVERY_RPC = 5,      /* An RPC request or response. */
    /* The sender's node counter, and its recorded value of the receiver's. These counters reveal a
     * node that runs from an older copy of its data directory
     * (broker/cluster/integrity/node_state.h).
     */
    ESK_DELIVERY_COUNTER = 6,
    ESK_DELIVERY_STOP = 7, /* The sender is about to exit. The body is empty. */
};
