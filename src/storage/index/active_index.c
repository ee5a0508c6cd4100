/* SPDX-License-Identifier: Apache-2.0 */
/* Implements active_index.h. The format is in docs/internals/format-segment.md. */
#include "storage/index/active_index.h"

#include "base/hash.h"
#include "platform/disk_scheduler.h"
#include "storage/segment/segment_private.h"

#include <stdlib.h>

#define VERSION 1
#define AT_VERSION 8
#define AT_CRC 12
#define HEADER_BYTES 32
#define STEPS_PER_UNIT 4

/* The positions in a block, which begins with its checksum. */
#define AT_COUNT 4
#define AT_END_POSITION 8
#define AT_LARGEST_MS 16
#define AT_LAST_BYTES 24
#define AT_LAST_HEAD_CRC 28
#define AT_ENTRIES 32

static const uint8_t magic[8] = {'E', 'S', 'K', 'A', 'C', 'T', 'I', 'V'};

uint64_t esk_active_index_step_bytes(const struct esk_storage *storage) {
    return esk_disk_sizes(storage->scheduler).unit_bytes / STEPS_PER_UNIT;
}

/* Returns the header's checksum. */
static uint32_t encode_header(uint8_t *bytes, uint64_t group_id, uint64_t base_offset) {
    memcpy(bytes, magic, sizeof(magic));
    esk_store_u32(bytes + AT_VERSION, VERSION);
    esk_store_u64(bytes + ESKI_PREFIX_BYTES, group_id);
    esk_store_u64(bytes + ESKI_PREFIX_BYTES + 8, base_offset);
    uint32_t crc = esk_crc32c(esk_crc32c(0, bytes + AT_VERSION, sizeof(uint32_t)),
                              bytes + ESKI_PREFIX_BYTES, HEADER_BYTES - ESKI_PREFIX_BYTES);
    esk_store_u32(bytes + AT_CRC, crc);
    return crc;
}

void esk_active_index_encode(struct esk_buffer *buffer, uint64_t group_id, uint64_t base_offset,
                             uint64_t end_position, struct esk_index *index) {
    struct esk_index_saved *saved = &index->saved;
    size_t first = index->count;
    if (saved->file_bytes == 0) {
        saved->crc = encode_header(esk_buffer_grow(buffer, HEADER_BYTES), group_id, base_offset);
        buffer->size += HEADER_BYTES;
        first = 0;
    }
    while (first > 0 && index->entries[first - 1].position >= saved->end_position) {
        first--;
    }
    size_t size = AT_ENTRIES + (index->count - first) * ESKI_INDEX_ENTRY_BYTES;
    uint8_t *block = esk_buffer_grow(buffer, size);
    esk_store_u32(block + AT_COUNT, (uint32_t)(index->count - first));
    esk_store_u64(block + AT_END_POSITION, end_position);
    esk_store_u64(block + AT_LARGEST_MS, (uint64_t)index->timestamp_ms);
    esk_store_u32(block + AT_LAST_BYTES, (uint32_t)(end_position - index->last_position));
    esk_store_u32(block + AT_LAST_HEAD_CRC, index->last_head_crc);
    uint8_t *at = block + AT_ENTRIES;
    for (size_t i = first; i < index->count; i++, at += ESKI_INDEX_ENTRY_BYTES) {
        esk_store_u32(at, index->entries[i].offset_delta);
        esk_store_u32(at + 4, index->entries[i].position);
        esk_store_u64(at + 8, (uint64_t)index->entries[i].timestamp_ms);
    }
    saved->crc = esk_crc32c(saved->crc, block + AT_COUNT, size - AT_COUNT);
    esk_store_u32(block, saved->crc);
    buffer->size += size;
    saved->file_bytes += (uint32_t)buffer->size;
    saved->end_position = end_position;
}

/* Adds a block whose checksum is right. Returns false if its fields contradict each other. */
static bool add_block(struct esk_index *index, const uint8_t *block, size_t size) {
    uint64_t end_position = esk_load_u64(block + AT_END_POSITION);
    uint32_t last_bytes = esk_load_u32(block + AT_LAST_BYTES);
    if (last_bytes == 0 || end_position < index->saved.end_position + last_bytes) {
        return false;
    }
    index->last_position = end_position - last_bytes;
    index->last_head_crc = esk_load_u32(block + AT_LAST_HEAD_CRC);
    for (const uint8_t *at = block + AT_ENTRIES; at < block + size; at += ESKI_INDEX_ENTRY_BYTES) {
        uint32_t offset_delta = esk_load_u32(at), position = esk_load_u32(at + 4);
        bool follows = offset_delta == 0 && position == 0;
        if (index->count > 0) {
            const struct esk_index_entry *before = &index->entries[index->count - 1];
            follows = offset_delta > before->offset_delta && position > before->position;
        }
        if (!follows || position > index->last_position) {
            return false;
        }
        esk_index_add(index, offset_delta, position, (int64_t)esk_load_u64(at + 8));
    }
    int64_t largest_ms = (int64_t)esk_load_u64(block + AT_LARGEST_MS);
    bool is_sound = index->count > 0 && largest_ms >= index->timestamp_ms;
    index->timestamp_ms = largest_ms;
    return is_sound;
}

void esk_active_index_parse(struct esk_slice bytes, uint64_t group_id, uint64_t base_offset,
                            uint64_t bytes_end, struct esk_index *index) {
    uint8_t header[HEADER_BYTES];
    uint32_t crc = encode_header(header, group_id, base_offset);
    if (bytes.size < HEADER_BYTES || memcmp(bytes.data, header, HEADER_BYTES) != 0) {
        return;
    }
    for (size_t at = HEADER_BYTES; bytes.size - at >= AT_ENTRIES;) {
        const uint8_t *block = bytes.data + at;
        uint64_t size =
            AT_ENTRIES + (uint64_t)esk_load_u32(block + AT_COUNT) * ESKI_INDEX_ENTRY_BYTES;
        uint64_t end_position = esk_load_u64(block + AT_END_POSITION);
        if (size > bytes.size - at || end_position > bytes_end) {
            return;
        }
        crc = esk_crc32c(crc, block + AT_COUNT, size - AT_COUNT);
        if (crc != esk_load_u32(block)) {
            return;
        }
        if (!add_block(index, block, size)) {
            esk_index_fini(index);
            return;
        }
        at += size;
        index->saved = (struct esk_index_saved){end_position, (uint32_t)at, crc};
    }
}

/* --- Writing and loading the file --- */

static char *active_index_path(const struct esk_storage *storage, uint64_t group_id) {
    ESK_CLEANUP_FREE char *folder = eski_raft_group_path(storage, group_id);
    return esk_text_format("%s/active-index", folder);
}

void esk_active_index_remove(const struct esk_storage *storage, uint64_t group_id) {
    char *path = active_index_path(storage, group_id);
    struct esk_error ignored;
    (void)esk_path_remove(storage->platform, path, &ignored);
    free(path);
}

bool esk_active_index_write(const struct esk_storage *storage, uint64_t group_id, uint64_t position,
                            struct esk_slice bytes) {
    char *path = active_index_path(storage, group_id);
    struct esk_file *file = nullptr;
    struct esk_error error;
    unsigned flags = ESK_FILE_WRITE;
    if (position == 0) { /* After a truncation or a rename, ext4 would write the file at once. */
        esk_active_index_remove(storage, group_id);
        flags |= ESK_FILE_CREATE;
    }
    bool is_written = esk_file_open(storage->platform, path, flags, &file, &error) == ESK_OK &&
                      esk_file_write(file, &bytes, 1, position, &error) == ESK_OK;
    esk_file_close(file);
    free(path);
    return is_written;
}

void esk_active_index_load(const struct esk_segment *segment, uint64_t bytes_end,
                           struct esk_index *index) {
    if (segment->revision > 0 || bytes_end < esk_active_index_step_bytes(segment->storage)) {
        return;
    }
    char *path = active_index_path(segment->storage, segment->group_id);
    uint8_t *bytes = nullptr;
    size_t size = 0;
    if (esk_file_load(segment->storage->platform, path, ESKI_INDEX_FILE_BYTES_MAX, &bytes, &size,
                      nullptr) == ESK_OK) {
        esk_active_index_parse(esk_slice(bytes, size), segment->group_id, segment->base_offset,
                               bytes_end, index);
    }
    free(bytes);
    free(path);
}
