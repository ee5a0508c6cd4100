/* SPDX-License-Identifier: Apache-2.0 */
/* An audit says which batches a replica of a stopped node has intact, in its segments and in its
 * journal. A restore compares the audits of all volumes, so that it deletes no last copy of a
 * record. All functions block. */
#pragma once

#include "journal/journal_options.h"
#include "model/raft_group_state.h"
#include "storage/repair/audit.h"

struct esk_partition;

struct esk_replica_audit {
    uint64_t group_id;
    uint64_t term, last_term; /* Of the replica, and of its last entry. */
    uint64_t last_index;
    uint64_t log_start;
    uint64_t files_start;   /* From the log start up to here, tiered storage has the records. */
    uint64_t written_end;   /* A replay writes only the journal's batches from this offset on. */
    uint64_t committed_end; /* The replica knows that the records below it are committed. */
    /* The log's end, with the segment and the position that the next batch would get. */
    uint64_t end_offset, end_segment_offset, end_position;
    bool is_lost;
    bool may_be_salvaged;
    bool is_mirrored;
    bool is_loadable; /* It has its snapshot, and an index or an intact file for each segment. */
    bool is_incoming; /* Its files are in the folder of an installation that has yet to switch. */
    struct esk_run *runs; /* A state machine has none. */
    size_t run_count;
};

/* Returns whether the state may have been derived from damaged files. A salvage puts the
 * configuration at the log's end, where it otherwise rarely is. */
static inline bool esk_state_may_be_salvaged(const struct esk_raft_group_state *state) {
    return state->voted_for == ESK_VOTE_LOST &&
           state->configuration.index == state->checkpoint.applied_index;
}

struct esk_journal_audit {
    struct esk_journal_options journal;
    uint64_t first_topic_group;
    /* Returns the folder that has the Raft group's folder, or nullptr to leave the group out. */
    const char *(*groups_folder_of)(void *context, uint64_t group_id);
    void (*advance)(void *context, uint64_t bytes); /* Is told of each read of a segment. */
    void *context;
    struct esk_arena *arena; /* Holds the runs. It must have no limit. */
};

/* Verifies the files of the journal's replicas, and appends a struct esk_replica_audit for each.
 * Damage to those files is no error, but damage to the journal is. Changes no replica. */
enum esk_err esk_journal_audit(const struct esk_journal_audit *request, struct esk_buffer *audits,
                               struct esk_error *error);

/* Appends the bytes of `part`, which lies within a run of an audit. Only its kind, segment,
 * position and size matter. Returns ESK_ERR_CORRUPT if the replica no longer has them. */
enum esk_err esk_run_read(const struct esk_journal_options *journal,
                          const struct esk_storage *storage, uint64_t group_id,
                          const struct esk_run *part, struct esk_buffer *out,
                          struct esk_error *error);

/* Extends a verified log with the batches that follow a lost entry in its journal, and with those
 * of `file`, which may be nullptr. The file has a log start and a highest epoch (8 bytes each), and
 * then batches in ascending order. The state of transactions and Kafka's producers is derived from
 * the batches. The call may be repeated after a crash. */
enum esk_err esk_partition_complete(struct esk_partition *partition, struct esk_file *file,
                                    struct esk_error *error);
