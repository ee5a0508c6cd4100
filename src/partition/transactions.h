/* SPDX-License-Identifier: Apache-2.0 */
/* The transaction state of a record partition. Functions run in the shard's event loop. The queries
 * work on any replica. */
#pragma once

#include "model/participants.h"
#include "partition/partition.h"

/* Returns the last stable offset: the first offset of the oldest open transaction, or the log end
 * if none is open. The result is never below the log start. */
uint64_t esk_partition_stable_offset(const struct esk_partition *partition);
/* These two functions return the partition's aborted transactions and its table of transactional
 * producers, borrowed for this loop iteration. */
const struct esk_aborted *esk_partition_aborted(const struct esk_partition *partition);
const struct esk_participants *esk_partition_participants(const struct esk_partition *partition);

/* Durably writes the commit or abort marker of a transaction. Writes nothing if the transaction has
 * already ended in this partition. Only `done` needs to be set in `submit`. */
void esk_partition_write_marker(struct esk_partition *partition, const struct esk_marker *marker,
                                struct esk_submit *submit);
