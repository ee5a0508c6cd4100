/* SPDX-License-Identifier: Apache-2.0 */
/* Implements preload.h. The reads follow those of partition/recovery/recover.c. */
#include "storage/segment/preload.h"

#include "base/min_max.h"
#include "platform/page_cache.h"
#include "storage/index/summaries.h"
#include "storage/index/timeline_file.h"
#include "storage/segment/segment_private.h"

#include <stdlib.h>

#define BLOCK_BYTES ((uint64_t)ESK_FILE_ALIGNMENT)
/* Up to this size, one read of a whole segment costs a volume less than reading its two ends. */
#define SMALL_SEGMENT_BYTES (32u << 10)
/* The time for a larger index or snapshot depends on the bandwidth, and not on the latency. */
#define READ_BYTES_MAX (512u << 10)

struct preload {
    const struct esk_storage *storage;
    uint64_t group_id;
    uint64_t bytes;
};

/* Returns nullptr if the file cannot be opened. */
static struct esk_file *open_numbered(const struct preload *preload, uint64_t number,
                                      const char *suffix, uint64_t *size) {
    char *path = eski_file_path(preload->storage, preload->group_id, number, suffix);
    struct esk_file *file = nullptr;
    *size = 0;
    if (esk_file_open(preload->storage->platform, path, ESK_FILE_READ, &file, nullptr) == ESK_OK) {
        esk_page_cache_set_readahead(file, false);
        (void)esk_file_size(file, size, nullptr);
    }
    free(path);
    return file;
}

static void load_range(struct preload *preload, struct esk_file *file, uint64_t position,
                       uint64_t size) {
    if (size == 0 || esk_page_cache_bytes(file, position, size) == size) {
        return;
    }
    uint8_t *scratch = esk_alloc_uninitialized(size);
    size_t got;
    (void)esk_file_read(file, scratch, size, position, 0, &got, nullptr);
    free(scratch);
    preload->bytes += ESK_MAX(size, BLOCK_BYTES);
}

static void load_whole(struct preload *preload, uint64_t number, const char *suffix) {
    uint64_t size;
    struct esk_file *file = open_numbered(preload, number, suffix, &size);
    load_range(preload, file, 0, ESK_MIN(size, READ_BYTES_MAX));
    esk_file_close(file);
}

/* Loads a segment's header, and the blocks in which recovery may truncate it: after
 * checkpointed_bytes, or at the file's end if the journal refers to later batches. */
static void load_segment_ends(struct preload *preload, uint64_t base_offset,
                              uint64_t checkpointed_bytes) {
    uint64_t size;
    struct esk_file *file = open_numbered(preload, base_offset, ESKI_SEGMENT_SUFFIX, &size);
    if (size <= SMALL_SEGMENT_BYTES) {
        load_range(preload, file, 0, size);
    } else {
        uint64_t cut = ESK_SEGMENT_HEADER_BYTES + checkpointed_bytes;
        load_range(preload, file, 0, ESK_SEGMENT_HEADER_BYTES);
        if (checkpointed_bytes > 0 && cut + ESKI_END_MARK_BYTES < size) {
            load_range(preload, file, cut, ESKI_END_MARK_BYTES);
        }
        load_range(preload, file, size - ESKI_END_MARK_BYTES, ESKI_END_MARK_BYTES);
    }
    esk_file_close(file);
}

static void load_other_segments(struct preload *preload, uint64_t checkpointed_offset) {
    struct esk_segment_file *files = nullptr;
    size_t count = 0;
    (void)esk_segment_list(preload->storage, preload->group_id, &files, &count, nullptr);
    const struct esk_summaries summaries = esk_summaries_load(preload->storage, preload->group_id);
    for (size_t i = 0; i < count; i++) {
        if (files[i].base_offset > checkpointed_offset) {
            load_segment_ends(preload, files[i].base_offset, 0);
        } else if (files[i].has_index && esk_summaries_find(&summaries, &files[i]) == nullptr) {
            load_whole(preload, files[i].base_offset, ESKI_INDEX_SUFFIX);
        }
    }
    free(summaries.items);
    free(files);
}

uint64_t esk_raft_group_files_preload(const struct esk_storage *storage, uint64_t group_id,
                                      const struct esk_checkpoint *checkpoint) {
    struct preload preload = {storage, group_id, 0};
    load_segment_ends(&preload, checkpoint->segment_offset, checkpoint->segment_bytes);
    if (checkpoint->segment_bytes > 0 && preload.bytes == 0) {
        return 0; /* The page cache has outlasted the restart, so it has the other files too. */
    }
    load_other_segments(&preload, checkpoint->segment_offset);
    if (checkpoint->snapshot_index > 0) {
        load_whole(&preload, checkpoint->snapshot_index, ESKI_SNAPSHOT_SUFFIX);
    }
    struct esk_timeline timeline = esk_timeline_file_load(storage, group_id);
    esk_timeline_fini(&timeline);
    return preload.bytes + 2 * BLOCK_BYTES; /* The folder and the timeline have a block each. */
}
