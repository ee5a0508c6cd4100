/* SPDX-License-Identifier: Apache-2.0 */
/* Plans the restore of one Raft group from the audits of its replicas. One replica is the base,
 * whose files and journal the restore takes. Pieces of the other replicas fill its holes and extend
 * its end. The records that the result still lacks are left.
 *
 * For example, with x for a damaged batch, and each other batch shown by its leader epoch:
 *
 *     offset      0 1 2 3 4 5 6 7
 *     base        1 x 1 2
 *     salvaged    1 1 1 2 2 2 x 2     gives the pieces [1, 2), [4, 6) and [7, 8)
 *     stale       1 1 1 1 1           is superseded from offset 3 on
 *
 * The functions are pure. */
#pragma once

#include "model/limits.h"
#include "partition/audit.h"

#define ESKI_PLAN_REPLICAS_MAX (ESK_NODES_MAX + 1) /* The collector's copy counts too. */

struct eski_record_range {
    uint64_t group_id, start_offset, end_offset;
};

struct eski_piece {
    size_t replica;
    struct esk_run part; /* It lies within one run of that replica. */
    bool extends;        /* It follows the base's end, instead of filling a hole. */
};

struct eski_planned_replica {
    const struct esk_replica_audit *audit; /* nullptr if there is none. */
    uint64_t superseded_offset; /* From here on, a newer log has other batches; else UINT64_MAX. */
    bool is_given_up;           /* The group went on without it, after an accepted loss. */
};

struct eski_restore_plan {
    struct eski_planned_replica replicas[ESKI_PLAN_REPLICAS_MAX];
    uint64_t log_start; /* Retention or a trim has removed the records below it. */
    /* The results of the last eski_restore_plan_build. */
    size_t base;
    struct esk_buffer pieces; /* The struct eski_piece that extend the base are in order. */
    struct esk_buffer held;   /* The offsets that the restored log has, with their epochs. */
};

/* Compares the logs. The audits are borrowed, and any may be nullptr. */
void eski_restore_plan_init(struct eski_restore_plan *plan,
                            const struct esk_replica_audit *const audits[ESKI_PLAN_REPLICAS_MAX]);
void eski_restore_plan_fini(struct eski_restore_plan *plan);

/* Plans with this base, which must have an audit. Bit i of `fillers` or `extenders` allows pieces
 * of that kind from replica i. */
void eski_restore_plan_build(struct eski_restore_plan *plan, size_t base, uint32_t fillers,
                             uint32_t extenders);
/* Appends a struct eski_record_range for each of the replica's ranges that is left. */
void eski_restore_plan_list_left(const struct eski_restore_plan *plan, size_t replica,
                                 struct esk_buffer *ranges);
/* Returns the base that leaves the fewest records. That is `preferred`, the best replica by term
 * and index, unless another one leaves fewer. Overwrites the results of the last build. */
size_t eski_restore_plan_choose(struct eski_restore_plan *plan, size_t preferred);
