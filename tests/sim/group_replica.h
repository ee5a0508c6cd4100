/* SPDX-License-Identifier: Apache-2.0 */
/* The replicas of one Raft group, as a minimal caller of consensus/consensus.h that checks Raft's
 * invariants. There is no clock: the scenario chooses which write completes and which message
 * arrives. */
#pragma once

#include "base/list.h"
#include "consensus/consensus.h"
#include "run.h"

#define SIM_RAFT_REPLICAS 12 /* The most replicas ever created; ids count from 1. */
#define SIM_RAFT_ENTRIES 1024
#define SIM_RAFT_TERMS 2048
#define SIM_RAFT_MESSAGES 48 /* The most messages in flight. */
#define SIM_RAFT_ROUNDS 1024

/* A leader creates each entry once, so two logs have the same entry if their pointers are equal. */
struct sim_raft_entry {
    struct esk_entry entry;
    struct esk_configuration configuration;
};

struct sim_raft_log {
    uint64_t base_index, last_index; /* The log begins after base_index. */
    const struct sim_raft_entry *entries[SIM_RAFT_ENTRIES];
};

struct sim_raft_message {
    struct esk_raft_message message; /* Kind 0 means that `snapshot` is sent. */
    struct esk_raft_snapshot_metadata snapshot;
    const struct sim_raft_entry *entries[];
};

struct sim_raft_replica {
    uint64_t id;                  /* 0 if the replica is not created yet, or deleted. */
    struct esk_raft_group *group; /* nullptr while the replica is down. */
    struct sim_raft_log log;
    uint64_t applied_index, apply_index;
    /* For each ReadIndex round, the highest index applied anywhere when the round began. */
    uint64_t round_floors[SIM_RAFT_ROUNDS];
    struct esk_link writes;
    struct esk_raft_group_state stored;
    struct sim_raft_log stored_log;
};

struct sim_raft_group {
    struct sim_run *run;
    struct sim_raft_replica replicas[SIM_RAFT_REPLICAS + 1];
    struct sim_raft_log history; /* The entries that any replica has applied. */
    uint64_t leaders[SIM_RAFT_TERMS];
    uint64_t votes[SIM_RAFT_TERMS][SIM_RAFT_REPLICAS + 1];
    const struct sim_raft_message *envelopes[SIM_RAFT_MESSAGES];
    size_t envelope_count;
};

void sim_raft_start(struct sim_raft_group *all, struct sim_raft_replica *replica);
void sim_raft_crash(struct sim_raft_group *all, struct sim_raft_replica *replica);
void sim_raft_update(struct sim_raft_group *all, struct sim_raft_replica *replica);
void sim_raft_submit(struct sim_raft_replica *replica);
void sim_raft_reconfigure(struct sim_raft_group *all, struct sim_raft_replica *replica,
                          const struct esk_configuration *wanted);
void sim_raft_write(struct sim_raft_group *all,
                    struct sim_raft_replica *replica); /* Completes the oldest write. */
void sim_raft_apply(struct sim_raft_group *all, struct sim_raft_replica *replica);
void sim_raft_checkpoint(struct sim_raft_group *all, struct sim_raft_replica *replica);
void sim_raft_read_barrier(struct sim_raft_group *all, struct sim_raft_replica *replica);
void sim_raft_send(struct sim_raft_group *all, struct sim_raft_replica *replica);
void sim_raft_send_snapshots(struct sim_raft_group *all, struct sim_raft_replica *replica);
void sim_raft_receive(struct sim_raft_group *all, const struct sim_raft_message *envelope);
