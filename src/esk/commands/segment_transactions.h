/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the outcomes of the transactions in a series of segment files, without the partition's
 * state. A marker follows its records, so the caller passes over the same files twice, and uses the
 * outcomes that the second pass returns. No I/O. */
#pragma once

#include "base/map.h"
#include "model/record_batch.h"

enum esk_batch_outcome { ESK_BATCH_UNDECIDED, ESK_BATCH_ABORTED, ESK_BATCH_COMMITTED };

struct esk_segment_transactions {
    /* A transaction is identified by the place of its first batch. */
    struct esk_u64_map open;     /* Maps a producer id to its open transaction. */
    struct esk_u64_map outcomes; /* Maps a transaction to its enum esk_batch_outcome. */
    uint64_t group_id, next_offset;
};

void esk_segment_transactions_init(struct esk_segment_transactions *transactions);
void esk_segment_transactions_fini(struct esk_segment_transactions *transactions);
/* Takes the next intact batch of a segment that compaction has not rewritten. `place` is not 0,
 * differs for all batches, and is the same in both passes. */
enum esk_batch_outcome esk_segment_transactions_take(struct esk_segment_transactions *transactions,
                                                     uint64_t group_id, uint64_t place,
                                                     const struct esk_batch_header *header,
                                                     struct esk_slice batch);
/* Ends a pass. */
void esk_segment_transactions_rewind(struct esk_segment_transactions *transactions);
