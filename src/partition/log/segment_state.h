/* SPDX-License-Identifier: Apache-2.0 */
/* The in-memory state of one segment of a partition's log. */
#pragma once

#include "base/list.h"
#include "storage/segment/segment.h"

/* One segment, which exists from the time its roll entry is applied. `bytes` counts the applied
 * batches, and `written` counts the part of them that is in the file. */
struct eski_segment {
    uint64_t base_offset;
    /* The next segment's base offset, or the log end for the active segment. */
    uint64_t end_offset;
    /* The Raft index of the entry that began this segment; 0 if it precedes the checkpoint. */
    uint64_t roll_index;
    uint64_t bytes;
    uint64_t written;
    uint64_t synced; /* The part of `written` that is synced. */
    /* The byte position after the durable direct writes, which may exceed `bytes`. */
    uint64_t direct_end;
    uint64_t indexed; /* The part of `bytes` that `index` covers. */
    uint64_t limit_bytes;
    /* When the segment began. This time and the next two use the partition's clock. */
    int64_t begun_ms;
    int64_t timestamp_ms;         /* When the newest applied record was written; -1 if none. */
    int64_t written_timestamp_ms; /* When the newest record in the file was written; -1 if none. */
    int64_t largest_ms;           /* The largest record timestamp; -1 if none. */
    bool largest_unknown; /* largest_ms omits the records that were in the file at startup. */
    bool sealed;
    bool stored; /* The segment is sealed, and its file, index and directory entries are durable. */
    bool is_summarized;    /* The partition's `summaries` file has this revision of the segment. */
    bool on_disk;          /* The file exists. */
    bool index_ready;      /* `index` is in memory and covers every batch up to `indexed`. */
    bool index_needs_scan; /* A flush could not resume the index, and left it to a read or the seal.
                            */
    /* How often compaction rewrote the segment. Above 0, offsets may have gaps. */
    uint32_t revision;
    bool compacting; /* Compaction is using the files, so retention must not delete them. */
    bool compacted;  /* The current or last compaction pass has already counted this segment. */
    bool has_other_damage; /* The holes do not cover its damage (cleaning/compact_holes.c). */
    /* The earliest time at which one of the segment's tombstones may be removed, or
     * ESK_HORIZON_NONE. */
    int64_t horizon_ms;
    struct esk_index index; /* Changed only through index_memory.c. */
    /* If excerpt_end is not 0, index_ready is false and `index` is an excerpt: only the entries for
     * these offsets. A last entry marks excerpt_end, unless that is UINT64_MAX. */
    uint64_t excerpt_first, excerpt_end;
    uint64_t read_offset; /* Where the latest read of the file began, if was_read. */
    bool was_read;
    /* The index's memory as the shard has counted it, and the link in the shard's list of indexes
     * that can be loaded again. */
    size_t counted_bytes;
    struct esk_link loaded;
    struct esk_segment *file; /* The open file, or nullptr. */
    struct esk_link recent;   /* The link in the shard's list of open files. */
};
