/* SPDX-License-Identifier: Apache-2.0 */
/* Implements summaries.h. The format is in docs/internals/format-segment.md. */
#include "storage/index/summaries.h"

#include "base/hash.h"
#include "storage/segment/segment_private.h"

#include <stdlib.h>

#define VERSION 1
#define AT_VERSION 8
#define AT_CRC 12
#define HEADER_BYTES 24
#define ITEM_BYTES 52
#define FILE_BYTES_MAX (256u << 20) /* Five million segments. */

static const uint8_t magic[8] = {'E', 'S', 'K', 'S', 'U', 'M', 'M', 'S'};

static uint32_t checksum_of(const uint8_t *bytes, size_t size) {
    return esk_crc32c(esk_crc32c(0, bytes + AT_VERSION, sizeof(uint32_t)),
                      bytes + ESKI_PREFIX_BYTES, size - ESKI_PREFIX_BYTES);
}

void esk_summaries_encode(struct esk_buffer *buffer, uint64_t group_id,
                          const struct esk_summaries *summaries) {
    size_t size = HEADER_BYTES + summaries->count * ITEM_BYTES;
    uint8_t *bytes = esk_buffer_grow(buffer, size);
    memcpy(bytes, magic, sizeof(magic));
    esk_store_u32(bytes + AT_VERSION, VERSION);
    esk_store_u64(bytes + ESKI_PREFIX_BYTES, group_id);
    for (size_t i = 0; i < summaries->count; i++) {
        const struct esk_segment_summary *summary = &summaries->items[i];
        uint8_t *at = bytes + HEADER_BYTES + i * ITEM_BYTES;
        esk_store_u64(at, summary->base_offset);
        esk_store_u64(at + 8, summary->end_offset);
        esk_store_u64(at + 16, summary->bytes);
        esk_store_u64(at + 24, (uint64_t)summary->timestamp_ms);
        esk_store_u64(at + 32, (uint64_t)summary->horizon_ms);
        esk_store_u64(at + 40, (uint64_t)summary->largest_ms);
        esk_store_u32(at + 48, summary->revision);
    }
    esk_store_u32(bytes + AT_CRC, checksum_of(bytes, size));
    buffer->size += size;
}

struct esk_summaries esk_summaries_parse(struct esk_slice bytes, uint64_t group_id) {
    if (bytes.size <= HEADER_BYTES || (bytes.size - HEADER_BYTES) % ITEM_BYTES != 0 ||
        memcmp(bytes.data, magic, sizeof(magic)) != 0 ||
        esk_load_u32(bytes.data + AT_VERSION) != VERSION ||
        esk_load_u32(bytes.data + AT_CRC) != checksum_of(bytes.data, bytes.size) ||
        esk_load_u64(bytes.data + ESKI_PREFIX_BYTES) != group_id) {
        return (struct esk_summaries){0};
    }
    size_t count = (bytes.size - HEADER_BYTES) / ITEM_BYTES;
    struct esk_segment_summary *items = esk_alloc(count * sizeof(*items));
    for (size_t i = 0; i < count; i++) {
        const uint8_t *at = bytes.data + HEADER_BYTES + i * ITEM_BYTES;
        items[i] = (struct esk_segment_summary){
            .base_offset = esk_load_u64(at),
            .end_offset = esk_load_u64(at + 8),
            .bytes = esk_load_u64(at + 16),
            .timestamp_ms = (int64_t)esk_load_u64(at + 24),
            .horizon_ms = (int64_t)esk_load_u64(at + 32),
            .largest_ms = (int64_t)esk_load_u64(at + 40),
            .revision = esk_load_u32(at + 48),
        };
        if (items[i].end_offset < items[i].base_offset || items[i].bytes > INT64_MAX ||
            (i > 0 && items[i].base_offset != items[i - 1].end_offset)) {
            free(items);
            return (struct esk_summaries){0};
        }
    }
    return (struct esk_summaries){items, count};
}

static int compare_base_offsets(const void *a, const void *b) {
    uint64_t one = ((const struct esk_segment_summary *)a)->base_offset;
    uint64_t other = ((const struct esk_segment_summary *)b)->base_offset;
    return (one > other) - (one < other);
}

const struct esk_segment_summary *esk_summaries_find(const struct esk_summaries *summaries,
                                                     const struct esk_segment_file *file) {
    const struct esk_segment_summary wanted = {.base_offset = file->base_offset};
    const struct esk_segment_summary *found =
        summaries->count == 0 ? nullptr
                              : bsearch(&wanted, summaries->items, summaries->count, sizeof(wanted),
                                        compare_base_offsets);
    return found != nullptr && found->revision == file->revision ? found : nullptr;
}

/* --- Storing, loading and removing the file --- */

static char *summaries_path(const struct esk_storage *storage, uint64_t group_id) {
    ESK_CLEANUP_FREE char *folder = eski_raft_group_path(storage, group_id);
    return esk_text_format("%s/summaries", folder);
}

static enum esk_err skip_sync(struct esk_file *file, const char *path, struct esk_error *error) {
    (void)file, (void)path, (void)error;
    return ESK_OK;
}

void esk_summaries_store(const struct esk_storage *storage, uint64_t group_id,
                         const struct esk_summaries *summaries) {
    struct esk_buffer bytes = {0};
    struct esk_error error;
    esk_summaries_encode(&bytes, group_id, summaries);
    const struct esk_slice slice = esk_buffer_slice(&bytes);
    char *path = summaries_path(storage, group_id);
    struct esk_replacement file = {.path = path, .slices = &slice, .count = 1, .sync = skip_sync};
    (void)esk_file_replace(storage->platform, &file, &error);
    free(path);
    esk_buffer_fini(&bytes);
}

struct esk_summaries esk_summaries_load(const struct esk_storage *storage, uint64_t group_id) {
    struct esk_summaries summaries = {0};
    char *path = summaries_path(storage, group_id);
    uint8_t *bytes = nullptr;
    size_t size = 0;
    if (esk_file_load(storage->platform, path, FILE_BYTES_MAX, &bytes, &size, nullptr) == ESK_OK) {
        summaries = esk_summaries_parse(esk_slice(bytes, size), group_id);
    }
    free(bytes);
    free(path);
    return summaries;
}

enum esk_err esk_summaries_remove(const struct esk_storage *storage, uint64_t group_id,
                                  struct esk_error *error) {
    char *path = summaries_path(storage, group_id);
    enum esk_err err = esk_path_remove(storage->platform, path, error);
    free(path);
    if (err == ESK_OK) {
        return esk_segment_sync_names(storage, group_id, error);
    }
    return err == ESK_ERR_NOT_FOUND ? ESK_OK : err;
}
