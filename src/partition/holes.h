/* SPDX-License-Identifier: Apache-2.0 */
/* A hole is a range of offsets inside a log that has given up its records, while its neighbours
 * stay. Retention makes holes behind an unfinished job, and an accepted plan makes them of damage.
 *
 * An entry adds holes to the replicated state. Each replica then empties the segments that lie in a
 * hole, and rewrites the damaged ones that reach into one (cleaning/compact_holes.c). The leader
 * drops the objects that lie in a hole (tier/hole_objects.c). Readers know nothing of holes: they
 * pass an emptied segment as after compaction, and may still get a record that a hole has left in
 * its segment. Holes need ESK_LEVEL_HOLES. */
#pragma once

#include "model/offset_set.h"
#include "partition/partition.h"
#include "recovery/plan.h"

/* --- In the shard's loop --- */

/* Submits the entry that adds holes, which must lie below the log end. Only submit->done must be
 * set, and `submit` may be nullptr. */
void esk_partition_add_holes(struct esk_partition *partition, const struct esk_offset_set *holes,
                             struct esk_submit *submit);
/* Appends a struct esk_offset_range for each expired segment or object that ends after `from`, and
 * that a hole could delete. Stops when `ranges` has `most`. Returns the end of the expired ones. */
uint64_t esk_partition_list_expired(const struct esk_partition *partition, uint64_t from,
                                    size_t most, struct esk_buffer *ranges);
/* `unheld` has those of the listed ranges in which no queue has an unfinished job. Reduces it to
 * the new holes, which cause the deletion of no other records. */
void esk_partition_choose_holes(const struct esk_partition *partition,
                                struct esk_offset_set *unheld);

/* Returns an offset below which another copy of this log may have holes, because the records there
 * are given up here too, or their segment began longer ago than the retention. */
uint64_t esk_partition_holes_bound(const struct esk_partition *partition);

struct esk_damage_search {
    /* May be called before the function returns. */
    void (*done)(struct esk_damage_search *search, enum esk_err err);
    bool fills; /* An accepted plan lets the repair take `set_aside`, which it does soon. */
    /* The outputs, which the caller frees: */
    struct esk_offset_set lost;
    struct esk_offset_set set_aside;  /* The part of `lost` for which lost/ has batches that fit. */
    struct esk_offset_set unfillable; /* The part of `lost` that lost/ could not fill for sure. */
    char *folders; /* The pattern of the replica's folders in lost/, if a plan may need it. */
    struct esk_error error;
};
/* Reads the segments that are known to be damaged, and finds the offsets that they have lost. */
void esk_partition_search_damage(struct esk_partition *partition, struct esk_damage_search *search);
/* Appends a struct esk_plan_transaction for each transaction that is open after the last stored
 * entry, whether or not that entry is applied, and for each that a lost replica has aborted. */
void esk_partition_list_undecided(const struct esk_partition *partition, struct esk_buffer *out);

/* The stable offset of an aborted range that a recovery has chosen, because its marker may be lost.
 * A real range rarely has it. */
#define ESKI_STABLE_OFFSET_OF_GUESS 0
/* Returns whether holes in [first, end) need marks, because a transaction that may lose its marker
 * or be split there has not committed. A rebuild takes an unmarked hole for compaction. */
bool eski_holes_need_marks(const struct esk_partition *partition, uint64_t first, uint64_t end);
