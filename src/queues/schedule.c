/* SPDX-License-Identifier: Apache-2.0 */
/* Chunks are added near the end of the array and become empty anywhere, so empty chunks are removed
 * together, once they are a quarter of all. */
#include "queues/schedule.h"

#include "base/min_max.h"

#include <stdlib.h>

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

static bool is_empty(const struct esk_queue_chunk *chunk) {
    return (chunk->parked | chunk->due) == 0;
}

void esk_queue_schedule_fini(struct esk_queue_schedule *schedule) {
    free(schedule->chunks);
    *schedule = (struct esk_queue_schedule){0};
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

static const struct esk_queue_chunk *find_chunk(const struct esk_queue_schedule *schedule,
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
        schedule->chunks[at] = (struct esk_queue_chunk){.base = base};
        schedule->empty_count++;
    }
    return at;
}

static void count_change(struct esk_queue_schedule *schedule, const struct esk_queue_chunk *old,
                         const struct esk_queue_chunk *chunk) {
    schedule->parked_count =
        schedule->parked_count + count_bits(chunk->parked) - count_bits(old->parked);
    schedule->due_count = schedule->due_count + count_bits(chunk->due) - count_bits(old->due);
}

uint64_t esk_queue_schedule_first(const struct esk_queue_schedule *schedule) {
    if (schedule->head == schedule->count) {
        return ESK_SCHEDULE_NO_OFFSET;
    }
    const struct esk_queue_chunk *chunk = &schedule->chunks[schedule->head];
    return lowest_offset(chunk->base, chunk->parked | chunk->due);
}

uint64_t esk_queue_schedule_end(const struct esk_queue_schedule *schedule) {
    for (size_t at = schedule->count; at-- > schedule->head;) {
        const struct esk_queue_chunk *chunk = &schedule->chunks[at];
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
        const struct esk_queue_chunk *chunk = &schedule->chunks[at];
        if (chunk->parked == 0) {
            continue;
        }
        earliest_ms = ESK_MIN(earliest_ms, chunk->earliest_ms);
        if (chunk->earliest_ms <= now_ms && most-- == 0) {
            schedule->review_index = at;
            return;
        }
        if (chunk->earliest_ms <= now_ms) {
            esk_buffer_append(chunks, chunk, sizeof *chunk);
        }
    }
    schedule->review_index = 0;
    schedule->earliest_ms = earliest_ms;
}

/* --- Encoding and applying chunks --- */

void esk_queue_chunks_encode(const struct esk_queue_chunk *chunks, size_t count,
                             struct esk_buffer *out) {
    for (uint64_t i = 0, next = 0; i < count; next = chunks[i++].base + ESK_CHUNK_OFFSETS) {
        esk_buffer_uvarint(out, (chunks[i].base - next) / ESK_CHUNK_OFFSETS);
        esk_buffer_uvarint(out, chunks[i].parked);
        esk_buffer_uvarint(out, chunks[i].due);
        esk_buffer_uvarint(out, chunks[i].parked != 0 ? (uint64_t)chunks[i].earliest_ms : 0);
    }
}

static void store_chunk(struct esk_queue_schedule *schedule, const struct esk_queue_chunk *chunk) {
    if (is_empty(chunk) && find_chunk(schedule, chunk->base) == nullptr) {
        return;
    }
    const size_t at = obtain_chunk(schedule, chunk->base);
    count_change(schedule, &schedule->chunks[at], chunk);
    schedule->empty_count =
        schedule->empty_count + is_empty(chunk) - is_empty(&schedule->chunks[at]);
    schedule->chunks[at] = *chunk;
    schedule->head = ESK_MIN(schedule->head, at);
    if (chunk->parked != 0) {
        schedule->earliest_ms = ESK_MIN(schedule->earliest_ms, chunk->earliest_ms);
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
        struct esk_queue_chunk chunk = {.base = next + skipped * ESK_CHUNK_OFFSETS};
        chunk.parked = esk_read_uvarint(&reader);
        chunk.due = esk_read_uvarint(&reader);
        chunk.earliest_ms = (int64_t)esk_read_uvarint(&reader);
        next = chunk.base + ESK_CHUNK_OFFSETS;
        if (reader.failed || skipped >= INT64_MAX / ESK_CHUNK_OFFSETS || next > INT64_MAX ||
            (chunk.parked & chunk.due) != 0 || chunk.earliest_ms < 0) {
            return ESK_ERR_CORRUPT;
        }
        if (schedule != nullptr) {
            store_chunk(schedule, &chunk);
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
        edit.next.scanned_offset = stored->scanned_offset;
    }
    return edit;
}

struct esk_queue_chunk esk_schedule_edit_get(const struct esk_schedule_edit *edit, uint64_t base) {
    const struct esk_queue_chunk *chunk = find_chunk(&edit->next, base);
    chunk = chunk != nullptr ? chunk : find_chunk(edit->stored, base);
    return chunk != nullptr ? *chunk : (struct esk_queue_chunk){.base = base};
}

void esk_schedule_edit_put(struct esk_schedule_edit *edit, struct esk_queue_chunk chunk) {
    const struct esk_queue_chunk old = esk_schedule_edit_get(edit, chunk.base);
    if (old.parked == chunk.parked && old.due == chunk.due &&
        (chunk.parked == 0 || old.earliest_ms == chunk.earliest_ms)) {
        return;
    }
    const size_t at = obtain_chunk(&edit->next, chunk.base);
    count_change(&edit->next, &old, &chunk);
    edit->next.chunks[at] = chunk;
    edit->is_changed = true;
}

void esk_schedule_edit_park(struct esk_schedule_edit *edit, uint64_t first, uint64_t end,
                            int64_t due_ms) {
    for (uint64_t base = esk_chunk_base(first); first < end && base < end;
         base += ESK_CHUNK_OFFSETS) {
        struct esk_queue_chunk chunk = esk_schedule_edit_get(edit, base);
        chunk.earliest_ms = chunk.parked != 0 ? ESK_MIN(chunk.earliest_ms, due_ms) : due_ms;
        chunk.parked |= esk_chunk_bits(base, first, end);
        chunk.due &= ~chunk.parked;
        esk_schedule_edit_put(edit, chunk);
    }
}

uint64_t esk_schedule_edit_find(const struct esk_schedule_edit *edit, bool is_parked,
                                uint64_t first, uint64_t end) {
    if (edit->next.parked_count == 0) {
        return is_parked ? end : ESK_MIN(first, end);
    }
    for (uint64_t base = esk_chunk_base(first); base < end; base += ESK_CHUNK_OFFSETS) {
        const uint64_t parked = esk_schedule_edit_get(edit, base).parked;
        const uint64_t found = (is_parked ? parked : ~parked) & esk_chunk_bits(base, first, end);
        if (found != 0) {
            return lowest_offset(base, found);
        }
    }
    return end;
}

/* Only stored chunks are searched, so a job can be taken once its review has been stored. */
uint64_t esk_schedule_edit_take_due(struct esk_schedule_edit *edit, uint64_t end, size_t *cursor) {
    const struct esk_queue_schedule *stored = edit->stored;
    for (; stored != nullptr && edit->next.due_count > 0 && *cursor < stored->count; ++*cursor) {
        if (stored->chunks[*cursor].due == 0) {
            continue;
        }
        struct esk_queue_chunk chunk = esk_schedule_edit_get(edit, stored->chunks[*cursor].base);
        if ((chunk.due & bits_below(chunk.base, end)) != 0) {
            const uint64_t offset = lowest_offset(chunk.base, chunk.due);
            chunk.due &= chunk.due - 1;
            esk_schedule_edit_put(edit, chunk);
            return offset;
        }
    }
    return ESK_SCHEDULE_NO_OFFSET;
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
            const struct esk_queue_chunk *chunk = &both[i]->chunks[at];
            if (both[i] == &edit->next || find_chunk(&edit->next, chunk->base) == nullptr) {
                count += count_bits(chunk->parked & ~bits_below(chunk->base, offset));
            }
        }
    }
    return count;
}
