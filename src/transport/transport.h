/* SPDX-License-Identifier: Apache-2.0 */
/* A shard's transport to other nodes: messages, replies and node liveness. It is used only in the
 * shard's loop.
 *
 * The messages that one shard sends to one node for one Raft group arrive in order and at most
 * once, in the shard that owns the group there; shard 0 owns group 0. Sends never wait for queue
 * space and are never repeated. A message for ESK_ANY_SHARD, or its reply, is lost only if its
 * channel ends, and the sender is notified of that. A message for a group is also dropped if the
 * group's shard has a large backlog. */
#pragma once

#include "platform/network.h"
#include "transport/kinds.h"

/* Used as a group id: the shard that receives the message handles it. */
#define ESK_ANY_SHARD UINT64_MAX

struct esk_transport;

/* The head and the parts arrive as one contiguous body. They are borrowed for the call. */
struct esk_message_body {
    struct esk_slice head;
    const struct esk_frame_part *parts;
    size_t part_count;
};

/* --- The status of other nodes --- */

enum esk_liveness {
    ESK_NODE_DEAD,    /* Also reported for a node that does not exist. */
    ESK_NODE_UNKNOWN, /* Newly added: no ack yet, and the silence limit has not passed. */
    ESK_NODE_STALLED, /* The node responds but its disk does not, so it loses its leaderships. */
    ESK_NODE_ALIVE,
};

struct esk_node_status {
    enum esk_liveness liveness;
    /* Identifies the node's current process, and changes with each restart; 0 if the node has never
     * responded. */
    uint64_t start;
    bool can_lead; /* The node's listeners are open, its disk has room, and it is not stopping. */
    bool is_full;  /* The node's disk is full. */
    uint32_t conditions; /* The bits of enum esk_node_condition that the node reports. */
    /* The node has been dead for ESK_ABSENCE_MS, during all of which this node had a majority. */
    bool is_absent;
    bool has_stopped; /* The node is dead, and had announced its exit. */
    /* The node is dead, and its host has refused a connection, so its process has ended. A node
     * that is merely silent may still have clients. */
    bool has_exited;
    /* The node is not dead yet, but its heartbeat channel has broken since its last ack. */
    bool is_in_doubt;
    /* The node is slow, or has recovered from a fault only recently. It is given leaderships only
     * if no other node can take them, but votes and can be elected. */
    bool is_on_probation;
    /* The node counts as dead because small heartbeats reached it and large ones do not. */
    bool drops_large_packets;
    /* The node counts as dead because it runs a release that cannot be mixed with this one. */
    bool is_outdated;
    /* If the node is dead: when it last responded, or when this node began to wait for it. */
    uint64_t silent_since_ns;
};
/* Returns the status of another node. */
struct esk_node_status esk_transport_status(const struct esk_transport *transport, uint32_t node);
/* Returns the node that relays the traffic to `node`, or 0 if the route is direct. */
uint32_t esk_transport_relay(const struct esk_transport *transport, uint32_t node);

/* --- Sending and receiving messages --- */

/* Sends a message. Returns false, dropping it, if there is no channel to the node or its queue is
 * full. */
bool esk_transport_send(struct esk_transport *transport, uint32_t node, enum esk_delivery_kind kind,
                        uint64_t group_id, const struct esk_message_body *body);
/* Sends a message to any one shard of every connected node, or of only_node if that is not 0.
 * Ignores the queue limit. */
void esk_transport_announce(struct esk_transport *transport, uint32_t only_node,
                            enum esk_delivery_kind kind, struct esk_slice bytes);
/* Returns the size of the reply from the node that has arrived in part, or 0. */
size_t esk_transport_arriving_bytes(const struct esk_transport *transport, uint32_t node);

/* A received message, borrowed for the handler's call. */
struct esk_delivery {
    enum esk_delivery_kind kind;
    uint32_t node;    /* The sending node. */
    uint32_t shard;   /* The sending shard. */
    uint64_t start;   /* Identifies the sending node's process, and changes with each restart. */
    uint64_t channel; /* For esk_transport_reply; 0 if another shard forwarded the message. */
    uint64_t group_id;
    struct esk_slice body;
};
/* Replies to the exact shard that sent an ESK_ANY_SHARD message. May be called at any later time,
 * and ignores the queue limit. Returns false if the channel has ended, of which that shard is
 * notified too. */
bool esk_transport_reply(struct esk_transport *transport, uint64_t channel,
                         enum esk_delivery_kind kind, const struct esk_message_body *body);
