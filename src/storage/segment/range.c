/* SPDX-License-Identifier: Apache-2.0 */
/* Writes the ranges of direct writes, and checks and repairs the last range during recovery. */
#include "storage/segment/range.h"

#include "base/mutation.h"
#include "storage/segment/append_private.h"
#include "storage/segment/segment_private.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define PART_BYTES (512u << 10) /* The device writes one part while the next is copied. */

enum esk_err esk_segment_write_range(struct esk_segment *segment, uint64_t position,
                                     const struct esk_slice *slices, size_t count, uint8_t *stage,
                                     struct esk_error *error) {
    enum esk_err err =
        stage == nullptr ? ESK_ERR_AGAIN
                         : eski_segment_write_range_uncached(segment, position, slices, count,
                                                             stage, true, ESK_DISK_PRODUCE, error);
    if (err != ESK_ERR_AGAIN) {
        return err;
    }
    const struct eski_append_pace pace = {
        .part_bytes = PART_BYTES, .work = ESK_DISK_PRODUCE, .sync = !ESK_MUTATED(RANGE_UNSYNCED)};
    return eski_segment_append(segment, position, slices, count, &pace, error);
}

enum esk_err esk_segment_append_uncached(struct esk_segment *segment, uint64_t position,
                                         const struct esk_slice *slices, size_t count,
                                         uint8_t *stage, struct esk_error *error) {
    struct esk_file *file;
    enum esk_err err = eski_segment_use(segment, 0, &file, error);
    if (err != ESK_OK) {
        return err;
    }
    bool sync = eski_segment_sync_is_due(segment);
    err = eski_segment_write_range_uncached(segment, position, slices, count, stage, sync,
                                            ESK_DISK_BACKGROUND_WRITE, error);
    if (!sync) {
        eski_segment_set_unsynced(segment, true);
    }
    eski_segment_unuse(segment);
    return err == ESK_ERR_AGAIN ? esk_segment_append(segment, position, slices, count, error) : err;
}

enum esk_err esk_segment_check_range_end(struct esk_segment *segment, uint64_t bytes,
                                         struct esk_error *error) {
    struct esk_file *file;
    uint64_t size = 0;
    uint64_t end = ESK_SEGMENT_HEADER_BYTES + bytes;
    enum esk_err err = eski_segment_use(segment, 0, &file, error);
    if (err == ESK_OK) {
        err = esk_file_size(file, &size, error);
        eski_segment_unuse(segment);
    }
    if (err == ESK_OK && size < end) {
        err = esk_fail(error, ESK_ERR_CORRUPT,
                       "%s: the file has %" PRIu64 " bytes, but %" PRIu64 " had been synced",
                       segment->path, size, end);
    }
    return err;
}

enum esk_err esk_segment_repair_range_end(struct esk_segment *segment, uint64_t bytes,
                                          struct esk_slice edge, struct esk_error *error) {
    if (edge.size == 0 || ESK_MUTATED(RANGE_EDGE_NOT_MENDED)) {
        return ESK_OK;
    }
    uint64_t position = bytes - edge.size;
    uint8_t *found = esk_alloc_uninitialized(edge.size);
    size_t got;
    enum esk_err err = esk_segment_read(segment, found, edge.size, position, bytes, 0, &got, error);
    bool torn = err == ESK_OK && memcmp(found, edge.data, edge.size) != 0;
    free(found);
    if (!torn) {
        return err;
    }
    ESK_REACHED(SEGMENT_MENDED);
    ESK_LOG(segment->storage->log, ESK_LOG_WARN, "segment-mended",
            "the last block of a segment was torn and is rewritten from the journal",
            esk_field_text("file", segment->path));
    return esk_segment_write_range(segment, position, &edge, 1, nullptr, error);
}
