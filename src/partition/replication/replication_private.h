/* SPDX-License-Identifier: Apache-2.0 */
/* The internal interfaces of replication, which scheduler.c drives in two ways. The process_ready
 * functions run at the end of an event loop iteration in which the partition was marked ready. The
 * tick functions run from a timer while the replica is awake, and return false if they need no
 * further ticks. A caller that passes a partition must hold a reference to it. */
#pragma once

#include "partition/replication/replica_message.h"
#include "partition/replication/replication.h"

/* A shard's scratch space for the message being decoded and the message being encoded. */
struct eski_message_scratch {
    struct esk_entry arrived[ESK_RAFT_ENTRIES_MAX];
    struct esk_entry leaving[ESK_RAFT_ENTRIES_MAX];
    struct esk_frame_part parts[ESK_RAFT_ENTRIES_MAX];
    struct esk_buffer head;
};

/* A copy of the Raft group's member list. */
struct eski_members {
    struct esk_raft_member all[ESK_REPLICAS_MAX];
    size_t count;
};

static inline void eski_members_get(const struct esk_partition *partition,
                                    struct eski_members *members) {
    members->count = esk_raft_group_replicas(partition->group, members->all, ESK_REPLICAS_MAX);
}

static inline uint64_t eski_now_ns(const struct esk_partition *partition) {
    return esk_loop_now_ns(partition->shard->loop);
}

static inline bool eski_is_elected(const struct esk_partition *partition) {
    return esk_raft_group_role(partition->group) == ESK_ROLE_LEADER;
}

/* Returns the last Raft index that the leader can no longer send from its backlog; a follower that
 * lacks it needs a snapshot. The result is at least 1, because no entry holds the initial
 * configuration for a joining replica. */
static inline uint64_t eski_forgotten_index(const struct esk_partition *partition) {
    uint64_t index = partition->replica->backlog.before_index;
    return index > 0 ? index : 1;
}

/* --- send.c: sending replica messages --- */

struct eski_message_scratch *eski_message_scratch_obtain(struct esk_log_shard *shard);
/* Sends `message` after filling in its sender, receiver and term. `part` is a payload or nullptr.
 */
void eski_replica_message_send(struct esk_partition *partition, uint64_t to,
                               struct eski_replica_message *message,
                               const struct esk_frame_part *part);
/* Sends all messages that the Raft group has ready. */
void eski_raft_messages_send(struct esk_partition *partition);
/* Sends an append with its entries from the backlog. Returns false unless all were sent. */
bool eski_append_send(struct esk_partition *partition, struct eski_replica_peer *peer,
                      const struct esk_raft_message *append);
/* Uses up `bytes` of what may be sent to `peer` outside the link's window, or all that is left. */
void eski_peer_cover(const struct eski_replica *replica, struct eski_replica_peer *peer,
                     uint64_t bytes);

/* --- receive.c: handling replica messages --- */

/* Makes the node report for a short time that it catches up, so that no leadership returns. */
void eski_catch_up_expect_more(struct esk_log_shard *shard);

/* --- receipts.c: what followers have in memory, for write caching --- */

/* Sends a receipt if the topic needs one. The Raft log must have the append's last entry. */
void eski_receipt_send(struct esk_partition *partition, const struct esk_raft_message *append);
void eski_receipt_receive(struct esk_partition *partition,
                          const struct eski_replica_message *message);

/* --- entry_sender.c: catching up by entries --- */

/* Returns true if a sender takes over the append, and false if the caller must send it. */
bool eski_entry_sender_take(struct esk_partition *partition, const struct eski_replica_peer *peer,
                            const struct esk_raft_message *append);
/* Handles the response to an append, before the Raft group receives it. */
void eski_entry_sender_on_response(struct esk_partition *partition,
                                   const struct esk_raft_message *response);
void eski_entry_senders_process_ready(struct eski_replica *replica);
void eski_entry_senders_end(struct eski_replica *replica);
/* Frees the senders without using the loop, as when their shard is destroyed. */
void eski_entry_senders_destroy(struct eski_replica *replica);

/* --- term_ends.c: committing the entries of a follower that has refused a snapshot --- */

void eski_term_ends_send(struct esk_partition *partition, struct eski_replica_peer *peer);
/* If `append` names the end of a term, moves it back to the follower's last entry of that term. */
void eski_term_end_fit(const struct esk_partition *partition, struct esk_raft_message *append);

/* --- leader.c: the leader's heartbeats and snapshot offers --- */

void eski_leader_receive(struct esk_partition *partition,
                         const struct eski_replica_message *message);
void eski_leader_process_ready(struct esk_partition *partition);
/* Schedules an immediate heartbeat for a lagging replica on `node`, because messages sent while
 * that node was down are lost. */
void eski_leader_on_node_up(struct esk_partition *partition, uint32_t node);
bool eski_leader_tick(struct esk_partition *partition);

/* --- waits.c: counting the replicas that make no progress --- */

void eski_waits_tick(struct esk_partition *partition);
void eski_waits_end(struct esk_partition *partition);

/* --- follower_reads.c: followers that serve consumers --- */

/* Makes the leader tell `peer` the commit index now, and after each commit for some time. */
void eski_follower_subscribe(struct esk_partition *partition, struct eski_replica_peer *peer);
/* Makes the fetches that wait at this follower check again whether it may serve them. */
void eski_follower_reads_interrupt(struct esk_partition *partition);

/* --- membership.c: membership changes and the progress of members --- */

void eski_members_process_ready(struct esk_partition *partition);
bool eski_members_tick(struct esk_partition *partition);
bool eski_member_is_in_sync(const struct esk_partition *partition,
                            const struct esk_raft_member *member);

/* --- leadership_transfer.c: transferring leadership --- */

/* Returns true if this leader is shutting down, is being removed, has a full disk, or is slow and
 * has a sound successor. */
bool eski_leadership_transfer_is_needed(const struct esk_partition *partition);
/* Continues or cancels the transfer in progress. */
void eski_leadership_transfer_advance(struct esk_partition *partition);
/* Returns true if a shard that is shutting down must wait for this partition's leadership
 * transfer. */
bool eski_leadership_transfer_is_pending(const struct esk_partition *partition);

/* --- election.c: deciding when to campaign --- */

/* Updates the election state from a message, before the Raft group receives the message. */
void eski_election_receive(struct esk_partition *partition,
                           const struct eski_replica_message *message);
void eski_election_drop_leader(struct esk_partition *partition);
void eski_election_process_ready(struct esk_partition *partition);
bool eski_election_tick(struct esk_partition *partition);

/* --- full_majority.c: unblocking entries that a majority has no room for --- */

/* Notes the voters that block this leader's last entries, and raises the log start for them.
 * Returns true while the entries wait for a voter that is full or needs a snapshot. */
bool eski_full_majority_tick(struct esk_partition *partition);
/* Handles DISK_FULL and OVERDRAW. */
void eski_full_majority_receive(struct esk_partition *partition,
                                const struct eski_replica_message *message);

/* --- lost.c: detecting a replica whose committed entries the leader lacks --- */

/* Checks an incoming message before any other handler does. Returns true if the message shows that
 * a replica has committed entries that the leader lacks; the caller then drops the message. */
bool eski_contradiction_receive(struct esk_partition *partition,
                                const struct eski_replica_message *message,
                                const struct esk_entry *entries);
/* --- election_pacing.c: limiting a shard's concurrent elections --- */

/* Registers the campaign of a leaderless replica whose campaign_ns was just set. `rank` is the
 * number of voters that campaign before this replica. `cause` is used only if the rank is 0. */
void eski_pacing_plan(struct esk_partition *partition, enum eski_campaign_cause cause,
                      uint64_t rank);
void eski_pacing_record_tick(struct esk_log_shard *shard, uint64_t late_ns);
/* Removes the replica from pacing. Safe to call if no campaign was planned. */
void eski_pacing_end(struct esk_partition *partition);
/* Decides whether a due campaign may start. On true, the replica holds a slot until its next
 * campaign is due. On false, the replica is either marked ready when it gets a slot, or calls again
 * once it is no longer held back. */
bool eski_pacing_admit(struct esk_partition *partition);
/* Gives up an unneeded slot among the shard's concurrent campaigns. */
void eski_pacing_yield(struct esk_partition *partition);
bool eski_pacing_holds_back(const struct esk_partition *partition);
/* Returns the extra time, under load, that a campaign is given before it is repeated. */
uint64_t eski_pacing_retry_ns(const struct esk_partition *partition);

/* --- cleaned_offsets.c: tracking how far all replicas have compacted --- */

void eski_cleaned_receive(struct esk_partition *partition,
                          const struct eski_replica_message *message);
void eski_cleaned_process_ready(struct esk_partition *partition);

/* --- snapshot_sender.c: the leader's side of snapshot installation --- */

struct eski_snapshot_progress {
    uint64_t index; /* The snapshot's index; 0 if no snapshot is being sent. */
    uint64_t copied_bytes, bytes;
};
struct eski_snapshot_progress eski_snapshot_sender_progress(const struct eski_replica *replica,
                                                            uint64_t to);
/* Handles a PULL or a WINDOW. */
void eski_snapshot_sender_on_pull(struct esk_partition *partition,
                                  const struct eski_replica_message *pull);
/* Handles replica `to` reporting damage, by submitting the segments in flight for repair. */
void eski_snapshot_sender_on_damage(struct esk_partition *partition, uint64_t to);
/* Ends the snapshot transfers that are complete or abandoned, or every transfer if `all` is set. */
void eski_snapshot_senders_sweep(struct esk_partition *partition, bool all);
/* Asks the node's replication throttle for up to `bytes` of a snapshot's batches. Returns false if
 * this replica is not throttled. */
bool eski_throttle_ask(const struct esk_partition *partition, bool is_leader, uint32_t bytes,
                       struct esk_copy_grant *grant);
/* Returns true if clients wrote to this node within the last second. */
bool eski_node_is_busy(const struct esk_log_shard *shard);

/* --- install_snapshot.c: the follower's side of snapshot installation --- */

void eski_install_snapshot_receive(struct esk_partition *partition,
                                   const struct eski_replica_message *message);
/* Aborts an installation if the leader or term has changed, the partition was removed, or the shard
 * is stopping. */
void eski_install_snapshot_abort_if_stale(struct esk_partition *partition);
/* Frees an installation without finishing it, as when its shard is destroyed. */
void eski_install_snapshot_destroy(struct eski_install_snapshot *install);

/* Completes the min.insync.replicas waits whose outcome is known (min_in_sync.c). Returns true if
 * any wait remains. */
bool eski_in_sync_waits_poll(struct esk_partition *partition);
/* Returns true if writes wait for a voter to catch up, for a majority or for min.insync.replicas.
 */
bool eski_writes_await_catch_up(const struct esk_partition *partition);

/* --- trimmed_records.c --- */

/* Takes the next step to delete the records below the leader's log start. Call it for each of the
 * leader's messages. */
void eski_trimmed_records_drop(struct esk_partition *partition, uint64_t log_start);
/* Returns whether the follower's next records are trimmed, and a snapshot would leave them out. */
bool eski_trimmed_records_follow(const struct esk_partition *partition, uint64_t log_start);
/* On the leader: returns whether a follower whose log ends at `index` may lack an entry that
 * releases uploaded segments. If the follower has no room for the batches before that entry, it
 * needs a snapshot that replaces its files. */
bool eski_follower_may_lack_release(const struct esk_partition *partition, uint64_t index);
