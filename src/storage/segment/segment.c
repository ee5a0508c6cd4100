/* SPDX-License-Identifier: Apache-2.0 */
/* Creates, opens, appends to, syncs, truncates and reads segment files. A handle is registered with
 * the pool from before its file is opened until it is released (see pool.h). */
#include "storage/segment/segment.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "base/mutation.h"
#include "storage/repair/unopenable.h"
#include "storage/repair/unreadable.h"
#include "storage/segment/append_private.h"
#include "storage/segment/readahead.h"
#include "storage/segment/segment_private.h"
#include "storage/space/disk_full.h"
#include "storage/space/pool.h"

#include <stdlib.h>

/* The most bytes of an append that are queued at the device while no window bounds them. */
#define QUEUED_BYTES_MAX (4u << 20)
/* An append below this fraction of the disk scheduler's unit (32 KiB) needs no permit, and reaches
 * the device with the next sync. */
#define BULK_DIVISOR 8
/* The slices per write. They take 4 KiB of stack, and 500-byte batches fill a whole write. */
#define PART_SLICES 255

static const uint8_t end_mark[ESKI_END_MARK_BYTES];

static struct esk_segment *segment_new(const struct esk_storage *storage, uint64_t group_id,
                                       uint64_t base_offset, uint32_t revision) {
    struct esk_segment *segment = esk_alloc_zeroed(1, sizeof(*segment));
    atomic_init(&segment->references, 1);
    segment->storage = storage;
    segment->group_id = group_id;
    segment->base_offset = base_offset;
    segment->revision = revision;
    esk_list_init(&segment->idle);
    esk_list_init(&segment->chunks);
    segment->path = eski_segment_path(storage, group_id, base_offset, revision);
    eski_pool_attach(storage->pool, segment);
    return segment;
}

struct esk_segment *esk_segment_retain(struct esk_segment *segment) {
    unsigned before = atomic_fetch_add_explicit(&segment->references, 1, memory_order_relaxed);
    ESK_ASSERT(before > 0);
    return segment;
}

void esk_segment_release(struct esk_segment *segment) {
    if (!segment || atomic_fetch_sub_explicit(&segment->references, 1, memory_order_acq_rel) > 1) {
        return;
    }
    esk_readahead_forget(segment);
    eski_segment_close_file(segment);
    eski_pool_detach(segment->storage->pool, segment);
    free(segment->edge);
    free(segment->path);
    free(segment);
}

/* Opens a pooled or new file under the segment's path. Returns ESK_ERR_NOT_FOUND if the folder does
 * not exist yet. */
static enum esk_err open_fresh(struct esk_segment *segment, uint64_t *generation,
                               struct esk_error *error) {
    bool taken = false;
    enum esk_err err =
        esk_pool_take(segment->storage->pool, segment->path, segment->group_id, &taken, error);
    if (err != ESK_OK) {
        return err;
    }
    *generation = 1;
    segment->recycled = taken;
    if (!taken) {
        const unsigned flags = ESK_FILE_CREATE | ESK_FILE_EXCLUSIVE;
        err = eski_segment_open_file(segment, flags, error);
        if (err == ESK_ERR_CONFLICT) { /* A crash left an unused file with this name. */
            err = eski_storage_path_remove(segment->storage->platform, segment->path, error);
            if (err == ESK_OK) {
                err = eski_segment_open_file(segment, flags, error);
            }
        }
        return err;
    }
    uint8_t bytes[ESK_SEGMENT_HEADER_BYTES];
    struct eski_segment_header header;
    err = eski_segment_open_file(segment, 0, error);
    if (err == ESK_OK) {
        err = esk_file_read_exactly(segment->file, bytes, sizeof(bytes), 0, error);
    }
    if (err == ESK_OK) {
        err = eski_segment_header_parse(bytes, segment->path, &header, error);
    }
    if (err == ESK_OK) {
        *generation = header.generation + 1;
    }
    return err;
}

static enum esk_err make(struct esk_segment *segment, struct esk_error *error) {
    uint64_t generation = 0;
    enum esk_err err = open_fresh(segment, &generation, error);
    if (err == ESK_ERR_NOT_FOUND) {
        err = eski_raft_group_folder_make(segment->storage, segment->group_id, error);
        if (err == ESK_OK) {
            err = open_fresh(segment, &generation, error);
        }
    }
    if (err == ESK_OK) {
        uint8_t bytes[ESK_SEGMENT_HEADER_BYTES];
        eski_segment_header_encode(bytes, &(struct eski_segment_header){
                                              .generation = generation,
                                              .group_id = segment->group_id,
                                              .base_offset = segment->base_offset,
                                              .use = ESKI_USE_SEGMENT,
                                              .revision = segment->revision,
                                          });
        const struct esk_slice slices[] = {esk_slice(bytes, sizeof(bytes)),
                                           esk_slice(end_mark, sizeof(end_mark))};
        eski_segment_set_unsynced(segment, true);
        err = esk_file_write(segment->file, slices, 2, 0, error);
    }
    if (segment->users > 0) { /* No other thread has the handle yet. */
        eski_segment_unuse(segment);
    }
    if (err != ESK_OK) {
        eski_segment_close_file(segment);
        /* If this fails, the next create replaces the file. */
        (void)esk_path_remove(segment->storage->platform, segment->path, nullptr);
    } else {
        eski_segment_mark_recyclable(segment);
    }
    return err;
}

enum esk_err esk_segment_create_revision(const struct esk_storage *storage, uint64_t group_id,
                                         uint64_t base_offset, uint32_t revision,
                                         struct esk_segment **result, struct esk_error *error) {
    struct esk_segment *segment = segment_new(storage, group_id, base_offset, revision);
    unsigned tries = 0;
    enum esk_err err;
    do {
        err = make(segment, error);
    } while (esk_storage_retry_no_space(storage, &tries, &err, error));
    if (err == ESK_OK && eski_segment_sync_is_due(segment)) {
        err = esk_segment_sync(segment, error);
    }
    if (err != ESK_OK) {
        esk_wrap(error, "create %s", segment->path);
        esk_segment_release(segment);
        return err;
    }
    *result = segment;
    return ESK_OK;
}

enum esk_err esk_segment_create(const struct esk_storage *storage, uint64_t group_id,
                                uint64_t base_offset, struct esk_segment **segment,
                                struct esk_error *error) {
    return esk_segment_create_revision(storage, group_id, base_offset, 0, segment, error);
}

enum esk_err esk_segment_sync_names(const struct esk_storage *storage, uint64_t group_id,
                                    struct esk_error *error) {
    char *path = eski_raft_group_path(storage, group_id);
    enum esk_err err = eski_storage_folder_sync(storage->platform, path, error);
    free(path);
    uint64_t made = eski_pool_folders_made(storage->pool);
    if (err == ESK_OK && !eski_pool_folders_are_synced(storage->pool, made)) {
        err = eski_storage_folder_sync(storage->platform, storage->folder, error);
        if (err == ESK_OK) {
            eski_pool_folders_synced(storage->pool, made);
        }
    }
    return err;
}

enum esk_err eski_segment_check_header(const struct esk_segment *segment, struct esk_file *file,
                                       struct esk_error *error) {
    uint8_t bytes[ESK_SEGMENT_HEADER_BYTES];
    struct eski_segment_header header;
    enum esk_err err = esk_file_read_exactly(file, bytes, sizeof(bytes), 0, error);
    if (err != ESK_OK) {
        esk_wrap(error, "%s: header", segment->path);
        return err;
    }
    err = eski_segment_header_parse(bytes, segment->path, &header, error);
    if (err != ESK_OK) {
        return err;
    }
    if (header.use != ESKI_USE_SEGMENT || header.group_id != segment->group_id ||
        header.base_offset != segment->base_offset || header.revision != segment->revision) {
        return esk_fail(error, ESK_ERR_CORRUPT,
                        "%s: its header is %s of group %016" PRIx64 ", base offset %" PRIu64
                        ", revision %" PRIu32,
                        segment->path,
                        header.use == ESKI_USE_POOLED ? "a free file, once" : "a segment",
                        header.group_id, header.base_offset, header.revision);
    }
    return ESK_OK;
}

enum esk_err esk_segment_open_revision(const struct esk_storage *storage, uint64_t group_id,
                                       uint64_t base_offset, uint32_t revision,
                                       struct esk_segment **result, struct esk_error *error) {
    struct esk_segment *segment = segment_new(storage, group_id, base_offset, revision);
    struct esk_file *file;
    enum esk_err err = eski_segment_use(segment, 0, &file, error);
    if (err != ESK_OK) {
        esk_segment_release(segment);
        return err;
    }
    eski_segment_unuse(segment);
    *result = segment;
    return ESK_OK;
}

enum esk_err esk_segment_open(const struct esk_storage *storage, uint64_t group_id,
                              uint64_t base_offset, struct esk_segment **segment,
                              struct esk_error *error) {
    enum esk_err err = esk_segment_open_revision(storage, group_id, base_offset, 0, segment, error);
    return eski_io_error_as_damage(storage, err, error);
}

/* The progress of an append, which is `skip` bytes into slice `next`. */
struct cursor {
    const struct esk_slice *slices;
    size_t count;
    size_t next;
    size_t skip;
    size_t part_bytes;
    uint64_t position; /* In the file. */
};

/* Fills `part` with at most bytes_max of the next slices, and adds the end mark to the last part.
 * Returns the part's size without the end mark. */
static size_t next_part(struct cursor *cursor, size_t bytes_max,
                        struct esk_slice part[PART_SLICES + 1], size_t *part_count) {
    size_t bytes = 0;
    size_t n = 0;
    while (cursor->next < cursor->count && n < PART_SLICES && bytes < bytes_max) {
        const struct esk_slice *slice = &cursor->slices[cursor->next];
        size_t left = slice->size - cursor->skip;
        size_t room = bytes_max - bytes;
        size_t size = ESK_MIN(left, room);
        part[n++] = esk_slice(slice->data + cursor->skip, size);
        bytes += size;
        cursor->skip += size;
        if (cursor->skip == slice->size) {
            cursor->next++;
            cursor->skip = 0;
        }
    }
    if (cursor->next == cursor->count) {
        part[n++] = esk_slice(end_mark, sizeof(end_mark));
    }
    *part_count = n;
    return bytes;
}

static enum esk_err write_part(struct esk_segment *segment, struct esk_file *file,
                               const struct esk_slice *part, size_t count, uint64_t at,
                               struct esk_error *error) {
    unsigned tries = 0;
    enum esk_err err;
    segment->edge_end = 0;
    do {
        err = esk_file_write(file, part, count, at, error);
    } while (esk_storage_retry_no_space(segment->storage, &tries, &err, error));
    if (err != ESK_OK) {
        esk_wrap(error, "append to %s at %" PRIu64, segment->path, at - ESK_SEGMENT_HEADER_BYTES);
    }
    return err;
}

static enum esk_err append_permitted(struct esk_segment *segment, struct esk_file *file,
                                     struct cursor *cursor, struct esk_disk_permit permit,
                                     struct esk_error *error) {
    struct esk_slice part[PART_SLICES + 1];
    size_t done = 0;
    enum esk_err err;
    do {
        size_t part_count;
        /* The limit is above 0, so that the cursor passes empty slices at the end. */
        size_t left = ESK_MAX(permit.bytes - done, 1);
        size_t bytes = next_part(cursor, ESK_MIN(left, cursor->part_bytes), part, &part_count);
        err = write_part(segment, file, part, part_count, cursor->position, error);
        if (err == ESK_OK && bytes == cursor->part_bytes) {
            uint64_t lag = done >= QUEUED_BYTES_MAX ? QUEUED_BYTES_MAX : 0;
            err = eski_file_write_back(file, segment->path, cursor->position, bytes, lag, error);
        }
        cursor->position += bytes;
        done += bytes;
    } while (err == ESK_OK && done < permit.bytes);
    if (err == ESK_OK && permit.is_bounded && done > 0) {
        err = eski_file_write_back(file, segment->path, cursor->position - done, done, 0, error);
        /* A write-back waits for the range that lies `lag` bytes before its own. */
        err = err ? err
                  : eski_file_write_back(file, segment->path, cursor->position, done, done, error);
    }
    return err;
}

static enum esk_err append(struct esk_segment *segment, struct esk_file *file,
                           struct cursor *cursor, enum esk_disk_work work,
                           struct esk_error *error) {
    uint64_t bulk_bytes_min = esk_disk_sizes(segment->storage->scheduler).unit_bytes / BULK_DIVISOR;
    enum esk_err err;
    do {
        uint64_t left = ESK_SEGMENT_HEADER_BYTES + segment->end_bytes - cursor->position;
        struct esk_disk_scheduler *scheduler =
            left >= bulk_bytes_min ? segment->storage->scheduler : nullptr;
        const struct esk_disk_permit permit = esk_disk_acquire(scheduler, work, left);
        err = append_permitted(segment, file, cursor, permit, error);
        esk_disk_release(scheduler, permit);
    } while (err == ESK_OK && cursor->next < cursor->count);
    return err;
}

static enum esk_err sync_used(struct esk_segment *segment, struct esk_file *file,
                              struct esk_error *error) {
    enum esk_err err = eski_file_sync(file, segment->path, error);
    if (err == ESK_OK) {
        eski_segment_set_unsynced(segment, false);
    }
    return err;
}

/* Truncates the old contents of a recycled file, which may belong to a deleted topic. Continuous
 * appends would overwrite them, but appends may stop after any sync. */
static enum esk_err trim_if_recycled(struct esk_segment *segment, struct esk_error *error) {
    if (!segment->recycled) {
        return ESK_OK;
    }
    segment->recycled = false;
    return eski_segment_trim(segment, segment->end_bytes, error);
}

enum esk_err esk_segment_append(struct esk_segment *segment, uint64_t position,
                                const struct esk_slice *slices, size_t count,
                                struct esk_error *error) {
    const struct eski_append_pace pace = {ESK_SEGMENT_WRITE_BYTES, ESK_DISK_BACKGROUND_WRITE,
                                          false};
    return eski_segment_append(segment, position, slices, count, &pace, error);
}

enum esk_err eski_segment_append(struct esk_segment *segment, uint64_t position,
                                 const struct esk_slice *slices, size_t count,
                                 const struct eski_append_pace *pace, struct esk_error *error) {
    struct cursor cursor = {
        slices, count, 0, 0, pace->part_bytes, ESK_SEGMENT_HEADER_BYTES + position};
    struct esk_file *file;
    enum esk_err err = eski_segment_use(segment, 0, &file, error);
    if (err != ESK_OK) {
        return eski_io_error_as_damage(segment->storage, err, error);
    }
    eski_segment_set_unsynced(segment, true);
    segment->end_bytes = position;
    for (size_t i = 0; i < count; i++) {
        segment->end_bytes += slices[i].size;
    }
    err = append(segment, file, &cursor, pace->work, error);
    if (err == ESK_OK && (pace->sync || eski_segment_sync_is_due(segment))) {
        err = sync_used(segment, file, error);
    }
    eski_segment_unuse(segment);
    return err;
}

enum esk_err eski_segment_sync_appended(struct esk_segment *segment, struct esk_error *error) {
    struct esk_file *file;
    enum esk_err err = eski_segment_use(segment, 0, &file, error);
    if (err == ESK_OK) {
        err = segment->unsynced ? sync_used(segment, file, error) : ESK_OK;
        eski_segment_unuse(segment);
    }
    return err;
}

enum esk_err esk_segment_sync(struct esk_segment *segment, struct esk_error *error) {
    struct esk_file *file;
    enum esk_err err = eski_io_error_as_damage(segment->storage,
                                               eski_segment_use(segment, 0, &file, error), error);
    if (err == ESK_OK) {
        err = sync_used(segment, file, error);
        if (err == ESK_OK) {
            err = trim_if_recycled(segment, error);
        }
        eski_segment_unuse(segment);
    }
    return err;
}

static bool has_end_mark_at(struct esk_file *file, uint64_t position) {
    uint8_t found[ESKI_END_MARK_BYTES];
    return esk_file_read_exactly(file, found, sizeof(found), position, nullptr) == ESK_OK &&
           memcmp(found, end_mark, sizeof(found)) == 0;
}

static enum esk_err truncate_with_end_mark(struct esk_segment *segment, struct esk_file *file,
                                           uint64_t bytes, struct esk_error *error) {
    uint64_t size = 0;
    uint64_t end = ESK_SEGMENT_HEADER_BYTES + bytes;
    enum esk_err err = esk_file_size(file, &size, error);
    if (err == ESK_OK && size < end) {
        return esk_fail(error, ESK_ERR_CORRUPT,
                        "%s: the file has %" PRIu64 " bytes, but %" PRIu64 " had been synced",
                        segment->path, size, end);
    }
    if (err == ESK_OK && size == end + ESKI_END_MARK_BYTES && has_end_mark_at(file, end)) {
        return ESK_OK; /* Most files end so, and a start then writes nothing to them. */
    }
    if (err == ESK_OK && size > end) {
        if (size > end + ESKI_END_MARK_BYTES) {
            ESK_REACHED(SEGMENT_CUT);
        }
        err = esk_file_truncate(file, end, error);
    }
    if (err != ESK_OK) {
        esk_wrap(error, "truncate %s to %" PRIu64, segment->path, bytes);
        return err;
    }
    const struct esk_slice mark = esk_slice(end_mark, sizeof(end_mark));
    err = write_part(segment, file, &mark, 1, end, error);
    /* The end of the file marks the end of the batches too, so a start needs no space here. */
    return err == ESK_ERR_NO_SPACE ? ESK_OK : err;
}

enum esk_err esk_segment_cut(struct esk_segment *segment, uint64_t bytes, struct esk_error *error) {
    struct esk_file *file;
    enum esk_err err = eski_segment_use(segment, 0, &file, error);
    if (err == ESK_OK) {
        eski_segment_set_unsynced(segment, true);
        err = truncate_with_end_mark(segment, file, bytes, error);
        if (err == ESK_ERR_IO) {
            err = eski_unreadable_block_clear(segment->storage, file,
                                              ESK_SEGMENT_HEADER_BYTES + bytes, error);
            if (err == ESK_OK) {
                err = truncate_with_end_mark(segment, file, bytes, error);
            }
        }
        eski_segment_unuse(segment);
    }
    return err;
}

void esk_segment_drop_cache(struct esk_segment *segment) {
    struct esk_file *file;
    if (eski_segment_use(segment, 0, &file, nullptr) == ESK_OK) {
        (void)esk_file_drop_cache(file, nullptr);
        eski_segment_unuse(segment);
    }
}

enum esk_err esk_segment_read(struct esk_segment *segment, void *buffer, size_t size,
                              uint64_t position, uint64_t bytes_end, unsigned flags, size_t *got,
                              struct esk_error *error) {
    *got = 0;
    if (position >= bytes_end || size == 0) {
        return ESK_OK;
    }
    size_t wanted = bytes_end - position < size ? (size_t)(bytes_end - position) : size;
    if (segment->storage->keeps_io_errors) {
        flags &= ~(unsigned)ESK_READ_FILL_UNREADABLE;
    }
    struct esk_file *file;
    enum esk_err err = eski_segment_use(segment, flags, &file, error);
    if (err == ESK_OK) {
        const struct eski_segment_reading reading = {segment, file, bytes_end, flags};
        err = eski_readahead_read(&reading, buffer, wanted, position, got, error);
        eski_segment_unuse(segment);
    }
    if (err == ESK_OK && *got < wanted && !(flags & ESK_READ_NOWAIT)) {
        return esk_fail(error, ESK_ERR_CORRUPT,
                        "%s: the file ends at %" PRIu64 ", but should hold %" PRIu64 " batch bytes",
                        segment->path, position + *got, bytes_end);
    }
    return err;
}
