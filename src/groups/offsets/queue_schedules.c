/* SPDX-License-Identifier: Apache-2.0 */
/* A row replaces whole chunks, so its effect does not depend on their earlier contents. */
#include "groups/offsets/queue_schedules.h"

#include "base/min_max.h"
#include "groups/offsets/offsets.h"
#include "groups/offsets/queue_rows.h"

#include <stdlib.h>

#define SNAPSHOT_CHUNKS_MAX 32768 /* The most in one payload, which then has about 1 MiB. */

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
        bytes += schedules->items[i].schedule.capacity * sizeof(struct esk_queue_chunk);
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

static void encode_row(struct esk_committed row, const struct esk_queue_chunk *chunks, size_t count,
                       struct esk_buffer *out) {
    struct esk_buffer bytes = {0};
    esk_queue_chunks_encode(chunks, count, &bytes);
    row.metadata = esk_buffer_slice(&bytes);
    esk_queue_row_encode(&row, out);
    esk_buffer_fini(&bytes);
}

void esk_schedule_row_encode(uint64_t topic, uint32_t partition,
                             const struct esk_schedule_edit *edit, struct esk_buffer *out) {
    encode_row((struct esk_committed){topic, partition, .offset = edit->next.scanned_offset,
                                      .time_ms = edit->is_reset},
               edit->next.chunks, edit->next.count, out);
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
        if (row->time_ms != 0) {
            esk_queue_schedule_fini(&item->schedule);
        }
        item->schedule.scanned_offset = row->offset;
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
    const struct esk_queue_schedule *schedule = &item->schedule;
    const struct esk_slice none = esk_slice("", 0);
    struct esk_queue_chunk *part =
        esk_alloc((ESK_MIN(schedule->count, (size_t)SNAPSHOT_CHUNKS_MAX) + 1) * sizeof *part);
    struct esk_buffer row = {0};
    for (size_t at = 0, count; row.size == 0 || at < schedule->count;) {
        for (count = 0; at < schedule->count && count < SNAPSHOT_CHUNKS_MAX; at++) {
            part[count] = schedule->chunks[at];
            count += (part[count].parked | part[count].due) != 0;
        }
        if (row.size > 0 && count == 0) {
            break;
        }
        row.size = 0;
        encode_row((struct esk_committed){item->topic, item->partition,
                                          .offset = schedule->scanned_offset},
                   part, count, &row);
        emit_and_release(esk_queue_schedules_payload(group, none, none, esk_buffer_slice(&row)),
                         emit, context);
    }
    esk_buffer_fini(&row);
    free(part);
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
