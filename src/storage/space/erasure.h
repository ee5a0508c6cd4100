/* SPDX-License-Identifier: Apache-2.0 */
/* The last step of an erasure (partition/erasure.h). It empties the pool, and searches the data
 * directory for other files that may still hold the records that compaction has removed. */
#pragma once

#include "storage/segment/segment.h"

enum esk_remaining_file {
    ESK_REMAINING_NONE,
    ESK_REMAINING_OBSOLETE, /* No replica uses the file, or its folder cannot be listed. */
    ESK_REMAINING_POOLED,   /* The file is or was in the pool. */
    ESK_REMAINING_LOST,
    ESK_REMAINING_BACKUP,
};

/* A partition of the erased topic. It has no segments if the node has no replica. */
struct esk_erased_partition {
    uint64_t group_id;
    uint64_t end_offset;               /* The files from this base offset on do not matter. */
    struct esk_segment_file *segments; /* The current ones, in ascending order. */
    size_t segment_count;
};

/* Returns the kind of the first such file, and sets *path, which the caller frees. Keep
 * *pool_number_end, which begins as 0, between the calls of one erasure. Blocks. */
enum esk_remaining_file esk_storage_erase(const struct esk_storage *storage,
                                          const struct esk_erased_partition *partitions,
                                          size_t count, uint64_t *pool_number_end, char **path);
