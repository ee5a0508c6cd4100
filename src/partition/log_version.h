/* SPDX-License-Identifier: Apache-2.0 */
/* Support for a reader that caches batches outside the partition. The functions run in the shard's
 * event loop, and do not block. */
#pragma once

#include "partition/read.h"

/* Returns a number that changes whenever stored batches may have been replaced: by compaction, a
 * repair or a snapshot. Appends and a new log start do not change it. The shard never uses a
 * number again, even for another partition. Returns 0 if the partition cannot be read. */
uint64_t esk_partition_log_version(struct esk_partition *partition);

/* Sets the outputs of a read that has not begun, as if it had found only `batch`, and does not call
 * `done`. The batch has the records from read->offset on, and stems from the current log version.
 * The read retains it. Returns false if esk_partition_read would not return those records, because
 * they are trimmed, aborted or not yet stable. */
bool esk_partition_read_cached(struct esk_partition *partition, struct esk_read *read,
                               struct esk_block *batch);
