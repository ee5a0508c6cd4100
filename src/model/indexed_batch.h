/* SPDX-License-Identifier: Apache-2.0 */
/* A decompressed batch with an index of its records, from which slices are copied at a cost that
 * does not depend on the batch's size. A slice is a valid uncompressed batch of consecutive
 * records. As after compaction, its header keeps the base offset, the timestamps and the producer.
 * These functions do no I/O, and any thread may call them. */
#pragma once

#include "model/record_batch.h"

struct esk_indexed_batch;

/* Copies a complete batch. Returns nullptr if its records are malformed, or are larger than
 * limit_bytes, which must be below 2 GiB. */
struct esk_indexed_batch *esk_indexed_batch_create(struct esk_slice batch, size_t limit_bytes);
void esk_indexed_batch_destroy(struct esk_indexed_batch *batch); /* Does nothing for nullptr. */
/* Returns the memory that the batch and its index use. */
size_t esk_indexed_batch_bytes(const struct esk_indexed_batch *batch);

struct esk_batch_slice {
    struct esk_block *block; /* Owned by the caller. */
    uint32_t record_count;
    /* The batch has further records, so the slice's last offset is that of its last record. */
    bool has_more;
};
/* Returns the records from `offset` on, until there are records_max (at least 1) or their sizes
 * (esk_record_size) exceed bytes_max. */
struct esk_batch_slice esk_indexed_batch_slice(const struct esk_indexed_batch *batch,
                                               uint64_t offset, uint32_t records_max,
                                               uint64_t bytes_max);
