/* SPDX-License-Identifier: Apache-2.0 */
/* Advances the log start on the leader. Normally an entry does that. While full disks block the
 * log, replicas raise their log starts without one (replication/full_majority.c), and the leader
 * appends the entry as soon as it can. A replica that was down would otherwise keep the deleted
 * records, and serve them again as the leader.
 *
 * Nothing on disk says that a log start lacks its entry. After a restart or an election, the leader
 * finds that out from the log starts in the other replicas' Raft messages. A majority accepts
 * its first entry, so it knows their log starts before it serves clients. */
#include "partition/trim.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "base/mutation.h"
#include "model/offset_range.h"
#include "model/record_batch.h"
#include "partition/log/raft/raft.h"
#include "partition/mirrored.h"
#include "partition/write_caching.h"

void eski_submit_log_start(struct esk_partition *partition, uint64_t offset,
                           struct esk_submit *submit) {
    /* If this replica has sealed its segment alone, the others still have theirs. */
    bool may_differ = partition->replica != nullptr;
    if (offset == partition->submit.offset && (partition->submit.segment_bytes > 0 || may_differ)) {
        eski_submit_roll(partition, nullptr); /* Retention never deletes the active segment. */
    }
    eski_submit_internal(partition, ESK_ENTRY_LOG_START, eski_offset_payload(offset), submit);
}

bool esk_partition_is_blocked_leader(const struct esk_partition *partition) {
    return partition->replica != nullptr && partition->replica->blocked_since_ns != 0 &&
           esk_raft_group_role(partition->group) == ESK_ROLE_LEADER;
}

uint32_t esk_partition_blocking_node(const struct esk_partition *partition) {
    return esk_partition_is_blocked_leader(partition) ? partition->replica->blocking_node : 0;
}

bool esk_partition_has_passed_epoch(const struct esk_partition *partition, int32_t epoch) {
    return partition->applied_term > (uint64_t)epoch;
}

uint64_t esk_partition_trim_end(struct esk_partition *partition, int64_t before_ms) {
    uint64_t end = partition->next_offset;
    /* A leader that has timed out cannot await the batches that it has acknowledged early. */
    const bool knows_end = partition->applied_term == esk_raft_group_term(partition->group) &&
                           (eski_is_leading(partition) ||
                            !esk_partition_has_early_batches(partition, ESK_EARLY_MARK_NOW));
    if (partition->replica == nullptr || knows_end) {
        return end;
    }
    for (struct eski_pending_entry *pending = eski_pending_at(partition, partition->unapplied);
         pending != nullptr; pending = eski_pending_at(partition, pending->link.next)) {
        if (pending->batch_bytes == 0) {
            continue;
        }
        if (before_ms != ESK_TRIM_ANY_TIME &&
            esk_batch_largest_ms(pending->entry.block->data) >= before_ms) {
            break;
        }
        end = pending->entry.base_offset + pending->entry.record_count;
    }
    return end;
}

void eski_log_start_want(struct esk_partition *partition, uint64_t offset) {
    if (partition->replica != nullptr && offset > partition->replica->wanted_log_start) {
        partition->replica->wanted_log_start = offset;
    }
}

void esk_partition_trim(struct esk_partition *partition, uint64_t offset,
                        struct esk_submit *submit) {
    struct esk_log_shard *shard = partition->shard;
    eski_assert_in_loop(shard);
    ESK_ASSERT(partition->machine == nullptr);
    *submit = (struct esk_submit){.partition = partition, .done = submit->done};
    if (esk_partition_is_blocked_leader(partition) && !eski_is_leading(partition) &&
        !esk_partition_is_mirrored(partition) &&
        offset <= esk_partition_trim_end(partition, ESK_TRIM_ANY_TIME)) {
        eski_log_start_want(partition, ESK_MIN(offset, partition->next_offset));
        eski_submit_fail(submit, ESK_ERR_OUTCOME_UNKNOWN);
        return;
    }
    if (!eski_partition_takes_entries(partition) || shard->stopping || shard->failed) {
        eski_submit_fail(submit, eski_leadership_refusal(partition));
        return;
    }
    if (esk_partition_is_mirrored(partition)) {
        eski_submit_fail(submit, eski_mirrored_refusal(partition));
        return;
    }
    /* A caller whose offset is beyond the log end has awaited a read barrier. */
    const bool is_confirmed = true;
    enum esk_err err = esk_offset_check(offset, 0, partition->next_offset, is_confirmed);
    /* A replica may have raised its log start alone, so only an entry confirms a trim up to it. */
    bool is_done = offset == 0 || (offset <= partition->log_start && partition->replica == nullptr);
    if (err != ESK_OK || is_done) {
        esk_partition_refuse(partition, submit, err);
        return;
    }
    ESK_REACHED(TRIM);
    eski_log_start_want(partition, offset);
    if (ESK_MUTATED(TRIM_BEFORE_DURABLE)) {
        eski_submit_fail(submit, ESK_OK);
        submit = nullptr;
    }
    eski_submit_log_start(partition, offset, submit);
}

/* --- Committing a log start that was raised without an entry --- */

uint64_t eski_log_start_to_report(const struct esk_partition *partition) {
    /* A follower that has discarded its segments starts beyond records that must stay. */
    bool may_have_discarded = partition->recovered.install_index == ESK_SNAPSHOT_AWAITED ||
                              partition->replica->install != nullptr ||
                              esk_raft_group_is_lost(partition->group);
    return may_have_discarded ? 0 : partition->log_start;
}

void eski_log_start_compare(struct esk_partition *partition, uint64_t reported) {
    struct eski_replica *replica = partition->replica;
    const uint64_t own = eski_log_start_to_report(partition);
    if (reported != own && partition->machine == nullptr &&
        partition->producers.manifest == nullptr) {
        replica->raised_log_start = ESK_MAX(replica->raised_log_start, ESK_MAX(own, reported));
    }
}

static bool has_log_start_in_flight(struct esk_partition *partition) {
    for (struct eski_pending_entry *pending = eski_pending_at(partition, partition->unapplied);
         pending != nullptr; pending = eski_pending_at(partition, pending->link.next)) {
        if (pending->entry.entry.kind == ESK_ENTRY_LOG_START) {
            return true;
        }
    }
    return false;
}

bool eski_log_start_commit(struct esk_partition *partition) {
    struct eski_replica *replica = partition->replica;
    if (replica == nullptr || replica->raised_log_start <= replica->committed_log_start ||
        partition->shard->stopping || partition->shard->failed ||
        has_log_start_in_flight(partition)) {
        return false;
    }
    if (replica->raised_log_start > partition->next_offset) {
        replica->raised_log_start = 0; /* It must not cover records that are yet to come. */
        return false;
    }
    eski_append_internal(partition, ESK_ENTRY_LOG_START,
                         eski_offset_payload(replica->raised_log_start), nullptr);
    eski_partition_mark_ready(partition);
    return true;
}
