/* SPDX-License-Identifier: Apache-2.0 */
/* Partitions with replicas on other nodes: the callbacks that a shard needs from the cluster layer,
 * and the calls that it offers. After esk_log_shard_start's callback, all functions run in the
 * shard's loop, and none blocks. docs/internals/replication.md describes the design.
 *
 * Any replica can be read, and returns the records that it has applied. A submit may fail with:
 * - ESK_ERR_NOT_LEADER: the entry was not written. Retry at the leader, which may soon be this
 *   replica again.
 * - ESK_ERR_NO_QUORUM: the entry was not written, because no majority accepts entries.
 * - ESK_ERR_OUTCOME_UNKNOWN: the entry has an index and may still be committed. The replica has
 *   stopped leading, and leads again only after the entry is applied or truncated. */
#pragma once

#include "model/cluster_time.h"
#include "partition/shard.h"
#include "platform/network.h"

/* --- Callbacks from the shard to the cluster layer (esk_log_shard_options.peers) --- */

/* A share of a node's replication throttle: `bytes` may be copied after wait_ns. If `bytes` is 0,
 * the throttle is exhausted, and the replica asks again later. */
struct esk_copy_grant {
    uint32_t bytes;
    uint64_t wait_ns;
};

/* `context` is esk_log_shard_options.peers_context. All callbacks except `send` and `throttle` run
 * in a mail of their own, and may call any function of the shard. */
struct esk_peer_ops {
    /* Sends `head` and `parts`, which are borrowed, as one message to esk_log_shard_receive of the
     * shard that has the group on `node`. Messages may be lost, duplicated or reordered. Returns
     * false if the message was dropped. */
    bool (*send)(void *context, uint32_t node, uint64_t group_id, struct esk_slice head,
                 const struct esk_frame_part *parts, size_t part_count);
    /* Called when esk_partition_leader, esk_partition_leader_epoch or esk_partition_leads gets its
     * first value or changes. Between two periods of leadership there is always a call in which the
     * replica does not lead. */
    void (*leadership)(void *context, struct esk_partition *partition);
    /* Called when esk_partition_has_membership becomes true. */
    void (*membership_changed)(void *context, struct esk_partition *partition);
    /* Called when this replica has lost votes or acknowledged entries. The replica sends nothing
     * from then on, and must be replaced by a replica with a new id. */
    void (*lost)(void *context, struct esk_partition *partition);
    /* Asks to send (as the leader) or receive up to `bytes` of a snapshot's batches. Returns false
     * if the replica is not throttled, and otherwise fills in *grant. May be nullptr. */
    bool (*throttle)(void *context, uint64_t group_id, bool is_leader, uint32_t bytes,
                     struct esk_copy_grant *grant);
};

/* Delivers a message from another node. Drops the message if it is malformed, if its replica is not
 * here, or if the shard has not started or is stopping. */
void esk_log_shard_receive(struct esk_log_shard *shard, uint32_t node, uint64_t group_id,
                           struct esk_slice bytes);

struct esk_node_health {
    bool is_alive; /* Both the node and its disk respond. */
    bool can_lead; /* The node accepts leadership transfers. */
    /* A number that changes each time the node restarts. */
    uint64_t start;
    bool is_on_probation; /* The node is the last choice for a leadership transfer. */
    bool is_full;         /* The node's disk is full, so the node refuses batches. */
};
/* Records a change in another node's health. A node that was never reported counts as dead. */
void esk_log_shard_set_node_health(struct esk_log_shard *shard, uint32_t node,
                                   struct esk_node_health health);

/* Records whether this node is far slower than its peers. A slow node transfers its leaderships to
 * in-sync voters that are not on probation, campaigns last, and serves no reads as a follower. */
void esk_log_shard_set_slow(struct esk_log_shard *shard, bool is_slow);

/* Sets the time that a majority of the nodes confirms, as offsets in milliseconds from this node's
 * monotonic clock. Must be called whenever the offsets change. Downtime counts towards expiry only
 * as far as this time confirms it. */
void esk_log_shard_set_cluster_time(struct esk_log_shard *shard, struct esk_time_bounds offsets);

/* Returns this replica's id. */
uint64_t esk_partition_replica(const struct esk_partition *partition);

/* --- Leadership, leadership transfer and read barriers --- */

/* Returns whether the replica accepts submits: it was elected and has applied all earlier
 * entries. */
bool esk_partition_leads(const struct esk_partition *partition);
/* Returns the leader's node, or 0 if it is unknown. Returns this node only once the replica leads,
 * and still does so after the replica has lost its majority and serves only reads. */
uint32_t esk_partition_leader(const struct esk_partition *partition);
/* Returns whether the replica is elected, but its last entries wait for a voter without room. If it
 * has not led yet, more records may be committed than it knows (replication/full_majority.c). */
bool esk_partition_is_blocked_leader(const struct esk_partition *partition);

/* Transfers leadership (Raft thesis, 3.10) to the voter on `node`, or to the best voter if `node`
 * is 0, after the entries in flight. Later submits wait, and then fail with ESK_ERR_NOT_LEADER, or
 * are accepted if the transfer fails. Returns false if this replica does not lead, or if no such
 * voter can lead and is sufficiently caught up. */
bool esk_partition_transfer_leadership(struct esk_partition *partition, uint32_t node);
/* Transfers all leaderships before a stop, and accepts no new ones. Calls `done` when every
 * leadership that another node can take has moved, or after 3 s, but never inside this call. May be
 * called only once. */
void esk_log_shard_transfer_leaderships(struct esk_log_shard *shard, void (*done)(void *context),
                                        void *context);

/* A barrier for a linearizable read (ReadIndex; Raft thesis, 6.4). */
struct esk_read_barrier {
    /* Called once, never inside the starting call. ESK_OK means that every entry committed before
     * that call is applied here, and so is every batch acknowledged before it. The errors are
     * ESK_ERR_NOT_LEADER, ESK_ERR_NO_QUORUM and, with a single replica, ESK_ERR_UNAVAILABLE. */
    void (*done)(struct esk_read_barrier *read_barrier, enum esk_err err);
    struct esk_link link; /* This member and the following ones are internal. */
    struct esk_mail mail;
    uint64_t round, early_index;
    enum esk_err err;
    bool confirms_leader;
};
/* Starts a read barrier. Barriers started in the same loop iteration share one quorum round. */
void esk_partition_read_barrier(struct esk_partition *partition,
                                struct esk_read_barrier *read_barrier);
/* Fails a submit that conflicts with the partition's state. That decision is a read, and a deposed
 * leader could report a sequence gap that does not exist. So `done` gets `why` only after a read
 * barrier succeeds, and the barrier's error otherwise. */
void esk_partition_refuse(struct esk_partition *partition, struct esk_submit *submit,
                          enum esk_err why);

/* --- Enforcing min.insync.replicas --- */

/* Returns how many voters must store a write with acks=all, or 0 if a majority is enough. */
uint32_t esk_partition_min_in_sync(const struct esk_partition *partition);
/* Returns whether the replica leads a live majority but has too few in-sync voters. */
bool esk_partition_lacks_in_sync(const struct esk_partition *partition);

/* A wait until esk_partition_min_in_sync voters have stored every entry that is committed now.
 * call.done gets ESK_OK, ESK_ERR_NO_QUORUM if too few voters remain in sync, or
 * ESK_ERR_OUTCOME_UNKNOWN after a timeout or a loss of leadership. */
struct esk_in_sync_wait {
    struct esk_read_barrier call;
    uint64_t index, deadline_ns; /* Internal. */
};
void esk_partition_await_in_sync(struct esk_partition *partition, struct esk_in_sync_wait *wait);

/* --- Membership changes and the progress of replicas --- */

/* Sets the target membership (Raft thesis, 4), which is copied but not persisted. Whenever this
 * replica leads, it adds new replicas as learners, promotes them when they have caught up, and
 * removes old replicas last. nullptr keeps the current members. */
void esk_partition_change_membership(struct esk_partition *partition,
                                     const struct esk_configuration *wanted);
/* Returns whether this replica leads exactly the target members and a majority has stored that
 * configuration. Replicas outside it may then be deleted. */
bool esk_partition_has_membership(const struct esk_partition *partition);

/* The progress of one member. For a member other than this replica, only a leader fills in the
 * fields after `votes`. */
struct esk_replica_progress {
    uint64_t replica;
    uint32_t node;
    bool votes;
    bool votes_in_old, votes_in_new; /* These differ from `votes` only in a joint configuration. */
    /* The replica is alive and lacks only a few entries, all of which are in the leader's
     * memory. */
    bool is_in_sync;
    bool needs_snapshot;
    uint64_t match_index;
    /* The bytes sent so far and the total bytes of the snapshot being sent to the replica. Without
     * a snapshot, they are 0 and about the size of the entries that the replica lacks. */
    uint64_t copied_bytes, copy_bytes;
};
/* Fills `progress` with one element for each member, and returns their number. */
size_t esk_partition_progress(const struct esk_partition *partition,
                              struct esk_replica_progress progress[ESK_REPLICAS_MAX]);
