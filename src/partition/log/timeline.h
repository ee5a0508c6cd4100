/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps a partition's timeline (model/timeline.h). Each replica builds its own from the batches
 * that it applies, and saves it in a file. Offsets that it has not seen being applied, as after a
 * snapshot installation or the loss of that file, get the coarser times of their segments. */
#pragma once

#include "base/list.h"
#include "model/timeline.h"

struct esk_partition;
struct eski_entry;

struct eski_timeline_state {
    struct esk_timeline timeline;
    bool is_unsaved;
    /* The link in the shard's queue of searches for the last record (search/last_record.c). */
    struct esk_link search;
    int64_t search_due_ms; /* After a failed search, the next one waits for this time. */
};

/* Adds the entry's batch, before the batch changes the segments. submitted_ms is the leader's time
 * of the write if the entry has it, and otherwise 0. */
void eski_timeline_apply(struct esk_partition *partition, const struct eski_entry *entry,
                         int64_t submitted_ms);
/* Makes the timeline end where the log ends. */
void eski_timeline_update(struct esk_partition *partition);
/* Records that compaction has removed records below end_offset. */
void eski_timeline_compacted(struct esk_partition *partition, uint64_t end_offset);
/* Loads the file in recovery, before the replay. Blocks. */
void eski_timeline_load(struct esk_partition *partition);
/* Starts to replace the file if the timeline has changed. */
void eski_timeline_save(struct esk_partition *partition);
