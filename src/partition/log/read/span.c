/* SPDX-License-Identifier: Apache-2.0 */
/* Finds file ranges that can be sent with sendfile. A span begins at an index entry, and ends at
 * another index entry or at the end of the written data. Its batches are verified here through a
 * small buffer, because many clients do not check CRCs. A span still saves the copy into the socket
 * and the memory for a response. Damage, small batches and compacted segments are left to a normal
 * read. */
#include "partition/span.h"

#include "base/hash.h"
#include "model/record_batch.h"
#include "partition/log/log.h"
#include "storage/segment/loan.h"

#define SPAN_BYTES_MIN (32 * 1024) /* Smaller spans are no faster than a copy. */
/* The least average batch size in a span, because reading each header costs a system call. */
#define BATCH_BYTES_MIN (8 * 1024)
/* How many batches a span may have in addition to those that BATCH_BYTES_MIN allows. */
#define SMALL_BATCHES 4
#define CHECK_BYTES (32 * 1024) /* The bytes read at once, few enough to stay in the CPU cache. */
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

/* Reads from the page cache without blocking. Returns the number of bytes read. */
static size_t read_cached(const struct eski_segment *segment, uint64_t position, void *bytes,
                          size_t size) {
    size_t got;
    enum esk_err err = esk_segment_read(segment->file, bytes, size, position, segment->written,
                                        ESK_READ_NOWAIT, &got, NULL);
    return err == ESK_OK ? got : 0;
}

/* Returns whether the batch at `position` is in the page cache and has a valid CRC. For an uncached
 * batch, sendfile would block the event loop on the disk. */
static bool is_batch_sound(const struct eski_segment *segment, uint64_t position,
                           const struct esk_batch_header *header) {
    uint8_t bytes[CHECK_BYTES];
    uint32_t crc = 0;
    for (size_t at = ESK_BATCH_AT_ATTRIBUTES; at < header->size_bytes; at += sizeof(bytes)) {
        size_t size =
            header->size_bytes - at < sizeof(bytes) ? header->size_bytes - at : sizeof(bytes);
        if (read_cached(segment, position + at, bytes, size) < size) {
            return false;
        }
        crc = esk_crc32c(crc, bytes, size);
    }
    return crc == header->crc;
}

/* Returns whether the first batch holds `offset` and valid batches follow up to the span's end. */
static bool are_batches_sound(const struct eski_segment *segment, uint64_t offset,
                              struct esk_index_entry first, uint64_t end, uint64_t end_offset) {
    uint64_t due = segment->base_offset + first.offset_delta;
    uint64_t position = first.position;
    for (uint64_t count = 0; position < end; count++) {
        uint8_t head[ESK_BATCH_HEADER_BYTES];
        struct esk_batch_header header;
        if (count > SMALL_BATCHES + (position - first.position) / BATCH_BYTES_MIN ||
            read_cached(segment, position, head, sizeof head) < sizeof head ||
            esk_batch_parse_stored(head, end - position, &header) != NULL ||
            (uint64_t)header.base_offset != due) {
            return false;
        }
        due += (uint64_t)header.last_offset_delta + 1;
        if (due <= offset || !is_batch_sound(segment, position, &header)) {
            return false;
        }
        position += header.size_bytes;
    }
    return due == end_offset;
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

bool esk_partition_span(struct esk_partition *partition, uint64_t offset, uint32_t bytes_max,
                        struct esk_span *span) {
    eski_assert_in_loop(partition->shard);
    ESK_ASSERT(offset >= partition->log_start);
    ESK_ASSERT(offset < partition->next_offset);
    struct eski_segment *segment = eski_segment_at(partition, offset);
    if (offset < segment->base_offset || segment->file == NULL || !segment->index_ready ||
        segment->revision > 0 || bytes_max < SPAN_BYTES_MIN ||
        eski_batches_in_memory(partition, offset) != NULL) {
        return false;
    }
    struct esk_index_entry first = esk_index_find(&segment->index, offset - segment->base_offset);
    uint64_t start = first.position;
    uint64_t end =
        find_end(segment, start + (bytes_max < SPAN_BYTES_MAX ? bytes_max : SPAN_BYTES_MAX),
                 &span->next_offset);
    if (end < start + SPAN_BYTES_MIN ||
        !are_batches_sound(segment, offset, first, end, span->next_offset)) {
        return false;
    }
    span->descriptor = esk_segment_lend(segment->file);
    if (span->descriptor < 0) {
        return false;
    }
    span->segment = segment->file;
    span->position = ESK_SEGMENT_HEADER_BYTES + start;
    span->size = (uint32_t)(end - start);
    esk_list_remove(&segment->recent);
    esk_list_append(&partition->shard->files.recent, &segment->recent);
    eski_batch_cache_note_miss(partition);
    partition->records_out += span->next_offset - offset;
    partition->bytes_out += span->size;
    return true;
}
