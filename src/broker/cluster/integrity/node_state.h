/* SPDX-License-Identifier: Apache-2.0 */
/* The file esker.node holds what a cluster member keeps outside its journals. With it, the node can
 * detect that its folder has gone back in time, and can start after damage to the other files.
 *
 * Each node has a counter, which it raises while it writes and at each start. It syncs a value
 * before it announces it, and its peers remember the value. A node that hears of a value which its
 * own file does not account for was started from an older copy of its folder.
 * docs/internals/format-data-folder.md has the bytes. Pure, except for the last three functions. */
#pragma once

#include "base/error.h"
#include "model/limits.h"
#include "model/uuid.h"
#include "platform/platform.h"

#define ESKI_NODE_STATE_NAME "esker.node"
/* A copy of esker.node without the counters, which therefore rarely needs to be written. */
#define ESKI_NODE_COPY_NAME "node.copy"
#define ESKI_NODE_STATE_BYTES 512 /* One sector, so that a write in place is not torn. */
#define ESKI_RUNS_MAX 8

/* A value of a node's counter, and the run (the start number of the process) that announced it. */
struct eski_node_counter {
    uint64_t run, value;
};

struct eski_peer_counter {
    uint32_t node; /* 0 if the slot is free. */
    struct eski_node_counter counter;
};

enum eski_node_flags {
    /* The local catalogue may lack entries or votes that this node has acknowledged. */
    ESKI_CATALOGUE_LOST = 1,
    /* Every local replica may lack entries or votes that this node has acknowledged. */
    ESKI_ALL_LOST = 2,
};

struct eski_node_state {
    /* The next six members are a copy of esker.meta. */
    struct esk_uuid cluster;
    uint64_t layout, catalogue_replica;
    uint32_t node, journal_count, offset_partitions;

    uint32_t flags;
    /* Counter values up to and including the floor count as part of this folder's history,
     * whichever process run announced them. */
    uint64_t floor;
    /* The last counter value of each recent run of the process, newest run first. */
    struct eski_node_counter runs[ESKI_RUNS_MAX];
    struct eski_peer_counter peers[ESK_NODES_MAX - 1];
};

void eski_node_state_encode(const struct eski_node_state *state,
                            uint8_t bytes[ESKI_NODE_STATE_BYTES]);
bool eski_node_state_decode(struct esk_slice bytes, struct eski_node_state *state);

/* Returns whether this folder's history includes the moment at which this node announced `counter`.
 * If not, the folder is an older copy. */
bool eski_node_state_accounts_for(const struct eski_node_state *state,
                                  struct eski_node_counter counter);
void eski_node_state_raise(struct eski_node_state *state, uint64_t run);
uint32_t eski_node_state_peer_count(const struct eski_node_state *state);

/* Loads the state; blocks. Returns ESK_ERR_NOT_FOUND if both the file and its copy are missing or
 * damaged. Sets *is_from_copy if the state came from the copy, in which case all its counters are
 * 0. */
enum esk_err eski_node_state_load(struct esk_platform *platform, const char *folder,
                                  struct eski_node_state *state, bool *is_from_copy,
                                  struct esk_error *error);
/* Stores the file; blocks. Also stores the copy if its contents have changed since `before`, the
 * state that this process stored last. If `before` is nullptr, both files are written and their
 * names are made durable. */
enum esk_err eski_node_state_store(struct esk_platform *platform, const char *folder,
                                   const struct eski_node_state *state,
                                   const struct eski_node_state *before, struct esk_error *error);
enum esk_err eski_node_state_remove(struct esk_platform *platform, const char *folder,
                                    struct esk_error *error);
