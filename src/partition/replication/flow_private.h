/* SPDX-License-Identifier: Apache-2.0 */
/* A flow is one replica's catch-up over the link to another node. The flows of all partitions and
 * shards share the link's window (link_window.h), and take turns with one piece each.
 *
 * The node that decides when bytes travel keeps the window: the leader for entries, and the
 * follower for snapshots. So the other node needs to know nothing about it.
 *
 * A flow whose pieces stay unacknowledged for a second is overdue. Its pieces then leave the window
 * to other flows, and it begins no piece until all are acknowledged. Its owner repeats what is
 * lost.
 *
 * All functions run in the loop of the flow's shard. */
#pragma once

#include "partition/replication/link_window.h"
#include "partition/replication/replication.h"

#define ESKI_FLOW_PIECES_MAX 32

enum eski_flow_direction { ESKI_FLOW_OUTBOUND, ESKI_FLOW_INBOUND };

struct eski_flow {
    struct esk_log_shard *shard;
    struct eski_node_link *link; /* nullptr if the flow is closed. */
    void (*resume)(struct eski_flow *flow);
    /* The flow's place in the link's queue, and the size of the piece that waits. The mutex of the
     * links guards both. */
    struct esk_link waiting;
    uint64_t wanted_bytes;
    bool has_turn; /* `resume` is running, and has asked for no piece yet. */
    /* The unacknowledged pieces, oldest first. `end` is an index or a position of the owner's. */
    struct eski_flow_piece {
        struct eski_piece piece;
        uint64_t end;
    } pieces[ESKI_FLOW_PIECES_MAX];
    uint32_t piece_count;
    uint64_t counted_bytes; /* The part of the window that they take up; 0 if they are overdue. */
    struct esk_timer overdue_timer;
};

/* `resume` is called from a mail when a refused piece has its turn. It should call
 * eski_flow_begin_piece again, and must not close the flow. */
void eski_flow_open(struct eski_flow *flow, struct esk_log_shard *shard, uint32_t node,
                    enum eski_flow_direction direction, void (*resume)(struct eski_flow *flow));
/* Gives up the flow's pieces and its turn. Does nothing if the flow is zeroed or closed. */
void eski_flow_close(struct eski_flow *flow);
struct eski_link_window eski_flow_window(const struct eski_flow *flow);
/* Returns true if a piece of `bytes`, which is not 0, may travel now. Otherwise the owner tries
 * again in `resume`, and after each acknowledgement. */
bool eski_flow_begin_piece(struct eski_flow *flow, uint64_t bytes, uint64_t end);
/* Records that the pieces up to `end` (inclusive) are written. See link_window.h for is_paced. */
void eski_flow_acknowledge(struct eski_flow *flow, uint64_t end, bool is_paced);
