/* SPDX-License-Identifier: Apache-2.0 */
/* Builds an index from a segment's batch headers. Only the end offset and size from the caller are
 * trusted, because later bytes may be left from a recycled file's earlier use.
 *
 * A damaged header is not an error, since the segment must still be sealed and its other records
 * read. The index then covers the batches before the damage, and those from which an unbroken chain
 * of headers reaches exactly the segment's end. A weaker test would be unsafe, because a record's
 * value may contain batches. Reads of the part in between fail.
 *
 * The log event segment-damaged gives the first offset after the damage as readable_from. A search
 * by time does not see the timestamps of the unreadable batches. */
#include "base/min_max.h"
#include "model/batch_cursor.h"
#include "storage/index/active_index.h"
#include "storage/segment/segment_private.h"

#include <stdlib.h>

#define READ_BYTES (64 * 1024) /* One read, which covers many small batches. */
/* After a batch of this size, only the next header is read, so that no readahead loads the rest. */
#define LARGE_BATCH_BYTES (60 * 1024)

struct walk {
    struct esk_segment *segment;
    uint64_t bytes_end, end_offset;
    struct esk_index *index;
    uint8_t *buffer;
    uint64_t start; /* The position of the buffer's first byte. */
    size_t held;
    enum esk_err err; /* The result of the last read. */
    struct esk_error *error;
    /* `last` is the position of the last valid header in the current run of consecutive batches, or
     * the run's start if it has none. `stop` is the position after that batch. */
    uint64_t last, stop;
    uint64_t last_offset, stop_offset; /* The offsets expected at `last` and `stop`. */
    bool met_damage;
};

/* Reads the header at the cursor's position, and returns whether the cursor accepts it. */
static bool read_head(struct walk *walk, struct esk_batch_cursor *cursor) {
    uint64_t position = cursor->position;
    if (walk->bytes_end - position < ESK_BATCH_HEADER_BYTES) {
        return false;
    }
    if (position < walk->start || position + ESK_BATCH_HEADER_BYTES > walk->start + walk->held) {
        size_t size =
            cursor->header.size_bytes >= LARGE_BATCH_BYTES ? ESK_BATCH_HEADER_BYTES : READ_BYTES;
        walk->start = position;
        walk->err = esk_segment_read(walk->segment, walk->buffer, size, position, walk->bytes_end,
                                     ESK_READ_FILL_UNREADABLE, &walk->held, walk->error);
        if (walk->err == ESK_OK && walk->held < ESK_BATCH_HEADER_BYTES) {
            walk->err = esk_fail(walk->error, ESK_ERR_CORRUPT, "%s: ends at position %" PRIu64,
                                 walk->segment->path, position + walk->held);
        }
    }
    return walk->err == ESK_OK &&
           esk_batch_cursor_peek(cursor, walk->buffer + (position - walk->start)) == nullptr;
}

/* Indexes consecutive batches from `position`, and returns true if they reach the segment's end.
 * The first batch must begin at `offset` or later. Offset gaps are allowed only in a compacted
 * segment and directly after damage. */
static bool add_run(struct walk *walk, uint64_t position, uint64_t offset) {
    bool has_gaps = walk->segment->revision > 0;
    struct esk_batch_cursor cursor = {.position = position,
                                      .end_position = walk->bytes_end,
                                      .next_offset = offset,
                                      .end_offset = walk->end_offset,
                                      .allows_gaps = has_gaps || walk->met_damage};
    walk->last = position;
    for (; read_head(walk, &cursor); esk_batch_cursor_skip(&cursor)) {
        walk->last = cursor.position;
        walk->last_offset = (uint64_t)cursor.header.base_offset;
        esk_index_add_batch(walk->index, walk->last_offset - walk->segment->base_offset, walk->last,
                            walk->buffer + (walk->last - walk->start));
        if (has_gaps && !walk->met_damage) {
            esk_index_add_head(walk->index, walk->buffer + (walk->last - walk->start));
        }
        cursor.allows_gaps = has_gaps;
    }
    walk->stop = cursor.position;
    walk->stop_offset = cursor.next_offset;
    return walk->stop == walk->bytes_end;
}

/* Returns whether the run's last batch fails its CRC, which means that its wrong length or last
 * offset ended the run. */
static bool is_last_damaged(struct walk *walk) {
    struct esk_batch_cursor cursor = {.position = walk->last,
                                      .end_position = walk->stop,
                                      .next_offset = walk->last_offset,
                                      .end_offset = walk->stop_offset};
    if (walk->last == walk->stop || !read_head(walk, &cursor)) {
        return false;
    }
    size_t size = cursor.header.size_bytes, got;
    uint8_t *batch = esk_alloc_uninitialized(size);
    walk->err = esk_segment_read(walk->segment, batch, size, walk->last, walk->bytes_end,
                                 ESK_READ_FILL_UNREADABLE, &got, walk->error);
    bool is_sound =
        walk->err == ESK_OK && got == size && esk_batch_cursor_take(&cursor, batch) == nullptr;
    free(batch);
    return !is_sound;
}

/* Searches for a run of batches after the damage and indexes it. Returns the run's first offset, or
 * the end offset if there is no such run. */
static uint64_t add_behind_damage(struct walk *walk, uint64_t position, uint64_t least_offset) {
    struct esk_index *index = walk->index;
    const size_t sound_count = index->count;
    const int64_t sound_ms = index->timestamp_ms;
    uint64_t base_offset = walk->segment->base_offset;
    index->ends_in_damage = true;
    for (; walk->err == ESK_OK && position < walk->bytes_end; position = walk->last + 1) {
        if (add_run(walk, position, least_offset) && index->count > sound_count) {
            return base_offset + index->entries[sound_count].offset_delta;
        }
        index->count = sound_count;
        index->timestamp_ms = sound_ms;
        index->ends_in_damage = true;
    }
    return walk->end_offset;
}

/* Returns the offset after the damaged batch at `position`, computed as `offset` plus its record
 * count, or 0 if no other header field supports that count. This excludes a batch that a producer
 * embedded at the end of a value, which can chain to the next real batch only if it begins below
 * the returned offset. */
static uint64_t offset_behind(struct walk *walk, uint64_t position, uint64_t offset) {
    uint8_t head[ESK_BATCH_HEADER_BYTES];
    size_t got = 0;
    if (esk_segment_read(walk->segment, head, sizeof(head), position, walk->bytes_end, 0, &got,
                         nullptr) != ESK_OK ||
        got < sizeof(head)) {
        return 0;
    }
    uint64_t count = esk_load_u32(head + ESK_BATCH_AT_RECORD_COUNT);
    bool is_supported =
        count == (uint64_t)esk_load_u32(head + ESK_BATCH_AT_LAST_DELTA) + 1 ||
        (esk_load_u64(head) == offset && head[ESK_BATCH_AT_MAGIC] == ESK_BATCH_MAGIC);
    return is_supported && offset + count <= walk->end_offset ? offset + count : 0;
}

/* Continues the index after damage, and logs the damage. Either the last header of the first run or
 * the header after it may be damaged. In a compacted segment the last header's offset cannot be
 * verified, so that batch is never trusted. */
static void pass_damage(struct walk *walk) {
    struct esk_index *index = walk->index;
    uint64_t position = is_last_damaged(walk) ? walk->last : walk->stop;
    uint64_t offset = walk->stop_offset;
    uint64_t behind =
        walk->segment->revision > 0
            ? 0
            : offset_behind(walk, position, position < walk->stop ? walk->last_offset : offset);
    walk->met_damage = true;
    index->head_count = 0;
    if (walk->segment->revision > 0 || position < walk->stop) {
        index->count -= index->count > 0 && index->entries[index->count - 1].position == walk->last;
        offset = walk->segment->base_offset;
        offset += index->count > 0 ? index->entries[index->count - 1].offset_delta : 0;
    }
    offset = add_behind_damage(walk, position + 1, behind > offset ? behind : offset + 1);
    ESK_LOG(walk->segment->storage->log, ESK_LOG_ERROR, "segment-damaged",
            "a batch header is damaged; reads that reach it fail; see docs/guides/recovery.md",
            esk_field_text("file", walk->segment->path), esk_field_u64("position", position),
            esk_field_u64("readable_from", offset));
}

enum esk_err esk_index_build(struct esk_segment *segment, uint64_t end_offset, uint64_t bytes_end,
                             struct esk_index *index, struct esk_error *error) {
    struct walk walk = {.segment = segment,
                        .bytes_end = bytes_end,
                        .end_offset = end_offset,
                        .index = index,
                        .buffer = esk_alloc_uninitialized(READ_BYTES),
                        .error = error};
    esk_index_fini(index);
    if (!add_run(&walk, 0, segment->base_offset) && walk.err == ESK_OK) {
        pass_damage(&walk);
    }
    free(walk.buffer);
    if (walk.err != ESK_OK) {
        esk_index_fini(index);
    }
    return walk.err;
}

/* --- Continuing the stored index of an active segment --- */

/* Returns whether the segment has the last batch of the loaded index, and sets *end_offset to the
 * offset after that batch. */
static bool has_last_batch(struct walk *walk, uint64_t *end_offset) {
    const struct esk_index *index = walk->index;
    struct esk_batch_cursor cursor = {.position = index->last_position,
                                      .end_position = index->saved.end_position,
                                      .next_offset = walk->segment->base_offset +
                                                     index->entries[index->count - 1].offset_delta,
                                      .end_offset = walk->end_offset,
                                      .allows_gaps = true};
    if (!read_head(walk, &cursor) || esk_index_head_crc(0, walk->buffer) != index->last_head_crc) {
        return false;
    }
    esk_batch_cursor_skip(&cursor);
    *end_offset = cursor.next_offset;
    return cursor.position == cursor.end_position;
}

/* Loads the stored index, and adds the later batches. Returns false, with an empty index, if the
 * stored index ends before position_min or is stale, or if a later header cannot be read. */
static bool continue_stored(struct esk_segment *segment, uint64_t end_offset, uint64_t position_min,
                            uint64_t bytes_end, struct esk_index *index) {
    struct esk_error ignored;
    struct walk walk = {.segment = segment,
                        .bytes_end = bytes_end,
                        .end_offset = end_offset,
                        .index = index,
                        .buffer = esk_alloc_uninitialized(READ_BYTES),
                        .error = &ignored};
    uint64_t offset = segment->base_offset;
    esk_index_fini(index);
    esk_active_index_load(segment, bytes_end, index);
    bool is_complete = index->saved.end_position >= position_min &&
                       (index->count == 0 || has_last_batch(&walk, &offset)) &&
                       add_run(&walk, index->saved.end_position, offset);
    free(walk.buffer);
    if (!is_complete) {
        esk_index_fini(index);
    }
    return is_complete;
}

enum esk_err esk_index_resume(struct esk_segment *segment, uint64_t end_offset, uint64_t bytes_end,
                              struct esk_index *index, struct esk_error *error) {
    if (continue_stored(segment, end_offset, ESK_BATCH_HEADER_BYTES, bytes_end, index)) {
        return ESK_OK;
    }
    return esk_index_build(segment, end_offset, bytes_end, index, error);
}

bool esk_index_try_resume(struct esk_segment *segment, uint64_t end_offset,
                          uint64_t written_position, uint64_t bytes_end, struct esk_index *index) {
    /* An intact file lacks at most one block, and what was appended within one more step. */
    uint64_t lacking_bytes_max =
        (ESK_ACTIVE_INDEX_STEPS_PER_BLOCK + 1) * esk_active_index_step_bytes(segment->storage);
    uint64_t position_min = written_position - ESK_MIN(written_position, lacking_bytes_max);
    return continue_stored(segment, end_offset, position_min, bytes_end, index);
}
