/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the intact batches in the segment files of a replica that does not run, and edits such
 * files. These calls block, and use only `platform`, `folder` and `is_incoming` of the storage. */
#pragma once

#include "model/record_batch.h"
#include "platform/file.h"
#include "storage/segment/segment.h"

/* The values are sent between nodes. */
enum esk_run_kind {
    ESK_RUN_SEGMENT = 0,   /* Intact batches in a segment that was never compacted. */
    ESK_RUN_JOURNAL = 1,   /* Batches that the entries of a journal hold. */
    ESK_RUN_HOLE = 2,      /* Damaged or missing bytes of a segment that was never compacted. */
    ESK_RUN_COMPACTED = 3, /* A whole compacted segment without damage. */
    ESK_RUN_COMPACTED_DAMAGED = 4, /* A whole compacted segment, some of which may be intact. */
};

/* A run is a stretch of one segment. In the first two kinds, its batches are consecutive and have
 * the same leader epoch. Until a segment is compacted, each batch has the same position in it on
 * all replicas. For batches in a journal, that is the position at which they are to be written. */
struct esk_run {
    enum esk_run_kind kind;
    uint32_t revision;
    uint64_t start_offset, end_offset;
    uint64_t epoch; /* 0 in all but the first two kinds. */
    uint64_t segment_offset, position, bytes;
};

static inline bool esk_run_has_epoch(const struct esk_run *run) {
    return run->kind == ESK_RUN_SEGMENT || run->kind == ESK_RUN_JOURNAL;
}

static inline bool esk_run_is_damage(const struct esk_run *run) {
    return run->kind == ESK_RUN_HOLE || run->kind == ESK_RUN_COMPACTED_DAMAGED;
}

/* A lost replica's start writes a compacted segment of so many zeros in place of missing ones. A
 * gap has only one batch's header. */
#define ESK_PLACEHOLDER_BYTES (2 * ESK_BATCH_HEADER_BYTES)
static inline bool esk_run_is_placeholder(const struct esk_run *run) {
    return run->kind == ESK_RUN_COMPACTED_DAMAGED && run->revision == 1 &&
           run->bytes == ESK_PLACEHOLDER_BYTES;
}

/* Returns whether two runs with epochs cannot be in one log, along which epochs never fall. */
static inline bool esk_runs_conflict(const struct esk_run *one, const struct esk_run *other) {
    return (one->epoch > other->epoch && one->start_offset < other->end_offset) ||
           (other->epoch > one->epoch && other->start_offset < one->end_offset);
}

/* Cuts `run` down to what lies within `wanted`. Returns false if nothing does, or if the replicas
 * have rolled their segments at different offsets, so that their positions differ. A run that
 * extends a log then stays whole, and the completion skips the batches that the log has. */
bool esk_run_intersect(const struct esk_run *run, const struct esk_run *wanted,
                       struct esk_run *part);

/* Adds a batch at this position to the last run in the buffer, or else begins a run. */
void esk_runs_add_batch(struct esk_buffer *runs, enum esk_run_kind kind, uint64_t segment_offset,
                        uint64_t position, const struct esk_batch_header *header);

struct esk_segment_audit {
    const struct esk_storage *storage;
    uint64_t group_id;
    struct esk_buffer *runs;                        /* Receives struct esk_run. */
    void (*advance)(void *context, uint64_t bytes); /* Is told of each read. May be nullptr. */
    void *context;
    uint64_t start_position; /* Where the audit of a never-compacted segment begins. */
    const char *path;        /* A copy to audit instead of the segment's file. May be nullptr. */
};

/* Verifies every batch of the segment that `expected` describes, and appends its runs. A damaged
 * file header gives a hole without offsets. A size of UINT64_MAX stands for the file's. Damage is
 * no error, and neither is a file that is missing or unreadable. Changes nothing. */
enum esk_err esk_segment_audit(const struct esk_segment_audit *audit,
                               const struct esk_segment_summary *expected, struct esk_error *error);
/* Audits the sealed segments with offsets in [start_offset, end_offset). Sets *is_loadable to
 * false if a start would miss one of them, even after esk_run_file_mend. */
enum esk_err esk_sealed_segments_audit(const struct esk_segment_audit *audit, uint64_t start_offset,
                                       uint64_t end_offset, bool *is_loadable,
                                       struct esk_error *error);

/* Returns the path of the run's segment file, which the caller frees. */
char *esk_run_path(const struct esk_storage *storage, uint64_t group_id, const struct esk_run *run);
/* Removes a placeholder with its index. A compacted segment of the same size stays. */
enum esk_err esk_placeholder_remove(const struct esk_storage *storage, uint64_t group_id,
                                    const struct esk_run *run, bool *is_removed,
                                    struct esk_error *error);
/* Opens the run's segment file for writing. If necessary, creates the file, gives it a valid
 * header, and extends it with zeros to the run's end. A file with the header of another segment is
 * first renamed to NAME.foreign. Nothing is synced. */
enum esk_err esk_run_file_mend(const struct esk_storage *storage, uint64_t group_id,
                               const struct esk_run *run, struct esk_file **file,
                               struct esk_error *error);
/* Returns whether the run's file has data behind an invalid header. The valid header of another
 * segment or of a free file is not damaged. */
bool esk_run_header_is_damaged(const struct esk_storage *storage, uint64_t group_id,
                               const struct esk_run *run);
