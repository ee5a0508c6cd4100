/* SPDX-License-Identifier: Apache-2.0 */
/* Implements files with system calls. A file holds a descriptor, its flags, and its path for error
 * messages. Calls that were interrupted or lacked memory are retried. Every other failure is
 * reported once and never retried here. */
#include "base/assert.h"
#include "base/memory.h"
#include "observe/progress.h"
#include "runtime/aio.h"
#include "runtime/data_directory.h"
#include "runtime/runtime_private.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

/* The most slices per system call, which take 4 KiB of stack. More slices cause a short write. */
#define WRITE_SLICES_MAX 256

/* The pause before retrying a system call that failed with ENOMEM. The retries last up to 10 s,
 * because memory may be freed meanwhile, whereas a failed write would force the broker to stop. */
#define MEMORY_PAUSE_NS 20000000
#define MEMORY_PAUSES 500

struct runtime_file {
    struct esk_file file;
    int fd;
    unsigned flags;
    bool skips_syncs;
    char path[];
};

static struct runtime_file *runtime_file(const struct esk_file *file) {
    return (struct runtime_file *)(uintptr_t)file;
}

static enum esk_err fail(const struct runtime_file *f, const char *what, int number,
                         struct esk_error *error) {
    return esk_fail_errno(error, esk_err_from_errno(number), number, "%s %s", what, f->path);
}

static enum esk_err fail_at(const struct runtime_file *f, const char *what, uint64_t position,
                            int number, struct esk_error *error) {
    /* Some file systems refuse O_DIRECT only at the first transfer, with EINVAL. */
    bool refused = number == EINVAL && (f->flags & ESK_FILE_DIRECT);
    enum esk_err err = refused ? ESK_ERR_UNSUPPORTED : esk_err_from_errno(number);
    return esk_fail_errno(error, err, number, "%s %s at position %llu", what, f->path,
                          (unsigned long long)position);
}

/* Returns whether to retry a call that has just set errno, after pausing if memory was short.
 * *pauses must start at 0. */
static bool should_retry(unsigned *pauses) {
    if (errno == EINTR) {
        return true;
    }
    if (errno != ENOMEM || *pauses == MEMORY_PAUSES) {
        return false;
    }
    ++*pauses;
    eski_pause(MEMORY_PAUSE_NS);
    return true;
}

/* Only the files of a tmpfs have seals. Unlike fstatfs, this call never waits for a server. */
static bool is_in_memory(const struct runtime_file *f) {
    return fcntl(f->fd, F_GET_SEALS) >= 0;
}

static enum esk_err read_cached(struct runtime_file *f, void *buffer, size_t size,
                                uint64_t position, size_t *got, struct esk_error *error) {
    struct iovec iov = {buffer, size};
    ssize_t count;
    do {
        count = preadv2(f->fd, &iov, 1, (off_t)position, RWF_NOWAIT);
    } while (count < 0 && errno == EINTR);
    int number = errno;
    if (count < 0 && number == EOPNOTSUPP && is_in_memory(f)) {
        count = pread(f->fd, buffer, size, (off_t)position); /* A tmpfs has no disk to wait for. */
        number = errno;
    }
    if (count >= 0) {
        *got = (size_t)count;
        esk_progress_count(*got, 0);
        return ESK_OK;
    }
    if (number == EAGAIN || number == EOPNOTSUPP) { /* A file system may lack RWF_NOWAIT. */
        return ESK_ERR_AGAIN; /* This is frequent and not a failure, so no message is formatted. */
    }
    return fail_at(f, "read", position, number, error);
}

static enum esk_err file_read(struct esk_file *file, void *buffer, size_t size, uint64_t position,
                              unsigned flags, size_t *got, struct esk_error *error) {
    struct runtime_file *f = runtime_file(file);
    unsigned pauses = 0;
    *got = 0;
    if (flags & ESK_READ_NOWAIT) {
        return read_cached(f, buffer, size, position, got, error);
    }
    while (*got < size) {
        ssize_t count =
            pread(f->fd, (uint8_t *)buffer + *got, size - *got, (off_t)(position + *got));
        if (count < 0 && should_retry(&pauses)) {
            continue;
        }
        if (count < 0) {
            return fail_at(f, "read", position + *got, errno, error);
        }
        *got += (size_t)count;
        /* An O_DIRECT read that ends inside a block has reached the end of the file, and could not
         * continue from that unaligned position. */
        if (count == 0 || ((f->flags & ESK_FILE_DIRECT) && count % ESK_FILE_ALIGNMENT != 0)) {
            break;
        }
    }
    esk_progress_count(*got, 0);
    return ESK_OK;
}

static enum esk_err file_write(struct esk_file *file, const struct esk_slice *slices, size_t count,
                               uint64_t position, size_t *written, struct esk_error *error) {
    struct runtime_file *f = runtime_file(file);
    struct iovec iov[WRITE_SLICES_MAX];
    int used = 0;
    for (size_t i = 0; i < count && used < WRITE_SLICES_MAX; i++) {
        if (slices[i].size > 0) {
            iov[used++] = (struct iovec){(void *)(uintptr_t)slices[i].data, slices[i].size};
        }
    }
    ssize_t done;
    unsigned pauses = 0;
    do {
        done = pwritev(f->fd, iov, used, (off_t)position);
    } while (done < 0 && should_retry(&pauses));
    if (done <= 0) {
        return fail_at(f, "write", position, done < 0 ? errno : EIO, error);
    }
    *written = (size_t)done;
    esk_progress_count(0, *written);
    return ESK_OK;
}

static bool file_write_begin(struct esk_file *file, struct esk_write *write) {
    struct runtime_file *f = runtime_file(file);
    if (f->skips_syncs) {
        return false;
    }
    ESK_ASSERT(f->flags & ESK_FILE_DIRECT);
    return eski_aio_write(eski_loop_aio(write->loop), f->fd, write);
}

/* A write that would have blocked, is unsupported or was short gets ESK_ERR_AGAIN. A worker then
 * repeats the write, which reveals any real error. */
void eski_file_write_ended(struct esk_write *write, int64_t result) {
    const struct runtime_file *f = runtime_file(write->file);
    if (result == (int64_t)write->bytes.size) {
        write->result = ESK_OK;
        esk_progress_count(0, write->bytes.size);
    } else if (result >= 0 || result == -EAGAIN || result == -EINTR || result == -EINVAL ||
               result == -EOPNOTSUPP || result == -ENOMEM) {
        write->result = ESK_ERR_AGAIN;
    } else {
        write->result = fail_at(f, "write", write->position, (int)-result, &write->error);
    }
}

/* Calls sync_file_range. Returns 0, or an errno value that implies lost data. If the call is
 * unsupported or lacks memory, the result is 0, because the later sync then writes everything. */
static int sync_range(const struct runtime_file *f, uint64_t position, uint64_t size,
                      unsigned flags) {
    int failed;
    do {
        failed = sync_file_range(f->fd, (off_t)position, (off_t)size, flags);
    } while (failed && errno == EINTR);
    bool harmless = failed && (errno == EINVAL || errno == ENOSYS || errno == EOPNOTSUPP ||
                               errno == ESPIPE || errno == EAGAIN || errno == ENOMEM);
    return failed && !harmless ? errno : 0;
}

/* Starting write-back allocates disk blocks, and a failure to do so is reported only to this call.
 * A later I/O error is reported once, either to the wait or to the next sync. */
static enum esk_err file_write_back(struct esk_file *file, uint64_t position, uint64_t size,
                                    uint64_t lag, struct esk_error *error) {
    struct runtime_file *f = runtime_file(file);
    if (f->skips_syncs) {
        return ESK_OK;
    }
    int number = sync_range(f, position, size, SYNC_FILE_RANGE_WRITE);
    if (number == 0 && lag > 0) {
        position -= lag;
        number = sync_range(f, position, size, SYNC_FILE_RANGE_WAIT_BEFORE);
    }
    return number ? fail_at(f, "write back", position, number, error) : ESK_OK;
}

static enum esk_err file_sync(struct esk_file *file, struct esk_error *error) {
    struct runtime_file *f = runtime_file(file);
    if (f->skips_syncs) {
        return ESK_OK;
    }
    int failed;
    do {
        failed = fdatasync(f->fd);
    } while (failed && errno == EINTR);
    return failed ? esk_fail_errno(error, eski_sync_code(errno), errno, "sync %s", f->path)
                  : ESK_OK;
}

static enum esk_err file_truncate(struct esk_file *file, uint64_t size, struct esk_error *error) {
    struct runtime_file *f = runtime_file(file);
    int failed;
    unsigned pauses = 0;
    do {
        failed = ftruncate(f->fd, (off_t)size);
    } while (failed && should_retry(&pauses));
    return failed ? fail(f, "truncate", errno, error) : ESK_OK;
}

static enum esk_err file_allocate(struct esk_file *file, uint64_t position, uint64_t size,
                                  struct esk_error *error) {
    struct runtime_file *f = runtime_file(file);
    int failed;
    unsigned pauses = 0;
    do {
        failed = fallocate(f->fd, 0, (off_t)position, (off_t)size);
    } while (failed && should_retry(&pauses));
    return failed ? fail_at(f, "allocate", position, errno, error) : ESK_OK;
}

static enum esk_err file_size(struct esk_file *file, uint64_t *size, struct esk_error *error) {
    struct runtime_file *f = runtime_file(file);
    struct stat status;
    if (fstat(f->fd, &status) != 0) {
        return fail(f, "size of", errno, error);
    }
    *size = (uint64_t)status.st_size;
    return ESK_OK;
}

static enum esk_err file_drop_cache(struct esk_file *file, struct esk_error *error) {
    struct runtime_file *f = runtime_file(file);
    int number = f->skips_syncs ? 0 : posix_fadvise(f->fd, 0, 0, POSIX_FADV_DONTNEED);
    return number ? fail(f, "drop the cache of", number, error) : ESK_OK;
}

static enum esk_err file_lock(struct esk_file *file, struct esk_error *error) {
    struct runtime_file *f = runtime_file(file);
    int failed;
    do {
        failed = flock(f->fd, LOCK_EX | LOCK_NB);
    } while (failed && errno == EINTR);
    if (failed && errno == EWOULDBLOCK) {
        return esk_fail(error, ESK_ERR_CONFLICT, "lock %s: in use by another process", f->path);
    }
    return failed ? fail(f, "lock", errno, error) : ESK_OK;
}

static void file_close(struct esk_file *file) {
    struct runtime_file *f = runtime_file(file);
    close(f->fd); /* Errors can be ignored, because all data that matters was already synced. */
    free(f);
}

static int file_descriptor(const struct esk_file *file) {
    return runtime_file(file)->fd;
}

static const struct esk_file_ops ops = {
    .read = file_read,
    .write = file_write,
    .write_begin = file_write_begin,
    .write_back = file_write_back,
    .sync = file_sync,
    .truncate = file_truncate,
    .allocate = file_allocate,
    .size = file_size,
    .drop_cache = file_drop_cache,
    .lock = file_lock,
    .close = file_close,
    .descriptor = file_descriptor,
};

static int open_flags(unsigned flags) {
    bool reads = flags & ESK_FILE_READ;
    bool writes = flags & ESK_FILE_WRITE;
    int result = O_CLOEXEC | (reads && writes ? O_RDWR : writes ? O_WRONLY : O_RDONLY);
    result |= flags & ESK_FILE_CREATE ? O_CREAT : 0;
    result |= flags & ESK_FILE_EXCLUSIVE ? O_EXCL : 0;
    result |= flags & ESK_FILE_DIRECT ? O_DIRECT : 0;
    result |= flags & ESK_FILE_DSYNC ? O_DSYNC : 0;
    return result;
}

enum esk_err eski_file_open(struct esk_platform *platform, const char *path, unsigned flags,
                            struct esk_file **file, struct esk_error *error) {
    bool skips_syncs = eski_platform_skips_syncs(platform);
    if (skips_syncs) {
        flags &= ~(unsigned)(ESK_FILE_DIRECT | ESK_FILE_DSYNC);
    }
    int fd;
    do {
        fd = esk_path_open(path, open_flags(flags), flags & ESK_FILE_PRIVATE ? 0600 : 0644);
    } while (fd < 0 && errno == EINTR);
    if (fd < 0) {
        bool refused = errno == EINVAL && (flags & ESK_FILE_DIRECT);
        enum esk_err err = refused ? ESK_ERR_UNSUPPORTED : esk_err_from_errno(errno);
        return esk_fail_errno(error, err, errno, "open %s", path);
    }
    esk_progress_count(0, 0);
    size_t length = strlen(path);
    struct runtime_file *f = esk_alloc(sizeof(*f) + length + 1);
    f->file = (struct esk_file){.ops = &ops};
    f->fd = fd;
    f->flags = flags;
    f->skips_syncs = skips_syncs;
    memcpy(f->path, path, length + 1);
    *file = &f->file;
    return ESK_OK;
}
