/* SPDX-License-Identifier: Apache-2.0 */
/* Limits the batches that this node has proposed and that are not committed yet. Only other nodes
 * can free their room in the ballast and the journal, and those nodes need room here for their own
 * proposals. If every node filled that room with its own entries, no entry would ever commit.
 *
 * Proposals may therefore take a quarter of the ballast and of each journal, and exceed that by one
 * batch. Small batches may take half, so that a burst does not delay a service. Entries without a
 * batch and markers never wait here. admission.c defines the queues. */
#include "partition/log/raft/raft.h"

#include "base/min_max.h"
#include "base/mutation.h"
#include "storage/space/ballast.h"

#define SMALL_BATCH_BYTES_MAX (64u << 10)
#define BALLAST_EIGHTHS 2

bool eski_proposal_fits(struct esk_partition *partition, uint64_t bytes) {
    struct esk_log_shard *shard = partition->shard;
    const uint64_t factor = bytes <= SMALL_BATCH_BYTES_MAX ? 2 : 1;
    bool fits =
        shard->replicas.proposed_bytes < factor * (shard->options.journal.held_bytes_max / 4) &&
        esk_ballast_proposed_eighths(shard->options.storage->ballast) < factor * BALLAST_EIGHTHS;
    fits |= ESK_MUTATED(OPEN_ENTRIES_UNBOUNDED);
    fits |= ESK_MUTATED(PROPOSALS_UNBOUNDED);
    if (fits || ESK_MUTATED(FOLLOWER_OVERDRAWS)) {
        return true;
    }
    if (esk_list_empty(&partition->replica->proposer)) {
        esk_list_append(&shard->replicas.proposers, &partition->replica->proposer);
    }
    return false;
}

void eski_proposals_add(struct esk_log_shard *shard, uint64_t bytes) {
    shard->replicas.proposed_bytes += bytes;
    esk_ballast_count_proposed(shard->options.storage->ballast, (int64_t)bytes);
}

/* Groups that wait for the proposals of other shards go on at their next tick. */
void eski_proposals_remove(struct esk_log_shard *shard, uint64_t bytes) {
    struct esk_link *link;
    shard->replicas.proposed_bytes -= bytes;
    esk_ballast_count_proposed(shard->options.storage->ballast, -(int64_t)bytes);
    while (bytes > 0 && (link = esk_list_first(&shard->replicas.proposers)) != NULL) {
        struct eski_replica *replica = ESK_CONTAINER(link, struct eski_replica, proposer);
        const struct esk_link *first = esk_list_first(&replica->queue);
        const struct esk_block *block =
            first != NULL ? ESK_CONTAINER(first, struct esk_submit, link)->block : NULL;
        esk_list_remove(link);
        if (block != NULL) {
            bytes -= ESK_MIN(bytes, block->size);
            eski_partition_mark_ready(replica->partition);
        }
    }
}
