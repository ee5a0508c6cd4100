/* SPDX-License-Identifier: Apache-2.0 */
/* Requests for retention, compaction and scrub passes over a shard's partitions. They are made and
 * completed in the shard's event loop. */
#pragma once

#include "base/list.h"
#include "model/offset_set.h"

#include <stddef.h>
#include <stdint.h>

struct esk_log_shard;
struct esk_partition;

/* A request for one retention pass over the shard's partitions. `done` is called when the files of
 * dropped segments are deleted. A request made during a pass waits for the next pass. */
struct esk_retention_pass {
    void (*done)(struct esk_retention_pass *pass);
    /* Checkpoints expired segments first so that this pass can drop them. If false, segments that
     * are not checkpointed are left to the next pass. */
    bool everything;
    uint64_t segments_deleted; /* Output. */
    uint64_t bytes_freed;      /* Output. */
    /* Output: the expired segments that were still active when the pass began. */
    uint64_t open_segments;
    struct esk_link link; /* Internal. */
};
void esk_log_shard_run_retention(struct esk_log_shard *shard, struct esk_retention_pass *pass);

/* A retention that nobody chose keeps the unfinished jobs of all queues. Before a pass
 * applies such a retention, it asks where they are (esk_log_shard_options.find_holds). */
#define ESK_NOT_HELD UINT64_MAX
struct esk_retention_hold {
    uint64_t group_id; /* A partition that this shard leads, and that has expired records. */
    uint64_t offset;   /* Output: the first record that must stay, or ESK_NOT_HELD. */
    /* Ascending struct esk_offset_range that could become holes. Empty below ESK_LEVEL_HOLES. */
    struct esk_buffer ranges;
    struct esk_offset_set unheld; /* Output: those of the ranges that have no unfinished job. */
};
struct esk_hold_query {
    struct esk_retention_hold *holds;
    size_t count;
    void (*done)(struct esk_hold_query *query); /* May be called before find_holds returns. */
};
/* Returns the size of the expired segments and remote objects that an answered hold keeps. */
uint64_t esk_partition_held_bytes(const struct esk_partition *partition,
                                  const struct esk_retention_hold *hold);

/* A request for one compaction pass over the shard's partitions, queued like a retention pass.
 * `done` is called when the replaced files are deleted. */
struct esk_compaction_pass {
    void (*done)(struct esk_compaction_pass *pass);
    /* Compacts all that can be compacted, after checkpointing the sealed segments. If false,
     * compacts only where the gain justifies the work. */
    bool everything;
    /* Output: the sealed segments that were rewritten, each counted once. */
    uint64_t segments_compacted;
    uint64_t records_removed; /* Output. */
    uint64_t bytes_freed;     /* Output. */
    struct esk_link link;     /* Internal. */
};
void esk_log_shard_run_compaction(struct esk_log_shard *shard, struct esk_compaction_pass *pass);

/* The results of a scrub. A segment with its index counts as one file, as does a snapshot. */
struct esk_scrub_totals {
    uint64_t files_checked, bytes_checked;
    uint64_t files_repaired;
    uint64_t files_damaged; /* The files that could not be repaired. */
};
/* A request to verify all of the shard's files now, with one attempt to repair each damaged file.
 * The pass replaces a running background scrub, and is throttled only while clients write. */
struct esk_scrub_pass {
    void (*done)(struct esk_scrub_pass *pass);
    struct esk_scrub_totals totals; /* Output. */
    bool is_complete;               /* Output: false if the shard stopped before the pass ended. */
    struct esk_link link;           /* Internal. */
};
void esk_log_shard_run_scrub(struct esk_log_shard *shard, struct esk_scrub_pass *pass);
