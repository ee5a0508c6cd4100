/* SPDX-License-Identifier: Apache-2.0 */
/* Verifies the batch header checksums of compacted segments, and stores their combined checksum in
 * the end mark.
 *
 * Reads, compaction, uploads and copies to a follower all verify the checksums. In a copy, each
 * header that fails gets an invalid magic byte, so that the follower sees the damage instead of
 * computing new checksums over it. */
#include "storage/header_check.h"

#include "base/hash.h"
#include "model/record_batch.h"
#include "storage/segment/segment_private.h"

#define INVALID_MAGIC 0xff
#define CHECKSUM_TAG 0x48435243u /* "HCRC", which shows that the end mark has a checksum. */

/* --- Checking the batch headers in a byte range of a segment --- */

struct range {
    struct esk_segment *segment;
    uint64_t position;
    uint8_t *bytes;
    size_t size;
    enum esk_err err;
    struct esk_error *error;
};

void esk_header_check_fini(struct esk_header_check *check) {
    esk_index_fini(&check->index);
}

static void load_index(struct esk_header_check *check, const struct esk_segment *segment) {
    struct esk_segment_summary summary;
    if (check->base_offset == segment->base_offset && check->revision == segment->revision) {
        return;
    }
    check->base_offset = segment->base_offset;
    check->revision = segment->revision;
    if (eski_index_load(segment->storage, segment->group_id, segment->base_offset, &summary,
                        &check->index, nullptr) == ESK_OK &&
        summary.revision == segment->revision) {
        check->bytes = summary.bytes;
    } else {
        esk_index_fini(&check->index);
    }
}

static bool read_header(struct range *range, uint64_t at, uint8_t header[ESK_BATCH_HEADER_BYTES]) {
    size_t got;
    if (at >= range->position && at + ESK_BATCH_HEADER_BYTES <= range->position + range->size) {
        memcpy(header, range->bytes + (at - range->position), ESK_BATCH_HEADER_BYTES);
    } else {
        range->err = esk_segment_read(range->segment, header, ESK_BATCH_HEADER_BYTES, at,
                                      UINT64_MAX, 0, &got, range->error);
    }
    return range->err == ESK_OK;
}

/* Walks the batch headers at the positions [at, end), and returns whether their checksum is
 * `expected`. With `invalidates`, also overwrites their magic bytes in the caller's buffer. */
static bool walk_headers(struct range *range, uint64_t at, uint64_t end, uint32_t expected,
                         bool invalidates) {
    uint8_t bytes[ESK_BATCH_HEADER_BYTES];
    struct esk_batch_header header;
    uint32_t crc = 0;
    for (; end - at >= sizeof(bytes) && read_header(range, at, bytes); at += header.size_bytes) {
        uint64_t magic_at = at + ESK_BATCH_AT_MAGIC;
        if (invalidates && magic_at >= range->position &&
            magic_at < range->position + range->size) {
            range->bytes[magic_at - range->position] = INVALID_MAGIC;
        }
        if (esk_batch_parse_stored(bytes, end - at, &header) != nullptr) {
            return false;
        }
        crc = esk_index_head_crc(crc, bytes);
    }
    return at == end && crc == expected;
}

enum esk_err esk_header_check_run(struct esk_header_check *check, struct esk_segment *segment,
                                  uint64_t position, uint8_t *bytes, size_t size, bool *is_damaged,
                                  struct esk_error *error) {
    struct range range = {segment, position, bytes, size, ESK_OK, error};
    const struct esk_index *index = &check->index;
    *is_damaged = false;
    if (segment->revision == 0) {
        return ESK_OK;
    }
    load_index(check, segment);
    for (size_t i = 0; i < index->head_count && range.err == ESK_OK; i++) {
        uint64_t start = index->entries[i].position;
        uint64_t end = i + 1 < index->count ? index->entries[i + 1].position : check->bytes;
        if (start >= position + size) {
            break;
        }
        if (end > position && !walk_headers(&range, start, end, index->head_crcs[i], false) &&
            range.err == ESK_OK) {
            *is_damaged = true;
            (void)walk_headers(&range, start, end, 0, true);
        }
    }
    return range.err;
}

/* --- Storing and verifying the checksum in a segment's end mark --- */

static uint32_t checksum_of(const struct esk_index *index) {
    uint32_t crc = 0;
    for (size_t i = 0; i < index->head_count; i++) {
        uint8_t bytes[sizeof(uint32_t)];
        esk_store_u32(bytes, index->head_crcs[i]);
        crc = esk_crc32c(crc, bytes, sizeof(bytes));
    }
    return crc;
}

void esk_end_mark_encode(const struct esk_index *index, uint8_t *mark) {
    memset(mark, 0, ESKI_END_MARK_BYTES);
    if (index->head_count > 0) {
        esk_store_u32(mark, CHECKSUM_TAG);
        esk_store_u32(mark + sizeof(uint32_t), checksum_of(index));
    }
}

enum esk_err esk_header_checksum_store(struct esk_segment *segment, uint64_t bytes,
                                       const struct esk_index *index, struct esk_error *error) {
    uint8_t mark[ESKI_END_MARK_BYTES];
    struct esk_file *file;
    if (index->head_count == 0) {
        return ESK_OK; /* The last append already wrote a plain end mark. */
    }
    esk_end_mark_encode(index, mark);
    enum esk_err err = eski_segment_use(segment, 0, &file, error);
    if (err == ESK_OK) {
        const struct esk_slice slice = esk_slice(mark, sizeof(mark));
        eski_segment_set_unsynced(segment, true);
        segment->edge_end = 0;
        err = esk_file_write(file, &slice, 1, ESK_SEGMENT_HEADER_BYTES + bytes, error);
        eski_segment_unuse(segment);
    }
    if (err != ESK_OK) {
        esk_wrap(error, "write the end mark of %s", segment->path);
    }
    return err;
}

enum esk_err esk_header_checksum_verify(struct esk_segment *segment, uint64_t bytes,
                                        const struct esk_index *index, struct esk_error *error) {
    uint8_t mark[ESKI_END_MARK_BYTES];
    size_t got;
    if (segment->revision == 0) {
        return ESK_OK;
    }
    enum esk_err err =
        esk_segment_read(segment, mark, sizeof(mark), bytes, UINT64_MAX, 0, &got, error);
    if (err == ESK_OK && esk_load_u32(mark) == CHECKSUM_TAG &&
        esk_load_u32(mark + sizeof(uint32_t)) != checksum_of(index)) {
        return esk_fail(error, ESK_ERR_CORRUPT, "%s: the checksum of its batch headers is wrong",
                        segment->path);
    }
    return err;
}
