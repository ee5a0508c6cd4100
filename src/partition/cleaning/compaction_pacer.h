/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses how long compaction pauses while clients are writing. The pause shrinks for as long as
 * the journals flush about as fast as they did at best during the pass, and grows when they slow
 * down. It shrinks regardless of the journals while the backlog grows faster than the pass works it
 * off. The functions are pure. */
#ifndef ESK_PARTITION_CLEANING_COMPACTION_PACER_H
#define ESK_PARTITION_CLEANING_COMPACTION_PACER_H

#include <stdint.h>

/* The longest pause after each ESK_SEGMENT_WRITE_BYTES, which gives 32 MB/s. */
#define ESKI_COMPACTION_PAUSE_NS_MAX UINT64_C(4000000)

/* Totals that never decrease. */
struct eski_compaction_load {
    uint64_t now_ns;
    uint64_t flush_count, flush_ns; /* The flushes of all journals, and their duration. */
    uint64_t compactable_bytes;     /* What the shard's compacted partitions have received. */
    uint64_t io_bytes;              /* What the shard's compaction has read and written. */
};

struct eski_compaction_pacer {
    struct eski_compaction_load first, last;
    uint64_t best_flush_ns; /* The lowest average flush duration between two updates. */
    uint64_t pause_ns;      /* Output. */
};

/* Begins a pass with the longest pause. */
void eski_compaction_pacer_init(struct eski_compaction_pacer *pacer,
                                const struct eski_compaction_load *load);
/* Adjusts pause_ns. Call it at regular intervals. */
void eski_compaction_pacer_update(struct eski_compaction_pacer *pacer,
                                  const struct eski_compaction_load *load);

#endif
