/* SPDX-License-Identifier: Apache-2.0 */
/* Iterates over the records of a successful consume, within its limits. Protocol servers encode
 * their responses from a walk. One thread at a time may use a walk, while the consume's parts
 * remain valid. */
#pragma once

#include "broker/consume/consume.h"
#include "model/record_batch.h"

struct esk_consume_walk {
    const struct esk_consume *consume; /* Borrowed. */
    uint64_t offset;                   /* The first offset to return. */
    /* The offset at which the next read should start if the current record is not sent. */
    uint64_t next_offset;

    /* The current record, which points into the consume's parts or into `inflated`. */
    struct esk_batch_header batch;
    struct esk_record record;
    uint64_t record_offset;
    const uint8_t *record_start; /* The record's encoding runs from here to iterator.at. */

    /* Internal state: */
    uint64_t bytes_left; /* The remainder of bytes_max. */
    uint32_t records_left;
    uint32_t part;          /* The index of the current part. */
    uint32_t part_position; /* The position of the next batch within that part. */
    struct esk_record_iterator iterator;
    struct esk_buffer inflated;
    bool has_record;
    bool is_first;
};

/* Starts a walk at the first record at or after the consume's effective offset. */
void esk_consume_walk_begin(struct esk_consume_walk *walk, const struct esk_consume *consume);
void esk_consume_walk_end(struct esk_consume_walk *walk);

/* Moves next_offset past the current record, then advances to the next record within the limits.
 * Sets *found to false at the end; next_offset is then final. A compressed batch is decompressed
 * whole, up to 65 MiB. Returns ESK_ERR_CORRUPT or another error for a malformed batch. */
enum esk_err esk_consume_walk_next(struct esk_consume_walk *walk, bool *found,
                                   struct esk_error *error);

/* Returns the total size of the consume's parts. */
uint64_t esk_consume_bytes(const struct esk_consume *consume);
/* Returns whether any batch is compressed. An event loop must not walk such a consume. */
bool esk_consume_is_compressed(const struct esk_consume *consume);
