/* SPDX-License-Identifier: Apache-2.0 */
/* A cut is the consistent set of states that a cluster backup contains. The node that serves the
 * backup establishes it in this order, while the transaction coordinators delay their commit and
 * abort decisions:
 *
 * 1. The leader of each offset partition takes a snapshot of its state.
 * 2. The leader of each topic partition passes a read barrier, and then its node freezes its files
 *    in a copy-on-write image.
 * 3. This node's catalogue catches up with all other nodes, and then this node freezes its files.
 *
 * As a result, no committed offset is beyond the end of its log, every decided transaction has all
 * its records and offsets in the cut, and the catalogue has every topic, schema and producer that
 * the rest refers to. The cut is retried if a coordinator's leadership changes meanwhile. */
#pragma once

#include "broker/backup/rpc_private.h"

/* The replica from which a partition is backed up. */
struct eski_source_replica {
    uint64_t group_id;
    uint64_t replica; /* 0 if no replica is available. */
    /* The replica has all committed entries. If false, the backup lists the partition as
     * missing. */
    bool is_current;
    bool is_located; /* ESKI_CUT_LOCATE has completed in this attempt. */
    uint64_t snapshot_size;
    /* The fetched snapshot of an offset partition; empty for a topic partition. */
    struct esk_buffer snapshot;
};

/* A node whose files are in the backup. */
struct eski_node_part {
    uint32_t node;
    struct esk_buffer replicas; /* An array of struct eski_part_replica. */
};

/* A node's response to ESKI_PART_CHECK. */
struct eski_checked_node {
    uint32_t node; /* 0 if the node did not respond. */
    const struct esk_damaged_replica *damaged;
    size_t damaged_count;
    struct esk_arena arena;
};

/* The job that establishes the cut (the consistent point) of a cluster backup, on the loop of the
 * shard that serves the backup. The caller sets the first three members and zeroes the rest. */
struct eski_cut_job {
    struct esk_broker_shard *home;
    bool is_partial;
    /* Called once, and never from within eski_cut_fix. After an error, no node still delays
     * transaction decisions or keeps frozen files. */
    void (*done)(struct eski_cut_job *cut);
    /* Outputs: */
    enum esk_err err;
    struct esk_error error;
    uint64_t token;
    /* Sorted by Raft group id, so the offset partitions come first. */
    struct eski_source_replica *sources;
    size_t source_count;
    struct eski_node_part parts[ESK_NODES_MAX];
    size_t part_count;
    struct esk_buffer missing; /* One line for each partition without a current replica. */
    uint64_t total_bytes;
    /* Internal state: */
    struct eski_checked_node checked_nodes[ESK_NODES_MAX];
    size_t stage;
    unsigned attempt;
    bool is_final_error; /* Another attempt to establish the backup cut would fail too. */
    bool is_fetching;    /* The last round of RPCs fetched a chunk of a snapshot. */
    uint64_t revision;   /* The highest catalogue revision that any node reported. */
    uint64_t deadline_ns;
    struct esk_rpc_round round;
    struct esk_timer timer;
    struct esk_arena arena;
};

void eski_cut_fix(struct eski_cut_job *cut);
void eski_cut_fini(struct eski_cut_job *cut);
/* Addresses an eski_backup_part_rpc to the node of cut->parts[index]. */
void eski_cut_address_part(const struct eski_cut_job *cut, size_t index, enum eski_part_step step,
                           struct esk_rpc *rpc);
/* A `collect` callback for RPCs whose result does not matter. */
void eski_ignore_answer(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc,
                        enum esk_err err);
/* Sets an error that names the partitions of cut->parts[index]. */
enum esk_err eski_cut_refuse_part(const struct eski_cut_job *cut, size_t index,
                                  const struct esk_error *cause, struct esk_error *error);

/* --- Keeping damaged replicas out of the backup (cut_check.c) --- */

/* Returns the round of RPCs, for cut->round, that makes every node check and repair its files. */
struct esk_rpc_round eski_cut_check_round(void);
/* Adds the partitions whose source replica is damaged to cut->missing, or sets cut->err. Call it
 * once the replicas to back up from (cut->sources) are final. */
void eski_cut_judge_sources(struct eski_cut_job *cut);
