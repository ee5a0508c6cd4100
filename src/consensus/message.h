/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes the Raft messages between a group's replicas (docs/internals/protocol-peers.md).
 * Entries and snapshot files are sent alongside, framed by the caller. The functions are pure. */
#pragma once

#include "model/raft_group_state.h"

/* These values are sent between nodes; never reuse a number. */
enum esk_raft_kind : uint8_t {
    ESK_RAFT_APPEND = 1,
    ESK_RAFT_APPEND_RESPONSE = 2,
    ESK_RAFT_HEARTBEAT = 3,
    ESK_RAFT_HEARTBEAT_RESPONSE = 4,
    ESK_RAFT_PRE_VOTE = 5,
    ESK_RAFT_PRE_VOTE_RESPONSE = 6,
    ESK_RAFT_VOTE = 7,
    ESK_RAFT_VOTE_RESPONSE = 8,
    ESK_RAFT_TIMEOUT_NOW = 9,
};

/* A Raft message. An append carries the entries index + 1 to index + count, inclusive. The sender
 * may shorten or split an append; index and log_term then identify the entry before each part's
 * first entry. */
struct esk_raft_message {
    uint64_t from, to; /* Replica ids. */
    uint64_t term;
    uint64_t index, log_term;
    uint64_t commit_index, commit_term;
    /* In a rejected append's response: an index at which the two logs may still match. */
    uint64_t hint_index;
    uint64_t round; /* In heartbeats and their responses: the ReadIndex round's number. */
    /* The log index of the newest configuration that the sender has made durable. */
    uint64_t configuration_index;
    uint32_t count;
    enum esk_raft_kind kind;
    bool rejects;
    bool takes_over; /* Marks a vote request that results from a leadership transfer. */
};

#define ESK_RAFT_MESSAGE_BYTES_MAX 112u
#define ESK_RAFT_ENTRIES_MAX 1024u

void esk_raft_message_write(struct esk_writer *writer, const struct esk_raft_message *message);
/* Invalid input sets reader->failed. */
void esk_raft_message_read(struct esk_reader *reader, struct esk_raft_message *message);

/* The Raft metadata of a snapshot, the applied state that a leader sends instead of entries. */
struct esk_raft_snapshot_metadata {
    uint64_t leader, term;
    uint64_t index, log_term; /* The index and term of the snapshot's last entry. */
    struct esk_configuration configuration;
};

#define ESK_RAFT_SNAPSHOT_METADATA_BYTES_MAX (40u + ESK_CONFIGURATION_BYTES_MAX)

void esk_raft_snapshot_metadata_write(struct esk_writer *writer,
                                      const struct esk_raft_snapshot_metadata *snapshot);
void esk_raft_snapshot_metadata_read(struct esk_reader *reader,
                                     struct esk_raft_snapshot_metadata *snapshot);
