/* SPDX-License-Identifier: Apache-2.0 */
/* Storage internals: the segment handle, the codecs of the three file formats (without I/O, so that
 * they can be fuzzed), paths, and shared disk operations. */
#pragma once

#include "base/list.h"
#include "base/map.h"
#include "storage/segment/segment.h"

#include <inttypes.h>

#include <pthread.h>

struct eski_pool_entry;

struct esk_segment {
    atomic_uint references;
    const struct esk_storage *storage;
    char *path;
    uint64_t group_id;
    uint64_t base_offset;
    uint32_t revision;
    uint64_t end_bytes; /* The end position of the last append through this handle. Writer only. */
    bool recycled;      /* Bytes of the file's earlier use follow end_bytes. Writer only. */
    uint8_t *edge;      /* A copy of the last block that O_DIRECT wrote. Writer only. */
    uint64_t edge_end;  /* The position after that write's batches; 0 after any other write. */
    /* The next four members are guarded by the lock in eski_open_files. */
    struct esk_file *file; /* nullptr while the file is closed. */
    unsigned users;        /* The number of current users of `file`. */
    bool unsynced;         /* The file was written since its last sync. */
    struct esk_link idle;  /* The link in the list of files that may be closed. */

    struct esk_link link; /* The link in the pool's table of handles, under the pool's lock. */
    struct eski_pool_entry *entry; /* Set when the file enters the pool, under its lock. */

    /* The remaining members are guarded by the mutex of readahead.c. */
    struct esk_link chunks;
    bool is_cold; /* A read has needed the disk, or was allowed to wait for it. */
    uint64_t ample_start, ample_end; /* The last small read that was enlarged for that reason. */
    uint64_t missed_position, missed_end; /* The last read that missed the page cache. */
    unsigned buffered_misses; /* The last misses in a row that were not read directly. */
    /* The range that consumers have last copied from buffers, in sequence. */
    uint64_t copied_start, copied_end;
    uint64_t loaded_bytes_at_copy; /* The total of all loaded chunks when that range began. */
    uint64_t excess_reread_bytes;  /* The recent misses in that range, less a tolerated share. */
};

/* --- readahead.c --- */

struct eski_segment_reading {
    struct esk_segment *segment;
    struct esk_file *file; /* The segment's file, which the caller is using. */
    uint64_t bytes_end;
    unsigned flags;
};

/* Works like esk_file_read, at a position in the segment. */
enum esk_err eski_readahead_read(const struct eski_segment_reading *reading, uint8_t *buffer,
                                 size_t size, uint64_t position, size_t *got,
                                 struct esk_error *error);
/* Takes over the readahead for a file that was just opened. */
void eski_readahead_adopt(const struct esk_segment *segment, const struct esk_file *file);

/* --- format.c: encoding and parsing segment headers, index files and snapshot files --- */

#define ESKI_FORMAT_VERSION 1
#define ESKI_FORMAT_VERSION_REWRITTEN 2 /* For segments and indexes with a revision. */
#define ESKI_PREFIX_BYTES 16            /* Magic (8), version (4), CRC-32C of the rest (4). */
#define ESKI_INDEX_HEADER_BYTES 60
#define ESKI_INDEX_HEADER_BYTES_REWRITTEN 72
#define ESKI_INDEX_VERSION 3       /* Stores the records' own timestamps. */
#define ESKI_INDEX_VERSION_HEADS 4 /* Version 3 plus batch header checksums. */
#define ESKI_INDEX_HEADER_BYTES_TIMED 80
#define ESKI_INDEX_ENTRY_BYTES 16
#define ESKI_INDEX_FILE_BYTES_MAX (32u << 20) /* Twice the index of a 4 GiB segment. */
#define ESKI_SNAPSHOT_HEADER_BYTES 48
#define ESKI_SNAPSHOT_FILE_BYTES_MAX (1u << 30) /* Far above any state kept in memory. */
#define ESKI_END_MARK_BYTES 12 /* A base offset (8) and a batch length (4), both 0. */

enum eski_use : uint32_t {
    ESKI_USE_SEGMENT = 1,
    ESKI_USE_POOLED = 2, /* The bytes after the header are garbage. */
};

struct eski_segment_header {
    uint64_t generation; /* How many times this file has been used as a segment. */
    uint64_t group_id;
    uint64_t base_offset;
    enum eski_use use;
    uint32_t revision;
};

struct eski_snapshot_header {
    uint64_t group_id;
    uint64_t index;
    uint64_t term;
};

void eski_segment_header_encode(uint8_t bytes[ESK_SEGMENT_HEADER_BYTES],
                                const struct eski_segment_header *header);
/* Parses ESK_SEGMENT_HEADER_BYTES bytes. `path` is only used in error messages. */
enum esk_err eski_segment_header_parse(const uint8_t *bytes, const char *path,
                                       struct eski_segment_header *header, struct esk_error *error);
void eski_index_encode(struct esk_buffer *buffer, uint64_t group_id,
                       const struct esk_segment_summary *summary, const struct esk_index *index);
/* Parses an index file. `index` is nullptr or empty, and stays empty after an error. */
enum esk_err eski_index_parse(struct esk_slice bytes, const char *path, uint64_t *group_id,
                              struct esk_segment_summary *summary, struct esk_index *index,
                              struct esk_error *error);
/* Encodes a snapshot header, whose CRC also covers the payload. */
void eski_snapshot_encode(uint8_t bytes[ESKI_SNAPSHOT_HEADER_BYTES],
                          const struct eski_snapshot_header *header, struct esk_slice payload);
enum esk_err eski_snapshot_parse(struct esk_slice bytes, const char *path,
                                 struct eski_snapshot_header *header, struct esk_slice *payload,
                                 struct esk_error *error);

/* --- disk.c: file paths and shared disk operations --- */

/* The caller frees the paths that these three functions return. */
char *eski_raft_group_path(const struct esk_storage *storage, uint64_t group_id);
char *eski_file_path(const struct esk_storage *storage, uint64_t group_id, uint64_t number,
                     const char *suffix);
char *eski_segment_path(const struct esk_storage *storage, uint64_t group_id, uint64_t base_offset,
                        uint32_t revision);
#define ESKI_SEGMENT_SUFFIX ".segment"
#define ESKI_INDEX_SUFFIX ".index"
#define ESKI_SNAPSHOT_SUFFIX ".snapshot"
#define ESKI_CLEANED_NAME "cleaned"
/* Parses 20 decimal or 16 hex digits plus `suffix`. Returns false for other names or overflow. */
bool eski_name_parse(const char *name, unsigned base, const char *suffix, uint64_t *number);
/* Parses the name of a rewritten segment: 20 digits, a dot, 8 hex digits and the suffix. */
bool eski_rewritten_name_parse(const char *name, uint64_t *base_offset, uint32_t *revision);

/* Lists the numbers in a folder's names in ascending order; the caller frees *numbers. A missing
 * folder gives none. Other names are passed to `other`, which may be nullptr. */
enum esk_err eski_folder_numbers(struct esk_platform *platform, const char *folder, unsigned base,
                                 const char *suffix, bool folders, uint64_t **numbers,
                                 size_t *count,
                                 enum esk_err (*other)(void *context, const char *name),
                                 void *context, struct esk_error *error);

/* These three functions report failures as the fatal ESK_ERR_IO, so that a sync's ENOSPC is never
 * retried. Only ESK_ERR_LIMIT, where no sync began, is passed on. */
enum esk_err eski_file_sync(struct esk_file *file, const char *path, struct esk_error *error);
enum esk_err eski_file_write_back(struct esk_file *file, const char *path, uint64_t position,
                                  uint64_t size, uint64_t lag, struct esk_error *error);
enum esk_err eski_storage_folder_sync(struct esk_platform *platform, const char *path,
                                      struct esk_error *error);
/* Creates the group's folder, and records that the parent folder needs a sync. */
enum esk_err eski_raft_group_folder_make(const struct esk_storage *storage, uint64_t group_id,
                                         struct esk_error *error);
/* Writes the slices to a temporary file, syncs it and renames it to `path`, creating the group's
 * folder if needed. The rename is not synced. After an error `path` is unchanged. */
enum esk_err eski_file_replace(const struct esk_storage *storage, uint64_t group_id,
                               const char *path, const struct esk_slice *slices, size_t count,
                               struct esk_error *error);
/* Truncates a recycled file after `bytes` batch bytes and the end mark. */
enum esk_err eski_segment_trim(struct esk_segment *segment, uint64_t bytes,
                               struct esk_error *error);
/* Calls esk_path_remove, but accepts a missing file. */
enum esk_err eski_storage_path_remove(struct esk_platform *platform, const char *path,
                                      struct esk_error *error);

/* --- open_files.c: limiting the number of open segment files --- */

/* The broker-wide cache of open segment files, embedded in the pool. */
struct eski_open_files {
    pthread_mutex_t lock;
    struct esk_link idle; /* Segments whose file may be closed, least recently used first. */
    size_t count;         /* The files that are open or being opened. */
    size_t unsynced;      /* The open files that must stay open until they are synced. */
    size_t count_max;
    size_t lent;                                   /* The descriptors currently lent (loan.h). */
    atomic_uint_fast64_t spill_count, spill_bytes; /* Of all spill files (space/spill_file.h). */
    /* The files that this process has created and never lent, by the hash of their names. */
    struct esk_u64_map recyclable;
};
/* Notes that the segment's file is new, so that no socket refers to its pages. */
void eski_segment_mark_recyclable(const struct esk_segment *segment);
/* Forgets a file that is being removed. Returns whether it may be truncated or reused. */
bool eski_open_files_forget(struct eski_open_files *files, uint64_t group_id, uint64_t base_offset,
                            uint32_t revision);
void eski_open_files_init(struct eski_open_files *files);
void eski_open_files_fini(struct eski_open_files *files);
/* Counts a spill file as open. Returns false if there are too many. */
bool eski_open_files_add_spill(struct eski_open_files *files);
void eski_open_files_remove_spill(struct eski_open_files *files);
/* Closes up to `count` idle files, and returns the number closed. */
size_t eski_open_files_close(struct eski_open_files *files, size_t count);
/* Opens the segment's file and marks it as in use. Closes idle files if too many are open. */
enum esk_err eski_segment_open_file(struct esk_segment *segment, unsigned flags,
                                    struct esk_error *error);
/* Returns the segment's file, valid until eski_segment_unuse. Reopens and checks a closed file, or
 * returns ESK_ERR_AGAIN with ESK_READ_NOWAIT. Returns ESK_ERR_NOT_FOUND if the file is gone. */
enum esk_err eski_segment_use(struct esk_segment *segment, unsigned flags, struct esk_file **file,
                              struct esk_error *error);
void eski_segment_unuse(struct esk_segment *segment);
/* Sets `unsynced` before a write or clears it after a sync, while the file is in use. An unsynced
 * file stays open, because Linux may lose the write-back error of a closed file. */
void eski_segment_set_unsynced(struct esk_segment *segment, bool unsynced);
/* Returns whether so many files are unsynced that the writer should sync this one now. */
bool eski_segment_sync_is_due(struct esk_segment *segment);
void eski_segment_close_file(struct esk_segment *segment); /* The file must have no users. */
/* Returns ESK_ERR_CORRUPT or ESK_ERR_VERSION unless the file has this segment's header. */
enum esk_err eski_segment_check_header(const struct esk_segment *segment, struct esk_file *file,
                                       struct esk_error *error);

/* --- pool.c: the pool functions that segments use --- */

struct eski_open_files *eski_pool_open_files(struct esk_pool *pool);
char *eski_pool_unused_path(struct esk_pool *pool); /* Returns an owned path in its folder. */

/* Attach a handle before opening its file. Any thread may detach it. */
void eski_pool_attach(struct esk_pool *pool, struct esk_segment *segment);
void eski_pool_detach(struct esk_pool *pool, struct esk_segment *segment);
/* These functions count the group folders created and the count covered by the last sync of their
 * parent, to decide whether the parent needs a sync. */
void eski_pool_folder_made(struct esk_pool *pool);
uint64_t eski_pool_folders_made(struct esk_pool *pool);
bool eski_pool_folders_are_synced(struct esk_pool *pool, uint64_t made);
void eski_pool_folders_synced(struct esk_pool *pool, uint64_t made);

/* --- index_file.c, index_restore.c: loading and rebuilding index files --- */

/* Loads like esk_segment_load, but never rebuilds the index. */
enum esk_err eski_index_load(const struct esk_storage *storage, uint64_t group_id,
                             uint64_t base_offset, struct esk_segment_summary *summary,
                             struct esk_index *index, struct esk_error *error);
/* Rebuilds a sealed segment's index from its batches into the empty `index`. If `index` is nullptr,
 * stores the index file instead, which only startup may do. An error changes nothing. */
enum esk_err eski_index_restore(const struct esk_storage *storage, uint64_t group_id,
                                uint64_t base_offset, struct esk_segment_summary *summary,
                                struct esk_index *index, struct esk_error *error);
