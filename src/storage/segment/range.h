/* SPDX-License-Identifier: Apache-2.0 */
/* A range is the run of batches of one direct write. It becomes durable in its segment before the
 * journal references it, and the journal holds no copy. In the file, these batches look like any
 * others. All calls block, and use the positions and errors of segment.h. */
#pragma once

#include "storage/segment/segment.h"

/* Appends and syncs the batches of one direct write. Producers are waiting, so it uses large writes
 * and leaves trimming a recycled file to the next esk_segment_sync. If `stage` is a buffer from
 * platform/huge_page.h, the write bypasses the page cache where possible. If it is nullptr, the
 * write uses the page cache. */
enum esk_err esk_segment_write_range(struct esk_segment *segment, uint64_t position,
                                     const struct esk_slice *slices, size_t count, uint8_t *stage,
                                     struct esk_error *error);

/* Works like esk_segment_append, which needs a later sync, but bypasses the page cache where
 * possible. `stage` is a buffer from platform/huge_page.h. */
enum esk_err esk_segment_append_uncached(struct esk_segment *segment, uint64_t position,
                                         const struct esk_slice *slices, size_t count,
                                         uint8_t *stage, struct esk_error *error);

/* Checks during recovery that the file has at least `bytes` batch bytes. Otherwise returns
 * ESK_ERR_CORRUPT with the file's name. Changes nothing. */
enum esk_err esk_segment_check_range_end(struct esk_segment *segment, uint64_t bytes,
                                         struct esk_error *error);

/* Repairs the segment's last block during recovery, since a later write may have torn it. `edge`
 * holds the correct bytes that end at position `bytes`. They are rewritten durably if the file
 * differs. */
enum esk_err esk_segment_repair_range_end(struct esk_segment *segment, uint64_t bytes,
                                          struct esk_slice edge, struct esk_error *error);
