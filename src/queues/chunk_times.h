/* SPDX-License-Identifier: Apache-2.0 */
/* The times of single jobs in a chunk of a schedule (schedule.h). A postponed job always has its
 * time here, with its delivery count, because the log has neither. A delayed job has it only as a
 * copy, which saves reading large records again whenever one of their neighbours is due.
 *
 * A plain value; its bytes are in docs/internals/format-groups.md. */
#pragma once

#include "base/memory.h"

#define ESK_CHUNK_OFFSETS 64

struct esk_chunk_times {
    uint64_t timed;                    /* A bit set. Only these jobs have a due_ms. */
    uint64_t postponed;                /* A subset. Only these jobs have `deliveries`. */
    int64_t due_ms[ESK_CHUNK_OFFSETS]; /* Since 1970. */
    uint8_t deliveries[ESK_CHUNK_OFFSETS];
};

/* Appends the times of the jobs in the bit set `kept`, or nothing if none of them has one. */
void esk_chunk_times_encode(const struct esk_chunk_times *times, uint64_t kept,
                            struct esk_buffer *out);
/* Returns false if the bytes are invalid. */
bool esk_chunk_times_read(struct esk_reader *reader, struct esk_chunk_times *times);

/* The next functions take a block with valid times, or nullptr for none. */
void esk_chunk_times_open(const struct esk_block *encoded, struct esk_chunk_times *times);
uint64_t esk_chunk_times_timed(const struct esk_block *encoded);
uint64_t esk_chunk_times_postponed(const struct esk_block *encoded);
