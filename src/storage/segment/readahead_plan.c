/* SPDX-License-Identifier: Apache-2.0 */
/* Implements readahead_plan_private.h. */
#include "storage/segment/readahead_plan_private.h"

#include "base/min_max.h"
#include "base/mutation.h"
#include "base/time_units.h"
#include "platform/huge_page.h"

#include <stdlib.h>

/* A read is bulk work from this fraction of a chunk on, which is 16 KiB of 2 MiB. */
#define BULK_DIVISOR 128
/* A read of this fraction of a chunk is direct or starts a readahead, even if it continues none. */
#define LARGE_DIVISOR 4
/* From this fraction of a chunk on, a direct read is efficient without a readahead. */
#define DIRECT_DIVISOR 8
/* The readahead leaves this fraction of the buffers to such reads. */
#define KEPT_DIVISOR 8
/* After more misses in a row that could not be direct, a consumer needs a readahead. */
#define BUFFERED_MISSES_MAX 3
/* A consumer may read this fraction of its bytes twice, as when a read ends inside a batch. */
#define REREAD_DIVISOR 4
/* With the default --memory, the machine has this many times the memory of the buffers. */
#define MACHINE_BYTES_PER_BUFFER_BYTE 32
/* Limits the chunks in the page cache, which would otherwise evict each other unread. */
#define CHUNKS_PER_BUFFER 4
#define UNUSED_NS (3 * ESK_NS_PER_S)
/* For this long after a reason for the page cache, a Raft group's chunks go there. */
#define SHARED_NS (30 * ESK_NS_PER_S)

/* A consumer may read its last batches again, so a chunk stays until its reader is this far on. */
static uint64_t reread_bytes(const struct eski_readahead_plan *plan) {
    return plan->chunk_bytes * 3 / 4;
}

/* --- Buffers --- */

static void prefer_page_cache(struct eski_readahead_plan *plan, uint64_t group_id) {
    plan->shared_until_ns[group_id % ESKI_SHARED_SLOTS] = plan->now_ns + SHARED_NS;
}

bool eski_readahead_plan_is_direct(const struct eski_readahead_plan *plan, uint64_t group_id) {
    return plan->now_ns >= plan->shared_until_ns[group_id % ESKI_SHARED_SLOTS];
}

static bool wants_buffers(const struct eski_readahead_plan *plan,
                          const struct eski_segment_reading *reading) {
    return (reading->flags & ESK_READ_ONCE) &&
           eski_readahead_plan_is_direct(plan, reading->segment->group_id);
}

/* Returns nullptr unless more than kept_count buffers are free. */
static uint8_t *take_buffer(struct eski_readahead_plan *plan, size_t kept_count) {
    if (plan->buffer_count - plan->spare_count + kept_count >= plan->buffer_count_max) {
        return nullptr;
    }
    if (plan->spare_count > 0) {
        uint8_t *spare = plan->spares[--plan->spare_count];
        ESK_UNPOISON(spare, ESK_HUGE_PAGE_BYTES);
        return spare;
    }
    uint8_t *buffer = esk_huge_page_create();
    plan->buffer_count += buffer != nullptr;
    return buffer;
}

static void return_buffer(struct eski_readahead_plan *plan, struct eski_chunk *chunk) {
    if (chunk->buffer != nullptr) {
        ESK_POISON(chunk->buffer, ESK_HUGE_PAGE_BYTES);
        plan->spares[plan->spare_count++] = chunk->buffer;
        chunk->buffer = nullptr;
    }
}

/* --- Dropping chunks --- */

void eski_readahead_plan_release(struct eski_readahead_plan *plan, struct eski_chunk *chunk) {
    if (--chunk->references == 0) {
        return_buffer(plan, chunk);
        plan->chunk_count--;
        free(chunk);
    }
}

static void drop(struct eski_readahead_plan *plan, struct eski_chunk *chunk) {
    esk_list_remove(&chunk->link);
    esk_list_remove(&chunk->recent);
    eski_readahead_plan_release(plan, chunk);
}

static void drop_unused_for(struct eski_readahead_plan *plan, uint64_t unused_ns) {
    for (struct esk_link *link = plan->recent.next, *next;
         link != &plan->recent &&
         ESK_CONTAINER(link, struct eski_chunk, recent)->used_ns + unused_ns <= plan->now_ns;
         link = next) {
        next = link->next;
        drop(plan, ESK_CONTAINER(link, struct eski_chunk, recent));
    }
}

void eski_readahead_plan_drop_all(struct eski_readahead_plan *plan) {
    drop_unused_for(plan, 0);
}

void eski_readahead_plan_drop_segment(struct eski_readahead_plan *plan,
                                      struct esk_segment *segment) {
    for (struct esk_link *link = segment->chunks.next, *next; link != &segment->chunks;
         link = next) {
        next = link->next;
        drop(plan, ESK_CONTAINER(link, struct eski_chunk, link));
    }
}

void eski_readahead_plan_trim(struct eski_readahead_plan *plan) {
    drop_unused_for(plan, UNUSED_NS);
    while (plan->spare_count > plan->chunk_count) {
        esk_huge_page_destroy(plan->spares[--plan->spare_count]);
        plan->buffer_count--;
    }
}

/* --- Adding chunks --- */

struct eski_chunk *eski_readahead_plan_find(const struct esk_segment *segment, uint64_t position) {
    for (struct esk_link *link = segment->chunks.next; link != &segment->chunks;
         link = link->next) {
        struct eski_chunk *chunk = ESK_CONTAINER(link, struct eski_chunk, link);
        if (chunk->start <= position && position < chunk->end) {
            return chunk;
        }
    }
    return nullptr;
}

static void touch(struct eski_readahead_plan *plan, struct eski_chunk *chunk) {
    chunk->used_ns = plan->now_ns;
    esk_list_remove(&chunk->recent);
    esk_list_append(&plan->recent, &chunk->recent);
}

/* Returns a chunk with one reference, which is in no list. */
static struct eski_chunk *create_chunk(struct eski_readahead_plan *plan,
                                       struct esk_segment *segment, uint64_t start, uint64_t end) {
    struct eski_chunk *chunk = esk_alloc(sizeof(*chunk));
    *chunk = (struct eski_chunk){.segment = segment, .references = 1, .start = start, .end = end};
    esk_list_init(&chunk->recent);
    plan->chunk_count++;
    return chunk;
}

/* Adds the chunk that holds `position`, unless it exists or there are too many. If the reader wants
 * a buffer and none is free, the chunk goes to the page cache only if it `is_needed`. */
static struct eski_chunk *add(struct eski_readahead_plan *plan,
                              const struct eski_segment_reading *reading, uint64_t position,
                              bool is_needed) {
    struct esk_segment *segment = reading->segment;
    if (position >= reading->bytes_end || eski_readahead_plan_find(segment, position) != nullptr) {
        return nullptr;
    }
    drop_unused_for(plan, UNUSED_NS);
    uint8_t *buffer = nullptr;
    if (wants_buffers(plan, reading) &&
        (buffer = take_buffer(plan, plan->buffer_count_max / KEPT_DIVISOR)) == nullptr) {
        if (!is_needed) {
            return nullptr;
        }
        prefer_page_cache(plan, segment->group_id);
    }
    if (buffer == nullptr && plan->chunk_count >= plan->buffer_count_max * CHUNKS_PER_BUFFER) {
        return nullptr;
    }
    uint64_t start = position - position % ESK_FILE_ALIGNMENT, end = start + plan->chunk_bytes;
    if (buffer == nullptr) { /* The following chunks are then whole huge pages of the file. */
        end -= (ESK_SEGMENT_HEADER_BYTES + start) % plan->chunk_bytes;
    }
    struct eski_chunk *chunk = create_chunk(plan, segment, start, ESK_MIN(end, reading->bytes_end));
    chunk->buffer = buffer;
    chunk->references++;
    esk_list_append(&segment->chunks, &chunk->link);
    touch(plan, chunk);
    return chunk;
}

static uint64_t loaded_bytes(const struct eski_readahead_plan *plan) {
    return plan->direct_bytes + plan->page_cache_bytes;
}

/* Returns whether the position is in the copied range or near it. */
static bool is_near_copies(const struct eski_readahead_plan *plan,
                           const struct esk_segment *segment, uint64_t position) {
    return segment->copied_end > 0 && position + plan->chunk_bytes >= segment->copied_start &&
           position <= segment->copied_end + plan->chunk_bytes;
}

void eski_readahead_plan_note_copy(const struct eski_readahead_plan *plan,
                                   struct esk_segment *segment, uint64_t position, size_t size) {
    if (!is_near_copies(plan, segment, position)) {
        segment->copied_start = segment->copied_end = position;
        segment->loaded_bytes_at_copy = loaded_bytes(plan);
    }
    segment->copied_end = ESK_MAX(segment->copied_end, position + size);
}

/* Returns how far the copies from buffers have gone beyond the position, or 0. */
static uint64_t bytes_behind(const struct eski_readahead_plan *plan,
                             const struct esk_segment *segment, uint64_t position) {
    return is_near_copies(plan, segment, position) && position < segment->copied_end
               ? segment->copied_end - position
               : 0;
}

/* Counts a miss. Returns true if the misses show a second consumer, far behind or close behind. */
static bool count_reread(const struct eski_readahead_plan *plan, struct esk_segment *segment,
                         uint64_t position, size_t size) {
    uint64_t behind = bytes_behind(plan, segment, position);
    uint64_t excess = segment->excess_reread_bytes + ESK_MIN(behind, size);
    excess -= ESK_MIN(excess, size / REREAD_DIVISOR);
    bool is_shared = behind > reread_bytes(plan) + size || excess >= plan->chunk_bytes / 2;
    segment->excess_reread_bytes = is_shared ? 0 : excess;
    return is_shared;
}

/* Notes that a second consumer reads the segment. The page cache pays off only if it could have
 * kept what was read since the first one began. */
static void note_second_consumer(struct eski_readahead_plan *plan, struct esk_segment *segment) {
    if (loaded_bytes(plan) - segment->loaded_bytes_at_copy <=
        plan->buffer_count_max * plan->chunk_bytes * MACHINE_BYTES_PER_BUFFER_BYTE) {
        prefer_page_cache(plan, segment->group_id);
    } else {
        segment->copied_end = 0;
    }
}

static bool suits_direct_read(const struct eski_readahead_plan *plan,
                              const struct eski_segment_reading *reading, uint64_t position,
                              size_t size) {
    return wants_buffers(plan, reading) && size >= plan->chunk_bytes / DIRECT_DIVISOR &&
           position % ESK_FILE_ALIGNMENT + size <= plan->chunk_bytes;
}

/* Returns a chunk with a buffer for the missed bytes themselves, or nullptr. Only the first reader
 * of those bytes gets one, so that many consumers cannot multiply the disk's reads. */
static struct eski_chunk *create_direct_read(struct eski_readahead_plan *plan,
                                             const struct eski_segment_reading *reading,
                                             uint64_t position, size_t size) {
    uint64_t start = position - position % ESK_FILE_ALIGNMENT;
    bool is_suitable = suits_direct_read(plan, reading, position, size) &&
                       bytes_behind(plan, reading->segment, position) < size;
    uint8_t *buffer = is_suitable ? take_buffer(plan, 0) : nullptr;
    if (buffer == nullptr) {
        return nullptr;
    }
    struct eski_chunk *chunk = create_chunk(plan, reading->segment, start, position + size);
    chunk->buffer = buffer;
    eski_readahead_plan_note_copy(plan, reading->segment, position, size);
    return chunk;
}

bool eski_readahead_plan_is_bulk(const struct eski_readahead_plan *plan, size_t size) {
    return size >= plan->chunk_bytes / BULK_DIVISOR;
}

struct eski_miss eski_readahead_plan_note_miss(struct eski_readahead_plan *plan,
                                               const struct eski_segment_reading *reading,
                                               uint64_t position, size_t size) {
    struct esk_segment *segment = reading->segment;
    bool is_sequential = position > segment->missed_position &&
                         position <= segment->missed_end + 2 * size && segment->missed_end > 0;
    segment->missed_position = position;
    segment->missed_end = position + size;
    if (count_reread(plan, segment, position, size)) {
        note_second_consumer(plan, segment);
    }
    if (!is_sequential && size < plan->chunk_bytes / LARGE_DIVISOR) {
        return (struct eski_miss){0};
    }
    struct eski_chunk *direct_read = create_direct_read(plan, reading, position, size);
    segment->buffered_misses = direct_read != nullptr ? 0 : segment->buffered_misses + 1;
    /* The next read may be expected, or not come. */
    if (direct_read != nullptr && !is_sequential && !plan->has_producers) {
        return (struct eski_miss){.direct_read = direct_read};
    }
    bool needs_readahead = segment->buffered_misses > BUFFERED_MISSES_MAX;
    return (struct eski_miss){.direct_read = direct_read,
                              .next = add(plan, reading, position + size, needs_readahead)};
}

struct eski_chunk *eski_readahead_plan_follow(struct eski_readahead_plan *plan,
                                              const struct eski_segment_reading *reading,
                                              struct eski_chunk *chunk, uint64_t position) {
    struct esk_segment *segment = reading->segment;
    /* A buffer expires once the page cache is preferred, because only that allows sendfile. */
    if (chunk->buffer == nullptr || eski_readahead_plan_is_direct(plan, segment->group_id)) {
        touch(plan, chunk);
    }
    for (struct esk_link *link = segment->chunks.next, *next; link != &segment->chunks;
         link = next) {
        struct eski_chunk *passed = ESK_CONTAINER(link, struct eski_chunk, link);
        uint64_t from = passed->end + reread_bytes(plan);
        next = link->next;
        /* Chunks further behind belong to other readers. */
        if (from <= position && position < from + plan->chunk_bytes) {
            drop(plan, passed);
        }
    }
    return chunk->is_last ? nullptr : add(plan, reading, chunk->end, false);
}

struct eski_chunk *eski_readahead_plan_expect(struct eski_readahead_plan *plan,
                                              struct esk_segment *segment, uint64_t start,
                                              uint64_t end) {
    const struct eski_segment_reading reading = {segment, nullptr, end, ESK_READ_ONCE};
    bool continues_copies = start > 0 && start <= segment->copied_end && segment->copied_end < end;
    if (plan->has_producers || !continues_copies ||
        !suits_direct_read(plan, &reading, start, end - start)) {
        return nullptr;
    }
    struct eski_chunk *chunk;
    for (; start < end && (chunk = eski_readahead_plan_find(segment, start)); start = chunk->end) {
        chunk->is_last = true;
        chunk->is_expected &= chunk->end >= end; /* Its last batch may be read twice. */
    }
    if ((chunk = add(plan, &reading, start, false)) != nullptr) {
        chunk->is_last = chunk->is_expected = true;
    }
    return chunk;
}

void eski_readahead_plan_end_copy(struct eski_readahead_plan *plan, struct eski_chunk *chunk,
                                  uint64_t position) {
    if (chunk->is_expected && position == chunk->end && !esk_list_empty(&chunk->link)) {
        drop(plan, chunk);
    }
}

void eski_readahead_plan_end_load(struct eski_readahead_plan *plan, struct eski_chunk *chunk,
                                  enum esk_err err) {
    if (err != ESK_OK) {
        chunk->is_last = true;
        return_buffer(plan, chunk);
    } else if (chunk->buffer != nullptr) {
        ESK_REACHED(CHUNK_DIRECT);
        plan->direct_bytes += chunk->end - chunk->start;
    } else {
        ESK_REACHED(CHUNK_CACHED);
        plan->page_cache_bytes += chunk->end - chunk->start;
    }
    if (err == ESK_ERR_UNSUPPORTED) {
        prefer_page_cache(plan, chunk->segment->group_id);
    }
    chunk->state = ESKI_CHUNK_LOADED;
}

/* --- The life cycle --- */

void eski_readahead_plan_init(struct eski_readahead_plan *plan, uint64_t chunk_bytes,
                              uint64_t memory_bytes) {
    *plan = (struct eski_readahead_plan){
        .chunk_bytes = chunk_bytes, .buffer_count_max = ESK_MAX(memory_bytes / chunk_bytes, 1)};
    plan->spares = esk_alloc_zeroed(plan->buffer_count_max, sizeof(uint8_t *));
    esk_list_init(&plan->recent);
}

void eski_readahead_plan_fini(struct eski_readahead_plan *plan) {
    eski_readahead_plan_trim(plan);
    free(plan->spares);
}
