/* SPDX-License-Identifier: Apache-2.0 */
/* Decides which batches enter a fetch's response. Whatever their source, they pass through
 * eski_fetch_take, which applies the visible end and the byte limits, and lists the aborted
 * transactions.
 *
 * Batches without records are left out, because KafkaJS stalls on them, and kafka-go rereads the
 * partition or crashes. Clients advance only by batches, however, and Kafka Streams waits until it
 * has reached the end offset. A client that has only a gap left to read gets a marker. */
#include "broker/consume/fetch_private.h"

#include "base/min_max.h"
#include "model/batch_cursor.h"
#include "model/record_batch.h"
#include "partition/transactions.h"
#include "storage/segment/loan.h"

uint32_t eski_fetch_room(const struct esk_fetch_item *item) {
    const struct eski_shard_fetch *shard_fetch = item->shard_fetch;
    uint32_t own = item->bytes_max > item->bytes ? item->bytes_max - item->bytes : 0;
    uint32_t shared = shard_fetch->bytes_max > shard_fetch->bytes
                          ? shard_fetch->bytes_max - shard_fetch->bytes
                          : 0;
    return ESK_MIN(own, shared);
}

uint64_t eski_fetch_end(const struct esk_fetch_item *item) {
    return item->shard_fetch->fetch->ends_at_stable ? item->stable_offset : item->high_watermark;
}

/* The least that can be taken from a part: one batch from memory, or a whole span. */
struct piece {
    uint32_t size;
    uint64_t end_offset;
};

/* Finds the piece that begins `at` bytes into the part. Returns false if there is none. */
static bool find_piece(const struct esk_fetch_part *part, uint32_t at, struct piece *piece) {
    const struct esk_read_part *memory = &part->memory;
    struct esk_batch_header header;
    if (memory->block == nullptr) {
        *piece = (struct piece){part->span.size, part->span.next_offset};
        return at == 0;
    }
    if (at == memory->size || esk_batch_parse_stored(memory->block->data + memory->position + at,
                                                     memory->size - at, &header) != nullptr) {
        return false;
    }
    *piece = (struct piece){header.size_bytes, esk_batch_end_offset(&header)};
    return true;
}

void eski_fetch_note_refusal(struct esk_fetch_item *item) {
    struct eski_shard_fetch *shard_fetch = item->shard_fetch;
    struct esk_reservation *memory = &shard_fetch->read.memory;
    if (memory->wanted_bytes > 0 && shard_fetch->wanted_bytes == 0) {
        item->lacks_memory = true;
        shard_fetch->wanted_pool = memory->wanted_pool;
        shard_fetch->wanted_bytes = memory->wanted_bytes;
    }
    memory->wanted_bytes = 0;
}

/* Sets the part's origin, if the shard fetch's read has copied its block from a file. */
static void find_origin(const struct eski_shard_fetch *shard_fetch, struct esk_fetch_part *part) {
    const struct esk_read_origin *origins = (const void *)shard_fetch->read.origins.data;
    for (size_t i = 0; i < shard_fetch->read.origins.size / sizeof *origins; i++) {
        if (origins[i].block == part->memory.block) {
            part->origin = origins[i].segment;
            part->origin_position = origins[i].position + part->memory.position;
        }
    }
}

/* Reserves `bytes` of a part for as long as the client takes to read them. A span needs no memory,
 * and the read has reserved a part with an origin. */
static bool reserve(struct eski_shard_fetch *shard_fetch, const struct esk_fetch_part *part,
                    uint64_t bytes) {
    struct esk_read *read = &shard_fetch->read;
    const enum esk_read_pool pool = esk_response_pool(read->is_backlog);
    if (part->memory.block == nullptr || part->origin != nullptr) {
        return true;
    }
    if (shard_fetch->bytes == 0 && bytes >= ESK_SHARED_BYTES_MIN &&
        bytes == part->memory.block->size && shard_fetch->fetch->sends_blocks) {
        return esk_reserve_shared(&read->memory, pool, part->memory.block, ESK_ESSENTIAL);
    }
    return esk_reserve(&read->memory, pool, bytes,
                       shard_fetch->bytes == 0 ? ESK_ESSENTIAL : ESK_OPTIONAL);
}

/* Returns a reference to the part's first `size` bytes. They are copied if they would otherwise pin
 * a much larger block, or one whose remainder cannot be reserved. */
static struct esk_read_part keep_memory(struct eski_shard_fetch *shard_fetch,
                                        const struct esk_fetch_part *part, uint32_t size) {
    const struct esk_read_part memory = part->memory;
    if (size < memory.block->size / 4 || !reserve(shard_fetch, part, memory.block->size - size)) {
        struct esk_slice bytes = esk_slice(memory.block->data + memory.position, size);
        return (struct esk_read_part){esk_block_copy(bytes), 0, size};
    }
    return (struct esk_read_part){esk_block_retain(memory.block), memory.position, size};
}

bool eski_fetch_take(struct esk_fetch_item *item, struct esk_fetch_part part,
                     const struct esk_aborted *aborted) {
    struct eski_shard_fetch *shard_fetch = item->shard_fetch;
    uint32_t offered = part.memory.size + part.span.size, taken = 0;
    uint64_t from = item->offset;
    bool is_first = item->bytes == 0;
    struct piece piece;
    find_origin(shard_fetch, &part);
    while (find_piece(&part, taken, &piece) && piece.end_offset <= eski_fetch_end(item) &&
           (piece.size <= eski_fetch_room(item) || shard_fetch->bytes == 0) &&
           reserve(shard_fetch, &part, piece.size)) {
        taken += piece.size;
        item->bytes += piece.size;
        shard_fetch->bytes += piece.size;
        item->offset = piece.end_offset;
    }
    if (taken == 0) {
        eski_fetch_note_refusal(item);
        if (part.span.segment != nullptr) {
            esk_segment_return(part.span.segment);
        }
        return offered == 0;
    }
    if (shard_fetch->fetch->ends_at_stable) {
        esk_aborted_collect(aborted, from, item->offset, is_first, &item->aborted);
    }
    if (part.memory.block != nullptr) {
        part.memory = keep_memory(shard_fetch, &part, taken);
    }
    if (part.origin != nullptr) {
        (void)esk_segment_retain(part.origin);
    }
    esk_buffer_append(&item->parts, &part, sizeof part);
    atomic_fetch_add(&shard_fetch->fetch->found_bytes, taken);
    return taken == offered;
}

bool eski_fetch_take_built(struct esk_fetch_item *item, struct esk_block *block) {
    /* An aborted transaction may begin in the gap that the batch stands for, and go on after it. */
    struct esk_fetch_part part = {.memory = {block, 0, block->size}};
    bool is_whole = eski_fetch_take(item, part, &item->shard_fetch->aborted);
    esk_block_release(block);
    return is_whole;
}

/* --- Leaving out empty batches, and crossing gaps --- */

/* Returns whether a batch without records is sent nevertheless. Compaction keeps the log's last
 * batch, and all clients accept it directly after a batch with records. */
static bool ends_records(const struct esk_fetch_item *item, const struct esk_batch_header *header) {
    return item->bytes > 0 && (uint64_t)header->base_offset == item->offset &&
           esk_batch_end_offset(header) == eski_fetch_end(item);
}

/* A recovery may keep the records of an aborted transaction but lose its marker, whose offset then
 * lies in a gap. A consumer would drop the producer's later records too, so it gets a new marker
 * for each such transaction in the gap that ends at `end`. Returns false if the item must end
 * before the next marker. */
static bool take_lost_markers(struct esk_fetch_item *item, uint64_t end) {
    struct esk_aborted ahead = esk_aborted_view(&item->shard_fetch->aborted, item->offset);
    bool fits = true;
    for (size_t i = 0; item->shard_fetch->fetch->ends_at_stable && fits && i < ahead.count &&
                       ahead.ranges[i].marker_offset < end;
         i++) {
        /* Two transactions share an offset if too few were lost, and a client may skip a second
         * batch there. The next fetch lists neither of them as aborted, and so needs no marker. */
        if (ahead.ranges[i].marker_offset < item->offset) {
            fits = item->shard_fetch->may_wait = false;
            break;
        }
        struct esk_block *marker =
            esk_marker_batch(&(struct esk_marker){.producer_id = ahead.ranges[i].producer_id}, -1);
        esk_batch_patch(marker->data, (int64_t)ahead.ranges[i].marker_offset, -1);
        fits = eski_fetch_take_built(item, marker);
    }
    esk_aborted_fini(&ahead);
    return fits;
}

bool eski_fetch_take_records(struct esk_fetch_item *item, const struct esk_read_part *part) {
    const struct esk_aborted *aborted = &item->shard_fetch->aborted;
    struct esk_fetch_part run = {.memory = {part->block, part->position, 0}};
    struct esk_batch_header header;
    uint64_t next_offset = item->offset;
    for (uint32_t at = part->position, end = at + part->size;
         at < end && esk_batch_parse_stored(part->block->data + at, end - at, &header) == nullptr &&
         (uint64_t)header.base_offset < eski_fetch_end(item);
         at += header.size_bytes) {
        if (header.record_count > 0 && (uint64_t)header.base_offset > next_offset &&
            esk_aborted_has_marker_in(aborted, next_offset, (uint64_t)header.base_offset)) {
            if (!eski_fetch_take(item, run, aborted) ||
                !take_lost_markers(item, (uint64_t)header.base_offset)) {
                return false;
            }
            run.memory = (struct esk_read_part){part->block, at, 0};
        }
        if (header.record_count > 0) {
            run.memory.size += header.size_bytes;
            next_offset = esk_batch_end_offset(&header);
        } else if (!eski_fetch_take(item, run, aborted)) {
            return false;
        } else if (ends_records(item, &header)) {
            run.memory = (struct esk_read_part){part->block, at, header.size_bytes};
            item->shard_fetch->may_wait = false;
        } else {
            run.memory = (struct esk_read_part){part->block, at + header.size_bytes, 0};
        }
    }
    return eski_fetch_take(item, run, aborted);
}

bool eski_fetch_cross_gap(struct esk_fetch_item *item, uint64_t offset) {
    uint64_t end = ESK_MIN(offset, eski_fetch_end(item));
    if (!take_lost_markers(item, end) || item->bytes > 0) {
        return false;
    }
    if (offset < eski_fetch_end(item)) {
        item->offset = offset;
        return true;
    }
    struct esk_block *marker =
        esk_marker_batch(&(struct esk_marker){.producer_id = ESK_GAP_PRODUCER_ID}, -1);
    esk_batch_patch(marker->data, (int64_t)eski_fetch_end(item) - 1, -1);
    (void)eski_fetch_take_built(item, marker);
    return false;
}
