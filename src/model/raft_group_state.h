/* SPDX-License-Identifier: Apache-2.0 */
/* The persistent state of a Raft replica, apart from its log entries. It has two parts: the
 * consensus state, and the checkpoint, up to which the applied state is durable in segment and
 * snapshot files. The journal can store either part without changing the other. All structs are
 * plain data. */
#pragma once

#include "base/bytes.h"

/* The most replicas in a Raft group. The limit includes learners, because the catalogue has a
 * replica on every node. */
#define ESK_REPLICAS_MAX 16
#define ESK_CONFIGURATION_BYTES_MAX (9u + 9u * ESK_REPLICAS_MAX)

/* Returns a replica id. The serial distinguishes the replica from the group's earlier replicas on
 * the same node, because a replica that lost its data must never rejoin under its old id. A
 * standalone broker's replicas have serial 0. */
static inline uint64_t esk_replica_id(uint32_t node, uint32_t serial) {
    return (uint64_t)serial << 32 | node;
}

static inline uint32_t esk_replica_node(uint64_t replica) {
    return (uint32_t)replica;
}

/* The members of a Raft group. The configuration is empty while a new replica waits for its first
 * snapshot. A joint configuration (Raft thesis, 4.3) has an old and a new set of voters, and every
 * decision needs a majority of both. */
struct esk_configuration {
    uint64_t index; /* The index of the configuration entry; 0 for the initial members. */
    uint32_t count;
    /* Bit i is set if replicas[i] is a learner or, in a joint configuration, is not in the new set
     * of voters. */
    uint16_t learners;
    /* Bit i is set if replicas[i] is in only one of the old and new sets of voters; 0 unless the
     * configuration is joint. */
    uint16_t changing;
    uint64_t replicas[ESK_REPLICAS_MAX];
};

struct esk_configuration esk_configuration_of_one(uint64_t replica);
/* Returns the replica's index in `replicas`, or -1 if it is not a member. */
int esk_configuration_find(const struct esk_configuration *configuration, uint64_t replica);
/* In a joint configuration, the next two functions include the voters of both sets. */
bool esk_configuration_has_voter(const struct esk_configuration *configuration, uint64_t replica);
uint32_t esk_configuration_voter_count(const struct esk_configuration *configuration);
/* Adds the replica, for which there must be room, or changes whether an existing member votes. */
void esk_configuration_put(struct esk_configuration *configuration, uint64_t replica, bool votes);
void esk_configuration_remove(struct esk_configuration *configuration, uint64_t replica);

static inline bool esk_configuration_is_joint(const struct esk_configuration *configuration) {
    return configuration->changing != 0;
}
/* These functions return the configuration before and after a joint configuration. A configuration
 * that is not joint is returned unchanged. */
struct esk_configuration esk_configuration_old(const struct esk_configuration *configuration);
struct esk_configuration esk_configuration_new(const struct esk_configuration *configuration);

/* These functions encode and decode a configuration for stored states, snapshots and the payload of
 * ESK_ENTRY_CONFIGURATION. Decoding fails on too many replicas, an id that is 0 or repeated, and a
 * set without voters. */
size_t esk_configuration_size(const struct esk_configuration *configuration);
void esk_configuration_write(struct esk_writer *writer,
                             const struct esk_configuration *configuration);
void esk_configuration_read(struct esk_reader *reader, struct esk_configuration *configuration);

struct esk_checkpoint {
    /* Entries up to and including this index are durable in segments or in the snapshot. */
    uint64_t applied_index;
    uint64_t applied_term;
    uint64_t next_offset;      /* The offset after the last record that the checkpoint covers. */
    uint64_t log_start_offset; /* The offset of the first retained record. */
    uint64_t segment_offset;   /* The base offset of the active segment. */
    /* The durable batch bytes of the active segment. Recovery truncates the segment to this
     * size. */
    uint64_t segment_bytes;
    /* The size at which the active segment rolls, fixed when the segment was opened. */
    uint64_t segment_limit_bytes;
    /* The timestamp of the active segment's newest record; -1 if none. */
    int64_t segment_timestamp_ms;
    uint64_t snapshot_index; /* Identifies the group's snapshot file; 0 if there is none. */
};

/* Simultaneous readings of the Raft group's own clock (partition/log/clock.c) and the machine's
 * clocks, taken when the state was created. */
struct esk_raft_group_clock {
    int64_t time_ms; /* The group's clock; 0 if absent, as in states that older versions wrote. */
    int64_t wall_ms;
    int64_t monotonic_ms;
    /* When the checkpoint's active segment began, by the group's clock. */
    int64_t segment_begun_ms;
    /* No majority of the nodes had confirmed wall_ms. */
    bool is_unconfirmed;
};

/* A value of voted_for that marks a replica that has lost entries or votes. Such a replica never
 * takes part in the group again. */
#define ESK_VOTE_LOST UINT64_MAX

struct esk_raft_group_state {
    uint64_t group_id;
    uint64_t replica;       /* The id of this replica. */
    uint64_t install_index; /* The index of the last installed snapshot; 0 if none was installed. */

    /* The consensus state, from `term` to `configuration`: */
    uint64_t term;
    uint64_t voted_for; /* A replica id; 0 if this replica has not voted in the term. */
    /* A lower bound of the commit index. The entries up to and including checkpoint.applied_index
     * are committed too, even if this value is lower. */
    uint64_t commit_index;
    /* The latest configuration that had been applied when the state was stored. */
    struct esk_configuration configuration;

    /* The checkpoint state, `checkpoint` and `clock`: */
    struct esk_checkpoint checkpoint;
    struct esk_raft_group_clock clock;
};

/* Returns whether this replica is the group's only member. In that case every entry that the
 * replica has stored is committed. */
static inline bool esk_raft_group_state_is_alone(const struct esk_raft_group_state *state) {
    return state->configuration.count == 1 && state->configuration.replicas[0] == state->replica;
}
