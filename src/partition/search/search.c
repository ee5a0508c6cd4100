/* SPDX-License-Identifier: Apache-2.0 */
/* Starts a search of the requested kind. */
#include "partition/search/job_private.h"

void esk_partition_search(struct esk_partition *partition, struct esk_search *search) {
    eski_assert_in_loop(partition->shard);
    ESK_ASSERT(partition->machine == nullptr);
    search->is_found = false;
    search->offset = partition->next_offset;
    search->timestamp_ms = -1;
    search->leader_epoch = esk_partition_leader_epoch(partition);
    if (search->kind == ESK_SEARCH_EPOCH_END) {
        eski_search_by_epoch(partition, search);
    } else if (search->kind == ESK_SEARCH_LOCAL_START) {
        eski_search_local_start(partition, search);
    } else {
        eski_search_by_time(partition, search);
    }
}
