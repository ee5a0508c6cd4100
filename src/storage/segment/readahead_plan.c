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
/* A read of this fraction of a chunk starts a readahead even if it continues no other read. */
#define LARGE_DIVISOR 4
/* Limits the chunks in the page cache, which would otherwise evict each other unread. */
#define CHUNKS_PER_BUFFER 4
#define UNUSED_NS (3 * ESK_NS_PER_S)
/* For this long after a reason for the page cache, a Raft group's chunks go there. */
#define SHARED_NS (30 * ESK_NS_PER_S)

/* A Fetch reads a batch again that did not fit, so a chunk stays until its reader is this far on.
 */
static uint64_t reread_bytes(const struct eski_readahead_plan *plan) {
    return plan->chunk_bytes * 3 / 4;
}

/* --- Buffers --- */

static void prefer_page_cache(struct eski_readahead_plan *plan, uint64_t group_id) {
    plan->shared_until_ns[group_id % ESKI_SHARED_SLOTS] = plan->now_ns + SHARED_NS;
}

bool eski_readahead_plan_is_direct(const struct eski_readahead_plan *plan, uint64_t group_id) {
    return plan->now_ns >= plan->shared_until_ns[group_id % ESKI_SHARED_SLOTS] &&
           !plan->is_disk_saturated;
}

static uint8_t *take_buffer(struct eski_readahead_plan *plan, uint64_t group_id) {
    uint8_t *buffer = NULL;
    if (plan->spare_count > 0) {
        buffer = plan->spares[--plan->spare_count];
    } else if (plan->buffer_count < plan->buffer_count_max) {
        buffer = esk_huge_page_create();
        plan->buffer_count += buffer != NULL;
    } else {
        prefer_page_cache(plan, group_id);
    }
    return buffer;
}

static void return_buffer(struct eski_readahead_plan *plan, struct eski_chunk *chunk) {
    if (chunk->buffer != NULL) {
        plan->spares[plan->spare_count++] = chunk->buffer;
        chunk->buffer = NULL;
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
    return NULL;
}

static void touch(struct eski_readahead_plan *plan, struct eski_chunk *chunk) {
    chunk->used_ns = plan->now_ns;
    esk_list_remove(&chunk->recent);
    esk_list_append(&plan->recent, &chunk->recent);
}

/* Adds the chunk that holds `position`, unless it exists or there are too many. */
static struct eski_chunk *add(struct eski_readahead_plan *plan,
                              const struct eski_segment_reading *reading, uint64_t position) {
    struct esk_segment *segment = reading->segment;
    if (position >= reading->bytes_end || eski_readahead_plan_find(segment, position) != NULL) {
        return NULL;
    }
    drop_unused_for(plan, UNUSED_NS);
    if (plan->chunk_count >= plan->buffer_count_max * CHUNKS_PER_BUFFER) {
        prefer_page_cache(plan, segment->group_id);
        return NULL;
    }
    uint64_t start = position - position % ESK_FILE_ALIGNMENT;
    struct eski_chunk *chunk = esk_alloc(sizeof(*chunk));
    *chunk = (struct eski_chunk){.segment = segment,
                                 .references = 2,
                                 .start = start,
                                 .end = ESK_MIN(start + plan->chunk_bytes, reading->bytes_end)};
    if ((reading->flags & ESK_READ_ONCE) &&
        eski_readahead_plan_is_direct(plan, segment->group_id)) {
        chunk->buffer = take_buffer(plan, segment->group_id);
    }
    if (chunk->buffer == NULL) { /* The following chunks are then whole huge pages of the file. */
        uint64_t skipped = (ESK_SEGMENT_HEADER_BYTES + start) % plan->chunk_bytes;
        chunk->end = ESK_MIN(chunk->end, start + plan->chunk_bytes - skipped);
    }
    plan->chunk_count++;
    esk_list_append(&segment->chunks, &chunk->link);
    esk_list_init(&chunk->recent);
    touch(plan, chunk);
    return chunk;
}

bool eski_readahead_plan_is_bulk(const struct eski_readahead_plan *plan, size_t size) {
    return size >= plan->chunk_bytes / BULK_DIVISOR;
}

struct eski_chunk *eski_readahead_plan_note_miss(struct eski_readahead_plan *plan,
                                                 const struct eski_segment_reading *reading,
                                                 uint64_t position, size_t size) {
    struct esk_segment *segment = reading->segment;
    bool is_sequential = position > segment->missed_position &&
                         position <= segment->missed_end + 2 * size && segment->missed_end > 0;
    segment->missed_position = position;
    segment->missed_end = position + size;
    if (!is_sequential && size < plan->chunk_bytes / LARGE_DIVISOR) {
        return NULL;
    }
    if (position + reread_bytes(plan) + size < segment->copied_end) {
        prefer_page_cache(plan, segment->group_id); /* Another consumer has read this range. */
    }
    return add(plan, reading, position + size);
}

struct eski_chunk *eski_readahead_plan_follow(struct eski_readahead_plan *plan,
                                              const struct eski_segment_reading *reading,
                                              struct eski_chunk *chunk, uint64_t position) {
    struct esk_segment *segment = reading->segment;
    touch(plan, chunk);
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
    return chunk->is_last ? NULL : add(plan, reading, chunk->end);
}

void eski_readahead_plan_end_load(struct eski_readahead_plan *plan, struct eski_chunk *chunk,
                                  enum esk_err err) {
    if (err != ESK_OK) {
        chunk->is_last = true;
        return_buffer(plan, chunk);
    } else if (chunk->buffer != NULL) {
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
