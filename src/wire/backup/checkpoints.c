/* SPDX-License-Identifier: Apache-2.0 */
/* The positions and names are those of docs/internals/format-journal.md. Like recovery, the reader
 * ends a file at its first invalid frame. */
#include "wire/backup/checkpoints.h"

#include "base/hash.h"
#include "base/min_max.h"
#include "model/codec.h"

#include <stdlib.h>

#define BLOCK_BYTES 4096 /* The file's header, and the unit of a frame's size. */
#define NUMBER_DIGITS 16
#define FRAME_BYTES_MAX (73u << 20)
#define FRAME_AT_CRC 4
#define FRAME_AT_SIZE 8
#define FRAME_AT_USED 12
#define FRAME_AT_FLAGS 16
#define FRAME_AT_FILE 24
#define FRAME_AT_POSITION 32
#define FRAME_HEADER_BYTES 72
#define FRAME_COMPRESSED 1
#define CONTENT_BYTES_MAX (2u << 20)
#define STATE_AT_REPLICA_COUNT 48
#define REPLICA_BYTES 9
#define CHECKPOINT_AT_SEGMENT 32

enum record_kind { ENTRY = 1, STATE = 4, CONSENSUS = 5, CHECKPOINT = 6 };

struct checkpoint {
    uint64_t base_offset, bytes;
};

/* Other kinds of record, such as a replica's deletion or replacement, void the checkpoint. */
static void read_record(struct esk_archive_checkpoints *checkpoints, uint8_t kind,
                        uint64_t group_id, struct esk_slice bytes) {
    if (kind == ENTRY || kind == CONSENSUS) {
        return;
    }
    struct esk_reader body = esk_reader(bytes);
    if (kind == STATE) {
        (void)esk_read_bytes(&body, STATE_AT_REPLICA_COUNT);
        (void)esk_read_bytes(&body, (size_t)esk_read_u8(&body) * REPLICA_BYTES);
    }
    (void)esk_read_bytes(&body, CHECKPOINT_AT_SEGMENT);
    struct checkpoint *checkpoint = esk_alloc(sizeof(*checkpoint));
    checkpoint->base_offset = esk_read_u64(&body);
    checkpoint->bytes = esk_read_u64(&body);
    if (body.failed || (kind != STATE && kind != CHECKPOINT)) {
        checkpoint->bytes = 0;
    }
    free(esk_u64_map_put(&checkpoints->by_group, group_id, checkpoint));
}

static bool read_frame(struct esk_archive_checkpoints *checkpoints, struct esk_slice frame) {
    const uint32_t used = esk_load_u32(frame.data + FRAME_AT_USED);
    if (used < FRAME_HEADER_BYTES || used > frame.size ||
        esk_crc32c(0, frame.data + FRAME_AT_SIZE, frame.size - FRAME_AT_SIZE) !=
            esk_load_u32(frame.data + FRAME_AT_CRC)) {
        return false;
    }
    struct esk_slice records =
        esk_slice(frame.data + FRAME_HEADER_BYTES, used - FRAME_HEADER_BYTES);
    struct esk_buffer content = {};
    bool is_valid = true;
    if (esk_load_u32(frame.data + FRAME_AT_FLAGS) == FRAME_COMPRESSED) {
        is_valid =
            esk_inflate(ESK_CODEC_ZSTD, records, CONTENT_BYTES_MAX, &content, nullptr) == ESK_OK;
        records = esk_buffer_slice(&content);
    }
    for (struct esk_reader reader = esk_reader(records);
         is_valid && esk_reader_left(&reader) > 0;) {
        const uint32_t size = esk_read_u32(&reader);
        const uint8_t kind = (uint8_t)(esk_read_u32(&reader) >> 24);
        const uint64_t group_id = esk_read_u64(&reader);
        const struct esk_slice body = esk_read_bytes(&reader, size);
        is_valid = !reader.failed;
        if (is_valid) {
            read_record(checkpoints, kind, group_id, body);
        }
    }
    esk_buffer_fini(&content);
    return is_valid;
}

/* Returns the size of the frame whose first block is buffered, or 0 if none begins there. */
static size_t frame_size(const struct esk_archive_checkpoints *checkpoints) {
    const uint8_t *head = checkpoints->frame.data;
    const uint32_t size = esk_load_u32(head + FRAME_AT_SIZE);
    const bool is_frame = memcmp(head, "ESKF", 4) == 0 && size % BLOCK_BYTES == 0 &&
                          size <= FRAME_BYTES_MAX &&
                          esk_load_u64(head + FRAME_AT_FILE) == checkpoints->file_number &&
                          esk_load_u64(head + FRAME_AT_POSITION) == checkpoints->frame_position;
    return is_frame ? size : 0;
}

/* Takes the bytes at `position`. What lies between the earlier bytes and these is zero. */
static void read_bytes(struct esk_archive_checkpoints *checkpoints, uint64_t position,
                       struct esk_slice bytes) {
    static const uint8_t zeros[BLOCK_BYTES];
    struct esk_buffer *frame = &checkpoints->frame;
    while (checkpoints->is_reading) {
        const size_t wanted = frame->size < BLOCK_BYTES ? BLOCK_BYTES : frame_size(checkpoints);
        const uint64_t next = checkpoints->frame_position + frame->size;
        if (wanted <= frame->size) {
            checkpoints->is_reading =
                wanted > 0 && read_frame(checkpoints, esk_buffer_slice(frame));
            checkpoints->frame_position = next;
            frame->size = 0;
        } else if (next < position) {
            esk_buffer_append(
                frame, zeros,
                ESK_MIN(ESK_MIN(wanted - frame->size, sizeof zeros), position - next));
        } else if (next - position < bytes.size) {
            const size_t skipped = (size_t)(next - position);
            esk_buffer_append(frame, bytes.data + skipped,
                              ESK_MIN(wanted - frame->size, bytes.size - skipped));
        } else {
            return;
        }
    }
}

static void forget_groups(struct esk_archive_checkpoints *checkpoints) {
    size_t position = 0;
    for (void *value; esk_u64_map_next(&checkpoints->by_group, &position, nullptr, &value);) {
        free(value);
    }
    esk_u64_map_fini(&checkpoints->by_group);
    checkpoints->by_group = (struct esk_u64_map){};
}

static bool ends_with(struct esk_slice path, const char *ending) {
    return path.size >= strlen(ending) &&
           memcmp(path.data + path.size - strlen(ending), ending, strlen(ending)) == 0;
}

static void begin_file(struct esk_archive_checkpoints *checkpoints,
                       const struct esk_archive_frame *file) {
    const size_t name_size = NUMBER_DIGITS + strlen(".journal");
    checkpoints->is_past_journals |= ends_with(file->bytes, ".segment");
    if (!ends_with(file->bytes, ".journal") || file->bytes.size < name_size) {
        return;
    }
    if (checkpoints->is_past_journals) {
        forget_groups(checkpoints);
    }
    char digits[NUMBER_DIGITS + 1] = "";
    memcpy(digits, file->bytes.data + file->bytes.size - name_size, NUMBER_DIGITS);
    checkpoints->file_number = strtoull(digits, nullptr, 16);
    checkpoints->file_size = file->number;
    checkpoints->frame_position = BLOCK_BYTES;
    checkpoints->frame.size = 0;
    checkpoints->is_past_journals = false;
    checkpoints->is_reading = true;
}

void esk_archive_checkpoints_frame(struct esk_archive_checkpoints *checkpoints,
                                   const struct esk_archive_frame *frame) {
    if (frame->kind == ESK_ARCHIVE_DATA) {
        read_bytes(checkpoints, frame->number, frame->bytes);
        return;
    }
    read_bytes(checkpoints, checkpoints->file_size, (struct esk_slice){});
    checkpoints->is_reading = false;
    if (frame->kind == ESK_ARCHIVE_FILE) {
        begin_file(checkpoints, frame);
    }
}

uint64_t esk_archive_checkpoints_bytes(const struct esk_archive_checkpoints *checkpoints,
                                       uint64_t group_id, uint64_t base_offset) {
    const struct checkpoint *checkpoint = esk_u64_map_get(&checkpoints->by_group, group_id);
    return checkpoint != nullptr && checkpoint->base_offset == base_offset ? checkpoint->bytes : 0;
}

void esk_archive_checkpoints_fini(struct esk_archive_checkpoints *checkpoints) {
    forget_groups(checkpoints);
    esk_buffer_fini(&checkpoints->frame);
}
