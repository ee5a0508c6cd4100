/* SPDX-License-Identifier: Apache-2.0 */
/* Paces a shard's elections, so that thousands of simultaneous elections do not starve each other.
 * Election timeouts assume that a message is answered within milliseconds. If it is queued after
 * thousands of others, every group times out and sends more, and none elects a leader. Two rules
 * prevent that:
 *
 * - A shard runs at most CAMPAIGNS_MAX campaigns at a time. The others wait in a queue.
 * - Only the voter of rank 0 campaigns immediately. A voter whose timeout has expired defers its
 *   campaign while the shard's other groups keep electing leaders, because the first voter is then
 *   probably busy and not dead. It campaigns once that progress has paused for a quiet period,
 *   which grows with the number of leaderless groups and is negligible for a few.
 *
 * The quiet period and the timeouts also grow while the shard's timer runs late for lack of CPU.
 * The catalogue and the offset partitions are exempt from pacing. */
#include "partition/replication/replication_private.h"

#include "base/min_max.h"
#include "base/mutation.h"
#include "base/time_units.h"

#define CAMPAIGNS_MAX 256
#define QUIET_NS_MAX (5000 * ESK_NS_PER_MS)
#define RETRY_NS_MAX (1000 * ESK_NS_PER_MS)
/* Caps the lateness counted for one timer tick, so that a single pause has little weight in the
 * moving average. */
#define LATENESS_NS_MAX (500 * ESK_NS_PER_MS)
/* The factor by which the timer's average lateness extends waits, because an election takes about
 * this many event loop iterations. */
#define LATENESS_FACTOR 16
/* The normal quiet period: how long the shard's elections must make no progress before a deferred
 * campaign starts. It and the next three durations are multiplied by the number of the shard's
 * leaderless groups. */
#define QUIET_NS (4 * ESK_NS_PER_MS)
/* The quiet period for a new group. It is longer, because no client waits for the group yet. */
#define BOOTSTRAP_QUIET_NS (40 * ESK_NS_PER_MS)
/* The quiet period after an unanswered leader query. It is short, because every group waits for it
 * after the whole cluster starts. */
#define QUERY_QUIET_NS (ESK_NS_PER_MS / 2)
#define RETRY_NS (ESK_NS_PER_MS / 10)

static struct eski_election_pacer *pacer_of(const struct esk_partition *partition) {
    return &partition->shard->replicas.pacer;
}

static uint64_t scaled_ns(const struct eski_election_pacer *pacer, uint64_t each_ns,
                          uint64_t max_ns) {
    uint64_t ns = pacer->leaderless * each_ns;
    return ESK_MIN(ns, max_ns) + LATENESS_FACTOR * pacer->lateness_ns;
}

/* --- Limiting the number of concurrent campaigns --- */

static void leave_slot(struct esk_partition *partition) {
    struct eski_election_pacer *pacer = pacer_of(partition);
    struct eski_campaign_pace *pace = &partition->replica->pace;
    bool had_slot = pace->slot == ESKI_SLOT_GRANTED || pace->slot == ESKI_SLOT_RUNNING;
    if (pace->slot == ESKI_SLOT_QUEUED) {
        esk_list_remove(&pace->link);
    }
    pace->slot = ESKI_SLOT_NONE;
    if (had_slot && esk_list_empty(&pacer->queue)) {
        pacer->slots_taken--;
    } else if (had_slot) {
        struct eski_replica *next =
            ESK_CONTAINER(pacer->queue.next, struct eski_replica, pace.link);
        esk_list_remove(&next->pace.link);
        next->pace.slot = ESKI_SLOT_GRANTED;
        eski_partition_mark_ready(next->partition);
    }
}

static void request_slot(struct esk_partition *partition) {
    struct eski_election_pacer *pacer = pacer_of(partition);
    struct eski_campaign_pace *pace = &partition->replica->pace;
    if (pacer->slots_taken < CAMPAIGNS_MAX || ESK_MUTATED(CAMPAIGNS_UNPACED)) {
        pacer->slots_taken++;
        pace->slot = ESKI_SLOT_GRANTED;
    } else {
        esk_list_append(&pacer->queue, &pace->link);
        pace->slot = ESKI_SLOT_QUEUED;
    }
}

/* --- Deferring campaigns until a quiet period ends --- */

/* Returns true if the replica's campaign must wait for a quiet period. The end of a quiet period
 * releases all campaigns that were due by then, regardless of the progress that they cause. Higher
 * ranks have longer periods, so that a group's voters do not campaign together. */
static bool is_deferred(const struct esk_partition *partition) {
    struct eski_election_pacer *pacer = pacer_of(partition);
    const struct eski_replica *replica = partition->replica;
    enum eski_campaign_cause cause = replica->pace.cause;
    if (cause == ESKI_CAUSE_FIRST_RANK || partition->machine != nullptr ||
        ESK_MUTATED(CAMPAIGNS_NEVER_DEFERRED)) {
        return false;
    }
    bool is_query = cause == ESKI_CAUSE_NO_ANSWER;
    struct eski_election_progress *progress = is_query ? &pacer->answers : &pacer->leaders;
    uint64_t each_ns = replica->awaits_first_leader ? BOOTSTRAP_QUIET_NS : QUIET_NS;
    uint64_t quiet_ns = scaled_ns(pacer, is_query ? QUERY_QUIET_NS : each_ns, QUIET_NS_MAX);
    uint32_t rank = replica->pace.rank;
    if (eski_now_ns(partition) >= progress->last_ns + quiet_ns + rank * quiet_ns / 4) {
        progress->released_ns[rank] = eski_now_ns(partition);
    }
    return replica->campaign_ns > progress->released_ns[rank];
}

/* --- The pacing functions that elections and the scheduler call --- */

void eski_pacing_record_tick(struct esk_log_shard *shard, uint64_t late_ns) {
    struct eski_election_pacer *pacer = &shard->replicas.pacer;
    late_ns = ESK_MIN(late_ns, LATENESS_NS_MAX);
    pacer->lateness_ns = (7 * pacer->lateness_ns + late_ns) / 8;
}

void eski_pacing_plan(struct esk_partition *partition, enum eski_campaign_cause cause,
                      uint64_t rank) {
    struct eski_election_pacer *pacer = pacer_of(partition);
    struct eski_campaign_pace *pace = &partition->replica->pace;
    pace->cause = rank == 0 ? cause : ESKI_CAUSE_TIMEOUT;
    pace->rank = rank < ESKI_CAMPAIGN_RANKS ? (uint32_t)rank : ESKI_CAMPAIGN_RANKS - 1;
    if (pace->slot != ESKI_SLOT_RUNNING) {
        leave_slot(partition);
    }
    if (!pace->is_leaderless) {
        pace->is_leaderless = true;
        pacer->leaderless++;
        pacer->leaders.last_ns = pacer->answers.last_ns = eski_now_ns(partition);
    }
}

void eski_pacing_end(struct esk_partition *partition) {
    struct eski_election_pacer *pacer = pacer_of(partition);
    struct eski_campaign_pace *pace = &partition->replica->pace;
    leave_slot(partition);
    if (pace->is_leaderless) {
        pacer->leaderless--;
        pacer->leaders.last_ns = eski_now_ns(partition);
        if (!pace->saw_campaign) {
            pacer->answers.last_ns = eski_now_ns(partition);
        }
    }
    pace->is_leaderless = pace->saw_campaign = false;
}

bool eski_pacing_admit(struct esk_partition *partition) {
    struct eski_campaign_pace *pace = &partition->replica->pace;
    if (partition->machine != nullptr) {
        return true;
    }
    if (pace->slot == ESKI_SLOT_RUNNING) { /* The previous campaign has timed out. */
        leave_slot(partition);
    }
    if (pace->slot == ESKI_SLOT_NONE && !is_deferred(partition)) {
        request_slot(partition);
    }
    if (pace->slot != ESKI_SLOT_GRANTED) {
        return false;
    }
    pace->slot = ESKI_SLOT_RUNNING;
    return true;
}

void eski_pacing_yield(struct esk_partition *partition) {
    leave_slot(partition);
}

bool eski_pacing_holds_back(const struct esk_partition *partition) {
    enum eski_campaign_slot slot = partition->replica->pace.slot;
    return slot == ESKI_SLOT_QUEUED || (slot == ESKI_SLOT_NONE && is_deferred(partition));
}

uint64_t eski_pacing_retry_ns(const struct esk_partition *partition) {
    return partition->machine != nullptr ? 0
                                         : scaled_ns(pacer_of(partition), RETRY_NS, RETRY_NS_MAX);
}
