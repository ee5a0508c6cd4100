/* SPDX-License-Identifier: Apache-2.0 */
/* A segment file has a 4 KiB header (magic, version, CRC, group id, base offset, generation), then
 * RecordBatches, then a zero length as end mark. A segment's end comes from the checkpoint (active
 * segment) or the index file (sealed segment), not from scanning. See
 * docs/internals/format-segment.md. A position counts batch bytes, so 0 is the first byte after the
 * header. A group here is a Raft group.
 *
 * All calls block and run on workers, except retain, release and a NOWAIT read. A handle is
 * immutable apart from its file, which several threads may use at once. The partition ensures that
 * only one job at a time appends or syncs.
 *
 * On a full disk, a write empties the pool, then spends the ballast, then tries a last time
 * (storage/space/disk_full.h). ESK_ERR_NO_SPACE means that all this failed, and the call may be
 * repeated later. Any failed sync returns ESK_ERR_IO, whatever its errno, and is fatal to the
 * broker. */
#pragma once

#include "base/error.h"
#include "base/memory.h"
#include "observe/log.h"
#include "platform/platform.h"
#include "storage/index/index.h"

#include <stdatomic.h>

struct esk_pool;
struct esk_ballast;
struct esk_account;

#define ESK_SEGMENT_HEADER_BYTES 4096
#define ESK_SEGMENT_WRITE_BYTES (128 * 1024) /* The size of one write of an append. */

/* The context for all segment I/O of a broker. It is read-only after startup, so any worker may use
 * it. */
struct esk_storage {
    struct esk_platform *platform;
    const char *folder;    /* <data-dir>/groups, with one subfolder of 16 hex digits per group. */
    struct esk_pool *pool; /* Files kept for reuse. */
    struct esk_ballast *ballast;
    struct esk_account *account;
    /* Ends the jobs that keep deleted files on the disk, and returns whether that has freed space.
     * It is called on a worker before produces are refused, and may be nullptr. */
    bool (*reclaim)(void *context);
    void *reclaim_context;
    struct esk_disk_scheduler *scheduler; /* See platform/disk_scheduler.h. */
    struct esk_readahead *readahead;      /* See readahead.h. */
    const struct esk_log *log;            /* May be nullptr. */
    bool is_incoming;                     /* Paths lead to the incoming folders (incoming.h). */
    /* Set during a recovery that cannot repair damage. A file that fails to load with an I/O error
     * is then not reported as damaged, because the next start may succeed. */
    bool keeps_io_errors;
};

/* A handle for a segment file, with an atomic reference count. */
struct esk_segment;
struct esk_segment *esk_segment_retain(struct esk_segment *segment);
/* The last release closes the file. nullptr is allowed. */
void esk_segment_release(struct esk_segment *segment);

/* Creates a segment, from a pooled file if possible, and creates the group's folder if needed. The
 * names are durable after the next esk_segment_sync_names. After ESK_ERR_NO_SPACE nothing was
 * created. */
enum esk_err esk_segment_create(const struct esk_storage *storage, uint64_t group_id,
                                uint64_t base_offset, struct esk_segment **segment,
                                struct esk_error *error);
/* Creates a given revision of a segment, like esk_segment_create. The original is revision 0, each
 * rewrite adds 1, and each revision has its own file name. The index file names the current
 * revision, so esk_segment_seal switches to the new one. */
enum esk_err esk_segment_create_revision(const struct esk_storage *storage, uint64_t group_id,
                                         uint64_t base_offset, uint32_t revision,
                                         struct esk_segment **segment, struct esk_error *error);
/* Syncs the group's folder, and also the parent folder if any group's folder is new. */
enum esk_err esk_segment_sync_names(const struct esk_storage *storage, uint64_t group_id,
                                    struct esk_error *error);
/* Opens an existing segment and checks its header. ESK_ERR_CORRUPT and ESK_ERR_VERSION errors name
 * the file. An I/O error is reported as ESK_ERR_CORRUPT, unless keeps_io_errors is set. */
enum esk_err esk_segment_open(const struct esk_storage *storage, uint64_t group_id,
                              uint64_t base_offset, struct esk_segment **segment,
                              struct esk_error *error);

enum esk_err esk_segment_open_revision(const struct esk_storage *storage, uint64_t group_id,
                                       uint64_t base_offset, uint32_t revision,
                                       struct esk_segment **segment, struct esk_error *error);

/* Writes complete batches at `position`, followed by the end mark, in parts of
 * ESK_SEGMENT_WRITE_BYTES. Write-back of each full part starts at once,
 * within the disk scheduler's window, because a sync with much dirty data would delay the journals.
 * After an error the bytes count as unwritten and may be written again, except after ESK_ERR_IO. */
enum esk_err esk_segment_append(struct esk_segment *segment, uint64_t position,
                                const struct esk_slice *slices, size_t count,
                                struct esk_error *error);
enum esk_err esk_segment_sync(struct esk_segment *segment, struct esk_error *error);
/* Truncates the segment to `bytes` batch bytes during recovery, and writes the end mark. */
enum esk_err esk_segment_cut(struct esk_segment *segment, uint64_t bytes, struct esk_error *error);
/* Reads at most `size` batch bytes from `position`, but not past bytes_end. See esk_file_read for
 * `flags` and `got`. */
enum esk_err esk_segment_read(struct esk_segment *segment, void *buffer, size_t size,
                              uint64_t position, uint64_t bytes_end, unsigned flags, size_t *got,
                              struct esk_error *error);
/* Evicts a synced segment from the page cache, if possible. Blocks. */
void esk_segment_drop_cache(struct esk_segment *segment);

/* --- Storing and loading the index files of sealed segments --- */

#define ESK_HORIZON_NONE (-1)

/* The metadata of a sealed segment, stored in the header of its index file. */
struct esk_segment_summary {
    uint64_t base_offset;
    uint64_t end_offset;  /* The base offset of the next segment. */
    uint64_t bytes;       /* The total size of the batches. */
    int64_t timestamp_ms; /* When the newest record was written; -1 if there is no record. */
    int64_t horizon_ms;   /* The earliest delete horizon of its tombstones, or ESK_HORIZON_NONE. */
    uint32_t revision;    /* The number of rewrites, which is part of the file name. */
    int64_t largest_ms;   /* The largest record timestamp, set by a load; INT64_MIN if unknown. */
};
/* Writes the index file of a completely written segment, replacing any existing index, then trims a
 * recycled file to its end. Call esk_segment_sync_names afterwards. */
enum esk_err esk_segment_seal(const struct esk_storage *storage, uint64_t group_id,
                              struct esk_segment *segment,
                              const struct esk_segment_summary *summary,
                              const struct esk_index *index, struct esk_error *error);
/* Reads and verifies an index file. The entries replace the contents of `index`, which may be
 * nullptr. A missing or damaged index is rebuilt from the segment's batches, and a warning is
 * logged. If `index` is nullptr, which is for startup only, the rebuilt file is also stored. If the
 * rebuild fails, returns ESK_ERR_CORRUPT, ESK_ERR_VERSION or ESK_ERR_NOT_FOUND with the file's
 * name. */
enum esk_err esk_segment_load(const struct esk_storage *storage, uint64_t group_id,
                              uint64_t base_offset, struct esk_segment_summary *summary,
                              struct esk_index *index, struct esk_error *error);

/* --- Listing and removing the files in a group's folder --- */

/* A segment file, or an index file whose segment file is missing (lone_index). */
struct esk_segment_file {
    uint64_t base_offset;
    uint32_t revision;
    bool lone_index;
    bool has_index; /* An index file has this base offset. Set in the last of several revisions. */
};
/* Lists the group's segment files by ascending base offset and revision, ignoring other names. A
 * missing folder gives an empty list. The caller frees *files. Changes nothing, so any thread may
 * call it. */
enum esk_err esk_segment_list(const struct esk_storage *storage, uint64_t group_id,
                              struct esk_segment_file **files, size_t *count,
                              struct esk_error *error);
/* Lists like esk_segment_list, and also removes leftover temporary files. Call it only while
 * nothing writes the group's files. */
enum esk_err esk_segment_sweep_and_list(const struct esk_storage *storage, uint64_t group_id,
                                        struct esk_segment_file **files, size_t *count,
                                        struct esk_error *error);
/* Removes the index file, then moves the segment file to the pool or deletes it in steps. A crash
 * in between leaves a segment without an index. Missing files are not an error. Open handles can
 * still read. */
enum esk_err esk_segment_remove(const struct esk_storage *storage, uint64_t group_id,
                                uint64_t base_offset, uint32_t revision, struct esk_error *error);
/* Removes only the segment file, because the index file belongs to another revision. */
enum esk_err esk_segment_remove_revision(const struct esk_storage *storage, uint64_t group_id,
                                         uint64_t base_offset, uint32_t revision,
                                         struct esk_error *error);
/* Durably removes the group's folder with all files, including snapshots. A missing folder is not
 * an error. */
enum esk_err esk_raft_group_files_remove(const struct esk_storage *storage, uint64_t group_id,
                                         struct esk_error *error);
/* Lists the ids of the groups that have a folder, in ascending order. The caller frees *ids. Calls
 * `foreign`, which may be nullptr, for each name that is not a group id. */
enum esk_err esk_raft_group_files_list(const struct esk_storage *storage, uint64_t **ids,
                                       size_t *count,
                                       void (*foreign)(void *context, const char *name),
                                       void *context, struct esk_error *error);
/* Moves the group's folder into <data-dir>/lost. Used for groups that are not in the catalogue. */
enum esk_err esk_raft_group_files_set_aside(const struct esk_storage *storage, uint64_t group_id,
                                            struct esk_error *error);

/* --- Storing and loading the offset below which a log is compacted --- */

struct esk_cleaned_history;
/* These two functions store and load the offset below which every key occurs once. Store it after
 * the rewrite is complete. A missing or damaged file loads as 0, which costs a pass over the whole
 * log. `history` may be nullptr. */
enum esk_err esk_cleaned_store(const struct esk_storage *storage, uint64_t group_id,
                               uint64_t offset, const struct esk_cleaned_history *history,
                               struct esk_error *error);
enum esk_err esk_cleaned_load(const struct esk_storage *storage, uint64_t group_id,
                              uint64_t *offset, struct esk_cleaned_history *history,
                              struct esk_error *error);

/* --- Snapshot files, for state machines and for producer state --- */

/* Writes a snapshot file, named after `index`, with magic, version, group, index, term, CRC and
 * payload. The file and its name are durable on return. */
enum esk_err esk_snapshot_store(const struct esk_storage *storage, uint64_t group_id,
                                uint64_t index, uint64_t term, struct esk_slice payload,
                                struct esk_error *error);
/* Reads a snapshot's payload, which the caller frees. ESK_ERR_CORRUPT, ESK_ERR_VERSION and
 * ESK_ERR_NOT_FOUND errors name the file. */
enum esk_err esk_snapshot_load(const struct esk_storage *storage, uint64_t group_id, uint64_t index,
                               uint8_t **payload, size_t *size, struct esk_error *error);
/* Finds the highest index among the group's snapshot files, or 0 if there are none. */
enum esk_err esk_snapshot_newest(const struct esk_storage *storage, uint64_t group_id,
                                 uint64_t *index, struct esk_error *error);

/* The Raft indexes of the snapshots that a group's checkpoints refer to, or 0 for none. */
struct esk_kept_snapshots {
    uint64_t current;
    uint64_t recovered; /* That of the journal which a start is replaying. */
};

/* Removes all of the group's snapshot files except the kept ones. */
enum esk_err esk_snapshot_prune(const struct esk_storage *storage, uint64_t group_id,
                                struct esk_kept_snapshots kept, struct esk_error *error);
