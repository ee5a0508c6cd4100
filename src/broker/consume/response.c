/* SPDX-License-Identifier: Apache-2.0 */
/* A response keeps its batches as they are if they are uncompressed and their pool has room for all
 * of them. Otherwise a worker copies as many records as can be reserved into uncompressed batches,
 * and the stored batches are released. A slow client so holds at most what it is going to read.
 * platform/read_memory.h defines the terms. */
#include "broker/consume/response_private.h"

#include "broker/access/caller.h"
#include "broker/core/broker_private.h"
#include "model/limits.h"
#include "platform/compute_pool.h"

#include <stdlib.h>

#define COPY_BYTES_FIRST 4096
/* Copying stops at this size. bytes_max alone does not bound the copy, because empty record headers
 * do not count towards it. */
#define COPY_BYTES_MAX ESK_INFLATED_BYTES_MAX
/* When memory is short, a read keeps its first part, and further parts up to this size. */
#define SHORT_READ_BYTES (256u << 10)

struct copy {
    struct esk_block *block;
    uint32_t head_position; /* The position of the last batch's header. */
    uint32_t record_count;  /* The number of records in the last batch. */
};

static void append(struct copy *copy, const uint8_t *bytes, uint32_t size) {
    if (copy->block->capacity - copy->block->size < size) {
        copy->block = esk_block_grow(copy->block, 2 * copy->block->size + size);
    }
    memcpy(copy->block->data + copy->block->size, bytes, size);
    copy->block->size += size;
}

/* Appends the header of an empty batch whose last offset is its base offset. */
static void begin_batch(struct copy *copy, const struct esk_batch_header *like) {
    uint8_t head[ESK_BATCH_HEADER_BYTES] = {[ESK_BATCH_AT_MAGIC] = ESK_BATCH_MAGIC};
    esk_batch_patch(head, like->base_offset, like->leader_epoch);
    esk_store_u32(head + ESK_BATCH_AT_LENGTH, ESK_BATCH_HEADER_BYTES - ESK_BATCH_LENGTH_BYTES);
    esk_store_u16(head + ESK_BATCH_AT_ATTRIBUTES,
                  (uint16_t)(like->attributes & ~ESK_BATCH_CODEC_MASK));
    esk_store_u64(head + ESK_BATCH_AT_BASE_TIMESTAMP, (uint64_t)like->base_timestamp_ms);
    esk_store_u64(head + ESK_BATCH_AT_MAX_TIMESTAMP, (uint64_t)like->max_timestamp_ms);
    /* This field may hold a queue's address (model/addressed_batch.h). */
    esk_store_u32(head + ESK_BATCH_AT_BASE_SEQUENCE, (uint32_t)like->base_sequence);
    copy->head_position = copy->block->size;
    copy->record_count = 0;
    append(copy, head, sizeof head);
}

static void add_record(struct copy *copy, const struct esk_consume_walk *walk) {
    append(copy, walk->record_start, (uint32_t)(walk->iterator.at - walk->record_start));
    uint8_t *head = copy->block->data + copy->head_position;
    esk_store_u32(head + ESK_BATCH_AT_LENGTH,
                  copy->block->size - copy->head_position - ESK_BATCH_LENGTH_BYTES);
    esk_store_u32(head + ESK_BATCH_AT_LAST_DELTA, (uint32_t)walk->record.offset_delta);
    esk_store_u32(head + ESK_BATCH_AT_RECORD_COUNT, ++copy->record_count);
}

static bool reserve_response(const struct eski_response *response, uint64_t bytes,
                             enum esk_urgency need) {
    const struct esk_consume *consume = response->consume;
    return esk_reserve(response->memory, esk_response_pool(consume->is_backlog),
                       bytes * (1 + consume->response_copies), need);
}

static enum esk_err copy_records(const struct eski_response *response, struct copy *copy) {
    struct esk_consume *consume = response->consume;
    struct esk_consume_walk walk;
    int64_t base_offset = -1;
    bool found;
    enum esk_err err;
    esk_consume_walk_begin(&walk, consume);
    while ((err = esk_consume_walk_next(&walk, &found, &consume->error)) == ESK_OK && found &&
           copy->block->size < COPY_BYTES_MAX) {
        bool begins_batch = walk.batch.base_offset != base_offset;
        uint64_t bytes = (uint64_t)(walk.iterator.at - walk.record_start) +
                         (begins_batch ? ESK_BATCH_HEADER_BYTES : 0);
        consume->inflated_bytes += begins_batch ? walk.inflated.size : 0;
        if (!reserve_response(response, bytes, base_offset < 0 ? ESK_ESSENTIAL : ESK_OPTIONAL)) {
            err = base_offset < 0 ? ESK_ERR_AGAIN : ESK_OK;
            break;
        }
        if (begins_batch) {
            base_offset = walk.batch.base_offset;
            begin_batch(copy, &walk.batch);
        }
        add_record(copy, &walk);
    }
    /* A final empty batch gives the next walk the same next_offset, past any gap left by
     * compaction. */
    begin_batch(copy, &(struct esk_batch_header){.base_offset = (int64_t)walk.next_offset - 1});
    esk_consume_walk_end(&walk);
    return err;
}

static void keep_parts(struct esk_consume *consume, uint32_t count) {
    while (consume->part_count > count) {
        esk_block_release(consume->parts[--consume->part_count].block);
    }
}

static void end_response(struct eski_response *response, enum esk_err err) {
    if (err != ESK_OK) {
        keep_parts(response->consume, 0);
    } else if (response->consume->is_response) {
        esk_reservation_release_transient(response->memory);
    }
    response->done(response, err);
}

static void on_copied(struct esk_mail *mail) {
    struct eski_response *response = ESK_CONTAINER(mail, struct eski_response, mail);
    end_response(response, response->err);
}

/* Replaces the consume's parts with the uncompressed copy. Runs on a worker. */
static void copy_on_worker(struct esk_mail *mail) {
    struct eski_response *response = ESK_CONTAINER(mail, struct eski_response, mail);
    struct esk_consume *consume = response->consume;
    struct copy copy = {.block = esk_block_create(COPY_BYTES_FIRST)};
    response->err = copy_records(response, &copy);
    keep_parts(consume, 0);
    uint32_t size = copy.block->size;
    consume->parts[0] = (struct esk_read_part){esk_block_grow(copy.block, size), 0, size};
    consume->part_count = 1;
    eski_post(response->home, mail, on_copied);
}

/* Returns the size of the blocks that the first `count` parts keep in memory. */
static uint64_t pinned_bytes(const struct esk_consume *consume, uint32_t count) {
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < count; i++) {
        const struct esk_block *block = consume->parts[i].block;
        bytes += i > 0 && block == consume->parts[i - 1].block ? 0 : block->size;
    }
    return bytes;
}

static bool reserve_parts(const struct eski_response *response, enum esk_urgency need) {
    uint64_t pinned = pinned_bytes(response->consume, response->consume->part_count);
    uint64_t reserved = esk_reservation_transient_bytes(response->memory);
    return pinned <= reserved ||
           esk_reserve(response->memory, response->reading_pool, pinned - reserved, need);
}

static void shorten(struct esk_consume *consume) {
    uint32_t count = 1;
    for (uint64_t bytes = consume->parts[0].block->size; count < consume->part_count; count++) {
        bytes += consume->parts[count].block->size;
        if (bytes > SHORT_READ_BYTES) {
            break;
        }
    }
    keep_parts(consume, count);
}

/* Returns whether the first part is a large block that other responses may hold too. */
static bool begins_with_shared_block(const struct esk_consume *consume) {
    const struct esk_read_part *first = &consume->parts[0];
    return consume->response_copies == 0 && first->size >= ESK_SHARED_BYTES_MIN &&
           first->size == first->block->size &&
           atomic_load_explicit(&first->block->references, memory_order_relaxed) > 1;
}

/* Reserves uncompressed batches as they are, and may drop the last ones. Returns false, with
 * nothing reserved, if the records must be copied instead. */
static bool reserve_stored(const struct eski_response *response) {
    struct esk_consume *consume = response->consume;
    if (!begins_with_shared_block(consume)) {
        return reserve_response(response, pinned_bytes(consume, consume->part_count), ESK_OPTIONAL);
    }
    struct esk_block *first = consume->parts[0].block;
    const bool is_one_record =
        esk_load_u32(first->data + ESK_BATCH_AT_RECORD_COUNT) == 1 &&
        esk_load_u32(first->data + ESK_BATCH_AT_LENGTH) + ESK_BATCH_LENGTH_BYTES == first->size;
    if (!esk_reserve_shared(response->memory, esk_response_pool(consume->is_backlog), first,
                            is_one_record ? ESK_ESSENTIAL : ESK_OPTIONAL)) {
        response->memory->wanted_bytes = 0; /* The copy asks again. */
        return false;
    }
    uint32_t count = consume->part_count;
    while (count > 1 &&
           !reserve_response(response, pinned_bytes(consume, count) - first->size, ESK_OPTIONAL)) {
        count /= 2;
    }
    keep_parts(consume, count);
    return true;
}

void eski_response_prepare(struct eski_response *response) {
    struct esk_consume *consume = response->consume;
    if (consume->part_count == 0 ||
        (consume->is_response && !esk_consume_is_compressed(consume) && reserve_stored(response))) {
        end_response(response, ESK_OK);
        return;
    }
    if (!reserve_parts(response, ESK_OPTIONAL)) {
        shorten(consume);
        if (!reserve_parts(response, ESK_ESSENTIAL)) {
            end_response(response, ESK_ERR_AGAIN);
            return;
        }
    }
    if (!consume->is_response) {
        end_response(response, ESK_OK);
        return;
    }
    response->mail.run = copy_on_worker;
    esk_compute_pool_post(response->home->broker->compute, ESK_WORK_RECORDS,
                          esk_caller_client_id(consume->caller), &response->mail);
}
