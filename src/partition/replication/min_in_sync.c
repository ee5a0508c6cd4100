/* SPDX-License-Identifier: Apache-2.0 */
/* Implements Kafka's min.insync.replicas. A committed entry is already on a majority of the voters,
 * so only a higher setting needs extra work. The leader then checks the number of in-sync voters
 * before a write, and delays the response until that many voters have stored the entry. The entry
 * is committed and readable in the meantime. */
#include "base/time_units.h"
#include "partition/replication/replication_private.h"

/* How long a response waits for min.insync.replicas voters before it fails with
 * ESK_ERR_OUTCOME_UNKNOWN. This limits the wait for a voter that is alive but accepts no
 * entries. */
#define WAIT_NS (10000 * ESK_NS_PER_MS)

/* The numbers of voters that are in sync and that have stored the log up to a given index. */
struct voter_counts {
    uint32_t in_sync, storing;
};

static struct voter_counts count_voters(const struct esk_partition *partition, uint64_t index) {
    struct esk_replica_progress members[ESK_REPLICAS_MAX];
    struct voter_counts counts = {0};
    size_t count = esk_partition_progress(partition, members);
    for (const struct esk_replica_progress *member = members; member < members + count; member++) {
        const struct eski_replica_peer *peer =
            eski_replica_peer_find(partition->replica, member->replica);
        counts.in_sync += member->votes && member->is_in_sync && !peer->is_full;
        counts.storing += member->votes && member->match_index >= index;
    }
    return counts;
}

uint32_t esk_partition_min_in_sync(const struct esk_partition *partition) {
    if (partition->settings.min_insync_replicas <= 1 || partition->replica == nullptr) {
        return 0;
    }
    const struct esk_configuration configuration = esk_raft_group_configuration(partition->group);
    return esk_min_in_sync_above_majority(&partition->settings,
                                          esk_configuration_voter_count(&configuration));
}

bool esk_partition_lacks_in_sync(const struct esk_partition *partition) {
    uint32_t required = esk_partition_min_in_sync(partition);
    return required > 0 && eski_is_leading(partition) && eski_majority_lives(partition) &&
           count_voters(partition, 0).in_sync < required;
}

bool eski_writes_await_catch_up(const struct esk_partition *partition) {
    const struct esk_configuration configuration = esk_raft_group_configuration(partition->group);
    uint32_t in_sync = count_voters(partition, 0).in_sync;
    return 2 * in_sync <= esk_configuration_voter_count(&configuration) ||
           in_sync < esk_partition_min_in_sync(partition);
}

void esk_partition_await_in_sync(struct esk_partition *partition, struct esk_in_sync_wait *wait) {
    eski_assert_in_loop(partition->shard);
    esk_list_init(&wait->call.link);
    if (!eski_is_leading(partition) || partition->replica == nullptr) {
        eski_read_barrier_complete(partition, &wait->call, ESK_ERR_OUTCOME_UNKNOWN);
        return;
    }
    wait->index = esk_raft_group_commit_index(partition->group);
    wait->deadline_ns = eski_now_ns(partition) + WAIT_NS;
    esk_list_append(&partition->replica->in_sync_waits, &wait->call.link);
    eski_partition_mark_ready(partition);
}

bool eski_in_sync_waits_poll(struct esk_partition *partition) {
    for (struct esk_link *link;
         (link = esk_list_first(&partition->replica->in_sync_waits)) != nullptr;) {
        struct esk_in_sync_wait *wait = ESK_CONTAINER(link, struct esk_in_sync_wait, call.link);
        const struct voter_counts counts = count_voters(partition, wait->index);
        uint32_t required = esk_partition_min_in_sync(partition);
        if (counts.storing >= required) {
            eski_read_barrier_complete(partition, &wait->call, ESK_OK);
        } else if (counts.in_sync < required) {
            eski_read_barrier_complete(partition, &wait->call, ESK_ERR_NO_QUORUM);
        } else if (eski_now_ns(partition) >= wait->deadline_ns) {
            eski_read_barrier_complete(partition, &wait->call, ESK_ERR_OUTCOME_UNKNOWN);
        } else {
            return true; /* Later waits have later indexes and deadlines. */
        }
    }
    return false;
}
