/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the delayed jobs (model/delayed_job.h) that a take has acquired before they are due. The
 * coordinator does not see the log, so it learns of a delay from a correction, unless its scheduler
 * has found the job first. A job is checked whenever it is read, so a lost correction cannot make
 * it early.
 *
 * A worker that asks for one job would need two flushes to pass each delayed job. The search
 * therefore goes on beyond the acquired offsets, up to the first job that is due. */
#include "broker/queues/delivery_private.h"

#include "base/min_max.h"
#include "broker/core/broker_private.h"
#include "model/delayed_job.h"
#include "model/limits.h"

#define NOT_AHEAD UINT64_MAX

struct search {
    const struct esk_queue_item *item;
    int64_t now_ms;
    uint64_t cursor; /* Lower offsets have been handled by earlier reads. */
    uint32_t range;  /* The first acquired range that ends after the current record. */
    /* The offset that would continue the delayed jobs beyond the acquired ones, or NOT_AHEAD. */
    uint64_t ahead;
    struct esk_buffer found; /* The corrections, as ascending struct esk_queue_range. */
};

static void add_found(struct search *search, struct esk_queue_range range) {
    struct esk_buffer *found = &search->found;
    struct esk_queue_range *last =
        found->size > 0 ? (void *)(found->data + found->size - sizeof range) : nullptr;
    if (last != nullptr && last->end == range.first && last->outcome == range.outcome &&
        last->time_ms == range.time_ms) {
        last->end = range.end;
    } else {
        esk_buffer_append(found, &range, sizeof range);
    }
}

/* Returns the first acquired offset from `offset` on, or UINT64_MAX. Offsets must ascend. */
static uint64_t next_acquired(struct search *search, uint64_t offset) {
    const struct esk_queue_item *item = search->item;
    offset = ESK_MAX(offset, search->cursor);
    while (search->range < item->range_count && item->ranges[search->range].end <= offset) {
        search->range++;
    }
    return search->range < item->range_count ? ESK_MAX(item->ranges[search->range].first, offset)
                                             : UINT64_MAX;
}

static bool is_ahead(const struct search *search, uint64_t offset) {
    return offset == search->ahead && search->found.size > 0 &&
           offset - search->item->next_offset < ESKI_READ_AHEAD_RECORDS;
}

static void search_records(struct search *search, const struct esk_batch_header *head,
                           struct esk_slice records) {
    struct esk_record_iterator iterator = esk_record_iterator(records, head->record_count);
    for (struct esk_record record; esk_record_next(&iterator, &record);) {
        const uint64_t offset = (uint64_t)head->base_offset + (uint32_t)record.offset_delta;
        const uint64_t acquired = next_acquired(search, offset);
        if (acquired == UINT64_MAX && !is_ahead(search, offset)) {
            return;
        }
        if (acquired != offset && acquired != UINT64_MAX) {
            continue;
        }
        const int64_t delay_ms = esk_record_deliver_at_ms(record) - search->now_ms;
        if (delay_ms > 0) {
            add_found(search,
                      (struct esk_queue_range){offset, offset + 1, .outcome = ESK_ACK_TYPE_PARK,
                                               .time_ms = search->now_ms + delay_ms});
        }
        if (acquired == UINT64_MAX) {
            search->ahead = delay_ms > 0 ? offset + 1 : NOT_AHEAD;
        }
    }
}

/* Returns false if the batch is too much work for an event loop. */
static bool search_batch(struct search *search, const struct eski_delivery *delivery,
                         const uint8_t *batch, const struct esk_batch_header *head,
                         bool is_in_loop) {
    const uint64_t first = (uint64_t)head->base_offset, end = esk_batch_end_offset(head);
    const bool is_compressed = esk_batch_codec(head) != ESK_CODEC_NONE;
    if (next_acquired(search, first) >= end && !is_ahead(search, first)) {
        return true;
    }
    if (head->attributes & ESK_BATCH_CONTROL) {
        if (is_ahead(search, first)) {
            add_found(search, (struct esk_queue_range){first, end, .outcome = ESK_ACK_TYPE_GAP});
            search->ahead = end;
        }
        return true;
    }
    if (is_compressed && first >= delivery->consume.undelayed_offset) {
        return true;
    }
    if (is_in_loop && (is_compressed || head->size_bytes > ESKI_ORDINARY_BATCH_BYTES_MAX)) {
        return false;
    }
    struct esk_buffer inflated = {0};
    struct esk_slice records;
    struct esk_error ignored; /* The delivery decides about a malformed batch. */
    if (esk_batch_records(esk_slice(batch, head->size_bytes), head, ESK_INFLATED_BYTES_MAX,
                          &inflated, &records, &ignored) == ESK_OK) {
        search_records(search, head, records);
    }
    esk_buffer_fini(&inflated);
    return true;
}

/* Replaces the item's ranges with those that are not passed yet, without the found ones. */
static void keep_due_ranges(struct eski_delivery *delivery, const struct esk_buffer *found) {
    struct esk_queue_item *item = &delivery->items[delivery->item];
    const struct esk_queue_range *cut = (const void *)found->data,
                                 *cuts_end = cut + found->size / sizeof *cut;
    struct esk_queue_range *kept = esk_arena_alloc_array(
        delivery->arena, item->range_count + (size_t)(cuts_end - cut), sizeof *kept);
    uint32_t count = 0;
    for (uint32_t i = delivery->range; i < item->range_count; i++) {
        struct esk_queue_range rest = item->ranges[i];
        rest.first = ESK_MAX(rest.first, delivery->cursor);
        while (rest.first < rest.end) {
            while (cut < cuts_end && cut->end <= rest.first) {
                cut++;
            }
            kept[count] = rest;
            kept[count].end = cut < cuts_end ? ESK_MIN(rest.end, cut->first) : rest.end;
            count += kept[count].first < kept[count].end;
            rest.first = cut < cuts_end ? cut->end : rest.end;
        }
    }
    item->ranges = kept;
    item->range_count = count;
    delivery->range = 0;
}

enum esk_err eski_delivery_hold_back(struct eski_delivery *delivery, bool is_in_loop) {
    const struct esk_consume *consume = &delivery->consume;
    const struct esk_queue_item *item = &delivery->items[delivery->item];
    if (delivery->is_searched) {
        return ESK_OK;
    }
    struct search search = {.item = item,
                            .now_ms = esk_delays_now_ms(delivery->shard),
                            .cursor = delivery->cursor,
                            .range = delivery->range,
                            .ahead = item->ranges[item->range_count - 1].end == item->next_offset
                                         ? item->next_offset
                                         : NOT_AHEAD};
    for (uint32_t p = 0; p < consume->part_count; p++) {
        const struct esk_read_part *part = &consume->parts[p];
        struct esk_batch_header head;
        for (uint32_t at = 0; at < part->size; at += head.size_bytes) {
            const uint8_t *batch = part->block->data + part->position + at;
            if (esk_batch_parse(esk_slice(batch, part->size - at), &head, nullptr) != ESK_OK) {
                break; /* The delivery fails at this batch. */
            }
            if (!search_batch(&search, delivery, batch, &head, is_in_loop)) {
                esk_buffer_fini(&search.found);
                return ESK_ERR_AGAIN;
            }
        }
    }
    if (search.found.size > 0) {
        keep_due_ranges(delivery, &search.found);
        esk_buffer_append(&delivery->corrections, search.found.data, search.found.size);
        delivery->has_held_back = true;
    }
    esk_buffer_fini(&search.found);
    delivery->is_searched = true;
    return ESK_OK;
}
