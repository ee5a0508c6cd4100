/* SPDX-License-Identifier: Apache-2.0 */
/* The memory tail of a partition holds, in offset order, the applied batches that may not be in
 * segment files yet. Reads at the end of the log are served from the tail without file I/O. Only
 * the partition's loop uses the tail. */
#pragma once

#include "base/memory.h"

#include <stdint.h>

struct esk_tail_batch {
    /* One RecordBatch with its base offset set. The tail holds a reference. */
    struct esk_block *block;
    uint64_t base_offset;
    uint64_t end_offset; /* The offset after the batch's last record. */
    uint64_t index;      /* The index of the Raft entry that contained the batch. */
    uint64_t term;
    /* The journal position of that entry (esk_journal_append.position). */
    uint64_t journal_position;
    uint64_t segment_offset;   /* The base offset of the batch's segment. */
    uint64_t segment_position; /* The batch's position among that segment's batch bytes. */
    int64_t timestamp_ms;      /* The time of the batch's newest record. */
    uint32_t record_count;
};

/* A ring that grows and shrinks; batches are found by binary search. */
struct esk_tail {
    struct esk_tail_batch *batches;
    size_t first;
    size_t count;
    size_t capacity; /* Either 0 or a power of two. */
    uint64_t bytes;  /* The total size of all blocks. */
};

void esk_tail_init(struct esk_tail *tail); /* Allocates nothing until the first append. */
void esk_tail_fini(struct esk_tail *tail); /* Releases the blocks. */
/* Appends a batch and takes over the caller's reference to batch->block. Its base_offset must be at
 * least the previous batch's end_offset. */
void esk_tail_append(struct esk_tail *tail, const struct esk_tail_batch *batch);
/* Returns batch number `i`, where 0 is the oldest. */
const struct esk_tail_batch *esk_tail_at(const struct esk_tail *tail, size_t i);
/* Returns the number of the first batch whose end_offset is above `offset`, or `count` if there is
 * none. */
size_t esk_tail_find(const struct esk_tail *tail, uint64_t offset);
/* Drops the batches whose end_offset is at most `offset`, and returns their total size. Frees the
 * ring if it becomes empty. */
uint64_t esk_tail_drop(struct esk_tail *tail, uint64_t offset);
