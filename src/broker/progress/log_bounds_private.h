/* SPDX-License-Identifier: Apache-2.0 */
/* Queries the start and end offsets of every partition of a set of topics. A topic is queried once,
 * however often it is added. To create an empty set, zero the struct and set `shard`. */
#pragma once

#include "broker/progress/progress.h"

struct eski_log_bounds {
    bool is_unconfirmed; /* See esk_broker_is_unconfirmed. */
    bool prefers_local;  /* See esk_group_totals.is_local. */
    struct esk_broker_shard *shard;
    struct esk_offset_queries queries; /* Ordered by topic as added, then by partition. */
    struct esk_buffer items;
    struct esk_map firsts; /* Maps a topic's name to 1 + the index of its partition 0. */
};

/* Adds a topic's partitions, and ignores an unknown topic. The name is borrowed until
 * eski_log_bounds_fini. */
void eski_log_bounds_add(struct eski_log_bounds *bounds, struct esk_slice topic);
/* Returns the partition's query, or nullptr if there is none. */
struct esk_offset_query *eski_log_bounds_find(const struct eski_log_bounds *bounds,
                                              struct esk_slice topic, uint32_t partition);
void eski_log_bounds_query(struct eski_log_bounds *bounds,
                           void (*done)(struct esk_offset_queries *queries));
void eski_log_bounds_fini(struct eski_log_bounds *bounds);
