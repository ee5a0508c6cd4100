/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes and decodes the frames between nodes. docs/internals/protocol-peers.md describes the
 * bytes. The functions are pure. */
#pragma once

#include "transport/cluster.h"

#define ESKI_FRAME_HEAD_BYTES_MAX (52 + ESK_ADDRESS_BYTES_MAX)
#define ESKI_HEARTBEAT_STREAM UINT32_MAX
#define ESKI_PROBE_STREAM (UINT32_MAX - 1)

enum eski_frame_type : uint8_t {
    ESKI_FRAME_HELLO = 1, /* The first frame on each channel. */
    ESKI_FRAME_REFUSAL = 2,
    ESKI_FRAME_HEARTBEAT = 3,
    ESKI_FRAME_HEARTBEAT_ACK = 4,
    ESKI_FRAME_MESSAGE = 5,
    ESKI_FRAME_RELAY = 8, /* Precedes the hello; all later frames are for another node. */
    ESKI_FRAME_PING = 9,  /* Follows messages on a data channel, to measure their progress. */
    ESKI_FRAME_PONG = 10,
};

enum eski_refusal : uint8_t {
    ESKI_REFUSED_CLUSTER = 1,   /* The receiver belongs to another cluster. */
    ESKI_REFUSED_NODE = 2,      /* The receiver is not the intended node. */
    ESKI_REFUSED_REMOVED = 3,   /* The sender is no longer a member. */
    ESKI_REFUSED_DUPLICATE = 4, /* Another process has the sender's identity. */
};

struct eski_hello {
    struct esk_uuid uuid;
    uint32_t sender; /* 0 in a join request, whose sender has no cluster or receiver id yet. */
    uint32_t receiver;
    /* What the channel carries: the number of the sending shard for messages, or else
     * ESKI_HEARTBEAT_STREAM or ESKI_PROBE_STREAM. */
    uint32_t stream;
    uint64_t start;
    struct esk_slice address;
    /* Increases with each channel that the sending process opens for the same `stream`. */
    uint64_t number;
};

struct eski_relay_request {
    struct esk_uuid uuid;
    uint32_t receiver;
    uint32_t port; /* The index of the sender's struct esk_port; not a TCP port number. */
};

struct eski_node_frame {
    enum eski_frame_type type;
    /* In a hello and in a heartbeat's ack: the sender's feature level, or 0 before release 0.11. */
    uint32_t level;
    union {
        struct eski_hello hello;
        struct eski_relay_request relay;
        enum eski_refusal refusal;
        bool wants_padding; /* In a heartbeat: the receiver should pad its own heartbeats. */
        struct {
            uint64_t start;
            struct esk_heartbeat_stats stats;
        } ack;
        struct {
            enum esk_delivery_kind kind;
            uint64_t group_id;
            struct esk_slice body; /* Set only in a decoded frame. */
        } message;
    };
};

/* Encodes the frame without a message's body, and returns the size. */
size_t eski_node_frame_encode(const struct eski_node_frame *frame,
                              uint8_t head[ESKI_FRAME_HEAD_BYTES_MAX]);
/* Decodes a frame, which borrows from `bytes`. Returns false if the frame is damaged or has an
 * unknown version or type. */
bool eski_node_frame_decode(struct esk_slice bytes, struct eski_node_frame *frame);
/* Sends a frame and returns its size. `body` is a message's body, a heartbeat's padding, or
 * nullptr.
 */
size_t eski_node_frame_send(const struct esk_network *network, struct esk_peer_channel *channel,
                            const struct eski_node_frame *frame,
                            const struct esk_message_body *body);
