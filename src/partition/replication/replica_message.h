/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes the messages between a partition's replicas (docs/internals/protocol-peers.md).
 * The functions are pure. */
#pragma once

#include "base/memory.h"
#include "consensus/consensus.h"
#include "storage/segment/segment.h"

/* These values are sent between nodes; never reuse a number. */
enum eski_replica_message_kind : uint8_t {
    ESKI_REPLICA_RAFT = 1,
    /* Asks the receiver to send a heartbeat if it is the leader. */
    ESKI_REPLICA_LEADER_QUERY = 2,
    /* From a follower: it refused an append for lack of disk space. */
    ESKI_REPLICA_DISK_FULL = 3,
    /* From the leader: the follower needs a snapshot, and should start to pull it. */
    ESKI_REPLICA_SNAPSHOT_OFFER = 4,
    ESKI_REPLICA_SNAPSHOT_PULL = 5,
    ESKI_REPLICA_SNAPSHOT_CHUNK = 6,
    /* From the leader: the snapshot that the follower is pulling is not available. */
    ESKI_REPLICA_SNAPSHOT_GONE = 7,
    /* From a follower: it found damage in the leader's snapshot, so the leader should transfer
     * leadership. */
    ESKI_REPLICA_SNAPSHOT_DAMAGED = 8,
    /* The receiver's commit index is beyond the end of the leader's log. */
    ESKI_REPLICA_CONTRADICTED = 10,
    /* Asks for verified batches from `offset` on (inclusive), to replace damaged batches on the
     * sender. */
    ESKI_REPLICA_READ_REQUEST = 14,
    ESKI_REPLICA_READ_RESPONSE = 15,
    /* From a follower: it cannot continue its log with appends, and asks for a snapshot. */
    ESKI_REPLICA_SNAPSHOT_REQUEST = 16,
    /* Reports the offset below which the sender has compacted or, from a leader, below which all
     * replicas have. */
    ESKI_REPLICA_COMPACTED = 22,
    /* From a follower: it has consumers, and asks to be told of each commit at once. */
    ESKI_REPLICA_COMMIT_SUBSCRIPTION = 23,
    /* From a follower: it has written the snapshot up to
     * `position`, and the leader may send chunks of `size` bytes up to end_position. */
    ESKI_REPLICA_SNAPSHOT_WINDOW = 24,
    /* From a follower: a PULL that accepts compacted segments
     * from `offset` on as the continuation of its log. */
    ESKI_REPLICA_SNAPSHOT_PULL_FROM = 28,
    /* From the leader: the follower should store the entries up to
     * last_index although its disk is full. */
    ESKI_REPLICA_OVERDRAW = 29,
    /* From a follower: it has the leader's entries up to
     * last_index in memory. `session` is the `start` of its process. */
    ESKI_REPLICA_RECEIPT = 30,
};

/* What a leader says about its clients in each chunk. */
enum eski_leader_load {
    ESKI_LEADER_IDLE = 0,
    ESKI_LEADER_BUSY = 1,    /* Clients are writing to the leader's node. */
    ESKI_LEADER_BLOCKED = 2, /* Too few voters are in sync for writes. */
};

struct eski_replica_message {
    enum eski_replica_message_kind kind;
    struct esk_raft_message raft; /* Kinds other than RAFT use only from, to and term. */
    /* RAFT from a leader, and OFFER: the leader will not send entries up to and including this
     * index. */
    uint64_t shared_index;
    uint64_t log_start; /* RAFT: the sender's log start offset, or 0. */
    uint64_t time_ms;   /* RAFT from a leader: the partition's clock. */
    /* COMPACTED: the offset below which the log is compacted; sent together with
     * applied_index. */
    uint64_t cleaned_offset;
    /* COMPACTED: the receiver should compact the records below this offset. */
    uint64_t cleaned_offset_wanted;
    /* COMPACTED: 1 if tiered storage may still hold records that compaction removed. */
    uint64_t has_remote_objects;
    uint64_t session;  /* PULL, CHUNK, GONE: the follower's id for one installation. */
    uint64_t position; /* PULL, CHUNK: the byte position in the snapshot. */
    /* PULL: the largest chunk wanted. CHUNK: the size of the snapshot's description. */
    uint64_t size;
    uint64_t applied_index, segment_offset, segment_bytes; /* PULL: the follower's checkpoint. */
    uint64_t snapshot;      /* CHUNK: the leader's id for the snapshot. */
    uint64_t load;          /* CHUNK: an enum eski_leader_load. */
    uint64_t end_position;  /* WINDOW: where the leader stops sending. */
    struct esk_slice bytes; /* CHUNK, READ_RESPONSE: the payload; set only by decoding. */
    /* READ_REQUEST: the first offset wanted; cleaned_offset is then the offset up to which the
     * receiver must have compacted. READ_RESPONSE: the offset after the returned batches, or 0 for
     * a refusal. `session` matches a response to its request. PULL_FROM: the next offset of the
     * follower's checkpoint. */
    uint64_t offset;
    uint64_t last_index; /* OVERDRAW: the end of the leader's log. Also in RECEIPT. */
};

/* Encodes a message without the entry payloads or chunk bytes, which the caller sends after it. */
void eski_replica_message_write(struct esk_buffer *buffer,
                                const struct eski_replica_message *message,
                                const struct esk_entry *entries);
/* Decodes a message, whose slices borrow from `bytes`. Returns false if the message is malformed or
 * of a newer version. */
bool eski_replica_message_read(struct esk_slice bytes, struct eski_replica_message *message,
                               struct esk_entry entries[ESK_RAFT_ENTRIES_MAX]);

/* A snapshot: a partition's applied state at one index. It is sent as this description, followed by
 * the batches of its segments. */
struct eski_partition_snapshot {
    struct esk_raft_snapshot_metadata metadata;
    /* True if the snapshot replaces the follower's files; false if it extends them. */
    bool replaces;
    /* The bytes of the first segment that the follower has, and that are not sent. */
    uint64_t held_bytes;
    uint64_t log_start;
    int64_t begun_ms;     /* When the last (active) segment was started. */
    uint64_t limit_bytes; /* The size limit of the active segment. */
    /* The array is owned; release it with free(). A state machine's partition has no segments. */
    struct esk_segment_summary *segments;
    size_t segment_count;
    struct esk_slice state; /* Borrowed; encoded like the payload of a snapshot file. */
};

void eski_snapshot_description_write(struct esk_buffer *buffer,
                                     const struct eski_partition_snapshot *snapshot);
/* Decodes a snapshot description. Returns false if it is malformed. */
bool eski_snapshot_description_read(struct esk_slice bytes,
                                    struct eski_partition_snapshot *snapshot);
/* Returns the total size of the batches that follow the description. */
uint64_t eski_snapshot_batch_bytes(const struct eski_partition_snapshot *snapshot);
