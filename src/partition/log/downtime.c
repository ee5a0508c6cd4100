/* SPDX-License-Identifier: Apache-2.0 */
/* Carries a partition's clock (clock.c) across a reboot in a cluster. The terms are defined in
 * downtime.h.
 *
 * The monotonic clock cannot measure downtime, and this node's wall clock may be wrong. So the
 * partition's clock resumes at the time of its last mark, and later moves forward by the downtime
 * that a majority of the nodes confirms. That downtime is the lower bound of the confirmed current
 * time minus the upper bound of the confirmed time of the mark, so a minority of wrong clocks
 * cannot lengthen it at either end.
 *
 * Nothing waits for the confirmation. Once an entry is written, the remaining downtime is
 * discarded, because moving the clock then would age that entry. Older data then expires later,
 * never earlier.
 *
 * Example: three nodes were off for an hour, and A boots with a clock that is 30 days ahead. A
 * alone confirms nothing. A and B both confirm one hour, and the clock moves forward by that
 * hour. */
#include "partition/log/raft/raft.h"

#include "base/min_max.h"
#include "base/mutation.h"
#include "base/time_units.h"
#include "tier/tier.h"

#include <stdlib.h>

/* The longest running time between two stored clock readings (marks). After a reboot, the
 * partition's clock loses the time since the last mark if no majority confirms it. */
#define MARK_AGE_MS_MAX 600000
/* How often a partition that is being written stores a new clock reading (a mark). That is needed
 * because records replayed after a crash count as written at the mark or later. */
#define WRITE_MARK_NS (ESKI_CLOCK_SLACK_MS * ESK_NS_PER_MS)

struct mark_write {
    struct esk_journal_append append;
    struct esk_raft_group_state state;
    struct esk_partition *partition;
};

static int64_t monotonic_ms(const struct esk_log_shard *shard) {
    return (int64_t)(esk_monotonic_ns(shard->platform) / ESK_NS_PER_MS);
}

static void shift_if_recent(int64_t *time_ms, int64_t since_ms, int64_t by_ms) {
    if (*time_ms >= since_ms) {
        *time_ms += by_ms;
    }
}

void eski_clock_jump(struct esk_partition *partition, int64_t by_ms) {
    int64_t since_ms = partition->downtime.resumed_ms;
    for (size_t i = 0; i < partition->segment_count; i++) {
        struct eski_segment *segment = partition->segments[i];
        shift_if_recent(&segment->begun_ms, since_ms, by_ms);
        if (segment->timestamp_ms >= since_ms) {
            segment->written_timestamp_ms = segment->timestamp_ms += by_ms;
        }
    }
    for (struct esk_link *link = partition->unapplied;
         link != nullptr && link != &partition->pending; link = link->next) {
        struct eski_pending_entry *pending = ESK_CONTAINER(link, struct eski_pending_entry, link);
        shift_if_recent(&pending->entry.timestamp_ms, since_ms, by_ms);
    }
    struct esk_timeline *timeline = &partition->times.timeline;
    for (uint32_t i = 0; i < timeline->count; i++) {
        struct esk_timeline_span *span = &timeline->spans[i];
        shift_if_recent(&span->first_ms, since_ms, by_ms);
        shift_if_recent(&span->last_ms, since_ms, by_ms);
        span->first_ms = ESK_MAX(span->first_ms, i > 0 ? span[-1].last_ms : 0);
        span->last_ms = ESK_MAX(span->last_ms, span->first_ms);
    }
    shift_if_recent(&partition->newest_ms, since_ms, by_ms);
    partition->downtime.resumed_ms += by_ms;
    partition->downtime.mark_due_ns = 0;
    partition->clock_ms += by_ms;
}

void eski_downtime_give_up(struct esk_partition *partition) {
    if (!ESK_MUTATED(DOWNTIME_AGES_NEW_ENTRIES)) {
        partition->downtime.is_open = false;
    }
}

void eski_clock_rewind(struct esk_partition *partition, int64_t time_ms) {
    const struct esk_topic_config *settings = &partition->settings;
    if (time_ms <= 0 || partition->machine != nullptr || esk_retention_is_chosen(settings) ||
        settings->retention_ms < 0 || !(settings->cleanup_policy & ESK_CLEANUP_DELETE)) {
        return;
    }
    partition->downtime.is_open = false;
    /* The new time is later than every write up to time_ms. */
    eski_clock_jump(partition, ESK_MIN(time_ms - esk_partition_time_ms(partition) + 1, 0));
}

/* Returns whether the bounds are close enough that another node could not confirm more downtime. */
static bool is_final(struct esk_time_bounds now) {
    return now.latest_ms - now.earliest_ms <= ESK_CLOCK_TOLERANCE_MS;
}

void eski_downtime_confirm(struct esk_partition *partition) {
    struct esk_time_bounds now;
    if (!partition->downtime.is_open || !eski_cluster_time(partition->shard, &now)) {
        return;
    }
    int64_t confirmed_ms = ESK_MUTATED(DOWNTIME_BY_ONE_CLOCK) ? now.latest_ms : now.earliest_ms;
    int64_t ahead_ms =
        confirmed_ms + partition->downtime.offset_ms - esk_partition_time_ms(partition);
    if (ahead_ms > 0 && !ESK_MUTATED(DOWNTIME_NEVER_COUNTS)) {
        eski_clock_jump(partition, ahead_ms);
    }
    /* A follower keeps its downtime open: a leader that has confirmed less may still set the
     * follower's clock back, and the follower may lead afterwards. */
    partition->downtime.is_open = !is_final(now) || !eski_is_leading(partition);
}

void eski_downtime_follow(struct esk_partition *partition, int64_t leader_ms) {
    struct esk_time_bounds now;
    if (partition->downtime.is_open && eski_cluster_time(partition->shard, &now) && is_final(now) &&
        leader_ms > now.earliest_ms + partition->downtime.offset_ms - ESKI_CLOCK_SLACK_MS) {
        partition->downtime.is_open = false;
    }
}

bool eski_cluster_time(const struct esk_log_shard *shard, struct esk_time_bounds *now) {
    int64_t now_ms = monotonic_ms(shard);
    *now = (struct esk_time_bounds){shard->cluster_time.earliest_ms + now_ms,
                                    shard->cluster_time.latest_ms + now_ms};
    return shard->knows_cluster_time;
}

void esk_log_shard_set_cluster_time(struct esk_log_shard *shard, struct esk_time_bounds offsets) {
    eski_assert_in_loop(shard);
    shard->cluster_time = offsets;
    shard->knows_cluster_time = true;
    if (shard->reads.tier != nullptr) {
        esk_tier_set_cluster_time(shard->reads.tier, offsets.earliest_ms);
    }
    size_t position = 0;
    for (void *partition; esk_u64_map_next(&shard->partitions, &position, nullptr, &partition);) {
        eski_downtime_confirm(partition);
    }
}

/* --- Storing clock marks in the journal --- */

static void mark_persisted(struct esk_journal_append *) {
}

static void mark_durable(struct esk_journal_append *append) {
    struct mark_write *write = ESK_CONTAINER(append, struct mark_write, append);
    struct esk_partition *partition = write->partition;
    struct esk_log_shard *shard = partition->shard;
    shard->admission.in_journal--;
    eski_state_write_free(write);
    eski_partition_release(partition);
    eski_shard_step_stop(shard);
}

void eski_downtime_store_mark(struct esk_partition *partition) {
    if (eski_file_lock_has(partition, ESKI_USE_CHECKPOINT) || eski_is_removed(partition) ||
        (partition->replica != nullptr && partition->replica->install != nullptr)) {
        return; /* A newer checkpoint is being stored, and the old one must not overwrite it. */
    }
    struct mark_write *write = eski_state_write_alloc(partition->shard, sizeof *write);
    write->partition = partition;
    write->append = (struct esk_journal_append){.group_id = partition->group_id,
                                                .state = &write->state,
                                                .part = ESK_STATE_CHECKPOINT,
                                                .strict = true,
                                                .persisted = mark_persisted,
                                                .durable = mark_durable};
    eski_partition_state(partition, &write->state);
    partition->downtime.mark_due_ns = esk_loop_now_ns(partition->shard->loop) + WRITE_MARK_NS;
    eski_partition_append(partition, &write->append);
}

void eski_downtime_prepare_write(struct esk_partition *partition) {
    if (partition->shard->options.peers == nullptr) {
        return;
    }
    bool was_open = partition->downtime.is_open;
    eski_downtime_give_up(partition);
    if ((was_open || esk_loop_now_ns(partition->shard->loop) >= partition->downtime.mark_due_ns) &&
        !ESK_MUTATED(MARK_NOT_RENEWED)) {
        eski_downtime_store_mark(partition);
    }
}

void eski_downtime_set_wall_time(const struct esk_partition *partition,
                                 struct esk_raft_group_clock *mark) {
    const struct esk_log_shard *shard = partition->shard;
    struct esk_time_bounds now;
    mark->is_unconfirmed = false;
    if (partition->downtime.is_open) {
        /* The next start resumes with the same difference from the wall clock. */
        mark->wall_ms = esk_partition_time_ms(partition) - partition->downtime.offset_ms;
    } else if (eski_cluster_time(shard, &now) && !ESK_MUTATED(MARK_BY_OWN_CLOCK)) {
        mark->wall_ms = now.latest_ms;
    } else {
        mark->wall_ms = esk_wall_ms(shard->platform);
        mark->is_unconfirmed = mark->wall_ms > 0 && !ESK_MUTATED(MARK_BY_OWN_CLOCK);
    }
}

bool eski_downtime_mark_is_stale(const struct esk_partition *partition,
                                 const struct esk_raft_group_clock *mark) {
    if (partition->downtime.is_open) {
        return llabs(esk_partition_time_ms(partition) - mark->time_ms) > MARK_AGE_MS_MAX;
    }
    int64_t age_ms = eski_clock_monotonic_mark(partition) - mark->monotonic_ms;
    struct esk_raft_group_clock now;
    eski_downtime_set_wall_time(partition, &now);
    return age_ms < 0 || age_ms > MARK_AGE_MS_MAX || now.is_unconfirmed != mark->is_unconfirmed ||
           llabs(now.wall_ms - mark->wall_ms - age_ms) > ESK_CLOCK_TOLERANCE_MS ||
           llabs(esk_partition_time_ms(partition) - mark->time_ms - age_ms) > ESKI_CLOCK_SLACK_MS;
}
