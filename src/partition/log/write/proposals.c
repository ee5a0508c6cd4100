/* SPDX-License-Identifier: Apache-2.0 */
/* Limits the entries that this node has proposed and that are not committed yet. Only other nodes
 * can free their room in the ballast and the journal, and those nodes need room here for their own
 * proposals. If every node filled that room with its own entries, no entry would ever commit.
 *
 * Proposed batches may therefore take a quarter of the ballast and of each journal, and exceed that
 * by one batch. Small batches may take half, so that a burst does not delay a service. A batch also
 * needs the grants of a majority (storage/space/room_grants.h), because a batch that the followers
 * have no room for would block its group. Entries without a batch and markers wait only for the
 * size of their group's and their shard's uncommitted entries. admission.h defines the queues.
 *
 * While a group's majority is dead or full, the group proposes no batch, and its batches do not
 * count. They would otherwise stop the groups whose replicas are on healthy nodes. */
#include "partition/log/raft/raft.h"

#include "base/min_max.h"
#include "base/mutation.h"
#include "storage/space/ballast.h"

#define SMALL_BATCH_BYTES_MAX (64u << 10)
#define BALLAST_EIGHTHS 2

static struct esk_room_grants *grants_of(const struct esk_partition *partition) {
    return esk_account_grants(partition->shard->options.storage->account);
}

uint64_t eski_shard_open_bytes_max(const struct esk_log_shard *shard) {
    return ESK_MIN(shard->options.journal.held_bytes_max / 4, shard->options.tail_bytes_max / 2);
}

static bool takes_batches(const struct esk_partition *partition, uint64_t replica) {
    const struct esk_node_health health = eski_replica_health(partition->shard, replica);
    return replica == partition->replica->id || (health.is_alive && !health.is_full);
}

/* Returns whether the grants of a majority pass the test for a batch of `bytes`. */
static bool majority_grants(const struct esk_partition *partition, uint64_t bytes,
                            bool (*test)(struct esk_room_grants *grants, uint32_t node,
                                         uint64_t bytes, uint64_t claimed_bytes)) {
    const struct eski_replica *replica = partition->replica;
    const uint64_t claimed_bytes = eski_claims_of_followers(partition);
    uint32_t places = 0;
    bytes += eski_claims_first_files(partition).bytes;
    for (uint32_t i = 0; i < replica->peer_count; i++) {
        const uint64_t id = replica->peers[i].replica;
        const bool passes = id == replica->id || (takes_batches(partition, id) &&
                                                  test(grants_of(partition), esk_replica_node(id),
                                                       bytes, claimed_bytes));
        places |= (uint32_t)passes << i;
    }
    return eski_peers_are_majority(replica, places);
}

bool eski_proposal_is_too_large(const struct esk_submit *submit) {
    const struct esk_partition *partition = submit->partition;
    return partition->replica != nullptr && !ESK_MUTATED(FOLLOWER_OVERDRAWS) &&
           !majority_grants(partition, submit->block->size, esk_room_grants_fit) &&
           eski_majority_passes(partition, takes_batches);
}

static bool may_propose_batch(const struct esk_partition *partition, uint64_t bytes) {
    const struct esk_log_shard *shard = partition->shard;
    const uint64_t factor = bytes <= SMALL_BATCH_BYTES_MAX ? 2 : 1;
    if (ESK_MUTATED(PROPOSALS_UNBOUNDED) || ESK_MUTATED(FOLLOWER_OVERDRAWS)) {
        return true;
    }
    return shard->replicas.proposed_bytes < factor * (shard->options.journal.held_bytes_max / 4) &&
           esk_ballast_proposed_eighths(shard->options.storage->ballast) <
               factor * BALLAST_EIGHTHS &&
           majority_grants(partition, bytes, esk_room_grants_allow);
}

enum eski_proposal_verdict eski_proposal_check(const struct esk_submit *submit) {
    const struct esk_partition *partition = submit->partition;
    const struct esk_log_shard *shard = partition->shard;
    const uint64_t shard_max = eski_shard_open_bytes_max(shard);
    const uint64_t open_bytes = partition->replica->backlog.open_bytes;
    const uint64_t bytes = submit->block != nullptr ? submit->block->size : 0;
    if (partition->replica->transferee != 0 || !eski_majority_lives(partition)) {
        return ESKI_PROPOSAL_AWAITS_GROUP;
    }
    /* A batch that will be refused does not wait for its turn. */
    if (eski_majority_cannot_store(submit) || ESK_MUTATED(OPEN_ENTRIES_UNBOUNDED)) {
        return ESKI_PROPOSAL_FITS;
    }
    /* A group without uncommitted entries may always propose one. */
    if (open_bytes > 0 && (open_bytes + bytes >= ESK_MIN(shard_max / 4, ESKI_OPEN_BYTES_MAX) ||
                           shard->replicas.open_bytes >= shard_max)) {
        return ESKI_PROPOSAL_AWAITS_GROUP;
    }
    bool is_limited = esk_entry_has_batch(submit->kind) && !eski_submit_is_marker(submit);
    return !is_limited || may_propose_batch(partition, bytes) ? ESKI_PROPOSAL_FITS
                                                              : ESKI_PROPOSAL_AWAITS_NODE;
}

static void count_for_peers(const struct eski_replica *replica, uint64_t bytes,
                            void (*count)(struct esk_room_grants *grants, uint32_t node,
                                          uint64_t bytes)) {
    for (uint32_t i = 0; i < replica->peer_count && bytes > 0; i++) {
        if (replica->peers[i].replica != replica->id) {
            count(grants_of(replica->partition), esk_replica_node(replica->peers[i].replica),
                  bytes);
        }
    }
}

static void count_for_node(const struct eski_replica *replica, int64_t bytes) {
    struct esk_log_shard *shard = replica->partition->shard;
    shard->replicas.proposed_bytes += (uint64_t)bytes;
    esk_ballast_count_proposed(shard->options.storage->ballast, bytes);
    if (bytes < 0) {
        eski_admission_wake(shard);
    }
}

void eski_proposals_recount(struct eski_replica *replica) {
    const bool is_blocked =
        replica->proposed_bytes > 0 && !eski_majority_passes(replica->partition, takes_batches);
    const uint64_t bytes = is_blocked ? 0 : replica->proposed_bytes;
    if (bytes != replica->counted_bytes) {
        count_for_node(replica, (int64_t)bytes - (int64_t)replica->counted_bytes);
        replica->counted_bytes = bytes;
    }
}

void eski_proposals_add(struct eski_replica *replica, uint64_t bytes) {
    replica->proposed_bytes += bytes;
    eski_proposals_recount(replica);
    replica->granted_bytes += bytes;
    count_for_peers(replica, bytes, esk_room_grants_open);
}

void eski_proposals_remove(struct eski_replica *replica, uint64_t bytes) {
    replica->proposed_bytes -= bytes;
    eski_proposals_close_grants(replica, bytes);
    eski_proposals_recount(replica);
}

void eski_proposals_close_grants(struct eski_replica *replica, uint64_t bytes_max) {
    uint64_t bytes = ESK_MIN(bytes_max, replica->granted_bytes);
    replica->granted_bytes -= bytes;
    count_for_peers(replica, bytes, esk_room_grants_close);
}
