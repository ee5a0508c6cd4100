/* SPDX-License-Identifier: Apache-2.0 */
/* Files and folders. Every call may block and is for workers only, except esk_file_read with
 * ESK_READ_NOWAIT and esk_file_write_begin. Error messages give the path and, where it matters, the
 * position. Besides ESK_ERR_IO and ESK_ERR_NOT_FOUND, the errors are:
 * - ESK_ERR_NO_SPACE for ENOSPC, EDQUOT and EFBIG.
 * - ESK_ERR_CONFLICT if the file already exists or is locked.
 * - ESK_ERR_PERMISSION, which includes a read-only file system.
 * - ESK_ERR_UNSUPPORTED if O_DIRECT is refused.
 * - ESK_ERR_LIMIT if descriptors or memory ran out. This is not a device fault: the call did
 *   nothing or wrote only a part, and may be retried. A sync that has started never returns this
 *   code. */
#pragma once

#include "base/bytes.h"
#include "base/error.h"
#include "platform/executor.h"

#include <stdatomic.h>

struct esk_platform;

enum esk_file_flags {
    ESK_FILE_READ = 1,
    ESK_FILE_WRITE = 2,
    ESK_FILE_CREATE = 4,    /* Creates a missing file with mode 0644. */
    ESK_FILE_EXCLUSIVE = 8, /* With CREATE, an existing file gives ESK_ERR_CONFLICT. */
    ESK_FILE_DIRECT = 16,  /* O_DIRECT. Addresses, positions and sizes must be multiples of 4096. */
    ESK_FILE_DSYNC = 32,   /* O_DSYNC. A write is durable when it returns. */
    ESK_FILE_PRIVATE = 64, /* With CREATE, uses mode 0600. */
};

enum esk_read_flags {
    /* Reads only from the page cache, or returns ESK_ERR_AGAIN. Any thread may use it. */
    ESK_READ_NOWAIT = 1,
    /* After an I/O error, reads block by block, and returns bytes of 0xff for each block that fails
     * again. Unlike zeros, they cannot pass for the end of a log. The caller verifies checksums. */
    ESK_READ_FILL_UNREADABLE = 2,
};

/* The alignment in bytes that satisfies O_DIRECT on current disks. */
#define ESK_FILE_ALIGNMENT 4096

/* An open file. Different threads may read and write different ranges concurrently. Each open has
 * its own descriptor, to which a failed write-back is reported once (see esk_file_sync). */
struct esk_file;

/* An asynchronous write that a loop starts. The struct and its bytes must stay valid and unchanged
 * until `mail` runs on the loop. */
struct esk_write {
    struct esk_mail mail;   /* Posted on completion. The caller sets mail.run. */
    struct esk_loop *loop;  /* The calling loop. */
    struct esk_slice bytes; /* Aligned as the file's flags require. */
    uint64_t position;
    /* ESK_OK if all bytes were written. ESK_ERR_AGAIN if it is unknown what was written, in which
     * case a worker must repeat the write. Other codes are those of esk_file_write. */
    enum esk_err result;
    struct esk_error error;
    struct esk_file *file; /* Set by esk_file_write_begin. */
};

struct esk_file_ops {
    /* Implements esk_file_read. */
    enum esk_err (*read)(struct esk_file *file, void *buffer, size_t size, uint64_t position,
                         unsigned flags, size_t *got, struct esk_error *error);
    /* May write fewer bytes than requested, but writes at least one. */
    enum esk_err (*write)(struct esk_file *file, const struct esk_slice *slices, size_t count,
                          uint64_t position, size_t *written, struct esk_error *error);
    bool (*write_begin)(struct esk_file *file,
                        struct esk_write *write); /* nullptr if unsupported. */
    enum esk_err (*write_back)(struct esk_file *file, uint64_t position, uint64_t size,
                               uint64_t lag, struct esk_error *error); /* nullptr if not needed. */
    enum esk_err (*sync)(struct esk_file *file, struct esk_error *error);
    enum esk_err (*truncate)(struct esk_file *file, uint64_t size, struct esk_error *error);
    enum esk_err (*allocate)(struct esk_file *file, uint64_t position, uint64_t size,
                             struct esk_error *error);
    enum esk_err (*size)(struct esk_file *file, uint64_t *size, struct esk_error *error);
    enum esk_err (*drop_cache)(struct esk_file *file, struct esk_error *error);
    enum esk_err (*lock)(struct esk_file *file, struct esk_error *error);
    void (*close)(struct esk_file *file);
    int (*descriptor)(const struct esk_file *file);
};
struct esk_file {
    const struct esk_file_ops *ops;
    struct esk_file *inner; /* Like the `inner` of struct esk_platform. */
};

/* Moves `layer`, a platform or a file, inwards past the wrappers that leave `operation` out. */
#define ESKI_FIND_LAYER(layer, operation)                                                          \
    while ((layer)->ops->operation == nullptr && (layer)->inner != nullptr) {                      \
        (layer) = (layer)->inner;                                                                  \
    }

enum esk_err esk_file_open(struct esk_platform *platform, const char *path, unsigned flags,
                           struct esk_file **file, struct esk_error *error);
void esk_file_close(struct esk_file *file); /* Does nothing for nullptr. */

/* Reads up to `size` bytes and sets *got. A read is short only at the end of the file or, with
 * ESK_READ_NOWAIT, where the cached data ends after at least one byte. */
enum esk_err esk_file_read(struct esk_file *file, void *buffer, size_t size, uint64_t position,
                           unsigned flags, size_t *got, struct esk_error *error);
/* Reads exactly `size` bytes. Returns ESK_ERR_CORRUPT if the file ends first. */
enum esk_err esk_file_read_exactly(struct esk_file *file, void *buffer, size_t size,
                                   uint64_t position, struct esk_error *error);
/* Returns whether two reads of the byte at `position` both fail with an I/O error. */
bool esk_file_is_unreadable_at(struct esk_file *file, uint64_t position, struct esk_error *cause);
/* Writes all slices (at most 1024) at `position`, continuing after short writes. After an error,
 * some of the bytes may have been written. */
enum esk_err esk_file_write(struct esk_file *file, const struct esk_slice *slices, size_t count,
                            uint64_t position, struct esk_error *error);
/* Makes one write, which may be short. Wrappers use it to pass a write on. */
enum esk_err esk_file_write_some(struct esk_file *file, const struct esk_slice *slices,
                                 size_t count, uint64_t position, size_t *written,
                                 struct esk_error *error);
/* Starts an asynchronous write. Returns false if the file cannot do that now, in which case a
 * worker must write. Call it on write->loop, for an ESK_FILE_DIRECT file, and only to overwrite
 * existing bytes, because growing a file may block in the file system. Writes complete in any
 * order. */
bool esk_file_write_begin(struct esk_file *file, struct esk_write *write);
/* Starts write-back of `size` already written bytes at `position`, so that a later sync has little
 * to do. Unless `lag` is 0, then waits for the write-back of the `size` bytes at position - lag,
 * which bounds the device's queue. Durability still needs a sync. A failure must be treated like a
 * failed sync. */
enum esk_err esk_file_write_back(struct esk_file *file, uint64_t position, uint64_t size,
                                 uint64_t lag, struct esk_error *error);
/* Makes the file's data and size durable (fdatasync). A failure may be reported only once and to
 * only one descriptor, so the caller must stop the broker and never retry. */
enum esk_err esk_file_sync(struct esk_file *file, struct esk_error *error);
enum esk_err esk_file_truncate(struct esk_file *file, uint64_t size, struct esk_error *error);
/* Truncates a file from `from` to `to` bytes in small steps, because one large truncation stalls
 * other disk I/O. If `stop` is not nullptr and *stop becomes true, returns with the size reached so
 * far. */
enum esk_err esk_file_shrink(struct esk_platform *platform, struct esk_file *file, uint64_t from,
                             uint64_t to, const atomic_bool *stop, struct esk_error *error);
/* Calls fallocate, which extends the file's size. */
enum esk_err esk_file_allocate(struct esk_file *file, uint64_t position, uint64_t size,
                               struct esk_error *error);
enum esk_err esk_file_size(struct esk_file *file, uint64_t *size, struct esk_error *error);
/* Evicts the file's clean cached pages, so that the next read comes from the device. Sync first. */
enum esk_err esk_file_drop_cache(struct esk_file *file, struct esk_error *error);
/* Locks the file exclusively until it is closed. Returns ESK_ERR_CONFLICT if the lock is held. */
enum esk_err esk_file_lock(struct esk_file *file, struct esk_error *error);
int esk_file_descriptor(const struct esk_file *file); /* Never blocks. */

/* Reads a whole small file, or returns ESK_ERR_TOO_LARGE if it exceeds limit_bytes. The caller
 * frees *bytes with free(). */
enum esk_err esk_file_load(struct esk_platform *platform, const char *path, size_t limit_bytes,
                           uint8_t **bytes, size_t *size, struct esk_error *error);

/* The suffix of esk_file_replace's temporary file, which a crash may leave. */
#define ESK_FILE_TEMP_SUFFIX ".new"

struct esk_replacement {
    const char *path;
    const struct esk_slice *slices;
    size_t count;
    unsigned flags; /* Open flags in addition to ESK_FILE_WRITE and ESK_FILE_CREATE. */
    /* An optional hook, called when the write or the rename fails with *err. Returns true if it
     * removed the cause, and the step is then retried. *tries is for the hook's use, and is 0 at
     * each step's first failure. */
    bool (*recover)(struct esk_replacement *replacement, unsigned *tries, enum esk_err *err,
                    struct esk_error *error);
    /* Syncs the temporary file. If nullptr, esk_file_sync is used. */
    enum esk_err (*sync)(struct esk_file *file, const char *path, struct esk_error *error);
};
/* Writes a temporary file, syncs it, and renames it over the path. The replacement is atomic across
 * a crash, and is durable once the folder has been synced. */
enum esk_err esk_file_replace(struct esk_platform *platform, struct esk_replacement *replacement,
                              struct esk_error *error);
/* Replaces the file atomically, as esk_file_replace does, and syncs its folder. */
enum esk_err esk_file_store(struct esk_platform *platform, const char *path, struct esk_slice bytes,
                            struct esk_error *error);
/* Works like esk_file_store, but only the process's user can read the file at any time. */
enum esk_err esk_file_store_private(struct esk_platform *platform, const char *path,
                                    struct esk_slice bytes, struct esk_error *error);

/* Returns the parent folder of a path, or "." for a bare name. The caller frees the result. */
char *esk_folder_of(const char *path);
/* Creates a folder with mode 0750. Succeeds if the folder already
 * exists. */
enum esk_err esk_folder_make(struct esk_platform *platform, const char *path,
                             struct esk_error *error);
/* Makes the creations, renames and removals in the folder durable. */
enum esk_err esk_folder_sync(struct esk_platform *platform, const char *path,
                             struct esk_error *error);
/* Syncs the parent of a folder that the operator has named, because a process may have created the
 * folder and died before that sync. Succeeds if the parent is not accessible or its file system
 * cannot sync: somebody else has then created the folder. */
enum esk_err esk_folder_sync_own_name(struct esk_platform *platform, const char *path,
                                      struct esk_error *error);
/* Calls `visit` for each entry except . and .., in name order. Stops when `visit` fails. */
enum esk_err esk_folder_list(struct esk_platform *platform, const char *path,
                             enum esk_err (*visit)(void *context, const char *name, bool is_folder),
                             void *context, struct esk_error *error);
enum esk_err esk_path_rename(struct esk_platform *platform, const char *from, const char *to,
                             struct esk_error *error);
enum esk_err esk_path_remove(struct esk_platform *platform, const char *path,
                             struct esk_error *error); /* Removes a file or an empty folder. */
/* Gets the free bytes that are available to an ordinary user, and their sum with the used bytes. As
 * in df's percentage, the blocks that the file system reserves count as neither. If the file system
 * reports no size, the total is 0, and the free bytes are ESK_SPACE_UNKNOWN, which is never short.
 */
#define ESK_SPACE_UNKNOWN ((uint64_t)1 << 60)
enum esk_err esk_path_space(struct esk_platform *platform, const char *path, uint64_t *free_bytes,
                            uint64_t *total_bytes, struct esk_error *error);
/* Calls syncfs on the path's file system. This stalls all I/O, so use it only at a clean stop. */
enum esk_err esk_path_sync_all(struct esk_platform *platform, const char *path,
                               struct esk_error *error);
