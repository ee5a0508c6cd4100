/* SPDX-License-Identifier: Apache-2.0 */
/* Tracks the offset up to which all replicas have compacted. Each replica compacts independently,
 * so followers report their progress and the leader announces the minimum over all members,
 * including dead members. The announcement stays true forever, because all later files derive from
 * the members' files. Two operations wait for this offset:
 * - Removing a tombstone. A read of a damaged segment mixes records from two replicas, and must not
 *   get a value from one replica when the other has already removed its tombstone.
 * - Forgetting an aborted transaction, because a snapshot gives a replica the aborted ranges of
 *   another replica. Objects in tiered storage keep aborted records, so a partition with such
 *   objects never forgets aborted transactions.
 *
 * Installing a snapshot can set a follower's compaction back to its leader's. A report therefore
 * counts only in its own term, and only if the sender had applied every snapshot index that this
 * leader has sent. Nothing is persisted; later compaction passes repeat lost reports. */
#include "partition/replication/replication_private.h"

#include "base/min_max.h"
#include "base/mutation.h"

static struct eski_cleaned_report own_report(const struct esk_partition *partition) {
    bool is_known = partition->cleaned.is_known && partition->replica->install == nullptr;
    return (struct eski_cleaned_report){.offset = is_known ? partition->cleaned.offset : 0,
                                        .has_remote_objects =
                                            partition->producers.manifest != nullptr};
}

static void send_cleaned(struct esk_partition *partition, uint64_t to,
                         struct eski_cleaned_report report) {
    struct eski_replica_message message = {.kind = ESKI_REPLICA_COMPACTED,
                                           .applied_index = partition->applied_index,
                                           .cleaned_offset = report.offset,
                                           .cleaned_offset_wanted =
                                               partition->cleaned.offset_wanted,
                                           .has_remote_objects = report.has_remote_objects};
    bool has_news = report.offset > 0 || partition->cleaned.offset_wanted > 0;
    if (to != 0 && to != partition->replica->id && has_news) {
        eski_replica_message_send(partition, to, &message, nullptr);
    }
}

static struct eski_cleaned_report least_report(const struct esk_partition *partition) {
    const struct eski_replica *replica = partition->replica;
    struct eski_cleaned_report least = own_report(partition);
    for (uint32_t i = 0; i < replica->peer_count; i++) {
        const struct eski_cleaned_report *report = &replica->peers[i].cleaned;
        uint64_t id = replica->peers[i].replica;
        if (id == replica->id || (ESK_MUTATED(DEAD_REPLICA_COMPACTED) &&
                                  !eski_replica_health(partition->shard, id).is_alive)) {
            continue;
        }
        if (report->term != esk_raft_group_term(partition->group) ||
            report->applied_index < replica->sent_snapshot_index) {
            return (struct eski_cleaned_report){0};
        }
        least.offset = ESK_MIN(report->offset, least.offset);
        least.has_remote_objects |= report->has_remote_objects;
    }
    return least;
}

static void record_all_cleaned(struct esk_partition *partition, struct eski_cleaned_report least) {
    if (least.offset > partition->replica->all_cleaned_offset) {
        partition->replica->all_cleaned_offset = least.offset;
    }
    if (!least.has_remote_objects) {
        eski_producers_trim_aborted(&partition->producers, least.offset);
    }
}

void eski_cleaned_process_ready(struct esk_partition *partition) {
    struct eski_replica *replica = partition->replica;
    if (!replica->has_cleaned_news) {
        return;
    }
    replica->has_cleaned_news = false;
    if (!eski_is_leading(partition)) {
        send_cleaned(partition, esk_raft_group_leader_replica(partition->group),
                     own_report(partition));
        return;
    }
    struct eski_cleaned_report least = least_report(partition);
    record_all_cleaned(partition, least);
    for (uint32_t i = 0; i < replica->peer_count; i++) {
        send_cleaned(partition, replica->peers[i].replica, least);
    }
}

void eski_cleaned_receive(struct esk_partition *partition,
                          const struct eski_replica_message *message) {
    const struct esk_raft_message *raft = &message->raft;
    struct eski_replica_peer *peer = eski_replica_peer_find(partition->replica, raft->from);
    if (peer == nullptr || raft->term != esk_raft_group_term(partition->group)) {
        return;
    }
    const struct eski_cleaned_report report = {raft->term, message->applied_index,
                                               message->cleaned_offset,
                                               message->has_remote_objects != 0};
    if (message->cleaned_offset_wanted > partition->cleaned.offset_wanted) {
        partition->cleaned.offset_wanted = message->cleaned_offset_wanted;
    }
    if (eski_is_elected(partition)) {
        peer->cleaned = report;
        partition->replica->has_cleaned_news = true;
    } else if (raft->from == esk_raft_group_leader_replica(partition->group)) {
        record_all_cleaned(partition, report);
    }
}
