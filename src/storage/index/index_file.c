/* SPDX-License-Identifier: Apache-2.0 */
/* Writes a segment's index file when the segment is sealed, and loads it later. */
#include "base/assert.h"
#include "storage/repair/unopenable.h"
#include "storage/segment/segment_private.h"
#include "storage/space/reused_files.h"

#include <stdlib.h>

/* Truncates the file after its end mark, because a recycled file may be longer than its current
 * contents. */
enum esk_err eski_segment_trim(struct esk_segment *segment, uint64_t bytes,
                               struct esk_error *error) {
    uint64_t size = 0;
    struct esk_file *file;
    enum esk_err err = eski_segment_use(segment, 0, &file, error);
    if (err == ESK_OK) {
        err = esk_file_size(file, &size, error);
        if (err == ESK_OK) {
            err = esk_file_shrink(segment->storage->platform, file, size,
                                  ESK_SEGMENT_HEADER_BYTES + bytes + ESKI_END_MARK_BYTES, nullptr,
                                  error);
        }
        eski_segment_unuse(segment);
    }
    if (err != ESK_OK) {
        esk_wrap(error, "trim %s", segment->path);
    } else {
        eski_reused_files_remove(esk_pool_reused_files(segment->storage->pool), segment->path);
    }
    return err;
}

enum esk_err esk_segment_seal(const struct esk_storage *storage, uint64_t group_id,
                              struct esk_segment *segment,
                              const struct esk_segment_summary *summary,
                              const struct esk_index *index, struct esk_error *error) {
    ESK_ASSERT(segment->group_id == group_id);
    ESK_ASSERT(segment->base_offset == summary->base_offset);
    ESK_ASSERT(summary->end_offset >= summary->base_offset);
    /* A load would reject an index with an entry beyond the segment's end. */
    if (index->count > 0) {
        const struct esk_index_entry *last = &index->entries[index->count - 1];
        ESK_ASSERT(last->offset_delta < summary->end_offset - summary->base_offset);
        ESK_ASSERT(last->position < summary->bytes);
    }
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer bytes = {0};
    eski_index_encode(&bytes, group_id, summary, index);
    struct esk_slice slice = esk_buffer_slice(&bytes);
    ESK_CLEANUP_FREE char *path =
        eski_file_path(storage, group_id, summary->base_offset, ESKI_INDEX_SUFFIX);
    enum esk_err err = eski_file_replace(storage, group_id, path, &slice, 1, error);
    return err != ESK_OK ? err : eski_segment_trim(segment, summary->bytes, error);
}

enum esk_err eski_index_load(const struct esk_storage *storage, uint64_t group_id,
                             uint64_t base_offset, struct esk_segment_summary *summary,
                             struct esk_index *index, struct esk_error *error) {
    if (index) {
        esk_index_fini(index);
    }
    char *path = eski_file_path(storage, group_id, base_offset, ESKI_INDEX_SUFFIX);
    uint8_t *bytes = nullptr;
    size_t size = 0;
    uint64_t found_group = 0;
    enum esk_err err =
        esk_file_load(storage->platform, path, ESKI_INDEX_FILE_BYTES_MAX, &bytes, &size, error);
    if (err == ESK_OK) {
        err = eski_index_parse(esk_slice(bytes, size), path, &found_group, summary, index, error);
    } else if (err == ESK_ERR_TOO_LARGE) {
        err = esk_fail(error, ESK_ERR_CORRUPT, "%s: the file is too large for an index file", path);
    }
    if (err == ESK_OK && (found_group != group_id || summary->base_offset != base_offset)) {
        if (index) {
            esk_index_fini(index);
        }
        err = esk_fail(error, ESK_ERR_CORRUPT,
                       "%s: the file belongs to group %016" PRIx64 ", base offset %" PRIu64, path,
                       found_group, summary->base_offset);
    }
    free(bytes);
    free(path);
    return eski_io_error_as_damage(storage, err, error);
}

enum esk_err esk_segment_load(const struct esk_storage *storage, uint64_t group_id,
                              uint64_t base_offset, struct esk_segment_summary *summary,
                              struct esk_index *index, struct esk_error *error) {
    struct esk_error why = {0};
    struct esk_error refusal = {0};
    enum esk_err err = eski_index_load(storage, group_id, base_offset, summary, index, &why);
    if (err == ESK_ERR_NOT_FOUND || err == ESK_ERR_CORRUPT || err == ESK_ERR_IO) {
        enum esk_err restored =
            eski_index_restore(storage, group_id, base_offset, summary, index, &refusal);
        if (restored == ESK_OK) {
            ESK_LOG(storage->log, ESK_LOG_WARN, "index-restored",
                    "an index file was missing or damaged and is rebuilt from its segment",
                    esk_field_text("detail", why.text));
            return ESK_OK;
        }
        /* A failed sync or a fault of the process must not be taken for a lost segment. */
        if (restored == ESK_ERR_IO || restored == ESK_ERR_LIMIT || restored == ESK_ERR_PERMISSION) {
            err = restored;
        }
    }
    return err == ESK_OK
               ? err
               : esk_fail(error, err, "%s%s%s", why.text,
                          refusal.text[0] != '\0' ? "; cannot be rebuilt: " : "", refusal.text);
}
