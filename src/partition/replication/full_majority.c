/* SPDX-License-Identifier: Apache-2.0 */
/* Frees a group whose log ends in entries that a majority has no room for. The leader appended them
 * before it learned that the disks were full. They block every later entry, including the trims and
 * membership changes that would free those disks.
 *
 * No leader may remove entries from its own log. The leader therefore resigns and abstains from the
 * election. The full voters elect one of themselves, and the first entry of the new term replaces
 * the blocked entries. That is an ordinary election, so no committed entry can be lost, and the
 * other voters may run any release. The new leader then transfers the leadership to a node with
 * room, which refuses batches (log/write/admission.c). */
#include "partition/replication/replication_private.h"

#include "base/time_units.h"
#include "partition/log/name.h"

#define BLOCKED_NS ESK_NS_PER_S /* How long nothing must have been committed. */
/* With five voters, the successor may hold some of the entries too, and resign in turn. */
#define ABSTENTION_NS (10 * ESK_NS_PER_S)

static bool is_full_and_behind(const struct esk_partition *partition, uint64_t replica) {
    const struct esk_node_health health = eski_replica_health(partition->shard, replica);
    struct eski_members members;
    if (replica == partition->replica->id || !health.is_alive || !health.is_full) {
        return false;
    }
    eski_members_get(partition, &members);
    for (size_t i = 0; i < members.count; i++) {
        if (members.all[i].id == replica) {
            return members.all[i].match_index < esk_raft_group_last_index(partition->group);
        }
    }
    return false;
}

bool eski_full_majority_tick(struct esk_partition *partition) {
    struct eski_replica *replica = partition->replica;
    uint64_t now_ns = eski_now_ns(partition);
    if (!eski_is_elected(partition) || !eski_majority_passes(partition, is_full_and_behind)) {
        replica->blocked_since_ns = 0;
        return false;
    }
    if (replica->blocked_since_ns == 0 || replica->blocked_index != partition->applied_index) {
        replica->blocked_since_ns = now_ns;
        replica->blocked_index = partition->applied_index;
    } else if (now_ns >= replica->blocked_since_ns + BLOCKED_NS) {
        const struct eski_partition_name name =
            eski_partition_name(partition->shard, partition->group_id);
        ESK_LOG(partition->shard->options.log, ESK_LOG_INFO, "leader-resigns",
                "a majority has no room for the last entries, so this leader resigns and lets its "
                "successor drop them; they were never acknowledged",
                esk_field_text("topic", name.topic), esk_field_u64("partition", name.partition));
        replica->blocked_since_ns = 0;
        replica->abstains_until_ns = now_ns + ABSTENTION_NS;
        eski_election_drop_leader(partition);
    }
    return true;
}

bool eski_full_majority_abstains(const struct esk_partition *partition) {
    return eski_now_ns(partition) < partition->replica->abstains_until_ns &&
           partition->applied_index == partition->replica->blocked_index;
}
