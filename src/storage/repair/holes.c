/* SPDX-License-Identifier: Apache-2.0 */
/* Implements holes.h with compaction's scan and rewriter. */
#include "storage/repair/holes.h"

#include "base/assert.h"
#include "storage/compaction/compaction_private.h"

#include <inttypes.h>

struct walk {
    struct esk_offset_set *lost;
    uint64_t next_offset;
    int32_t epoch; /* That of the last batch; -1 before the first. */
    /* Only for a rewrite: */
    const struct esk_hole_rewrite *request;
    struct esk_rewriter *rewriter;
    size_t spare_position;
};

const uint8_t *esk_batches_next(const struct esk_buffer *batches, size_t *position,
                                struct esk_batch_header *header) {
    if (*position == batches->size) {
        return nullptr;
    }
    const uint8_t *batch = batches->data + *position;
    ESK_ASSERT(esk_batch_parse_stored(batch, batches->size - *position, header) == nullptr);
    *position += header->size_bytes;
    return batch;
}

static enum esk_err keep(struct walk *walk, const uint8_t *batch,
                         const struct esk_batch_header *header, struct esk_error *error) {
    walk->next_offset = esk_batch_end_offset(header);
    walk->epoch = header->leader_epoch;
    return walk->rewriter != nullptr
               ? esk_rewriter_append(walk->rewriter, esk_slice(batch, header->size_bytes), error)
               : ESK_OK;
}

/* Marks the offsets up to `end` as a hole. next_epoch is that of the batch there, or -1. */
static enum esk_err mark(const struct walk *walk, uint64_t end, int32_t next_epoch,
                         struct esk_error *error) {
    uint8_t batch[ESK_BATCH_HEADER_BYTES];
    if (!walk->request->marks_holes || end <= walk->next_offset ||
        end - walk->next_offset > ESK_BATCH_OFFSETS_MAX) {
        return ESK_OK;
    }
    esk_batch_write_empty(batch, end - walk->next_offset);
    esk_store_u32(batch + ESK_BATCH_AT_BASE_SEQUENCE, (uint32_t)ESK_HOLE_MARK_SEQUENCE);
    esk_batch_seal(batch, sizeof(batch));
    esk_batch_patch(batch, (int64_t)walk->next_offset, walk->epoch >= 0 ? walk->epoch : next_epoch);
    return esk_rewriter_append(walk->rewriter, esk_slice(batch, sizeof(batch)), error);
}

/* Passes the damaged offsets up to `end`. */
static enum esk_err pass_damage(struct walk *walk, uint64_t end, int32_t next_epoch,
                                struct esk_error *error) {
    struct esk_batch_header header;
    const uint8_t *spare;
    enum esk_err err = ESK_OK;
    esk_offset_set_add(walk->lost, walk->next_offset, end);
    if (walk->rewriter == nullptr) {
        return ESK_OK;
    }
    for (size_t next = walk->spare_position;
         err == ESK_OK &&
         (spare = esk_batches_next(walk->request->spares, &next, &header)) != nullptr &&
         esk_batch_end_offset(&header) <= end;
         walk->spare_position = next) {
        err = mark(walk, (uint64_t)header.base_offset, header.leader_epoch, error);
        err = err ? err : keep(walk, spare, &header, error);
    }
    return err ? err : mark(walk, end, next_epoch, error);
}

static enum esk_err walk_segment(const struct esk_storage *storage, uint64_t group_id,
                                 const struct esk_compaction_input *input, struct walk *walk,
                                 struct esk_error *error) {
    struct esk_compaction_progress progress = {0};
    struct eski_scan scan = {.reads_short_file = true};
    enum esk_err err = input->bytes > 0
                           ? eski_scan_begin(&scan, storage, group_id, input, &progress, error)
                           : ESK_ERR_NOT_FOUND;
    /* Without its index, a file that was never compacted may end early. */
    bool lacks_end = input->revision == 0;
    walk->next_offset = input->base_offset;
    walk->epoch = -1;
    if (err == ESK_ERR_CORRUPT || err == ESK_ERR_NOT_FOUND || err == ESK_ERR_VERSION) {
        eski_scan_fini(&scan);
        return pass_damage(walk, input->end_offset, -1, error);
    }
    while (err == ESK_OK) {
        struct esk_slice batch;
        struct esk_batch_header header;
        err = eski_scan_next(&scan, &batch, &header, error);
        if (err == ESK_ERR_CORRUPT) {
            eski_scan_resume(&scan, &batch, &header);
            lacks_end |= batch.size == 0;
            err = batch.size > 0
                      ? pass_damage(walk, (uint64_t)header.base_offset, header.leader_epoch, error)
                      : ESK_OK;
        }
        if (err != ESK_OK || batch.size == 0) {
            break;
        }
        err = keep(walk, batch.data, &header, error);
    }
    eski_scan_fini(&scan);
    return err == ESK_OK && lacks_end ? pass_damage(walk, input->end_offset, -1, error) : err;
}

enum esk_err esk_segment_find_lost(const struct esk_storage *storage, uint64_t group_id,
                                   const struct esk_compaction_input *input,
                                   struct esk_offset_set *lost, struct esk_error *error) {
    return input->bytes > 0
               ? walk_segment(storage, group_id, input, &(struct walk){.lost = lost}, error)
               : ESK_OK;
}

enum esk_err esk_segment_rewrite_with_holes(const struct esk_storage *storage, uint64_t group_id,
                                            const struct esk_hole_rewrite *request,
                                            struct esk_compaction_result *result,
                                            struct esk_error *error) {
    ESK_CLEANUP(esk_offset_set_fini) struct esk_offset_set lost = {0};
    struct walk walk = {.lost = &lost, .request = request};
    *result = (struct esk_compaction_result){0};
    enum esk_err err = esk_rewriter_create(storage, group_id, request->input, request->written_ms,
                                           &walk.rewriter, error);
    err = err ? err : walk_segment(storage, group_id, request->input, &walk, error);
    for (size_t i = 0; err == ESK_OK && i < lost.count; i++) {
        const uint64_t offset = esk_offset_set_skip(request->holes, lost.at[i].first);
        if (offset < lost.at[i].end) {
            err = esk_fail(
                error, ESK_ERR_CORRUPT,
                "the batch at offset %" PRIu64 " is damaged, and no plan has given it up", offset);
        }
    }
    err = err ? err : esk_rewriter_commit(walk.rewriter, result, error);
    esk_rewriter_destroy(walk.rewriter);
    return err;
}
