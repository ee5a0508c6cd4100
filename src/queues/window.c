/* SPDX-License-Identifier: Apache-2.0 */
/* A change splits runs at its bounds and then works on whole runs. A finished run stays in place
 * until the window is normalized, so that many small acknowledgements cost one pass.
 *
 * Each operation first decodes the blocks of the stored window that it may read or change. */
#include "queues/window_private.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "model/offset_gaps.h"
#include "queues/index.h"

#include <stdlib.h>

#define DONE ESK_QUEUE_RUN_DONE

void esk_queue_window_fini(struct esk_queue_window *window) {
    free(window->runs);
    free(window->is_decoded);
    esk_queue_schedule_fini(&window->schedule.next);
    *window = (struct esk_queue_window){0};
}

/* Returns the first undecoded block at or after `number`, or the number of blocks. */
static size_t next_undecoded(const struct esk_queue_window *window, size_t number) {
    while (number < window->stored.block_count && window->is_decoded[number]) {
        number++;
    }
    return number;
}

/* Returns the lower of the first offsets of a run and a block. Either index may be past the end. */
static uint64_t first_of(const struct esk_queue_window *window, size_t run, size_t block) {
    return ESK_MIN(run < window->count ? window->runs[run].first : window->next_offset,
                   block < window->stored.block_count ? window->stored.blocks[block].first
                                                      : window->next_offset);
}

uint64_t esk_queue_window_start(const struct esk_queue_window *window) {
    return first_of(window, 0, next_undecoded(window, 0));
}

struct esk_queue_counts esk_queue_window_counts(const struct esk_queue_window *window) {
    struct esk_queue_counts counts = {0};
    for (size_t i = 0; i < window->count; i++) {
        esk_queue_counts_add(&counts, esk_queue_run_counts(&window->runs[i]));
    }
    for (size_t i = 0; i < window->stored.block_count; i++) {
        if (!window->is_decoded[i]) {
            esk_queue_counts_add(&counts, window->stored.blocks[i].counts);
        }
    }
    return counts;
}

uint64_t esk_queue_window_pending(const struct esk_queue_window *window) {
    return esk_queue_counts_sum(esk_queue_window_counts(window));
}

void eski_window_insert_run(struct esk_queue_window *window, size_t at, struct esk_queue_run run) {
    if (window->count == window->capacity) {
        window->capacity = 2 * window->capacity + 4;
        window->runs = esk_realloc(window->runs, window->capacity * sizeof run);
    }
    memmove(window->runs + at + 1, window->runs + at, (window->count++ - at) * sizeof run);
    window->runs[at] = run;
}

/* Returns the index of the first run that contains the offset or lies after it. */
static size_t position_of(const struct esk_queue_window *window, uint64_t offset) {
    size_t low = 0;
    for (size_t high = window->count; low < high;) {
        size_t middle = (low + high) / 2;
        if (window->runs[middle].end <= offset) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static void end_lock_of_old_session(const struct esk_queue_window *window,
                                    struct esk_queue_run *run) {
    if ((run->holder & ESK_HOLDER_IS_SESSION) && !window->is_same_epoch) {
        run->until_ms = 0;
    }
}

static void read_block(const struct esk_queue_window *window, const struct esk_queue_block *block,
                       struct esk_queue_run *runs) {
    struct esk_reader reader =
        esk_reader(esk_slice(window->stored.bytes.data + block->position, block->size));
    uint64_t offset = block->first;
    for (size_t i = 0; i < block->run_count; i++) {
        bool is_valid = esk_queue_run_read(&reader, &offset, &runs[i]);
        ESK_ASSERT(is_valid);
        end_lock_of_old_session(window, &runs[i]);
    }
}

static void decode_block(struct esk_queue_window *window, size_t number) {
    const struct esk_queue_block *block = &window->stored.blocks[number];
    if (window->is_decoded[number]) {
        return;
    }
    size_t at = position_of(window, block->first);
    if (window->count + block->run_count > window->capacity) {
        window->capacity = 2 * window->capacity + block->run_count;
        window->runs = esk_realloc(window->runs, window->capacity * sizeof *window->runs);
    }
    memmove(window->runs + at + block->run_count, window->runs + at,
            (window->count - at) * sizeof *window->runs);
    read_block(window, block, window->runs + at);
    window->count += block->run_count;
    window->decoded_count += block->run_count;
    window->is_decoded[number] = true;
}

void eski_window_decode_range(struct esk_queue_window *window, uint64_t holder, uint64_t first,
                              uint64_t end) {
    const struct esk_queue_block *blocks = window->stored.blocks;
    size_t low = 0;
    for (size_t high = window->stored.block_count; low < high;) {
        size_t middle = (low + high) / 2;
        if (blocks[middle].next <= first) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    for (size_t i = low; i < window->stored.block_count && blocks[i].first < end; i++) {
        if (!window->is_decoded[i] &&
            (holder == 0 || esk_queue_block_may_hold(&blocks[i], holder))) {
            decode_block(window, i);
        }
    }
}

/* Decodes the blocks in which a lock or a delay has ended, or a record is to be given up. */
static void decode_untidy(struct esk_queue_window *window, const struct esk_queue_limits *rules) {
    for (size_t i = 0; i < window->stored.block_count; i++) {
        const struct esk_queue_block *block = &window->stored.blocks[i];
        if (block->earliest_until_ms <= rules->now_ms ||
            (block->gateways != 0 && !window->is_same_epoch) ||
            (block->gateways & rules->ended_gateways) != 0 ||
            block->deliveries_max >= rules->deliveries_max ||
            (block->counts.archiving > 0 && !rules->has_dead_letters)) {
            decode_block(window, i);
        }
    }
}

bool eski_window_reach_run(struct esk_queue_window *window, size_t at, size_t *block) {
    while (*block < window->stored.block_count &&
           (window->is_decoded[*block] || window->stored.blocks[*block].counts.available == 0)) {
        (*block)++;
    }
    if (*block < window->stored.block_count &&
        (at == window->count || window->stored.blocks[*block].first < window->runs[at].first)) {
        decode_block(window, *block);
    }
    return at < window->count;
}

size_t eski_window_split_at(struct esk_queue_window *window, uint64_t offset) {
    size_t at = position_of(window, offset);
    if (at < window->count && window->runs[at].first < offset) {
        eski_window_insert_run(window, at, window->runs[at]);
        window->runs[at++].end = offset;
        window->runs[at].first = offset;
    }
    return at;
}

static bool continues_run(const struct esk_queue_run *before, const struct esk_queue_run *run) {
    return before->end == run->first && before->holder == run->holder &&
           before->until_ms == run->until_ms && before->deliveries == run->deliveries &&
           before->former_holder == run->former_holder &&
           before->is_postponed == run->is_postponed &&
           esk_slice_equal(before->reason, run->reason);
}

uint64_t esk_queue_backoff_ms(const struct esk_queue_backoff *backoff, uint8_t deliveries) {
    uint64_t delay_us = backoff->initial_ms * UINT64_C(1000);
    if (backoff->immediate_count > 0 && deliveries <= backoff->immediate_count) {
        return 0;
    }
    for (int i = backoff->immediate_count + 1; i < deliveries && delay_us / 1000 < backoff->max_ms;
         i++) {
        delay_us = delay_us * backoff->factor_thousandths / 1000;
    }
    return ESK_MIN(delay_us / 1000, backoff->max_ms);
}

/* Brings the state of an unfinished run up to the present time. The back-off after an expired lock
 * counts from the expiry, so the result does not depend on when the window is next stored. */
static void advance_run(struct esk_queue_window *window, const struct esk_queue_limits *rules,
                        struct esk_queue_run *run) {
    const uint64_t holder = run->holder;
    if (run->holder == 0 && run->until_ms == ESK_QUEUE_UNTIL_BACKOFF) {
        run->until_ms = rules->now_ms + esk_queue_backoff_ms(&rules->backoff, run->deliveries);
    } else if (run->holder != 0 && run->until_ms <= rules->now_ms) {
        run->holder = 0;
        run->until_ms += esk_queue_backoff_ms(&rules->backoff, run->deliveries);
    } else if (esk_holder_gateway_bit(run->holder) & rules->ended_gateways) {
        run->holder = run->until_ms = 0;
    }
    if (run->holder != holder) {
        run->former_holder = holder;
        window->has_failed_suspects |= run->deliveries > ESK_QUEUE_SUSPECT_DELIVERIES;
    }
    if (run->until_ms == ESK_QUEUE_UNTIL_EXHAUSTED &&
        rules->deliveries_max == ESK_QUEUE_UNLIMITED) {
        run->until_ms = 0; /* Dead letters were turned off, and with them the default limit. */
        window->is_changed = true;
    }
    if (run->until_ms <= rules->now_ms) {
        run->until_ms = 0;
    }
    if (run->holder == 0 && run->deliveries >= rules->deliveries_max &&
        !esk_queue_run_is_archiving(run)) {
        window->first_given_up = window->given_up == 0 ? run->first : window->first_given_up;
        window->given_up += run->end - run->first;
        window->is_changed = true;
        run->until_ms = ESK_QUEUE_UNTIL_EXHAUSTED;
        run->former_holder = 0;
    }
    if (!esk_queue_run_is_archiving(run)) {
        run->reason = esk_slice(nullptr, 0);
    }
}

void esk_queue_window_normalize(struct esk_queue_window *window,
                                const struct esk_queue_limits *rules) {
    size_t kept = 0;
    decode_untidy(window, rules);
    for (size_t i = 0; i < window->count; i++) {
        struct esk_queue_run run = window->runs[i];
        if (run.deliveries == DONE) {
            continue;
        }
        advance_run(window, rules, &run);
        if (esk_queue_run_is_archiving(&run) && !rules->has_dead_letters) {
            window->dead += run.end - run.first;
            window->is_changed = true;
        } else if (kept > 0 && continues_run(&window->runs[kept - 1], &run)) {
            window->runs[kept - 1].end = run.end;
        } else {
            window->runs[kept++] = run;
        }
    }
    window->count = kept;
}

static bool is_held_by(const struct esk_queue_run *run, uint64_t holder) {
    return esk_holder_identity(run->holder | run->former_holder) == esk_holder_identity(holder);
}

bool esk_queue_window_holds(struct esk_queue_window *window, uint64_t holder, uint64_t first,
                            uint64_t end) {
    ESK_ASSERT(holder != 0);
    eski_window_decode_range(window, holder, first, end);
    for (size_t at = position_of(window, first); first < end; at++) {
        if (at == window->count || window->runs[at].first > first ||
            !is_held_by(&window->runs[at], holder)) {
            return false;
        }
        first = window->runs[at].end;
    }
    return true;
}

void esk_queue_window_list_archiving(struct esk_queue_window *window, uint64_t span,
                                     struct esk_buffer *ranges) {
    uint64_t end = UINT64_MAX;
    for (size_t i = 0; i < window->stored.block_count && window->stored.blocks[i].first < end;
         i++) {
        if (window->stored.blocks[i].counts.archiving > 0) {
            decode_block(window, i);
            end = ESK_MIN(end, window->stored.blocks[i].next + span);
        }
    }
    end = UINT64_MAX;
    for (size_t i = 0; i < window->count && window->runs[i].first < end; i++) {
        const struct esk_queue_run *run = &window->runs[i];
        if (esk_queue_run_is_archiving(run)) {
            end = ESK_MIN(end, run->first + span);
            const struct esk_queue_range range = {
                run->first, ESK_MIN(run->end, end), run->deliveries,
                .outcome = run->until_ms == ESK_QUEUE_UNTIL_REJECTED ? ESK_ACK_TYPE_REJECT
                                                                     : ESK_ACK_TYPE_RELEASE};
            esk_buffer_append(ranges, &range, sizeof range);
        }
    }
}

struct esk_slice esk_queue_window_reason(const struct esk_queue_window *window, uint64_t offset) {
    size_t at = position_of(window, offset);
    ESK_ASSERT(at < window->count);
    return window->runs[at].reason;
}

static void acknowledge_run(struct esk_queue_run *run, enum esk_ack_type outcome,
                            const struct esk_queue_acquisition *acquisition) {
    run->former_holder = 0;
    run->is_postponed = outcome == ESK_ACK_TYPE_POSTPONE;
    if (outcome == ESK_ACK_TYPE_RENEW) {
        const bool extends = acquisition->only_extends && run->holder != 0;
        run->holder = acquisition->holder; /* The gateway may have changed. */
        run->until_ms = ESK_MAX(acquisition->until_ms, extends ? run->until_ms : 0);
        return;
    }
    run->holder = run->until_ms = 0;
    run->reason = acquisition->reason;
    if (outcome == ESK_ACK_TYPE_UNSENT) {
        run->deliveries--;
    } else if (outcome == ESK_ACK_TYPE_POSTPONE) {
        run->deliveries--;
        run->until_ms =
            acquisition->available_ms != 0 ? acquisition->available_ms : acquisition->postponed_ms;
    } else if (outcome == ESK_ACK_TYPE_RELEASE) {
        run->until_ms =
            acquisition->available_ms != 0 ? acquisition->available_ms : ESK_QUEUE_UNTIL_BACKOFF;
    } else if (outcome == ESK_ACK_TYPE_REJECT) {
        run->until_ms = ESK_QUEUE_UNTIL_REJECTED;
    } else {
        run->deliveries = DONE;
    }
}

/* Only its committed dead letter finishes an archiving record. */
bool eski_run_is_acknowledged(const struct esk_queue_run *run, uint64_t holder,
                              enum esk_ack_type outcome) {
    if (outcome == ESK_ACK_TYPE_ARCHIVED || esk_queue_run_is_archiving(run)) {
        return outcome == ESK_ACK_TYPE_ARCHIVED && esk_queue_run_is_archiving(run);
    }
    return run->deliveries != DONE &&
           (is_held_by(run, holder) || (outcome == ESK_ACK_TYPE_GAP && run->holder == 0));
}

void eski_window_pass_to(struct esk_queue_window *window, uint64_t end) {
    struct esk_schedule_edit *schedule = &window->schedule;
    const uint64_t first = window->next_offset;
    end = ESK_MAX(end, first);
    while (schedule->next.cancelled_count > 0) {
        const uint64_t base = esk_chunk_base(end);
        const uint64_t others = ~esk_schedule_edit_get(schedule, base).cancelled &
                                esk_chunk_bits(base, end, UINT64_MAX);
        if (others != 0) {
            end = base + (uint64_t)__builtin_ctzll(others);
            break;
        }
        end = base + ESK_CHUNK_OFFSETS;
    }
    window->is_changed |= end > first;
    window->next_offset = end;
    esk_schedule_edit_clear_cancelled(schedule, first, end);
}

uint64_t esk_queue_window_acknowledge(struct esk_queue_window *window,
                                      const struct esk_queue_acquisition *acquisition,
                                      struct esk_queue_range range) {
    bool is_absent = range.outcome == ESK_ACK_TYPE_GAP;
    ESK_ASSERT(acquisition->holder != 0 || is_absent || range.outcome == ESK_ACK_TYPE_ARCHIVED);
    ESK_ASSERT(range.first <= range.end);
    uint64_t count = 0;
    bool affects_others =
        range.outcome >= ESK_ACK_TYPE_UNSENT && range.outcome != ESK_ACK_TYPE_POSTPONE;
    eski_window_decode_range(window, affects_others ? 0 : acquisition->holder, range.first,
                             range.end);
    size_t at = eski_window_split_at(window, range.first);
    for (size_t end = eski_window_split_at(window, range.end); at < end; at++) {
        struct esk_queue_run *run = &window->runs[at];
        if (!affects_others && !is_held_by(run, acquisition->holder)) {
            continue; /* A whole lease's range has the runs of all other leases too. */
        }
        if (eski_run_is_acknowledged(run, acquisition->holder, range.outcome)) {
            if (run->deliveries > ESK_QUEUE_SUSPECT_DELIVERIES) {
                window->has_failed_suspects |= range.outcome == ESK_ACK_TYPE_RELEASE;
                window->accepted_suspects +=
                    range.outcome == ESK_ACK_TYPE_ACCEPT ? (uint32_t)(run->end - run->first) : 0;
            }
            acknowledge_run(run, range.outcome, acquisition);
            window->has_postponed |= run->is_postponed;
            count += run->end - run->first;
            window->is_changed = true;
        } else if (range.outcome == ESK_ACK_TYPE_UNSENT && run->deliveries != DONE &&
                   !esk_queue_run_is_archiving(run) &&
                   run->deliveries > ((run->holder | run->former_holder) != 0)) {
            /* The lock expired during the read, but the delivery still must not count. */
            run->deliveries--;
            window->is_changed = true;
        }
    }
    if (is_absent && range.first <= window->next_offset && window->next_offset < range.end) {
        eski_window_pass_to(window, range.end);
    }
    window->accepted += range.outcome == ESK_ACK_TYPE_ACCEPT ? count : 0;
    window->released += range.outcome == ESK_ACK_TYPE_RELEASE ? count : 0;
    window->dead += range.outcome == ESK_ACK_TYPE_ARCHIVED ? count : 0;
    return count;
}

void esk_queue_window_drop_removed(struct esk_queue_window *window, uint64_t holder, uint64_t first,
                                   uint64_t end) {
    const uint64_t next_offset = window->next_offset;
    const uint64_t cancelled_count = window->schedule.next.cancelled_count;
    uint64_t count = esk_queue_window_acknowledge(
        window, &(struct esk_queue_acquisition){.holder = holder},
        (struct esk_queue_range){first, end, .outcome = ESK_ACK_TYPE_GAP});
    count += esk_schedule_edit_drop(&window->schedule, end, next_offset);
    count += esk_offset_distance_estimate(next_offset, window->next_offset);
    window->removed +=
        count - ESK_MIN(count, cancelled_count - window->schedule.next.cancelled_count);
}

uint32_t esk_queue_window_find_failing(struct esk_queue_window *window, uint64_t *offset) {
    uint64_t count = 0;
    for (size_t i = 0; i < window->stored.block_count; i++) {
        if (window->stored.blocks[i].deliveries_max >= ESK_QUEUE_FAILING_DELIVERIES) {
            decode_block(window, i);
        }
    }
    for (size_t i = window->count; i-- > 0;) {
        const struct esk_queue_run *run = &window->runs[i];
        if (run->deliveries >= ESK_QUEUE_FAILING_DELIVERIES && !esk_queue_run_is_archiving(run)) {
            count += run->end - run->first;
            *offset = run->first;
        }
    }
    return (uint32_t)count;
}

bool esk_queue_window_starts_with_retry(struct esk_queue_window *window) {
    const uint64_t start = esk_queue_window_start(window);
    eski_window_decode_range(window, 0, start, start + 1);
    const struct esk_queue_schedule *schedule = window->schedule.stored;
    return (schedule == nullptr || esk_queue_schedule_first(schedule) > start) &&
           window->count > 0 && window->runs[0].holder == 0 && window->runs[0].deliveries > 0;
}

/* --- Encoding and decoding a window --- */

/* Appends a run's encoding. `next` is the offset at which the following run begins, or the window's
 * next_offset. */
static void encode_run(const struct esk_queue_run *run, uint64_t next, struct esk_buffer *out) {
    ESK_ASSERT(run->deliveries != DONE);
    esk_buffer_uvarint(out, run->end - run->first);
    esk_buffer_uvarint(out, next - run->end);
    esk_buffer_u8(out, run->deliveries | (run->reason.size > 0 ? ESK_QUEUE_RUN_HAS_REASON : 0));
    esk_buffer_uvarint(out, run->holder | run->former_holder);
    esk_buffer_uvarint(out,
                       run->until_ms | (run->former_holder != 0 ? ESK_QUEUE_RUN_HAS_LAPSED : 0));
    if (run->reason.size > 0) {
        esk_buffer_uvarint(out, run->reason.size);
        esk_buffer_append(out, run->reason.data, run->reason.size);
    }
}

/* Appends an undecoded block. Its bytes depend on `next`, the offset at which the following run
 * begins. */
static void encode_block(const struct esk_queue_window *window, const struct esk_queue_block *block,
                         uint64_t next, struct esk_buffer *out) {
    struct esk_queue_run runs[ESK_QUEUE_BLOCK_RUNS_MAX] = {0};
    if (next == block->next) {
        esk_buffer_append(out, window->stored.bytes.data + block->position, block->size);
        return;
    }
    read_block(window, block, runs);
    for (size_t i = 0; i < block->run_count; i++) {
        encode_run(&runs[i], i + 1 < block->run_count ? runs[i + 1].first : next, out);
    }
}

void esk_queue_window_encode(const struct esk_queue_window *window, uint32_t epoch,
                             struct esk_buffer *out) {
    size_t run = 0, block = next_undecoded(window, 0);
    if (window->count > 0 || block < window->stored.block_count) {
        esk_buffer_u32(out, epoch);
    }
    while (run < window->count || block < window->stored.block_count) {
        if (run < window->count && window->runs[run].first == first_of(window, run, block)) {
            encode_run(&window->runs[run], first_of(window, run + 1, block), out);
            run++;
        } else {
            const struct esk_queue_block *undecoded = &window->stored.blocks[block];
            block = next_undecoded(window, block + 1);
            encode_block(window, undecoded, first_of(window, run, block), out);
        }
    }
}

enum esk_err esk_queue_window_decode(uint64_t start, struct esk_slice bytes, uint32_t epoch,
                                     struct esk_queue_window *window) {
    struct esk_reader reader = esk_reader(bytes);
    uint64_t pending = 0;
    *window = (struct esk_queue_window){
        .next_offset = start, .is_same_epoch = bytes.size == 0 || esk_read_u32(&reader) == epoch};
    while (esk_reader_left(&reader) > 0) {
        struct esk_queue_run run;
        if (!esk_queue_run_read(&reader, &window->next_offset, &run) ||
            (pending += run.end - run.first) > ESK_QUEUE_TRACKED_MAX) {
            return ESK_ERR_CORRUPT;
        }
        end_lock_of_old_session(window, &run);
        eski_window_insert_run(window, window->count, run);
        window->decoded_count++;
    }
    return reader.failed || window->next_offset > INT64_MAX ? ESK_ERR_CORRUPT : ESK_OK;
}

void esk_queue_window_open(const struct esk_queue_encoded *stored, uint32_t epoch,
                           struct esk_queue_window *window) {
    if (stored->block_count == 0) {
        enum esk_err err = esk_queue_window_decode(stored->start, stored->bytes, epoch, window);
        ESK_ASSERT(err == ESK_OK);
        return;
    }
    *window = (struct esk_queue_window){
        .next_offset = stored->blocks[stored->block_count - 1].next,
        .stored = *stored,
        .is_decoded = esk_alloc_zeroed(stored->block_count, sizeof(bool)),
        .is_same_epoch = esk_load_u32(stored->bytes.data) == epoch,
    };
}
