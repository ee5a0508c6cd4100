/* SPDX-License-Identifier: Apache-2.0 */
/* Verifies the record batches of the segments in an archive, frame by frame. The archive's own
 * checksums cover only what happened after the broker read its files.
 *
 * A segment's batches may be followed by stale bytes. A bad batch is therefore damage only if the
 * segment's index or checkpoint counts its bytes, or if an intact batch follows it. The functions
 * do no I/O, and keep no batch in memory. */
#pragma once

#include "model/record_batch.h"
#include "wire/backup/checkpoints.h"

/* A zeroed struct is ready for the first frame. */
struct esk_batch_check {
    struct esk_buffer damaged; /* Output: a line with the path of each damaged segment. */

    struct eski_checked_file {
        enum { ESKI_FILE_OTHER, ESKI_FILE_INDEX, ESKI_FILE_SEGMENT } kind;
        char path[ESK_ARCHIVE_NAME_BYTES_MAX + 1];
        size_t stem_size; /* The path up to the end of the base offset. */
        uint32_t revision;
        uint64_t size, position;
        uint64_t batch_bytes;   /* What an index states, or how far a segment is intact. */
        uint64_t durable_bytes; /* What the journal states for an active segment, or 0. */
        bool has_bad_batch, is_damaged, is_finished;
    } file, previous; /* A segment and its index are neighbours, in either order. */
    struct esk_archive_checkpoints checkpoints;
    uint8_t head[ESK_BATCH_HEADER_BYTES];
    size_t head_size;
    uint64_t left_bytes; /* Of the current batch, after its header. */
    uint64_t next_offset;
    uint32_t crc;
};

void esk_batch_check_frame(struct esk_batch_check *check, const struct esk_archive_frame *frame);
void esk_batch_check_fini(struct esk_batch_check *check);
