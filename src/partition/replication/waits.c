/* SPDX-License-Identifier: Apache-2.0 */
/* Counts the replicas whose next entry has been waiting for long, for the stall detector and the
 * cluster's health. Waits are counted in ticks of 50 ms, which become rarer when the loop is short
 * of CPU, so that a busy node is not reported as a broken one. */
#include "partition/replication/replication_private.h"

#include "partition/log/name.h"

#define DISK_TICKS 20
#define COMMIT_TICKS 100

/* Advances or ends one wait. `total` counts the waits that have reached ticks_max. Returns true if
 * this wait has just become the only one of them. */
static bool count_wait(uint32_t *ticks, bool waits, uint32_t ticks_max, struct esk_counter *total) {
    if (!waits) {
        esk_counter_set(total, esk_counter_get(total) - (*ticks == ticks_max));
        *ticks = 0;
    } else if (*ticks < ticks_max && ++*ticks == ticks_max) {
        esk_counter_add(total, 1);
        return esk_counter_get(total) == 1;
    }
    return false;
}

/* Returns true if this replica leads a group that nothing known keeps from committing. A dead
 * majority has a health reason of its own. */
static bool should_commit(const struct esk_partition *partition) {
    return esk_partition_leader(partition) == partition->shard->options.node &&
           eski_majority_lives(partition);
}

static void log_stuck_leader(const struct esk_partition *partition, bool awaits_disk) {
    uint32_t node = partition->shard->options.node;
    const char *cause = "its disk has not stored the entry";
    struct eski_members members;
    eski_members_get(partition, &members);
    for (size_t i = 0; i < members.count && !awaits_disk; i++) {
        const struct esk_raft_member *member = &members.all[i];
        if (member->voter && member->match_index <= partition->applied_index &&
            eski_replica_health(partition->shard, member->id).is_alive) {
            node = member->node;
            cause = member->is_behind
                        ? "its replica is catching up"
                        : "it has not acknowledged the entry; check its disk and network";
        }
    }
    const struct eski_partition_name name =
        eski_partition_name(partition->shard, partition->group_id);
    ESK_LOG(partition->shard->options.log, ESK_LOG_WARN, "commits-stuck",
            "a partition has committed nothing for 5 s, because it waits for a node",
            esk_field_text("topic", name.topic), esk_field_u64("partition", name.partition),
            esk_field_u64("node", node),
            esk_field_text("name", eski_node_name(partition->shard, node)),
            esk_field_text("cause", cause));
}

/* `next` is the entry that has waited since the last tick, or nullptr. */
static void count_waits(struct esk_partition *partition, const struct eski_pending_entry *next) {
    struct esk_log_shard_metrics *metrics = &partition->shard->metrics;
    struct eski_entry_wait *wait = &partition->replica->wait;
    bool awaits_disk = next != nullptr && !next->durable;
    (void)count_wait(&wait->disk_ticks, awaits_disk, DISK_TICKS, &metrics->replicas_awaiting_disk);
    if (count_wait(&wait->commit_ticks, next != nullptr && should_commit(partition), COMMIT_TICKS,
                   &metrics->stuck_leaders)) {
        log_stuck_leader(partition, awaits_disk);
    }
    wait->applied_index = partition->applied_index;
}

void eski_waits_tick(struct esk_partition *partition) {
    bool has_advanced = partition->applied_index != partition->replica->wait.applied_index;
    count_waits(partition,
                has_advanced ? nullptr : eski_pending_at(partition, partition->unapplied));
}

void eski_waits_end(struct esk_partition *partition) {
    count_waits(partition, nullptr);
}
