/* SPDX-License-Identifier: Apache-2.0 */
/* The index of a share group's encoded window (window.h). It divides the runs (consecutive records
 * in the same state) into blocks and summarises each block, so that an acquisition or an
 * acknowledgement decodes only the blocks that it needs. An index is an array of struct
 * esk_queue_block, and exists only in memory. */
#pragma once

#include "queues/window.h"

#define ESK_QUEUE_BLOCK_RUNS_MAX 32
#define ESK_QUEUE_FILTER_WORDS 8

struct esk_queue_block {
    uint64_t first; /* The first record offset of the block's first run. */
    uint64_t next;  /* The first record offset of the next block, or the window's next_offset. */
    uint64_t earliest_until_ms; /* The earliest end of a lock or delay, or else very high. */
    uint64_t holders[ESK_QUEUE_FILTER_WORDS]; /* A Bloom filter of the lock holders. */
    uint64_t gateways;                        /* A bit set; 0 if no session has a lock. */
    uint32_t position, size;                  /* The block's byte range in the encoded window. */
    struct esk_queue_counts counts;
    uint8_t run_count;
    uint8_t deliveries_max; /* The highest delivery count of a run that is not archiving. */
};

static inline uint32_t esk_queue_counts_sum(struct esk_queue_counts counts) {
    return counts.available + counts.held + counts.delayed + counts.archiving;
}
void esk_queue_counts_add(struct esk_queue_counts *counts, struct esk_queue_counts more);
struct esk_queue_counts esk_queue_run_counts(const struct esk_queue_run *run);

/* Returns whether the lock holder may have locked a run of records in the block. False positives
 * are possible. */
bool esk_queue_block_may_hold(const struct esk_queue_block *block, uint64_t holder);

/* Decodes the run of records whose first record offset is *offset, and sets *offset to the first
 * offset of the next run. Returns false if the run is invalid. */
bool esk_queue_run_read(struct esk_reader *reader, uint64_t *offset, struct esk_queue_run *run);

/* Validates the encoded window and writes its index to `index`, which must be empty. A window of
 * one block gets no index. Blocks that are unchanged since `old`, which may be all zero, are not
 * decoded again. Sets *decoded_count to the number of decoded runs. Returns ESK_ERR_CORRUPT for an
 * invalid window. */
enum esk_err esk_queue_index_build(const struct esk_queue_encoded *old, uint64_t start,
                                   struct esk_slice bytes, struct esk_buffer *index,
                                   size_t *decoded_count);

/* Returns the block of `encoded` that begins at this offset and equals the reader's next bytes, or
 * nullptr. *cursor must start at 0, and the offsets of successive calls must ascend. */
const struct esk_queue_block *esk_queue_index_match(const struct esk_queue_encoded *encoded,
                                                    uint64_t offset,
                                                    const struct esk_reader *reader,
                                                    size_t *cursor);
