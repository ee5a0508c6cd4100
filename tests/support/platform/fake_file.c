/* SPDX-License-Identifier: Apache-2.0 */
/* The operations on the fake disk's open files. */
#include "support/platform/fake_disk_private.h"

#include "base/min_max.h"

struct fake_file {
    struct esk_file file;
    struct fake_disk *disk;
    struct fake_node *node;
    bool direct;         /* The file was opened with ESK_FILE_DIRECT. */
    bool is_synchronous; /* And with ESK_FILE_DSYNC, so its writes need no sync. */
};

static bool is_aligned(uint64_t value) {
    return value % ESK_FILE_ALIGNMENT == 0;
}

/* Copies a range of the file from the page cache to the device. */
static void store(struct fake_node *node, uint64_t position, uint64_t size) {
    if (position + size > node->device.size) {
        size_t more = (size_t)(position + size) - node->device.size;
        memset(esk_buffer_grow(&node->device, more), 0, more);
        node->device.size += more;
    }
    if (size > 0) {
        memcpy(node->device.data + position, node->bytes + position, (size_t)size);
    }
}

void fake_revert(struct fake_disk *disk, struct fake_node *node) {
    ESK_ASSERT(disk->tracks_device);
    fake_resize(disk, node, node->device.size);
    if (node->size > 0) {
        memcpy(node->bytes, node->device.data, node->device.size);
    }
    node->dirty = false;
}

static enum esk_err fake_read(struct esk_file *file, void *buffer, size_t size, uint64_t position,
                              unsigned flags, size_t *got, struct esk_error *error) {
    struct fake_file *f = (struct fake_file *)file;
    enum esk_err err = fake_step(f->disk, FAKE_OTHER, error);
    if (err != ESK_OK) {
        return err;
    }
    if (f->disk->uncached && (flags & ESK_READ_NOWAIT)) {
        return fake_done(f->disk, ESK_ERR_AGAIN);
    }
    ESK_ASSERT(!f->direct || (is_aligned(position) && is_aligned(size)));
    bool from_device = f->direct && f->disk->tracks_device;
    const uint8_t *bytes = from_device ? f->node->device.data : f->node->bytes;
    uint64_t end = from_device ? f->node->device.size : f->node->size;
    uint64_t left = position < end ? end - position : 0;
    *got = left < size ? (size_t)left : size;
    if (*got > 0) {
        memcpy(buffer, bytes + position, *got);
    }
    return fake_done(f->disk, ESK_OK);
}

/* Applies the faults that fail a write as a whole, and takes its bytes from the disk's `room`. */
static enum esk_err admit_write(struct fake_file *f, const struct esk_slice *slices, size_t count,
                                uint64_t position, struct esk_error *error) {
    struct fake_disk *disk = f->disk;
    uint64_t size = 0;
    for (size_t i = 0; i < count; i++) {
        ESK_ASSERT(!f->direct || (is_aligned((uintptr_t)slices[i].data) && is_aligned(position) &&
                                  is_aligned(slices[i].size)));
        size += slices[i].size;
    }
    if (disk->write_result != ESK_OK) {
        return esk_fail(error, disk->write_result, "write %s", f->node->path);
    }
    if ((disk->copies_on_write && size > disk->room) ||
        (disk->refuses_growth && position + size > f->node->size)) {
        return esk_fail(error, ESK_ERR_NO_SPACE, "%s: the disk is full", f->node->path);
    }
    disk->room -= disk->copies_on_write ? size : 0;
    return ESK_OK;
}

static enum esk_err fake_write(struct esk_file *file, const struct esk_slice *slices, size_t count,
                               uint64_t position, size_t *written, struct esk_error *error) {
    struct fake_file *f = (struct fake_file *)file;
    struct fake_disk *disk = f->disk;
    enum esk_err err = fake_step(disk, FAKE_WRITE, error);
    if (err != ESK_OK) {
        return err;
    }
    disk->writes++;
    err = admit_write(f, slices, count, position, error);
    if (err != ESK_OK) {
        return fake_done(disk, err);
    }
    uint64_t room = f->node->size - ESK_MIN(position, f->node->size) + disk->capacity - disk->used;
    room = disk->refuses_writes ? 0 : ESK_MIN(room, disk->write_max);
    const bool was_dirty = f->node->dirty;
    *written = 0;
    for (size_t i = 0; i < count && *written < room; i++) {
        uint64_t size = ESK_MIN(slices[i].size, room - *written);
        uint64_t at = position + *written;
        if (at + size > f->node->size) {
            fake_resize(disk, f->node, at + size);
        }
        if (size > 0) {
            memcpy(f->node->bytes + at, slices[i].data, (size_t)size);
        }
        *written += (size_t)size;
    }
    f->node->direct_writes += f->direct;
    if (f->direct && disk->tracks_device && *written > 0) {
        store(f->node, position, *written);
    }
    f->node->dirty = was_dirty || !f->is_synchronous;
    if (*written == 0) {
        err = esk_fail(error, ESK_ERR_NO_SPACE, "%s: the disk is full", f->node->path);
    }
    return fake_done(disk, err);
}

static enum esk_err fake_write_back(struct esk_file *file, uint64_t position, uint64_t size,
                                    uint64_t lag, struct esk_error *error) {
    struct fake_file *f = (struct fake_file *)file;
    enum esk_err err = fake_step(f->disk, lag > 0 ? FAKE_SYNC : 0, error);
    if (err != ESK_OK) {
        return err;
    }
    /* To wait for its last bytes, an append names the range that would follow them. */
    ESK_ASSERT(position + (lag == size ? 0 : size) <= f->node->size);
    f->disk->written_back += size;
    f->disk->lag = lag;
    return fake_done(f->disk, ESK_OK);
}

static enum esk_err fake_sync(struct esk_file *file, struct esk_error *error) {
    struct fake_file *f = (struct fake_file *)file;
    enum esk_err err = fake_step(f->disk, FAKE_SYNC, error);
    if (err != ESK_OK) {
        return err;
    }
    if (f->disk->sync_result != ESK_OK) {
        return fake_done(f->disk, esk_fail(error, f->disk->sync_result, "sync %s", f->node->path));
    }
    if (f->disk->tracks_device && !f->disk->sync_lies) {
        f->node->device.size = 0;
        store(f->node, 0, f->node->size);
    }
    f->node->dirty = false;
    f->disk->syncs++;
    return fake_done(f->disk, ESK_OK);
}

static enum esk_err fake_truncate(struct esk_file *file, uint64_t size, struct esk_error *error) {
    struct fake_file *f = (struct fake_file *)file;
    enum esk_err err = fake_step(f->disk, FAKE_OTHER, error);
    if (err != ESK_OK) {
        return err;
    }
    f->disk->room += f->node->size > size ? f->node->size - size : 0;
    fake_resize(f->disk, f->node, size);
    return fake_done(f->disk, ESK_OK);
}

static enum esk_err fake_allocate(struct esk_file *file, uint64_t position, uint64_t size,
                                  struct esk_error *error) {
    struct fake_file *f = (struct fake_file *)file;
    enum esk_err err = fake_step(f->disk, FAKE_WRITE, error);
    if (err != ESK_OK) {
        return err;
    }
    uint64_t more = position + size > f->node->size ? position + size - f->node->size : 0;
    if (f->disk->no_allocate) {
        err = esk_fail(error, ESK_ERR_UNSUPPORTED, "no fallocate here");
    } else if (more > f->disk->capacity - f->disk->used || (more > 0 && f->disk->refuses_growth)) {
        err = esk_fail(error, ESK_ERR_NO_SPACE, "%s: the disk is full", f->node->path);
    } else if (more > 0) {
        fake_resize(f->disk, f->node, position + size);
    }
    return fake_done(f->disk, err);
}

static enum esk_err fake_size(struct esk_file *file, uint64_t *size, struct esk_error *error) {
    struct fake_file *f = (struct fake_file *)file;
    enum esk_err err = fake_step(f->disk, FAKE_OTHER, error);
    if (err != ESK_OK) {
        return err;
    }
    *size = f->node->size;
    return fake_done(f->disk, ESK_OK);
}

static enum esk_err fake_lock(struct esk_file *file, struct esk_error *error) {
    struct fake_file *f = (struct fake_file *)file;
    enum esk_err err = fake_step(f->disk, FAKE_OTHER, error);
    return err == ESK_OK ? fake_done(f->disk, ESK_OK) : err;
}

static void fake_close(struct esk_file *file) {
    struct fake_file *f = (struct fake_file *)file;
    pthread_mutex_lock(&f->disk->lock);
    f->node->opens--;
    fake_forget(f->disk, f->node);
    pthread_mutex_unlock(&f->disk->lock);
    free(f);
}

static enum esk_err fake_drop_cache(struct esk_file *file, struct esk_error *) {
    struct fake_file *f = (struct fake_file *)file;
    pthread_mutex_lock(&f->disk->lock);
    if (f->disk->tracks_device) {
        fake_revert(f->disk, f->node);
    }
    return fake_done(f->disk, ESK_OK);
}

/* Without a descriptor, platform/page_cache.h finds none of the file in the page cache. */
static int fake_descriptor(const struct esk_file *) {
    return -1;
}

static const struct esk_file_ops fake_file_ops = {
    .read = fake_read,
    .write = fake_write,
    .write_back = fake_write_back,
    .sync = fake_sync,
    .truncate = fake_truncate,
    .allocate = fake_allocate,
    .size = fake_size,
    .drop_cache = fake_drop_cache,
    .lock = fake_lock,
    .close = fake_close,
    .descriptor = fake_descriptor,
};

struct esk_file *fake_file_create(struct fake_disk *disk, struct fake_node *node, unsigned flags) {
    struct fake_file *f = esk_alloc(sizeof(*f));
    *f = (struct fake_file){{.ops = &fake_file_ops},
                            disk,
                            node,
                            (flags & ESK_FILE_DIRECT) != 0,
                            (flags & ESK_FILE_DSYNC) != 0};
    node->opens++;
    return &f->file;
}
