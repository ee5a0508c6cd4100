/* SPDX-License-Identifier: Apache-2.0 */
/* Startup recovery of segment files that are damaged or whose contents the journal no longer
 * describes. All calls block and return the errors of segment.h. */
#pragma once

#include "model/record_batch.h"
#include "storage/segment/segment.h"

/* Gets each intact batch, and a header of nullptr before the batches that follow damage. */
typedef void esk_batch_visitor(void *context, const struct esk_batch_header *header,
                               struct esk_slice batch);

struct esk_segment_end {
    uint64_t bytes;
    uint64_t next_offset;
    uint64_t leader_epoch; /* The epoch of the last batch; 0 if there is no batch. */
};
struct esk_end_search {
    uint64_t base_offset;
    uint64_t offset_max; /* The search stops at the first batch that ends above it. */
    bool passes_damage;  /* It goes on after a damaged batch whose header leads to the next one. */
    esk_batch_visitor *visit; /* May be nullptr. */
    void *context;
};
/* Advances *end over the valid batches of a never-compacted segment, up to the first that is
 * damaged or has an unexpected offset. A missing file or one with a damaged header counts as empty.
 * Changes nothing. */
enum esk_err esk_segment_find_end(const struct esk_storage *storage, uint64_t group_id,
                                  const struct esk_end_search *search, struct esk_segment_end *end,
                                  struct esk_error *error);
/* Returns the size of a sealed segment's batches as its file shows it, or 0 if that is unknown. */
uint64_t esk_segment_sealed_bytes(const struct esk_storage *storage, uint64_t group_id,
                                  const struct esk_segment_file *file);

/* Calls `visit` for each intact batch of the segment. Returns ESK_ERR_CORRUPT if it skipped any. */
enum esk_err esk_segment_visit_batches(const struct esk_storage *storage, uint64_t group_id,
                                       const struct esk_segment_summary *summary,
                                       esk_batch_visitor *visit, void *context,
                                       struct esk_error *error);

/* Moves a segment file into <data-dir>/lost/<group>-<time_ms>, and removes its index. */
enum esk_err esk_segment_set_aside(const struct esk_storage *storage, uint64_t group_id,
                                   const struct esk_segment_file *file, int64_t time_ms,
                                   struct esk_error *error);
