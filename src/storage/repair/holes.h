/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the offsets that damage has cost a segment, and rewrites segments for the holes of their
 * log (partition/holes.h). All calls block, and return the errors of segment.h. */
#pragma once

#include "model/offset_set.h"
#include "model/record_batch.h"
#include "storage/compaction/compaction.h"

/* Adds the offsets between the intact batches on both sides of each damage to `lost`. A file that
 * is missing or cannot be opened has lost all offsets. Changes nothing. */
enum esk_err esk_segment_find_lost(const struct esk_storage *storage, uint64_t group_id,
                                   const struct esk_compaction_input *input,
                                   struct esk_offset_set *lost, struct esk_error *error);

/* Returns the batch at *position of a buffer of valid batches and advances, or returns nullptr. */
const uint8_t *esk_batches_next(const struct esk_buffer *batches, size_t *position,
                                struct esk_batch_header *header);

/* A hole's mark is an empty batch over its offsets, with this sequence number. It tells the hole
 * from the offsets that compaction has removed, and the next compaction removes it. */
#define ESK_HOLE_MARK_SEQUENCE (-2)

struct esk_hole_rewrite {
    /* With `bytes` 0 it is not read, and its offsets may span several segments. */
    const struct esk_compaction_input *input;
    int64_t written_ms;
    const struct esk_offset_set *holes;
    const struct esk_buffer *spares; /* Ascending batches that replace damaged ones. */
    bool marks_holes;
};
/* Writes the next revision of a segment, which keeps its intact batches and its age. The result,
 * and what the caller must remove, are as with esk_compaction_rewrite. Returns ESK_ERR_CORRUPT, and
 * changes nothing, if damage has cost offsets that are not in `holes`. */
enum esk_err esk_segment_rewrite_with_holes(const struct esk_storage *storage, uint64_t group_id,
                                            const struct esk_hole_rewrite *request,
                                            struct esk_compaction_result *result,
                                            struct esk_error *error);
