/* SPDX-License-Identifier: Apache-2.0 */
/* Repairs the header, batches and index of a segment in place. */
#include "storage/repair/patch.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "base/mutation.h"
#include "storage/header_check.h"
#include "storage/repair/unopenable.h"
#include "storage/repair/unreadable.h"
#include "storage/segment/range.h"
#include "storage/segment/segment_private.h"

#include <stdlib.h>

/* Writes the bytes, and reports an I/O error as ESK_ERR_CORRUPT. Unlike a failed sync, a failed
 * write affects no other data and need not be fatal. */
static enum esk_err write_bytes(struct esk_file *file, const char *path, struct esk_slice bytes,
                                uint64_t at, struct esk_error *error) {
    /* A crash tears at most the one block that was damaged already. */
    ESK_ASSERT(at % ESK_FILE_ALIGNMENT + bytes.size <= ESK_FILE_ALIGNMENT);
    enum esk_err err = esk_file_write(file, &bytes, 1, at, error);
    if (err != ESK_OK) {
        esk_wrap(error, "repair %s at byte %" PRIu64, path, at);
    }
    return err == ESK_ERR_IO ? ESK_ERR_CORRUPT : err;
}

/* --- Repairing the segment's file header --- */

enum header_state { HEADER_SOUND, HEADER_UNREADABLE, HEADER_FOREIGN };

static enum esk_err examine_header(const struct esk_storage *storage, const char *path,
                                   const struct eski_segment_header *wanted,
                                   enum header_state *state, struct esk_error *error) {
    uint8_t bytes[ESK_SEGMENT_HEADER_BYTES];
    struct eski_segment_header found;
    struct esk_file *file = nullptr;
    enum esk_err err = esk_file_open(storage->platform, path, ESK_FILE_READ, &file, error);
    *state = HEADER_UNREADABLE;
    if (err == ESK_OK && esk_file_read_exactly(file, bytes, sizeof(bytes), 0, nullptr) == ESK_OK &&
        eski_segment_header_parse(bytes, path, &found, nullptr) == ESK_OK) {
        bool is_ours = found.use == wanted->use && found.group_id == wanted->group_id &&
                       found.base_offset == wanted->base_offset &&
                       found.revision == wanted->revision;
        *state = is_ours ? HEADER_SOUND : HEADER_FOREIGN;
    }
    esk_file_close(file);
    return err == ESK_ERR_NOT_FOUND ? ESK_OK : eski_io_error_as_damage(storage, err, error);
}

static enum esk_err write_header(const struct esk_storage *storage, const char *path,
                                 const struct eski_segment_header *header,
                                 struct esk_error *error) {
    const unsigned flags = ESK_FILE_READ | ESK_FILE_WRITE | ESK_FILE_CREATE;
    uint8_t bytes[ESK_SEGMENT_HEADER_BYTES];
    struct esk_file *file = nullptr;
    eski_segment_header_encode(bytes, header);
    enum esk_err err = esk_file_open(storage->platform, path, flags, &file, error);
    if (err == ESK_ERR_NOT_FOUND) {
        err = eski_raft_group_folder_make(storage, header->group_id, error);
        err = err == ESK_OK ? esk_file_open(storage->platform, path, flags, &file, error) : err;
    }
    err = eski_io_error_as_damage(storage, err, error);
    if (err == ESK_OK) {
        err = write_bytes(file, path, esk_slice(bytes, sizeof(bytes)), 0, error);
    }
    if (err == ESK_OK) {
        err = eski_file_sync(file, path, error);
    }
    esk_file_close(file);
    return err == ESK_OK ? esk_segment_sync_names(storage, header->group_id, error) : err;
}

enum esk_err esk_segment_patch_header(const struct esk_storage *storage, uint64_t group_id,
                                      uint64_t base_offset, uint32_t revision, bool *was_damaged,
                                      struct esk_error *error) {
    const struct eski_segment_header header = {.generation = 1,
                                               .group_id = group_id,
                                               .base_offset = base_offset,
                                               .use = ESKI_USE_SEGMENT,
                                               .revision = revision};
    char *path = eski_segment_path(storage, group_id, base_offset, revision);
    enum header_state state = HEADER_UNREADABLE;
    enum esk_err err = eski_unopenable_set_aside(storage, group_id, path, error);
    err = err == ESK_OK ? examine_header(storage, path, &header, &state, error) : err;
    *was_damaged = err == ESK_OK && state != HEADER_SOUND;
    if (*was_damaged && state == HEADER_FOREIGN) {
        char *aside = esk_text_format("%s.foreign", path);
        err = esk_path_rename(storage->platform, path, aside, error);
        free(aside);
    }
    if (*was_damaged && err == ESK_OK) {
        err = write_header(storage, path, &header, error);
    }
    free(path);
    return err;
}

/* --- Overwriting damaged batches --- */

static enum esk_err patch_blocks(const struct esk_segment *segment, struct esk_file *file,
                                 uint64_t at, struct esk_slice bytes, struct esk_error *error) {
    ESK_ASSERT(at >= ESK_SEGMENT_HEADER_BYTES);
    uint8_t found[ESK_FILE_ALIGNMENT];
    enum esk_err err = ESK_OK;
    while (err == ESK_OK && bytes.size > 0) {
        size_t size = ESK_FILE_ALIGNMENT - at % ESK_FILE_ALIGNMENT;
        size = ESK_MIN(size, bytes.size);
        if (esk_file_read_exactly(file, found, size, at, nullptr) != ESK_OK ||
            memcmp(found, bytes.data, size) != 0) {
            err = write_bytes(file, segment->path, esk_slice(bytes.data, size), at, error);
        }
        if (err == ESK_ERR_CORRUPT &&
            eski_unreadable_block_clear(segment->storage, file, at, nullptr) == ESK_OK) {
            err = write_bytes(file, segment->path, esk_slice(bytes.data, size), at, error);
        }
        bytes = esk_slice(bytes.data + size, bytes.size - size);
        at += size;
    }
    return err;
}

enum esk_err esk_segment_patch(struct esk_segment *segment, uint64_t position,
                               struct esk_slice bytes, struct esk_error *error) {
    struct esk_file *file;
    enum esk_err err = eski_segment_use(segment, 0, &file, error);
    if (err != ESK_OK) {
        return err == ESK_ERR_IO ? ESK_ERR_CORRUPT : err;
    }
    err = patch_blocks(segment, file, ESK_SEGMENT_HEADER_BYTES + position, bytes, error);
    if (err == ESK_OK && !ESK_MUTATED(PATCH_UNSYNCED)) {
        err = eski_file_sync(file, segment->path, error);
    }
    eski_segment_unuse(segment);
    return err;
}

/* --- Padding a segment, and restoring its folder and index --- */

enum esk_err esk_segment_pad(const struct esk_storage *storage, uint64_t group_id,
                             uint64_t base_offset, uint32_t revision, uint64_t bytes,
                             struct esk_error *error) {
    struct esk_segment *file = nullptr;
    bool was_damaged;
    enum esk_err err =
        esk_segment_patch_header(storage, group_id, base_offset, revision, &was_damaged, error);
    if (err == ESK_OK) {
        err = esk_segment_open_revision(storage, group_id, base_offset, revision, &file, error);
        err = eski_io_error_as_damage(storage, err, error);
    }
    if (err == ESK_OK && bytes > 0 &&
        esk_segment_check_range_end(file, bytes, error) == ESK_ERR_CORRUPT) {
        err = esk_segment_patch(file, bytes - 1, esk_slice("", 1), error);
    }
    esk_segment_release(file);
    return err;
}

static enum esk_err ignore_name(void *context, const char *name, bool is_folder) {
    (void)context, (void)name, (void)is_folder;
    return ESK_OK;
}

enum esk_err esk_group_folder_restore(const struct esk_storage *storage, uint64_t group_id,
                                      struct esk_error *error) {
    char *folder = eski_raft_group_path(storage, group_id);
    enum esk_err err = esk_folder_list(storage->platform, folder, ignore_name, nullptr, nullptr);
    free(folder);
    if (err != ESK_ERR_NOT_FOUND) {
        return ESK_ERR_CONFLICT;
    }
    err = eski_raft_group_folder_make(storage, group_id, error);
    return err == ESK_OK ? esk_segment_sync_names(storage, group_id, error) : err;
}

bool esk_segment_file_holds(const struct esk_storage *storage, uint64_t group_id,
                            uint64_t base_offset, uint32_t revision, uint64_t bytes) {
    char *path = eski_segment_path(storage, group_id, base_offset, revision);
    struct esk_file *file = nullptr;
    uint64_t size = 0;
    bool has_size =
        esk_file_open(storage->platform, path, ESK_FILE_READ, &file, nullptr) == ESK_OK &&
        esk_file_size(file, &size, nullptr) == ESK_OK;
    esk_file_close(file);
    free(path);
    return has_size && size >= ESK_SEGMENT_HEADER_BYTES + bytes;
}

enum esk_err esk_segment_check_index(const struct esk_storage *storage, uint64_t group_id,
                                     uint64_t base_offset, uint32_t revision,
                                     struct esk_error *error) {
    struct esk_segment_summary summary;
    enum esk_err err = eski_index_load(storage, group_id, base_offset, &summary, nullptr, error);
    if (err == ESK_OK && summary.revision != revision) {
        return esk_fail(error, ESK_ERR_CORRUPT,
                        "the index of segment %" PRIu64 " names revision %" PRIu32 ", not %" PRIu32,
                        base_offset, summary.revision, revision);
    }
    return err;
}

enum esk_err esk_segment_reindex(struct esk_segment *segment,
                                 const struct esk_segment_summary *summary,
                                 struct esk_error *error) {
    /* With another segment's summary, the end mark would overwrite a batch. */
    ESK_ASSERT(summary->base_offset == segment->base_offset);
    uint8_t end_mark[ESKI_END_MARK_BYTES];
    struct esk_index index;
    esk_index_init(&index);
    enum esk_err err = esk_index_build(segment, summary->end_offset, summary->bytes, &index, error);
    err = err == ESK_ERR_IO ? ESK_ERR_CORRUPT : err;
    if (err == ESK_OK) {
        esk_end_mark_encode(&index, end_mark);
        err = esk_segment_patch(segment, summary->bytes, esk_slice(end_mark, sizeof(end_mark)),
                                error);
    }
    if (err == ESK_OK) {
        err = eski_unopenable_index_set_aside(segment->storage, segment->group_id,
                                              summary->base_offset, error);
    }
    if (err == ESK_OK) {
        err =
            esk_segment_seal(segment->storage, segment->group_id, segment, summary, &index, error);
    }
    esk_index_fini(&index);
    return err == ESK_OK ? esk_segment_sync_names(segment->storage, segment->group_id, error) : err;
}
