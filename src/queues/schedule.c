/* SPDX-License-Identifier: Apache-2.0 */
/* Chunks are added near the end of the array and become empty anywhere, so empty chunks are removed
 * together, once they are a quarter of all. */
#include "queues/schedule.h"

#include "base/min_max.h"

#include <stdlib.h>

#define HAS_TIMES (UINT64_C(1) << 63) /* A flag in a stored chunk's time. */
#define TIMES_OVERHEAD_BYTES 80       /* Of a block, its allocation and its slots in the map. */

static uint64_t bits_below(uint64_t base, uint64_t offset) {
    return offset <= base                       ? 0
           : offset - base >= ESK_CHUNK_OFFSETS ? UINT64_MAX
                                                : (UINT64_C(1) << (offset - base)) - 1;
}

uint64_t esk_chunk_bits(uint64_t base, uint64_t first, uint64_t end) {
    return bits_below(base, end) & ~bits_below(base, first);
}

static uint64_t count_bits(uint64_t bits) {
    return (uint64_t)__builtin_popcountll(bits);
}

static uint64_t lowest_offset(uint64_t base, uint64_t bits) {
    return base + (uint64_t)__builtin_ctzll(bits);
}

static bool is_empty(const struct esk_packed_chunk *chunk) {
    return (chunk->parked | chunk->due) == 0;
}

static struct esk_queue_chunk unpack(const struct esk_packed_chunk *chunk) {
    return (struct esk_queue_chunk){chunk->base, chunk->parked & ~chunk->due,
                                    chunk->due & ~chunk->parked, chunk->earliest_ms,
                                    chunk->parked & chunk->due};
}

void esk_queue_schedule_fini(struct esk_queue_schedule *schedule) {
    void *encoded;
    for (size_t position = 0; esk_u64_map_next(&schedule->times, &position, nullptr, &encoded);) {
        esk_block_release(encoded);
    }
    esk_u64_map_fini(&schedule->times);
    free(schedule->chunks);
    *schedule = (struct esk_queue_schedule){0};
}

size_t esk_queue_schedule_bytes(const struct esk_queue_schedule *schedule) {
    return schedule->capacity * sizeof *schedule->chunks + schedule->times_bytes +
           schedule->times.count * TIMES_OVERHEAD_BYTES;
}

uint64_t esk_queue_schedule_timed(const struct esk_queue_schedule *schedule, uint64_t base) {
    return esk_chunk_times_timed(esk_u64_map_get(&schedule->times, base));
}

/* Replaces a chunk's times with the encoded ones, which may be empty. */
static void store_times(struct esk_queue_schedule *schedule, uint64_t base,
                        struct esk_slice bytes) {
    struct esk_block *next = bytes.size > 0 ? esk_block_copy(bytes) : nullptr;
    struct esk_block *old = next != nullptr ? esk_u64_map_put(&schedule->times, base, next)
                                            : esk_u64_map_remove(&schedule->times, base);
    schedule->times_bytes = schedule->times_bytes + bytes.size - (old != nullptr ? old->size : 0);
    schedule->postponed_count = schedule->postponed_count +
                                count_bits(esk_chunk_times_postponed(next)) -
                                count_bits(esk_chunk_times_postponed(old));
    esk_block_release(old);
    if (schedule->times.count == 0) {
        esk_u64_map_fini(&schedule->times);
    }
}

/* Returns the index of the first chunk that begins at `base` or later. */
static size_t position_of(const struct esk_queue_schedule *schedule, uint64_t base) {
    size_t low = 0, high = schedule->count;
    if (high == 0 || schedule->chunks[high - 1].base < base) {
        return high;
    }
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (schedule->chunks[middle].base < base) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

bool esk_queue_schedule_has_job(const struct esk_queue_schedule *schedule, uint64_t first,
                                uint64_t end) {
    for (size_t at = position_of(schedule, esk_chunk_base(first));
         at < schedule->count && schedule->chunks[at].base < end; at++) {
        const struct esk_packed_chunk *chunk = &schedule->chunks[at];
        if ((chunk->parked ^ chunk->due) & esk_chunk_bits(chunk->base, first, end)) {
            return true;
        }
    }
    return false;
}

static const struct esk_packed_chunk *find_chunk(const struct esk_queue_schedule *schedule,
                                                 uint64_t base) {
    size_t at = schedule != nullptr ? position_of(schedule, base) : 0;
    return schedule != nullptr && at < schedule->count && schedule->chunks[at].base == base
               ? &schedule->chunks[at]
               : nullptr;
}

/* Returns the index of the chunk, which is added as an empty one if it is missing. */
static size_t obtain_chunk(struct esk_queue_schedule *schedule, uint64_t base) {
    size_t at = position_of(schedule, base);
    if (at == schedule->count || schedule->chunks[at].base != base) {
        if (schedule->count == schedule->capacity) {
            schedule->capacity += schedule->capacity / 8 + 4;
            schedule->chunks =
                esk_realloc(schedule->chunks, schedule->capacity * sizeof *schedule->chunks);
        }
        memmove(schedule->chunks + at + 1, schedule->chunks + at,
                (schedule->count++ - at) * sizeof *schedule->chunks);
        schedule->chunks[at] = (struct esk_packed_chunk){.base = base};
        schedule->empty_count++;
    }
    return at;
}

static void count_change(struct esk_queue_schedule *schedule, const struct esk_queue_chunk *old,
                         const struct esk_queue_chunk *chunk) {
    schedule->parked_count =
        schedule->parked_count + count_bits(chunk->parked) - count_bits(old->parked);
    schedule->due_count = schedule->due_count + count_bits(chunk->due) - count_bits(old->due);
    schedule->cancelled_count =
        schedule->cancelled_count + count_bits(chunk->cancelled) - count_bits(old->cancelled);
}

uint64_t esk_queue_schedule_first(const struct esk_queue_schedule *schedule) {
    if (schedule->head == schedule->count) {
        return ESK_SCHEDULE_NO_OFFSET;
    }
    const struct esk_packed_chunk *chunk = &schedule->chunks[schedule->head];
    return lowest_offset(chunk->base, chunk->parked | chunk->due);
}

uint64_t esk_queue_schedule_end(const struct esk_queue_schedule *schedule) {
    for (size_t at = schedule->count; at-- > schedule->head;) {
        const struct esk_packed_chunk *chunk = &schedule->chunks[at];
        if (!is_empty(chunk)) {
            uint64_t unused = (uint64_t)__builtin_clzll(chunk->parked | chunk->due);
            return ESK_MAX(schedule->scanned_offset, chunk->base + ESK_CHUNK_OFFSETS - unused);
        }
    }
    return schedule->scanned_offset;
}

void esk_queue_schedule_list_reviews(struct esk_queue_schedule *schedule, int64_t now_ms,
                                     size_t most, struct esk_buffer *chunks) {
    int64_t earliest_ms = INT64_MAX;
    if (schedule->earliest_ms > now_ms) {
        return;
    }
    size_t at = schedule->review_index;
    for (size_t left = schedule->count; left > 0; left--, at++) {
        at = at < schedule->count ? at : 0;
        const struct esk_queue_chunk chunk = unpack(&schedule->chunks[at]);
        if (chunk.parked == 0) {
            continue;
        }
        earliest_ms = ESK_MIN(earliest_ms, chunk.earliest_ms);
        if (chunk.earliest_ms <= now_ms && most-- == 0) {
            schedule->review_index = at;
            return;
        }
        if (chunk.earliest_ms <= now_ms) {
            esk_buffer_append(chunks, &chunk, sizeof chunk);
        }
    }
    schedule->review_index = 0;
    schedule->earliest_ms = earliest_ms;
}

/* --- Encoding and applying chunks --- */

void esk_queue_schedule_encode(const struct esk_queue_schedule *schedule, bool skips_empty,
                               size_t bytes_max, size_t *at, struct esk_buffer *out) {
    const size_t size_before = out->size;
    for (uint64_t next = 0; *at < schedule->count; ++*at) {
        const struct esk_packed_chunk *packed = &schedule->chunks[*at];
        if (skips_empty && is_empty(packed)) {
            continue;
        }
        if (out->size - size_before >= bytes_max) {
            return;
        }
        const struct esk_queue_chunk chunk = unpack(packed);
        struct esk_chunk_times times;
        esk_chunk_times_open(esk_u64_map_get(&schedule->times, chunk.base), &times);
        const uint64_t kept = times.timed & (chunk.parked | (chunk.due & times.postponed));
        esk_buffer_uvarint(out, (chunk.base - next) / ESK_CHUNK_OFFSETS);
        esk_buffer_uvarint(out, packed->parked);
        esk_buffer_uvarint(out, packed->due);
        esk_buffer_uvarint(out, (chunk.parked != 0 ? (uint64_t)chunk.earliest_ms : 0) |
                                    (kept != 0 ? HAS_TIMES : 0));
        esk_chunk_times_encode(&times, kept, out);
        next = chunk.base + ESK_CHUNK_OFFSETS;
    }
}

static void store_chunk(struct esk_queue_schedule *schedule,
                        const struct esk_packed_chunk *packed) {
    if (is_empty(packed) && find_chunk(schedule, packed->base) == nullptr) {
        return;
    }
    const size_t at = obtain_chunk(schedule, packed->base);
    const struct esk_queue_chunk old = unpack(&schedule->chunks[at]), chunk = unpack(packed);
    count_change(schedule, &old, &chunk);
    schedule->empty_count =
        schedule->empty_count + is_empty(packed) - is_empty(&schedule->chunks[at]);
    schedule->chunks[at] = *packed;
    schedule->head = ESK_MIN(schedule->head, at);
    if (chunk.parked != 0) {
        schedule->earliest_ms = ESK_MIN(schedule->earliest_ms, chunk.earliest_ms);
    }
}

static void remove_empty_chunks(struct esk_queue_schedule *schedule) {
    size_t kept = 0;
    for (size_t i = 0; i < schedule->count; i++) {
        schedule->chunks[kept] = schedule->chunks[i];
        kept += !is_empty(&schedule->chunks[i]);
    }
    schedule->count = kept;
    schedule->capacity = kept + 1;
    schedule->chunks = esk_realloc(schedule->chunks, (kept + 1) * sizeof *schedule->chunks);
    schedule->head = schedule->empty_count = 0;
}

enum esk_err esk_queue_schedule_apply(struct esk_queue_schedule *schedule, struct esk_slice bytes) {
    struct esk_reader reader = esk_reader(bytes);
    for (uint64_t next = 0; esk_reader_left(&reader) > 0;) {
        const uint64_t skipped = esk_read_uvarint(&reader);
        struct esk_packed_chunk chunk = {.base = next + skipped * ESK_CHUNK_OFFSETS};
        chunk.parked = esk_read_uvarint(&reader);
        chunk.due = esk_read_uvarint(&reader);
        const uint64_t time = esk_read_uvarint(&reader);
        chunk.earliest_ms = (int64_t)(time & ~HAS_TIMES);
        next = chunk.base + ESK_CHUNK_OFFSETS;
        const uint8_t *times_at = reader.at;
        struct esk_chunk_times times;
        if (reader.failed || skipped >= INT64_MAX / ESK_CHUNK_OFFSETS || next > INT64_MAX ||
            ((time & HAS_TIMES) && (!esk_chunk_times_read(&reader, &times) ||
                                    (times.timed & ~(chunk.parked ^ chunk.due)) != 0))) {
            return ESK_ERR_CORRUPT;
        }
        if (schedule != nullptr) {
            store_chunk(schedule, &chunk);
            store_times(schedule, chunk.base, esk_slice(times_at, (size_t)(reader.at - times_at)));
        }
    }
    if (schedule != nullptr && schedule->empty_count > schedule->count / 4) {
        remove_empty_chunks(schedule);
    }
    while (schedule != nullptr && schedule->head < schedule->count &&
           is_empty(&schedule->chunks[schedule->head])) {
        schedule->head++;
    }
    return ESK_OK;
}

/* --- Edits --- */

struct esk_schedule_edit esk_schedule_edit(const struct esk_queue_schedule *stored) {
    struct esk_schedule_edit edit = {.stored = stored};
    if (stored != nullptr) {
        edit.next.parked_count = stored->parked_count;
        edit.next.due_count = stored->due_count;
        edit.next.cancelled_count = stored->cancelled_count;
        edit.next.scanned_offset = stored->scanned_offset;
        edit.next.is_catching_up = stored->is_catching_up;
    }
    return edit;
}

struct esk_queue_chunk esk_schedule_edit_get(const struct esk_schedule_edit *edit, uint64_t base) {
    const struct esk_packed_chunk *chunk = find_chunk(&edit->next, base);
    chunk = chunk != nullptr ? chunk : find_chunk(edit->stored, base);
    return chunk != nullptr ? unpack(chunk) : (struct esk_queue_chunk){.base = base};
}

static const struct esk_block *times_of(const struct esk_schedule_edit *edit, uint64_t base) {
    const bool is_edited = edit->stored == nullptr || find_chunk(&edit->next, base) != nullptr;
    return esk_u64_map_get(is_edited ? &edit->next.times : &edit->stored->times, base);
}

/* Returns the edit's own copy of a chunk, which it makes together with that of the times. */
static struct esk_packed_chunk *change_chunk(struct esk_schedule_edit *edit, uint64_t base) {
    const bool is_edited = find_chunk(&edit->next, base) != nullptr;
    const struct esk_packed_chunk *stored = is_edited ? nullptr : find_chunk(edit->stored, base);
    const struct esk_block *times = stored != nullptr ? times_of(edit, base) : nullptr;
    const size_t at = obtain_chunk(&edit->next, base);
    if (stored != nullptr) {
        edit->next.chunks[at] = *stored;
    }
    if (times != nullptr) {
        store_times(&edit->next, base, esk_slice(times->data, times->size));
    }
    edit->is_changed = true;
    return &edit->next.chunks[at];
}

void esk_schedule_edit_put(struct esk_schedule_edit *edit, struct esk_queue_chunk chunk) {
    const struct esk_queue_chunk old = esk_schedule_edit_get(edit, chunk.base);
    if (old.parked == chunk.parked && old.due == chunk.due && old.cancelled == chunk.cancelled &&
        (chunk.parked == 0 || old.earliest_ms == chunk.earliest_ms)) {
        return;
    }
    count_change(&edit->next, &old, &chunk);
    *change_chunk(edit, chunk.base) = (struct esk_packed_chunk){
        chunk.base, chunk.parked | chunk.cancelled, chunk.due | chunk.cancelled, chunk.earliest_ms};
}

void esk_schedule_edit_get_times(const struct esk_schedule_edit *edit, uint64_t base,
                                 struct esk_chunk_times *times) {
    esk_chunk_times_open(times_of(edit, base), times);
}

void esk_schedule_edit_put_times(struct esk_schedule_edit *edit, uint64_t base,
                                 const struct esk_chunk_times *times) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer bytes = {0};
    esk_chunk_times_encode(times, UINT64_MAX, &bytes);
    (void)change_chunk(edit, base);
    store_times(&edit->next, base, esk_buffer_slice(&bytes));
}

void esk_schedule_edit_park(struct esk_schedule_edit *edit, uint64_t first, uint64_t end,
                            int64_t due_ms) {
    for (uint64_t base = esk_chunk_base(first); first < end && base < end;
         base += ESK_CHUNK_OFFSETS) {
        struct esk_queue_chunk chunk = esk_schedule_edit_get(edit, base);
        chunk.earliest_ms = chunk.parked != 0 ? ESK_MIN(chunk.earliest_ms, due_ms) : due_ms;
        chunk.parked |= esk_chunk_bits(base, first, end) & ~chunk.cancelled;
        chunk.due &= ~chunk.parked;
        esk_schedule_edit_put(edit, chunk);
    }
}

void esk_schedule_edit_postpone(struct esk_schedule_edit *edit, uint64_t offset, int64_t due_ms,
                                uint8_t deliveries) {
    const uint64_t base = esk_chunk_base(offset), bit = UINT64_C(1) << (offset - base);
    if (due_ms > 0) {
        esk_schedule_edit_park(edit, offset, offset + 1, due_ms);
    } else {
        struct esk_queue_chunk chunk = esk_schedule_edit_get(edit, base);
        chunk.due |= bit;
        esk_schedule_edit_put(edit, chunk);
    }
    struct esk_chunk_times times;
    esk_schedule_edit_get_times(edit, base, &times);
    times.timed |= bit;
    times.postponed |= bit;
    times.due_ms[offset - base] = due_ms;
    times.deliveries[offset - base] = deliveries;
    esk_schedule_edit_put_times(edit, base, &times);
}

uint64_t esk_schedule_edit_find(const struct esk_schedule_edit *edit, bool is_passed,
                                uint64_t first, uint64_t end) {
    if (edit->next.parked_count + edit->next.cancelled_count == 0) {
        return is_passed ? end : ESK_MIN(first, end);
    }
    for (uint64_t base = esk_chunk_base(first); base < end; base += ESK_CHUNK_OFFSETS) {
        const struct esk_queue_chunk chunk = esk_schedule_edit_get(edit, base);
        const uint64_t passed = chunk.parked | chunk.cancelled;
        const uint64_t found = (is_passed ? passed : ~passed) & esk_chunk_bits(base, first, end);
        if (found != 0) {
            return lowest_offset(base, found);
        }
    }
    return end;
}

uint64_t esk_schedule_edit_find_due(const struct esk_schedule_edit *edit, uint64_t first,
                                    uint64_t end) {
    const struct esk_queue_schedule *stored = edit->stored;
    if (stored == nullptr || edit->next.due_count == 0) {
        return ESK_SCHEDULE_NO_OFFSET;
    }
    for (size_t at = position_of(stored, esk_chunk_base(first));
         at < stored->count && stored->chunks[at].base < end; at++) {
        const uint64_t base = stored->chunks[at].base;
        const uint64_t found = stored->chunks[at].due == 0 ? 0
                                                           : esk_schedule_edit_get(edit, base).due &
                                                                 esk_chunk_bits(base, first, end);
        if (found != 0) {
            return lowest_offset(base, found);
        }
    }
    return ESK_SCHEDULE_NO_OFFSET;
}

uint64_t esk_schedule_edit_find_postponed(const struct esk_schedule_edit *edit, uint64_t first,
                                          uint64_t end) {
    const struct esk_queue_schedule *stored = edit->stored;
    if (stored == nullptr || stored->postponed_count == 0) {
        return ESK_SCHEDULE_NO_OFFSET;
    }
    for (size_t at = position_of(stored, esk_chunk_base(first));
         at < stored->count && stored->chunks[at].base < end; at++) {
        const struct esk_queue_chunk chunk = esk_schedule_edit_get(edit, stored->chunks[at].base);
        const uint64_t found = esk_chunk_times_postponed(times_of(edit, chunk.base)) &
                               (chunk.parked | chunk.due) & esk_chunk_bits(chunk.base, first, end);
        if (found != 0) {
            return lowest_offset(chunk.base, found);
        }
    }
    return ESK_SCHEDULE_NO_OFFSET;
}

uint8_t esk_schedule_edit_remove(struct esk_schedule_edit *edit, uint64_t offset) {
    const uint64_t base = esk_chunk_base(offset), bit = UINT64_C(1) << (offset - base);
    struct esk_queue_chunk chunk = esk_schedule_edit_get(edit, base);
    chunk.parked &= ~bit;
    chunk.due &= ~bit;
    esk_schedule_edit_put(edit, chunk);
    if ((esk_chunk_times_postponed(times_of(edit, base)) & bit) == 0) {
        return 0;
    }
    struct esk_chunk_times times;
    esk_schedule_edit_get_times(edit, base, &times);
    times.timed &= ~bit;
    times.postponed &= ~bit;
    esk_schedule_edit_put_times(edit, base, &times);
    return times.deliveries[offset - base];
}

/* Returns the base of the first chunk from `base` on, or ESK_SCHEDULE_NO_OFFSET. */
static uint64_t next_base(const struct esk_queue_schedule *schedule, uint64_t base) {
    const size_t at = schedule != nullptr ? position_of(schedule, base) : 0;
    return schedule != nullptr && at < schedule->count ? schedule->chunks[at].base
                                                       : ESK_SCHEDULE_NO_OFFSET;
}

void esk_schedule_edit_clear_cancelled(struct esk_schedule_edit *edit, uint64_t first,
                                       uint64_t end) {
    for (uint64_t base = esk_chunk_base(first); edit->next.cancelled_count > 0;
         base += ESK_CHUNK_OFFSETS) {
        base = ESK_MIN(next_base(edit->stored, base), next_base(&edit->next, base));
        if (base >= end) {
            break;
        }
        struct esk_queue_chunk chunk = esk_schedule_edit_get(edit, base);
        chunk.cancelled &= ~esk_chunk_bits(base, first, end);
        esk_schedule_edit_put(edit, chunk);
    }
}

uint64_t esk_schedule_edit_drop(struct esk_schedule_edit *edit, uint64_t end,
                                uint64_t counted_end) {
    const struct esk_queue_schedule *stored = edit->stored;
    uint64_t count = 0;
    for (size_t at = stored != nullptr ? stored->head : 0;
         stored != nullptr && at < stored->count && stored->chunks[at].base < end &&
         edit->next.count < ESK_SCHEDULE_DROPPED_CHUNKS_MAX;
         at++) {
        struct esk_queue_chunk chunk = esk_schedule_edit_get(edit, stored->chunks[at].base);
        count += count_bits((chunk.parked | chunk.due) &
                            bits_below(chunk.base, ESK_MIN(end, counted_end)));
        chunk.parked &= ~bits_below(chunk.base, end);
        chunk.due &= ~bits_below(chunk.base, end);
        esk_schedule_edit_put(edit, chunk);
    }
    return count;
}

uint64_t esk_schedule_edit_parked_from(const struct esk_schedule_edit *edit, uint64_t offset) {
    const struct esk_queue_schedule *both[] = {edit->stored, &edit->next};
    uint64_t count = 0;
    for (size_t i = edit->stored == nullptr; i < 2; i++) {
        for (size_t at = position_of(both[i], esk_chunk_base(offset)); at < both[i]->count; at++) {
            const struct esk_queue_chunk chunk = unpack(&both[i]->chunks[at]);
            if (both[i] == &edit->next || find_chunk(&edit->next, chunk.base) == nullptr) {
                count += count_bits(chunk.parked & ~bits_below(chunk.base, offset));
            }
        }
    }
    return count;
}
