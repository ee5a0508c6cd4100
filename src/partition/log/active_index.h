/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps a partition's `active-index` file (storage/index/active_index.h) nearly complete. The
 * functions run in the shard's loop, and do nothing before the start. */
#pragma once

struct esk_partition;

/* Starts to extend the file if it lacks a step. Call it when the checkpoint has advanced, or the
 * index has come into memory. */
void eski_active_index_update(struct esk_partition *partition);
/* Does the same in larger blocks, when directly written batches have entered the index. */
void eski_active_index_follow_direct_writes(struct esk_partition *partition);
/* Removes the file, because the checkpoint's segment is damaged. The next start then scans that
 * segment, and finds the intact batches between a damaged header and the next index entry. */
void eski_active_index_discard(struct esk_partition *partition);
