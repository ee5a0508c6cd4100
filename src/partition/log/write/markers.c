/* SPDX-License-Identifier: Apache-2.0 */
/* Writes transaction markers. A marker takes the same path as a Kafka producer's batch, so markers
 * and batches are validated in a single order. */
#include "partition/log/log.h"
#include "partition/log/raft/raft.h"
#include "partition/mirrored.h"
#include "partition/transactions.h"

void esk_partition_write_marker(struct esk_partition *partition, const struct esk_marker *marker,
                                struct esk_submit *submit) {
    ESK_ASSERT(partition->machine == nullptr);
    ESK_ASSERT(marker->serial > 0);
    /* The partition has refused the transaction's batches, so there is nothing to end. */
    if (eski_is_leading(partition) && esk_partition_is_mirrored(partition)) {
        *submit = (struct esk_submit){.partition = partition, .done = submit->done};
        eski_submit_end_confirmed(partition, submit, ESK_OK);
        return;
    }
    struct esk_block *batch = esk_marker_batch(marker, esk_wall_ms(partition->shard->platform));
    esk_marker_batch_set_serial(batch, marker->serial);
    *submit = (struct esk_submit){
        .kind = ESK_ENTRY_BATCH,
        .block = esk_block_grow(batch, batch->capacity + ESK_SEQUENCE_TRAILER_BYTES),
        .record_count = 1,
        .is_idempotent = true,
        .verification_guard.serial = marker->serial,
        .done = submit->done,
    };
    esk_partition_submit(partition, submit);
}
