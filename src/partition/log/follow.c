/* SPDX-License-Identifier: Apache-2.0 */
/* A span begins at an entry of the index, and ends at one or at the end of what is written. Of the
 * batches between only the heads are read, so small ones are left to a read that copies. */
#include "partition/follow.h"

#include "model/record_batch.h"
#include "partition/log/log.h"
#include "storage/loan.h"

#define SPAN_BYTES_MIN (32 * 1024)     /* less is copied as fast */
#define BATCH_BYTES_MIN (8 * 1024)     /* on average: a head costs a system call */
#define SMALL_BATCHES 4                /* before that average counts */
#define PROBE_EVERY_BYTES (256 * 1024) /* the page cache is filled and emptied in such runs */

uint64_t esk_partition_start_offset(const struct esk_partition *partition) {
    return partition->log_start;
}

uint64_t esk_partition_end_offset(const struct esk_partition *partition) {
    return partition->next_offset;
}

bool esk_partition_watch(struct esk_partition *partition, struct esk_watch *watch) {
    eski_assert_in_loop(partition->shard);
    if (!partition->shard->no_waits) {
        esk_list_append(&partition->watches, &watch->link);
    }
    return !partition->shard->no_waits;
}

/* How many of these bytes the page cache had. */
static size_t read_cached(const struct eski_segment *segment, uint64_t position, void *bytes,
                          size_t size) {
    size_t got;
    enum esk_err err = esk_segment_read(segment->file, bytes, size, position, segment->written,
                                        ESK_READ_NOWAIT, &got, NULL);
    return err == ESK_OK ? got : 0;
}

/* Whether the first batch is the one wanted, and heads lead from it to the span's end. Clients
 * check the rest of a batch, but no checksum covers its offset and length. */
static bool are_heads_sound(const struct eski_segment *segment, uint64_t offset,
                            struct esk_index_entry first, uint64_t end, uint64_t end_offset) {
    uint64_t due = segment->base_offset + first.offset_delta;
    uint64_t position = first.position;
    for (uint64_t count = 0; position < end; count++) {
        uint8_t head[ESK_BATCH_HEADER_BYTES];
        struct esk_batch_header header;
        if (count > SMALL_BATCHES + (position - first.position) / BATCH_BYTES_MIN ||
            read_cached(segment, position, head, sizeof head) < sizeof head ||
            esk_batch_frame(head, end - position, &header) != NULL) {
            return false;
        }
        uint64_t base = (uint64_t)header.base_offset;
        bool fits = segment->revision > 0 && count > 0 ? base >= due : base == due;
        due = base + (uint64_t)header.last_offset_delta + 1;
        if (!fits || due <= offset) {
            return false;
        }
        position += header.size_bytes;
    }
    return segment->revision > 0 ? due <= end_offset : due == end_offset;
}

/* The last position up to `limit` at which a batch is known to begin, and that batch's offset. */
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

/* sendfile would wait for the disk, and the loop with it. */
static bool is_cached(const struct eski_segment *segment, uint64_t start, uint64_t end) {
    uint8_t byte;
    for (uint64_t back = 1; back < end - start; back += PROBE_EVERY_BYTES) {
        if (read_cached(segment, end - back, &byte, 1) == 0) {
            return false;
        }
    }
    return true;
}

bool esk_partition_span(struct esk_partition *partition, uint64_t offset, uint32_t bytes_max,
                        struct esk_span *span) {
    eski_assert_in_loop(partition->shard);
    ESK_ASSERT(offset >= partition->log_start);
    ESK_ASSERT(offset < partition->next_offset);
    struct eski_segment *segment = eski_segment_at(partition, offset);
    if (offset < segment->base_offset || segment->file == NULL || !segment->index_ready ||
        bytes_max < SPAN_BYTES_MIN) {
        return false;
    }
    struct esk_index_entry first = esk_index_find(&segment->index, offset - segment->base_offset);
    uint64_t start = first.position;
    uint64_t end = find_end(segment, start + bytes_max, &span->next_offset);
    if (end < start + SPAN_BYTES_MIN ||
        !are_heads_sound(segment, offset, first, end, span->next_offset) ||
        !is_cached(segment, start, end)) {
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
    partition->records_out += span->next_offset - offset;
    partition->bytes_out += span->size;
    return true;
}
