/* SPDX-License-Identifier: Apache-2.0 */
/* Writes copies of segments to <data-dir>/lost, and leaves the originals as they are. */
#include "storage/repair/set_aside.h"

#include "storage/segment/segment_private.h"

#include <stdlib.h>

#define PIECE_BYTES (256u << 10)

struct target {
    const struct esk_storage *storage;
    uint64_t group_id;
    char *data, *lost, *folder;
};

/* Copies the readable batch bytes of the file at `path`, each to the same position in `to`. */
static enum esk_err copy_batches(struct esk_platform *platform, const char *path, uint64_t bytes,
                                 struct esk_file *to, struct esk_error *error) {
    struct esk_file *from = nullptr;
    enum esk_err err = esk_file_open(platform, path, ESK_FILE_READ, &from, error);
    if (err != ESK_OK) {
        return err == ESK_ERR_NOT_FOUND || err == ESK_ERR_IO ? ESK_OK : err;
    }
    uint8_t *piece = esk_alloc_uninitialized(PIECE_BYTES);
    for (uint64_t done = 0; err == ESK_OK && done < bytes; done += PIECE_BYTES) {
        uint64_t at = ESK_SEGMENT_HEADER_BYTES + done;
        size_t size = bytes - done < PIECE_BYTES ? (size_t)(bytes - done) : PIECE_BYTES;
        if (esk_file_read(from, piece, size, at, 0, &size, nullptr) == ESK_OK && size > 0) {
            const struct esk_slice slice = esk_slice(piece, size);
            err = esk_file_write(to, &slice, 1, at, error);
        }
    }
    free(piece);
    esk_file_close(from);
    return err;
}

static enum esk_err write_copy(const struct target *target, const struct esk_segment_copy *copy,
                               struct esk_error *error) {
    static const uint8_t end_mark[ESKI_END_MARK_BYTES];
    struct esk_platform *platform = target->storage->platform;
    uint8_t header[ESK_SEGMENT_HEADER_BYTES];
    eski_segment_header_encode(header, &(struct eski_segment_header){
                                           .generation = 1,
                                           .group_id = target->group_id,
                                           .base_offset = copy->base_offset,
                                           .use = ESKI_USE_SEGMENT,
                                           .revision = copy->revision,
                                       });
    const struct esk_slice head = esk_slice(header, sizeof(header));
    const struct esk_slice tail[] = {esk_buffer_slice(&copy->unapplied),
                                     esk_slice(end_mark, sizeof(end_mark))};
    const size_t skipped = copy->unapplied.size == 0;
    char *from =
        eski_segment_path(target->storage, target->group_id, copy->base_offset, copy->revision);
    char *to = esk_text_format("%s%s", target->folder, strrchr(from, '/'));
    struct esk_file *file = nullptr;
    const unsigned flags = ESK_FILE_WRITE | ESK_FILE_CREATE | ESK_FILE_EXCLUSIVE;
    enum esk_err err = esk_file_open(platform, to, flags, &file, error);
    if (err == ESK_OK) {
        err = esk_file_write(file, &head, 1, 0, error);
        err = err == ESK_OK ? copy_batches(platform, from, copy->file_bytes, file, error) : err;
        if (err == ESK_OK) {
            err = esk_file_write(file, tail + skipped, 2 - skipped,
                                 ESK_SEGMENT_HEADER_BYTES + copy->file_bytes, error);
        }
        err = err == ESK_OK ? eski_file_sync(file, to, error) : err;
        esk_file_close(file);
    }
    free(to);
    free(from);
    return err;
}

/* A copy that filled the disk would make other writers spend the ballast. */
static enum esk_err check_space(const struct target *target, const struct esk_segment_copy *copies,
                                size_t count, struct esk_error *error) {
    uint64_t bytes = 0;
    uint64_t free_bytes, total_bytes;
    for (size_t i = 0; i < count; i++) {
        bytes += ESK_SEGMENT_HEADER_BYTES + copies[i].file_bytes + copies[i].unapplied.size;
    }
    enum esk_err err = esk_path_space(target->storage->platform, target->storage->folder,
                                      &free_bytes, &total_bytes, error);
    return err == ESK_OK && free_bytes < bytes
               ? esk_fail(error, ESK_ERR_NO_SPACE, "%s has no room for %" PRIu64 " bytes",
                          target->lost, bytes)
               : err;
}

static enum esk_err remove_copy(void *context, const char *name, bool) {
    const struct target *target = context;
    char *path = esk_text_format("%s/%s", target->folder, name);
    (void)esk_path_remove(target->storage->platform, path, nullptr);
    free(path);
    return ESK_OK;
}

static enum esk_err stop_at_any(void *, const char *, bool) {
    return ESK_ERR_CONFLICT;
}

/* Creates the folder. It must hold no files, because all its files are removed after an error. */
static enum esk_err make_folder(const struct target *target, struct esk_error *error) {
    struct esk_platform *platform = target->storage->platform;
    enum esk_err err = esk_folder_make(platform, target->lost, error);
    err = err == ESK_OK ? esk_folder_make(platform, target->folder, error) : err;
    err = err == ESK_OK ? esk_folder_list(platform, target->folder, stop_at_any, nullptr, error)
                        : err;
    if (err == ESK_ERR_CONFLICT) {
        return esk_fail(error, err, "%s already exists", target->folder);
    }
    err = err == ESK_OK ? eski_storage_folder_sync(platform, target->data, error) : err;
    return err == ESK_OK ? eski_storage_folder_sync(platform, target->lost, error) : err;
}

enum esk_err esk_segment_files_set_aside(const struct esk_storage *storage, uint64_t group_id,
                                         const struct esk_segment_copy *copies, size_t count,
                                         struct esk_error *error) {
    struct esk_platform *platform = storage->platform;
    struct target target = {storage, group_id, esk_folder_of(storage->folder), nullptr, nullptr};
    target.lost = esk_text_format("%s/lost", target.data);
    target.folder =
        esk_text_format("%s/%016" PRIx64 "-%" PRId64, target.lost, group_id, esk_wall_ms(platform));
    enum esk_err err = check_space(&target, copies, count, error);
    err = err == ESK_OK ? make_folder(&target, error) : err;
    if (err == ESK_OK) {
        for (size_t i = 0; err == ESK_OK && i < count; i++) {
            err = write_copy(&target, &copies[i], error);
        }
        err = err == ESK_OK ? eski_storage_folder_sync(platform, target.folder, error) : err;
        if (err != ESK_OK) {
            (void)esk_folder_list(platform, target.folder, remove_copy, &target, nullptr);
            (void)esk_path_remove(platform, target.folder, nullptr);
        }
    }
    free(target.folder);
    free(target.lost);
    free(target.data);
    return err;
}
