/* SPDX-License-Identifier: Apache-2.0 */
/* A journal's files: which groups need them, and how they are created, released and read. Only the
 * journal's loop may use these declarations, unless a comment says otherwise. */
#pragma once

#include "base/map.h"
#include "journal/file_set_private.h"
#include "journal/format_private.h"
#include "journal/journal.h"

/* The most concurrent journal writes; more were not faster on any disk measured. */
#define ESKI_WRITES_MAX 8
/* Released files kept for reuse; further files are deleted. With fewer, a load that resumes after a
 * pause needs a new file, whose first use costs zeros or more operations. */
#define ESKI_SPARES_MAX 3
/* The bytes of zeros per write while a new file is filled. This size halves the journal's p99
 * latency compared with 1 MiB. */
#define ESKI_FILL_SLICE_BYTES (128u << 10)
/* The least pause after a slice limits filling to about 100 MB/s. */
#define ESKI_FILL_PAUSE_NS_MIN 1000000
/* Filling ends if it would keep an idle disk busy for more than this share of the time that is
 * left. */
#define ESKI_FILL_SHARE 8
#define ESKI_NEXT_NAME "next.tmp"
/* As a file's previous_number: its old frames may belong to any file. */
#define ESKI_ANY_FILE UINT64_MAX

/* --- files.c: creating, releasing and recycling journal files --- */

/* A journal file, from its preparation until it becomes a spare. */
struct eski_file {
    struct esk_link link; /* In the journal's list of live files, ordered by number. */
    struct esk_mail mail; /* Carries the release job to the helper thread and back. */
    struct esk_journal *journal;
    uint64_t number;
    uint64_t generation;
    uint64_t position; /* The byte position after the last frame. */
    uint64_t
        prepared_bytes;    /* The size allocated in advance; 0 if the file grows with each frame. */
    uint64_t filled_bytes; /* The part of it that has zeros or old frames. See prepare.c. */
    uint64_t reserved_bytes; /* The space that a growing file has from the start (start_room.h). */
    uint64_t last_sequence;  /* The sequence number of the last frame. */
    uint64_t copied_bytes;   /* The size of the relocated entries in the file. */
    uint64_t saved_bytes;    /* By how much compression has shortened its frames. */
    uint32_t excess_bytes;   /* By how much the largest frame exceeds ESK_ENTRY_BYTES_MAX. */
    /* The file's release waits until the frame with this sequence number is durable. */
    uint64_t release_sequence;
    bool is_release_durable; /* A durable frame records that the file is no longer needed. */
    /* The number that the file had in its last use, whose frames follow its own; 0 if it is new. */
    uint64_t previous_number;
    /* The file may hold a deleted Raft group's data, so it is removed instead of recycled. */
    bool stale;
    /* The number of groups that have entries above their checkpoints in this file. */
    uint64_t held;
    struct esk_link states; /* The groups whose newest whole state is in this file. */
    /* One descriptor per flusher thread, of each kind that the journal may need. */
    struct esk_file *direct[ESKI_WRITES_MAX], *buffered[ESKI_WRITES_MAX];
    enum esk_err result; /* The result of the release. */
    bool gone;           /* The release removed the file and left no spare. */
    bool has_old_frames; /* The release left frames of an earlier use in the spare. */
    struct esk_error error;
};

/* Counts a frame that takes `size` bytes in the file and has content_bytes when decompressed.
 * Returns what compression has saved. */
static inline uint32_t eski_file_count_frame(struct eski_file *file, uint32_t size,
                                             uint32_t content_bytes) {
    if (size > ESK_ENTRY_BYTES_MAX + file->excess_bytes) {
        file->excess_bytes = size - ESK_ENTRY_BYTES_MAX;
    }
    const uint32_t saved_bytes = content_bytes > size ? content_bytes - size : 0;
    file->saved_bytes += saved_bytes;
    return saved_bytes;
}

/* Returns the size that rolls and checkpoints follow. It includes half of what compression has
 * saved, so a start replays at most twice as much as without compression. Including all of it would
 * take more checkpoints than a busy disk has time for. */
static inline uint64_t eski_file_counted_bytes(const struct eski_file *file) {
    return file->position + file->saved_bytes / 2;
}

struct eski_file *eski_file_create(struct esk_journal *journal, uint64_t number);
void eski_file_close(struct eski_file *file); /* Closes the file's descriptors. */
void eski_file_destroy(struct eski_file *file);
void eski_files_destroy(struct esk_link *files); /* Destroys every file in the list. */

/* How entries become durable. With relaxed flushing, the mode changes between ESKI_MODE_RELAXED and
 * ESKI_MODE_DIRECT, and only while no write or sync is in flight (commit.c). */
enum eski_write_mode {
    ESKI_MODE_DIRECT,  /* Writes use O_DIRECT and O_DSYNC. */
    ESKI_MODE_SYNC,    /* Writes are buffered, and a sync follows each write. */
    ESKI_MODE_RELAXED, /* Writes are buffered, and syncs are scheduled separately. */
};

/* A released file that waits for reuse. */
struct eski_spare {
    uint64_t number;
    uint64_t frames_number; /* The file to which its frames belong: `number` or ESKI_ANY_FILE. */
};

/* A job that creates the next journal file on a worker thread. */
struct eski_prepare {
    struct esk_mail mail;
    struct esk_journal *journal;
    struct eski_file_header header;
    struct eski_spare spare; /* The spare to reuse; its number is 0 to create a new file. */
    uint64_t fill_bytes;     /* Extend the file to this size; may be 0. */
    bool fresh;              /* Discard whatever an interrupted preparation left. */
    bool is_for_light_load;  /* The file is to replace an unfilled one. */
    uint64_t claimed_bytes;  /* The result of claim_room. */
    struct esk_slice head;   /* The first frames to write, in block-aligned memory. */
    struct eski_file *file;  /* The resulting file; it has no descriptors after a failure. */
    enum esk_err result;
    struct esk_error error;
};

/* Durably creates the file that prepare->header describes, by way of ESKI_NEXT_NAME. Blocks. */
enum esk_err eski_prepare_run(struct esk_journal *journal, struct eski_prepare *prepare,
                              struct esk_error *error);
char *eski_path(const char *folder, uint64_t number, const char *suffix); /* Caller frees. */
/* Returns the number in a name of the form NUMBER.SUFFIX, or 0 for any other name. */
uint64_t eski_number_of_name(const char *name, const char *suffix);
enum esk_err eski_folder_sync(struct esk_platform *platform, const char *folder,
                              struct esk_error *error);
/* Syncs the folder and its parent. A process that died before its sync may have left directory
 * changes in the page cache only, and a file may be reused only once its old name cannot
 * reappear. */
enum esk_err eski_names_sync(struct esk_platform *platform, const char *folder,
                             struct esk_error *error);

/* Durably renames a numbered file to a spare. Blocks, as do the next two functions. */
enum esk_err eski_to_spare(struct esk_platform *platform, const char *folder, uint64_t number,
                           struct esk_error *error);
/* Turns a numbered file into a spare of at most the usual size, or removes it and sets `gone`. Sets
 * has_old_frames unless only the file's own frames remain in the spare. */
enum esk_err eski_release_run(struct eski_file *file);
/* Deletes a spare, shrinking it in small steps first. */
void eski_discard_run(struct esk_journal *journal, uint64_t number);
/* Truncates a numbered file to `bytes`. No frame may have been written beyond that position. */
enum esk_err eski_cut_run(struct esk_journal *journal, uint64_t number, uint64_t bytes,
                          struct esk_error *error);

/* The following functions run in the loop. */
bool eski_journal_favours_latency(const struct esk_journal *journal); /* See disk_load.h. */
void eski_files_prepare(struct esk_journal *journal); /* Starts preparing the next file if due. */
/* Switches to the next file if that is ready and the current file is full or should be left. */
bool eski_files_roll(struct esk_journal *journal, size_t frame_bytes);
void eski_files_release(struct esk_journal *journal); /* Releases files that no group needs. */
/* Takes ownership of a released file, and keeps it as a spare or deletes it. */
void eski_files_spare(struct eski_file *file);
/* Frees disk space by truncating the current file's unused end, or else by deleting a spare or the
 * next file. */
void eski_files_make_room(struct esk_journal *journal);
/* Marks the files that may have frames of the files in `set` as `stale`, so that the journal stops
 * using and removes them. */
void eski_files_erase(struct esk_journal *journal, struct eski_file_set set);
/* Replaces all files, including the prepared next one. */
void eski_files_replace(struct esk_journal *journal);
/* Returns true if the journal can roll to the next file now, and the current file may hold a
 * deleted Raft group's data (`stale`) or would make a light load write to unfilled blocks. */
bool eski_files_should_leave(const struct esk_journal *journal);
void eski_files_account(struct esk_journal *journal); /* Recomputes held_bytes. */

/* --- groups.c: each Raft group's state and the files that it needs --- */

/* A hold: a Raft group needs `file` for its entries up to and including index_max. */
struct eski_file_hold {
    struct eski_file_hold *next;
    struct eski_file *file;
    uint64_t index_max;
};

struct eski_journal_group {
    struct esk_raft_group_state state;
    struct esk_link link; /* In state_file->states. */
    struct eski_file *state_file;
    struct eski_file_hold *first; /* The group's holds, ordered by file and by index. */
    struct eski_file_hold *last;
    /* In recovery, the index of the group's last batch reference; see
     * esk_journal_recovery_reference_index. */
    uint64_t reference_index;
    struct eski_file_set payload_files; /* The files to which this run wrote its payloads. */
    bool has_state;
    bool relocating; /* A relocation of the group's entries is queued but not yet in a frame. */
};

struct eski_journal_groups {
    struct esk_u64_map map;
    struct eski_file_hold *free_holds;
};

void eski_journal_groups_init(struct eski_journal_groups *groups);
void eski_journal_groups_fini(struct eski_journal_groups *groups);
struct eski_journal_group *eski_journal_group_find(const struct eski_journal_groups *groups,
                                                   uint64_t id);
struct eski_journal_group *eski_journal_group_obtain(struct eski_journal_groups *groups,
                                                     uint64_t id);
/* Makes the group need no file for its entries. */
void eski_journal_group_release(struct eski_journal_groups *groups,
                                struct eski_journal_group *group);
void eski_journal_group_remove(struct eski_journal_groups *groups,
                               struct eski_journal_group *group);
/* Records a group's newest state, or a part of it, and drops the holds up to its checkpoint. A
 * group needs the file with its last whole state. Files are released in order, so the files with
 * later partial states are kept too. */
void eski_journal_group_store(struct eski_journal_groups *groups,
                              const struct esk_raft_group_state *state, enum esk_state_part part,
                              struct eski_file *file);
void eski_journal_group_commit(struct eski_journal_group *group, uint64_t commit_index);
static inline void eski_journal_group_note_payload(struct eski_journal_group *group,
                                                   const struct eski_file *file) {
    group->payload_files =
        eski_file_set_union(group->payload_files, (struct eski_file_set){file->number, 1});
}
/* Records that the group's entry `index` is in `file`. Returns true if it replaces earlier
 * entries. */
bool eski_journal_group_enter(struct eski_journal_groups *groups, struct eski_journal_group *group,
                              uint64_t index, struct eski_file *file);

/* --- scan.c: reading journal files --- */

uint8_t *eski_aligned_alloc(size_t size); /* Aligns to ESKI_BLOCK_BYTES; release with free(). */

/* A sliding window that reads a journal file from the device in large chunks. All calls block. */
#define ESKI_CHUNK_BYTES (2u << 20) /* Large enough to reach the device's full read rate. */
struct eski_read_window {
    struct esk_disk_scheduler *scheduler; /* nullptr after the opening, which suits a recovery. */
    struct esk_file *file;
    char *path;
    uint64_t file_bytes; /* The file size, rounded down to whole blocks. */
    uint8_t *data;
    size_t capacity;
    uint64_t base;
    size_t size;
    struct esk_buffer decompressed; /* The last frame that was compressed. */
    bool is_unreadable; /* A read has returned ESK_ERR_CORRUPT because of an I/O error. */
};
enum esk_err eski_read_window_open(struct eski_read_window *window, struct esk_platform *platform,
                                   const char *folder, uint64_t number, size_t piece_bytes,
                                   struct esk_error *error);
void eski_read_window_close(struct eski_read_window *window);
/* Points *bytes at `size` bytes from `position`, valid until the next call. Sets *bytes to nullptr
 * if the range extends past the end of the file. */
enum esk_err eski_read_window_get(struct eski_read_window *window, uint64_t position, size_t size,
                                  const uint8_t **bytes, struct esk_error *error);
/* Points *frame at the frame that starts at `position`, or sets it to nullptr if no intact frame of
 * this file `number` and `generation` starts there. A compressed frame is returned decompressed,
 * and header->size remains its size in the file. */
enum esk_err eski_read_window_frame(struct eski_read_window *window, uint64_t position,
                                    uint64_t generation, uint64_t number,
                                    struct eski_frame_header *header, const uint8_t **frame,
                                    struct esk_error *error);
