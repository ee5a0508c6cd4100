/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes segment headers, index files, summaries, snapshots, and the scan of a segment's batches.
 * The first byte chooses the target, and whether the checksum is corrected first so that later
 * checks are reached. Whatever parses must encode to the same bytes. */
#include "fuzz.h"

#include "base/hash.h"
#include "storage/index/active_index.h"
#include "storage/index/summaries.h"
#include "support/storage/storage_fixture.h"

#define RIGHT_CHECKSUM 4
#define SUMMARIES 8
#define ACTIVE_INDEX 16
#define INPUT_BYTES_MAX (1u << 20)

static void fuzz_header(const uint8_t *bytes, size_t size) {
    struct eski_segment_header header;
    uint8_t again[ESK_SEGMENT_HEADER_BYTES];
    if (size >= sizeof(again) &&
        eski_segment_header_parse(bytes, "fuzz", &header, nullptr) == ESK_OK) {
        eski_segment_header_encode(again, &header);
        ESK_ASSERT(memcmp(again, bytes, 12) == 0);
        ESK_ASSERT(memcmp(again + 16, bytes + 16, 28) == 0); /* The padding after it may differ. */
    }
}

static void fuzz_index(const uint8_t *bytes, size_t size) {
    uint64_t group;
    struct esk_segment_summary summary;
    struct esk_index index;
    struct esk_error error;
    esk_index_init(&index);
    if (eski_index_parse(esk_slice(bytes, size), "fuzz", &group, &summary, &index, &error) ==
        ESK_OK) {
        struct esk_buffer again;
        esk_buffer_init(&again);
        if (!index.has_clock_times &&
            (summary.revision > 0 ||
             summary.horizon_ms == ESK_HORIZON_NONE)) { /* Other forms are only read. */
            eski_index_encode(&again, group, &summary, &index);
            ESK_ASSERT(esk_slice_equal(esk_buffer_slice(&again), esk_slice(bytes, size)));
        }
        esk_buffer_fini(&again);
        ESK_ASSERT(index.count == 0 || esk_index_find(&index, UINT64_MAX).position < summary.bytes);
    } else {
        ESK_ASSERT(index.entries == nullptr);
    }
    esk_index_fini(&index);
}

static void fuzz_snapshot(const uint8_t *bytes, size_t size) {
    struct eski_snapshot_header header;
    struct esk_slice payload;
    uint8_t again[ESKI_SNAPSHOT_HEADER_BYTES];
    if (eski_snapshot_parse(esk_slice(bytes, size), "fuzz", &header, &payload, nullptr) == ESK_OK) {
        eski_snapshot_encode(again, &header, payload);
        ESK_ASSERT(memcmp(again, bytes, sizeof(again)) == 0);
    }
}

static void fuzz_summaries(uint8_t *bytes, size_t size, bool corrects_checksum) {
    if (size < ESKI_PREFIX_BYTES + sizeof(uint64_t)) {
        ESK_ASSERT(esk_summaries_parse(esk_slice(bytes, size), 0).count == 0);
        return;
    }
    if (corrects_checksum) {
        esk_store_u32(bytes + 12, esk_crc32c(esk_crc32c(0, bytes + 8, 4), bytes + 16, size - 16));
    }
    uint64_t group = esk_load_u64(bytes + ESKI_PREFIX_BYTES);
    const struct esk_summaries summaries = esk_summaries_parse(esk_slice(bytes, size), group);
    struct esk_buffer again = {0};
    esk_summaries_encode(&again, group, &summaries);
    ESK_ASSERT(summaries.count == 0 ||
               esk_slice_equal(esk_buffer_slice(&again), esk_slice(bytes, size)));
    esk_buffer_fini(&again);
    free(summaries.items);
}

static void fuzz_active_index(uint8_t *bytes, size_t size, bool corrects_checksums) {
    const size_t head_bytes = 32; /* Of the file, and of each block. */
    const uint64_t bytes_end = 1u << 30;
    uint32_t crc = size >= head_bytes ? esk_load_u32(bytes + 12) : 0;
    for (size_t at = head_bytes, end; corrects_checksums && at + head_bytes <= size; at = end) {
        end = at + head_bytes + (size_t)esk_load_u32(bytes + at + 4) * ESKI_INDEX_ENTRY_BYTES;
        if (end <= size) {
            crc = esk_crc32c(crc, bytes + at + 4, end - at - 4);
            esk_store_u32(bytes + at, crc);
        }
    }
    struct esk_index index;
    esk_index_init(&index);
    esk_active_index_parse(esk_slice(bytes, size), 0x1122334455667788, 1000, bytes_end, &index);
    ESK_ASSERT(index.saved.file_bytes <= size && index.saved.end_position <= bytes_end);
    ESK_ASSERT((index.count == 0) == (index.saved.end_position == 0));
    ESK_ASSERT(index.count == 0 ||
               esk_index_find(&index, UINT64_MAX).position < index.saved.end_position);
    esk_index_fini(&index);
}

static void fuzz_batches(const uint8_t *bytes, size_t size) {
    struct fixture *fixture = fixture_create(0);
    struct esk_segment *segment = nullptr;
    enum esk_err err = esk_segment_create(&fixture->storage, 1, 0, &segment, &fixture->error);
    ESK_ASSERT(err == ESK_OK);
    struct esk_slice slice = esk_slice(bytes, size);
    err = esk_segment_append(segment, 0, &slice, 1, nullptr);
    ESK_ASSERT(err == ESK_OK);
    struct esk_index index;
    esk_index_init(&index);
    err = esk_index_build(segment, 0, size, &index, &fixture->error);
    ESK_ASSERT(err == ESK_OK || index.entries == nullptr);
    for (size_t i = 0; i < index.count; i++) {
        ESK_ASSERT(index.entries[i].position < size);
    }
    esk_index_fini(&index);
    esk_segment_release(segment);
    fixture_destroy(fixture);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    if (size < 1 || size > INPUT_BYTES_MAX) {
        return 0;
    }
    uint8_t kind = data[0];
    size--;
    uint8_t *bytes = esk_alloc(size);
    memcpy(bytes, data + 1, size);
    if (kind & ACTIVE_INDEX) {
        fuzz_active_index(bytes, size, kind & RIGHT_CHECKSUM);
        free(bytes);
        return 0;
    }
    if (kind & SUMMARIES) {
        fuzz_summaries(bytes, size, kind & RIGHT_CHECKSUM);
        free(bytes);
        return 0;
    }
    if ((kind & RIGHT_CHECKSUM) && size >= ESKI_PREFIX_BYTES) {
        size_t covered =
            (kind & 3) == 0 && size > ESK_SEGMENT_HEADER_BYTES ? ESK_SEGMENT_HEADER_BYTES : size;
        esk_store_u32(bytes + 12, esk_crc32c(0, bytes + 16, covered - ESKI_PREFIX_BYTES));
    }
    switch (kind & 3) {
    case 0:
        fuzz_header(bytes, size);
        break;
    case 1:
        fuzz_index(bytes, size);
        break;
    case 2:
        fuzz_snapshot(bytes, size);
        break;
    default:
        fuzz_batches(bytes, size);
        break;
    }
    free(bytes);
    return 0;
}
