/* SPDX-License-Identifier: Apache-2.0 */
/* Writes a range with O_DIRECT in whole blocks. The write consists of the filled part of the
 * segment's last block, the batches, and zero padding, which starts with the end mark.
 *
 * Linux fails a later sync if an O_DIRECT write overlaps a dirty page. A file has one writer at a
 * time, so this code first syncs any earlier buffered writes. */
#include "storage/segment/range.h"

#include "base/align.h"
#include "base/assert.h"
#include "base/mutation.h"
#include "platform/huge_page.h"
#include "storage/segment/append_private.h"
#include "storage/segment/segment_private.h"

#include <string.h>

/* The most bytes staged for one write, which leaves one block of the buffer for the end mark and
 * padding. */
#define STAGED_BYTES_MAX (ESK_HUGE_PAGE_BYTES - ESK_FILE_ALIGNMENT)

struct staging {
    struct esk_disk_scheduler *scheduler;
    enum esk_disk_work work;
    struct esk_file *file;
    uint8_t *bytes;
    size_t size;
    uint64_t position; /* The file position of the first staged byte. */
};

static enum esk_err write_staged(const struct staging *staging, size_t size,
                                 struct esk_error *error) {
    ESK_ASSERT(size <= ESK_HUGE_PAGE_BYTES && size % ESK_FILE_ALIGNMENT == 0);
    const struct esk_slice blocks = esk_slice(staging->bytes, size);
    return esk_disk_write(staging->scheduler, staging->work, staging->file, blocks,
                          staging->position, error);
}

static enum esk_err stage_edge(struct staging *staging, struct esk_segment *segment,
                               uint64_t position, struct esk_error *error) {
    size_t size = staging->size = position % ESK_FILE_ALIGNMENT;
    staging->position = ESK_SEGMENT_HEADER_BYTES + position - size;
    if (segment->edge != nullptr &&
        (segment->edge_end == position || ESK_MUTATED(RANGE_STALE_EDGE))) {
        memcpy(staging->bytes, segment->edge, size);
        return ESK_OK;
    }
    size_t got;
    return esk_segment_read(segment, staging->bytes, size, position - size, position, 0, &got,
                            error);
}

static enum esk_err stage_slice(struct staging *staging, struct esk_slice slice,
                                struct esk_error *error) {
    while (slice.size > STAGED_BYTES_MAX - staging->size) {
        size_t room = STAGED_BYTES_MAX - staging->size;
        memcpy(staging->bytes + staging->size, slice.data, room);
        enum esk_err err = write_staged(staging, STAGED_BYTES_MAX, error);
        if (err != ESK_OK) {
            return err;
        }
        slice = esk_slice(slice.data + room, slice.size - room);
        staging->position += STAGED_BYTES_MAX;
        staging->size = 0;
    }
    memcpy(staging->bytes + staging->size, slice.data, slice.size);
    staging->size += slice.size;
    return ESK_OK;
}

static enum esk_err write_last(const struct staging *staging, struct esk_segment *segment,
                               struct esk_error *error) {
    size_t size = ESK_ALIGN_UP(staging->size + ESKI_END_MARK_BYTES, (size_t)ESK_FILE_ALIGNMENT);
    size_t edge = staging->size % ESK_FILE_ALIGNMENT;
    memset(staging->bytes + staging->size, 0, size - staging->size);
    segment->edge = esk_realloc(segment->edge, ESK_FILE_ALIGNMENT);
    memcpy(segment->edge, staging->bytes + staging->size - edge, edge);
    segment->end_bytes = staging->position + staging->size - ESK_SEGMENT_HEADER_BYTES;
    segment->edge_end = segment->end_bytes;
    return write_staged(staging, size, error);
}

enum esk_err eski_segment_write_range_uncached(struct esk_segment *segment, uint64_t position,
                                               const struct esk_slice *slices, size_t count,
                                               uint8_t *stage, bool sync, enum esk_disk_work work,
                                               struct esk_error *error) {
    struct staging staging = {
        .scheduler = segment->storage->scheduler, .work = work, .bytes = stage};
    bool follows_uncached = segment->edge_end != 0;
    enum esk_err err =
        follows_uncached && !sync ? ESK_OK : eski_segment_sync_appended(segment, error);
    if (err == ESK_OK) {
        err = stage_edge(&staging, segment, position, error);
    }
    if (err == ESK_OK) {
        err = esk_file_open(segment->storage->platform, segment->path,
                            ESK_FILE_WRITE | ESK_FILE_DIRECT, &staging.file, error);
    }
    for (size_t i = 0; err == ESK_OK && i < count; i++) {
        err = stage_slice(&staging, slices[i], error);
    }
    if (err == ESK_OK) {
        err = write_last(&staging, segment, error);
    }
    if (err == ESK_OK && sync && !ESK_MUTATED(RANGE_UNSYNCED)) {
        ESK_REACHED(RANGE_DIRECT);
        err = eski_file_sync(staging.file, segment->path, error);
    }
    esk_file_close(staging.file);
    bool is_harmless =
        err == ESK_ERR_UNSUPPORTED || err == ESK_ERR_LIMIT || err == ESK_ERR_NO_SPACE;
    return is_harmless ? ESK_ERR_AGAIN : err;
}
