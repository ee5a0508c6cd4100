/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the valid end of a segment, and moves unusable segments to <data-dir>/lost. */
#include "storage/repair/salvage.h"

#include "base/min_max.h"
#include "model/record_batch.h"
#include "storage/compaction/compaction_private.h"
#include "storage/segment/segment_private.h"

#include <stdlib.h>

/* Returns whether an intact batch follows exactly where the damaged one at `end` says. A reused
 * file has other segments' batches behind its end, so no other batch can be trusted. */
static bool pass_damage(struct eski_scan *scan, struct esk_segment_end *end,
                        struct esk_slice *batch, struct esk_batch_header *header) {
    const struct esk_batch_header damaged = *header;
    if ((uint64_t)damaged.base_offset != end->next_offset || damaged.size_bytes == 0) {
        return false;
    }
    eski_scan_resume(scan, batch, header);
    bool follows = batch->size > 0 &&
                   scan->cursor.position == end->bytes + damaged.size_bytes + batch->size &&
                   (uint64_t)header->base_offset == esk_batch_end_offset(&damaged);
    end->bytes += follows ? damaged.size_bytes : 0;
    return follows;
}

enum esk_err esk_segment_find_end(const struct esk_storage *storage, uint64_t group_id,
                                  const struct esk_end_search *search, struct esk_segment_end *end,
                                  struct esk_error *error) {
    const struct esk_compaction_input input = {.base_offset = search->base_offset,
                                               .end_offset = UINT64_MAX};
    struct esk_compaction_progress progress = {0};
    struct eski_scan scan = {.to_end_mark = true};
    enum esk_err err = eski_scan_begin(&scan, storage, group_id, &input, &progress, error);
    scan.cursor.position = ESK_MIN(end->bytes, scan.cursor.end_position);
    scan.cursor.next_offset = end->next_offset;
    while (err == ESK_OK && end->next_offset <= search->offset_max) {
        struct esk_slice batch;
        struct esk_batch_header header = {0};
        err = eski_scan_next(&scan, &batch, &header, error);
        if (err == ESK_ERR_CORRUPT && search->passes_damage &&
            pass_damage(&scan, end, &batch, &header)) {
            if (search->visit != nullptr) {
                search->visit(search->context, nullptr, batch);
            }
            err = ESK_OK;
        }
        if (err != ESK_OK || batch.size == 0) {
            break;
        }
        if (search->visit != nullptr) {
            search->visit(search->context, &header, batch);
        }
        end->bytes += batch.size;
        end->next_offset = scan.cursor.next_offset;
        end->leader_epoch = header.leader_epoch > 0 ? (uint64_t)header.leader_epoch : 0;
    }
    eski_scan_fini(&scan);
    bool is_damage = err == ESK_ERR_CORRUPT || err == ESK_ERR_NOT_FOUND || err == ESK_ERR_VERSION;
    return is_damage ? ESK_OK : err;
}

uint64_t esk_segment_sealed_bytes(const struct esk_storage *storage, uint64_t group_id,
                                  const struct esk_segment_file *segment) {
    const uint64_t other_bytes = ESK_SEGMENT_HEADER_BYTES + ESKI_END_MARK_BYTES;
    ESK_CLEANUP_FREE char *path =
        eski_segment_path(storage, group_id, segment->base_offset, segment->revision);
    struct esk_file *file = nullptr;
    uint64_t size = 0;
    bool is_known =
        esk_file_open(storage->platform, path, ESK_FILE_READ, &file, nullptr) == ESK_OK &&
        esk_file_size(file, &size, nullptr) == ESK_OK;
    esk_file_close(file);
    return is_known && size > other_bytes ? size - other_bytes : 0;
}

enum esk_err esk_segment_visit_batches(const struct esk_storage *storage, uint64_t group_id,
                                       const struct esk_segment_summary *summary,
                                       esk_batch_visitor *visit, void *context,
                                       struct esk_error *error) {
    const struct esk_compaction_input input = {.base_offset = summary->base_offset,
                                               .end_offset = summary->end_offset,
                                               .bytes = summary->bytes,
                                               .revision = summary->revision};
    struct esk_compaction_progress progress = {0};
    struct eski_scan scan = {.reads_short_file = true};
    struct esk_slice batch;
    struct esk_batch_header header;
    enum esk_err err = eski_scan_begin(&scan, storage, group_id, &input, &progress, error);
    bool is_damaged = false;
    while (err == ESK_OK) {
        err = eski_scan_next(&scan, &batch, &header, error);
        if (err == ESK_ERR_CORRUPT) {
            is_damaged = true;
            err = ESK_OK;
            visit(context, nullptr, batch);
            eski_scan_resume(&scan, &batch, &header);
        }
        if (batch.size == 0) {
            break;
        }
        visit(context, &header, batch);
    }
    eski_scan_fini(&scan);
    err = err == ESK_OK && is_damaged ? ESK_ERR_CORRUPT : err;
    return err == ESK_ERR_NOT_FOUND || err == ESK_ERR_VERSION ? ESK_ERR_CORRUPT : err;
}

enum esk_err esk_segment_set_aside(const struct esk_storage *storage, uint64_t group_id,
                                   const struct esk_segment_file *file, int64_t time_ms,
                                   struct esk_error *error) {
    struct esk_platform *platform = storage->platform;
    ESK_CLEANUP_FREE char *path =
        eski_segment_path(storage, group_id, file->base_offset, file->revision);
    ESK_CLEANUP_FREE char *data = esk_folder_of(storage->folder);
    ESK_CLEANUP_FREE char *lost = esk_text_format("%s/lost", data);
    ESK_CLEANUP_FREE char *folder =
        esk_text_format("%s/%016" PRIx64 "-%" PRId64, lost, group_id, time_ms);
    ESK_CLEANUP_FREE char *target = esk_text_format("%s%s", folder, strrchr(path, '/'));
    enum esk_err err = esk_folder_make(platform, lost, error);
    err = err == ESK_OK ? esk_folder_make(platform, folder, error) : err;
    err = err == ESK_OK ? eski_storage_folder_sync(platform, data, error) : err;
    err = err == ESK_OK ? eski_storage_folder_sync(platform, lost, error) : err;
    err = err == ESK_OK ? esk_path_rename(platform, path, target, error) : err;
    err = err == ESK_OK ? eski_storage_folder_sync(platform, folder, error) : err;
    return err != ESK_OK
               ? err
               : esk_segment_remove(storage, group_id, file->base_offset, file->revision, error);
}
