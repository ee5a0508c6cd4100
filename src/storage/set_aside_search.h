/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the files of a Raft group that this node has moved to <data-dir>/lost. Such files may hold
 * records that were never committed, and all but the last function neither validate nor change
 * anything. All calls block. */
#pragma once

#include "base/bytes.h"
#include "model/offset_set.h"
#include "model/record_batch.h"
#include "storage/segment/segment.h"

/* Calls `visit` for each file in lost/ that has this segment's file name, until `visit` returns
 * true. `bytes` starts at `position` and holds one batch and up to 4 MiB more. */
void esk_set_aside_read(const struct esk_segment *segment, uint64_t position,
                        bool (*visit)(void *context, struct esk_slice bytes), void *context);

/* Returns a glob pattern for the Raft group's folders in lost/, or nullptr if there are none. The
 * caller frees it. */
char *esk_set_aside_pattern(const struct esk_storage *storage, uint64_t group_id);

struct esk_set_aside_fill {
    struct esk_segment_summary segment;       /* It was never compacted. */
    struct esk_segment_summary neighbours[2]; /* One with `bytes` 0 is not read. */
    /* The partition does not know the segment's transactions, so they stay out. So do the batches
     * in `guessed_markers`, where a fetch must find a gap to supply those markers. */
    bool skips_transactions;
    struct esk_offset_range guessed_markers;
};
static inline bool esk_set_aside_skips(const struct esk_set_aside_fill *fill,
                                       const struct esk_batch_header *header) {
    return fill->skips_transactions &&
           ((header->attributes & ESK_BATCH_TRANSACTIONAL) != 0 ||
            ((uint64_t)header->base_offset < fill->guessed_markers.end &&
             esk_batch_end_offset(header) > fill->guessed_markers.first));
}

/* Adds to `found` the damaged offsets of a segment whose batches in lost/ fit the log, as `esker
 * recover` requires of its sources: they have the positions of the damage, and their leader epochs
 * do not conflict with any intact batch. That does not prove that they were committed, so only an
 * accepted plan may pass `writes`, which copies them into the segment like esk_segment_patch. */
enum esk_err esk_set_aside_fill(const struct esk_storage *storage, uint64_t group_id,
                                const struct esk_set_aside_fill *fill, bool writes,
                                struct esk_offset_set *found, struct esk_error *error);
