/* SPDX-License-Identifier: Apache-2.0 */
/* Every acquired offset ends up in exactly one of three states: delivered, a gap in the log, or
 * unsent. */
#include "broker/queues/delivery_private.h"

#include "base/min_max.h"
#include "broker/consume/inflate.h"
#include "broker/core/broker_private.h"

#define READS_MAX 128
/* Acquired ranges that are at most this many offsets apart are fetched with one read. */
#define BRIDGED_OFFSETS_MAX 64

static void append_range(struct esk_buffer *ranges, struct esk_queue_range range) {
    struct esk_queue_range *last =
        ranges->size > 0 ? (void *)(ranges->data + ranges->size - sizeof range) : NULL;
    if (last != NULL && last->end == range.first && last->deliveries == range.deliveries &&
        last->outcome == range.outcome) {
        last->end = range.end;
    } else {
        esk_buffer_append(ranges, &range, sizeof range);
    }
}

/* Moves the cursor to `end` (exclusive), and appends the acquired ranges that it passes to `passed`
 * unless that is NULL. Returns the delivery count of the last acquired offset that it passed, or 0
 * if there was none. */
static uint8_t advance_cursor(struct eski_delivery *delivery, uint64_t end, uint8_t outcome,
                              struct esk_buffer *passed) {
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
        if (passed != NULL) {
            append_range(passed,
                         (struct esk_queue_range){first, delivery->cursor, deliveries, outcome});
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
    if (advance_cursor(delivery, end, ESK_ACK_TYPE_NONE, NULL) > 0) {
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
        uint8_t deliveries = pass_records(delivery, walk.record_offset, walk.record_offset + 1);
        if (deliveries > 0) {
            take->render(take, &walk, deliveries);
        }
    }
    pass_gap(delivery, walk.next_offset);
    esk_consume_walk_end(&walk);
    return err;
}

/* Delivers whole stored batches. The client has to detect offsets that compaction removed from
 * within a batch. */
static enum esk_err deliver_batches(struct eski_delivery *delivery) {
    struct esk_queue_take *take = delivery->take;
    struct esk_consume *consume = &delivery->consume;
    uint64_t end = ESK_MAX(consume->offset, consume->start_offset);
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
            if (take->records.size > 0 && take->records.size + head.size_bytes > take->bytes_max) {
                delivery->lacks_room = true;
                break;
            }
            end = esk_batch_end_offset(&head);
            if (!(head.attributes & ESK_BATCH_CONTROL) && head.record_count > 0 &&
                pass_records(delivery, (uint64_t)head.base_offset, end) > 0) {
                esk_buffer_append(&take->records, batch, head.size_bytes);
            }
        }
    }
    pass_gap(delivery, end);
    return ESK_OK;
}

static void on_read(struct esk_consume *consume, enum esk_err err) {
    struct eski_delivery *delivery = ESK_CONTAINER(consume, struct eski_delivery, consume);
    struct esk_queue_take *take = delivery->take;
    struct esk_queue_take_item *item = &take->items[delivery->item];
    const struct esk_topic *topic = eski_serving_topic(delivery->shard, item->topic);
    uint64_t cursor = delivery->cursor;
    size_t size = take->records.size;
    if (err == ESK_OK && take->render != NULL && esk_consume_is_compressed(consume)) {
        esk_broker_inflate(delivery->shard, consume);
        return;
    }
    if (topic == NULL || topic->topic_id != item->topic_id) {
        err = eski_unknown_topic(item->topic, &consume->error);
    } else if (err == ESK_OK) {
        delivery->items[delivery->item].log_start = consume->start_offset;
        err = take->render != NULL ? deliver_records(delivery) : deliver_batches(delivery);
    }
    if (err == ESK_OK && delivery->cursor == cursor && !delivery->lacks_room) {
        /* The read made no progress, because the replica is lagging. */
        err = eski_explain(ESK_ERR_UNAVAILABLE, &consume->error);
    }
    if (err != ESK_OK) {
        take->request.error = consume->error;
    }
    item->err = err;
    item->size += take->records.size - size;
    item->position = take->records.size - item->size;
    esk_consume_fini(consume);
    eski_delivery_run(delivery);
}

static void read_on(struct eski_delivery *delivery) {
    const struct esk_queue_take *take = delivery->take;
    const struct esk_queue_item *item = &delivery->items[delivery->item];
    uint32_t last = delivery->range;
    while (last + 1 < item->range_count &&
           item->ranges[last + 1].first - item->ranges[last].end <= BRIDGED_OFFSETS_MAX) {
        last++;
    }
    delivery->cursor = ESK_MAX(delivery->cursor, item->ranges[delivery->range].first);
    delivery->reads++;
    delivery->consume = (struct esk_consume){
        .topic = take->items[delivery->item].topic,
        .partition = item->partition,
        .offset = delivery->cursor,
        .records_max = (uint32_t)(item->ranges[last].end - delivery->cursor),
        .bytes_max = take->bytes_max - take->records.size,
        .shows_uncommitted = take->shows_uncommitted,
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
