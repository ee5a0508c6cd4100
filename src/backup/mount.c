/* SPDX-License-Identifier: Apache-2.0 */
/* Reads an archive once, and maps each frame of data into its file; see mount.h. */
#include "backup/mount.h"

#include "base/list.h"
#include "platform/overlay.h"
#include "wire/backup/archive.h"

#define READ_BYTES (1u << 20)

struct mounting {
    struct esk_archive_reader reader;
    struct esk_platform *overlay;
    const char *path;
    struct esk_file *file; /* The file that the last frames describe. */
};

static enum esk_err map_frame(struct esk_archive_reader *reader,
                              const struct esk_archive_frame *frame, struct esk_error *error) {
    struct mounting *mounting = ESK_CONTAINER(reader, struct mounting, reader);
    if (frame->kind == ESK_ARCHIVE_DATA) {
        esk_overlay_map(mounting->file, frame->number, frame->bytes.size, mounting->path,
                        reader->position + reader->pending.size - frame->bytes.size);
        return ESK_OK;
    }
    esk_file_close(mounting->file);
    mounting->file = nullptr;
    if (frame->kind != ESK_ARCHIVE_FOLDER && frame->kind != ESK_ARCHIVE_FILE) {
        return ESK_OK;
    }
    ESK_CLEANUP_FREE char *path = esk_text_format("%s/%.*s", mounting->path, (int)frame->bytes.size,
                                                  (const char *)frame->bytes.data);
    if (frame->kind == ESK_ARCHIVE_FOLDER) {
        return esk_folder_make(mounting->overlay, path, error);
    }
    enum esk_err err = esk_file_open(mounting->overlay, path,
                                     ESK_FILE_WRITE | ESK_FILE_CREATE | ESK_FILE_EXCLUSIVE,
                                     &mounting->file, error);
    return err ? err : esk_file_truncate(mounting->file, frame->number, error);
}

enum esk_err esk_backup_mount(struct esk_platform *overlay, const char *path, int64_t *time_ms,
                              struct esk_error *error) {
    struct mounting mounting = {.overlay = overlay, .path = path};
    ESK_CLEANUP_FREE uint8_t *block = esk_alloc_uninitialized(READ_BYTES);
    struct esk_file *archive = nullptr;
    size_t got = READ_BYTES;
    esk_archive_reader_init(&mounting.reader);
    mounting.reader.visit = map_frame;
    esk_overlay_cover(overlay, path, true);
    enum esk_err err = esk_file_open(overlay->inner, path, ESK_FILE_READ, &archive, error);
    for (uint64_t position = 0; err == ESK_OK && got == READ_BYTES; position += got) {
        err = esk_file_read(archive, block, READ_BYTES, position, 0, &got, error);
        err = err ? err : esk_archive_feed(&mounting.reader, esk_slice(block, got), error);
    }
    err = err ? err : esk_archive_finish(&mounting.reader, error);
    *time_ms = mounting.reader.time_ms;
    esk_file_close(mounting.file);
    esk_file_close(archive);
    esk_archive_reader_fini(&mounting.reader);
    return err;
}
