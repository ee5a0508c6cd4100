/* SPDX-License-Identifier: Apache-2.0 */
/* The append code shared by tail flushes (segment.c) and direct writes (range.c). */
#pragma once

#include "platform/disk_scheduler.h"
#include "storage/segment/segment.h"

struct eski_append_pace {
    size_t part_bytes; /* The size of one write call. */
    enum esk_disk_work work;
    bool sync; /* Whether to sync after the last write. */
};

enum esk_err eski_segment_append(struct esk_segment *segment, uint64_t position,
                                 const struct esk_slice *slices, size_t count,
                                 const struct eski_append_pace *pace, struct esk_error *error);
/* Syncs the file if an append left unsynced bytes. Does not trim a recycled file. */
enum esk_err eski_segment_sync_appended(struct esk_segment *segment, struct esk_error *error);

/* Writes batches with O_DIRECT, and syncs them if `sync` is set (range_uncached.c). After
 * ESK_ERR_AGAIN they count as unwritten, and the caller should retry with eski_segment_append. */
enum esk_err eski_segment_write_range_uncached(struct esk_segment *segment, uint64_t position,
                                               const struct esk_slice *slices, size_t count,
                                               uint8_t *stage, bool sync, enum esk_disk_work work,
                                               struct esk_error *error);
