/* SPDX-License-Identifier: Apache-2.0 */
/* Schedules the work of a shard's replicas. One mail per event loop iteration processes the
 * partitions that were marked ready, so the submits of an iteration share their messages. One timer
 * ticks the replicas that are awake. An idle group is in neither list and costs only its memory.
 * The terms are defined in log/raft/replica.h. */
#include "partition/replication/replication_private.h"
#include "partition/salvage.h"
#include "partition/write_caching.h"

#include "base/mutation.h"
#include "base/time_units.h"
#include "partition/log/name.h"

#include <stdlib.h>

#define TICK_NS (50 * ESK_NS_PER_MS)
/* After this long without a commit, uncommitted entries that pin an old journal file are appended
 * to the journal again. On a full disk they do not wait, because the journal must reuse its files.
 */
#define RELOCATE_AFTER_NS (250 * ESK_NS_PER_MS)
#define LEAVE_NS (3000 * ESK_NS_PER_MS)
/* The most ready partitions processed in one loop iteration, which takes about 1 ms. */
#define READY_PER_ITERATION 256
/* The most replicas in one tick, which takes about 1 ms. Further awake replicas are ticked in
 * rotation. */
#define REPLICAS_PER_TICK 2048

static void schedule_tick(struct esk_log_shard *shard) {
    if (!shard->replicas.timer_runs && !shard->stopping) {
        shard->replicas.timer_runs = true;
        shard->replicas.timer_due_ns = esk_loop_now_ns(shard->loop) + TICK_NS;
        esk_timer_start(shard->loop, &shard->replicas.timer, shard->replicas.timer_due_ns);
    }
}

static void wake_replica(struct eski_replica *replica) {
    struct esk_log_shard *shard = replica->partition->shard;
    if (!esk_list_empty(&replica->awake)) {
        return;
    }
    /* State machines stay at the front, so they never miss a tick. */
    if (replica->partition->machine != nullptr) {
        esk_list_prepend(&shard->replicas.awake, &replica->awake);
    } else {
        esk_list_append(&shard->replicas.awake, &replica->awake);
    }
    schedule_tick(shard);
}

static bool has_ended(const struct esk_partition *partition) {
    return eski_is_removed(partition) || partition->shard->stopping || partition->shard->failed;
}

/* --- Processing the partitions that were marked ready --- */

static void notify_cluster(struct esk_partition *partition) {
    const struct esk_peer_ops *ops = partition->shard->options.peers;
    void *context = partition->shard->options.peers_context;
    struct eski_leader_state *leadership = &partition->leadership;
    uint32_t leader = esk_partition_leader(partition);
    uint64_t term = esk_raft_group_term(partition->group);
    if (leadership->notified_leads != eski_is_leading(partition) ||
        leadership->notified_leader != leader || leadership->notified_term != term) {
        bool has_resigned = leadership->notified_leads && !eski_is_leading(partition);
        leadership->notified_leads = eski_is_leading(partition);
        leadership->notified_leader = leader;
        leadership->notified_term = term;
        leadership->notified_membership = false;
        eski_follower_reads_interrupt(partition);
        ops->leadership(context, partition);
        if (has_resigned) {
            eski_reads_end(partition, ESK_OK); /* Waiting readers retry at the next leader. */
            eski_partition_mark_ready(partition);
        } else if (!has_ended(partition)) {
            eski_reads_wake(partition); /* Fetches may wait at a leader that could not commit. */
        }
    }
    if (!has_ended(partition) && !leadership->notified_membership &&
        esk_partition_has_membership(partition)) {
        leadership->notified_membership = true;
        ops->membership_changed(context, partition);
    }
    if (!has_ended(partition) && esk_raft_group_is_lost(partition->group) &&
        !partition->replica->notified_lost) {
        partition->replica->notified_lost = true;
        esk_counter_add(&partition->shard->metrics.lost_replicas, 1);
        esk_partition_mark_lost(partition);
        const struct eski_partition_name name =
            eski_partition_name(partition->shard, partition->group_id);
        ESK_LOG(partition->shard->options.log, ESK_LOG_ERROR, "replica-lost",
                "a replica has lost entries or votes, and stays out of its Raft group until it is "
                "rebuilt",
                esk_field_text("topic", name.topic), esk_field_u64("partition", name.partition),
                esk_field_u64("group", partition->group_id));
        ops->lost(context, partition);
    }
}

static void process_replica(struct esk_partition *partition) {
    if (eski_partition_takes_entries(partition)) {
        (void)eski_log_start_commit(partition);
    }
    eski_admission_serve_group(partition);
    if (eski_is_elected(partition)) {
        eski_leader_process_ready(partition);
        (void)eski_in_sync_waits_poll(partition);
    }
    eski_raft_messages_send(partition);
    eski_cleaned_process_ready(partition);
    eski_backlog_trim(partition->replica);
    eski_install_snapshot_abort_if_stale(partition);
    wake_replica(partition->replica);
}

/* Does a ready partition's work. Any step that applies entries or runs callbacks may remove the
 * partition, hence the repeated checks. */
static void process_partition(struct esk_partition *partition) {
    if (partition->replica != nullptr) {
        eski_partition_advance(partition, nullptr);
    }
    if (partition->replica != nullptr && !has_ended(partition)) {
        eski_election_process_ready(partition);
    }
    if (has_ended(partition)) {
        return;
    }
    eski_members_process_ready(partition);
    if (partition->replica != nullptr) {
        process_replica(partition);
    }
    if (partition->shard->options.peers != nullptr) {
        notify_cluster(partition);
    }
}

static void process_ready(struct esk_mail *mail) {
    struct esk_log_shard *shard = ESK_CONTAINER(mail, struct esk_log_shard, replicas.mail);
    struct esk_link *ready = &shard->replicas.ready;
    for (int i = 0; i < READY_PER_ITERATION && !esk_list_empty(ready); i++) {
        struct esk_partition *partition =
            ESK_CONTAINER(ready->next, struct esk_partition, leadership.ready);
        esk_list_remove(ready->next);
        if (!has_ended(partition)) {
            eski_partition_retain(partition);
            process_partition(partition);
            eski_partition_release(partition);
        }
    }
    shard->replicas.posted = !esk_list_empty(ready);
    if (shard->replicas.posted) {
        eski_gate_enter(shard);
        esk_post(&shard->loop->executor, mail);
    }
    eski_segment_writer_kick(shard);
    eski_gate_leave(shard);
}

/* --- Ticking the replicas that are awake --- */

/* Relocates uncommitted entries, so that waiting for a quorum does not block journal recycling. */
static void relocate_open_entries(struct esk_partition *partition) {
    struct esk_journal *journal = partition->shard->journal;
    if (partition->unapplied != nullptr && !ESK_MUTATED(OPEN_ENTRIES_HOLD_JOURNAL) &&
        esk_journal_should_relocate(journal, partition->group_id, partition->applied_index + 1)) {
        (void)eski_pending_relocate(partition);
    }
}

/* Returns true if this replica leads a state machine's partition without a live majority. A
 * coordinator answers its group members' heartbeats without writing, so no write times out. It must
 * still step down, or those members would never look for the new coordinator. */
static bool coordinates_without_majority(const struct esk_partition *partition) {
    return partition->machine != nullptr && eski_is_leading(partition) &&
           !eski_majority_lives(partition) && !ESK_MUTATED(IDLE_LEADER_STAYS);
}

/* Ticks one replica and returns true if it stays awake. Applies no entries, and leaves leadership
 * notifications to process_ready. */
static bool tick_replica(struct esk_partition *partition) {
    struct eski_replica *replica = partition->replica;
    bool is_awake = partition->unapplied != nullptr || !esk_list_empty(&replica->queue) ||
                    !esk_list_empty(&replica->read_barriers) ||
                    coordinates_without_majority(partition);
    if (!is_awake || replica->stuck_since_ns == 0) {
        replica->stuck_since_ns = is_awake ? eski_now_ns(partition) : 0;
    } else if (eski_now_ns(partition) >= replica->stuck_since_ns + RELOCATE_AFTER_NS ||
               esk_counter_get(&partition->shard->metrics.is_full) != 0) {
        relocate_open_entries(partition);
    }
    eski_waits_tick(partition);
    if (eski_partition_is_sending_snapshot(partition)) {
        is_awake = true;
        eski_snapshot_senders_sweep(partition, !eski_is_elected(partition));
        /* Resumes the file deletions that a snapshot transfer delayed. */
        partition->shard->cleaner->log_start_applied(partition);
    }
    is_awake |= eski_is_elected(partition) && eski_leader_tick(partition);
    is_awake |= eski_full_majority_tick(partition);
    is_awake |= eski_election_tick(partition);
    is_awake |= eski_members_tick(partition);
    is_awake |= eski_in_sync_waits_poll(partition);
    return is_awake;
}

/* Returns how many replicas to tick. A late timer means that the loop is short of CPU, which is
 * then better spent on messages. */
static size_t tick_budget(const struct esk_log_shard *shard, uint64_t late_ns) {
    if (shard->replicas.left != nullptr) {
        return SIZE_MAX;
    }
    return late_ns > TICK_NS / 2 ? REPLICAS_PER_TICK / 8 : REPLICAS_PER_TICK;
}

static void tick_awake_replicas(struct esk_timer *timer) {
    struct esk_log_shard *shard = ESK_CONTAINER(timer, struct esk_log_shard, replicas.timer);
    struct eski_replication *replicas = &shard->replicas;
    bool still_leads = false;
    replicas->timer_runs = false;
    uint64_t now_ns = esk_loop_now_ns(shard->loop);
    uint64_t late_ns = now_ns > replicas->timer_due_ns ? now_ns - replicas->timer_due_ns : 0;
    size_t budget = tick_budget(shard, late_ns);
    eski_pacing_record_tick(shard, late_ns);
    struct esk_link *end = &replicas->tick_end;
    esk_list_append(&replicas->awake, end);
    for (struct esk_link *link = replicas->awake.next; link != end && budget > 0 && !shard->failed;
         budget--) {
        struct eski_replica *replica = ESK_CONTAINER(link, struct eski_replica, awake);
        bool is_handing_over =
            replicas->left != nullptr && eski_leadership_transfer_is_pending(replica->partition);
        link = link->next;
        still_leads |= is_handing_over;
        if (!tick_replica(replica->partition) && !is_handing_over) {
            esk_list_remove(&replica->awake);
            esk_raft_group_shrink(replica->partition->group);
        } else if (replica->partition->machine == nullptr) {
            esk_list_remove(&replica->awake);
            esk_list_append(&replicas->awake, &replica->awake);
        }
    }
    esk_list_remove(end);
    if (!esk_list_empty(&replicas->awake) && !shard->failed) {
        schedule_tick(shard);
    }
    if (replicas->left != nullptr &&
        (!still_leads || esk_loop_now_ns(shard->loop) >= replicas->leave_ns)) {
        void (*left)(void *context) = replicas->left;
        replicas->left = nullptr;
        left(replicas->left_context);
    }
}

/* --- Reacting to changes in the health of other nodes --- */

/* Returns the shard's next replicated partition, or nullptr. Start with *position at 0. */
static struct esk_partition *next_replicated(const struct esk_log_shard *shard, size_t *position) {
    struct esk_partition *partition;
    do {
        partition = esk_log_shard_next_partition(shard, position);
    } while (partition != nullptr && partition->replica == nullptr);
    return partition;
}

static struct esk_node_health *obtain_health(struct eski_replication *replicas, uint32_t node) {
    size_t i = 0;
    while (i < replicas->node_count && replicas->nodes[i].node != node) {
        i++;
    }
    if (i == replicas->node_count) {
        replicas->nodes =
            esk_realloc(replicas->nodes, ++replicas->node_count * sizeof(*replicas->nodes));
        replicas->nodes[i] = (struct eski_known_node){.node = node};
    }
    return &replicas->nodes[i].health;
}

void esk_log_shard_set_node_health(struct esk_log_shard *shard, uint32_t node,
                                   struct esk_node_health health) {
    eski_assert_in_loop(shard);
    ESK_ASSERT(shard->options.peers != nullptr);
    ESK_ASSERT(node != shard->options.node);
    struct esk_node_health *known = obtain_health(&shard->replicas, node);
    health.can_lead &= health.is_alive;
    bool is_gone = !health.is_alive || (known->start != 0 && health.start != known->start);
    bool has_changed = health.is_alive != known->is_alive || health.start != known->start ||
                       health.can_lead != known->can_lead || health.is_full != known->is_full ||
                       health.is_on_probation != known->is_on_probation;
    struct esk_partition *partition;
    size_t position = 0;
    *known = health;
    if (is_gone) {
        esk_log_shard_void_receipts(shard, node);
    }
    while (has_changed && shard->started && !shard->stopping &&
           (partition = next_replicated(shard, &position)) != nullptr) {
        uint32_t leader = esk_raft_group_leader(partition->group);
        eski_proposals_recount(partition->replica);
        if (health.is_alive && eski_is_elected(partition)) {
            eski_leader_on_node_up(partition, node);
        }
        if (leader == node && is_gone && !ESK_MUTATED(DEAD_LEADER_TRUSTED)) {
            eski_election_drop_leader(partition);
        } else if (leader == 0 || eski_is_elected(partition)) {
            eski_partition_mark_ready(partition);
        }
    }
}

void esk_log_shard_set_slow(struct esk_log_shard *shard, bool is_slow) {
    eski_assert_in_loop(shard);
    struct esk_partition *partition;
    size_t position = 0;
    shard->replicas.is_slow = is_slow;
    while (is_slow && (partition = next_replicated(shard, &position)) != nullptr) {
        if (eski_is_elected(partition)) {
            eski_partition_mark_ready(partition);
        }
    }
}

void esk_log_shard_transfer_leaderships(struct esk_log_shard *shard, void (*done)(void *context),
                                        void *context) {
    eski_assert_in_loop(shard);
    ESK_ASSERT(!shard->stopping);
    struct esk_partition *partition;
    size_t position = 0;
    shard->replicas.is_leaving = true;
    shard->replicas.leave_ns = esk_loop_now_ns(shard->loop) + LEAVE_NS;
    shard->replicas.left = done;
    shard->replicas.left_context = context;
    while ((partition = next_replicated(shard, &position)) != nullptr) {
        if (eski_is_elected(partition)) {
            eski_partition_mark_ready(partition);
            wake_replica(partition->replica);
        }
    }
    schedule_tick(shard);
}

/* --- Starting and stopping replication --- */

void eski_replication_init(struct esk_log_shard *shard) {
    struct eski_replication *replicas = &shard->replicas;
    esk_list_init(&replicas->keeping);
    esk_list_init(&replicas->ready);
    esk_list_init(&replicas->awake);
    esk_list_init(&replicas->offered);
    esk_list_init(&replicas->pacer.queue);
    replicas->mail.run = process_ready;
    replicas->timer.run = tick_awake_replicas;
}

void eski_replication_end(struct esk_partition *partition) {
    struct eski_replica *replica = partition->replica;
    esk_list_remove(&partition->leadership.ready);
    if (replica == nullptr) {
        ESK_ASSERT(eski_is_removed(partition));
        return;
    }
    if (replica->notified_lost) {
        struct esk_counter *lost = &partition->shard->metrics.lost_replicas;
        esk_counter_set(lost, esk_counter_get(lost) - 1);
        replica->notified_lost = false;
    }
    esk_list_remove(&replica->awake);
    esk_list_remove(&replica->offered);
    eski_pacing_end(partition);
    eski_waits_end(partition);
    eski_entry_senders_end(replica);
    eski_leadership_end(partition, ESK_ERR_NOT_LEADER);
    eski_snapshot_senders_sweep(partition, true);
    eski_install_snapshot_abort_if_stale(partition);
    if (eski_is_removed(partition)) {
        eski_pending_cut(partition, replica->backlog.applied_index + 1);
    }
}

void eski_replication_stop(struct esk_log_shard *shard) {
    struct esk_partition *partition;
    size_t position = 0;
    esk_timer_stop(shard->loop, &shard->replicas.timer);
    esk_timer_stop(shard->loop, &shard->replicas.held.timer);
    while ((partition = next_replicated(shard, &position)) != nullptr) {
        eski_replication_end(partition);
    }
}

void eski_replication_fini(struct esk_log_shard *shard) {
    struct esk_partition *partition;
    size_t position = 0;
    while ((partition = next_replicated(shard, &position)) != nullptr) {
        eski_snapshot_senders_sweep(partition, true);
        eski_entry_senders_destroy(partition->replica);
        if (partition->replica->install != nullptr) {
            eski_install_snapshot_destroy(partition->replica->install);
        }
    }
    if (shard->replicas.scratch != nullptr) {
        esk_buffer_fini(&shard->replicas.scratch->head);
    }
    free(shard->replicas.scratch);
    esk_block_release(shard->replicas.held.message);
    free(shard->replicas.nodes);
    shard->replicas.node_count = 0; /* Destroying a partition still looks nodes up. */
}
