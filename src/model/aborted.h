/* SPDX-License-Identifier: Apache-2.0 */
/* The aborted transactions of a partition, sorted by the offsets of their abort markers. Only the
 * partition's event loop adds to the list and trims it. A view is an immutable snapshot of the list
 * that needs no copy, and any thread may read it. */
#pragma once

#include "model/record_batch.h"

struct esk_aborted_range {
    uint64_t producer_id;
    uint64_t first_offset;
    uint64_t marker_offset;
    /* The partition's last stable offset just after this abort marker was applied. No later range
     * in the list begins below this offset. */
    uint64_t stable_offset;
};

/* A list of aborted ranges, or a view of one. A zeroed struct is an empty list. */
struct esk_aborted {
    struct eski_aborted_store *store;
    const struct esk_aborted_range *ranges;
    size_t count;
};

/* Adds a range. Must not be called on a view. The range normally follows all others. It may not in
 * a recovered partition, which has ranges from the lost log, and the list is then copied. */
void esk_aborted_add(struct esk_aborted *aborted, const struct esk_aborted_range *range);
/* Removes the ranges whose markers are below start_offset. */
void esk_aborted_trim(struct esk_aborted *aborted, uint64_t start_offset);
/* Returns a view of the ranges whose markers are at or after from_offset. The caller releases the
 * view with esk_aborted_fini. */
struct esk_aborted esk_aborted_view(const struct esk_aborted *aborted, uint64_t from_offset);
void esk_aborted_fini(struct esk_aborted *aborted); /* Leaves the struct zeroed. */
/* Returns the memory allocated for the ranges, in bytes. */
size_t esk_aborted_bytes(const struct esk_aborted *aborted);

/* Returns whether the batch, which may be the marker, belongs to an aborted transaction. */
bool esk_aborted_has_batch(const struct esk_aborted *aborted, const struct esk_batch_header *batch);
/* Returns whether an aborted transaction begins below `offset` and has its marker at or above it.
 */
bool esk_aborted_spans(const struct esk_aborted *aborted, uint64_t offset);
/* Returns whether a marker has an offset in [from, to). */
bool esk_aborted_has_marker_in(const struct esk_aborted *aborted, uint64_t from, uint64_t to);
/* Appends to `ranges` a struct esk_aborted_range for each aborted transaction that begins in the
 * offsets [from, to). With takes_earlier, also appends the aborted transactions that begin earlier
 * and overlap that interval. */
void esk_aborted_collect(const struct esk_aborted *aborted, uint64_t from, uint64_t to,
                         bool takes_earlier, struct esk_buffer *ranges);
