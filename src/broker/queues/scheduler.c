/* SPDX-License-Identifier: Apache-2.0 */
/* Runs the two loops of a share group's scheduler. The callbacks of each stand for:
 *
 *   plan the scans, which for a search begins with a query of the partitions' leaders
 *   while scans remain: make some, and send the findings to the group in one call
 *   pause, unless there is more to do */
#include "broker/queues/scheduler_private.h"

#include "base/min_max.h"
#include "broker/core/coordinator_term.h"
#include "broker/offsets/queries.h"
#include "broker/queues/queue_private.h"
#include "groups/offsets/awaited_topics.h"
#include "groups/offsets/notes.h"

#include <stdlib.h>

#define SEARCH_PAUSE_MS 1000
#define REVIEW_PAUSE_MS 100
#define REVIEWED_CHUNKS_MAX 1024 /* In one round and partition. */
/* Neighbouring chunks are reviewed with one scan, up to this many offsets. */
#define REVIEWED_OFFSETS_MAX 4096

struct scan_loop {
    struct scheduler *scheduler;
    struct esk_timer timer;
    bool is_in_round;
    bool is_waiting;   /* The timer runs. */
    bool is_behind;    /* More chunks are due than the round reviews. */
    size_t sent_count; /* The scans whose findings have been sent. */
    struct eski_scanner scanner;
    struct esk_queue_call call;
};

struct scheduler {
    struct esk_broker_shard *shard;
    uint32_t partition; /* The group's offset partition. */
    bool is_ending;
    struct scan_loop search, review;
    struct esk_offset_queries ends;
    struct esk_buffer topics; /* The topic id of each query. */
    char group[];
};

static struct esk_map *schedulers_of(const struct esk_broker_shard *shard) {
    return &shard->owned->coordinator->schedulers;
}

/* Returns nullptr if the scheduler has to end. */
static const struct esk_consumer_group_state *state_of(const struct scheduler *scheduler) {
    const struct esk_broker_shard *shard = scheduler->shard;
    const struct esk_consumer_group_state *state =
        !scheduler->is_ending && !shard->stopping &&
                esk_coordinator_term_is_active(shard, scheduler->partition)
            ? esk_offsets_group(shard->owned->offsets[scheduler->partition],
                                esk_slice_text(scheduler->group))
            : nullptr;
    return state != nullptr && state->is_queue ? state : nullptr;
}

/* Returns false if a round has yet to end, which then calls this function again. */
static bool end_scheduler(struct scheduler *scheduler) {
    struct esk_map *schedulers = schedulers_of(scheduler->shard);
    scheduler->is_ending = true;
    esk_timer_stop(scheduler->shard->loop, &scheduler->search.timer);
    esk_timer_stop(scheduler->shard->loop, &scheduler->review.timer);
    if (scheduler->search.is_in_round || scheduler->review.is_in_round) {
        return false;
    }
    esk_map_remove(schedulers, esk_slice_text(scheduler->group));
    if (schedulers->count == 0) {
        esk_map_fini(schedulers);
    }
    free(scheduler);
    return true;
}

static void pause_scans(struct scan_loop *scan_loop, uint64_t pause_ms) {
    scan_loop->is_waiting = true;
    eski_queue_pause(scan_loop->scheduler->shard->loop, &scan_loop->timer, pause_ms);
}

static bool has_parked_jobs(const struct esk_consumer_group_state *state) {
    bool has_jobs = false;
    for (size_t i = 0; state != nullptr && i < state->schedules.count; i++) {
        has_jobs |= state->schedules.items[i].schedule.parked_count > 0;
    }
    return has_jobs;
}

static void wake_reviews(struct scheduler *scheduler) {
    if (!scheduler->review.is_waiting && !scheduler->review.is_in_round && !scheduler->is_ending) {
        pause_scans(&scheduler->review, REVIEW_PAUSE_MS);
    }
}

/* --- Making the planned scans --- */

static void end_round(struct scan_loop *scan_loop) {
    struct scheduler *scheduler = scan_loop->scheduler;
    struct esk_broker_shard *shard = scheduler->shard;
    esk_buffer_fini(&scan_loop->scanner.scans);
    esk_arena_fini(&scan_loop->scanner.arena);
    scan_loop->is_in_round = false;
    if (scheduler->is_ending) {
        (void)end_scheduler(scheduler);
    } else if (scan_loop == &scheduler->search) {
        pause_scans(scan_loop, scan_loop->scanner.is_cut_short ? 0 : SEARCH_PAUSE_MS);
    } else if (has_parked_jobs(state_of(scheduler))) {
        pause_scans(scan_loop,
                    scan_loop->is_behind && !scan_loop->scanner.has_failed ? 0 : REVIEW_PAUSE_MS);
    }
    eski_operation_end(shard);
}

static void scan_on(struct scan_loop *scan_loop) {
    struct eski_scanner *scanner = &scan_loop->scanner;
    if (state_of(scan_loop->scheduler) == nullptr ||
        scanner->next == scanner->scans.size / sizeof(struct esk_queue_scan)) {
        end_round(scan_loop);
        return;
    }
    esk_arena_reset(&scanner->arena);
    scan_loop->sent_count = scanner->next;
    eski_scanner_run(scanner);
}

static void on_stored(struct esk_group_request *request, enum esk_err err) {
    struct scan_loop *scan_loop = ESK_CONTAINER(request, struct scan_loop, call.request);
    if (err != ESK_OK) {
        scan_loop->is_behind = scan_loop->scanner.is_cut_short = false;
        end_round(scan_loop);
    } else {
        scan_on(scan_loop);
    }
}

static void on_scanned(struct eski_scanner *scanner) {
    struct scan_loop *scan_loop = ESK_CONTAINER(scanner, struct scan_loop, scanner);
    const struct esk_queue_scan *scans = (const void *)scanner->scans.data;
    scan_loop->call = (struct esk_queue_call){
        .request = {esk_slice_text(scan_loop->scheduler->group), .admin = true, .done = on_stored},
        .action = ESK_QUEUE_SCAN,
        .scans = scans + scan_loop->sent_count,
        .scan_count = scanner->next - scan_loop->sent_count,
    };
    eski_queue_call_here(scanner->shard, &scan_loop->call);
}

/* Returns nullptr, without a round, if the scheduler has ended. */
static const struct esk_consumer_group_state *begin_round(struct scan_loop *scan_loop) {
    const struct esk_consumer_group_state *state = state_of(scan_loop->scheduler);
    scan_loop->is_waiting = false;
    if (state == nullptr) {
        (void)end_scheduler(scan_loop->scheduler);
        return nullptr;
    }
    scan_loop->is_in_round = true;
    scan_loop->is_behind = false;
    scan_loop->scanner =
        (struct eski_scanner){.shard = scan_loop->scheduler->shard, .done = on_scanned};
    esk_arena_init(&scan_loop->scanner.arena, 0);
    eski_operation_begin(scan_loop->scheduler->shard);
    return state;
}

/* --- Planning reviews --- */

/* Returns the review of one chunk, which reads the parked jobs whose times the schedule lacks. */
static struct esk_queue_scan review_of(const struct esk_stored_schedule *stored,
                                       const struct esk_queue_chunk *chunk) {
    const uint64_t untimed =
        chunk->parked & ~esk_queue_schedule_timed(&stored->schedule, chunk->base);
    const uint64_t bits = untimed != 0 ? untimed : chunk->parked;
    return (struct esk_queue_scan){stored->topic,
                                   stored->partition,
                                   .is_review = true,
                                   .first = chunk->base + (uint64_t)__builtin_ctzll(bits),
                                   .end = chunk->base + ESK_CHUNK_OFFSETS -
                                          (uint64_t)__builtin_clzll(bits),
                                   .needs_no_read = untimed == 0};
}

static void plan_reviews(struct scan_loop *scan_loop, struct esk_stored_schedule *stored,
                         int64_t now_ms) {
    struct esk_buffer chunks = {0}, *scans = &scan_loop->scanner.scans;
    esk_queue_schedule_list_reviews(&stored->schedule, now_ms, REVIEWED_CHUNKS_MAX, &chunks);
    const struct esk_queue_chunk *all = (const void *)chunks.data;
    for (size_t i = 0; i < chunks.size / sizeof *all; i++) {
        const struct esk_queue_scan scan = review_of(stored, &all[i]);
        struct esk_queue_scan *last =
            i > 0 ? (void *)(scans->data + scans->size - sizeof scan) : nullptr;
        if (last != nullptr && all[i].base == all[i - 1].base + ESK_CHUNK_OFFSETS &&
            last->needs_no_read == scan.needs_no_read &&
            last->end - last->first < REVIEWED_OFFSETS_MAX) {
            last->end = scan.end;
        } else {
            esk_buffer_append(scans, &scan, sizeof scan);
        }
    }
    scan_loop->is_behind |= stored->schedule.review_index > 0;
    esk_buffer_fini(&chunks);
}

static void begin_review(struct esk_timer *timer) {
    struct scan_loop *scan_loop = ESK_CONTAINER(timer, struct scan_loop, timer);
    const struct esk_consumer_group_state *state = begin_round(scan_loop);
    if (state == nullptr) {
        return;
    }
    const int64_t now_ms = esk_delays_now_ms(scan_loop->scanner.shard);
    for (size_t i = 0; i < state->schedules.count; i++) {
        plan_reviews(scan_loop, &state->schedules.items[i], now_ms);
    }
    scan_loop->scanner.shows_uncommitted = true; /* Whatever was parked must be found again. */
    scan_loop->scanner.keeps_times = scan_loop->scanner.scans.size > 0 &&
                                     eski_schedules_may_keep_times(scan_loop->scanner.shard);
    scan_on(scan_loop);
}

/* --- Planning searches --- */

/* Returns where a partition's search continues. Delayed records in a window without a schedule may
 * be jobs from release 0.10 or earlier, which the search then moves. */
static uint64_t search_start(const struct scheduler *scheduler,
                             const struct esk_consumer_group_state *state, uint64_t topic,
                             uint32_t partition) {
    const struct esk_queue_limits rules =
        eski_queue_rules(scheduler->shard, esk_slice_text(scheduler->group));
    struct esk_queue_window window = {0};
    uint64_t first = UINT64_MAX;
    if (eski_queue_window_load(state, topic, partition, &rules, &window)) {
        first = window.schedule.stored == nullptr && esk_queue_window_counts(&window).delayed > 0
                    ? esk_queue_window_start(&window)
                    : ESK_MAX(window.next_offset, window.schedule.next.scanned_offset);
    }
    esk_queue_window_fini(&window);
    return first;
}

static void plan_search(struct scheduler *scheduler, const struct esk_consumer_group_state *state,
                        uint64_t topic, const struct esk_offset_query *ends) {
    struct eski_scanner *scanner = &scheduler->search.scanner;
    const struct esk_committed *commit = esk_commits_find(&state->commits, topic, ends->partition);
    const struct esk_stored_schedule *stored =
        esk_stored_schedules_find(&state->schedules, topic, ends->partition);
    struct esk_queue_scan scan = {topic, ends->partition, .log_start = ends->start_offset,
                                  .ends_catching_up = true};
    scan.end = ESK_MIN(ends->offset,
                       scanner->shows_uncommitted ? ends->high_watermark : ends->stable_offset);
    if (ends->err != ESK_OK || commit == nullptr) {
        return;
    }
    scan.first = commit->offset < scan.end ? search_start(scheduler, state, topic, ends->partition)
                                           : scan.end;
    scan.first = ESK_MIN(ESK_MAX(scan.first, scan.log_start), scan.end);
    const struct esk_queue_schedule *schedule = stored != nullptr ? &stored->schedule : nullptr;
    if (eski_scan_must_pause(scheduler->shard, schedule, &scan)) {
        scan.end = scan.first;
        scan.ends_catching_up = false;
    }
    /* A scan of no offsets still drops the jobs that a trim has removed, or ends the catching up.
     */
    if (scan.first < scan.end ||
        (schedule != nullptr && (esk_queue_schedule_first(schedule) < scan.log_start ||
                                 (schedule->is_catching_up && scan.ends_catching_up)))) {
        esk_buffer_append(&scanner->scans, &scan, sizeof scan);
    } else if (scan.ends_catching_up) {
        esk_partition_note_obtain((struct esk_consumer_group_state *)state, topic, ends->partition)
            ->has_caught_up = true;
    }
}

static void on_ends_known(struct esk_offset_queries *ends) {
    struct scheduler *scheduler = ESK_CONTAINER(ends, struct scheduler, ends);
    const struct esk_consumer_group_state *state = state_of(scheduler);
    const uint64_t *topics = (const void *)scheduler->topics.data;
    for (size_t i = 0; state != nullptr && i < ends->count; i++) {
        plan_search(scheduler, state, topics[i], &ends->items[i]);
    }
    free(ends->items);
    esk_buffer_fini(&scheduler->topics);
    scan_on(&scheduler->search);
}

/* Returns whether the position still comes from a mirror. A scan would store it as a worker's. */
static bool follows_source(const struct esk_topic *topic, const struct esk_committed *commit) {
    return esk_topic_is_following(topic) && esk_committed_origin(commit) == ESK_COMMIT_MIRRORED;
}

/* A partition without a leader is left out, so that it does not hold up the others. */
static void query_ends(struct scheduler *scheduler, const struct esk_consumer_group_state *state) {
    struct esk_broker_shard *shard = scheduler->shard;
    struct esk_offset_queries *ends = &scheduler->ends;
    *ends = (struct esk_offset_queries){
        .items = esk_alloc((state->commits.count + 1) * sizeof *ends->items),
        .done = on_ends_known};
    for (size_t i = 0; i < state->commits.count; i++) {
        const struct esk_committed *commit = &state->commits.items[i];
        const struct esk_topic *topic = esk_catalogue_topic(&shard->catalogue, commit->topic);
        if (topic != nullptr && !topic->deleted && commit->partition < topic->groups.count &&
            !follows_source(topic, commit) &&
            esk_broker_leader(shard, esk_partition_group(&topic->groups, commit->partition)) != 0) {
            ends->items[ends->count++] = (struct esk_offset_query){
                esk_slice_text(topic->name), commit->partition, .kind = ESK_OFFSET_UNDELAYED};
            esk_buffer_append(&scheduler->topics, &commit->topic, sizeof commit->topic);
        }
    }
    if (ends->count > 0) {
        esk_broker_query_offsets(shard, ends);
    } else {
        on_ends_known(ends);
    }
}

/* Starts the group in its recreated topics, so that their jobs are counted without a worker. A
 * start other than `earliest` depends on when the first worker comes, and a mirror copies the
 * source's start. */
static void plan_starts(struct eski_scanner *scanner,
                        const struct esk_consumer_group_state *state) {
    const struct esk_broker_shard *shard = scanner->shard;
    for (struct esk_slice names = esk_awaited_topics(state), name; esk_texts_next(&names, &name);) {
        const struct esk_topic *topic = eski_serving_topic(shard, name);
        if (topic != nullptr && topic->mirror_id == 0 &&
            esk_topic_is_new_to(state, topic->topic_id) &&
            esk_group_setting(&shard->catalogue.group_settings, esk_consumer_group_name(state),
                              ESK_GROUP_SHARE_AUTO_OFFSET_RESET) == ESK_GROUP_START_EARLIEST) {
            const struct esk_queue_scan scan = {topic->topic_id, .starts_topic = true};
            esk_buffer_append(&scanner->scans, &scan, sizeof scan);
        }
    }
}

static void begin_search(struct esk_timer *timer) {
    struct scan_loop *scan_loop = ESK_CONTAINER(timer, struct scan_loop, timer);
    const struct esk_consumer_group_state *state = begin_round(scan_loop);
    if (state == nullptr) {
        return;
    }
    struct esk_broker_shard *shard = scan_loop->scanner.shard;
    if (has_parked_jobs(state)) {
        wake_reviews(scan_loop->scheduler);
    }
    eski_delay_limit_enforce(shard, state);
    scan_loop->scanner.shows_uncommitted = eski_queue_may_show_uncommitted(shard, state);
    plan_starts(&scan_loop->scanner, state);
    query_ends(scan_loop->scheduler, state);
}

/* --- The schedulers of a shard --- */

void eski_scheduler_watch(struct esk_broker_shard *shard, struct esk_slice group, bool has_parked) {
    struct scheduler *scheduler = esk_map_get(schedulers_of(shard), group);
    if (shard->stopping) {
        return;
    }
    if (scheduler == nullptr) {
        scheduler = esk_alloc_zeroed(1, sizeof *scheduler + group.size + 1);
        memcpy(scheduler->group, group.data, group.size);
        scheduler->shard = shard;
        scheduler->partition =
            esk_offsets_partition(group, shard->broker->options.offset_partitions);
        scheduler->search = (struct scan_loop){scheduler, .timer.run = begin_search};
        scheduler->review = (struct scan_loop){scheduler, .timer.run = begin_review};
        esk_map_put(schedulers_of(shard), group, scheduler);
        pause_scans(&scheduler->search, SEARCH_PAUSE_MS);
    } else if (scheduler->is_ending) { /* The group was created again during a round. */
        scheduler->is_ending = scheduler->review.is_waiting = false;
        if (!scheduler->search.is_in_round) {
            pause_scans(&scheduler->search, SEARCH_PAUSE_MS);
        }
    }
    if (has_parked) {
        wake_reviews(scheduler);
    }
}

bool eski_schedulers_end(struct esk_broker_shard *shard, uint32_t partition) {
    const struct esk_map *schedulers = schedulers_of(shard);
    struct scheduler **ending = esk_alloc(schedulers->count * sizeof(struct scheduler *));
    size_t count = 0;
    bool is_over = true;
    void *value;
    for (size_t position = 0; esk_map_next(schedulers, &position, nullptr, &value);) {
        ending[count] = value;
        count += ending[count]->partition == partition || shard->stopping;
    }
    while (count > 0) {
        is_over &= end_scheduler(ending[--count]);
    }
    free(ending);
    return is_over;
}
