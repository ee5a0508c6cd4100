/* SPDX-License-Identifier: Apache-2.0 */
/* State shared by the two passes of journal recovery: the scan and the replay. */
#pragma once

#include "base/memory.h"
#include "journal/files_private.h"

/* A log truncation: the record at `ordinal`, its place in the journal's order of records, replaced
 * its group's earlier entries from `index` on (inclusive). */
struct eski_cutoff {
    uint64_t ordinal;
    uint64_t index;
};
struct eski_cutoffs {
    struct eski_cutoff *items; /* Ascending by both ordinal and index. */
    size_t count;
};

/* A copy of a frame that the scan has verified, so that the replay need not read it again. */
struct eski_kept_frame {
    struct esk_link link;
    struct eski_frame_header header;
    uint8_t bytes[]; /* The first header.used bytes of the frame. */
};

struct esk_journal_recovery {
    struct esk_platform *platform;
    const struct esk_log *log;
    char *folder;
    bool folder_exists;
    bool has_evidence;        /* The evidence file exists. */
    bool is_salvaged;         /* The journal is taken to end at its first damage. */
    bool passes_damage;       /* The frames after the damage are taken too. */
    bool next_exists;         /* The previous run left an ESKI_NEXT_NAME file. */
    struct eski_file **files; /* The live files, ordered by number. */
    size_t file_count;
    uint64_t *discarded_files; /* The numbers of discarded files that follow a generation's end. */
    size_t discarded_count;
    uint64_t *spares;
    size_t spare_count;
    struct eski_journal_groups groups;
    struct eski_journal_group **sorted; /* The groups that have a state, ordered by id. */
    size_t sorted_count;
    struct esk_u64_map cutoffs;  /* Maps a group id to its struct eski_cutoffs. */
    struct esk_buffer added;     /* Encoded records to write at the start of the next generation. */
    uint64_t generation;         /* The newest generation; 0 for a new journal. */
    uint64_t sequence;           /* The sequence number of the last accepted frame. */
    uint64_t oldest_file;        /* The oldest_file field of the last accepted frame. */
    uint64_t number_max;         /* The highest file number seen. */
    struct esk_link kept_frames; /* The journal's first frames, in their order. */
    uint64_t keepable_bytes;     /* The memory that is left for further ones. */
    /* The state of start_room.c. */
    uint64_t reserved_bytes; /* The space that is allocated in ESKI_NEXT_NAME. */
    bool reuses_files;       /* The disk is too full to replace the files of earlier runs. */
};

/* Returns true if the disk has space for new files of file_bytes, so that files from earlier runs
 * need not be recycled. Those files may hold recently deleted data. In a copied folder they may
 * also share blocks with the original, so that overwriting them needs new space. */
bool eski_recovery_can_renew(const struct esk_journal_recovery *recovery, uint64_t file_bytes);

/* Applies the records of an intact frame to the recovery's groups, and may keep a copy. */
enum esk_err eski_recovery_take_frame(struct esk_journal_recovery *recovery, struct eski_file *file,
                                      const struct eski_frame_header *header, const uint8_t *frame,
                                      struct esk_error *error);
/* Fills `sorted` with the groups that have a state, in order of id. */
void eski_recovery_sort(struct esk_journal_recovery *recovery);

/* One numbered file in the journal's folder. */
struct eski_scan_file {
    struct eski_file_header header;
    /* The byte position after the file's last valid frame, as the next generation recorded it; 0 if
     * unknown. */
    uint64_t end;
    uint64_t end_sequence;
    bool live;
};

struct eski_journal_scan {
    struct esk_journal_recovery *recovery;
    struct eski_scan_file *files;
    size_t count;
    size_t capacity;
};

void eski_numbers_add(uint64_t **numbers, size_t *count, uint64_t number);
/* Accepts the frames of all live files, and adds the files after the journal's end to the
 * recovery's discarded_files. */
enum esk_err eski_scan_frames(struct eski_journal_scan *scan, struct esk_error *error);
/* Returns the recovery's last live file, after adding one for the header if that is another's. */
struct eski_file *eski_recovery_file(struct esk_journal_recovery *recovery,
                                     const struct eski_file_header *header);

/* Accepts all intact frames of the scan's files, whose headers it reads itself (past_damage.c). */
enum esk_err eski_scan_past_damage(struct eski_journal_scan *scan, struct esk_error *error);
/* Moves *position to the file's next intact frame below `end`. Sets *frame to nullptr if there is
 * none. */
enum esk_err eski_read_window_next_frame(struct eski_read_window *window,
                                         const struct eski_file *file, uint64_t end,
                                         struct eski_frame_header *header, const uint8_t **frame,
                                         uint64_t *position, struct esk_error *error);
