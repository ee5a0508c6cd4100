/* SPDX-License-Identifier: Apache-2.0 */
/* Rewrites segments. If a scan finds anything to change, the kept records are written to a new
 * file, the file and its name are synced, and an index file that names the new file replaces the
 * old index. */
#include "storage/compaction/compaction_private.h"
#include "storage/header_check.h"
#include "storage/segment/segment_private.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "base/mutation.h"
#include "storage/space/ballast.h"
#include "storage/space/pool.h"

#include <stdlib.h>

/* The bytes that a rewrite writes between two syncs. This equals the size of a tail flush, so that
 * neither stalls the other. */
#define SYNC_BYTES (4u << 20)
#define WRITE_BYTES (1u << 20) /* An append may wait for the disk, so it must be large. */

/* The state of one rewrite. */
struct rewrite {
    const struct esk_storage *storage;
    uint64_t group_id;
    const struct esk_compaction_input *inputs;
    size_t count;
    struct esk_compaction_filter *filter;
    struct esk_compaction_progress *progress;
    struct esk_compaction_result *result;
    struct eski_scan scan;
    struct esk_buffer pending; /* Batches that are not written yet. */
    uint64_t unsynced;
};

/* --- Deciding whether to rewrite the input segments --- */

static enum esk_err probe(struct rewrite *rewrite, bool *needed, struct esk_error *error) {
    const struct esk_compaction_input *input = &rewrite->inputs[0];
    enum esk_err err = eski_scan_begin(&rewrite->scan, rewrite->storage, rewrite->group_id, input,
                                       rewrite->progress, error);
    while (err == ESK_OK && !*needed) {
        struct esk_slice batch;
        struct esk_batch_header header;
        struct esk_compaction_outcome outcome;
        err = eski_scan_next(&rewrite->scan, &batch, &header, error);
        if (err != ESK_OK || batch.size == 0) {
            break;
        }
        err = esk_compaction_filter_batch(rewrite->filter, batch, &header, &outcome, error);
        /* A mirror copies delete horizons, and only a rewrite puts them into the summary. */
        *needed = outcome.changed ||
                  (outcome.horizon_ms != ESK_HORIZON_NONE && input->horizon_ms == ESK_HORIZON_NONE);
    }
    eski_scan_end(&rewrite->scan);
    return err;
}

/* Adds the bytes that the filter keeps of one input to *bytes. */
static enum esk_err measure_input(struct rewrite *rewrite, const struct esk_compaction_input *input,
                                  uint64_t *bytes, struct esk_error *error) {
    enum esk_err err = eski_scan_begin(&rewrite->scan, rewrite->storage, rewrite->group_id, input,
                                       rewrite->progress, error);
    while (err == ESK_OK) {
        struct esk_slice batch;
        struct esk_batch_header header;
        struct esk_compaction_outcome outcome;
        err = eski_scan_next(&rewrite->scan, &batch, &header, error);
        if (err != ESK_OK || batch.size == 0) {
            break;
        }
        err = esk_compaction_filter_batch(rewrite->filter, batch, &header, &outcome, error);
        *bytes += outcome.batch.size;
    }
    eski_scan_end(&rewrite->scan);
    return err;
}

/* Checks that the kept records fit on the disk in addition to the inputs. Measuring them costs one
 * more read of the inputs, so it is done only if a full copy would not fit. The watermark leaves
 * room for one rewrite. If another program has taken that room, a rewrite that frees space may use
 * the unclaimed ballast, because a compacted topic has no other way to shrink. */
static enum esk_err check_space(struct rewrite *rewrite, struct esk_error *error) {
    const struct esk_storage *storage = rewrite->storage;
    uint64_t free_bytes = 0;
    uint64_t total_bytes = 0;
    uint64_t input_bytes = 0;
    uint64_t surviving_bytes = 0;
    for (size_t i = 0; i < rewrite->count; i++) {
        input_bytes += rewrite->inputs[i].bytes;
    }
    enum esk_err err =
        esk_path_space(storage->platform, storage->folder, &free_bytes, &total_bytes, error);
    if (err != ESK_OK || free_bytes >= input_bytes + ESK_SEGMENT_HEADER_BYTES) {
        return err;
    }
    free_bytes += esk_pool_empty(storage->pool);
    for (size_t i = 0; err == ESK_OK && i < rewrite->count; i++) {
        err = measure_input(rewrite, &rewrite->inputs[i], &surviving_bytes, error);
    }
    uint64_t needed = surviving_bytes + ESK_SEGMENT_HEADER_BYTES;
    if (surviving_bytes < input_bytes) {
        free_bytes += esk_ballast_unclaimed(storage->ballast);
    }
    if (err == ESK_OK && free_bytes < needed) {
        return esk_fail(error, ESK_ERR_NO_SPACE,
                        "%" PRIu64 " bytes are free, compaction needs %" PRIu64 "; free some space",
                        free_bytes, needed);
    }
    return err;
}

/* --- Writing the new segment file and switching to it --- */

static enum esk_err flush(struct rewrite *rewrite, struct esk_error *error) {
    struct esk_compaction_result *result = rewrite->result;
    struct esk_slice bytes = esk_buffer_slice(&rewrite->pending);
    while (bytes.size > 0) {
        size_t size = ESK_MIN(bytes.size, SYNC_BYTES);
        struct esk_slice part = esk_slice(bytes.data, size);
        enum esk_err err = esk_segment_append(result->file, result->summary.bytes, &part, 1, error);
        if (err == ESK_OK) {
            result->summary.bytes += size;
            rewrite->unsynced += size;
            err = eski_compaction_advance(rewrite->progress, size, error);
        }
        if (err == ESK_OK && rewrite->unsynced >= SYNC_BYTES) {
            err = esk_segment_sync(result->file, error);
            rewrite->unsynced = 0;
        }
        if (err != ESK_OK) {
            return err;
        }
        bytes = esk_slice(bytes.data + size, bytes.size - size);
    }
    rewrite->pending.size = 0;
    return ESK_OK;
}

static enum esk_err add(struct rewrite *rewrite, const struct esk_batch_header *header,
                        const struct esk_compaction_outcome *outcome, struct esk_error *error) {
    struct esk_compaction_result *result = rewrite->result;
    struct esk_segment_summary *summary = &result->summary;
    result->records_removed += outcome->removed;
    if (outcome->batch.size == 0) {
        return ESK_OK;
    }
    if (outcome->timestamp_ms > summary->timestamp_ms) {
        summary->timestamp_ms = outcome->timestamp_ms;
    }
    if (outcome->horizon_ms != ESK_HORIZON_NONE &&
        (summary->horizon_ms == ESK_HORIZON_NONE || outcome->horizon_ms < summary->horizon_ms)) {
        summary->horizon_ms = outcome->horizon_ms;
    }
    esk_index_add(&result->index, (uint64_t)header->base_offset - summary->base_offset,
                  summary->bytes + rewrite->pending.size, summary->timestamp_ms);
    esk_index_add_head(&result->index, outcome->batch.data);
    esk_buffer_append(&rewrite->pending, outcome->batch.data, outcome->batch.size);
    return rewrite->pending.size < WRITE_BYTES ? ESK_OK : flush(rewrite, error);
}

static enum esk_err copy_input(struct rewrite *rewrite, const struct esk_compaction_input *input,
                               struct esk_error *error) {
    enum esk_err err = eski_scan_begin(&rewrite->scan, rewrite->storage, rewrite->group_id, input,
                                       rewrite->progress, error);
    while (err == ESK_OK) {
        struct esk_slice batch;
        struct esk_batch_header header;
        struct esk_compaction_outcome outcome;
        err = eski_scan_next(&rewrite->scan, &batch, &header, error);
        if (err != ESK_OK || batch.size == 0) {
            break;
        }
        err = esk_compaction_filter_batch(rewrite->filter, batch, &header, &outcome, error);
        if (err == ESK_OK) {
            err = add(rewrite, &header, &outcome, error);
        }
    }
    eski_scan_end(&rewrite->scan);
    return err;
}

/* Writes the remaining batches and the end mark, then syncs the new file and its name. */
static enum esk_err make_durable(struct rewrite *rewrite, struct esk_error *error) {
    struct esk_compaction_result *result = rewrite->result;
    enum esk_err err = flush(rewrite, error);
    if (err == ESK_OK) {
        err = eski_segment_trim(result->file, result->summary.bytes, error);
    }
    if (err == ESK_OK) {
        err = esk_header_checksum_store(result->file, result->summary.bytes, &result->index, error);
    }
    if (err == ESK_OK && !ESK_MUTATED(COMPACTION_UNSYNCED)) {
        err = esk_segment_sync(result->file, error);
    }
    if (err == ESK_OK) {
        err = esk_segment_sync_names(rewrite->storage, rewrite->group_id, error);
    }
    return err;
}

/* Returns true only if the index file on disk certainly still names the old revision. */
static bool is_old(const struct rewrite *rewrite) {
    struct esk_segment_summary found;
    return eski_index_load(rewrite->storage, rewrite->group_id, rewrite->inputs[0].base_offset,
                           &found, nullptr, nullptr) == ESK_OK &&
           found.revision == rewrite->inputs[0].revision;
}

/* Makes the new file current by storing its index. After ESK_ERR_IO either file may be current.
 * After any other error the old file is. */
static enum esk_err switch_over(struct rewrite *rewrite, struct esk_error *error) {
    struct esk_compaction_result *result = rewrite->result;
    if (rewrite->filter->written_ms > 0) {
        result->summary.timestamp_ms = rewrite->filter->written_ms;
    }
    enum esk_err err = esk_segment_seal(rewrite->storage, rewrite->group_id, result->file,
                                        &result->summary, &result->index, error);
    if (err != ESK_OK && err != ESK_ERR_IO && !is_old(rewrite)) {
        err = ESK_ERR_IO;
        if (error != nullptr) {
            error->code = err;
        }
    }
    if (err == ESK_OK) {
        result->rewritten = true;
        err = esk_segment_sync_names(rewrite->storage, rewrite->group_id, error);
    }
    return err;
}

static void give_up(struct rewrite *rewrite, bool remove) {
    struct esk_compaction_result *result = rewrite->result;
    bool made = result->file != nullptr;
    esk_segment_release(result->file);
    result->file = nullptr;
    if (made && remove) {
        /* Nothing refers to this revision, so a file that stays only takes space. */
        (void)esk_segment_remove_revision(rewrite->storage, rewrite->group_id,
                                          result->summary.base_offset, result->summary.revision,
                                          nullptr);
    }
    esk_index_fini(&result->index);
}

static enum esk_err rewrite_segments(struct rewrite *rewrite, struct esk_error *error) {
    struct esk_compaction_result *result = rewrite->result;
    const struct esk_segment_summary *summary = &result->summary;
    enum esk_err err = check_space(rewrite, error);
    if (err == ESK_OK) {
        err = esk_segment_create_revision(rewrite->storage, rewrite->group_id, summary->base_offset,
                                          summary->revision, &result->file, error);
    }
    for (size_t i = 0; err == ESK_OK && i < rewrite->count; i++) {
        err = copy_input(rewrite, &rewrite->inputs[i], error);
        result->bytes_before += rewrite->inputs[i].bytes;
    }
    if (err == ESK_OK) {
        err = make_durable(rewrite, error);
    }
    if (err == ESK_OK) {
        err = switch_over(rewrite, error);
    }
    if (err != ESK_OK) {
        give_up(rewrite, err != ESK_ERR_IO);
    }
    return err;
}

static void begin_result(struct rewrite *rewrite) {
    const struct esk_compaction_input *inputs = rewrite->inputs;
    *rewrite->result = (struct esk_compaction_result){
        .summary = {.base_offset = inputs[0].base_offset,
                    .end_offset = inputs[rewrite->count - 1].end_offset,
                    .timestamp_ms = -1,
                    .horizon_ms = ESK_HORIZON_NONE,
                    .revision = inputs[0].revision + 1},
    };
    esk_index_init(&rewrite->result->index);
    esk_buffer_init(&rewrite->pending);
}

enum esk_err esk_compaction_rewrite(const struct esk_storage *storage, uint64_t group_id,
                                    const struct esk_compaction_input *inputs, size_t count,
                                    struct esk_compaction_filter *filter,
                                    struct esk_compaction_progress *progress,
                                    struct esk_compaction_result *result, struct esk_error *error) {
    ESK_ASSERT(count > 0);
    /* A rebuilt index may have a delete horizon whose tombstones are already removed. Without a
     * rewrite, the segment would be due in every round. */
    bool is_due = inputs[0].horizon_ms != ESK_HORIZON_NONE &&
                  inputs[0].horizon_ms <= filter->now_ms &&
                  inputs[0].end_offset <= filter->map_end &&
                  inputs[0].end_offset <= filter->tombstones_stay_from;
    bool needed = count > 1 || is_due;
    struct rewrite rewrite = {
        .storage = storage,
        .group_id = group_id,
        .inputs = inputs,
        .count = count,
        .filter = filter,
        .progress = progress,
        .result = result,
    };
    begin_result(&rewrite);
    enum esk_err err = needed ? ESK_OK : probe(&rewrite, &needed, error);
    if (err == ESK_OK && needed) {
        err = rewrite_segments(&rewrite, error);
    }
    eski_scan_fini(&rewrite.scan);
    esk_buffer_fini(&rewrite.pending);
    return err;
}

/* --- Writing a segment's next revision from batches that the caller supplies --- */

struct esk_rewriter {
    struct rewrite rewrite;
    struct esk_compaction_input input;
    struct esk_compaction_filter filter; /* Only written_ms is used. */
    struct esk_compaction_progress progress;
    struct esk_compaction_result result;
    bool keeps_file; /* The new file is or may be current, so it must not be removed. */
};

enum esk_err esk_rewriter_create(const struct esk_storage *storage, uint64_t group_id,
                                 const struct esk_compaction_input *input, int64_t written_ms,
                                 struct esk_rewriter **rewriter, struct esk_error *error) {
    uint64_t free_bytes = 0;
    uint64_t total_bytes = 0;
    enum esk_err err =
        esk_path_space(storage->platform, storage->folder, &free_bytes, &total_bytes, error);
    if (err == ESK_OK && free_bytes < input->bytes &&
        free_bytes + esk_pool_empty(storage->pool) < input->bytes) {
        err = esk_fail(error, ESK_ERR_NO_SPACE, "%s has no room for %" PRIu64 " bytes",
                       storage->folder, input->bytes);
    }
    if (err != ESK_OK) {
        return err;
    }
    struct esk_rewriter *made = esk_alloc_zeroed(1, sizeof(*made));
    made->input = *input;
    made->filter.written_ms = written_ms;
    made->rewrite = (struct rewrite){.storage = storage,
                                     .group_id = group_id,
                                     .inputs = &made->input,
                                     .count = 1,
                                     .filter = &made->filter,
                                     .progress = &made->progress,
                                     .result = &made->result};
    begin_result(&made->rewrite);
    err = esk_segment_create_revision(storage, group_id, input->base_offset, input->revision + 1,
                                      &made->result.file, error);
    if (err == ESK_OK) {
        *rewriter = made;
    } else {
        esk_rewriter_destroy(made);
    }
    return err;
}

enum esk_err esk_rewriter_append(struct esk_rewriter *rewriter, struct esk_slice batches,
                                 struct esk_error *error) {
    struct esk_batch_header header;
    enum esk_err err = ESK_OK;
    for (size_t at = 0; err == ESK_OK && at < batches.size; at += header.size_bytes) {
        ESK_ASSERT(esk_batch_parse_stored(batches.data + at, batches.size - at, &header) ==
                   nullptr);
        struct esk_compaction_outcome outcome = {
            .batch = esk_slice(batches.data + at, header.size_bytes),
            .timestamp_ms = header.max_timestamp_ms,
            .horizon_ms = ESK_HORIZON_NONE,
        };
        if ((header.attributes & ESK_BATCH_DELETE_HORIZON) != 0) {
            outcome.horizon_ms = ESK_MAX(header.base_timestamp_ms, 0);
        }
        err = add(&rewriter->rewrite, &header, &outcome, error);
    }
    return err;
}

enum esk_err esk_rewriter_commit(struct esk_rewriter *rewriter,
                                 struct esk_compaction_result *result, struct esk_error *error) {
    enum esk_err err = make_durable(&rewriter->rewrite, error);
    if (err == ESK_OK) {
        err = switch_over(&rewriter->rewrite, error);
    }
    rewriter->keeps_file = rewriter->result.rewritten || err == ESK_ERR_IO;
    if (rewriter->result.rewritten) {
        *result = rewriter->result;
        rewriter->result.file = nullptr;
        esk_index_init(&rewriter->result.index);
    }
    return err;
}

void esk_rewriter_destroy(struct esk_rewriter *rewriter) {
    if (rewriter != nullptr) {
        give_up(&rewriter->rewrite, !rewriter->keeps_file);
        esk_buffer_fini(&rewriter->rewrite.pending);
        free(rewriter);
    }
}
