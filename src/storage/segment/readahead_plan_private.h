/* SPDX-License-Identifier: Apache-2.0 */
/* The decisions of the readahead (readahead.h): when it starts, which chunk is loaded next, whether
 * that chunk gets a buffer, and when a chunk is dropped. The functions change only memory: they
 * read no clock, take no lock, use no file and never wait. */
#pragma once

#include "storage/segment/readahead.h"
#include "storage/segment/segment_private.h"

#define ESKI_SHARED_SLOTS 1024

enum eski_chunk_state { ESKI_CHUNK_QUEUED, ESKI_CHUNK_LOADING, ESKI_CHUNK_LOADED };

struct eski_chunk {
    struct esk_mail mail;
    struct esk_segment *segment;
    struct esk_link link; /* In the segment's list, until the chunk is dropped. */
    struct esk_link recent;
    unsigned references; /* The lists, the mail and the readers. */
    enum eski_chunk_state state;
    bool is_last;        /* The load failed or was not needed, so the readahead ends here. */
    bool is_expected;    /* It holds one expected read, and is dropped after that read. */
    uint64_t start, end; /* Positions in the segment. The start is aligned for O_DIRECT. */
    uint64_t used_ns;
    uint8_t *buffer; /* nullptr if the bytes are in the page cache. */
};

struct eski_readahead_plan {
    uint64_t now_ns;    /* The caller keeps it up to date. It never decreases. */
    bool has_producers; /* Likewise. No read is expected then, as that would delay live records. */
    uint64_t chunk_bytes;
    struct esk_link recent; /* All chunks, the least recently used first. */
    size_t chunk_count, buffer_count, buffer_count_max, spare_count;
    uint8_t **spares;
    uint64_t direct_bytes, page_cache_bytes;
    uint64_t shared_until_ns[ESKI_SHARED_SLOTS]; /* By Raft group. A collision only costs CPU. */
};

void eski_readahead_plan_init(struct eski_readahead_plan *plan, uint64_t chunk_bytes,
                              uint64_t memory_bytes);
/* All chunks must have been dropped and released. */
void eski_readahead_plan_fini(struct eski_readahead_plan *plan);

/* Returns the segment's chunk that holds `position`, or nullptr. */
struct eski_chunk *eski_readahead_plan_find(const struct esk_segment *segment, uint64_t position);
/* Returns whether a read of this size waits for the disk scheduler and can start a readahead. */
bool eski_readahead_plan_is_bulk(const struct eski_readahead_plan *plan, size_t size);
/* Returns whether a consumer of this Raft group would now get buffers. */
bool eski_readahead_plan_is_direct(const struct eski_readahead_plan *plan, uint64_t group_id);

/* What to load after a read has missed the page cache. Each chunk is nullptr, or is new and has a
 * reference for whoever loads it. */
struct eski_miss {
    struct eski_chunk *direct_read; /* The missed bytes, for this reader alone. It is in no list. */
    struct eski_chunk *next;        /* The bytes after them. */
};

struct eski_miss eski_readahead_plan_note_miss(struct eski_readahead_plan *plan,
                                               const struct eski_segment_reading *reading,
                                               uint64_t position, size_t size);
/* Notes that a consumer copies these bytes from a buffer. */
void eski_readahead_plan_note_copy(const struct eski_readahead_plan *plan,
                                   struct esk_segment *segment, uint64_t position, size_t size);
/* Follows a reader that has reached `position` in the chunk, to which the caller has a reference.
 * Returns nullptr, or a new chunk with a reference for the mail that loads it. */
struct eski_chunk *eski_readahead_plan_follow(struct eski_readahead_plan *plan,
                                              const struct eski_segment_reading *reading,
                                              struct eski_chunk *chunk, uint64_t position);
/* Decides for esk_readahead_expect, and returns like the previous function. */
struct eski_chunk *eski_readahead_plan_expect(struct eski_readahead_plan *plan,
                                              struct esk_segment *segment, uint64_t start,
                                              uint64_t end);
/* Notes that a consumer has copied the chunk up to `position`. The caller has a reference. */
void eski_readahead_plan_end_copy(struct eski_readahead_plan *plan, struct eski_chunk *chunk,
                                  uint64_t position);
/* Notes the result of a load. ESK_ERR_AGAIN means that the page cache had the bytes already. */
void eski_readahead_plan_end_load(struct eski_readahead_plan *plan, struct eski_chunk *chunk,
                                  enum esk_err err);
/* Releases a reference. The last one frees the chunk, and keeps its buffer as a spare. */
void eski_readahead_plan_release(struct eski_readahead_plan *plan, struct eski_chunk *chunk);

void eski_readahead_plan_drop_segment(struct eski_readahead_plan *plan,
                                      struct esk_segment *segment);
void eski_readahead_plan_drop_all(struct eski_readahead_plan *plan);
/* Drops the chunks of readers that have stopped, and frees the buffers that are left over. */
void eski_readahead_plan_trim(struct eski_readahead_plan *plan);
