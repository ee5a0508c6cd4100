/* SPDX-License-Identifier: Apache-2.0 */
/* The open and aborted transactions of a record partition. They are derived from its
 * ESK_ENTRY_IDEMPOTENT_BATCH entries and stored with its producer state, but are never evicted to
 * save memory. */
#pragma once

#include "model/aborted.h"
#include "model/offset_set.h"
#include "model/participants.h"

#define ESKI_TRANSACTIONS_KIND 4 /* The kind of the transactions' part in a snapshot. */

struct eski_producer_state_trailer;

struct eski_transactions {
    struct esk_participants participants;
    struct esk_aborted aborted;
    /* The offsets that were damaged when this state was derived from the segments. It lacks their
     * aborts, so a transactional batch may return there only if the state is derived again. */
    struct esk_offset_set unread;
    uint64_t index; /* The Raft index of the last entry that changed `participants` or `aborted`. */
    /* Maps a producer id to its newest marker that this leader has submitted but not applied. */
    struct esk_u64_map closing;
};

void eski_transactions_init(struct eski_transactions *transactions);
void eski_transactions_fini(struct eski_transactions *transactions);
uint64_t eski_transactions_stable_offset(const struct eski_transactions *transactions,
                                         uint64_t end_offset);

/* Checks a batch of records. Returns ESK_ERR_TRANSACTION_STATE if its transaction has ended, or if
 * it is not transactional (serial is 0) while its producer has an open transaction. Returns
 * ESK_ERR_TRANSACTION_BUSY while an earlier transaction of its producer lacks its marker. */
enum esk_err eski_transactions_check(const struct eski_transactions *transactions,
                                     uint64_t producer_id, uint64_t serial);
enum eski_marker_verdict { ESKI_MARKER_NEW, ESKI_MARKER_IN_FLIGHT, ESKI_MARKER_APPLIED };
/* Checks a marker that would be written at *offset. A new marker counts as in flight from now on.
 * If the transaction's marker is in flight already, sets *offset to that marker's offset. */
enum eski_marker_verdict eski_transactions_close(struct eski_transactions *transactions,
                                                 uint64_t producer_id, uint64_t serial,
                                                 uint64_t *offset);
/* Ends a transaction that has no records here without a marker. This leader then refuses its late
 * batches, and the next leader has them verified by the coordinator anew. */
void eski_transactions_skip_marker(struct eski_transactions *transactions, uint64_t producer_id,
                                   uint64_t serial);
/* Forgets the markers in flight, because another leader may overwrite them. */
void eski_transactions_discard(struct eski_transactions *transactions);
/* Applies a transactional batch or a marker. */
void eski_transactions_apply(struct eski_transactions *transactions,
                             const struct esk_batch_header *header,
                             const struct eski_producer_state_trailer *trailer, uint64_t index);

/* Appends the transactions' part of a snapshot, if the partition has had transactions. */
void eski_transactions_encode(const struct eski_transactions *transactions,
                              struct esk_buffer *buffer);
enum esk_err eski_transactions_decode(struct eski_transactions *transactions,
                                      struct esk_slice bytes, struct esk_error *error);
