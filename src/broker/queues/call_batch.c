/* SPDX-License-Identifier: Apache-2.0 */
/* Runs one batch of a share group's calls. A window is opened when a call first names it, and all
 * changed windows are stored in one entry. */
#include "broker/queues/dead_letters_private.h"
#include "broker/queues/queue_private.h"
#include "broker/queues/scheduler_private.h"
#include "broker/queues/shortcut_private.h"

#include "base/min_max.h"
#include "broker/core/coordinator_term.h"
#include "broker/core/delays.h"
#include "broker/core/steps.h"
#include "broker/watches/log_watch.h"
#include "groups/offsets/awaited_topics.h"
#include "groups/offsets/notes.h"
#include "groups/offsets/queue_rows.h"
#include "observe/limits.h"
#include "queues/index.h"

#include <inttypes.h>
#include <stdlib.h>

/* The work limit of one call batch, counted in runs of records and in the calls' partitions.
 * Further calls wait for the next call batch. */
#define WORK_PER_BATCH 20000
/* The most partitions from which one call acquires records. The limit exists because the partitions
 * are then read sequentially. */
#define TAKEN_PARTITIONS_MAX 32
#define POSTPONED_MS 1000 /* Unless the worker gives a delay. */

struct open_window {
    struct esk_committed row; /* Identifies the window's topic and partition. */
    struct eski_shortcut shortcut;
    struct esk_queue_window window;
    bool exists;
    bool is_only_scanned; /* No worker of this batch has named the window. */
};

struct call_batch {
    struct eski_queue *queue;
    struct esk_broker_shard *shard;
    const struct esk_consumer_group_state *state; /* nullptr if this batch creates the group. */
    struct esk_queue_limits rules;
    struct esk_arena arena;                /* Holds the open windows. */
    struct esk_u64_map windows;            /* Keyed by the partition's Raft group id. */
    struct esk_u64_map initial_partitions; /* Keyed by topic id. */
    size_t work;
    bool keeps_shortcuts;        /* The current call makes no job available. */
    bool writes_patches;         /* The entry has patches instead of whole windows. */
    bool has_archiving;          /* A changed window has records that need a dead letter. */
    bool wakes_workers;          /* A changed window has available jobs, or was restarted. */
    struct esk_buffer totals;    /* The entry's rows of dead and removed records. */
    struct esk_buffer schedules; /* The entry's rows of delayed jobs. */
    bool is_scanning;            /* The current call is a scan, or concerns one job. */
};

/* Returns the partition's window, decoding it on first use, or nullptr if the partition does not
 * exist. */
static struct open_window *window_of(struct call_batch *call_batch, uint64_t id,
                                     uint32_t partition) {
    const struct esk_topic *topic = esk_catalogue_topic(&call_batch->shard->catalogue, id);
    if (topic == nullptr || topic->deleted || partition >= topic->groups.count) {
        return nullptr;
    }
    uint64_t key = esk_partition_group(&topic->groups, partition);
    struct open_window *open = esk_u64_map_get(&call_batch->windows, key);
    if (open != nullptr) {
        open->is_only_scanned &= call_batch->is_scanning;
        open->shortcut.is_valid &= call_batch->keeps_shortcuts;
        return open;
    }
    open = esk_arena_alloc(&call_batch->arena, sizeof *open);
    open->row = (struct esk_committed){.topic = id, .partition = partition};
    open->is_only_scanned = call_batch->is_scanning;
    esk_u64_map_put(&call_batch->windows, key, open);
    open->exists =
        eski_queue_window_load(call_batch->state, id, partition, &call_batch->rules, &open->window);
    call_batch->work += open->window.count + open->window.stored.block_count;
    return open;
}

/* Returns the item's window, or nullptr if the item has an error. */
static struct open_window *open_item(struct call_batch *call_batch, struct esk_queue_item *item) {
    struct open_window *open =
        item->err == ESK_OK ? window_of(call_batch, item->topic, item->partition) : nullptr;
    item->err = item->err == ESK_OK && open == nullptr ? ESK_ERR_NOT_FOUND : item->err;
    return open;
}

static void restart_window(struct open_window *open, uint64_t offset) {
    const bool has_schedule =
        open->window.schedule.stored != nullptr || open->window.schedule.is_reset;
    const struct esk_queue_window counted = {
        .schedule = {.is_changed = has_schedule, .is_reset = has_schedule},
        .dead = open->window.dead,
        .removed = open->window.removed,
        .is_restarted = true};
    esk_queue_window_fini(&open->window);
    open->window = counted;
    open->exists = offset <= INT64_MAX;
    open->window.next_offset = open->exists ? offset : 0;
    open->window.is_changed = true;
}

/* Creates the window of a partition that the group has not read yet, if its start is known. */
static void start_window(struct call_batch *call_batch, struct open_window *open,
                         const struct esk_queue_item *item) {
    if (item->partition >= eski_queue_initial_partitions(
                               call_batch->queue, &call_batch->initial_partitions, item->topic)) {
        restart_window(open, item->log_start);
    } else if (item->offset != ESK_QUEUE_NO_OFFSET) {
        restart_window(open, item->offset);
    }
}

static struct esk_queue_acquisition acquisition_of(const struct call_batch *call_batch,
                                                   const struct esk_queue_call *call) {
    int64_t lock_ms =
        call->lock_ms > 0
            ? call->lock_ms & ~ESK_QUEUE_LOCK_AT_LEAST
            : eski_queue_setting(call_batch->queue, ESK_GROUP_SHARE_RECORD_LOCK_DURATION_MS);
    return (struct esk_queue_acquisition){
        call->holder, call_batch->rules.now_ms + (uint64_t)lock_ms,
        .only_extends = call->lock_ms == 0 || (call->lock_ms & ESK_QUEUE_LOCK_AT_LEAST),
        .records_left = call->records_max, .postponed_ms = call_batch->rules.now_ms + POSTPONED_MS};
}

/* Returns nullptr if this batch creates the group. */
static struct esk_partition_note *note_of(const struct call_batch *call_batch,
                                          const struct open_window *open) {
    return call_batch->state == nullptr
               ? nullptr
               : esk_partition_note_obtain((struct esk_consumer_group_state *)call_batch->state,
                                           open->row.topic, open->row.partition);
}

/* A window does not store when a delayed job became due. So that the age of a backlog is known all
 * the same, this notes when workers have taken as many jobs as were available at an earlier time.
 */
static void note_due_jobs(struct esk_partition_note *note, const struct open_window *open,
                          uint32_t taken_count, bool is_first) {
    const uint32_t available =
        (uint32_t)open->window.schedule.next.due_count +
        (note->has_delays || is_first ? esk_queue_window_counts(&open->window).available : 0);
    if (available > 0 && !is_first && taken_count < note->due_count) {
        note->due_count -= taken_count;
        return;
    }
    note->served_ms = available == 0 || is_first ? note->asked_ms : note->counted_ms;
    note->counted_ms = note->asked_ms;
    note->due_count = available;
}

static void note_changes(const struct call_batch *call_batch, const struct open_window *open,
                         struct esk_queue_counts counts) {
    const struct esk_queue_window *window = &open->window;
    struct esk_partition_note *note = open->exists ? note_of(call_batch, open) : nullptr;
    if (note == nullptr) {
        return;
    }
    if (window->has_postponed) {
        esk_queue_turn_note_postponement(&note->turn);
    }
    note->accepted_count += window->accepted;
    note->released_count += window->released;
    note->has_delays =
        counts.delayed + window->schedule.next.parked_count + window->schedule.next.due_count > 0 ||
        (note->has_delays && esk_queue_counts_sum(counts) > 0);
    /* Batches grow only while retries keep succeeding and more of them wait. */
    note->accepted_suspects = window->has_failed_suspects || counts.available == 0
                                  ? 0
                                  : ESK_MIN(note->accepted_suspects + window->accepted_suspects,
                                            (uint32_t)ESK_QUEUE_PENDING_MAX);
}

static void note_acquisition(const struct call_batch *call_batch, const struct open_window *open,
                             uint32_t taken_count) {
    struct esk_partition_note *note = note_of(call_batch, open);
    if (note != nullptr) {
        bool is_first = note->asked_ms == 0 || note->epoch != call_batch->rules.epoch;
        note->asked_ms = (int64_t)call_batch->rules.now_ms;
        note->delivered_ms = taken_count > 0 || is_first ? note->asked_ms : note->delivered_ms;
        note->epoch = call_batch->rules.epoch;
        note_due_jobs(note, open, taken_count, is_first);
    }
}

/* --- Applying one call's action to the share group's windows --- */

static void add_delayed_jobs(const struct esk_queue_window *window, struct esk_queue_item *item) {
    const struct esk_schedule_edit *schedule = &window->schedule;
    if (schedule->stored != nullptr) {
        item->start_offset =
            ESK_MIN(item->start_offset, esk_queue_schedule_first(schedule->stored));
    }
    item->cancelled = schedule->next.cancelled_count;
    item->counts.available += (uint32_t)schedule->next.due_count;
    item->counts.delayed += (uint32_t)schedule->next.parked_count;
    item->pending += schedule->next.due_count + schedule->next.parked_count -
                     esk_schedule_edit_parked_from(schedule, window->next_offset);
}

static void describe_items(struct call_batch *call_batch, struct esk_queue_call *call) {
    for (size_t i = 0; i < call->item_count; i++) {
        struct esk_queue_item *item = &call->items[i];
        struct open_window *open = open_item(call_batch, item);
        item->start_offset = ESK_QUEUE_NO_OFFSET;
        if (open != nullptr && open->exists) {
            esk_queue_window_normalize(&open->window, &call_batch->rules);
            item->start_offset = esk_queue_window_start(&open->window);
            item->next_offset = open->window.next_offset;
            item->counts = esk_queue_window_counts(&open->window);
            item->pending = esk_queue_counts_sum(item->counts);
            if (call->action == ESK_QUEUE_DESCRIBE || call->action == ESK_QUEUE_COUNT) {
                add_delayed_jobs(&open->window, item);
            }
        }
    }
}

static void count_items(struct call_batch *call_batch, struct esk_queue_call *call) {
    describe_items(call_batch, call);
    for (size_t i = 0; i < call->item_count; i++) {
        struct esk_queue_item *item = &call->items[i];
        const struct open_window *open = open_item(call_batch, item);
        if (open != nullptr) {
            const struct esk_committed row = eski_queue_totals_row(call_batch->state, item->topic,
                                                                   item->partition, &open->window);
            item->dead = row.offset;
            item->removed = (uint64_t)row.time_ms;
        }
    }
    eski_dead_letters_describe(call_batch->shard, call);
}

/* Searches the stored windows from number first_item on, and sets first_item to the window after
 * the one that it found. */
static void list_archiving(struct call_batch *call_batch, struct esk_queue_call *call) {
    size_t count = call_batch->state != nullptr ? call_batch->state->windows.count : 0;
    struct esk_buffer ranges = {0};
    struct open_window *open = nullptr;
    for (size_t i = 0; i < count && ranges.size == 0; i++) {
        size_t at = call->first_item % count;
        const struct esk_committed *row = &call_batch->state->windows.items[at];
        open = window_of(call_batch, row->topic, row->partition);
        call->first_item = (uint32_t)at + 1;
        call->items[0] = (struct esk_queue_item){.topic = row->topic, .partition = row->partition};
        if (open != nullptr) {
            esk_queue_window_normalize(&open->window, &call_batch->rules);
            esk_queue_window_list_archiving(&open->window, ESKI_DEAD_LETTERS_PER_ROUND, &ranges);
        }
    }
    struct esk_queue_item *item = call->items;
    struct esk_arena *arena = call->rpc.arena;
    item->range_count = (uint32_t)(ranges.size / sizeof *item->ranges);
    if (ranges.size > 0) {
        item->ranges = memcpy(esk_arena_alloc(arena, ranges.size), ranges.data, ranges.size);
        item->reasons = esk_arena_alloc_array(arena, item->range_count, sizeof *item->reasons);
        for (uint32_t r = 0; r < item->range_count; r++) {
            item->reasons[r] = esk_arena_copy(
                arena, esk_queue_window_reason(&open->window, item->ranges[r].first));
        }
    }
    esk_buffer_fini(&ranges);
}

static uint32_t count_taken(const struct esk_buffer *ranges) {
    const struct esk_queue_range *all = (const void *)ranges->data;
    uint64_t count = 0;
    for (size_t i = 0; i < ranges->size / sizeof *all; i++) {
        count += all[i].end - all[i].first;
    }
    return (uint32_t)count;
}

static void apply_old_defaults(const struct call_batch *call_batch, struct esk_queue_call *call) {
    call->has_old_defaults = call->kafka_defaults != 0 && call_batch->state != nullptr &&
                             !call_batch->state->has_safe_defaults;
    for (size_t i = 0; i < call->item_count && call->has_old_defaults; i++) {
        struct esk_queue_item *item = &call->items[i];
        const bool starts_at_end = call->kafka_defaults & ESK_QUEUE_DEFAULT_START;
        item->log_end = call->kafka_defaults & ESK_QUEUE_DEFAULT_ISOLATION ? item->high_watermark
                                                                           : item->log_end;
        item->offset = starts_at_end ? item->log_end : item->offset;
    }
}

/* Acquires records from one window, with what its note knows of the earlier acquisitions. */
static void acquire_from(const struct call_batch *call_batch, struct open_window *open,
                         const struct esk_queue_limits *rules, struct esk_queue_item *item,
                         struct esk_queue_acquisition *acquisition, struct esk_buffer *ranges) {
    struct esk_partition_note none = {0}, *note = note_of(call_batch, open);
    note = note != nullptr ? note : &none;
    acquisition->accepted_suspects = open->window.has_failed_suspects
                                         ? 0
                                         : note->accepted_suspects + open->window.accepted_suspects;
    acquisition->turn = note->turn;
    const uint64_t end = eski_schedule_limit_end(call_batch->shard, &open->window, item->log_end);
    eski_shortcut_acquire(&open->shortcut, &open->window, rules, item->log_start, end, acquisition,
                          ranges);
    note->turn = acquisition->turn;
    if (end < item->log_end && ranges->size == 0 && acquisition->records_left > 0) {
        esk_limit_refuse(ESK_LIMIT_DELAYED_JOB_MEMORY);
        item->err = ESK_ERR_UNAVAILABLE;
    }
}

/* Acquires records for the call. When group memory is exhausted, in-flight records are still
 * redelivered, and each existing window may still have one record in flight. */
static void acquire_records(struct call_batch *call_batch, struct esk_queue_call *call) {
    struct esk_queue_acquisition acquisition = acquisition_of(call_batch, call);
    struct esk_queue_limits rules = call_batch->rules;
    struct esk_buffer ranges = {0};
    bool has_room = eski_group_has_room(call_batch->shard, call_batch->state, 0);
    rules.pending_max = has_room ? rules.pending_max : 1;
    rules.delayed_max = has_room ? rules.delayed_max : 0;
    for (size_t i = 0, taken = 0; i < call->item_count; i++) {
        struct esk_queue_item *item = &call->items[(call->first_item + i) % call->item_count];
        struct open_window *open = open_item(call_batch, item);
        ranges.size = 0;
        if (open != nullptr && !open->exists && !has_room) {
            item->err = ESK_ERR_UNAVAILABLE;
        } else if (open != nullptr && !open->exists) {
            start_window(call_batch, open, item);
        }
        if (open != nullptr && open->exists && taken < TAKEN_PARTITIONS_MAX) {
            acquire_from(call_batch, open, &rules, item, &acquisition, &ranges);
        }
        if (open != nullptr && open->exists && call->records_max > 0) { /* Else no worker asks. */
            note_acquisition(call_batch, open, count_taken(&ranges));
        }
        item->start_offset = ESK_QUEUE_NO_OFFSET;
        if (open != nullptr && open->exists) { /* Counting would take a pass over the window. */
            item->start_offset = esk_queue_window_start(&open->window);
            item->next_offset = open->window.next_offset;
            item->pending = item->next_offset - item->start_offset;
        }
        item->range_count = (uint32_t)(ranges.size / sizeof *item->ranges);
        if (ranges.size > 0) {
            item->ranges =
                memcpy(esk_arena_alloc(call->rpc.arena, ranges.size), ranges.data, ranges.size);
            taken++;
        }
    }
    esk_buffer_fini(&ranges);
}

static enum esk_err move_windows(struct call_batch *call_batch, struct esk_queue_call *call) {
    struct esk_error *error = &call->request.error;
    if (call_batch->queue->members.count > 0) {
        return esk_fail(error, ESK_ERR_CONFLICT, "the group has %zu members; stop them first",
                        call_batch->queue->members.count);
    }
    call_batch->wakes_workers = true;
    enum esk_err err =
        call->action == ESK_QUEUE_MOVE ? eski_queue_check_room(call_batch->shard, error) : ESK_OK;
    for (size_t i = 0; i < call->item_count && err == ESK_OK; i++) {
        struct esk_queue_item *item = &call->items[i];
        struct open_window *open = open_item(call_batch, item);
        if (open != nullptr && call->action == ESK_QUEUE_FORGET && !open->exists) {
            item->err = ESK_ERR_NOT_FOUND;
        } else if (open != nullptr) {
            /* The stored count also keeps the group from awaiting a topic that it forgets. */
            (void)eski_queue_initial_partitions(call_batch->queue, &call_batch->initial_partitions,
                                                item->topic);
            restart_window(open,
                           call->action == ESK_QUEUE_MOVE ? item->offset : ESK_QUEUE_NO_OFFSET);
        }
    }
    return err;
}

static enum esk_err check_held(struct call_batch *call_batch, struct esk_queue_call *call,
                               struct esk_queue_item *item) {
    struct open_window *open = open_item(call_batch, item);
    for (uint32_t i = 0; open != nullptr && i < item->range_count; i++) {
        const struct esk_queue_range *range = &item->ranges[i];
        uint64_t start =
            call->action == ESK_QUEUE_ACK_EACH ? esk_queue_window_start(&open->window) : 0;
        if (!esk_queue_window_holds(&open->window, call->holder, ESK_MAX(range->first, start),
                                    range->end)) {
            return esk_fail(&call->request.error, ESK_ERR_NOT_HELD,
                            "the lease does not hold offset %" PRIu64
                            " of partition %u: another worker has taken the record, or it was "
                            "acknowledged or given up",
                            range->first, item->partition);
        }
    }
    return item->err;
}

/* Returns whether the holder has any record in the partition. It acknowledges them in a copy of the
 * stored window, which it then discards. */
static bool holds_any(const struct call_batch *call_batch, uint64_t holder, uint64_t topic,
                      uint32_t partition) {
    struct esk_queue_window copy = {0};
    const bool is_found =
        eski_queue_window_load(call_batch->state, topic, partition, &call_batch->rules, &copy) &&
        esk_queue_window_acknowledge(
            &copy, &(struct esk_queue_acquisition){.holder = holder},
            (struct esk_queue_range){0, INT64_MAX, .outcome = ESK_ACK_TYPE_ACCEPT}) > 0;
    esk_queue_window_fini(&copy);
    return is_found;
}

static bool is_too_long(const struct call_batch *call_batch, uint64_t id,
                        struct esk_queue_delay delay, struct esk_error *error) {
    const struct esk_topic *topic =
        delay.is_given ? esk_catalogue_topic(&call_batch->shard->catalogue, id) : nullptr;
    return topic != nullptr &&
           esk_topic_config_check_delay(&topic->config, delay.ms, error) != ESK_OK;
}

/* Refuses the delay for the rest of a lease only if the lease has records in the partition. */
static bool refuses_rest(const struct call_batch *call_batch, struct esk_queue_call *call,
                         uint64_t topic, uint32_t partition) {
    struct esk_error error;
    if (call->rest == ESK_ACK_TYPE_NONE ||
        !is_too_long(call_batch, topic, call->rest_delay, &error) ||
        !holds_any(call_batch, call->holder, topic, partition)) {
        return false;
    }
    call->request.error = error;
    return true;
}

/* Returns whether a delay of the call leaves a job no time for retries within its topic's
 * retention. An item inherits the call's delay even if its action has no use for one. */
static bool refuses_delay(const struct call_batch *call_batch, struct esk_queue_call *call) {
    for (size_t i = 0; i < call->item_count; i++) {
        const struct esk_queue_item *item = &call->items[i];
        for (uint32_t r = 0; r < item->range_count; r++) {
            const enum esk_ack_type outcome = item->ranges[r].outcome;
            if ((outcome == ESK_ACK_TYPE_RELEASE || outcome == ESK_ACK_TYPE_POSTPONE) &&
                is_too_long(call_batch, item->topic, item->delay, &call->request.error)) {
                return true;
            }
        }
        if (refuses_rest(call_batch, call, item->topic, item->partition)) {
            return true;
        }
    }
    for (size_t i = 0; call->item_count == 0 && call_batch->state != nullptr &&
                       i < call_batch->state->windows.count;
         i++) {
        const struct esk_committed *row = &call_batch->state->windows.items[i];
        if (refuses_rest(call_batch, call, row->topic, row->partition)) {
            return true;
        }
    }
    return false;
}

static struct esk_queue_acquisition with_failure(const struct call_batch *call_batch,
                                                 struct esk_queue_acquisition acquisition,
                                                 struct esk_queue_delay delay,
                                                 struct esk_slice reason) {
    acquisition.reason = reason;
    acquisition.available_ms = delay.is_given ? call_batch->rules.now_ms + delay.ms : 0;
    return acquisition;
}

static uint64_t acknowledge_range(struct esk_queue_window *window,
                                  const struct esk_queue_acquisition *acquisition,
                                  const struct esk_queue_item *item, struct esk_queue_range range) {
    if (range.outcome == ESK_ACK_TYPE_GAP && range.first < item->log_start) {
        /* Retention removed the records between their acquisition and their read. */
        esk_queue_window_drop_removed(window, acquisition->holder, range.first,
                                      ESK_MIN(range.end, item->log_start));
    }
    return esk_queue_window_acknowledge(window, acquisition, range);
}

static uint64_t acknowledge_item(const struct call_batch *call_batch,
                                 struct esk_queue_window *window,
                                 const struct esk_queue_acquisition *acquisition,
                                 const struct esk_queue_item *item) {
    uint64_t count = 0;
    for (uint32_t i = 0; i < item->range_count; i++) {
        struct esk_queue_range range = item->ranges[i];
        if (range.outcome == ESK_ACK_TYPE_NOT_DUE) {
            range.outcome = ESK_ACK_TYPE_PARK;
            range.time_ms = esk_delays_now_ms(call_batch->shard) +
                            ESK_MIN(range.time_ms, ESK_QUEUE_DELAY_MS_MAX);
        }
        if (range.outcome == ESK_ACK_TYPE_PARK) {
            esk_queue_window_park(window, acquisition->holder, range);
        } else {
            count += acknowledge_range(window, acquisition, item, range);
        }
    }
    return count;
}

static void acknowledge_rest(struct open_window *open, struct esk_queue_call *call,
                             const struct esk_queue_acquisition *acquisition) {
    if (open != nullptr && call->rest != ESK_ACK_TYPE_NONE) {
        call->acknowledged += esk_queue_window_acknowledge(
            &open->window, acquisition,
            (struct esk_queue_range){0, INT64_MAX, .outcome = (uint8_t)call->rest});
    }
}

static enum esk_err acknowledge_records(struct call_batch *call_batch,
                                        struct esk_queue_call *call) {
    const struct esk_queue_acquisition acquisition = with_failure(
        call_batch, acquisition_of(call_batch, call), call->rest_delay, call->rest_reason);
    bool needs_locks = call->action != ESK_QUEUE_CORRECT && call->action != ESK_QUEUE_ARCHIVE;
    call->acknowledged = 0;
    for (size_t i = 0; i < call->item_count && needs_locks; i++) {
        enum esk_err err = call->items[i].err = check_held(call_batch, call, &call->items[i]);
        if (err != ESK_OK && call->action != ESK_QUEUE_ACK_EACH) {
            return err;
        }
    }
    for (size_t i = 0; i < call->item_count; i++) {
        struct esk_queue_item *item = &call->items[i];
        struct open_window *open = open_item(call_batch, item);
        const struct esk_queue_acquisition of_item =
            with_failure(call_batch, acquisition, item->delay, item->reason);
        if (open != nullptr && open->exists) {
            call->acknowledged += acknowledge_item(call_batch, &open->window, &of_item, item);
        }
        acknowledge_rest(open, call, &acquisition);
    }
    for (size_t i = 0; call->item_count == 0 && call->rest != ESK_ACK_TYPE_NONE &&
                       call_batch->state != nullptr && i < call_batch->state->windows.count;
         i++) {
        const struct esk_committed *row = &call_batch->state->windows.items[i];
        acknowledge_rest(window_of(call_batch, row->topic, row->partition), call, &acquisition);
    }
    return ESK_OK;
}

static void apply_acks(struct call_batch *call_batch, const struct esk_queue_call *call) {
    struct esk_queue_call acknowledgement = {.action = ESK_QUEUE_ACK_EACH,
                                             .holder = call->holder,
                                             .items = call->acks,
                                             .item_count = call->ack_count};
    call_batch->work += call->ack_count;
    (void)acknowledge_records(call_batch, &acknowledgement); /* Only its items can fail. */
}

/* One entry creates all windows, so they show the topic's partition count (added_partitions.c). */
static void start_topic(struct call_batch *call_batch, uint64_t topic) {
    if (call_batch->state == nullptr || !esk_topic_is_new_to(call_batch->state, topic) ||
        !eski_group_has_room(call_batch->shard, call_batch->state, 0)) {
        return;
    }
    struct open_window *open;
    for (uint32_t p = 0; (open = window_of(call_batch, topic, p)) != nullptr; p++) {
        call_batch->work++;
        if (!open->exists) {
            open->is_only_scanned = false;
            restart_window(open, 0);
        }
    }
}

static void apply_scans(struct call_batch *call_batch, const struct esk_queue_call *call) {
    for (size_t i = 0; i < call->scan_count; i++) {
        const struct esk_queue_scan *scan = &call->scans[i];
        struct open_window *open = window_of(call_batch, scan->topic, scan->partition);
        call_batch->work += 1 + scan->found_count;
        if (scan->starts_topic) {
            start_topic(call_batch, scan->topic);
        } else if (open != nullptr && open->exists &&
                   !eski_scan_must_pause(call_batch->shard, open->window.schedule.stored, scan)) {
            esk_queue_window_apply_scan(&open->window, &call_batch->rules, scan);
            if (scan->ends_catching_up && call_batch->state != nullptr) {
                note_of(call_batch, open)->has_caught_up = true;
            }
        }
    }
}

static enum esk_err serve_job(struct call_batch *call_batch, struct esk_queue_call *call) {
    struct open_window *open = open_item(call_batch, call->items);
    if (open != nullptr && !open->exists && call->action == ESK_QUEUE_CANCEL_JOB &&
        call_batch->state != nullptr &&
        esk_consumer_group_reads(call_batch->state, open->row.topic)) {
        open->is_only_scanned = false;
        start_window(call_batch, open, call->items);
    }
    return eski_queue_serve_job(call_batch->shard, call_batch->state, &call_batch->rules,
                                open != nullptr && open->exists ? &open->window : nullptr, call);
}

static enum esk_err serve_action(struct call_batch *call_batch, struct esk_queue_call *call) {
    call_batch->keeps_shortcuts = eski_call_keeps_shortcuts(call);
    call_batch->work += call->item_count;
    call_batch->is_scanning = call->action >= ESK_QUEUE_SCAN;
    switch (call->action) {
    case ESK_QUEUE_CREATE:
        return ESK_OK;
    case ESK_QUEUE_ACK_AND_ACQUIRE:
        apply_acks(call_batch, call);
        [[fallthrough]];
    case ESK_QUEUE_ACQUIRE:
        apply_old_defaults(call_batch, call);
        acquire_records(call_batch, call);
        return ESK_OK;
    case ESK_QUEUE_DESCRIBE:
        describe_items(call_batch, call);
        return ESK_OK;
    case ESK_QUEUE_COUNT:
        count_items(call_batch, call);
        return ESK_OK;
    case ESK_QUEUE_LIST_ARCHIVING:
        list_archiving(call_batch, call);
        return ESK_OK;
    case ESK_QUEUE_SCAN:
        apply_scans(call_batch, call);
        return ESK_OK;
    case ESK_QUEUE_FIND_JOB:
    case ESK_QUEUE_CANCEL_JOB:
        return serve_job(call_batch, call);
    case ESK_QUEUE_MOVE:
    case ESK_QUEUE_FORGET:
        return move_windows(call_batch, call);
    case ESK_QUEUE_ACK_DELAYED:
    case ESK_QUEUE_ACK_EXPLAINED:
        return refuses_delay(call_batch, call) ? ESK_ERR_INVALID
                                               : acknowledge_records(call_batch, call);
    default:
        return acknowledge_records(call_batch, call);
    }
}

static enum esk_err serve_call(struct call_batch *call_batch, struct esk_queue_call *call) {
    for (size_t i = 0; i < call->lease_ack_count; i++) {
        struct esk_queue_call *ack = call->lease_acks[i];
        ack->rpc.error.code = serve_action(call_batch, ack);
        if (ack->rpc.error.code != ESK_OK) {
            esk_error_set(&ack->rpc.error, ack->rpc.error.code, "%s", ack->request.error.text);
        }
    }
    return serve_action(call_batch, call);
}

/* --- Building the log entry that stores the changed windows --- */

static void log_losses(const struct call_batch *call_batch, const struct open_window *open) {
    const struct eski_consumer_group *group = call_batch->queue->group;
    const struct esk_log *log = call_batch->shard->broker->options.log;
    const char *topic = esk_catalogue_topic(&call_batch->shard->catalogue, open->row.topic)->name;
    char *name = esk_text_format("%.*s", (int)group->name_size, (const char *)group->name);
    if (open->window.given_up > 0) {
        ESK_LOG(log, ESK_LOG_WARN, "records-given-up",
                "the share group gave up records that were delivered share.delivery.count.limit "
                "times and never accepted",
                esk_field_text("group", name), esk_field_text("topic", topic),
                esk_field_u64("partition", open->row.partition),
                esk_field_u64("offset", open->window.first_given_up),
                esk_field_u64("count", open->window.given_up));
    }
    if (open->window.removed > 0) {
        ESK_LOG(log, ESK_LOG_WARN, "records-removed-unfinished",
                "retention or a trim removed records before the share group had finished them",
                esk_field_text("group", name), esk_field_text("topic", topic),
                esk_field_u64("partition", open->row.partition),
                esk_field_u64("count", open->window.removed));
    }
    free(name);
}

/* The row's time shows when workers were last active, so a scan leaves it as it is. */
static void encode_window(const struct call_batch *call_batch, const struct open_window *open,
                          struct esk_buffer *rows) {
    struct esk_committed row = open->row;
    struct esk_buffer rest = {0};
    esk_queue_window_encode(&open->window, call_batch->rules.epoch, &rest);
    row.offset = open->exists ? esk_queue_window_start(&open->window) : ESK_NO_COMMIT;
    row.time_ms =
        open->is_only_scanned
            ? esk_commits_find(&call_batch->state->commits, row.topic, row.partition)->time_ms
            : (int64_t)call_batch->rules.now_ms;
    row.metadata = esk_buffer_slice(&rest);
    if (call_batch->writes_patches) {
        esk_queue_patch_encode(call_batch->state, &row, rows);
    } else {
        esk_queue_row_encode(&row, rows);
    }
    esk_buffer_fini(&rest);
}

static void write_row(struct call_batch *call_batch, struct open_window *open,
                      struct esk_buffer *rows) {
    const int64_t now_ms = (int64_t)call_batch->rules.now_ms;
    esk_queue_window_normalize(&open->window, &call_batch->rules);
    eski_schedule_prepare(call_batch->shard, call_batch->state, &call_batch->rules,
                          open->exists ? note_of(call_batch, open) : nullptr, &open->window);
    if (open->window.is_changed) {
        encode_window(call_batch, open, rows);
    }
    if (open->window.schedule.is_changed) {
        esk_schedule_row_encode(open->row.topic, open->row.partition, &open->window.schedule,
                                &call_batch->schedules);
    }
    const struct esk_queue_counts counts = esk_queue_window_counts(&open->window);
    call_batch->has_archiving |= counts.archiving > 0;
    call_batch->wakes_workers |= counts.available + open->window.schedule.next.due_count > 0;
    note_changes(call_batch, open, counts);
    if (call_batch->writes_patches && open->window.dead + open->window.removed > 0) {
        const struct esk_committed totals = eski_queue_totals_row(
            call_batch->state, open->row.topic, open->row.partition, &open->window);
        esk_queue_row_encode(&totals, &call_batch->totals);
    }
    if (open->window.removed > 0 && call_batch->state != nullptr) {
        esk_partition_note_removal(note_of(call_batch, open), open->window.removed, now_ms);
    }
    if (open->window.given_up > 0 && !call_batch->rules.has_dead_letters &&
        call_batch->state != nullptr) {
        esk_partition_note_given_up(note_of(call_batch, open), open->window.given_up,
                                    open->window.first_given_up, now_ms);
    }
    if (open->window.given_up + open->window.removed > 0) {
        log_losses(call_batch, open);
    }
}

static int compare_windows(const void *a, const void *b) {
    return esk_committed_compare(&(*(struct open_window *const *)a)->row,
                                 &(*(struct open_window *const *)b)->row);
}

static void close_windows(struct call_batch *call_batch, struct esk_buffer *rows) {
    struct open_window **changed = esk_alloc(call_batch->windows.count * sizeof(void *));
    size_t count = 0, decoded_count = 0;
    void *value;
    for (size_t position = 0; esk_u64_map_next(&call_batch->windows, &position, nullptr, &value);) {
        struct open_window *open = value;
        decoded_count += open->window.decoded_count;
        if (open->window.is_changed || open->window.schedule.is_changed) {
            changed[count++] = open;
        } else {
            esk_queue_window_fini(&open->window);
        }
    }
    esk_step_record(call_batch->shard, decoded_count);
    qsort(changed, count, sizeof(void *), compare_windows);
    for (size_t i = 0; i < count; i++) {
        write_row(call_batch, changed[i], rows);
        esk_queue_window_fini(&changed[i]->window);
    }
    free(changed);
    esk_arena_fini(&call_batch->arena);
    esk_u64_map_fini(&call_batch->windows);
}

struct esk_block *eski_queue_run_batch(struct eski_queue *queue) {
    const struct eski_consumer_group *group = queue->group;
    struct call_batch call_batch = {queue, group->coordinator->shard,
                                    .state = eski_consumer_group_get_state(group)};
    call_batch.rules = eski_queue_rules(call_batch.shard, eski_consumer_group_name(group));
    call_batch.writes_patches = call_batch.state != nullptr;
    esk_arena_init(&call_batch.arena, 0);
    esk_u64_map_init(&call_batch.windows);
    for (struct esk_link *link;
         call_batch.work < WORK_PER_BATCH && (link = esk_list_first(&queue->waiting)) != nullptr;) {
        struct eski_queue_op *queue_op = ESK_CONTAINER(link, struct eski_queue_op, link);
        esk_list_remove(link);
        esk_list_append(&queue->in_batch, link);
        queue_op->outcome = serve_call(
            &call_batch, ESK_CONTAINER(queue_op->op.request, struct esk_queue_call, request));
    }
    struct esk_buffer rows = {0};
    close_windows(&call_batch, &rows);
    esk_u64_map_fini(&call_batch.initial_partitions);
    struct esk_block *entry = nullptr;
    if (call_batch.state == nullptr) {
        entry = esk_queue_created_payload(eski_consumer_group_name(group), esk_buffer_slice(&rows));
    } else if (call_batch.schedules.size > 0) {
        entry = esk_queue_schedules_payload(
            eski_consumer_group_name(group), esk_buffer_slice(&rows),
            esk_buffer_slice(&call_batch.totals), esk_buffer_slice(&call_batch.schedules));
    } else if (call_batch.totals.size > 0) {
        entry = esk_queue_totals_payload(eski_consumer_group_name(group), esk_buffer_slice(&rows),
                                         esk_buffer_slice(&call_batch.totals));
    } else if (rows.size > 0) {
        entry = esk_queue_patches_payload(eski_consumer_group_name(group), esk_buffer_slice(&rows));
    }
    if (call_batch.rules.has_dead_letters) {
        eski_dead_letters_watch(call_batch.shard, eski_consumer_group_name(group),
                                call_batch.has_archiving);
    }
    if (call_batch.wakes_workers) { /* Their calls will queue behind the entry. */
        esk_log_watches_on_queue_change(call_batch.shard, eski_consumer_group_name(group));
    }
    eski_scheduler_watch(call_batch.shard, eski_consumer_group_name(group),
                         call_batch.schedules.size > 0);
    esk_buffer_fini(&call_batch.schedules);
    esk_buffer_fini(&call_batch.totals);
    esk_buffer_fini(&rows);
    return entry;
}
