/* SPDX-License-Identifier: Apache-2.0 */
/* The transaction state that a data partition or offset partition keeps for each producer: the
 * serial number of the producer's latest transaction there, and whether that transaction is still
 * open (see transaction.h). The state is derived only from log entries. It is not thread-safe. */
#pragma once

#include "base/list.h"
#include "base/map.h"
#include "model/transaction.h"

/* How long a partition remembers a transaction after it has ended, in order to reject late writes
 * and markers. This is far longer than a write can take to reach its partition after it got a
 * verification guard. */
#define ESK_PARTICIPANT_IDLE_MS 3600000

struct esk_participant {
    struct esk_link link;
    uint64_t producer_id;
    uint64_t serial; /* The serial of the producer's latest transaction in this partition. */
    bool is_open;
    /* Whether the transaction ended in a commit. Only offset partitions set this. */
    bool has_committed;
    int16_t epoch;
    /* The open transaction was found in the segments after damage, so `serial` is not its own. */
    bool is_rebuilt;
    uint64_t first_offset; /* The transaction's first offset; valid while it is open. */
    int64_t changed_ms;    /* When the transaction was opened or ended. */
};

struct esk_participants {
    struct esk_u64_map by_id;
    /* The producers with an open transaction and those whose last transaction has ended, each in
     * the order in which they were added to that list. */
    struct esk_link open, ended;
};

#define ESK_PARTICIPANTS_EACH(one, list)                                                           \
    for (struct esk_participant * (one) = (void *)(list)->next; (const void *)(one) != (list);     \
         (one) = (void *)(one)->link.next)

void esk_participants_init(struct esk_participants *participants);
void esk_participants_fini(struct esk_participants *participants);

/* Returns the producer's open transaction, or nullptr. The result is valid until the next change.
 */
const struct esk_participant *
esk_participants_find_open(const struct esk_participants *participants, uint64_t producer_id);
/* Returns whether a transaction before `serial` is still open, because its marker was lost. */
bool esk_participants_lack_marker(const struct esk_participants *participants, uint64_t producer_id,
                                  uint64_t serial);
bool esk_participants_have_ended(const struct esk_participants *participants, uint64_t producer_id,
                                 uint64_t serial);
/* Stores a copy of `row` as the producer's state, at the end of the open or ended list. Also
 * removes the rows that ended more than ESK_PARTICIPANT_IDLE_MS before row->changed_ms. */
void esk_participants_put(struct esk_participants *participants, const struct esk_participant *row);
/* Raises the first offset of an open transaction, and keeps the open ones in order. */
void esk_participants_begin_later(struct esk_participants *participants, uint64_t producer_id,
                                  uint64_t first_offset);
/* Forgets a producer that has a row. */
void esk_participants_remove(struct esk_participants *participants, uint64_t producer_id);
