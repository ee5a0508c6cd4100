/* SPDX-License-Identifier: Apache-2.0 */
/* The file `active-index` of a Raft group has the index of the segment in which the checkpoint
 * lies, so that a restarted broker need not scan that segment. It grows by blocks, each with the
 * entries of further committed batches.
 *
 * The file only saves work, and is never synced. It may be missing or torn, reach beyond the
 * segment's end, or describe batches that a salvage has dropped. Each block's checksum therefore
 * continues that of the block before, and a block has the checksum of its last batch's header. If
 * the segment has that header, with its offset and leader epoch, it also has all earlier batches
 * (Log Matching; Raft thesis, 3.5). esk_index_resume verifies that. */
#pragma once

#include "storage/segment/segment.h"

/* Between checkpoints, direct writes add a block for every this many steps: 1 MiB. */
#define ESK_ACTIVE_INDEX_STEPS_PER_BLOCK 16

/* Returns the step, which is the least that a block covers: 64 KiB, or one read of a scan. A
 * smaller segment has no file. */
uint64_t esk_active_index_step_bytes(const struct esk_storage *storage);

/* Fills the empty `buffer` with what the file lacks of an index whose batches end at end_position,
 * and advances index->saved. The bytes belong at the earlier value of index->saved.file_bytes. */
void esk_active_index_encode(struct esk_buffer *buffer, uint64_t group_id, uint64_t base_offset,
                             uint64_t end_position, struct esk_index *index);
/* Fills the empty `index` from the leading blocks that are intact and cover nothing beyond
 * bytes_end. It stays empty if the bytes are of another version or segment. */
void esk_active_index_parse(struct esk_slice bytes, uint64_t group_id, uint64_t base_offset,
                            uint64_t bytes_end, struct esk_index *index);

/* Writes encoded bytes, and begins a new file if `position` is 0. Returns whether that succeeded.
 * Spends no reserved disk space. This call and the next two block. */
bool esk_active_index_write(const struct esk_storage *storage, uint64_t group_id, uint64_t position,
                            struct esk_slice bytes);
/* Removes the file if it exists, and ignores errors. */
void esk_active_index_remove(const struct esk_storage *storage, uint64_t group_id);
/* Reads and parses the file, but does not compare it with the segment. */
void esk_active_index_load(const struct esk_segment *segment, uint64_t bytes_end,
                           struct esk_index *index);
