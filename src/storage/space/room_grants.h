/* SPDX-License-Identifier: Apache-2.0 */
/* The disk space that other nodes have granted to the leaders on this node. Each acknowledgement of
 * a heartbeat brings a new grant, which replaces the last. A grant covers the batches that are
 * uncommitted when it arrives, and those that are proposed after that. Without a grant, a node
 * counts as having room.
 *
 * A grant is a small share of the node's room. One batch may exceed it, so that a batch of any size
 * gets its turn, but only if the node can store that batch whole. Any thread may call these
 * functions. */
#pragma once

#include <stdatomic.h>
#include <stdint.h>

/* A node's slot is its id modulo this number. Two nodes with one slot share the later grant. */
#define ESK_GRANT_SLOTS 251

struct esk_room_grants {
    struct esk_room_grant {
        atomic_uint_fast64_t granted_bytes; /* 0 if the node sends no grants. */
        atomic_uint_fast64_t room_bytes;    /* The largest batch that fits; 0 if it is unknown. */
        atomic_uint_fast64_t open_bytes;    /* The batches for the node that are uncommitted. */
        atomic_uint_fast64_t closed_bytes;  /* Those that were committed since the grant. */
    } slots[ESK_GRANT_SLOTS];
};

static inline void esk_room_grants_renew(struct esk_room_grants *grants, uint32_t node,
                                         uint64_t bytes, uint64_t room_bytes) {
    struct esk_room_grant *grant = &grants->slots[node % ESK_GRANT_SLOTS];
    atomic_store(&grant->granted_bytes, bytes);
    atomic_store(&grant->room_bytes, room_bytes);
    atomic_store(&grant->closed_bytes, 0);
}

/* Returns whether the node can store `bytes`, either above its watermark or in the claimed_bytes
 * that it keeps for blocked entries. */
static inline bool esk_room_grants_fit(struct esk_room_grants *grants, uint32_t node,
                                       uint64_t bytes, uint64_t claimed_bytes) {
    uint64_t room_bytes = atomic_load(&grants->slots[node % ESK_GRANT_SLOTS].room_bytes);
    return room_bytes == 0 || bytes <= room_bytes || bytes <= claimed_bytes;
}

/* Returns whether a part of the grant is left, and a batch of `bytes` fits after the others. */
static inline bool esk_room_grants_allow(struct esk_room_grants *grants, uint32_t node,
                                         uint64_t bytes, uint64_t claimed_bytes) {
    struct esk_room_grant *grant = &grants->slots[node % ESK_GRANT_SLOTS];
    uint64_t granted_bytes = atomic_load(&grant->granted_bytes);
    uint64_t used_bytes = atomic_load(&grant->open_bytes) + atomic_load(&grant->closed_bytes);
    return granted_bytes == 0 ||
           (used_bytes < granted_bytes &&
            esk_room_grants_fit(grants, node, used_bytes + bytes, claimed_bytes));
}

static inline void esk_room_grants_open(struct esk_room_grants *grants, uint32_t node,
                                        uint64_t bytes) {
    atomic_fetch_add(&grants->slots[node % ESK_GRANT_SLOTS].open_bytes, bytes);
}

static inline void esk_room_grants_close(struct esk_room_grants *grants, uint32_t node,
                                         uint64_t bytes) {
    struct esk_room_grant *grant = &grants->slots[node % ESK_GRANT_SLOTS];
    atomic_fetch_add(&grant->closed_bytes, bytes);
    atomic_fetch_sub(&grant->open_bytes, bytes);
}
