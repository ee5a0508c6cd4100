/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the checkpoints in the journals of an archive, which precede the segments of their data
 * directory. An active segment has no index, so only its checkpoint tells where its durable batches
 * end. The functions do no I/O, and keep at most one frame of a journal in memory. */
#pragma once

#include "base/map.h"
#include "wire/backup/archive.h"

/* A zeroed struct is ready for the first frame. */
struct esk_archive_checkpoints {
    struct esk_u64_map by_group;
    bool is_past_journals; /* Another journal would belong to the next node. */
    /* The current file, if it is a journal whose frames have not ended: */
    bool is_reading;
    uint64_t file_number, file_size;
    uint64_t frame_position;
    struct esk_buffer frame; /* The bytes from frame_position on. */
};

void esk_archive_checkpoints_frame(struct esk_archive_checkpoints *checkpoints,
                                   const struct esk_archive_frame *frame);
/* Returns how many bytes of batches the segment must have, or 0 if that is unknown. */
uint64_t esk_archive_checkpoints_bytes(const struct esk_archive_checkpoints *checkpoints,
                                       uint64_t group_id, uint64_t base_offset);
void esk_archive_checkpoints_fini(struct esk_archive_checkpoints *checkpoints);
