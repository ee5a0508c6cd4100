/* SPDX-License-Identifier: Apache-2.0 */
/* Unpacks an archive into restore.tmp, then moves its files into the data directory. */
#include "backup/unpack.h"

#include "backup/cluster.h"
#include "backup/image_private.h"
#include "base/list.h"
#include "observe/progress.h"
#include "runtime/data_directory.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define STAGE "restore.tmp"

struct unpacking {
    struct esk_archive_reader reader;
    struct esk_platform *platform;
    const char *data_folder;
    char *stage;
    struct esk_file *file; /* The file being written. */
    struct esk_buffer *missing;
    bool is_in_missing; /* The archive's current file is the list of missing partitions. */
    struct esk_error *error;
};

enum esk_err esk_backup_check_unpacked(const char *data_folder, struct esk_error *error) {
    char *stage = esk_text_format("%s/" STAGE, data_folder);
    char *parts = esk_text_format("%s/" ESK_BACKUP_PARTS_FOLDER, data_folder);
    struct stat status;
    bool is_there = esk_path_stat(stage, &status) == 0 || esk_path_stat(parts, &status) == 0;
    free(parts);
    free(stage);
    return is_there ? esk_fail(error, ESK_ERR_CONFLICT,
                               "a restore into %s has not finished; if none is running, empty the "
                               "directory and restore again",
                               data_folder)
                    : ESK_OK;
}

enum esk_err esk_backup_finish_restore(struct esk_platform *platform, const char *data_folder,
                                       struct esk_error *error) {
    char *parts = esk_text_format("%s/" ESK_BACKUP_PARTS_FOLDER, data_folder);
    char *stage = esk_text_format("%s/" STAGE, data_folder);
    eski_tree_remove(parts);
    enum esk_err err = esk_path_remove(platform, stage, error);
    free(stage);
    free(parts);
    err = err ? err : esk_folder_sync(platform, data_folder, error);
    return err ? err : esk_backup_check_unpacked(data_folder, error);
}

static enum esk_err refuse_entry(void *context, const char *name, bool is_folder) {
    const struct unpacking *unpacking = context;
    return is_folder && strcmp(name, "lost+found") == 0
               ? ESK_OK
               : esk_fail(unpacking->error, ESK_ERR_CONFLICT,
                          "%s is not empty (it has %s); restore into an empty directory",
                          unpacking->data_folder, name);
}

static enum esk_err make_stage(struct unpacking *unpacking) {
    struct esk_platform *platform = unpacking->platform;
    struct esk_error *error = unpacking->error;
    enum esk_err err = esk_folder_make(platform, unpacking->data_folder, error);
    err = err ? err
              : esk_folder_list(platform, unpacking->data_folder, refuse_entry, unpacking, error);
    /* An existing folder is an error, which excludes a concurrent restore. */
    if (err == ESK_OK && esk_path_mkdir(unpacking->stage, 0700) != 0) {
        err = esk_fail_errno(error, ESK_ERR_IO, errno, "%s", unpacking->stage);
    }
    return err ? err : esk_folder_sync(platform, unpacking->data_folder, error);
}

static enum esk_err unpack_frame(struct esk_archive_reader *reader,
                                 const struct esk_archive_frame *frame, struct esk_error *error) {
    struct unpacking *unpacking = ESK_CONTAINER(reader, struct unpacking, reader);
    if (frame->kind == ESK_ARCHIVE_DATA) {
        if (unpacking->is_in_missing) {
            esk_buffer_append(unpacking->missing, frame->bytes.data, frame->bytes.size);
        }
        return esk_file_write(unpacking->file, &frame->bytes, 1, frame->number, error);
    }
    enum esk_err err = unpacking->file ? esk_file_sync(unpacking->file, error) : ESK_OK;
    esk_file_close(unpacking->file);
    unpacking->file = nullptr;
    unpacking->is_in_missing =
        esk_slice_equal(frame->bytes, esk_slice_text(ESK_ARCHIVE_MISSING_FILE));
    if (err || (frame->kind != ESK_ARCHIVE_FOLDER && frame->kind != ESK_ARCHIVE_FILE)) {
        return err;
    }
    char *path = esk_text_format("%s/%.*s", unpacking->stage, (int)frame->bytes.size,
                                 (const char *)frame->bytes.data);
    if (frame->kind == ESK_ARCHIVE_FOLDER) {
        err = esk_folder_make(unpacking->platform, path, error);
    } else {
        err = esk_file_open(unpacking->platform, path,
                            ESK_FILE_WRITE | ESK_FILE_CREATE | ESK_FILE_EXCLUSIVE, &unpacking->file,
                            error);
        err = err ? err : esk_file_truncate(unpacking->file, frame->number, error);
    }
    free(path);
    return err;
}

static enum esk_err unpack_all(struct unpacking *unpacking, int fd) {
    struct esk_error *error = unpacking->error;
    uint8_t *block = eski_block_create();
    enum esk_err err = ESK_OK;
    for (ssize_t count; err == ESK_OK && (count = read(fd, block, ESKI_BLOCK_BYTES)) != 0;) {
        err = count < 0
                  ? esk_fail_errno(error, ESK_ERR_IO, errno, "read")
                  : esk_archive_feed(&unpacking->reader, esk_slice(block, (size_t)count), error);
    }
    free(block);
    esk_file_close(unpacking->file);
    return err ? err : esk_archive_finish(&unpacking->reader, error);
}

static enum esk_err move_up(void *context, const char *name, bool) {
    const struct unpacking *unpacking = context;
    char *from = esk_text_format("%s/%s", unpacking->stage, name);
    char *to = esk_text_format("%s/%s", unpacking->data_folder, name);
    enum esk_err err = strcmp(name, ESK_ARCHIVE_MISSING_FILE) == 0
                           ? esk_path_remove(unpacking->platform, from, unpacking->error)
                           : esk_path_rename(unpacking->platform, from, to, unpacking->error);
    free(from);
    free(to);
    return err;
}

static enum esk_err unpack_and_move(struct unpacking *unpacking, int fd) {
    esk_progress_begin("unpacking the backup", 0);
    struct esk_platform *platform = unpacking->platform;
    struct esk_error *error = unpacking->error;
    enum esk_err err = unpack_all(unpacking, fd);
    if (err) {
        eski_tree_remove(unpacking->stage);
        return err;
    }
    err = esk_folder_list(platform, unpacking->stage, move_up, unpacking, error);
    /* Makes the names of all restored files and folders durable. */
    return err ? err : esk_path_sync_all(platform, unpacking->data_folder, error);
}

enum esk_err esk_backup_unpack(struct esk_platform *platform, int fd, const char *data_folder,
                               int64_t *time_ms, struct esk_buffer *missing,
                               struct esk_error *error) {
    struct unpacking unpacking = {
        .platform = platform,
        .data_folder = data_folder,
        .stage = esk_text_format("%s/" STAGE, data_folder),
        .missing = missing,
        .error = error,
    };
    esk_archive_reader_init(&unpacking.reader);
    unpacking.reader.visit = unpack_frame;
    enum esk_err err = make_stage(&unpacking);
    err = err ? err : unpack_and_move(&unpacking, fd);
    *time_ms = unpacking.reader.time_ms;
    esk_archive_reader_fini(&unpacking.reader);
    free(unpacking.stage);
    return err;
}
