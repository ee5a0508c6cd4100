/* SPDX-License-Identifier: Apache-2.0 */
/* Reads a share group's replicated state without changing it: its windows as they are at the
 * present time, and its totals. */
#include "broker/queues/queue_private.h"

#include "base/min_max.h"
#include "broker/access/authorizer.h"
#include "broker/groups/settings.h"
#include "broker/groups/views.h"
#include "broker/offsets/offsets_view.h"
#include "broker/queues/dead_letters_private.h"
#include "groups/offsets/notes.h"
#include "groups/offsets/queue_rows.h"

bool eski_queue_window_load(const struct esk_consumer_group_state *state, uint64_t topic,
                            uint32_t partition, const struct esk_queue_limits *rules,
                            struct esk_queue_window *window) {
    const struct esk_committed *start =
        state == nullptr ? nullptr : esk_commits_find(&state->commits, topic, partition);
    if (start == nullptr || start->offset > INT64_MAX) {
        return false;
    }
    struct esk_queue_encoded stored = esk_queue_rows_find(state, topic, partition);
    const struct esk_stored_schedule *delayed =
        esk_stored_schedules_find(&state->schedules, topic, partition);
    const uint64_t start_offset = delayed != nullptr ? delayed->window_start : start->offset;
    stored.block_count = stored.start == start_offset ? stored.block_count : 0;
    stored.start = start_offset;
    esk_queue_window_open(&stored, rules->epoch, window);
    window->schedule = esk_schedule_edit(delayed != nullptr ? &delayed->schedule : nullptr);
    esk_queue_window_normalize(window, rules);
    return true;
}

struct esk_committed eski_queue_totals_row(const struct esk_consumer_group_state *state,
                                           uint64_t topic, uint32_t partition,
                                           const struct esk_queue_window *window) {
    const struct esk_committed *stored =
        state == nullptr ? nullptr : esk_commits_find(&state->queue_totals, topic, partition);
    uint64_t removed = (stored != nullptr ? (uint64_t)stored->time_ms : 0) + window->removed;
    return (struct esk_committed){
        .topic = topic,
        .partition = partition,
        .offset = (stored != nullptr ? stored->offset : 0) + window->dead,
        .time_ms = removed < INT64_MAX ? (int64_t)removed : INT64_MAX,
    };
}

static bool is_hidden(const struct esk_broker_shard *shard, const struct esk_caller *caller,
                      uint64_t topic_id) {
    if (caller == nullptr || caller->admin) {
        return false;
    }
    const struct esk_topic *topic = esk_catalogue_topic(&shard->catalogue, topic_id);
    return topic == nullptr || !esk_caller_sees_topic(caller, esk_slice_text(topic->name));
}

struct esk_queue_totals esk_queue_totals_of(const struct esk_broker_shard *shard,
                                            const struct esk_caller *caller,
                                            const struct esk_consumer_group_state *state) {
    const struct esk_queue_limits rules = eski_queue_rules(shard, esk_consumer_group_name(state));
    struct esk_queue_totals totals = {0};
    for (size_t i = 0; i < state->windows.count; i++) {
        const struct esk_committed *row = &state->windows.items[i];
        if (is_hidden(shard, caller, row->topic)) {
            continue;
        }
        struct esk_queue_window window = {0};
        (void)eski_queue_window_load(state, row->topic, row->partition, &rules, &window);
        const struct esk_queue_counts counts = esk_queue_window_counts(&window);
        totals.held += counts.held;
        totals.delayed += counts.delayed;
        totals.archiving += counts.archiving;
        totals.dead += window.dead; /* The group's next call stores these. */
        esk_queue_window_fini(&window);
    }
    for (size_t i = 0; i < state->schedules.count; i++) {
        const struct esk_stored_schedule *delayed = &state->schedules.items[i];
        totals.delayed +=
            is_hidden(shard, caller, delayed->topic) ? 0 : delayed->schedule.parked_count;
    }
    for (size_t i = 0; i < state->commits.count; i++) {
        const struct esk_committed *row = &state->commits.items[i];
        const struct esk_partition_note *note =
            esk_partition_note_find(state, row->topic, row->partition);
        if (note != nullptr && !is_hidden(shard, caller, row->topic)) {
            totals.accepted += note->accepted_count;
            totals.released += note->released_count;
        }
    }
    for (size_t i = 0; i < state->queue_totals.count; i++) {
        if (is_hidden(shard, caller, state->queue_totals.items[i].topic)) {
            continue;
        }
        totals.dead += state->queue_totals.items[i].offset;
        totals.removed += (uint64_t)state->queue_totals.items[i].time_ms;
    }
    return totals;
}

static uint64_t age_ms(const struct esk_queue_limits *rules, int64_t time_ms) {
    return rules->now_ms - ESK_MIN(rules->now_ms, (uint64_t)time_ms);
}

/* A job whose last lease has expired is in the note only after the group's next call. */
static void add_given_up(struct esk_partition_signs *signs, const struct esk_partition_note *note,
                         const struct esk_queue_window *window,
                         const struct esk_queue_limits *rules) {
    struct esk_partition_note all = note != nullptr ? *note : (struct esk_partition_note){0};
    if (window->given_up > 0 && !rules->has_dead_letters) {
        esk_partition_note_given_up(&all, window->given_up, window->first_given_up,
                                    (int64_t)rules->now_ms);
    }
    signs->given_up_count = all.given_up_count;
    signs->given_up_offset = all.given_up_offset;
    signs->given_up_age_ms = all.given_up_count > 0 ? age_ms(rules, all.given_up_ms) : 0;
}

/* Until a worker asks this coordinator for records, the last change of a window stands for both the
 * last request and the last delivery. */
static bool find_signs(const struct esk_consumer_group_state *state, uint64_t topic,
                       uint32_t partition, const struct esk_queue_limits *rules,
                       struct esk_partition_signs *signs) {
    struct esk_queue_window window = {0};
    if (!eski_queue_window_load(state, topic, partition, rules, &window)) {
        return false;
    }
    const int64_t changed_ms = esk_commits_find(&state->commits, topic, partition)->time_ms;
    const struct esk_queue_counts counts = esk_queue_window_counts(&window);
    const struct esk_partition_note *note = esk_partition_note_find(state, topic, partition);
    const struct esk_queue_schedule *schedule = &window.schedule.next;
    bool is_current = note != nullptr && note->asked_ms > 0 && note->epoch == rules->epoch;
    *signs = (struct esk_partition_signs){
        .next_offset = window.next_offset,
        .available = (uint32_t)(counts.available + schedule->due_count),
        .skipped_ahead = esk_schedule_edit_parked_from(&window.schedule, window.next_offset) +
                         schedule->cancelled_count,
        .held = counts.held,
        .delayed = counts.delayed,
        .archiving = counts.archiving,
        .is_full = counts.available == 0 && esk_queue_window_room(&window, rules) == 0,
        .asked_age_ms = age_ms(rules, ESK_MAX(is_current ? note->asked_ms : 0, changed_ms)),
        .delivered_age_ms = age_ms(rules, is_current ? note->delivered_ms : changed_ms),
        .has_delays = counts.delayed + schedule->parked_count + schedule->due_count > 0 ||
                      (note != nullptr && note->has_delays),
    };
    signs->failing_count = esk_queue_window_find_failing(&window, &signs->failing_offset);
    add_given_up(signs, note, &window, rules);
    if (signs->has_delays) {
        signs->starts_with_retry = esk_queue_window_starts_with_retry(&window);
        signs->due_age_ms =
            signs->available > 0 ? age_ms(rules, is_current ? note->served_ms : changed_ms) : 0;
    }
    esk_queue_window_fini(&window);
    return true;
}

bool esk_queue_signs_of(const struct esk_broker_shard *shard,
                        const struct esk_consumer_group_state *state, uint64_t topic,
                        uint32_t partition, struct esk_partition_signs *signs) {
    const struct esk_queue_limits rules = eski_queue_rules(shard, esk_consumer_group_name(state));
    return find_signs(state, topic, partition, &rules, signs);
}

void eski_queue_add_signs(const struct esk_broker_shard *shard,
                          const struct esk_consumer_group_state *state, struct esk_arena *arena,
                          struct esk_group_view *view) {
    const struct esk_queue_limits rules = eski_queue_rules(shard, esk_consumer_group_name(state));
    for (size_t i = 0; i < view->offset_count; i++) {
        struct esk_offset_view *offset = &view->offsets[i];
        uint64_t topic = esk_topic_or_view_named(shard, esk_slice_text(offset->topic))->topic_id;
        struct esk_partition_signs signs;
        if (find_signs(state, topic, offset->partition, &rules, &signs)) {
            offset->signs = esk_arena_alloc(arena, sizeof signs);
            *offset->signs = signs;
        }
    }
    struct esk_queue_call call = {.rpc.arena = arena,
                                  .request.group = esk_consumer_group_name(state)};
    eski_dead_letters_describe(shard, &call);
    view->signs.dead_letter_error = call.dead_letter_error;
}
