/* SPDX-License-Identifier: Apache-2.0 */
/* Each check of a group compares the actual state with the desired state, so checks can be repeated
 * freely and no event can be missed. Groups with pending work are checked on every tick. The other
 * groups are checked in a slow rotation, which finds followers that have fallen behind.
 *
 * A change of leader restarts a snapshot installation, so a leadership returns to the preferred
 * node only after the group's installations have finished. */
#include "broker/cluster/placement/leader_reconciler_private.h"

#include "base/mutation.h"
#include "base/time_units.h"
#include "broker/cluster/health/conditions.h"
#include "broker/cluster/health/majority_check.h"
#include "broker/cluster/integrity/integrity_private.h"
#include "broker/cluster/placement/replica_reconciler_private.h"
#include "broker/cluster/placement/throttle_private.h"
#include "broker/cluster/planned_restart.h"
#include "broker/core/coordinator_term.h"
#include "broker/metadata/leaders_private.h"
#include "partition/follower_reads.h"
#include "partition/salvage.h"
#include "partition/trim.h"

#include <stdlib.h>

#define TICK_MS 100
#define CHECKS_PER_ITERATION 512
#define ROUTINE_CHECKS 128 /* The groups without pending work that are checked per tick. */
/* The most leadership transfers per tick. Each transfer blocks its group's writes for one round
 * of votes. */
#define TRANSFERS_PER_TICK 64
/* The delay before leadership returns to the preferred leader. A stopping node reports its stop
 * within one heartbeat. */
#define CALM_MS 300
#define REPORTS_MAX 1024
/* A size is announced again once it has changed by this much plus an eighth. The balancer adds up
 * these sizes, so many small partitions must not count as empty. */
#define SIZE_STEP_BYTES (64u << 10)

/* A report to the catalogue that a move is complete, or that this node's replica is lost. */
struct report {
    uint64_t group_id;
    uint32_t serial;
    bool is_loss;
};

struct eski_leader_reconciler {
    struct esk_broker_shard *shard;
    bool is_stopped;
    uint32_t impairments; /* This node's bits of ESK_CONDITIONS_IMPAIRED at the last tick. */
    struct esk_timer timer;
    uint64_t tick_ns, calm_ns;
    struct esk_u64_map open; /* The Raft groups with pending work, which the next tick checks. */
    /* The Raft groups that this tick checks; checking resumes at `position`. */
    struct esk_u64_map current;
    size_t position, routine_position;
    unsigned transfers;
    struct eski_majority_checks checks;
    /* The change that carries `reports`; in flight while change.done is not nullptr. */
    struct esk_change change;
    size_t report_count;
    struct report reports[REPORTS_MAX];
};

static struct eski_leader_reconciler *running_reconciler(const struct esk_broker_shard *shard) {
    return shard->owned->leader_reconciler != nullptr &&
                   !shard->owned->leader_reconciler->is_stopped
               ? shard->owned->leader_reconciler
               : nullptr;
}

static void mark_dirty(struct eski_leader_reconciler *leader_reconciler) {
    struct esk_loop *loop = leader_reconciler->shard->loop;
    esk_timer_start(loop, &leader_reconciler->timer, esk_loop_now_ns(loop));
}

void eski_leader_reconciler_mark(struct esk_broker_shard *shard, uint64_t group_id) {
    struct eski_leader_reconciler *leader_reconciler = running_reconciler(shard);
    if (leader_reconciler != nullptr) {
        esk_u64_map_put(&leader_reconciler->open, group_id, leader_reconciler);
        mark_dirty(leader_reconciler);
    }
}

void eski_leader_reconciler_mark_all(struct esk_broker_shard *shard) {
    size_t position = 0;
    for (struct esk_partition *partition;
         (partition = esk_log_shard_next_partition(shard->owned->log, &position)) != nullptr;) {
        if (esk_partition_leader(partition) == shard->broker->node) {
            eski_leader_reconciler_mark(shard, esk_partition_group_id(partition));
        }
    }
}

/* --- Reporting completed moves and lost replicas to the catalogue --- */

static enum esk_err decide_reports(struct esk_change *change, const struct esk_catalogue *catalogue,
                                   struct esk_catalogue_change *, struct esk_error *) {
    const struct eski_leader_reconciler *leader_reconciler =
        ESK_CONTAINER(change, struct eski_leader_reconciler, change);
    for (size_t i = 0; i < leader_reconciler->report_count; i++) {
        const struct report *report = &leader_reconciler->reports[i];
        const struct esk_placement old = esk_catalogue_placement(catalogue, report->group_id);
        if (old.count > 0 && old.serial == report->serial) {
            struct esk_placement next =
                report->is_loss
                    ? esk_placement_replace_replica(&old, leader_reconciler->shard->broker->node)
                    : esk_placement_complete_move(&old);
            esk_placement_explain(&next, &catalogue->nodes, ESK_MOVE_LOST_REPLICA);
            esk_placement_write(&next, change->placements);
        }
    }
    return ESK_OK;
}

/* Clears the reports. Later checks repeat any report that had no effect. */
static void reports_done(struct esk_change *change, enum esk_err) {
    change->done = nullptr;
    ESK_CONTAINER(change, struct eski_leader_reconciler, change)->report_count = 0;
}

/* Queues a report. Returns false if the report was not queued and must be repeated. */
static bool add_report(struct eski_leader_reconciler *leader_reconciler,
                       const struct esk_placement *placement, bool is_loss) {
    if (leader_reconciler->change.done == nullptr &&
        leader_reconciler->report_count < REPORTS_MAX) {
        leader_reconciler->reports[leader_reconciler->report_count++] =
            (struct report){placement->group_id, placement->serial, is_loss};
        return true;
    }
    return false;
}

/* --- Reconciling one Raft group with its placement --- */

struct group_status {
    struct eski_leader_info leadership;
    bool matches_placement;
    bool is_ahead;      /* The group has a member from a newer placement than this shard has. */
    bool has_straggler; /* A replica on a live node is out of sync. */
    bool awaits_copy;   /* A new replica has not caught up. */
    bool is_source;     /* The leader is sending a snapshot, which a leader change would abort. */
};

/* Returns the voters to announce, from which other nodes determine whether the group has a
 * majority. A joint configuration needs a majority in both sets, so the result is the old set if
 * that set lacks a live majority, and otherwise the new set. */
static struct esk_node_set choose_announced_voters(const struct esk_broker_shard *shard,
                                                   const struct esk_replica_progress *members,
                                                   size_t count) {
    struct esk_node_set old = {0}, next = {0};
    uint32_t old_alive = 0;
    for (const struct esk_replica_progress *member = members; member < members + count; member++) {
        if (member->votes_in_old) {
            esk_node_set_add(&old, member->node);
            old_alive += esk_broker_status(shard, member->node).liveness != ESK_NODE_DEAD;
        }
        if (member->votes_in_new) {
            esk_node_set_add(&next, member->node);
        }
    }
    return 2 * old_alive > old.count ? next : old;
}

static struct group_status group_status_of(const struct esk_broker_shard *shard,
                                           const struct esk_partition *partition,
                                           const struct esk_placement *placement,
                                           const struct esk_configuration *wanted) {
    struct esk_replica_progress members[ESK_REPLICAS_MAX];
    struct esk_partition_stats stats;
    size_t count = esk_partition_progress(partition, members);
    esk_partition_stats(partition, &stats);
    struct group_status group_status = {
        .leadership = {.epoch = esk_partition_leader_epoch(partition),
                       .size_bytes = stats.size_bytes,
                       .voters = choose_announced_voters(shard, members, count)},
        .matches_placement = count == wanted->count};
    for (const struct esk_replica_progress *member = members; member < members + count; member++) {
        const struct esk_placed_replica *placed = esk_placement_on(placement, member->node);
        group_status.matches_placement &=
            esk_configuration_find(wanted, member->replica) >= 0 &&
            esk_configuration_has_voter(wanted, member->replica) == member->votes;
        group_status.is_ahead |= member->replica > esk_replica_id(UINT32_MAX, placement->serial);
        group_status.matches_placement &= member->votes_in_old == member->votes_in_new;
        if (member->is_in_sync || member->node == shard->broker->node) {
            esk_node_set_add(&group_status.leadership.in_sync, member->node);
        } else if (esk_broker_status(shard, member->node).liveness == ESK_NODE_ALIVE) {
            bool is_new = placed != nullptr && placed->is_adding;
            uint64_t to_copy =
                member->copy_bytes == 0 && is_new ? stats.size_bytes : member->copy_bytes;
            group_status.has_straggler = true;
            group_status.awaits_copy |= is_new;
            group_status.is_source |=
                member->needs_snapshot && !esk_broker_status(shard, member->node).is_full;
            group_status.leadership.behind_bytes +=
                to_copy > member->copied_bytes ? to_copy - member->copied_bytes : 0;
        }
    }
    return group_status;
}

static bool needs_announcement(const struct eski_leader_info *known,
                               const struct eski_leader_info *now) {
    if (known == nullptr || known->epoch != now->epoch) {
        return known == nullptr || known->epoch < now->epoch;
    }
    uint64_t step = SIZE_STEP_BYTES + known->size_bytes / 8;
    return known->has_ended || known->behind_bytes != now->behind_bytes ||
           memcmp(&known->in_sync, &now->in_sync, sizeof(now->in_sync)) != 0 ||
           memcmp(&known->voters, &now->voters, sizeof(now->voters)) != 0 ||
           now->size_bytes > known->size_bytes + step || now->size_bytes + step < known->size_bytes;
}

/* Transfers leadership to the preferred leader if that is due. Returns true if the group must be
 * checked again, as do the reconcile_* functions for one group below. */
static bool transfer_to_preferred_leader(struct eski_leader_reconciler *leader_reconciler,
                                         struct esk_partition *partition, uint32_t preferred) {
    struct esk_broker_shard *shard = leader_reconciler->shard;
    const struct esk_node_status status = esk_broker_status(shard, preferred);
    /* If both nodes have just started, clients reach this one no better. */
    bool is_delayed = (status.conditions & ESK_CONDITION_LEAD_DELAY) != 0 &&
                      !eski_is_in_lead_delay(shard->broker);
    if (preferred == shard->broker->node || !status.can_lead || is_delayed ||
        (status.conditions & ESK_CONDITION_CATCHING_UP) != 0 ||
        (status.is_on_probation && !ESK_MUTATED(PROBATION_IGNORED))) {
        return false;
    }
    if (leader_reconciler->transfers < TRANSFERS_PER_TICK &&
        esk_loop_now_ns(shard->loop) >= leader_reconciler->calm_ns) {
        leader_reconciler->transfers += esk_partition_transfer_leadership(partition, preferred);
    }
    return true;
}

static bool reconcile_as_leader(struct eski_leader_reconciler *leader_reconciler,
                                struct esk_partition *partition,
                                const struct esk_placement *placement) {
    struct esk_broker_shard *shard = leader_reconciler->shard;
    const struct esk_configuration wanted = eski_placement_configuration(placement);
    const struct group_status group_status = group_status_of(shard, partition, placement, &wanted);
    if (needs_announcement(eski_leader_info_of(shard, placement->group_id),
                           &group_status.leadership)) {
        eski_leader_info_announce(shard, placement->group_id, group_status.leadership);
    }
    bool moves =
        !group_status.is_ahead && (placement->is_moving || !group_status.matches_placement);
    esk_partition_change_membership(partition, moves ? &wanted : nullptr);
    if (moves && placement->is_moving && !placement->is_reverting && !group_status.awaits_copy &&
        (esk_partition_has_membership(partition) || ESK_MUTATED(DELETED_BEFORE_REPLACED))) {
        (void)add_report(leader_reconciler, placement, false);
    }
    return moves || group_status.is_source ||
           transfer_to_preferred_leader(leader_reconciler, partition,
                                        placement->replicas[0].node) ||
           group_status.has_straggler;
}

static void announce_end(struct esk_broker_shard *shard, uint64_t group_id) {
    const struct eski_leader_info *known = eski_leader_info_of(shard, group_id);
    if (known != nullptr && known->node == shard->broker->node &&
        (!known->has_ended || known->is_stalled)) {
        struct eski_leader_info ended = *known;
        ended.has_ended = true;
        ended.is_stalled = false;
        eski_leader_info_announce(shard, group_id, ended);
    }
}

/* Announces a blocked leader that has not led yet, once its wait counts as a stall
 * (metadata/stalled_leader.h). */
static void announce_stall(struct esk_broker_shard *shard, const struct esk_partition *partition,
                           const struct esk_placement *placement) {
    const struct eski_leader_info *known = eski_leader_info_of(shard, placement->group_id);
    const int32_t epoch = esk_partition_leader_epoch(partition);
    if (known != nullptr &&
        (known->epoch > epoch || (known->epoch == epoch && known->is_stalled))) {
        return;
    }
    if (!esk_partition_is_stalled(partition)) {
        announce_end(shard, placement->group_id); /* This node may have led in an earlier epoch. */
        return;
    }
    const struct esk_configuration wanted = eski_placement_configuration(placement);
    struct eski_leader_info stall =
        group_status_of(shard, partition, placement, &wanted).leadership;
    stall.has_ended = stall.is_stalled = true;
    eski_leader_info_announce(shard, placement->group_id, stall);
}

/* Returns true if a live node has announced that it leads the group in a later epoch. A stalled
 * leader gets no Raft messages, so it learns of its successor only in this way. */
static bool has_successor(const struct esk_broker_shard *shard,
                          const struct esk_partition *partition) {
    uint64_t group_id = esk_partition_group_id(partition);
    uint32_t leader = esk_broker_leader(shard, group_id);
    return leader != 0 && leader != shard->broker->node &&
           eski_leader_info_of(shard, group_id)->epoch > esk_partition_leader_epoch(partition) &&
           !ESK_MUTATED(SUCCESSOR_IGNORED);
}

static bool reconcile_role(struct eski_leader_reconciler *leader_reconciler, uint64_t group_id) {
    struct esk_broker_shard *shard = leader_reconciler->shard;
    const struct esk_placement placement = esk_catalogue_placement(&shard->catalogue, group_id);
    struct esk_partition *partition = esk_log_shard_find(shard->owned->log, group_id);
    if (partition != nullptr && placement.count > 0 &&
        esk_partition_leader(partition) == shard->broker->node) {
        bool is_impaired = leader_reconciler->impairments != 0;
        if (is_impaired && has_successor(shard, partition)) {
            esk_partition_step_down(partition);
            return true;
        }
        return reconcile_as_leader(leader_reconciler, partition, &placement) || is_impaired;
    }
    if (partition != nullptr) {
        esk_partition_change_membership(partition, nullptr);
    }
    if (partition != nullptr && placement.count > 0 && esk_partition_is_blocked_leader(partition)) {
        announce_stall(shard, partition, &placement);
        return true;
    }
    announce_end(shard, group_id);
    return false;
}

/* Checks one group. A leader whose catalogue is lost cannot determine where the replicas belong, so
 * it transfers its leadership. */
static bool reconcile_group(struct eski_leader_reconciler *leader_reconciler, uint64_t group_id) {
    struct esk_broker_shard *shard = leader_reconciler->shard;
    const struct esk_placement placement = esk_catalogue_placement(&shard->catalogue, group_id);
    struct esk_partition *partition = esk_log_shard_find(shard->owned->log, group_id);
    if (partition != nullptr && eski_catalogue_trust(shard->broker) == ESKI_CATALOGUE_UNTRUSTED &&
        esk_partition_leader(partition) == shard->broker->node) {
        (void)esk_partition_transfer_leadership(partition, 0);
        return true;
    }
    enum eski_replacement_step step = partition != nullptr
                                          ? eski_replacement_advance(shard, partition, &placement)
                                          : ESKI_REPLACEMENT_NONE;
    if (step != ESKI_REPLACEMENT_REPORT ||
        (eski_majority_check_poll(&leader_reconciler->checks, &placement) &&
         add_report(leader_reconciler, &placement, true))) {
        eski_majority_check_forget(&leader_reconciler->checks, group_id);
    }
    return reconcile_role(leader_reconciler, group_id) || step != ESKI_REPLACEMENT_NONE;
}

/* --- Scheduling the checks of the shard's Raft groups --- */

static void begin_tick(struct eski_leader_reconciler *leader_reconciler, uint64_t now_ns) {
    struct esk_broker_shard *shard = leader_reconciler->shard;
    leader_reconciler->tick_ns = now_ns + TICK_MS * ESK_NS_PER_MS;
    leader_reconciler->transfers = 0;
    uint32_t impairments = esk_broker_conditions(shard->broker) & ESK_CONDITIONS_IMPAIRED;
    if (impairments != leader_reconciler->impairments) {
        leader_reconciler->impairments = impairments;
        esk_log_shard_set_impaired(shard->owned->log, impairments != 0);
        esk_log_shard_set_slow(shard->owned->log, (impairments & ESK_CONDITIONS_SLOW) != 0);
        eski_leader_reconciler_mark_all(shard);
    }
    for (unsigned i = 0; i < ROUTINE_CHECKS; i++) {
        struct esk_partition *partition =
            esk_log_shard_next_partition(shard->owned->log, &leader_reconciler->routine_position);
        if (partition == nullptr) {
            leader_reconciler->routine_position = 0;
            break;
        }
        if (esk_partition_leader(partition) == shard->broker->node ||
            esk_partition_is_blocked_leader(partition)) {
            esk_u64_map_put(&leader_reconciler->open, esk_partition_group_id(partition),
                            leader_reconciler);
        }
    }
}

static void reconcile_some(struct esk_timer *timer) {
    struct eski_leader_reconciler *leader_reconciler =
        ESK_CONTAINER(timer, struct eski_leader_reconciler, timer);
    struct esk_broker_shard *shard = leader_reconciler->shard;
    uint64_t now_ns = esk_loop_now_ns(shard->loop), group_id;
    void *value;
    if (now_ns >= leader_reconciler->tick_ns) {
        begin_tick(leader_reconciler, now_ns);
    }
    if (leader_reconciler->current.count == 0) {
        leader_reconciler->current = leader_reconciler->open;
        leader_reconciler->position = 0;
        esk_u64_map_init(&leader_reconciler->open);
    }
    for (unsigned i = 0; i < CHECKS_PER_ITERATION && leader_reconciler->current.count > 0; i++) {
        if (!esk_u64_map_next(&leader_reconciler->current, &leader_reconciler->position, &group_id,
                              &value)) {
            esk_u64_map_fini(&leader_reconciler->current);
        } else if (reconcile_group(leader_reconciler, group_id)) {
            esk_u64_map_put(&leader_reconciler->open, group_id, leader_reconciler);
        }
    }
    if (leader_reconciler->report_count > 0 && leader_reconciler->change.done == nullptr &&
        !shard->stopping) {
        leader_reconciler->change = (struct esk_change){.decide = decide_reports,
                                                        .done = reports_done,
                                                        .frees_room = true,
                                                        .reach = ESK_REACH_THIS_NODE};
        esk_change_submit(shard, &leader_reconciler->change);
    }
    esk_timer_start(shard->loop, timer,
                    leader_reconciler->current.count > 0 ? now_ns + ESK_NS_PER_MS
                                                         : leader_reconciler->tick_ns);
}

void eski_leader_reconciler_start(struct esk_broker_shard *shard) {
    struct eski_leader_reconciler *leader_reconciler =
        esk_alloc_zeroed(1, sizeof(*leader_reconciler));
    leader_reconciler->shard = leader_reconciler->checks.shard = shard;
    leader_reconciler->timer.run = reconcile_some;
    shard->owned->leader_reconciler = leader_reconciler;
    mark_dirty(leader_reconciler);
}

void eski_leader_reconciler_stop(struct esk_broker_shard *shard) {
    if (running_reconciler(shard) == nullptr) {
        return;
    }
    shard->owned->leader_reconciler->is_stopped = true;
    esk_timer_stop(shard->loop, &shard->owned->leader_reconciler->timer);
    size_t position = 0;
    for (struct esk_partition *partition;
         !ESK_MUTATED(STOPS_AS_LEADER) &&
         (partition = esk_log_shard_next_partition(shard->owned->log, &position)) != nullptr;) {
        announce_end(shard, esk_partition_group_id(partition));
    }
}

void eski_leader_reconciler_fini(struct esk_broker_shard *shard) {
    if (shard->owned->leader_reconciler != nullptr) {
        esk_u64_map_fini(&shard->owned->leader_reconciler->open);
        esk_u64_map_fini(&shard->owned->leader_reconciler->current);
        eski_majority_checks_fini(&shard->owned->leader_reconciler->checks);
        free(shard->owned->leader_reconciler);
    }
}

/* --- Callbacks from the partitions --- */

static bool send_to_replica(void *context, uint32_t node, uint64_t group_id, struct esk_slice head,
                            const struct esk_frame_part *parts, size_t part_count) {
    const struct esk_broker_shard *shard = context;
    return esk_transport_send(shard->transport, node, ESK_DELIVERY_REPLICA, group_id,
                              &(struct esk_message_body){head, parts, part_count});
}

static void leadership_changed(void *context, struct esk_partition *partition) {
    struct esk_broker_shard *shard = context;
    struct eski_leader_reconciler *leader_reconciler = running_reconciler(shard);
    uint64_t group_id = esk_partition_group_id(partition);
    if (leader_reconciler == nullptr) {
        return;
    }
    if (group_id < shard->catalogue.first_topic_group) {
        esk_coordinator_terms_update(shard);
    }
    if (esk_partition_leads(partition) &&
        esk_catalogue_placement(&shard->catalogue, group_id).replicas[0].node !=
            shard->broker->node) {
        leader_reconciler->calm_ns = esk_loop_now_ns(shard->loop) + CALM_MS * ESK_NS_PER_MS;
    }
    if (reconcile_group(leader_reconciler, group_id)) {
        esk_u64_map_put(&leader_reconciler->open, group_id, leader_reconciler);
    }
}

static void placement_reached(void *context, struct esk_partition *partition) {
    eski_leader_reconciler_mark(context, esk_partition_group_id(partition));
}

static void replica_lost(void *context, struct esk_partition *partition) {
    struct esk_broker_shard *shard = context;
    uint64_t group_id = esk_partition_group_id(partition);
    if (group_id == ESK_CATALOGUE_GROUP) {
        static const struct esk_error error = {
            ESK_ERR_CORRUPT, "this data directory lacks data that the node has acknowledged; join "
                             "again with an empty one, and remove this node"};
        if (!eski_rebuild_begin(shard)) {
            eski_broker_fail(shard->broker, "catalogue-lost", &error);
        }
    } else {
        eski_leader_reconciler_mark(shard, group_id);
    }
}

const struct esk_peer_ops eski_peer_ops = {send_to_replica, leadership_changed, placement_reached,
                                           replica_lost, eski_throttle_catch_up};
