/* SPDX-License-Identifier: Apache-2.0 */
/* A schedule is a share group's index of the jobs in one partition that wait outside its window. It
 * is a sparse bitmap of offsets, in chunks of 64. The times of delayed jobs are in the log, and a
 * chunk has only the earliest of them. When that time has come, the chunk's records are read again
 * (a review).
 *
 *   parked --(review)--> due --(acquisition)--> in the window (window.h)
 *
 * Only offsets below the window's next_offset become due. A later job just leaves the schedule,
 * because the window will reach it. Such a job may also be cancelled, until the window passes it.
 *
 * A chunk may also have the times of single jobs (chunk_times.h), whose review then needs no read.
 *
 * A plain value without clock or disk; its bytes are in docs/internals/format-groups.md. */
#pragma once

#include "base/error.h"
#include "base/map.h"
#include "queues/chunk_times.h"

#define ESK_SCHEDULE_NO_OFFSET UINT64_MAX
#define ESK_SCHEDULE_DROPPED_CHUNKS_MAX 16384 /* It bounds the log entry of one edit. */

struct esk_queue_chunk {
    uint64_t base;        /* The offset of bit 0, which is a multiple of ESK_CHUNK_OFFSETS. */
    uint64_t parked, due; /* Disjoint bit sets. */
    int64_t earliest_ms;  /* No parked job is due before this time since 1970. */
    uint64_t cancelled;   /* Disjoint from both. */
};

/* A chunk as it is kept and stored. A cancelled job is in both sets, so it costs no more memory. */
struct esk_packed_chunk {
    uint64_t base, parked, due;
    int64_t earliest_ms;
};

static inline uint64_t esk_chunk_base(uint64_t offset) {
    return offset - offset % ESK_CHUNK_OFFSETS;
}
/* Returns the bits of the offsets [first, end) in the chunk that begins at `base`. */
uint64_t esk_chunk_bits(uint64_t base, uint64_t first, uint64_t end);

/* A zeroed struct is empty. */
struct esk_queue_schedule {
    struct esk_packed_chunk *chunks; /* Ascending. Up to a quarter of them may be empty. */
    size_t count, capacity;
    size_t head; /* The chunks before this one are empty. */
    size_t empty_count;
    struct esk_u64_map times; /* Maps a chunk's base to a block with its encoded times. */
    size_t times_bytes;
    uint64_t parked_count, due_count, cancelled_count;
    uint64_t postponed_count; /* Those of the parked and due jobs. An edit does not count them. */
    uint64_t scanned_offset;  /* The log has been searched for delayed jobs up to here. */
    /* No search has reached the log's end yet, so the schedule grows by jobs that are older than
     * it. See broker/queues/delay_limit.c. */
    bool is_catching_up;
    int64_t earliest_ms; /* A lower bound of the chunks' times. */
    size_t review_index; /* Where esk_queue_schedule_list_reviews continues. */
};
void esk_queue_schedule_fini(struct esk_queue_schedule *schedule);
size_t esk_queue_schedule_bytes(const struct esk_queue_schedule *schedule);

/* Returns the lowest offset of a job, even a cancelled one, or ESK_SCHEDULE_NO_OFFSET. */
uint64_t esk_queue_schedule_first(const struct esk_queue_schedule *schedule);
/* Returns whether [first, end) has a job that is not cancelled. */
bool esk_queue_schedule_has_job(const struct esk_queue_schedule *schedule, uint64_t first,
                                uint64_t end);
/* Returns an offset from which on the schedule says nothing. */
uint64_t esk_queue_schedule_end(const struct esk_queue_schedule *schedule);
/* Appends at most `most` struct esk_queue_chunk whose time has come. Successive calls take turns
 * among them. */
void esk_queue_schedule_list_reviews(struct esk_queue_schedule *schedule, int64_t now_ms,
                                     size_t most, struct esk_buffer *chunks);

/* Returns the bits of the jobs whose times the chunk has. */
uint64_t esk_queue_schedule_timed(const struct esk_queue_schedule *schedule, uint64_t base);

/* Appends the chunks from number *at on, until they have about bytes_max, and advances *at. */
void esk_queue_schedule_encode(const struct esk_queue_schedule *schedule, bool skips_empty,
                               size_t bytes_max, size_t *at, struct esk_buffer *out);
/* Replaces the schedule's chunks with the encoded ones, or only validates them if `schedule` is
 * nullptr. Returns ESK_ERR_CORRUPT at the first invalid chunk. */
enum esk_err esk_queue_schedule_apply(struct esk_queue_schedule *schedule, struct esk_slice bytes);

/* --- Changing a schedule without touching the stored one --- */

struct esk_schedule_edit {
    const struct esk_queue_schedule *stored; /* Borrowed; may be nullptr. */
    /* The changed chunks, with the counts and the scanned_offset of the whole result. */
    struct esk_queue_schedule next;
    bool is_changed;
    bool is_reset; /* A seek has dropped the stored schedule. */
};
/* Begins an edit, which ends with esk_queue_schedule_fini on `next`. A zeroed edit is valid too. */
struct esk_schedule_edit esk_schedule_edit(const struct esk_queue_schedule *stored);

/* Returns the chunk that begins at `base`, which is empty if the schedule has none. */
struct esk_queue_chunk esk_schedule_edit_get(const struct esk_schedule_edit *edit, uint64_t base);
void esk_schedule_edit_put(struct esk_schedule_edit *edit, struct esk_queue_chunk chunk);
void esk_schedule_edit_get_times(const struct esk_schedule_edit *edit, uint64_t base,
                                 struct esk_chunk_times *times);
/* The times of jobs that are no longer in the chunk are dropped when the edit is stored. */
void esk_schedule_edit_put_times(struct esk_schedule_edit *edit, uint64_t base,
                                 const struct esk_chunk_times *times);
/* Parks the offsets [first, end), except for the cancelled ones. */
void esk_schedule_edit_park(struct esk_schedule_edit *edit, uint64_t first, uint64_t end,
                            int64_t due_ms);
/* Adds a job that was delivered. It is due at once if due_ms is 0. */
void esk_schedule_edit_postpone(struct esk_schedule_edit *edit, uint64_t offset, int64_t due_ms,
                                uint8_t deliveries);
/* Returns the first offset in [first, end) that is parked or cancelled, or that is neither; or else
 * `end`. */
uint64_t esk_schedule_edit_find(const struct esk_schedule_edit *edit, bool is_passed,
                                uint64_t first, uint64_t end);
/* The next two functions return the first such job in [first, end), or ESK_SCHEDULE_NO_OFFSET. They
 * search only the stored chunks. */
uint64_t esk_schedule_edit_find_due(const struct esk_schedule_edit *edit, uint64_t first,
                                    uint64_t end);
uint64_t esk_schedule_edit_find_postponed(const struct esk_schedule_edit *edit, uint64_t first,
                                          uint64_t end);
/* Removes a job, and returns its delivery count. */
uint8_t esk_schedule_edit_remove(struct esk_schedule_edit *edit, uint64_t offset);
/* Removes the cancelled jobs in [first, end). */
void esk_schedule_edit_clear_cancelled(struct esk_schedule_edit *edit, uint64_t first,
                                       uint64_t end);
/* Removes the parked and due jobs below `end`, or the first of very many, and returns how many of
 * them lay below counted_end. */
uint64_t esk_schedule_edit_drop(struct esk_schedule_edit *edit, uint64_t end, uint64_t counted_end);
/* Returns the number of parked jobs from `offset` on. */
uint64_t esk_schedule_edit_parked_from(const struct esk_schedule_edit *edit, uint64_t offset);
