/* SPDX-License-Identifier: Apache-2.0 */
/* Copies a journal's files before a start that discards some of their entries. The copy is for
 * operators; the broker never reads it. All calls block. */
#include "journal/recovery_private.h"

#include <stdlib.h>

struct copying {
    const struct esk_journal_recovery *recovery;
    const char *target;
    uint8_t *buffer; /* Holds ESKI_CHUNK_BYTES. */
    struct esk_error *error;
};

static bool is_zeros(const uint8_t *bytes, size_t size) {
    return bytes[0] == 0 && memcmp(bytes, bytes + 1, size - 1) == 0;
}

/* Copies and syncs a file. All-zero chunks are skipped and become holes. */
static enum esk_err copy_bytes(const struct copying *copying, struct esk_file *from,
                               struct esk_file *to) {
    size_t got = 0;
    for (uint64_t position = 0;; position += got) {
        enum esk_err err = esk_file_read(from, copying->buffer, ESKI_CHUNK_BYTES, position,
                                         ESK_READ_FILL_UNREADABLE, &got, copying->error);
        if (err != ESK_OK || got == 0) {
            return err == ESK_OK ? esk_file_sync(to, copying->error) : err;
        }
        const struct esk_slice piece = esk_slice(copying->buffer, got);
        err = is_zeros(copying->buffer, got)
                  ? ESK_OK
                  : esk_file_write(to, &piece, 1, position, copying->error);
        if (err != ESK_OK) {
            return err;
        }
    }
}

static enum esk_err copy_file(void *context, const char *name, bool is_folder) {
    const struct copying *copying = context;
    struct esk_platform *platform = copying->recovery->platform;
    if (is_folder || eski_number_of_name(name, "journal") == 0) {
        return ESK_OK;
    }
    char *from_path = esk_text_format("%s/%s", copying->recovery->folder, name);
    char *to_path = esk_text_format("%s/%s", copying->target, name);
    struct esk_file *from = nullptr, *to = nullptr;
    enum esk_err err = esk_file_open(platform, from_path, ESK_FILE_READ, &from, copying->error);
    if (err == ESK_OK) {
        err =
            esk_file_open(platform, to_path, ESK_FILE_WRITE | ESK_FILE_CREATE, &to, copying->error);
    }
    if (err == ESK_OK) {
        err = copy_bytes(copying, from, to);
    }
    esk_file_close(from);
    esk_file_close(to);
    if (err != ESK_OK) { /* Remove the partial copy, because the start needs the disk space. */
        (void)esk_path_remove(platform, to_path, nullptr);
    }
    free(from_path);
    free(to_path);
    return err;
}

enum esk_err esk_journal_recovery_preserve(const struct esk_journal_recovery *recovery,
                                           const char *target, struct esk_error *error) {
    if (!recovery->folder_exists) {
        return ESK_OK;
    }
    struct copying copying = {recovery, target, esk_alloc_uninitialized(ESKI_CHUNK_BYTES), error};
    enum esk_err err = esk_folder_make(recovery->platform, target, error);
    if (err == ESK_OK) {
        err = esk_folder_list(recovery->platform, recovery->folder, copy_file, &copying, error);
    }
    free(copying.buffer);
    return err == ESK_OK ? eski_names_sync(recovery->platform, target, error) : err;
}
