/* SPDX-License-Identifier: Apache-2.0 */
/* The fault-injecting platform. Each operation checks the rules and then calls the inner
 * platform. */
#include "runtime/faults.h"

#include "base/list.h"
#include "base/memory.h"
#include "base/time_units.h"
#include "runtime/faults_private.h"

#include <errno.h>
#include <stdlib.h>

#define STALL_NS ESK_NS_PER_MS /* The interval between checks for the end of a stall. */
#define SLOW_NS (700 * ESK_NS_PER_MS)
#define LAG_NS (20 * ESK_NS_PER_MS)

struct faults {
    struct esk_platform platform;
    struct eski_fault_rules rules;
};

struct faulty_file {
    struct esk_file file;
    struct faults *faults;
    bool direct;
    char path[];
};

static struct faults *faults_of(struct esk_platform *platform) {
    return ESK_CONTAINER(platform, struct faults, platform);
}

static struct faulty_file *faulty(const struct esk_file *file) {
    return ESK_CONTAINER(file, struct faulty_file, file);
}

/* Waits as long as the rules delay a call, and returns what else happens to it. */
static int decide_after_delay(struct faults *faults, enum eski_fault_operation operation,
                              const char *path) {
    int what;
    while ((what = eski_fault_decide(&faults->rules, operation, path)) == ESKI_FAULT_STALL) {
        esk_pause(&faults->platform, STALL_NS);
    }
    if (what == ESKI_FAULT_SLOW || what == ESKI_FAULT_LAG) {
        esk_pause(&faults->platform, what == ESKI_FAULT_SLOW ? SLOW_NS : LAG_NS);
        return 0;
    }
    return what;
}

/* Returns the injected error for a call, or ESK_OK if the call should proceed. */
static enum esk_err inject(struct faults *faults, enum eski_fault_operation operation,
                           const char *what, const char *path, struct esk_error *error) {
    int number = decide_after_delay(faults, operation, path);
    if (number <= 0) {
        return ESK_OK;
    }
    return esk_fail_errno(error, esk_err_from_errno(number), number, "%s %s (fault of a test)",
                          what, path);
}

static enum esk_err inject_file(struct faulty_file *f, enum eski_fault_operation operation,
                                const char *what, struct esk_error *error) {
    return inject(f->faults, operation, what, f->path, error);
}

static enum esk_err file_read(struct esk_file *file, void *buffer, size_t size, uint64_t position,
                              unsigned flags, size_t *got, struct esk_error *error) {
    struct faulty_file *f = faulty(file);
    enum esk_err err =
        flags & ESK_READ_NOWAIT ? ESK_OK : inject_file(f, ESKI_FAULT_READ, "read", error);
    return err ? err : esk_file_read(file->inner, buffer, size, position, flags, got, error);
}

/* Writes half of the first non-empty slice, or the whole slice if it is too small to halve. */
static enum esk_err write_half(struct faulty_file *f, const struct esk_slice *slices, size_t count,
                               uint64_t position, size_t *written, struct esk_error *error) {
    size_t unit = f->direct ? ESK_FILE_ALIGNMENT : 1;
    struct esk_slice part = slices[0];
    for (size_t i = 0; i < count && part.size == 0; i++) {
        part = slices[i];
    }
    size_t half = part.size / 2 / unit * unit;
    part.size = half ? half : part.size;
    return esk_file_write_some(f->file.inner, &part, 1, position, written, error);
}

static enum esk_err file_write(struct esk_file *file, const struct esk_slice *slices, size_t count,
                               uint64_t position, size_t *written, struct esk_error *error) {
    struct faulty_file *f = faulty(file);
    int what = decide_after_delay(f->faults, ESKI_FAULT_WRITE, f->path);
    if (what == ESKI_FAULT_SHORT) {
        return write_half(f, slices, count, position, written, error);
    }
    if (what == ESKI_FAULT_LOST) {
        (void)write_half(f, slices, count, position, written, nullptr); /* It fails either way. */
        what = EIO;
    }
    if (what != 0) {
        return esk_fail_errno(error, esk_err_from_errno(what), what,
                              "write %s at position %llu (fault of a test)", f->path,
                              (unsigned long long)position);
    }
    return esk_file_write_some(file->inner, slices, count, position, written, error);
}

/* Injects only errno faults into an asynchronous write. For a short, lost or delayed write it
 * returns false, so that a worker repeats the write, which counts as a new call. */
static bool file_write_begin(struct esk_file *file, struct esk_write *write) {
    struct faulty_file *f = faulty(file);
    int what = eski_fault_decide(&f->faults->rules, ESKI_FAULT_WRITE, f->path);
    if (what == 0) {
        return esk_file_write_begin(file->inner, write);
    }
    if (what < 0) {
        return false;
    }
    write->result = esk_fail_errno(&write->error, esk_err_from_errno(what), what,
                                   "write %s at position %llu (fault of a test)", f->path,
                                   (unsigned long long)write->position);
    esk_post(&write->loop->executor, &write->mail);
    return true;
}

static enum esk_err file_write_back(struct esk_file *file, uint64_t position, uint64_t size,
                                    uint64_t lag, struct esk_error *error) {
    struct faulty_file *f = faulty(file);
    enum esk_err err = lag > 0 ? inject_file(f, ESKI_FAULT_SYNC, "write back", error) : ESK_OK;
    return err ? err : esk_file_write_back(file->inner, position, size, lag, error);
}

static enum esk_err file_sync(struct esk_file *file, struct esk_error *error) {
    struct faulty_file *f = faulty(file);
    enum esk_err err = inject_file(f, ESKI_FAULT_SYNC, "sync", error);
    return err ? err : esk_file_sync(file->inner, error);
}

static enum esk_err file_truncate(struct esk_file *file, uint64_t size, struct esk_error *error) {
    struct faulty_file *f = faulty(file);
    enum esk_err err = inject_file(f, ESKI_FAULT_TRUNCATE, "truncate", error);
    return err ? err : esk_file_truncate(file->inner, size, error);
}

static enum esk_err file_allocate(struct esk_file *file, uint64_t position, uint64_t size,
                                  struct esk_error *error) {
    struct faulty_file *f = faulty(file);
    enum esk_err err = inject_file(f, ESKI_FAULT_ALLOCATE, "allocate", error);
    return err ? err : esk_file_allocate(file->inner, position, size, error);
}

static enum esk_err file_lock(struct esk_file *file, struct esk_error *error) {
    struct faulty_file *f = faulty(file);
    enum esk_err err = inject_file(f, ESKI_FAULT_LOCK, "lock", error);
    return err ? err : esk_file_lock(file->inner, error);
}

static void file_close(struct esk_file *file) {
    struct faulty_file *f = faulty(file);
    esk_file_close(file->inner);
    free(f);
}

static const struct esk_file_ops file_ops = {
    .read = file_read,
    .write = file_write,
    .write_begin = file_write_begin,
    .write_back = file_write_back,
    .sync = file_sync,
    .truncate = file_truncate,
    .allocate = file_allocate,
    .lock = file_lock,
    .close = file_close,
};

static enum esk_err file_open(struct esk_platform *platform, const char *path, unsigned flags,
                              struct esk_file **file, struct esk_error *error) {
    struct faults *faults = faults_of(platform);
    struct esk_file *inner = nullptr;
    enum esk_err err = inject(faults, ESKI_FAULT_OPEN, "open", path, error);
    if (err == ESK_OK) {
        err = esk_file_open(platform->inner, path, flags, &inner, error);
    }
    if (err != ESK_OK) {
        return err;
    }
    size_t length = strlen(path);
    struct faulty_file *f = esk_alloc(sizeof(*f) + length + 1);
    f->file = (struct esk_file){&file_ops, inner};
    f->faults = faults;
    f->direct = flags & ESK_FILE_DIRECT;
    memcpy(f->path, path, length + 1);
    *file = &f->file;
    return ESK_OK;
}

static enum esk_err folder_make(struct esk_platform *platform, const char *path,
                                struct esk_error *error) {
    struct faults *faults = faults_of(platform);
    enum esk_err err = inject(faults, ESKI_FAULT_FOLDER, "make folder", path, error);
    return err ? err : esk_folder_make(platform->inner, path, error);
}

static enum esk_err folder_sync(struct esk_platform *platform, const char *path,
                                struct esk_error *error) {
    struct faults *faults = faults_of(platform);
    enum esk_err err = inject(faults, ESKI_FAULT_FOLDER, "sync folder", path, error);
    return err ? err : esk_folder_sync(platform->inner, path, error);
}

static enum esk_err folder_list(struct esk_platform *platform, const char *path,
                                enum esk_err (*visit)(void *context, const char *name,
                                                      bool is_folder),
                                void *context, struct esk_error *error) {
    struct faults *faults = faults_of(platform);
    enum esk_err err = inject(faults, ESKI_FAULT_FOLDER, "list", path, error);
    return err ? err : esk_folder_list(platform->inner, path, visit, context, error);
}

static enum esk_err path_rename(struct esk_platform *platform, const char *from, const char *to,
                                struct esk_error *error) {
    struct faults *faults = faults_of(platform);
    enum esk_err err = inject(faults, ESKI_FAULT_RENAME, "rename to", to, error);
    return err ? err : esk_path_rename(platform->inner, from, to, error);
}

static enum esk_err path_remove(struct esk_platform *platform, const char *path,
                                struct esk_error *error) {
    struct faults *faults = faults_of(platform);
    enum esk_err err = inject(faults, ESKI_FAULT_REMOVE, "remove", path, error);
    return err ? err : esk_path_remove(platform->inner, path, error);
}

static enum esk_err path_sync_all(struct esk_platform *platform, const char *path,
                                  struct esk_error *error) {
    struct faults *faults = faults_of(platform);
    enum esk_err err = inject(faults, ESKI_FAULT_SYNC, "sync the file system of", path, error);
    return err ? err : esk_path_sync_all(platform->inner, path, error);
}

static const struct esk_platform_ops platform_ops = {
    .file_open = file_open,
    .folder_make = folder_make,
    .folder_sync = folder_sync,
    .folder_list = folder_list,
    .path_rename = path_rename,
    .path_remove = path_remove,
    .path_sync_all = path_sync_all,
};

enum esk_err esk_faults_create(struct esk_platform *inner, const char *rules,
                               struct esk_platform **platform, struct esk_error *error) {
    struct faults *faults = esk_alloc_zeroed(1, sizeof(*faults));
    faults->platform = (struct esk_platform){&platform_ops, inner};
    enum esk_err err = eski_fault_rules_parse(&faults->rules, rules, error);
    if (err != ESK_OK) {
        esk_faults_destroy(&faults->platform);
        return err;
    }
    *platform = &faults->platform;
    return ESK_OK;
}

void esk_faults_destroy(struct esk_platform *platform) {
    if (platform) {
        struct faults *faults = faults_of(platform);
        eski_fault_rules_fini(&faults->rules);
        free(faults);
    }
}
