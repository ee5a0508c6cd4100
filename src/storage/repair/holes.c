/* SPDX-License-Identifier: Apache-2.0 */
/* Implements holes.h with compaction's scan and rewriter. */
#include "storage/repair/holes.h"

#include "storage/compaction/compaction_private.h"

#include <inttypes.h>

/* Adds the lost offsets to `lost`, and gives the intact batches to `rewriter` unless it is nullptr.
 */
static enum esk_err walk(const struct esk_storage *storage, uint64_t group_id,
                         const struct esk_compaction_input *input, struct esk_rewriter *rewriter,
                         struct esk_offset_set *lost, struct esk_error *error) {
    struct esk_compaction_progress progress = {0};
    struct eski_scan scan = {.reads_short_file = true};
    uint64_t next_offset = input->base_offset;
    enum esk_err err = eski_scan_begin(&scan, storage, group_id, input, &progress, error);
    if (err == ESK_ERR_CORRUPT || err == ESK_ERR_NOT_FOUND || err == ESK_ERR_VERSION) {
        esk_offset_set_add(lost, input->base_offset, input->end_offset);
        eski_scan_fini(&scan);
        return ESK_OK;
    }
    while (err == ESK_OK) {
        struct esk_slice batch;
        struct esk_batch_header header;
        err = eski_scan_next(&scan, &batch, &header, error);
        if (err == ESK_ERR_CORRUPT) {
            err = ESK_OK;
            eski_scan_resume(&scan, &batch, &header);
            esk_offset_set_add(lost, next_offset,
                               batch.size > 0 ? (uint64_t)header.base_offset : input->end_offset);
        }
        if (err != ESK_OK || batch.size == 0) {
            break;
        }
        next_offset = esk_batch_end_offset(&header);
        err = rewriter != nullptr ? esk_rewriter_append(rewriter, batch, error) : ESK_OK;
    }
    if (err == ESK_OK && input->revision == 0) { /* Without its index, a file may end early. */
        esk_offset_set_add(lost, next_offset, input->end_offset);
    }
    eski_scan_fini(&scan);
    return err;
}

enum esk_err esk_segment_find_lost(const struct esk_storage *storage, uint64_t group_id,
                                   const struct esk_compaction_input *input,
                                   struct esk_offset_set *lost, struct esk_error *error) {
    return input->bytes > 0 ? walk(storage, group_id, input, nullptr, lost, error) : ESK_OK;
}

enum esk_err esk_segment_rewrite_with_holes(const struct esk_storage *storage, uint64_t group_id,
                                            const struct esk_compaction_input *input,
                                            int64_t written_ms, const struct esk_offset_set *holes,
                                            struct esk_compaction_result *result,
                                            struct esk_error *error) {
    ESK_CLEANUP(esk_offset_set_fini) struct esk_offset_set lost = {0};
    struct esk_rewriter *rewriter = nullptr;
    *result = (struct esk_compaction_result){0};
    enum esk_err err = esk_rewriter_create(storage, group_id, input, written_ms, &rewriter, error);
    if (err == ESK_OK && input->bytes > 0) {
        err = walk(storage, group_id, input, rewriter, &lost, error);
    }
    for (size_t i = 0; err == ESK_OK && i < lost.count; i++) {
        const uint64_t offset = esk_offset_set_skip(holes, lost.at[i].first);
        if (offset < lost.at[i].end) {
            err = esk_fail(
                error, ESK_ERR_CORRUPT,
                "the batch at offset %" PRIu64 " is damaged, and no plan has given it up", offset);
        }
    }
    err = err ? err : esk_rewriter_commit(rewriter, result, error);
    esk_rewriter_destroy(rewriter);
    return err;
}
