/* SPDX-License-Identifier: Apache-2.0 */
/* See disk_timer.h. A blocking call keeps its start time in a slot until it returns. */
#include "platform/disk_timer.h"

#include "base/list.h"
#include "base/memory.h"
#include "base/sorted.h"

#include <stdlib.h>

/* A call that finds no free slot is not the oldest, and goes without one. */
#define SLOTS 256

struct disk_timer {
    struct esk_platform platform;
    atomic_uint_fast64_t now_ms;          /* Never 0. */
    atomic_uint_fast64_t begun_ms[SLOTS]; /* 0 in a free slot. */
    atomic_uint_fast64_t flushes;
    atomic_uint flush_ms[ESK_TIMED_FLUSHES]; /* A ring buffer, indexed by `flushes`. */
};

struct timed_file {
    struct esk_file file;
    struct disk_timer *timer;
    bool writes_flush;
};

struct call {
    struct disk_timer *timer;
    uint64_t begun_ms;
    size_t slot; /* SLOTS if the call has none. */
};

static struct disk_timer *timer_of(struct esk_platform *platform) {
    return ESK_CONTAINER(platform, struct disk_timer, platform);
}

static struct timed_file *timed(const struct esk_file *file) {
    return ESK_CONTAINER(file, struct timed_file, file);
}

/* --- Measuring --- */

static struct call begin_call(struct disk_timer *timer) {
    struct call call = {timer, atomic_load(&timer->now_ms), 0};
    for (; call.slot < SLOTS; call.slot++) {
        uint_fast64_t found = atomic_load(&timer->begun_ms[call.slot]);
        if (found == 0 &&
            atomic_compare_exchange_strong(&timer->begun_ms[call.slot], &found, call.begun_ms)) {
            break;
        }
    }
    return call;
}

static enum esk_err end_call(struct call call, enum esk_err err) {
    if (call.slot < SLOTS) {
        atomic_store(&call.timer->begun_ms[call.slot], 0);
    }
    return err;
}

static enum esk_err end_flush(struct call call, enum esk_err err) {
    struct disk_timer *timer = call.timer;
    if (err == ESK_OK) {
        uint64_t number = atomic_fetch_add(&timer->flushes, 1);
        uint64_t taken_ms = atomic_load(&timer->now_ms) - call.begun_ms;
        atomic_store(&timer->flush_ms[number % ESK_TIMED_FLUSHES], (unsigned)taken_ms);
    }
    return end_call(call, err);
}

struct esk_disk_times esk_disk_timer_advance(struct esk_platform *platform, uint32_t elapsed_ms) {
    struct disk_timer *timer = timer_of(platform);
    uint64_t now_ms = atomic_fetch_add(&timer->now_ms, elapsed_ms) + elapsed_ms;
    uint64_t oldest_ms = now_ms;
    for (size_t i = 0; i < SLOTS; i++) {
        uint64_t begun_ms = atomic_load(&timer->begun_ms[i]);
        oldest_ms = begun_ms != 0 && begun_ms < oldest_ms ? begun_ms : oldest_ms;
    }
    uint32_t sorted[ESK_TIMED_FLUSHES] = {0};
    for (size_t i = 0; i < ESK_TIMED_FLUSHES; i++) {
        esk_sorted_insert(sorted, i, atomic_load(&timer->flush_ms[i]));
    }
    return (struct esk_disk_times){(uint32_t)(now_ms - oldest_ms), sorted[ESK_TIMED_FLUSHES / 2],
                                   atomic_load(&timer->flushes)};
}

/* --- Calls on open files --- */

static enum esk_err file_read(struct esk_file *file, void *buffer, size_t size, uint64_t position,
                              unsigned flags, size_t *got, struct esk_error *error) {
    const struct call call =
        flags & ESK_READ_NOWAIT ? (struct call){.slot = SLOTS} : begin_call(timed(file)->timer);
    return end_call(call, esk_file_read(file->inner, buffer, size, position, flags, got, error));
}

static enum esk_err file_write(struct esk_file *file, const struct esk_slice *slices, size_t count,
                               uint64_t position, size_t *written, struct esk_error *error) {
    const struct call call = begin_call(timed(file)->timer);
    enum esk_err err = esk_file_write_some(file->inner, slices, count, position, written, error);
    return timed(file)->writes_flush ? end_flush(call, err) : end_call(call, err);
}

/* An asynchronous write takes no slot, because its age includes the time for which its loop is
 * busy. */
struct timed_write {
    struct esk_write inner;
    struct esk_write *outer;
    struct call call;
};

static void write_ended(struct esk_mail *mail) {
    struct timed_write *write = ESK_CONTAINER(mail, struct timed_write, inner.mail);
    struct esk_write *outer = write->outer;
    outer->result = end_flush(write->call, write->inner.result);
    outer->error = write->inner.error;
    free(write);
    outer->mail.run(&outer->mail);
}

static bool file_write_begin(struct esk_file *file, struct esk_write *outer) {
    if (!timed(file)->writes_flush) {
        return esk_file_write_begin(file->inner, outer);
    }
    struct disk_timer *timer = timed(file)->timer;
    struct timed_write *write = esk_alloc(sizeof(*write));
    *write = (struct timed_write){*outer, outer, {timer, atomic_load(&timer->now_ms), SLOTS}};
    write->inner.mail.run = write_ended;
    bool has_begun = esk_file_write_begin(file->inner, &write->inner);
    if (!has_begun) {
        free(write);
    }
    return has_begun;
}

static enum esk_err file_write_back(struct esk_file *file, uint64_t position, uint64_t size,
                                    uint64_t lag, struct esk_error *error) {
    const struct call call = begin_call(timed(file)->timer);
    return end_call(call, esk_file_write_back(file->inner, position, size, lag, error));
}

static enum esk_err file_sync(struct esk_file *file, struct esk_error *error) {
    const struct call call = begin_call(timed(file)->timer);
    return end_flush(call, esk_file_sync(file->inner, error));
}

static enum esk_err file_truncate(struct esk_file *file, uint64_t size, struct esk_error *error) {
    const struct call call = begin_call(timed(file)->timer);
    return end_call(call, esk_file_truncate(file->inner, size, error));
}

static enum esk_err file_allocate(struct esk_file *file, uint64_t position, uint64_t size,
                                  struct esk_error *error) {
    const struct call call = begin_call(timed(file)->timer);
    return end_call(call, esk_file_allocate(file->inner, position, size, error));
}

static enum esk_err file_size(struct esk_file *file, uint64_t *size, struct esk_error *error) {
    const struct call call = begin_call(timed(file)->timer);
    return end_call(call, esk_file_size(file->inner, size, error));
}

static enum esk_err file_drop_cache(struct esk_file *file, struct esk_error *error) {
    const struct call call = begin_call(timed(file)->timer);
    return end_call(call, esk_file_drop_cache(file->inner, error));
}

static enum esk_err file_lock(struct esk_file *file, struct esk_error *error) {
    const struct call call = begin_call(timed(file)->timer);
    return end_call(call, esk_file_lock(file->inner, error));
}

static void file_close(struct esk_file *file) {
    const struct call call = begin_call(timed(file)->timer);
    esk_file_close(file->inner);
    (void)end_call(call, ESK_OK);
    free(timed(file));
}

static const struct esk_file_ops file_ops = {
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
};

/* --- Calls on paths --- */

static enum esk_err file_open(struct esk_platform *platform, const char *path, unsigned flags,
                              struct esk_file **file, struct esk_error *error) {
    struct esk_file *inner = nullptr;
    const struct call call = begin_call(timer_of(platform));
    enum esk_err err = esk_file_open(platform->inner, path, flags, &inner, error);
    if (err == ESK_OK) {
        struct timed_file *made = esk_alloc(sizeof(*made));
        *made = (struct timed_file){{&file_ops, inner}, call.timer, (flags & ESK_FILE_DSYNC) != 0};
        *file = &made->file;
    }
    return end_call(call, err);
}

static enum esk_err folder_make(struct esk_platform *platform, const char *path,
                                struct esk_error *error) {
    const struct call call = begin_call(timer_of(platform));
    return end_call(call, esk_folder_make(platform->inner, path, error));
}

static enum esk_err folder_sync(struct esk_platform *platform, const char *path,
                                struct esk_error *error) {
    const struct call call = begin_call(timer_of(platform));
    return end_call(call, esk_folder_sync(platform->inner, path, error));
}

static enum esk_err path_rename(struct esk_platform *platform, const char *from, const char *to,
                                struct esk_error *error) {
    const struct call call = begin_call(timer_of(platform));
    return end_call(call, esk_path_rename(platform->inner, from, to, error));
}

static enum esk_err path_remove(struct esk_platform *platform, const char *path,
                                struct esk_error *error) {
    const struct call call = begin_call(timer_of(platform));
    return end_call(call, esk_path_remove(platform->inner, path, error));
}

static enum esk_err path_space(struct esk_platform *platform, const char *path,
                               uint64_t *free_bytes, uint64_t *total_bytes,
                               struct esk_error *error) {
    const struct call call = begin_call(timer_of(platform));
    return end_call(call, esk_path_space(platform->inner, path, free_bytes, total_bytes, error));
}

static enum esk_err path_sync_all(struct esk_platform *platform, const char *path,
                                  struct esk_error *error) {
    const struct call call = begin_call(timer_of(platform));
    return end_call(call, esk_path_sync_all(platform->inner, path, error));
}

struct listing {
    struct call call;
    enum esk_err (*visit)(void *context, const char *name, bool is_folder);
    void *context;
};

/* Each wait for a name counts as one call, so that the visitor's work is left out. */
static enum esk_err visit_untimed(void *context, const char *name, bool is_folder) {
    struct listing *listing = context;
    (void)end_call(listing->call, ESK_OK);
    enum esk_err err = listing->visit(listing->context, name, is_folder);
    listing->call = begin_call(listing->call.timer);
    return err;
}

static enum esk_err folder_list(struct esk_platform *platform, const char *path,
                                enum esk_err (*visit)(void *context, const char *name,
                                                      bool is_folder),
                                void *context, struct esk_error *error) {
    struct listing listing = {begin_call(timer_of(platform)), visit, context};
    enum esk_err err = esk_folder_list(platform->inner, path, visit_untimed, &listing, error);
    return end_call(listing.call, err);
}

static const struct esk_platform_ops ops = {
    .file_open = file_open,
    .folder_make = folder_make,
    .folder_sync = folder_sync,
    .folder_list = folder_list,
    .path_rename = path_rename,
    .path_remove = path_remove,
    .path_space = path_space,
    .path_sync_all = path_sync_all,
};

struct esk_platform *esk_disk_timer_create(struct esk_platform *inner) {
    struct disk_timer *timer = esk_alloc_zeroed(1, sizeof(*timer));
    timer->platform = (struct esk_platform){&ops, inner};
    atomic_store(&timer->now_ms, 1);
    return &timer->platform;
}

void esk_disk_timer_destroy(struct esk_platform *platform) {
    if (platform != nullptr) {
        free(timer_of(platform));
    }
}
