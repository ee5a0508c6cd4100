/* SPDX-License-Identifier: Apache-2.0 */
/* Reads segments batch by batch, and builds the key map of an offset range. A scan fails at damage
 * and leaves the segment unchanged, so that damaged data never gets a new checksum. */
#include "storage/compaction/compaction_private.h"

#include "base/mutation.h"
#include "model/limits.h"
#include "storage/segment/segment_private.h"

#include <stdlib.h>

#define READ_BYTES (1u << 20) /* One read, which takes about 0.3 ms from the page cache. */

enum esk_err eski_compaction_advance(struct esk_compaction_progress *progress, uint64_t bytes,
                                     struct esk_error *error) {
    atomic_fetch_add_explicit(&progress->io_bytes, bytes, memory_order_relaxed);
    return atomic_load_explicit(&progress->stop, memory_order_relaxed)
               ? esk_fail(error, ESK_ERR_UNAVAILABLE, "compaction: the pass was stopped")
               : ESK_OK;
}

/* --- Reading a segment batch by batch --- */

/* Reports a read error as ESK_ERR_CORRUPT, so that the segment is skipped. To callers, ESK_ERR_IO
 * means a failed sync. */
static enum esk_err unreadable(enum esk_err err, struct esk_error *error) {
    if (err == ESK_ERR_IO) {
        err = ESK_ERR_CORRUPT;
        if (error != nullptr) {
            error->code = err;
        }
    }
    return err;
}

static enum esk_err bytes_in_file(struct esk_segment *segment, uint64_t *bytes,
                                  struct esk_error *error) {
    struct esk_file *file;
    enum esk_err err = eski_segment_use(segment, 0, &file, error);
    if (err == ESK_OK) {
        err = esk_file_size(file, bytes, error);
        /* The header was read, so the file is at least this long. */
        *bytes -= ESK_SEGMENT_HEADER_BYTES;
        eski_segment_unuse(segment);
    }
    return err;
}

/* Loads the batch header checksums. Without a readable index, the scan only checks that offsets
 * ascend. */
static void load_head_crcs(struct eski_scan *scan, const struct esk_storage *storage,
                           uint64_t group_id, const struct esk_compaction_input *input) {
    struct esk_segment_summary summary;
    scan->entry = scan->head_crc = 0;
    if (eski_index_load(storage, group_id, input->base_offset, &summary, &scan->index, nullptr) !=
            ESK_OK ||
        summary.revision != input->revision) {
        esk_index_fini(&scan->index);
    }
}

/* Returns false if this is the last batch of an index entry and that entry's header checksum is
 * wrong. */
static bool check_head(struct eski_scan *scan, struct esk_slice batch) {
    const struct esk_index *index = &scan->index;
    if (scan->entry >= index->head_count) {
        return true;
    }
    uint64_t end = scan->entry + 1 < index->count ? index->entries[scan->entry + 1].position
                                                  : scan->cursor.end_position;
    scan->head_crc = esk_index_head_crc(scan->head_crc, batch.data);
    if (scan->cursor.position + batch.size < end) {
        return true;
    }
    bool matches = scan->head_crc == index->head_crcs[scan->entry++];
    scan->head_crc = 0;
    return matches;
}

enum esk_err eski_scan_begin(struct eski_scan *scan, const struct esk_storage *storage,
                             uint64_t group_id, const struct esk_compaction_input *input,
                             struct esk_compaction_progress *progress, struct esk_error *error) {
    scan->cursor = (struct esk_batch_cursor){.end_position = input->bytes,
                                             .next_offset = input->base_offset,
                                             .end_offset = input->end_offset,
                                             .allows_gaps = input->revision > 0};
    scan->progress = progress;
    scan->held = scan->at = 0;
    if (scan->buffer == nullptr) {
        scan->capacity = READ_BYTES;
        scan->buffer = esk_alloc_uninitialized(scan->capacity);
    }
    enum esk_err err = esk_segment_open_revision(storage, group_id, input->base_offset,
                                                 input->revision, &scan->segment, error);
    if (err == ESK_OK && input->revision > 0 && !scan->to_end_mark) {
        load_head_crcs(scan, storage, group_id, input);
    }
    if (err == ESK_OK && scan->to_end_mark) {
        err = bytes_in_file(scan->segment, &scan->cursor.end_position, error);
    }
    return unreadable(err, error);
}

void eski_scan_end(struct eski_scan *scan) {
    esk_segment_release(scan->segment);
    scan->segment = nullptr;
    esk_index_fini(&scan->index);
}

void eski_scan_fini(struct eski_scan *scan) {
    eski_scan_end(scan);
    free(scan->buffer);
    scan->buffer = nullptr;
}

static enum esk_err damaged(const struct eski_scan *scan, const char *what,
                            struct esk_error *error) {
    return esk_fail(error, ESK_ERR_CORRUPT, "%s: %s at batch byte %" PRIu64, scan->segment->path,
                    what, scan->cursor.position);
}

/* Ensures that the buffer has at least `needed` unread bytes. */
static enum esk_err fill(struct eski_scan *scan, size_t needed, struct esk_error *error) {
    size_t left = scan->held - scan->at;
    if (left >= needed) {
        return ESK_OK;
    }
    memmove(scan->buffer, scan->buffer + scan->at, left);
    scan->at = 0;
    scan->held = left;
    if (needed > scan->capacity) {
        scan->capacity = needed;
        scan->buffer = esk_realloc(scan->buffer, scan->capacity);
    }
    while (scan->held < needed) {
        size_t got = 0;
        enum esk_err err =
            esk_segment_read(scan->segment, scan->buffer + scan->held, scan->capacity - scan->held,
                             scan->cursor.position + scan->held, scan->cursor.end_position,
                             ESK_READ_FILL_UNREADABLE, &got, error);
        if (err != ESK_OK && !(err == ESK_ERR_CORRUPT && got > 0 && scan->reads_short_file)) {
            return unreadable(err, error);
        }
        if (got == 0) {
            return damaged(scan, "a truncated batch", error);
        }
        scan->held += got;
        err = eski_compaction_advance(scan->progress, got, error);
        if (err != ESK_OK) {
            return err;
        }
    }
    return ESK_OK;
}

/* Sets *end to whether the next bytes are the end mark. */
static enum esk_err meets_end_mark(struct eski_scan *scan, bool *end, struct esk_error *error) {
    enum esk_err err = fill(scan, ESKI_END_MARK_BYTES, error);
    *end = err == ESK_OK && esk_load_u32(scan->buffer + scan->at + ESK_BATCH_AT_LENGTH) == 0;
    return err;
}

enum esk_err eski_scan_next(struct eski_scan *scan, struct esk_slice *batch,
                            struct esk_batch_header *header, struct esk_error *error) {
    *batch = esk_slice(nullptr, 0);
    if (scan->cursor.position == scan->cursor.end_position) {
        return ESK_OK;
    }
    if (scan->to_end_mark) {
        bool end;
        enum esk_err err = meets_end_mark(scan, &end, error);
        if (err != ESK_OK || end) {
            return err;
        }
    }
    enum esk_err err = fill(scan, ESK_BATCH_HEADER_BYTES, error);
    if (err != ESK_OK) {
        return err;
    }
    const char *fault = esk_batch_cursor_peek(&scan->cursor, scan->buffer + scan->at);
    *header = scan->cursor.header;
    err = fault == nullptr ? fill(scan, header->size_bytes, error) : damaged(scan, fault, error);
    if (err != ESK_OK) {
        return err;
    }
    struct esk_slice found = esk_slice(scan->buffer + scan->at, header->size_bytes);
    fault = check_head(scan, found) ? esk_batch_cursor_take(&scan->cursor, found.data)
                                    : "batch headers whose checksum is wrong";
    if (fault != nullptr) {
        return damaged(scan, fault, error);
    }
    scan->at += found.size;
    *batch = found;
    return ESK_OK;
}

/* --- Resuming after damage --- */

static void move_to(struct eski_scan *scan, uint64_t position) {
    uint64_t ahead = position - scan->cursor.position;
    if (position >= scan->cursor.position && ahead <= scan->held - scan->at) {
        scan->at += ahead;
    } else {
        scan->held = scan->at = 0;
    }
    scan->cursor.position = position;
}

static bool has_header(struct eski_scan *scan) {
    return scan->cursor.position + ESK_BATCH_HEADER_BYTES <= scan->cursor.end_position &&
           fill(scan, ESK_BATCH_HEADER_BYTES, nullptr) == ESK_OK;
}

void eski_scan_resume(struct eski_scan *scan, struct esk_slice *batch,
                      struct esk_batch_header *header) {
    uint64_t start = scan->cursor.position;
    esk_index_fini(&scan->index); /* Its checksums cover runs of batches. */
    if (eski_scan_next(scan, batch, header, nullptr) == ESK_OK || !has_header(scan)) {
        return;
    }
    scan->cursor.allows_gaps = true;
    /* The declared length is tried first, because a record's value may itself be a batch. */
    if (esk_batch_parse_stored(scan->buffer + scan->at, scan->cursor.end_position - start,
                               header) == nullptr) {
        move_to(scan, start + header->size_bytes);
        if (eski_scan_next(scan, batch, header, nullptr) == ESK_OK) {
            return;
        }
    }
    for (move_to(scan, start + 1); has_header(scan); move_to(scan, scan->cursor.position + 1)) {
        if (scan->buffer[scan->at + ESK_BATCH_AT_MAGIC] == ESK_BATCH_MAGIC &&
            eski_scan_next(scan, batch, header, nullptr) == ESK_OK) {
            return;
        }
    }
}

/* --- Building the key map --- */

/* Adds a batch's keys to the map. If the map fills up, sets *full, and sets *map_end to the record
 * that did not fit. */
static enum esk_err map_batch(struct esk_key_map *map, struct esk_slice batch,
                              const struct esk_batch_header *header, uint64_t from,
                              struct esk_buffer *scratch, bool *full, uint64_t *map_end,
                              struct esk_error *error) {
    struct esk_slice records;
    struct esk_record record;
    enum esk_err err = eski_compaction_open_batch(batch, header, scratch, &records, error);
    if (err != ESK_OK) {
        return err;
    }
    struct esk_record_iterator iterator = esk_record_iterator(records, header->record_count);
    struct eski_hash_prefetch ahead = eski_hash_prefetch(map, records, header->record_count);
    while (esk_record_next(&iterator, &record)) {
        struct esk_hash128 hash = eski_hash_prefetch_next(&ahead);
        uint64_t offset = (uint64_t)header->base_offset + (uint64_t)(uint32_t)record.offset_delta;
        if (offset >= from && record.key.data != nullptr && !esk_key_map_put(map, hash, offset)) {
            *full = true;
            *map_end = offset;
            return ESK_OK;
        }
    }
    return iterator.failed
               ? esk_fail(error, ESK_ERR_CORRUPT, "malformed records in the batch at offset %lld",
                          (long long)header->base_offset)
               : ESK_OK;
}

static enum esk_err map_segment(struct eski_scan *scan, uint64_t from,
                                const struct esk_aborted *aborted, struct esk_buffer *scratch,
                                struct esk_key_map *map, bool *full, uint64_t *map_end,
                                struct esk_error *error) {
    enum esk_err err = ESK_OK;
    while (err == ESK_OK && !*full) {
        struct esk_slice batch;
        struct esk_batch_header header;
        err = eski_scan_next(scan, &batch, &header, error);
        if (err != ESK_OK || batch.size == 0) {
            break;
        }
        bool control = (header.attributes & ESK_BATCH_CONTROL) != 0;
        bool is_aborted = aborted != nullptr && esk_aborted_has_batch(aborted, &header) &&
                          !ESK_MUTATED(ABORTED_COUNTS_AS_NEWEST);
        if (!control && !is_aborted && scan->cursor.next_offset > from) {
            err = map_batch(map, batch, &header, from, scratch, full, map_end, error);
            eski_compaction_close_batch(scratch);
        }
    }
    return err;
}

enum esk_err esk_compaction_map(const struct esk_storage *storage, uint64_t group_id,
                                const struct esk_compaction_input *inputs, size_t count,
                                uint64_t from, const struct esk_aborted *aborted,
                                struct esk_compaction_progress *progress, struct esk_key_map *map,
                                uint64_t *map_end, struct esk_error *error) {
    struct eski_scan scan = {0};
    struct esk_buffer scratch;
    bool full = false;
    enum esk_err err = ESK_OK;
    esk_buffer_init(&scratch);
    *map_end = from;
    for (size_t i = 0; err == ESK_OK && i < count && !full; i++) {
        if (inputs[i].end_offset <= from) {
            continue;
        }
        err = eski_scan_begin(&scan, storage, group_id, &inputs[i], progress, error);
        if (err == ESK_OK) {
            err = map_segment(&scan, from, aborted, &scratch, map, &full, map_end, error);
        }
        eski_scan_end(&scan);
        if (err == ESK_OK && !full) {
            *map_end = inputs[i].end_offset;
        }
    }
    eski_scan_fini(&scan);
    esk_buffer_fini(&scratch);
    return err;
}
