/* SPDX-License-Identifier: Apache-2.0 */
/* The four-function interface to raft-rs; raft/src/interface.rs mirrors the structs. raft-rs
 * decides who leads and what is committed. The C side decides when a message may be sent and when
 * an entry may be applied. */
#pragma once

#include "consensus/consensus.h"

struct eski_raft;

struct eski_raft_start {
    uint64_t replica, term, voted_for, commit_index;
    uint64_t applied_index, applied_term;
    const struct esk_configuration *configuration;
    const struct esk_entry *entries;
    size_t entry_count;
    /* Start as leader. Requires a single voter, no entries, and an applied entry of this term. */
    bool leads;
};

enum eski_action {
    ESKI_ACTION_NONE,
    ESKI_ACTION_RECEIVE, /* Uses `message` and `entries`. */
    ESKI_ACTION_HEARTBEAT,
    ESKI_ACTION_CAMPAIGN,
    ESKI_ACTION_DROP_LEADER,
    ESKI_ACTION_UNREACHABLE, /* `number` is the id of the replica that lost or refused appends. */
    ESKI_ACTION_TRANSFER,    /* `number` is the id of the replica that is to become leader. */
    ESKI_ACTION_CONFIRM,     /* `number` is the ReadIndex round. */
    ESKI_ACTION_SUBMIT_CONFIGURATION,
    ESKI_ACTION_CONFIGURE, /* Uses `configuration`. */
    ESKI_ACTION_INSTALL,   /* Uses `snapshot`. */
    ESKI_ACTION_SHRINK,
};

/* Every step carries the log indexes, which take effect before the action. Advancing an index
 * therefore needs no separate call into Rust. */
struct eski_raft_step {
    uint64_t last_index; /* Entries beyond the last index known to raft-rs are newly submitted. */
    uint64_t stored_index, applied_index, compacted_index;
    uint64_t number;
    const struct esk_raft_message *message;
    const struct esk_entry *entries;
    const struct esk_configuration *configuration;
    const struct esk_raft_snapshot_metadata *snapshot;
    void (*send)(void *context, const struct esk_raft_message *message);
    void *context;
    enum eski_action action;
};

struct eski_raft_outcome {
    uint64_t term, voted_for, leader, last_index, commit_index;
    uint64_t append_index;       /* The first log index that the action wrote; 0 if none. */
    uint64_t round, round_index; /* The ReadIndex round that the action confirmed; 0 if none. */
    enum esk_role role;
    bool hands_over, installed;
};

struct eski_raft_progress {
    uint64_t match_index, next_index, commit_index;
};

/* eski_raft_create returns nullptr, and eski_raft_step returns false, if raft-rs panicked. The
 * reason is then on stderr, and the instance must not be used again. */
struct eski_raft *eski_raft_create(const struct eski_raft_start *start);
bool eski_raft_step(struct eski_raft *raft, const struct eski_raft_step *step,
                    struct eski_raft_outcome *outcome);
struct eski_raft_progress eski_raft_progress(const struct eski_raft *raft, uint64_t replica);
void eski_raft_destroy(struct eski_raft *raft);

static_assert(ESK_REPLICAS_MAX == 16 && ESK_ENTRY_CONFIGURATION == 7, "see interface.rs");
static_assert(sizeof(struct esk_raft_message) == 88, "see interface.rs");
static_assert(offsetof(struct esk_entry, payload) + sizeof(struct esk_slice) ==
                  sizeof(struct esk_entry),
              "see interface.rs");
