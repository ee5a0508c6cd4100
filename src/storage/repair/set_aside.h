/* SPDX-License-Identifier: Apache-2.0 */
/* Copies segments into <data-dir>/lost, where repairs find them (storage/set_aside_search.h). */
#pragma once

#include "base/bytes.h"
#include "storage/segment/segment.h"

/* A copy holds the first file_bytes batch bytes of the segment's file, and then `unapplied`. */
struct esk_segment_copy {
    uint64_t base_offset;
    uint32_t revision;
    uint64_t file_bytes;
    struct esk_buffer unapplied;
};

/* Durably writes the copies into a new folder <data-dir>/lost/<group>-<time>. Whatever cannot be
 * read from a damaged or missing file becomes zeros. After an error, the folder is removed if
 * possible. Blocks. */
enum esk_err esk_segment_files_set_aside(const struct esk_storage *storage, uint64_t group_id,
                                         const struct esk_segment_copy *copies, size_t count,
                                         struct esk_error *error);
