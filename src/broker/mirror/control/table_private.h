/* SPDX-License-Identifier: Apache-2.0 */
/* A list of a mirror's partitions with the status that their leaders report, and the catalogue
 * change that switches them. Each belongs to one shard's loop. */
#pragma once

#include "broker/core/broker_private.h"
#include "broker/metadata/changes.h"
#include "broker/mirror/control/mirrors.h"

/* The arguments of "%.*s" for a name, which may come from the source. */
#define ESKI_NAME(name) (name).size < 249 ? (int)(name).size : 249, (const char *)(name).data
#define ESKI_MIRROR_POLL_MS 50
#define ESKI_OPEN_TRANSACTION                                                                      \
    "%s/%u has an open transaction at offset %" PRId64                                             \
    " on the source, which holds back the copy; wait until it ends, or abort it there"

struct eski_mirror_table {
    struct esk_broker_shard *shard;
    struct esk_arena *arena;           /* Holds the rows and their texts. */
    struct esk_mirror_partition *rows; /* Sorted by topic name and partition. */
    size_t count;
    uint64_t awaited_ns; /* Since when a promotion waits for the copy; or 0. */
    void (*done)(struct eski_mirror_table *table);
    struct esk_rpc_round round;
};

/* Lists the partitions of the `chosen` topics, or of all the mirror's topics if that list is empty.
 * `shard` and `arena` must be set. Returns ESK_ERR_NOT_FOUND for a topic that the mirror lacks. */
enum esk_err eski_mirror_table_list(struct eski_mirror_table *table, uint64_t mirror_id,
                                    struct esk_slice chosen, struct esk_error *error);
/* Asks the leaders for their status, and calls `done` in a later loop iteration. */
void eski_mirror_table_query(struct eski_mirror_table *table,
                             void (*done)(struct eski_mirror_table *table));
/* Returns the partition's row, or nullptr. */
struct esk_mirror_partition *eski_mirror_table_find(const struct eski_mirror_table *table,
                                                    struct esk_slice topic, int32_t partition);

/* The owner frees `topic_ids` after change.done. */
struct eski_mirror_switch {
    struct esk_change change;
    uint64_t mirror_id;
    enum esk_mirror_phase phase;
    bool is_whole;   /* All the mirror's topics are chosen. */
    bool stays_open; /* The mirror takes new topics even if none of its topics is left. */
    /* The chosen topics. A promotion fails if they have partitions that the table lacks. */
    const struct eski_mirror_table *table;
    struct esk_buffer topic_ids;
};
void eski_mirror_switch_submit(struct eski_mirror_switch *request);

enum esk_err eski_mirror_deleted(struct esk_error *error); /* Returns ESK_ERR_NOT_FOUND. */
