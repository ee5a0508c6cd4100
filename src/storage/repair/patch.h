/* SPDX-License-Identifier: Apache-2.0 */
/* Repairs a segment's files in place. Only wrong bytes are overwritten, so a crash adds at most one
 * torn block. All calls block, and their results are durable on return. ESK_ERR_IO means a failed
 * sync and is fatal to the broker. A failed write returns ESK_ERR_CORRUPT. No direct write to the
 * segment may be in progress. */
#pragma once

#include "storage/segment/segment.h"

/* Gives the segment's file a valid header, and creates the file if it is missing. A file with the
 * valid header of another segment is first renamed to NAME.foreign, because its batches could be
 * mistaken for this segment's. A file that cannot be opened is first moved to lost/. Sets
 * *was_damaged if a repair was needed. */
enum esk_err esk_segment_patch_header(const struct esk_storage *storage, uint64_t group_id,
                                      uint64_t base_offset, uint32_t revision, bool *was_damaged,
                                      struct esk_error *error);

/* Makes the batch bytes at `position` equal to `bytes`. */
enum esk_err esk_segment_patch(struct esk_segment *segment, uint64_t position,
                               struct esk_slice bytes, struct esk_error *error);

/* Calls esk_segment_patch_header, then extends the file with zeros to `bytes` batch bytes. */
enum esk_err esk_segment_pad(const struct esk_storage *storage, uint64_t group_id,
                             uint64_t base_offset, uint32_t revision, uint64_t bytes,
                             struct esk_error *error);

/* Durably recreates the Raft group's missing folder. Returns ESK_ERR_CONFLICT if the folder is not
 * missing. */
enum esk_err esk_group_folder_restore(const struct esk_storage *storage, uint64_t group_id,
                                      struct esk_error *error);

/* Returns ESK_OK if the index file of a sealed segment is readable and names this revision. */
enum esk_err esk_segment_check_index(const struct esk_storage *storage, uint64_t group_id,
                                     uint64_t base_offset, uint32_t revision,
                                     struct esk_error *error);

/* Writes the end mark and the index file of a sealed segment whose batches are sound. */
enum esk_err esk_segment_reindex(struct esk_segment *segment,
                                 const struct esk_segment_summary *summary,
                                 struct esk_error *error);
/* Returns whether the segment's file exists and is long enough for `bytes` of batches. Reads none
 * of its contents. */
bool esk_segment_file_holds(const struct esk_storage *storage, uint64_t group_id,
                            uint64_t base_offset, uint32_t revision, uint64_t bytes);
