/* SPDX-License-Identifier: Apache-2.0 */
/* The operations that all sources of a read share: adding parts, deferring the read to a later loop
 * iteration, and completing it. */
#include "partition/log/read/segment_read_private.h"

#include "partition/transactions.h"

#include <stdlib.h>

/* The bytes that all reads may copy in one loop iteration, which takes about 0.2 ms. */
#define BYTES_PER_ITERATION (1u << 20)
/* How far a read that already has data may exceed BYTES_PER_ITERATION. */
#define BYTES_BEYOND (256u << 10)

void esk_read_release(struct esk_read *read) {
    for (uint32_t i = 0; i < read->part_count; i++) {
        esk_block_release(read->parts[i].block);
    }
    free(read->parts);
    read->parts = nullptr;
    read->part_count = read->part_capacity = 0;
    const struct esk_read_origin *origins = (const void *)read->origins.data;
    for (size_t i = 0; i < read->origins.size / sizeof *origins; i++) {
        esk_segment_release(origins[i].segment);
    }
    esk_buffer_fini(&read->origins);
    if (!read->is_for_consumer) {
        esk_reservation_release(&read->memory);
    }
}

void eski_read_release_idle(struct esk_read *read) {
    if (read->part_count == 0 && read->first_need == ESK_ESSENTIAL) {
        esk_reservation_release(&read->memory);
    }
}

/* A read between the last stable offset and the log end keeps its offset, and is not moved back. */
uint64_t eski_read_end(const struct esk_read *read) {
    uint64_t end = read->partition->next_offset;
    uint64_t stable = read->committed_only ? esk_partition_stable_offset(read->partition) : end;
    return read->offset > stable && read->offset <= end ? read->offset : stable;
}

void eski_read_update_bounds(struct esk_read *read) {
    read->start_offset = read->partition->log_start;
    read->high_watermark = eski_read_end(read);
    read->filters_aborted =
        read->committed_only && read->partition->producers.transactions.index > 0;
    if (read->filters_aborted) {
        esk_aborted_fini(&read->aborted);
        read->aborted = esk_aborted_view(esk_partition_aborted(read->partition), read->next_offset);
    }
}

static void notify_reader(struct esk_mail *mail) {
    struct esk_read *read = ESK_CONTAINER(mail, struct esk_read, mail);
    read->done(read, read->result);
}

void eski_read_finish(struct esk_read *read, enum esk_err err) {
    struct esk_partition *partition = read->partition;
    if (err != ESK_OK && read->part_count > 0) {
        /* The batches before the error are valid, and the next read will hit the error. */
        err = ESK_OK;
    }
    read->start_offset = partition->log_start;
    read->high_watermark = eski_read_end(read);
    esk_aborted_fini(&read->aborted);
    if (!read->is_repeated) {
        partition->records_out += read->records;
        partition->bytes_out += read->bytes;
    }
    if (read->reader == nullptr || read->reader == &partition->shard->reads.queue) {
        read->done(read, err);
    } else {
        read->result = err;
        read->mail.run = notify_reader;
        esk_post(&read->reader->loop->executor, &read->mail);
    }
    eski_partition_release(partition);
}

static void add_part(struct esk_read *read, struct esk_block *block, uint64_t position,
                     uint64_t size, uint64_t records, uint64_t content, uint64_t next_offset) {
    ESK_ASSERT(position + size <= UINT32_MAX);
    if (read->part_count == read->part_capacity) {
        read->part_capacity = read->part_capacity == 0 ? 4 : 2 * read->part_capacity;
        read->parts = esk_realloc(read->parts, read->part_capacity * sizeof(*read->parts));
    }
    struct esk_read_part *part = &read->parts[read->part_count++];
    part->block = esk_block_retain(block);
    part->position = (uint32_t)position;
    part->size = (uint32_t)size;
    read->bytes += size;
    read->records += records;
    read->content += read->as_stored ? size : content;
    read->next_offset = next_offset;
}

/* Consecutive batches in a block that are returned to the reader. */
struct stretch {
    uint64_t position, size, records, content;
};

static void add_stretch(struct esk_read *read, struct esk_block *block,
                        const struct stretch *shown) {
    if (shown->size > 0) {
        add_part(read, block, shown->position, shown->size, shown->records, shown->content,
                 read->next_offset);
    }
}

/* Adds the batches below the last stable offset, omitting aborted ones. Markers are added only
 * after records, so that a read without records continues or waits. Batches omitted after the first
 * records count towards bytes_max, because the referenced blocks keep them in memory. */
static void add_committed(struct esk_read *read, struct esk_block *block, uint64_t position,
                          uint64_t end) {
    struct stretch shown = {.position = position};
    struct esk_batch_header batch;
    for (; position < end && read->part_count < ESK_READ_PARTS_MAX; position += batch.size_bytes) {
        ESK_ASSERT(esk_batch_parse_stored(block->data + position, end - position, &batch) ==
                   nullptr);
        uint64_t base = (uint64_t)batch.base_offset;
        if (base >= read->high_watermark) {
            read->next_offset = read->high_watermark;
            break;
        }
        bool is_marker = (batch.attributes & ESK_BATCH_CONTROL) != 0;
        uint64_t count = is_marker ? 0 : (uint64_t)batch.record_count;
        uint64_t before = read->next_offset > base ? read->next_offset - base : 0;
        uint64_t wanted = count > before ? count - before : 0;
        read->next_offset = base + (uint64_t)batch.last_offset_delta + 1;
        if (is_marker ? read->part_count == 0 && shown.size == 0
                      : esk_aborted_has_batch(&read->aborted, &batch)) {
            add_stretch(read, block, &shown);
            shown = (struct stretch){.position = position + batch.size_bytes};
            read->content += read->part_count > 0 ? batch.size_bytes : 0;
        } else {
            shown.size += batch.size_bytes;
            shown.records += wanted;
            shown.content += eski_read_content(batch.size_bytes, count, wanted);
        }
    }
    add_stretch(read, block, &shown);
}

void eski_read_add(struct esk_read *read, struct esk_block *block, uint64_t position, uint64_t size,
                   uint64_t records, uint64_t content, uint64_t next_offset) {
    if (read->filters_aborted) {
        add_committed(read, block, position, position + size);
    } else {
        add_part(read, block, position, size, records, content, next_offset);
    }
}

void eski_read_add_block(struct esk_read *read, struct esk_block *block) {
    uint64_t from = 0, records = 0, content = 0, end = 0;
    struct esk_batch_header header;
    for (uint32_t at = 0; at < block->size; at += header.size_bytes) {
        ESK_ASSERT(esk_batch_parse_stored(block->data + at, block->size - at, &header) == nullptr);
        uint64_t base = (uint64_t)header.base_offset, count = (uint64_t)header.record_count;
        uint64_t before = read->next_offset > base ? read->next_offset - base : 0;
        end = base + (uint64_t)header.last_offset_delta + 1;
        if (end <= read->next_offset) {
            from = at + header.size_bytes;
        } else if (count > before) {
            records += count - before;
            content += eski_read_content(header.size_bytes, count, count - before);
        }
    }
    eski_read_add(read, block, from, block->size - from, records, content, end);
}

bool eski_read_satisfied(const struct esk_read *read) {
    return read->part_count == ESK_READ_PARTS_MAX ||
           (read->part_count > 0 &&
            (read->content >= read->bytes_max || read->records >= read->records_max));
}

bool eski_read_is_complete(const struct esk_read *read) {
    return eski_read_satisfied(read) || read->next_offset >= read->high_watermark;
}

static void post_queue(struct esk_read_queue *queue) {
    if (!queue->posted) {
        queue->posted = true;
        esk_post(&queue->loop->executor, &queue->mail);
    }
}

bool eski_read_queue_admit_span(struct esk_read_queue *queue, uint64_t bytes) {
    if (queue->span_bytes >= BYTES_PER_ITERATION) {
        post_queue(queue);
        return false;
    }
    queue->span_bytes += bytes;
    return true;
}

/* Deferring lets one read's data be encoded and sent before the next read evicts it from the CPU
 * cache. */
void eski_read_later(struct esk_read_queue *queue, struct esk_read *read) {
    esk_list_append(&queue->later, &read->link);
    post_queue(queue);
}

/* A read that has begun to copy may exceed the loop's budget by a little. Otherwise a read of 1 MiB
 * would wait a whole iteration for its last batch. */
uint64_t eski_read_bytes_per_iteration(const struct esk_read *read) {
    return BYTES_PER_ITERATION + (read->bytes == 0 ? 0 : BYTES_BEYOND);
}
