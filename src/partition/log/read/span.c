/* SPDX-License-Identifier: Apache-2.0 */
/* Finds file ranges that can be sent with sendfile. A span begins at an index entry, and ends at
 * another index entry or at the end of the written data. Its batches are verified here through a
 * small buffer, because many clients do not check CRCs. A span still saves the copy into the socket
 * and the memory for a response. Damage, small or empty batches and compacted segments are left to
 * a normal read. A span that is at least half verified ends there, so that a replay from the disk
 * does not read those batches again when the page cache lacks the rest. */
#include "partition/span.h"

#include "base/min_max.h"
#include "model/batch_cursor.h"
#include "partition/log/read/segment_read_private.h"
#include "storage/segment/loan.h"
#include "storage/segment/readahead.h"

#define SPAN_BYTES_MIN (32 * 1024) /* Smaller spans are no faster than a copy. */
/* The least average batch size in a span. Smaller batches are left to a normal read. */
#define BATCH_BYTES_MIN (8 * 1024)
/* How many batches a span may have in addition to those that BATCH_BYTES_MIN allows. */
#define SMALL_BATCHES 4
#define CHECK_BYTES                                                                                \
    (128 * 1024) /* The bytes read at once, few enough to stay in the CPU cache.                   \
                  */
/* The largest span. Verifying this much takes about a millisecond. */
#define SPAN_BYTES_MAX (4u << 20)

uint64_t esk_partition_start_offset(const struct esk_partition *partition) {
    return partition->log_start;
}

uint64_t esk_partition_end_offset(const struct esk_partition *partition) {
    return partition->next_offset;
}

bool esk_partition_watch(struct esk_partition *partition, struct esk_watch *watch) {
    eski_assert_in_loop(partition->shard);
    eski_batch_cache_note_read(partition);
    if (!partition->shard->no_waits) {
        esk_list_append(&partition->watches, &watch->link);
    }
    return !partition->shard->no_waits;
}

/* A part of a span that was copied from the page cache for its verification. */
struct copy {
    const struct eski_segment *segment;
    uint64_t span_start, span_end;
    struct esk_slice unfed; /* Points into `bytes`. */
    uint8_t *bytes;         /* Has CHECK_BYTES. */
};

/* Returns whether the stream's next `size` bytes are in the page cache and show no fault. For
 * uncached bytes, sendfile would block the event loop on the disk. */
static bool feed_cached(struct copy *copy, struct esk_batch_stream *stream, size_t size) {
    while (size > 0) {
        if (copy->unfed.size == 0) {
            uint64_t position = stream->cursor.position + stream->fed_bytes;
            /* The reads grow, so that little is wasted on a span that proves unsuitable. */
            size_t got, asked = ESK_MIN(size + (position - copy->span_start), CHECK_BYTES);
            asked = ESK_MIN(asked, copy->span_end - position);
            if (esk_segment_read(copy->segment->file, copy->bytes, asked, position,
                                 copy->segment->written, ESK_READ_NOWAIT, &got,
                                 nullptr) != ESK_OK ||
                got == 0) {
                return false;
            }
            copy->unfed = esk_slice(copy->bytes, got);
        }
        size_t part = ESK_MIN(size, copy->unfed.size);
        esk_batch_stream_feed(stream, esk_slice(copy->unfed.data, part));
        copy->unfed = esk_slice(copy->unfed.data + part, copy->unfed.size - part);
        size -= part;
    }
    return stream->fault == nullptr;
}

/* Verifies the batches from `first` on, of which the first must hold `offset`. Returns the cursor
 * after the last batch that is valid, cached and suitable for a span. */
static struct esk_batch_cursor verify_batches(const struct eski_segment *segment, uint64_t offset,
                                              struct esk_index_entry first, uint64_t end,
                                              uint64_t end_offset) {
    struct esk_batch_stream stream = {
        .cursor = {.position = first.position,
                   .end_position = end,
                   .next_offset = segment->base_offset + first.offset_delta,
                   .end_offset = end_offset}};
    const struct esk_batch_cursor *cursor = &stream.cursor;
    struct esk_batch_cursor verified = *cursor;
    alignas(64) uint8_t bytes[CHECK_BYTES];
    struct copy copy = {
        .segment = segment, .span_start = first.position, .span_end = end, .bytes = bytes};
    for (uint64_t count = 0; cursor->position < end; count++) {
        if (count > SMALL_BATCHES + (cursor->position - first.position) / BATCH_BYTES_MIN ||
            !feed_cached(&copy, &stream, ESK_BATCH_HEADER_BYTES) ||
            esk_batch_end_offset(&cursor->header) <= offset || cursor->header.record_count == 0 ||
            !feed_cached(&copy, &stream, cursor->header.size_bytes - ESK_BATCH_HEADER_BYTES)) {
            break;
        }
        verified = *cursor;
    }
    return verified;
}

/* Returns the last position at or below `limit` at which a batch is known to begin, and sets
 * *offset to that batch's base offset. */
static uint64_t find_end(const struct eski_segment *segment, uint64_t limit, uint64_t *offset) {
    if (limit >= segment->bytes && segment->written == segment->bytes) {
        *offset = segment->end_offset;
        return segment->bytes;
    }
    const struct esk_index_entry *entries = segment->index.entries;
    size_t low = 0;
    for (size_t high = segment->index.count; low < high;) {
        size_t middle = low + (high - low) / 2;
        if (entries[middle].position <= limit && entries[middle].position <= segment->written) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    *offset = segment->base_offset + (low > 0 ? entries[low - 1].offset_delta : 0);
    return low > 0 ? entries[low - 1].position : 0;
}

/* Returns how many of the segment's bytes a recovery would keep: those below the checkpoint or an
 * applied batch reference. It truncates the rest, which a killed broker's sockets must not hold. */
static uint64_t lendable_bytes(const struct esk_partition *partition,
                               const struct eski_segment *segment) {
    const struct esk_checkpoint *checkpoint = &partition->checkpoint;
    if (segment->base_offset < checkpoint->segment_offset) {
        return segment->bytes;
    }
    uint64_t checkpointed =
        segment->base_offset == checkpoint->segment_offset ? checkpoint->segment_bytes : 0;
    return ESK_MAX(checkpointed, segment->direct_end <= segment->bytes ? segment->direct_end : 0);
}

/* Returns the segment from whose file `offset` must be read, if its index shows where the batches
 * are. Otherwise returns nullptr. */
static struct eski_segment *find_indexed(struct esk_partition *partition, uint64_t offset) {
    eski_assert_in_loop(partition->shard);
    ESK_ASSERT(offset >= partition->log_start);
    ESK_ASSERT(offset < partition->next_offset);
    if (eski_batches_in_memory(partition, offset) != nullptr) {
        return nullptr;
    }
    struct eski_segment *segment = eski_segment_at(partition, offset);
    return offset >= segment->base_offset && segment->file != nullptr &&
                   eski_segment_begin_read(segment, offset) && segment->revision == 0
               ? segment
               : nullptr;
}

uint32_t esk_partition_fitting_bytes(struct esk_partition *partition, uint64_t offset,
                                     uint32_t bytes_max) {
    const struct eski_segment *segment = find_indexed(partition, offset);
    if (segment == nullptr) {
        return bytes_max;
    }
    uint64_t start = esk_index_find(&segment->index, offset - segment->base_offset).position;
    uint64_t end_offset, end = find_end(segment, start + bytes_max, &end_offset);
    bool ends_in_file = start + bytes_max < segment->written;
    return ends_in_file && end >= start + SPAN_BYTES_MIN ? (uint32_t)(end - start) : bytes_max;
}

uint32_t esk_partition_expect_read(struct esk_partition *partition, uint64_t offset,
                                   uint32_t bytes_max) {
    bool is_in_log = partition != nullptr && eski_is_serving(partition) &&
                     partition->machine == nullptr && offset >= partition->log_start &&
                     offset < partition->next_offset;
    const struct eski_segment *segment = is_in_log ? find_indexed(partition, offset) : nullptr;
    if (segment == nullptr) {
        return bytes_max;
    }
    uint64_t start = esk_index_find(&segment->index, offset - segment->base_offset).position;
    uint64_t end_offset, end = ESK_MAX(start, find_end(segment, start + bytes_max, &end_offset));
    esk_readahead_expect(segment->file, start, end);
    return (uint32_t)(end - start);
}

enum esk_err esk_partition_span(struct esk_partition *partition, uint64_t offset,
                                uint32_t bytes_max, struct esk_span *span) {
    struct eski_segment *segment = find_indexed(partition, offset);
    if (segment == nullptr || bytes_max < SPAN_BYTES_MIN) {
        return ESK_ERR_NOT_FOUND;
    }
    struct esk_index_entry first = esk_index_find(&segment->index, offset - segment->base_offset);
    uint64_t start = first.position;
    uint64_t limit = start + ESK_MIN(bytes_max, SPAN_BYTES_MAX);
    uint64_t end =
        find_end(segment, ESK_MIN(limit, lendable_bytes(partition, segment)), &span->next_offset);
    if (end < start + SPAN_BYTES_MIN || esk_readahead_holds(segment->file, start) ||
        esk_readahead_holds(segment->file, end - 1)) {
        return ESK_ERR_NOT_FOUND;
    }
    if (!eski_read_queue_admit_span(&partition->shard->reads.queue, end - start)) {
        return ESK_ERR_AGAIN;
    }
    struct esk_batch_cursor verified =
        verify_batches(segment, offset, first, end, span->next_offset);
    uint64_t least = ESK_MAX(SPAN_BYTES_MIN, (end - start) / 2);
    end = find_end(segment, verified.position, &span->next_offset);
    if (end < start + least || end != verified.position ||
        span->next_offset != verified.next_offset) {
        return ESK_ERR_NOT_FOUND;
    }
    span->descriptor = esk_segment_lend(segment->file);
    if (span->descriptor < 0) {
        return ESK_ERR_NOT_FOUND;
    }
    span->segment = segment->file;
    span->position = ESK_SEGMENT_HEADER_BYTES + start;
    span->size = (uint32_t)(end - start);
    esk_list_remove(&segment->recent);
    esk_list_append(&partition->shard->files.recent, &segment->recent);
    eski_segment_touch_index(partition->shard, segment);
    eski_batch_cache_note_miss(partition);
    partition->records_out += span->next_offset - offset;
    partition->bytes_out += span->size;
    esk_counter_add(&partition->shard->metrics.reads[ESK_READ_PATH_SENDFILE], 1);
    return ESK_OK;
}
