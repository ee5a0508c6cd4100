/* SPDX-License-Identifier: Apache-2.0 */
/* A placement lists the nodes that should hold a Raft group's replicas. A node has a replica
 * exactly while the placement names it, and the group's leader changes the Raft membership to
 * match. All functions are pure.
 *
 * A move adds replicas and marks others as leaving. When the membership matches, the leader
 * completes the move, and only then are the leaving replicas deleted. */
#pragma once

#include "base/memory.h"
#include "catalogue/nodes/nodes.h"
#include "model/limits.h"

#define ESK_REPLICATION_FACTOR_MAX 5

struct esk_placed_replica {
    uint32_t node;
    /* The serial number of the placement that first named this replica. With the node, it forms the
     * replica's id. */
    uint32_t serial;
    bool votes;
    bool is_adding;
    bool is_leaving;
    /* After an operator has accepted a data loss: the replica continues with the log of the
     * previous replica on the same node. */
    bool keeps_log;
};

/* What cancelling a move restores. */
struct esk_move_origin {
    bool is_pinned;
    uint8_t count; /* 0 if the origin is unknown, or the group is not moving. */
    uint32_t voters[ESK_REPLICATION_FACTOR_MAX];
};

/* Why a group moves. The values are stored on disk. */
enum esk_move_reason : uint8_t {
    ESK_MOVE_UNEXPLAINED = 0, /* The group is not moving, or began to before release 0.5. */
    ESK_MOVE_REQUESTED = 1,
    ESK_MOVE_REPLICA_COUNT = 2, /* The group needs another number of replicas. */
    ESK_MOVE_DRAIN = 3,
    ESK_MOVE_REMOVAL = 4,
    ESK_MOVE_DEAD_NODE = 5,
    ESK_MOVE_LOST_REPLICA = 6,
    ESK_MOVE_RACKS = 7,
    ESK_MOVE_DISK_USE = 8,
    ESK_MOVE_BALANCE = 9, /* The nodes' numbers of replicas differ. */
};
/* Returns nullptr for ESK_MOVE_UNEXPLAINED and for an unknown value. */
const char *esk_move_reason_name(enum esk_move_reason reason);

struct esk_placement {
    uint64_t group_id;
    uint32_t serial; /* The placement's version number, which increases with each change. */
    bool is_initial; /* The group still has its initial replicas. */
    bool is_moving;
    /* The move was reverted, so a replica that was leaving stays. The move must not complete until
     * every possible leader has this placement, because a leader could otherwise still follow the
     * old move, to replicas that are being deleted. */
    bool is_reverting;
    /* An operator chose the nodes, so the balancer does not move the group for balance or racks. */
    bool is_pinned;
    /* The replication factor that a reassignment gave this partition, which overrides the topic's
     * setting `replicas`: 1, 3 or 5. It is 0 if the topic's setting applies. */
    uint8_t replication_factor;
    /* Not 0 if the partition was once restarted empty (broker/tier/restart.c), which needs feature
     * level 4. Its new leader epochs began above this one, and its new records at this offset. */
    uint32_t restart_epoch;
    uint64_t restart_offset;
    /* Not 0 if an operator has accepted a loss at feature level 10 or above. The partition's new
     * records began at this offset. For an offset partition, from level 11 on, it is the first
     * producer id that was issued after the loss. */
    uint64_t gap_end_offset;
    struct esk_move_origin origin;
    /* The former nodes are those from which
     * the group was moved for disk use or for balance. It never returns to them for balance. */
    enum esk_move_reason reason;
    uint8_t former_count;
    uint32_t former_nodes[ESK_NODES_MAX];
    uint32_t count;
    struct esk_placed_replica replicas[ESK_NODES_MAX]; /* The first is the preferred leader. */
};

/* Returns the replica on this node, or nullptr. */
const struct esk_placed_replica *esk_placement_on(const struct esk_placement *placement,
                                                  uint32_t node);

/* Returns the next placement, which moves the group to `nodes`. The first voter_count nodes are
 * voters. */
struct esk_placement esk_placement_begin_move(const struct esk_placement *placement,
                                              const uint32_t *nodes, uint32_t count,
                                              uint32_t voter_count);
/* Records `old` as the origin of `next`, unless `next` only changes a move that `old` has begun. */
void esk_placement_keep_origin(const struct esk_placement *old, struct esk_placement *next);
/* Records why `next` moves, if it does. A move for any
 * reason but disk use or balance forgets the former nodes. */
void esk_placement_explain(struct esk_placement *next, const struct esk_nodes *nodes,
                           enum esk_move_reason reason);
bool esk_placement_has_left(const struct esk_placement *placement, uint32_t node);
/* Returns the next placement, in which the move is complete. */
struct esk_placement esk_placement_complete_move(const struct esk_placement *placement);
/* Returns the next placement, in which the node has a new, empty replica instead of any existing
 * one. */
struct esk_placement esk_placement_replace_replica(const struct esk_placement *placement,
                                                   uint32_t node);

void esk_placement_write(const struct esk_placement *placement, struct esk_buffer *out);
/* Reads the next placement. Returns false at the end of the input, or if the reader fails. */
bool esk_placement_read(struct esk_reader *reader, struct esk_placement *placement);
