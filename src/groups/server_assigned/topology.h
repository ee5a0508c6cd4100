/* SPDX-License-Identifier: Apache-2.0 */
/* The topology of a streams group (KIP-1071) as a table. Each subtopology has one row for its
 * tasks, followed by a row for each topic that it uses. The layout is the same table with the task
 * counts and the required internal topics derived from the existing topics. The functions are pure
 * and may run on any thread. */
#pragma once

#include "groups/member_state.h"
#include "groups/server_assigned/topic_directory.h"

#define ESK_TOPOLOGY_ROWS_MAX 5000
#define ESK_TOPOLOGY_TASKS_MAX 100000

/* These values are stored on disk. */
enum esk_topology_role : uint8_t {
    ESK_ROLE_TASKS,
    ESK_ROLE_SOURCE,
    ESK_ROLE_REPARTITION_SOURCE,
    ESK_ROLE_REPARTITION_SINK,
    ESK_ROLE_CHANGELOG,
    /* Repeats a source topic. The topics with the same `set` need equal partition counts. */
    ESK_ROLE_COPARTITION,
};

struct esk_topology_row {
    enum esk_topology_role role;
    struct esk_slice subtopology;
    struct esk_slice topic;
    uint32_t set;             /* The copartition group of an ESK_ROLE_COPARTITION row. */
    uint32_t partition_count; /* 0 means not fixed in a topology, and unknown in a layout. */
    int16_t replication_factor;
    struct esk_slice configs; /* A list of alternating names and values. */
    bool is_missing;          /* In a layout: the internal topic has yet to be created. */
};

static inline bool esk_role_is_input(enum esk_topology_role role) {
    return role == ESK_ROLE_SOURCE || role == ESK_ROLE_REPARTITION_SOURCE;
}
/* Returns the pseudo topic id that represents a subtopology's active tasks in partition sets. */
uint64_t esk_subtopology_id(struct esk_slice name);

/* Encodes a topology. Sorts the rows first, primarily by subtopology id, so that equal topologies
 * have equal bytes. */
struct esk_slice esk_topology_pack(struct esk_topology_row *rows, size_t count,
                                   struct esk_arena *arena);
/* Decodes the first row and removes it from *rows. Returns false at the end. */
bool esk_topology_next(struct esk_slice *rows, struct esk_topology_row *row);

/* Computes the layout and the streams status in the group metadata from its topology. */
void esk_topology_lay_out(struct esk_group_metadata *group_metadata,
                          const struct esk_topic_directory *directory, struct esk_arena *arena);

/* Returns the set of input partitions of the given tasks. `role` selects the active tasks (0) or
 * the standby tasks (ESK_TOPIC_STANDBY). */
struct esk_slice esk_topology_inputs(struct esk_slice layout, struct esk_slice tasks, uint64_t role,
                                     const struct esk_topic_directory *directory,
                                     struct esk_arena *arena);
