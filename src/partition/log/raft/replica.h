/* SPDX-License-Identifier: Apache-2.0 */
/* The leadership and replication state of a partition and of its shard. A partition with a single
 * replica has no struct eski_replica. */
#pragma once

#include "partition/log/raft/election_pacer.h"
#include "partition/replicas.h"

/* The leadership state, which every partition has. */
struct eski_leader_state {
    uint64_t term; /* The last term in which this replica was leader. */
    struct esk_link ready;
    /* The target membership, owned; nullptr keeps the current members. */
    struct esk_configuration *wanted;
    /* The notified_* members hold the values last reported through esk_peer_ops. */
    bool notified_leads, notified_membership;
    uint32_t notified_leader;
    uint64_t notified_term;
};

/* An entry that is held in memory for sending to followers. */
struct eski_backlog_entry {
    struct esk_block *block; /* A reference; nullptr if there is no payload. */
    uint64_t term;
    uint64_t position; /* The sum of the sizes of the preceding entries. */
    uint32_t size; /* The payload's size, which exceeds the block's size if there is a trailer. */
    enum esk_entry_kind kind;
    bool is_proposed; /* By this node. See write/proposals.c. */
};

#define ESKI_TERM_ENDS 8

/* The end of the log in memory: the unapplied ("open") entries, preceded by the applied ("kept")
 * entries that another replica may still need. */
struct eski_backlog {
    struct eski_backlog_entry *entries; /* The first entry is entries[head]. */
    uint32_t head, count, capacity;
    uint64_t before_index; /* The index just before the first entry. */
    /* Entries up to and including this index are applied ("kept"), and later ones are unapplied
     * ("open"). */
    uint64_t applied_index;
    uint64_t open_bytes;
    uint64_t added_bytes; /* The size of all entries that were ever added. */
    /* The last applied entry of each recent term, newest first. They outlast the entries, but not a
     * restart (replication/term_ends.c). The term of an unused element is 0. */
    struct eski_term_end {
        uint64_t index, term;
    } term_ends[ESKI_TERM_ENDS];
    struct esk_link keeping;
};

/* A follower's report of how far it had compacted, at a given term and applied index. */
struct eski_cleaned_report {
    uint64_t term, applied_index, offset;
    bool has_remote_objects;
};

/* What a follower has said that it has in memory (replication/receipts.c). */
struct eski_receipt {
    uint64_t index, term;
    uint64_t lapse_count; /* Of the follower's node, when the receipt arrived. */
};

/* A member of the group, which may be this replica. Only a leader uses the fields from
 * wants_heartbeat on. */
struct eski_replica_peer {
    uint64_t replica;
    bool votes;
    bool votes_in_old, votes_in_new; /* These differ from `votes` only in a joint configuration. */
    bool wants_heartbeat;
    bool has_answered; /* The peer has responded since the target membership was set. */
    bool is_full;      /* The peer refused the last append for lack of space. */
    bool is_offered;   /* The peer was offered a snapshot since it fell behind. */
    unsigned reminders;
    /* The committed part of the peer's log when the leader last processed the group. */
    uint64_t commit_index;
    /* The entry that the peer failed to store while another voter was full, or 0 once it has that
     * entry (full_majority.c). */
    uint64_t stalled_index;
    /* When to send a heartbeat unless the peer responds; 0 if no response is due. */
    uint64_t remind_ns;
    /* Until this time the peer has consumers, and is told of each commit at once. */
    uint64_t subscribed_until_ns;
    /* When the peer must have responded in order to get more consumers; 0 if it has responded. */
    uint64_t probe_deadline_ns;
    /* The last large entry that was sent, and when it may be sent again (replication/send.c). */
    uint64_t large_index, resend_ns;
    /* What the backlog's added_bytes exceed this by may be sent outside the link's window
     * (replication/entry_sender.c). */
    uint64_t covered_bytes;
    struct eski_cleaned_report cleaned;
    struct eski_receipt receipt;
};

/* For how many ticks the entry after applied_index has been waiting (replication/waits.c). */
struct eski_entry_wait {
    uint64_t applied_index;
    uint32_t disk_ticks, commit_ticks;
};

struct eski_replica {
    struct esk_partition *partition;
    uint64_t id;
    struct eski_replica_peer *peers;
    uint32_t peer_count;
    struct eski_backlog backlog;
    /* No replica needs the entries up to and including this index from the backlog. */
    uint64_t shared_index;
    /* The commit index last appended to the journal, and the last one that is durable. */
    uint64_t storing_commit, stored_commit;
    uint32_t votes_out; /* The journal writes of Raft state that Raft is waiting for. */
    struct esk_link awake;
    /* Since when work has been waiting without any commit; 0 if none is waiting. */
    uint64_t stuck_since_ns;
    struct eski_entry_wait wait;
    bool notified_lost;
    bool has_cleaned_news; /* A compaction pass ran here, or a follower reported one. */
    /* Every member has compacted the records below this offset; 0 after a start. */
    uint64_t all_cleaned_offset;
    /* The highest log start that some replicas have and others may lack, and the highest that an
     * entry has set since this process started (write/log_start.c). */
    uint64_t raised_log_start, committed_log_start;

    /* Leader state. */
    struct esk_link queue; /* The submits that the group cannot accept yet. */
    /* In the admission's `groups` if lacks_room is set, and otherwise in its `proposers`. */
    struct esk_link wait_link;
    bool lacks_room;
    /* The uncommitted batches that this node has proposed, and the part that counts against its
     * limits. */
    uint64_t proposed_bytes, counted_bytes;
    uint64_t granted_bytes; /* The uncommitted batches that count against the peers' grants. */
    struct esk_link read_barriers;
    struct esk_link in_sync_waits;    /* A list of struct esk_in_sync_wait. */
    struct esk_link snapshot_senders; /* The snapshots that are being sent to followers. */
    uint64_t unsent_offset;       /* The senders need no segment that begins below this offset. */
    uint64_t sent_snapshot_index; /* The index of the last snapshot sent. */
    struct eski_entry_sender *entry_senders; /* One for each follower that catches up by entries. */
    /* The target of a leadership transfer (Raft thesis, 3.10), or 0, and the transfer's
     * deadline. */
    uint64_t transferee, transfer_deadline_ns;
    /* The log start that a trim or retention calls for, in case its entry cannot commit. */
    uint64_t wanted_log_start;
    /* Since when voters without room have blocked the entries after blocked_index, or 0
     * (full_majority.c). */
    uint64_t blocked_since_ns, blocked_index;
    uint32_t blocking_node; /* The node of one of those voters. */

    /* Follower state. */
    uint64_t election_term; /* The term in which campaign_ns was set. */
    uint64_t campaign_ns;   /* When to start an election; 0 if none is planned. */
    /* Since when the leader has been suspected to have failed; 0 if it is not. */
    uint64_t leader_suspected_ns;
    unsigned campaigns; /* The number of campaigns since the replica last had a leader. */
    struct eski_campaign_pace pace;
    bool is_first_candidate, awaits_first_leader;
    /* A heartbeat arrived since this process started. The previous process may have acknowledged
     * more than it stored. */
    bool had_heartbeat;
    /* When a fetch renews the subscription to commits; 0 if this leader was not asked yet. */
    uint64_t resubscribe_ns;
    /* A leader has asked this replica to store the entries up to this index on a full disk. */
    uint64_t overdraw_index;
    bool prepares_seal; /* A journal write of trimmed_records.c is in progress. */
    struct esk_link offered;
    /* The snapshot installation in progress, or nullptr. Nothing is applied meanwhile. */
    struct eski_install_snapshot *install;
    uint64_t installed_ns;     /* When the last installation completed. */
    uint64_t install_after_ns; /* The earliest time for another installation after a failed one. */
    /* The number of snapshots refused as damaged since the last installation. */
    unsigned refused_snapshots;
    /* The next snapshot must replace the files instead of continuing them with compacted
     * segments. */
    bool needs_replacement;
};

struct eski_known_node {
    uint32_t node;
    struct esk_node_health health;
    uint64_t lapse_count; /* How often the node's receipts have become void. */
};

/* An append with a large batch that waits for room (replication/receive.c). */
struct eski_held_append {
    struct esk_block *message; /* nullptr if there is none. */
    uint64_t group_id;
    uint32_t node;
    uint64_t deadline_ns;
    struct esk_timer timer;
};

/* The replication state of a shard. */
struct eski_replication {
    struct eski_known_node *nodes;
    size_t node_count;
    /* The bytes of unapplied and of applied entries in all backlogs. */
    uint64_t open_bytes, kept_bytes;
    uint64_t proposed_bytes; /* The sum of the replicas' counted_bytes. */
    /* The backlogs that hold applied entries, the longest without progress first. */
    struct esk_link keeping;
    struct esk_link ready; /* The partitions that `mail` will process. */
    struct esk_mail mail;
    bool posted;           /* `mail` is posted or running, and inside the gate. */
    struct esk_link awake; /* The replicas that `timer` ticks. */
    /* During a tick, marks the end of the part of `awake` that is still to be visited. */
    struct esk_link tick_end;
    struct esk_timer timer;
    uint64_t timer_due_ns;
    bool timer_runs;
    struct eski_election_pacer pacer;
    /* Scratch space for the entries of one message, allocated on first use. */
    struct eski_message_scratch *scratch;
    struct eski_held_append held;
    /* Any shard posts this mail when a flow of this shard has its turn (replication/flow.c). */
    struct esk_mail turns_mail;
    atomic_bool has_turns; /* turns_mail is posted or running. */

    struct esk_link offered; /* The replicas that were offered a snapshot and wait to install it. */
    unsigned installs;       /* The running installations, except those of state machines. */
    unsigned pulling_installs; /* Those of them that hold a share of the memory for batches. */
    uint8_t *stage; /* The staging buffer for large snapshot chunks, while installations run. */
    bool has_synced_names; /* Recovery has synced the directory entries. */

    bool is_slow;    /* See esk_log_shard_set_slow. */
    bool is_muted;   /* All other nodes count as dead. */
    bool is_leaving; /* The shard is transferring all of its leaderships. */
    uint64_t leave_ns;
    void (*left)(void *context);
    void *left_context;
};
