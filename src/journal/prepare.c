/* SPDX-License-Identifier: Apache-2.0 */
/* The blocking file operations of the helper thread: creating the next file, turning an unneeded
 * file into a spare, and deleting surplus files. Deletion shrinks a file in small steps, because
 * unlinking 64 MiB at once stalls the journal's writes.
 *
 * A file is created as ESKI_NEXT_NAME and gets its numbered name only after its header is synced,
 * so a numbered file without an intact header is damaged. A reused spare's old frames carry the old
 * file number, so recovery ignores them.
 *
 * A durable write to a block that is only allocated also commits the file system's own journal. New
 * blocks are therefore filled with zeros, but only while the disk has bandwidth to spare. */
#include "journal/journal_private.h"

#include "base/assert.h"
#include "base/hex.h"
#include "base/memory.h"
#include "base/min_max.h"
#include "base/mutation.h"
#include "platform/disk_load.h"
#include "platform/disk_scheduler.h"

#include <inttypes.h>
#include <stdlib.h>

/* The slice when time is short, which is the most that a cloud volume counts as one operation. */
#define HURRIED_SLICE_BYTES (256u << 10)
/* The most bytes after a released file's last frame that are overwritten with zeros. */
#define CLEARED_BYTES_MAX (1u << 20)
/* The least size of a new file on a nearly full disk; a smaller file is not worth a roll. */
#define FILE_BYTES_LEAST (1u << 20)
#define SYNC_BYTES (1u << 20)     /* Without direct I/O, the bytes filled between syncs. */
#define LIMIT_PAUSE_NS 100000000u /* The retry delay after running out of descriptors: 0.1 s. */

char *eski_path(const char *folder, uint64_t number, const char *suffix) {
    return esk_text_format("%s/%016" PRIx64 ".%s", folder, number, suffix);
}

uint64_t eski_number_of_name(const char *name, const char *suffix) {
    uint64_t number = 0;
    for (int i = 0; i < 16; i++) {
        const int digit = esk_hex_digit(name[i]);
        if (digit < 0 || (name[i] >= 'A' && name[i] <= 'F')) {
            return 0;
        }
        number = number << 4 | (uint64_t)digit;
    }
    return name[16] == '.' && strcmp(name + 17, suffix) == 0 ? number : 0;
}

enum esk_err eski_folder_sync(struct esk_platform *platform, const char *folder,
                              struct esk_error *error) {
    return ESK_MUTATED(NO_FOLDER_SYNC) ? ESK_OK : esk_folder_sync(platform, folder, error);
}

enum esk_err eski_names_sync(struct esk_platform *platform, const char *folder,
                             struct esk_error *error) {
    ESK_CLEANUP_FREE char *parent = esk_folder_of(folder);
    enum esk_err err = eski_folder_sync(platform, parent, error);
    return err != ESK_OK ? err : eski_folder_sync(platform, folder, error);
}

static enum esk_err rename_to_spare(struct esk_platform *platform, const char *folder,
                                    uint64_t number, struct esk_error *error) {
    ESK_CLEANUP_FREE char *from = eski_path(folder, number, "journal");
    ESK_CLEANUP_FREE char *to = eski_path(folder, number, "spare");
    return esk_path_rename(platform, from, to, error);
}

enum esk_err eski_to_spare(struct esk_platform *platform, const char *folder, uint64_t number,
                           struct esk_error *error) {
    enum esk_err err = rename_to_spare(platform, folder, number, error);
    return err == ESK_OK ? eski_folder_sync(platform, folder, error) : err;
}

/* Syncs the journal's folder, retrying while no descriptor is available. The retry is safe because
 * a sync that could not open the folder never began. */
static enum esk_err sync_names(struct esk_journal *journal, struct esk_error *error) {
    enum esk_err err;
    do {
        err = eski_folder_sync(journal->options.platform, journal->folder, error);
        if (err == ESK_ERR_LIMIT) {
            esk_pause(journal->options.platform, LIMIT_PAUSE_NS);
        }
    } while (err == ESK_ERR_LIMIT &&
             !atomic_load_explicit(&journal->abandon, memory_order_relaxed));
    return err;
}

/* Makes a sync's ESK_ERR_NO_SPACE fatal. A failed sync is never retried, because the kernel may
 * have dropped the dirty pages. */
static enum esk_err final_error(enum esk_err err) {
    return err == ESK_ERR_NO_SPACE ? ESK_ERR_IO : err;
}

/* Shrinks `file` in steps to `to` bytes. Stops early if the journal is closing. */
static enum esk_err shrink(struct esk_journal *journal, struct esk_file *file, uint64_t to,
                           struct esk_error *error) {
    uint64_t bytes = 0;
    enum esk_err err = esk_file_size(file, &bytes, error);
    return err == ESK_OK ? esk_file_shrink(journal->options.platform, file, bytes, to,
                                           &journal->abandon, error)
                         : err;
}

enum esk_err eski_cut_run(struct esk_journal *journal, uint64_t number, uint64_t bytes,
                          struct esk_error *error) {
    char *path = eski_path(journal->folder, number, "journal");
    struct esk_file *file;
    enum esk_err err = esk_file_open(journal->options.platform, path, ESK_FILE_WRITE, &file, error);
    if (err == ESK_OK) {
        err = esk_file_truncate(file, bytes, error);
        esk_file_close(file);
    }
    free(path);
    return err;
}

/* A failure only leaves a spare, which the next start finds. */
static void remove_spare(struct esk_journal *journal, const char *path) {
    enum esk_err err = esk_path_remove(journal->options.platform, path, nullptr);
    if (err != ESK_OK && err != ESK_ERR_NOT_FOUND) {
        atomic_store(&journal->erasure.has_left_spare, true);
    }
}

void eski_discard_run(struct esk_journal *journal, uint64_t number) {
    struct esk_platform *platform = journal->options.platform;
    char *path = eski_path(journal->folder, number, "spare");
    struct esk_file *file;
    if (esk_file_open(platform, path, ESK_FILE_WRITE, &file, nullptr) == ESK_OK) {
        (void)shrink(journal, file, 0, nullptr);
        esk_file_close(file);
    }
    remove_spare(journal, path);
    free(path);
}

/* Removes a file that could not be renamed because the disk is full, which also frees space. */
static enum esk_err remove_instead(struct esk_journal *journal, uint64_t number,
                                   struct esk_error *error) {
    ESK_CLEANUP_FREE char *path = eski_path(journal->folder, number, "journal");
    enum esk_err err = esk_path_remove(journal->options.platform, path, error);
    return err != ESK_OK ? err : final_error(sync_names(journal, error));
}

/* Overwrites the frames that earlier uses left after the file's last frame, if they are few. A
 * deletion then need not erase the spare on their account. */
static bool clear_end(const struct eski_file *released, struct esk_file *file) {
    const uint64_t end = released->prepared_bytes;
    if (released->position >= end || end - released->position > CLEARED_BYTES_MAX) {
        return end > 0 && released->position >= end;
    }
    const size_t size = (size_t)(end - released->position);
    uint8_t *zeros = esk_alloc_zeroed(1, size);
    const struct esk_slice bytes = esk_slice(zeros, size);
    enum esk_err err = esk_file_write(file, &bytes, 1, released->position, nullptr);
    free(zeros);
    return err == ESK_OK && esk_file_sync(file, nullptr) == ESK_OK;
}

enum esk_err eski_release_run(struct eski_file *released) {
    struct esk_journal *journal = released->journal;
    const uint64_t number = released->number;
    bool *gone = &released->gone;
    struct esk_error *error = &released->error;
    released->has_old_frames = released->previous_number != 0;
    struct esk_platform *platform = journal->options.platform;
    struct esk_file *file;
    enum esk_err err = rename_to_spare(platform, journal->folder, number, error);
    *gone = err == ESK_ERR_NO_SPACE;
    if (*gone) {
        return remove_instead(journal, number, error);
    }
    if (err == ESK_ERR_NOT_FOUND) { /* Somebody else has deleted the file, which no group needs. */
        *gone = true;
        return final_error(sync_names(journal, error));
    }
    if (err == ESK_OK) {
        err = final_error(sync_names(journal, error));
    }
    if (err == ESK_OK) {
        char *path = eski_path(journal->folder, number, "spare");
        err = esk_file_open(platform, path, ESK_FILE_WRITE, &file, error);
        if (err == ESK_OK) {
            released->has_old_frames = released->has_old_frames && !clear_end(released, file);
            err = shrink(journal, file, journal->options.file_bytes, error);
            esk_file_close(file);
        } else if (err == ESK_ERR_LIMIT) {
            err = ESK_OK; /* The spare is shrunk when it is reused. */
        }
        if (err != ESK_OK) { /* The file is released, but is of no use as a spare. */
            remove_spare(journal, path);
            *gone = true;
            err = ESK_OK;
        }
        free(path);
    }
    return err;
}

/* Sets *target to the size for a file that currently has `bytes`. That is the usual size unless the
 * disk is nearly full. The file then grows by at most a quarter of the free space and by what
 * claim_room grants, but at least to FILE_BYTES_LEAST. */
static enum esk_err plan_size(struct esk_journal *journal, struct eski_prepare *prepare,
                              uint64_t bytes, uint64_t *target, struct esk_error *error) {
    const struct esk_journal_options *options = &journal->options;
    uint64_t usual = prepare->fill_bytes;
    uint64_t least = ESK_MIN(usual, FILE_BYTES_LEAST);
    uint64_t free_bytes, total_bytes;
    *target = usual;
    if (bytes >= usual) {
        return ESK_OK;
    }
    enum esk_err err = esk_path_space(journal->options.platform, journal->folder, &free_bytes,
                                      &total_bytes, error);
    if (err != ESK_OK) {
        return err;
    }
    uint64_t share = ESK_MIN(free_bytes / 4, usual - bytes);
    if (options->claim_room != nullptr) {
        share = prepare->claimed_bytes = options->claim_room(options->room_context, share);
    }
    if (share == usual - bytes) {
        return ESK_OK;
    }
    *target = ESK_MAX(bytes + share / ESKI_BLOCK_BYTES * ESKI_BLOCK_BYTES, least);
    if (*target > bytes && *target - bytes > free_bytes) {
        return esk_fail(error, ESK_ERR_NO_SPACE, "%" PRIu64 " bytes are free, %" PRIu64 " needed",
                        free_bytes, *target - bytes);
    }
    return ESK_OK;
}

/* Returns whether `bytes` more can be filled before the file is needed, if a slice takes slice_ns,
 * and whether that needs only a small share of what the disk can do. */
static bool has_time_to_fill(struct esk_journal *journal, uint64_t bytes, uint64_t slice_ns) {
    const struct eski_journal_rotation *rotation = &journal->rotation;
    if (esk_disk_load_of(journal->options.scheduler)->compression.is_on) {
        return false; /* However quick its writes are, the disk has little bandwidth to spare. */
    }
    const uint64_t fastest_ns = rotation->fastest_slice_ns;
    uint64_t each_ns = ESK_MAX(ESKI_FILL_SHARE * fastest_ns, slice_ns + ESKI_FILL_PAUSE_NS_MIN);
    return (bytes + ESKI_FILL_SLICE_BYTES - 1) / ESKI_FILL_SLICE_BYTES * each_ns <=
           atomic_load_explicit(&rotation->fill_left_ns, memory_order_relaxed);
}

/* Returns whether compressed frames will reach the position, and zeros for them are affordable.
 * Such frames use only the beginning of a file (see eski_file_counted_bytes). */
static bool fills_for_compressed_frames(const struct esk_journal *journal, uint64_t position,
                                        uint64_t file_bytes) {
    const uint64_t percent =
        esk_disk_load_compressed_zeros_percent(esk_disk_load_of(journal->options.scheduler));
    return position < file_bytes * 2 * percent / (100 + percent);
}

/* Extends the file from *filled_bytes to `until`, and advances *filled_bytes by the zeros that it
 * writes. Where the file system cannot allocate blocks, only zeros reserve the space. */
static enum esk_err extend(struct esk_journal *journal, struct esk_file *file,
                           uint64_t *filled_bytes, uint64_t until, struct esk_error *error) {
    struct esk_platform *platform = journal->options.platform;
    enum esk_err err = esk_file_allocate(file, *filled_bytes, until - *filled_bytes, error);
    const bool needs_zeros = err == ESK_ERR_UNSUPPORTED;
    uint8_t *zeros = memset(eski_aligned_alloc(HURRIED_SLICE_BYTES), 0, HURRIED_SLICE_BYTES);
    uint64_t busy_ns = 0;
    err = needs_zeros ? ESK_OK : err;
    for (uint64_t count = 0; err == ESK_OK && *filled_bytes < until; count++) {
        const uint64_t left = until - *filled_bytes;
        const bool has_time = has_time_to_fill(journal, left, busy_ns / ESK_MAX(count, 1));
        if (atomic_load_explicit(&journal->abandon, memory_order_relaxed)) {
            err = esk_fail(error, ESK_ERR_AGAIN, "the journal is closing");
        }
        if (err != ESK_OK || (!has_time && !needs_zeros && !journal->rotation.always_fills &&
                              !fills_for_compressed_frames(journal, *filled_bytes, until))) {
            break;
        }
        const struct esk_slice part = esk_slice(
            zeros, (size_t)ESK_MIN(left, has_time ? ESKI_FILL_SLICE_BYTES : HURRIED_SLICE_BYTES));
        const uint64_t begun_ns = esk_monotonic_ns(platform);
        err = esk_disk_write(journal->options.scheduler, ESK_DISK_BACKGROUND_WRITE, file, part,
                             *filled_bytes, error);
        *filled_bytes += part.size;
        if (err == ESK_OK && !journal->has_direct_io && *filled_bytes % SYNC_BYTES < part.size) {
            err = final_error(esk_file_sync(file, error)); /* Avoids one large sync at the end. */
        }
        const uint64_t slice_ns = esk_monotonic_ns(platform) - begun_ns;
        atomic_uint_fast64_t *fastest_ns = &journal->rotation.fastest_slice_ns;
        if (part.size == ESKI_FILL_SLICE_BYTES && (*fastest_ns == 0 || slice_ns < *fastest_ns)) {
            *fastest_ns = slice_ns;
        }
        busy_ns += slice_ns;
        if (err == ESK_OK && has_time) {
            esk_pause(platform,
                      atomic_load_explicit(&journal->rotation.fill_pause_ns, memory_order_relaxed));
        }
    }
    free(zeros);
    return err;
}

/* Sizes the ESKI_NEXT_NAME file, writes its header and first frames, and syncs it. */
static enum esk_err write_next(struct esk_journal *journal, struct eski_prepare *prepare,
                               const char *path, uint64_t *prepared_bytes,
                               struct esk_error *error) {
    unsigned flags = ESK_FILE_READ | ESK_FILE_WRITE | ESK_FILE_CREATE |
                     (journal->has_direct_io ? ESK_FILE_DIRECT : 0);
    uint8_t *block = eski_aligned_alloc(ESKI_BLOCK_BYTES);
    struct esk_file *file = nullptr;
    uint64_t bytes = 0;
    uint64_t target = 0;
    enum esk_err err = esk_file_open(journal->options.platform, path, flags, &file, error);
    if (err == ESK_OK && prepare->fresh) {
        err = esk_file_truncate(file, 0, error);
    }
    if (err == ESK_OK) {
        err = esk_file_size(file, &bytes, error);
    }
    prepare->file->previous_number = bytes > 0 ? prepare->spare.frames_number : 0;
    if (err == ESK_OK && bytes > journal->options.file_bytes) {
        bytes = journal->options.file_bytes;
        err = shrink(journal, file, bytes, error);
    }
    bytes = bytes / ESKI_BLOCK_BYTES * ESKI_BLOCK_BYTES;
    prepare->file->filled_bytes = bytes;
    if (err == ESK_OK && prepare->fill_bytes > 0) {
        err = plan_size(journal, prepare, bytes, &target, error);
        if (err == ESK_OK && target > bytes) {
            err = extend(journal, file, &prepare->file->filled_bytes, target, error);
            /* Give the disk's last free space back to other writers. */
            if (err == ESK_ERR_NO_SPACE) {
                (void)esk_file_truncate(file, bytes, nullptr);
            }
            bytes = target;
        }
    }
    if (err == ESK_OK) {
        eski_file_header_encode(&prepare->header, block);
        struct esk_slice parts[2] = {esk_slice(block, ESKI_BLOCK_BYTES), prepare->head};
        err = esk_file_write(file, parts, 1, 0, error);
        if (err == ESK_OK && prepare->head.size > 0) {
            err = esk_file_write(file, parts + 1, 1, ESKI_BLOCK_BYTES, error);
        }
    }
    if (err == ESK_OK) {
        err = final_error(esk_file_sync(file, error));
    }
    *prepared_bytes = prepare->fill_bytes > 0 || bytes >= journal->options.file_bytes ? bytes : 0;
    esk_file_close(file);
    free(block);
    return err;
}

static enum esk_err open_descriptors(struct esk_journal *journal, struct eski_file *file,
                                     const char *path, struct esk_error *error) {
    struct esk_platform *platform = journal->options.platform;
    enum esk_err err = ESK_OK;
    for (unsigned i = 0; i < journal->options.writes_max && err == ESK_OK; i++) {
        if (journal->has_direct_io) {
            err = esk_file_open(platform, path, ESK_FILE_WRITE | ESK_FILE_DIRECT | ESK_FILE_DSYNC,
                                &file->direct[i], error);
        }
        if (err == ESK_OK &&
            (!journal->has_direct_io || journal->options.flush_every_records != 1)) {
            err = esk_file_open(platform, path, ESK_FILE_WRITE, &file->buffered[i], error);
        }
    }
    return err;
}

enum esk_err eski_prepare_run(struct esk_journal *journal, struct eski_prepare *prepare,
                              struct esk_error *error) {
    struct esk_platform *platform = journal->options.platform;
    char *next = esk_text_format("%s/%s", journal->folder, ESKI_NEXT_NAME);
    char *path = eski_path(journal->folder, prepare->header.file, "journal");
    struct eski_file *file = prepare->file;
    enum esk_err err = ESK_OK;
    file->generation = prepare->header.generation;
    if (prepare->spare.number != 0) {
        char *spare = eski_path(journal->folder, prepare->spare.number, "spare");
        err = esk_path_rename(platform, spare, next, error);
        /* If the spare is gone, create a new file. */
        err = err == ESK_ERR_NOT_FOUND ? ESK_OK : err;
        free(spare);
    }
    if (err == ESK_OK) {
        err = write_next(journal, prepare, next, &file->prepared_bytes, error);
    }
    if (prepare->claimed_bytes > 0) {
        journal->options.release_room(journal->options.room_context, prepare->claimed_bytes);
    }
    if (err == ESK_OK) {
        err = open_descriptors(journal, file, next, error);
    }
    if (err == ESK_OK) {
        err = esk_path_rename(platform, next, path, error);
    }
    if (err == ESK_OK) {
        err = final_error(eski_folder_sync(platform, journal->folder, error));
    }
    if (err != ESK_OK) {
        esk_wrap(error, "make journal file %016" PRIx64, prepare->header.file);
        eski_file_close(file);
    }
    free(next);
    free(path);
    return err;
}
