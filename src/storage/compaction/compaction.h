/* SPDX-License-Identifier: Apache-2.0 */
/* Log compaction of sealed segments. It keeps the newest record of each key, all records without a
 * key, and all offsets. A tombstone (a null value, or an empty value below empty_stays_from) is
 * removed some time after the first pass over it.
 *
 * A round first records the newest offset of each key of a range in a key map (esk_compaction_map).
 * It then rewrites the segments up to the end of that range in ascending order, and makes each
 * durable before the next (esk_compaction_rewrite). These invariants make a crash safe at any
 * point:
 * - A record is removed only if the map has a newer record of its key. The map covers only sealed
 *   segments below the checkpoint, which are never truncated.
 * - A tombstone is removed only if it is below the end of the map and its delete horizon has
 *   passed. All earlier segments have been rewritten by then, so no older record of its key can
 *   reappear.
 * - The new file has its own name, and file and name are synced first. An index file that names the
 *   new file then replaces the old index in one rename. Startup removes files that no index names.
 *   A new index supersedes all later segments that its offset range covers.
 * - Nothing at or above the last stable offset is changed. Aborted records never count as newest
 *   and are removed, as are commit markers. Abort markers are kept: a Kafka consumer needs a marker
 *   for each aborted range in a fetch response, and a restart may reload a dropped range from an
 *   older snapshot.
 *
 * All calls block, and one worker runs them. */
#pragma once

#include "model/aborted.h"
#include "storage/compaction/key_map.h"
#include "storage/segment/segment.h"

/* --- Filtering the records of one batch, without I/O --- */

struct esk_compaction_filter {
    const struct esk_key_map *map;
    uint64_t map_end;      /* Offsets below this one are in the map or were compacted earlier. */
    uint64_t start_offset; /* All records below it are removed. It is at most the log start. */
    int64_t now_ms;
    int64_t tombstone_retention_ms;
    /* Tombstones at or above this offset are kept regardless of age, because a skipped segment or
     * another replica may still hold records that they delete. */
    uint64_t tombstones_stay_from;
    uint64_t empty_stays_from; /* At or above this offset, an empty value is not a tombstone. */
    /* The batch whose last offset is log_end - 1 is kept, even without records. Kafka consumers
     * advance only by reading batches, and would otherwise never reach the log end. */
    uint64_t log_end;
    struct esk_aborted aborted; /* The aborted transactions; borrowed. */
    /* When the newest record of the input segments was written. If 0, the timestamps of the kept
     * records are used. */
    int64_t written_ms;
    struct esk_buffer inflated; /* This buffer and the following ones are scratch space. */
    struct esk_buffer kept;
    struct esk_buffer records;
    struct esk_buffer batch;
};
void esk_compaction_filter_init(struct esk_compaction_filter *filter);
void esk_compaction_filter_fini(struct esk_compaction_filter *filter);

struct esk_compaction_outcome {
    bool changed; /* False if the batch is kept unchanged. */
    /* The batch to write, valid until the next call. Empty if the batch is dropped. */
    struct esk_slice batch;
    uint64_t removed;     /* The number of records removed. */
    int64_t timestamp_ms; /* The largest timestamp of the kept records. */
    int64_t horizon_ms;   /* The batch's delete horizon, or ESK_HORIZON_NONE. */
};
/* Removes obsolete records from a complete batch whose CRC was verified. The result keeps the
 * batch's codec and last offset. Returns ESK_ERR_CORRUPT if the records are malformed, and
 * ESK_ERR_TOO_LARGE if the result would be too large to read. */
enum esk_err esk_compaction_filter_batch(struct esk_compaction_filter *filter,
                                         struct esk_slice batch,
                                         const struct esk_batch_header *header,
                                         struct esk_compaction_outcome *outcome,
                                         struct esk_error *error);

/* --- Building the key map and rewriting segments --- */

/* Watches or stops the compacting worker. The loop may access all members at any time. */
struct esk_compaction_progress {
    atomic_bool stop;              /* Makes the worker return ESK_ERR_UNAVAILABLE soon. */
    atomic_uint_fast64_t io_bytes; /* The worker adds the bytes that it reads and writes. */
};

/* An existing segment that compaction reads. */
struct esk_compaction_input {
    uint64_t base_offset;
    uint64_t end_offset;
    uint64_t bytes;
    int64_t horizon_ms;
    uint32_t revision;
};

/* Adds the keys of all records from offset `from` on to the map. Sets *map_end to the first offset
 * that was not processed: the end of the last input, or less if the map became full. `aborted` may
 * be nullptr. An ESK_ERR_CORRUPT error names the segment. */
enum esk_err esk_compaction_map(const struct esk_storage *storage, uint64_t group_id,
                                const struct esk_compaction_input *inputs, size_t count,
                                uint64_t from, const struct esk_aborted *aborted,
                                struct esk_compaction_progress *progress, struct esk_key_map *map,
                                uint64_t *map_end, struct esk_error *error);

/* The result of one rewrite. */
struct esk_compaction_result {
    bool rewritten; /* False if there was nothing to change. */
    struct esk_segment_summary summary;
    struct esk_index index;   /* Owned by the caller. */
    struct esk_segment *file; /* A reference that the caller must release. */
    uint64_t records_removed;
    uint64_t bytes_before;
};

/* Rewrites adjacent segments as one segment if there are several inputs, a record can be removed,
 * or a tombstone needs its delete horizon. On success the new segment is durable and current. The
 * caller then removes the old files: only the segment file of the first input
 * (esk_segment_remove_revision), and the other inputs entirely.
 *
 * After an error nothing has changed, except after ESK_ERR_IO, which is fatal to the broker.
 * ESK_ERR_NO_SPACE means that the kept records do not fit on the disk. */
enum esk_err esk_compaction_rewrite(const struct esk_storage *storage, uint64_t group_id,
                                    const struct esk_compaction_input *inputs, size_t count,
                                    struct esk_compaction_filter *filter,
                                    struct esk_compaction_progress *progress,
                                    struct esk_compaction_result *result, struct esk_error *error);

/* --- Writing a segment's next revision from batches that the caller supplies, for repairs --- */

struct esk_rewriter;
/* Starts the next revision of a segment. Pass the segment's existing write time as written_ms, so
 * that its age is preserved. Returns ESK_ERR_NO_SPACE if a copy of the segment does not fit. */
enum esk_err esk_rewriter_create(const struct esk_storage *storage, uint64_t group_id,
                                 const struct esk_compaction_input *input, int64_t written_ms,
                                 struct esk_rewriter **rewriter, struct esk_error *error);
/* Appends complete, validated batches of this segment in ascending order. */
enum esk_err esk_rewriter_append(struct esk_rewriter *rewriter, struct esk_slice batches,
                                 struct esk_error *error);
/* Switches to the new file, with the result and errors of esk_compaction_rewrite. *result is set
 * only if the switch was made. */
enum esk_err esk_rewriter_commit(struct esk_rewriter *rewriter,
                                 struct esk_compaction_result *result, struct esk_error *error);
/* Removes the new file unless it was committed. nullptr is allowed. */
void esk_rewriter_destroy(struct esk_rewriter *rewriter);
