/* SPDX-License-Identifier: Apache-2.0 */
/* The receipts on which write caching relies (log/raft/early_responses.c). With a *receipt*, a
 * follower says that its Raft log in memory has the leader's entries up to an index, in the
 * leader's term, and that it has reserved space for them.
 *
 * A receipt promises nothing durable, so Raft never sees it: it is no match index, and a follower
 * that has lost such entries is not a lost replica. It lapses when the term changes, and when the
 * follower's node restarts, stalls or is disconnected. A lost receipt only delays a response until
 * the commit. */
#include "partition/replication/replication_private.h"
#include "partition/write_caching.h"

#include "base/min_max.h"
#include "base/mutation.h"

/* Entries that the leader has asked a full follower to store have no reserved space. */
static bool has_reserved_space(const struct esk_partition *partition) {
    return partition->replica->overdraw_index <= partition->durable_index;
}

void eski_receipt_send(struct esk_partition *partition, const struct esk_raft_message *append) {
    const uint64_t index = append->index + append->count;
    if (!eski_partition_caches_writes(partition) || index <= append->commit_index ||
        append->term != esk_raft_group_term(partition->group) ||
        partition->replica->install != nullptr || esk_raft_group_is_lost(partition->group) ||
        !has_reserved_space(partition)) {
        return;
    }
    struct eski_replica_message receipt = {.kind = ESKI_REPLICA_RECEIPT,
                                           .last_index = index,
                                           .session = partition->shard->options.start};
    eski_replica_message_send(partition, append->from, &receipt, nullptr);
}

void eski_receipt_receive(struct esk_partition *partition,
                          const struct eski_replica_message *message) {
    struct eski_replica_peer *peer = eski_replica_peer_find(partition->replica, message->raft.from);
    const uint64_t term = esk_raft_group_term(partition->group);
    if (peer == nullptr || !eski_is_leading(partition) ||
        (message->raft.term != term && !ESK_MUTATED(RECEIPT_OUTLIVES_TERM)) ||
        (message->session != eski_replica_health(partition->shard, peer->replica).start &&
         !ESK_MUTATED(RECEIPT_OUTLIVES_RESTART))) {
        return;
    }
    if (ESK_MUTATED(RECEIPT_AS_MATCH_INDEX)) {
        const struct esk_raft_message stored = {.kind = ESK_RAFT_APPEND_RESPONSE,
                                                .from = peer->replica,
                                                .to = message->raft.to,
                                                .term = term,
                                                .index = message->last_index};
        esk_raft_group_receive(partition->group, &stored, nullptr);
        eski_partition_advance(partition, nullptr);
        return;
    }
    const uint64_t lapse_count = eski_receipt_lapse_count(partition->shard, peer);
    const bool continues = peer->receipt.term == term && peer->receipt.lapse_count == lapse_count;
    peer->receipt = (struct eski_receipt){
        .index = ESK_MAX(message->last_index, continues ? peer->receipt.index : 0),
        .term = term,
        .lapse_count = lapse_count,
    };
    eski_early_responses_send(partition);
}

void esk_log_shard_void_receipts(struct esk_log_shard *shard, uint32_t node) {
    eski_assert_in_loop(shard);
    for (size_t i = 0; i < shard->replicas.node_count; i++) {
        shard->replicas.nodes[i].lapse_count += shard->replicas.nodes[i].node == node;
    }
}
