/* SPDX-License-Identifier: Apache-2.0 */
/* A change splits runs at its bounds and then works on whole ones. A run that is done with stays in
 * its place until the next tidying, so that many small acknowledgements cost one pass. */
#include "queues/window.h"

#include "base/assert.h"

#include <stdlib.h>

#define DONE UINT8_MAX /* as the deliveries of a run without a holder */
#define LONE_DELIVERIES_MIN 2

static uint64_t smaller(uint64_t a, uint64_t b) {
    return a < b ? a : b;
}

void esk_queue_window_fini(struct esk_queue_window *window) {
    free(window->runs);
    *window = (struct esk_queue_window){0};
}

uint64_t esk_queue_window_pending(const struct esk_queue_window *window) {
    uint64_t count = 0;
    for (size_t i = 0; i < window->count; i++) {
        count += window->runs[i].end - window->runs[i].first;
    }
    return count;
}

static void insert_run(struct esk_queue_window *window, size_t at, struct esk_queue_run run) {
    if (window->count == window->capacity) {
        window->capacity = 2 * window->capacity + 4;
        window->runs = esk_realloc(window->runs, window->capacity * sizeof run);
    }
    memmove(window->runs + at + 1, window->runs + at, (window->count++ - at) * sizeof run);
    window->runs[at] = run;
}

/* The first run that ends behind the offset. */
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

/* Returns the first run from the offset on. */
static size_t split_at(struct esk_queue_window *window, uint64_t offset) {
    size_t at = position_of(window, offset);
    if (at < window->count && window->runs[at].first < offset) {
        insert_run(window, at, window->runs[at]);
        window->runs[at++].end = offset;
        window->runs[at].first = offset;
    }
    return at;
}

static bool continues_run(const struct esk_queue_run *before, const struct esk_queue_run *run) {
    return before->end == run->first && before->holder == run->holder &&
           before->until_ms == run->until_ms && before->deliveries == run->deliveries;
}

void esk_queue_window_tidy(struct esk_queue_window *window, const struct esk_queue_rules *rules) {
    size_t kept = 0;
    for (size_t i = 0; i < window->count; i++) {
        struct esk_queue_run run = window->runs[i];
        if (run.until_ms <= rules->now_ms) {
            run.holder = run.until_ms = 0;
        }
        if (run.deliveries == DONE) {
            continue;
        }
        if (run.holder == 0 && run.deliveries >= rules->deliveries_max) {
            window->first_given_up = window->given_up == 0 ? run.first : window->first_given_up;
            window->given_up += run.end - run.first;
            window->is_changed = true;
        } else if (kept > 0 && continues_run(&window->runs[kept - 1], &run)) {
            window->runs[kept - 1].end = run.end;
        } else {
            window->runs[kept++] = run;
        }
    }
    window->count = kept;
}

bool esk_queue_window_holds(const struct esk_queue_window *window, uint64_t holder, uint64_t first,
                            uint64_t end) {
    ESK_ASSERT(holder != 0);
    for (size_t at = position_of(window, first); first < end; at++) {
        if (at == window->count || window->runs[at].first > first ||
            window->runs[at].holder != holder) {
            return false;
        }
        first = window->runs[at].end;
    }
    return true;
}

static void settle_run(struct esk_queue_run *run, uint8_t verdict, uint64_t until_ms) {
    if (verdict == ESK_VERDICT_RENEW) {
        run->until_ms = until_ms;
        return;
    }
    run->holder = run->until_ms = 0;
    if (verdict == ESK_VERDICT_UNSENT) {
        run->deliveries--;
    } else if (verdict != ESK_VERDICT_RELEASE) {
        run->deliveries = DONE;
    }
}

uint64_t esk_queue_window_settle(struct esk_queue_window *window,
                                 const struct esk_queue_claim *claim,
                                 struct esk_queue_range range) {
    bool is_absent = range.verdict == ESK_VERDICT_ABSENT;
    ESK_ASSERT(claim->holder != 0 || is_absent);
    ESK_ASSERT(range.first <= range.end);
    uint64_t count = 0;
    size_t at = split_at(window, range.first);
    for (size_t end = split_at(window, range.end); at < end; at++) {
        struct esk_queue_run *run = &window->runs[at];
        if (run->holder == claim->holder || (is_absent && run->holder == 0)) {
            settle_run(run, range.verdict, claim->until_ms);
            count += run->end - run->first;
            window->is_changed = true;
        } else if (range.verdict == ESK_VERDICT_UNSENT && run->deliveries != DONE &&
                   run->deliveries > (run->holder != 0)) {
            run->deliveries--; /* the read took longer than the lock */
            window->is_changed = true;
        }
    }
    if (is_absent && range.first <= window->next_offset && window->next_offset < range.end) {
        window->next_offset = range.end;
        window->is_changed = true;
    }
    return count;
}

static void lock_run(struct esk_queue_run *run, const struct esk_queue_rules *rules,
                     struct esk_queue_claim *claim, struct esk_buffer *ranges) {
    const struct esk_queue_range range = {run->first, run->end, .deliveries = ++run->deliveries};
    run->holder = claim->holder;
    run->until_ms = claim->until_ms;
    if (run->deliveries >= rules->deliveries_max &&
        run->until_ms < rules->now_ms + rules->last_lock_ms_min) {
        run->until_ms = rules->now_ms + rules->last_lock_ms_min;
    }
    claim->records_left -= (uint32_t)(run->end - run->first);
    claim->has_records = true;
    esk_buffer_append(ranges, &range, sizeof range);
}

void esk_queue_window_acquire(struct esk_queue_window *window, const struct esk_queue_rules *rules,
                              uint64_t log_start, uint64_t log_end, struct esk_queue_claim *claim,
                              struct esk_buffer *ranges) {
    ESK_ASSERT(claim->holder != 0);
    ESK_ASSERT(rules->pending_max <= ESK_QUEUE_PENDING_MAX);
    size_t size_before = ranges->size;
    (void)esk_queue_window_settle(
        window, &(struct esk_queue_claim){0},
        (struct esk_queue_range){0, log_start, .verdict = ESK_VERDICT_ABSENT});
    esk_queue_window_tidy(window, rules);
    for (size_t at = 0; at < window->count && claim->records_left > 0; at++) {
        const struct esk_queue_run run = window->runs[at];
        bool is_lone =
            run.deliveries >= LONE_DELIVERIES_MIN && run.deliveries + 1 >= rules->deliveries_max;
        if (run.holder == 0 && run.first < log_end && !(is_lone && claim->has_records)) {
            claim->records_left = is_lone ? 1 : claim->records_left;
            (void)split_at(window,
                           smaller(smaller(run.end, log_end), run.first + claim->records_left));
            lock_run(&window->runs[at], rules, claim, ranges);
        }
    }
    uint64_t room =
        rules->pending_max - smaller(rules->pending_max, esk_queue_window_pending(window));
    uint64_t end = smaller(log_end, window->next_offset + smaller(room, claim->records_left));
    if (end > window->next_offset) {
        insert_run(window, window->count,
                   (struct esk_queue_run){.first = window->next_offset, .end = end});
        lock_run(&window->runs[window->count - 1], rules, claim, ranges);
        window->next_offset = end;
    }
    window->is_changed |= ranges->size > size_before;
}

/* --- bytes --- */

void esk_queue_window_encode(const struct esk_queue_window *window, uint32_t epoch,
                             struct esk_buffer *out) {
    if (window->count > 0) {
        esk_buffer_u32(out, epoch);
    }
    for (size_t i = 0; i < window->count; i++) {
        const struct esk_queue_run *run = &window->runs[i];
        ESK_ASSERT(run->deliveries != DONE);
        esk_buffer_uvarint(out, run->end - run->first);
        esk_buffer_uvarint(out,
                           (i + 1 < window->count ? run[1].first : window->next_offset) - run->end);
        esk_buffer_u8(out, run->deliveries);
        esk_buffer_uvarint(out, run->holder);
        esk_buffer_uvarint(out, run->until_ms);
    }
}

enum esk_err esk_queue_window_decode(uint64_t start, struct esk_slice bytes, uint32_t epoch,
                                     struct esk_queue_window *window) {
    struct esk_reader reader = esk_reader(bytes);
    bool is_same_epoch = bytes.size == 0 || esk_read_u32(&reader) == epoch;
    uint64_t room = ESK_QUEUE_PENDING_MAX;
    *window = (struct esk_queue_window){.next_offset = start};
    while (esk_reader_left(&reader) > 0 && window->next_offset <= INT64_MAX) {
        uint64_t count = esk_read_uvarint(&reader);
        uint64_t done = esk_read_uvarint(&reader);
        struct esk_queue_run run = {.first = window->next_offset,
                                    .end = window->next_offset + count};
        run.deliveries = esk_read_u8(&reader);
        run.holder = esk_read_uvarint(&reader);
        run.until_ms = esk_read_uvarint(&reader);
        if (count == 0 || count > room || run.deliveries == DONE ||
            (run.holder != 0 && run.deliveries == 0) ||
            __builtin_add_overflow(run.end, done, &window->next_offset)) {
            return ESK_ERR_CORRUPT;
        }
        if ((run.holder & ESK_HOLDER_IS_SESSION) && !is_same_epoch) {
            run.until_ms = 0;
        }
        room -= count;
        insert_run(window, window->count, run);
    }
    return reader.failed || window->next_offset > INT64_MAX ? ESK_ERR_CORRUPT : ESK_OK;
}
