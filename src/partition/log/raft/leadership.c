/* SPDX-License-Identifier: Apache-2.0 */
/* Decides when a partition accepts submits. A replica leads once Raft has elected it and its whole
 * log is applied, so that offsets, the active segment's size and producer state follow from applied
 * state alone. The replica resigns when it is deposed or has waited too long for a majority. It
 * then discards its in-flight producer state, and its pending entries are later applied or
 * truncated like those of any other leader. The terms are defined in replica.h and log/state.h. */
#include "partition/log/raft/raft.h"

#include "base/mutation.h"

#include <stdlib.h>

void eski_partition_mark_ready(struct esk_partition *partition) {
    struct esk_log_shard *shard = partition->shard;
    if (!esk_list_empty(&partition->leadership.ready) || eski_is_removed(partition) ||
        shard->stopping || (shard->options.peers == nullptr && partition->replica == nullptr)) {
        return;
    }
    if (partition->machine != nullptr) { /* The catalogue and the offset partitions go first. */
        esk_list_prepend(&shard->replicas.ready, &partition->leadership.ready);
    } else {
        esk_list_append(&shard->replicas.ready, &partition->leadership.ready);
    }
    if (!shard->replicas.posted) {
        shard->replicas.posted = true;
        eski_gate_enter(shard);
        esk_post(&shard->loop->executor, &shard->replicas.mail);
    }
}

struct esk_node_health eski_replica_health(const struct esk_log_shard *shard, uint64_t replica) {
    uint32_t node = esk_replica_node(replica);
    for (size_t i = 0; i < shard->replicas.node_count && !shard->replicas.is_muted; i++) {
        if (shard->replicas.nodes[i].node == node) {
            return shard->replicas.nodes[i].health;
        }
    }
    return (struct esk_node_health){.is_alive = false};
}

bool eski_peers_are_majority(const struct eski_replica *replica, uint32_t places) {
    int old_margin = 0, new_margin = 0;
    for (uint32_t i = 0; i < replica->peer_count; i++) {
        int weight = (places >> i & 1) != 0 ? 1 : -1;
        old_margin += replica->peers[i].votes_in_old ? weight : 0;
        new_margin += replica->peers[i].votes_in_new ? weight : 0;
    }
    return old_margin > 0 && new_margin > 0;
}

bool eski_majority_passes(const struct esk_partition *partition,
                          bool (*test)(const struct esk_partition *partition, uint64_t replica)) {
    const struct eski_replica *replica = partition->replica;
    uint32_t places = 0;
    for (uint32_t i = 0; i < replica->peer_count; i++) {
        places |= (uint32_t)(replica->peers[i].votes && test(partition, replica->peers[i].replica))
                  << i;
    }
    return eski_peers_are_majority(replica, places);
}

static bool lives(const struct esk_partition *partition, uint64_t replica) {
    return replica == partition->replica->id ||
           eski_replica_health(partition->shard, replica).is_alive;
}

bool eski_majority_lives(const struct esk_partition *partition) {
    return partition->replica == nullptr || eski_majority_passes(partition, lives);
}

static bool is_full(const struct esk_partition *partition, uint64_t replica) {
    if (replica == partition->replica->id) {
        return esk_counter_get(&partition->shard->metrics.is_full) != 0;
    }
    const struct esk_node_health health = eski_replica_health(partition->shard, replica);
    return health.is_alive && health.is_full;
}

static bool can_store(const struct esk_partition *partition, uint64_t replica) {
    bool is_stalled = esk_raft_group_role(partition->group) == ESK_ROLE_LEADER &&
                      eski_replica_peer_find(partition->replica, replica)->stalled_index != 0;
    return lives(partition, replica) && !is_full(partition, replica) && !is_stalled;
}

bool eski_majority_lacks_room(const struct esk_partition *partition) {
    const struct eski_replica *replica = partition->replica;
    for (uint32_t i = 0; replica != nullptr && i < replica->peer_count; i++) {
        if (replica->peers[i].votes && is_full(partition, replica->peers[i].replica)) {
            return !eski_majority_passes(partition, can_store) && eski_majority_lives(partition);
        }
    }
    return false;
}

bool esk_partition_leads(const struct esk_partition *partition) {
    return eski_is_leading(partition);
}

bool eski_partition_takes_entries(const struct esk_partition *partition) {
    return eski_is_leading(partition) &&
           (partition->replica == nullptr || esk_raft_group_can_submit(partition->group));
}

static bool has_led_this_term(const struct esk_partition *partition) {
    return esk_raft_group_role(partition->group) == ESK_ROLE_LEADER &&
           esk_raft_group_term(partition->group) == partition->leadership.term;
}

uint32_t esk_partition_leader(const struct esk_partition *partition) {
    return esk_raft_group_role(partition->group) != ESK_ROLE_LEADER || has_led_this_term(partition)
               ? esk_raft_group_leader(partition->group)
               : 0;
}

enum esk_err eski_leadership_refusal(const struct esk_partition *partition) {
    if (partition->replica == nullptr) {
        return ESK_ERR_UNAVAILABLE;
    }
    return !eski_is_leading(partition) && has_led_this_term(partition) ? ESK_ERR_NO_QUORUM
                                                                       : ESK_ERR_NOT_LEADER;
}

/* A leader assigns offsets and checks sequences from its applied state, so that state must reflect
 * its whole log, which ends in an entry of its own term. */
static void assert_may_lead(const struct esk_partition *partition) {
    const struct esk_raft_group *group = partition->group;
    ESK_ASSERT(esk_raft_group_role(group) == ESK_ROLE_LEADER);
    ESK_ASSERT(esk_raft_group_term(group) >= partition->leadership.term);
    if (!partition->shard->failed && !ESK_MUTATED(LEADS_BEFORE_APPLIED)) {
        ESK_ASSERT(partition->applied_index == esk_raft_group_last_index(group));
        ESK_ASSERT(partition->applied_term == esk_raft_group_term(group));
        eski_partition_check_end(partition);
    }
}

void eski_leadership_begin(struct esk_partition *partition) {
    struct eski_leader_state *leadership = &partition->leadership;
    if (!esk_raft_group_can_submit(partition->group) || leadership->notified_leads ||
        eski_is_removed(partition) ||
        (partition->unapplied != nullptr && !ESK_MUTATED(LEADS_BEFORE_APPLIED)) ||
        !eski_majority_lives(partition)) {
        return;
    }
    /* Clients must not see records that the other replicas have deleted. */
    if (partition->replica != nullptr &&
        partition->replica->raised_log_start > partition->log_start &&
        eski_log_start_commit(partition)) {
        return;
    }
    if (eski_offset_gap_append(partition)) {
        return;
    }
    bool was_starting = partition->state == ESKI_PARTITION_STARTING;
    assert_may_lead(partition);
    eski_partition_set_state(partition, ESKI_PARTITION_LEADING);
    eski_downtime_confirm(partition);
    leadership->term = esk_raft_group_term(partition->group);
    if (partition->machine == nullptr) {
        const struct eski_segment *open = eski_active_segment(partition);
        partition->submit.offset = partition->next_offset;
        partition->submit.undelayed_offset = partition->next_offset;
        partition->submit.segment_bytes = open->bytes;
        partition->submit.segment_limit = open->limit_bytes;
    }
    eski_partition_mark_ready(partition);
    if (was_starting) {
        eski_partition_report_started(partition);
    }
}

struct refusal {
    struct esk_read_barrier read_barrier;
    struct esk_submit *submit;
};

static void notify_refusal(struct esk_read_barrier *read_barrier, enum esk_err err) {
    struct refusal *refusal = ESK_CONTAINER(read_barrier, struct refusal, read_barrier);
    struct esk_submit *submit = refusal->submit;
    free(refusal);
    submit->done(submit, err == ESK_OK ? submit->err : err);
}

void esk_partition_refuse(struct esk_partition *partition, struct esk_submit *submit,
                          enum esk_err why) {
    submit->partition = partition;
    esk_block_release(submit->block);
    submit->block = nullptr;
    if (partition->replica == nullptr || why == ESK_OK || ESK_MUTATED(REFUSES_UNCONFIRMED)) {
        eski_submit_end(submit, why);
    } else {
        eski_submit_end_confirmed(partition, submit, why);
    }
}

void eski_submit_end_confirmed(struct esk_partition *partition, struct esk_submit *submit,
                               enum esk_err why) {
    struct refusal *refusal = esk_alloc(sizeof(*refusal));
    *refusal = (struct refusal){.read_barrier.done = notify_refusal, .submit = submit};
    submit->err = why;
    esk_partition_read_barrier(partition, &refusal->read_barrier);
}

static void abandon_in_flight(struct esk_partition *partition) {
    for (struct eski_pending_entry *pending = eski_pending_at(partition, partition->unapplied);
         pending != nullptr; pending = eski_pending_at(partition, pending->link.next)) {
        if (pending->submit != nullptr) {
            ESK_REACHED(OUTCOME_UNKNOWN);
            eski_submit_end(pending->submit, ESK_ERR_OUTCOME_UNKNOWN);
        }
        pending->submit = nullptr;
        pending->entry.producer = nullptr;
    }
    eski_awaits_end(partition, ESK_ERR_OUTCOME_UNKNOWN);
    if (partition->unapplied != nullptr && !ESK_MUTATED(IN_FLIGHT_KEPT)) {
        eski_producers_discard(&partition->producers);
    }
}

void eski_leadership_end(struct esk_partition *partition, enum esk_err why) {
    struct eski_replica *replica = partition->replica;
    struct esk_link *link;
    if (eski_is_leading(partition)) {
        eski_partition_set_state(partition, ESKI_PARTITION_FOLLOWING);
    }
    partition->producers.resignations++;
    partition->submit.segment_offset = 0;
    partition->submit.keeps_empty_values = false;
    eski_partition_mark_ready(partition);
    abandon_in_flight(partition);
    eski_early_batches_end(partition, why);
    eski_proposals_close_grants(replica, UINT64_MAX);
    /* A submit of this period of leadership must not become an entry of the next. */
    eski_admission_drop(partition, why);
    while ((link = esk_list_first(&replica->in_sync_waits)) != nullptr) {
        eski_read_barrier_complete(partition, ESK_CONTAINER(link, struct esk_read_barrier, link),
                                   ESK_ERR_OUTCOME_UNKNOWN);
    }
    while ((link = esk_list_first(&replica->read_barriers)) != nullptr) {
        eski_read_barrier_complete(partition, ESK_CONTAINER(link, struct esk_read_barrier, link),
                                   why);
    }
}
