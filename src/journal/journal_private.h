/* SPDX-License-Identifier: Apache-2.0 */
/* The state of a running journal: write slots, frames and appends. Only the journal's loop may use
 * it, unless a comment says otherwise. */
#pragma once

#include "journal/evidence_private.h"
#include "journal/recovery_private.h"

#include <stdatomic.h>

#define ESKI_FRAMES_MAX 16 /* The most frames that are built but not yet completed in order. */
#define ESKI_COPIES_MAX 24 /* The most large payloads per frame that the flusher copies. */
/* Payloads this large are copied by the flusher, not the loop. */
#define ESKI_COPY_BYTES_MIN (64u << 10)
/* The largest frame that the loop submits itself, which costs at most 20 us of CPU. */
#define ESKI_BEGIN_BYTES_MAX (128u << 10)
/* With this many bytes queued, a write starts even if another is in flight, or they are
 * deferred. */
#define ESKI_SECOND_WRITE_BYTES (64u << 10)
/* The bytes of group states relocated per frame: about 350 states, which take 30 us. */
#define ESKI_RELOCATE_BYTES (64u << 10)

/* A built frame, kept until its write and the writes of all earlier frames have completed. */
struct eski_frame {
    uint64_t sequence;
    /* The journal position (esk_journal_append.position) of the last append in this or an earlier
     * frame. */
    uint64_t end_position;
    uint32_t records;
    bool strict;
    bool written;
};

struct eski_payload_copy {
    uint8_t *to;
    struct esk_slice from;
};

/* A flusher thread, its buffer, and the write or sync in progress. From posting until completion,
 * the loop must not touch the slot. The loop submits small frames itself as asynchronous writes,
 * because the two wake-ups for a flusher would cost as much CPU as the write. */
struct eski_write_slot {
    struct esk_mail mail;
    struct esk_write write; /* The asynchronous write of a small frame. */
    struct esk_journal *journal;
    struct esk_executor *worker;
    unsigned number;
    bool busy;
    bool stalled; /* The write found the disk full and is retried until it succeeds. */
    bool syncing; /* The operation is a sync, not a write. */
    bool compresses;
    uint8_t *buffer;
    size_t capacity;
    bool has_huge_page; /* The buffer is from platform/huge_page.h. */
    struct eski_file
        *files[2]; /* The file to write, or up to two files to sync; nullptr if unused. */
    uint64_t position;
    uint32_t size;
    struct eski_frame *frame;
    struct eski_payload_copy copies[ESKI_COPIES_MAX];
    size_t copy_count;
    uint64_t begun_ns;
    uint64_t duration_ns;
    enum esk_err result;
    bool result_final; /* `result` came from a sync, which must not be retried. */
    struct esk_error error;
};

/* The states of a journal. eski_journal_set_state asserts that a change is one of these:
 *
 *     RUNNING --> CLOSING ---------+--> freed
 *        v           v             |
 *     FAILED ---> CLOSING_FAILED --+
 *
 * A closing journal finishes its appends. A failed journal writes and acknowledges nothing more. */
enum eski_journal_state {
    ESKI_JOURNAL_RUNNING,
    ESKI_JOURNAL_CLOSING,
    ESKI_JOURNAL_FAILED,
    ESKI_JOURNAL_CLOSING_FAILED,
};

/* File rotation: the files from their preparation to their release (files.c). */
struct eski_journal_rotation {
    struct esk_link files; /* The live files, oldest first; the last is `current`. */
    struct eski_file *current;
    struct eski_file *next; /* The prepared next file, or nullptr. */
    /* Group states in files with lower numbers must be written again to the current file. */
    uint64_t relocate_below;
    struct esk_link retiring;  /* Files that wait for their release_sequence to be durable. */
    struct esk_link releasing; /* Files that the helper thread is releasing. */
    bool release_failed;       /* Used only by the helper thread. */
    struct eski_prepare prepare;
    bool preparing;
    bool prepare_no_space;
    bool is_short_of_space; /* The last prepared file is smaller than was asked for. */
    bool is_fill_too_slow;  /* Even a light load left no time to fill `next`. */
    struct eski_spare spares[ESKI_SPARES_MAX];
    size_t spare_count;
    uint64_t number_next;
    struct eski_file_header header; /* The header fields common to this generation's files. */
    /* The helper's pause after each slice of zeros, and the time until its file is needed. */
    atomic_uint_fast64_t fill_pause_ns, fill_left_ns;
    atomic_bool always_fills; /* The helper fills its file even if that makes it late. */
    atomic_uint_fast64_t fastest_slice_ns; /* The helper's shortest write of a slice, or 0. */
    /* When the journal began to fill the current step, which is 1/PACE_STEPS of a file. */
    uint64_t pace_since_ns;
    uint64_t pace_position; /* The file position at which the current step began. */
    uint64_t pace_sequence; /* The sequence of the current step's first frame. */
    bool has_small_frames;  /* The previous step had so many frames that zeros pay off. */
    uint64_t pace_ns;       /* How long the previous step took to fill; initially UINT64_MAX. */
};

/* The erasure of deleted Raft groups' data from the journal's files. */
struct eski_journal_erasure {
    uint64_t due_ns;            /* When the next erasure starts; 0 if none is scheduled. */
    uint64_t begun_ns;          /* When the last erasure started; 0 if none has. */
    struct eski_file_set files; /* What the next erasure must remove. */
    bool renewed;               /* Files from earlier runs are removed instead of recycled. */
    atomic_bool has_left_spare; /* A spare could not be removed, and stays until the next start. */
};

/* A truncation of the current file, which frees space on a full disk. */
struct eski_journal_cut {
    bool is_running; /* No frames are built meanwhile. */
    uint64_t bytes;  /* The file's new size. */
    struct esk_mail mail;
    enum esk_err result;
};

/* The memory for compressing frames, which an idle journal frees (compression.c). */
struct eski_frame_compressor {
    struct ZSTD_CCtx_s *context;
    struct esk_buffer output;
};

/* Group commit: appends on their way from the queue to durability (commit.c, deliver.c). */
struct eski_journal_commit {
    struct eski_write_slot slots[ESKI_WRITES_MAX];
    unsigned slots_busy;
    unsigned stalled;                          /* The slots whose write found the disk full. */
    struct eski_frame frames[ESKI_FRAMES_MAX]; /* A ring buffer. */
    size_t frame_first;
    size_t frame_count;
    uint64_t sequence_next;
    uint64_t content_sequence;          /* The sequence of the last frame that contains records. */
    uint64_t recorded_durable_sequence; /* The durable_upto of the last frame built. */

    struct esk_link queue;   /* Appends that are not yet in a frame. */
    struct esk_link pending; /* Appends in frames, in order, until their `durable` is called. */
    struct esk_link *unpersisted; /* The first append in `pending` not yet reported as persisted. */
    uint64_t position;            /* The running total of appended bytes, across files. */
    uint64_t strict_position;     /* That total after the last strict append. */
    uint64_t built_position;
    uint64_t written_sequence, written_position;
    uint64_t durable_sequence, durable_position;
    uint64_t deferred_bytes;         /* The size of the queue's deferred appends (deferral.h). */
    struct esk_timer deferral_timer; /* Runs while deferred_bytes is not 0. */
    bool want_empty;                 /* The next frame is built even without an append. */
    struct esk_mail build_mail, deliver_mail;
    bool build_posted, deliver_posted;
    struct eski_frame_compressor compressor;
};

/* The syncs of relaxed mode, which run separately from the writes (deliver.c). */
struct eski_journal_sync {
    bool is_running;
    uint64_t sequence, position; /* What the running sync makes durable. */
    /* The following members describe what was written since the last sync began. */
    bool strict_written;
    bool is_awaited; /* The running sync includes a strict entry. */
    uint64_t records_written;
    uint64_t unsynced_since_ns;
};

struct esk_journal {
    struct esk_journal_options options;
    char *folder;
    enum eski_journal_state state;
    enum eski_write_mode mode;
    bool has_direct_io; /* It does not change once the journal is open. */
    struct eski_journal_groups groups;
    struct eski_evidence_writer evidence;
    struct eski_journal_rotation rotation;
    struct eski_journal_erasure erasure;
    struct eski_journal_cut cut;
    struct eski_journal_commit commit;
    struct eski_journal_sync sync;

    struct esk_executor *helper;
    unsigned helper_jobs;
    atomic_bool abandon; /* Set when RUNNING ends, so that background work stops early. */

    struct esk_mail close_mail, start_mail;
    bool close_posted;
    struct esk_journal_recovery *recovery; /* Not nullptr until start_mail has run. */
    struct esk_timer timer;
    uint64_t timer_due_ns; /* 0 if the timer is not running. */
    uint64_t active_ns;    /* When the last write or sync completed. */
    uint64_t retry_at_ns;  /* When to retry after the disk was full; 0 if no retry is scheduled. */
    atomic_uint_fast64_t unfinished_since_ns;
    uint64_t no_room_count; /* File preparations and writes that found the disk full. */
    uint64_t no_room_told;  /* That count at the last call of `no_room`. */
    uint64_t held_bytes;
    uint64_t relocating_bytes; /* The copies of entries that are not in a frame yet. */
    bool had_room;
    void (*done)(void *context);
    void *done_context;
};

static inline bool eski_journal_has_failed(const struct esk_journal *journal) {
    return journal->state == ESKI_JOURNAL_FAILED || journal->state == ESKI_JOURNAL_CLOSING_FAILED;
}

static inline bool eski_journal_is_closing(const struct esk_journal *journal) {
    return journal->state == ESKI_JOURNAL_CLOSING || journal->state == ESKI_JOURNAL_CLOSING_FAILED;
}

/* Returns true for a lack of disk space, descriptors or memory. Such an operation is retried,
 * because the error does not indicate lost data. */
static inline bool eski_is_resource_shortage(enum esk_err err) {
    return err == ESK_ERR_NO_SPACE || err == ESK_ERR_LIMIT;
}

/* --- commit.c: building and writing frames --- */
void eski_build_schedule(struct esk_journal *journal);
void eski_slot_post(struct eski_write_slot *slot);
void eski_slot_drop_buffer(struct eski_write_slot *slot);
struct eski_write_slot *eski_slot_free(struct esk_journal *journal);
size_t eski_append_size(const struct esk_journal_append *append);

/* Ends the deferral of the queued appends, but schedules no frame. Defined in deferral.c. */
void eski_deferral_end(struct esk_journal *journal);

/* --- compression.c --- */
bool eski_frame_should_compress(const struct esk_journal *journal, size_t frame_bytes);
/* Compresses the records of a frame of `used` bytes in place, and returns its new size. Returns
 * `used` and changes nothing if that would not save a block. */
size_t eski_frame_compress(struct esk_journal *journal, uint8_t *frame, size_t used);
void eski_frame_compressor_fini(struct eski_frame_compressor *compressor);

/* --- deliver.c: handling completed writes and syncs --- */
void eski_flushed(struct eski_write_slot *slot);
void eski_deliver(struct esk_journal *journal);
void eski_sync_start(struct esk_journal *journal); /* Starts a sync if one is due. */
/* Returns when the next sync is due, or UINT64_MAX if none is scheduled. */
uint64_t eski_sync_due_ns(const struct esk_journal *journal);

/* Registers the next entry record of `records` as located in the current file, and returns the
 * record's bytes. Defined in relocation.c. */
struct esk_slice eski_relocated_enter(struct esk_journal *journal, struct esk_reader *records);

/* --- journal.c: the journal's own appends, failure and follow-up work --- */
/* Queues an append that the journal allocated and will free. Without a payload the append forgets a
 * group; otherwise the payload holds encoded records to relocate. */
void eski_append_own(struct esk_journal *journal, struct esk_journal_append *append);
bool eski_is_own(const struct esk_journal_append *append);
/* Schedules the erasure of a forgotten group's payloads, which this run has written to `files`. */
void eski_erasure_schedule(struct esk_journal *journal, struct eski_file_set files);
void eski_journal_set_state(struct esk_journal *journal, enum eski_journal_state state);
void eski_journal_fail(struct esk_journal *journal, const struct esk_error *error);
/* Runs follow-up work after any completion. May free the journal. */
void eski_journal_advance(struct esk_journal *journal);
void eski_room_update(struct esk_journal *journal);
void eski_journal_tick(struct esk_timer *timer);
void eski_start_in_loop(struct esk_mail *mail);
/* Returns the oldest file with states to relocate, or nullptr. */
struct eski_file *eski_relocation_file(const struct esk_journal *journal);
uint64_t eski_oldest_file(const struct esk_journal *journal);
