/* SPDX-License-Identifier: Apache-2.0 */
/* Serves a client read that hits damage from another copy of those batches, after which the read
 * continues in this replica's files. The read does not wait for the repair, which may be slow or
 * lack disk space. */
#include "partition/repair/repair_private.h"

#include <stdlib.h>

struct read_through {
    struct eski_repair_read remote;
    struct esk_read *read;
};

static void remote_done(struct eski_repair_read *remote, enum esk_err err) {
    struct read_through *through = ESK_CONTAINER(remote, struct read_through, remote);
    struct esk_read *read = through->read;
    struct esk_log_shard *shard = remote->partition->shard;
    if (err == ESK_OK) {
        esk_counter_add(&shard->metrics.remote_reads, 1);
        if (remote->batches->size > 0) {
            eski_read_add_block(read, remote->batches);
        } else {
            read->next_offset = remote->next_offset;
        }
        read->error = (struct esk_error){0};
        eski_read_later(&shard->reads.queue, read);
    } else if (eski_is_removed(remote->partition)) {
        eski_read_finish(read, ESK_ERR_NOT_FOUND);
    } else {
        /* An I/O error does not prove that the stored bytes are corrupt. */
        eski_read_finish(read, read->error.code == ESK_ERR_IO ? ESK_ERR_IO : ESK_ERR_CORRUPT);
    }
    esk_block_release(remote->batches);
    free(through);
}

bool eski_read_other_copy(struct esk_read *read) {
    struct esk_partition *partition = read->partition;
    if (eski_is_removed(partition) || eski_cleaning_is_stopping(partition->shard) ||
        !eski_has_other_copy(partition, read->next_offset)) {
        return false;
    }
    struct read_through *through = esk_alloc_zeroed(1, sizeof(*through));
    through->read = read;
    through->remote.partition = partition;
    through->remote.offset = read->next_offset;
    through->remote.end_offset = eski_segment_at(partition, read->next_offset)->end_offset;
    through->remote.may_use_remote = true;
    through->remote.done = remote_done;
    eski_repair_read_begin(&through->remote);
    return true;
}
