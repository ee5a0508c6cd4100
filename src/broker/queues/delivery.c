/* SPDX-License-Identifier: Apache-2.0 */
/* Every acquired offset ends up in exactly one of four states: delivered, a gap in the log, not
 * due, or unsent. */
#include "broker/queues/delivery_private.h"

#include "base/min_max.h"
#include "broker/core/broker_private.h"
#include "model/addressed_batch.h"
#include "model/limits.h"
#include "platform/compute_pool.h"

#define READS_MAX 128
/* Acquired ranges that are at most this many offsets apart are fetched with one read. */
#define BRIDGED_OFFSETS_MAX 64

static void append_range(struct esk_buffer *ranges, struct esk_queue_range range) {
    struct esk_queue_range *last =
        ranges->size > 0 ? (void *)(ranges->data + ranges->size - sizeof range) : nullptr;
    if (last != nullptr && last->end == range.first && last->deliveries == range.deliveries &&
        last->outcome == range.outcome) {
        last->end = range.end;
    } else {
        esk_buffer_append(ranges, &range, sizeof range);
    }
}

/* Moves the cursor to `end` (exclusive), and appends the acquired ranges that it passes to `passed`
 * unless that is nullptr. Returns the delivery count of the last acquired offset that it passed, or
 * 0 if there was none. */
static uint8_t advance_cursor(struct eski_delivery *delivery, uint64_t end,
                              enum esk_ack_type outcome, struct esk_buffer *passed) {
    const struct esk_queue_item *item = &delivery->items[delivery->item];
    uint8_t deliveries = 0;
    while (delivery->range < item->range_count) {
        const struct esk_queue_range *range = &item->ranges[delivery->range];
        uint64_t first = ESK_MAX(range->first, delivery->cursor);
        if (first >= end) {
            break;
        }
        deliveries = range->deliveries;
        delivery->cursor = ESK_MIN(range->end, end);
        delivery->range += range->end <= end;
        if (passed != nullptr) {
            append_range(passed, (struct esk_queue_range){first, delivery->cursor, deliveries,
                                                          .outcome = outcome});
        }
    }
    delivery->cursor = ESK_MAX(delivery->cursor, end);
    return deliveries;
}

/* Skips the offsets from the cursor up to but excluding `end`, which have no records. The
 * correction for the coordinator covers the whole gap and not only its acquired part, so that the
 * window skips a long gap in one step. */
static void pass_gap(struct eski_delivery *delivery, uint64_t end) {
    const struct esk_queue_range gap = {delivery->cursor, end, .outcome = ESK_ACK_TYPE_GAP};
    if (advance_cursor(delivery, end, ESK_ACK_TYPE_NONE, nullptr) > 0) {
        append_range(&delivery->corrections, gap);
        delivery->has_passed_gap = true;
    }
}

static uint8_t pass_records(struct eski_delivery *delivery, uint64_t first, uint64_t end) {
    pass_gap(delivery, first);
    return advance_cursor(delivery, end, ESK_ACK_TYPE_NONE,
                          &delivery->take->items[delivery->item].ranges);
}

static bool is_full(const struct eski_delivery *delivery) {
    return delivery->lacks_room || delivery->take->records.size >= delivery->take->bytes_max;
}

static enum esk_err deliver_records(struct eski_delivery *delivery) {
    struct esk_queue_take *take = delivery->take;
    struct esk_consume_walk walk;
    enum esk_err err = ESK_OK;
    bool found;
    esk_consume_walk_begin(&walk, &delivery->consume);
    while (!is_full(delivery) &&
           (err = esk_consume_walk_next(&walk, &found, &delivery->consume.error)) == ESK_OK &&
           found) {
        if (esk_batch_is_for_other_queue(&walk.batch, take->request.group)) {
            continue; /* The record becomes part of a gap. */
        }
        uint8_t deliveries = pass_records(delivery, walk.record_offset, walk.record_offset + 1);
        if (deliveries > 0) {
            take->render(take, &walk, deliveries);
        }
    }
    pass_gap(delivery, walk.next_offset);
    esk_consume_walk_end(&walk);
    return err;
}

/* --- Delivering batches, for ShareFetch --- */

/* Returns how many offsets from `first` up to but excluding `end` are acquired and not yet passed.
 * The search begins at *range, which it advances for a later call with higher offsets. */
static uint64_t count_acquired(const struct eski_delivery *delivery, uint32_t *range,
                               uint64_t first, uint64_t end) {
    const struct esk_queue_item *item = &delivery->items[delivery->item];
    uint64_t count = 0;
    first = ESK_MAX(first, delivery->cursor);
    while (*range < item->range_count && item->ranges[*range].end <= first) {
        ++*range;
    }
    for (uint32_t i = *range; first < end && i < item->range_count && item->ranges[i].first < end;
         i++) {
        count += ESK_MIN(item->ranges[i].end, end) - ESK_MAX(item->ranges[i].first, first);
    }
    return count;
}

/* Returns how many bytes the response, which is not full, has left for this batch. */
static uint64_t room_for(const struct esk_queue_take *take, const struct esk_batch_header *head) {
    uint64_t sole_bytes = ESK_MIN(head->size_bytes, ESKI_ORDINARY_BATCH_BYTES_MAX);
    return take->records.size > 0 ? take->bytes_max - take->records.size
                                  : ESK_MAX(take->bytes_max, sole_bytes);
}

/* Reserves memory for more bytes of the response, and ends the response if that is refused. */
static bool reserve(struct eski_delivery *delivery, uint64_t bytes, bool is_first) {
    delivery->lacks_room |=
        !esk_reserve(&delivery->take->memory, esk_response_pool(delivery->consume.is_backlog),
                     bytes, is_first ? ESK_ESSENTIAL : ESK_OPTIONAL);
    return !delivery->lacks_room;
}

/* Returns whether memory is plentiful enough to send a whole batch instead of a slice. */
static bool can_spare(const struct eski_delivery *delivery, uint64_t bytes) {
    const enum esk_read_pool pool = esk_response_pool(delivery->consume.is_backlog);
    bool can = esk_reserve(&delivery->take->memory, pool, bytes, ESK_OPTIONAL);
    delivery->take->memory.used[pool] -= can ? bytes : 0;
    return can;
}

/* Returns whether a slice would be smaller than the stored batch, which may be compressed. Returns
 * false for malformed records. */
static bool is_worth_slicing(const struct eski_delivery *delivery,
                             const struct esk_batch_header *head, struct esk_slice records) {
    struct esk_record_iterator iterator = esk_record_iterator(records, head->record_count);
    struct esk_record record;
    uint64_t size = ESK_BATCH_HEADER_BYTES, room = room_for(delivery->take, head);
    uint32_t range = delivery->range;
    for (const uint8_t *start = iterator.at;
         range < delivery->items[delivery->item].range_count && esk_record_next(&iterator, &record);
         start = iterator.at) {
        uint64_t offset = (uint64_t)head->base_offset + (uint32_t)record.offset_delta;
        if (count_acquired(delivery, &range, offset, offset + 1) > 0) {
            bool is_first = size == ESK_BATCH_HEADER_BYTES;
            size += (uint64_t)(iterator.at - start);
            if (size > room) {
                return head->size_bytes > (is_first ? size : room);
            }
        }
    }
    return !iterator.failed && size < head->size_bytes;
}

/* Returns the item's last delivered batch if that is a slice of this batch, and otherwise nullptr.
 */
static const uint8_t *earlier_slice(const struct eski_delivery *delivery,
                                    const struct esk_batch_header *head) {
    const struct esk_queue_take *take = delivery->take;
    if (take->records.size == take->items[delivery->item].position) {
        return nullptr;
    }
    const uint8_t *last = take->records.data + delivery->batch_position;
    return esk_load_u64(last + ESK_BATCH_AT_BASE_OFFSET) == (uint64_t)head->base_offset ? last
                                                                                        : nullptr;
}

/* Compaction may have rewritten the batch between two reads. */
static bool can_extend(const uint8_t *slice, const struct esk_batch_header *head) {
    return esk_load_u16(slice + ESK_BATCH_AT_ATTRIBUTES) ==
               (head->attributes & ~ESK_BATCH_CODEC_MASK) &&
           esk_load_u64(slice + ESK_BATCH_AT_BASE_TIMESTAMP) == (uint64_t)head->base_timestamp_ms;
}

/* Delivers a slice: an uncompressed batch with only the acquired records that fit. As after
 * compaction, the header keeps its offsets, timestamps and producer, so the records are copied
 * unchanged. They join an earlier slice of the batch, so that no two batches overlap. */
static void deliver_slice(struct eski_delivery *delivery, const uint8_t *batch,
                          const struct esk_batch_header *head, struct esk_slice records) {
    struct esk_buffer *out = &delivery->take->records;
    struct esk_record_iterator iterator = esk_record_iterator(records, head->record_count);
    struct esk_record record;
    const size_t position = out->size, limit = position + room_for(delivery->take, head);
    uint32_t count = 0, range = delivery->range;
    const uint8_t *earlier = earlier_slice(delivery, head);
    const uint32_t earlier_count = earlier ? esk_load_u32(earlier + ESK_BATCH_AT_RECORD_COUNT) : 0;
    if (earlier == nullptr) {
        esk_buffer_append(out, batch, ESK_BATCH_HEADER_BYTES);
    }
    for (const uint8_t *start = iterator.at;
         range < delivery->items[delivery->item].range_count && esk_record_next(&iterator, &record);
         start = iterator.at) {
        uint64_t offset = (uint64_t)head->base_offset + (uint32_t)record.offset_delta;
        size_t size = (size_t)(iterator.at - start);
        if (count_acquired(delivery, &range, offset, offset + 1) > 0) {
            bool is_first = position == 0 && count == 0;
            if ((out->size + size > limit && !is_first) || !reserve(delivery, size, is_first)) {
                delivery->lacks_room = true;
                break;
            }
            esk_buffer_append(out, start, size);
            count++;
        }
        (void)pass_records(delivery, offset, offset + 1);
    }
    if (!delivery->lacks_room && !iterator.failed) {
        pass_gap(delivery, esk_batch_end_offset(head));
    }
    if (count == 0) {
        out->size = position;
        return;
    }
    delivery->batch_position = earlier_count > 0 ? delivery->batch_position : position;
    uint8_t *slice = out->data + delivery->batch_position;
    esk_store_u32(slice + ESK_BATCH_AT_LAST_DELTA, (uint32_t)head->last_offset_delta);
    esk_store_u16(slice + ESK_BATCH_AT_ATTRIBUTES,
                  (uint16_t)(head->attributes & ~ESK_BATCH_CODEC_MASK));
    esk_store_u32(slice + ESK_BATCH_AT_RECORD_COUNT, earlier_count + count);
    esk_batch_seal(slice, (uint32_t)(out->size - delivery->batch_position));
}

/* Delivers a batch as it is stored. The client has to detect offsets that compaction removed from
 * within the batch, and to skip the records that it has not acquired. */
static void deliver_whole(struct eski_delivery *delivery, const uint8_t *batch,
                          const struct esk_batch_header *head) {
    struct esk_queue_take *take = delivery->take;
    if (take->records.size > 0 && head->size_bytes > room_for(take, head)) {
        delivery->lacks_room = true;
    } else if (reserve(delivery, head->size_bytes, take->records.size == 0)) {
        (void)pass_records(delivery, (uint64_t)head->base_offset, esk_batch_end_offset(head));
        delivery->batch_position = take->records.size;
        esk_buffer_append(&take->records, batch, head->size_bytes);
    }
}

/* Returns false, and changes nothing, if the batch is too much work for an event loop. */
static bool deliver_batch(struct eski_delivery *delivery, const uint8_t *batch,
                          const struct esk_batch_header *head, bool is_in_loop) {
    const uint64_t first = (uint64_t)head->base_offset, end = esk_batch_end_offset(head);
    const struct esk_queue_take *take = delivery->take;
    uint32_t range = delivery->range;
    uint64_t acquired = count_acquired(delivery, &range, first, end);
    const uint8_t *earlier = earlier_slice(delivery, head);
    if (acquired == 0) {
        (void)pass_records(delivery, first, end);
    } else if (earlier != nullptr && !can_extend(earlier, head)) {
        delivery->lacks_room = true; /* The records follow in the next response. */
    } else if (acquired == end - first &&
               (take->records.size > 0 || head->size_bytes <= room_for(take, head)) &&
               can_spare(delivery, head->size_bytes)) {
        deliver_whole(delivery, batch, head);
    } else if (is_in_loop && (esk_batch_codec(head) != ESK_CODEC_NONE ||
                              head->size_bytes > ESKI_ORDINARY_BATCH_BYTES_MAX)) {
        return false;
    } else {
        struct esk_buffer inflated = {0};
        struct esk_slice records;
        struct esk_error ignored; /* The CRC is valid, so the client may judge such a batch. */
        if (esk_batch_records(esk_slice(batch, head->size_bytes), head, ESK_INFLATED_BYTES_MAX,
                              &inflated, &records, &ignored) == ESK_OK &&
            (earlier != nullptr || is_worth_slicing(delivery, head, records) ||
             !can_spare(delivery, head->size_bytes))) {
            deliver_slice(delivery, batch, head, records);
        } else {
            deliver_whole(delivery, batch, head);
        }
        esk_buffer_fini(&inflated);
    }
    return true;
}

/* After ESK_ERR_AGAIN, a second call on a helper thread continues at the cursor. */
static enum esk_err deliver_batches(struct eski_delivery *delivery, bool is_in_loop) {
    struct esk_consume *consume = &delivery->consume;
    uint64_t gap_end = ESK_MAX(consume->offset, consume->start_offset);
    pass_gap(delivery, consume->start_offset);
    for (uint32_t p = 0; p < consume->part_count; p++) {
        const struct esk_read_part *part = &consume->parts[p];
        struct esk_batch_header head;
        for (uint32_t at = 0; at < part->size && !is_full(delivery); at += head.size_bytes) {
            const uint8_t *batch = part->block->data + part->position + at;
            enum esk_err err =
                esk_batch_parse(esk_slice(batch, part->size - at), &head, &consume->error);
            if (err != ESK_OK) {
                return err;
            }
            if ((head.attributes & ESK_BATCH_CONTROL) || head.record_count == 0 ||
                esk_batch_is_for_other_queue(&head, delivery->take->request.group)) {
                gap_end = esk_batch_end_offset(&head);
            } else if (!deliver_batch(delivery, batch, &head, is_in_loop)) {
                return ESK_ERR_AGAIN;
            }
        }
    }
    pass_gap(delivery, gap_end);
    return ESK_OK;
}

/* --- Reading the acquired ranges --- */

static void end_read(struct eski_delivery *delivery, enum esk_err err) {
    struct esk_consume *consume = &delivery->consume;
    struct esk_queue_take *take = delivery->take;
    struct esk_queue_take_item *item = &take->items[delivery->item];
    if (err == ESK_ERR_AGAIN) {
        take->memory.wanted_bytes = consume->memory.wanted_bytes;
        take->memory.wanted_pool = esk_response_pool(consume->is_backlog);
        delivery->lacks_room = true;
        err = ESK_OK;
    } else if (take->memory.wanted_bytes > 0) {
        /* The credit of the wait must cover this read. */
        take->memory.wanted_bytes =
            ESK_MAX(take->memory.wanted_bytes, esk_reservation_transient_bytes(&consume->memory));
    }
    if (err == ESK_OK && delivery->cursor == delivery->read_offset && !delivery->lacks_room) {
        /* The read made no progress, because the replica is lagging. */
        err = eski_explain(ESK_ERR_UNAVAILABLE, &consume->error);
    }
    if (err != ESK_OK) {
        take->request.error = consume->error;
    }
    item->err = err;
    item->size = take->records.size - item->position;
    if (take->render != nullptr && consume->part_count > 0) {
        delivery->lacks_room |= !esk_consume_end_into(consume, &take->memory, take->records.size);
    }
    esk_consume_fini(consume);
    eski_delivery_run(delivery);
}

/* After ESK_ERR_AGAIN, the caller repeats the call on a helper thread. */
static enum esk_err deliver_read(struct eski_delivery *delivery, bool is_in_loop) {
    enum esk_err err = eski_delivery_hold_back(delivery, is_in_loop);
    return err != ESK_OK ? err : deliver_batches(delivery, is_in_loop);
}

/* Rendering needs the loop. Its batches are uncompressed, and the walk passes the same records. */
static enum esk_err render_read(struct eski_delivery *delivery) {
    (void)eski_delivery_hold_back(delivery, false);
    return deliver_records(delivery);
}

static void on_helper_done(struct esk_mail *mail) {
    struct eski_delivery *delivery = ESK_CONTAINER(mail, struct eski_delivery, mail);
    end_read(delivery, delivery->helper_err);
}

static void run_on_helper(struct esk_mail *mail) {
    struct eski_delivery *delivery = ESK_CONTAINER(mail, struct eski_delivery, mail);
    delivery->helper_err = deliver_read(delivery, false);
    eski_post(delivery->shard, mail, on_helper_done);
}

static void on_read(struct esk_consume *consume, enum esk_err err) {
    struct eski_delivery *delivery = ESK_CONTAINER(consume, struct eski_delivery, consume);
    struct esk_queue_take *take = delivery->take;
    struct esk_queue_take_item *item = &take->items[delivery->item];
    const struct esk_topic *topic = eski_serving_topic(delivery->shard, item->topic);
    item->position = take->records.size - item->size;
    if (topic == nullptr || topic->topic_id != item->topic_id) {
        err = eski_unknown_topic(item->topic, &consume->error);
    } else if (err == ESK_OK) {
        delivery->items[delivery->item].log_start = consume->start_offset;
        err = take->render != nullptr ? render_read(delivery) : deliver_read(delivery, true);
        if (err == ESK_ERR_AGAIN) {
            delivery->mail.run = run_on_helper;
            esk_compute_pool_post(delivery->shard->broker->compute, ESK_WORK_RECORDS, ESK_NO_CLIENT,
                                  &delivery->mail);
            return;
        }
    }
    end_read(delivery, err);
}

static void read_on(struct eski_delivery *delivery) {
    struct esk_queue_take *take = delivery->take;
    const struct esk_queue_item *item = &delivery->items[delivery->item];
    uint32_t last = delivery->range;
    while (last + 1 < item->range_count &&
           item->ranges[last + 1].first - item->ranges[last].end <= BRIDGED_OFFSETS_MAX) {
        last++;
    }
    delivery->cursor = ESK_MAX(delivery->cursor, item->ranges[delivery->range].first);
    delivery->read_offset = delivery->cursor;
    delivery->reads++;
    delivery->is_searched = false;
    const bool reads_ahead = delivery->reads_ahead && item->ranges[last].end == item->next_offset;
    /* The read reserves the records that will be rendered, and so needs what the take awaited. */
    const bool passes_memory = take->render != nullptr && take->records.size == 0;
    delivery->consume = (struct esk_consume){
        .topic = take->items[delivery->item].topic,
        .partition = item->partition,
        .offset = delivery->cursor,
        .records_max = (uint32_t)(item->ranges[last].end - delivery->cursor) +
                       (reads_ahead ? ESKI_READ_AHEAD_RECORDS : 0),
        .bytes_max = take->bytes_max - take->records.size,
        .shows_uncommitted = take->shows_uncommitted,
        .is_response = take->render != nullptr,
        .response_copies = 1,
        .never_waits =
            take->records.size > 0 || (!passes_memory && esk_reservation_is_held(&take->memory)),
        .credit_bytes = take->records.size == 0 ? take->memory.credit_bytes : 0,
        .awaited = passes_memory ? &take->memory : nullptr,
        .done = on_read,
    };
    esk_broker_consume(delivery->shard, &delivery->consume);
}

static void close_item(struct eski_delivery *delivery) {
    struct esk_queue_item *item = &delivery->items[delivery->item];
    struct esk_buffer *corrections = &delivery->corrections;
    (void)advance_cursor(delivery, UINT64_MAX, ESK_ACK_TYPE_UNSENT, corrections);
    item->range_count = (uint32_t)(corrections->size / sizeof *item->ranges);
    if (corrections->size > 0) {
        item->ranges = memcpy(esk_arena_alloc(delivery->arena, corrections->size),
                              corrections->data, corrections->size);
        delivery->has_corrections = true;
    }
    corrections->size = 0;
    delivery->cursor = delivery->range = 0;
    delivery->item = (delivery->item + 1) % delivery->take->count;
}

void eski_delivery_run(struct eski_delivery *delivery) {
    const struct esk_queue_take *take = delivery->take;
    for (; delivery->closed_count < take->count; delivery->closed_count++) {
        if (delivery->range < delivery->items[delivery->item].range_count &&
            take->items[delivery->item].err == ESK_OK && !is_full(delivery) &&
            delivery->reads < READS_MAX) {
            read_on(delivery);
            return;
        }
        close_item(delivery);
    }
    esk_buffer_fini(&delivery->corrections);
    delivery->done(delivery);
}
