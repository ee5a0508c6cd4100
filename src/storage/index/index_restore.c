/* SPDX-License-Identifier: Apache-2.0 */
/* Rebuilds a missing or damaged index file from its segment. A sealed segment ends in an end mark
 * and was synced before its index was stored, so its batches provide everything except the
 * segment's age. Each batch is validated as in a read.
 *
 * The rebuilt index is stored only at startup. A read keeps it in memory, because only the segment
 * writer and compaction may replace index files while the broker runs.
 *
 * If compaction left several revisions of the segment, revision 0 is used if it is complete.
 * Otherwise the rebuild fails, and the original index error is reported. */
#include "storage/compaction/compaction_private.h"
#include "storage/header_check.h"
#include "storage/repair/unopenable.h"
#include "storage/segment/segment_private.h"

#include "base/min_max.h"
#include "base/mutation.h"
#include "model/record_batch.h"

#include <stdlib.h>

/* The revision to read, and the base offsets of the later segments. */
struct place {
    uint32_t revision;
    bool several;      /* More than one revision exists. */
    uint64_t *offsets; /* The base offsets of the later segments, ascending. */
    size_t count;
};

static enum esk_err find_segment_file(const struct esk_storage *storage, uint64_t group_id,
                                      uint64_t base_offset, struct place *place,
                                      struct esk_error *error) {
    struct esk_segment_file *files = nullptr;
    size_t count = 0;
    bool found = false;
    enum esk_err err = esk_segment_list(storage, group_id, &files, &count, error);
    if (err != ESK_OK) {
        return err;
    }
    place->offsets = esk_alloc((count + 1) * sizeof(uint64_t));
    for (size_t i = 0; i < count; i++) {
        if (files[i].base_offset == base_offset && !files[i].lone_index) {
            place->several |= found;
            place->revision = found ? place->revision : files[i].revision;
            found = true;
        } else if (files[i].base_offset > base_offset) {
            place->offsets[place->count++] = files[i].base_offset;
        }
    }
    free(files);
    return found ? ESK_OK : esk_fail(error, ESK_ERR_NOT_FOUND, "its segment is missing too");
}

/* Extends a compacted segment's end offset to the next segment's base, because compaction may have
 * removed its last records. */
static void set_end(const struct place *place, struct esk_segment_summary *summary) {
    for (size_t i = 0; summary->revision > 0 && i < place->count; i++) {
        if (place->offsets[i] >= summary->end_offset) {
            summary->end_offset = place->offsets[i];
            return;
        }
    }
}

static enum esk_err read_all(struct eski_scan *scan, struct esk_segment_summary *summary,
                             struct esk_index *index, struct esk_error *error) {
    for (;;) {
        struct esk_slice batch;
        struct esk_batch_header header;
        enum esk_err err = eski_scan_next(scan, &batch, &header, error);
        if (err != ESK_OK || batch.size == 0) {
            return err;
        }
        uint64_t base_offset = (uint64_t)header.base_offset;
        esk_index_add(index, base_offset - summary->base_offset, summary->bytes,
                      header.max_timestamp_ms);
        if (summary->revision > 0) {
            esk_index_add_head(index, batch.data);
        }
        if ((header.attributes & ESK_BATCH_DELETE_HORIZON) != 0 &&
            (summary->horizon_ms == ESK_HORIZON_NONE ||
             header.base_timestamp_ms < summary->horizon_ms)) {
            summary->horizon_ms = ESK_MAX(header.base_timestamp_ms, 0);
        }
        summary->bytes += batch.size;
        summary->end_offset = scan->cursor.next_offset;
        summary->largest_ms = index->timestamp_ms;
        /* Records do not store their write time. Startup replaces a future time with the next
         * segment's time, so nothing expires early. */
        summary->timestamp_ms = INT64_MAX;
    }
}

static enum esk_err build(const struct esk_storage *storage, uint64_t group_id,
                          uint64_t base_offset, const struct place *place, bool store,
                          struct esk_segment_summary *summary, struct esk_index *index,
                          struct esk_error *error) {
    const struct esk_compaction_input input = {
        .base_offset = base_offset, .end_offset = UINT64_MAX, .revision = place->revision};
    struct esk_compaction_progress progress = {0};
    struct eski_scan scan = {.to_end_mark = true};
    *summary = (struct esk_segment_summary){
        .base_offset = base_offset,
        .end_offset = base_offset,
        .timestamp_ms = -1,
        .largest_ms = -1,
        .horizon_ms = ESK_HORIZON_NONE,
        .revision = place->revision,
    };
    enum esk_err err = eski_scan_begin(&scan, storage, group_id, &input, &progress, error);
    if (err == ESK_OK) {
        err = read_all(&scan, summary, index, error);
    }
    if (err == ESK_OK) {
        err = esk_header_checksum_verify(scan.segment, summary->bytes, index, error);
    }
    if (err == ESK_OK) {
        bool whole = false;
        for (size_t i = 0; i < place->count; i++) {
            whole |= place->offsets[i] == summary->end_offset;
        }
        if (place->several && (summary->revision > 0 || !whole)) {
            err = esk_fail(error, ESK_ERR_CORRUPT, "several files may be its segment");
        }
    }
    if (err == ESK_OK) {
        set_end(place, summary);
    }
    if (err == ESK_OK && store) { /* If the index cannot be stored, the next load rebuilds it. */
        err = eski_unopenable_index_set_aside(storage, group_id, base_offset, error);
        if (err == ESK_OK) {
            err = esk_segment_seal(storage, group_id, scan.segment, summary, index, error);
        }
        if (err == ESK_ERR_NO_SPACE || err == ESK_ERR_LIMIT || err == ESK_ERR_CORRUPT) {
            err = ESK_OK;
        }
    }
    eski_scan_fini(&scan);
    return err;
}

enum esk_err eski_index_restore(const struct esk_storage *storage, uint64_t group_id,
                                uint64_t base_offset, struct esk_segment_summary *summary,
                                struct esk_index *index, struct esk_error *error) {
    struct place place = {0};
    struct esk_index built;
    esk_index_init(&built);
    enum esk_err err = find_segment_file(storage, group_id, base_offset, &place, error);
    if (err == ESK_OK) {
        err =
            build(storage, group_id, base_offset, &place, index == nullptr, summary, &built, error);
    }
    if (err == ESK_OK) {
        ESK_REACHED(INDEX_RESTORED);
        if (index != nullptr) {
            *index = built;
            index->is_rebuilt = true;
            esk_index_init(&built);
        }
    }
    esk_index_fini(&built);
    free(place.offsets);
    return err;
}
