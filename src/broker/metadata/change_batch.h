/* SPDX-License-Identifier: Apache-2.0 */
/* A batch is a series of catalogue changes that share one entry, and therefore one flush. Each
 * change is still a revision of its own, and has the result that it would have had alone.
 *
 * All changes of a batch are decided against the catalogue as it was before the batch. A change
 * with `may_batch` must therefore account for whatever an earlier such change could have altered:
 * - It claims each object that it reads or writes.
 * - It takes new ids and the nodes' loads from the batch.
 * - It checks a limit only if the earlier changes cannot affect the result.
 * Otherwise the change is postponed: `decide` returns ESK_ERR_AGAIN, the batch is proposed, and the
 * change is the first of the next batch. For example, deletions of the topics a, b and a make the
 * batch [a, b], after which the third deletion fails. A batch's first change is never postponed.
 *
 * Everything runs in shard 0's loop, and a batch lasts for one loop iteration. */
#pragma once

#include "broker/metadata/changes.h"
#include "catalogue/placement/plan.h"

enum esk_claim_kind {
    ESK_CLAIM_TOPIC,
    ESK_CLAIM_DELETED_TOPIC,
    ESK_CLAIM_GROUP,
    ESK_CLAIM_KEY,
    ESK_CLAIM_ADMINS, /* The set of admin keys, which has an empty name. */
    ESK_CLAIM_QUOTA,
    ESK_CLAIM_SUBSCRIPTION,
    ESK_CLAIM_PRODUCER,
};

struct esk_change_batch {
    uint32_t count; /* The changes before the one that is being decided. */
    /* `decide` updates the next three members when it has built its entry. */
    uint64_t next_group, next_producer_id;
    uint64_t partition_count; /* The partitions that are created, configured or deleted. */
    bool is_postponed;        /* The change that is being decided must wait for the next batch. */
    /* Internal state: */
    uint64_t proposal;
    struct esk_buffer claims, payloads;
    size_t claim_count; /* The claims of the earlier changes. */
    struct esk_plan loads;
    struct esk_u64_map factors; /* The replication factors of moves, by Raft group id. */
    struct esk_arena arena;
};

/* --- For `decide` --- */

/* Return false if the change is postponed, because an earlier one has claimed the object. A claim
 * of a partition becomes one of its whole topic if the change writes more than placements. */
bool esk_change_claim(struct esk_change *change, enum esk_claim_kind kind, struct esk_slice name);
bool esk_change_claim_partition(struct esk_change *change, struct esk_slice topic,
                                uint32_t partition);
/* Postpones the change and returns true, unless it is the first of its batch. */
bool esk_change_postpone(struct esk_change *change);
/* The same, but only if the catalogue's `used` objects and one for each earlier change reach `max`.
 */
bool esk_change_postpone_at_limit(struct esk_change *change, uint64_t used, uint64_t max);
/* Gives a new plan the loads that the nodes have after the batch's placements. */
void esk_change_batch_copy_loads(const struct esk_change_batch *batch, struct esk_plan *plan);
/* Works like esk_plan_voter_count, after the batch's placements. */
uint32_t esk_change_batch_voter_count(const struct esk_change_batch *batch, uint64_t group_id);

/* --- For the queue of changes --- */

void esk_change_batch_init(struct esk_change_batch *batch, const struct esk_catalogue *catalogue,
                           uint64_t proposal);
/* Adds the change that was just decided. entry->kind may be 0. */
void esk_change_batch_add(struct esk_change_batch *batch, const struct esk_catalogue_change *entry,
                          struct esk_slice placements);
/* Drops the claims of a change that was decided but is not added. */
void esk_change_batch_omit(struct esk_change_batch *batch);
bool esk_change_batch_is_full(const struct esk_change_batch *batch);
/* Frees the batch. Returns its payload, which the caller owns, or nullptr if it has no changes. */
struct esk_block *esk_change_batch_finish(struct esk_change_batch *batch);
