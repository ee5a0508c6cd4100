/* SPDX-License-Identifier: Apache-2.0 */
/* Channels between nodes. A channel carries frames in both directions and delivers each frame
 * whole, once and in order. Frames in transit may be lost when the channel ends. The peer is
 * authenticated as a holder of the cluster's key, and identifies itself in its frames. The real
 * network is TCP with TLS; the simulated network injects faults.
 *
 * A network is created with the broker's loops and its own address, and is destroyed after all its
 * ports have closed. Each loop opens one port, and only that loop may use the port and its
 * channels. No call blocks, an open channel never times out, and no callback runs inside a call. */
#pragma once

#include "base/memory.h"
#include "platform/executor.h"

#define ESK_FRAME_BYTES_MAX (256u << 20) /* A larger frame ends its channel. */
#define ESK_ADDRESS_BYTES_MAX 262        /* The size of the longest HOST:PORT or [HOST]:PORT. */

/* A part of a frame that is sent from its block without being copied. */
struct esk_frame_part {
    /* Borrowed. The network retains the block if it needs it after the call. */
    struct esk_block *block;
    uint32_t position;
    uint32_t size;
};

/* An outgoing frame. The receiver gets the heads and parts concatenated. All members are borrowed
 * for the duration of the call. */
struct esk_frame {
    struct esk_slice heads[2];
    const struct esk_frame_part *parts;
    size_t part_count;
    /* The receiver tolerates loss, duplication and reordering of this frame, so the simulation may
     * inject those faults. */
    bool tolerates_loss;
};

static inline size_t esk_frame_size(const struct esk_frame *frame) {
    size_t size = frame->heads[0].size + frame->heads[1].size;
    for (size_t i = 0; i < frame->part_count; i++) {
        size += frame->parts[i].size;
    }
    return size;
}

/* A channel. The network owns it, and embeds it at the start of a larger private struct. */
struct esk_peer_channel {
    void *context; /* For the caller's use; initially nullptr. */
};

enum esk_channel_end {
    ESK_CHANNEL_BROKEN,  /* Closed, reset, unreachable, unresolvable, or not connected in time. */
    ESK_CHANNEL_REFUSED, /* The host reports that nothing listens at the address. */
    ESK_CHANNEL_DENIED,  /* The peer has none of this node's cluster keys. */
};

/* A port is a loop's attachment to the network, and is not a TCP port. The caller owns the struct,
 * and keeps it valid from port_open until `closed` runs. Callbacks may send on and close any
 * channel of the port. */
struct esk_port {
    uint32_t index; /* The index of the port's loop. */
    /* Called for each frame, whose bytes are borrowed. An accepted channel first appears here, with
     * its first frame. */
    void (*received)(struct esk_port *port, struct esk_peer_channel *channel,
                     struct esk_slice frame);
    /* Called when a channel ends. The channel is invalid after the call, and its context may still
     * be nullptr. `detail` is text for the log. */
    void (*ended)(struct esk_port *port, struct esk_peer_channel *channel, enum esk_channel_end why,
                  const char *detail);
    void (*closed)(struct esk_port *port);
    /* If a name has several addresses, `connect` begins with this one, modulo their number. */
    uint32_t first_address;
};

struct esk_network;
struct esk_network_ops {
    /* Opens a loop's esk_port, which may have been open before. An incoming channel for an esk_port
     * that is not open is closed. */
    void (*port_open)(struct esk_network *network, struct esk_port *port);
    /* Closes the port's channels without calling `ended`, and then calls `closed`. */
    void (*port_close)(struct esk_network *network, struct esk_port *port);
    /* Connects to the node at `address`. The channel arrives at the esk_port of that node whose
     * index is port->index modulo the node's number of loops, so between nodes with equally many
     * loops a Raft group's messages need no thread switch. Frames may be sent immediately. A
     * failure is reported through `ended`. */
    struct esk_peer_channel *(*connect)(struct esk_network *network, struct esk_port *port,
                                        const char *address);
    /* Queues a frame without any limit, so the caller must bound the queue. The frames of one loop
     * iteration are sent together. */
    void (*send)(struct esk_peer_channel *channel, const struct esk_frame *frame);
    /* Returns the size of the frames that have not been sent yet. */
    size_t (*queued_bytes)(const struct esk_peer_channel *channel);
    /* Closes the channel, which gets no further callbacks. Queued frames may be lost. */
    void (*close)(struct esk_peer_channel *channel);
    /* Works like `connect`, but selects the remote node's loop by `index` instead of
     * port->index. */
    struct esk_peer_channel *(*connect_for)(struct esk_network *network, struct esk_port *port,
                                            const char *address, uint32_t index);
    /* Returns how many packets this end has retransmitted since the channel opened. */
    uint32_t (*retransmissions)(const struct esk_peer_channel *channel);
    /* Returns the whole size of the frame that has arrived in part, or 0. */
    size_t (*arriving_bytes)(const struct esk_peer_channel *channel);
};
struct esk_network {
    const struct esk_network_ops *ops;
};
