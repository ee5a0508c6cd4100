/* SPDX-License-Identifier: Apache-2.0 */
/* Overwrites with zeros, on their way into an archive, the trimmed records that share a segment
 * with later ones. The log starts come from the checkpoints in the archive's own journals, so a
 * restore never serves these records. The functions do no I/O, and cannot fail.
 *
 * Two kinds of trimmed record stay: those in a compressed batch that also has later records, and
 * those in a segment that compaction or a hole has rewritten. */
#pragma once

#include "wire/backup/checkpoints.h"

/* A zeroed struct is ready. The caller gives every frame of the archive to `checkpoints`. */
struct eski_trimmed {
    struct esk_archive_checkpoints checkpoints;
    uint64_t position; /* The file's bytes that were returned so far. */
    uint64_t next_offset, start_offset;
    struct esk_buffer held; /* given_size returned bytes, and then an incomplete batch. */
    size_t given_size;
};

/* Begins a file, whose name is relative to the data directory. */
void eski_trimmed_begin(struct eski_trimmed *trimmed, const char *name);
/* Takes the file's next block. Returns its next bytes for the archive, which may be fewer or more,
 * and are valid until the next call. */
struct esk_slice eski_trimmed_take(struct eski_trimmed *trimmed, struct esk_slice block,
                                   uint64_t file_size);
void eski_trimmed_fini(struct eski_trimmed *trimmed);
