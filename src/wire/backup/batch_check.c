/* SPDX-License-Identifier: Apache-2.0 */
/* The positions and names are those of docs/internals/format-segment.md. */
#include "wire/backup/batch_check.h"

#include "base/hash.h"
#include "base/min_max.h"

#include <stdlib.h>

#define SEGMENT_HEADER_BYTES 4096
#define OFFSET_DIGITS 20
#define GROUP_DIGITS 16
#define INDEX_AT_VERSION 8
#define INDEX_AT_BYTES 40
#define INDEX_AT_REVISION 60

static void end_batch(struct esk_batch_check *check) {
    struct eski_checked_file *file = &check->file;
    if (check->crc != esk_load_u32(check->head + ESK_BATCH_AT_CRC)) {
        file->has_bad_batch = true;
    } else if (file->has_bad_batch) {
        file->is_damaged = true;
    } else {
        file->batch_bytes = file->position - SEGMENT_HEADER_BYTES;
    }
    check->head_size = 0;
}

static void begin_batch(struct esk_batch_check *check) {
    struct eski_checked_file *file = &check->file;
    struct esk_batch_header header;
    const uint64_t start = file->position - ESK_BATCH_HEADER_BYTES;
    const bool allows_gap = file->revision > 0 || start == SEGMENT_HEADER_BYTES;
    file->is_finished =
        esk_batch_parse_stored(check->head, file->size - start, &header) != nullptr ||
        (uint64_t)header.base_offset < check->next_offset ||
        ((uint64_t)header.base_offset > check->next_offset && !allows_gap);
    if (!file->is_finished) {
        check->next_offset = esk_batch_end_offset(&header);
        check->left_bytes = header.size_bytes - ESK_BATCH_HEADER_BYTES;
        check->crc = esk_crc32c(0, check->head + ESK_BATCH_AT_ATTRIBUTES,
                                ESK_BATCH_HEADER_BYTES - ESK_BATCH_AT_ATTRIBUTES);
    }
}

static void read_segment(struct esk_batch_check *check, struct esk_slice bytes) {
    struct eski_checked_file *file = &check->file;
    for (size_t at = 0, size; at < bytes.size && !file->is_finished; at += size) {
        if (file->position < SEGMENT_HEADER_BYTES) {
            size = ESK_MIN(bytes.size - at, SEGMENT_HEADER_BYTES - file->position);
            file->position += size;
            continue;
        }
        const bool is_in_head = check->head_size < ESK_BATCH_HEADER_BYTES;
        size = ESK_MIN(bytes.size - at,
                       is_in_head ? ESK_BATCH_HEADER_BYTES - check->head_size : check->left_bytes);
        file->position += size;
        if (is_in_head) {
            memcpy(check->head + check->head_size, bytes.data + at, size);
            check->head_size += size;
        } else {
            check->crc = esk_crc32c(check->crc, bytes.data + at, size);
            check->left_bytes -= size;
        }
        if (is_in_head && check->head_size == ESK_BATCH_HEADER_BYTES) {
            begin_batch(check);
        }
        if (!file->is_finished && check->head_size == ESK_BATCH_HEADER_BYTES &&
            check->left_bytes == 0) {
            end_batch(check);
        }
    }
}

/* Reads the zeros that the archive leaves out, up to `position`. A segment is far below 4 GiB. */
static void read_zeros(struct esk_batch_check *check, uint64_t position) {
    static const uint8_t zeros[4096];
    struct eski_checked_file *file = &check->file;
    while (file->position < ESK_MIN(position, UINT32_MAX) && !file->is_finished) {
        read_segment(check, esk_slice(zeros, ESK_MIN(sizeof zeros, position - file->position)));
    }
}

static void read_index(struct eski_checked_file *file, struct esk_slice bytes) {
    uint8_t head[INDEX_AT_REVISION + sizeof(uint32_t)] = {0};
    memcpy(head, bytes.data, ESK_MIN(bytes.size, sizeof head));
    file->batch_bytes = esk_load_u64(head + INDEX_AT_BYTES);
    file->revision =
        esk_load_u32(head + INDEX_AT_VERSION) > 1 ? esk_load_u32(head + INDEX_AT_REVISION) : 0;
}

static bool is_cut_short(const struct eski_checked_file *segment,
                         const struct eski_checked_file *index) {
    return segment->kind == ESKI_FILE_SEGMENT && index->kind == ESKI_FILE_INDEX &&
           !segment->is_damaged && segment->stem_size == index->stem_size &&
           memcmp(segment->path, index->path, index->stem_size) == 0 &&
           segment->revision == index->revision && segment->batch_bytes < index->batch_bytes;
}

static void end_file(struct esk_batch_check *check) {
    const struct eski_checked_file *file = &check->file, *previous = &check->previous;
    if (file->kind == ESKI_FILE_SEGMENT) {
        read_zeros(check, file->size);
    }
    check->file.is_damaged |= file->batch_bytes < file->durable_bytes;
    if (file->is_damaged || is_cut_short(file, previous)) {
        esk_buffer_format(&check->damaged, "%s\n", file->path);
    } else if (is_cut_short(previous, file)) {
        esk_buffer_format(&check->damaged, "%s\n", previous->path);
    }
    if (file->kind != ESKI_FILE_OTHER) {
        check->previous = *file;
    }
    check->file = (struct eski_checked_file){0};
}

/* The checkpoint describes only a segment in the group's own folder, not one that is being copied.
 */
static uint64_t durable_bytes(const struct esk_batch_check *check, const char *name) {
    const size_t folder_size = strlen("groups/") + GROUP_DIGITS + 1;
    if ((size_t)(name - check->file.path) < folder_size ||
        strncmp(name - folder_size, "groups/", strlen("groups/")) != 0) {
        return 0;
    }
    const uint64_t group_id = strtoull(name - GROUP_DIGITS - 1, nullptr, 16);
    return esk_archive_checkpoints_bytes(&check->checkpoints, group_id, check->next_offset);
}

static void begin_file(struct esk_batch_check *check, const struct esk_archive_frame *frame) {
    struct eski_checked_file *file = &check->file;
    memcpy(file->path, frame->bytes.data, ESK_MIN(frame->bytes.size, sizeof file->path - 1));
    const char *name = strrchr(file->path, '/');
    if (name == nullptr || strspn(++name, "0123456789") != OFFSET_DIGITS ||
        name[OFFSET_DIGITS] != '.') {
        return;
    }
    const char *ending = strrchr(name, '.');
    file->kind = strcmp(ending, ".segment") == 0 ? ESKI_FILE_SEGMENT
                 : strcmp(ending, ".index") == 0 ? ESKI_FILE_INDEX
                                                 : ESKI_FILE_OTHER;
    file->stem_size = (size_t)(name - file->path) + OFFSET_DIGITS;
    file->revision = (uint32_t)strtoul(name + OFFSET_DIGITS + 1, nullptr, 16);
    file->size = frame->number;
    check->head_size = 0;
    check->next_offset = strtoull(name, nullptr, 10);
    if (file->kind == ESKI_FILE_SEGMENT && file->revision == 0) {
        file->durable_bytes = durable_bytes(check, name);
    }
}

void esk_batch_check_frame(struct esk_batch_check *check, const struct esk_archive_frame *frame) {
    esk_archive_checkpoints_frame(&check->checkpoints, frame);
    if (frame->kind != ESK_ARCHIVE_DATA) {
        end_file(check);
    }
    if (frame->kind == ESK_ARCHIVE_FILE) {
        begin_file(check, frame);
    } else if (check->file.kind == ESKI_FILE_SEGMENT) {
        read_zeros(check, frame->number);
        read_segment(check, frame->bytes);
    } else if (check->file.kind == ESKI_FILE_INDEX && frame->number == 0 && frame->bytes.size > 0) {
        read_index(&check->file, frame->bytes);
    }
}

void esk_batch_check_fini(struct esk_batch_check *check) {
    esk_buffer_fini(&check->damaged);
    esk_archive_checkpoints_fini(&check->checkpoints);
}
