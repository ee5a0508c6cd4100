/* SPDX-License-Identifier: Apache-2.0 */
/* Write caching: acknowledges a batch as soon as every voter has it in memory. Raft still counts
 * only durable entries, and readers see only applied ones. partition/write_caching.h defines early
 * batches, and replication/receipts.c the followers' receipts.
 *
 * With a single replica, the flush of an early batch is deferred (journal/deferral.h) unless the
 * partition has a reader. Whoever begins to read or to wait expedites the flush, and so does a
 * stop. With several replicas, the flush starts as usual.
 *
 * A majority in memory would not be enough. One of its nodes could lose the batch in a crash, and
 * then elect a leader together with the nodes that never had it. If every voter has the batch, a
 * majority must lose it before any leader can lack it.
 *
 * A partition's responses keep the order of its log, so a batch is never acknowledged before an
 * earlier submit that must be durable. If a condition for an early response does not hold, the
 * batch simply waits for its commit like any other. */
#include "partition/write_caching.h"

#include "base/min_max.h"
#include "base/mutation.h"
#include "base/time_units.h"
#include "journal/deferral.h"
#include "partition/log/raft/raft.h"

/* A wait fails once an early batch has this age, because the disk is then full or hangs. */
#define OVERDUE_NS (5 * ESK_NS_PER_S)
#define OVERDUE_POLL_NS (ESK_NS_PER_S / 2)

static struct eski_pending_entry *early_at(const struct esk_log_shard *shard,
                                           struct esk_link *link) {
    return link == &shard->early.batches
               ? nullptr
               : ESK_CONTAINER(link, struct eski_pending_entry, early.link);
}

static uint64_t age_ns(const struct eski_pending_entry *pending) {
    return esk_loop_now_ns(pending->partition->shard->loop) - pending->early.acknowledged_ns;
}

/* --- Deciding which batches may be acknowledged --- */

bool eski_partition_caches_writes(const struct esk_partition *partition) {
    const struct esk_log_shard *shard = partition->shard;
    return partition->settings.write_caching && partition->machine == nullptr && !shard->no_waits &&
           !shard->failed &&
           (!eski_shard_lacks_disk_space(shard) || ESK_MUTATED(EARLY_WITHOUT_SPACE));
}

/* A learner, a joint configuration and a target that is not reached all mean that the voters are
 * about to change. */
static bool has_settled_members(const struct esk_partition *partition) {
    const struct eski_replica *replica = partition->replica;
    bool is_settled =
        partition->leadership.wanted == nullptr || partition->leadership.notified_membership;
    for (uint32_t i = 0; replica != nullptr && i < replica->peer_count; i++) {
        is_settled &= replica->peers[i].votes_in_old && replica->peers[i].votes_in_new;
    }
    return is_settled || ESK_MUTATED(EARLY_DURING_MOVE);
}

static uint64_t receipt_index(const struct esk_partition *partition,
                              const struct eski_replica_peer *peer) {
    const struct eski_receipt *receipt = &peer->receipt;
    if (peer->replica == partition->replica->id) {
        return UINT64_MAX;
    }
    bool has_term = receipt->term == esk_raft_group_term(partition->group) ||
                    ESK_MUTATED(RECEIPT_OUTLIVES_TERM);
    bool has_link = receipt->lapse_count == eski_receipt_lapse_count(partition->shard, peer) ||
                    ESK_MUTATED(RECEIPT_OUTLIVES_LINK);
    return has_term && has_link ? receipt->index : 0;
}

uint64_t eski_receipt_lapse_count(const struct esk_log_shard *shard,
                                  const struct eski_replica_peer *peer) {
    for (size_t i = 0; i < shard->replicas.node_count; i++) {
        if (shard->replicas.nodes[i].node == esk_replica_node(peer->replica)) {
            return shard->replicas.nodes[i].lapse_count;
        }
    }
    return 0;
}

/* Returns the index up to which every voter has the leader's log in memory. */
static uint64_t index_of_all_voters(const struct esk_partition *partition) {
    const struct eski_replica *replica = partition->replica;
    uint64_t lowest = UINT64_MAX, second_lowest = UINT64_MAX;
    for (uint32_t i = 0; replica != nullptr && i < replica->peer_count; i++) {
        uint64_t index =
            replica->peers[i].votes ? receipt_index(partition, &replica->peers[i]) : UINT64_MAX;
        second_lowest = ESK_MIN(second_lowest, ESK_MAX(index, lowest));
        lowest = ESK_MIN(index, lowest);
    }
    return ESK_MUTATED(EARLY_BY_MAJORITY) ? second_lowest : lowest;
}

static bool has_old_early_batch(const struct esk_log_shard *shard) {
    const struct eski_pending_entry *oldest = early_at(shard, shard->early.batches.next);
    return oldest != nullptr && age_ns(oldest) >= ESKI_EARLY_AGE_MS_MAX * ESK_NS_PER_MS &&
           !ESK_MUTATED(EARLY_UNBOUNDED);
}

/* A recent reader counts too, because it is probably between two requests. */
static bool is_awaited(const struct esk_partition *partition) {
    return eski_partition_is_read(partition) || !esk_list_empty(&partition->reads) ||
           !esk_list_empty(&partition->watches);
}

static void acknowledge(struct eski_pending_entry *pending) {
    struct esk_partition *partition = pending->partition;
    struct esk_log_shard *shard = partition->shard;
    struct esk_submit *submit = pending->submit;
    ESK_REACHED(EARLY_RESPONSE);
    esk_counter_add(&shard->metrics.early_responses, 1);
    pending->early.mark = esk_log_shard_early_mark(shard);
    pending->early.acknowledged_ns = esk_loop_now_ns(shard->loop);
    esk_list_append(&shard->early.batches, &pending->early.link);
    partition->early.last = pending;
    partition->early.last_index = pending->entry.entry.index;
    pending->submit = nullptr;
    submit->base_offset = pending->entry.base_offset;
    submit->is_early = true;
    if (partition->replica == nullptr && !is_awaited(partition)) {
        ESK_REACHED(FLUSH_DEFERRED);
        esk_journal_defer(shard->journal, &pending->append);
    }
    eski_submit_end(submit, ESK_OK);
}

void eski_early_responses_send(struct esk_partition *partition) {
    if (!eski_partition_caches_writes(partition) || !eski_is_leading(partition) ||
        !has_settled_members(partition) || has_old_early_batch(partition->shard)) {
        return;
    }
    const uint64_t index = index_of_all_voters(partition);
    const struct eski_pending_entry *last = partition->early.last;
    for (struct eski_pending_entry *pending =
             eski_pending_at(partition, last != nullptr ? last->link.next : partition->unapplied);
         pending != nullptr && pending->entry.entry.index <= index;
         pending = eski_pending_at(partition, pending->link.next)) {
        if (pending->submit != nullptr && pending->may_be_early) {
            acknowledge(pending);
        } else if (pending->submit != nullptr ||
                   pending->entry.entry.kind == ESK_ENTRY_CONFIGURATION) {
            break;
        }
    }
    /* A fetch session examines only the partitions whose watches have been called. */
    if (last == nullptr && partition->early.last != nullptr) {
        eski_watches_notify(partition);
    }
}

/* --- Finding early batches --- */

uint64_t esk_log_shard_early_mark(const struct esk_log_shard *shard) {
    return esk_counter_get(&shard->metrics.early_responses);
}

static const struct eski_pending_entry *first_early(const struct esk_partition *partition) {
    const struct eski_pending_entry *pending = eski_pending_at(partition, partition->unapplied);
    while (pending != nullptr && pending->early.mark == 0) {
        pending = eski_pending_at(partition, pending->link.next);
    }
    ESK_ASSERT(pending != nullptr);
    return pending;
}

bool esk_partition_has_early_batches(const struct esk_partition *partition, uint64_t mark) {
    if (partition->early.last_index <= partition->applied_index) {
        return false;
    }
    return partition->early.last != nullptr ? first_early(partition)->early.mark <= mark
                                            : !ESK_MUTATED(EARLY_FORGOTTEN_BY_FOLLOWER);
}

struct esk_partition *esk_log_shard_find_early_batches(const struct esk_log_shard *shard,
                                                       uint64_t mark) {
    const struct eski_pending_entry *oldest = early_at(shard, shard->early.batches.next);
    return oldest != nullptr && oldest->early.mark <= mark ? oldest->partition : nullptr;
}

/* The bytes are estimated from the active segment, with a margin for records of unequal size. */
bool esk_partition_is_near_end(const struct esk_partition *partition, const struct esk_read *read) {
    const struct eski_segment *active = eski_active_segment(partition);
    const uint64_t offset = ESK_MAX(read->offset, partition->log_start);
    const uint64_t records = partition->next_offset - ESK_MIN(offset, partition->next_offset);
    const uint64_t record_bytes =
        active->bytes / ESK_MAX(active->end_offset - active->base_offset, UINT64_C(1));
    return records < read->records_max && records * record_bytes / 2 <= read->bytes_max;
}

/* --- Waiting until early batches are applied --- */

static struct esk_read_barrier *first_wait(const struct esk_partition *partition) {
    struct esk_link *link = esk_list_first(&partition->early.waits);
    return link != nullptr ? ESK_CONTAINER(link, struct esk_read_barrier, link) : nullptr;
}

static void finish_wait(struct esk_partition *partition, struct esk_read_barrier *wait,
                        enum esk_err err) {
    if (err == ESK_OK && wait->confirms_leader) {
        eski_read_barrier_confirm(partition, wait);
    } else {
        eski_read_barrier_complete(partition, wait, err);
    }
}

/* Ends the waits for the entries up to `index`. */
static void end_waits(struct esk_partition *partition, uint64_t index, enum esk_err err) {
    struct esk_log_shard *shard = partition->shard;
    struct esk_read_barrier *wait;
    while ((wait = first_wait(partition)) != nullptr && wait->early_index <= index) {
        esk_list_remove(&wait->link);
        if (--shard->early.wait_count == 0) {
            esk_timer_stop(shard->loop, &shard->early.timer);
        }
        finish_wait(partition, wait, err);
    }
}

static enum esk_err overdue_err(const struct esk_partition *partition) {
    return partition->replica == nullptr ? ESK_ERR_UNAVAILABLE : ESK_ERR_NO_QUORUM;
}

static void fail_overdue_waits(struct esk_timer *timer) {
    struct esk_log_shard *shard = ESK_CONTAINER(timer, struct esk_log_shard, early.timer);
    esk_timer_start(shard->loop, timer, esk_loop_now_ns(shard->loop) + OVERDUE_POLL_NS);
    for (const struct eski_pending_entry *pending = early_at(shard, shard->early.batches.next);
         pending != nullptr && age_ns(pending) >= OVERDUE_NS;
         pending = early_at(shard, pending->early.link.next)) {
        end_waits(pending->partition, UINT64_MAX, overdue_err(pending->partition));
    }
}

void eski_early_batches_await(struct esk_partition *partition, struct esk_read_barrier *wait) {
    struct esk_log_shard *shard = partition->shard;
    eski_assert_in_loop(shard);
    esk_list_init(&wait->link);
    if (!esk_partition_has_early_batches(partition, ESK_EARLY_MARK_NOW)) {
        finish_wait(partition, wait, ESK_OK);
    } else if (partition->early.last == nullptr) {
        finish_wait(partition, wait, eski_leadership_refusal(partition));
    } else if (age_ns(first_early(partition)) >= OVERDUE_NS) {
        finish_wait(partition, wait, overdue_err(partition));
    } else {
        ESK_REACHED(EARLY_BATCH_AWAITED);
        if (!ESK_MUTATED(READER_AWAITS_DEFERRAL)) {
            esk_journal_expedite(shard->journal);
        }
        wait->early_index = partition->early.last_index;
        esk_list_append(&partition->early.waits, &wait->link);
        if (shard->early.wait_count++ == 0) {
            shard->early.timer.run = fail_overdue_waits;
            esk_timer_start(shard->loop, &shard->early.timer,
                            esk_loop_now_ns(shard->loop) + OVERDUE_POLL_NS);
        }
    }
}

void esk_partition_await_early_batches(struct esk_partition *partition,
                                       struct esk_read_barrier *wait) {
    wait->confirms_leader = false;
    eski_early_batches_await(partition, wait);
}

/* --- The end of an early batch --- */

static void forget_batch(struct eski_pending_entry *pending) {
    struct esk_partition *partition = pending->partition;
    if (pending->early.mark == 0) {
        return;
    }
    pending->early.mark = 0;
    esk_list_remove(&pending->early.link);
    if (partition->early.last == pending) {
        partition->early.last = nullptr;
    }
}

void eski_early_batch_on_applied(struct eski_pending_entry *pending) {
    forget_batch(pending);
    end_waits(pending->partition, pending->entry.entry.index, ESK_OK);
}

void eski_early_batches_end(struct esk_partition *partition, enum esk_err why) {
    for (struct eski_pending_entry *pending = eski_pending_at(partition, partition->unapplied);
         pending != nullptr && partition->early.last != nullptr;
         pending = eski_pending_at(partition, pending->link.next)) {
        forget_batch(pending);
    }
    end_waits(partition, UINT64_MAX, why);
}
