/* SPDX-License-Identifier: Apache-2.0 */
/* Limits the number of open segment files. A handle stays valid while its file is closed, and
 * reopens the file on use. Event loops take the lock too, so it only guards lists and counters.
 * Files are opened and closed outside the lock. */
#include "storage/segment/segment_private.h"

#include "base/assert.h"
#include "base/hash.h"
#include "base/mutation.h"
#include "storage/segment/loan.h"

void eski_open_files_init(struct eski_open_files *files) {
    pthread_mutex_init(&files->lock, nullptr);
    esk_list_init(&files->idle);
    esk_u64_map_init(&files->recyclable);
    files->lent = 0;
    atomic_init(&files->spill_count, 0);
    atomic_init(&files->spill_bytes, 0);
    files->count = 0;
    files->unsynced = 0;
    files->count_max = SIZE_MAX;
}

void eski_open_files_fini(struct eski_open_files *files) {
    ESK_ASSERT(files->count == 0 && files->unsynced == 0);
    esk_u64_map_fini(&files->recyclable);
    pthread_mutex_destroy(&files->lock);
}

static struct eski_open_files *files_of(const struct esk_segment *segment) {
    return eski_pool_open_files(segment->storage->pool);
}

/* Detaches and returns the least recently used idle file, or nullptr if none is idle. The caller
 * holds the lock. */
static struct esk_file *take_oldest(struct eski_open_files *files) {
    struct esk_link *link = esk_list_first(&files->idle);
    if (link == nullptr) {
        return nullptr;
    }
    struct esk_segment *segment = ESK_CONTAINER(link, struct esk_segment, idle);
    struct esk_file *file = segment->file;
    esk_list_remove(link);
    segment->file = nullptr;
    files->count--;
    return file;
}

size_t eski_open_files_close(struct eski_open_files *files, size_t count) {
    for (size_t closed = 0; closed < count; closed++) {
        pthread_mutex_lock(&files->lock);
        struct esk_file *file = take_oldest(files);
        pthread_mutex_unlock(&files->lock);
        if (file == nullptr) {
            return closed;
        }
        ESK_REACHED(SEGMENT_CLOSED);
        esk_file_close(file);
    }
    return count;
}

/* Counts a file that is about to be opened, and closes idle files above the limit. */
static void enter(struct eski_open_files *files) {
    pthread_mutex_lock(&files->lock);
    files->count++;
    size_t excess = files->count > files->count_max ? files->count - files->count_max : 0;
    pthread_mutex_unlock(&files->lock);
    eski_open_files_close(files, excess);
}

bool eski_open_files_add_spill(struct eski_open_files *files) {
    if (atomic_fetch_add(&files->spill_count, 1) >= files->count_max / 4) {
        atomic_fetch_sub(&files->spill_count, 1);
        return false;
    }
    enter(files);
    return true;
}

void eski_open_files_remove_spill(struct eski_open_files *files) {
    atomic_fetch_sub(&files->spill_count, 1);
    pthread_mutex_lock(&files->lock);
    files->count--;
    pthread_mutex_unlock(&files->lock);
}

enum esk_err eski_segment_open_file(struct esk_segment *segment, unsigned flags,
                                    struct esk_error *error) {
    struct eski_open_files *files = files_of(segment);
    struct esk_file *file = nullptr;
    enter(files);
    enum esk_err err = esk_file_open(segment->storage->platform, segment->path,
                                     ESK_FILE_READ | ESK_FILE_WRITE | flags, &file, error);
    if (err == ESK_OK) {
        eski_readahead_adopt(segment, file);
    }
    pthread_mutex_lock(&files->lock);
    struct esk_file *spare = nullptr;
    if (err != ESK_OK) {
        files->count--;
    } else {
        if (segment->file != nullptr) { /* Another thread opened the file first. */
            spare = file;
            files->count--;
        } else {
            segment->file = file;
        }
        segment->users++;
        esk_list_remove(&segment->idle);
    }
    pthread_mutex_unlock(&files->lock);
    esk_file_close(spare);
    return err;
}

static bool use_open(struct esk_segment *segment, struct esk_file **file) {
    struct eski_open_files *files = files_of(segment);
    pthread_mutex_lock(&files->lock);
    *file = segment->file;
    if (*file != nullptr) {
        segment->users++;
        esk_list_remove(&segment->idle);
    }
    pthread_mutex_unlock(&files->lock);
    return *file != nullptr;
}

enum esk_err eski_segment_use(struct esk_segment *segment, unsigned flags, struct esk_file **file,
                              struct esk_error *error) {
    if (use_open(segment, file)) {
        return ESK_OK;
    }
    if (flags & ESK_READ_NOWAIT) {
        return ESK_ERR_AGAIN;
    }
    enum esk_err err = eski_segment_open_file(segment, 0, error);
    if (err == ESK_OK) {
        *file = segment->file; /* The file cannot be closed while in use. */
        err = eski_segment_check_header(segment, *file, error);
        if (err != ESK_OK) {
            eski_segment_unuse(segment);
        }
    }
    return err;
}

void eski_segment_unuse(struct esk_segment *segment) {
    struct eski_open_files *files = files_of(segment);
    pthread_mutex_lock(&files->lock);
    ESK_ASSERT(segment->users > 0);
    if (--segment->users == 0 && !segment->unsynced) {
        esk_list_append(&files->idle, &segment->idle);
    }
    pthread_mutex_unlock(&files->lock);
}

void eski_segment_set_unsynced(struct esk_segment *segment, bool unsynced) {
    struct eski_open_files *files = files_of(segment);
    pthread_mutex_lock(&files->lock);
    ESK_ASSERT(segment->users > 0);
    files->unsynced += unsynced;
    files->unsynced -= segment->unsynced;
    segment->unsynced = unsynced;
    pthread_mutex_unlock(&files->lock);
}

bool eski_segment_sync_is_due(struct esk_segment *segment) {
    struct eski_open_files *files = files_of(segment);
    pthread_mutex_lock(&files->lock);
    bool due = files->unsynced > files->count_max / 2;
    pthread_mutex_unlock(&files->lock);
    return due;
}

void eski_segment_close_file(struct esk_segment *segment) {
    struct eski_open_files *files = files_of(segment);
    pthread_mutex_lock(&files->lock);
    ESK_ASSERT(segment->users == 0);
    struct esk_file *file = segment->file;
    segment->file = nullptr;
    esk_list_remove(&segment->idle);
    files->unsynced -= segment->unsynced;
    segment->unsynced = false;
    files->count -= file != nullptr;
    pthread_mutex_unlock(&files->lock);
    esk_file_close(file);
}

/* --- Lending file descriptors for sendfile (loan.h) --- */

static uint64_t hash_name(uint64_t group_id, uint64_t base_offset, uint32_t revision) {
    const uint64_t name[] = {group_id, base_offset, revision};
    return esk_hash64(name, sizeof name);
}

int esk_segment_lend(struct esk_segment *segment) {
    struct eski_open_files *files = files_of(segment);
    pthread_mutex_lock(&files->lock);
    /* Limit loans, so that slow clients leave descriptors for the writers. */
    struct esk_file *file = files->lent < files->count_max / 4 ? segment->file : nullptr;
    if (file != nullptr) {
        files->lent++;
        esk_u64_map_remove(&files->recyclable,
                           hash_name(segment->group_id, segment->base_offset, segment->revision));
        esk_segment_retain(segment)->users++;
        esk_list_remove(&segment->idle);
    }
    pthread_mutex_unlock(&files->lock);
    return file != nullptr ? esk_file_descriptor(file) : -1;
}

void esk_segment_return(struct esk_segment *segment) {
    struct eski_open_files *files = files_of(segment);
    pthread_mutex_lock(&files->lock);
    ESK_ASSERT(files->lent > 0);
    files->lent--;
    pthread_mutex_unlock(&files->lock);
    eski_segment_unuse(segment);
    esk_segment_release(segment);
}

void eski_segment_mark_recyclable(const struct esk_segment *segment) {
    if (segment->storage->is_incoming) {
        return; /* The file that it will replace has the same name, and may have been lent. */
    }
    struct eski_open_files *files = files_of(segment);
    pthread_mutex_lock(&files->lock);
    esk_u64_map_put(&files->recyclable,
                    hash_name(segment->group_id, segment->base_offset, segment->revision), files);
    pthread_mutex_unlock(&files->lock);
}

bool eski_open_files_forget(struct eski_open_files *files, uint64_t group_id, uint64_t base_offset,
                            uint32_t revision) {
    pthread_mutex_lock(&files->lock);
    bool is_recyclable = esk_u64_map_remove(&files->recyclable,
                                            hash_name(group_id, base_offset, revision)) != nullptr;
    pthread_mutex_unlock(&files->lock);
    return is_recyclable;
}
