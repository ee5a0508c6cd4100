/* SPDX-License-Identifier: Apache-2.0 */
/* The journal of one shard: the Raft log, terms, votes and checkpoints of all its groups, in
 * files of fixed size that are written in one aligned durable write per group commit and recycled.
 * docs/internals/format-journal.md has the bytes.
 *
 * Life cycle: esk_journal_recover reads the existing files, esk_journal_recovery_replay yields the
 * entries above each group's checkpoint, and esk_journal_open starts a new generation in a new
 * file. These calls block and run on a worker. Afterwards only the journal's loop may use the
 * journal. esk_journal_close starts the shutdown and calls back once.
 *
 * Failure: EIO from a write, or any failed sync, is fatal to the broker: `failed` is called once
 * and nothing more is acknowledged. On ENOSPC, which some file systems report even for overwrites,
 * the journal calls make_room and then frees its own spare space. If that does not help, appends
 * wait and esk_journal_has_room is false until space returns; partitions answer
 * ESK_ERR_NO_SPACE. */
#pragma once

#include "base/error.h"
#include "base/list.h"
#include "journal/journal_options.h"
#include "model/entry.h"
#include "model/raft_group_state.h"
#include "observe/log.h"
#include "observe/metrics.h"
#include "platform/platform.h"

struct esk_journal;

/* --- Recovering and opening a journal (on a worker) --- */

struct esk_journal_recovery;

/* Reads and verifies every file from the device, finds the journal's end, and collects each group's
 * newest state. A torn tail is cut off, and accepted data is synced before the call returns. A
 * missing or empty folder yields a new journal. Returns ESK_ERR_CORRUPT, naming file and position,
 * if a damaged frame is at or below a later frame's durable_upto or the journal ends earlier than
 * its evidence file records. Returns ESK_ERR_VERSION for a newer format. */
enum esk_err esk_journal_recover(const struct esk_journal_options *options,
                                 struct esk_journal_recovery **recovery, struct esk_error *error);
/* Recovers a journal that esk_journal_recover found corrupt, keeping only the frames before the
 * first damage. */
enum esk_err esk_journal_salvage(const struct esk_journal_options *options,
                                 struct esk_journal_recovery **recovery, struct esk_error *error);
/* Does the same, but keeps every intact frame. A group's entries may then have gaps. The journal
 * opens without any of them, so the caller must first checkpoint what it keeps. */
enum esk_err esk_journal_salvage_all(const struct esk_journal_options *options,
                                     struct esk_journal_recovery **recovery,
                                     struct esk_error *error);
/* Copies the journal's files into the folder `target`, whose parent must exist. */
enum esk_err esk_journal_recovery_preserve(const struct esk_journal_recovery *recovery,
                                           const char *target, struct esk_error *error);
/* Returns true if the journal has no file. */
bool esk_journal_recovery_is_new(const struct esk_journal_recovery *recovery);
/* Returns the index of the group's last entry, or else of its checkpoint; 0 for an unknown
 * group. */
uint64_t esk_journal_recovery_last_index(const struct esk_journal_recovery *recovery,
                                         uint64_t group_id);

/* Returns the number of groups found. The next function indexes them from 0, in order of id. */
size_t esk_journal_recovery_count(const struct esk_journal_recovery *recovery);
const struct esk_raft_group_state *
esk_journal_recovery_state(const struct esk_journal_recovery *recovery, size_t index);
/* Returns the group's recovered state, or nullptr for an unknown group. */
const struct esk_raft_group_state *
esk_journal_recovery_find(const struct esk_journal_recovery *recovery, uint64_t group_id);
/* Returns the index of the group's last ESK_ENTRY_BATCH_REFERENCE or, if that entry was replaced,
 * of the last surviving entry before it. Returns 0 if there is none. */
uint64_t esk_journal_recovery_reference_index(const struct esk_journal_recovery *recovery,
                                              uint64_t group_id);

/* Calls `visit`, in append order, for each entry above its group's checkpoint that was not
 * replaced. (An entry with index i replaces its group's earlier entries from i on.) The payload is
 * borrowed for the call. only_group selects one group, or all with UINT64_MAX. May be called
 * repeatedly, so group 0 can be replayed first. Stops at the first error from `visit`. */
enum esk_err esk_journal_recovery_replay(struct esk_journal_recovery *recovery, uint64_t only_group,
                                         enum esk_err (*visit)(void *context, uint64_t group_id,
                                                               const struct esk_entry *entry,
                                                               struct esk_error *error),
                                         void *context, struct esk_error *error);

/* Copies an entry from another journal, for esk_journal_open to write after the states. Uncommitted
 * entries survive a change in the number of shards this way. Add a group's entries in index
 * order. */
void esk_journal_recovery_add(struct esk_journal_recovery *recovery, uint64_t group_id,
                              const struct esk_entry *entry);

/* Frees a recovery without opening the journal, as after a change in the number of shards or a
 * refused start. */
void esk_journal_recovery_destroy(struct esk_journal_recovery *recovery);

/* Starts the next generation in a new, synced file, which records where the previous generation
 * ended and holds `states`. The caller passes the states of the groups to keep, with their terms
 * already raised; other groups are forgotten. Entries above the checkpoints stay in their files
 * until they are checkpointed. Takes *recovery, even on failure. Needs no free disk space if the
 * previous run left a prepared file or a spare. */
enum esk_err esk_journal_open(const struct esk_journal_options *options,
                              struct esk_journal_recovery **recovery,
                              const struct esk_raft_group_state *states, size_t count,
                              struct esk_journal **journal, struct esk_error *error);

/* --- Using the running journal (in its loop) --- */

/* Selects what an append stores of a group's state. A partial state takes effect only for a group
 * that already has a whole state. */
enum esk_state_part : uint8_t {
    ESK_STATE_WHOLE,
    ESK_STATE_CONSENSUS, /* The term, vote, commit index and configuration. */
    /* The checkpoint and the reading of the partition's clock. */
    ESK_STATE_CHECKPOINT,
    /* The whole state; also discards all the group's earlier entries. */
    ESK_STATE_INSTALL_SNAPSHOT,
};

/* A request to append one entry or state. The caller owns the struct, and must keep it unchanged
 * from esk_journal_append until `durable` is called. */
struct esk_journal_append {
    struct esk_link link;
    uint64_t group_id;
    struct esk_entry entry; /* The entry to append. Its payload is borrowed until `durable`. */
    /* If not nullptr, stored as the group's newest state instead of `entry`. */
    const struct esk_raft_group_state *state;
    /* With an entry: raises the stored commit index, at most to entry.index - 1. */
    uint64_t commit_index;
    uint32_t records;         /* The record count, for metrics and flush_every_records. */
    enum esk_state_part part; /* What to store of `state`. */
    bool strict; /* Delays `persisted` until the append is durable, whatever the flush setting. */
    /* `persisted` is called when the append is written as the flush policy requires, so consensus
     * may count it. `durable` follows when this and all earlier appends are on the device. Each is
     * called once, in append order. Neither is called after `failed`. */
    void (*persisted)(struct esk_journal_append *append);
    void (*durable)(struct esk_journal_append *append);
    /* The journal position: a running total of the bytes appended, not a position in a file. It is
     * set before `persisted`. */
    uint64_t position;
};

/* Queues `append` for the next group commit, which is built once a write slot is free and the mails
 * already in the loop's mailbox have run. Never fails. */
void esk_journal_append(struct esk_journal *journal, struct esk_journal_append *append);

/* Returns true if the group's entry `index` pins a file that the journal has rolled past, or needs
 * to roll past, and no relocation of the group is queued. */
bool esk_journal_should_relocate(const struct esk_journal *journal, uint64_t group_id,
                                 uint64_t index);
/* Copies a group's entries, which must extend to its last appended entry, and appends them again
 * atomically. Entries that are waiting for a quorum then pin no old file. Returns false if the
 * entries do not fit in one frame. */
bool esk_journal_relocate(struct esk_journal *journal, uint64_t group_id,
                          const struct esk_entry *entries, size_t count);

/* Returns true if produce requests may be admitted. Otherwise sets *err to ESK_ERR_AGAIN (over
 * held_bytes_max; wait for the `room` callback) or ESK_ERR_NO_SPACE (the disk is full). */
bool esk_journal_has_room(const struct esk_journal *journal, enum esk_err *err);
/* Returns how many attempts found the disk full. Retries keep the count rising while it is full. */
uint64_t esk_journal_no_room_count(const struct esk_journal *journal);
/* Returns how many small frames still fit if no next file can be prepared, or else UINT64_MAX. */
uint64_t esk_journal_frames_left(const struct esk_journal *journal);

/* Returns the monotonic time since which writes have been in flight without any completing, or 0 if
 * none is in flight. A write that found the disk full counts as completed. Any thread may call
 * it. */
uint64_t esk_journal_unfinished_since_ns(const struct esk_journal *journal);

/* Returns the fill level from 0 (empty) to 1 (held_bytes_max), which sets the pace of
 * checkpoints. */
double esk_journal_fullness(const struct esk_journal *journal);
/* Returns true while the journal is erasing deleted Raft groups' data, and needs checkpoints to
 * release the old files that may hold such data. */
bool esk_journal_is_erasing(const struct esk_journal *journal);

/* Returns the group's newest stored state, or nullptr if it has none. */
const struct esk_raft_group_state *esk_journal_state(const struct esk_journal *journal,
                                                     uint64_t group_id);

/* Drops a deleted Raft group with the next frame, after which its entries pin no files. Its data
 * leaves the journal's files within erase_interval_ms plus the time that other groups need to
 * checkpoint. */
void esk_journal_forget(struct esk_journal *journal, uint64_t group_id);

/* Writes all queued appends, waits for them, and writes an empty frame that records them as
 * durable. Then frees the journal and calls `done` in the loop. */
void esk_journal_close(struct esk_journal *journal, void (*done)(void *context), void *context);
