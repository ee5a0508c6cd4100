/* SPDX-License-Identifier: Apache-2.0 */
/* The transitions and the encoding of placements; see placement.h. */
#include "catalogue/placement/placement.h"

#include "base/assert.h"

#include <stdcountof.h>

enum { INITIAL = 1, MOVING = 2, REVERTING = 4, PINNED = 8, HAS_ORIGIN = 128 };
enum { FACTOR_SHIFT = 4, FACTOR_MASK = 7 }; /* The replication factor shares the flags' byte. */
enum { VOTES = 1, ADDING = 2, LEAVING = 4, KEEPS_LOG = 8 };
enum { HAS_HISTORY = 128, WAS_RESTARTED = 64, HAS_GAP = 32 }; /* The first replica's flags. */

const char *esk_move_reason_name(enum esk_move_reason reason) {
    static const char *const names[] = {
        [ESK_MOVE_REQUESTED] = "requested", [ESK_MOVE_REPLICA_COUNT] = "replica_count",
        [ESK_MOVE_DRAIN] = "drain",         [ESK_MOVE_REMOVAL] = "removal",
        [ESK_MOVE_DEAD_NODE] = "dead_node", [ESK_MOVE_LOST_REPLICA] = "lost_replica",
        [ESK_MOVE_RACKS] = "racks",         [ESK_MOVE_DISK_USE] = "disk_use",
        [ESK_MOVE_BALANCE] = "balance",
    };
    return reason < countof(names) ? names[reason] : nullptr;
}

const struct esk_placed_replica *esk_placement_on(const struct esk_placement *placement,
                                                  uint32_t node) {
    for (uint32_t i = 0; i < placement->count; i++) {
        if (placement->replicas[i].node == node) {
            return &placement->replicas[i];
        }
    }
    return nullptr;
}

static void add_replica(struct esk_placement *placement, struct esk_placed_replica replica) {
    ESK_ASSERT(placement->count < ESK_NODES_MAX);
    ESK_ASSERT(esk_placement_on(placement, replica.node) == nullptr);
    placement->replicas[placement->count++] = replica;
}

struct esk_placement esk_placement_begin_move(const struct esk_placement *placement,
                                              const uint32_t *nodes, uint32_t count,
                                              uint32_t voter_count) {
    ESK_ASSERT(voter_count > 0);
    struct esk_placement next = *placement;
    next.serial++;
    next.count = 0;
    for (uint32_t i = 0; i < count; i++) {
        const struct esk_placed_replica *old = esk_placement_on(placement, nodes[i]);
        bool votes = i < voter_count;
        next.is_moving |= old == nullptr || old->votes != votes;
        next.is_reverting |= old != nullptr && old->is_leaving;
        add_replica(&next, (struct esk_placed_replica){
                               .node = nodes[i],
                               .serial = old != nullptr ? old->serial : next.serial,
                               .votes = votes,
                               .is_adding = old == nullptr || old->is_adding,
                               .keeps_log = old != nullptr && old->keeps_log,
                           });
    }
    for (uint32_t i = 0; i < placement->count; i++) {
        struct esk_placed_replica old = placement->replicas[i];
        if (esk_placement_on(&next, old.node) == nullptr) {
            old.is_leaving = true;
            next.is_moving = true;
            add_replica(&next, old);
        }
    }
    next.is_initial &= !next.is_moving;
    return next;
}

void esk_placement_keep_origin(const struct esk_placement *old, struct esk_placement *next) {
    struct esk_move_origin origin = {.is_pinned = old->is_pinned};
    if (!next->is_moving || old->origin.count > 0) {
        return;
    }
    for (uint32_t i = 0; i < old->count; i++) {
        if (old->replicas[i].is_leaving) {
            return; /* The move was begun before release 0.4. */
        }
        if (old->replicas[i].votes && origin.count < ESK_REPLICATION_FACTOR_MAX) {
            origin.voters[origin.count++] = old->replicas[i].node;
        }
    }
    next->origin = origin;
}

bool esk_placement_has_left(const struct esk_placement *placement, uint32_t node) {
    for (uint32_t i = 0; i < placement->former_count; i++) {
        if (placement->former_nodes[i] == node) {
            return true;
        }
    }
    return false;
}

void esk_placement_explain(struct esk_placement *next, const struct esk_nodes *nodes,
                           enum esk_move_reason reason) {
    if (!next->is_moving) {
        return;
    }
    const struct esk_placement before = *next;
    bool remembers = reason == ESK_MOVE_DISK_USE || reason == ESK_MOVE_BALANCE;
    next->reason = reason;
    next->former_count = 0;
    for (uint32_t i = 0; remembers && i < nodes->count; i++) {
        uint32_t node = nodes->all[i].id;
        const struct esk_placed_replica *replica = esk_placement_on(next, node);
        if (replica != nullptr ? replica->is_leaving : esk_placement_has_left(&before, node)) {
            next->former_nodes[next->former_count++] = node;
        }
    }
}

struct esk_placement esk_placement_complete_move(const struct esk_placement *placement) {
    struct esk_placement next = {.group_id = placement->group_id,
                                 .serial = placement->serial + 1,
                                 .is_pinned = placement->is_pinned,
                                 .replication_factor = placement->replication_factor,
                                 .restart_epoch = placement->restart_epoch,
                                 .restart_offset = placement->restart_offset,
                                 .gap_end_offset = placement->gap_end_offset,
                                 .former_count = placement->former_count};
    memcpy(next.former_nodes, placement->former_nodes, sizeof(next.former_nodes));
    for (uint32_t i = 0; i < placement->count; i++) {
        struct esk_placed_replica replica = placement->replicas[i];
        replica.is_adding = false;
        if (!replica.is_leaving) {
            add_replica(&next, replica);
        }
    }
    return next;
}

struct esk_placement esk_placement_replace_replica(const struct esk_placement *placement,
                                                   uint32_t node) {
    struct esk_placement next = *placement;
    next.serial++;
    next.is_moving = true;
    next.is_initial = false;
    if (esk_placement_on(&next, node) == nullptr) {
        add_replica(&next, (struct esk_placed_replica){.node = node});
    }
    struct esk_placed_replica *replica =
        &next.replicas[esk_placement_on(&next, node) - next.replicas];
    replica->serial = next.serial;
    replica->is_adding = true;
    replica->keeps_log = false;
    return next;
}

void esk_placement_write(const struct esk_placement *placement, struct esk_buffer *out) {
    bool has_history = placement->reason != ESK_MOVE_UNEXPLAINED || placement->former_count > 0;
    esk_buffer_uvarint(out, placement->group_id);
    esk_buffer_uvarint(out, placement->serial);
    esk_buffer_u8(out,
                  (uint8_t)(placement->is_initial * INITIAL | placement->is_moving * MOVING |
                            placement->is_reverting * REVERTING | placement->is_pinned * PINNED |
                            placement->replication_factor << FACTOR_SHIFT |
                            (placement->origin.count > 0) * HAS_ORIGIN));
    esk_buffer_u8(out, (uint8_t)placement->count);
    for (uint32_t i = 0; i < placement->count; i++) {
        const struct esk_placed_replica *replica = &placement->replicas[i];
        esk_buffer_uvarint(out, replica->node);
        esk_buffer_uvarint(out, replica->serial);
        esk_buffer_u8(out,
                      (uint8_t)(replica->votes * VOTES | replica->is_adding * ADDING |
                                replica->is_leaving * LEAVING | replica->keeps_log * KEEPS_LOG |
                                (i == 0 && has_history) * HAS_HISTORY |
                                (i == 0 && placement->restart_epoch > 0) * WAS_RESTARTED |
                                (i == 0 && placement->gap_end_offset > 0) * HAS_GAP));
    }
    if (placement->origin.count > 0) {
        esk_buffer_u8(out, placement->origin.is_pinned);
        esk_buffer_u8(out, placement->origin.count);
        for (uint32_t i = 0; i < placement->origin.count; i++) {
            esk_buffer_uvarint(out, placement->origin.voters[i]);
        }
    }
    if (has_history) {
        esk_buffer_u8(out, placement->reason);
        esk_buffer_u8(out, placement->former_count);
        for (uint32_t i = 0; i < placement->former_count; i++) {
            esk_buffer_uvarint(out, placement->former_nodes[i]);
        }
    }
    if (placement->restart_epoch > 0) {
        esk_buffer_uvarint(out, placement->restart_epoch);
        esk_buffer_uvarint(out, placement->restart_offset);
    }
    if (placement->gap_end_offset > 0) {
        esk_buffer_uvarint(out, placement->gap_end_offset);
    }
}

static void read_history(struct esk_reader *reader, struct esk_placement *placement) {
    placement->reason = esk_read_u8(reader);
    uint8_t count = esk_read_u8(reader);
    reader->failed |= count > ESK_NODES_MAX;
    while (placement->former_count < count && !reader->failed) {
        placement->former_nodes[placement->former_count++] = esk_read_uvarint32(reader);
    }
}

static struct esk_move_origin read_origin(struct esk_reader *reader) {
    struct esk_move_origin origin = {.is_pinned = esk_read_u8(reader) != 0};
    uint8_t count = esk_read_u8(reader);
    reader->failed |= count == 0 || count > ESK_REPLICATION_FACTOR_MAX;
    while (origin.count < count && !reader->failed) {
        origin.voters[origin.count++] = esk_read_uvarint32(reader);
    }
    return origin;
}

bool esk_placement_read(struct esk_reader *reader, struct esk_placement *placement) {
    if (esk_reader_left(reader) == 0) {
        return false;
    }
    placement->group_id = esk_read_uvarint(reader);
    placement->serial = esk_read_uvarint32(reader);
    uint8_t flags = esk_read_u8(reader);
    placement->is_initial = flags & INITIAL;
    placement->is_moving = flags & MOVING;
    placement->is_reverting = flags & REVERTING;
    placement->is_pinned = flags & PINNED;
    placement->replication_factor = flags >> FACTOR_SHIFT & FACTOR_MASK;
    bool has_origin = flags & HAS_ORIGIN, has_history = false, was_restarted = false;
    bool has_gap = false;
    uint32_t count = esk_read_u8(reader);
    reader->failed |= count == 0 || count > ESK_NODES_MAX;
    for (placement->count = 0; placement->count < count && !reader->failed; placement->count++) {
        uint32_t node = esk_read_uvarint32(reader);
        uint32_t serial = esk_read_uvarint32(reader);
        flags = esk_read_u8(reader);
        has_history |= placement->count == 0 && (flags & HAS_HISTORY) != 0;
        was_restarted |= placement->count == 0 && (flags & WAS_RESTARTED) != 0;
        has_gap |= placement->count == 0 && (flags & HAS_GAP) != 0;
        reader->failed |= node == 0 || esk_placement_on(placement, node) != nullptr ||
                          (placement->count == 0 && (flags & (VOTES | LEAVING)) != VOTES);
        placement->replicas[placement->count] = (struct esk_placed_replica){
            node, serial, flags & VOTES, flags & ADDING, flags & LEAVING, flags & KEEPS_LOG};
    }
    placement->origin = has_origin ? read_origin(reader) : (struct esk_move_origin){0};
    placement->reason = ESK_MOVE_UNEXPLAINED;
    placement->former_count = 0;
    if (has_history) {
        read_history(reader, placement);
    }
    placement->restart_epoch = was_restarted ? esk_read_uvarint32(reader) : 0;
    placement->restart_offset = was_restarted ? esk_read_uvarint(reader) : 0;
    placement->gap_end_offset = has_gap ? esk_read_uvarint(reader) : 0;
    return !reader->failed;
}
