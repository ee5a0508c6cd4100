/* SPDX-License-Identifier: Apache-2.0 */
/* Restores a cluster backup by merging the nodes' parts into one data directory. All functions
 * block. */
#pragma once

#include "broker/core/broker_private.h"
#include "broker/lifecycle/layout.h"

/* The parts that a recovery has collected (copies/collector.c) are in LAYOUT/SOURCE below
 * this folder of the data directory. LAYOUT is that of esker.meta, so storing the next layout
 * completes the merge atomically. Such a part has only an empty folder for each of its replicas,
 * whose files are in the data directory already. So are the journals of source 0. */
#define ESKI_COLLECTED_PARTS_FOLDER "collected.parts"
/* This folder, beside those parts, has a file for each log that esk_partition_complete extends. Its
 * name is the group id. */
#define ESKI_COMPLETIONS_FOLDER "completions"
/* An empty folder in there, named after the group id and this suffix, says that the replica has
 * damage which no source could repair. */
#define ESKI_DAMAGED_SUFFIX ".damaged"
/* This suffix says that a backup has a later state of the offset partition than the replica. */
#define ESKI_OUTDATED_SUFFIX ".outdated"

/* Returns whether this start merges parts, which are folders with one node's data each. For
 * collected parts, sets *own to the data directory's layout. For a cluster backup, zeroes it. */
bool eski_merge_is_due(const struct esk_broker *broker, struct eski_layout *own);

/* Writes the contents of each part's journals to the partitions' files, moves those files into the
 * data directory, and adopts the identity of the old cluster, which is then refounded. The storage
 * must be open, and no shards may exist. Appends to `states` a struct esk_raft_group_state for each
 * partition in the backup, ascending by group id. The caller opens a new journal layout with these
 * states. */
enum esk_err eski_merge_parts(struct esk_broker *broker, const struct eski_layout *own,
                              struct esk_buffer *states, struct esk_error *error);

/* Fills in the options of the broker's shard `index` (recovery.c). */
void eski_shard_options(struct esk_broker *broker, uint32_t index, const char *journal,
                        struct esk_log_shard_options *options);
/* Logs that the Raft group is restored empty or incomplete, and records that for the reconciliation
 * after the restore (recovery.c). */
enum esk_err eski_report_lost(struct esk_broker *broker, const struct esk_catalogue *catalogue,
                              uint64_t group_id, const char *text, struct esk_error *error);
