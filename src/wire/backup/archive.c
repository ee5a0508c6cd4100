/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the backup file format. The reader buffers one frame at a time and checks the frame's
 * checksum, kind and position before it calls the visitor. */
#include "wire/backup/archive.h"

#include "base/assert.h"
#include "base/compression_magic.h"
#include "base/hash.h"
#include "base/min_max.h"

#include <inttypes.h>

#define MAGIC "ESKBACKP"
#define MAGIC_BYTES 8
#define PREAMBLE_BYTES 12

enum { AT_CHECKSUM = 0, AT_KIND = 4, AT_SIZE = 8, AT_NUMBER = 12, HEAD_BYTES = 20 };

void esk_archive_write(const struct esk_archive_frame *frame, uint32_t *checksum,
                       struct esk_buffer *out) {
    ESK_ASSERT(frame->bytes.size <= ESK_ARCHIVE_BYTES_MAX);
    size_t size = HEAD_BYTES + frame->bytes.size;
    uint8_t *at = esk_buffer_grow(out, size);
    esk_store_u32(at + AT_KIND, frame->kind);
    esk_store_u32(at + AT_SIZE, (uint32_t)frame->bytes.size);
    esk_store_u64(at + AT_NUMBER, frame->number);
    if (frame->bytes.size) {
        memcpy(at + HEAD_BYTES, frame->bytes.data, frame->bytes.size);
    }
    *checksum = esk_crc32c(*checksum, at + AT_KIND, size - AT_KIND);
    esk_store_u32(at + AT_CHECKSUM, *checksum);
    out->size += size;
}

void esk_archive_begin(uint32_t version, uint64_t total_bytes, int64_t time_ms, uint32_t *checksum,
                       struct esk_buffer *out) {
    uint8_t time[sizeof(int64_t)];
    esk_store_u64(time, (uint64_t)time_ms);
    esk_buffer_append_text(out, MAGIC);
    esk_buffer_u32(out, version);
    *checksum = 0;
    esk_archive_write(
        &(struct esk_archive_frame){ESK_ARCHIVE_BEGIN, total_bytes, esk_slice(time, sizeof(time))},
        checksum, out);
}

void esk_archive_write_file(const char *name, struct esk_slice content, uint32_t *checksum,
                            struct esk_buffer *out) {
    esk_archive_write(
        &(struct esk_archive_frame){ESK_ARCHIVE_FILE, content.size, esk_slice_text(name)}, checksum,
        out);
    for (size_t at = 0; at < content.size; at += (size_t)ESK_ARCHIVE_BYTES_MAX) {
        size_t left = content.size - at;
        const struct esk_slice bytes = {content.data + at,
                                        ESK_MIN(left, (size_t)ESK_ARCHIVE_BYTES_MAX)};
        esk_archive_write(&(struct esk_archive_frame){ESK_ARCHIVE_DATA, at, bytes}, checksum, out);
    }
}

void esk_archive_reader_init(struct esk_archive_reader *reader) {
    *reader = (struct esk_archive_reader){0};
    esk_buffer_init(&reader->pending);
}

void esk_archive_reader_fini(struct esk_archive_reader *reader) {
    esk_buffer_fini(&reader->pending);
}

static enum esk_err refuse_as_damaged(const struct esk_archive_reader *reader, const char *why,
                                      struct esk_error *error) {
    return esk_fail(error, ESK_ERR_CORRUPT, "the backup is damaged at byte %" PRIu64 ": %s",
                    reader->position, why);
}

/* Returns whether `name` is a safe relative path: no component is empty or begins with a dot. */
static bool is_name(struct esk_slice name) {
    uint8_t before = '/';
    for (size_t i = 0; i < name.size; before = name.data[i++]) {
        if (name.data[i] == '\0' ||
            (before == '/' && (name.data[i] == '/' || name.data[i] == '.'))) {
            return false;
        }
    }
    return before != '/' && name.size <= ESK_ARCHIVE_NAME_BYTES_MAX;
}

static bool may_follow(const struct esk_archive_reader *reader,
                       const struct esk_archive_frame *frame) {
    if (reader->last_kind == 0) {
        return frame->kind == ESK_ARCHIVE_BEGIN && frame->bytes.size == sizeof(int64_t);
    }
    if (frame->kind == ESK_ARCHIVE_FOLDER || frame->kind == ESK_ARCHIVE_FILE) {
        return is_name(frame->bytes) && frame->number <= INT64_MAX;
    }
    if (frame->kind == ESK_ARCHIVE_DATA) {
        return frame->number >= reader->file_position && frame->number < reader->file_size &&
               frame->bytes.size <= reader->file_size - frame->number;
    }
    return frame->kind == ESK_ARCHIVE_END || frame->kind == ESK_ARCHIVE_FAILED;
}

/* No checksum covers the version, but the names show which version was written. */
static bool fits_version(const struct esk_archive_reader *reader,
                         const struct esk_archive_frame *frame) {
    const size_t size = strlen(ESK_ARCHIVE_PARTS_FOLDER);
    if ((frame->kind != ESK_ARCHIVE_FOLDER && frame->kind != ESK_ARCHIVE_FILE) ||
        esk_slice_equal(frame->bytes, esk_slice_text(ESK_ARCHIVE_MISSING_FILE))) {
        return true;
    }
    bool is_part =
        frame->bytes.size >= size && memcmp(frame->bytes.data, ESK_ARCHIVE_PARTS_FOLDER, size) == 0;
    return is_part == (reader->version == ESK_ARCHIVE_VERSION_CLUSTER);
}

static void count_frame(struct esk_archive_reader *reader, const struct esk_archive_frame *frame) {
    bool is_data = frame->kind == ESK_ARCHIVE_DATA;
    uint64_t reached = is_data ? frame->number + frame->bytes.size : reader->file_size;
    reader->done_bytes += reached - reader->file_position;
    reader->file_position = is_data ? reached : 0;
    if (!is_data) {
        reader->file_size = frame->kind == ESK_ARCHIVE_FILE ? frame->number : 0;
    }
    if (frame->kind == ESK_ARCHIVE_BEGIN) {
        reader->total_bytes = frame->number;
        reader->time_ms = (int64_t)esk_load_u64(frame->bytes.data);
    }
    reader->file_count += frame->kind == ESK_ARCHIVE_FILE;
    reader->last_kind = frame->kind;
}

static enum esk_err take_frame(struct esk_archive_reader *reader, struct esk_error *error) {
    const uint8_t *at = reader->pending.data;
    const struct esk_archive_frame frame = {
        .kind = esk_load_u32(at + AT_KIND),
        .number = esk_load_u64(at + AT_NUMBER),
        .bytes = esk_slice(at + HEAD_BYTES, reader->pending.size - HEAD_BYTES),
    };
    reader->checksum = esk_crc32c(reader->checksum, at + AT_KIND, reader->pending.size - AT_KIND);
    if (reader->checksum != esk_load_u32(at + AT_CHECKSUM)) {
        return refuse_as_damaged(reader, "a checksum is wrong", error);
    }
    if (!may_follow(reader, &frame)) {
        return refuse_as_damaged(reader, "a frame has a wrong kind, name or position", error);
    }
    if (!fits_version(reader, &frame)) {
        return esk_fail(error, ESK_ERR_CORRUPT,
                        "the backup is damaged at byte %d: version %" PRIu32
                        " does not match its contents",
                        PREAMBLE_BYTES - 1, reader->version);
    }
    if (frame.kind == ESK_ARCHIVE_FAILED) {
        return esk_fail(error, ESK_ERR_UNAVAILABLE, "the broker aborted the backup: %.*s",
                        (int)frame.bytes.size, (const char *)frame.bytes.data);
    }
    count_frame(reader, &frame);
    return reader->visit ? reader->visit(reader, &frame, error) : ESK_OK;
}

static enum esk_err take_preamble(struct esk_archive_reader *reader, struct esk_error *error) {
    const uint8_t *at = reader->pending.data;
    uint32_t version = reader->version = esk_load_u32(at + MAGIC_BYTES);
    const char *packer = esk_compression_detect(esk_slice(at, PREAMBLE_BYTES));
    if (packer) {
        return esk_fail(error, ESK_ERR_CORRUPT, "it is compressed; unpack it with %s -dc", packer);
    }
    if (memcmp(at, MAGIC, MAGIC_BYTES) != 0) {
        return esk_fail(error, ESK_ERR_CORRUPT, "it is not an Esker backup");
    }
    return version == ESK_ARCHIVE_VERSION_FOLDER || version == ESK_ARCHIVE_VERSION_CLUSTER
               ? ESK_OK
               : esk_fail(error, ESK_ERR_VERSION,
                          "the backup has version %" PRIu32
                          ", and this program reads up to %d; use the release that wrote it",
                          version, ESK_ARCHIVE_VERSION_CLUSTER);
}

/* Returns the full size of the pending preamble or frame. While a frame's header is incomplete,
 * returns the size of the header. */
static uint64_t whole_size(const struct esk_archive_reader *reader) {
    if (reader->position == 0) {
        return PREAMBLE_BYTES;
    }
    return reader->pending.size < HEAD_BYTES
               ? HEAD_BYTES
               : HEAD_BYTES + (uint64_t)esk_load_u32(reader->pending.data + AT_SIZE);
}

enum esk_err esk_archive_feed(struct esk_archive_reader *reader, struct esk_slice bytes,
                              struct esk_error *error) {
    struct esk_buffer *pending = &reader->pending;
    enum esk_err err = ESK_OK;
    while (bytes.size && err == ESK_OK) {
        if (reader->last_kind == ESK_ARCHIVE_END) {
            return refuse_as_damaged(reader, "there are extra bytes after its end", error);
        }
        if (whole_size(reader) > HEAD_BYTES + ESK_ARCHIVE_BYTES_MAX) {
            return refuse_as_damaged(reader, "a frame is too large", error);
        }
        size_t size = whole_size(reader) - pending->size;
        size = ESK_MIN(size, bytes.size);
        esk_buffer_append(pending, bytes.data, size);
        bytes = esk_slice(bytes.data + size, bytes.size - size);
        if (pending->size == whole_size(reader)) {
            err = reader->position ? take_frame(reader, error) : take_preamble(reader, error);
            reader->position += pending->size;
            pending->size = 0;
        }
    }
    return err;
}

enum esk_err esk_archive_finish(const struct esk_archive_reader *reader, struct esk_error *error) {
    return reader->last_kind == ESK_ARCHIVE_END
               ? ESK_OK
               : esk_fail(error, ESK_ERR_CORRUPT,
                          "the backup is cut off after %" PRIu64
                          " bytes; copy it again, or make a new backup",
                          reader->position + reader->pending.size);
}
