/* SPDX-License-Identifier: Apache-2.0 */
/* A row replaces whole chunks, so its effect does not depend on their earlier contents. */
#include "groups/offsets/queue_schedules.h"

#include "base/min_max.h"
#include "groups/offsets/offsets.h"
#include "groups/offsets/queue_rows.h"

#include <stdlib.h>

#define SNAPSHOT_PAYLOAD_BYTES (1u << 20)
/* The flags in a row's time field. */
enum { ROW_RESETS = 1, ROW_IS_CATCHING_UP = 2 };

void esk_stored_schedules_fini(struct esk_stored_schedules *schedules) {
    for (size_t i = 0; i < schedules->count; i++) {
        esk_queue_schedule_fini(&schedules->items[i].schedule);
    }
    free(schedules->items);
    *schedules = (struct esk_stored_schedules){0};
}

size_t esk_stored_schedules_bytes(const struct esk_stored_schedules *schedules) {
    size_t bytes = schedules->count * sizeof *schedules->items;
    for (size_t i = 0; i < schedules->count; i++) {
        bytes += esk_queue_schedule_bytes(&schedules->items[i].schedule);
    }
    return bytes;
}

static size_t position_of(const struct esk_stored_schedules *schedules, uint64_t topic,
                          uint32_t partition) {
    size_t low = 0;
    for (size_t high = schedules->count; low < high;) {
        const size_t middle = (low + high) / 2;
        const struct esk_stored_schedule *item = &schedules->items[middle];
        if (item->topic < topic || (item->topic == topic && item->partition < partition)) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

struct esk_stored_schedule *esk_stored_schedules_find(const struct esk_stored_schedules *schedules,
                                                      uint64_t topic, uint32_t partition) {
    const size_t at = position_of(schedules, topic, partition);
    return at < schedules->count && schedules->items[at].topic == topic &&
                   schedules->items[at].partition == partition
               ? &schedules->items[at]
               : nullptr;
}

void esk_stored_schedules_remove(struct esk_stored_schedules *schedules, uint64_t topic,
                                 uint32_t partition) {
    struct esk_stored_schedule *item = esk_stored_schedules_find(schedules, topic, partition);
    if (item != nullptr) {
        esk_queue_schedule_fini(&item->schedule);
        schedules->count--;
        memmove(item, item + 1,
                (size_t)(schedules->items + schedules->count - item) * sizeof *item);
    }
}

void esk_stored_schedules_drop_topic(struct esk_stored_schedules *schedules, uint64_t topic) {
    for (size_t at = position_of(schedules, topic, UINT32_MAX);
         at-- > 0 && schedules->items[at].topic == topic;) {
        esk_stored_schedules_remove(schedules, topic, schedules->items[at].partition);
    }
}

uint64_t esk_stored_schedules_move(struct esk_stored_schedules *schedules, uint64_t topic,
                                   uint32_t partition, uint64_t window_start) {
    struct esk_stored_schedule *item = esk_stored_schedules_find(schedules, topic, partition);
    if (item == nullptr) {
        return window_start;
    }
    const uint64_t first = esk_queue_schedule_first(&item->schedule);
    if (window_start == ESK_NO_COMMIT ||
        (first == ESK_SCHEDULE_NO_OFFSET && item->schedule.scanned_offset <= window_start)) {
        esk_stored_schedules_remove(schedules, topic, partition);
        return window_start;
    }
    item->window_start = window_start;
    return ESK_MIN(first, window_start);
}

/* --- Rows --- */

static struct esk_committed row_of(uint64_t topic, uint32_t partition,
                                   const struct esk_queue_schedule *schedule,
                                   const struct esk_buffer *chunks) {
    return (struct esk_committed){topic, partition, .offset = schedule->scanned_offset,
                                  .time_ms = schedule->is_catching_up ? ROW_IS_CATCHING_UP : 0,
                                  .metadata = esk_buffer_slice(chunks)};
}

void esk_schedule_row_encode(uint64_t topic, uint32_t partition,
                             const struct esk_schedule_edit *edit, struct esk_buffer *out) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer chunks = {0};
    const bool skips_empty = false;
    esk_queue_schedule_encode(&edit->next, skips_empty, SIZE_MAX, &(size_t){0}, &chunks);
    struct esk_committed row = row_of(topic, partition, &edit->next, &chunks);
    row.time_ms |= edit->is_reset ? ROW_RESETS : 0;
    esk_queue_row_encode(&row, out);
}

enum esk_err esk_schedule_rows_decode(struct esk_slice bytes, struct esk_buffer *rows,
                                      struct esk_error *error) {
    enum esk_err err = esk_queue_rows_decode(bytes, rows, error);
    const struct esk_committed *all = (const void *)rows->data;
    for (size_t i = 0; err == ESK_OK && i < rows->size / sizeof *all; i++) {
        if (all[i].offset > INT64_MAX ||
            esk_queue_schedule_apply(nullptr, all[i].metadata) != ESK_OK) {
            err = esk_fail(error, ESK_ERR_CORRUPT, "a queue's schedule is malformed");
        }
    }
    return err;
}

static struct esk_stored_schedule *obtain_schedule(struct esk_stored_schedules *schedules,
                                                   const struct esk_committed *commit) {
    const size_t at = position_of(schedules, commit->topic, commit->partition);
    if (esk_stored_schedules_find(schedules, commit->topic, commit->partition) == nullptr) {
        schedules->items =
            esk_realloc(schedules->items, (schedules->count + 1) * sizeof *schedules->items);
        memmove(schedules->items + at + 1, schedules->items + at,
                (schedules->count++ - at) * sizeof *schedules->items);
        schedules->items[at] = (struct esk_stored_schedule){commit->topic, commit->partition,
                                                            .window_start = commit->offset};
    }
    return &schedules->items[at];
}

void esk_schedule_rows_apply(struct esk_consumer_group_state *group,
                             const struct esk_buffer *rows) {
    const struct esk_committed *all = (const void *)rows->data;
    for (const struct esk_committed *row = all;
         rows->size > 0 && row < all + rows->size / sizeof *all; row++) {
        if (esk_commits_find(&group->commits, row->topic, row->partition) == nullptr) {
            continue;
        }
        struct esk_committed *commit =
            &group->commits
                 .items[esk_commits_position(&group->commits, row->topic, row->partition)];
        struct esk_stored_schedule *item = obtain_schedule(&group->schedules, commit);
        if (row->time_ms & ROW_RESETS) {
            esk_queue_schedule_fini(&item->schedule);
        }
        item->schedule.scanned_offset = row->offset;
        item->schedule.is_catching_up = (row->time_ms & ROW_IS_CATCHING_UP) != 0;
        (void)esk_queue_schedule_apply(&item->schedule, row->metadata); /* It is validated. */
        commit->offset = esk_stored_schedules_move(&group->schedules, row->topic, row->partition,
                                                   item->window_start);
    }
}

struct esk_block *esk_queue_schedules_payload(struct esk_slice group, struct esk_slice patches,
                                              struct esk_slice totals, struct esk_slice schedules) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer payload = {0};
    esk_offsets_encode(&payload, &(struct esk_offsets_change){
                                     .kind = ESK_OFFSETS_QUEUE_SCHEDULED,
                                     .queue_scheduled = {group, patches, totals, schedules}});
    return esk_block_copy(esk_buffer_slice(&payload));
}

/* --- Snapshots --- */

static void emit_and_release(struct esk_block *block,
                             void (*emit)(void *context, struct esk_slice payload), void *context) {
    emit(context, esk_slice(block->data, block->size));
    esk_block_release(block);
}

/* Empty chunks are left out, so that equal states give equal bytes. */
static void emit_schedule(struct esk_slice group, const struct esk_stored_schedule *item,
                          void (*emit)(void *context, struct esk_slice payload), void *context) {
    const struct esk_slice none = esk_slice("", 0);
    const bool skips_empty = true;
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer chunks = {0};
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer bytes = {0};
    size_t at = 0;
    do {
        chunks.size = bytes.size = 0;
        esk_queue_schedule_encode(&item->schedule, skips_empty, SNAPSHOT_PAYLOAD_BYTES, &at,
                                  &chunks);
        const struct esk_committed row =
            row_of(item->topic, item->partition, &item->schedule, &chunks);
        esk_queue_row_encode(&row, &bytes);
        emit_and_release(esk_queue_schedules_payload(group, none, none, esk_buffer_slice(&bytes)),
                         emit, context);
    } while (at < item->schedule.count);
}

void esk_stored_schedules_snapshot(const struct esk_consumer_group_state *group,
                                   void (*emit)(void *context, struct esk_slice payload),
                                   void *context) {
    const struct esk_slice name = esk_consumer_group_name(group);
    for (size_t i = 0; i < group->schedules.count; i++) {
        const struct esk_stored_schedule *item = &group->schedules.items[i];
        if (esk_commits_find(&group->windows, item->topic, item->partition) == nullptr) {
            /* A window without runs has no row that would restore its start. */
            struct esk_committed start =
                *esk_commits_find(&group->commits, item->topic, item->partition);
            struct esk_buffer row = {0};
            start.offset = item->window_start;
            start.metadata = esk_slice(nullptr, 0);
            esk_queue_row_encode(&start, &row);
            emit_and_release(esk_queue_rows_payload(name, esk_buffer_slice(&row)), emit, context);
            esk_buffer_fini(&row);
        }
        emit_schedule(name, item, emit, context);
    }
}
