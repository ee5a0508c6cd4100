/* SPDX-License-Identifier: Apache-2.0 */
/* Stores the batches of a mirror's source at their own offsets. Functions run in the shard's loop.
 * docs/internals/mirrors.md describes the design. */
#pragma once

#include "model/mirrored_state.h"
#include "partition/partition.h"

/* Returns the applied state, borrowed for this loop iteration, or nullptr if no mirroring has
 * begun.
 */
const struct esk_mirrored_state *
esk_partition_mirrored_state(const struct esk_partition *partition);
/* Returns whether the partition refuses writes and trims, because its mirroring has not ended. */
bool esk_partition_is_mirrored(const struct esk_partition *partition);
/* Returns whether the leader must begin, fail or end the mirroring, which any write does first. */
bool esk_partition_mirrored_is_due(const struct esk_partition *partition);

/* Returns the time by which a mirrored partition's lag is measured. The partition's clock may omit
 * the downtime of a reboot or a restore, and the wall clock may be set back, so this is the later
 * of the two. */
int64_t esk_partition_mirrored_time_ms(const struct esk_partition *partition);

/* The result of one fetch. With only `done` set, a write does just what is due. */
struct esk_mirrored_write {
    bool is_from_source; /* The members up to complete_ms are valid. */
    /* In ascending order, at or above the mirrored records' end. The write takes the blocks. */
    struct esk_mirrored_batch *batches;
    size_t batch_count;
    uint64_t source_start_offset, source_end_offset;
    uint64_t gap_end_offset; /* The source has no further batch below this offset; may be 0. */
    int64_t complete_ms;     /* As in the state, once all batches are stored. */
    const char
        *failure; /* If not nullptr, the mirroring fails after the batches for this reason. */
    /* Called once, never inside the call. After an error, a prefix of the write may be stored. */
    void (*done)(struct esk_mirrored_write *write, enum esk_err err);
};
/* Starts a write on the leader. A partition may have only one at a time. */
void esk_partition_write_mirrored(struct esk_partition *partition,
                                  struct esk_mirrored_write *write);
