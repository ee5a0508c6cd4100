/* SPDX-License-Identifier: Apache-2.0 */
/* Allocates a journal's first file, and frees its unused space; see start_room.h. Only attempts
 * show whether there is room, because statvfs reports neither a user's quota nor shared blocks. */
#include "journal/start_room.h"

#include "base/align.h"
#include "base/min_max.h"
#include "journal/evidence_private.h"
#include "journal/recovery_private.h"

#include <stdlib.h>

/* Besides its state, a group may write a vote, the entry of a new term, and a forget record. */
#define GROUP_BYTES 160

static bool is_left_alone(const struct esk_journal_recovery *recovery) {
    return recovery->is_salvaged || recovery->file_count == 0;
}

static char *next_path(const struct esk_journal_recovery *recovery) {
    return esk_text_format("%s/" ESKI_NEXT_NAME, recovery->folder);
}

bool eski_recovery_can_renew(const struct esk_journal_recovery *recovery, uint64_t file_bytes) {
    uint64_t free_bytes = 0;
    uint64_t total_bytes = 0;
    return !recovery->reuses_files &&
           esk_path_space(recovery->platform, recovery->folder, &free_bytes, &total_bytes,
                          nullptr) == ESK_OK &&
           free_bytes >= 2 * file_bytes;
}

uint64_t esk_journal_start_bytes(const struct esk_journal_recovery *recovery) {
    uint64_t bytes = 2 * (uint64_t)ESKI_BLOCK_BYTES;
    for (size_t i = 0; i < recovery->sorted_count; i++) {
        bytes += eski_state_record_size(&recovery->sorted[i]->state, ESK_STATE_WHOLE) + GROUP_BYTES;
    }
    return ESK_ALIGN_UP(bytes, (uint64_t)ESKI_BLOCK_BYTES);
}

/* Turns the files after the journal's end into spares, newest first so that no gap arises. */
static enum esk_err begin_reuse(struct esk_journal_recovery *recovery, struct esk_error *error) {
    enum esk_err err = recovery->reuses_files ? ESK_OK : eski_evidence_drop_files(recovery, error);
    recovery->reuses_files = err == ESK_OK;
    while (err == ESK_OK && recovery->discarded_count > 0) {
        uint64_t number = recovery->discarded_files[recovery->discarded_count - 1];
        err = eski_to_spare(recovery->platform, recovery->folder, number, error);
        if (err == ESK_OK) {
            recovery->discarded_count--;
            eski_numbers_add(&recovery->spares, &recovery->spare_count, number);
        }
    }
    return err;
}

static enum esk_err write_zeros(struct esk_file *file, uint64_t position, uint64_t size,
                                struct esk_error *error) {
    ESK_CLEANUP_FREE uint8_t *zeros = esk_alloc_zeroed(1, size);
    const struct esk_slice slice = esk_slice(zeros, size);
    return esk_file_write(file, &slice, 1, position, error);
}

/* Allocates the first `bytes` of ESKI_NEXT_NAME. The bytes that a reused file has need no call. */
static enum esk_err allocate_next(struct esk_journal_recovery *recovery, uint64_t bytes,
                                  struct esk_error *error) {
    char *path = next_path(recovery);
    struct esk_file *file = nullptr;
    uint64_t size = 0;
    enum esk_err err =
        esk_file_open(recovery->platform, path, ESK_FILE_WRITE | ESK_FILE_CREATE, &file, error);
    if (err == ESK_OK) {
        recovery->next_exists = true;
        err = recovery->reuses_files ? esk_file_size(file, &size, error)
                                     : esk_file_truncate(file, 0, error);
    }
    if (err == ESK_OK && size < bytes) {
        err = esk_file_allocate(file, size, bytes - size, error);
        err = err == ESK_ERR_UNSUPPORTED ? write_zeros(file, size, bytes - size, error) : err;
    }
    recovery->reserved_bytes = err == ESK_OK ? bytes : 0;
    esk_file_close(file);
    free(path);
    return err;
}

/* Above a quota, freed blocks cannot be allocated again, so the spare itself must be used. */
static enum esk_err reuse_spare(struct esk_journal_recovery *recovery, struct esk_error *error) {
    char *spare = eski_path(recovery->folder, recovery->spares[recovery->spare_count - 1], "spare");
    char *next = next_path(recovery);
    enum esk_err err = esk_path_rename(recovery->platform, spare, next, error);
    recovery->spare_count -= err == ESK_OK;
    free(spare);
    free(next);
    return err;
}

enum esk_err esk_journal_reserve_start(struct esk_journal_recovery *recovery, uint64_t file_bytes,
                                       uint64_t bytes, struct esk_error *error) {
    if (is_left_alone(recovery)) {
        return ESK_OK;
    }
    bool renews = eski_recovery_can_renew(recovery, file_bytes);
    enum esk_err err = renews ? allocate_next(recovery, bytes, error) : ESK_ERR_NO_SPACE;
    if (err != ESK_ERR_NO_SPACE) {
        return err;
    }
    err = begin_reuse(recovery, error);
    if (err == ESK_OK && recovery->next_exists) {
        err = allocate_next(recovery, bytes, error);
        if (err != ESK_ERR_NO_SPACE) {
            return err;
        }
        err = ESK_OK;
    }
    if (err == ESK_OK && recovery->spare_count > 0) {
        err = reuse_spare(recovery, error);
    }
    return err == ESK_OK ? allocate_next(recovery, bytes, error) : err;
}

/* --- Giving up unused space --- */

/* Cuts up to `bytes` off the file, but keeps kept_bytes. Takes `path`. Returns ESK_ERR_NO_SPACE if
 * the file has no more than that. The sync makes the file system release the blocks. */
static enum esk_err shorten(const struct esk_journal_recovery *recovery, char *path,
                            uint64_t kept_bytes, uint64_t bytes, struct esk_error *error) {
    struct esk_file *file = nullptr;
    uint64_t size = 0;
    enum esk_err err = esk_file_open(recovery->platform, path, ESK_FILE_WRITE, &file, error);
    err = err == ESK_OK ? esk_file_size(file, &size, error) : err;
    if (err == ESK_OK) {
        err = size > kept_bytes
                  ? esk_file_truncate(file, size - ESK_MIN(bytes, size - kept_bytes), error)
                  : ESK_ERR_NO_SPACE;
    }
    err = err == ESK_OK ? esk_file_sync(file, error) : err;
    esk_file_close(file);
    free(path);
    return err;
}

static enum esk_err give_up_spare(struct esk_journal_recovery *recovery, uint64_t bytes,
                                  struct esk_error *error) {
    char *path = eski_path(recovery->folder, recovery->spares[recovery->spare_count - 1], "spare");
    enum esk_err err = shorten(recovery, esk_text_copy(path), 0, bytes, error);
    if (err == ESK_ERR_NO_SPACE) {
        recovery->spare_count--;
        err = esk_path_remove(recovery->platform, path, error);
    }
    free(path);
    return err;
}

enum esk_err esk_journal_give_up_space(struct esk_journal_recovery *recovery, uint64_t bytes,
                                       struct esk_error *error) {
    enum esk_err err = is_left_alone(recovery) ? ESK_ERR_NO_SPACE : begin_reuse(recovery, error);
    if (err != ESK_OK) {
        return err;
    }
    bytes = ESK_ALIGN_UP(bytes, (uint64_t)ESKI_BLOCK_BYTES);
    err = ESK_ERR_NO_SPACE;
    for (size_t i = 0; i < recovery->file_count && err == ESK_ERR_NO_SPACE; i++) {
        const struct eski_file *file = recovery->files[i];
        err = shorten(recovery, eski_path(recovery->folder, file->number, "journal"),
                      file->position, bytes, error);
    }
    if (err == ESK_ERR_NO_SPACE && recovery->spare_count > 0) {
        err = give_up_spare(recovery, bytes, error);
    }
    if (err == ESK_ERR_NO_SPACE && recovery->reserved_bytes > 0) {
        err = shorten(recovery, next_path(recovery), recovery->reserved_bytes, bytes, error);
    }
    return err;
}

enum esk_err esk_journal_give_up_inode(struct esk_journal_recovery *recovery,
                                       struct esk_error *error) {
    if (is_left_alone(recovery) || recovery->next_exists || !recovery->has_evidence) {
        return ESK_ERR_NO_SPACE;
    }
    char *path = esk_text_format("%s/" ESKI_EVIDENCE_NAME, recovery->folder);
    enum esk_err err = esk_path_remove(recovery->platform, path, error);
    recovery->has_evidence = false;
    free(path);
    return err;
}
