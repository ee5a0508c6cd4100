/* SPDX-License-Identifier: Apache-2.0 */
/* Implements disk_compression.h. */
#include "platform/disk_compression.h"

#include "base/min_max.h"
#include "base/time_units.h"

#define SAMPLE_NS ESK_NS_PER_S /* An older sample may be of another load. */
#define END_NS (2 * ESK_NS_PER_S)
#define BARRED_NS (60 * ESK_NS_PER_S)
/* Shares of the disk's rate. The rest of it is for checkpoints and for the file system. */
#define BEGIN_SHARE 0.36
#define WAITING_SHARE 0.3
#define END_SHARE 0.25
#define USABLE_SHARE 0.92
#define ZEROS_SHARE 0.85
#define PADDING_PERCENT 3 /* A frame takes whole blocks. */
#define STORED_SHARE_MAX 0.5
#define LONG_WAIT_S 0.04
/* Direct writes to many partitions take this long, so ending compression helps no shorter wait. */
#define FAILED_WAIT_S 0.12
/* Producers that wait long send in bursts, so the rate and the backlog are averaged. */
#define AVERAGE_NS (400 * ESK_NS_PER_MS)

static bool waits_over(const struct esk_disk_compression *compression, double seconds) {
    return compression->backlog_mb > seconds * compression->rate;
}

static bool shrinks_enough(const struct esk_disk_compression *compression) {
    return compression->stored_share > 0 && compression->stored_share <= STORED_SHARE_MAX;
}

static bool fits(const struct esk_disk_compression *compression, double rate) {
    return shrinks_enough(compression) &&
           rate * (1 + compression->stored_share) < USABLE_SHARE * ESK_DISK_USUAL_MB_PER_SECOND;
}

static void update_averages(struct esk_disk_compression *compression,
                            const struct esk_disk_demand *demand) {
    const double weight = (double)demand->duration_ns / (double)(demand->duration_ns + AVERAGE_NS);
    compression->rate += weight * (demand->accepted_rate - compression->rate);
    compression->backlog_mb +=
        weight * ((double)demand->backlog_bytes / 1e6 - compression->backlog_mb);
}

static void update_share(struct esk_disk_compression *compression, uint64_t now_ns) {
    const uint64_t offered_bytes = atomic_exchange(&compression->offered_bytes, 0);
    const uint64_t stored_bytes = atomic_exchange(&compression->stored_bytes, 0);
    if (offered_bytes > 0) {
        compression->stored_share = (double)stored_bytes / (double)offered_bytes;
        compression->sampled_ns = now_ns;
    } else if (now_ns >= compression->sampled_ns + SAMPLE_NS) {
        compression->stored_share = 0;
    }
}

static void consider_beginning(struct esk_disk_compression *compression,
                               const struct esk_disk_demand *demand, uint64_t now_ns) {
    const bool has_many_waiting = atomic_exchange(&compression->has_many_waiting, false);
    const bool has_cheap_direct_writes =
        !has_many_waiting && demand->journal_rate < demand->accepted_rate / 2;
    const double share =
        has_many_waiting && waits_over(compression, LONG_WAIT_S) ? WAITING_SHARE : BEGIN_SHARE;
    const double least_rate = share * demand->limit_rate;
    /* The average lags behind a load that has just begun, so the last two periods count too. */
    const double rate = demand->accepted_rate, previous_rate = compression->previous_rate;
    compression->wants_sample = demand->is_limited && now_ns >= compression->barred_until_ns &&
                                !has_cheap_direct_writes &&
                                ESK_MAX(compression->rate, rate) > least_rate;
    compression->is_on = compression->wants_sample &&
                         ESK_MAX(compression->rate, previous_rate) > least_rate &&
                         fits(compression, ESK_MAX(compression->rate, (rate + previous_rate) / 2));
}

static void consider_ending(struct esk_disk_compression *compression,
                            const struct esk_disk_demand *demand, uint64_t now_ns) {
    const bool is_suitable =
        compression->rate > END_SHARE * demand->limit_rate && shrinks_enough(compression);
    const bool has_failed = is_suitable && (waits_over(compression, FAILED_WAIT_S) ||
                                            !fits(compression, compression->rate));
    if (has_failed || !is_suitable) {
        compression->useless_ns += demand->duration_ns;
    } else {
        compression->useless_ns -= ESK_MIN(compression->useless_ns, demand->duration_ns);
    }
    if (compression->useless_ns >= END_NS) {
        compression->is_on = false;
        compression->useless_ns = 0;
        compression->barred_until_ns = has_failed ? now_ns + BARRED_NS : 0;
    }
}

/* A single burst does not count, because a file whose zeros it interrupts stays unfilled. */
static void consider_zeros(struct esk_disk_compression *compression,
                           const struct esk_disk_demand *demand) {
    const double recent_rate = ESK_MIN(demand->accepted_rate, compression->previous_rate);
    const double share = compression->stored_share;
    const double needed_rate = ESK_MAX(compression->rate, recent_rate) * (1 + 2 * share);
    compression->affordable_percent =
        compression->is_on && needed_rate < ZEROS_SHARE * ESK_DISK_USUAL_MB_PER_SECOND
            ? (unsigned)(100 * share) + PADDING_PERCENT
            : 0;
}

void esk_disk_compression_note_period(struct esk_disk_compression *compression,
                                      const struct esk_disk_demand *demand, uint64_t now_ns) {
    update_averages(compression, demand);
    update_share(compression, now_ns);
    if (compression->is_on) {
        consider_ending(compression, demand, now_ns);
    } else {
        consider_beginning(compression, demand, now_ns);
    }
    consider_zeros(compression, demand);
    compression->previous_rate = demand->accepted_rate;
}

bool esk_disk_compression_take_turn(struct esk_disk_compression *compression) {
    return compression->is_on ||
           (compression->wants_sample && atomic_exchange(&compression->wants_sample, false));
}

void esk_disk_compression_note_frame(struct esk_disk_compression *compression,
                                     uint64_t offered_bytes, uint64_t stored_bytes) {
    compression->stored_bytes += stored_bytes;
    compression->offered_bytes += offered_bytes;
}
