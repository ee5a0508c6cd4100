/* SPDX-License-Identifier: Apache-2.0 */
/* Recovers a shard's partitions from their files and the journal. All functions block, and run
 * before the shard starts. */
#pragma once

#include "journal/search.h"
#include "model/offset_set.h"
#include "model/record_batch.h"
#include "partition/log/raft/raft.h"
#include "partition/salvage.h"
#include "storage/repair/holes.h"

/* A placeholder configuration index for a replica that is forced to continue as the only member. It
 * keeps replayed entries from replacing that configuration. */
#define ESKI_INDEX_OF_SURVIVAL UINT64_MAX

/* The point at which recovery truncates a partition's files: the checkpoint, or the end of the last
 * batch that the journal references. */
struct eski_cut {
    bool due; /* Recovery has not truncated the segment file yet. */
    uint64_t segment_offset, bytes;
    uint64_t reference_index; /* The Raft index of the last batch reference. */
    /* The bytes in the file's last disk block, as copied in batch references. */
    struct esk_buffer edge;
    uint64_t edge_end_offset; /* The offset after the batches in `edge`. */
};

/* What recovery has found out about one partition. */
struct eski_partition_recovery {
    struct eski_cut cut;
    /* The segment at missing_offset, below the first loaded segment, has no file or no index. That
     * is normal if retention was deleting it. */
    bool has_missing_segment;
    uint64_t missing_offset;
    bool has_strays;        /* There are leftover files that no segment index refers to. */
    bool has_bad_summaries; /* The `summaries` file is not used, and must be removed. */
    /* There are segment files after `cut`, of which the last begins at last_file_offset. */
    bool has_files_after_cut;
    uint64_t last_file_offset;
    bool is_salvaged;        /* This start found the replica to be lost. */
    bool was_lost;           /* An earlier salvage may have moved the log start. */
    bool is_from_files;      /* The replica is loaded without its journal entries. */
    bool is_padded;          /* Bytes missing from segment files were replaced with zeros. */
    bool has_failed_to_load; /* Another salvage pass is needed. */
    bool may_lack_files; /* The replica is loaded even if its snapshot or old segments are gone. */
    bool has_lost_snapshot;
    bool has_rebuilt_transactions;
    uint64_t snapshot_offset; /* The snapshot is known to include the batches below this offset. */
    bool
        has_rebuilt_state; /* The state differs from the snapshot in a way that no entry records. */
    /* The log start was moved past missing segments, from at least true_log_start. */
    bool has_raised_log_start;
    uint64_t true_log_start;
    /* Tiered storage gives these offsets back, although the local files may lack them. */
    uint64_t uploaded_start, uploaded_end;
    bool is_superseded;    /* See esk_partition_compare_epochs. */
    bool keeps_replaced;   /* See esk_partition_keep_replaced. */
    bool has_left_uploads; /* The log ends below the stored manifest. */
    struct esk_tier *tier; /* Borrowed; see esk_partition_lend_tier. */
    /* The replay has ended at a lost entry. complete.c appends what it has put aside since. */
    bool lacks_entry, is_completing;
    struct esk_buffer later_batches;
    uint64_t later_log_start;
    struct esk_buffer undecided;  /* The struct esk_plan_transaction that were open at damage. */
    struct esk_u64_map producers; /* Belongs to lost_markers.c. */
    bool knows_spares;
    struct esk_offset_range spare_offsets;
    /* Each segment is read once. `verified` has the base offsets of those that proved intact. The
     * search for the files' end keeps the last one's batch headers and markers for the rebuild. */
    struct esk_offset_set verified;
    struct esk_buffer last_heads;
    struct esk_offset_set lost_objects;
    struct esk_offset_range later_uploads; /* What tiered storage adds to the decided records. */
};

static inline bool eski_keeps_all(const struct esk_log_shard *shard) {
    return shard->options.salvage != nullptr && shard->options.salvage->keeps_all;
}

static inline bool eski_segment_is_missing(const struct eski_segment *segment) {
    return segment->revision == 0 && segment->bytes == 0 &&
           segment->end_offset > segment->base_offset;
}

/* Frees partition->recovery, if the partition has one. */
void eski_partition_recovery_end(struct esk_partition *partition);

/* Truncates the last valid segment as struct eski_cut describes. Call it before anything is written
 * to that segment, but only after esk_log_shard_verify has found the journals complete, because the
 * truncated bytes might otherwise be the only copy. */
enum esk_err eski_partition_cut(struct esk_partition *partition, struct esk_error *error);
/* Finishes recovery after the replay: checks that no file is missing and removes stray files. */
enum esk_err eski_partition_ready(struct esk_partition *partition, struct esk_error *error);
/* Replays the next entry of a group. `context` is the shard. */
enum esk_err eski_replay_entry(void *context, uint64_t group_id, const struct esk_entry *entry,
                               struct esk_error *error);
/* Writes all applied data to files, and advances the partition's checkpoint to cover it. */
enum esk_err eski_partition_checkpoint_all(struct esk_partition *partition,
                                           struct esk_raft_group_state *state,
                                           struct esk_error *error);

/* --- salvage.c: without esk_log_shard_options.salvage, these fail on damage or do nothing --- */

enum esk_err eski_journal_load(struct esk_log_shard *shard, struct esk_error *error);
/* Adjusts `state`, as read from the journal, if the replica is lost or its files are damaged. */
enum esk_err eski_salvage_state(struct esk_partition *partition,
                                const struct esk_partition_spec *spec,
                                struct esk_raft_group_state *state, struct esk_error *error);
/* These functions check the partition's files before and after the replay, respectively. They
 * return ESK_ERR_CORRUPT if the files do not match the journal, and they change no file. They also
 * rebuild what a replica with may_lack_files lacks. */
enum esk_err eski_salvage_check_files(struct esk_partition *partition, struct esk_error *error);
enum esk_err eski_salvage_check_replay(struct esk_partition *partition, struct esk_error *error);
/* Copies the segment that eski_partition_cut is about to truncate into lost/, if a salvage has
 * ended the log at damage that intact batches follow. */
enum esk_err eski_salvage_keep_cut_batches(const struct esk_partition *partition,
                                           struct esk_error *error);
/* Ensures that a segment file has a header and at least `bytes` of batch data, padding with
 * zeros. */
enum esk_err eski_segment_pad(const struct esk_partition *partition, uint64_t base_offset,
                              uint32_t revision, uint64_t bytes, struct esk_error *error);
/* Records a load failure. Returns ESK_OK if another recovery pass can work around it, else
 * `err`. */
enum esk_err eski_salvage_record_failure(struct esk_partition *partition, enum esk_err err,
                                         const struct esk_error *error);

/* --- rebuild.c: restoring what a damaged replica's snapshot or first segments held --- */

/* Adds to the producer state the batches of the segments that it lacks. Precedes the replay. */
enum esk_err eski_rebuild_producers(struct esk_partition *partition, struct esk_error *error);
/* Like eski_rebuild_producers, but derives the transactions from all local segments again. */
enum esk_err eski_rebuild_transactions(struct esk_partition *partition, struct esk_error *error);
/* Returns the offset after the last batch that has left a trace in the transactions. */
uint64_t eski_rebuild_known_offset(const struct esk_partition *partition);
/* Forgets the open transactions that begin below `offset`. */
void eski_rebuild_drop_open(struct eski_producers *producers, uint64_t offset);
/* Makes the producer state forget the records that the log has lost. Follows the replay. */
void eski_rebuild_forget_lost(struct esk_partition *partition);
/* Writes the rebuilt state as the snapshot of the checkpoint, which must cover all applied entries.
 */
enum esk_err eski_rebuild_store(struct esk_partition *partition, struct esk_error *error);

/* --- uploads.c --- */

struct esk_manifest;
/* Returns the first offset from `start` on that follows all objects. `manifest` may be nullptr. */
uint64_t eski_listed_end(const struct esk_manifest *manifest, uint64_t start);
/* Leaves missing segments to tiered storage, or else moves the log start past them. In the salvage
 * of a recovery's source, they stay missing. */
void eski_rebuild_log_start(struct esk_partition *partition);
/* Returns the first of the offsets that are missing between the manifest's last object and the
 * first local segment, or that segment's base offset if no record can be missing there. */
uint64_t eski_rebuild_unlisted_offset(const struct esk_partition *partition);

/* --- complete.c, gap.c and mend.c: keeping what follows damage, with `keeps_all` --- */

/* Rewrites the damaged headers of the segments, before any state is rebuilt from them. */
enum esk_err eski_mend_headers(const struct esk_partition *partition,
                               const struct esk_checkpoint *checkpoint, struct esk_error *error);
/* Returns true if the entry must not be replayed, because the log lacks an earlier one. */
bool eski_complete_put_aside(struct esk_partition *partition, const struct esk_entry *entry);
/* Continues the log at `offset`, after a missing segment. */
enum esk_err eski_partition_skip_missing(struct esk_partition *partition, uint64_t offset,
                                         struct esk_error *error);
void eski_segment_add_missing(struct esk_partition *partition, uint64_t base_offset,
                              uint64_t end_offset);
/* Puts aside the journal's batches from `offset` up to the checkpoint, which its replay does not
 * yield. */
enum esk_err eski_complete_add_spares(struct esk_partition *partition, uint64_t offset,
                                      const struct esk_checkpoint *checkpoint,
                                      struct esk_error *error);

/* For a lost replica without `keeps_all`: writes the files that the log lacks up to `offset`, with
 * zeros for the missing batches. They are then damage, which a repair or an accepted plan ends. */
enum esk_err eski_mend_up_to(struct esk_partition *partition, uint64_t offset,
                             struct esk_error *error);
/* Syncs a segment's file and writes its index. Sets summary->largest_ms. */
enum esk_err eski_segment_seal_file(const struct esk_partition *partition, struct esk_segment *file,
                                    struct esk_segment_summary *summary, struct esk_error *error);

/* --- holes.c --- */

/* Tells the recorder, if there is one, the offsets of `range`, unless that is empty. */
enum esk_err eski_holes_record(const struct esk_partition *partition,
                               const struct esk_loss_recorder *recorder,
                               struct esk_offset_range range, struct esk_error *error);

/* Rewrites each segment that has offsets of `lost`, so that it keeps its intact batches and gets
 * the spare ones, which are removed from `lost`. The old file is first copied to lost/. */
enum esk_err eski_holes_make(struct esk_partition *partition,
                             const struct esk_loss_recorder *recorder, struct esk_offset_set *lost,
                             struct esk_error *error);

/* --- lost_markers.c --- */

/* Records that these offsets are lost, with any markers among them. */
void eski_markers_note_loss(struct esk_partition *partition, uint64_t start_offset,
                            uint64_t end_offset);
/* Call it before a transactional batch or a marker is applied. */
void eski_markers_precede(struct esk_partition *partition, const struct esk_batch_header *header,
                          uint64_t serial);
/* Call it after the last batch. */
void eski_markers_settle(struct esk_partition *partition);
void eski_markers_forget(struct eski_partition_recovery *recovery);

/* --- spares.c: without `keeps_all`, there are no spare batches --- */

/* Returns whether the entry has a whole batch that a recovery may use. */
bool eski_spare_parse(const struct esk_entry *entry, struct esk_batch_header *header);
/* Appends the journal's batches that lie in `wanted`, in ascending order. */
enum esk_err eski_spares_find(struct esk_partition *partition, struct esk_offset_range wanted,
                              struct esk_buffer *batches, struct esk_error *error);
/* Adds a missing segment before the first one. */
void eski_segment_prepend_missing(struct esk_partition *partition, uint64_t base_offset);
/* Does the same if there are spare batches from start_offset on. */
enum esk_err eski_spares_prepend(struct esk_partition *partition, uint64_t start_offset,
                                 struct esk_error *error);

/* --- objects.c --- */

/* Like esk_partition_check_uploads, for the first *count segments. After an error, *count is the
 * number of those whose objects were read. */
enum esk_err eski_objects_check(const struct esk_partition *partition,
                                const struct esk_manifest *manifest, uint64_t start_offset,
                                size_t *count, struct esk_error *error);
/* Appends the intact uploaded batches that lie in `wanted`, in ascending order. */
enum esk_err eski_objects_read(const struct esk_partition *partition,
                               struct esk_offset_range wanted, struct esk_buffer *batches,
                               struct esk_error *error);
/* Makes holes of the lost objects below the first local segment, and sets `lost_objects`. */
enum esk_err eski_objects_drop_lost(struct esk_partition *partition, struct esk_error *error);

/* --- direct_writes.c: recovering batches from their references in the journal --- */

/* Turns a batch reference into the entry that it represents, with only the batch's header in place
 * of the whole batch. */
enum esk_err eski_direct_write_resolve(struct esk_partition *partition, struct esk_entry *entry,
                                       struct esk_batch_header *header, struct esk_error *error);
/* Turns a batch reference into the full entry, reading the batch into the empty buffer
 * `payload`. */
enum esk_err eski_direct_write_load(struct esk_partition *partition, struct esk_entry *entry,
                                    struct esk_buffer *payload, struct esk_error *error);
/* Records that the active segment's file holds valid batches up to position `bytes` and offset
 * `end_offset`, so that recovery does not truncate them. */
void eski_direct_write_keep(struct esk_partition *partition, uint64_t bytes, uint64_t end_offset);
/* Returns ESK_ERR_CORRUPT if a file that batch references point to is missing or too short. Changes
 * no file, except that a partition with is_padded has such files padded instead. */
enum esk_err eski_direct_write_verify(const struct esk_partition *partition,
                                      struct esk_error *error);
