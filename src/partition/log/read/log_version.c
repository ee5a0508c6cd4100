/* SPDX-License-Identifier: Apache-2.0 */
/* Decides whether a batch that a reader has cached may still be served. */
#include "partition/log_version.h"

#include "partition/log/raft/raft.h"
#include "partition/log/read/segment_read_private.h"
#include "partition/transactions.h"

uint64_t esk_partition_log_version(struct esk_partition *partition) {
    eski_assert_in_loop(partition->shard);
    if (!eski_is_serving(partition) || esk_raft_group_is_lost(partition->group) ||
        eski_awaits_snapshot(partition)) {
        return 0;
    }
    if (partition->log_version == 0) {
        partition->log_version = ++partition->shard->last_log_version;
    }
    return partition->log_version;
}

bool esk_partition_read_cached(struct esk_partition *partition, struct esk_read *read,
                               struct esk_block *batch) {
    struct esk_batch_header header;
    ESK_ASSERT(esk_batch_parse(esk_slice(batch->data, batch->size), &header, nullptr) == ESK_OK);
    read->partition = partition;
    read->start_offset = partition->log_start;
    read->high_watermark = eski_read_end(read);
    read->next_offset = esk_batch_end_offset(&header);
    read->is_backlog = read->next_offset < read->high_watermark;
    if (read->offset < read->start_offset || read->next_offset > read->high_watermark ||
        (read->committed_only &&
         esk_aborted_has_batch(esk_partition_aborted(partition), &header))) {
        return false;
    }
    read->parts = esk_alloc(sizeof *read->parts);
    read->parts[0] = (struct esk_read_part){esk_block_retain(batch), 0, batch->size};
    read->part_count = read->part_capacity = 1;
    partition->records_out += (uint64_t)header.record_count;
    partition->bytes_out += batch->size;
    eski_batch_cache_note_read(partition);
    return true;
}
