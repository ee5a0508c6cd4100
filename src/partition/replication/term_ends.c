/* SPDX-License-Identifier: Apache-2.0 */
/* Tells a follower that has refused a damaged snapshot which of its entries are committed. They may
 * hold the last intact copy of the damaged records, but serve repairs only once they are applied.
 * Raft cannot commit them, because it forgets the terms of the entries that the leader has dropped.
 *
 * The leader sends an empty append after the last applied entry of each term that it remembers. If
 * entry 89 of term 5 is committed, so is every entry of term 5 with a lower index: one leader wrote
 * both, and a leader only appends (Raft thesis, 3.5). Raft checks these appends like any others.
 *
 * Lost appends are sent again after the next refusal. Entries of a term that no leader remembers
 * stay unapplied, and are set aside (own_records.c). */
#include "partition/replication/replication_private.h"

#include "base/min_max.h"

void eski_term_ends_send(struct esk_partition *partition, struct eski_replica_peer *peer) {
    const struct eski_term_end *ends = partition->replica->backlog.term_ends;
    for (size_t i = 0; i < ESKI_TERM_ENDS && ends[i].term != 0; i++) {
        const struct esk_raft_message append = {
            .kind = ESK_RAFT_APPEND,
            .from = partition->replica->id,
            .to = peer->replica,
            .term = esk_raft_group_term(partition->group),
            .index = ends[i].index,
            .log_term = ends[i].term,
            .commit_index = ends[i].index,
        };
        (void)eski_append_send(partition, peer, &append);
    }
}

void eski_term_end_fit(const struct esk_partition *partition, struct esk_raft_message *append) {
    if (partition->replica->refused_snapshots == 0 || append->kind != ESK_RAFT_APPEND ||
        append->count > 0 || append->index != append->commit_index) {
        return;
    }
    uint64_t index = ESK_MIN(append->index, esk_raft_group_last_index(partition->group));
    for (; index > esk_raft_group_commit_index(partition->group); index--) {
        const struct eski_backlog_entry *own = eski_backlog_at(&partition->replica->backlog, index);
        if (own != nullptr && own->term == append->log_term) {
            append->index = index;
            return;
        }
    }
}
