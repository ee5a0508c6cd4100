/* SPDX-License-Identifier: Apache-2.0 */
/* A partition's clock starts at the wall clock time and then advances with elapsed time, even if
 * the system clock is changed. A segment's age is therefore the time since its newest record was
 * written, even if that record has a wrong timestamp. Segments, indexes and checkpoints store times
 * of this clock, which match the records' times if the system clock is right.
 *
 * Each state in the journal has a mark: a reading of this clock together with the wall clock and
 * the monotonic clock. The next start resumes from the mark. States from older versions have no
 * mark, and then only the records' timestamps are available. In a cluster, the wall clock is not
 * trusted across a reboot (downtime.c).
 *
 * A mark is stored every 10 s during writes, and otherwise every 10 minutes. A segment of an older
 * release whose time lies in the future gets the time of the next segment. */
#include "partition/log/log.h"

#include "base/min_max.h"
#include "base/mutation.h"
#include "base/time_units.h"

/* A step of the system clock that is smaller than this does not cause a new clock mark to be
 * stored. */
#define DRIFT_MS 60000
/* September 2020. No broker ran earlier, so an earlier wall clock time is taken to be wrong. */
#define PLAUSIBLE_MS INT64_C(1600000000000)
/* A mark's monotonic time has the uptime in its low bits, which last for 34 years, and a tag of the
 * boot above them. The tag of ESKI_MARK_REBOOTED_MS matches no boot. */
#define UPTIME_BITS 40
#define BOOT_TAGS ((ESKI_MARK_REBOOTED_MS >> UPTIME_BITS) - 1)

static int64_t monotonic_ms(const struct esk_partition *partition) {
    return (int64_t)(esk_monotonic_ns(partition->shard->platform) / ESK_NS_PER_MS);
}

/* Returns the boot's tag, or 0 if the boot is unknown. */
static int64_t boot_tag(const struct esk_log_shard *shard) {
    uint64_t boot_id = esk_boot_id(shard->platform);
    return boot_id == 0 ? 0 : (int64_t)(1 + boot_id % BOOT_TAGS);
}

int64_t eski_clock_monotonic_mark(const struct esk_partition *partition) {
    const struct esk_log_shard *shard = partition->shard;
    return (boot_tag(shard) << UPTIME_BITS) + monotonic_ms(partition);
}

/* Returns the time since the mark by the monotonic clock, or a negative number after a reboot. If
 * the mark has no tag, only a lower reading reveals a reboot. */
static int64_t uptime_since_ms(const struct esk_partition *partition,
                               const struct esk_raft_group_clock *mark, int64_t now_ms) {
    int64_t tag = mark->monotonic_ms >> UPTIME_BITS;
    return tag != 0 && tag != boot_tag(partition->shard)
               ? -1
               : (tag << UPTIME_BITS) + now_ms - mark->monotonic_ms;
}

/* Returns the time since the mark. The monotonic clock is right unless the host rebooted. The wall
 * clock may have been wrong then or be wrong now. The shorter of the two times is used, so that
 * data never expires early. */
static int64_t passed_ms(const struct esk_raft_group_clock *mark, int64_t wall_ms,
                         int64_t uptime_ms) {
    bool known = mark->wall_ms >= PLAUSIBLE_MS && wall_ms >= mark->wall_ms;
    int64_t by_wall = known ? wall_ms - mark->wall_ms : 0;
    return uptime_ms < 0 || (known && by_wall < uptime_ms) ? by_wall : uptime_ms;
}

void eski_clock_begin(struct esk_partition *partition, const struct esk_raft_group_clock *mark) {
    struct esk_time_bounds cluster;
    int64_t wall_ms = eski_cluster_time(partition->shard, &cluster)
                          ? cluster.earliest_ms
                          : esk_wall_ms(partition->shard->platform);
    int64_t now_ms = monotonic_ms(partition);
    int64_t uptime_ms = uptime_since_ms(partition, mark, now_ms);
    int64_t begin_ms = ESK_MAX(wall_ms, PLAUSIBLE_MS);
    if (mark->time_ms > 0 && !ESK_MUTATED(RETENTION_BY_WALL_CLOCK)) {
        begin_ms = mark->time_ms + passed_ms(mark, wall_ms, uptime_ms);
    }
    partition->downtime = (struct eski_downtime){0};
    if (mark->time_ms > 0 && partition->shard->options.peers != nullptr && uptime_ms < 0 &&
        !ESK_MUTATED(DOWNTIME_BY_OWN_CLOCK)) {
        begin_ms = mark->time_ms + 1; /* This is later than every write before the mark. */
        partition->downtime.is_open = !mark->is_unconfirmed && mark->wall_ms >= PLAUSIBLE_MS;
        partition->downtime.offset_ms = mark->time_ms - mark->wall_ms;
    }
    partition->downtime.resumed_ms = begin_ms;
    partition->clock_ms = begin_ms - now_ms;
}

int64_t esk_partition_time_ms(const struct esk_partition *partition) {
    return ESK_MUTATED(RETENTION_BY_WALL_CLOCK) ? esk_wall_ms(partition->shard->platform)
                                                : partition->clock_ms + monotonic_ms(partition);
}

struct esk_raft_group_clock eski_clock_mark(const struct esk_partition *partition,
                                            const struct esk_checkpoint *checkpoint) {
    const struct eski_segment *segment =
        partition->machine == nullptr ? eski_segment_at(partition, checkpoint->segment_offset)
                                      : nullptr;
    struct esk_raft_group_clock mark = {
        .time_ms = esk_partition_time_ms(partition),
        .wall_ms = esk_wall_ms(partition->shard->platform),
        .monotonic_ms = partition->downtime.is_open ? ESKI_MARK_REBOOTED_MS
                                                    : eski_clock_monotonic_mark(partition),
        .segment_begun_ms = segment == nullptr ? 0 : segment->begun_ms,
    };
    if (partition->shard->options.peers != nullptr) {
        eski_downtime_set_wall_time(partition, &mark);
    }
    return mark;
}

bool eski_clock_was_set(const struct esk_partition *partition,
                        const struct esk_raft_group_clock *mark) {
    int64_t by_wall = esk_wall_ms(partition->shard->platform) - mark->wall_ms;
    int64_t drift_ms = by_wall - (eski_clock_monotonic_mark(partition) - mark->monotonic_ms);
    return mark->is_unconfirmed || drift_ms > DRIFT_MS || drift_ms < -DRIFT_MS;
}

/* --- Assigning times to records and segments during recovery --- */

int64_t eski_clock_of_record_ms(const struct esk_partition *partition, int64_t record_ms) {
    const struct esk_raft_group_clock *mark = &partition->recovered.clock;
    int64_t now_ms = esk_partition_time_ms(partition);
    /* Older releases stored no clock mark, and the broker itself set their records' timestamps. */
    bool is_brokers = mark->time_ms == 0;
    return is_brokers && record_ms >= partition->newest_ms && record_ms <= now_ms ? record_ms
                                                                                  : now_ms;
}

void eski_clock_bound_segments(struct esk_partition *partition) {
    int64_t now_ms = esk_partition_time_ms(partition);
    int64_t bound_ms = now_ms;
    for (size_t i = partition->segment_count; i-- > 0;) {
        struct eski_segment *segment = partition->segments[i];
        if (segment->timestamp_ms > now_ms) {
            segment->timestamp_ms = bound_ms;
        } else if (segment->bytes > 0) {
            bound_ms = segment->timestamp_ms;
        }
    }
    for (size_t i = 0; i < partition->segment_count; i++) {
        struct eski_segment *segment = partition->segments[i];
        if (segment->timestamp_ms < partition->newest_ms) {
            segment->timestamp_ms = partition->newest_ms;
        }
        segment->written_timestamp_ms = partition->newest_ms = segment->timestamp_ms;
    }
    int64_t begun_ms = partition->recovered.clock.segment_begun_ms;
    /* Without a stored time, assume the newest record's time, or now if there is no record. */
    if (begun_ms == 0) {
        begun_ms = partition->newest_ms > 0 ? partition->newest_ms : now_ms;
    }
    eski_active_segment(partition)->begun_ms = begun_ms;
}
